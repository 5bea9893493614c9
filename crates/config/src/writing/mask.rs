//! Decides how the values of a host appear in plans, saved facts and support bundles.
//!
//! Any variable may hold a secret, so a substituted value is shown as it is written: `${NAME}`. A
//! former secret on a host is unknown, so a value from a host is shown only if nothing suggests a
//! secret, and a removed value is never shown.

use secrecy::ExposeSecret as _;
use serde_json::Value;

use crate::diagnostics::secret::{self, REDACTED, is_secret_text};
use crate::diagnostics::secret_set::{self, SecretSet};
use crate::diagnostics::secret_values::{MIN_LENGTH, has_token, in_text, is_secret_label, redact};
use crate::model::config::Config;
use crate::model::host::Host;
use crate::text::expression::{expand_with, uses_default};
use crate::text::node::{self, Kind, Node, Scalar};

/// A key of a host whose values are free text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Section {
    Hooks,
    Environment,
    McrConfig,
    Labels,
}

impl Section {
    pub(crate) fn key(self) -> &'static str {
        match self {
            Self::Hooks => "hooks",
            Self::Environment => "environment",
            Self::McrConfig => "mcrConfig",
            Self::Labels => "labels",
        }
    }
}

/// Masks the values in one section of one host. The name of a value is its path in the section,
/// joined with dots and without list indexes. The empty name stands for the whole section.
pub struct Mask<'c> {
    config: &'c Config,
    section: Section,
    scalars: Vec<(String, &'c Scalar)>,
}

impl Config {
    pub fn mask(&self, host: &Host, section: Section) -> Mask<'_> {
        let key = section.key();
        let node = node::value(&self.document.root, &node::key_path(&host.path(), key));
        Mask {
            config: self,
            section,
            scalars: node.map(|node| scalars("", node)).unwrap_or_default(),
        }
    }

    /// Masks the known secrets in a text, and the words that look like one.
    pub fn masked(&self, text: &str) -> String {
        mask_words(&self.without_secrets(text), str::to_owned)
    }

    /// Masks a program and its arguments like a hook. Quote the result, not the input: quoting can
    /// change the spelling of a secret.
    pub fn masked_command(&self, words: &[String]) -> Vec<String> {
        let mut previous = "";
        let mut shown = Vec::new();
        for word in words {
            let first = word.split_whitespace().next().unwrap_or_default();
            let masked = self.masked(word);
            let is_value = !is_secret_text(first) && follows_secret_name(previous, first);
            shown.push(if is_value && !masked.contains(REDACTED) {
                REDACTED.to_owned()
            } else {
                masked
            });
            previous = word.split_whitespace().next_back().unwrap_or_default();
        }
        shown
    }

    /// Masks a log of a host, or the output of a command such as `docker info`. `settings` is the
    /// host's daemon.json, which may hold former secrets.
    pub fn masked_output(&self, host: &Host, settings: &Value, output: &str) -> String {
        let sections = [Section::McrConfig, Section::Environment, Section::Labels];
        let masks = sections.map(|section| self.mask(host, section));
        let mut values = masks[0].hidden("", settings);
        let all = masks.iter().flat_map(|mask| &mask.scalars);
        let substituted = all.filter(|(_, scalar)| scalar.written.is_some());
        values.extend(substituted.map(|(_, scalar)| scalar.text.clone()));
        values.retain(|value| value.len() >= MIN_LENGTH);
        let line = |line: &str| {
            let mut found = in_text(line);
            // The engine may still run with a label that daemon.json no longer has.
            let label = assignment(line.trim()).filter(|(key, value)| {
                !value.is_empty()
                    && (is_secret_label(key) || masks[0].substitutes("labels", Some(key)))
            });
            found.extend(label.map(|(_, value)| value));
            redact(line, found)
        };
        let lines: String = output.split_inclusive('\n').map(line).collect();
        redact(&lines, values.iter().map(String::as_str))
    }

    fn without_secrets(&self, text: &str) -> String {
        let known = self
            .document
            .known_secrets
            .get_or_init(|| SecretSet::new(self.secrets()));
        let added = self.added_secrets.iter().map(|it| it.expose_secret());
        let mut found = known.occurring(text);
        found.extend(added.filter(|secret| secret.len() >= secret_set::MIN_LENGTH));
        redact(text, found)
    }
}

impl Mask<'_> {
    /// Formats a value of the configuration.
    pub fn configured(&self, name: &str, value: &Value) -> String {
        format(name, value, &mut |name, text| {
            // Decoding may have changed the text, as from `0x10` to `16`.
            let is_verbatim = self.named(name).any(|scalar| scalar.text == text);
            let mut same = self
                .named(name)
                .filter(|scalar| !is_verbatim || scalar.text == text);
            let is_secret = self.is_secret_name(name);
            match same.find_map(|scalar| scalar.written.as_deref()) {
                Some(written) if !is_secret || literal_part(written).is_empty() => {
                    mask_words(&self.config.without_secrets(written), literal_part)
                }
                None if !is_secret => self.config.masked(text),
                _ => REDACTED.to_owned(),
            }
        })
    }

    /// Formats the value of a host that `new` replaces.
    pub fn replaced(&self, name: &str, old: &Value, new: &Value) -> String {
        let public = format(name, new, &mut |_, text| text.to_owned());
        // What a secret replaces was probably a secret, too. An empty value removes the old one.
        let is_hidden = self.configured(name, new) != public || public.is_empty() || new.is_null();
        format(name, old, &mut |name, text| {
            let is_hidden = is_hidden || self.may_be_secret(name, text, &public);
            if is_hidden { REDACTED } else { text }.to_owned()
        })
    }

    /// Formats an item that is removed from a list. Only the key of `key=value` is shown.
    pub fn removed(item: &Value) -> String {
        // Base64 ends with `=`, too.
        let has_value = |(_, value): &(&str, &str)| !value.trim_matches('=').is_empty();
        match item.as_str().and_then(assignment).filter(has_value) {
            Some((key, _)) => format!("{key}={REDACTED}"),
            None => REDACTED.to_owned(),
        }
    }

    /// Returns whether a value that was read from a host may contain a secret.
    pub fn hides(&self, name: &str, value: &Value) -> bool {
        !self.hidden(name, value).is_empty()
    }

    /// Returns the scalars in a value from a host that may be secrets.
    fn hidden(&self, name: &str, value: &Value) -> Vec<String> {
        let mut found = Vec::new();
        format(name, value, &mut |name, text| {
            let public: String = self
                .named(name)
                .map(|scalar| scalar.text.as_str())
                .collect();
            let is_hidden =
                self.is_unconfigured_text(name, text) || self.may_be_secret(name, text, &public);
            found.extend(is_hidden.then(|| text.to_owned()));
            String::new()
        });
        found
    }

    /// Returns whether an engine label or a log option is not configured. A variable that was removed
    /// from the configuration may have supplied it.
    fn is_unconfigured_text(&self, name: &str, text: &str) -> bool {
        let mut configured = self.named(name).map(|scalar| scalar.text.split('=').next());
        self.section == Section::McrConfig
            && match name.strip_prefix("log-opts.") {
                Some(option) => !option.starts_with("max-") && configured.next().is_none(),
                None => name == "labels" && !configured.any(|key| key == text.split('=').next()),
            }
    }

    /// Judges a text from a host. The words of `public` are not taken for tokens.
    fn may_be_secret(&self, name: &str, text: &str, public: &str) -> bool {
        let is_engine_label = self.section == Section::McrConfig && name == "labels";
        let key = assignment(text)
            .filter(|_| is_engine_label)
            .map(|(key, _)| key);
        self.is_secret_name(name)
            || key.is_some_and(is_secret_label)
            || self.substitutes(name, key)
            || text.contains('@') && text != public
            || has_token(text, public)
            || !in_text(text).is_empty()
            || self.config.masked(text) != text
    }

    /// Returns whether a variable supplies `name`, or, with a `key`, its item `key=…`.
    fn substitutes(&self, name: &str, key: Option<&str>) -> bool {
        let mut substituted = self.named(name).filter(|scalar| scalar.written.is_some());
        substituted.any(|scalar| key.is_none() || scalar.text.split('=').next() == key)
    }

    fn named(&self, name: &str) -> impl Iterator<Item = &Scalar> {
        let all = self.scalars.iter();
        all.filter_map(move |(own, scalar)| (name.is_empty() || own == name).then_some(*scalar))
    }

    fn is_secret_name(&self, name: &str) -> bool {
        match self.section {
            Section::Hooks => false,
            Section::Labels => is_secret_label(name),
            Section::Environment | Section::McrConfig => secret::is_secret_host_variable(name),
        }
    }
}

fn scalars<'n>(name: &str, node: &'n Node) -> Vec<(String, &'n Scalar)> {
    match &node.kind {
        Kind::Scalar(scalar) => vec![(name.to_owned(), scalar)],
        Kind::List(items) => items.iter().flat_map(|item| scalars(name, item)).collect(),
        Kind::Map(entries) => {
            let each = entries.iter();
            each.flat_map(|entry| scalars(&child(name, &entry.key), &entry.value))
                .collect()
        }
    }
}

fn child(name: &str, key: &str) -> String {
    match name {
        "" => key.to_owned(),
        _ => format!("{name}.{key}"),
    }
}

/// Formats a value without JSON's escapes. `show` gets the name and the text of each scalar.
fn format(name: &str, value: &Value, show: &mut dyn FnMut(&str, &str) -> String) -> String {
    match value {
        Value::String(text) => show(name, text),
        Value::Null | Value::Bool(_) | Value::Number(_) => show(name, &value.to_string()),
        Value::Array(items) => {
            let items = items.iter().map(|item| format(name, item, show));
            format!("[{}]", Vec::from_iter(items).join(", "))
        }
        Value::Object(entries) => {
            let entry = |(key, value): (&String, _)| {
                format!("{key}: {}", format(&child(name, key), value, show))
            };
            format!(
                "{{{}}}",
                Vec::from_iter(entries.iter().map(entry)).join(", ")
            )
        }
    }
}

/// Splits `key=value`.
pub(super) fn assignment(text: &str) -> Option<(&str, &str)> {
    let is_in_key = |c: char| c.is_ascii_alphanumeric() || "._-/".contains(c);
    text.split_once('=')
        .filter(|(key, _)| key.chars().all(is_in_key))
}

/// Returns a word without its variables, and without the syntax that marks them as credentials. A
/// default is literal text, so a word with one is returned whole.
fn literal_part(written: &str) -> String {
    let marked = expand_with(written, &|_| Some("\0".to_owned()));
    if uses_default(written) || !marked.contains('\0') {
        return written.to_owned();
    }
    let unquoted = marked.replace(['"', '\''], "");
    let variables = [":\0@", "//\0@", ":\0", "=\0;", "\0;", "\0"];
    variables
        .iter()
        .fold(unquoted, |text, one| text.replace(one, ""))
}

/// Masks words such as `token=abc`, and the word after `--password` or `-u`. Only the part of a
/// word that `literal` returns can be a secret.
fn mask_words(text: &str, literal: fn(&str) -> String) -> String {
    if text.contains("-----BEGIN") {
        return REDACTED.to_owned();
    }
    let (mut shown, mut previous) = (String::new(), "");
    for piece in text.split_inclusive(char::is_whitespace) {
        let word = piece.trim_end();
        let part = literal(word);
        let is_secret = is_secret_text(&part) || follows_secret_name(previous, &part);
        match is_secret && !part.is_empty() && !word.contains(REDACTED) {
            true => shown.extend([REDACTED, &piece[word.len()..]]),
            false => shown.push_str(piece),
        }
        if !word.is_empty() {
            previous = word;
        }
    }
    shown
}

/// Returns whether `word` is the value of a name such as `--password` or `token:`.
fn follows_secret_name(previous: &str, word: &str) -> bool {
    // `docker swarm join-token` takes a role, and prints the token.
    previous != "join-token"
        && !word.starts_with("--")
        && !is_secret_text(previous)
        && is_secret_text(&format!(" {previous} {word}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_stay_readable_but_literals_beside_them_are_masked() {
        let open =
            "x --password \"${A}\" -u ci:$B token=${C} https://ci:${D}@host https://${E}@host";
        assert_eq!(mask_words(open, literal_part), open);
        for secret in [
            "--password ${A:-abc}",
            "token=abc${A}",
            "token=$$abc",
            "https://ci:abc@${HOST}",
        ] {
            assert!(
                !mask_words(secret, literal_part).contains("abc"),
                "{secret}"
            );
        }
    }
}
