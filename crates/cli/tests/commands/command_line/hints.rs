//! Tests that the commands in hints are valid, and work if they are pasted.

use std::collections::BTreeSet;
use std::sync::{LazyLock, Mutex};

use config::{KeptFlags, Suggest};
use fleet::fault::{Fault, Trigger};
use regex::Regex;

use crate::backup::verification::{REMOVE_FAULT, faulty_docker};
use crate::site::{Site, assert_has, settle};
use crate::{Given, Ran, run_words};

/// Returns the suggested commands in the output. Messages about the lock only name a command.
pub(crate) fn suggested(ran: &Ran) -> Vec<String> {
    static COMMAND: LazyLock<Regex> = LazyLock::new(|| {
        let named = r"(?:running|runs|plan of)[ \n]+`launchpad";
        let quoted = "`(launchpad [a-z][^`\n]*)`";
        let alone = "(?m:^  |next: |to read more: |report: )(launchpad [a-z].*)";
        Regex::new(&format!("{named}|{quoted}|{alone}")).unwrap()
    });
    let found = [&ran.stdout, &ran.stderr].map(|text| COMMAND.captures_iter(text));
    let found = found
        .into_iter()
        .flatten()
        .filter_map(|one| one.get(1).or(one.get(2)));
    found.map(|line| line.as_str().to_owned()).collect()
}

fn parse(line: &str) -> clap::ArgMatches {
    // Building it takes longer than many commands.
    static PROGRAM: LazyLock<Mutex<clap::Command>> = LazyLock::new(|| cli::definition().into());
    let words = rig::shell::split(line).unwrap();
    let parsed = PROGRAM.lock().unwrap().try_get_matches_from_mut(words);
    parsed.unwrap_or_else(|error| panic!("the hint `{line}` is invalid: {error}"))
}

/// Fails if the argument parser rejects a command that the output suggests.
pub(crate) fn assert_valid(ran: &Ran) {
    for line in BTreeSet::from_iter(suggested(ran)) {
        parse(&line);
    }
}

#[test]
fn every_kind_of_suggestion_parses_and_keeps_its_values() {
    use Suggest::*;
    let (odd, host) = ("-it's $(an) odd;name", "[fe80::1]:22");
    let options = &["--force-drain".to_owned()];
    let on_cluster = [
        Apply,
        ApplyOnly { host },
        Backup,
        Bundle,
        CheckPorts,
        CheckSettings,
        CheckSsh { host },
        ClientConfig,
        DescribeMke,
        DescribeMsr,
        Exec {
            host,
            command: &["echo", odd],
        },
        FleetUp { directory: odd },
        ListBackups,
        MergeClientConfig,
        Migrate,
        MigrateDiff,
        MigrateWrite,
        Move {
            service: "shop_db",
            host,
        },
        Patch,
        Plan,
        Recover { lost: &[odd, host] },
        Rehearse { options },
        Rename,
        Reset,
        Restore {
            backup: odd,
            options: &["--msr"],
        },
        Restore {
            backup: "a b",
            options: &[],
        },
        Roll {
            only: &[host],
            options: &["--".to_owned(), odd.to_owned()],
        },
        SaveFacts { file: odd },
        SavePlan { file: odd, options },
        Status,
        Tunnel {
            command: &["echo", odd],
        },
        Validate,
    ];
    let others = [
        Explain { code: None },
        FleetDown { directory: odd },
        Init,
        ListRuns,
    ];
    let all = on_cluster
        .map(|one| (one, Some("my prod.yaml")))
        .into_iter();

    let mut tested = BTreeSet::new();
    for (command, config) in all.chain(others.map(|one| (one, None))) {
        let mut parsed = &parse(&command.line(config, &KeptFlags::new()));
        while let Some((_, inner)) = parsed.subcommand() {
            parsed = inner;
        }
        let values = |id: &str| parsed.try_get_raw(id).into_iter().flatten().flatten();
        let shown = format!("{command:?}");
        assert!(values("config").eq(config), "{shown}");
        let has_odd = parsed
            .ids()
            .flat_map(|id| values(id.as_str()))
            .any(|value| value == odd);
        assert_eq!(has_odd, shown.contains(odd), "{shown}");
        tested.extend(shown.split(' ').next().map(str::to_owned));
    }

    let source = include_str!("../../../../config/src/text/command_line.rs");
    let variant = Regex::new(r"Self::(\w+)").unwrap();
    let variants = variant
        .captures_iter(source)
        .map(|found| found[1].to_owned());
    assert_eq!(tested, variants.collect());
}

const FLAGS: &str = "--config 'my prod.yaml' --backup-dir 'my backups' --passphrase-file my.key";

/// Runs a line of a shell in the directory of an earlier command. The default configuration is empty.
async fn paste(site: &Site, before: Ran, line: &str, status: u8) -> Ran {
    let directory = before.home.path().join("work");
    std::fs::write(directory.join("my prod.yaml"), site.config()).unwrap();
    std::fs::write(directory.join("my.key"), "open sesame\n").unwrap();
    let words = rig::shell::split(line).unwrap();
    let words: Vec<&str> = words.iter().skip(1).map(String::as_str).collect();
    let given = Given {
        home: Some(before.home),
        ..Given::default()
    };
    let ran = run_words(&site.fleet, "", &words, given).await;
    assert_eq!(ran.status, status, "{line}: {}{}", ran.stdout, ran.stderr);
    ran
}

/// Pastes the suggestion of `command`, followed by `more`, and asserts that it succeeds.
async fn follow(site: &Site, before: Ran, command: &str, more: &str) -> Ran {
    let start = format!("launchpad {command}");
    let line = suggested(&before)
        .into_iter()
        .find(|line| line.starts_with(&start));
    let line = line.unwrap_or_else(|| panic!("no `{start}`: {}{}", before.stdout, before.stderr));
    paste(site, before, &format!("{line} {more}"), 0).await
}

async fn backed_up(names: &[&'static str]) -> (Site, Ran) {
    let site = Site::bare(names, &[]);
    let ran = site.expect("apply", 0).await;
    settle().await;
    let ran = paste(&site, ran, &format!("launchpad backup {FLAGS}"), 0).await;
    (site, ran)
}

#[tokio::test(start_paused = true)]
async fn pasted_hint_finishes_a_failed_restore() {
    let (site, ran) = backed_up(&["m1"]).await;
    let restore = format!("launchpad restore '{}' --yes {FLAGS}", ran.stdout.trim());
    site.on("m1", "docker service rm ucp-agent").await;
    let fails = [("UCP_SIM_FAIL".to_owned(), "no space left".to_owned())];
    let now = Trigger::At(site.fleet.elapsed());
    site.fleet
        .schedule_fault(site.id("m1"), now, Fault::Bootstrapper(fails.into()));
    let ran = paste(&site, ran, &restore, 1).await;

    let ran = paste(&site, ran, &format!("launchpad apply {FLAGS}"), 1).await;
    let ran = follow(&site, ran, "restore", "--yes").await;

    // This command accepts no flags for backups.
    follow(&site, ran, "client-config", "").await;
}

#[tokio::test(start_paused = true)]
async fn pasted_hint_undoes_the_failed_restore_of_a_file_from_elsewhere() {
    let (site, ran) = backed_up(&["m1"]).await;
    let elsewhere = tempfile::tempdir().unwrap();
    let file = elsewhere.path().join("vendor.gpg");
    std::fs::copy(ran.home.path().join("work").join(ran.stdout.trim()), &file).unwrap();
    site.on("m1", &faulty_docker("restore", "UCP_SIM_FAIL=full"))
        .await;
    let options = format!("--mke-version 3.8.8 --yes {FLAGS}");
    let restore = format!("launchpad restore {} {options}", file.display());
    let ran = paste(&site, ran, &restore, 1).await;
    site.on("m1", REMOVE_FAULT).await;

    let ran = paste(&site, ran, &format!("launchpad apply {FLAGS}"), 1).await;
    follow(&site, ran, "restore", "--yes").await;

    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn pasted_hint_of_status_finishes_a_recovery_while_the_lost_managers_are_listed() {
    let (site, ran) = backed_up(&["m1", "m2", "m3"]).await;
    for name in ["m2", "m3"] {
        site.fleet.power_off(site.id(name));
    }
    settle().await;
    let recover = format!("launchpad recover --lost m2,m3 --yes --timeout 2m {FLAGS}");
    let ran = paste(&site, ran, &recover, 1).await;

    let status = "launchpad status 'my prod.yaml' --backup-dir 'my backups'";
    let ran = paste(&site, ran, status, 1).await;
    follow(&site, ran, "recover", "--yes --passphrase-file my.key").await;

    site.on("m1", "curl -fk https://127.0.0.1/_ping").await;
}

#[tokio::test(start_paused = true)]
async fn pasted_hint_of_status_recovers_with_the_same_backups() {
    let (site, ran) = backed_up(&["m1", "m2"]).await;
    site.fleet.power_off(site.id("m2"));
    settle().await;
    let status = "launchpad status 'my prod.yaml' --backup-dir 'my backups' --allow-match-exec";

    let ran = paste(&site, ran, status, 1).await;
    let ran = follow(&site, ran, "recover", "--yes --passphrase-file my.key").await;

    assert_has(
        &ran.stderr,
        "apply --config 'my prod.yaml' --allow-match-exec=true --backup-dir 'my backups'",
    );
}

#[tokio::test(start_paused = true)]
async fn pasted_hint_renames_the_same_cluster() {
    let mut site = Site::bare(&["m1"], &[]);
    let ran = site.expect("apply", 0).await;
    site.name = "other";

    let ran = paste(&site, ran, "launchpad plan 'my prod.yaml'", 1).await;
    follow(&site, ran, "apply --rename", "").await;

    assert!(!site.expect("plan", 0).await.stderr.contains("--rename"));
}

#[tokio::test(start_paused = true)]
async fn escapes_in_arguments_do_not_reach_the_terminal() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    for (line, status) in [
        ("roll --yes -- false \u{1b}[2J", 1),
        ("upload --all launchpad.yaml /tmp/\u{1b}[2J", 0),
    ] {
        let ran = site.expect(line, status).await;

        let printed = ran.stdout + &ran.stderr;
        assert!(!printed.contains('\u{1b}'), "{printed:?}");
    }
}
