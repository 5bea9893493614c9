//! The syntax of the shell that hints are pasted into, which depends on the system of this machine.

use std::borrow::Cow;

/// A shell on the machine that runs launchpad. Commands for hosts do not use this.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LocalShell {
    Posix,
    PowerShell,
}

/// PowerShell treats typographic single quotes like `'`.
const SINGLE_QUOTES: [char; 5] = ['\'', '‘', '’', '‚', '‛'];

impl LocalShell {
    /// The usual shell of this system.
    pub const OWN: Self = match cfg!(windows) {
        true => Self::PowerShell,
        false => Self::Posix,
    };

    /// Quotes an argument, if necessary.
    pub fn quote(self, word: &str) -> Cow<'_, str> {
        match self {
            Self::Posix => shlex::try_quote(word).unwrap_or_else(|_nul| "''".into()),
            Self::PowerShell if is_plain_in_powershell(word) => word.into(),
            Self::PowerShell => {
                let doubled = word.chars().flat_map(|it| {
                    std::iter::repeat_n(it, 1 + usize::from(SINGLE_QUOTES.contains(&it)))
                });
                format!("'{}'", String::from_iter(doubled)).into()
            }
        }
    }

    /// Formats a program and its arguments.
    pub fn line(self, words: Vec<&str>) -> String {
        let line = Vec::from_iter(words.into_iter().map(|word| self.quote(word))).join(" ");
        match self {
            // Without the operator, a quoted program is only a string.
            Self::PowerShell if line.starts_with('\'') => format!("& {line}"),
            Self::PowerShell | Self::Posix => line,
        }
    }

    /// Returns the command that sets an environment variable, with a placeholder for its value.
    pub fn set(self, name: &str) -> String {
        match self {
            Self::Posix => format!("export {name}=…"),
            Self::PowerShell => format!("$env:{name} = '…'"),
        }
    }
}

fn is_plain_in_powershell(word: &str) -> bool {
    // PowerShell splits `-c.yaml` and `-c:x` into two arguments.
    let allowed = if word.starts_with('-') {
        "-_"
    } else {
        r"-_./:=\"
    };
    let is_plain = |it: char| it.is_ascii_alphanumeric() || allowed.contains(it);
    !word.is_empty() && word.chars().all(is_plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn powershell_gets_backslashes_and_quotes_unchanged() {
        let words = vec![
            r"C:\Program Files\launchpad.exe",
            "--config",
            r"\\server\ops\prod.yaml",
            r"a$b\Zoë’s",
            "m2,m3",
            "-c.yaml",
            "it's",
        ];

        let line = LocalShell::PowerShell.line(words);

        let expected = r"& 'C:\Program Files\launchpad.exe' --config \\server\ops\prod.yaml 'a$b\Zoë’’s' 'm2,m3' '-c.yaml' 'it''s'";
        assert_eq!(line, expected);
    }
}
