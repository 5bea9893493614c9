//! Tests that `describe` fails with an error if it cannot read the cluster state.

use std::time::Duration;

use fleet::access::AccessFault;
use fleet::build::HostSpec;
use fleet::fault::{Fault, Trigger};
use fleet::{Fleet, HostId};
use insta::assert_snapshot;

use crate::harness::shared::shared_with;
use crate::{CONFIG, Ran, bare, installed, run};

mod waiting;

const REPORTS: [&str; 4] = [
    "describe mke",
    "describe hosts",
    "describe mke --output json",
    "describe hosts --output json",
];

/// Returns an installed cluster of three managers and a worker, and its configuration.
async fn three_managers() -> (Fleet, String) {
    shared_with((), async || {
        let hosts = bare();
        let mut config = CONFIG.to_owned();
        for last in [2, 3] {
            let mut spec = HostSpec::new(&format!("m{last}"), [10, 77, 1, last].into());
            "lab".clone_into(&mut spec.login);
            hosts.add_host(&spec).unwrap();
            let host =
                format!("  - role: manager\n    ssh: {{address: 10.77.1.{last}, user: lab}}\n");
            config = config.replace("  mcr:", &format!("{host}  mcr:"));
        }
        let ran = run(&hosts, &config, "apply").await;
        assert_eq!(ran.status, 0, "{}", ran.stderr);
        tokio::time::sleep(Duration::from_secs(120)).await;
        (hosts, config)
    })
}

pub(crate) async fn inject(hosts: &Fleet, host: usize, fault: Fault) {
    hosts.schedule_fault(HostId(host), Trigger::At(hosts.elapsed()), fault);
    tokio::time::sleep(Duration::from_secs(1)).await;
}

#[tokio::test(start_paused = true)]
async fn waits_for_a_leader_election_or_reports_it() {
    let mut seen = [0, 0];
    for wait in [0, 4, 8, 30] {
        let (hosts, config) = three_managers().await;
        inject(&hosts, 0, Fault::KillEngine).await;
        tokio::time::sleep(Duration::from_secs(wait)).await;
        let started = hosts.elapsed();

        let ran = run(&hosts, &config, "describe mke").await;

        assert!(hosts.elapsed() - started < Duration::from_secs(25));
        let is_named = ran.stderr.contains("the swarm has no leader: ");
        // The node whose engine was killed may still be rejoining.
        let is_whole = ["3/4 ready", "4/4 ready"]
            .iter()
            .any(|ready| ran.stdout.contains(ready));
        assert!(
            is_named != is_whole,
            "{wait} s: {}{}",
            ran.stdout,
            ran.stderr
        );
        assert_eq!(ran.status, u8::from(is_named), "{wait} s: {}", ran.stderr);
        seen[usize::from(is_named)] += 1;
    }
    assert!(seen[0] > 0, "{seen:?}");
}

#[tokio::test(start_paused = true)]
async fn host_table_needs_few_programs() {
    let mut transcripts = Vec::new();
    for (hosts, fault) in [
        (bare(), None),
        (installed().await, None),
        (installed().await, Some(Fault::BreakEngine(None))),
        (installed().await, Some(Fault::HangEngine(None))),
    ] {
        if let Some(fault) = fault {
            inject(&hosts, 1, fault).await;
        }
        hosts.keep_command_lines();

        let ran = run(&hosts, CONFIG, "describe hosts").await;

        let lines = hosts.command_lines();
        let started = |program: &str| lines.iter().flatten().any(|word| word.ends_with(program));
        assert!(started("/etc/os-release"), "{lines:?}");
        for unneeded in ["dpkg-query", "df", "getent", "sha256sum", "/_ping"] {
            assert!(!started(unneeded), "{unneeded}: {lines:?}");
        }
        transcripts.push(ran.transcript());
    }
    assert_snapshot!(transcripts.join("\n"));
}

#[tokio::test(start_paused = true)]
async fn lost_quorum_is_an_error() {
    let (hosts, config) = three_managers().await;
    for host in [2, 3] {
        inject(&hosts, host, Fault::BreakEngine(None)).await;
    }

    for report in REPORTS {
        let ran = run(&hosts, &config, report).await;

        assert_eq!(ran.status, 1, "{report}: {}", ran.stderr);
        let told = "error: the swarm has no leader: 1 of 3 managers answers";
        assert!(ran.stderr.contains(told), "{report}: {}", ran.stderr);
        if report.ends_with("json") {
            let whole: serde_json::Value = serde_json::from_str(&ran.stdout).unwrap();
            let rows = whole.as_array().map_or(4, Vec::len);
            assert_eq!(rows, 4, "{whole}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn partitioned_managers_are_not_mistaken_for_a_partial_install() {
    let (hosts, config) = three_managers().await;
    for (host, other) in [(0, 2), (0, 3), (2, 3)] {
        inject(
            &hosts,
            host,
            Fault::Partition(HostId(host), HostId(other), None),
        )
        .await;
    }
    tokio::time::sleep(Duration::from_secs(60)).await;

    for command in ["describe mke", "plan", "apply"] {
        let ran = run(&hosts, &config, command).await;

        assert_eq!(ran.status, 1, "{command}: {}", ran.stderr);
        let told = "the swarm has no leader: 3 of 3 managers answer";
        assert!(ran.stderr.contains(told), "{command}: {}", ran.stderr);
        assert!(!ran.stderr.contains("launchpad reset"), "{}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn fails_if_no_manager_engine_responds() {
    let hosts = installed().await;
    inject(&hosts, 0, Fault::BreakEngine(None)).await;

    for report in REPORTS {
        let ran = run(&hosts, CONFIG, report).await;

        assert_eq!(ran.status, 1, "{report}: {}", ran.stderr);
        assert!(
            ran.stderr.contains("0 of 1 managers answer"),
            "{}",
            ran.stderr
        );
    }
}

#[tokio::test(start_paused = true)]
async fn missing_sudo_is_not_reported_as_an_unresponsive_engine() {
    let mut transcripts = Vec::new();
    for (host, trouble) in [
        (1, AccessFault::SudoPassword),
        (0, AccessFault::SudoPassword),
        (1, AccessFault::Requiretty),
    ] {
        let hosts = installed().await;
        hosts.set_access_fault(HostId(host), trouble, true);

        let ran = run(&hosts, CONFIG, "describe hosts").await;

        transcripts.push(ran.transcript());
    }
    assert_snapshot!(transcripts.join("\n"));
}

#[tokio::test(start_paused = true)]
async fn host_table_emits_the_same_facts_and_keys_as_other_reports() {
    let hosts = installed().await;
    let keys = |ran: Ran| {
        let files = ran.files();
        let events = files
            .iter()
            .find(|(path, _)| path.ends_with("events.jsonl"));
        let mut keys = std::collections::BTreeSet::new();
        for line in events.unwrap().1.lines() {
            let event: serde_json::Value = serde_json::from_str(line).unwrap();
            let inner = event["value"].as_object().into_iter().flatten();
            keys.extend(inner.map(|(key, _)| format!("{} {key}", event["fact"])));
        }
        keys
    };

    let table = keys(run(&hosts, CONFIG, "describe hosts").await);

    assert!(table.contains("\"mke\" version"), "{table:?}");
    assert_eq!(table, keys(run(&hosts, CONFIG, "describe mke").await));
}
