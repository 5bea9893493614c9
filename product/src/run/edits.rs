//! Describes the values that a step writes, for the plan, and masks the secrets in them.
//!
//! The secrets of the configuration are known. A former secret on a host is not, so an old value is
//! shown only if nothing suggests a secret, and the value of a removed key is never shown.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::OnceLock;

use config::{holds_secret, is_secret_host_variable, is_secret_text};
use phase::plan::Edit;
use rig::redact::REDACTED;
use secrecy::{ExposeSecret, SecretString};
use serde_json::Value;

use crate::run::Run;

/// Minimum length of a known secret that is masked inside a text, as in the redactor.
const MIN_SECRET_LENGTH: usize = 4;

/// Minimum length of a word that is taken for a generated token.
const MIN_TOKEN_LENGTH: usize = 10;

/// The secrets of the configuration, longest first.
#[derive(Default)]
struct KnownSecrets(OnceLock<Vec<SecretString>>);

/// Returns the edits that turn one JSON object into another. Nested keys are joined with dots.
pub(crate) fn between(run: &Run, old: &Value, new: &Value) -> Vec<Edit> {
    let (old, new) = (leaves(old), leaves(new));
    let mut names: Vec<&String> = old.keys().chain(new.keys()).collect();
    names.sort_unstable();
    names.dedup();
    names.retain(|name| old.get(*name) != new.get(*name));
    let edit = |name: &String| {
        let values = [&old, &new].map(|values| values.get(name).copied());
        let [old, new] = values.map(|value| value.map(text));
        let whole = of(run, name, old.as_deref(), new.as_deref());
        // A list is split only if all of it may be shown.
        let is_open = matches!(&whole, Edit::Change { from, .. } if Some(from) == old.as_ref());
        match values {
            [Some(Value::Array(old)), Some(Value::Array(new))] if is_open => {
                of_items(name, old, new).unwrap_or_else(|| vec![whole])
            }
            _ => vec![whole],
        }
    };
    names.into_iter().flat_map(edit).collect()
}

/// Returns the items that a list loses and gains. `None` unless it keeps some, in the same order.
fn of_items(name: &str, old: &[Value], new: &[Value]) -> Option<Vec<Edit>> {
    let split = |list: &[Value], other: &[Value]| {
        let (mut kept, mut own) = (Vec::new(), Vec::new());
        for (index, item) in list.iter().enumerate() {
            match other.contains(item) {
                true => kept.push(text(item)),
                false => own.push((format!("{name}[{index}]"), text(item))),
            }
        }
        (kept, own)
    };
    let ((before, removed), (after, added)) = (split(old, new), split(new, old));
    let removed = removed.into_iter().map(|(name, from)| Edit::Remove {
        name,
        from: Some(from),
    });
    let added = added.into_iter().map(|(name, to)| Edit::Add { name, to });
    (!before.is_empty() && before == after).then(|| removed.chain(added).collect())
}

/// Returns the edit of one value. `None` means that the value is not set.
pub(crate) fn of(run: &Run, name: &str, old: Option<&str>, new: Option<&str>) -> Edit {
    let name = name.to_owned();
    let Some(new) = new else {
        return Edit::Remove { name, from: None };
    };
    let to = match is_secret_host_variable(&name) {
        true => REDACTED.to_owned(),
        false => masked(run, new),
    };
    let Some(old) = old else {
        return Edit::Add { name, to };
    };
    // What a secret replaces was probably a secret, too.
    let is_hidden = to != new || may_be_secret(old, new) || masked(run, old) != old;
    let from = if is_hidden { REDACTED } else { old }.to_owned();
    Edit::Change { name, from, to }
}

/// Masks the known secrets in a text, and the words that look like one.
pub(crate) fn masked(run: &Run, text: &str) -> String {
    let cache = run.cache::<KnownSecrets>();
    let known = cache.0.get_or_init(|| {
        let mut secrets = run.config.secrets();
        secrets.retain(|secret| secret.expose_secret().len() >= MIN_SECRET_LENGTH);
        secrets.sort_by_key(|secret| Reverse(secret.expose_secret().len()));
        secrets
    });
    let known = known.iter().map(ExposeSecret::expose_secret);
    mask_words(&known.fold(text.to_owned(), |text, secret| {
        text.replace(secret, REDACTED)
    }))
}

/// Masks words such as `token=abc`, and the word after `--password` or `-u`.
fn mask_words(text: &str) -> String {
    if text.contains("-----BEGIN") {
        return REDACTED.to_owned();
    }
    let (mut shown, mut previous) = (String::new(), "");
    for piece in text.split_inclusive(char::is_whitespace) {
        let word = piece.trim_end();
        let follows_name =
            !is_secret_text(previous) && is_secret_text(&format!(" {previous} {word}"));
        let is_secret = is_secret_text(word) || follows_name;
        match is_secret && !word.is_empty() && !word.contains(REDACTED) {
            true => shown.extend([REDACTED, &piece[word.len()..]]),
            false => shown.push_str(piece),
        }
        if !word.is_empty() {
            previous = word;
        }
    }
    shown
}

/// Returns whether a value from a host has credentials, or a word that looks generated and is not
/// in the new value.
fn may_be_secret(text: &str, new: &str) -> bool {
    let is_token = |word: &str| {
        let is_random = |c: char| c.is_ascii_digit() || c.is_ascii_uppercase();
        word.len() >= MIN_TOKEN_LENGTH
            && !new.contains(word)
            && word.chars().skip(1).any(is_random)
            && word.chars().any(|c| c.is_ascii_alphabetic())
    };
    let mut words = text.split(|c: char| !c.is_ascii_alphanumeric());
    text.contains('@') || holds_secret("", &text.into()) || words.any(is_token)
}

fn leaves(value: &Value) -> BTreeMap<String, &Value> {
    let mut found = BTreeMap::new();
    for (key, value) in value.as_object().into_iter().flatten() {
        let nested = leaves(value);
        if nested.is_empty() {
            found.insert(key.clone(), value);
        }
        let nested = nested.into_iter();
        found.extend(nested.map(|(name, value)| (format!("{key}.{name}"), value)));
    }
    found
}

/// Formats a value without JSON's escapes, which would keep a secret from being recognised.
fn text(value: &Value) -> String {
    let join = |items: Vec<String>| items.join(", ");
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) => format!("[{}]", join(items.iter().map(text).collect())),
        Value::Object(entries) => {
            let entry = |(key, value): (&String, &Value)| format!("{key}: {}", text(value));
            format!("{{{}}}", join(entries.iter().map(entry).collect()))
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => value.to_string(),
    }
}
