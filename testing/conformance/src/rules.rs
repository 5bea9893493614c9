//! Normalises output that varies between runs, so that answers can be compared.
//! The rules are in `testing/conformance/normalise.md`.

use anyhow::{Context, Result, bail};
use regex::{Captures, Regex};

use crate::recording::Recording;

/// Recordings whose lines have no defined order.
const UNORDERED: &[&str] = &["probe-sources", "pull-unknown"];

/// The normalisation rules, in the order in which they apply.
#[derive(Debug)]
pub struct Rules {
    replacements: Vec<(Regex, String)>,
    remote_managers: Regex,
}

impl Rules {
    /// Parses the `find` and `put` lines of `normalise.md`.
    ///
    /// # Errors
    ///
    /// Fails if a pattern is invalid, if `find` and `put` do not alternate, or if there are no rules.
    pub fn parse(document: &str) -> Result<Self> {
        let mut replacements = Vec::new();
        let mut pattern: Option<Regex> = None;
        for line in document.lines() {
            if let Some(find) = line.strip_prefix("find ") {
                if let Some(before) = pattern {
                    bail!("`find {before}` has no `put`");
                }
                pattern = Some(Regex::new(find).with_context(|| format!("cannot read `{find}`"))?);
            } else if let Some(put) = line.strip_prefix("put") {
                let pattern = pattern.take().context("`put` comes before its `find`")?;
                replacements.push((pattern, put.trim_start().to_owned()));
            }
        }
        if replacements.is_empty() {
            bail!("there are no rules");
        }
        let remote_managers = Regex::new(r#""RemoteManagers":\[([^\]]*)\]"#)
            .context("cannot read a pattern of this program")?;
        Ok(Self {
            replacements,
            remote_managers,
        })
    }

    /// Normalises an answer to the command of `recording`.
    pub fn apply_to(&self, recording: &Recording, text: &str) -> String {
        if UNORDERED.iter().any(|name| recording.name.contains(name)) {
            self.apply_unordered(text)
        } else {
            self.apply(text)
        }
    }

    /// Normalises text whose line order matters.
    pub fn apply(&self, text: &str) -> String {
        let mut text = text.to_owned();
        for (pattern, put) in &self.replacements {
            text = pattern.replace_all(&text, put.as_str()).into_owned();
        }
        sort_ports(&self.sort_remote_managers(&text))
    }

    /// Normalises text whose lines have no defined order.
    pub fn apply_unordered(&self, text: &str) -> String {
        let text = self.apply(text);
        let mut lines: Vec<&str> = text.lines().collect();
        lines.sort_unstable();
        lines.join("\n")
    }

    fn sort_remote_managers(&self, text: &str) -> String {
        let sorted = self
            .remote_managers
            .replace_all(text, |found: &Captures<'_>| {
                let mut managers: Vec<&str> = found[1]
                    .split("},")
                    .map(|one| one.trim_end_matches('}'))
                    .collect();
                managers.sort_unstable();
                format!("\"RemoteManagers\":[{}]", managers.join("},"))
            });
        sorted.into_owned()
    }
}

/// Sorts consecutive socket lines of `ss`, because the kernel lists sockets in no guaranteed order.
fn sort_ports(text: &str) -> String {
    let mut lines: Vec<&str> = text.lines().collect();
    let mut from = 0;
    while from < lines.len() {
        let length = lines[from..]
            .iter()
            .take_while(|line| is_socket(line))
            .count();
        lines[from..from + length].sort_unstable();
        from += length.max(1);
    }
    lines.join("\n")
}

/// Returns whether `line` is a row of `ss -l`, or of `ss state listening`, which omits the state column.
fn is_socket(line: &str) -> bool {
    let words: Vec<&str> = line.split_whitespace().collect();
    let is_number = |word: &str| word.bytes().all(|byte| byte.is_ascii_digit());
    match words.as_slice() {
        ["LISTEN", ..] => true,
        [received, sent, local, ..] => {
            is_number(received) && is_number(sent) && local.contains(':')
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DOCUMENT: &str = "# Rules\n\n```text\nfind (in )\\d+( s)\nput  ${1}N${2}\n```\n\n\
                            ```text\nfind (?m)^noise\\n\nput\n```\n";

    #[test]
    fn rules_are_parsed_and_applied_in_order() {
        let rules = Rules::parse(DOCUMENT).unwrap();

        assert_eq!(rules.apply("noise\ndone in 12 s\n"), "done in N s");
    }

    #[test]
    fn a_broken_document_is_refused() {
        let shown = |document: &str| Rules::parse(document).unwrap_err().to_string();

        assert_eq!(shown("nothing"), "there are no rules");
        assert_eq!(shown("put x"), "`put` comes before its `find`");
        assert_eq!(shown("find a\nfind b\nput"), "`find a` has no `put`");
        assert_eq!(shown("find (\nput"), "cannot read `(`");
    }

    #[test]
    fn unordered_output_is_sorted() {
        let rules = Rules::parse(DOCUMENT).unwrap();

        let sockets = "State\nLISTEN 0 4096 127.0.0.11\nLISTEN 0 128 0.0.0.0\nend";
        let sorted = "State\nLISTEN 0 128 0.0.0.0\nLISTEN 0 4096 127.0.0.11\nend";
        assert_eq!(rules.apply(sockets), sorted);
        assert_eq!(
            rules.apply("0 4096 127.0.0.11:PORT *:*\n0 128 *:22 *:*"),
            "0 128 *:22 *:*\n0 4096 127.0.0.11:PORT *:*"
        );
        let managers = r#"{"RemoteManagers":[{"Addr":"2"},{"Addr":"1"}],"Nodes":4}"#;
        let turned = r#"{"RemoteManagers":[{"Addr":"1"},{"Addr":"2"}],"Nodes":4}"#;
        assert_eq!(rules.apply(managers), rules.apply(turned));
        assert_eq!(rules.apply_unordered("b\na\n"), "a\nb");
    }
}
