//! Finds the passwords that well-known programs take from a flag or from their standard input.

use crate::diagnostics::shell_words::{Command, Script, literal};

/// The short flags of curl that take no value, so that `-u` can be joined to them.
const CURL_SWITCHES: &str = "#:012346BGIJLMNOqRSVZafgijklnpsv";
/// The same for `-p` of `mysql` and its relatives.
const MYSQL_SWITCHES: &str = "ABCEGHLNTUVXbcfinqrstvw";

/// Returns the passwords in a script, including those in the scripts that it quotes.
pub(super) fn in_script(text: &str) -> Vec<&str> {
    let script = Script::of(text);
    let mut found = Vec::new();
    let mut source = None;
    for command in &script.commands {
        found.extend(after_short_flag(&command.words));
        found.extend(of_curl(&command.words));
        // Filters such as `base64 -d` may stand between the text and its reader.
        source = source.filter(|_| command.is_piped);
        if reads_secret(&command.words) {
            found.extend(input(command, source));
        }
        source = printed(&command.words).or(source);
    }
    let inner = script.quoted.iter().filter(|part| part.contains(' '));
    found.extend(inner.flat_map(|part| in_script(part)));
    found
}

/// Returns the rest of a word such as `-fsSu…`, if `switches` are followed by one of `flags`.
fn after_flag<'t>(word: &'t str, switches: &str, flags: &[char]) -> Option<&'t str> {
    let letters = word.trim_start_matches(['"', '\'']).strip_prefix('-')?;
    let rest = letters.trim_start_matches(|c| switches.contains(c));
    rest.strip_prefix(flags)
}

/// Returns the value of the first `-p` after each program for which that gives a password.
/// Elsewhere, it is a port or means "parents".
fn after_short_flag<'t>(words: &[&'t str]) -> Vec<&'t str> {
    let (mut found, mut program) = (Vec::new(), None);
    let mut words = words.iter().copied().peekable();
    while let Some(word) = words.next() {
        let Some(rest) = program.and_then(|switches| after_flag(word, switches, &['p'])) else {
            program = switches_of(word).or(program);
            continue;
        };
        let is_mysql = program.take() == Some(MYSQL_SWITCHES);
        // mysql prompts after a bare `-p`, and `docker run --name mysql -p` publishes a port.
        let is_port = |word: &str| word.contains(':') && !word.contains(char::is_alphabetic);
        let is_value = |next: &&str| !(is_mysql && (next.starts_with('-') || is_port(next)));
        found.extend(match rest {
            "" => words.next_if(is_value).and_then(|next| literal(next, next)),
            _ if rest.starts_with("=$") => None,
            _ => literal(word, rest),
        });
        // Some programs drop the `=` of `-p=…`, and others take it for a part of the password.
        found.extend(rest.strip_prefix('=').and_then(|rest| literal(word, rest)));
    }
    found
}

/// Returns the short flags without a value, if `word` names a program that takes `-p PASSWORD`.
fn switches_of(word: &str) -> Option<&'static str> {
    if word.contains("mysql") || word.contains("mariadb") {
        return Some(MYSQL_SWITCHES);
    }
    (word == "login" || word.contains("sshpass")).then_some("v")
}

/// Returns the passwords of `curl --user name:password`. For other programs, such as `docker run`,
/// the same flags give a user and a group.
fn of_curl<'t>(words: &[&'t str]) -> Vec<&'t str> {
    let is_curl = |word: &&str| word.to_ascii_lowercase().contains("curl");
    let mut words = words.iter().copied().skip_while(|word| !is_curl(word));
    let mut found = Vec::new();
    while let Some(word) = words.next() {
        let name = word.split('=').next().unwrap_or(word);
        let is_long = matches!(name.trim_matches(['"', '\'']), "--user" | "--proxy-user");
        let long = is_long.then(|| &word[name.len()..]);
        let account = match long.or_else(|| after_flag(word, CURL_SWITCHES, &['u', 'U'])) {
            None => continue,
            Some("") => words.next().unwrap_or_default(),
            Some(_) => word,
        };
        found.extend(after_colon(account));
        // Many APIs take a token as the user name, with an empty password.
        let token = account.trim_matches(['"', '\'']).strip_suffix(':');
        found.extend(token.filter(|token| !token.contains([':', '$', '`'])));
    }
    found
}

fn after_colon(account: &str) -> Option<&str> {
    literal(account, account.split_once(':')?.1)
}

/// Returns whether a command reads a secret from its standard input.
fn reads_secret(words: &[&str]) -> bool {
    // The reader may be quoted, as in `ssh HOST 'docker swarm unlock'`.
    let words = words.iter().flat_map(|word| word.split_whitespace());
    let (mut previous, mut is_sudo_flag) = ("", false);
    words
        .map(|word| word.trim_matches(['"', '\'']))
        .any(|word| {
            is_sudo_flag |= previous.ends_with("sudo");
            let asks = word == "--stdin" || after_flag(word, "EHbiks", &['S']).is_some();
            let pair = (std::mem::replace(&mut previous, word), word);
            matches!(pair, ("secret", "create") | ("swarm", "unlock"))
                || word == "--password-stdin"
                || word.ends_with("passwd") && !word.ends_with("/etc/passwd")
                || is_sudo_flag && asks
        })
}

/// Returns the arguments that `echo` or `printf` prints.
fn printed<'w, 't>(words: &'w [&'t str]) -> Option<&'w [&'t str]> {
    let name = |word: &&'t str| word.rsplit('/').next();
    let is_printer = |word: &&'t str| matches!(name(word), Some("echo" | "printf"));
    let arguments = &words[words.iter().position(is_printer)? + 1..];
    // Flags and formats are not secret.
    Some(match arguments {
        [first, rest @ ..] if !rest.is_empty() && first.contains("%s") => rest,
        _ => arguments,
    })
}

/// Returns the text that a command gets from `<<<`, from a here-document, or from `source`.
fn input<'t>(command: &Command<'t>, source: Option<&[&'t str]>) -> Vec<&'t str> {
    let after = |operator: &str| {
        let mut words = command.words.iter().copied();
        words.find(|word| *word == operator).and(words.next())
    };
    let words = match (after("<<<"), after("<<")) {
        (Some(word), _) => vec![word],
        (None, Some(end)) => {
            let end = end.trim_matches(['-', '"', '\'']);
            let lines = command.rest.lines().skip(1).map(str::trim);
            lines.take_while(|line| *line != end).collect()
        }
        (None, None) => source.unwrap_or_default().to_vec(),
    };
    let has_accounts = command.words.iter().any(|word| word.contains("chpasswd"));
    let value = |word: &'t str| {
        if has_accounts && word.contains(':') {
            return after_colon(word);
        }
        literal(word, word)
    };
    let values = words.into_iter().filter_map(value);
    values.map(|value| value.trim_end_matches("\\n")).collect()
}
