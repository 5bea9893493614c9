//! PowerShell scripts and argument quoting for Windows hosts.
//!
//! Every script is listed in a table, along with its provenance. `./dev powershell` executes each
//! script, and simulated hosts recognise scripts by their text.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// The prior art that a script is based on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Basis {
    /// The Go Launchpad has made the same calls on Windows hosts for years.
    Launchpad,
    /// Ansible uses the same approach on Windows hosts.
    Ansible,
    /// Written for this project from API documentation. Prioritise testing these on a real host.
    New,
}

/// A Windows PowerShell 5.1 script. It runs in the environment that `start.ps1` sets up.
#[derive(Debug, PartialEq, Eq)]
pub struct Script {
    /// The file name, without the extension.
    pub name: &'static str,
    /// The source of the shared functions, followed by the script's own source.
    pub parts: &'static [&'static str],
    pub basis: Basis,
}

impl Script {
    /// Returns the complete source.
    pub fn text(&self) -> String {
        match self.parts {
            // `param` is a keyword only at the start of a block.
            [shared @ .., own] if !shared.is_empty() => {
                format!("{}& {{\n{own}}} @args\n", shared.concat())
            }
            parts => parts.concat(),
        }
    }
}

macro_rules! script {
    ($name:literal, $basis:ident $(, $shared:ident)*) => {
        Script {
            name: $name,
            parts: &[
                $($shared,)*
                include_str!(concat!("scripts/windows/", $name, ".ps1")),
            ],
            basis: Basis::$basis,
        }
    };
}

/// `Get-Sum FILE` returns the SHA-256 of a file.
pub const SUM_FILE: &str = include_str!("scripts/windows/sum_file.ps1");
/// `Move-IntoPlace FROM TO PRIVATE` renames a completed file to its destination. `Set-Private FILE`
/// restricts access to administrators.
pub const PLACE_FILE: &str = include_str!("scripts/windows/place_file.ps1");

/// Reads a script from standard input and runs it.
pub const START: Script = script!("start", Ansible);
/// Prints whether the session has administrator rights.
pub const DETECT_PRIVILEGE: Script = script!("detect_privilege", Launchpad);
/// Exits with status 44, to test whether the default shell preserves exit statuses.
pub const REPORT_STATUS: Script = script!("report_status", New);
/// Prints the identity and permissions of the login user.
pub const INSPECT_ACCESS: Script = script!("look_at_access", New);
/// Prints the file at $1. Exits with status 44 if it does not exist.
pub const READ_FILE: Script = script!("read_file", Ansible);
/// Writes a file. Arguments: $1 path, $2 mode, $3 owner, $4 SHA-256. An owner-only mode restricts
/// access to administrators. So does an empty mode, unless the file exists.
pub const WRITE_FILE: Script = script!("write_file", New, SUM_FILE, PLACE_FILE);
/// Removes the paths given as arguments.
pub const REMOVE_PATHS: Script = script!("remove_paths", Launchpad);
/// Removes the temporary files of [`WRITE_FILE`] for the paths given as arguments.
pub const REMOVE_PARTIAL_COPIES: Script = script!("remove_partial_copies", New);
/// Receives an upload. Arguments: $1 path, $2 file name if the path is a directory, $3 mode
/// (Windows has no file modes), $4 size.
pub const RECEIVE_FILE: Script = script!("receive_file", New, SUM_FILE, PLACE_FILE);
/// Sends the file at $1.
pub const SEND_FILE: Script = script!("send_file", Ansible, SUM_FILE);
/// Runs a program. Arguments: $1 its name, $2 its command line, $3 the same call as PowerShell
/// code.
pub const RUN_PROGRAM: Script = script!("run_program", New);
/// Runs user-supplied code. Arguments: $1 the code, $2 whether input follows.
pub const RUN_TEXT: Script = script!("run_text", Ansible);
/// Terminates the process with id $1, and its children.
pub const END_PROCESS: Script = script!("end_process", Launchpad);

/// All scripts defined in this crate.
pub const SCRIPTS: &[&Script] = &[
    &START,
    &DETECT_PRIVILEGE,
    &REPORT_STATUS,
    &INSPECT_ACCESS,
    &READ_FILE,
    &WRITE_FILE,
    &REMOVE_PATHS,
    &REMOVE_PARTIAL_COPIES,
    &RECEIVE_FILE,
    &SEND_FILE,
    &RUN_PROGRAM,
    &RUN_TEXT,
    &END_PROCESS,
];

/// Encodes a script for `-EncodedCommand`, without comments and indentation.
pub fn encoded(text: &str) -> String {
    let lines = text.lines().map(str::trim);
    let lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    let text = lines.collect::<Vec<_>>().join("\n");
    let units = text.encode_utf16().flat_map(u16::to_le_bytes);
    STANDARD.encode(units.collect::<Vec<u8>>())
}

/// Quotes text as a PowerShell string literal. PowerShell treats five different characters as
/// single quotes.
pub fn literal(text: &str) -> String {
    let mut quoted = String::with_capacity(text.len() + 2);
    quoted.push('\'');
    for letter in text.chars() {
        if matches!(letter, '\'' | '\u{2018}'..='\u{201b}') {
            quoted.push(letter);
        }
        quoted.push(letter);
    }
    quoted.push('\'');
    quoted
}

/// Formats words as a PowerShell command. Parameter names (`-Name`) are not quoted, because quoting
/// would turn them into values.
pub fn command<'a>(program: &str, words: impl IntoIterator<Item = &'a str>) -> String {
    let words = words.into_iter().map(|word| match is_parameter(word) {
        true => word.to_owned(),
        false => literal(word),
    });
    let program = std::iter::once(format!("& {}", literal(program)));
    program.chain(words).collect::<Vec<_>>().join(" ")
}

fn is_parameter(word: &str) -> bool {
    let name = word.strip_prefix('-').unwrap_or_default();
    let name = name.strip_suffix(':').unwrap_or(name);
    !name.is_empty() && name.chars().all(|letter| letter.is_ascii_alphabetic())
}

/// Joins words into a Windows command line. Each program parses its own command line; this quoting
/// follows the rules of Microsoft's C runtime and Go.
pub fn command_line<'a>(words: impl IntoIterator<Item = &'a str>) -> String {
    let words: Vec<String> = words.into_iter().map(quoted).collect();
    words.join(" ")
}

fn quoted(word: &str) -> String {
    if !word.is_empty() && !word.contains([' ', '\t', '\n', '\u{b}', '"']) {
        return word.to_owned();
    }
    let mut quoted = String::from("\"");
    let mut backslashes = 0;
    for letter in word.chars() {
        match letter {
            '\\' => backslashes += 1,
            // Backslashes are doubled only before a quote.
            '"' => {
                quoted.push_str(&"\\".repeat(backslashes + 1));
                backslashes = 0;
            }
            _ => backslashes = 0,
        }
        quoted.push(letter);
    }
    quoted.push_str(&"\\".repeat(backslashes));
    quoted.push('"');
    quoted
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Splits a command line like `CommandLineToArgvW` and Go.
    fn split_command_line(line: &str) -> Vec<String> {
        let (mut words, mut word, mut is_quoted, mut has_begun) =
            (Vec::new(), String::new(), false, false);
        let mut letters = line.chars().peekable();
        while let Some(letter) = letters.next() {
            match letter {
                '\\' => {
                    let mut count = 1;
                    while letters.next_if_eq(&'\\').is_some() {
                        count += 1;
                    }
                    has_begun = true;
                    if letters.peek() == Some(&'"') {
                        word.push_str(&"\\".repeat(count / 2));
                        if count % 2 == 1 {
                            letters.next();
                            word.push('"');
                        }
                    } else {
                        word.push_str(&"\\".repeat(count));
                    }
                }
                '"' => {
                    is_quoted = !is_quoted;
                    has_begun = true;
                }
                ' ' | '\t' if !is_quoted => {
                    if has_begun {
                        words.push(std::mem::take(&mut word));
                    }
                    has_begun = false;
                }
                other => {
                    has_begun = true;
                    word.push(other);
                }
            }
        }
        if has_begun {
            words.push(word);
        }
        words
    }

    proptest! {
        #[test]
        fn command_line_quoting_round_trips(
            words in prop::collection::vec("[a-c \\\\\"\t'%^&]{0,8}", 0..5)
        ) {
            let line = command_line(words.iter().map(String::as_str));

            prop_assert_eq!(split_command_line(&line), words);
        }
    }

    #[test]
    fn doubles_all_five_single_quote_characters() {
        assert_eq!(literal("it's"), "'it''s'");
        for quote in ['\u{2018}', '\u{2019}', '\u{201a}', '\u{201b}'] {
            let expected = format!("'a{quote}{quote}; b'");

            assert_eq!(literal(&format!("a{quote}; b")), expected);
        }
    }

    #[test]
    fn parameter_names_are_not_quoted() {
        let words = ["-Name", "docker", "-First:", "-1", "$x"];

        assert_eq!(
            command("Get-Service", words),
            "& 'Get-Service' -Name 'docker' -First: '-1' '$x'"
        );
    }

    #[test]
    fn the_start_script_fits_the_cmd_line_length_limit() {
        // `cmd.exe` accepts at most 8191 characters.
        assert!(encoded(&START.text()).len() < 7_500);
        assert!(!encoded("# a comment\n$x").contains("IwA"));
    }
}
