//! Replaces the secrets in values from hosts with variables, and escapes all other text.

use std::ops::Range;

use serde_json::Value as Json;

use super::{Adopted, Settings};
use crate::diagnostics::secret::{is_secret_host_variable, is_secret_text, passwords};
use crate::diagnostics::secret_values::{
    MIN_LENGTH, has_token, in_text, is_secret_label, supplies_secret,
};
use crate::writing::effective::escaped;
use crate::writing::mask::{Section, assignment};

/// A variable that stands for a secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Variable {
    pub name: String,
    /// Where the user finds the value.
    pub origin: String,
}

/// The place of a text.
#[derive(Clone, Copy)]
struct Place<'a> {
    /// `None` for the URL of the repository.
    section: Option<Section>,
    host: &'a str,
    /// The keys that lead to the text, joined with dots.
    path: &'a str,
    /// The last key, or the flag that precedes the text in a list.
    name: &'a str,
}

/// Rewrites all free text of `adopted` as it appears in the file. Equal secrets share a variable.
pub(super) fn hide_secrets(adopted: &mut Adopted) -> Vec<Variable> {
    let mut found: Vec<(String, Variable)> = Vec::new();
    // A secret may also occur in a value that does not look like one, so all are collected first.
    each_text(adopted, &mut |place, text| {
        if let Some(range) = secret_in(place, text) {
            variable_for(&mut found, place, text, range);
        }
    });
    let known = found.iter().map(|(secret, _)| secret.clone());
    let known = Vec::from_iter(known.filter(|secret| secret.len() >= MIN_LENGTH));
    each_text(adopted, &mut |place, text| {
        let range = secret_in(place, text).unwrap_or(0..0);
        let (before, after) = (&text[..range.start], &text[range.end..]);
        let is_left = |secret: &String| before.contains(secret) || after.contains(secret);
        let range = match known.iter().any(is_left) {
            true => 0..text.len(),
            false => range,
        };
        *text = match range.is_empty() {
            true => escaped(text),
            false => {
                let (before, after) = (escaped(&text[..range.start]), escaped(&text[range.end..]));
                let name = variable_for(&mut found, place, text, range);
                format!("{before}${{{name}}}{after}")
            }
        };
    });
    found.into_iter().map(|(_, variable)| variable).collect()
}

fn each_text(adopted: &mut Adopted, visit: &mut dyn FnMut(Place<'_>, &mut String)) {
    for host in &mut adopted.hosts {
        for (section, settings) in [
            (Section::McrConfig, &mut host.mcr_config),
            (Section::Environment, &mut host.environment),
            (Section::Labels, &mut host.labels),
        ] {
            let Settings::Known(values) = settings else {
                continue;
            };
            for (key, value) in values {
                let place = Place {
                    section: Some(section),
                    host: &host.hostname,
                    path: key,
                    name: key,
                };
                each_in(value, place, visit);
            }
        }
    }
    if let Some(url) = &mut adopted.repo_url {
        let place = Place {
            section: None,
            host: "",
            path: "repo",
            name: "",
        };
        visit(place, url);
    }
}

fn each_in(value: &mut Json, place: Place<'_>, visit: &mut dyn FnMut(Place<'_>, &mut String)) {
    match value {
        Json::String(text) => visit(place, text),
        Json::Array(items) => {
            let mut flag: Option<String> = None;
            for item in items {
                let is_flag = |text: &&str| text.starts_with('-') && !text.contains('=');
                let own = item.as_str().filter(is_flag).map(str::to_owned);
                let name = flag.as_deref().filter(|_| own.is_none());
                let name = name.unwrap_or(place.name);
                each_in(item, Place { name, ..place }, visit);
                flag = own;
            }
        }
        Json::Object(entries) => {
            for (name, value) in entries {
                let path = &format!("{}.{name}", place.path);
                each_in(
                    value,
                    Place {
                        path,
                        name,
                        ..place
                    },
                    visit,
                );
            }
        }
        Json::Null | Json::Bool(_) | Json::Number(_) => {}
    }
}

/// Returns the part of a text that is or may be secret.
fn secret_in(place: Place<'_>, text: &str) -> Option<Range<usize>> {
    let is_engine_label = place.section == Some(Section::McrConfig) && place.path == "labels";
    let label = assignment(text).filter(|_| is_engine_label);
    let (name, value) = label.unwrap_or((place.name, text));
    let start = text.len() - value.len();
    // Generated words are usual in labels, such as the id of an instance, and in names of hosts.
    let (has_secret_name, may_have_token) = match place.section {
        Some(Section::Environment) => (
            is_secret_host_variable(name),
            !name.to_lowercase().ends_with("_proxy"),
        ),
        Some(Section::McrConfig) if !is_engine_label => {
            (supplies_secret(name), place.path.starts_with("log-opts."))
        }
        Some(_) => (is_secret_label(name), false),
        None => (false, true),
    };
    let password = password_in(value);
    let rest = match &password {
        // Without the login, the rest of the URL must be harmless.
        Some(range) => &value[range.end + 1..],
        None => value,
    };
    // A password with a space is not recognised as one.
    let login = rest
        .split_once("://")
        .and_then(|(_, url)| url.rsplit_once('@'));
    let is_secret = has_secret_name
        || login.is_some_and(|(login, _)| login.contains(':') && login.contains(' '))
        || is_secret_text(rest)
        || !passwords(rest).is_empty()
        || !in_text(rest).is_empty()
        || may_have_token && has_token(rest, "");
    let range = match is_secret {
        true => 0..value.len(),
        false => password?,
    };
    Some(start + range.start..start + range.end).filter(|range| !range.is_empty())
}

/// Returns the position of the password, if the text is one URL with a login.
fn password_in(text: &str) -> Option<Range<usize>> {
    let [password] = passwords(text)[..] else {
        return None;
    };
    let start = text.find(&format!(":{password}@"))? + 1;
    // Some servers take a token in place of the user.
    let before = &text[..start];
    let is_login = !before.contains(['=', ',', '?']) && !has_token(before, "");
    (is_login && !text.contains(char::is_whitespace)).then_some(start..start + password.len())
}

/// Returns the name of the variable for a part of a text, and adds the variable if it is new.
fn variable_for(
    found: &mut Vec<(String, Variable)>,
    place: Place<'_>,
    text: &str,
    range: Range<usize>,
) -> String {
    let is_password = range.end < text.len();
    let label = text[..range.start].strip_suffix('=');
    let secret = &text[range];
    if let Some((_, variable)) = found.iter().find(|(known, _)| known == secret) {
        return variable.name.clone();
    }
    let path = label.map_or_else(
        || place.path.to_owned(),
        |key| format!("{}.{key}", place.path),
    );
    let host = place.host;
    // The prefix keeps a variable of the local machine, such as `HTTPS_PROXY`, from being taken.
    let (prefix, origin) = match place.section {
        Some(Section::McrConfig) => ("MCR", format!("`{path}` in daemon.json on {host}")),
        Some(Section::Labels) => ("NODE", format!("the label `{path}` of the node {host}")),
        Some(_) => ("HOST", format!("the variable `{path}` on {host}")),
        None => (
            "MCR",
            "the base URL in the engine's repository file".to_owned(),
        ),
    };
    let (suffix, origin) = match is_password {
        true => ("_PASSWORD", format!("the password in {origin}")),
        false => ("", origin),
    };
    let words = path.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
    let base = format!("{prefix}_{}{suffix}", words.to_ascii_uppercase());
    let (mut name, mut number) = (base.clone(), 1);
    while found.iter().any(|(_, other)| other.name == name) {
        number += 1;
        name = format!("{base}_{number}");
    }
    let variable = Variable {
        name: name.clone(),
        origin,
    };
    found.push((secret.to_owned(), variable));
    name
}
