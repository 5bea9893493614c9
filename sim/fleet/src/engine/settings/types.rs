//! Checks the types of settings, with Go's error messages.

use std::net::IpAddr;

use serde_json::Value;

use super::keys::{Key, Kind};
use crate::engine::json::kind;

/// Checks the type of a value.
///
/// # Errors
///
/// Returns dockerd's error message if the type is wrong.
pub(super) fn check(key: &Key, value: &Value, major: u32) -> Result<(), String> {
    // Since Go 1.24 (Docker 28.3 and later), messages include the enclosing structs of a field.
    let place = if major >= 28 { key.place } else { "" };
    let wrong = |value: &Value, wanted: &str| {
        let kind = match value {
            Value::Number(number) if wanted.starts_with("int") => format!("number {number}"),
            other => kind(other).to_owned(),
        };
        let name = key.name;
        Err(format!(
            "json: cannot unmarshal {kind} into Go struct field Config.{place}{name} of type {wanted}"
        ))
    };
    let text = |value: &Value| match value {
        Value::String(_) | Value::Null => Ok(()),
        other => wrong(other, "string"),
    };
    match (key.kind, value) {
        (_, Value::Null) | (Kind::Any, _) => Ok(()),
        (Kind::Bool, Value::Bool(_)) => Ok(()),
        (Kind::Bool, other) => wrong(other, "bool"),
        (Kind::Number | Kind::Long, Value::Number(number)) if number.is_i64() => Ok(()),
        (Kind::Number, other) => wrong(other, "int"),
        (Kind::Long, other) => wrong(other, "int64"),
        (Kind::Text, other) => text(other),
        (Kind::Texts, Value::Array(values)) => values.iter().try_for_each(text),
        (Kind::Texts, other) => wrong(other, "[]string"),
        (Kind::Pairs, Value::Object(values)) => values.values().try_for_each(text),
        (Kind::Pairs, other) => wrong(other, "map[string]string"),
        (Kind::Address, Value::String(text)) => address(text, key, major),
        (Kind::Address, other) => wrong(other, "net.IP"),
        (Kind::Addresses, Value::Array(values)) => {
            let kind = match major {
                0..=24 => "string",
                25..=28 => "net.IP",
                _ => "netip.Addr",
            };
            values.iter().try_for_each(|value| match value {
                Value::String(text) => address(text, key, major),
                Value::Null => Ok(()),
                other => wrong(other, kind),
            })
        }
        (Kind::Addresses, other) => match major {
            0..=24 => wrong(other, "[]string"),
            25..=28 => wrong(other, "[]net.IP"),
            _ => wrong(other, "[]netip.Addr"),
        },
    }
}

/// Checks an IP address.
fn address(text: &str, key: &Key, major: u32) -> Result<(), String> {
    if text.is_empty() || text.trim().parse::<IpAddr>().is_ok() {
        return Ok(());
    }
    Err(match (key.kind, major) {
        (Kind::Addresses, ..25) => format!(
            "merged configuration validation from file and command line flags failed: {text} is not \
             an ip address"
        ),
        (Kind::Addresses, 29..) => format!("ParseAddr(\"{text}\"): unable to parse IP"),
        _ => format!("invalid IP address: {text}"),
    })
}
