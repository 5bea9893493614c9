//! Tests `check ssh`, and how other commands report the same access problems.

use fleet::access::{ACCESS_FAULTS, AccessFault};

use crate::*;

/// Returns the expected finding class for an access problem, and whether a run still succeeds.
fn expected(trouble: AccessFault) -> (&'static str, bool) {
    match trouble {
        AccessFault::Refused => ("refused", false),
        AccessFault::Filtered => ("timed-out", false),
        AccessFault::Reset => ("reset", false),
        AccessFault::Silent => ("no-banner", false),
        AccessFault::LoginRefused => ("login", false),
        AccessFault::HostKeyChanged => ("host-key-changed", false),
        AccessFault::SudoPassword | AccessFault::Requiretty => ("no-root", false),
        AccessFault::ShellGreets => ("greeting", true),
        AccessFault::ShellEnds => ("no-shell", false),
        AccessFault::OneSession | AccessFault::TwoSessions => ("max-sessions", true),
        AccessFault::ReadOnlyHome => ("read-only-home", true),
        AccessFault::NoexecTmp => ("noexec", true),
        AccessFault::NoForwarding => ("forwarding-refused", false),
    }
}

fn json(ran: &Ran) -> serde_json::Value {
    serde_json::from_str(&ran.stdout).unwrap_or_else(|_| panic!("{}{}", ran.stdout, ran.stderr))
}

/// Returns a configuration that uses the manager as the worker's bastion.
fn behind_a_bastion() -> String {
    CONFIG.replace(
        "ssh: {address: 10.77.1.11, user: lab}",
        "ssh: {address: 10.77.1.11, user: lab, bastion: {address: 10.77.1.1, user: lab}}",
    )
}

#[tokio::test(start_paused = true)]
async fn healthy_hosts_are_listed_with_connection_details() {
    let hosts = bare();
    let before = hosts.snapshots();

    let table = run(&hosts, CONFIG, "check ssh").await;
    let ran = run(&hosts, CONFIG, "check ssh -t 10.77.1.11 --output json").await;

    assert_eq!((table.status, table.stderr.as_str()), (0, ""));
    let lines: Vec<&str> = table.stdout.lines().collect();
    assert_eq!(lines.len(), 3, "{}", table.stdout);
    assert!(lines[0].starts_with("HOST "), "{}", table.stdout);
    assert!(lines[2].starts_with("10.77.1.11 "), "{}", table.stdout);
    assert!(lines[2].ends_with(" ok"), "{}", table.stdout);
    let found = json(&ran);
    let host = &found["hosts"][0];
    assert_eq!((&found["ok"], &found["failed"]), (&1.into(), &0.into()));
    assert_eq!(host["privilege"], "sudo");
    assert_eq!(host["login"]["user"], "lab");
    assert_eq!(host["sessions"], 8);
    assert_eq!(host["findings"], serde_json::json!([]));
    let (_, changes) = sent(&hosts);
    assert_eq!(changes, 0);
    assert_eq!(
        fleet::snapshot::differences(&before, &hosts.snapshots()),
        [""; 0]
    );
}

#[tokio::test(start_paused = true)]
async fn each_access_problem_is_reported_with_a_hint_and_changes_nothing() {
    for trouble in ACCESS_FAULTS {
        let (class, succeeds) = expected(*trouble);
        let hosts = bare();
        let at = usize::from(*trouble != AccessFault::NoForwarding);
        hosts.set_access_fault(HostId(at), *trouble, true);
        let before = hosts.snapshots();
        let config = behind_a_bastion();

        let ran = run(&hosts, &config, "check ssh --output json").await;
        let plan = run(&hosts, &config, "plan").await;

        let status = u8::from(!succeeds);
        assert_eq!(ran.status, status, "{trouble:?}: {}", ran.stdout);
        let found = json(&ran);
        let finding = &found["hosts"][1]["findings"][0];
        assert_eq!(finding["class"], class, "{trouble:?}: {found:#}");
        assert!(finding["hint"].is_string(), "{trouble:?}: {finding}");
        assert_eq!(found["hosts"][0]["state"], "ok", "{trouble:?}: {found:#}");
        let plan_status = if succeeds { 3 } else { 1 };
        assert_eq!(plan.status, plan_status, "{trouble:?}: {}", plan.stderr);
        let has_hint = plan.stderr.contains("hint: ");
        assert!(succeeds || has_hint, "{trouble:?}: {}", plan.stderr);
        assert_eq!(sent(&hosts).1, 0, "{trouble:?}");
        let changed = fleet::snapshot::differences(&before, &hosts.snapshots());
        assert_eq!(changed, [""; 0], "{trouble:?}");
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn apply_succeeds_after_the_access_problem_is_fixed() {
    for trouble in ACCESS_FAULTS.iter().filter(|it| !expected(**it).1) {
        let hosts = bare();
        let at = usize::from(*trouble != AccessFault::NoForwarding);
        hosts.set_access_fault(HostId(at), *trouble, true);
        let config = behind_a_bastion();

        let first = run(&hosts, &config, "apply").await;
        let (_, changes) = sent(&hosts);
        hosts.clear_access_faults();
        let second = run(&hosts, &config, "apply").await;

        assert_eq!(
            (first.status, changes),
            (1, 0),
            "{trouble:?}: {}",
            first.stderr
        );
        assert_eq!(second.status, 0, "{trouble:?}: {}", second.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn unreachable_subnet_is_reported_as_one_error() {
    let fleet = empty_fleet();
    let mut rows = String::new();
    for number in 1..=40_u8 {
        let mut spec = HostSpec::new(&format!("h{number}"), [10, 77, 1, number].into());
        spec.login = "lab".to_owned();
        let host = fleet.add_host(&spec).unwrap();
        if number > 3 {
            fleet.set_access_fault(host, AccessFault::Filtered, true);
        }
        let role = if number <= 3 { "manager" } else { "worker" };
        rows.push_str(&format!(
            "  - role: {role}\n    ssh: {{address: 10.77.1.{number}, user: lab}}\n"
        ));
    }
    fleet.add_archive();
    fleet.add_engine_repository("https://repos.mirantis.com", "stable-25.0");
    fleet.add_registry("docker.io");
    let (head, _) = CONFIG.split_once("  - role").unwrap();
    let (_, tail) = CONFIG.split_once("  mcr:").unwrap();
    let config = format!("{head}{rows}  mcr:{tail}").replace("stable-20.10", "stable-25.0");

    let check = run(&fleet, &config, "check ssh").await;
    let plan = run(&fleet, &config, "plan").await;

    for (text, ran, told) in [
        (&check.stdout, &check, "37 hosts: cannot connect"),
        (&plan.stderr, &plan, "37 hosts: excluded: cannot connect"),
    ] {
        assert_eq!(ran.status, 1, "{text}");
        assert_eq!(text.matches(told).count(), 1, "{text}");
        assert_eq!(text.matches("hint: ").count(), 1, "{text}");
    }
}

/// Ubuntu 26.04 uses sudo-rs, which prints different messages and does not support `requiretty`.
#[tokio::test(start_paused = true)]
async fn sudo_rs_password_prompt_is_reported_with_a_hint() {
    for (trouble, status) in [(AccessFault::SudoPassword, 1), (AccessFault::Requiretty, 0)] {
        let fleet = empty_fleet();
        let mut spec = HostSpec::new("m1", [10, 77, 1, 1].into());
        "lab".clone_into(&mut spec.login);
        "ubuntu-26.04".clone_into(&mut spec.profile);
        let host = fleet.add_host(&spec).unwrap();
        fleet.set_access_fault(host, trouble, true);
        let (head, _) = CONFIG.split_once("  - role").unwrap();
        let (_, tail) = CONFIG.split_once("  mcr:").unwrap();
        let row = "  - role: manager\n    ssh: {address: 10.77.1.1, user: lab}\n";

        let ran = run(&fleet, &format!("{head}{row}  mcr:{tail}"), "check ssh").await;

        assert_eq!(ran.status, status, "{trouble:?}: {}", ran.stdout);
        let is_told = ran
            .stdout
            .contains("interactive authentication is required")
            && ran.stdout.contains("without a password");
        assert_eq!(is_told, status == 1, "{trouble:?}: {}", ran.stdout);
    }
}

#[tokio::test(start_paused = true)]
async fn hanging_host_times_out_and_reports_the_stage() {
    let hosts = bare();
    hosts.schedule_command_fault(HostId(1), 1, fleet::fault::CommandFault::Hang);
    let started = tokio::time::Instant::now();

    let ran = run(&hosts, CONFIG, "check ssh --timeout 20s").await;

    assert_eq!(ran.status, 1, "{}", ran.stdout);
    assert!(
        ran.stdout
            .contains("no answer within 20 s, while querying the host"),
        "{}",
        ran.stdout
    );
    assert!(started.elapsed() < Duration::from_secs(40));
}

#[tokio::test(start_paused = true)]
async fn unknown_target_is_a_usage_error() {
    let ran = run(&bare(), CONFIG, "check ssh -t nowhere").await;

    assert_eq!(ran.status, 2, "{}", ran.stderr);
    assert!(ran.stderr.contains("no host `nowhere`"), "{}", ran.stderr);
}

/// The sudo rules on this host allow only a few commands, including `id`.
#[tokio::test(start_paused = true)]
async fn partial_sudo_rights_are_rejected() {
    let fleet = empty_fleet();
    let mut spec = HostSpec::new("m1", [10, 77, 1, 1].into());
    "lab".clone_into(&mut spec.login);
    spec.sudo = fleet::build::Sudo::Partial;
    fleet.add_host(&spec).unwrap();
    let (head, _) = CONFIG.split_once("  - role").unwrap();
    let (_, tail) = CONFIG.split_once("  mcr:").unwrap();
    let row = "  - role: manager\n    ssh: {address: 10.77.1.1, user: lab}\n";

    let ran = run(&fleet, &format!("{head}{row}  mcr:{tail}"), "check ssh").await;

    assert_eq!(ran.status, 1, "{}", ran.stdout);
    assert!(
        ran.stdout
            .contains("hint: launchpad needs root access for all commands"),
        "{}",
        ran.stdout
    );
}
