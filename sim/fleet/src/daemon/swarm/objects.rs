//! Creates and removes configs and secrets.

use std::collections::BTreeMap;
use std::time::Duration;

use fake_mke::engine::EngineError;

use crate::engine::names;
use crate::engine::swarm::objects::{Kind, Object};
use crate::world::World;

/// Creates a config or a secret, and returns its id.
pub fn create(
    world: &mut World,
    swarm: usize,
    kind: Kind,
    name: &str,
    data: Vec<u8>,
    labels: BTreeMap<String, String>,
    now: Duration,
) -> Result<String, EngineError> {
    let is_good = |one: char| one.is_ascii_alphanumeric() || "_.-".contains(one);
    let invalid = |what: String| {
        EngineError::new(
            400,
            format!("rpc error: code = InvalidArgument desc = {what}"),
        )
    };
    if name.is_empty() || name.len() > 64 || !name.chars().all(is_good) {
        return Err(invalid(
            "invalid name, only 64 [a-zA-Z0-9-_.] characters allowed, and the start and end \
             character must be [a-zA-Z0-9]"
                .to_owned(),
        ));
    }
    if data.is_empty() || data.len() > 1_000 << 10 {
        return Err(invalid(format!(
            "{} data must be larger than 0 and less than 1024000 bytes",
            kind.name()
        )));
    }
    if world
        .swarm(swarm)
        .objects(kind)
        .values()
        .any(|one| one.name == name)
    {
        return Err(EngineError::new(
            409,
            format!(
                "rpc error: code = AlreadyExists desc = {} {name} already exists",
                kind.name()
            ),
        ));
    }
    let id = names::swarm_id(&mut world.rng);
    let state = world.swarm_mut(swarm);
    let version = state.bump(now);
    let object = Object {
        id: id.clone(),
        name: name.to_owned(),
        data,
        labels,
        created: now,
        version,
    };
    state.objects_mut(kind).insert(id.clone(), object);
    if kind == Kind::Config {
        world.touch_swarm(swarm);
    }
    Ok(id)
}

/// Removes a config or a secret.
pub fn remove(
    world: &mut World,
    swarm: usize,
    kind: Kind,
    text: &str,
    now: Duration,
) -> Result<(), EngineError> {
    let found = world.swarm(swarm).find_object(kind, text)?;
    let state = world.swarm_mut(swarm);
    state.bump(now);
    state.objects_mut(kind).remove(&found.id);
    if kind == Kind::Config {
        world.touch_swarm(swarm);
    }
    Ok(())
}
