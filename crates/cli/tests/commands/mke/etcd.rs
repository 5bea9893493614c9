//! Tests that runs read etcd before they take down a manager. The decisions are tested on facts, in `product`.

#[cfg(target_os = "linux")]
mod real;

use crate::safety::failed_queries::fail_program;
use crate::site::{Site, assert_has};

pub(crate) const FILL: &str = "touch /var/lib/docker/volumes/ucp-kv/_data/NOSPACE";

const MANAGERS: [&str; 3] = ["m1", "m2", "m3"];

#[tokio::test(start_paused = true)]
async fn an_alarm_stops_an_upgrade_and_a_restart_unless_it_is_skipped() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.on("m1", FILL).await;

    site.expect_refusal("roll --reboot --yes", "--skip-check etcd")
        .await;
    site.expect("roll --reboot --yes --skip-check etcd", 0)
        .await;
    site.expect("backup", 0).await;
    site.mke = "3.8.12";
    site.expect_refusal(
        "apply",
        "not safe to upgrade MKE: etcd has the alarm NOSPACE",
    )
    .await;
}

#[tokio::test(start_paused = true)]
async fn only_the_manager_whose_member_is_down_may_be_taken_down() {
    let site = Site::installed(&MANAGERS, &[]).await;
    site.on("m2", "docker pause ucp-kv").await;
    let (mut pruned, mut demoted) = (site.clone(), site.clone());
    pruned.hosts.remove("m3");
    pruned.cluster = "prune: true";
    demoted
        .edits
        .push(("m3, role: manager", "m3, role: worker"));

    site.expect_refusal("roll --reboot --only m1 --yes", "--only m2")
        .await;
    pruned.expect_refusal("apply", "(down: m2)").await;
    demoted
        .expect_refusal("apply --change-roles", "(down: m2)")
        .await;
    site.expect("roll --reboot --only m2 --yes", 0).await;

    assert_has(&site.expect("status", 0).await.stdout, "3 of 3 up");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn etcd_is_read_again_around_each_manager() {
    for (command, reason) in [
        (FILL, "has the alarm"),
        ("docker pause ucp-kv", "has not rejoined"),
    ] {
        let site = Site::installed(&MANAGERS, &[]).await;

        let ran = site
            .expect(&format!("roll --sudo --yes -- {command}"), 1)
            .await;

        assert_has(&ran.stderr, reason);
        let mut harmed = 0;
        for name in MANAGERS {
            let script =
                "! docker unpause ucp-kv && ! rm /var/lib/docker/volumes/ucp-kv/_data/NOSPACE";
            harmed += site.fleet.run_script(site.id(name), script).await;
        }
        assert_eq!(harmed, 1, "{command}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_answer_that_is_not_understood_blocks_nothing() {
    let site = Site::installed(&["m1"], &[]).await;
    let wrapper = r#"printf '%s\n' '#!/bin/sh' '[ "$1" != exec ] || exec echo "[{}]"' 'exec /usr/bin/docker "$@"' \
        >/usr/local/bin/docker && chmod +x /usr/local/bin/docker"#;
    site.on("m1", &format!("{FILL} && {wrapper}")).await;

    let status = site.expect("status --verbose", 0).await;
    site.expect("check cluster", 0).await;
    let roll = site.expect("roll --reboot --yes", 0).await;

    assert_has(&status.stdout, "etcd          unknown");
    for text in [status.stdout, roll.log()] {
        assert_has(&text, "the answer is not understood: own [{}]");
    }
}

#[tokio::test(start_paused = true)]
async fn a_stopped_container_is_an_error_even_if_no_peer_reports_it() {
    let site = Site::installed(&["m1"], &[]).await;
    site.on("m1", "docker pause ucp-kv").await;

    let ran = site.expect("status", 1).await;

    assert_has(&ran.stdout, "m1: the container of etcd does not run");
    assert_has(&ran.stdout, "0 of 1 healthy; no quorum");
}

#[tokio::test(start_paused = true)]
async fn no_manager_may_fail_if_etcd_has_a_member_too_many_or_too_few() {
    for (edit, status, members) in [
        (r#"s/"members":./&{"ID":4,"peerURLs":[]},/"#, 1, "3 of 4 up"),
        (r#"s/"ID":/"isLearner":true,&/"#, 0, "2 of 2 up"),
    ] {
        let site = Site::installed(&MANAGERS, &[]).await;
        let wrapper = format!(
            r#"cat >/usr/local/bin/docker <<'END'
#!/bin/sh
case "$*" in *'member list'*) /usr/bin/docker "$@" | sed '{edit}'; exit ;; esac
exec /usr/bin/docker "$@"
END
chmod +x /usr/local/bin/docker"#
        );
        for name in MANAGERS {
            site.on(name, &wrapper).await;
        }

        let ran = site.expect("status", status).await;

        assert_has(&ran.stdout, members);
        assert_has(&ran.stdout, "3 of 3 healthy; none may fail");
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn hooks_stay_pending_until_the_member_has_rejoined() {
    let mut site = Site::installed(&MANAGERS, &[]).await;
    site.hosts
        .insert("m2", "hooks: {maintenance: {after: [touch /tmp/back]}}");
    let roll = "roll --sudo --yes --only m2 --";

    for line in [
        &format!("{roll} docker pause ucp-kv"),
        &format!("{roll} true"),
        "apply",
    ] {
        assert_has(&site.expect(line, 1).await.stderr, "m2 has not rejoined");
    }
    site.on("m2", "test ! -e /tmp/back").await;

    site.expect(&format!("{roll} docker unpause ucp-kv"), 0)
        .await;
    site.on("m2", "test -e /tmp/back").await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_plan_refuses_a_demotion_that_only_etcd_cannot_afford() {
    let mut site = Site::installed(&["m1", "m2", "m3", "m4"], &[]).await;
    site.fleet.power_off(site.id("m4"));
    crate::site::settle().await;
    site.hosts.remove("m4");
    site.edits.push(("m3, role: manager", "m3, role: worker"));

    site.expect_refusal("plan --change-roles", "only 2 of 4 members of etcd")
        .await;
}

#[tokio::test(start_paused = true)]
async fn the_silent_member_of_a_single_manager_has_not_rejoined() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.hosts
        .insert("m1", "hooks: {maintenance: {after: [touch /tmp/back]}}");

    for line in ["roll --sudo --yes -- docker pause ucp-kv", "apply"] {
        let ran = site.expect(line, 1).await;

        assert_has(&ran.stderr, "etcd does not answer: etcdctl endpoint status");
        assert_has(&ran.stderr, "--skip-check etcd");
    }
    site.on("m1", "test ! -e /tmp/back").await;

    site.expect("apply --skip-check etcd", 0).await;
    site.on("m1", "test -e /tmp/back").await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_silent_member_has_not_rejoined_if_its_peers_cannot_be_asked() {
    let site = Site::installed(&MANAGERS, &[]).await;
    for name in MANAGERS {
        fail_program(&site.fleet, site.id(name), "docker", "*--cluster*").await;
    }

    let ran = site
        .expect("roll --sudo --yes -- docker pause ucp-kv", 1)
        .await;

    assert_has(&ran.stderr, "the restarted etcd member does not answer");
}

#[tokio::test(start_paused = true)]
async fn a_release_on_which_the_query_fails_only_warns_after_the_upgrade() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let wrapper = r#"cat >/usr/local/bin/docker <<'END'
#!/bin/sh
case "$*" in *etcdctl*) /usr/bin/docker ps | grep ucp-proxy | grep -q 3.8.12 && exit 126 ;; esac
exec /usr/bin/docker "$@"
END
chmod +x /usr/local/bin/docker"#;
    site.on("m1", wrapper).await;
    site.mke = "3.8.12";

    let ran = site.expect("apply --no-backup", 0).await;

    assert_has(
        &ran.stderr,
        "the state of etcd is unknown since the upgrade",
    );
}
