//! Tests `hooks.maintenance`, which run around the downtime of each host.

use crate::engine::restarts::history;
use crate::safety::failed_queries::fail_program;
use crate::site::{Site, assert_has, settle};
use crate::*;

/// Hooks that log their name, and fail while a file of that name exists.
const HOOKS: (&str, &str) = (
    "  hosts:",
    "  hostDefaults: {all: {hooks: {maintenance: {\
     before: ['echo before >>/home/lab/log', 'test ! -e /tmp/before'], \
     after: ['echo after >>/home/lab/log', 'test ! -e /tmp/after']}}}}\n  hosts:",
);
const DEBUG: &str = "mcrConfig: {debug: true}";
const PENDING: &str = "the hooks of `maintenance.after` have not completed";

/// Installs a cluster with the hooks, and changes a setting of its workers.
async fn site(names: &[&'static str]) -> Site {
    let mut site = Site::bare(names, &[]);
    site.edits.push(HOOKS);
    site.expect("apply", 0).await;
    settle().await;
    let workers = names.iter().filter(|name| name.starts_with('w'));
    site.hosts.extend(workers.map(|name| (*name, DEBUG)));
    site
}

fn log(site: &Site, name: &str) -> String {
    let text = site
        .fleet
        .host(site.id(name), |host| host.files.text("/home/lab/log"));
    text.unwrap_or_default().trim().replace('\n', " ")
}

/// Returns the sorted logs of two workers, which a rollout may take in either order.
fn logs(site: &Site) -> [String; 2] {
    let mut logs = ["w1", "w2"].map(|name| log(site, name));
    logs.sort();
    logs
}

async fn on_workers(site: &Site, script: &str) {
    site.on("w1", script).await;
    site.on("w2", script).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn hooks_surround_each_restart_upgrade_and_reboot() {
    let names = ["m1", "r1", "w1"];
    let mut site = site(&names).await;
    site.hosts.extend(names.map(|name| (name, DEBUG)));

    let plan = site.expect("plan", 3).await;
    site.expect("apply", 0).await;
    site.channel = "stable-26.1";
    site.expect("apply", 0).await;
    site.expect("roll --yes --reboot -- true", 0).await;
    let last = site.expect("apply", 0).await;

    assert_snapshot!(plan.transcript());
    for name in names {
        assert_eq!(log(&site, name), ["before after"; 3].join(" "), "{name}");
    }
    assert!(!last.stderr.contains(PENDING), "{}", last.stderr);
}

#[tokio::test(start_paused = true)]
async fn a_failed_hook_stops_the_rollout_before_the_drain() {
    let site = site(&["m1", "w1", "w2"]).await;
    on_workers(&site, "touch /tmp/before").await;

    let ran = site.expect("apply --allow-unreachable 1", 1).await;

    assert_has(&ran.stderr, "`hooks.maintenance.before`: hook 2 failed");
    assert_has(&ran.stderr, PENDING);
    assert_eq!(logs(&site), ["", "before"]);
    assert!(history(&site, "w1").is_empty() && history(&site, "w2").is_empty());
}

#[tokio::test(start_paused = true)]
async fn unfinished_hooks_run_before_the_next_host_is_changed() {
    let site = site(&["m1", "w1", "w2"]).await;
    on_workers(&site, "touch /tmp/after").await;

    site.expect("apply", 1).await;
    let plan = site.expect("plan", 3).await;
    let roll = site.expect("roll --dry-run --only m1 --reboot", 3).await;
    let status = run(&site.fleet, &site.config(), "status").await;
    site.expect("apply", 1).await;
    assert_eq!(logs(&site), ["", "before after after"]);
    on_workers(&site, "rm /tmp/after").await;
    site.expect("apply", 0).await;

    assert_has(&plan.stdout, "Run pending hooks");
    assert_has(&roll.stderr, PENDING);
    assert_has(&status.stdout, "`maintenance.after`");
    assert_eq!(logs(&site), ["before after", "before after after after"]);
}

#[tokio::test(start_paused = true)]
async fn unfinished_hooks_do_not_block_the_change_that_repairs_the_host() {
    let mut site = site(&["m1", "w1"]).await;
    site.on("w1", "touch /tmp/after").await;
    site.expect("apply", 1).await;
    site.on("w1", "rm /tmp/after /home/lab/log").await;
    site.hosts.insert("w1", "");

    site.expect("apply", 0).await;

    assert_eq!(log(&site, "w1"), "before after");
}

#[tokio::test(start_paused = true)]
async fn a_host_whose_change_failed_stays_out_of_service() {
    let site = site(&["m1", "w1"]).await;

    let ran = site.expect("roll --yes --only w1 -- false", 1).await;

    assert_has(&ran.stderr, PENDING);
    assert_eq!(log(&site, "w1"), "before");
}

#[tokio::test(start_paused = true)]
async fn hooks_return_a_host_whose_drain_failed() {
    let site = site(&["m1", "w1"]).await;
    fail_program(&site.fleet, site.id("m1"), "docker", "'node ps'*").await;

    let ran = site.expect("apply --drain-timeout 1m", 1).await;

    assert_eq!(log(&site, "w1"), "before after");
    assert!(!ran.stderr.contains(PENDING), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_pins_the_hooks_and_hides_their_secrets() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let keys = "mcrConfig: {debug: true}, hooks: {maintenance: {before: ['echo ${LB_TOKEN}']}}";
    site.hosts.insert("m1", keys);
    let given = |home| Given {
        environment: [("LB_TOKEN".to_owned(), "t0ken-of-lb".to_owned())].into(),
        home,
        ..Given::default()
    };

    let saved = site.expect_with(given(None), "plan --out p.json", 3).await;
    assert_has(&saved.stdout, "$ echo ${LB_TOKEN}");
    site.hosts.insert("m1", DEBUG);
    let line = "apply --plan p.json";
    let refused = site.expect_with(given(Some(saved.home)), line, 1).await;
    site.hosts.insert("m1", keys);
    let ran = site.expect_with(given(Some(refused.home)), line, 0).await;

    assert_has(&refused.stderr, "values differ from the plan");
    assert_has(&ran.log(), "hook 1: ");
    let texts = [saved.stdout, ran.stderr.clone()].into_iter();
    for text in texts.chain(ran.files().into_values()) {
        assert!(!text.contains("t0ken-of-lb"), "{text}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_plan_shows_the_hooks_of_one_manager_before_its_reboot() {
    let mut site = Site::installed(&["m1", "m2", "m3"], &[]).await;
    site.make_leader("m3");
    site.hosts
        .insert("m3", "hooks: {maintenance: {before: [leave]}}");

    let plan = site.expect("roll --dry-run --reboot", 3).await.stdout;

    assert_has(plan.split_once("$ leave").unwrap().1, "reboot the host");
}

#[tokio::test(start_paused = true)]
async fn a_host_with_unfinished_hooks_counts_against_the_limit_until_the_printed_commands_return_it()
 {
    let site = site(&["m1", "w1", "w2"]).await;
    site.on("w1", "touch /tmp/after").await;

    let failed = site
        .expect(
            "roll --yes --only worker --concurrency 1 --sudo -- mkdir /once",
            1,
        )
        .await;
    for line in ["roll --yes --only w2 -- true", "apply --only w2"] {
        let refused = site.expect_refusal(line, "1 host is down (w1)").await;
        assert_has(&refused.stderr, "`com.mirantis.launchpad.pending-hooks`");
        assert_has(&refused.stderr, "`--concurrency`");
    }
    site.expect("roll --dry-run --only w2 --concurrency 2 -- true", 3)
        .await;
    assert_eq!(log(&site, "w2"), "");
    site.on("w1", "rm /tmp/after").await;
    let commands = crate::maintenance::roll::suggested(&failed);
    for line in &commands {
        site.expect(line, 0).await;
    }

    assert_has(&commands[0], "--resume");
    assert_eq!(logs(&site), ["before after", "before after after"]);
}
