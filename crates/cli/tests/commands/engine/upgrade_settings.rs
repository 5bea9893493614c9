//! Tests upgrades of the engine together with its settings, its flags and its clients.

use crate::engine::packages::downloads::INSTALL;
use crate::engine::turns::{BAD_BIP, RUNS_WITHOUT_BIP, intercept, write_settings};
use crate::site::{CHANNELS, Site, assert_has, settle};

async fn outdated() -> Site {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.channel = CHANNELS[1];
    site
}

/// Installs a manager with `profile` from the first channel, and configures the second one.
async fn between(
    channels: [&'static str; 2],
    mke: &'static str,
    profile: &str,
    keys: &'static str,
) -> Site {
    let mut site = Site::describe(1, &["m1"], &[])
        .provision(&channels, |_, spec| profile.clone_into(&mut spec.profile));
    site.mke = mke;
    site.channel = channels[0];
    site.hosts.insert("m1", keys);
    site.expect("apply", 0).await;
    settle().await;
    site.channel = channels[1];
    site
}

#[tokio::test(start_paused = true)]
async fn a_failed_upgrade_restores_the_previous_settings() {
    for profile in ["ubuntu-22.04", "rocky-9"] {
        let mut site = between(CHANNELS, "3.8.8", profile, "").await;
        site.hosts.insert("m1", BAD_BIP);

        for _ in 0..2 {
            site.expect("apply", 1).await;
            site.on("m1", RUNS_WITHOUT_BIP).await;
            settle().await;
        }

        site.hosts.insert("m1", "mcrConfig: {bip: 172.26.0.1/16}");
        site.expect("apply", 0).await;
    }
}

#[tokio::test(start_paused = true)]
async fn previous_settings_that_the_new_engine_rejects_are_not_restored() {
    let keys = "mcrConfig: {oom-score-adjust: -500}";
    let mut site = between(
        ["stable-23.0", "stable-25.0"],
        "3.8.8",
        "ubuntu-22.04",
        keys,
    )
    .await;
    site.hosts.insert("m1", "");
    let fail = r#"/usr/bin/apt-get "$@"; systemctl stop docker.socket docker; exit 100"#;
    intercept(&site, "m1", "apt-get", INSTALL, fail).await;

    let ran = site.expect("apply", 1).await;

    assert_has(&ran.stderr, "the installed engine does not accept them");
    site.on("m1", "! grep oom /etc/docker/daemon.json").await;
}

#[tokio::test(start_paused = true)]
async fn one_apply_finishes_a_failed_upgrade() {
    let site = outdated().await;
    let fail = format!(
        r#"{}; /usr/bin/apt-get "$@"; rm /etc/docker/daemon.json; exit 100"#,
        write_settings("{")
    );
    intercept(&site, "w1", "apt-get", INSTALL, &fail).await;
    site.expect("apply", 1).await;
    site.on(
        "w1",
        "rm /usr/local/bin/apt-get; dpkg --audit | grep docker-ee",
    )
    .await;

    site.expect("apply", 0).await;

    site.on("m1", "docker node ls | grep 'w1 .*Ready *Active'")
        .await;
}

#[tokio::test(start_paused = true)]
async fn the_cure_for_old_api_clients_works_in_the_upgrade() {
    let mut site = between(["stable-25.0", "stable-29.2"], "3.9.7", "ubuntu-22.04", "").await;
    for name in ["edge", "ucp-interlock"] {
        let mount = "type=bind,src=/var/run/docker.sock,dst=/s";
        site.on(
            "m1",
            &format!("docker service create --quiet --name {name} --mount {mount} nginx"),
        )
        .await;
    }

    let plan = site.expect("plan", 3).await;
    site.hosts
        .insert("m1", "mcrConfig: {min-api-version: '1.24', debug: true}");
    // The old engine has to start once more, with only the setting that it knows.
    site.on("m1", "systemctl stop docker.socket docker").await;
    let ran = site.expect("apply", 0).await;

    assert_has(&plan.stdout, "Old API clients");
    assert_has(&plan.stderr, "mount its socket: edge [engine-api]");
    assert!(!ran.stderr.contains("API clients"), "{}", ran.stderr);
    site.on("m1", "docker version | grep 'minimum version 1.24'")
        .await;
}

#[tokio::test(start_paused = true)]
async fn removed_options_are_found_in_the_file_and_in_the_unit() {
    let site = between(
        ["stable-20.10", "stable-25.0"],
        "3.7.25",
        "ubuntu-22.04",
        "",
    )
    .await;
    let option = "overlay2.override_kernel_check";
    for (settings, flags, name) in [
        (r#"{"oom-score-adjust": -500}"#, "", "oom-score-adjust"),
        (
            &format!(r#"{{"storage-opts": ["{option}=1"]}}"#),
            "",
            option,
        ),
        ("{}", "-g /var/lib/docker", "--graph"),
        ("{}", &format!("--storage-opt {option}=1"), option),
    ] {
        let script = format!(
            "{}; cd /etc/systemd/system; mkdir -p docker.service.d
            printf '[Service]\\nExecStart=\\nExecStart=/usr/bin/dockerd {flags}\\n' >docker.service.d/a.conf
            systemctl daemon-reload && systemctl restart docker",
            write_settings(settings)
        );
        site.on("m1", &script).await;
        settle().await;

        site.expect_refusal("apply", &format!("has `{name}`")).await;
        site.expect("plan --skip-check engine-options", 3).await;
    }
}

#[tokio::test(start_paused = true)]
async fn settings_that_only_mcr_knows_block_no_upgrade() {
    let mut site = outdated().await;
    site.hosts
        .insert("m1", "mcrConfig: {content-trust: {mode: permissive}}");
    site.on("w1", &write_settings(r#"{"of-the-vendor": 1}"#))
        .await;
    intercept(&site, "w1", "dockerd", "--validate*", "exit 0").await;

    let plan = site.expect("plan", 3).await;

    assert_has(&plan.stderr, "has `of-the-vendor`, which launchpad");
}

#[tokio::test(start_paused = true)]
async fn an_engine_is_current_if_its_channel_offers_nothing_newer() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.channel = "stable-25.0.99";
    site.hosts.insert("m1", "mcrupgradeskip: true");
    let rename = r#"sed s/25.0.99/25.0/ | /usr/bin/curl "$@"; exit"#;
    intercept(&site, "w1", "curl", "-K*", rename).await;

    site.expect("plan", 0).await;
}
