//! Cleanups and `reset` keep resources that launchpad did not create.

use std::collections::BTreeMap;

use fleet::{Fleet, HostId};

use crate::{CONFIG, bare, installed, run};

/// Makes the vendor's installers fail at the given stage.
pub(crate) fn fail_installers_at(hosts: &Fleet, point: &str) {
    let fault = [("UCP_SIM_AT", point), ("UCP_SIM_FAIL", "no quorum of etcd")];
    let fault = fault.map(|(name, value)| (name.to_owned(), value.to_owned()));
    hosts.set_bootstrapper_faults(BTreeMap::from(fault));
}

pub(crate) async fn assert_succeeds(hosts: &Fleet, host: HostId, script: &str) {
    assert_eq!(hosts.run_script(host, script).await, 0, "{script}");
}

#[tokio::test(start_paused = true)]
async fn failed_mke_install_removes_only_its_own_resources() {
    let hosts = bare();
    fail_installers_at(&hosts, "started");
    assert_eq!(run(&hosts, CONFIG, "apply").await.status, 1);
    let create = "docker volume create ucp-archive && docker run -d --name ucpanel nginx";
    for host in [HostId(0), HostId(1)] {
        assert_succeeds(&hosts, host, create).await;
    }
    let config = "echo x | docker config create ucp-notes -";
    assert_succeeds(&hosts, HostId(0), config).await;
    fail_installers_at(&hosts, "deployed");

    let failed = run(&hosts, CONFIG, "apply").await;

    assert_eq!(failed.status, 1, "{}", failed.stderr);
    let kept = r#"test "$(docker volume ls -q) $(docker ps -a --format '{{.Names}}')" = 'ucp-archive ucpanel'"#;
    for host in [HostId(0), HostId(1)] {
        assert_succeeds(&hosts, host, kept).await;
    }
    assert_succeeds(&hosts, HostId(0), "docker config inspect ucp-notes").await;
    hosts.set_bootstrapper_faults(BTreeMap::new());
    let again = run(&hosts, CONFIG, "apply").await;
    assert_eq!(again.status, 0, "{}", again.stderr);
}

#[tokio::test(start_paused = true)]
async fn reset_keeps_containers_with_similar_names() {
    let hosts = installed().await;
    let create = "for name in ucpanel dtrack dtr-api-1; do docker run -d --name $name nginx; done";
    assert_succeeds(&hosts, HostId(1), create).await;

    let ran = run(&hosts, CONFIG, "reset --force").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let kept = r#"test "$(ls /var/lib/docker/containers | wc -l)" -eq 2"#;
    assert_succeeds(&hosts, HostId(1), kept).await;
}
