//! Scripts for Windows hosts, and how words reach programs there.
//!
//! Every script is listed in a table, with its origin. `./dev powershell` executes each one, and simulated hosts
//! recognise them by their text.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// What a script rests on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Basis {
    /// Launchpad for Go has made the same calls on Windows hosts for years.
    Launchpad,
    /// Ansible works in the same way on Windows hosts.
    Ansible,
    /// Documented calls, put together here. To be tried first on a real host.
    New,
}

/// A script in Windows PowerShell 5.1. It runs in what `start.ps1` has set up.
#[derive(Debug, PartialEq, Eq)]
pub struct Script {
    /// Its name, that of its file.
    pub name: &'static str,
    /// Its text, behind that of the functions that it shares with others.
    pub parts: &'static [&'static str],
    /// What it rests on.
    pub basis: Basis,
}

impl Script {
    /// Returns its text.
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
/// `Move-IntoPlace FROM TO PRIVATE` gives a finished file its name, `Set-Private FILE` leaves it to administrators.
pub const PLACE_FILE: &str = include_str!("scripts/windows/place_file.ps1");

/// Takes a script from standard input, and runs it.
pub const START: Script = script!("start", Ansible);
/// Prints whether the session has the rights of an administrator.
pub const DETECT_PRIVILEGE: Script = script!("detect_privilege", Launchpad);
/// Ends with status 44.
pub const REPORT_STATUS: Script = script!("report_status", New);
/// Prints what a login finds.
pub const LOOK_AT_ACCESS: Script = script!("look_at_access", New);
/// Prints a file. $1 path. Status 44: there is none.
pub const READ_FILE: Script = script!("read_file", Ansible);
/// Writes a file. $1 path, $2 mode: some are for administrators only, $3 owner, $4 SHA-256.
pub const WRITE_FILE: Script = script!("write_file", New, SUM_FILE, PLACE_FILE);
/// Removes its arguments.
pub const REMOVE_PATHS: Script = script!("remove_paths", Launchpad);
/// Takes an upload. $1 path, $2 name in a directory, $3 mode, which Windows does not know, $4 size.
pub const RECEIVE_FILE: Script = script!("receive_file", New, SUM_FILE, PLACE_FILE);
/// Sends a file. $1 path.
pub const SEND_FILE: Script = script!("send_file", Ansible, SUM_FILE);
/// Runs a program. $1 its name, $2 its command line, $3 the same as text of PowerShell.
pub const RUN_PROGRAM: Script = script!("run_program", New);
/// Runs text of the user. $1 the text, $2 whether input follows.
pub const RUN_TEXT: Script = script!("run_text", Ansible);
/// Ends a process and its children. $1 its id.
pub const END_PROCESS: Script = script!("end_process", Launchpad);

/// The scripts of this crate.
pub const SCRIPTS: &[&Script] = &[
    &START,
    &DETECT_PRIVILEGE,
    &REPORT_STATUS,
    &LOOK_AT_ACCESS,
    &READ_FILE,
    &WRITE_FILE,
    &REMOVE_PATHS,
    &RECEIVE_FILE,
    &SEND_FILE,
    &RUN_PROGRAM,
    &RUN_TEXT,
    &END_PROCESS,
];

/// Returns a script as `-EncodedCommand` takes it.
pub fn encoded(text: &str) -> String {
    let lines = text.lines().map(str::trim);
    let lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    let text = lines.collect::<Vec<_>>().join("\n");
    let units = text.encode_utf16().flat_map(u16::to_le_bytes);
    STANDARD.encode(units.collect::<Vec<u8>>())
}

/// Returns a text as a literal of PowerShell. It takes five characters for single quotes.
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

/// Returns words as a command of PowerShell. Names of parameters (`-Name`) are not quoted, or they would be values.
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

/// Returns words as the command line of a process, which each program takes apart by itself: those made with
/// Microsoft's C library or with Go do it in this way.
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

    /// Takes a command line apart as `CommandLineToArgvW` and Go do.
    fn taken_apart(line: &str) -> Vec<String> {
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
        fn programs_get_the_words_that_were_meant(
            words in prop::collection::vec("[a-c \\\\\"\t'%^&]{0,8}", 0..5)
        ) {
            let line = command_line(words.iter().map(String::as_str));

            prop_assert_eq!(taken_apart(&line), words);
        }
    }

    #[test]
    fn all_five_quotes_are_doubled() {
        assert_eq!(literal("it's"), "'it''s'");
        for quote in ['\u{2018}', '\u{2019}', '\u{201a}', '\u{201b}'] {
            let expected = format!("'a{quote}{quote}; b'");

            assert_eq!(literal(&format!("a{quote}; b")), expected);
        }
    }

    #[test]
    fn parameters_keep_their_names() {
        let words = ["-Name", "docker", "-First:", "-1", "$x"];

        assert_eq!(
            command("Get-Service", words),
            "& 'Get-Service' -Name 'docker' -First: '-1' '$x'"
        );
    }

    #[test]
    fn the_command_line_that_starts_a_script_fits_into_cmd() {
        // `cmd.exe` takes 8191 characters.
        assert!(encoded(&START.text()).len() < 7_500);
        assert!(!encoded("# a comment\n$x").contains("IwA"));
    }
}
