//! Compares where each service with data runs with its home.

use std::collections::BTreeSet;

use config::Suggest;
use phase::{Failure, Finding};
use serde::Serialize;
use tokio::time::Instant;

use super::homes::{self, Entry, Home, Homes};
use super::inventory::{self, Inventory, Place, Questions, is_single};
use super::older;
use super::storage::{Class, Piece, Storage};
use super::tie::{self, Candidate, Protection};
use crate::check_id::CheckId;
use crate::run::Hosts;
use crate::swarm::unlisted_nodes::host_of;
use crate::workloads::model::{Kind, Workload};
use crate::workloads::read::services::Services;
use crate::workloads::text::list;

/// A service with data. The serialised form is documented in docs/formats.md.
#[derive(Debug, Clone, Serialize)]
pub struct Whereabouts {
    pub service: String,
    /// Its volumes and paths, in words.
    pub storage: Vec<String>,
    /// The host name of its home.
    pub home: Option<String>,
    /// The host names of the nodes with a ready replica.
    pub runs_on: Vec<String>,
    pub state: State,
    /// The home that a run should record.
    #[serde(skip)]
    pub(super) entry: Option<Entry>,
    #[serde(skip)]
    pub(crate) findings: Vec<Finding>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum State {
    /// No replica runs anywhere but at its home.
    Home,
    Away,
    /// The node of its home was removed, and no replica runs.
    Lost,
    /// More than one node may have its data.
    InDoubt,
    /// It has one replica, and no run has recorded its home yet.
    Unrecorded,
    /// It has no home, because each replica has data of its own.
    PerReplica,
    /// All its data is in anonymous volumes.
    Unprotectable,
    /// The labels cannot be read.
    Unknown,
}

/// The whereabouts of some services.
#[derive(Debug, Clone, Default)]
pub(crate) struct Report {
    pub(crate) services: Vec<Whereabouts>,
    /// Why the labels, or the storage of a host, cannot be read.
    pub(crate) unknown: Option<Failure>,
    /// The names whose home has ended.
    pub(super) ended: BTreeSet<String>,
}

/// One service, with all that its verdict depends on.
struct Case<'a> {
    hosts: &'a Hosts,
    inventory: &'a Inventory<'a>,
    service: &'a Workload,
    /// `None` if the labels cannot be read.
    home: Option<Home>,
    places: Vec<Place>,
    /// Its data, without anonymous volumes.
    pieces: Vec<Piece>,
    /// The other nodes on which its tasks have run.
    former: Vec<&'a str>,
}

/// Finds all services with data, for `status`.
pub(crate) async fn of_all(hosts: &Hosts, found: &Services, deadline: Instant) -> Report {
    let mut inventory = Inventory::new(hosts);
    inventory.deadline = Some(deadline);
    // In a large swarm, only the tasks of services with mounts are listed.
    let is_unlisted = |it: &Workload| is_single(it) && it.slots.is_empty() && !it.is_vendor;
    if found.workloads.values().any(is_unlisted) {
        inventory.search_everywhere().await;
    }
    locate(hosts, &mut inventory, found, |_, _| true).await
}

/// Finds the services that may be away from their data. In an ordinary swarm, this asks no host.
pub(super) async fn of_suspects(hosts: &Hosts, found: &Services) -> Report {
    let is_suspect = |service: &Workload, home: Option<&Home>| {
        let mut specs = service.spec.iter();
        specs.any(|spec| !spec.mounts().is_empty())
            && match home {
                Some(Home::Node(home)) if !is_single(service) => has_left(service, home),
                _ if !is_single(service) => false,
                Some(Home::Node(home)) => service.ready.keys().any(|node| node != home),
                Some(Home::None) => !former_nodes(hosts, found, service).is_empty(),
                Some(Home::Lost(_) | Home::InDoubt(_)) | None => true,
            }
    };
    locate(hosts, &mut Inventory::new(hosts), found, is_suspect).await
}

/// Judges the services of the operator for which `is_wanted` holds.
pub(super) async fn locate(
    hosts: &Hosts,
    inventory: &mut Inventory<'_>,
    found: &Services,
    is_wanted: impl Fn(&Workload, Option<&Home>) -> bool,
) -> Report {
    let homes = Homes::of(hosts);
    let ended = match &homes {
        Ok(homes) => ended_homes(homes, inventory, found).await,
        Err(_) => BTreeSet::new(),
    };
    let home_of = |service: &Workload| match homes.as_ref().ok()? {
        _ if ended.contains(&service.name) => Some(Home::None),
        homes => Some(homes.get(hosts, &service.name)),
    };
    let all = found.workloads.values();
    let wanted = all.filter(|it| !it.is_vendor && is_wanted(it, home_of(it).as_ref()));
    let wanted: Vec<_> = wanted
        .map(|service| (service, places(service, home_of(service).as_ref())))
        .collect();
    inventory.examine(&wanted).await;

    let data = |inventory: &Inventory<'_>, service, places: &[Place]| {
        let mut pieces = inventory.pieces(service, places);
        pieces.retain(|piece| piece.class == Class::Data);
        pieces
    };
    let lacks_home = |it: &Workload| is_single(it) && home_of(it) == Some(Home::None);
    let homeless = wanted.iter().filter(|(it, _)| lacks_home(it));
    let homeless = homeless.map(|(it, places)| (*it, data(inventory, it, places)));
    let homeless: Vec<_> = homeless.collect();
    let older = older::find(inventory, &found.workloads, &homeless).await;
    let former = |service| {
        if !lacks_home(service) {
            return Vec::new();
        }
        let mut nodes = former_nodes(hosts, found, service);
        nodes.extend(older.get(&service.id));
        nodes
    };
    let mut questions = Questions::default();
    for (service, _) in &wanted {
        for node in former(service) {
            for piece in data(inventory, service, &[(node.to_owned(), "1".to_owned())]) {
                questions.add(node, &piece.storage);
            }
        }
    }
    inventory.ask(questions).await;

    let judge = |(service, places): (_, Vec<Place>)| {
        let case = Case {
            hosts,
            inventory,
            service,
            home: home_of(service),
            pieces: data(inventory, service, &places),
            places,
            former: former(service),
        };
        case.judge()
    };
    let services: Vec<_> = wanted.into_iter().filter_map(judge).collect();
    let unreadable = homes.err().filter(|_| !services.is_empty());
    Report {
        services,
        unknown: unreadable.or(inventory.failure.clone()),
        ended,
    }
}

/// Returns the names whose home has ended, because both its service and its storage are gone. A new
/// service may have taken the name.
async fn ended_homes(
    homes: &Homes,
    inventory: &mut Inventory<'_>,
    found: &Services,
) -> BTreeSet<String> {
    let is_used = |name: &str, entry: &Entry| {
        let label = homes::label(name);
        let requires = |it: &Workload| it.spec.iter().any(|spec| spec.requires_label(&label));
        let all = || found.workloads.values();
        all().any(|it| it.id == entry.service) || all().any(requires)
    };
    let mut unused: Vec<_> = homes.entries().iter().collect();
    unused.retain(|(name, entry)| !entry.storage.is_empty() && !is_used(name, entry));
    ask_for(inventory, unused.iter().map(|(_, entry)| *entry)).await;
    unused.retain(|(_, entry)| {
        let is_gone = |it: &String| inventory.has(&entry.node, &Storage::named(it)) == Some(false);
        entry.storage.iter().all(is_gone)
    });
    unused.into_iter().map(|(name, _)| name.clone()).collect()
}

/// Asks the node of each entry for its storage.
pub(super) async fn ask_for(inventory: &mut Inventory<'_>, entries: impl Iterator<Item = &Entry>) {
    let mut questions = Questions::default();
    for entry in entries {
        for name in &entry.storage {
            questions.add(&entry.node, &Storage::named(name));
        }
    }
    inventory.ask(questions).await;
}

/// Returns the places of a service's replicas. One that does not run belongs where its data is.
pub(super) fn places(service: &Workload, home: Option<&Home>) -> Vec<Place> {
    let pin = service.spec.as_ref().and_then(|spec| spec.pin());
    let home = match home {
        Some(Home::Node(node)) if can_have_home(service) => Some(node.as_str()),
        _ => None,
    };
    let mut places = inventory::places(service, pin.or(home));
    if places.is_empty() {
        // A job has finished, or the service has no node yet.
        let ended = service.slots.values().map(|slot| slot.node.clone());
        places.extend(ended.map(|node| (node, "1".to_owned())));
    }
    if places.is_empty() {
        places.push((String::new(), "1".to_owned()));
    }
    places
}

/// A home outlives scaling to zero.
pub(super) fn can_have_home(service: &Workload) -> bool {
    service.kind == Kind::Replicated && service.desired <= 1
}

/// Returns whether a service has replicas, and none of them on a node.
fn has_left(service: &Workload, node: &str) -> bool {
    service.total() > 0 && service.slots.values().all(|slot| slot.node != node)
}

/// Returns the other nodes on which a running service has had tasks, as far as the swarm lists them.
fn former_nodes<'a>(hosts: &Hosts, found: &'a Services, service: &'a Workload) -> Vec<&'a str> {
    let (Some(spec), Some(present)) = (&service.spec, service.ready.keys().next()) else {
        return Vec::new();
    };
    let nodes = &hosts.cluster.nodes;
    let may_move = nodes
        .iter()
        .any(|(id, node)| id != present && spec.permits(id, node));
    // With a constraint, the operator has decided where the data is.
    let is_open = |id: &&str| match nodes.get(*id) {
        Some(node) => spec.permits(id, node),
        None => may_move || spec.own_constraints().next().is_none(),
    };
    let former = found.tasks_elsewhere(&service.id, present);
    let former: BTreeSet<&str> = former.map(|(_, node)| node.as_str()).collect();
    former.into_iter().filter(is_open).collect()
}

/// Returns the command that makes a node the home of a service. `None` gives a placeholder.
pub(super) fn move_command(hosts: &Hosts, service: &str, node: Option<&str>) -> String {
    let host = node.and_then(|node| host_of(hosts, node));
    let host = host.map_or("HOST", |host| hosts.run.name(host));
    hosts
        .run
        .config
        .command_line(Suggest::Move { service, host })
}

impl Case<'_> {
    fn judge(self) -> Option<Whereabouts> {
        let anonymous = self.inventory.unprotectable(self.service);
        let all = self.pieces.iter().chain(anonymous.iter().map(|it| &it.0));
        let storage: BTreeSet<&Storage> = all.map(|piece| &piece.storage).collect();
        if storage.is_empty() {
            return None;
        }
        let nodes = self.service.ready.keys();
        let mut found = Whereabouts {
            service: self.service.name.clone(),
            storage: storage.iter().map(ToString::to_string).collect(),
            home: None,
            runs_on: nodes.map(|node| self.hostname(node)).collect(),
            state: State::Unprotectable,
            entry: None,
            findings: Vec::new(),
        };
        if !self.pieces.is_empty() {
            self.compare(&mut found);
            if found.findings.is_empty() {
                found.findings.extend(self.placement(found.state));
            }
        }
        for (_, written) in anonymous {
            let (name, host) = (&self.service.name, self.hostname(&written.node));
            let message = format!(
                "the service `{name}` has data in an anonymous volume at {}, which its next task \
                 will not have",
                written.target
            );
            let hint = tie::keep_anonymous(name, &host, &written);
            found.findings.push(warning(message, hint));
        }
        Some(found)
    }

    /// Sets the state and the home, and reports a service that is not with its data.
    fn compare(&self, found: &mut Whereabouts) {
        let present = self.service.ready.keys().next();
        found.state = match (&self.home, present) {
            (Some(Home::Node(home)), Some(present))
                if !can_have_home(self.service) && has_left(self.service, home) =>
            {
                let hostname = self.hostname(home);
                found
                    .findings
                    .push(self.away(present, Some(home), &hostname));
                found.home = Some(hostname);
                State::Away
            }
            _ if !can_have_home(self.service) => State::PerReplica,
            (None, _) => State::Unknown,
            (Some(Home::Node(home)), _) => {
                found.home = Some(self.hostname(home));
                found.entry = Some(self.entry(home));
                match self.service.ready.keys().find(|node| *node != home) {
                    Some(present) => {
                        let error = self.away(present, Some(home), &self.hostname(home));
                        found.findings.push(error);
                        State::Away
                    }
                    None => {
                        found.findings.extend(self.waiting(home));
                        State::Home
                    }
                }
            }
            (Some(Home::Lost(entry)), Some(present)) => {
                found.home = Some(entry.host.clone());
                found.findings.push(self.away(present, None, &entry.host));
                State::Away
            }
            (Some(Home::Lost(entry)), None) => {
                found.home = Some(entry.host.clone());
                found.findings.extend(self.lost(&entry.host));
                State::Lost
            }
            (Some(Home::InDoubt(hosts)), _) => {
                found.findings.push(self.in_doubt(hosts));
                State::InDoubt
            }
            (Some(Home::None), _) => match self.former.iter().find(|it| self.may_have_data(it)) {
                Some(former) => {
                    let entry = Entry {
                        in_doubt: true,
                        ..self.entry(former)
                    };
                    let hosts = [entry.host.clone()];
                    found.findings.push(self.in_doubt(&hosts));
                    found.entry = Some(entry);
                    State::InDoubt
                }
                None => {
                    found.entry = present.map(|node| self.entry(node));
                    State::Unrecorded
                }
            },
        };
    }

    /// A node that does not answer may have it, unless it was an earlier node of the present host.
    fn may_have_data(&self, former: &str) -> bool {
        if !self.hosts.cluster.nodes.contains_key(former) {
            let is_older = |piece: &Piece| {
                predates_node(self.hosts, self.inventory, &piece.node, &piece.storage)
            };
            return !self
                .pieces
                .iter()
                .all(|piece| is_older(piece) == Some(true));
        }
        let place = (former.to_owned(), "1".to_owned());
        let pieces = self.inventory.pieces_at(self.service, &place);
        let mut data = pieces.iter().filter(|piece| piece.class == Class::Data);
        data.any(|piece| self.inventory.has(former, &piece.storage) != Some(false))
    }

    fn entry(&self, node: &str) -> Entry {
        let place = (node.to_owned(), "1".to_owned());
        entry(self.inventory, self.service, &place)
    }

    /// `home` is the id of the node with the host name `hostname`, unless it was removed.
    fn away(&self, present: &str, home: Option<&str>, hostname: &str) -> Finding {
        let (name, there) = (&self.service.name, self.hostname(present));
        let removed = if home.is_none() {
            ", whose node was removed"
        } else {
            ""
        };
        let message = format!(
            "the service `{name}` runs on {there}, but its data is on {hostname}{removed}: {}",
            self.storage()
        );
        let first = match home {
            _ if !can_have_home(self.service) => "scale it to one replica".to_owned(),
            Some(_) => format!("make sure that {hostname} is in service"),
            None => "put the data on a host of the cluster".to_owned(),
        };
        let back = move_command(self.hosts, name, home);
        let accept = move_command(self.hosts, name, Some(present));
        let hint = format!(
            "save what it has written on {there}. To return it to its data, {first}, and run \
             `{back}`. To accept the content on {there} instead, run `{accept}`"
        );
        CheckId::LocalVolume.error(None, message, hint)
    }

    /// Reports a service that is down with the node of its home. A pin has its own report.
    fn waiting(&self, home: &str) -> Option<Finding> {
        let is_pinned = self.service.spec.iter().any(|spec| spec.pin().is_some());
        let is_down = self.hosts.cluster.nodes.get(home)?.is_down();
        let (name, hostname) = (&self.service.name, self.hostname(home));
        let message = format!(
            "the data of the service `{name}` is on {hostname}, which is down: {}",
            self.storage()
        );
        let hint = format!(
            "bring {hostname} back. If it is lost, put the data on another host, and run `{}`",
            move_command(self.hosts, name, None)
        );
        let is_waiting = is_down && !is_pinned && self.service.total() == 0;
        (is_waiting && is_single(self.service)).then(|| warning(message, hint))
    }

    fn lost(&self, hostname: &str) -> Option<Finding> {
        let name = &self.service.name;
        let message = format!(
            "the data of the service `{name}` is on {hostname}, whose node was removed: {}",
            self.storage()
        );
        let hint = format!(
            "add {hostname} to the cluster again. Or put the data on another host, and run `{}`",
            move_command(self.hosts, name, None)
        );
        is_single(self.service).then(|| CheckId::LocalVolume.error(None, message, hint))
    }

    /// `others` are the host names of the nodes that may have the data.
    fn in_doubt(&self, others: &[String]) -> Finding {
        let name = &self.service.name;
        let present = self.service.ready.keys().next().map(|it| self.hostname(it));
        let message = match (others, present) {
            ([former], Some(present)) if *former != present => format!(
                "the service `{name}` has moved from {former} to {present}, without its local \
                 data: {}",
                self.storage()
            ),
            _ => format!(
                "the service `{name}` has run on several nodes, so it is unknown whether its data \
                 is on {}: {}",
                list(others.iter(), " or "),
                self.storage()
            ),
        };
        let hint = format!(
            "find the host with the right data, and run `{}`. If the data does not matter, add the \
             service to `spec.data.disposable`",
            move_command(self.hosts, name, None)
        );
        CheckId::LocalVolume.error(None, message, hint)
    }

    /// Reports a service that the swarm is free to move, or that requires a home and has none.
    fn placement(&self, state: State) -> Option<Finding> {
        let name = &self.service.name;
        let nodes = [&self.hosts.cluster.nodes];
        let candidate = Candidate::new(self.service, self.places.clone(), &nodes)?;
        let node = self.places.first().map(|(node, _)| node.as_str());
        let record = move_command(self.hosts, name, node);
        if state == State::Unrecorded && candidate.spec.requires_label(&homes::label(name)) {
            let message = format!("the service `{name}` requires a home, but has none");
            return Some(warning(message, format!("run `{record}`")));
        }
        // A deployment also moves a service whose tasks the swarm never replaces by itself.
        let is_free = self.service.kind == Kind::Replicated && !candidate.permitted.is_empty();
        if !is_free && candidate.tie(self.pieces.clone())?.protection == Protection::Unneeded {
            return None;
        }
        let line = homes::constraint_line(name);
        let cure = match state {
            State::Home => format!("add `{line}` to it in its stack file"),
            State::Unrecorded => {
                format!("run `{record}`, and then add `{line}` to it in its stack file")
            }
            State::PerReplica => "give the nodes of its replicas a label, require that in its \
                                  `constraints`, and set `max_replicas_per_node`"
                .to_owned(),
            State::Away | State::Lost | State::InDoubt | State::Unprotectable | State::Unknown => {
                return None;
            }
        };
        let message = format!(
            "a deployment or a failure can move the service `{name}` away from its data: {}",
            self.storage()
        );
        let hint =
            format!("{cure}. If the data may be lost, add `{name}` to `spec.data.disposable`");
        Some(warning(message, hint))
    }

    fn storage(&self) -> String {
        tie::describe(self.pieces.iter())
    }

    fn hostname(&self, node: &str) -> String {
        self.inventory.hostname(node).to_owned()
    }
}

/// Returns the entry that makes the node of a place the home of a service.
pub(super) fn entry(inventory: &Inventory<'_>, service: &Workload, place: &Place) -> Entry {
    let pieces = inventory.pieces_at(service, place);
    let data = pieces.iter().filter(|piece| piece.class == Class::Data);
    Entry {
        node: place.0.clone(),
        host: inventory.hostname(&place.0).to_owned(),
        service: service.id.clone(),
        storage: data.map(|it| it.storage.name().to_owned()).collect(),
        in_doubt: false,
    }
}

/// Returns whether a volume existed before its node joined, so that no task of this node has created it.
pub(super) fn predates_node(
    hosts: &Hosts,
    inventory: &Inventory<'_>,
    node: &str,
    storage: &Storage,
) -> Option<bool> {
    /// Engines round the time of a volume down, and the skew of a clock is an estimate.
    const MARGIN_SECONDS: f64 = 2.0;
    let skew = |host| Some(hosts.facts_of(host)?.system.clock_skew_seconds);
    let created = inventory.volume(node, storage.name())?.created_at?;
    let joined = hosts.cluster.nodes.get(node)?.created_at?;
    let ahead = skew(inventory.site(node)?.host)? - skew(hosts.cluster.leader?)?;
    Some(joined.duration_since(created).as_secs_f64() + ahead > MARGIN_SECONDS)
}

fn warning(message: String, hint: String) -> Finding {
    CheckId::LocalVolume.warning(None, message, hint)
}
