//! Tests `files` that change the service of the engine.

use super::*;
use crate::site::settle;

const DROP_IN: &str = "/etc/systemd/system/docker.service.d/a.conf";
const FILES: &str = "files: [{dst: /etc/systemd/system/docker.service.d/a.conf, src: a}]";

fn with_flags(flags: &str) -> String {
    format!("[Service]\nExecStart=\nExecStart=/usr/bin/dockerd {flags}\n")
}

async fn write_by_hand(site: &Site, host: &str, text: &str) {
    let script = format!("mkdir -p $(dirname {DROP_IN}) && printf %s '{text}' >{DROP_IN}");
    site.on(host, &script).await;
}

#[tokio::test(start_paused = true)]
async fn harmful_drop_ins_are_refused_by_name() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.hosts.insert("m1", FILES);

    for (flags, reason) in [
        ("--data-root /big", "`data-root` would change"),
        ("--bogus", "passes `--bogus`"),
        ("--mtu", "passes `--mtu`"),
    ] {
        let given = with_local(&[("a", with_flags(flags).as_bytes())]);
        let ran = site.expect_with(given, "apply", 1).await;

        assert_eq!(sent(&site.fleet).1, 0);
        assert_has(&ran.stderr, &format!("after writing {DROP_IN}"));
        assert_has(&ran.stderr, reason);
    }
}

#[tokio::test(start_paused = true)]
async fn an_environment_file_of_a_drop_in_that_is_not_loaded_counts() {
    let mut site = Site::installed(&["m1"], &[]).await;
    write_by_hand(&site, "m1", &with_flags("$A\nEnvironmentFile=-/srv/a")).await;
    site.hosts
        .insert("m1", "files: [{dst: /srv/a, data: A=--data-root /big}]");

    site.expect_refusal("apply", "after writing /srv/a, `data-root`")
        .await;
    site.on("m1", "echo A=--data-root /big >/srv/a").await;
    site.expect_refusal("roll --reboot --dry-run", DROP_IN)
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_manager_that_runs_without_its_data_returns_to_its_swarm() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    let node = "docker info --format '{{.Swarm.NodeID}} {{.DockerRootDir}}'";
    site.on("m1", &format!("{node} >/tmp/node")).await;
    write_by_hand(&site, "m1", &with_flags("--data-root /big")).await;
    site.on("m1", "systemctl daemon-reload && systemctl restart docker")
        .await;
    settle().await;
    site.hosts.insert("m1", FILES);

    // A simulated engine does not find its containers again, so only the lab tests the second plan.
    let given = with_local(&[("a", with_flags("-H fd://").as_bytes())]);
    let ran = run_words(&site.fleet, &site.config(), &["apply"], given).await;

    assert_has(&ran.stderr, "it runs without its data in /var/lib/docker");
    site.on("m1", &format!("test \"$({node})\" = \"$(cat /tmp/node)\""))
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_flag_moves_from_a_drop_in_to_the_settings_in_one_run() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.hosts.insert("m1", FILES);
    let given = with_local(&[("a", with_flags("-H fd:// --debug").as_bytes())]);
    site.expect_with(given, "apply", 0).await;

    site.hosts.insert("m1", "mcrConfig: {debug: true}");
    site.expect("apply", 0).await;

    site.on("m1", "docker info --format '{{.Debug}}' | grep -x true")
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_drop_in_that_cannot_be_evaluated_is_a_warning_only_if_it_changes() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let (text, strict) = (
        with_flags("--label host=%H"),
        "plan --fail-on-warning --skip-check LP-C0084",
    );
    site.hosts.insert("m1", FILES);

    let changed = site
        .expect_with(with_local(&[("a", text.as_bytes())]), strict, 1)
        .await;
    write_by_hand(&site, "m1", &text).await;
    site.hosts.insert("m1", "mcrConfig: {debug: true}");
    let unchanged = site.expect(strict, 3).await;

    assert_has(&changed.stderr, "[engine-service]");
    assert_has(&unchanged.stdout, "Not checked: the flags of the engine");
}

#[tokio::test(start_paused = true)]
async fn a_failed_start_names_the_drop_in() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    site.on("w1", "systemctl stop docker.socket docker").await;
    write_by_hand(&site, "w1", "[Service]\nExecStart=/usr/bin/dockerd\n").await;

    let ran = site.expect("apply", 1).await;

    assert_has(&ran.stderr, &format!("Also check {DROP_IN}"));
}

#[tokio::test(start_paused = true)]
async fn a_pipeline_accepts_files_that_depend_on_the_host_and_on_a_hook() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.on("m1", "touch /etc/host.env").await;
    let keys = r#"hooks: {apply: {before: [sudo groupadd -f site]}}, files: [{group: site,
        dst: /etc/systemd/system/docker.service.d/a.conf, data: "[Service]\nEnvironmentFile=/etc/host.env"}]"#;
    site.hosts.insert("m1", keys);

    let plan = site
        .expect(
            "plan --fail-on-warning --skip-check LP-C0084 --facts facts.json",
            3,
        )
        .await;

    site.expect_after(plan, "rehearse --from facts.json", 0)
        .await;
}

#[tokio::test(start_paused = true)]
async fn typos_and_a_lost_socket_are_refused_with_their_line() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.hosts.insert("m1", FILES);
    let line = format!("line 3 of {DROP_IN}");

    for (flags, status, words) in [
        ("-H tcp://127.0.0.1:2375", 1, line.as_str()),
        ("-H fd:// \\ \n --debug", 1, &line),
        ("-H fd://\u{a0}", 1, &line),
        ("-H fd:// -H tcp://127.0.0.1:2375", 3, "on one host first"),
    ] {
        let given = with_local(&[("a", with_flags(flags).as_bytes())]);

        let plan = site.expect_with(given, "plan", status).await;

        assert_has(&plan.stderr, words);
    }
}

#[tokio::test(start_paused = true)]
async fn lines_that_systemd_would_ignore_get_a_warning() {
    const PATH: &str = "/etc/systemd/system/docker.service.d/site.conf";
    let mut site = crate::site::Site::installed(&["m1", "w1"], &[]).await;
    for (text, line) in [
        ("[Service]\nEnvironment=TZ=UTC\n  --mtu 1400", Some(3)),
        ("[Service]\nEnvironment=TZ=UTC\n  NO_PROXY=a", Some(3)),
        ("# Note\nEnvironment=TZ=UTC", Some(2)),
        ("[service]\nEnvironment=TZ=UTC", Some(2)),
        ("[Unit]\nEnvironment=TZ=UTC", Some(2)),
        (
            "[Service]\nEnvironment=TZ=UTC \\\n# Note\n NO_PROXY=a",
            None,
        ),
        ("[Service]\n\nX-Team=a\n[X-Site]\nrack=7", None),
    ] {
        let files = format!("files: [{{dst: {PATH}, data: {text:?}}}]");
        site.hosts.insert("w1", files.leak());

        let plan = site.expect("plan", 3).await.stderr;

        let warning = plan.split_once("systemd would ignore line ");
        let found = warning.and_then(|(_, rest)| rest.split(' ').next()?.parse::<usize>().ok());
        assert_eq!(found, line, "{text}: {plan}");
    }
}
