//! `POST /services/{id}/update`, for changes of labels, placement, `ForceUpdate` and the course of updates.

use std::collections::BTreeMap;
use std::time::Duration;

use fake_mke::engine::EngineError;
use serde_json::Value as Json;

use super::Response;
use crate::daemon::swarm::node::OUT_OF_SEQUENCE;
use crate::daemon::swarm::raft::managed;
use crate::daemon::swarm::service;
use crate::daemon::{show, swarm};
use crate::engine::swarm::service::{FailureAction, Spec};
use crate::engine::value::{Value, map};
use crate::ids::HostId;
use crate::world::World;

/// The members of a spec that an update may change, as JSON pointers.
const CHANGEABLE: [&str; 7] = [
    "/Labels",
    "/TaskTemplate/Placement/Constraints",
    "/TaskTemplate/Placement/MaxReplicas",
    "/TaskTemplate/ForceUpdate",
    "/UpdateConfig/Order",
    "/UpdateConfig/FailureAction",
    "/UpdateConfig/Parallelism",
];

/// How soon the orchestrator acts on a write: before a client's next command.
const REACTION: Duration = Duration::from_millis(20);

/// Returns the service that a request updates, if the path is that of an update.
pub(crate) fn to_update(path: &str) -> Option<&str> {
    path.strip_prefix("/services/")?.strip_suffix("/update")
}

/// Replaces the whole spec of a service.
pub(crate) fn update(
    world: &mut World,
    host: HostId,
    name: &str,
    query: &BTreeMap<String, String>,
    body: &[u8],
    now: Duration,
) -> Result<Response, EngineError> {
    let sent: Json = serde_json::from_slice(body)
        .map_err(|error| EngineError::new(400, format!("invalid JSON: {error}")))?;
    let version = super::version_in(query, "service")?;
    let swarm = managed(world, host)?;
    let stored = world.swarm(swarm).find_service(name)?;
    // Swarmkit dereferences a missing `Placement` if a task differs from its service in nothing else.
    // Every manager then panics at each start (seen with Docker 26.1).
    if stored.spec.lacks_placement || !sent["TaskTemplate"]["Placement"].is_object() {
        let what = "an update of a service from or to a spec without `Placement`, \
                    which can crash every manager";
        return Err(not_simulated(world, host, what));
    }
    if stored.version != version {
        return Err(EngineError::new(500, OUT_OF_SEQUENCE));
    }
    let shown = show::swarm::stored_spec(&stored.spec).json();
    let old: Json = serde_json::from_str(&shown).unwrap_or_default();
    if unchangeable(sent.clone()) != unchangeable(old) {
        let what = format!(
            "an update through the API of more than {}",
            CHANGEABLE.join(", ")
        );
        return Err(not_simulated(world, host, &what));
    }
    let new = changed(stored.spec.clone(), &sent)?;
    let deployed_version = stored.deployed_version;
    let id = service::update(world, swarm, name, |spec| *spec = new, now)?;
    if let Some(service) = world.swarm_mut(swarm).services.get_mut(&id) {
        service.deployed_version = deployed_version;
    }
    swarm::at(world, swarm, now + REACTION);
    Ok(Response::json(200, &map! { "Warnings": Value::Null }))
}

/// Returns a spec without the members that an update may change.
fn unchangeable(mut spec: Json) -> Json {
    for (parent, key) in CHANGEABLE.iter().filter_map(|path| path.rsplit_once('/')) {
        if let Some(object) = spec.pointer_mut(parent).and_then(Json::as_object_mut) {
            object.remove(key);
        }
    }
    spec
}

/// Returns a spec with the changeable members of `sent`. An absent member has its zero value, as in Go.
fn changed(mut spec: Spec, sent: &Json) -> Result<Spec, EngineError> {
    let [
        labels,
        constraints,
        max_replicas,
        force,
        order,
        action,
        parallelism,
    ] = CHANGEABLE.map(|path| sent.pointer(path).cloned().unwrap_or_default());
    let invalid = |error| EngineError::new(400, format!("invalid JSON: {error}"));
    macro_rules! read {
        ($member:expr) => {
            serde_json::from_value::<Option<_>>($member)
                .map_err(invalid)?
                .unwrap_or_default()
        };
    }
    spec.labels = read!(labels);
    spec.constraints = read!(constraints);
    spec.max_per_node = read!(max_replicas);
    spec.force = read!(force);
    spec.update.parallelism = read!(parallelism);
    let unrecognized = |what: &str| EngineError::new(400, format!("unrecognized update {what}"));
    spec.update.starts_first = match order.as_str().unwrap_or_default() {
        "" | "stop-first" => false,
        "start-first" => true,
        other => return Err(unrecognized(&format!("order {other}"))),
    };
    spec.update.on_failure = match action.as_str().unwrap_or_default() {
        "" => FailureAction::Pause,
        other => FailureAction::parse(other)
            .ok_or_else(|| unrecognized(&format!("failure action {other}")))?,
    };
    Ok(spec)
}

fn not_simulated(world: &mut World, host: HostId, what: &str) -> EngineError {
    world.note_not_simulated(host, "dockerd", what);
    EngineError::new(501, format!("dockerd: not simulated: {what}"))
}
