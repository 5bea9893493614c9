//! Tests invalid engine settings: how far they are rolled out, and how the cluster recovers.

use fleet::build::HostSpec;
use fleet::{Fleet, HostId};

use crate::{CONFIG, bare, bare_of, installed, run};

const MANAGER: HostId = HostId(0);
const WORKER: HostId = HostId(1);

/// A label in a reserved namespace. Only the engine itself detects this error.
const REFUSED: &str = "labels: [com.docker.shelf=3]";

/// Returns the configuration with the given `mcrConfig` on each host.
fn with(settings: &str) -> String {
    let host = format!("user: lab}}\n    mcrConfig: {{{settings}}}\n");
    CONFIG.replace("user: lab}\n", &host)
}

/// Returns a cluster whose engines were installed from `channel`.
async fn installed_from(channel: &str) -> Fleet {
    let hosts = bare();
    hosts.add_engine_repository("https://repos.mirantis.com", channel);
    let ran = run(&hosts, &CONFIG.replace("stable-20.10", channel), "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    hosts
}

async fn succeeds(hosts: &Fleet, host: HostId, script: &str) -> bool {
    hosts.run_script(host, script).await == 0
}

#[tokio::test(start_paused = true)]
async fn new_settings_are_validated_before_they_are_written() {
    let hosts = installed_from("stable-25.0").await;
    let rejected = [
        "label com.docker.shelf=3 is not allowed",
        "change `labels` in `mcrConfig` of this host",
        "the old ones remain in effect",
    ];
    let refused = [
        "has `hosts`, which the engine's service also passes as a flag",
        "or `mcrConfig` if it has the setting",
        "nothing was changed",
    ];
    for (settings, parts, key) in [
        (REFUSED, rejected, "labels"),
        ("hosts: [\"tcp://127.0.0.1:2375\"]", refused, "hosts"),
    ] {
        let config = with(settings).replace("stable-20.10", "stable-25.0");

        let ran = run(&hosts, &config, "apply").await;

        assert_eq!(ran.status, 1, "{}", ran.stderr);
        for part in parts {
            assert!(ran.stderr.contains(part), "{part}: {}", ran.stderr);
        }
        for host in [MANAGER, WORKER] {
            let is_untouched = format!("! grep -q {key} /etc/docker/daemon.json && docker version");
            assert!(succeeds(&hosts, host, &is_untouched).await, "{host:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn new_settings_are_tested_on_one_host_first_if_engines_are_old() {
    let hosts = installed().await;
    let started = "systemctl show -p ExecMainStartTimestampMonotonic docker > /tmp/started";
    assert!(succeeds(&hosts, MANAGER, started).await);

    let ran = run(&hosts, &with(REFUSED), "apply").await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    for part in [
        "label com.docker.shelf=3 is not allowed",
        "it is running with the previous ones again",
        "change `labels` in `mcrConfig` of this host",
    ] {
        assert!(ran.stderr.contains(part), "{part}: {}", ran.stderr);
    }
    for host in [MANAGER, WORKER] {
        let is_healthy = "! grep -q shelf /etc/docker/daemon.json && docker version";
        assert!(succeeds(&hosts, host, is_healthy).await, "{host:?}");
    }
    let is_same = "systemctl show -p ExecMainStartTimestampMonotonic docker | cmp - /tmp/started";
    assert!(succeeds(&hosts, MANAGER, is_same).await);

    let good = with("labels: [shelf=3]");
    let ran = run(&hosts, &good, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    for host in [MANAGER, WORKER] {
        let has_it = "docker info --format '{{.Labels}}' | grep -q shelf=3";
        assert!(succeeds(&hosts, host, has_it).await, "{host:?}");
    }
    assert_eq!(run(&hosts, &good, "plan").await.status, 0);
}

#[tokio::test(start_paused = true)]
async fn unknown_settings_are_tested_on_one_new_host_first() {
    let hosts = bare();
    hosts.add_engine_repository("https://repos.mirantis.com", "stable-29.2");
    let config = with("brand-new: 1").replace("stable-20.10", "stable-29.2");

    let ran = run(&hosts, &config, "apply").await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    let has_it = "grep -q brand-new /etc/docker/daemon.json";
    assert!(!succeeds(&hosts, MANAGER, has_it).await, "{}", ran.stderr);
    assert!(succeeds(&hosts, WORKER, has_it).await, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn rejected_settings_reach_only_one_new_host() {
    for (profile, settings, said, key) in [
        ("ubuntu-22.04", REFUSED, "is not allowed", "labels"),
        ("rocky-9", REFUSED, "is not allowed", "labels"),
        ("sles-15.5", REFUSED, "is not allowed", "labels"),
        (
            "ubuntu-22.04",
            "registry-mirrors: [mirror.lab]",
            "invalid mirror",
            "registry-mirrors",
        ),
    ] {
        let hosts = bare_of(profile);
        // Engines validate the URL scheme of mirrors since version 28.
        hosts.add_engine_repository("https://repos.mirantis.com", "stable-29.2");
        let config = with(settings).replace("stable-20.10", "stable-29.2");

        let ran = run(&hosts, &config, "apply").await;

        assert_eq!(ran.status, 1, "{profile}: {}", ran.stderr);
        let hint = format!("change `{key}` in `mcrConfig` of this host");
        for part in [said, &hint] {
            assert!(
                ran.stderr.contains(part),
                "{profile}: {part}: {}",
                ran.stderr
            );
        }
        let has_it = format!("grep -q {key} /etc/docker/daemon.json");
        assert!(!succeeds(&hosts, MANAGER, &has_it).await, "{}", ran.stderr);
        assert!(succeeds(&hosts, WORKER, &has_it).await, "{}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn known_safe_settings_need_no_canary_host() {
    let settings = "log-opts: {max-size: 10m}, debug: true, labels: [shelf=3]";

    let plan = run(&bare(), &with(settings), "plan").await;

    assert_eq!(plan.status, 3, "{}", plan.stderr);
    assert!(
        !plan.stdout.contains("only if this engine"),
        "{}",
        plan.stdout
    );
}

#[tokio::test(start_paused = true)]
async fn settings_that_conflict_with_service_flags_stop_the_run_before_any_change() {
    let hosts = bare();
    let config = with("hosts: [\"tcp://127.0.0.1:2375\"]");

    let ran = run(&hosts, &config, "apply").await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    assert!(
        ran.stderr.contains("as a flag in docker.service"),
        "{}",
        ran.stderr
    );
    assert!(succeeds(&hosts, MANAGER, "[ ! -e /var/lib/launchpad ]").await);
}

/// A manual edit of `daemon.json` that prevents the engine from starting.
const BREAK: &str = "echo '{\"log-opts\": {\"max-file\": 3}}' >/etc/docker/daemon.json
systemctl restart docker
! docker version";

#[tokio::test(start_paused = true)]
async fn valid_settings_repair_the_only_manager() {
    let hosts = installed().await;
    assert!(succeeds(&hosts, MANAGER, BREAK).await);
    let config = with("log-opts: {max-file: 3}");

    let plan = run(&hosts, &config, "plan").await;
    let ran = run(&hosts, &config, "apply").await;

    assert_eq!(plan.status, 3, "{}", plan.stderr);
    for wrong in ["make a swarm", "join the swarm", "install MKE"] {
        assert!(!plan.stdout.contains(wrong), "{}", plan.stdout);
    }
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(run(&hosts, &config, "plan").await.status, 0);
}

#[tokio::test(start_paused = true)]
async fn valid_settings_repair_a_cluster_with_all_managers_down() {
    let hosts = bare();
    let spec = HostSpec::new("m2", [10, 77, 1, 2].into());
    let second = hosts.add_host(&spec).unwrap();
    let more = "  - role: manager\n    ssh: {address: 10.77.1.2, user: ubuntu}\n    mcrConfig: \
                {log-opts: {max-file: 3}}\n  mcr:";
    let three = |config: &str| config.replace("  mcr:", more);
    let ran = run(&hosts, &three(CONFIG).replace(": 3}}", ": 2}}"), "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    for host in [MANAGER, second] {
        assert!(succeeds(&hosts, host, BREAK).await);
    }

    let config = three(&with("log-opts: {max-file: 3}"));
    let ran = run(&hosts, &config, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(run(&hosts, &config, "plan").await.status, 0);
}

#[tokio::test(start_paused = true)]
async fn valid_settings_repair_engines_that_never_started() {
    for profile in [fleet::profile::DEFAULT, "rocky-9"] {
        let hosts = bare_of(profile);
        let ran = run(&hosts, &with(REFUSED), "apply").await;
        assert_eq!(ran.status, 1, "{profile}: {}", ran.stderr);
        let has_packages = "command -v dockerd && ! docker version";
        assert!(succeeds(&hosts, WORKER, has_packages).await, "{profile}");

        let good = with("labels: [shelf=3]");
        let ran = run(&hosts, &good, "apply").await;

        assert_eq!(ran.status, 0, "{profile}: {}", ran.stderr);
        assert_eq!(run(&hosts, &good, "plan").await.status, 0, "{profile}");
    }
}

#[tokio::test(start_paused = true)]
async fn installers_can_access_the_engine_under_selinux() {
    let hosts = bare_of("rocky-9");

    let ran = run(&hosts, CONFIG, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    for (option, status) in [("", 1), ("--security-opt label=disable", 0)] {
        let ask = format!(
            "docker run --rm -v /var/run/docker.sock:/var/run/docker.sock {option} \
             docker.io/mirantis/ucp:3.8.8 id"
        );
        assert_eq!(hosts.run_script(MANAGER, &ask).await, status, "{option}");
    }
}

#[tokio::test(start_paused = true)]
async fn apply_and_reset_work_with_sudooverride() {
    let hosts = bare();
    let config = CONFIG.replace("user: lab}\n", "user: lab}\n    sudooverride: true\n");

    let ran = run(&hosts, &config, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(run(&hosts, &config, "reset --force").await.status, 0);
}

#[tokio::test(start_paused = true)]
async fn only_launchpads_own_changes_of_the_unit_restart_the_engine() {
    let mut site = crate::site::Site::installed(&["m1"], &[]).await;
    let foreign = "touch /lib/systemd/system/docker.service && cd /etc/systemd/system && \
        mkdir -p docker.service.d && echo '[Service]' >docker.service.d/$(date +%s).conf && \
        systemctl show docker -p NeedDaemonReload | grep -q =yes";
    site.on("m1", foreign).await;
    site.expect("plan", 0).await;

    for keys in ["environment: {FTP_PROXY: 'http://proxy:3128'}", ""] {
        site.hosts.insert("m1", keys);
        let ran = site.expect("apply", 0).await;
        crate::site::assert_has(&ran.log(), "restart the engine");
        crate::site::settle().await;

        site.on("m1", foreign).await;

        site.expect("plan", 0).await;
    }
}
