//! A cluster in use: the parts that a real MKE has beyond the fake, and ordinary and untidy workloads.

use std::time::Duration;

use fleet::daemon::mke::kubernetes::{Crashes, Kind, Place, Workload};
use fleet::{Fleet, HostId};
use rehearsal::judge::SERVES;

use super::kind;
use super::{Site, settle};

/// How long the slow workloads take to become ready. The script below has the same value.
const STARTS_IN: Duration = Duration::from_secs(20);

pub(crate) const SITE_KEYS: &str = "hostDefaults: {all: {labels: {site: east}, files: [{dst: /etc/site/motd, data: Welcome to the site}], \
    hooks: {maintenance: {before: [hostname], after: [hostname]}}}}\n  cluster:";

const SERVICES: &str = r#"set -e
on() { role=$1; shift; docker service create --detach --constraint "node.role==$role" --name "$@"; }
slow='--health-cmd true --health-interval 20s'
on manager ucp-auth-api --mode global nginx
on manager ucp-auth-worker --mode global nginx
on manager ucp-cluster-agent nginx
on worker ucp-pod-cleaner-win --mode global --constraint node.platform.os==windows nginx
on manager ucp-interlock nginx
on worker ucp-interlock-extension nginx
on worker ucp-interlock-proxy --replicas 2 --label fleet.serves $slow nginx
on worker shop --replicas 2 --label fleet.serves $slow nginx
on worker agent --mode global --label fleet.serves busybox sleep 10000000
on worker migration --restart-condition on-failure busybox true
on manager cleanup --restart-delay 24h busybox true
on worker looping --restart-delay 10s busybox sh -c 'sleep 4; exit 1'
"#;

impl Site {
    /// Like [`Site::installed`], with files, hooks, labels and workloads.
    pub(crate) async fn in_use(names: &[&'static str], spare: &[&'static str]) -> Self {
        Self::in_use_as(kind::Kind::Mke, names, spare).await
    }

    /// Like [`Site::in_use`], for any kind.
    pub(crate) async fn in_use_as(
        kind: kind::Kind,
        names: &[&'static str],
        spare: &[&'static str],
    ) -> Self {
        let site = Self::installed_as(kind, names, spare, &[("cluster:", SITE_KEYS)]).await;
        start_workloads(&site.fleet, site.id("m1")).await;
        site
    }
}

/// Starts the workloads, and waits until they have a history. Some are processes, so the fleet can no
/// longer be shared.
pub(crate) async fn start_workloads(fleet: &Fleet, manager: HostId) {
    start_edited_workloads(fleet, manager, str::to_owned).await;
}

/// Like [`start_workloads`], with `edit` applied to each line of the script that creates the services.
pub(crate) async fn start_edited_workloads(
    fleet: &Fleet,
    manager: HostId,
    edit: fn(&str) -> String,
) {
    fleet.kubernetes(manager, |kubernetes| {
        pods().into_iter().for_each(|one| kubernetes.run(one))
    });
    let (has_mke, has_workers) = fleet.world(|world| {
        let swarm = world.swarm(world.engine(manager).membership.as_ref().unwrap().swarm);
        let has_workers = swarm.nodes.values().any(|node| !node.is_manager);
        (swarm.find_service("ucp-agent").is_ok(), has_workers)
    });
    let lines = SERVICES
        .lines()
        .filter(|line| has_mke || !line.contains(" ucp-"));
    let mut script = Vec::from_iter(lines.map(edit)).join("\n");
    if !has_mke && !has_workers {
        script = script.replace("on worker", "on manager");
    }
    assert_eq!(fleet.run_script(manager, &script).await, 0);
    settle().await;
}

/// Starts a service with a local volume and no constraint, which needs longer to shut down than its
/// engine allows, and a container without a restart policy.
pub(crate) async fn start_database(fleet: &Fleet, manager: HostId) {
    let script = "docker service create --detach --name store --constraint node.platform.os==linux \
                  --mount type=volume,src=store,dst=/data --container-label fleet.shutdown=20 \
                  --stop-grace-period 60s nginx && docker run --detach --name tool nginx";
    assert_eq!(fleet.run_script(manager, script).await, 0);
    settle().await;
}

/// Declares to the judge that these pods serve clients.
pub(super) fn serving(mut workload: Workload) -> Workload {
    workload.labels.insert(SERVES.to_owned(), String::new());
    workload
}

fn pods() -> [Workload; 6] {
    let of = |kind, namespace: &str, name, place| Workload {
        namespace: namespace.to_owned(),
        place,
        ..Workload::new(kind, name)
    };
    let discovery = "node-feature-discovery";
    [
        of(
            Kind::DaemonSet,
            "kube-system",
            "ucp-metrics",
            Place::Managers,
        ),
        of(
            Kind::DaemonSet,
            discovery,
            "ucp-node-feature-discovery",
            Place::All,
        ),
        of(
            Kind::ReplicaSet,
            discovery,
            "ucp-node-feature-discovery-gc",
            Place::Workers,
        ),
        serving(Workload {
            starts_in: STARTS_IN,
            ..of(Kind::DaemonSet, "kube-system", "ingress", Place::Workers)
        }),
        serving(Workload {
            replicas: 3,
            starts_in: STARTS_IN,
            ..Workload::new(Kind::StatefulSet, "db")
        }),
        Workload {
            crashes: Some(Crashes {
                after: Duration::from_secs(4),
                since: Duration::ZERO,
            }),
            ..Workload::new(Kind::ReplicaSet, "looping")
        },
    ]
}
