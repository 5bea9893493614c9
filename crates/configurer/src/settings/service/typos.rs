//! Finds the typos that systemd reads differently from how they look in an editor.

use super::syntax;

/// Returns the line of the first typo in a unit file, and a description that quotes nothing.
pub(super) fn first(content: &[u8]) -> Option<(usize, &'static str)> {
    let text = String::from_utf8_lossy(content);
    let mut assignment = String::new();
    let mut first_line = 0;
    // The empty line ends a continuation at the end of the file.
    let lines = text.trim_start_matches('\u{feff}').lines().chain([""]);
    for (number, line) in (1..).zip(lines) {
        if line.trim_end_matches('\r').contains('\r') {
            return Some((number, "a carriage return without a line feed"));
        }
        if line.trim_start().starts_with(['#', ';']) {
            continue;
        }
        if let Some(typo) = of_line(line) {
            return Some((number, typo));
        }
        if assignment.is_empty() {
            first_line = number;
        }
        assignment.extend([line.strip_suffix('\\').unwrap_or(line), " "]);
        if !line.ends_with('\\') && has_open_quote(&std::mem::take(&mut assignment)) {
            return Some((first_line, "an unclosed quote"));
        }
    }
    None
}

/// Returns the first line that systemd would ignore, and a reason that quotes nothing.
pub(super) fn first_ignored(content: &[u8]) -> Option<(usize, &'static str)> {
    let lines = syntax::logical_lines(&String::from_utf8_lossy(content));
    let mut section = "";
    for (number, line) in &lines {
        let line = line.trim();
        if line.starts_with('[') {
            section = line;
        } else if let Some(reason) = why_ignored(section, line) {
            return Some((*number, reason));
        }
    }
    None
}

fn why_ignored(section: &str, line: &str) -> Option<&'static str> {
    // `X-` marks sections and keys that are meant for other programs.
    if line.is_empty() || line.starts_with("X-") || section.starts_with("[X-") {
        return None;
    }
    let key = line.split_once('=').map_or("", |(key, _)| key.trim());
    let is_key = key.starts_with(|c: char| c.is_ascii_uppercase())
        && key.chars().all(|c| c.is_ascii_alphanumeric());
    let is_of_service = ["Environment", "Exec", "Limit"]
        .iter()
        .any(|start| key.starts_with(start));
    if section.is_empty() {
        Some("no section header, such as `[Service]`, precedes it")
    } else if !["[Unit]", "[Service]", "[Install]"].contains(&section) {
        Some("its section is not `[Unit]`, `[Service]` or `[Install]`")
    } else if !is_key {
        Some("it is not a setting, and the previous line does not end with `\\`")
    } else if is_of_service && section != "[Service]" {
        Some("it belongs in the section `[Service]`")
    } else {
        None
    }
}

fn of_line(line: &str) -> Option<&'static str> {
    let is_prose = line.starts_with("Description=");
    if line.contains(char::REPLACEMENT_CHARACTER) {
        Some("a character that is not UTF-8")
    } else if !is_prose && line.contains(|c: char| c.is_whitespace() && !c.is_ascii()) {
        Some("a no-break space, or another space that is not ASCII")
    } else if line.trim_end().ends_with('\\') && !line.ends_with('\\') {
        Some("a space after the `\\` that should continue it")
    } else {
        None
    }
}

fn has_open_quote(assignment: &str) -> bool {
    let Some((key, value)) = assignment.split_once('=') else {
        return false;
    };
    let has_words = key.trim() == "Environment" || key.trim().starts_with("Exec");
    has_words && syntax::words(value).is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_the_line_of_each_typo() {
        let cases: [(&[u8], usize, &str); 6] = [
            (b"[Service]\nExecStart=a \\ \n -D", 2, "a space after"),
            (b"[Service]\nEnvironment=\"A=b\" \\\n \"TZ=UTC", 2, "quote"),
            (b"[Service]\nExecStart=a 'b \\", 2, "quote"),
            (b"[Service]\n\nEnvironment=A=\xe9", 3, "not UTF-8"),
            (b"[Service]\nExecStart=\xc2\xa0\n", 2, "no-break"),
            (b"# Note\r[Service]\rExecStart=\r", 1, "carriage return"),
        ];
        for (content, line, words) in cases {
            let (number, typo) = first(content).unwrap();

            assert!(number == line && typo.contains(words), "{number}: {typo}");
        }
    }

    #[test]
    fn accepts_comments_prose_and_windows_line_ends() {
        let content = b"# Ren\xe9's \\ \r\nDescription=Ann's\r\nEnvironment=\"A=b \\\r\n c\"\r\n";

        assert_eq!(first(content), None);
    }
}
