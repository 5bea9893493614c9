//! Tests that a run never deletes MSR data unless the plan declares the deletion.

use std::time::Duration;

use fleet::fault::Fault;
use fleet::{Fleet, HostId};
use insta::assert_snapshot;

use crate::harness::shared::shared;
use crate::msr::lifecycle::{CONFIG, hosts, installed, status};
use crate::reset::cleanups::assert_succeeds;
use crate::{run, sent};

const FIRST: HostId = HostId(2);
const SECOND: HostId = HostId(3);
const THIRD: HostId = HostId(4);
const REMOVE_FAULT: &str = "rm /usr/local/bin/docker";

/// Returns the configuration with only the first `count` MSR hosts.
fn with_replicas(count: u8) -> String {
    let host =
        |last: u8| format!("  - role: msr\n    ssh: {{address: 10.77.1.{last}, user: lab}}\n");
    (21 + count..24).fold(CONFIG.to_owned(), |config, last| {
        config.replace(&host(last), "")
    })
}

/// Installs a cluster with MSR on the first `replicas` MSR hosts. The others join as workers.
async fn cluster(replicas: usize) -> Fleet {
    shared(replicas, async || {
        let fleet = hosts();
        let mut config = CONFIG.replace("role: msr", "role: worker ").replacen(
            "role: worker ",
            "role: msr",
            replicas,
        );
        if replicas == 0 {
            let (without_msr, _) = config.split_once("  msr:\n").unwrap();
            config = without_msr.replace("mke+msr", "mke");
        }
        let ran = run(&fleet, &config, "apply").await;
        assert_eq!(ran.status, 0, "{}", ran.stderr);
        fleet
    })
}

/// Makes the installer on a host fail at the given stage, until `REMOVE_FAULT` is run.
async fn fail_installer(fleet: &Fleet, host: HostId, point: &str) {
    let wrapper = format!(
        r#"cat >/usr/local/bin/docker <<'END'
#!/bin/sh
case "$*" in 'run --detach'*) shift; set -- run --env UCP_SIM_AT={point} --env UCP_SIM_FAIL=injected "$@" ;; esac
exec /usr/bin/docker "$@"
END
chmod 755 /usr/local/bin/docker"#
    );
    assert_succeeds(fleet, host, &wrapper).await;
}

async fn assert_has_replica(fleet: &Fleet, host: HostId) {
    let has_data = "docker volume ls -q | grep -q ^dtr-rethink- && docker ps | grep -q dtr-nginx-";
    assert_succeeds(fleet, host, has_data).await;
}

#[tokio::test(start_paused = true)]
async fn failed_install_or_join_removes_only_its_own_resources() {
    for (replicas, host) in [(0, FIRST), (1, SECOND)] {
        let fleet = cluster(replicas).await;
        let create = "docker volume create dtr-images && docker run -d --name dtrack nginx";
        assert_succeeds(&fleet, host, create).await;
        fail_installer(&fleet, host, "deployed").await;

        let failed = run(&fleet, CONFIG, "apply").await;

        assert_eq!(failed.status, 1, "{}", failed.stderr);
        let kept = r#"test "$(docker volume ls -q | grep dtr) $(docker ps -a --format '{{.Names}}' | grep ^dtr)" = 'dtr-images dtrack'"#;
        assert_succeeds(&fleet, host, kept).await;
        assert_succeeds(&fleet, host, REMOVE_FAULT).await;
        let again = run(&fleet, CONFIG, "apply").await;
        assert_eq!(again.status, 0, "{}", again.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn a_replica_is_kept_if_the_installer_fails_after_adding_it() {
    for (replicas, host) in [(0, FIRST), (1, SECOND)] {
        let fleet = cluster(replicas).await;
        fail_installer(&fleet, host, "finished").await;

        let failed = run(&fleet, CONFIG, "apply").await;

        assert_eq!(failed.status, 1, "{}", failed.stderr);
        assert_has_replica(&fleet, host).await;
        assert_succeeds(&fleet, host, REMOVE_FAULT).await;
        let again = run(&fleet, CONFIG, "apply").await;
        assert_eq!(again.status, 0, "{}", again.stderr);
        assert_eq!(status(&fleet, CONFIG).await, ("2.9.28".to_owned(), 3, 3));
    }
}

#[tokio::test(start_paused = true)]
async fn a_joined_replica_is_kept_if_the_health_check_times_out() {
    let fleet = cluster(1).await;
    let watched = fleet.clone();
    let partition = tokio::spawn(async move {
        let has_joined = "docker ps | grep -q dtr-nginx-";
        while watched.run_script(SECOND, has_joined).await != 0 {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        let time = Some(Duration::from_mins(15));
        watched
            .inject(FIRST, Fault::Partition(FIRST, SECOND, time))
            .await;
    });

    let failed = run(&fleet, CONFIG, "apply").await;

    assert_eq!(failed.status, 1, "{}", failed.stderr);
    assert_has_replica(&fleet, SECOND).await;
    partition.await.unwrap();
    let again = run(&fleet, CONFIG, "apply").await;
    assert_eq!(again.status, 0, "{}", again.stderr);
}

#[tokio::test(start_paused = true)]
async fn msr_is_not_installed_over_existing_msr_volumes() {
    let fleet = cluster(1).await;
    let remove = "docker rm -f $(docker ps -aq --filter name=dtr-)";
    assert_succeeds(&fleet, FIRST, remove).await;
    fleet.forget_counts();

    let ran = run(&fleet, CONFIG, "apply").await;

    assert_snapshot!(ran.transcript());
    assert_eq!(sent(&fleet).1, 0);
}

#[tokio::test(start_paused = true)]
async fn removed_replica_keeps_its_data_while_the_others_are_unhealthy() {
    let fleet = installed().await;
    fleet.power_off(THIRD);
    tokio::time::sleep(Duration::from_secs(60)).await;
    let removed = run(&fleet, &with_replicas(2), "apply").await;
    assert_eq!(removed.status, 0, "{}", removed.stderr);
    fleet.power_on(THIRD).await;
    tokio::time::sleep(Duration::from_secs(120)).await;
    let mark = "touch /var/lib/docker/volumes/dtr-registry-000000000003/_data/image && \
                docker volume create dtr-images";
    assert_succeeds(&fleet, THIRD, mark).await;
    let stop = "hooks: {apply: {before: ['sudo docker stop dtr-rethinkdb-000000000002']}}";
    let second = "10.77.1.22, user: lab}\n";
    let failing = CONFIG.replace(second, &format!("{second}    {stop}\n"));

    let failed = run(&fleet, &failing, "apply").await;

    assert_eq!(failed.status, 1, "{}", failed.stderr);
    let has_image = "test -e /var/lib/docker/volumes/dtr-registry-000000000003/_data/image";
    assert_succeeds(&fleet, THIRD, has_image).await;
    assert_succeeds(&fleet, SECOND, "docker start dtr-rethinkdb-000000000002").await;
    let again = run(&fleet, CONFIG, "apply").await;
    assert_eq!(again.status, 0, "{}", again.stderr);
    assert_succeeds(&fleet, THIRD, "docker volume inspect dtr-images").await;
}

#[tokio::test(start_paused = true)]
async fn replicas_that_return_errors_are_not_treated_as_lost() {
    let fleet = installed().await;
    for host in [SECOND, THIRD] {
        let stop = "docker stop $(docker ps -q --filter name=dtr-rethinkdb-)";
        assert_succeeds(&fleet, host, stop).await;
    }

    // The second configuration omits hosts that are still swarm nodes.
    for config in [CONFIG, &with_replicas(1)] {
        let ran = run(&fleet, config, "apply --repair-msr").await;

        assert_eq!((ran.status, sent(&fleet).1), (1, 0), "{}", ran.stderr);
        assert!(
            ran.stderr.contains("most replicas still exist"),
            "{}",
            ran.stderr
        );
    }
}
