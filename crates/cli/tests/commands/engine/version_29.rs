//! Tests what differs with engine 29: installers that read their input, and the wording of errors.

use std::time::Duration;

use tokio::sync::mpsc::unbounded_channel;

use crate::recovery::restore::Backup;
use crate::site::{Site, assert_has, settle};
use crate::{Given, run_words};

async fn installed() -> Site {
    let mut site = Site::describe(1, &["m1"], &[]).provision(&["stable-29.2"], |_, _| ());
    (site.mke, site.channel) = ("3.9.7", "stable-29.2");
    site.expect("apply", 0).await;
    site
}

async fn backed_up() -> (Site, Backup) {
    let site = installed().await;
    let backup = Backup::of(&site, "backup").await;
    (site, backup)
}

/// Runs `script` before each call of `program`.
async fn wrap(site: &Site, program: &str, script: &str) {
    let path = format!("/usr/local/bin/{program}");
    let lines = format!(r#"'#!/bin/sh' '{script}' 'exec /usr/bin/{program} "$@"'"#);
    site.on(
        "m1",
        &format!("printf '%s\\n' {lines} >{path}; chmod +x {path}"),
    )
    .await;
}

async fn inject(site: &Site, flags: &str) {
    let script =
        format!(r#"case "$*" in *--help*) ;; *":3.9.7 restore"*) set -- "$@" {flags} ;; esac"#);
    wrap(site, "docker", &script).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_failed_restore_shows_its_log() {
    let (site, backup) = backed_up().await;
    for point in ["started", "stored"] {
        inject(&site, &format!("--sim-fail=no-etcd --sim-at={point}")).await;

        let ran = site.expect(&backup.restore("--yes"), 1).await;

        assert_has(&ran.stderr, "the MKE installer failed: restore");
        assert_has(&ran.stderr, "no-etcd");
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_restore_outlives_ctrl_c_and_the_time_limit() {
    let (site, backup) = backed_up().await;
    inject(&site, "--sim-slow=1000").await;
    let (restore, config) = (backup.restore("--yes"), site.config());
    let words = Vec::from_iter(restore.split(' '));
    let (send, signals) = unbounded_channel();
    let given = Given {
        signals: Some(signals),
        ..Given::default()
    };
    let press = async {
        tokio::time::sleep(Duration::from_secs(900)).await;
        send.send(2).unwrap();
    };

    let (interrupted, ()) = tokio::join!(run_words(&site.fleet, &config, &words, given), press);
    let late = site.expect(&restore, 1).await;
    site.expect(&restore, 0).await;

    assert_has(&interrupted.stderr, "the MKE installer is still running");
    assert_has(&late.stderr, "the end of `restore`");
}

#[tokio::test(start_paused = true)]
async fn an_installer_is_killed_if_its_input_is_cut_off() {
    let (site, backup) = backed_up().await;
    // The archive is usable: only the line that completes it is lost.
    let cut = r#"case "$*" in *fullblock*) /usr/bin/dd "$@"; cat >/dev/null; exit ;; esac"#;
    wrap(&site, "dd", cut).await;

    let ran = site.expect(&backup.restore("--yes"), 1).await;

    assert_has(&ran.stderr, "exit status 137");
    site.on("m1", "rm /usr/local/bin/dd").await;
    site.expect(&backup.restore("--yes"), 0).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn an_installer_is_killed_if_its_input_stalls() {
    let (site, backup) = backed_up().await;
    wrap(
        &site,
        "dd",
        r#"case "$*" in *fullblock*) sleep 99999 ;; esac"#,
    )
    .await;

    let ran = site.expect(&backup.restore("--yes"), 1).await;

    assert_has(&ran.stderr, "has read nothing for 60 minutes");
    settle().await;
    site.on("m1", "! docker container inspect ucp").await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_missing_socket_is_temporary() {
    let (site, backup) = backed_up().await;
    let once = r#"if [ "$*" = "rm --force ucp" ] && mkdir /root/failed 2>/dev/null; then
        echo "failed to connect to the docker API at unix:///var/run/docker.sock" >&2; exit 1; fi"#;
    wrap(
        &site,
        "docker",
        &format!(r#"case "$1" in attach) rmdir /root/failed ;; esac; {once}"#),
    )
    .await;
    site.on("m1", "mkdir /root/failed").await;

    site.expect(&backup.restore("--yes"), 0).await;

    site.on("m1", "test -d /root/failed").await;
}

#[tokio::test(start_paused = true)]
async fn a_pull_with_a_wrong_login_is_not_repeated() {
    let site = installed().await;
    site.fleet.add_private_registry("private.lab", "a", "other");
    wrap(&site, "docker", r#"echo "$1" >>/root/calls"#).await;
    let pull = include_str!("../../../../configurer/src/scripts/pull_images.sh");
    let script = format!(
        r#"echo '{{"auths": {{"private.lab": {{"auth": "YTpi"}}}}}}' >/root/config.json
        (set -- /root private.lab/mirantis/ucp:3.9.7; {pull}) 2>&1 | grep '401 Unauthorized'"#
    );

    site.on("m1", &script).await;

    site.on("m1", "test $(grep -c pull /root/calls) = 1").await;
}
