//! The command list, grouped by task, the short help, and suggestions for command names from other tools.

use std::fmt::Write as _;

use clap::CommandFactory as _;

use super::Arguments;
use super::syntax::with_json_flag;

/// Command groups in the help text. Ungrouped commands are listed last.
const GROUPS: [(&str, &[&str]); 5] = [
    (
        "Install and change a cluster",
        &[
            "init", "plan", "apply", "patch", "roll", "move", "reset", "bundle",
        ],
    ),
    ("Back up and recover", &["backup", "restore", "recover"]),
    (
        "Inspect and use a cluster",
        &[
            "status",
            "describe",
            "check",
            "runs",
            "report",
            "support-bundle",
            "client-config",
            "tunnel",
            "exec",
            "upload",
            "download",
        ],
    ),
    (
        "Work on the configuration",
        &["validate", "explain", "migrate", "schema"],
    ),
    ("Try it on simulated hosts", &["rehearse", "fleet"]),
];

/// The flags that `apply -h` and `plan -h` show, so that they fit on one screen. `--help` shows all flags.
const EVERYDAY_FLAGS: &[&str] = &[
    "bundle",
    "concurrency",
    "config",
    "drain-timeout",
    "dry-run",
    "fail-on-warning",
    "multi-hop",
    "only",
    "out",
    "output",
    "path",
    "plan",
    "skip-check",
    "verbose",
    "yes",
];

/// Command names from other tools, and their launchpad equivalents.
const SUGGESTIONS: &[(&[&str], &str)] = &[
    (&["show", "get", "list", "ls"], "describe hosts"),
    (
        &["install", "create", "up", "upgrade", "update", "deploy"],
        "apply",
    ),
    (
        &["destroy", "delete", "uninstall", "remove", "down"],
        "reset",
    ),
    (&["history", "audit", "log", "logs"], "runs"),
    (&["diff", "preview"], "plan"),
    (&["kubeconfig", "config", "login"], "client-config --merge"),
    (&["ssh", "shell"], "exec --target HOST"),
    (&["proxy", "port-forward"], "tunnel"),
    (&["run"], "exec"),
    (&["reboot"], "roll --reboot"),
    (&["cp", "scp", "copy"], "upload"),
    (&["lint", "verify"], "validate"),
    (&["simulate", "test"], "rehearse"),
];

/// Flags of other tools, and the launchpad flags to try in their place, in this order.
const FOREIGN_FLAGS: &[(&[&str], &[&str])] = &[
    (&["-o", "--format"], &["--json", "--out"]),
    (
        &["--auto-approve", "--assume-yes", "--no-confirm"],
        &["--yes", "--force"],
    ),
];

/// Returns the command line definition, with commands grouped in the help text.
pub(crate) fn command() -> clap::Command {
    let plain = with_json_flag(Arguments::command()).mut_subcommands(with_short_help);
    let mut command = plain.clone();
    // Adds the `help` subcommand and assigns the display order.
    command.build();
    let list = list(&command);
    plain.help_template(format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n{list}\nOptions:\n{{options}}{{after-help}}"
    ))
}

fn with_short_help(command: clap::Command) -> clap::Command {
    if !matches!(command.get_name(), "apply" | "plan") {
        return command;
    }
    command.mut_args(|flag| {
        let is_rare = flag
            .get_long()
            .is_some_and(|name| !EVERYDAY_FLAGS.contains(&name));
        flag.hide_short_help(is_rare)
    })
}

fn list(command: &clap::Command) -> String {
    let is_grouped = |name: &str| GROUPS.iter().any(|(_, names)| names.contains(&name));
    let shown = command.get_subcommands().filter(|one| !one.is_hide_set());
    let others = shown.map(clap::Command::get_name);
    let others: Vec<&str> = others.filter(|name| !is_grouped(name)).collect();
    let groups = GROUPS.iter().map(|(title, names)| (*title, *names));
    let mut text = String::new();
    for (title, names) in groups.chain([("More", others.as_slice())]) {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "\n{title}:");
        for one in names
            .iter()
            .filter_map(|name| command.find_subcommand(name))
        {
            let about = one.get_about().map(ToString::to_string).unwrap_or_default();
            let _ = writeln!(text, "  {:<15}{about}", one.get_name());
        }
    }
    text
}

/// Returns an error message that suggests the equivalent of an unknown command, if there is one.
pub(crate) fn suggest_command(word: &str) -> Option<String> {
    let known = SUGGESTIONS.iter().find(|(words, _)| words.contains(&word));
    let (_, instead) = known?;
    Some(format!(
        "error: launchpad has no command `{word}`\n  hint: use `launchpad {instead}`"
    ))
}

/// Returns an error message that suggests the equivalent of an unknown flag, if the command has one.
pub(crate) fn suggest_flag(name: &str, flag: &str) -> Option<String> {
    let (_, candidates) = FOREIGN_FLAGS
        .iter()
        .find(|(flags, _)| flags.contains(&flag))?;
    let program = command();
    let command = name
        .split(' ')
        .try_fold(&program, |command, name| command.find_subcommand(name))?;
    let shown = || command.get_arguments().filter(|one| !one.is_hide_set());
    let instead = candidates
        .iter()
        .find(|flag| shown().any(|one| one.get_long() == flag.strip_prefix("--")))?;
    Some(format!(
        "error: `{name}` has no flag `{flag}`\n  hint: use `{instead}`"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggestions_name_existing_commands() {
        for (words, instead) in SUGGESTIONS {
            let name = instead.split(' ').next().unwrap();
            assert!(command().find_subcommand(name).is_some(), "{instead}");
            for word in *words {
                assert!(command().find_subcommand(word).is_none(), "{word}");
            }
        }
    }

    #[test]
    fn the_help_fits_80_columns() {
        let help = command().render_help().to_string();

        let long = help.lines().filter(|line| line.chars().count() > 80);
        assert_eq!(long.collect::<Vec<_>>(), Vec::<&str>::new());
        assert!(
            help.contains("\n  apply          Install or change"),
            "{help}"
        );
    }
}
