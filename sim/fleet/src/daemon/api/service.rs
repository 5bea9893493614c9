//! `POST /services/{id}/update`, for changes of labels, constraints and `ForceUpdate`.

use std::collections::BTreeMap;
use std::time::Duration;

use fake_mke::engine::EngineError;
use serde_json::Value as Json;

use super::Response;
use crate::daemon::show;
use crate::daemon::swarm::node::OUT_OF_SEQUENCE;
use crate::daemon::swarm::raft::managed;
use crate::daemon::swarm::service;
use crate::engine::value::{Value, map};
use crate::ids::HostId;
use crate::world::World;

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
    let mut sent: Json = serde_json::from_slice(body)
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
    let mut old: Json = serde_json::from_str(&shown).unwrap_or_default();
    take_changeable(&mut old);
    let (labels, constraints, force) = take_changeable(&mut sent);
    if sent != old {
        let what = "an update through the API of more than labels, constraints and `ForceUpdate`";
        return Err(not_simulated(world, host, what));
    }
    let invalid = |error| EngineError::new(400, format!("invalid JSON: {error}"));
    let labels: Option<_> = serde_json::from_value(labels).map_err(invalid)?;
    let constraints: Option<_> = serde_json::from_value(constraints).map_err(invalid)?;
    let force: Option<_> = serde_json::from_value(force).map_err(invalid)?;
    let change = |spec: &mut crate::engine::swarm::service::Spec| {
        spec.labels = labels.unwrap_or_default();
        spec.constraints = constraints.unwrap_or_default();
        spec.force = force.unwrap_or_default();
    };
    service::update(world, swarm, name, change, now)?;
    Ok(Response::json(200, &map! { "Warnings": Value::Null }))
}

/// Removes the labels, the constraints and `ForceUpdate` from a spec, and returns them.
fn take_changeable(spec: &mut Json) -> (Json, Json, Json) {
    let mut take = |parent: &str, key: &str| {
        let object = spec.pointer_mut(parent).and_then(Json::as_object_mut);
        object
            .and_then(|object| object.remove(key))
            .unwrap_or_default()
    };
    (
        take("", "Labels"),
        take("/TaskTemplate/Placement", "Constraints"),
        take("/TaskTemplate", "ForceUpdate"),
    )
}

fn not_simulated(world: &mut World, host: HostId, what: &str) -> EngineError {
    world.note_not_simulated(host, "dockerd", what);
    EngineError::new(501, format!("dockerd: not simulated: {what}"))
}
