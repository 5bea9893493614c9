//! Parses the diagnostics of a host: engine, containers, logs, disks and memory.

/// Splits the output of a host into named parts, line by line.
#[derive(Debug, Default)]
pub struct Parts {
    name: Option<String>,
    text: String,
}

/// One section of the output.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part {
    /// A relative path, such as `engine.txt` or `containers/ucp-proxy.log`.
    pub name: String,
    pub text: String,
}

impl Parts {
    /// Consumes a line. Returns the previous part if the line starts a new one.
    pub fn take(&mut self, mark: &str, line: &str) -> Option<Part> {
        let name = line
            .strip_prefix(mark)
            .and_then(|rest| rest.strip_prefix(' '));
        let Some(name) = name else {
            if self.name.is_some() {
                self.text.push_str(line);
                self.text.push('\n');
            }
            return None;
        };
        let ended = self.end();
        self.name = Some(safe_path(name));
        ended
    }

    /// Finishes and returns the current part.
    pub fn end(&mut self) -> Option<Part> {
        let text = std::mem::take(&mut self.text);
        let name = self.name.take()?;
        // The script prints an extra newline before each marker, in case the last line is cut off.
        let is_padded = text == "\n" || text.ends_with("\n\n");
        let text = text[..text.len() - usize::from(is_padded)].to_owned();
        Some(Part { name, text })
    }
}

/// Converts a name to a safe relative path. Container names are untrusted input.
fn safe_path(name: &str) -> String {
    let is_plain = |char: char| char.is_ascii_alphanumeric() || matches!(char, '-' | '_' | '.');
    let parts = name
        .split('/')
        .filter(|part| !part.trim_matches('.').is_empty());
    let plain = parts.map(|part| part.replace(|char| !is_plain(char), "_"));
    plain.collect::<Vec<_>>().join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn splits_output_into_parts_with_safe_paths() {
        let printed = "a greeting\n\nm system.txt\nLinux\n\nup 3 days\n\nm containers/../../etc/x y.log\nlast";
        let mut parts = Parts::default();

        let mut found: Vec<Part> = printed
            .lines()
            .filter_map(|line| parts.take("m", line))
            .collect();
        found.extend(parts.end());

        let part = |name: &str, text: &str| Part {
            name: name.to_owned(),
            text: text.to_owned(),
        };
        assert_eq!(
            found,
            [
                part("system.txt", "Linux\n\nup 3 days\n"),
                part("containers/etc/x_y.log", "last\n"),
            ]
        );
    }
}
