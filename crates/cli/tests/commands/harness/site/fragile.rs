//! The workload `fragile`, which serves clients, and fails on hosts that have had a breaking change.

use std::time::Duration;

use fleet::daemon::mke::kubernetes::{Breakage, Kind, Workload};
use fleet::engine::health::{HealthCheck, Test};
use fleet::engine::image::Reference;
use fleet::engine::registry;
use fleet::{Fleet, HostId};
use rehearsal::judge::{SERVES, stable_replicas};

use super::in_use::serving;
use super::{EPOCH, Site, settle};

/// Breaks a host once its engine has restarted with these settings.
pub(crate) const BREAKING_SETTINGS: &str = "{dns: [192.0.2.1]}";

/// Breaks a host at once. Running replicas notice that only if they have a health check.
pub(crate) const BREAKING_COMMAND: &str = "touch /etc/broken";

pub(crate) const CURING_COMMAND: &str = "rm -f /etc/broken";

/// Succeeds in a container whose host is not broken.
pub(super) const WORKS: &str = "test ! -e /host/broken && ! grep -q 192.0.2.1 /etc/resolv.conf";

pub(super) const LATE: Duration = Duration::from_secs(15);

#[derive(Debug, Clone, Copy)]
pub(crate) struct Fragile {
    pub(crate) shape: Shape,
    pub(crate) failure: Failure,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shape {
    Replicated,
    OnePerNode,
    Global,
    Deployment,
    StatefulSet,
    DaemonSet,
    Container,
}

/// What a replica does on a broken host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Failure {
    Exit(u8),
    /// Its health check or readiness probe fails.
    Unhealthy,
    /// The health check of its image fails, or the init container of its pod.
    Indirect,
    /// It exits with 1 after it has been ready for some time.
    LateCrash,
}

impl Fragile {
    /// Starts as many replicas as there are workers.
    pub(crate) async fn deploy(self, site: &Site) {
        publish_checked_image(&site.fleet);
        if self.controller().is_some() {
            break_nodes_with_hosts(site);
        }
        self.deploy_again(site).await;
    }

    /// Removes the workload, and creates it with new ids.
    pub(crate) async fn deploy_again(self, site: &Site) {
        let count = workers(site).len();
        let flags = format!(
            "--detach --name fragile --label {SERVES} --mount type=bind,src=/etc,dst=/host,readonly {}",
            self.program()
        );
        if let Some(kind) = self.controller() {
            self.replace_pods(site, kind);
        } else if self.shape == Shape::Container {
            let script = format!("docker rm --force fragile; docker run --restart always {flags}");
            for worker in workers(site) {
                site.on(worker, &script).await;
            }
        } else {
            let mode = match self.shape {
                Shape::Global => "--mode global".to_owned(),
                Shape::OnePerNode => format!("--replicas {count} --replicas-max-per-node 1"),
                _ => format!("--replicas {count}"),
            };
            let script = format!(
                "docker service rm fragile; docker service create --constraint node.role==worker {mode} {flags}"
            );
            site.on("m1", &script).await;
        }
        settle().await;
    }

    /// Returns the number of replicas that work.
    pub(crate) fn replicas(self, site: &Site) -> usize {
        let name = self.controller().map_or("fragile", |_| "default/fragile");
        stable_replicas(&site.fleet)[name]
    }

    fn controller(self) -> Option<Kind> {
        match self.shape {
            Shape::Deployment => Some(Kind::ReplicaSet),
            Shape::StatefulSet => Some(Kind::StatefulSet),
            Shape::DaemonSet => Some(Kind::DaemonSet),
            Shape::Replicated | Shape::OnePerNode | Shape::Global | Shape::Container => None,
        }
    }

    /// Returns the last flags, the image and the command. All programs exit with 0 on SIGTERM.
    fn program(self) -> String {
        let script = |failure: String| {
            format!(
                "busybox sh -c '{WORKS} || {{ {failure}; }}; trap \"exit 0\" TERM; sleep 10000000 & wait'"
            )
        };
        match self.failure {
            Failure::Exit(status) => script(format!("exit {status}")),
            Failure::LateCrash => script(format!("sleep {}; exit 1", LATE.as_secs())),
            Failure::Unhealthy => {
                format!("--health-cmd '{WORKS}' --health-interval 5s --health-retries 2 nginx")
            }
            Failure::Indirect => "checked".to_owned(),
        }
    }

    fn replace_pods(self, site: &Site, kind: Kind) {
        let breakage = match self.failure {
            Failure::Exit(status) => Breakage::Exits {
                status,
                after: Duration::ZERO,
            },
            Failure::LateCrash => Breakage::Exits {
                status: 1,
                after: LATE,
            },
            Failure::Unhealthy => Breakage::Unready,
            Failure::Indirect => Breakage::InitFails,
        };
        let mut workload = serving(Workload {
            replicas: workers(site).len(),
            on_broken_node: Some(breakage),
            created: EPOCH + site.fleet.elapsed(),
            ..Workload::new(kind, "fragile")
        });
        if kind == Kind::ReplicaSet {
            let hash = format!("{:x}", workload.created.as_secs());
            workload.name = format!("fragile-{hash}");
            workload.labels.insert("pod-template-hash".to_owned(), hash);
        }
        let replaced = site.fleet.kubernetes(site.id("m1"), |kubernetes| {
            let old = kubernetes
                .workloads()
                .find(|one| one.name.starts_with("fragile"))
                .cloned();
            if let Some(old) = old {
                kubernetes.remove(&old.namespace, &old.name);
            }
            // A real scheduler spreads the pods of a controller.
            let is_open = |name: &&str| kubernetes.cordoned().all(|one| one != *name);
            workload.nodes = workers(site)
                .into_iter()
                .filter(is_open)
                .map(str::to_owned)
                .collect();
            kubernetes.run(workload);
        });
        replaced.unwrap();
    }
}

/// Publishes the image `checked`: a server whose own health check fails on a broken host.
pub(crate) fn publish_checked_image(fleet: &Fleet) {
    let server = registry::known(&Reference::parse("nginx").unwrap()).unwrap();
    let image = server.with_health_check(HealthCheck {
        test: Some(Test::Shell(WORKS.to_owned())),
        interval: Some(Duration::from_secs(5)),
        ..HealthCheck::default()
    });
    fleet.world(|world| world.engines.registries.add("checked", image));
}

/// Keeps telling Kubernetes which workers are broken. Its pods have no processes that could find out.
pub(crate) fn break_nodes_with_hosts(site: &Site) {
    for name in workers(site) {
        let site = site.clone();
        tokio::spawn(async move {
            let mut told = false;
            loop {
                let is_broken = is_broken(&site.fleet, site.id(name));
                if is_broken != told {
                    let reached = site.fleet.kubernetes(site.id("m1"), |kubernetes| {
                        if is_broken {
                            kubernetes.break_node(name);
                        } else {
                            kubernetes.repair_node(name);
                        }
                    });
                    told = reached.map_or(told, |()| is_broken);
                }
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        });
    }
}

/// Returns whether a breaking change is in effect on a host.
pub(crate) fn is_broken(fleet: &Fleet, host: HostId) -> bool {
    fleet.world(|world| {
        world.hosts[host.0].files.exists("/etc/broken")
            || !world.engine(host).name_servers().is_empty()
    })
}

/// Returns the hosts that run the workloads: the workers, or the managers if there are none.
pub(crate) fn workers(site: &Site) -> Vec<&'static str> {
    let initial = &working_role(site)[..1];
    site.hosts
        .keys()
        .copied()
        .filter(|name| name.starts_with(initial))
        .collect()
}

/// Returns the role of [`workers`].
pub(crate) fn working_role(site: &Site) -> &'static str {
    if site.hosts.keys().any(|name| name.starts_with('w')) {
        "worker"
    } else {
        "manager"
    }
}
