//! Removes secrets from a recording. Names and addresses stay, and so does the form of each answer.

use rig::redact::REDACTED;
use serde_json::Value;

use super::recording::{Answer, Recording};
use crate::mke::license::Validity;
use crate::tool::names::{MKE_LABEL_PREFIX, MSR_LABEL_PREFIX};

/// Keys whose values users or programs choose freely.
const FREE_FORM: [&str; 14] = [
    "annotations",
    "args",
    "cmd",
    "command",
    "entrypoint",
    "env",
    "environment",
    "healthcheck",
    "logconfig",
    "logdriver",
    "options",
    "owned",
    "path",
    "settings",
];

/// Parts of the names of keys that may hold a secret.
const SECRET_WORDS: [&str; 8] = [
    "auth", "cred", "key", "licen", "passw", "proxy", "secret", "token",
];

/// The prefixes of labels that hold nothing of the user. Other labels of launchpad record values.
const PRODUCT_LABELS: [&str; 5] = [
    MSR_LABEL_PREFIX,
    "com.docker.swarm.",
    MKE_LABEL_PREFIX,
    "com.mirantis.launchpad.managed",
    "kubernetes.io/",
];

impl Recording {
    /// Redacts everything that may be a secret. `known` redacts the secrets of the configuration.
    #[must_use]
    pub fn redacted(mut self, known: &dyn Fn(&str) -> String) -> Self {
        let answers = self
            .hosts
            .iter_mut()
            .flat_map(|host| host.answers.values_mut());
        for answer in answers {
            let (Answer::Text(text)
            | Answer::Http { body: text, .. }
            | Answer::Error(text)
            | Answer::NotAsked(text)) = answer;
            *text = redact_text(text, known);
        }
        self
    }
}

/// Redacts a JSON document, or lines of which some are such documents.
fn redact_text(text: &str, known: &dyn Fn(&str) -> String) -> String {
    let is_json = |text: &str| text.trim_start().starts_with(['{', '[']);
    let document = |text: &str| {
        let mut value = serde_json::from_str(Some(text).filter(|text| is_json(text))?).ok()?;
        redact_value("", &mut value, known);
        Some(value.to_string())
    };
    let line = |line: &str| match document(line) {
        Some(line) => line,
        // The secrets in a truncated document cannot be found.
        None if is_json(line) && line.contains("\":") => REDACTED.to_owned(),
        None => redact_line(&known(line)),
    };
    document(text).unwrap_or_else(|| Vec::from_iter(text.split('\n').map(line)).join("\n"))
}

/// Redacts the logins and tokens in URLs, and settings such as `password=…` in a repository file.
fn redact_line(line: &str) -> String {
    if let Some((name, _)) = line.split_once('=')
        && !name.trim().contains(' ')
        && name.trim() != "gpgkey"
        && is_secret_name(name)
    {
        return format!("{name}={REDACTED}");
    }
    let Some((before, url)) = line.split_once("://") else {
        return line.to_owned();
    };
    // A password may contain any character, so the login ends at the last `@`.
    let (login, place) = match url.rsplit_once('@') {
        Some((_, place)) => (format!("{REDACTED}@"), place),
        None => (String::new(), url),
    };
    let words = Vec::from_iter(place.split(' ').map(redact_url));
    format!("{before}://{login}{}", words.join(" "))
}

/// Redacts the query of a URL, and the parts of its path that look generated.
fn redact_url(url: &str) -> String {
    let (path, query) = match url.split_once('?') {
        Some((path, _)) => (path, format!("?{REDACTED}")),
        None => (url, String::new()),
    };
    // The engine's own URLs select the parser.
    if path.starts_with("localhost/") {
        return url.to_owned();
    }
    let is_uuid = |part: &str| part.len() >= 36 && part.matches('-').count() >= 4;
    let parts = path
        .split('/')
        .map(|part| match config::has_token(part, "") || is_uuid(part) {
            true => REDACTED,
            false => part,
        });
    Vec::from_iter(parts).join("/") + &query
}

fn redact_value(key: &str, value: &mut Value, known: &dyn Fn(&str) -> String) {
    let key = key.to_lowercase();
    match value {
        Value::Object(labels) if key == "labels" => {
            for (name, value) in labels {
                match PRODUCT_LABELS.iter().any(|prefix| name.starts_with(prefix)) {
                    true => redact_value(name, value, known),
                    false => mask(value),
                }
            }
        }
        _ if key == "labels" || FREE_FORM.contains(&key.as_str()) => mask(value),
        Value::String(text) if key == "productlicense" && Validity::parse(text).is_some() => {
            mask_licensee(text)
        }
        Value::String(_) if is_secret_name(&key) => mask(value),
        Value::String(text) => *text = redact_text(text, known),
        Value::Array(items) => items
            .iter_mut()
            .for_each(|item| redact_value(&key, item, known)),
        Value::Object(entries) => {
            for (key, value) in entries {
                redact_value(key, value, known);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Masks what follows the date of a license, which identifies the customer.
fn mask_licensee(text: &mut String) {
    if let Some(Validity::Until { date, .. }) = Validity::parse(text)
        && let Some((state, subject)) = text.split_once(date.as_str())
        && !subject.is_empty()
    {
        *text = format!("{state}{date} {REDACTED}");
    }
}

fn is_secret_name(name: &str) -> bool {
    let name = name.to_lowercase();
    SECRET_WORDS.iter().any(|word| name.contains(word))
}

/// Replaces all text in a value.
fn mask(value: &mut Value) {
    match value {
        Value::String(text) if !text.is_empty() => REDACTED.clone_into(text),
        Value::Array(items) => items.iter_mut().for_each(mask),
        Value::Object(entries) => entries.values_mut().for_each(mask),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removes_secrets_that_the_configuration_does_not_know() {
        for text in [
            r#"{"Config":{"Env":["A=hunter2"],"Image":"kept"}}"#,
            r#"{"HttpProxy":"ann:hunter2@proxy:3128","Name":"kept"}"#,
            r#"[{"Labels":{"team":"hunter2","com.docker.ucp.version":"kept"}}]"#,
            r#"{"answers":["{\"Args\":[\"hunter2\"]}","kept"]}"#,
            "{\n \"metadata\": {\"annotations\": {\"a\": \"hunter2\"}, \"name\": \"kept\"}\n}",
            "baseurl=https://ann:hunter2 x@mirror/kept",
            "URIs: https://mirror/Xk29hunter2ZpW3vTn7Rb5Y/kept",
            "URIs: https://mirror/kept?token=hunter2",
            "[kept]\npassword = hunter2",
            "kept\n{\"Env\":[\"A=hunter2",
        ] {
            let redacted = redact_text(text, &str::to_owned);

            assert!(
                redacted.contains("kept") && !redacted.contains("hunter2"),
                "{redacted}"
            );
        }
    }
}
