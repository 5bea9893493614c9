//! Tests that the preconditions of a restart hold for every command, and that `status` reports them.

use fleet::scenario::Scenario;
use serde_json::{Value, json};

use crate::recovery::restore::fail_pings;
use crate::site::{Site, assert_has, settle};
use crate::{Given, run_words};

const DEBUG: &str = "mcrConfig: {debug: true}";

fn write_settings(text: &str) -> String {
    format!("mkdir -p /etc/docker; echo '{text}' >/etc/docker/daemon.json")
}

#[tokio::test(start_paused = true)]
async fn no_command_stops_an_engine_that_would_not_return() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.channel = "stable-26.1";
    for (settings, reason) in [
        (
            r#"{"data-root": "/srv/docker"}"#,
            "`data-root` would change",
        ),
        (
            r#"{"userns-remap": "default"}"#,
            "`userns-remap` would change",
        ),
        (r#"{"live-restore": true}"#, "`live-restore`"),
        (r#"{"hosts": ["tcp://127.0.0.1:2375"]}"#, "`hosts`"),
        (r#"{"no-such-key": 1}"#, "`no-such-key`"),
        ("{", "is not a JSON object"),
    ] {
        site.on("m1", &write_settings(settings)).await;
        settle().await;

        for command in ["apply", "roll --yes --reboot", "roll --yes -- true"] {
            site.expect_refusal(command, reason).await;
        }
        assert_has(&site.expect("status", 0).await.stdout, reason);
    }
}

#[tokio::test(start_paused = true)]
async fn a_reboot_is_refused_if_the_command_has_broken_the_settings() {
    let site = Site::bare(&["m1"], &[]);
    let script = write_settings(r#"{"data-root": "/srv/docker"}"#);
    let words = "rehearse --command roll --reboot --sudo -- sh -c".split(' ');
    let words = Vec::from_iter(words.chain([script.as_str()]));

    let ran = run_words(&site.fleet, &site.config(), &words, Given::default()).await;

    let printed = ran.stdout + &ran.stderr;
    assert_has(&printed, "refusing to reboot the host: `data-root`");
    assert_has(&printed, "m1 can no longer restart");
}

#[tokio::test(start_paused = true)]
async fn roll_starts_an_engine_that_is_disabled_at_boot() {
    let site = Site::installed(&["m1"], &[]).await;
    site.on("m1", "systemctl disable docker.socket docker.service")
        .await;

    let status = site.expect("status", 0).await;
    site.expect("roll --yes --reboot", 0).await;

    assert_has(&status.stdout, "does not start at boot");
}

#[tokio::test(start_paused = true)]
async fn only_the_unhealthy_manager_may_stop_if_mke_has_no_margin() {
    let mut site = Site::installed(&["m1", "m2", "m3"], &[]).await;
    fail_pings(&site, "m3", None).await;

    let plan = site.expect("roll --reboot --only m3 --dry-run", 3).await;
    site.hosts.insert("m2", DEBUG);

    assert_has(&plan.stdout, "MKE does not serve on m3");
    site.expect_refusal("apply", "MKE is not healthy: m3").await;
}

#[tokio::test(start_paused = true)]
async fn a_lost_majority_of_mke_does_not_block_its_repair() {
    let mut site = Site::installed(&["m1", "m2", "m3"], &[]).await;
    fail_pings(&site, "m1", None).await;
    fail_pings(&site, "m3", None).await;
    site.hosts.values_mut().for_each(|keys| *keys = DEBUG);

    let plan = site.expect("plan --output json", 3).await;

    let plan: Value = serde_json::from_str(&plan.stdout).unwrap();
    let steps = plan["steps"].as_array().unwrap().iter();
    let restarts = steps.filter(|step| step["effects"] == json!(["stops-engine"]));
    assert_eq!(
        Vec::from_iter(restarts.map(|step| &step["host"])),
        ["m3", "m1", "m2"]
    );
    site.expect_refusal("apply --only m2", "MKE is not healthy")
        .await;
}

#[tokio::test(start_paused = true)]
async fn an_mke_that_serves_on_no_manager_is_not_upgraded() {
    for managers in [&["m1"][..], &["m1", "m2", "m3"]] {
        let mut site = Site::installed(managers, &[]).await;
        for name in managers {
            fail_pings(&site, name, None).await;
        }
        site.mke = "3.8.9";

        site.expect_refusal("apply --no-backup", "back to 3.8.8")
            .await;

        // The restarts come first, and may repair it.
        site.hosts.values_mut().for_each(|keys| *keys = DEBUG);
        site.expect("plan --no-backup", 3).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_hanging_mke_is_upgraded_only_after_its_repair() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.on("m1", "docker pause ucp-controller").await;
    site.mke = "3.8.9";

    site.expect_refusal("apply --no-backup", "back to 3.8.8")
        .await;

    site.hosts.insert("m1", DEBUG);
    site.expect("apply --no-backup", 0).await;
}

#[tokio::test(start_paused = true)]
async fn managers_whose_mke_hangs_are_restarted_once_it_answers() {
    let managers = ["m1", "m2", "m3"];
    let mut site = Site::installed(&managers, &[]).await;
    for name in managers {
        site.on(name, "docker pause ucp-controller").await;
    }
    site.hosts.insert("m1", DEBUG);

    site.expect_refusal("apply", "restart that container").await;

    for name in managers {
        site.on(name, "docker restart ucp-controller").await;
    }
    settle().await;
    site.expect("apply", 0).await;
}

#[tokio::test(start_paused = true)]
async fn managers_that_the_configuration_omits_are_asked_through_a_listed_one() {
    let mut site = Site::installed(&["m1", "m2", "m3"], &[]).await;
    site.hosts = [("m1", "")].into();
    site.expect("roll --yes --reboot", 0).await;
    settle().await;
    assert_has(&site.expect("status", 0).await.stdout, "3 of 3 healthy");

    fail_pings(&site, "m3", None).await;

    assert_has(&site.expect("status", 1).await.stdout, "2 of 3 healthy");
    site.expect_refusal("roll --yes --reboot", "MKE is not healthy: m3")
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_bastion_reboots_while_no_other_step_runs() {
    let mut site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    site.edits.push((
        "address: 10.77.1.12,",
        "address: 10.77.1.12, bastion: {address: 10.77.1.11, user: lab},",
    ));
    // The command of w2 begins before that of w1 ends, and outlasts it.
    let script = "sleep 10; [ $(hostname) = w1 ] || sleep 300";
    let words = "roll --yes --reboot --concurrency 2 --only worker -- sh -c".split(' ');
    let words = Vec::from_iter(words.chain([script]));

    let ran = run_words(&site.fleet, &site.config(), &words, Given::default()).await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_has(&ran.stderr, "other hosts are reached through w1");
    // Without the wait for the command of w2, w1 would have been up for over four minutes.
    site.on("w1", "test $(cut -d. -f1 /proc/uptime) -lt 200")
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_pending_flag_of_the_service_is_named_and_cannot_be_overridden_in_the_file() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let script = "cd /etc/systemd/system; mkdir -p docker.service.d; printf '[Service]\\nExecStart=\\n\
                  ExecStart=/usr/bin/dockerd -H fd:// --data-root /srv/d\\n' >docker.service.d/x.conf";
    site.on("m1", script).await;

    site.expect_refusal("roll --yes --reboot", "`--data-root` in docker.service")
        .await;
    site.hosts
        .insert("m1", "mcrConfig: {data-root: /var/lib/docker}");
    site.expect_refusal("plan", "also passes as a flag").await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_start_does_not_revert_to_a_file_with_another_data_root() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.on("m1", &write_settings(r#"{"data-root": "/srv/docker"}"#))
        .await;
    let events = "events: [{do: break-engine, host: m1}]";
    Scenario::parse(events).unwrap().apply(&site.fleet).unwrap();
    settle().await;
    site.hosts
        .insert("m1", "mcrConfig: {data-root: /var/lib/docker}");

    let ran = site.expect("apply", 1).await;

    assert_has(&ran.stderr, "the engine does not start");
    site.on("m1", "grep /var/lib/docker /etc/docker/daemon.json")
        .await;
}

#[tokio::test(start_paused = true)]
async fn an_edit_that_the_engine_cannot_validate_blocks_only_its_own_host() {
    let mut site = Site::bare(&["m1", "m2", "m3"], &[]);
    (site.channel, site.mke) = ("stable-20.10", "3.6.11");
    site.fleet
        .add_engine_repository(config::REPO_URL, site.channel);
    site.expect("apply", 0).await;
    settle().await;
    let edit = write_settings(r#"{"log-driver": "no-such-driver"}"#);
    for host in ["m2", "m3"] {
        site.on(host, &edit).await;
    }
    settle().await;

    site.expect_refusal("roll --yes --reboot", "cannot validate `log-driver`")
        .await;
    site.expect("roll --yes --reboot --only m1", 0).await;
}
