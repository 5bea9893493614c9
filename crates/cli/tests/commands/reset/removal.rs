//! Tests what `reset` removes from simulated hosts, and what it keeps.

use crate::*;

/// Returns the signing keys in each host's rpm database.
async fn keys(hosts: &Fleet) -> Vec<String> {
    let line = "exec --all --parallel=2 rpm -qa gpg-pubkey*";
    let ran = run(hosts, CONFIG, line).await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let mut found: Vec<String> = ran.stdout.lines().map(str::to_owned).collect();
    found.sort();
    found
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn removes_only_the_rpm_keys_that_launchpad_imported() {
    for profile in ["rocky-9", "sles-15.5"] {
        let hosts = bare_of(profile);
        let before = keys(&hosts).await;

        let applied = run(&hosts, CONFIG, "apply").await;
        let between = keys(&hosts).await;
        let reset = run(&hosts, CONFIG, "reset --force").await;

        assert_eq!((applied.status, reset.status), (0, 0), "{}", reset.stderr);
        assert_eq!(between.len(), before.len() + 2, "{profile}: {between:?}");
        assert_eq!(keys(&hosts).await, before, "{profile}");

        // A key that the administrator imported before the install must be kept.
        let directory = profile.split('-').next().unwrap();
        let import = format!(
            "curl -fsSo /tmp/key https://repos.mirantis.com/{directory}/gpg && rpm --import /tmp/key"
        );
        on_all(&hosts, &import).await;
        let before = keys(&hosts).await;
        assert_eq!(before.len(), between.len());
        run(&hosts, CONFIG, "apply").await;
        run(&hosts, CONFIG, "reset --force").await;

        assert_eq!(keys(&hosts).await, before, "{profile}");
    }
}

/// Returns a cluster without ownership records, as if the Go version of Launchpad had installed it.
async fn adopted() -> Fleet {
    let hosts = installed().await;
    for host in [0, 1] {
        let forget = "rm -r /var/lib/launchpad";
        assert_eq!(hosts.run_script(HostId(host), forget).await, 0);
    }
    hosts
}

const HAS_CONTAINERD: &str = "dpkg -s containerd.io >/dev/null && [ -d /var/lib/containerd ]";

#[tokio::test(start_paused = true)]
async fn prune_fully_removes_an_adopted_cluster() {
    let hosts = adopted().await;
    let planned = run(&hosts, CONFIG, "plan").await;
    assert_eq!(planned.status, 0, "{}", planned.stdout);

    let kept = run(&hosts, CONFIG, "reset --force").await;
    assert_eq!(kept.status, 0, "{}", kept.stderr);
    assert_eq!(hosts.run_script(HostId(0), HAS_CONTAINERD).await, 0);

    let pruned = run(&hosts, &pruning(), "reset --force").await;
    assert_eq!(pruned.status, 0, "{}", pruned.stderr);
    let is_gone = "! dpkg -s containerd.io 2>/dev/null | grep -q installed &&
        [ ! -e /var/lib/containerd ] && [ ! -e /var/lib/docker ]";
    assert_eq!(hosts.run_script(HostId(0), is_gone).await, 0);

    let applied = run(&hosts, CONFIG, "apply").await;
    assert_eq!(applied.status, 0, "{}", applied.stderr);
}

#[tokio::test(start_paused = true)]
async fn keeps_containerd_if_it_runs_unrelated_containers() {
    let mut transcripts = Vec::new();
    for hosts in [adopted().await, installed().await] {
        let task = "mkdir -p /run/containerd/io.containerd.runtime.v2.task/k8s.io/a1b2";
        assert_eq!(hosts.run_script(HostId(1), task).await, 0);

        let ran = run(&hosts, &pruning(), "reset --force").await;

        transcripts.push(ran.transcript());
        assert_eq!(hosts.run_script(HostId(1), HAS_CONTAINERD).await, 0);
        assert_eq!(hosts.run_script(HostId(0), HAS_CONTAINERD).await, 1);
    }
    assert_snapshot!(transcripts.join("\n"));
}

#[tokio::test(start_paused = true)]
async fn continues_with_a_damaged_ownership_record_and_reports_leftovers() {
    let hosts = installed().await;
    let damage = "echo '{' > /var/lib/launchpad/owned.json";
    assert_eq!(hosts.run_script(HostId(1), damage).await, 0);

    let ran = run(&hosts, CONFIG, "reset --force").await;

    assert_snapshot!(ran.transcript());
    let is_reset = "! command -v dockerd && [ -e /var/lib/launchpad/owned.json ]";
    assert_eq!(hosts.run_script(HostId(1), is_reset).await, 0);
}

#[tokio::test(start_paused = true)]
async fn every_reset_reports_intentionally_kept_data() {
    let hosts = installed().await;

    for time in ["first", "second"] {
        let ran = run(&hosts, CONFIG, "reset --force").await;

        assert_eq!(ran.status, 0, "{time}: {}", ran.stderr);
        let kept = "Not removed: engine data and settings remain on 2 hosts";
        assert!(ran.stderr.contains(kept), "{time}: {}", ran.stderr);
        assert!(!ran.log().contains("nothing is left"), "{}", ran.log());
    }
    let pruned = run(&hosts, &pruning(), "reset --force").await;
    assert_eq!(pruned.status, 0, "{}", pruned.stderr);
    assert!(!pruned.stderr.contains("Not removed"), "{}", pruned.stderr);
    assert!(pruned.log().contains("nothing is left"), "{}", pruned.log());
}

#[tokio::test(start_paused = true)]
async fn unrelated_files_in_the_data_root_are_kept_and_reported() {
    let hosts = installed().await;
    let write = "echo years > '/var/lib/docker/my thesis'";
    assert_eq!(hosts.run_script(HostId(1), write).await, 0);

    let mut transcripts = Vec::new();
    for _ in 0..2 {
        let ran = run(&hosts, &pruning(), "reset --force").await;

        transcripts.push(ran.transcript());
    }
    assert_snapshot!(transcripts.join("\n"));
    let rest = "[ \"$(ls /var/lib/docker)\" = 'my thesis' ]";
    assert_eq!(hosts.run_script(HostId(1), rest).await, 0);
    assert_eq!(
        hosts
            .run_script(HostId(0), "[ ! -e /var/lib/docker ]")
            .await,
        0
    );
}

#[tokio::test(start_paused = true)]
async fn fails_if_a_host_or_node_was_not_reset() {
    let hosts = installed().await;
    let (before, rest) = CONFIG.split_once("  - role: worker\n").unwrap();
    let (_, after) = rest.split_once('\n').unwrap();

    let ran = run(&hosts, &format!("{before}{after}"), "reset --force").await;

    assert_snapshot!(ran.transcript());

    let hosts = installed().await;
    hosts.set_access_fault(HostId(1), fleet::access::AccessFault::Refused, true);

    let ran = run(&hosts, CONFIG, "reset --force --allow-unreachable 1").await;

    assert_snapshot!(ran.transcript());
}

fn pruning() -> String {
    CONFIG.replace(
        "{channel: stable-20.10}",
        "{channel: stable-20.10, prune: true}",
    )
}

#[tokio::test(start_paused = true)]
async fn held_packages_stop_a_reset_until_the_hint_is_followed() {
    for (profile, hold, release) in [
        ("ubuntu-22.04", "apt-mark hold", "apt-mark unhold"),
        ("sles-15.5", "zypper addlock", "zypper removelock"),
    ] {
        let (hosts, worker) = (crate::bare_of(profile), fleet::HostId(1));
        assert_eq!(run(&hosts, CONFIG, "apply").await.status, 0);
        let hold = format!("{hold} docker-ee socat");
        assert_eq!(hosts.run_script(worker, &hold).await, 0);
        hosts.forget_counts();

        let refused = run(&hosts, CONFIG, "reset --force").await;

        let status = (refused.status, crate::sent(&hosts).1);
        assert_eq!(status, (1, 0), "{}", refused.stderr);
        let hint = format!("{release} docker-ee");
        let quoted = format!("`{hint}`");
        assert!(refused.stderr.contains(&quoted), "{}", refused.stderr);
        assert_eq!(hosts.run_script(worker, &hint).await, 0);
        let reset = run(&hosts, CONFIG, "reset --force").await;
        assert_eq!(reset.status, 0, "{}", reset.stderr);
    }
}

/// Engines from 29.2 create `policy` when they pull a signed image.
#[tokio::test(start_paused = true)]
async fn prune_removes_the_signature_policy_of_the_engine() {
    let hosts = installed().await;
    on_all(&hosts, "mkdir -p /var/lib/docker/policy/tuf").await;
    let config = CONFIG.replace("stable-20.10}", "stable-20.10, prune: true}");

    let ran = run(&hosts, &config, "reset --force").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    on_all(&hosts, "test ! -e /var/lib/docker").await;
}
