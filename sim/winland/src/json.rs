//! JSON, as `ConvertFrom-Json` of Windows PowerShell reads it.

use std::collections::BTreeMap;

use serde_json::Value;

/// Parses a JSON document.
///
/// # Errors
///
/// Fails with PowerShell's message if the JSON is invalid, or if two keys of an object differ only in case.
pub(crate) fn parse(text: &str) -> Result<Value, String> {
    let value = serde_json::from_str(text)
        .map_err(|error| format!("ConvertFrom-Json : Invalid JSON primitive: {error}"))?;
    check(&value)?;
    Ok(value)
}

fn check(value: &Value) -> Result<(), String> {
    if let Value::Array(all) = value {
        return all.iter().try_for_each(check);
    }
    let mut seen = BTreeMap::new();
    for (name, value) in value.as_object().into_iter().flatten() {
        if let Some(other) = seen.insert(name.to_lowercase(), name) {
            return Err(format!(
                "ConvertFrom-Json : Cannot convert the JSON string because a dictionary that was converted from the \
                 string contains the duplicated keys '{other}' and '{name}'."
            ));
        }
        check(value)?;
    }
    Ok(())
}
