//! `labels` of a host: the labels of its swarm node.

use std::collections::BTreeMap;

use crate::decoding::decode::Value;
use crate::diagnostics::code::Code;

/// The namespaces of the engine, MKE and launchpad. Their labels control upgrades, certificates and
/// access to nodes.
const RESERVED: [&str; 4] = [
    "com.docker.",
    "io.docker.",
    "org.dockerproject.",
    "com.mirantis.",
];

/// Maximum length of a key or a value, in bytes. All labels of a node are sent in one request.
const MAX_LENGTH: usize = 255;

pub(crate) fn decode(value: &Value<'_>) -> BTreeMap<String, String> {
    let entries = value.entries().into_iter();
    entries
        .filter_map(|(key, value)| label(key, &value))
        .collect()
}

fn label(key: String, value: &Value<'_>) -> Option<(String, String)> {
    if !is_key(&key) {
        let hint = format!(
            "use at most {MAX_LENGTH} letters, digits, `.`, `-`, `_` and `/`, and begin and end with a letter or \
             digit, as in `zone: east`"
        );
        value.add(value.wrong_key(Code::Label, "invalid label key").hint(hint));
        return None;
    }
    if let Some(prefix) = reserved_prefix(&key) {
        let message = format!("labels that begin with `{prefix}` are reserved");
        let hint = "use a key of your own, such as `zone` or `com.example.zone`";
        value.add(value.wrong_key(Code::ReservedLabel, message).hint(hint));
        return None;
    }
    // `null` removes a default.
    if value.is_null() {
        return None;
    }
    let text = value.text()?;
    if text.len() > MAX_LENGTH || text.contains(char::is_control) {
        let hint =
            format!("use one line of at most {MAX_LENGTH} bytes, without control characters");
        value.add(value.wrong(Code::Label, "invalid label value").hint(hint));
        return None;
    }
    Some((key, text))
}

/// Returns whether a label belongs to the engine, MKE or launchpad.
pub fn is_reserved_label(key: &str) -> bool {
    reserved_prefix(key).is_some()
}

fn reserved_prefix(key: &str) -> Option<&'static str> {
    let lower = key.to_ascii_lowercase();
    RESERVED
        .into_iter()
        .find(|prefix| lower.starts_with(prefix))
}

/// Keys must be usable in `KEY=VALUE` arguments, also in comma-separated lists.
fn is_key(key: &str) -> bool {
    let is_end = |c: char| c.is_ascii_alphanumeric();
    key.len() <= MAX_LENGTH
        && key.starts_with(is_end)
        && key.ends_with(is_end)
        && key.chars().all(|c| is_end(c) || ".-_/".contains(c))
}
