//! Workloads that depend on each other: a database, and clients that exit at their start without it.
//!
//! Simulated containers have no network, so the file `/etc/NAME-down` stands for a refused connection.

use std::collections::BTreeMap;
use std::time::Duration;

use fleet::daemon::clock::enter;
use fleet::daemon::mke::kubernetes::{Breakage, Kind, Workload};
use fleet::engine::container::Status;
use fleet::files::Credentials;
use rehearsal::judge::{NEEDS, SERVES};

use super::Site;
use super::fragile::{LATE, WORKS, break_nodes_with_hosts, workers, working_role};
use super::in_use::serving;

/// How long a client with a health check takes to become ready.
const SLOW: Duration = Duration::from_secs(30);

/// The service `db`, its client `api`, and perhaps `web`, which is a client of `api`. A breaking change
/// breaks `api`.
#[derive(Debug, Clone)]
pub(crate) struct Stack {
    pub(crate) database: Database,
    /// The workers of the replicas of `api`.
    pub(crate) api: Vec<&'static str>,
    /// The same for `web`. Empty if there is none.
    pub(crate) web: Vec<&'static str>,
    /// The workers of services with one replica, on which nothing depends.
    pub(crate) unrelated: Vec<&'static str>,
    /// Whether each worker has a standalone container of the same name, on which nothing depends.
    pub(crate) has_agents: bool,
    /// Whether a service keeps completing and starting again.
    pub(crate) has_periodic_job: bool,
    pub(crate) clients_are_pods: bool,
    pub(crate) clients_are_slow: bool,
    /// Whether `api` works for some seconds on a broken host.
    pub(crate) crashes_late: bool,
}

#[derive(Debug, Clone)]
pub(crate) struct Database {
    pub(crate) worker: &'static str,
    pub(crate) is_pinned: bool,
    /// Whether only its local volume ties it to the worker, and no constraint.
    pub(crate) has_volume: bool,
    pub(crate) starts_in: Duration,
    /// Without one, it seems ready long before it answers.
    pub(crate) has_health_check: bool,
}

impl Stack {
    /// A slow database that is pinned to `worker`, and a replica of `api` on each of these workers.
    pub(crate) fn pinned(worker: &'static str, api: &[&'static str]) -> Self {
        Self {
            database: Database {
                worker,
                is_pinned: true,
                has_volume: false,
                starts_in: Duration::from_secs(35),
                has_health_check: true,
            },
            api: api.to_vec(),
            web: Vec::new(),
            unrelated: Vec::new(),
            has_agents: false,
            has_periodic_job: false,
            clients_are_pods: false,
            clients_are_slow: false,
            crashes_late: false,
        }
    }

    pub(crate) async fn deploy(&self, site: &Site) {
        let database = &self.database;
        let mut flags = String::new();
        if database.has_health_check {
            flags += &health_check(database.starts_in);
        }
        if database.has_volume {
            flags += " --mount type=volume,src=data,dst=/data";
        } else if database.is_pinned {
            flags += &format!(" --constraint node.hostname=={}", database.worker);
        }
        create(site, "db", &[database.worker], &format!("{flags} nginx")).await;
        for (number, worker) in self.unrelated.iter().enumerate() {
            create(site, &format!("tool{number}"), &[worker], "nginx").await;
        }
        if self.has_agents {
            for worker in workers(site) {
                site.on(
                    worker,
                    "docker run --detach --name exporter --restart always nginx",
                )
                .await;
            }
        }
        if self.has_periodic_job {
            let role = working_role(site);
            let script = format!(
                "docker service create --detach --name tidy --constraint node.role=={role} busybox sleep 25; sleep 100"
            );
            site.on("m1", &script).await;
        }
        for (name, dependency, nodes) in self.clients() {
            if self.clients_are_pods {
                self.run_pods(site, name, dependency, nodes);
            } else {
                create(site, name, nodes, &self.program(name, dependency)).await;
            }
        }
        if self.clients_are_pods {
            break_nodes_with_hosts(site);
        }
        tokio::time::sleep(database.starts_in + SLOW).await;
        tokio::spawn(self.clone().report_dependencies(site.clone()));
    }

    /// Returns each client, with the workload that it needs, and its first workers.
    pub(crate) fn clients(
        &self,
    ) -> impl Iterator<Item = (&'static str, &'static str, &[&'static str])> {
        let all = [("api", "db", &self.api[..]), ("web", "api", &self.web[..])];
        all.into_iter().filter(|(.., nodes)| !nodes.is_empty())
    }

    /// Returns the worker of each replica that answers.
    pub(crate) fn answering(&self, site: &Site, name: &str) -> Vec<String> {
        if self.clients_are_pods && self.clients().any(|(client, ..)| client == name) {
            let pods = site.fleet.kubernetes(site.id("m1"), |kubernetes| {
                kubernetes.pods_of(
                    kubernetes
                        .workloads()
                        .find(|one| one.name.starts_with(name))
                        .unwrap(),
                )
            });
            return pods
                .unwrap()
                .into_iter()
                .filter(|pod| pod.is_ready)
                .map(|pod| pod.node)
                .collect();
        }
        let starts_in = if name == "db" {
            self.database.starts_in
        } else {
            Duration::from_secs(2)
        };
        let mut found = Vec::new();
        enter(&site.fleet, |world, now| {
            for worker in workers(site) {
                for one in world.engine(site.id(worker)).containers.values() {
                    if one.workload() == name
                        && one.state.status == Status::Running
                        && one.state.started.is_some_and(|at| at + starts_in <= now)
                    {
                        found.push(worker.to_owned());
                    }
                }
            }
        });
        found
    }

    fn program(&self, name: &str, dependency: &str) -> String {
        let mut flags =
            format!("--label {NEEDS}={dependency} --mount type=bind,src=/etc,dst=/host,readonly");
        if self.clients_are_slow {
            flags += &health_check(SLOW);
        }
        let mut script = format!("test ! -e /host/{dependency}-down || exit 1;");
        if name == "api" {
            script += &format!(
                " {WORKS} || {{ sleep {}; exit 1; }};",
                self.lifetime().as_secs()
            );
        }
        format!("{flags} busybox sh -c '{script} trap \"exit 0\" TERM; sleep 10000000 & wait'")
    }

    fn run_pods(&self, site: &Site, name: &str, dependency: &str, nodes: &[&str]) {
        let mut workload = serving(Workload {
            replicas: nodes.len(),
            nodes: nodes.iter().map(ToString::to_string).collect(),
            on_broken_node: (name == "api").then_some(Breakage::Exits {
                status: 1,
                after: self.lifetime(),
            }),
            ..Workload::new(Kind::ReplicaSet, &replica_set(name))
        });
        workload
            .labels
            .insert("pod-template-hash".to_owned(), name.to_owned());
        workload
            .labels
            .insert(NEEDS.to_owned(), dependency.to_owned());
        if self.clients_are_slow {
            workload.starts_in = SLOW;
        }
        site.fleet
            .kubernetes(site.id("m1"), |kubernetes| kubernetes.run(workload));
    }

    /// Returns how long `api` runs on a broken host.
    fn lifetime(&self) -> Duration {
        if self.crashes_late {
            LATE
        } else {
            Duration::ZERO
        }
    }

    /// Keeps telling the clients whether their dependencies answer.
    async fn report_dependencies(self, site: Site) {
        let mut told = BTreeMap::new();
        loop {
            for (name, dependency, _) in self.clients() {
                let is_up = !self.answering(&site, dependency).is_empty();
                if told.insert(name, is_up).unwrap_or(true) != is_up {
                    report(&site, name, dependency, is_up);
                }
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }
}

fn report(site: &Site, client: &str, dependency: &str, is_up: bool) {
    site.fleet.kubernetes(site.id("m1"), |kubernetes| {
        kubernetes.set_dependency("default", &replica_set(client), is_up);
    });
    let path = format!("/etc/{dependency}-down");
    let root = Credentials::root();
    for worker in workers(site) {
        site.fleet.host(site.id(worker), |host| {
            if is_up {
                host.files.remove_dir(&path, &root, Duration::ZERO).unwrap();
            } else {
                host.files
                    .make_dir(&path, 0o755, &root, Duration::ZERO)
                    .unwrap();
            }
        });
    }
}

/// Creates a service with one replica on each of `nodes`.
async fn create(site: &Site, name: &str, nodes: &[&str], rest: &str) {
    let others =
        Vec::from_iter(workers(site).into_iter().filter(|one| !nodes.contains(one))).join(" ");
    let role = working_role(site);
    let script = format!(
        "set -e; others() {{ for node in {others}; do docker node update --availability $1 $node; done; }}
         others pause
         docker service create --quiet --name {name} --label {SERVES} --replicas {} --constraint node.role=={role} {rest}
         others active",
        nodes.len()
    );
    site.on("m1", &script).await;
}

fn health_check(interval: Duration) -> String {
    format!(
        " --health-cmd true --health-interval {}s",
        interval.as_secs()
    )
}

/// The name of a client is also the hash of its template.
fn replica_set(client: &str) -> String {
    format!("{client}-{client}")
}
