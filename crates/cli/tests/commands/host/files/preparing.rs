//! Tests `files` and `afterFiles` hooks that prepare a host.

use super::*;

const BREAK_SOURCES: &str = "cp /etc/apt/sources.list /tmp/good && sed -i 's#//[a-z.]*/#//outside.example.net/#' /etc/apt/sources.list";

#[tokio::test(start_paused = true)]
async fn a_hook_between_files_and_packages_cures_a_source_and_is_no_drift() {
    let mut site = Site::bare(&["m1"], &[]);
    site.on("m1", BREAK_SOURCES).await;
    site.hosts
        .insert("m1", "files: [{dst: /etc/motd, data: a}]");
    site.expect_refusal("apply", "package-refresh").await;
    let keys = "files: [{dst: /opt/fix, data: cp /tmp/good /etc/apt/sources.list}], \
                hooks: {apply: {afterFiles: [sudo sh /opt/fix, echo >>/tmp/runs]}}";
    site.hosts.insert("m1", keys);

    for line in ["apply", "plan", "apply"] {
        site.expect(line, 0).await;
    }

    site.on("m1", "test $(wc -l </tmp/runs) = 2").await;
}

#[tokio::test(start_paused = true)]
async fn no_node_goes_down_unless_the_repeated_probe_passes_on_all_hosts() {
    let mut site = Site::installed(&["m1"], &["w1"]).await;
    let starts = site.fleet.starts()[0].engine;
    site.on("w1", BREAK_SOURCES).await;
    site.hosts.insert("m1", "mcrConfig: {debug: true}");
    site.hosts.insert(
        "w1",
        "files: [{dst: /etc/apt/sources.list.d/a.list, data: '#'}]",
    );

    let planned = site.expect("plan", 3).await;
    let failed = site.expect("apply --allow-unreachable 1", 1).await;

    assert_has(&planned.stdout, "are probed from w1 after the files");
    assert_has(&failed.stderr, "w1: with `files` in place, apt cannot");
    assert_eq!(site.fleet.starts()[0].engine, starts);
}

#[tokio::test(start_paused = true)]
async fn warns_before_any_change() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let keys = "files: [{dst: /opt/a, data: service containerd restart, user: lab, group: absent}, \
                {dst: /etc/containerd/config.toml, data: a}, {dst: /etc/systemd/system/docker.socket.d/a.conf, data: a}], \
                hooks: {apply: {before: [sh /opt/a], afterFiles: [uptime, sh /opt/a]}}";
    site.hosts.insert("m1", keys);

    let ran = site
        .refused("apply --fail-on-warning --skip-check LP-C0084")
        .await;

    for warning in [
        "the plan has 5 warnings",
        "the group `absent` of `/opt/a`",
        "`hooks.apply.before` names `/opt/a`",
        "hook 2 of `hooks.apply.afterFiles` restarts",
        "it changes the settings of containerd",
        "it changes docker.socket",
    ] {
        assert_has(&ran.stderr, warning);
    }
}

#[tokio::test(start_paused = true)]
async fn warns_after_a_restart_that_the_hook_does_not_show() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.on("w1", "echo systemctl restart docker >/opt/a").await;
    site.hosts
        .insert("w1", "hooks: {apply: {afterFiles: [sudo sh /opt/a]}}");

    let ran = site.expect("apply", 0).await;

    assert_has(&ran.stderr, "the engine was restarted or stopped during");
}
