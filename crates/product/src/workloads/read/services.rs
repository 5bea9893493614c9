//! Reads the services of the swarm. A task with a health check is running only once it is healthy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use phase::{Context, Failure, HostId};
use rig::{Command, Effect, Host};

use super::history::{EndedTask, History, parse_age};
use crate::run::ClusterDomain;
use crate::run::failure::explain;
use crate::run::retry::retry;
use crate::tool::origin::Origin;
use crate::workloads::ids::NodeId;
use crate::workloads::model::{Kind, Presence, Slot, Workload, Workloads};
use crate::workloads::pin::BLOCKER_PATH;
use crate::workloads::service_spec::{SHORT_ID, ServiceSpec};

const SCRIPT: &str = include_str!("read_services.sh");

const TITLE: &str = "read the services";
const FAILED: &str = "cannot read the services of the swarm";

/// How long a task must have run to count as more than one attempt of a crash loop.
pub(crate) const SERVING_AGE: Duration = Duration::from_secs(5);

/// The specifications of services, by their ids.
pub(crate) type Specifications = BTreeMap<String, Arc<ServiceSpec>>;

/// The argument of the script.
#[derive(Clone, Copy)]
pub(crate) enum Detail {
    Tasks,
    Specs,
    /// Like `Specs`, but in a large swarm, with the tasks only of the services that may lack replicas, or
    /// have mounts.
    Incomplete,
}

#[derive(Debug, Default)]
pub(crate) struct Services {
    pub(crate) workloads: Workloads,
    /// The specifications that were requested, until [`Self::specify`] takes them.
    pub(crate) specs: BTreeMap<String, ServiceSpec>,
    /// The nodes that get no new tasks, by their ids.
    unavailable: BTreeMap<NodeId, Presence>,
    /// The names of the nodes that have not reported since the last election. The scheduler skips
    /// them, and a node that stays silent is down after about 30 seconds.
    pub(crate) unreported: Vec<String>,
    /// The number of running tasks of each service, by its id, as the swarm counts them.
    pub(crate) running: BTreeMap<String, usize>,
    /// The node of each task that was last reported as running, by the id of its service.
    pub(crate) running_on: BTreeMap<String, Vec<String>>,
    /// The ids of the services with a task that runs, and has not just started.
    pub(crate) serving: BTreeSet<String>,
    /// The ids of the services with a task that a blocker has kept from starting.
    pub(crate) blocked: BTreeSet<String>,
    /// The id and the node of each task whose container may have run, by the id of its service.
    started: BTreeMap<String, Vec<(String, String)>>,
    /// The services by their ids, until all lines are parsed.
    listed: BTreeMap<String, Workload>,
    /// The ended tasks in each slot, as far as the swarm keeps them.
    history: BTreeMap<String, History>,
}

pub(crate) async fn read(
    cx: &Context<ClusterDomain>,
    manager: HostId,
    detail: Detail,
) -> Result<Services, Failure> {
    let host = cx.run.host(manager)?;
    retry(cx, manager, TITLE, || query(host, detail)).await
}

pub(crate) async fn query(manager: &Host, detail: Detail) -> Result<Services, Failure> {
    let command = Command::script(SCRIPT, Effect::Read)
        .title(TITLE)
        .timeout(Duration::from_secs(120))
        .docker();
    let command = match detail {
        Detail::Tasks => command.arg("tasks"),
        Detail::Specs => command.arg("rules").sensitive_output(),
        Detail::Incomplete => command.arg("incomplete").sensitive_output(),
    };
    let output = manager.run(command).await;
    let output = output.map_err(|error| explain(FAILED, &error))?;
    let mut services = Services::default();
    for line in output.stdout_text().lines() {
        // A specification can contain secrets.
        let start = line.split(['{', '"']).next().unwrap_or_default();
        let unexpected = || Failure::new(format!("{FAILED}: unexpected line `{start}`"));
        services
            .add(start, &line[start.len()..])
            .ok_or_else(unexpected)?;
    }
    services.interpret();
    Ok(services)
}

impl Services {
    pub(crate) fn presence(&self, node: &NodeId) -> Presence {
        self.unavailable
            .get(node)
            .copied()
            .unwrap_or(Presence::InService)
    }

    /// Returns the id and the node of each task of a service that has run on another node than `node`.
    pub(crate) fn tasks_elsewhere<'a>(
        &'a self,
        service: &str,
        node: &'a str,
    ) -> impl Iterator<Item = &'a (String, String)> {
        let tasks = self.started.get(service).into_iter().flatten();
        tasks.filter(move |(_, other)| other != node && !other.is_empty())
    }

    /// Moves the specifications to `known`, and gives each service its own. Returns whether all have one.
    pub(crate) fn specify(&mut self, known: &mut Specifications) -> bool {
        let new = std::mem::take(&mut self.specs).into_iter();
        for (id, mut spec) in new {
            if let Some(earlier) = known.get(&id) {
                spec.storage.clone_from(&earlier.storage);
            }
            known.insert(id, Arc::new(spec));
        }
        for service in self.workloads.values_mut() {
            service.spec = known.get(&service.id).cloned();
            service.has_health_check = service
                .spec
                .as_deref()
                .is_some_and(ServiceSpec::has_health_check);
        }
        self.workloads.values().all(|one| one.spec.is_some())
    }

    /// Adds the history to each slot, and fills `workloads`.
    fn interpret(&mut self) {
        // The global services of MKE cannot move, and the waits for MKE cover them.
        self.listed
            .retain(|_, one| one.kind != Kind::Global || !one.is_agent());
        for (name, history) in std::mem::take(&mut self.history) {
            let service = name.get(..SHORT_ID).and_then(|id| self.listed.get_mut(id));
            let Some((service, latest)) = service.zip(history.0.first()) else {
                continue;
            };
            // A server exits with 0 when it is stopped as a canary, but never twice in a row in one slot.
            let may_be_canaries = service.is_redundant() && !history.completes_repeatedly();
            // If another task has been running all that time, the exits are a fault of this slot.
            service.is_periodic |= !may_be_canaries
                && history.periodic_since().is_some_and(|since| {
                    let mut running = service.slots.values().filter(|slot| slot.ready.is_some());
                    running.all(|slot| slot.age.is_some_and(|age| age <= since))
                });
            let vacant = || Slot {
                node: latest.node.clone(),
                ..Slot::default()
            };
            let slot = service.slots.entry(name).or_insert_with(vacant);
            slot.has_failed = latest.has_failed();
            slot.completed = latest.has_completed().then(|| latest.id.clone());
            slot.pattern = history.pattern();
            slot.exits = history.exits();
            // A node that is down does not report when its task has ended.
            slot.was_cut_off = latest.state == "Running";
            if !slot.was_cut_off {
                slot.outage = history.outage();
            }
            slot.predecessors = history.0.len();
            if slot.ready.is_none()
                && let Some(error) = history.error()
            {
                service.problem.get_or_insert_with(|| error.clone());
                slot.is_delayed = false;
            }
        }
        for mut service in std::mem::take(&mut self.listed).into_values() {
            service.count_ready();
            self.workloads.insert(service.key(), service);
        }
    }

    /// Parses a line, which has words and may end with a JSON value.
    fn add(&mut self, words: &str, json: &str) -> Option<()> {
        let words: Vec<&str> = words.split(' ').collect();
        if let ["task", id, slot, node, desired, state, ref age @ ..] = *words {
            let service = slot.get(..SHORT_ID)?.to_owned();
            let has_ended = matches!(desired, "Shutdown" | "Remove");
            // These tasks have never run, so they say nothing about the service or their node.
            if has_ended && json.contains(BLOCKER_PATH) {
                self.blocked.insert(service);
                return Some(());
            } else if has_ended && node.is_empty() {
                return Some(());
            }
            if state == "Running" {
                let nodes = self.running_on.entry(service.clone()).or_default();
                nodes.push(node.to_owned());
                if desired == "Running" && parse_age(age).is_none_or(|age| age >= SERVING_AGE) {
                    self.serving.insert(service.clone());
                }
            }
            if matches!(
                state,
                "Starting" | "Running" | "Complete" | "Failed" | "Shutdown" | "Orphaned"
            ) && !json.contains(BLOCKER_PATH)
            {
                let tasks = self.started.entry(service).or_default();
                tasks.push((id.to_owned(), node.to_owned()));
            }
        }
        match *words {
            ["service", id, name, _, "job", count, ..] => {
                self.add_service(id, name, Kind::Job, count, json)?
            }
            ["service", id, name, "replicated", count, ..] => {
                self.add_service(id, name, Kind::Replicated, count, json)?
            }
            ["service", id, name, "global", count, ..] => {
                self.add_service(id, name, Kind::Global, count, json)?
            }
            [
                "task",
                id,
                slot,
                node,
                desired @ ("Running" | "Ready" | "Complete"),
                state,
                ref age @ ..,
            ] => {
                let service = self.listed.get_mut(slot.get(..SHORT_ID)?)?;
                let slot = service.slots.entry(slot.to_owned()).or_default();
                // During an update, a slot can have two tasks.
                if slot.ready.is_none() {
                    node.clone_into(&mut slot.node);
                    slot.ready = (state == "Running").then(|| id.to_owned());
                    slot.attempt = Some(id.to_owned());
                    slot.age = parse_age(age);
                    // The scheduler dates a pending task anew whenever anything in the swarm changes.
                    slot.outage = slot.age.filter(|_| state != "Pending");
                    slot.is_delayed = desired == "Ready";
                }
                if state == "Running" {
                    return Some(());
                }
                service.is_starting |=
                    matches!(state, "Assigned" | "Accepted" | "Preparing" | "Starting");
                let error = parse_error(json)?;
                if !error.is_empty() {
                    service.problem = Some(error);
                }
            }
            ["task", id, slot, node, _, state, ref age @ ..] => {
                let history = self.history.entry(slot.to_owned()).or_default();
                history.0.push(EndedTask {
                    id: id.to_owned(),
                    node: node.to_owned(),
                    state: state.to_owned(),
                    age: parse_age(age),
                    error: parse_error(json)?,
                });
            }
            ["rules", ""] => {
                let spec = ServiceSpec::parse(json)?;
                self.specs.insert(spec.short_id().to_owned(), spec);
            }
            ["node", id, state, _, name, ..] => {
                let presence = if state == "Ready" {
                    Presence::Inactive
                } else {
                    Presence::Unready
                };
                self.unavailable.insert(NodeId::new(id), presence);
                // A node without a name has never reported.
                self.unreported
                    .extend((state == "Unknown" && !name.is_empty()).then(|| name.to_owned()));
            }
            [""] if json.is_empty() => {}
            _ => return None,
        }
        Some(())
    }

    fn add_service(
        &mut self,
        id: &str,
        name: &str,
        kind: Kind,
        count: &str,
        image: &str,
    ) -> Option<()> {
        let origin = Origin::of(name, serde_json::from_str(image).ok()?);
        let (running, desired) = count.split_once('/')?;
        let mut service = Workload::new(name.to_owned(), kind);
        service.is_vendor = origin.is_vendor();
        service.is_add_on = origin == Origin::AddOn;
        service.desired = desired.parse().ok()?;
        let id = id.get(..SHORT_ID)?;
        id.clone_into(&mut service.id);
        self.running.insert(id.to_owned(), running.parse().ok()?);
        self.listed.insert(id.to_owned(), service);
        Some(())
    }
}

/// Parses the error of a task, which the client puts in quotes of its own.
fn parse_error(json: &str) -> Option<String> {
    let error: String = serde_json::from_str(json).ok()?;
    Some(error.trim_matches('"').to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workloads::ids::WorkloadKey;

    #[test]
    fn counts_only_tasks_that_run_and_should_run() {
        let mut services = Services::default();

        for (words, json) in [
            (
                "service aaaaaaaaaaaa web replicated 2/4 (max 2 per node) ",
                r#""nginx:1""#,
            ),
            (
                "service bbbbbbbbbbbb batch replicated job 0/1 (0/5 completed) ",
                r#""alpine:3""#,
            ),
            (
                "task t0 aaaaaaaaaaaa0123.1 n2 Shutdown Running 9 minutes ago ",
                r#""""#,
            ),
            (
                "task t1 aaaaaaaaaaaa0123.1 n1 Running Running 3 minutes ago ",
                r#""""#,
            ),
            (
                "task t2 aaaaaaaaaaaa0123.2 n1 Running Running about a minute ago ",
                r#""""#,
            ),
            (
                "task t3 aaaaaaaaaaaa0123.3 n2 Running Starting 2 seconds ago ",
                r#""""#,
            ),
            (
                "task t4 aaaaaaaaaaaa0123.4  Ready Pending 2 seconds ago ",
                r#""\"no suitable node\"""#,
            ),
        ] {
            assert_eq!(services.add(words, json), Some(()), "{words}");
        }

        services.interpret();

        let web = &services.workloads[&WorkloadKey::new("service/web")];
        assert_eq!((web.desired, web.total(), web.is_starting), (4, 2, true));
        assert_eq!(web.ready["n1"], ["t1", "t2"]);
        assert_eq!(web.problem.as_deref(), Some("no suitable node"));
        let slots = web
            .slots
            .values()
            .map(|slot| (&*slot.node, slot.is_delayed, slot.predecessors));
        assert_eq!(
            Vec::from_iter(slots),
            [
                ("n1", false, 1),
                ("n1", false, 0),
                ("n2", false, 0),
                ("", true, 0)
            ]
        );
        let outage = |slot: &str| web.slots[&format!("aaaaaaaaaaaa0123.{slot}")].outage;
        assert_eq!(outage("3").map(|it| it.as_secs()), Some(2));
        assert_eq!(outage("4"), None, "the age of a pending task says nothing");
        assert_eq!(services.add("Error response from daemon", ""), None);
    }
}
