//! Generates the usage and flags in docs/commands.md from the command line definition.

use clap::{Arg, Command};

use super::{assert_up_to_date, read, regenerate, table};

const PAGE: &str = "docs/commands.md";

/// The headings on the page of the flags that it lists only once, and where the help has them.
const GROUPS: [(&str, Source); 8] = [
    ("host flags", Source::Heading("exec", "Hosts")),
    ("backup flags", Source::Heading("apply", "Backup options")),
    ("run flags", Source::Heading("apply", "Run options")),
    ("cluster flags", Source::Heading("apply", "Cluster options")),
    ("common flags", Source::Heading("apply", "Common options")),
    ("change flags", Source::Both("apply", "plan")),
    ("restore flags", Source::Both("restore", "recover")),
    ("fleet flags", Source::Both("fleet up", "fleet down")),
];

enum Source {
    /// A command, and a heading in its help.
    Heading(&'static str, &'static str),
    /// The flags that two commands share, unless an earlier group has them.
    Both(&'static str, &'static str),
}

/// The syntax and the description of an argument.
type Row = [String; 2];
type Group = (&'static str, Vec<Row>);

/// The end of the description of the usual `--output` flag, which the page explains once.
const FORMATS: &str = ": `table`, `json` [default: table]";

#[test]
fn reference_of_commands_matches_the_help() {
    let mut program = cli::definition();
    program.build();
    let mut missing: Vec<&str> = subcommands(&program).map(Command::get_name).collect();
    let groups = groups(&program);

    let page = regenerate(&read(PAGE), |name| {
        missing.retain(|one| *one != name);
        if name == "commands" {
            return index(&program);
        }
        match groups.iter().find(|(title, _)| *title == name) {
            Some((_, rows)) => flag_table(rows.clone()),
            None => section(&program, find(&program, name), &groups),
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
fn section(program: &Command, command: &Command, groups: &[Group]) -> String {
    let usage = command.clone().render_usage().to_string();
    let usage = usage.trim_start_matches("Usage: ").lines().next().unwrap();
    let mut text = format!("`{usage}`");
    let mut rows: Vec<_> = command.get_arguments().filter_map(row).collect();
    let mut links = Vec::new();
    let link = |text: &str, title: &str| format!("[{text}](#{})", title.replace(' ', "-"));
    for (title, shared) in groups {
        if shared.iter().all(|row| rows.contains(row)) {
            rows.retain(|row| !shared.contains(row));
            links.push(link(title, title));
        }
    }
    let global = program.get_arguments().filter(|one| one.is_global_set());
    let global: Vec<_> = global.filter_map(row).collect();
    rows.retain(|row| !global.contains(row));
    for (title, shared) in groups {
        for [syntax, _] in rows.extract_if(.., |row| shared.contains(row)) {
            let name = syntax[1..].split([' ', '`']).next().unwrap();
            links.push(link(&format!("`{name}`"), title));
        }
    }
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
        text += &format!(
            "{}: {}",
            one.get_about().unwrap(),
            section(program, one, groups)
        );
    }
    text
}

fn groups(program: &Command) -> Vec<Group> {
    let arguments = |name| find(program, name).get_arguments();
    let mut groups: Vec<Group> = Vec::new();
    for (title, source) in GROUPS {
        let rows: Vec<Row> = match source {
            Source::Heading(owner, heading) => arguments(owner)
                .filter(|argument| argument.get_help_heading() == Some(heading))
                .filter_map(row)
                .collect(),
            Source::Both(first, second) => {
                let other: Vec<Row> = arguments(second).filter_map(row).collect();
                let is_listed = |row: &Row| groups.iter().any(|(_, rows)| rows.contains(row));
                let rows = arguments(first).filter_map(row);
                rows.filter(|row| {
                    other.contains(row) && !is_listed(row) && !row[1].ends_with(FORMATS)
                })
                .collect()
            }
        };
        assert!(!rows.is_empty(), "the help has no {title}");
        groups.push((title, rows));
    }
    groups
}

/// Returns a command by its words, such as `fleet up`.
fn find<'a>(program: &'a Command, name: &str) -> &'a Command {
    let words = name.split(' ');
    words.fold(program, |parent, word| {
        parent.find_subcommand(word).unwrap()
    })
}

fn flag_table(rows: Vec<Row>) -> String {
    table(["argument", "description"], rows)
}

/// Returns the syntax and the description of an argument, unless the page omits it.
fn row(argument: &Arg) -> Option<Row> {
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
