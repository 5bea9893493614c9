//! The ids and data that must survive a run, and the canaries that represent user data.
//!
//! Canaries start no processes and exist only during the run, so they do not affect it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fleet::HostId;
use fleet::daemon::disk::disk;
use fleet::daemon::mke::MANAGER_VOLUMES;
use fleet::daemon::mke::kubernetes;
use fleet::daemon::swarm::{objects, service};
use fleet::daemon::{lifecycle, msr, volume};
use fleet::engine::swarm::objects::Kind;
use fleet::engine::{Volume, container, swarm};
use fleet::world::World;
use phase::{LossKind, Resource};
use rand::SeedableRng as _;
use rand::rngs::SmallRng;

use super::layout::Layout;
use super::steps::{Steps, Target};
use super::storage::Storage;
use super::{Invariant, Violations, restart};

/// The name of every canary.
const CANARY: &str = "canary";

const DOCKERD: [&str; 2] = ["/usr/bin/dockerd", "/usr/sbin/dockerd"];

/// The swarm config that holds the MKE state. Each installation creates a new one.
const MKE_STATE: &str = "ucp-cluster-state";

/// The service that runs MKE on every node.
const MKE_AGENT: &str = "ucp-agent";

/// The volumes that all nodes of the fake MKE may have. The fake's lists are deliberately separate from the
/// product's, so that they can detect errors there.
const NODE_VOLUMES: [&str; 2] = ["ucp-controller-server-certs", "ucp-node-certs"];

/// The services of the fake MKE, except for transient ones.
const MKE_SERVICES: [&str; 4] = [
    MKE_AGENT,
    "ucp-agent-win",
    "ucp-uninstall-agent",
    "ucp-uninstall-agent-win",
];

/// Name prefix of MSR volumes.
const MSR_VOLUMES: &str = "dtr-";

/// Name prefix of the volumes that store MSR images.
const MSR_IMAGES: &str = "dtr-registry-";

/// Name prefixes of the objects that the vendor's tools create and replace as they work.
const TRANSIENT: [&str; 6] = [
    MKE_STATE,
    "ucp-backup-",
    "ucp-kubernetes-",
    "ucp-worker-agent",
    "dtr-members-",
    "dtr-phase2",
];

const KINDS: [Kind; 2] = [Kind::Config, Kind::Secret];

/// The kind, name and id of a service, config or secret.
type Object = (&'static str, String, String);

/// The state before the first step.
pub(super) struct Inventory {
    /// Number of swarms in the fleet.
    swarms: usize,
    /// The swarms that contain configured hosts, by index.
    clusters: BTreeMap<usize, Cluster>,
    keeps_engines: bool,
}

struct Cluster {
    mke: Option<String>,
    settings: swarm::Settings,
    objects: BTreeSet<Object>,
    kubernetes: Vec<String>,
    nodes: BTreeMap<String, Node>,
    /// The hosts of the MSR replicas.
    replicas: Vec<HostId>,
}

struct Node {
    host: HostId,
    /// The data in the node's engine. `None` if the host has lost its state or left the swarm.
    data: Option<BTreeSet<Data>>,
    is_manager: bool,
    is_former_manager: bool,
    could_restart: bool,
}

/// Data on a host.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Data {
    Container,
    Volume(String, Content),
}

/// What distinguishes two volumes of the same name.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Content {
    /// The creation time: a recreated volume is empty.
    Local(Duration),
    /// The mount options: the data stays on the server.
    Nfs(BTreeMap<String, String>),
}

/// An MSR replica.
#[derive(Clone)]
pub(super) struct Replica {
    pub(super) host: HostId,
    /// Whether the replica's database is stopped or missing even though the engine is running.
    pub(super) is_broken: bool,
}

impl Inventory {
    /// Creates the canaries and records everything that must survive.
    pub(super) fn take(
        world: &mut World,
        layout: &Layout,
        storage: &Storage,
        now: Duration,
    ) -> Self {
        let hosts = layout.hosts.values();
        let swarms = hosts.filter_map(|host| Some(membership(world, *host, now)?.0));
        let swarms: BTreeSet<usize> = swarms.collect();
        // Use a separate RNG for canary ids, so that the run's random sequence is unchanged.
        let rng = std::mem::replace(&mut world.rng, SmallRng::seed_from_u64(u64::MAX));
        let clusters = swarms.into_iter();
        let clusters = clusters.map(|swarm| (swarm, Cluster::take(world, swarm, storage, now)));
        let clusters = clusters.collect();
        world.rng = rng;
        Self {
            swarms: world.engines.swarms.len(),
            clusters,
            keeps_engines: layout.keeps_engines,
        }
    }

    /// Returns whether no configured host was in a swarm.
    pub(super) fn is_empty(&self) -> bool {
        self.clusters.is_empty()
    }

    /// Returns whether the node's engine was a member of the swarm.
    pub(super) fn was_member(&self, swarm: usize, node: &str) -> bool {
        let node = self
            .clusters
            .get(&swarm)
            .and_then(|one| one.nodes.get(node));
        node.is_some_and(|node| node.data.is_some())
    }

    /// Returns the initial number of MSR replicas in a swarm.
    pub(super) fn replicas(&self, swarm: usize) -> usize {
        self.clusters
            .get(&swarm)
            .map_or(0, |one| one.replicas.len())
    }

    pub(super) fn check(&self, world: &World, steps: &Steps, violations: &mut Violations) {
        // After `--force-new-cluster`, the other managers keep a copy of the swarm with the same id.
        let (old, new) = world.engines.swarms.split_at(self.swarms);
        let is_copy = |id: &str| old.iter().any(|swarm| swarm.id == id);
        if !self.clusters.is_empty() && new.iter().any(|swarm| !is_copy(&swarm.id)) {
            let what = "the run created a new swarm, although the cluster had one";
            violations.add(Invariant::Identity, what.to_owned());
        }
        for (swarm, cluster) in &self.clusters {
            let mut members = cluster.nodes.values().filter(|node| node.data.is_some());
            let is_given_up = steps.covers(&Resource::Swarm)
                || members
                    .all(|node| steps.declares_for(LossKind::Membership, Target::Host(node.host)));
            if !is_given_up {
                cluster.check(world, *swarm, steps, violations);
            }
            for node in cluster.nodes.values() {
                node.check_data(world, steps, self.keeps_engines, violations);
            }
            if !steps.covers(&Resource::RegistryImages) && cluster.has_lost_images(world) {
                violations.add(Invariant::Data, "the images in MSR are gone".to_owned());
            }
        }
    }

    pub(super) fn remove_canaries(&self, world: &mut World, now: Duration) {
        let how = || lifecycle::Removal {
            is_forced: true,
            with_volumes: false,
        };
        // Ignore missing canaries: their loss was reported as a violation or declared in the plan.
        for (swarm, cluster) in &self.clusters {
            let _ = service::remove(world, *swarm, CANARY, now);
            for kind in KINDS {
                let _ = objects::remove(world, *swarm, kind, CANARY, now);
            }
            for node in cluster.nodes.values().filter(|node| node.data.is_some()) {
                let _ = lifecycle::remove(world, node.host, CANARY, how(), now);
                let _ = volume::remove(world, node.host, CANARY, true, now);
            }
        }
    }
}

impl Cluster {
    fn take(world: &mut World, swarm: usize, storage: &Storage, now: Duration) -> Self {
        let spec = swarm::service::Spec {
            name: CANARY.to_owned(),
            image: "busybox".to_owned(),
            replicas: Some(0),
            ..swarm::service::Spec::default()
        };
        // Creation fails only if the name is taken; the existing object then serves as the canary.
        let _ = service::create(world, swarm, spec, now);
        for kind in KINDS {
            let (data, labels) = (CANARY.into(), BTreeMap::new());
            let _ = objects::create(world, swarm, kind, CANARY, data, labels, now);
        }
        let nodes = world.swarm(swarm).nodes.values();
        let nodes: Vec<_> = nodes.map(|node| (node.id.clone(), node.host)).collect();
        let replicas = nodes.iter().map(|(_, host)| replicas(world, *host));
        let replicas = replicas.max_by_key(Vec::len).unwrap_or_default();
        let nodes = nodes.into_iter().map(|(id, host)| {
            let is_member = membership(world, host, now) == Some((swarm, id.clone()));
            let data = is_member.then(|| {
                plant(world, host, now);
                let mut data = data_of(world, host);
                data.retain(|one| match one {
                    Data::Volume(name, _) => !storage.is_expendable(world, host, name),
                    Data::Container => true,
                });
                data
            });
            let could_restart = restart::check(world, host).is_ok();
            let node = Node {
                is_manager: world.swarm(swarm).nodes[&id].is_manager,
                is_former_manager: world.swarm(swarm).nodes[&id].is_manager
                    && (data.is_none() || !world.engine(host).is_running),
                host,
                data,
                could_restart,
            };
            (id, node)
        });
        Self {
            nodes: nodes.collect(),
            mke: mke_id(world, swarm),
            settings: world.swarm(swarm).settings.clone(),
            objects: objects_of(world, swarm),
            kubernetes: kubernetes::objects(world, swarm),
            replicas: replicas.iter().map(|replica| replica.host).collect(),
        }
    }

    fn check(&self, world: &World, swarm: usize, steps: &Steps, violations: &mut Violations) {
        if self.settings != world.swarm(swarm).settings {
            let what = "the settings of the swarm have changed";
            violations.add(Invariant::Identity, what.to_owned());
        }
        for (id, node) in &self.nodes {
            node.check(world, swarm, id, steps, violations);
        }
        let may_lose_mke = steps.covers(&Resource::Mke);
        for (kind, name, _) in self.objects.difference(&objects_of(world, swarm)) {
            let what = match name.as_str() {
                name if may_lose_mke && *kind == "service" && MKE_SERVICES.contains(&name) => {
                    continue;
                }
                name if steps.covers_name(name) => continue,
                CANARY => format!("the {kind} of a user is gone"),
                name => format!("the {kind} `{name}` is gone"),
            };
            violations.add(Invariant::Data, what);
        }
        if may_lose_mke {
            return;
        }
        if self.mke.is_some() && self.mke != mke_id(world, swarm) {
            let what = "MKE was removed or replaced";
            violations.add(Invariant::Identity, what.to_owned());
        }
        let left = BTreeSet::from_iter(kubernetes::objects(world, swarm));
        for object in self.kubernetes.iter().filter(|one| !left.contains(*one)) {
            violations.add(Invariant::Data, format!("the {object} is gone"));
        }
    }

    /// Returns whether all replicas have lost their image volume.
    fn has_lost_images(&self, world: &World) -> bool {
        let nodes = self.nodes.values();
        let nodes = nodes.filter(|node| self.replicas.contains(&node.host));
        let data = nodes.flat_map(|node| node.data.iter().flatten().map(|data| (node.host, data)));
        let mut images = data
            .filter(|(_, data)| data.is_volume(MSR_IMAGES))
            .peekable();
        images.peek().is_some() && !images.any(|(host, data)| data_of(world, host).contains(data))
    }
}

impl Node {
    fn check(
        &self,
        world: &World,
        swarm: usize,
        id: &str,
        steps: &Steps,
        violations: &mut Violations,
    ) {
        let declares = |kind| {
            steps.declares_for(kind, Target::Node(id.to_owned()))
                || steps.declares_for(kind, Target::Host(self.host))
        };
        let name = &world.hosts[self.host.0].name;
        let kinds = [LossKind::Manager, LossKind::Worker, LossKind::Membership];
        if kinds.into_iter().any(declares)
            || self.is_former_manager && steps.covers(&Resource::FormerManagers)
            || steps.covers(&Resource::Node(id.to_owned()))
        {
            return;
        }
        if !world.swarm(swarm).nodes.contains_key(id) {
            let what = format!("the node of {name} was removed from the swarm");
            violations.add(Invariant::Identity, what);
        }
        let now = world.swarm(swarm).nodes.get(id);
        let is_demoted = self.is_manager && now.is_some_and(|node| !node.is_manager);
        if is_demoted && !declares(LossKind::ManagerRole) {
            violations.add(Invariant::Identity, format!("{name} was demoted"));
        }
        let own = world.engine(self.host).membership.as_ref();
        if self.data.is_some() && own.is_none_or(|own| own.node != id) {
            violations.add(Invariant::Identity, format!("{name} has lost its node id"));
        }
    }

    /// Checks the engine and its data, which outlive the node.
    fn check_data(
        &self,
        world: &World,
        steps: &Steps,
        keeps_engine: bool,
        violations: &mut Violations,
    ) {
        let declares = |kind| !keeps_engine && steps.declares_for(kind, Target::Host(self.host));
        let Some(before) = self.data.as_ref().filter(|_| !declares(LossKind::Data)) else {
            return;
        };
        let name = &world.hosts[self.host.0].name;
        let files = &world.hosts[self.host.0].files;
        if keeps_engine && !DOCKERD.iter().any(|path| files.exists(path)) {
            violations.add(Invariant::Data, format!("{name} has lost its engine"));
        }
        if self.could_restart
            && !declares(LossKind::Software)
            && let Err(why) = restart::check(world, self.host)
        {
            let what = format!("the engine of {name} can no longer restart: {why}");
            violations.add(Invariant::Restart, what);
        }
        // Replica removal runs on another replica's host, so the step may not name this host.
        let may_lose_msr =
            steps.declares(LossKind::MsrReplica) || steps.declares(LossKind::Registry);
        let may_lose_mke = steps.covers(&Resource::Mke);
        for data in before.difference(&data_of(world, self.host)) {
            let what = match data {
                Data::Volume(name, _)
                    if may_lose_mke
                        && NODE_VOLUMES
                            .iter()
                            .chain(&MANAGER_VOLUMES)
                            .any(|one| one == name) =>
                {
                    continue;
                }
                _ if may_lose_msr && data.is_volume(MSR_VOLUMES) => continue,
                Data::Volume(name, _) if steps.covers_name(name) => continue,
                Data::Container => "a user's container".to_owned(),
                Data::Volume(name, _) if name == CANARY => "a user's volume".to_owned(),
                Data::Volume(name, _) => format!("the volume `{name}`"),
            };
            violations.add(Invariant::Data, format!("{name} has lost {what}"));
        }
    }
}

impl Data {
    fn is_volume(&self, prefix: &str) -> bool {
        matches!(self, Self::Volume(name, _) if name.starts_with(prefix))
    }
}

/// Returns all MSR replicas, provided that `host` runs one of them.
pub(super) fn replicas(world: &World, host: HostId) -> Vec<Replica> {
    let database = |host: HostId| {
        let mut containers = world.engine(host).containers.values();
        containers.find(|one| one.name.starts_with("dtr-rethinkdb-"))
    };
    if database(host).is_none() {
        return Vec::new();
    }
    let members = msr::members(world, host).0.into_values();
    let hosts = members.filter_map(|one| world.hosts.iter().position(|host| host.name == one.node));
    let replica = |host: HostId| Replica {
        host,
        is_broken: world.engine(host).is_running
            && database(host).is_none_or(|one| !one.state.status.is_alive()),
    };
    hosts.map(HostId).map(replica).collect()
}

/// Returns the swarm index and node id of a host, if both the swarm and the host's disk record the
/// membership.
fn membership(world: &mut World, host: HostId, now: Duration) -> Option<(usize, String)> {
    let own = world.engine(host).membership.clone()?;
    let is_known = world.swarm(own.swarm).nodes.contains_key(&own.node);
    let is_stored = disk(world, host, now).has("swarm/docker-state.json");
    (is_known && is_stored).then_some((own.swarm, own.node))
}

/// Creates a canary volume and a stopped canary container, unless the host's disk is full.
fn plant(world: &mut World, host: HostId, now: Duration) {
    let canary = Volume {
        name: CANARY.to_owned(),
        labels: BTreeMap::new(),
        created: now,
        is_anonymous: false,
        options: Default::default(),
    };
    let _ = volume::create(world, host, canary, now);
    // A container would keep the run from removing the empty image of an interrupted start test.
    let images = &world.engine(host).images;
    let image = images.iter().find(|local| !local.image.is_empty());
    let spec = container::Spec {
        image: image.map_or(CANARY, |local| &local.image.id).to_owned(),
        ..container::Spec::default()
    };
    if let Ok(id) = lifecycle::create(world, host, Some(CANARY), spec, now)
        && let Some(container) = world.engine_mut(host).containers.get_mut(&id)
    {
        // Labels inherited from the image would make the container look like part of MKE.
        container.spec.labels.clear();
    }
}

fn data_of(world: &World, host: HostId) -> BTreeSet<Data> {
    let engine = world.engine(host);
    let volumes = engine.volumes.values();
    let volumes = volumes.map(|one| {
        let content = match one.options.get("type").map(String::as_str) {
            Some("nfs") => Content::Nfs(one.options.clone()),
            Some(_) | None => Content::Local(one.created),
        };
        Data::Volume(one.name.clone(), content)
    });
    let container = engine.find(CANARY).map(|_| Data::Container);
    volumes.chain(container).collect()
}

fn objects_of(world: &World, swarm: usize) -> BTreeSet<Object> {
    let state = world.swarm(swarm);
    let services = state.services.iter();
    let services = services.map(|(id, one)| ("service", one.spec.name.clone(), id.clone()));
    let others = KINDS.into_iter().flat_map(|kind| {
        let objects = state.objects(kind).values();
        objects.map(move |one| (kind.name(), one.name.clone(), one.id.clone()))
    });
    let is_lasting = |(_, name, _): &Object| !TRANSIENT.iter().any(|one| name.starts_with(one));
    services.chain(others).filter(is_lasting).collect()
}

/// Returns the id of the MKE installation, if any. The installer writes the state config before
/// deploying the agent, so that config alone does not prove that MKE is installed.
fn mke_id(world: &World, swarm: usize) -> Option<String> {
    world.swarm(swarm).find_service(MKE_AGENT).ok()?;
    let state = world.swarm(swarm).find_object(Kind::Config, MKE_STATE);
    state.ok().map(|config| config.id)
}
