//! Tests storage settings that would make an engine lose access to its data.

use std::time::Duration;

use fleet::{Fleet, HostId};
use insta::assert_snapshot;

use crate::host::windows::mixed;
use crate::{CONFIG, bare, installed, run, sent};

const MANAGER: HostId = HostId(0);
const WORKER: HostId = HostId(1);
const STOP: &str = "systemctl stop docker.socket docker";
const MOVE: &str = "mkdir -p /data /etc/docker && mv /var/lib/docker /data/docker";
const EDIT: &str = r#"echo '{"data-root": "/data/docker"}' >/etc/docker/daemon.json"#;

/// Returns the configuration with extra keys for the worker.
fn worker_with(keys: &str) -> String {
    let worker = "10.77.1.11, user: lab}\n";
    CONFIG.replace(worker, &format!("{worker}    {keys}\n"))
}

async fn on_worker(hosts: &Fleet, commands: &[&str]) {
    for command in commands {
        assert_eq!(hosts.run_script(WORKER, command).await, 0, "{command}");
    }
    tokio::time::sleep(Duration::from_secs(30)).await;
}

async fn assert_applies(hosts: &Fleet, config: &str) {
    let ran = run(hosts, config, "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
}

/// Asserts that `apply` is refused because of `setting`, and returns its stderr.
async fn assert_refused(hosts: &Fleet, config: &str, setting: &str) -> String {
    hosts.forget_counts();
    let ran = run(hosts, config, "apply").await;
    assert_eq!((ran.status, sent(hosts).1), (1, 0), "{}", ran.stderr);
    let message = format!("10.77.1.11: `{setting}` would change");
    assert!(ran.stderr.contains(&message), "{}", ran.stderr);
    ran.stderr
}

/// Asserts that the worker has not rejoined as a new node.
async fn assert_same_node(hosts: &Fleet) {
    let nodes = r#"test "$(docker node ls --filter role=worker --format '{{.Status}}')" = Ready"#;
    assert_eq!(hosts.run_script(MANAGER, nodes).await, 0);
}

#[tokio::test(start_paused = true)]
async fn new_storage_settings_are_refused_on_running_and_stopped_nodes() {
    let hosts = installed().await;
    let snapshotter = "features: {containerd-snapshotter: true}";

    for commands in [&[][..], &[STOP]] {
        on_worker(&hosts, commands).await;
        for (name, setting) in [
            ("data-root", "data-root: /data/docker"),
            ("data-root", "graph: /data/docker"),
            ("userns-remap", "userns-remap: default"),
            ("storage-driver", "storage-driver: vfs"),
            ("features.containerd-snapshotter", snapshotter),
        ] {
            let config = worker_with(&format!("mcrConfig: {{{setting}}}"));
            assert_refused(&hosts, &config, name).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn removed_storage_settings_are_refused() {
    for (name, value) in [("data-root", "/data/docker"), ("storage-driver", "vfs")] {
        let hosts = bare();
        assert_applies(
            &hosts,
            &worker_with(&format!("mcrConfig: {{{name}: {value}}}")),
        )
        .await;

        let said = assert_refused(&hosts, CONFIG, name).await;

        assert!(said.contains(&format!("`{name}: {value}`")), "{said}");
    }
}

#[tokio::test(start_paused = true)]
async fn storage_settings_that_match_the_current_values_are_accepted() {
    let hosts = installed().await;
    let same = "mcrConfig: {data-root: /var/lib/docker/, storage-driver: overlay2}";

    assert_applies(&hosts, &worker_with(same)).await;
    assert_applies(&hosts, CONFIG).await;

    assert_same_node(&hosts).await;
}

#[tokio::test(start_paused = true)]
async fn a_manual_edit_is_refused_only_if_the_engine_would_restart() {
    let hosts = installed().await;
    hosts.add_engine_repository("https://repos.mirantis.com", "stable-25.0");
    on_worker(&hosts, &[EDIT]).await;

    hosts.forget_counts();
    assert_applies(&hosts, CONFIG).await;
    assert_eq!(sent(&hosts), (2, 0));
    for config in [
        worker_with("mcrConfig: {debug: true}"),
        worker_with("environment: {NO_PROXY: example.com}"),
        CONFIG.replace("stable-20.10", "stable-25.0"),
    ] {
        assert_refused(&hosts, &config, "data-root").await;
    }
    on_worker(&hosts, &[STOP]).await;
    assert_refused(&hosts, CONFIG, "data-root").await;
}

#[tokio::test(start_paused = true)]
async fn manually_moved_data_is_accepted() {
    let start = "systemctl start docker";
    for commands in [&[STOP, MOVE, EDIT, start][..], &[STOP, MOVE]] {
        let hosts = installed().await;
        let config = worker_with("mcrConfig: {data-root: /data/docker}");
        let said = assert_refused(&hosts, &config, "data-root").await;
        assert!(said.contains(STOP) && said.contains(start), "{said}");

        on_worker(&hosts, commands).await;
        assert_applies(&hosts, &config).await;

        on_worker(&hosts, &["docker info | grep -q 'Root Dir: /data/docker'"]).await;
        assert_same_node(&hosts).await;
    }
}

#[tokio::test(start_paused = true)]
async fn data_root_set_by_flag_or_symlink_does_not_block_restarts() {
    let flag = "mkdir -p /etc/systemd/system/docker.service.d && \
                printf '[Service]\\nExecStart=\\nExecStart=/usr/bin/dockerd -H fd:// --data-root /data/docker\\n' \
                >/etc/systemd/system/docker.service.d/root.conf && systemctl daemon-reload";
    let link = "ln -s /data/docker /var/lib/docker";
    for commands in [&[flag][..], &[link, EDIT]] {
        let hosts = installed().await;
        on_worker(&hosts, &[STOP, MOVE]).await;
        on_worker(&hosts, commands).await;
        let start = ["systemctl start docker", "rm -f /etc/docker/daemon.json"];
        on_worker(&hosts, &start).await;

        assert_applies(&hosts, &worker_with("mcrConfig: {debug: true}")).await;

        on_worker(&hosts, &[]).await;
        assert_same_node(&hosts).await;
    }
}

#[tokio::test(start_paused = true)]
async fn following_the_devicemapper_hint_allows_the_upgrade() {
    let hosts = bare();
    hosts.add_engine_repository("https://repos.mirantis.com", "stable-25.0");
    let old = worker_with("mcrConfig: {storage-driver: devicemapper}");
    assert_applies(&hosts, &old).await;
    let upgrade = old.replace("stable-20.10", "stable-25.0");
    let refused = run(&hosts, &upgrade, "apply").await;
    assert_snapshot!(refused.transcript());

    let edit = r#"echo '{"storage-driver": "overlay2"}' >/etc/docker/daemon.json"#;
    on_worker(&hosts, &[edit, "systemctl restart docker"]).await;
    assert_applies(&hosts, &upgrade.replace("devicemapper", "overlay2")).await;

    assert_same_node(&hosts).await;
}

#[tokio::test(start_paused = true)]
async fn a_new_data_root_is_refused_on_windows() {
    let hosts = mixed("windows-2022");
    let with = |keys: &str| {
        let config = worker_with(keys).replace("stable-20.10", "stable-25.0");
        config.replace("--force-minimums", "--calico-vxlan=true")
    };
    assert_applies(&hosts, &with("")).await;

    let moved = with(r"mcrConfig: {data-root: 'C:\data'}");
    assert_refused(&hosts, &moved, "data-root").await;
    assert_applies(
        &hosts,
        &with(r"mcrConfig: {data-root: 'c:\programdata\Docker'}"),
    )
    .await;
}
