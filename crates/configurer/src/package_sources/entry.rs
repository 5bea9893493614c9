//! Parses the repository files of apt (one-line and deb822), dnf and zypper.

use crate::repository::channel_of;

/// One enabled repository.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Entry {
    /// The URL as [`place`] returns it.
    pub(super) place: String,
    pub(super) channels: Vec<String>,
    /// The section name, for dnf and zypper.
    pub(super) id: Option<String>,
    pub(super) suite: String,
    pub(super) keyring: Option<String>,
    pub(super) is_trusted: bool,
    /// The servers that dnf or zypper may ask (`https://host`). Empty if the entry has its own proxy.
    pub(super) servers: Vec<String>,
    /// The value of dnf's `skip_if_unavailable`.
    pub(super) may_be_skipped: Option<bool>,
}

/// Returns the enabled repositories in a file. The ending of `path` selects the format.
pub(super) fn entries(path: &str, text: &str) -> Vec<Entry> {
    match path.rsplit('.').next() {
        Some("sources") => stanzas(text),
        Some("repo") => sections(text),
        _ => text.lines().filter_map(one_line).collect(),
    }
}

/// Returns a URL without its scheme, login and trailing slash. apt ignores these when it compares entries.
pub(crate) fn place(url: &str) -> String {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let host = authority.rsplit('@').next().unwrap_or(authority);
    format!("{host}{}", path.trim_end_matches('/'))
}

fn one_line(line: &str) -> Option<Entry> {
    let line = line.split('#').next()?.trim();
    let rest = line.split_once(char::is_whitespace)?.1.trim_start();
    let options = rest.strip_prefix('[').and_then(|rest| rest.split_once(']'));
    let (options, rest) = options.unwrap_or(("", rest));
    let option = |name| {
        let mut all = options.split_whitespace();
        all.find_map(|option| option.strip_prefix(name))
    };
    let mut words = rest.split_whitespace();
    Some(Entry {
        place: place(words.next()?),
        suite: words.next()?.to_owned(),
        channels: words.map(str::to_owned).collect(),
        keyring: option("signed-by=").map(str::to_owned),
        is_trusted: option("trusted=") == Some("yes"),
        ..Entry::default()
    })
}

fn stanzas(text: &str) -> Vec<Entry> {
    let mut found = Vec::new();
    // A line that begins with white space continues the previous field.
    let text = text.replace("\n ", " ").replace("\n\t", " ");
    for stanza in text.split("\n\n") {
        let field = |name| value(stanza, ':', name);
        let words = |name| field(name).unwrap_or_default().split_whitespace();
        if field("Enabled").is_some_and(is_off) {
            continue;
        }
        for url in words("URIs") {
            found.extend(words("Suites").map(|suite| Entry {
                place: place(url),
                suite: suite.to_owned(),
                channels: words("Components").map(str::to_owned).collect(),
                keyring: field("Signed-By").map(str::to_owned),
                is_trusted: field("Trusted") == Some("yes"),
                ..Entry::default()
            }));
        }
    }
    found
}

fn sections(text: &str) -> Vec<Entry> {
    let text = format!("\n{text}");
    let sections = text.split("\n[").skip(1).filter_map(|section| {
        let (id, section) = section.split_once(']')?;
        let url = value(section, '=', "baseurl").unwrap_or_default();
        let line = format!("baseurl={url}");
        (!value(section, '=', "enabled").is_some_and(is_off)).then(|| Entry {
            place: place(url),
            channels: channel_of(&line).map(str::to_owned).into_iter().collect(),
            id: Some(id.to_owned()),
            servers: servers(section),
            may_be_skipped: value(section, '=', "skip_if_unavailable").map(|one| !is_off(one)),
            ..Entry::default()
        })
    });
    sections.collect()
}

fn servers(section: &str) -> Vec<String> {
    // zypper also takes a proxy as a parameter of the URL.
    if value(section, '=', "proxy").is_some()
        || section.contains("?proxy=")
        || section.contains("&proxy=")
    {
        return Vec::new();
    }
    // A line that begins with white space continues the previous one.
    let section = section.replace("\n ", " ").replace("\n\t", " ");
    let fields = section.lines().filter_map(|line| line.split_once('='));
    let lists =
        fields.filter(|(key, _)| ["baseurl", "mirrorlist", "metalink"].contains(&key.trim()));
    let urls = lists.flat_map(|(_, list)| list.split([' ', ',']));
    let server = |url: &str| {
        let (scheme, _) = url.trim().split_once(':')?;
        Some(format!(
            "{scheme}://{}",
            place(url.trim()).split('/').next()?
        ))
    };
    urls.filter_map(server).collect()
}

/// Returns the value of the line `name: value` or `name=value`.
fn value<'t>(text: &'t str, separator: char, name: &str) -> Option<&'t str> {
    let mut fields = text.lines().filter_map(|line| line.split_once(separator));
    let (_, value) = fields.find(|(key, _)| key.trim().eq_ignore_ascii_case(name))?;
    Some(value.trim())
}

pub(super) fn is_off(value: &str) -> bool {
    matches!(value.to_lowercase().as_str(), "0" | "no" | "false" | "off")
}
