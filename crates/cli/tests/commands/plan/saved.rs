//! Tests saved plans and facts: `apply` runs exactly the reviewed plan, and a rehearsal can start
//! from the facts of real hosts.

mod plan_text;

use crate::harness::binary;
use crate::*;

/// Runs a command in the home directory of the previous command.
async fn then(first: Ran, hosts: &Fleet, config: &str, line: &str) -> Ran {
    run_in(first.home, hosts, config, line).await
}

#[tokio::test(start_paused = true)]
async fn saved_plan_runs_unchanged_or_not_at_all() {
    let hosts = installed().await;
    let changed = CONFIG.replace(
        "user: lab}\n  mcr",
        "user: lab}\n    mcrConfig: {debug: true}\n  mcr",
    );

    let plan = run(&hosts, &changed, "plan --out plan.json").await;
    assert_eq!(plan.status, 3, "{}", plan.stderr);
    let mode = std::fs::metadata(plan.home.path().join("work/plan.json")).unwrap();
    assert_eq!(mode.permissions().mode() & 0o777, 0o600);
    let more = changed.replace("debug: true", "debug: true, log-level: warn");
    hosts.forget_counts();
    let refused = then(plan, &hosts, &more, "apply --plan plan.json").await;

    assert_eq!(refused.status, 1, "{}", refused.stderr);
    assert!(
        refused
            .stderr
            .contains("has changed since the plan was created"),
        "{}",
        refused.stderr
    );
    assert_eq!(sent(&hosts).1, 0, "{}", refused.stderr);
    let line = "apply --plan plan.json --concurrency 2";
    let faster = then(refused, &hosts, &changed, line).await;
    assert_eq!((faster.status, sent(&hosts).1), (2, 0), "{}", faster.stderr);
    let said = "workers would be handled differently";
    assert!(faster.stderr.contains(said), "{}", faster.stderr);
    let done = then(faster, &hosts, &changed, "apply --plan plan.json").await;
    assert_eq!(done.status, 0, "{}", done.stderr);
    let again = then(done, &hosts, &changed, "apply --plan plan.json").await;
    assert_eq!(again.status, 0, "{}", again.stderr);

    let other = changed.replace("name: toy", "name: other");
    let wrong = then(again, &hosts, &other, "apply --plan plan.json").await;
    assert_eq!(wrong.status, 2, "{}", wrong.stderr);
    let missing = then(wrong, &hosts, &changed, "apply --plan launchpad.yaml").await;
    assert_eq!(missing.status, 2, "{}", missing.stderr);
    assert!(
        missing.stderr.contains("as a plan of"),
        "{}",
        missing.stderr
    );
}

#[tokio::test(start_paused = true)]
async fn saved_plan_resumes_after_an_interrupt() {
    let hosts = installed().await;
    hosts.add_engine_repository("https://repos.mirantis.com", "stable-25.0");
    let changed = CONFIG.replace("stable-20.10", "stable-25.0");
    let is_new = "docker version --format '{{.Server.Version}}' | grep -q ^25";

    let plan = run(&hosts, &changed, "plan --out plan.json").await;
    let home = plan.home.path().to_owned();
    let running = then(plan, &hosts, &changed, "apply --plan plan.json");
    let mut running = Box::pin(running);
    // Stop the run after the manager's engine is upgraded, but before the worker's is.
    let half = async {
        while hosts.run_script(HostId(0), is_new).await != 0 {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };
    tokio::select! {
        ran = &mut running => panic!("it ended before: {}", ran.stderr),
        () = half => {}
    }
    let kept = std::fs::read(home.join("work/plan.json")).unwrap();
    drop(running);
    assert_ne!(hosts.run_script(HostId(1), is_new).await, 0);
    let home = tempfile::tempdir().unwrap();
    std::fs::create_dir(home.path().join("work")).unwrap();
    std::fs::write(home.path().join("work/plan.json"), kept).unwrap();
    let ran = run_in(home, &hosts, &changed, "apply --plan plan.json").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(hosts.run_script(HostId(1), is_new).await, 0);
}

#[tokio::test(start_paused = true)]
async fn rehearses_a_change_from_saved_facts() {
    let hosts = bare_of("rocky-9");
    let config = CONFIG.replace("stable-20.10", "stable-25.0").replace(
        "user: lab}\n  mcr",
        "user: lab}\n    mcrConfig: {labels: [rack=7]}\n  mcr",
    );
    hosts.add_engine_repository("https://repos.mirantis.com", "stable-25.0.8");
    hosts.add_engine_repository("https://repos.mirantis.com", "stable-25.0");
    let old = config.replace("stable-25.0", "stable-25.0.8");
    let first = run(&hosts, &old, "apply").await;
    assert_eq!(first.status, 0, "{}", first.stderr);
    // Wait until MKE stops updating the new node objects, to avoid update conflicts.
    tokio::time::sleep(Duration::from_secs(60)).await;
    let label = "docker node update --label-add zone=b w1";
    assert_eq!(hosts.run_script(HostId(0), label).await, 0);

    let saved = run(&hosts, &config, "plan --facts facts.json").await;
    let home = saved.home.path().join("work");
    let facts = std::fs::read_to_string(home.join("facts.json")).unwrap();
    let newest = config.replace("  mcr:", "  update: {mcr: newest}\n  mcr:");
    std::fs::write(home.join("launchpad.yaml"), newest).unwrap();
    let rehearsed = binary::launchpad(saved.home.path())
        .args(["rehearse", "--from", "facts.json"])
        .env("PASSWORD", PASSWORD)
        .current_dir(&home)
        .output()
        .unwrap();

    for part in ["\"rocky-9", "\"25.0.8\"", "\"zone\": \"b\"", "\"rack=7\""] {
        assert!(facts.contains(part), "{part}: {facts}");
    }
    assert!(!facts.contains(PASSWORD), "{facts}");
    let (out, error) = (&rehearsed.stdout, &rehearsed.stderr);
    let (out, error) = (String::from_utf8_lossy(out), String::from_utf8_lossy(error));
    assert!(rehearsed.status.success(), "{out}{error}");
    for part in ["MCR 25.0.8 → 25.0.14", "as `facts.json` describes them"] {
        assert!(out.contains(part), "{part}: {out}{error}");
    }
    assert!(!out.contains("Ubuntu"), "{out}");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn plan_for_many_hosts_is_summarised_unless_verbose() {
    const WORKERS: u8 = 57;
    let fleet = empty_fleet();
    let mut hosts = String::new();
    for last in 1..=3 + WORKERS {
        let role = if last <= 3 { "manager" } else { "worker" };
        let mut spec = HostSpec::new(&format!("h{last}"), [10, 77, 1, last].into());
        spec.login = "lab".to_owned();
        fleet.add_host(&spec).unwrap();
        hosts += &format!(
            "  - {{role: {role}, ssh: {{address: 10.77.1.{last}, user: lab}}, mcrConfig: {{debug: false}}}}\n"
        );
    }
    fleet.add_archive();
    fleet.add_engine_repository("https://repos.mirantis.com", "stable-20.10");
    fleet.add_registry("docker.io");
    let (start, rest) = CONFIG.split_once("  - role: manager").unwrap();
    let (_, end) = rest.split_once("  mcr:").unwrap();
    let config = format!("{start}{hosts}  update: {{drain: upgrades}}\n  mcr:{end}");
    let ran = run(&fleet, &config, "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let changed = config.replace("debug: false", "debug: true");

    let change = run(&fleet, &changed, "plan").await;
    let whole = run(&fleet, &changed, "plan --verbose").await;
    let reset = run(&fleet, &config, "reset --dry-run").await;

    for (ran, most) in [(&change, 15), (&reset, 30)] {
        let lines = ran.stdout.lines().count();
        assert!(lines < most, "{lines} lines:\n{}", ran.stdout);
    }
    assert!(whole.stdout.contains("10.77.1.60"), "{}", whole.stdout);
    assert!(
        whole.stdout.contains("files.daemon_json"),
        "{}",
        whole.stdout
    );
}
