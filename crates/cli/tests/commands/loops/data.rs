//! A trial of maintenance on the hosts of a service with local data, which its owner keeps deploying.
//!
//! - No replica starts away from its data. If no blocker can stop a deployment, the run fails instead.
//! - No other node stays paused, even if the run is killed.
//! - The completing run leaves nothing behind, so a later deployment with a new token replaces no task.
//! - Without a deployment during a turn, the command exits with 0.

use std::cell::Cell;
use std::time::Duration;

use fleet::HostId;
use fleet::daemon::clock::enter;
use fleet::engine::swarm::Swarm;
use fleet::engine::swarm::node::{Availability, Node};
use fleet::engine::swarm::service::Spec;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use tokio::time::sleep;

use crate::harness::trace::{Trace, block_on_simulated};
use crate::loops::trial::check_run;
use crate::site::kind::Kind;
use crate::site::{Site, settle};

const WITH_WORKERS: &[&str] = &["m1", "w1", "w2", "w3"];
const ONLY_MANAGERS: &[&str] = &["m1", "m2", "m3"];

const PREFIX: &str = "com.mirantis.launchpad.";

const PATCH: &str = "patch --yes";
const APPLY: &str = "apply --yes";

/// Without `--reboot`, `roll` drains no manager.
const LINES: [&str; 5] = [
    PATCH,
    APPLY,
    "roll --yes --reboot",
    "roll --yes -- sleep 20",
    "roll --yes --sudo -- systemctl restart docker",
];

const SHARED_NAME: &str = "type=volume,src=data";
const SLOT_NAME: &str = "type=volume,src=data{{.Task.Slot}}";
const BIND: &str = "type=bind,src=/srv/data";

#[derive(Debug)]
struct Trial {
    kind: Kind,
    hosts: &'static [&'static str],
    line: &'static str,
    /// The value of `spec.update.drain`.
    drain: &'static str,
    concurrency: usize,
    /// The host of each replica.
    homes: Vec<&'static str>,
    mount: &'static str,
    /// Whether a deployment has stored a new token since the tasks started.
    has_new_token: bool,
    failure_action: &'static str,
    order: &'static str,
    shutdown_seconds: u64,
    deployment: Option<Deployment>,
    kill: Option<Moment>,
}

#[derive(Debug)]
struct Deployment {
    moment: Moment,
    /// Whether it changes the tasks.
    is_release: bool,
    has_token: bool,
}

/// A time after the first turn on a host with data has reached a stage.
#[derive(Debug)]
struct Moment(Stage, Duration);

#[derive(Debug, Clone, Copy)]
enum Stage {
    Blocked,
    Pinned,
    Stopped,
    Returning,
}

pub(crate) fn run(seed: u64) -> Result<(), String> {
    let trial = Trial::draw(&mut SmallRng::seed_from_u64(seed), Kind::of(seed));
    block_on_simulated(trial.play()).map_err(|why| format!("{trial:?}\n{why}"))
}

impl Trial {
    fn draw(rng: &mut SmallRng, kind: Kind) -> Self {
        let hosts = if rng.random_ratio(1, 4) {
            ONLY_MANAGERS
        } else {
            WITH_WORKERS
        };
        let replicas = *[1, 1, 1, 2, 2, 3].choose(rng).unwrap();
        Self {
            kind,
            hosts,
            line: LINES.choose(rng).unwrap(),
            drain: ["always", "upgrades"].choose(rng).unwrap(),
            concurrency: rng.random_range(1..=2),
            homes: hosts.sample(rng, replicas).copied().collect(),
            mount: [SHARED_NAME, SHARED_NAME, SLOT_NAME, BIND]
                .choose(rng)
                .unwrap(),
            has_new_token: rng.random(),
            failure_action: ["pause", "continue", "rollback"].choose(rng).unwrap(),
            order: ["stop-first", "stop-first", "start-first"]
                .choose(rng)
                .unwrap(),
            shutdown_seconds: *[0, 2, 20].choose(rng).unwrap(),
            deployment: rng.random::<bool>().then(|| Deployment {
                moment: Moment::draw(rng),
                is_release: rng.random(),
                has_token: rng.random(),
            }),
            kill: rng.random_ratio(2, 5).then(|| Moment::draw(rng)),
        }
    }

    async fn play(&self) -> Result<(), String> {
        let site = self.prepare().await;
        let original = site.fleet.service_spec("db").unwrap();
        let deployed = Cell::new(None);
        let mut runs = Vec::new();
        let deploy = async {
            deployed.set(self.deploy(&site, &original).await);
            std::future::pending().await
        };
        let ended = tokio::select! {
            biased;
            ended = self.maintain(&site, &mut runs) => ended,
            never = deploy => never,
        };
        let checked = match ended {
            Ok(()) => self.check(&site, &runs, original, deployed.take()).await,
            Err(why) => Err(why),
        };
        let printed: String = runs.iter().map(|ran| ran.printed.as_str()).collect();
        checked.map_err(|why| format!("{why}\n{printed}{}", tasks(&site)))
    }

    async fn prepare(&self) -> Site {
        let mut site = Site::installed_as(self.kind, self.hosts, &[], &[]).await;
        let Self {
            mount,
            failure_action,
            order,
            shutdown_seconds,
            ..
        } = self;
        let create = format!(
            "docker service create --quiet --name web --replicas 2 nginx &&
            docker service create --quiet --name db --replicas 0 --mount '{mount},dst=/data' \
            --update-failure-action {failure_action} --update-order {order} --with-registry-auth \
            --container-label fleet.shutdown={shutdown_seconds} --stop-grace-period 60s nginx"
        );
        site.on("m1", &create).await;
        for host in self.hosts {
            site.on(host, "mkdir -p /srv/data").await;
        }
        for (home, slot) in self.homes.iter().zip(1..) {
            let start = format!(
                "set -e; set_all() {{ for id in $(docker node ls -q); do docker node update --availability $1 $id; done; }}
                set_all pause; docker node update --availability active {home}
                docker service scale db={slot}; set_all active"
            );
            site.on("m1", &start).await;
            site.on(home, "echo row >/srv/data/table").await;
        }
        if self.has_new_token {
            site.on("m1", "docker service update --with-registry-auth db")
                .await;
        }
        if self.line == PATCH {
            site.fleet.offer_update("libc6", "true");
        }
        if self.line == APPLY {
            let setting = "hostDefaults: {all: {mcrConfig: {debug: true}}}";
            let keys = format!("{setting}\n  update: {{drain: {}}}\n  hosts:", self.drain);
            site.edits.push(("hosts:", keys.leak()));
        }
        settle().await;
        site
    }

    /// Deploys at the drawn moment, if a turn is still open then. Returns the deployed specification.
    async fn deploy(&self, site: &Site, original: &Spec) -> Option<Spec> {
        let deployment = self.deployment.as_ref()?;
        deployment.moment.wait(site).await;
        // At any other time, the swarm is free to start a new release on any node.
        if !is_pinned(site) && !is_stopped(site) {
            return None;
        }
        let mut spec = original.clone();
        if deployment.is_release {
            spec.environment.push("RELEASE=2".to_owned());
        }
        let is_stored = if deployment.has_token {
            site.fleet.deploy_with_token("db", &spec)
        } else {
            site.fleet.deploy("db", &spec)
        };
        is_stored.then_some(spec)
    }

    /// Runs the command, and repeats it after a kill, and once after a failure.
    async fn maintain(&self, site: &Site, runs: &mut Vec<Trace>) -> Result<(), String> {
        let flags = format!("--yes --concurrency {}", self.concurrency);
        let line = self.line.replace("--yes", &flags);
        let words: Vec<&str> = line.split(' ').collect();
        let kill = async {
            let Some(moment) = &self.kill else {
                return std::future::pending().await;
            };
            moment.wait(site).await;
            // A dead process cannot end its commands, as a dropped future would.
            for host in self.hosts {
                site.fleet.cut_connections(site.id(host));
            }
        };
        tokio::select! {
            biased;
            () = kill => {}
            ran = site.run(&words, None) => runs.push(ran?),
        }
        while runs.len() < 2 && runs.last().is_none_or(|ran| ran.status != 0) {
            // The lock expires meanwhile, and a script on a host reaches its deadline.
            sleep(Duration::from_mins(5)).await;
            let is_waiting = |node: &Node| node.labels.contains_key(&format!("{PREFIX}paused-for"));
            if see(site, |swarm, _| swarm.nodes.values().any(is_waiting)) {
                return Err("a node has stayed paused for another one".to_owned());
            }
            runs.push(site.run(&words, None).await?);
        }
        runs.iter().try_for_each(|ran| check_run(&site.fleet, ran))
    }

    async fn check(
        &self,
        site: &Site,
        runs: &[Trace],
        original: Spec,
        deployed: Option<Spec>,
    ) -> Result<(), String> {
        settle().await;
        let strays = self.strays(site);
        let can_block = |host: &HostId| {
            let has_volume = self.homes.iter().any(|home| site.id(home) == *host);
            deployed.is_none()
                || self.mount == SLOT_NAME
                || self.mount == SHARED_NAME && !has_volume
        };
        if let Some(host) = strays.iter().find(|host| can_block(host)) {
            return Err(format!(
                "a replica has started on {}, away from its data",
                self.hosts[host.0]
            ));
        }
        let first = &runs[0];
        let has_reported = first.status == 1 && first.event_log.contains(r#""id":"local-volume""#);
        if !strays.is_empty() && !has_reported {
            return Err(
                "a replica has started away from its data, and the run has not failed".to_owned(),
            );
        }
        if first.status != 0 && !(deployed.is_some() && has_reported) {
            return Err(format!("the run has exited with {}", first.status));
        }
        if strays.is_empty() && runs.last().is_some_and(|last| last.status != 0) {
            return Err("the repeated run has failed".to_owned());
        }
        let stored = check_clean(site, &[Some(original), deployed])?;

        let count_starts = || see(site, |swarm, _| swarm.starts.len());
        let starts = count_starts();
        assert!(site.fleet.deploy_with_token("db", &stored));
        settle().await;
        if count_starts() != starts {
            return Err("a later deployment with a new token has replaced a task".to_owned());
        }
        Ok(())
    }

    /// Returns the hosts on which a replica has started, other than the one with its data.
    fn strays(&self, site: &Site) -> Vec<HostId> {
        see(site, |swarm, _| {
            let id = &swarm.find_service("db").unwrap().id;
            let starts = swarm.starts.iter().filter(|start| start.service == *id);
            starts
                .filter(|start| start.host != site.id(self.homes[start.slot as usize - 1]))
                .map(|start| start.host)
                .collect()
        })
    }
}

/// Checks that nothing of a turn is left, and returns the specification, which must be one of the owner's.
fn check_clean(site: &Site, written: &[Option<Spec>]) -> Result<Spec, String> {
    let stored = site.fleet.service_spec("db").unwrap();
    let is_stored = |spec: &Spec| {
        stored
            == Spec {
                force: stored.force,
                token: stored.token,
                ..spec.clone()
            }
    };
    if !written.iter().flatten().any(is_stored) {
        return Err(format!("the specification is not the owner's: {stored:?}"));
    }
    if is_stopped(site) || has_blockers(site) {
        return Err("a replica is down, or a blocker is left".to_owned());
    }
    for node in see(site, |swarm, _| swarm.nodes.clone()).values() {
        let is_temporary = |key: &str| {
            let starts = ["paused", "replica.", "pins", "blockers", "drained"];
            starts
                .iter()
                .any(|start| key.starts_with(&format!("{PREFIX}{start}")))
        };
        if node.availability != Availability::Active
            || node.labels.keys().any(|key| is_temporary(key))
        {
            let Node {
                host_name,
                availability,
                labels,
                ..
            } = node;
            return Err(format!(
                "{host_name} is left as {availability:?}, with {labels:?}"
            ));
        }
    }
    Ok(stored)
}

impl Moment {
    fn draw(rng: &mut SmallRng) -> Self {
        let stages = [
            Stage::Blocked,
            Stage::Pinned,
            Stage::Stopped,
            Stage::Returning,
        ];
        // The edits of a turn take fractions of a second, and its waits much longer.
        let longest = *[300, 3_000, 30_000].choose(rng).unwrap();
        let delay = Duration::from_millis(rng.random_range(0..longest));
        Self(*stages.choose(rng).unwrap(), delay)
    }

    /// Waits for the moment. A stage that the turn does not have is replaced by the next one.
    async fn wait(&self, site: &Site) {
        let mut was_pinned = false;
        loop {
            let is_pinned = is_pinned(site);
            was_pinned |= is_pinned;
            let is_paused = |node: &Node| node.availability == Availability::Pause;
            let is_returning = was_pinned
                && (!is_pinned
                    || see(site, |swarm, _| {
                        swarm.nodes.values().filter(|node| is_paused(node)).count() > 1
                    }));
            let has_come = match self.0 {
                Stage::Blocked => is_pinned || has_blockers(site),
                Stage::Pinned => is_pinned,
                Stage::Stopped => is_returning || is_stopped(site),
                Stage::Returning => is_returning,
            };
            if has_come {
                return sleep(self.1).await;
            }
            sleep(Duration::from_millis(50)).await;
        }
    }
}

fn see<T>(site: &Site, look: impl FnOnce(&Swarm, Duration) -> T) -> T {
    enter(&site.fleet, |world, now| look(world.swarm(0), now))
}

fn is_pinned(site: &Site) -> bool {
    see(site, |swarm, _| {
        !swarm
            .find_service("db")
            .unwrap()
            .spec
            .constraints
            .is_empty()
    })
}

fn is_stopped(site: &Site) -> bool {
    see(site, |swarm, now| {
        let (running, wanted) = swarm.replicas(swarm.find_service("db").unwrap(), now);
        running < wanted
    })
}

fn has_blockers(site: &Site) -> bool {
    site.fleet.world(|world| {
        let mut volumes = world
            .hosts
            .iter()
            .flat_map(|host| host.engine.volumes.values());
        volumes.any(|volume| volume.options.contains_key("device"))
    })
}

/// Describes the starts and the remaining tasks of the service, for a failure.
fn tasks(site: &Site) -> String {
    see(site, |swarm, now| {
        let service = swarm.find_service("db").unwrap();
        let starts = swarm
            .starts
            .iter()
            .filter(|start| start.service == service.id);
        let mut lines: Vec<_> = starts
            .map(|start| {
                (
                    start.at,
                    format!("slot {} started on {:?}", start.slot, start.host),
                )
            })
            .collect();
        for task in swarm
            .tasks
            .values()
            .filter(|task| task.service == service.id)
        {
            let node = task.node.as_ref().map(|id| &swarm.nodes[id].host_name);
            let Spec {
                constraints,
                environment,
                force,
                ..
            } = &*task.spec;
            let (name, state) = (task.short_name("db"), task.state);
            let line = format!(
                "{name} created: {state:?} on {node:?}, {constraints:?} {environment:?} {force}"
            );
            lines.push((task.created, line));
        }
        lines.push((
            now,
            format!("update: {:?}", service.update.as_ref().map(|it| it.state())),
        ));
        lines.sort();
        let lines: Vec<_> = lines
            .iter()
            .map(|(at, line)| format!("{at:.1?} {line}"))
            .collect();
        lines.join("\n")
    })
}

/// A fixed trial, because few seeds drain a single replica whose pin starts an update.
#[test]
fn pin_after_a_new_token_never_triggers_the_failure_action() {
    for failure_action in ["rollback", "pause"] {
        let trial = Trial {
            kind: Kind::Debian13,
            hosts: WITH_WORKERS,
            line: "roll --yes --only w1 -- true",
            drain: "always",
            concurrency: 1,
            homes: vec!["w1"],
            mount: SHARED_NAME,
            has_new_token: true,
            failure_action,
            order: "stop-first",
            shutdown_seconds: 0,
            deployment: None,
            kill: None,
        };

        let result = block_on_simulated(trial.play());

        result.unwrap_or_else(|why| panic!("{failure_action}: {why}"));
    }
}
