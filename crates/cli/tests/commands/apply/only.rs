//! Tests `--only`, which validates all hosts but changes only the selected ones.

use crate::*;

/// Returns the configuration with a second worker, and with `settings` for all engines.
fn three(settings: &str) -> String {
    let worker = "  - role: worker\n    ssh: {address: 10.77.1.11, user: lab}\n";
    let other = worker.replace("1.11", "1.12");
    let spec = format!("spec:\n  hostDefaults: {{all: {{mcrConfig: {{{settings}}}}}}}\n");
    CONFIG
        .replace(worker, &format!("{worker}{other}"))
        .replace("spec:\n", &spec)
}

/// Returns an installed two-host cluster, and a third, bare host.
async fn cluster_with_spare_host() -> Fleet {
    let hosts = bare();
    let mut spec = HostSpec::new("w2", [10, 77, 1, 12].into());
    spec.login = "lab".to_owned();
    hosts.add_host(&spec).unwrap();
    let ran = run(&hosts, CONFIG, "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    hosts
}

#[tokio::test(start_paused = true)]
async fn changes_only_the_selected_hosts() {
    let hosts = cluster_with_spare_host().await;
    let config = three("debug: true");

    let ran = run(&hosts, &config, "apply --only 10.77.1.11").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let plan = run(&hosts, &config, "plan --output json").await;
    let plan: serde_json::Value = serde_json::from_str(&plan.stdout).unwrap();
    let steps = plan["steps"].as_array().unwrap();
    let left = |host: &str| steps.iter().any(|step| step["host"] == host);
    assert!(!left("10.77.1.11"), "{plan}");
    assert!(left("10.77.1.1") && left("10.77.1.12"), "{plan}");
}

#[tokio::test(start_paused = true)]
async fn new_worker_can_join_as_the_only_selected_host() {
    let hosts = cluster_with_spare_host().await;
    let config = three("debug: true");

    let plan = run(&hosts, &config, "plan --only 10.77.1.12 --out plan.json").await;
    assert_eq!(plan.status, 3, "{}", plan.stderr);
    assert!(!plan.stdout.contains("10.77.1.11"), "{}", plan.stdout);
    let ran = run_in(plan.home, &hosts, &config, "apply --plan plan.json").await;
    assert_eq!(ran.status, 2, "{}", ran.stderr);
    assert!(
        ran.stderr.contains("only 10.77.1.12 may be changed"),
        "{}",
        ran.stderr
    );
    let line = "apply --plan plan.json --only 10.77.1.12";
    let ran = run_in(ran.home, &hosts, &config, line).await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let ran = run(&hosts, &config, "plan --only 10.77.1.12").await;
    assert_eq!(ran.status, 0, "{}", ran.stdout);
    let shown = run(&hosts, &config, "describe hosts").await;
    assert!(!shown.stdout.contains("not in"), "{}", shown.stdout);
}

#[tokio::test(start_paused = true)]
async fn cluster_wide_changes_are_refused() {
    let hosts = bare();

    let ran = run(&hosts, CONFIG, "apply --only 10.77.1.11").await;
    assert_eq!(ran.status, 1, "{}", ran.stderr);
    assert!(
        ran.stderr.contains("MKE is not installed, and `--only`"),
        "{}",
        ran.stderr
    );
    assert_eq!(sent(&hosts).1, 0);
    let ran = run(&hosts, CONFIG, "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let newer = CONFIG.replace("version: 3.8.8", "version: 3.8.9");
    let ran = run(&hosts, &newer, "apply --no-backup --only 10.77.1.11").await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    assert!(
        ran.stderr.contains("the upgrade changes every host"),
        "{}",
        ran.stderr
    );
}

#[tokio::test(start_paused = true)]
async fn unknown_host_is_a_usage_error() {
    let ran = run(&bare(), CONFIG, "plan --only 10.77.1.99").await;

    assert_snapshot!(ran.transcript());
}
