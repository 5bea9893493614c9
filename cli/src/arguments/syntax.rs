//! The syntax of older versions, and what people type out of habit.
//!
//! Older versions took `-name` for `--name`, `help` behind a command and `h` for `help`: all of that works on.
//! Flags may also stand before the command.

use std::ffi::OsString;

use clap::CommandFactory as _;

use super::Arguments;

/// Long flags that older versions took with one dash.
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
    "merge",
    "output",
    "username",
    "password",
    "Password",
    "help",
];

/// Flags of `exec` that older versions took with one dash.
const EXEC_FLAGS: &[&str] = &[
    "target",
    "interactive",
    "first",
    "all",
    "parallel",
    "role",
    "os",
];

/// Flags of `exec` whose value is the next word.
const EXEC_VALUES: &[&str] = &[
    "-t",
    "--target",
    "-r",
    "--role",
    "-o",
    "--os",
    "-c",
    "--config",
    "--output",
    "--timeout",
];

/// Brings arguments in the syntax of older versions into today's.
pub(crate) fn normalise(arguments: impl IntoIterator<Item = OsString>) -> Vec<OsString> {
    let mut arguments: Vec<OsString> = arguments.into_iter().collect();
    if arguments.get(1).is_some_and(|word| word == "h") {
        arguments[1] = "help".into();
    }
    command_first(&mut arguments);
    let is_exec = arguments.get(1).is_some_and(|word| word == "exec");
    // `launchpad apply help` is the help of apply.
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
        // Behind the first word of the command to run, everything is that command's.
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
        is_value = is_exec && !is_value && EXEC_VALUES.iter().any(|flag| argument == flag);
    }
    arguments
}

/// Moves flags from before the command behind it: `launchpad -c prod.yaml apply`.
fn command_first(arguments: &mut [OsString]) {
    let mut is_value = false;
    let place = arguments.iter().skip(1).position(|word| {
        let text = word.to_str().unwrap_or_default();
        let is_word = !is_value && !text.starts_with('-');
        is_value = !is_value && matches!(text, "-c" | "--config" | "-config");
        is_word
    });
    let place = place.map_or(0, |place| place + 1);
    let is_command = arguments
        .get(place)
        .is_some_and(|word| Arguments::command().find_subcommand(word).is_some());
    if place > 1 && is_command {
        arguments[1..=place].rotate_right(1);
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::arguments::Command;
    use crate::arguments::client_config::Ignored;

    fn parse(line: &str) -> Result<Arguments, clap::Error> {
        let words = line.split(' ').map(OsString::from);
        Arguments::try_parse_from(normalise(words)).map(Arguments::settled)
    }

    #[test]
    fn the_definition_holds_together() {
        Arguments::command().debug_assert();
    }

    #[test]
    fn the_syntax_of_older_versions_works_on() {
        let line = "launchpad apply -config x.yaml --debug=false -disable-telemetry -a -u --dd";
        let Command::Apply(apply) = parse(line).unwrap().command else {
            panic!("this is an apply");
        };

        assert_eq!(apply.cluster.config.as_deref(), Some("x.yaml"));
        assert_eq!(apply.common.debug, Some(false));
        assert_eq!(apply.common.trace, Some(true));
        assert_eq!(apply.common.disable_telemetry, Some(true));
        assert_eq!(apply.common.accept_license, Some(true));
        assert_eq!(apply.run.concurrency, None);
    }

    #[test]
    fn exec_takes_old_flags_and_leaves_the_command_as_it_is() {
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
    fn help_is_asked_for_in_many_ways() {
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
    fn the_password_of_older_scripts_is_taken_and_not_kept() {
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
    fn a_kubeconfig_may_be_named() {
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
    fn a_concurrency_below_one_is_refused() {
        assert!(parse("launchpad apply --concurrency 0").is_err());
    }

    #[test]
    fn flags_before_the_command_count() {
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
}
