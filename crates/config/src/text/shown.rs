//! Formats user input for messages: quoted, truncated, and safe to print to a terminal.

/// Maximum length of user input in a message, in characters.
const MAX_LENGTH: usize = 60;
/// Maximum length of a path in a message, in characters.
const MAX_PATH_LENGTH: usize = 200;

/// Wraps `text` in backticks, truncating it and replacing control characters.
pub(crate) fn quoted(text: &str) -> String {
    format!("`{}`", short(text))
}

/// Wraps a path in backticks. Truncates a long path from the start, because the end is more
/// informative.
pub(crate) fn quoted_path(path: &str) -> String {
    let chars: Vec<char> = path.chars().map(visible).collect();
    let skipped = chars.len().saturating_sub(MAX_PATH_LENGTH);
    let mark = if skipped > 0 { "…" } else { "" };
    let shown: String = chars.get(skipped..).unwrap_or_default().iter().collect();
    format!("`{mark}{shown}`")
}

/// Returns `text` as a single, truncated line.
pub(crate) fn short(text: &str) -> String {
    let mut chars = text.chars();
    let mut line: String = chars.by_ref().take(MAX_LENGTH).map(visible).collect();
    if chars.next().is_some() {
        line.push('…');
    }
    line
}

/// Returns `text` as a single line, without truncation.
pub(crate) fn line(text: &str) -> String {
    text.chars().map(visible).collect()
}

/// Replaces characters that would move the cursor or change the text direction.
pub(crate) fn visible(c: char) -> char {
    match c {
        '\t' => ' ',
        '\u{200B}'..='\u{200F}' | '\u{202A}'..='\u{202E}' | '\u{2060}'..='\u{206F}' => '\u{FFFD}',
        '\u{2028}' | '\u{2029}' | '\u{FEFF}' => '\u{FFFD}',
        c if c.is_control() => '\u{FFFD}',
        c => c,
    }
}

/// Returns the name closest to `written`, if the difference is small enough to be a typo.
pub fn nearest<'a>(written: &str, names: &[&'a str]) -> Option<&'a str> {
    let length = written.chars().count();
    if length > 40 {
        return None;
    }
    let low = written.to_lowercase();
    let near = names.iter().filter_map(|name| {
        let farthest = 1 + name.len().min(written.len()) / 4;
        // The length difference is a cheap lower bound for the edit distance.
        let may_be = name.chars().count().abs_diff(length) <= farthest;
        let distance = may_be.then(|| strsim::osa_distance(&low, &name.to_lowercase()))?;
        (distance <= farthest).then_some((distance, *name))
    });
    near.min_by_key(|(distance, _)| *distance)
        .map(|(_, name)| name)
}

/// Formats names as a list of alternatives: "`a`, `b` or `c`".
pub(crate) fn one_of(names: &[&str]) -> String {
    let quoted: Vec<String> = names.iter().map(|name| format!("`{name}`")).collect();
    match quoted.split_last() {
        Some((last, rest)) if !rest.is_empty() => format!("{} or {last}", rest.join(", ")),
        Some((last, _)) => last.clone(),
        None => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_the_closest_name() {
        let names = ["role", "ssh", "openSSH", "mcrConfig", "imageDir"];

        for (written, meant) in [
            ("rol", Some("role")),
            ("roel", Some("role")),
            ("openssh", Some("openSSH")),
            ("mcrconfig", Some("mcrConfig")),
            ("imagesDir", Some("imageDir")),
            ("zzz", None),
            ("", None),
        ] {
            assert_eq!(nearest(written, &names), meant, "{written}");
        }
    }

    #[test]
    fn user_input_is_sanitized_and_truncated() {
        assert_eq!(quoted("a\u{1b}[31m\nb"), "`a\u{FFFD}[31m\u{FFFD}b`");
        assert_eq!(quoted(&"x".repeat(61)), format!("`{}…`", "x".repeat(60)));
        assert_eq!(one_of(&["a", "b", "c"]), "`a`, `b` or `c`");
        assert_eq!(one_of(&["a"]), "`a`");
        assert_eq!(quoted_path("/a\n"), "`/a\u{FFFD}`");
        let long = format!("/{}/end", "x".repeat(300));
        assert_eq!(quoted_path(&long), format!("`…{}/end`", "x".repeat(196)));
    }
}
