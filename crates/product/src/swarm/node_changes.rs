//! Updates swarm nodes. Concurrent updates are sent to the leader in one batch, because starting
//! `docker` for each of 30 nodes takes half a minute on a busy manager.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::mem;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use phase::Failure;
use rig::{Command, Effect};
use serde::Deserialize;
use serde_json::{Map, Value};
use tokio::sync::oneshot;

use crate::facts::{self, Availability, LABEL_DRAINED, LABEL_PAUSED, LABEL_PAUSED_FOR, NodeState};
use crate::run::failure::explain;
use crate::run::linux_host::LinuxHost;
use crate::run::marker::Marker;
use crate::tool::names::LABEL_HELD;

/// Prints a JSON object for each node id in its arguments.
const READ: &str = include_str!("scripts/read_nodes.sh");

/// Applies the node updates from stdin, and prints the result of each.
const UPDATE: &str = include_str!("scripts/update_nodes.sh");

const FAILED: &str = "cannot change the node";

/// Maximum number of ids in [`Marker::Pruned`], which every discovery reads.
const MAX_PRUNED: usize = 50;

/// Maximum number of nodes for which [`NodeQueue::label_all`] makes other updates wait.
const MAX_BATCH: usize = 200;

/// The values of labels by node id, as in [`Change::Label`].
pub(crate) type NodeLabels = BTreeMap<String, BTreeMap<String, Option<String>>>;

/// Returns the availability that the administrator has chosen, disregarding a drain or pause by launchpad.
pub(crate) fn chosen_availability(node: &facts::Node) -> Availability {
    if node.availability == Availability::Pause && node.labels.contains_key(LABEL_PAUSED_FOR) {
        return Availability::Active;
    }
    let label = node.labels.get(LABEL_DRAINED);
    let is_paused =
        node.availability == Availability::Pause && node.labels.contains_key(LABEL_PAUSED);
    match label.filter(|_| is_paused || node.availability == Availability::Drain) {
        None => node.availability.clone(),
        Some(label) if label == "pause" => Availability::Pause,
        Some(label) if label == "drain" => Availability::Drain,
        Some(_) => Availability::Active,
    }
}

/// Returns whether a node gets new tasks while launchpad does not drain it.
pub(crate) fn takes_tasks(node: &facts::Node) -> bool {
    // Nodes report late after an election. One without a host name has never reported.
    let is_expected = node.state == NodeState::Unknown && !node.hostname.is_empty();
    (node.state == NodeState::Ready || is_expected)
        && chosen_availability(node) == Availability::Active
}

/// Predicts the result of [`Change::Return`].
pub(crate) fn predict_return(node: &mut facts::Node) {
    node.availability = chosen_availability(node);
    if node.labels.remove(LABEL_DRAINED).is_some() {
        node.labels.remove(LABEL_PAUSED);
    }
}

/// A change to a node's spec. All other fields are preserved.
#[derive(Debug, Clone)]
pub(crate) enum Change {
    /// Sets labels, and removes those without a value, in one update.
    Label(BTreeMap<String, Option<String>>),
    /// Pauses an active node, and sets [`LABEL_PAUSED`] and [`LABEL_DRAINED`] in one update.
    Pause,
    /// Reverts `Pause`, but no drain.
    Unpause,
    /// Ends the pause that [`LABEL_PAUSED_FOR`] records.
    EndPause,
    /// Drains the node and sets [`LABEL_DRAINED`] in one update.
    Drain,
    /// Sets only [`LABEL_DRAINED`], before pods are evicted.
    Mark,
    /// Restores the availability that [`LABEL_DRAINED`] records, and keeps the label.
    Restore,
    /// Like `Restore`, but removes the label.
    Return,
    /// Removes [`LABEL_HELD`], so that MKE upgrades the worker.
    Release,
    /// Adds a node id to [`Marker::Pruned`].
    RecordPruned(String),
    Promote,
    Demote,
    /// Writes the spec as it is, which adds an entry to the raft log.
    Rewrite,
}

impl Change {
    /// Returns a change that sets labels.
    pub(crate) fn set_labels<'l>(labels: impl IntoIterator<Item = (&'l str, &'l str)>) -> Self {
        let owned = |(key, value): (&str, &str)| (key.to_owned(), Some(value.to_owned()));
        Self::Label(labels.into_iter().map(owned).collect())
    }

    /// Applies the change to a node's spec, and returns whether the spec has changed.
    fn apply(&self, spec: &mut Map<String, Value>) -> bool {
        let before = spec.clone();
        let labels = spec.entry("Labels").or_insert(Value::Null);
        if !labels.is_object() {
            *labels = Value::Object(Map::new());
        }
        let mark = labels.get(LABEL_DRAINED).cloned();
        let availability = before.get("Availability").and_then(Value::as_str);
        // Any other availability has been restored already, or was set by an administrator.
        let is_ours = mark.is_some()
            && (availability == Some("drain")
                || availability == Some("pause") && labels.get(LABEL_PAUSED).is_some());
        match self {
            Self::Rewrite => return true,
            Self::Pause if availability != Some("active") => return false,
            Self::Pause => {
                labels[LABEL_DRAINED] = Value::from("true");
                labels[LABEL_PAUSED] = Value::from("true");
                spec.insert("Availability".to_owned(), Value::from("pause"));
            }
            Self::Label(wanted) => {
                for (key, value) in wanted {
                    match value {
                        Some(value) => labels[key] = Value::from(value.as_str()),
                        None => remove(labels, key),
                    }
                }
            }
            Self::Drain | Self::Mark => {
                if !is_ours {
                    let inactive = availability.filter(|now| *now != "active");
                    labels[LABEL_DRAINED] = Value::from(inactive.unwrap_or("true"));
                }
                if matches!(self, Self::Drain) {
                    remove(labels, LABEL_PAUSED);
                    spec.insert("Availability".to_owned(), Value::from("drain"));
                }
            }
            Self::EndPause if labels.get(LABEL_PAUSED_FOR).is_none() => return false,
            Self::EndPause => {
                remove(labels, LABEL_PAUSED_FOR);
                if availability == Some("pause") {
                    spec.insert("Availability".to_owned(), Value::from("active"));
                }
            }
            Self::Release => remove(labels, LABEL_HELD),
            Self::Unpause if labels.get(LABEL_PAUSED).is_none() => return false,
            Self::Restore | Self::Return | Self::Unpause => {
                let Some(mark) = mark else { return false };
                remove(labels, LABEL_PAUSED);
                if !matches!(self, Self::Restore) {
                    remove(labels, LABEL_DRAINED);
                }
                if is_ours {
                    let inactive = mark.as_str().filter(|was| ["pause", "drain"].contains(was));
                    spec.insert(
                        "Availability".to_owned(),
                        inactive.unwrap_or("active").into(),
                    );
                }
            }
            Self::RecordPruned(node) => {
                let known = labels[Marker::Pruned.label()]
                    .as_str()
                    .unwrap_or_default()
                    .split(',');
                let others = known.filter(|id| !id.is_empty() && id != node);
                let ids =
                    Vec::from_iter([node.as_str()].into_iter().chain(others).take(MAX_PRUNED));
                labels[Marker::Pruned.label()] = Value::from(ids.join(","));
            }
            Self::Promote => {
                spec.insert("Role".to_owned(), Value::from("manager"));
            }
            Self::Demote => {
                spec.insert("Role".to_owned(), Value::from("worker"));
            }
        }
        *spec != before
    }
}

fn remove(labels: &mut Value, key: &str) {
    if let Some(labels) = labels.as_object_mut() {
        labels.remove(key);
    }
}

/// Pending node updates.
#[derive(Default)]
pub(crate) struct NodeQueue {
    jobs: Mutex<Vec<Job>>,
    /// Held while a batch is sent.
    turn: tokio::sync::Mutex<()>,
}

struct Job {
    node: String,
    change: Change,
    answer: oneshot::Sender<Result<(), Failure>>,
}

/// The response of `GET /nodes/{id}`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Node {
    #[serde(rename = "ID")]
    id: String,
    version: Version,
    /// All writable fields. An update must send the whole spec.
    spec: Map<String, Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Version {
    index: u64,
}

impl NodeQueue {
    /// Queues a change and flushes the queue, unless another host's task is already flushing it.
    pub(crate) async fn change(
        &self,
        leader: &LinuxHost,
        node: &str,
        change: &Change,
    ) -> Result<(), Failure> {
        loop {
            let (answer, mut answered) = oneshot::channel();
            self.jobs().push(Job {
                node: node.to_owned(),
                change: change.clone(),
                answer,
            });
            let answer = tokio::select! {
                biased;
                answer = &mut answered => answer,
                _turn = self.turn.lock() => {
                    let jobs = mem::take(&mut *self.jobs());
                    send(leader, jobs).await;
                    answered.await
                }
            };
            // If the task that was sending this job is interrupted, no result arrives, so retry.
            if let Ok(answer) = answer {
                return answer;
            }
        }
    }

    /// Labels many nodes, and returns the result for each. Fails if the manager does not answer.
    pub(crate) async fn label_all(
        &self,
        leader: &LinuxHost,
        labels: &NodeLabels,
    ) -> Result<Results, Failure> {
        let job = |(node, labels): (&String, &BTreeMap<_, _>)| Job {
            node: node.clone(),
            change: Change::Label(labels.clone()),
            answer: oneshot::channel().0,
        };
        let jobs: Vec<Job> = labels.iter().map(job).collect();
        let mut results = Results::new();
        for batch in jobs.chunks(MAX_BATCH) {
            let _turn = self.turn.lock().await;
            let (updates, mut answers) = prepare(leader, batch).await?;
            answers.extend(write_in_turn(leader, &updates).await?);
            for Job { node, .. } in batch {
                results.insert(node.clone(), answer_for(&answers, node));
            }
        }
        Ok(results)
    }

    /// Holds all other updates back, until the result is dropped.
    pub(crate) async fn hold(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.turn.lock().await
    }

    fn jobs(&self) -> MutexGuard<'_, Vec<Job>> {
        self.jobs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Applies a batch, and sends each job its result.
async fn send(leader: &LinuxHost, jobs: Vec<Job>) {
    if jobs.is_empty() {
        return;
    }
    let results = update(leader, &jobs).await;
    for job in jobs {
        let result = match &results {
            Ok(results) => answer_for(results, &job.node),
            Err(failure) => Err(failure.clone()),
        };
        // The receiver is gone if its step was interrupted.
        let _ = job.answer.send(result);
    }
}

fn answer_for(results: &Results, node: &str) -> Result<(), Failure> {
    let answer = results.get(node).cloned();
    answer.unwrap_or_else(|| Err(refused("it ended without an answer")))
}

/// Returns a command that prints a JSON object for each node.
pub(crate) fn read_nodes<'a>(nodes: impl IntoIterator<Item = &'a str>, limit: Duration) -> Command {
    Command::script(READ, Effect::Read)
        .args(nodes)
        .title("read nodes of the swarm")
        // Labels may hold secrets.
        .sensitive_output()
        .timeout(limit)
        .docker()
}

pub(crate) type Results = BTreeMap<String, Result<(), Failure>>;

/// The new spec of a node. The manager rejects it if the node has changed since `version`.
struct Update {
    node: String,
    version: u64,
    spec: Value,
}

/// A node takes about 20 ms, or several seconds if many nodes are joining and disks are busy.
fn time_limit(nodes: usize) -> Duration {
    Duration::from_secs(60 + 5 * nodes as u64)
}

/// Reads the nodes, and writes their updated specs at the same time.
async fn update(leader: &LinuxHost, jobs: &[Job]) -> Result<Results, Failure> {
    let (updates, mut results) = prepare(leader, jobs).await?;
    if updates.is_empty() {
        return Ok(results);
    }
    let mut request = String::new();
    for update in &updates {
        let _ = writeln!(
            request,
            "{} {} {}",
            update.node, update.version, update.spec
        );
    }
    let command = Command::script(UPDATE, Effect::Change).stdin(request);
    for line in write(leader, command, updates.len()).await?.lines() {
        let (node, answer) = line.split_once(' ').unwrap_or((line, ""));
        results.insert(node.to_owned(), outcome(answer));
    }
    Ok(results)
}

/// Writes specs one after another with a single `curl`. Starting one for each of 1000 nodes would
/// take the manager's processors 12 s.
async fn write_in_turn(leader: &LinuxHost, updates: &[Update]) -> Result<Results, Failure> {
    if updates.is_empty() {
        return Ok(Results::new());
    }
    let transfer = |Update {
                        node,
                        version,
                        spec,
                    }: &Update| {
        let quoted = spec.to_string().replace('\\', r"\\").replace('"', r#"\""#);
        format!(
            "url = \"http://localhost/nodes/{node}/update?version={version}\"\n\
             unix-socket = /var/run/docker.sock\nsilent\nshow-error\nmax-time = 60\n\
             header = \"Content-Type: application/json\"\n\
             write-out = \" %{{http_code}}\\t\"\ndata-binary = \"{quoted}\"\n"
        )
    };
    let transfers: Vec<String> = updates.iter().map(transfer).collect();
    let command = Command::words(["curl", "--config", "-"], Effect::Change);
    let command = command.stdin(transfers.join("next\n"));
    let answers = write(leader, command, updates.len()).await?;
    let nodes = updates.iter().map(|update| update.node.clone());
    Ok(nodes.zip(answers.split('\t').map(outcome)).collect())
}

async fn write(leader: &LinuxHost, command: Command, nodes: usize) -> Result<String, Failure> {
    let command = command
        .title("change nodes of the swarm")
        .timeout(time_limit(nodes))
        .docker();
    let written = leader.run(command).await;
    let written = written.map_err(|error| explain(FAILED, &error))?;
    Ok(written.stdout_text().into_owned())
}

/// Interprets a response that is followed by its HTTP status.
fn outcome(answer: &str) -> Result<(), Failure> {
    if answer.trim_end().ends_with(" 200") {
        return Ok(());
    }
    Err(refused(answer))
}

/// Reads the nodes, and returns what [`requests`] makes of them.
async fn prepare(leader: &LinuxHost, jobs: &[Job]) -> Result<(Vec<Update>, Results), Failure> {
    let nodes = jobs.iter().map(|job| job.node.as_str());
    let read = leader.run(read_nodes(nodes, time_limit(jobs.len()))).await;
    let read = read.map_err(|error| explain(FAILED, &error))?;
    Ok(requests(jobs, &read.stdout_text()))
}

/// Returns an update for each changed node, and the results for nodes that are already up to date
/// or could not be read. Several jobs for one node become one update, because a second one would conflict.
fn requests(jobs: &[Job], read: &str) -> (Vec<Update>, Results) {
    let mut updates = Vec::new();
    let mut results = Results::new();
    let mut seen = BTreeSet::new();
    for (job, line) in jobs.iter().zip(read.lines()) {
        if !seen.insert(&job.node) {
            continue;
        }
        let Ok(mut node) = serde_json::from_str::<Node>(line) else {
            results.insert(job.node.clone(), Err(refused(line)));
            continue;
        };
        let mut is_changed = false;
        for own in jobs.iter().filter(|other| other.node == job.node) {
            is_changed |= own.change.apply(&mut node.spec);
        }
        if !is_changed {
            results.insert(job.node.clone(), Ok(()));
            continue;
        }
        updates.push(Update {
            node: node.id,
            version: node.version.index,
            spec: Value::Object(node.spec),
        });
    }
    (updates, results)
}

/// Converts an error response, such as `{"message":"…"} 500`, to a failure.
fn refused(answer: &str) -> Failure {
    let mut objects = serde_json::Deserializer::from_str(answer).into_iter::<Value>();
    let object = objects.next().and_then(Result::ok).unwrap_or_default();
    let message = object["message"].as_str().unwrap_or(answer.trim());
    let mut failure = Failure::new(FAILED);
    failure
        .causes
        .push(format!("the leader answered: {message}"));
    failure
}

#[cfg(test)]
mod tests {
    use super::*;

    fn job(node: &str) -> Job {
        Job {
            node: node.to_owned(),
            change: Change::set_labels([("a", "b c")]),
            answer: oneshot::channel().0,
        }
    }

    #[test]
    fn updates_preserve_other_fields() {
        let read = r#"{"ID":"x1","Version":{"Index":7},"Spec":{"Name":"n","Labels":{"z":"1"},"Role":"worker"}}
{"message":"node x2 not found"}
{"ID":"x3","Version":{"Index":8},"Spec":{"Labels":null,"Availability":"drain"}}
"#;

        let (updates, results) = requests(&[job("x1"), job("x2"), job("x3"), job("x4")], read);

        let line = |it: &Update| format!("{} {} {}\n", it.node, it.version, it.spec);
        assert_eq!(
            updates.iter().map(line).collect::<String>(),
            r#"x1 7 {"Labels":{"a":"b c","z":"1"},"Name":"n","Role":"worker"}
x3 8 {"Availability":"drain","Labels":{"a":"b c"}}
"#
        );
        assert_eq!(results.len(), 1);
        let failure = results["x2"].as_ref().unwrap_err();
        assert_eq!(failure.causes, ["the leader answered: node x2 not found"]);
    }

    #[test]
    fn restores_the_availability_from_before_the_drain() {
        let applied = |change: Change, spec: &str| {
            let mut spec: Map<String, Value> = serde_json::from_str(spec).unwrap();
            let is_changed = change.apply(&mut spec);
            is_changed.then(|| Value::Object(spec).to_string())
        };
        let marked = r#"{"Availability":"drain","Labels":{"a":"b","com.mirantis.launchpad.drained":"true"}}"#;
        let active = r#"{"Availability":"active","Labels":{"a":"b"}}"#;

        assert_eq!(applied(Change::Drain, active).unwrap(), marked);
        assert_eq!(applied(Change::Return, marked).unwrap(), active);
        let paused = applied(Change::Pause, active).unwrap();
        assert_eq!(applied(Change::Drain, &paused).unwrap(), marked);
        assert_eq!(applied(Change::Return, &paused).unwrap(), active);
        let without_pods = marked.replace("drain\"", "active\"");
        assert_eq!(applied(Change::Mark, active).unwrap(), without_pods);
        assert_eq!(applied(Change::Return, &without_pods).unwrap(), active);
        for availability in ["pause", "drain"] {
            let inactive = active.replace("active", availability);
            assert_eq!(applied(Change::Pause, &inactive), None);
            let drained = applied(Change::Drain, &inactive).unwrap();
            assert_eq!(drained, marked.replace("true", availability));
            assert_eq!(applied(Change::Return, &drained).unwrap(), inactive);
        }
        assert_eq!(applied(Change::Restore, marked).unwrap(), without_pods);
        for (change, spec) in [
            (Change::Drain, marked),
            (Change::Mark, marked),
            (Change::Return, r#"{"Availability":"drain","Labels":{}}"#),
            (Change::Return, active),
        ] {
            assert_eq!(applied(change.clone(), spec), None, "{change:?} {spec}");
        }
    }
}
