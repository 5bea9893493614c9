//! Edits services through the engine's API. `docker service update` rewrites other parts of the
//! specification, so that the swarm replaces the tasks.
//!
//! The swarm spares a task only if its placement is the only difference from its service. A new registry
//! token is a second one, and no answer shows it. Any edit may therefore start an update, and so each
//! first makes updates safe for a service with data.

use std::collections::BTreeMap;
use std::time::Duration;

use phase::{Context, Failure, HostId, Persistence, Polled, Polling};
use rig::hash::sha256;
use rig::{Command, Effect};
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::run::ClusterDomain;
use crate::run::failure::explain;
use crate::run::linux_host::LinuxHost;
use crate::workloads::pin::{
    Hold, LABEL_PIN, LABEL_UNDO, Undo, node_constraint, replica_constraint,
};
use crate::workloads::service_spec::{ServiceSpec, without_own_edits};

const READ_FAILED: &str = "cannot read the specifications of services";
const WRITE_FAILED: &str = "cannot update the service";

/// A service as the managers store it. `docker service inspect` would add defaults.
#[derive(Clone)]
pub(crate) struct StoredService {
    pub(crate) parsed: ServiceSpec,
    /// All writable fields. An update must send the whole specification.
    spec: Value,
    /// Whether the stored specification has a `Placement`. An edit may add one.
    has_placement: bool,
    /// Whether an unfinished update is a reason not to edit it.
    awaits_update: bool,
    undo: Undo,
}

/// Why a service must not be edited.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// SwarmKit dereferences the missing `Placement` if a task differs from its service in nothing
    /// else, which crashes every manager. The owner may write such a specification again at any time.
    NoPlacement,
    /// An edit would continue the update that has failed.
    Paused,
    /// An edit would replace the specification to which the update can roll back.
    Updating,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    Written,
    /// The service needs no change, or no longer exists.
    Unchanged,
    Refused(Refusal),
}

/// How the swarm replaces several tasks of a service.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Pace {
    OneByOne,
    /// For tasks that wait for a node. Otherwise, the second is replaced only once the first runs.
    Together,
}

/// Changes a specification in memory.
pub(crate) type Edit<'a> = &'a (dyn Fn(&mut StoredService) + Sync);

impl StoredService {
    fn parse(mut document: Value) -> Option<Self> {
        let parsed = ServiceSpec::deserialize(&document).ok()?;
        let spec = document["Spec"].take();
        let undo = parsed.undo().unwrap_or_default();
        Some(Self {
            has_placement: spec["TaskTemplate"]["Placement"].is_object(),
            awaits_update: undo.tasks != digest(&spec),
            parsed,
            spec,
            undo,
        })
    }

    /// Returns whether its owner has changed its tasks since launchpad's last edit.
    pub(crate) fn was_deployed(&self) -> bool {
        self.undo.tasks != digest(&self.spec)
    }

    pub(crate) fn is_changed_by(&self, edit: Edit<'_>) -> bool {
        let mut edited = self.clone();
        edit(&mut edited);
        edited.spec != self.spec
    }

    /// Returns the specification, with the edits so far, as one line of JSON.
    pub(crate) fn to_json(&self) -> String {
        self.spec.to_string()
    }

    /// Permits edits although an update of its owner is unfinished. They continue that update.
    pub(crate) fn ignore_update(&mut self) {
        self.awaits_update = false;
    }

    pub(crate) fn refusal(&self) -> Option<Refusal> {
        if !self.has_placement {
            Some(Refusal::NoPlacement)
        } else if !self.awaits_update {
            None
        } else if self.parsed.is_paused() {
            Some(Refusal::Paused)
        } else if self.parsed.is_updating() {
            Some(Refusal::Updating)
        } else {
            None
        }
    }

    /// Keeps the service on the nodes of `hold` for the turn of `node`, unless it has a pin, or such a
    /// constraint of its owner.
    pub(crate) fn pin(&mut self, node: &str, hold: &Hold) {
        if self.parsed.pin().is_none() {
            self.replace_pin(Some((node, hold)));
        }
    }

    /// Replaces the pin in a forced swarm, or removes it. An unfinished update is no obstacle there:
    /// the tasks are lost, so each new one gets the current specification anyway. The update may
    /// also be that of an earlier pin, which never ends while the service has no node.
    pub(crate) fn move_pin(&mut self, node: Option<&str>) {
        self.ignore_update();
        if self.parsed.pin() != node {
            let hold = node.map(Hold::on);
            self.replace_pin(node.zip(hold.as_ref()));
        }
    }

    /// Removes the constraint of the pin for a node. Without the label, it is the operator's.
    pub(crate) fn unpin(&mut self, node: &str) {
        if self.parsed.pin() == Some(node) {
            self.replace_pin(None);
        }
    }

    /// Sets the placement of the owner, with this pin or without any.
    pub(crate) fn replace_pin(&mut self, pin: Option<(&str, &Hold)>) {
        let mut constraints: Vec<String> = self.parsed.own_constraints().cloned().collect();
        let constraint = pin.map(|(node, hold)| {
            if hold.is_spread() {
                replica_constraint(self.parsed.short_id())
            } else {
                node_constraint(node)
            }
        });
        let constraint = constraint.filter(|it| !constraints.contains(it));
        if constraint.is_none() && self.parsed.pin().is_none() {
            return;
        }
        let placement = &mut self.spec["TaskTemplate"]["Placement"];
        if let Some(own) = self.undo.max_replicas.take() {
            placement["MaxReplicas"] = json!(own);
        }
        let pin = pin.zip(constraint);
        if let Some(((_, hold), constraint)) = &pin {
            constraints.push(constraint.clone());
            let own = placement["MaxReplicas"].as_u64().unwrap_or_default();
            if hold.is_one_per_node && own != 1 {
                self.undo.max_replicas = usize::try_from(own).ok();
                placement["MaxReplicas"] = json!(1);
            }
        }
        placement["Constraints"] = json!(constraints);
        if let Some(((node, _), _)) = pin {
            self.spec["Labels"][LABEL_PIN] = json!(node);
        }
        self.update_safely(Pace::OneByOne);
    }

    /// Changes the settings with which the swarm replaces tasks, until [`Self::restore_updates`].
    pub(crate) fn update_safely(&mut self, pace: Pace) {
        let config = &self.spec["UpdateConfig"];
        let mut changes = Vec::new();
        // Two containers would use the same data.
        if config["Order"] == "start-first" {
            changes.push(("Order", json!("stop-first")));
        }
        // A rollback would remove the pin.
        if config["FailureAction"] == "rollback" {
            changes.push(("FailureAction", json!("pause")));
        }
        // Replicas that are replaced together can exchange their nodes.
        let parallelism = match pace {
            Pace::OneByOne => 1,
            Pace::Together => 0,
        };
        let has_several = self.spec["Mode"]["Replicated"]["Replicas"].as_u64() > Some(1);
        if has_several && config["Parallelism"].as_u64().unwrap_or(1) != parallelism {
            changes.push(("Parallelism", json!(parallelism)));
        }
        for (key, value) in changes {
            self.undo.adds_update |= self.spec["UpdateConfig"].is_null();
            let own = std::mem::replace(&mut self.spec["UpdateConfig"][key], value);
            self.undo.update.entry(key.to_owned()).or_insert(own);
        }
        self.undo.tasks = digest(&self.spec);
        self.store_undo();
    }

    /// Gives a service without a pin its own settings for updates again.
    pub(crate) fn restore_updates(&mut self) {
        if self.parsed.pin().is_some() || self.undo.update.is_empty() {
            return;
        }
        for (key, own) in std::mem::take(&mut self.undo.update) {
            self.spec["UpdateConfig"][key] = own;
        }
        if std::mem::take(&mut self.undo.adds_update)
            && let Some(spec) = self.spec.as_object_mut()
        {
            spec.remove("UpdateConfig");
        }
        self.store_undo();
    }

    fn store_undo(&mut self) {
        self.spec["Labels"][LABEL_UNDO] = json!(json!(self.undo).to_string());
    }

    /// Removes the labels that the other edits have left. If this were part of an earlier write, `docker
    /// service rollback` would bring the pin or its settings back.
    pub(crate) fn unlabel(&mut self) {
        if self.parsed.pin().is_none()
            && let Some(labels) = self.spec.get_mut("Labels").and_then(Value::as_object_mut)
        {
            labels.remove(LABEL_PIN);
            labels.remove(LABEL_UNDO);
        }
    }

    /// Makes the swarm replace all tasks, including those that have completed.
    pub(crate) fn force_update(&mut self) {
        let count = &mut self.spec["TaskTemplate"]["ForceUpdate"];
        *count = json!(count.as_u64().unwrap_or_default().saturating_add(1));
    }

    /// Applies `edit`, and writes the result if that is safe. The
    /// manager rejects the write if the service has changed since it was read.
    pub(crate) async fn write(
        mut self,
        manager: &LinuxHost,
        edit: Edit<'_>,
    ) -> Result<Outcome, Failure> {
        let before = self.spec.clone();
        edit(&mut self);
        if self.spec == before {
            return Ok(Outcome::Unchanged);
        }
        if let Some(refusal) = self.refusal() {
            return Ok(Outcome::Refused(refusal));
        }
        let url = format!(
            "http://localhost/services/{}/update?version={}",
            self.parsed.id, self.parsed.version.index
        );
        let command = curl("update a service", Effect::Change)
            .args([
                "-H",
                "Content-Type: application/json",
                "-w",
                " %{http_code}",
            ])
            .args(["--data-binary", "@-", &url])
            .stdin(self.spec.to_string());
        let output = manager.run(command).await;
        let output = output.map_err(|error| explain(WRITE_FAILED, &error))?;
        let answer = output.stdout_text();
        let (body, status) = answer.rsplit_once(' ').unwrap_or_default();
        if status == "200" {
            return Ok(Outcome::Written);
        }
        let failure = rejected(
            WRITE_FAILED,
            &serde_json::from_str(body).unwrap_or_default(),
        );
        if status == "400" || status == "403" {
            return Err(failure.lasting(Persistence::Permanent));
        }
        Err(failure)
    }
}

/// Reads the services with these ids, and omits those that no longer exist.
pub(crate) async fn read(
    manager: &LinuxHost,
    ids: impl IntoIterator<Item = &String>,
) -> Result<Vec<StoredService>, Failure> {
    let parse = |answer: Value| {
        let failure = rejected(READ_FAILED, &answer);
        StoredService::parse(answer).ok_or(failure)
    };
    let answers = get(manager, "service", ids.into_iter().collect()).await?;
    answers.into_iter().map(parse).collect()
}

/// Returns the constraints with which these tasks were created, without those that no longer exist.
pub(crate) async fn constraints_of_tasks(
    manager: &LinuxHost,
    ids: Vec<&String>,
) -> Result<BTreeMap<String, Vec<String>>, Failure> {
    let parse = |task: Value| {
        let id = task["ID"].as_str();
        let id = id.ok_or_else(|| rejected(READ_FAILED, &task))?;
        let constraints = Vec::deserialize(&task["Spec"]["Placement"]["Constraints"]);
        Ok((id.to_owned(), constraints.unwrap_or_default()))
    };
    let answers = get(manager, "task", ids).await?;
    answers.into_iter().map(parse).collect()
}

async fn get(manager: &LinuxHost, kind: &str, ids: Vec<&String>) -> Result<Vec<Value>, Failure> {
    if ids.is_empty() {
        return Ok(Vec::new());
    }
    let title = format!("read the specifications of {kind}s");
    let urls = ids
        .iter()
        .map(|id| format!("http://localhost/{kind}s/{id}"));
    let command = curl(&title, Effect::Read).args(urls);
    let output = manager.run(command.sensitive_output()).await;
    let output = output.map_err(|error| explain(READ_FAILED, &error))?;
    let text = output.stdout_text();
    let answers = serde_json::Deserializer::from_str(&text).into_iter::<Value>();
    let mut answers: Vec<Value> = answers.map_while(Result::ok).collect();
    // The status of curl is that of its last request.
    if answers.len() != ids.len() {
        let message = format!("{READ_FAILED}: the engine did not answer for every {kind}");
        return Err(Failure::new(message));
    }
    answers.retain(|answer| {
        let message = answer["message"].as_str().unwrap_or_default();
        !(message.starts_with(kind) && message.ends_with(" not found"))
    });
    Ok(answers)
}

/// Edits a service, after any update that is in progress. Events are attributed to `host`.
pub(crate) async fn apply(
    cx: &Context<ClusterDomain>,
    host: HostId,
    manager: &LinuxHost,
    (id, name): (&String, &str),
    edit: Edit<'_>,
) -> Result<Outcome, Failure> {
    let attempt = || async {
        match read(manager, [id]).await?.pop() {
            Some(service) => service.write(manager, edit).await,
            None => Ok(Outcome::Unchanged),
        }
    };
    let what = format!("the service `{name}` to accept a change");
    let polling = Polling::until(cx.run.drain_timeout());
    let applied = cx.wait_until(host, &what, polling, || async {
        Ok(match attempt().await {
            Ok(Outcome::Refused(Refusal::Updating)) if !cx.stop.is_stopping() => {
                Polled::NotYet("its update is in progress".to_owned())
            }
            Ok(outcome) => Polled::Done(outcome),
            Err(failure) => Polled::failed(failure),
        })
    });
    let hint = "see `docker service ps --no-trunc NAME` on a manager, then run again";
    applied.await.map_err(|failure| failure.or_hint(hint))
}

fn digest(spec: &Value) -> String {
    sha256(without_own_edits(&spec["TaskTemplate"]).to_string())[..16].to_owned()
}

/// Returns a request to the engine's API, without its URL.
pub(crate) fn curl(title: &str, effect: Effect) -> Command {
    Command::new("curl", effect)
        .args(["-sS", "--max-time", "60", "--noproxy", "*"])
        .args(["--unix-socket", "/var/run/docker.sock"])
        .title(title)
        .timeout(Duration::from_secs(120))
        .docker()
}

/// Shows only the engine's message, because a specification can contain secrets.
fn rejected(failed: &str, answer: &Value) -> Failure {
    let message = answer["message"].as_str().unwrap_or("an unexpected answer");
    let mut failure = Failure::new(failed);
    failure
        .causes
        .push(format!("the manager answered: {message}"));
    failure
}

#[cfg(test)]
mod tests {
    use super::*;

    fn service(spec: Value, update: &str) -> StoredService {
        let document = json!({
            "ID": "s1", "Version": {"Index": 7}, "Spec": spec, "UpdateStatus": {"State": update},
        });
        StoredService::parse(document).unwrap()
    }

    fn placed(constraints: &[&str]) -> Value {
        json!({
            "Labels": {"team": "shop"},
            "TaskTemplate": {"Placement": {"Constraints": constraints}, "NewField": [1]},
        })
    }

    #[test]
    fn removing_a_pin_restores_the_specification() {
        let original = placed(&["node.role==worker"]);
        let mut stored = service(original.clone(), "completed");

        stored.pin("n1", &Hold::on("n1"));
        let mut pinned = service(stored.spec, "completed");
        assert_eq!(pinned.parsed.pin(), Some("n1"));
        pinned.unpin("n1");
        let mut unpinned = service(pinned.spec, "completed");
        unpinned.unlabel();

        assert_eq!(unpinned.spec, original);
    }

    #[test]
    fn a_pin_makes_updates_safe_until_it_is_removed() {
        let mut original = placed(&[]);
        original["Mode"] = json!({"Replicated": {"Replicas": 2}});
        original["TaskTemplate"]["Placement"]["MaxReplicas"] = json!(2);
        original["UpdateConfig"] =
            json!({"Order": "start-first", "FailureAction": "rollback", "Parallelism": 2});
        let hold = Hold {
            nodes: ["n1".to_owned(), "n2".to_owned()].into(),
            is_one_per_node: true,
        };
        let mut stored = service(original.clone(), "completed");

        stored.pin("n1", &hold);
        let pinned = stored.spec.clone();
        let edits: [Edit<'_>; 3] = [
            &|service| service.unpin("n1"),
            &StoredService::restore_updates,
            &StoredService::unlabel,
        ];
        for edit in edits {
            stored = service(stored.spec, "paused");
            edit(&mut stored);
            assert_eq!(stored.refusal(), None, "the update is launchpad's own");
        }

        assert_eq!(
            pinned["UpdateConfig"],
            json!({"Order": "stop-first", "FailureAction": "pause", "Parallelism": 1})
        );
        assert_eq!(pinned["TaskTemplate"]["Placement"]["MaxReplicas"], 1);
        assert_eq!(stored.spec, original);
    }

    #[test]
    fn the_same_constraint_of_the_operator_is_never_removed() {
        let original = placed(&["node.id==n1"]);
        let mut stored = service(original.clone(), "completed");

        stored.pin("n1", &Hold::on("n1"));
        stored.unpin("n1");

        assert_eq!(stored.spec, original);
    }

    #[test]
    fn refuses_a_missing_placement_and_an_unfinished_update() {
        for (spec, update, expected) in [
            (json!({"TaskTemplate": {}}), "", Some(Refusal::NoPlacement)),
            (placed(&[]), "paused", Some(Refusal::Paused)),
            (placed(&[]), "rollback_paused", Some(Refusal::Paused)),
            (placed(&[]), "updating", Some(Refusal::Updating)),
            (placed(&[]), "rollback_started", Some(Refusal::Updating)),
            (placed(&[]), "rollback_completed", None),
        ] {
            assert_eq!(service(spec, update).refusal(), expected, "{update}");
        }
    }
}
