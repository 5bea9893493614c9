//! Tests hosts on which sudo asks for a password.

use crate::site::{Site, assert_has};
use crate::*;

/// Counts the calls of sudo that `pam_faillock` may count as failures, and passes them on.
const COUNTING_SUDO: &str = r#"printf '%s\n' '#!/bin/sh' 'echo "$1" >>/tmp/calls' 'exec /usr/bin/sudo "$@"' >/usr/local/bin/sudo
chmod 755 /usr/local/bin/sudo; : >/tmp/calls; chmod 666 /tmp/calls"#;

/// Returns a cluster whose login user has these passwords, and is configured with `s3cret`.
async fn with_passwords(manager: &str, worker: &str) -> Site {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    for (name, password) in [("m1", manager), ("w1", worker)] {
        site.on(name, "echo 'lab ALL=(ALL) ALL' >/etc/sudoers.d/lab")
            .await;
        site.fleet.set_password(site.id(name), password).unwrap();
        site.hosts.insert(name, "sudoPassword: s3cret");
    }
    site
}

#[tokio::test(start_paused = true)]
async fn only_a_hook_that_begins_with_sudo_gets_the_password() {
    let mut site = with_passwords("s3cret", "s3cret").await;
    let hooks = "sudoPassword: s3cret, files: [{dst: /etc/a, data: a}], hooks: {apply: {after: \
                 [sudo touch /root/a, sudo -u lab touch /tmp/b, touch /tmp/c, cd / && sudo id]}}";
    site.hosts.insert("w1", hooks);

    let ran = site.expect("apply", 1).await;

    let owners = "stat -c %U /etc/a /root/a /tmp/b /tmp/c | tr '\\n' ' '";
    site.on(
        "w1",
        &format!("test \"$({owners})\" = 'root root lab lab '"),
    )
    .await;
    assert_has(&ran.stderr, "hook 4 failed");
    assert_has(
        &ran.stderr,
        "only a hook that begins with `sudo` gets the sudo password",
    );
}

#[tokio::test(start_paused = true)]
async fn a_wrong_password_starts_sudo_once_in_the_whole_cluster() {
    for line in [
        "apply",
        "status",
        "backup",
        "check ssh",
        "exec --all --sudo id",
    ] {
        let site = with_passwords("other", "other").await;
        for name in ["m1", "w1"] {
            site.on(name, COUNTING_SUDO).await;
        }

        let words = Vec::from_iter(line.split(' '));
        let ran = run_words(&site.fleet, &site.config(), &words, Given::default()).await;

        let calls = |name| {
            site.fleet
                .host(site.id(name), |host| host.files.text("/tmp/calls"))
        };
        let calls = calls("m1").unwrap() + &calls("w1").unwrap();
        assert_eq!(calls, "-k\n", "{line}");
        assert_has(&(ran.stdout + &ran.stderr), "sudo rejects the password");
    }
}

#[tokio::test(start_paused = true)]
async fn a_worker_with_another_password_does_not_hide_a_slower_manager() {
    let site = with_passwords("s3cret", "other").await;
    let latency = Duration::from_millis(100);
    site.fleet
        .host(site.id("m1"), |host| host.link.latency = latency);

    let ran = run(&site.fleet, &site.config(), "status").await;

    let printed = ran.stdout + &ran.stderr;
    assert_has(&printed, "sudo rejects the password");
    assert!(!printed.contains("was not tried"), "{printed}");
}

#[tokio::test(start_paused = true)]
async fn a_host_that_needs_no_password_never_gets_it() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.hosts.insert("m1", "sudoPassword: unused");

    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_rehearsal_gives_hosts_the_configured_password_unless_the_scenario_has_one() {
    let config = CONFIG.replace("user: lab}", "user: lab}\n    sudoPassword: s3cret");
    let hosts = "hosts: [{host: m1, sudo: password}, {host: w1, sudo: password, os: ubuntu-26.04}]";
    let config = config.replace("stable-20.10", "stable-29.8.0");
    for (scenario, status) in [("", 0), ("ssh: {password: other}", 1)] {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("launchpad.yaml"), &config).unwrap();
        std::fs::write(
            directory.path().join("s.yaml"),
            format!("{hosts}\n{scenario}"),
        )
        .unwrap();

        let mut command = crate::harness::binary::launchpad(directory.path());
        let words = ["rehearse", "--scenario", "s.yaml"];
        let ran = command
            .args(words)
            .env("PASSWORD", PASSWORD)
            .output()
            .unwrap();

        assert_eq!(ran.status.code(), Some(status), "{ran:?}");
    }
}
