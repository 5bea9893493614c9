//! Edits services through the engine's API, which keeps their tasks running. `docker service update`
//! rewrites other parts of the specification, so that the swarm replaces the tasks.

use std::time::Duration;

use phase::{Context, Failure, HostId, Persistence, Polled, Polling};
use rig::{Command, Effect};
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::run::ClusterDomain;
use crate::run::failure::explain;
use crate::run::linux_host::LinuxHost;
use crate::workloads::service_spec::{LABEL_PIN, ServiceSpec, pin_constraint};

const READ_FAILED: &str = "cannot read the specifications of services";
const WRITE_FAILED: &str = "cannot update the service";

/// A service as the managers store it. `docker service inspect` would add defaults.
pub(crate) struct StoredService {
    pub(crate) parsed: ServiceSpec,
    /// All writable fields. An update must send the whole specification.
    spec: Value,
    /// Whether the stored specification has a `Placement`. An edit may add one.
    has_placement: bool,
    /// Whether an unfinished update is a reason not to edit it.
    awaits_update: bool,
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

/// Changes a specification in memory.
pub(crate) type Edit<'a> = &'a (dyn Fn(&mut StoredService) + Sync);

impl StoredService {
    fn parse(mut document: Value) -> Option<Self> {
        Some(Self {
            parsed: ServiceSpec::deserialize(&document).ok()?,
            has_placement: document["Spec"]["TaskTemplate"]["Placement"].is_object(),
            spec: document["Spec"].take(),
            awaits_update: true,
        })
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

    /// Keeps the service on a node, unless it has a pin or a constraint for that node already.
    pub(crate) fn pin(&mut self, node: &str) {
        let mut constraints = self.parsed.constraints().to_vec();
        if self.parsed.pin().is_none() && !constraints.contains(&pin_constraint(node)) {
            constraints.push(pin_constraint(node));
            self.spec["TaskTemplate"]["Placement"]["Constraints"] = json!(constraints);
            self.spec["Labels"][LABEL_PIN] = json!(node);
        }
    }

    /// Replaces the pin in a forced swarm, or removes it. An unfinished update is no obstacle there:
    /// the tasks are lost, so each new one gets the current specification anyway. The update may
    /// also be that of an earlier pin, which never ends while the service has no node.
    pub(crate) fn move_pin(&mut self, node: Option<&str>) {
        self.awaits_update = false;
        let old = self.parsed.pin().map(pin_constraint);
        let new = node.map(pin_constraint);
        let mut constraints = self.parsed.constraints().to_vec();
        if old == new || old.is_none() && new.iter().any(|it| constraints.contains(it)) {
            return;
        }
        constraints.retain(|constraint| Some(constraint) != old.as_ref());
        if let Some(labels) = self.spec["Labels"].as_object_mut() {
            labels.remove(LABEL_PIN);
        }
        if let Some(constraint) = new.filter(|it| !constraints.contains(it)) {
            constraints.push(constraint);
            self.spec["Labels"][LABEL_PIN] = json!(node);
        }
        self.spec["TaskTemplate"]["Placement"]["Constraints"] = json!(constraints);
    }

    /// Removes the constraint of the pin to a node. Without the label, it is the operator's.
    pub(crate) fn unpin(&mut self, node: &str) {
        if self.parsed.pin() == Some(node) {
            let mut constraints = self.parsed.constraints().to_vec();
            constraints.retain(|constraint| *constraint != pin_constraint(node));
            self.spec["TaskTemplate"]["Placement"]["Constraints"] = json!(constraints);
        }
    }

    /// Removes the label that [`Self::unpin`] has left. If both were one write, `docker service
    /// rollback` would bring the pin back.
    pub(crate) fn unlabel(&mut self) {
        if self.parsed.pin().is_none()
            && let Some(labels) = self.spec.get_mut("Labels").and_then(Value::as_object_mut)
        {
            labels.remove(LABEL_PIN);
        }
    }

    /// Makes the swarm replace all tasks, including those that have completed.
    pub(crate) fn force_update(&mut self) {
        let count = &mut self.spec["TaskTemplate"]["ForceUpdate"];
        *count = json!(count.as_u64().unwrap_or_default().saturating_add(1));
    }

    /// Applies `edit`, and writes the result if that is safe. This is the only place that writes a
    /// service. The manager rejects the write if the service has changed since it was read.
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
            "{}/update?version={}",
            url(&self.parsed.id),
            self.parsed.version.index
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
    let urls: Vec<String> = ids.into_iter().map(|id| url(id)).collect();
    if urls.is_empty() {
        return Ok(Vec::new());
    }
    let command = curl("read the specifications of services", Effect::Read).args(&urls);
    let output = manager.run(command.sensitive_output()).await;
    let output = output.map_err(|error| explain(READ_FAILED, &error))?;
    let text = output.stdout_text();
    let answers = serde_json::Deserializer::from_str(&text).into_iter::<Value>();
    let answers: Vec<Value> = answers.map_while(Result::ok).collect();
    // The status of curl is that of its last request.
    if answers.len() != urls.len() {
        let message = format!("{READ_FAILED}: the engine did not answer for every service");
        return Err(Failure::new(message));
    }
    let is_gone = |answer: &Value| {
        let message = answer["message"].as_str().unwrap_or_default();
        message.starts_with("service ") && message.ends_with(" not found")
    };
    let parse = |answer: Value| {
        let failure = rejected(READ_FAILED, &answer);
        StoredService::parse(answer).ok_or(failure)
    };
    let present = answers.into_iter().filter(|answer| !is_gone(answer));
    present.map(parse).collect()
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

fn url(id: &str) -> String {
    format!("http://localhost/services/{id}")
}

fn curl(title: &str, effect: Effect) -> Command {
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

        stored.pin("n1");
        let mut pinned = service(stored.spec, "completed");
        assert_eq!(pinned.parsed.pin(), Some("n1"));
        pinned.unpin("n1");
        let mut unpinned = service(pinned.spec, "completed");
        unpinned.unlabel();

        assert_eq!(unpinned.spec, original);
    }

    #[test]
    fn the_same_constraint_of_the_operator_is_never_removed() {
        let original = placed(&["node.id==n1"]);
        let mut stored = service(original.clone(), "completed");

        stored.pin("n1");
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
