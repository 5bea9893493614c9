//! Tests that each engine gets its settings and its restart in its own turn.

use std::time::Duration;

use fleet::fault::{Fault, Trigger};

use crate::engine::restarts::history;
use crate::site::{Site, assert_has, settle};

pub(crate) const BAD_BIP: &str = "mcrConfig: {bip: 172.26.0.0/16}";
pub(crate) const RUNS_WITHOUT_BIP: &str = "! grep -s bip /etc/docker/daemon.json && docker version";
const DEBUG: &str = "mcrConfig: {debug: true}";
const HAS_DEBUG: &str = "docker info --format '{{.Debug}}' | grep -x true";

pub(crate) fn write_settings(text: &str) -> String {
    format!("mkdir -p /etc/docker; echo '{text}' >/etc/docker/daemon.json")
}

/// Runs `script` before each call of `program` on `host` whose arguments match `pattern`.
pub(crate) async fn intercept(site: &Site, host: &str, program: &str, pattern: &str, script: &str) {
    let path = format!("/usr/local/bin/{program}");
    let text = format!(
        "#!/bin/sh\ncase \"$*\" in {pattern}) {script} ;; esac\nexec /usr/bin/{program} \"$@\""
    );
    site.on(
        host,
        &format!("cat >{path} <<'END'\n{text}\nEND\nchmod 755 {path}"),
    )
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_setting_that_fails_only_at_the_start_stays_on_no_host() {
    let names = ["m1", "m2", "m3"];
    let mut site = Site::installed(&names, &[]).await;
    site.hosts.extend(names.map(|name| (name, BAD_BIP)));

    let ran = site.expect("apply", 1).await;

    assert_has(&ran.stderr, "failed to allocate gateway");
    for name in names {
        site.on(name, RUNS_WITHOUT_BIP).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_run_and_status_name_a_pending_proxy() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.hosts.extend([
        ("m1", BAD_BIP),
        ("w1", "environment: {FTP_PROXY: 'http://proxy:3128'}"),
    ]);

    let ran = site.expect("apply", 1).await;
    settle().await;
    let status = site.expect("status", 0).await;

    assert_has(
        &ran.stderr,
        "the new proxy or service settings of w1 take effect",
    );
    assert_has(&status.stdout, "has not yet started with the settings");
}

#[tokio::test(start_paused = true)]
async fn an_edit_before_the_turn_is_merged_and_cancels_no_restart() {
    for text in [r#"{"mtu": 1400}"#, r#"{"mtu": 1400, "debug": true}"#] {
        let mut site = Site::installed(&["m1", "w1"], &[]).await;
        site.on(
            "w1",
            &format!("cat >/srv/tool <<'END'\n{}\nEND", write_settings(text)),
        )
        .await;
        site.hosts.insert(
            "w1",
            "mcrConfig: {debug: true}, hooks: {maintenance: {before: [sudo sh /srv/tool]}}",
        );

        site.expect("apply", 0).await;

        site.on("w1", HAS_DEBUG).await;
        site.on("w1", "grep mtu /etc/docker/daemon.json").await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_edit_after_an_interrupted_turn_cancels_no_restart() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.hosts.insert("w1", DEBUG);
    intercept(
        &site,
        "w1",
        "systemctl",
        "restart*",
        "echo the host is shutting down >&2; exit 1",
    )
    .await;
    site.expect("apply", 1).await;
    site.on("w1", "rm /usr/local/bin/systemctl").await;
    site.on("w1", &write_settings(r#"{"debug": true, "mtu": 1400}"#))
        .await;

    site.expect("apply", 0).await;

    site.on("w1", HAS_DEBUG).await;
}

#[tokio::test(start_paused = true)]
async fn a_file_that_is_reverted_during_the_restart_fails_the_run() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.hosts.insert("w1", DEBUG);
    intercept(&site, "w1", "systemctl", "restart*", &write_settings("{}")).await;

    let ran = site.expect("apply", 1).await;

    assert_has(&ran.stderr, "has lost its new settings");
}

#[tokio::test(start_paused = true)]
async fn slow_workers_restart_one_at_a_time() {
    let site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    site.hang_engine("w1").await;
    site.hang_engine("w2").await;

    let ran = site.expect("apply", 0).await;

    assert_has(&ran.stderr, "[engine-down]");
    let last_out = ran.stderr.rfind("going out").unwrap();
    assert!(
        ran.stderr.find("back in").unwrap() < last_out,
        "{}",
        ran.stderr
    );
}

#[tokio::test(start_paused = true)]
async fn an_engine_that_recovers_or_is_starting_is_not_restarted() {
    for (seconds, state) in [(35, "active"), (200, "activating")] {
        let site = Site::installed(&["m1", "w1"], &[]).await;
        let show = format!(r#"/usr/bin/systemctl "$@" | sed s/=active/={state}/; exit"#);
        intercept(&site, "w1", "systemctl", "show*", &show).await;
        let fault = Fault::HangEngine(Some(Duration::from_secs(seconds)));
        site.fleet
            .schedule_fault(site.id("w1"), Trigger::At(site.fleet.elapsed()), fault);

        let ran = site.expect("apply", 0).await;

        assert_has(&ran.stderr, "answers again, so it is not restarted");
        assert_eq!(history(&site, "w1"), [""; 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_network_that_covers_a_host_or_the_client_is_a_warning() {
    let mut site = Site::installed(&["m1"], &["w1"]).await;
    site.hosts
        .extend([("m1", "mcrConfig: {bip: 10.77.1.9/29}"), ("w1", "")]);
    site.on("w1", "echo SSH_CONNECTION=172.18.4.4 >>/etc/environment")
        .await;

    let plan = site.expect("plan", 3).await;

    assert_has(&plan.stderr, "would cover 10.77.1.11, the address of w1");
    assert_has(&plan.stderr, "172.18.0.0/16 would cover 172.18.4.4");
}

#[tokio::test(start_paused = true)]
async fn a_bip_that_moves_to_a_drop_in_is_checked_and_reported_as_pending() {
    let mut site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    site.hosts
        .extend(["w1", "w2"].map(|name| (name, "mcrConfig: {bip: 172.26.0.1/16}")));
    site.expect("apply", 0).await;
    let drop_in = r#"files: [{dst: /etc/systemd/system/docker.service.d/bip.conf, data: "[Service]\nExecStart=\nExecStart=/usr/bin/dockerd -H fd:// --bip 10.77.1.6/29\n"}], hooks: {maintenance: {before: [exit 1]}}"#;
    site.hosts.extend([("w1", drop_in), ("w2", drop_in)]);

    let ran = site.expect("apply", 1).await;

    assert_has(&ran.stderr, "would cover 10.77.1.1, the address of m1");
    assert_has(&ran.stderr, "the new proxy or service settings of w");
}
