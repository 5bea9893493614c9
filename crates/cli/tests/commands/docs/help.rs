//! Generates the usage and flags in docs/reference/commands.md from the command line definition.

use clap::{Arg, Command};

use super::{assert_up_to_date, read, regenerate, table};

const PAGE: &str = "docs/reference/commands.md";

/// Flags that the page lists only once: their heading on the page, a command that has them, and
/// their heading in its help.
const GROUPS: [(&str, &str, &str); 5] = [
    ("host flags", "exec", "Hosts"),
    ("backup flags", "apply", "Backup options"),
    ("run flags", "apply", "Run options"),
    ("cluster flags", "apply", "Cluster options"),
    ("common flags", "apply", "Common options"),
];

/// The end of the description of the usual `--output` flag, which the page explains once.
const FORMATS: &str = ": `table`, `json` [default: table]";

#[test]
fn reference_of_commands_matches_the_help() {
    let mut program = cli::definition();
    program.build();
    let mut missing: Vec<&str> = subcommands(&program).map(Command::get_name).collect();

    let page = regenerate(&read(PAGE), |name| {
        missing.retain(|one| *one != name);
        if name == "commands" {
            return index(&program);
        }
        match GROUPS.iter().find(|(title, ..)| *title == name) {
            Some((_, owner, heading)) => flag_table(group(&program, owner, heading)),
            None => section(&program, program.find_subcommand(name).unwrap()),
        }
    });

    assert!(missing.is_empty(), "{PAGE} has no section for {missing:?}");
    assert_up_to_date(PAGE, &page);
}

fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    let all = command.get_subcommands();
    all.filter(|one| !one.is_hide_set() && one.get_name() != "help")
}

fn index(program: &Command) -> String {
    let rows = subcommands(program).map(|command| {
        let (name, about) = (command.get_name(), command.get_about().unwrap());
        [format!("[`{name}`](#{name})"), about.to_string()]
    });
    table(["command", "description"], rows)
}

/// Returns the usage and the flags of a command, followed by those of its subcommands.
fn section(program: &Command, command: &Command) -> String {
    let usage = command.clone().render_usage().to_string();
    let usage = usage.trim_start_matches("Usage: ").lines().next().unwrap();
    let mut text = format!("`{usage}`");
    let mut rows: Vec<_> = command.get_arguments().filter_map(row).collect();
    let mut links = Vec::new();
    for (title, owner, heading) in GROUPS {
        let shared = group(program, owner, heading);
        if shared.iter().all(|row| rows.contains(row)) {
            rows.retain(|row| !shared.contains(row));
            links.push(format!("[{title}](#{})", title.replace(' ', "-")));
        }
    }
    let global = program.get_arguments().filter(|one| one.is_global_set());
    let global: Vec<_> = global.filter_map(row).collect();
    rows.retain(|row| !global.contains(row));
    if let Some(index) = rows.iter().position(|[_, help]| help.ends_with(FORMATS)) {
        rows.remove(index);
        links.insert(0, "[`--output json`](#output)".to_owned());
    }
    if !links.is_empty() {
        text += &format!(" with {}", links.join(", "));
    }
    text += "\n\n";
    if !rows.is_empty() {
        text += &(flag_table(rows) + "\n");
    }
    for one in subcommands(command) {
        text += &format!("{}: {}", one.get_about().unwrap(), section(program, one));
    }
    text
}

fn group(program: &Command, owner: &str, heading: &str) -> Vec<[String; 2]> {
    let arguments = program.find_subcommand(owner).unwrap().get_arguments();
    let arguments = arguments.filter(|argument| argument.get_help_heading() == Some(heading));
    let rows: Vec<_> = arguments.filter_map(row).collect();
    assert!(!rows.is_empty(), "`{owner}` has no heading `{heading}`");
    rows
}

fn flag_table(rows: Vec<[String; 2]>) -> String {
    table(["argument", "description"], rows)
}

/// Returns the syntax and the description of an argument, unless the page omits it.
fn row(argument: &Arg) -> Option<[String; 2]> {
    let help = argument.get_help().filter(|_| !argument.is_hide_set())?;
    let mut help = help.to_string().replace('\n', " ");
    // The page explains `--json` and the positional configuration file once.
    if ["help", "json"].contains(&argument.get_id().as_str())
        || help.ends_with("(same as `--config`)")
    {
        return None;
    }
    let syntax = argument.to_string();
    let is_switch = !argument.get_action().takes_values() || syntax.contains("<BOOL>");
    let mut syntax = format!("`{}`", syntax.replace("[=<BOOL>]", ""));
    if let Some(short) = argument.get_short() {
        syntax += &format!(", `-{short}`");
    }
    for alias in argument.get_visible_aliases().unwrap_or_default() {
        syntax += &format!(", `--{alias}`");
    }
    if !is_switch {
        let values = argument.get_possible_values();
        let values = values.iter().filter(|value| !value.is_hide_set());
        let values: Vec<_> = values.map(|one| format!("`{}`", one.get_name())).collect();
        if values.iter().any(|value| !help.contains(value)) {
            help += &format!(": {}", values.join(", "));
        }
        if let [default] = argument.get_default_values() {
            help += &format!(" [default: {}]", default.display());
        }
    }
    Some([syntax, help])
}
