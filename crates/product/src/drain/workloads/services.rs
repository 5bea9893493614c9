//! Reads the services of the swarm. A task with a health check is running only once it is healthy.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use phase::{Context, Failure, HostId};
use rig::{Command, Effect, Host};

use super::census::{Census, Kind, Place, Workload};
use super::history::{EndedTask, History, parse_age};
use super::record::DowntimeRecord;
use super::rules::{Nodes, Rules};
use super::tracker::Obstacle;
use crate::facts::{Availability, Node};
use crate::run::MkeDomain;
use crate::run::failure::explain;
use crate::run::retry::retry;

const SCRIPT: &str = include_str!("../scripts/read_services.sh");

const TITLE: &str = "read the services";
const FAILED: &str = "cannot read the services of the swarm";

/// The length of an id in `docker service ls`.
const SHORT_ID: usize = 12;

/// The argument of the script.
#[derive(Clone, Copy)]
pub(super) enum Detail {
    Tasks,
    Rules,
    GlobalRules,
}

#[derive(Debug, Default)]
pub(super) struct Services {
    pub(super) census: Census,
    /// Empty unless requested.
    pub(super) rules: BTreeMap<String, Rules>,
    /// The ids of the nodes that are drained or paused.
    pub(super) inactive: BTreeSet<String>,
    /// The ids of the nodes that are not ready.
    pub(super) unready: BTreeSet<String>,
    /// The names of the nodes that have not reported since the last election. The scheduler skips
    /// them, and a node that stays silent is down after about 30 seconds.
    unreported: Vec<String>,
    /// The number of running tasks of each service, as the swarm counts them.
    running: BTreeMap<String, usize>,
    /// The slot of each ready task, by its id.
    slots: BTreeMap<String, String>,
    /// The slots with a task that should run.
    occupied: BTreeSet<String>,
    /// The ended tasks in each slot, as far as the swarm keeps them.
    history: BTreeMap<String, History>,
}

pub(super) async fn read(
    cx: &Context<MkeDomain>,
    manager: HostId,
    detail: Detail,
) -> Result<Services, Failure> {
    let host = cx.run.host(manager)?;
    retry(cx, manager, TITLE, || query(host, detail)).await
}

/// What `status` reports about workloads.
pub(crate) struct Shortages {
    /// The services that run fewer tasks than they should, as `web (1/2)`.
    pub(crate) lacking: Vec<String>,
    /// The name of each node with an unfinished downtime, and its workloads that may still be down.
    pub(crate) unfinished: Vec<(String, Vec<String>)>,
}

pub(crate) async fn shortages(manager: &Host, nodes: &Nodes) -> Result<Shortages, Failure> {
    let services = query(manager, Detail::GlobalRules).await?;
    Ok(Shortages {
        lacking: services.lacking(nodes),
        unfinished: nodes
            .values()
            .filter_map(|node| services.unfinished(node, nodes))
            .collect(),
    })
}

async fn query(manager: &Host, detail: Detail) -> Result<Services, Failure> {
    let command = Command::script(SCRIPT, Effect::Read)
        .title(TITLE)
        .timeout(Duration::from_secs(120))
        .docker();
    let command = match detail {
        Detail::Tasks => command.arg("tasks"),
        Detail::Rules => command.arg("rules").sensitive_output(),
        Detail::GlobalRules => command.arg("global-rules").sensitive_output(),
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
    services.interpret_history();
    Ok(services)
}

impl Services {
    /// Objects to a downtime of `place` while the scheduler would overlook a node. It would put the
    /// moved tasks on nodes that already have a replica, and never move them back.
    pub(super) fn obstacle(&self, place: &Place) -> Option<Obstacle> {
        let node = self.unreported.first()?;
        let is_moved = |one: &Workload| one.is_redundant() && one.ready_on(place) > 0;
        let reason = format!("{node} has not reported to the leader of the swarm yet");
        let moves_tasks = self.census.values().any(is_moved);
        moves_tasks.then_some(Obstacle::Recovering(reason))
    }

    /// Returns how many tasks are known to have preceded a ready one in its slot.
    pub(super) fn predecessors(&self, task: &str) -> usize {
        let history = self.slots.get(task).and_then(|slot| self.history.get(slot));
        history.map_or(0, |history| history.0.len())
    }

    /// Returns the slots that are in a crash loop, each with the id of its service. If the restart delay
    /// exceeds `timeout`, one crash counts: the run could not wait for the next attempt.
    pub(super) fn crash_loops(&self, timeout: Duration) -> impl Iterator<Item = (&str, &String)> {
        self.history.iter().filter_map(move |(slot, history)| {
            let id = slot.get(..SHORT_ID)?;
            let is_slow = self.rules.get(id)?.restart_delay() > timeout;
            (history.is_crash_loop() || is_slow && history.has_just_crashed()).then_some((id, slot))
        })
    }

    /// Counts the tasks in these slots as not ready, although they run at times.
    pub(super) fn discount(&mut self, slots: &BTreeSet<String>) {
        for service in self.census.values_mut() {
            service.ready.retain(|_, tasks| {
                tasks.retain(|task| !slots.contains(&self.slots[task]));
                !tasks.is_empty()
            });
        }
    }

    /// Adds to each service why its slots have no ready task.
    fn interpret_history(&mut self) {
        let ready = BTreeSet::from_iter(self.slots.values());
        for (slot, history) in self
            .history
            .iter()
            .filter(|(slot, _)| !ready.contains(slot))
        {
            let Some(service) = slot.get(..SHORT_ID).and_then(|id| self.census.get_mut(id)) else {
                continue;
            };
            if let Some(task) = history
                .completed()
                .filter(|_| !self.occupied.contains(slot))
            {
                service.completed.insert(task.id.clone(), task.node.clone());
            }
            if let Some(error) = history.error() {
                service.delayed.remove(slot);
                service.problem.get_or_insert_with(|| error.clone());
            }
        }
    }

    /// Returns how many tasks of a service have ended, and are not replaced because of its restart
    /// policy. This requires its rules.
    pub(super) fn given_up(&self, id: &str, nodes: &Nodes) -> usize {
        let rules = self
            .rules
            .get(id)
            .filter(|one| one.restart_limits().is_some());
        let Some((service, rules)) = self.census.get(id).zip(rules) else {
            return 0;
        };
        let has_lost_task = |node: &&String| {
            nodes[*node].availability == Availability::Active
                && !service.scheduled.contains(node)
                && self.history.contains_key(&format!("{}.{node}", rules.id))
        };
        match service.kind {
            Kind::Replicated => service.desired.saturating_sub(service.scheduled.len()),
            Kind::Global => rules.eligible(nodes).filter(has_lost_task).count(),
            Kind::Job | Kind::DaemonSet | Kind::Pods(_) => 0,
        }
    }

    /// Returns how many tasks of a service should run.
    fn wanted(&self, id: &str, service: &Workload, nodes: &Nodes) -> usize {
        match service.kind {
            Kind::Job => 0,
            // The swarm does not count the tasks of a global service that it has given up on.
            Kind::Global => service.desired + self.given_up(id, nodes),
            _ => service.desired,
        }
    }

    /// Returns the workloads in the record of a node, without the services that are back. Pods are not read.
    fn unfinished(&self, node: &Node, nodes: &Nodes) -> Option<(String, Vec<String>)> {
        let mut record = DowntimeRecord::of(node)?;
        record
            .workloads
            .retain(|id, entry| match self.census.get(id) {
                Some(service) => {
                    self.running[id] < self.wanted(id, service, nodes).min(entry.ready.into())
                }
                None => !entry.workload().is_service(),
            });
        let mut names = Vec::from_iter(record.workloads.into_values().map(|entry| entry.name));
        names.sort();
        names.extend(
            record
                .is_partial
                .then(|| "any that lack replicas".to_owned()),
        );
        (!names.is_empty()).then(|| (node.hostname.clone(), names))
    }

    fn lacking(&self, nodes: &Nodes) -> Vec<String> {
        let lack = |(id, service): (&String, &Workload)| {
            let (running, wanted) = (self.running[id], self.wanted(id, service, nodes));
            (running < wanted).then(|| format!("{} ({running}/{wanted})", service.name))
        };
        let mut lacking = Vec::from_iter(self.census.iter().filter_map(lack));
        lacking.sort();
        lacking
    }

    /// Parses a line, which has words and may end with a JSON value.
    fn add(&mut self, words: &str, json: &str) -> Option<()> {
        match *Vec::from_iter(words.split(' ')) {
            ["service", id, name, _, "job", count, ..] => {
                self.add_service(id, name, Kind::Job, count)?
            }
            ["service", id, name, "replicated", count, ..] => {
                self.add_service(id, name, Kind::Replicated, count)?
            }
            ["service", id, name, "global", count, ..] => {
                self.add_service(id, name, Kind::Global, count)?
            }
            [
                "task",
                id,
                slot,
                node,
                desired @ ("Running" | "Ready" | "Complete"),
                state,
                ..,
            ] => {
                let service = self.census.get_mut(slot.get(..SHORT_ID)?)?;
                service.scheduled.push(node.to_owned());
                service
                    .delayed
                    .extend((desired == "Ready").then(|| (slot.to_owned(), node.to_owned())));
                self.occupied.insert(slot.to_owned());
                if state == "Running" {
                    service
                        .ready
                        .entry(node.to_owned())
                        .or_default()
                        .push(id.to_owned());
                    self.slots.insert(id.to_owned(), slot.to_owned());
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
                let rules: Rules = serde_json::from_str(json).ok()?;
                self.rules
                    .insert(rules.id.get(..SHORT_ID)?.to_owned(), rules);
            }
            ["node", id, state, availability, name, ..] => {
                self.unready
                    .extend((state != "Ready").then(|| id.to_owned()));
                self.inactive
                    .extend((availability != "Active").then(|| id.to_owned()));
                // A node without a name has never reported.
                self.unreported
                    .extend((state == "Unknown" && !name.is_empty()).then(|| name.to_owned()));
            }
            [""] if json.is_empty() => {}
            _ => return None,
        }
        Some(())
    }

    fn add_service(&mut self, id: &str, name: &str, kind: Kind, count: &str) -> Option<()> {
        let (running, desired) = count.split_once('/')?;
        let mut service = Workload::new(name.to_owned(), kind, name.starts_with("ucp-"));
        service.desired = desired.parse().ok()?;
        let id = id.get(..SHORT_ID)?;
        self.running.insert(id.to_owned(), running.parse().ok()?);
        self.census.insert(id.to_owned(), service);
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

    #[test]
    fn counts_only_tasks_that_run_and_should_run() {
        let mut services = Services::default();

        for (words, json) in [
            (
                "service aaaaaaaaaaaa web replicated 2/4 (max 2 per node)",
                "",
            ),
            (
                "service bbbbbbbbbbbb batch replicated job 0/1 (0/5 completed)",
                "",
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

        let expected = Workload {
            desired: 4,
            ready: BTreeMap::from([("n1".to_owned(), vec!["t1".to_owned(), "t2".to_owned()])]),
            scheduled: ["n1", "n1", "n2", ""].map(str::to_owned).into(),
            delayed: [("aaaaaaaaaaaa0123.4".to_owned(), String::new())].into(),
            is_starting: true,
            problem: Some("no suitable node".to_owned()),
            ..Workload::new("web".to_owned(), Kind::Replicated, false)
        };
        assert_eq!(services.census["aaaaaaaaaaaa"], expected);
        assert_eq!(services.lacking(&Nodes::new()), ["web (2/4)"]);
        assert_eq!(["t1", "t2"].map(|task| services.predecessors(task)), [1, 0]);
        assert_eq!(services.add("Error response from daemon", ""), None);
    }
}
