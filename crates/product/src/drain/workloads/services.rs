//! Reads the services of the swarm. A task with a health check is running only once it is healthy.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use phase::{Context, Failure, HostId};
use rig::{Command, Effect, Host};

use super::census::{Census, CrashLoops, Kind, NextTask, Place, Slot, Workload};
use super::history::{EndedTask, History, parse_age};
use super::rules::Rules;
use super::tracker::Obstacle;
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
    /// Like `Rules`, only for the services that may lack replicas.
    Incomplete,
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
    pub(super) running: BTreeMap<String, usize>,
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

pub(super) async fn query(manager: &Host, detail: Detail) -> Result<Services, Failure> {
    let command = Command::script(SCRIPT, Effect::Read)
        .title(TITLE)
        .timeout(Duration::from_secs(120))
        .docker();
    let command = match detail {
        Detail::Tasks => command.arg("tasks"),
        Detail::Rules => command.arg("rules").sensitive_output(),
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

    /// Returns how many ended tasks the swarm keeps of a slot.
    pub(super) fn predecessors(&self, slot: &str) -> usize {
        self.history.get(slot).map_or(0, |history| history.0.len())
    }

    /// If the restart delay exceeds `timeout`, one crash counts as a loop: the run could not wait for
    /// the next attempt.
    pub(super) fn crash_loops(&self, timeout: Duration) -> CrashLoops {
        let mut loops = CrashLoops::new();
        for (slot, history) in &self.history {
            let id = slot.get(..SHORT_ID).unwrap_or_default();
            let is_slow = self
                .rules
                .get(id)
                .is_some_and(|one| one.restart_delay() > timeout);
            if history.is_crash_loop() || is_slow && history.has_just_crashed() {
                loops.entry(id.to_owned()).or_default().insert(slot.clone());
            }
        }
        loops
    }

    /// Returns the services whose tasks keep completing, and are started again.
    pub(super) fn periodic(&self) -> BTreeSet<String> {
        let slots = self
            .history
            .iter()
            .filter(|(_, history)| history.is_periodic());
        slots
            .filter_map(|(slot, _)| Some(slot.get(..SHORT_ID)?.to_owned()))
            .collect()
    }

    /// Adds to each slot how its latest task has ended.
    fn interpret_history(&mut self) {
        for (name, history) in &self.history {
            let service = name.get(..SHORT_ID).and_then(|id| self.census.get_mut(id));
            let Some((service, latest)) = service.zip(history.0.first()) else {
                continue;
            };
            let vacant = || Slot {
                node: latest.node.clone(),
                ..Slot::default()
            };
            let slot = service.slots.entry(name.clone()).or_insert_with(vacant);
            slot.has_failed = matches!(latest.state.as_str(), "Failed" | "Rejected");
            slot.crashed_after = history.crashed_after();
            slot.completed = (latest.state == "Complete").then(|| latest.id.clone());
            if let Some(error) = history.error().filter(|_| slot.ready.is_none()) {
                service.problem.get_or_insert_with(|| error.clone());
                if slot.task == NextTask::Delayed {
                    slot.task = NextTask::Scheduled;
                }
            }
        }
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
                let slot = service.slots.entry(slot.to_owned()).or_default();
                // During an update, a slot can have two tasks.
                if slot.ready.is_none() {
                    node.clone_into(&mut slot.node);
                    slot.ready = (state == "Running").then(|| id.to_owned());
                    slot.task = if desired == "Ready" {
                        NextTask::Delayed
                    } else {
                        NextTask::Scheduled
                    };
                }
                if state == "Running" {
                    service
                        .ready
                        .entry(node.to_owned())
                        .or_default()
                        .push(id.to_owned());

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
            slots: services.census["aaaaaaaaaaaa"].slots.clone(),
            is_starting: true,
            problem: Some("no suitable node".to_owned()),
            ..Workload::new("web".to_owned(), Kind::Replicated, false)
        };
        assert_eq!(services.census["aaaaaaaaaaaa"], expected);
        let slots = expected.slots.iter().map(|(name, slot)| {
            (
                slot.ready.as_deref(),
                slot.task,
                services.predecessors(name),
            )
        });
        let (now, later) = (NextTask::Scheduled, NextTask::Delayed);
        assert_eq!(
            Vec::from_iter(slots),
            [
                (Some("t1"), now, 1),
                (Some("t2"), now, 0),
                (None, now, 0),
                (None, later, 0)
            ]
        );
        assert_eq!(services.add("Error response from daemon", ""), None);
    }
}
