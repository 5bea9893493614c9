//! Tests `apply --change-roles`.

use crate::site::{Site, assert_has, settle};
use crate::*;

const APPLY: &str = "apply --change-roles";
const PROMOTE_W1: (&str, &str) = ("w1, role: worker", "w1, role: manager");
const DEMOTE_M1: (&str, &str) = ("m1, role: manager", "m1, role: worker");
const DEMOTE_M3: (&str, &str) = ("m3, role: manager", "m3, role: worker");

async fn assert_managers(site: &Site, names: &str) {
    let list = "docker node ls --format '{{.Hostname}} {{.ManagerStatus}}' | \
                grep -E 'Leader|Reachable' | cut -d' ' -f1 | sort | tr '\\n' ' '";
    let script = format!("test \"$({list})\" = '{names} '");
    site.on(&names[..2], &script).await;
}

#[tokio::test(start_paused = true)]
async fn the_leader_and_a_worker_exchange_roles_and_settings() {
    let mut site = Site::installed(&["m1", "m2", "m3", "w1"], &[]).await;
    site.make_leader("m1");
    site.edits.extend([PROMOTE_W1, DEMOTE_M1]);
    let debug = "mcrConfig: {debug: true}";
    site.hosts.extend([("m1", debug), ("w1", debug)]);

    site.expect_refusal("apply", "`--change-roles`").await;
    site.cluster = "protect: true";
    site.expect_refusal(APPLY, "`spec.cluster.protect` is set")
        .await;
    site.cluster = "";
    let saved = site.expect("plan --change-roles --out p.json", 3).await;
    assert_snapshot!(saved.transcript());
    let given = Given {
        home: Some(saved.home),
        ..Given::default()
    };
    site.expect_with(given, "apply --change-roles --plan p.json", 0)
        .await;

    assert_managers(&site, "m2 m3 w1").await;
    site.on("m1", "! docker ps | grep ucp-controller").await;
    site.on("w1", "test ! -e /run/launchpad/lock").await;
}

#[tokio::test(start_paused = true)]
async fn one_manager_becomes_three_and_one_again() {
    let mut site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    let second = ("w2, role: worker", "w2, role: manager");
    site.edits.extend([PROMOTE_W1, second]);

    site.expect(APPLY, 0).await;
    assert_managers(&site, "m1 w1 w2").await;
    site.edits.clear();
    let ran = site.expect(APPLY, 0).await;

    assert_managers(&site, "m1").await;
    assert_has(&ran.stderr, "managers: 3 → 1");
}

#[tokio::test(start_paused = true)]
async fn a_worker_replaces_a_lost_manager_only_after_its_removal() {
    let mut site = Site::installed(&["m1", "m2", "m3", "w1"], &[]).await;
    site.fleet.power_off(site.id("m2"));
    settle().await;
    site.hosts.remove("m2");

    site.edits = vec![DEMOTE_M3];
    site.expect_refusal(APPLY, "only 1 of 2 managers").await;
    site.edits = vec![PROMOTE_W1];
    site.expect_refusal(APPLY, "only 2 of 4 managers").await;
    site.cluster = "prune: true";
    site.expect(APPLY, 0).await;

    assert_managers(&site, "m1 m3 w1").await;
}

#[tokio::test(start_paused = true)]
async fn a_demotion_keeps_the_majority_of_mke() {
    let mut site = Site::installed(&["m1", "m2", "m3"], &[]).await;
    site.on("m1", "docker node update --availability drain m2")
        .await;
    settle().await;
    site.on("m2", "docker rm -f ucp-controller").await;
    // For a configured manager, the run would wait for MKE before it gets to the demotion.
    site.hosts.remove("m2");
    site.edits.push(DEMOTE_M3);

    site.expect_refusal(APPLY, "MKE is not healthy: m2").await;
}

#[tokio::test(start_paused = true)]
async fn unsafe_changes_are_refused_with_a_way_forward() {
    let mut site = Site::installed(&["m1", "r1", "w1"], &[]).await;

    site.edits = vec![PROMOTE_W1, DEMOTE_M1];
    for line in ["apply", APPLY] {
        let ran = site.expect_refusal(line, "keep `role: manager` for m1");
        let said = ran.await.stderr;
        assert!(!said.contains("leave") && !said.contains("reset"), "{said}");
    }
    site.edits = vec![PROMOTE_W1];
    site.mke = "3.8.12";
    site.expect_refusal(APPLY, "while MKE is upgraded").await;
    site.mke = "3.8.8";
    site.on("m1", "docker node update --availability pause w1")
        .await;
    site.expect_refusal(APPLY, "is not ready and active").await;
    site.edits = vec![("r1, role: msr", "r1, role: manager")];
    site.expect_refusal(APPLY, "has an MSR replica").await;
    site.expect("apply --change-roles --only w1", 2).await;
}
