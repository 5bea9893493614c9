//! Tests the removal of MKE in isolation from the later phases of `reset`.

use std::collections::BTreeMap;
use std::time::Duration;

use config::Stack;
use fleet::HostId;
use phase::{Ending, Manager};
use product::commands::reset::reset;
use product::run::ClusterDomain;

use crate::{Cluster, WORKERS};

fn only_uninstall(manager: &mut Manager<ClusterDomain>) {
    manager.list.retain(|phase| phase.id() == "uninstall-mke");
}

/// Returns the number of hosts on which a script succeeds.
async fn count(cluster: &Cluster, script: &str) -> usize {
    let mut count = 0;
    for host in 0..=usize::from(WORKERS) {
        let status = cluster.fleet.run_script(HostId(host), script).await;
        count += usize::from(status == 0);
    }
    count
}

#[tokio::test(start_paused = true)]
async fn removes_mke_and_kubernetes_containers_even_if_the_uninstaller_fails() {
    let cluster = Cluster::bare();
    cluster.apply(|_| {}).await;
    // MKE is still starting containers when `apply` returns.
    tokio::time::sleep(Duration::from_secs(120)).await;
    let runs = "docker ps -q --filter name=^/k8s_ | grep -q . && docker ps -q --filter name=^/ucp | grep -q .";
    assert_eq!(count(&cluster, runs).await, usize::from(WORKERS) + 1);
    let fails = ("UCP_SIM_FAIL".to_owned(), "no".to_owned());
    cluster
        .fleet
        .set_bootstrapper_faults(BTreeMap::from([fails]));

    let (report, _) = cluster
        .run(|connecting| reset(Stack::Mke, connecting), only_uninstall)
        .await;

    assert_eq!(report.ending, Ending::Done, "{:?}", report.failures);
    let is_left = "docker ps -aq --filter name=^/k8s_ --filter name=^/ucp | grep -q .";
    assert_eq!(count(&cluster, is_left).await, 0);
}

#[tokio::test(start_paused = true)]
async fn passes_unmanaged_cni_to_the_uninstaller() {
    // The container is removed when it exits, so inspect it while it runs.
    let is_told = "for second in $(seq 600); do
            arguments=$(docker inspect --format '{{.Config.Cmd}}' ucp 2>/dev/null) && break
            sleep 1
        done
        case $arguments in *uninstall-ucp*--unmanaged-cni*) ;; *) exit 1 ;; esac";
    for (flag, status) in [("--unmanaged-cni, ", 0), ("", 1)] {
        let mut cluster = Cluster::bare();
        let flags = format!("installFlags: [{flag}");
        cluster.config = cluster.config.replace("installFlags: [", &flags);
        cluster.apply(|_| {}).await;

        let (told, (report, _)) = tokio::join!(
            cluster.fleet.run_script(HostId(0), is_told),
            cluster.run(|connecting| reset(Stack::Mke, connecting), only_uninstall),
        );

        assert_eq!(report.ending, Ending::Done, "{:?}", report.failures);
        assert_eq!(told, status, "{flag}");
    }
}
