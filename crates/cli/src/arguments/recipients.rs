//! Finds `--output json` and `--notify` in a command line that may be invalid.

use std::ffi::OsString;

use clap::{Arg, Command};

use super::syntax::takes_next_word;

/// Where a command line wants its result to be reported.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Recipients {
    /// The name of the command, such as `backup list`.
    pub(crate) command: String,
    pub(crate) wants_json: bool,
    pub(crate) notify: Option<String>,
}

impl Recipients {
    /// Reads normalised arguments. They need not be valid, so that a usage error is reported, too.
    pub(crate) fn of(program: &Command, arguments: &[OsString]) -> Self {
        let mut words = arguments
            .iter()
            .skip(1)
            .map(|word| word.to_str().unwrap_or_default())
            .peekable();
        let (mut command, mut names) = (program, Vec::new());
        while let Some(inner) = words.peek().and_then(|word| command.find_subcommand(word)) {
            names.extend(words.next());
            command = inner;
        }
        let has = |id: &str| command.get_arguments().any(|flag| flag.get_id() == id);
        let has_rest = command.get_arguments().any(Arg::is_trailing_var_arg_set);
        let mut found = Self {
            command: names.join(" "),
            ..Self::default()
        };
        while let Some(word) =
            words.next_if(|word| *word != "--" && (word.starts_with('-') || !has_rest))
        {
            let flag = match word.split_once('=') {
                Some((flag, value)) => (flag, Some(value)),
                None => (
                    word,
                    words.next_if(|_| takes_next_word(program, command, word)),
                ),
            };
            match flag {
                ("--json", None) | ("--output", Some("json")) => found.wants_json = has("json"),
                ("--notify", Some(line)) if has("notify") => found.notify = Some(line.to_owned()),
                _ => {}
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arguments::{command, normalise};

    #[test]
    fn finds_the_recipients_of_the_result() {
        for (line, name, wants_json, notify) in [
            (
                "apply --bogus --output=json --notify page",
                "apply",
                true,
                Some("page"),
            ),
            (
                "--json backup list --notify page",
                "backup list",
                true,
                None,
            ),
            ("roll --notify=a=b -- jq --json", "roll", false, Some("a=b")),
            ("apply --notify --json", "apply", false, Some("--json")),
            ("exec -t w1 --json ls", "exec", true, None),
            ("exec -A kubectl --output json", "exec", false, None),
            ("report --output json", "report", false, None),
        ] {
            let words = ["launchpad"].into_iter().chain(line.split(' '));
            let words = normalise(&command(), words.map(OsString::from).collect());

            let found = Recipients::of(&command(), &words);

            let found = (&*found.command, found.wants_json, found.notify.as_deref());
            assert_eq!(found, (name, wants_json, notify), "{line}");
        }
    }
}
