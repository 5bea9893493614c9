//! Compatibility with the syntax of the Go Launchpad and with common variations.
//!
//! The Go Launchpad accepts `-name` for `--name`, `help` after a command, and `h` for `help`. All of
//! these still work. Flags may also precede the command.

use std::ffi::OsString;

use clap::{Arg, ArgAction, Command};

/// Long flags that the Go Launchpad accepts with a single dash.
const LONG_FLAGS: &[&str] = &[
    "debug",
    "trace",
    "dd",
    "disable-telemetry",
    "accept-license",
    "disable-upgrade-check",
    "config",
    "confirm",
    "disable-redact",
    "concurrency",
    "force",
    "disable-cleanup",
    "disable-logo",
    "force-upgrade",
    "name",
    "company",
    "email",
    "shell",
    "kind",
    "username",
    "password",
    "Password",
    "help",
];

/// Flags of `exec` that the Go Launchpad accepts with a single dash.
const EXEC_FLAGS: &[&str] = &[
    "target",
    "interactive",
    "first",
    "all",
    "parallel",
    "role",
    "os",
];

/// Rewrites legacy arguments to the current syntax.
pub(crate) fn normalise(program: &Command, mut arguments: Vec<OsString>) -> Vec<OsString> {
    if arguments.get(1).is_some_and(|word| word == "h") {
        arguments[1] = "help".into();
    }
    commands_first(program, arguments.get_mut(1..).unwrap_or_default());
    let command = arguments
        .get(1)
        .and_then(|word| program.find_subcommand(word));
    let exec = command.filter(|command| command.get_name() == "exec");
    let is_exec = exec.is_some();
    // Treat `launchpad apply help` as `launchpad apply --help`.
    let asks_for_help = |word: &OsString| word == "help" || word == "h";
    if !is_exec && arguments.len() == 3 && arguments.get(2).is_some_and(asks_for_help) {
        arguments[2] = "--help".into();
    }
    let is_long = |name: &str| {
        let bare = name.split('=').next().unwrap_or(name);
        LONG_FLAGS.contains(&bare) || is_exec && EXEC_FLAGS.contains(&bare)
    };
    let mut is_value = false;
    for argument in arguments.iter_mut().skip(if is_exec { 2 } else { 1 }) {
        let text = argument.to_str().unwrap_or_default();
        // Once the remote command starts, all remaining arguments belong to it.
        if text == "--" || is_exec && !is_value && !text.starts_with('-') {
            break;
        }
        let long = text
            .strip_prefix('-')
            .filter(|name| !is_value && !name.starts_with('-') && is_long(name))
            .map(|name| format!("--{name}"));
        if let Some(long) = long {
            *argument = long.into();
        }
        let flag = argument.to_string_lossy();
        is_value = !is_value && exec.is_some_and(|exec| takes_next_word(program, exec, &flag));
    }
    arguments
}

/// Moves commands and subcommands in front of the flags that precede them, as in
/// `launchpad -c prod.yaml backup list`.
fn commands_first(program: &Command, mut words: &mut [OsString]) {
    let mut command = program;
    loop {
        let found = words.iter().enumerate().find_map(|(place, word)| {
            let inner = command.find_subcommand(word)?;
            let mut before = words[..place].iter().map(|word| word.to_string_lossy());
            while let Some(flag) = before.next() {
                if !flag.starts_with('-') || flag == "--" {
                    return None;
                }
                if takes_next_word(program, inner, &flag) {
                    before.next()?;
                }
            }
            Some((place, inner))
        });
        let Some((place, inner)) = found else { return };
        words[..=place].rotate_right(1);
        (command, words) = (inner, &mut words[1..]);
    }
}

/// Returns whether `word` is a flag of `command` or its subcommands whose value is the next word.
pub(super) fn takes_next_word(program: &Command, command: &Command, word: &str) -> bool {
    let mut flags = Vec::from_iter(program.get_arguments());
    let mut open = vec![command];
    while let Some(one) = open.pop() {
        flags.extend(one.get_arguments());
        open.extend(one.get_subcommands());
    }
    flags.retain(|flag| flag.get_action().takes_values() && !flag.is_require_equals_set());
    let name = word.strip_prefix('-').unwrap_or_default();
    let is_legacy = LONG_FLAGS.contains(&name) || EXEC_FLAGS.contains(&name);
    if let Some(long) = name.strip_prefix('-').or(is_legacy.then_some(name)) {
        let has_alias = |flag: &Arg| flag.get_all_aliases().unwrap_or_default().contains(&long);
        return flags
            .iter()
            .any(|flag| flag.get_long() == Some(long) || has_alias(flag));
    }
    // In a group such as `-qc`, the first flag that has a value takes the rest of the word.
    let has_value = |short| flags.iter().any(|flag| flag.get_short() == Some(short));
    name.split_once(has_value)
        .is_some_and(|(_, rest)| rest.is_empty())
}

/// Adds `--json` to every command whose `--output` is a format.
pub(super) fn with_json_flag(command: Command) -> Command {
    let command = command.mut_subcommands(with_json_flag);
    let is_format = |flag: &Arg| flag.get_id() == "output" && !flag.get_default_values().is_empty();
    if !command.get_arguments().any(is_format) {
        return command;
    }
    let json = Arg::new("json")
        .long("json")
        .help("Shorthand for `--output json`");
    // Unlike `mut_arg`, `mut_args` keeps the order of the arguments.
    let implied = |flag: Arg| match is_format(&flag) {
        true => flag.default_value_if("json", "true", "json"),
        false => flag,
    };
    let json = json.action(ArgAction::SetTrue).conflicts_with("output");
    command.mut_args(implied).arg(json.help_heading(None))
}

#[cfg(test)]
mod tests {
    use clap::FromArgMatches as _;

    use super::*;
    use crate::arguments::{Arguments, Command, command};
    use crate::commands::backup::BackupCommand;
    use crate::commands::client_config::Ignored;
    use crate::options::OutputFormat;

    fn parse(line: &str) -> Result<Arguments, clap::Error> {
        let matches = command().try_get_matches_from(words(line))?;
        Arguments::from_arg_matches(&matches).map(Arguments::with_positional_config)
    }

    fn words(line: &str) -> Vec<OsString> {
        normalise(&command(), line.split(' ').map(OsString::from).collect())
    }

    #[test]
    fn the_clap_definition_is_valid() {
        command().debug_assert();
    }

    #[test]
    fn accepts_legacy_flag_syntax() {
        let line = "launchpad apply -config x.yaml --debug=false -disable-telemetry -a -u --dd";
        let Command::Apply(apply) = parse(line).unwrap().command else {
            panic!("this is an apply");
        };

        assert_eq!(apply.cluster.config.as_deref(), Some("x.yaml"));
        assert_eq!(apply.common.debug, Some(false));
        assert_eq!(apply.common.trace, Some(true));
        assert_eq!(apply.common.disable_telemetry, Some(true));
        assert_eq!(apply.common.accept_license, Some(true));
        assert_eq!(apply.run.limits.concurrency, None);
    }

    #[test]
    fn exec_accepts_legacy_flags_and_preserves_the_remote_command() {
        let line = "launchpad exec -role manager -first=true -t 10.0.0.1 -p ls -role -l --all help";
        let Command::Exec(exec) = parse(line).unwrap().command else {
            panic!("this is an exec");
        };

        assert_eq!(exec.hosts.role.as_deref(), Some("manager"));
        assert_eq!(exec.hosts.targets, ["10.0.0.1"]);
        assert_eq!((exec.hosts.first, exec.hosts.all), (Some(true), None));
        assert_eq!(exec.hosts.parallel, Some(64));
        assert_eq!(exec.command, ["ls", "-role", "-l", "--all", "help"]);

        let Command::Exec(exec) = parse("launchpad exec help").unwrap().command else {
            panic!("this is an exec");
        };
        assert_eq!(exec.command, ["help"]);
        assert!(parse("launchpad exec --al ls").is_err());
    }

    #[test]
    fn every_form_of_help_displays_help() {
        for line in [
            "launchpad help",
            "launchpad h",
            "launchpad apply help",
            "launchpad apply -h",
        ] {
            let error = parse(line).unwrap_err();
            assert_eq!(error.kind(), clap::error::ErrorKind::DisplayHelp, "{line}");
        }
    }

    #[test]
    fn the_legacy_password_flag_is_accepted_and_discarded() {
        for flag in ["--Password", "--password", "-Password", "-password"] {
            let line = format!("launchpad download-bundle -username admin {flag} s3cret");
            let Command::DownloadBundle(arguments) = parse(&line).unwrap().command else {
                panic!("this is a download-bundle");
            };

            assert_eq!(arguments.password, Some(Ignored), "{flag}");
            assert!(!format!("{arguments:?}").contains("s3cret"), "{flag}");
        }
    }

    #[test]
    fn merge_accepts_an_optional_path() {
        let merge = |line| match parse(line).unwrap().command {
            Command::ClientConfig(arguments) => arguments.merge,
            _ => panic!("this is a client-config"),
        };

        assert_eq!(merge("launchpad client-config"), None);
        assert_eq!(merge("launchpad client-config --merge"), Some(None));
        let named = merge("launchpad client-config --merge=x/config");
        assert_eq!(named, Some(Some("x/config".into())));
    }

    #[test]
    fn rejects_zero_concurrency() {
        assert!(parse("launchpad apply --concurrency 0").is_err());
    }

    #[test]
    fn accepts_flags_before_the_command() {
        for line in [
            "launchpad -c x.yaml --debug apply",
            "launchpad -d --config x.yaml apply --yes",
            "launchpad --debug apply x.yaml",
            "launchpad apply x.yaml --debug",
        ] {
            let Command::Apply(apply) = parse(line).unwrap().command else {
                panic!("this is an apply: {line}");
            };

            assert_eq!(apply.cluster.config.as_deref(), Some("x.yaml"), "{line}");
            assert_eq!(apply.common.debug, Some(true), "{line}");
        }
        assert!(parse("launchpad apply x.yaml -c y.yaml").is_err());
    }

    #[test]
    fn accepts_flags_before_a_subcommand() {
        for line in [
            "launchpad -c list --json backup list",
            "launchpad -qc list backup --output json list",
            "launchpad --color never backup --backup-dir verify -config list list --json",
        ] {
            let Command::Backup(backup) = parse(line).unwrap().command else {
                panic!("this is a backup: {line}");
            };
            let Some(BackupCommand::List(list)) = backup.command else {
                panic!("this is a list: {line}");
            };

            assert_eq!(list.cluster.config.as_deref(), Some("list"), "{line}");
            assert_eq!(list.output, OutputFormat::Json, "{line}");
        }
        assert!(parse("launchpad -c x.yaml check ssh").is_ok());
        assert_eq!(words("launchpad backup -- list")[3], "list");
    }
}
