//! End-to-end tests of the output of `launchpad rehearse`.

mod reports;

use std::process::Output;

use tempfile::TempDir;

use crate::binary;

const CONFIG: &str = "apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke
metadata: {name: mine}
spec:
  hosts:
  - role: manager
    ssh: {address: 10.1.0.1, user: ops, keyPath: /nowhere/key}
  - role: worker
    ssh: {address: 10.1.0.2, user: ops}
    hooks: {apply: {before: [HOOK]}}
  mcr: {channel: stable-25.0}
  mke:
    version: 3.8.8
    adminUsername: admin
    adminPassword: s3cret-of-admin
    installFlags: [--san=mke.example.com]
";

/// Returns a home directory that contains a configuration with the given hook.
fn home(hook: &str) -> TempDir {
    let home = tempfile::tempdir().unwrap();
    std::fs::write(
        home.path().join("launchpad.yaml"),
        CONFIG.replace("HOOK", hook),
    )
    .unwrap();
    home
}

/// Like [`rehearse_wrapped`], but removes the level of failures, and joins wrapped lines.
fn rehearse(home: &TempDir, words: &[&str]) -> (String, String, i32) {
    let (out, error, status) = rehearse_wrapped(home, words);
    let wide = out.lines().find(|line| line.chars().count() > 80);
    let is_copied = |line: &str| {
        ["command: ", "| ", "`", "printf "]
            .iter()
            .any(|it| line.trim_start_matches("ERROR").trim().starts_with(it))
    };
    assert!(wide.is_none_or(is_copied), "{out}");
    let is_failed = out.contains("It would fail");
    assert!(!is_failed || out.contains("\nERROR  "), "{out}");
    let out = out.replace("\nERROR", "\n");
    let mut joined = String::new();
    let mut previous = "";
    for line in out.lines() {
        let indent = |line: &str| line.len() - line.trim_start().len();
        match previous.len() > 40 && indent(previous) > 0 && indent(line) == indent(previous) + 2 {
            true => joined.extend([" ", line.trim_start()]),
            false => {
                joined.extend(["\n", line]);
                previous = line;
            }
        }
    }
    (joined, error, status)
}

fn rehearse_wrapped(home: &TempDir, words: &[&str]) -> (String, String, i32) {
    let Output {
        status,
        stdout,
        stderr,
    } = binary::launchpad(home.path())
        .arg("rehearse")
        .args(words)
        .output()
        .unwrap();
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
    (text(stdout), text(stderr), status.code().unwrap())
}

/// Removes the line that reports wall-clock time, and the amounts of traffic. Those include
/// timestamps, whose length depends on when the rehearsal starts.
fn without_real_time(text: &str) -> String {
    let lines = text.lines().filter(|line| !line.contains("rehearsed in"));
    let text = lines.collect::<Vec<_>>().join("\n");
    let traffic = regex::Regex::new(r"[\d.]+ KiB").unwrap();
    traffic.replace_all(&text, "[SIZE]").into_owned()
}

#[test]
fn a_rehearsal_that_breaks_an_invariant_fails() {
    // The hook makes the worker leave the swarm, so the run succeeds but does not converge.
    let home = home("\"true\"], after: [\"sudo docker swarm leave\"");

    let (out, error, status) = rehearse(&home, &["--skip-check", "overlay-network"]);

    assert_eq!(status, 1, "{out}{error}");
    assert!(out.contains("It would break a safety rule"), "{out}");
    assert!(out.contains("convergence: the next plan has"), "{out}");
}

#[test]
fn only_limits_the_rehearsal_to_the_selected_hosts() {
    let home = home("hostname");
    let before = CONFIG.replace("HOOK", "hostname");
    let after = before.replace("    ssh:", "    mcrConfig: {debug: true}\n    ssh:");
    std::fs::write(home.path().join("before.yaml"), before).unwrap();
    std::fs::write(home.path().join("launchpad.yaml"), after).unwrap();

    let (_, error, status) = rehearse(
        &home,
        &["--from", "before.yaml", "--only", "worker", "--log"],
    );
    let (_, refusal, refused) = rehearse(&home, &["--command", "reset", "--only", "worker"]);

    assert_eq!(status, 0, "{error}");
    assert!(error.contains("1 host changes"), "{error}");
    assert_eq!(refused, 2, "{refusal}");
}

#[test]
fn rehearses_a_roll_with_a_command_that_is_not_simulated() {
    let home = home("hostname");
    let roll = ["--command", "roll", "--only", "worker", "--reboot"];
    let patch = ["--sudo", "--", "site-patch", "--config", "/etc/patch"];

    let (out, error, status) = rehearse(&home, &[&roll[..], &patch].concat());
    let (_, refusal, refused) = rehearse(&home, &["--reboot"]);

    assert_eq!(status, 0, "{error}");
    for part in ["Roll workers", "reboot", "site-patch"] {
        assert!(out.contains(part), "{part}: {out}");
    }
    assert_eq!(refused, 2, "{refusal}");
}

#[test]
fn rehearses_a_fresh_install() {
    let home = home("\"true\"");

    let (out, error, status) = rehearse(&home, &[]);

    assert_eq!(status, 0, "{error}");
    for part in [
        "Timeline",
        "Install MKE",
        "first answer after",
        "quorum   held throughout",
        "No problems found",
        "Not checked:",
        "whether all hosts run a clean install of Ubuntu 22.04",
    ] {
        assert!(out.contains(part), "{part}: {out}");
    }
    assert!(!out.contains("Not simulated"), "{out}");
    assert!(
        !format!("{out}{error}").contains("stand-in"),
        "{out}{error}"
    );
    assert!(!format!("{out}{error}").contains("s3cret-of-admin"));
}

#[test]
fn all_docker_hub_aliases_are_simulated() {
    for repository in ["docker.io/mirantis", "index.docker.io/mirantis", "mirantis"] {
        let home = home("hostname");
        let text = CONFIG.replace("HOOK", "hostname") + &format!("    imageRepo: {repository}\n");
        std::fs::write(home.path().join("launchpad.yaml"), text).unwrap();

        let (_, error, status) = rehearse(&home, &[]);

        assert_eq!(status, 0, "{repository}: {error}");
    }
}

#[test]
#[ignore = "slow"]
fn rehearses_windows_workers() {
    let home = home("hostname");
    let text = CONFIG.replace("HOOK", "hostname").replace(
        "[--san=mke.example.com]",
        "[--san=mke.example.com, --calico-vxlan=true]",
    );
    let by_winrm = text.replace(
        "ssh: {address: 10.1.0.2, user: ops}",
        "winRM: {address: 10.1.0.2, user: Administrator, password: pass-word}",
    );
    let write = |name: &str, text: &str| std::fs::write(home.path().join(name), text).unwrap();
    write("ssh.yaml", &text);
    write("winrm.yaml", &by_winrm);
    write(
        "2019.yaml",
        "hosts:\n- {host: 10.1.0.2, os: windows-2019}\n",
    );
    write(
        "2025.yaml",
        "hosts:\n- {host: 10.1.0.2, os: windows-2025}\n",
    );

    for (words, assumed) in [
        (
            &["-c", "winrm.yaml"][..],
            "10.1.0.2 runs a clean install of Windows Server 2022",
        ),
        (
            &["-c", "winrm.yaml", "--scenario", "2025.yaml"],
            "10.1.0.1 runs a clean install of Ubuntu",
        ),
        (
            &["-c", "ssh.yaml", "--scenario", "2019.yaml"],
            "10.1.0.1 runs a clean install of Ubuntu",
        ),
    ] {
        for command in ["apply", "reset"] {
            let words = [words, &["--strict", "--command", command]].concat();

            let (out, error, status) = rehearse(&home, &words);

            assert_eq!(status, 0, "{words:?}: {out}{error}");
            assert!(out.contains(assumed), "{words:?}: {out}");
            assert!(!out.contains("not caused by launchpad"), "{words:?}: {out}");
            assert_eq!(out.contains("reboot "), command == "apply", "{out}");
        }
    }
}

#[test]
fn configuration_warnings_are_reported_once() {
    let home = home("\"true\"");

    for words in [
        &[][..],
        &["--from", "launchpad.yaml"],
        &["--command", "reset"],
    ] {
        let (_, error, _) = rehearse(&home, words);
        let times = error.matches("[LP-C0").count();
        assert_eq!(times, 1, "{words:?}: {error}");
    }
}

#[test]
fn writes_only_to_its_run_directory() {
    let home = home("\"true\"");

    rehearse(&home, &[]);

    let top: Vec<String> = names(home.path());
    assert_eq!(top, [".mirantis-launchpad", "launchpad.yaml"]);
    let cluster = home.path().join(".mirantis-launchpad/cluster/mine");
    assert_eq!(names(&cluster), ["runs"]);
    let runs = names(&cluster.join("runs"));
    assert!(
        runs.len() == 1 && runs[0].contains("-rehearse-apply-"),
        "{runs:?}"
    );
}

#[test]
fn log_includes_the_plan() {
    let home = home("hostname");

    let (_, log, status) = rehearse(&home, &["--log"]);

    assert_eq!(status, 0, "{log}");
    assert!(log.contains(": run 1 hook"), "{log}");
}

fn names(path: &std::path::Path) -> Vec<String> {
    let entries = std::fs::read_dir(path).unwrap();
    let mut names: Vec<String> = entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    names
}

#[test]
fn documented_scenario_runs() {
    let docs = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../contributing/scenarios.md"
    );
    let docs = std::fs::read_to_string(docs).unwrap();
    let (_, sample) = docs.split_once("```yaml\n").unwrap();
    let (sample, _) = sample.split_once("```").unwrap();
    let home = tempfile::tempdir().unwrap();
    std::fs::write(home.path().join("sample.yaml"), sample).unwrap();

    let (out, error, status) = rehearse(&home, &["--scenario", "sample.yaml"]);

    assert_eq!(status, 0, "{out}{error}");
}

#[test]
fn same_seed_gives_the_same_output() {
    let home = home("\"true\"");

    let first = rehearse(&home, &["--seed", "7"]);
    let second = rehearse(&home, &["--seed", "7"]);

    assert_eq!(without_real_time(&first.0), without_real_time(&second.0));
}

/// Returns a home directory whose configuration upgrades MCR and MKE on a cluster with three
/// workers. `old.yaml` describes the state before the upgrade.
fn home_with_upgrade() -> TempDir {
    let home = home("\"true\"");
    let workers = "  - {role: worker, ssh: {address: 10.1.0.3, user: ops}}\n  \
                   - {role: worker, ssh: {address: 10.1.0.4, user: ops}}\n  mcr:";
    let new = CONFIG
        .replace("HOOK", "hostname")
        .replace("  mcr:", workers);
    let old = new
        .replace("stable-25.0", "stable-23.0")
        .replace("3.8.8", "3.7.12");
    std::fs::write(home.path().join("launchpad.yaml"), new).unwrap();
    std::fs::write(home.path().join("old.yaml"), old).unwrap();
    home
}

#[test]
#[ignore = "slow"]
fn same_seed_upgrades_workers_in_the_same_order() {
    let home = home_with_upgrade();
    let upgrade = || {
        let (out, error, status) = rehearse(&home, &["--from", "old.yaml", "--seed", "7"]);
        assert_eq!(status, 0, "{error}");
        without_real_time(&out)
    };

    let first = upgrade();

    for _ in 0..3 {
        assert_eq!(upgrade(), first);
    }
}

#[test]
#[ignore = "slow"]
fn worker_drained_twice_is_counted_once() {
    let home = home_with_upgrade();

    let (out, error, status) = rehearse(&home, &["--from", "old.yaml"]);

    assert_eq!(status, 0, "{error}");
    let drained = out.lines().find(|line| line.contains("drain the node:"));
    let (_, hosts) = drained.unwrap().split_once(": ").unwrap();
    let mut hosts: Vec<&str> = hosts.split(", ").collect();
    hosts.sort_unstable();
    assert_eq!(hosts, ["10.1.0.2", "10.1.0.3", "10.1.0.4"]);
}

#[test]
fn random_events_are_printed_as_a_reproducible_scenario() {
    let home = home("\"true\"");
    let chance = home.path().join("chance.yaml");
    std::fs::write(&chance, "random-events: 2\n").unwrap();

    let (out, _, status) = rehearse_wrapped(&home, &["--scenario", "chance.yaml", "--seed", "4"]);

    let (_, drawn) = out.split_once("repeat this run)\n").unwrap();
    let lines = drawn.lines().take_while(|line| line.starts_with("  "));
    let drawn: String = lines.map(|line| format!("{}\n", &line[2..])).collect();
    assert_eq!(drawn.matches("do: ").count(), 2, "{drawn}");
    std::fs::write(&chance, drawn).unwrap();
    let (again, _, same) = rehearse_wrapped(&home, &["--scenario", "chance.yaml", "--seed", "4"]);
    assert_eq!(same, status);
    let (before, _) = out.split_once("\nRandom events").unwrap();
    assert!(again.starts_with(before), "{out}\n{again}");
}

#[test]
fn reports_events_that_never_fired() {
    let home = home("\"true\"");
    let scenario = "events: [{at: 9h, host: 10.1.0.1, do: reboot}]\n";
    std::fs::write(home.path().join("late.yaml"), scenario).unwrap();

    let (out, _, status) = rehearse(&home, &["--scenario", "late.yaml"]);

    assert_eq!(status, 0, "{out}");
    assert!(out.contains("Events that did not occur"), "{out}");
    assert!(out.contains("do: reboot"), "{out}");
}

#[test]
fn unknown_hook_program_is_reported_and_fails_in_strict_mode() {
    let home = home("frobnicate --all");

    let (out, _, status) = rehearse(&home, &[]);
    let (_, strict, strict_status) = rehearse(&home, &["--strict"]);

    assert_eq!(status, 0, "{out}");
    assert!(
        out.contains("frobnicate: taken to succeed without effect"),
        "{out}"
    );
    assert_eq!(strict_status, 1, "{strict}");
}

#[test]
fn failing_hook_fails_the_rehearsal() {
    let home = home("test -e /nowhere");

    let (out, error, status) = rehearse(&home, &[]);

    assert_eq!(status, 1, "{error}");
    for part in [
        "It would fail",
        "  10.1.0.2: ",
        "phase: Run hooks before apply",
        "hook 1 failed",
    ] {
        assert!(out.contains(part), "{part}: {out}");
    }
}

#[test]
fn the_log_is_shown_only_on_request_and_a_failure_only_once() {
    let home = home("test -e /nowhere");

    let (out, error, _) = rehearse(&home, &[]);
    let (_, log, _) = rehearse(&home, &["--log"]);

    assert_eq!(format!("{out}{error}").matches("hook 1 failed").count(), 1);
    assert!(!error.contains("INFO"), "{error}");
    assert!(log.contains("INFO  launchpad"), "{log}");
}

#[test]
fn scenario_runs_against_an_installed_cluster() {
    let home = home("\"true\"");
    let scenario = "events:\n- {at: 1s, host: 10.1.0.2, do: restart-sshd}\n";
    std::fs::write(home.path().join("storm.yaml"), scenario).unwrap();

    let (out, error, status) =
        rehearse(&home, &["--from", "installed", "--scenario", "storm.yaml"]);

    assert_eq!(status, 0, "{error}");
    assert!(out.contains("nothing was restarted"), "{out}");
    assert!(out.contains("already has this configuration"), "{out}");
}

#[test]
fn engine_killed_during_install_is_reported_as_a_disruption() {
    let home = home("\"true\"");
    for (event, is_killed) in [
        ("{at: 1m, host: 10.1.0.1, do: kill-engine}", true),
        ("{at: 1m, host: 10.1.0.1, do: break-engine, for: 5s}", true),
        // The engine is not installed yet.
        ("{at: 0s, host: 10.1.0.1, do: kill-engine}", false),
    ] {
        let scenario = format!("events: [{event}]\n");
        std::fs::write(home.path().join("killed.yaml"), scenario).unwrap();

        let (out, error, _) = rehearse(&home, &["--scenario", "killed.yaml"]);

        let line = "restart  of the engine, not caused by launchpad: 10.1.0.1\n";
        assert_eq!(out.contains(line), is_killed, "{event}: {out}{error}");
    }
}

#[test]
fn scenario_reboot_is_reported_as_a_disruption() {
    let home = home("\"true\"");
    for what in ["reboot", "power-off"] {
        let scenario = format!("events: [{{at: 0s, host: 10.1.0.2, do: {what}}}]\n");
        std::fs::write(home.path().join("storm.yaml"), scenario).unwrap();

        let words = ["--from", "installed", "--scenario", "storm.yaml"];
        let (out, error, _) = rehearse(&home, &words);

        let told = "reboot   or loss of power, not caused by launchpad: 10.1.0.2";
        assert!(out.contains(told), "{what}: {out}{error}");
        assert!(!out.contains("nothing was restarted"), "{out}");
    }
}

#[test]
#[ignore = "slow"]
fn rehearses_a_change_from_the_previous_configuration() {
    let home = home("\"true\"");
    let path = |name: &str| home.path().join(name);
    let old = std::fs::read_to_string(path("launchpad.yaml")).unwrap();
    std::fs::write(path("old.yaml"), &old).unwrap();
    let debug = "user: ops}\n    mcrConfig: {debug: true}\n    hooks";
    std::fs::write(
        path("new.yaml"),
        old.replace("user: ops}\n    hooks", debug),
    )
    .unwrap();
    let newer = old.replace("3.8.8", "3.8.11");
    std::fs::write(path("newer.yaml"), newer).unwrap();
    let older = old.replace("3.8.8", "3.8.1");
    std::fs::write(path("older.yaml"), older).unwrap();
    let (before, rest) = old.split_once("  - role: worker\n").unwrap();
    let (_, after) = rest.split_once("  mcr:").unwrap();
    std::fs::write(path("fewer.yaml"), format!("{before}  mcr:{after}")).unwrap();

    let changed = rehearse(&home, &["--from", "old.yaml", "-c", "new.yaml"]);
    assert_eq!(changed.2, 0, "{}{}", changed.0, changed.1);
    let restart = "restart  restart the container engine: 10.1.0.2";
    assert!(changed.0.contains(restart), "{}", changed.0);

    let upgraded = rehearse(&home, &["--from", "old.yaml", "-c", "newer.yaml"]);
    assert_eq!(upgraded.2, 0, "{}{}", upgraded.0, upgraded.1);
    let upgrade = "Upgrade MKE";
    assert!(upgraded.0.contains(upgrade), "{}", upgraded.0);

    let refused = rehearse(&home, &["--from", "old.yaml", "-c", "older.yaml"]);
    assert_eq!(refused.2, 1, "{}", refused.0);
    for part in [
        "It would fail",
        "cannot be downgraded from 3.8.8 to 3.8.1",
        "phase: Validate facts",
    ] {
        assert!(refused.0.contains(part), "{part}: {}", refused.0);
    }

    let joined = rehearse(&home, &["--from", "fewer.yaml", "-c", "old.yaml"]);
    assert_eq!(joined.2, 0, "{}{}", joined.0, joined.1);
    assert!(joined.0.contains("Join workers"), "{}", joined.0);

    let gone = rehearse(&home, &["--from", "old.yaml", "-c", "fewer.yaml"]);
    assert!(gone.1.contains("the node `w1` (10.1.0.2)"), "{}", gone.1);
}

#[test]
fn start_state_with_nothing_to_rehearse_is_rejected() {
    let home = home("\"true\"");
    let path = home.path().join("launchpad.yaml");
    let text = std::fs::read_to_string(&path).unwrap();
    // Remove the hook, because hooks run every time and make the plan non-empty.
    std::fs::write(
        &path,
        text.replace("    hooks: {apply: {before: [\"true\"]}}\n", ""),
    )
    .unwrap();

    for (words, told) in [
        (&["--from", "installed"][..], "--from OLD.yaml"),
        (
            &["--from", "launchpad.yaml"][..],
            "there is nothing to rehearse",
        ),
        (
            &["--from", "bare", "--command", "reset"][..],
            "omit `--from`",
        ),
        (
            &["--from", "instaled"][..],
            "the file `instaled` does not exist",
        ),
    ] {
        let (out, error, status) = rehearse(&home, words);

        assert_eq!(status, 2, "{words:?}: {error}");
        assert!(error.contains(told), "{words:?}: {error}");
        assert_eq!(out, "", "{words:?}");
    }
}

#[test]
fn verdict_lists_assumptions_and_incompatibilities() {
    let home = home("\"true\"");
    let text = std::fs::read_to_string(home.path().join("launchpad.yaml")).unwrap();
    for (right, wrong, status, told) in [
        ("3.8.8", "3.99.1", 0, "whether MKE 3.99.1 exists"),
        (
            "stable-25.0",
            "stable-99.9",
            0,
            "the channel `stable-99.9` of MCR exists",
        ),
        (
            "stable-25.0",
            "stable-29.2",
            0,
            "MKE 3.8.8 is not known to run on MCR 29",
        ),
        (
            "3.8.8",
            "3.8.8\n    imageRepo: 10.5.5.5:5000/mke",
            0,
            "the registry `10.5.5.5:5000`",
        ),
        (
            "stable-25.0",
            "stable-19.03",
            1,
            "MKE 3.8.8 needs MCR 23.0.1 or newer",
        ),
        (
            "stable-25.0",
            "stable-29.3",
            1,
            "the channel `stable-29.3` has no packages",
        ),
    ] {
        let other = text.replace(right, wrong);
        std::fs::write(home.path().join("other.yaml"), other).unwrap();

        let (out, error, found) = rehearse(&home, &["-c", "other.yaml"]);

        assert_eq!(found, status, "{wrong}: {out}{error}");
        assert!(out.contains(told), "{wrong}: {out}");
        assert!(!out.contains("It would work"), "{out}");
    }
}

#[test]
fn unregistered_rhel_host_is_detected_before_any_change() {
    let home = home("\"true\"");
    let scenario = "hosts: [{host: 10.1.0.2, os: rhel-9, subscription: false}]\n";
    std::fs::write(home.path().join("rhel.yaml"), scenario).unwrap();

    let (out, error, status) = rehearse(&home, &["--scenario", "rhel.yaml", "--log"]);

    assert_eq!(status, 1, "{out}");
    assert!(out.contains("subscription-manager register"), "{out}");
    assert!(!error.contains("Running phase: Prepare hosts"), "{error}");
    let registered = scenario.replace("false", "true");
    std::fs::write(home.path().join("rhel.yaml"), registered).unwrap();
    assert_eq!(rehearse(&home, &["--scenario", "rhel.yaml"]).2, 0);
}

#[test]
fn command_flags_apply_to_the_rehearsal() {
    let home = home("\"true\"");
    let scenario = "hosts: [{host: 10.1.0.2, troubles: [refused]}]\n";
    std::fs::write(home.path().join("down.yaml"), scenario).unwrap();
    let words = ["--scenario", "down.yaml", "--concurrency", "50%"];

    let (out, _, status) = rehearse(&home, &words);
    assert!(status == 1 && out.contains("It would fail"), "{out}");

    let allowed = [&words[..], &["--allow-unreachable", "1"]].concat();
    let (out, error, status) = rehearse(&home, &allowed);
    assert_eq!(status, 1, "{out}{error}");
    assert!(out.contains("It would finish without"), "{out}");
    assert!(out.contains("  10.1.0.2: "), "{out}");
}

#[test]
fn rehearses_a_reset() {
    let home = home("\"true\"");

    let (out, error, status) = rehearse(&home, &["--command", "reset"]);

    assert_eq!(status, 0, "{error}");
    assert!(out.contains("destroy"), "{out}");
    // The reported time must exclude the preceding install, which takes minutes.
    let api = out.lines().find(|line| line.contains("API  ")).unwrap();
    let (_, time) = api.split_once("permanently down after").unwrap();
    assert!(!time.contains('m'), "{out}");
    assert!(!out.contains("quorum"), "{out}");
}

#[test]
fn bad_input_is_refused_before_anything_is_simulated() {
    let home = home("\"true\"");
    let write = |name: &str, text: &str| std::fs::write(home.path().join(name), text).unwrap();
    write(
        "unknown.yaml",
        "events:\n- {at: 1s, host: 10.1.0.2, do: explode}\n",
    );
    write(
        "nobody.yaml",
        "events:\n- {at: 1s, host: 10.1.0.9, do: reboot}\n",
    );
    write("system.yaml", "hosts:\n- {host: 10.1.0.2, os: plan-9}\n");
    write(
        "time.yaml",
        "events:\n- do: freeze\n  host: 10.1.0.2\n  for: 5\n",
    );
    write(
        "half.yaml",
        "# Both.\nevents:\n- {host: 10.1.0.1, do: cut}\n- {host: 10.1.0.1, do: part}\n",
    );

    for (words, part, place) in [
        (["--scenario", "unknown.yaml"], "explode", "unknown.yaml:2:"),
        (
            ["--scenario", "nobody.yaml"],
            "no host `10.1.0.9`; the hosts are",
            "nobody.yaml:2:",
        ),
        (
            ["--scenario", "system.yaml"],
            "there is no profile `plan-9`",
            "system.yaml:2:",
        ),
        (
            ["--scenario", "time.yaml"],
            "`5` is no time",
            "time.yaml:4:",
        ),
        (
            ["--scenario", "half.yaml"],
            "`from` is missing",
            "half.yaml:4:",
        ),
    ] {
        let (out, error, status) = rehearse(&home, &words);

        assert_eq!(status, 2, "{words:?}: {error}");
        assert_eq!(error.matches(part).count(), 1, "{words:?}: {error}");
        let place = format!("\n --> {place}");
        assert_eq!(error.matches("-->").count(), 1, "{words:?}: {error}");
        assert!(error.contains(&place), "{words:?}: {error}");
        assert_eq!(out, "", "{words:?}");
    }
    let (_, error, status) = rehearse(&home, &["--scenario", "nofile.yaml"]);
    assert_eq!(status, 2, "{error}");
    assert!(
        error.starts_with("error: cannot read the scenario `nofile.yaml`: "),
        "{error}"
    );
}

#[test]
fn an_install_is_rehearsed_on_hosts_with_openrc() {
    let home = home("/usr/sbin/rc-service --list, /usr/sbin/rc-update show, rc-status");
    let scenario = "hosts:\n- {host: 10.1.0.1, init: openrc}\n- {host: 10.1.0.2, init: openrc}\n";
    std::fs::write(home.path().join("openrc.yaml"), scenario).unwrap();
    let rocky = "hosts:\n- {host: 10.1.0.2, os: rocky-9, init: openrc}\n";
    std::fs::write(home.path().join("rocky.yaml"), rocky).unwrap();

    let (out, error, status) = rehearse(&home, &["--scenario", "openrc.yaml"]);
    let refused = rehearse(&home, &["--scenario", "rocky.yaml"]);

    assert_eq!(status, 0, "{out}{error}");
    assert_eq!(refused.2, 2, "{}", refused.1);
    assert!(
        refused.1.contains("there is no OpenRC for `rocky-9`"),
        "{}",
        refused.1
    );
}

#[test]
fn openssh_hosts_are_rehearsed_without_the_ssh_binary() {
    let home = home("\"true\"");
    let config = CONFIG.replace("HOOK", "\"true\"").replace(
        "ssh: {address: 10.1.0.2, user: ops}",
        "openSSH: {address: worker-two, user: ops, configPath: /nowhere/config}",
    );
    std::fs::write(home.path().join("open.yaml"), config).unwrap();

    // PATH is unset, so `ssh` cannot be found.
    let (out, error, status) = rehearse(&home, &["--config", "open.yaml"]);

    assert_eq!(status, 0, "{error}");
    assert!(out.contains("worker-two"), "{out}");
}

#[test]
fn uses_a_built_in_example_without_a_configuration() {
    let home = tempfile::tempdir().unwrap();

    let (out, error, status) = rehearse(&home, &[]);

    assert_eq!(status, 0, "{error}");
    assert!(
        error.contains("built-in example of 3 managers and 5 workers"),
        "{error}"
    );
    assert!(out.contains("w5"), "{out}");
    assert!(!error.contains("warning["), "{error}");
}

#[test]
#[ignore = "slow"]
fn the_documented_drill_works_on_the_built_in_example() {
    let home = tempfile::tempdir().unwrap();

    let (out, error, status) = rehearse(&home, &["--command", "recover", "--lost", "m2,m3"]);

    assert_eq!(status, 0, "{out}{error}");
}

#[test]
fn rehearses_install_and_reset_on_every_os_family() {
    let home = home("\"true\"");
    let systems = [
        ("rocky-9", "amd64"),
        ("sles-15.5", "amd64"),
        ("rhel-8", "amd64"),
        ("ol-9", "arm64"),
        ("sles-12.5", "amd64"),
        ("centos-10", "amd64"),
        ("ubuntu-24.04", "arm64"),
    ];
    let (mut hosts, mut traits) = (String::new(), "hosts:\n".to_owned());
    for (index, (os, architecture)) in systems.iter().enumerate() {
        let role = if index == 0 { "manager" } else { "worker" };
        let address = format!("10.1.0.{}", index + 1);
        hosts.push_str(&format!(
            "  - role: {role}\n    ssh: {{address: {address}, user: ops}}\n"
        ));
        traits.push_str(&format!(
            "- host: {address}\n  os: {os}\n  architecture: {architecture}\n"
        ));
    }
    let (before, rest) = CONFIG.split_once("  - role: manager\n").unwrap();
    let (_, after) = rest.split_once("  mcr:").unwrap();
    // Older channels have no packages for EL 10.
    let after = after.replace("stable-25.0", "stable-29.2");
    let after = after.replace("3.8.8", "3.9.7");
    let config = format!("{before}{hosts}  mcr:{after}");
    std::fs::write(home.path().join("launchpad.yaml"), config).unwrap();
    std::fs::write(home.path().join("scenario.yaml"), traits).unwrap();

    let scenario = ["--scenario", "scenario.yaml"];
    for more in [&[][..], &["--command", "reset", "--from", "installed"]] {
        let (out, error, status) = rehearse(&home, &[&scenario[..], more].concat());

        assert_eq!(status, 0, "{more:?}: {out}{error}");
        assert!(!out.contains("Not simulated"), "{more:?}: {out}");
    }
}

#[test]
fn hooks_that_start_with_docker_run_with_sudo() {
    let home = home("uptime; docker ps --quiet");
    let path = home.path().join("launchpad.yaml");
    let text = std::fs::read_to_string(&path).unwrap();
    let text = text.replace("apply: {before:", "apply: {after:");
    std::fs::write(&path, &text).unwrap();

    let (out, _, status) = rehearse(&home, &[]);
    assert!(out.contains("write `sudo docker`"), "{out}");
    assert_eq!(status, 1);

    let text = text.replace("uptime; docker", "docker");
    std::fs::write(&path, text).unwrap();
    let (_, stderr, status) = rehearse(&home, &[]);
    assert_eq!(status, 0, "{stderr}");
}

#[test]
fn unknown_installer_flags_are_reported_as_assumptions() {
    let home = home("uptime");
    let path = home.path().join("launchpad.yaml");
    let text = std::fs::read_to_string(&path).unwrap();
    let flags = "mke.example.com, --etcd-dreams=2, --calico-rainbow, --shade, green]";
    std::fs::write(&path, text.replace("mke.example.com]", flags)).unwrap();

    let (stdout, stderr, status) = rehearse(&home, &[]);

    assert_eq!(status, 0, "{stderr}");
    for flag in ["--etcd-dreams", "--calico-rainbow", "--shade"] {
        assert!(stdout.contains(&format!("the flag `{flag}`")), "{stdout}");
    }
    assert_eq!(rehearse(&home, &["--strict"]).2, 1);
}

#[test]
fn registries_are_simulated_by_name_and_by_address() {
    for registry in [
        "10.5.5.5:5000/mirantis",
        "10.5.5.5/mirantis",
        "registry.lan:5000/mirantis",
    ] {
        let home = home("uptime");
        let path = home.path().join("launchpad.yaml");
        let text = std::fs::read_to_string(&path).unwrap();
        let with = format!("version: 3.8.8\n    imageRepo: {registry}");
        std::fs::write(&path, text.replace("version: 3.8.8", &with)).unwrap();

        let (_, stderr, status) = rehearse(&home, &[]);

        assert_eq!(status, 0, "{registry}: {stderr}");
    }
}

#[test]
fn short_repository_outage_does_not_fail_the_run() {
    let home = home("uptime");
    let silent = |time: &str| {
        let text = format!(
            "events: [{{at: 0s, do: site-silent, site: repos.mirantis.com, for: {time}}}]\n"
        );
        std::fs::write(home.path().join("scenario.yaml"), text).unwrap();
        let (_, stderr, status) = rehearse(&home, &["--scenario", "scenario.yaml"]);
        (stderr, status)
    };

    let (stderr, status) = silent("8s");
    assert_eq!(status, 0, "{stderr}");
    let (stderr, status) = silent("1h");
    assert_eq!(status, 1, "{stderr}");
}

#[test]
fn scenarios_and_summaries_use_host_names() {
    let home = home("uptime");
    let config = CONFIG
        .replace("- role: worker", "- role: worker\n    name: db1")
        .replace("HOOK", "uptime");
    std::fs::write(home.path().join("launchpad.yaml"), config).unwrap();
    let scenario = "hosts: [{host: db1, os: rocky-9}]\nevents: [{at: 1m, host: db1, do: reboot}]\n";
    std::fs::write(home.path().join("scenario.yaml"), scenario).unwrap();

    let (stdout, stderr, status) = rehearse(&home, &["--scenario", "scenario.yaml"]);

    assert_eq!(status, 0, "{stdout}{stderr}");
    assert!(stdout.contains("db1"), "{stdout}");
    assert!(!stdout.contains("10.1.0.2"), "{stdout}");

    let down = "hosts: [{host: db1, troubles: [refused]}]\n";
    std::fs::write(home.path().join("down.yaml"), down).unwrap();
    let (stdout, _, _) = rehearse(&home, &["--scenario=down.yaml", "--allow-unreachable=1"]);
    assert!(!stdout.contains("\n  10.1.0.2"), "{stdout}");
}

/// Writes `facts.json` for nodes with the given last byte of the address, and whether they manage.
fn save_facts(home: &TempDir, nodes: &[(u8, bool)]) {
    let host = |&(last, is_manager): &(u8, bool)| {
        serde_json::json!({
            "address": format!("10.1.0.{last}"), "os": "ubuntu-22.04", "architecture": "x86_64",
            "processors": 4, "memory_bytes": 16_u64 << 30, "free_disk_bytes": 100_u64 << 30,
            "init": "systemd", "selinux_enforcing": false, "engine": "25.0.9", "is_fips": false,
            "settings": {}, "withheld_settings": [],
            "node": {"is_manager": is_manager, "is_leader": last == 1, "availability": "active", "labels": {}},
        })
    };
    let hosts: Vec<_> = nodes.iter().map(host).collect();
    let facts =
        serde_json::json!({"snapshot": 1, "cluster": "mine", "mke": "3.8.8", "hosts": hosts});
    std::fs::write(home.path().join("facts.json"), facts.to_string()).unwrap();
}

#[test]
#[ignore = "slow"]
fn drills_start_from_saved_facts_and_keep_no_backup() {
    let home = home("\"true\"");
    let managers = "  - {role: manager, ssh: {address: 10.1.0.3, user: ops}}\n  - role: worker";
    let config = CONFIG
        .replace("HOOK", "")
        .replace("  - role: worker", managers);
    std::fs::write(home.path().join("launchpad.yaml"), config).unwrap();
    save_facts(&home, &[(1, true), (2, false), (3, true)]);

    for (command, phase) in [
        ("restore", "Uninstall MKE"),
        ("recover", "Recover the swarm"),
    ] {
        let (out, error, status) = rehearse(&home, &["--from=facts.json", "--command", command]);

        assert_eq!(status, 0, "{out}{error}");
        assert!(out.contains(phase) && out.contains("Restore MKE"), "{out}");
    }
    assert!(
        !home
            .path()
            .join(".mirantis-launchpad/cluster/mine/backups")
            .exists()
    );
}

#[test]
fn quiet_hides_the_log_and_keeps_the_summary() {
    let home = tempfile::tempdir().unwrap();

    let (out, error, status) = rehearse(&home, &["--log", "--quiet"]);

    assert_eq!((status, error.as_str()), (0, ""));
    assert!(out.contains("No problems found"), "{out}");
}

#[test]
fn local_host_needs_no_name() {
    let home = home("hostname");
    let remote = "ssh: {address: 10.1.0.1, user: ops, keyPath: /nowhere/key}";
    for local in ["localhost: {enabled: true}", "ssh: {address: localhost}"] {
        let text = CONFIG.replace("HOOK", "hostname").replace(remote, local);
        std::fs::write(home.path().join("launchpad.yaml"), text).unwrap();

        let (out, error, status) = rehearse(&home, &[]);

        assert_eq!(status, 0, "{out}{error}");
    }
}

#[test]
#[ignore = "slow"]
fn hosts_have_their_swarm_addresses() {
    let tutorial = include_str!("../../../../docs/tutorial.yaml");
    let public = tutorial.replace("{address: 10.0.0.", "{address: 203.0.113.");
    for config in [
        tutorial.replace("{address: 10.0.0.", "{address: 127.77.0."),
        tutorial.replace("{address: 10.0.0.", "{address: 2001:db8::"),
        tutorial.replace("swarmAddress: 10.0.0.", "swarmAddress: fd00::"),
        public.replace("role: manager,", "role: manager, privateInterface: eth1,"),
        public,
    ] {
        let home = home("hostname");
        std::fs::write(home.path().join("launchpad.yaml"), &config).unwrap();

        let (out, error, status) = rehearse(&home, &[]);

        assert_eq!(status, 0, "{config}{out}{error}");
    }
}

#[test]
fn host_that_is_only_in_the_facts_does_not_take_the_swarm_address_of_another() {
    let home = home("hostname");
    let manager = "  - role: manager\n    swarmAddress: 192.168.0.1\n";
    let config = CONFIG.replace("HOOK", "");
    let config = config.replace("  - role: manager\n", manager);
    std::fs::write(home.path().join("launchpad.yaml"), config).unwrap();
    save_facts(&home, &[(1, true), (9, false)]);

    let (out, error, status) = rehearse(&home, &["--from=facts.json"]);

    assert_eq!(status, 0, "{out}{error}");
}

#[test]
fn host_keeps_the_swarm_address_of_the_previous_configuration() {
    let home = home("hostname");
    for (file, address) in [
        ("old.yaml", "192.168.0.1"),
        ("launchpad.yaml", "192.168.0.2"),
    ] {
        let worker = format!("  - role: worker\n    swarmAddress: {address}\n");
        let config = CONFIG.replace("HOOK", "hostname");
        let config = config.replace("  - role: worker\n", &worker);
        std::fs::write(home.path().join(file), config).unwrap();
    }

    let (out, error, status) = rehearse(&home, &["--from=old.yaml"]);

    assert_eq!(status, 0, "{out}{error}");
    assert!(out.contains("192.168.0.1"), "{out}");
}

#[test]
#[ignore = "slow"]
fn ucp_node_may_be_any_hostname_except_that_of_another_role() {
    let home = home("true");
    for (node, expected) in [("ip-10-1-0-2.ec2.internal", 0), ("m1", 1)] {
        let config = CONFIG.replace("HOOK", "hostname").replace("worker", "msr")
            + &format!("  msr: {{version: 2.9.28, installFlags: [--ucp-node={node}]}}\n");
        std::fs::write(home.path().join("launchpad.yaml"), config).unwrap();

        let (out, error, status) = rehearse(&home, &[]);

        assert_eq!(status, expected, "{out}{error}");
        assert_eq!(out.contains("names no host"), expected == 1, "{out}");
    }
}
