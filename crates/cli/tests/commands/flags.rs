//! Tests that sibling commands have the same flags, and the hints for habits from other tools.

use std::collections::{BTreeMap, BTreeSet};

use clap::{Arg, Command};

use super::site::{Site, assert_has};
use super::*;

/// Returns the visible commands that do something, by their full names.
fn commands() -> BTreeMap<String, Command> {
    let mut program = cli::definition();
    program.build();
    let (mut found, mut open) = (BTreeMap::new(), vec![program]);
    while let Some(command) = open.pop() {
        let inner = command.get_subcommands();
        open.extend(
            inner
                .filter(|one| !one.is_hide_set() && one.get_name() != "help")
                .cloned(),
        );
        found.insert(
            command.get_bin_name().unwrap_or("launchpad").to_owned(),
            command,
        );
    }
    found
}

/// Returns the long names of a flag, and its short ones with a dash.
fn names(flag: &Arg) -> Vec<String> {
    let long = flag.get_long_and_visible_aliases().unwrap_or_default();
    let short = flag.get_short_and_visible_aliases().unwrap_or_default();
    let short = short.into_iter().map(|name| format!("-{name}"));
    long.into_iter().map(str::to_owned).chain(short).collect()
}

#[test]
fn sibling_commands_have_the_same_flags() {
    // A command that has the first flag also has the others.
    let implied: [(&str, &[&str]); 7] = [
        ("only", &["target", "-t"]),
        ("target", &["only", "-t"]),
        ("yes", &["-y"]),
        ("config", &["-c"]),
        ("dry-run", &["yes", "notify", "json", "verbose"]),
        ("skip-check", &["fail-on-warning", "timeout"]),
        ("json", &["output"]),
    ];
    let commands = commands();
    assert!(commands.contains_key("launchpad backup list"));

    for (name, command) in &commands {
        let flags: BTreeSet<String> = command.get_arguments().flat_map(names).collect();
        let output = command.get_arguments().find(|one| one.get_id() == "output");
        let of_output = output.map(|one| match one.get_value_names().unwrap()[0].as_str() {
            "FORMAT" => "json",
            _ => "out",
        });
        let applying = implied.iter().filter(|(flag, _)| flags.contains(*flag));
        let wanted = applying.flat_map(|(_, others)| others.iter().copied());

        for flag in wanted.chain(of_output).chain(["quiet", "color"]) {
            assert!(flags.contains(flag), "`{name}` lacks `{flag}`");
        }
    }
}

#[test]
fn a_short_flag_has_one_meaning() {
    let mut meanings: BTreeMap<char, BTreeSet<String>> = BTreeMap::new();
    for command in commands().values() {
        for flag in command.get_arguments().filter(|one| !one.is_hide_set()) {
            let long = flag.get_long_and_visible_aliases().unwrap_or_default();
            if let Some((short, long)) = flag.get_short().zip(long.iter().min()) {
                meanings
                    .entry(short)
                    .or_default()
                    .insert((*long).to_owned());
            }
        }
    }

    meanings.retain(|_, all| all.len() > 1);
    // These were released: `--first` and `--force`, `--shell` and `--sudo`.
    assert_eq!(String::from_iter(meanings.keys()), "fs", "{meanings:?}");
}

#[tokio::test(start_paused = true)]
async fn habits_from_other_tools_get_a_hint() {
    let site = Site::bare(&["m1"], &[]);
    let plan = site.expect("plan --out plan.json", 3).await;
    let file = plan.home.path().join("work/plan.json");
    let file = file.to_str().unwrap();

    for (words, hint) in [
        (
            &["exec", "-A", "-o", "json", "uptime"][..],
            "use `--output json`",
        ),
        (&["apply", file], "pass `--plan /"),
        (
            &["roll", "--", "apt-get update && true"],
            "use `-- sh -c 'apt-get update && true'`",
        ),
        (&["roll", "--", "/usr/bin/dnf -y upgrade"], "use `-- sh -c "),
        // A path may contain a space.
        (&["roll", "--", "/opt/my tools/patch"], "pass `--yes`"),
    ] {
        site.fleet.forget_counts();
        let ran = run_words(&site.fleet, &site.config(), words, Given::default()).await;

        assert_eq!((ran.status, sent(&site.fleet).0), (2, 0), "{words:?}");
        assert_has(&ran.stderr, hint);
    }
    let events = plan
        .files()
        .into_keys()
        .find(|path| path.ends_with("events.jsonl"));
    let events = plan.home.path().join(events.unwrap());
    let report = site
        .expect(&format!("report {} --output json", events.display()), 0)
        .await;
    assert_has(&report.stderr, "writing to a file named `json`");
}
