//! Compatibility with the syntax of older versions and with common variations.
//!
//! Older versions accepted `-name` for `--name`, `help` after a command, and `h` for `help`. All of
//! these still work. Flags may also precede the command.

use std::ffi::OsString;

use clap::CommandFactory as _;

use super::Arguments;

/// Long flags that older versions accepted with a single dash.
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

/// Flags of `exec` that older versions accepted with a single dash.
const EXEC_FLAGS: &[&str] = &[
    "target",
    "interactive",
    "first",
    "all",
    "parallel",
    "role",
    "os",
];

/// Flags of `exec` that take the next argument as their value.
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
    "--color",
];

/// Rewrites legacy arguments to the current syntax.
pub(crate) fn normalise(arguments: impl IntoIterator<Item = OsString>) -> Vec<OsString> {
    let mut arguments: Vec<OsString> = arguments.into_iter().collect();
    if arguments.get(1).is_some_and(|word| word == "h") {
        arguments[1] = "help".into();
    }
    command_first(&mut arguments);
    let is_exec = arguments.get(1).is_some_and(|word| word == "exec");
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
        is_value = is_exec && !is_value && EXEC_VALUES.iter().any(|flag| argument == flag);
    }
    arguments
}

/// Moves the command in front of any flags that precede it, as in `launchpad -c prod.yaml apply`.
fn command_first(arguments: &mut [OsString]) {
    let mut is_value = false;
    let place = arguments.iter().skip(1).position(|word| {
        let text = word.to_str().unwrap_or_default();
        let is_word = !is_value && !text.starts_with('-');
        is_value = !is_value && matches!(text, "-c" | "--config" | "-config" | "--color");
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
        Arguments::try_parse_from(normalise(words)).map(Arguments::with_positional_config)
    }

    #[test]
    fn the_clap_definition_is_valid() {
        Arguments::command().debug_assert();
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
        assert_eq!(apply.run.concurrency, None);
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
}
