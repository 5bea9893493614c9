//! The syntax of unit files and environment files: see `systemd.syntax(7)` and `systemd.service(5)`.

use std::collections::BTreeMap;

pub(super) type Variables = BTreeMap<String, String>;

/// Joins continued lines, and drops comments. Each result has the number of its first line.
pub(super) fn logical_lines(text: &str) -> Vec<(usize, String)> {
    let lines = (1..).zip(text.trim_start_matches('\u{feff}').lines());
    let mut found = Vec::new();
    let mut open = None;
    for (number, line) in lines.filter(|(_, line)| !line.trim_start().starts_with(['#', ';'])) {
        let (_, joined) = open.get_or_insert((number, String::new()));
        if let Some(start) = line.strip_suffix('\\') {
            joined.extend([start, " "]);
        } else {
            joined.push_str(line);
            found.extend(open.take());
        }
    }
    found.extend(open);
    found
}

/// Returns the section, key and value of each assignment. systemd ignores all other lines.
pub(super) fn assignments(text: &str) -> Vec<[String; 3]> {
    let lines = logical_lines(text);
    let (mut section, mut found) = ("", Vec::new());
    for line in lines.iter().map(|(_, line)| line.trim()) {
        if line.starts_with('[') {
            section = line;
        } else if let Some((key, value)) = line.split_once('=') {
            found.push([section, key.trim(), value.trim()].map(str::to_owned));
        }
    }
    found
}

/// Returns whether a section header lacks its `]`. systemd stops reading the file there.
pub(super) fn has_broken_header(text: &str) -> bool {
    let mut lines = text.lines().map(str::trim);
    lines.any(|line| line.starts_with('[') && !line.ends_with(']'))
}

/// Splits a value into words. Returns `None` if a quote is not closed.
pub(super) fn words(text: &str) -> Option<Vec<String>> {
    let (mut words, mut word, mut quote) = (Vec::new(), None::<String>, None);
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        match (c, quote) {
            ('\\', _) => word.get_or_insert_default().extend(chars.next()),
            (_, Some(open)) if c == open => quote = None,
            ('"' | '\'', None) => {
                quote = Some(c);
                word.get_or_insert_default();
            }
            (_, None) if c.is_ascii_whitespace() => words.extend(word.take()),
            _ => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    quote.is_none().then_some(words)
}

/// Parses an environment file. A value in quotes may have several lines.
pub(super) fn variables(text: &str) -> Variables {
    let (mut found, mut lines) = (Variables::new(), text.lines());
    while let Some(line) = lines.next() {
        let line = Some(line.trim()).filter(|line| !line.starts_with(['#', ';']));
        let Some((name, value)) = line.and_then(|line| line.split_once('=')) else {
            continue;
        };
        let mut value = value.trim_start().to_owned();
        let is_quoted = value.starts_with(['"', '\'']);
        while (value.ends_with('\\') || is_quoted && words(&value).is_none())
            && let Some(next) = lines.next()
        {
            value = match value.strip_suffix('\\') {
                Some(start) => format!("{start}{next}"),
                None => format!("{value}\n{next}"),
            };
        }
        let unquoted = words(&value).filter(|_| is_quoted);
        found.insert(
            name.trim().to_owned(),
            unquoted.map_or(value, |words| words.join(" ")),
        );
    }
    found
}

/// Expands one word of a command. `$NAME` is split into words, and only counts as a whole word.
pub(super) fn expand(word: &str, variables: &Variables) -> Vec<String> {
    let value = |name: &str| variables.get(name).map_or("", String::as_str);
    if let Some(name) = word
        .strip_prefix('$')
        .filter(|name| !name.starts_with(['{', '$']))
    {
        return words(value(name)).unwrap_or_else(|| loose_words(value(name)));
    }
    let replace = |mut rest: &str| {
        let mut expanded = String::new();
        while let Some((before, after)) = rest.split_once("${")
            && let Some((name, after)) = after.split_once('}')
        {
            expanded.extend([before, value(name)]);
            rest = after;
        }
        expanded + rest
    };
    vec![Vec::from_iter(word.split("$$").map(replace)).join("$")]
}

/// Splits a text of unknown syntax, such as a script, at white space and quotes.
pub(super) fn loose_words(text: &str) -> Vec<String> {
    let words = text.split(|c: char| c.is_whitespace() || "\"'\\".contains(c));
    words
        .filter(|word| !word.is_empty())
        .map(str::to_owned)
        .collect()
}
