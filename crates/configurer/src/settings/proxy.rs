//! Proxy settings for the engine (a systemd drop-in) and for launchpad's commands.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use rig::Command;
use rig::shell::is_name;
use secrecy::{ExposeSecret, SecretString};

use crate::owned::{Owned, hash};

/// The path of the drop-in.
pub const PATH: &str = "/etc/systemd/system/docker.service.d/http-proxy.conf";

/// Renders the drop-in for the proxy variables in `environment`. Returns `None` if there are none.
pub fn drop_in(environment: &BTreeMap<String, String>) -> Option<String> {
    let mut text = String::from("[Service]\n");
    let mut any = false;
    for (name, value) in environment.iter().filter(|(name, _)| is_proxy(name)) {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "Environment=\"{name}={}\"", quote(value));
        any = true;
    }
    any.then_some(text)
}

/// A planned change to the drop-in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Edit {
    /// The new content, or `None` to remove the drop-in.
    pub text: Option<String>,
}

/// Plans the edit that passes the proxy variables in `environment` to the engine, and updates
/// `owned`. `text` is the current content of the drop-in.
///
/// A drop-in that is no longer needed is removed only if launchpad owns it. One that sets the same
/// proxies in another format is kept, because a new file would restart the engine for nothing.
pub fn plan(
    text: Option<&str>,
    environment: &BTreeMap<String, String>,
    owned: &mut Owned,
) -> Option<Edit> {
    let wanted = drop_in(environment);
    match (&wanted, text) {
        (Some(wanted), Some(text)) if hash(wanted) == hash(text) => return None,
        (Some(wanted), Some(text)) if has_same_proxies(wanted, text) => return None,
        (Some(wanted), _) => {
            owned.files.insert(PATH.to_owned(), hash(wanted));
        }
        (None, Some(text)) if owned.owns_file(PATH, text) => {
            owned.files.remove(PATH);
        }
        (None, _) => return None,
    }
    Some(Edit { text: wanted })
}

/// Returns the names of the variables and other settings that a drop-in loses if `new` replaces it.
pub fn lost_settings<'t>(old: &'t str, new: Option<&str>) -> Vec<&'t str> {
    fn names(text: &str) -> impl Iterator<Item = &str> {
        let lines = text
            .lines()
            .map(str::trim)
            .filter(|line| !line.starts_with(['#', ';']));
        let words = lines.flat_map(|line| {
            let variables = line
                .strip_prefix("Environment")
                .map(|rest| rest.trim_start());
            let variables = variables.and_then(|rest| rest.strip_prefix('='));
            variables.unwrap_or(line).split_whitespace()
        });
        let names =
            words.filter_map(|word| Some(word.trim_start_matches(['"', '\'']).split_once('=')?.0));
        names.filter(|name| {
            !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        })
    }
    let kept = Vec::from_iter(names(new.unwrap_or_default()));
    names(old).filter(|name| !kept.contains(name)).collect()
}

fn has_same_proxies(wanted: &str, text: &str) -> bool {
    variables(text).is_some_and(|found| Some(found) == variables(wanted))
}

/// Parses the proxy variables of a drop-in (`systemd.exec(5)`). Returns `None` if their values depend
/// on more than this text, as with specifiers and environment files, or if the syntax is unusual.
pub fn variables(text: &str) -> Option<BTreeMap<String, String>> {
    let lines = text.lines().map(str::trim);
    let lines = Vec::from_iter(lines.filter(|line| !line.starts_with(['#', ';'])));
    let joined = lines.join("\n").replace("\\\n", " ");
    let (mut found, mut section) = (BTreeMap::new(), "");
    for line in joined.lines() {
        if line.starts_with('[') {
            section = line;
        }
        let Some((key, value)) = line.split_once('=').filter(|_| section == "[Service]") else {
            continue;
        };
        match (key.trim(), value.trim()) {
            ("EnvironmentFile" | "UnsetEnvironment", _) => return None,
            ("Environment", "") => found.clear(),
            ("Environment", value) => {
                let words = words(value)?;
                let pairs = words.iter().filter_map(|word| word.split_once('='));
                for (name, value) in pairs.filter(|(name, _)| is_proxy(name)) {
                    if value.replace("%%", "").contains('%') {
                        return None;
                    }
                    found.insert(name.to_owned(), value.replace("%%", "%"));
                }
            }
            _ => {}
        }
    }
    Some(found)
}

/// Splits a value at whitespace, and removes quotes and the escapes that [`quote`] writes.
fn words(value: &str) -> Option<Vec<String>> {
    let (mut words, mut word, mut open) = (Vec::new(), String::new(), None);
    let mut characters = value.chars();
    while let Some(character) = characters.next() {
        match character {
            '\\' => word.push(match characters.next()? {
                't' => '\t',
                same @ ('\\' | '"' | '\'') => same,
                _ => return None,
            }),
            _ if open == Some(character) => open = None,
            '"' | '\'' if open.is_none() => open = Some(character),
            ' ' | '\t' if open.is_none() => words.push(std::mem::take(&mut word)),
            other => word.push(other),
        }
    }
    words.push(word);
    open.is_none().then_some(words)
}

/// Returns the proxy variables to pass to each command.
///
/// `/etc/environment` is not sufficient. On Debian, PAM reads it only at login, so the run that
/// writes the file would not see the change. Some SSH servers do not use PAM at all. Lowercase
/// variants are added, because apt reads only lowercase names and curl ignores an uppercase
/// `HTTP_PROXY`. A proxy without a scheme gets `http://`, which the engine and curl assume, and apt needs.
pub fn for_commands(environment: &BTreeMap<String, String>) -> BTreeMap<String, SecretString> {
    let settings = || {
        let all = environment.iter();
        all.filter(|(name, _)| is_proxy(name) && is_name(name))
    };
    let value = |name: &str, text: &str| {
        let is_bare =
            !name.eq_ignore_ascii_case("no_proxy") && !text.is_empty() && !text.contains("://");
        SecretString::from(format!("{}{text}", if is_bare { "http://" } else { "" }))
    };
    let lower = settings().map(|(name, text)| (name.to_ascii_lowercase(), value(name, text)));
    lower
        .chain(settings().map(|(name, text)| (name.clone(), value(name, text))))
        .collect()
}

/// Adds the proxy variables in `environment` to a command.
pub(crate) fn with(command: Command, environment: &BTreeMap<String, String>) -> Command {
    let variables = for_commands(environment).into_iter();
    variables.fold(command, |command, (name, value)| {
        // A secret is masked in all output, and most values are plain addresses.
        match value.expose_secret().contains('@') {
            true => command.secret_env(name, value),
            false => command.env(name, value.expose_secret()),
        }
    })
}

/// Returns what follows the login in the address of a proxy. The engine masks that login.
pub fn without_login(value: &str) -> &str {
    value.rsplit_once('@').map_or(value, |(_, rest)| rest)
}

/// Returns whether a variable configures a proxy.
pub fn is_proxy(name: &str) -> bool {
    name.ends_with("_PROXY") || name.ends_with("_proxy")
}

/// Escapes a value for use inside double quotes (`systemd.syntax(7)`, `systemd.unit(5)`). Uses C
/// escapes, and doubles `%`, which starts a specifier. `$` is not special in `Environment=`.
fn quote(value: &str) -> String {
    let mut quoted = String::with_capacity(value.len());
    for character in value.chars() {
        match character {
            '\\' => quoted.push_str("\\\\"),
            '"' => quoted.push_str("\\\""),
            '%' => quoted.push_str("%%"),
            '\t' => quoted.push_str("\\t"),
            other => quoted.push(other),
        }
    }
    quoted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_drop_in_contains_only_escaped_proxy_variables() {
        let environment = BTreeMap::from([
            (
                "HTTP_PROXY".to_owned(),
                "http://u:p%40\"w\\@proxy:3128".to_owned(),
            ),
            ("OTHER".to_owned(), "1".to_owned()),
            ("no_proxy".to_owned(), "10.0.0.0/8, $HOME".to_owned()),
        ]);

        assert_eq!(
            drop_in(&environment).as_deref(),
            Some(
                "[Service]\n\
                 Environment=\"HTTP_PROXY=http://u:p%%40\\\"w\\\\@proxy:3128\"\n\
                 Environment=\"no_proxy=10.0.0.0/8, $HOME\"\n"
            )
        );
    }

    #[test]
    fn adds_lowercase_proxy_variables_for_commands() {
        use secrecy::ExposeSecret as _;
        let environment = [
            ("HTTPS_PROXY", "a"),
            ("NO_PROXY", "b"),
            ("no_proxy", "c"),
            ("x-y_proxy", "d"),
            ("OTHER", "e"),
        ];
        let environment = environment.map(|(name, value)| (name.to_owned(), value.to_owned()));

        let found = for_commands(&environment.into());

        let found: Vec<(&str, &str)> = found
            .iter()
            .map(|(name, value)| (name.as_str(), value.expose_secret()))
            .collect();
        assert_eq!(
            found,
            [
                ("HTTPS_PROXY", "http://a"),
                ("NO_PROXY", "b"),
                ("https_proxy", "http://a"),
                ("no_proxy", "c")
            ]
        );
    }

    #[test]
    fn keeps_a_modified_drop_in() {
        let wanted = BTreeMap::from([("HTTP_PROXY".to_owned(), "http://p".to_owned())]);
        let mut owned = Owned::default();
        let text = plan(None, &wanted, &mut owned).unwrap().text.unwrap();

        assert_eq!(plan(Some(&text), &wanted, &mut owned), None);
        let changed = format!("{text}# mine\n");
        assert_eq!(plan(Some(&changed), &BTreeMap::new(), &mut owned), None);
        let gone = plan(Some(&text), &BTreeMap::new(), &mut owned);
        assert_eq!(gone, Some(Edit { text: None }));
        assert!(owned.is_empty());
    }

    #[test]
    fn keeps_a_drop_in_with_the_same_proxies_in_another_format() {
        let text = "# Ticket 17\n[Service]\nEnvironment = no_proxy=a,b DEBUG=1 \\\n  'HTTP_PROXY=http://u:p%%40@p'\n";
        let wanted = [("HTTP_PROXY", "http://u:p%40@p"), ("no_proxy", "a,b")];
        let mut wanted = BTreeMap::from(wanted.map(|(name, value)| (name.into(), value.into())));

        assert_eq!(plan(Some(text), &wanted, &mut Owned::default()), None);
        wanted.remove("no_proxy");
        assert!(plan(Some(text), &wanted, &mut Owned::default()).is_some());
    }

    #[test]
    fn variables_that_depend_on_more_than_the_text_are_unknown() {
        for line in [
            "Environment=HTTP_PROXY=http://%H:3128",
            "Environment=\"HTTP_PROXY=http://p",
            "Environment=HTTP_PROXY=http://\\x70",
            "EnvironmentFile=/etc/proxy",
        ] {
            assert_eq!(variables(&format!("[Service]\n{line}\n")), None, "{line}");
        }
    }

    #[test]
    fn creates_no_drop_in_without_proxies() {
        assert_eq!(
            drop_in(&BTreeMap::from([("A".to_owned(), "1".to_owned())])),
            None
        );
    }
}
