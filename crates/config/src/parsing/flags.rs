//! Lists of command-line flags for the MKE installer or `docker swarm`.
//!
//! A flag is `--name`, `--name=value` or `--name value`. Flags are inserted into a shell command on
//! the host, so `$(hostname -f)` works. When launchpad reads a value, it removes shell quoting.

use std::fmt;

use secrecy::SecretString;

use crate::diagnostics::secret;

/// The prefix of a PEM certificate or key.
const PEM: &str = "-----BEGIN ";

/// The values that Go's `strconv.ParseBool` reads as true.
const TRUE: [&str; 6] = ["true", "True", "TRUE", "t", "T", "1"];

/// An ordered list of flags. A name may occur more than once.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Flags(Vec<Flag>);

#[derive(Clone, PartialEq, Eq)]
struct Flag {
    /// The text to insert into a shell command.
    raw: String,
    /// The name, including the leading dashes.
    name: String,
    /// The unquoted value.
    value: Option<String>,
}

/// The reason why an item in a flag list is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum FlagError {
    #[error("a flag starts with `--`")]
    NoDash,
    #[error("a quote is not closed")]
    OpenQuote,
    /// An unquoted PEM block, which the shell would split into lines.
    #[error("a multi-line certificate or key must be quoted")]
    BarePem,
}

/// A switch that has something other than `=` and a boolean after its name.
#[derive(Debug)]
pub struct InvalidSwitch {
    /// The switch without shell quoting.
    pub text: String,
    /// Go reads `--name true` as the switch and an argument, which a program may ignore.
    pub may_work: bool,
}

impl Flags {
    /// The switch that makes the installer of MKE accept small hosts, and any engine.
    pub const FORCE_MINIMUMS: &'static str = "--force-minimums";

    /// The values that Go's `strconv.ParseBool` reads as false.
    pub const FALSE: [&'static str; 6] = ["false", "False", "FALSE", "f", "F", "0"];

    /// Appends the flags in `item`. A word without a leading dash is the value of the previous
    /// flag.
    pub(crate) fn push(&mut self, item: &str) -> Result<(), FlagError> {
        let words = words(item)?;
        for word in words {
            let is_quoted = word.starts_with(['"', '\'']);
            if !is_quoted && (word.starts_with(PEM) || word.contains(&format!("={PEM}"))) {
                return Err(FlagError::BarePem);
            }
            if word.starts_with('-') || is_quoted && unquoted(&word).starts_with('-') {
                self.0.push(Flag::parse(word));
                continue;
            }
            let before = self.0.last_mut().filter(|flag| flag.value.is_none());
            let before = before.ok_or(FlagError::NoDash)?;
            before.value = Some(unquoted(&word));
            before.raw = format!("{} {word}", before.raw);
        }
        Ok(())
    }

    /// Prepends one `name` flag for each value, with shell quoting.
    pub fn add_first(&mut self, name: &str, values: &[String]) {
        let flags = values.iter().map(|value| Flag::with_value(name, value));
        self.0.splice(0..0, flags);
    }

    /// Returns whether a flag such as `--san` is present, with or without a value. For a switch,
    /// use [`Self::is_on`].
    pub fn has(&self, name: &str) -> bool {
        self.named(name).next().is_some()
    }

    /// Returns the state of a switch, or `None` if it is not given. As in Go, the last occurrence counts.
    pub fn switch(&self, name: &str) -> Option<bool> {
        let flag = self.0.iter().rfind(|flag| flag.is_called(name))?;
        let value = flag.value.as_deref();
        Some(value.is_none_or(|value| !Self::FALSE.contains(&value)))
    }

    /// Returns whether a switch that is off by default, such as `--swarm-only`, is turned on.
    pub fn is_on(&self, name: &str) -> bool {
        self.switch(name) == Some(true)
    }

    /// Returns the occurrences of a switch that Go would not read as intended.
    pub fn invalid_switches(&self, name: &str) -> impl Iterator<Item = InvalidSwitch> {
        self.0
            .iter()
            .filter(move |flag| flag.is_called(name))
            .filter_map(Flag::as_invalid_switch)
    }

    /// Returns the unquoted value of the first flag called `name`.
    pub fn value(&self, name: &str) -> Option<&str> {
        self.named(name).next()?.value.as_deref()
    }

    /// Returns the unquoted values of all flags called `name`.
    pub fn values(&self, name: &str) -> Vec<&str> {
        self.named(name)
            .filter_map(|flag| flag.value.as_deref())
            .collect()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns a copy without the named flags.
    #[must_use]
    pub fn without(&self, names: &[&str]) -> Self {
        let mut flags = self.clone();
        names.iter().for_each(|name| flags.remove(name));
        flags
    }

    /// Returns a copy with only the named flags.
    #[must_use]
    pub fn only(&self, names: &[&str]) -> Self {
        let is_one = |flag: &&Flag| names.iter().any(|name| flag.is_called(name));
        Self(self.0.iter().filter(is_one).cloned().collect())
    }

    /// Returns the text of each flag, ready to be inserted into a shell command.
    pub fn shell_words(&self) -> Vec<String> {
        self.0.iter().map(|flag| flag.raw.clone()).collect()
    }

    /// Returns the text of each flag, with secret values redacted.
    pub(crate) fn masked(&self) -> Vec<String> {
        self.0.iter().map(Flag::masked).collect()
    }

    /// Returns the values of secret flags, and any URL passwords in the other flags.
    pub(crate) fn secrets(&self) -> Vec<&str> {
        self.0.iter().flat_map(Flag::secrets).collect()
    }

    /// Removes a flag and returns its value. Keeps the flag and returns `None` if it is repeated,
    /// has no single-line value, or requires shell expansion on the host.
    pub fn take_secret(&mut self, name: &str) -> Option<SecretString> {
        let named: Vec<&Flag> = self.named(name).collect();
        let [flag] = named.as_slice() else {
            return None;
        };
        // The shell does not expand text in single quotes.
        let is_code = flag
            .raw
            .split('\'')
            .step_by(2)
            .any(|text| text.contains(['$', '`']));
        let value = flag
            .value
            .as_ref()
            .filter(|value| !is_code && !value.contains('\n'))?;
        let value = SecretString::from(value.as_str());
        self.remove(name);
        Some(value)
    }

    /// Removes all flags called `name`.
    pub(crate) fn remove(&mut self, name: &str) {
        let name = query(name).to_owned();
        self.0.retain(|flag| flag.name != name);
    }

    /// Returns the raw text of all flags called `name`.
    pub(crate) fn written(&self, name: &str) -> Vec<&str> {
        self.named(name).map(|flag| flag.raw.as_str()).collect()
    }

    fn named<'f>(&'f self, name: &str) -> impl Iterator<Item = &'f Flag> + use<'f> {
        let name = query(name).to_owned();
        self.0.iter().filter(move |flag| flag.name == name)
    }
}

/// Returns the flag name without any value that follows it.
fn query(name: &str) -> &str {
    let end = name.find(|c: char| c == '=' || c.is_whitespace());
    name.get(..end.unwrap_or(name.len())).unwrap_or(name)
}

impl Flag {
    fn parse(raw: String) -> Self {
        let is_quoted = raw.starts_with(['"', '\'']);
        let text = if is_quoted {
            unquoted(&raw)
        } else {
            raw.clone()
        };
        let end = text.find(|c: char| c == '=' || c.is_whitespace());
        let (name, value) = match end.and_then(|end| text.split_at_checked(end)) {
            Some((name, rest)) => {
                let value = rest.trim();
                let value = value.strip_prefix('=').unwrap_or(value);
                let value = if is_quoted {
                    value.to_owned()
                } else {
                    unquoted(value)
                };
                (name.to_owned(), Some(value))
            }
            None => (text, None),
        };
        Self { raw, name, value }
    }

    /// Go programs also accept `-name` for `--name`.
    fn is_called(&self, name: &str) -> bool {
        self.name == name || name.strip_prefix('-') == Some(self.name.as_str())
    }

    fn as_invalid_switch(&self) -> Option<InvalidSwitch> {
        // Only the shell of the host knows the result of a substitution.
        if self.raw.contains(['$', '`']) {
            return None;
        }
        let value = self.value.as_deref()?;
        let text = unquoted(&self.raw);
        let is_true = TRUE.contains(&value);
        let is_boolean = is_true || Flags::FALSE.contains(&value);
        if is_boolean && text == format!("{}={value}", self.name) {
            return None;
        }
        let may_work = is_true && !text.contains('=');
        Some(InvalidSwitch { text, may_work })
    }

    fn with_value(name: &str, value: &str) -> Self {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-._:/,@".contains(c);
        Self::parse(if value.chars().all(is_plain) {
            format!("{name}={value}")
        } else {
            format!("{name}='{}'", value.replace('\'', "'\\''"))
        })
    }

    fn secrets(&self) -> Vec<&str> {
        match &self.value {
            Some(value) if secret::is_secret_name(&self.name) => vec![value],
            Some(value) => secret::passwords(value),
            None => Vec::new(),
        }
    }

    fn masked(&self) -> String {
        let is_secret = secret::is_secret_name(&self.name) || secret::is_secret_text(&self.raw);
        match &self.value {
            Some(_) if is_secret => format!("{}={}", self.name, secret::REDACTED),
            Some(_) | None => self.raw.clone(),
        }
    }
}

impl fmt::Debug for Flags {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.masked()).finish()
    }
}

/// An unclosed shell quote or command substitution.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Open {
    Single,
    Double,
    Backquote,
    /// `$(`, with the nesting depth of the parentheses inside it.
    Command(usize),
}

/// Splits an item into flags. Each word with a leading dash starts a new flag. Unquoted whitespace
/// collapses to a space, because a line break would end the command.
fn words(item: &str) -> Result<Vec<String>, FlagError> {
    let mut found: Vec<String> = Vec::new();
    let mut word = String::new();
    let mut open: Vec<Open> = Vec::new();
    let mut chars = item.trim().chars().peekable();
    while let Some(c) = chars.next() {
        let next = chars.peek().copied();
        match (open.last().copied(), c) {
            (Some(Open::Single), '\'') => drop(open.pop()),
            (Some(Open::Single), _) => {}
            (_, '\\') => {
                word.push(c);
                word.extend(chars.next());
                continue;
            }
            (Some(Open::Double), '"') | (Some(Open::Backquote), '`') => drop(open.pop()),
            (None | Some(Open::Command(_) | Open::Double | Open::Backquote), '$')
                if next == Some('(') =>
            {
                open.push(Open::Command(0));
                word.push(c);
                word.extend(chars.next());
                continue;
            }
            (_, '`') => open.push(Open::Backquote),
            (Some(Open::Double), _) => {}
            (_, '"') => open.push(Open::Double),
            (_, '\'') => open.push(Open::Single),
            (Some(Open::Command(depth)), '(') => set_depth(&mut open, depth + 1),
            (Some(Open::Command(0)), ')') => drop(open.pop()),
            (Some(Open::Command(depth)), ')') => set_depth(&mut open, depth - 1),
            // Escape control and redirection operators, which are never intended in a flag.
            (None, '&' | ';' | '|' | '<' | '>' | '(' | ')') => word.push('\\'),
            (None, '#') if word.is_empty() || word.ends_with(' ') => word.push('\\'),
            (None, c) if c.is_whitespace() => {
                let begins_flag = chars.clone().find(|c| !c.is_whitespace()) == Some('-');
                if begins_flag {
                    found.push(std::mem::take(&mut word));
                } else if !word.ends_with(' ') {
                    word.push(' ');
                }
                continue;
            }
            _ => {}
        }
        word.push(c);
    }
    if !open.is_empty() {
        return Err(FlagError::OpenQuote);
    }
    found.push(word);
    let trimmed = found.iter().map(|word| word.trim_end().to_owned());
    Ok(trimmed.filter(|word| !word.is_empty()).collect())
}

fn set_depth(open: &mut [Open], depth: usize) {
    if let Some(last) = open.last_mut() {
        *last = Open::Command(depth);
    }
}

/// Removes shell quoting from a value without expanding anything.
fn unquoted(text: &str) -> String {
    let mut value = String::new();
    let mut chars = text.chars().peekable();
    let mut quote = None;
    while let Some(c) = chars.next() {
        match (quote, c) {
            (None, '\'' | '"') => quote = Some(c),
            (Some(open), c) if c == open => quote = None,
            (None, '\\') => value.extend(chars.next()),
            (Some('"'), '\\') => match chars.peek() {
                Some('"' | '\\' | '$' | '`') => value.extend(chars.next()),
                _ => value.push(c),
            },
            _ => value.push(c),
        }
    }
    value
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use secrecy::ExposeSecret;

    use super::*;

    fn flags(items: &[&str]) -> Flags {
        let mut flags = Flags::default();
        for item in items {
            flags.push(item).unwrap();
        }
        flags
    }

    #[test]
    fn parses_every_flag_syntax() {
        for (item, name, value) in [
            ("--debug", "--debug", None),
            ("--san=a", "--san", Some("a")),
            ("--san a", "--san", Some("a")),
            ("--san\ta", "--san", Some("a")),
            ("--san \t a\n", "--san", Some("a")),
            ("--san=", "--san", Some("")),
            ("--x=a=b", "--x", Some("a=b")),
            ("--x='a b'", "--x", Some("a b")),
            ("--x=\"a \\\"b\\\" \\n\"", "--x", Some("a \"b\" \\n")),
            ("--x=a\\ b", "--x", Some("a b")),
            ("--x 'it'\\''s'", "--x", Some("it's")),
            ("--x=a'b'\"c\"", "--x", Some("abc")),
            ("'--x=a b'", "--x", Some("a b")),
            ("--x=$(hostname --fqdn)", "--x", Some("$(hostname --fqdn)")),
            ("--x=`hostname --fqdn`", "--x", Some("`hostname --fqdn`")),
            ("-D", "-D", None),
        ] {
            let flags = flags(&[item]);
            assert!(flags.has(name), "{item}");
            assert_eq!(flags.value(name), value, "{item}");
            assert_eq!(flags.shell_words().len(), 1, "{item}");
        }
    }

    #[test]
    fn switches_have_the_spellings_of_go() {
        for (item, state) in [
            ("--other", None),
            ("--on", Some(true)),
            ("-on", Some(true)),
            ("--on=T", Some(true)),
            ("--on=false --on=1", Some(true)),
            ("--on --on=0", Some(false)),
            ("--on='False'", Some(false)),
            ("-on=f", Some(false)),
        ] {
            assert_eq!(flags(&[item]).switch("--on"), state, "{item}");
        }
    }

    #[test]
    fn flag_names_must_match_exactly() {
        let flags = flags(&["--debug", "--sans=x"]);

        assert!(flags.has("--debug=true"));
        assert!(!flags.has("--san"));
        assert!(!flags.has("--deb"));
        assert_eq!(flags.value("--debug"), None);
    }

    #[test]
    fn repeated_flag_exposes_its_first_value_and_all_values() {
        let flags = flags(&["--san=a", "--other", "--san b", "--san"]);

        assert_eq!(flags.values("--san"), ["a", "b"]);
        assert_eq!(flags.value("--san"), Some("a"));
    }

    #[test]
    fn shell_words_preserve_quotes_and_substitutions() {
        let words = flags(&["--san=$(hostname -f)", " --x\n'a\nb' ", "--y  \t z"]).shell_words();

        assert_eq!(words, ["--san=$(hostname -f)", "--x 'a\nb'", "--y z"]);
    }

    #[test]
    fn escapes_unquoted_shell_operators() {
        let flags = flags(&[
            "--url=http://a/?b=1&c=2",
            "--x a;b",
            "--y='a&b'",
            "--z=$(a; b)",
        ]);

        assert_eq!(flags.value("--url"), Some("http://a/?b=1&c=2"));
        assert_eq!(
            flags.shell_words(),
            [
                "--url=http://a/?b=1\\&c=2",
                "--x a\\;b",
                "--y='a&b'",
                "--z=$(a; b)"
            ]
        );
    }

    #[test]
    fn splits_an_item_with_several_flags() {
        let flags = flags(&["--debug --admin-password=x --san 'a --b'"]);

        assert_eq!(
            flags.shell_words(),
            ["--debug", "--admin-password=x", "--san 'a --b'"]
        );
        assert_eq!(flags.value("--san"), Some("a --b"));
    }

    #[test]
    fn parses_a_quoted_certificate_as_one_value() {
        let pem = "-----BEGIN X-----\nb\n-----END X-----";
        for item in [
            format!("--a \"{pem}\""),
            format!("--a='{pem}'"),
            format!("\"--a={pem}\""),
        ] {
            assert_eq!(flags(&[&item]).value("--a"), Some(pem), "{item}");
        }
    }

    #[test]
    fn accepts_a_flag_value_in_the_next_list_item() {
        let flags = flags(&["--san", "a", "--debug"]);

        assert_eq!(flags.value("--san"), Some("a"));
        assert_eq!(flags.shell_words(), ["--san a", "--debug"]);
    }

    #[test]
    fn rejects_invalid_flags() {
        for (item, error) in [
            ("san=x", FlagError::NoDash),
            ("--a='x", FlagError::OpenQuote),
            ("--a=\"x", FlagError::OpenQuote),
            ("--a=$(x", FlagError::OpenQuote),
            (
                "--a -----BEGIN X-----\nb\n-----END X-----",
                FlagError::BarePem,
            ),
            ("--a=-----BEGIN X-----\nb", FlagError::BarePem),
            ("-----BEGIN X-----\nb", FlagError::BarePem),
        ] {
            assert_eq!(Flags::default().push(item), Err(error), "{item}");
        }
    }

    #[test]
    fn debug_output_redacts_secrets() {
        let flags = flags(&[
            "--admin-password=hunter2",
            "--san=a",
            "--ucp-token 'hunter2 x'",
        ]);

        let text = format!("{flags:?}");

        assert!(!text.contains("hunter2"), "{text}");
        assert!(text.contains("--san=a"));
    }

    #[test]
    fn add_first_prepends_shell_quoted_values() {
        let mut flags = flags(&["--debug", "--san=a"]);

        flags.add_first("--san", &["10.0.0.1".to_owned(), "it's $HOME".to_owned()]);

        assert_eq!(flags.values("--san"), ["10.0.0.1", "it's $HOME", "a"]);
        let words = ["--san=10.0.0.1", r"--san='it'\''s $HOME'", "--debug"];
        assert_eq!(flags.shell_words()[..3], words);
    }

    #[test]
    fn take_secret_extracts_only_a_single_literal_value() {
        for (items, wanted) in [
            (&["--key=hunter2"][..], Some("hunter2")),
            (&["--key", "'$hunter`2'"], Some("$hunter`2")),
            (&["--key=$(cat /etc/key)"], None),
            (&["--key=\"$KEY\""], None),
            (&["--key=a", "--key=b"], None),
            (&["--key"], None),
            (&["--keys=a"], None),
        ] {
            let mut flags = flags(items);

            let taken = flags.take_secret("--key");

            let taken = taken.as_ref().map(ExposeSecret::expose_secret);
            assert_eq!(taken, wanted, "{items:?}");
            assert_eq!(flags.is_empty(), wanted.is_some(), "{items:?}");
        }
    }

    #[test]
    fn removes_every_occurrence_of_a_flag() {
        let mut flags = flags(&["--a=1", "--b", "--a 2"]);

        flags.remove("--a");

        assert_eq!(flags.shell_words(), ["--b"]);
    }

    proptest! {
        #[test]
        fn parsing_an_item_never_panics(item in "[-a='\"`$()\\\\ \\n]{0,20}") {
            let _ = Flags::default().push(&item);
        }

        #[test]
        fn quoted_values_round_trip(value in "[^\\x00]{0,20}") {
            let quoted = shlex::try_quote(&value).unwrap();
            let flags = flags(&[&format!("--x={quoted}")]);
            prop_assert_eq!(flags.value("--x"), Some(value.as_str()));
        }
    }
}
