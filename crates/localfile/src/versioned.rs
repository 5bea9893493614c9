//! Reads JSON files that have a format number.

use serde::de::DeserializeOwned;
use serde_json::Value;

/// Maximum number of values in a file or an event, as [`textfile::check_json_values`] counts them.
/// Parsing that many takes up to 500 MB.
const MAX_VALUES: usize = 4_000_000;

/// Parses JSON that launchpad has written, unless that would take too much memory.
pub fn parse_json<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    textfile::check_json_values(text.as_bytes(), MAX_VALUES).map_err(|error| error.to_string())?;
    serde_json::from_str(text).map_err(|error| error.to_string())
}

/// Parses a JSON file whose format number is in `key`. A newer format is reported before anything
/// else, because it may lack any field.
pub fn versioned<T: DeserializeOwned>(text: &str, key: &str, format: u32) -> Result<T, String> {
    let value: Value = parse_json(text)?;
    match value[key].as_u64() {
        Some(found) if found == u64::from(format) => {
            serde_json::from_value(value).map_err(|error| error.to_string())
        }
        Some(found) if found > u64::from(format) => {
            Err("it was written by a newer launchpad".to_owned())
        }
        Some(_) | None => Err(format!("it has no valid `{key}`")),
    }
}
