//! Tests that sibling commands have the same flags, and the hints for habits from other tools.

use std::collections::{BTreeMap, BTreeSet};

use clap::{Arg, Command};

use crate::site::{Site, assert_has};
use crate::*;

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
        (&["status", "-o", "json"], "use `--json`"),
        (&["backup", "list", "-o", "json"], "use `--json`"),
        (&["init", "-o", "prod.yaml"], "use `--out`"),
        (&["init", "--output", "json"], "takes a path, not a format"),
        (&["roll", "w1", "--reboot"], "take `--only HOSTS`"),
        (&["apply", "10.0.0.2"], "take `--only HOSTS`"),
        (&["apply", "--auto-approve"], "use `--yes`"),
        (&["explain", "no-leder"], "did you mean `no-leader`?"),
        (&["plan", "--path", "3.9"], "of MKE 3, such as `3."),
        (&["plan", "--path", "4"], "docs/mke4.md"),
        (&["plan", "--path", "4.2"], "docs/mke4.md"),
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

#[tokio::test(start_paused = true)]
async fn explain_accepts_every_id_in_brackets() {
    let checks = product::check_id::CheckId::ALL.iter().map(|id| id.as_str());
    let fleet = empty_fleet();

    for id in checks.chain(["LP-C0012", "live", "restart", "reboot", "destroy"]) {
        let ran = run(&fleet, "", &format!("explain [{id}]")).await;

        assert_eq!(ran.status, 0, "{}", ran.stderr);
        assert_has(&ran.stdout, &format!("[{id}]: "));
        assert!(!ran.stdout.contains("]("), "{}", ran.stdout);
    }
}

/// The examples that cannot succeed on these hosts, with the start of their error.
const REFUSED_EXAMPLES: [(&str, &str); 3] = [
    ("bundle ", "jammy.example.com"),
    ("exec --target ", "terminal"),
    ("recover ", "[needless-recovery]"),
];

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn examples_in_the_help_work() {
    let commands = commands();
    let help = commands.values().filter_map(Command::get_after_help);
    let help = Vec::from_iter(help.map(ToString::to_string)).join("\n");
    let pattern = regex::Regex::new(r"(?m)^(?:Examples?:)? +launchpad ([^>\n]*)").unwrap();
    let examples = Vec::from_iter(pattern.captures_iter(&help).map(|it| it[1].to_owned()));
    assert!(examples.len() > 25, "{examples:?}");
    let cluster = async || Site::installed(&["m1", "m2", "m3", "w1"], &[]).await;
    let site = cluster().await;
    let made = site.expect("backup", 0).await;
    let (backup, mut home) = (made.stdout.trim(), made.home);
    let (config, work) = (site.config(), home.path().join("work"));
    let old = config
        .replace("mke/v1.6", "mke/v1.5")
        .replace("3.8.8", "3.8.7");
    for (name, text) in [
        ("prod.yaml", &config),
        ("staging.yaml", &config),
        ("old.yaml", &old),
        ("ca.crt", &old),
    ] {
        std::fs::write(work.join(name), text).unwrap();
    }
    let key = crate::backup::create::key(home.path());
    std::fs::copy(key, work.join("backup.key")).unwrap();

    let mut failed = Vec::new();
    for example in examples {
        let site = cluster().await;
        let line = example
            .replace("BACKUP.tar.gpg", backup)
            .replace("/mnt/", "");
        // The hosts have other names, and run Ubuntu.
        let line = line.replace("--target 10.0.0.11", "--target m1");
        let line = line.replace("dnf -y upgrade kernel", "apt-get update");
        // This machine may lack kubectl.
        let line = line.replace("kubectl get nodes", "true");
        if line.starts_with("download") {
            for name in site.hosts.keys() {
                site.on(name, "touch /var/log/syslog").await;
            }
        }
        let given = Given {
            home: Some(home),
            answer: Some("yes"),
            ..Given::default()
        };
        let ran = run_words(
            &site.fleet,
            &config,
            &Vec::from_iter(line.split_whitespace()),
            given,
        )
        .await;
        let is_right = match REFUSED_EXAMPLES
            .iter()
            .find(|(start, _)| line.starts_with(start))
        {
            Some((_, reason)) => ran.stderr.contains(reason),
            None => [0, 3].contains(&ran.status),
        };
        failed.extend((!is_right).then(|| format!("{example}: {}", ran.stderr)));
        home = ran.home;
    }

    assert!(failed.is_empty(), "{}", failed.join("\n"));
}

#[tokio::test(start_paused = true)]
async fn plan_on_a_terminal_shows_each_warning_and_the_name_once() {
    let site = Site::bare(&["m1"], &[]);
    let (home, screen) = (tempfile::tempdir().unwrap(), Capture::default());
    std::fs::write(home.path().join("launchpad.yaml"), site.config()).unwrap();
    let mut world = harness::world(&site.fleet, 1, &screen, &screen);
    harness::move_in(&mut world, home.path(), home.path());
    (world.stdout.is_terminal, world.stderr.is_terminal) = (true, true);

    let status = harness::run_unjudged(world, &["plan"]).await;

    let text = screen.text();
    let count = |part| text.matches(part).count();
    assert_eq!(
        (
            status,
            count("[LP-C0084]"),
            count("`toy`:") + count("`toy`,")
        ),
        (3, 1, 1),
        "{text}"
    );
}
