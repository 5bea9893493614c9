//! The error messages of Go's JSON decoder.

use serde_json::Value;

/// Returns Go's name for the type of a JSON value.
pub(crate) fn kind(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "bool",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}

/// Translates a JSON syntax error into Go's message.
pub(crate) fn syntax(text: &str, error: &serde_json::Error) -> String {
    if error.is_eof() {
        return "unexpected end of JSON input".to_owned();
    }
    let line = text.lines().nth(error.line().saturating_sub(1));
    let place = error.column().saturating_sub(1);
    let found = line
        .and_then(|line| line.chars().nth(place))
        .unwrap_or('\n');
    let message = error.to_string();
    let looking = if message.starts_with("expected value") {
        "looking for beginning of value"
    } else if message.starts_with("key must be a string") {
        "looking for beginning of object key string"
    } else if message.starts_with("trailing comma") {
        return format!("invalid character '{found}' looking for beginning of object key string");
    } else if message.contains("`,` or `}`") {
        "after object key:value pair"
    } else if message.contains("`,` or `]`") {
        "after array element"
    } else if message.starts_with("expected `:`") {
        "after object key"
    } else if message.starts_with("trailing characters") {
        "after top-level value"
    } else {
        "in literal"
    };
    format!("invalid character '{found}' {looking}")
}
