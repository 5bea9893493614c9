//! Volumes, which are named directories in the engine's data root.

use std::time::Duration;

use fake_mke::engine::EngineError;

use super::disk::{cannot, disk};
use crate::engine::Volume;
use crate::engine::container::Container;
use crate::files::Kind;
use crate::ids::HostId;
use crate::world::World;

/// Creates a volume, unless it exists.
pub fn create(
    world: &mut World,
    host: HostId,
    volume: Volume,
    now: Duration,
) -> Result<(), EngineError> {
    let name = volume.name.clone();
    let is_good = |one: char| one.is_ascii_alphanumeric() || "_.-".contains(one);
    if name.len() == 1 {
        let text = format!(
            "create {name}: volume name is too short, names should be at least two alphanumeric \
             characters"
        );
        return Err(EngineError::new(400, text));
    }
    if name.is_empty() || !name.chars().all(is_good) || name.starts_with(['.', '-', '_']) {
        return Err(EngineError::new(
            400,
            format!(
                "create {name}: \"{name}\" includes invalid characters for a local volume name, \
                 only \"[a-zA-Z0-9][a-zA-Z0-9_.-]\" are allowed. If you intended to pass a host \
                 directory, use absolute path"
            ),
        ));
    }
    if world.engine(host).volumes.contains_key(&name) {
        return Ok(());
    }
    let made = disk(world, host, now).make_volume(&name);
    made.map_err(|errno| {
        let path = format!(
            "mkdir {}/volumes/{name}",
            world.engine(host).settings.data_root
        );
        EngineError::new(500, format!("create {name}: {}", cannot(&path, errno)))
    })?;
    world.engine_mut(host).volumes.insert(name, volume);
    world.touch(host);
    Ok(())
}

/// Fails if a volume of a container binds a directory that does not exist.
pub(super) fn check_devices(
    world: &World,
    host: HostId,
    container: &Container,
) -> Result<(), EngineError> {
    let volumes = &world.engine(host).volumes;
    for mount in &container.spec.mounts {
        if let Some(volume) = volumes.get(&mount.source)
            && let Some(flags) = volume.options.get("o")
            && flags.split(',').any(|flag| flag == "bind")
            && let Some(device) = volume.options.get("device")
            && !world.hosts[host.0].files.exists(device)
        {
            let path = mount_point(world, host, &volume.name);
            let text = format!(
                "error while mounting volume '{path}': failed to mount local volume: mount \
                 {device}:{path}, flags: 0x1000: no such file or directory"
            );
            return Err(EngineError::new(500, text));
        }
    }
    Ok(())
}

/// Returns the ids of the containers that use a volume.
pub fn users(world: &World, host: HostId, name: &str) -> Vec<String> {
    let containers = world.engine(host).containers.values();
    containers
        .filter(|one| one.spec.mounts.iter().any(|mount| mount.is_volume(name)))
        .map(|one| one.id.clone())
        .collect()
}

/// Removes a volume. Fails if a container uses it.
pub fn remove(
    world: &mut World,
    host: HostId,
    name: &str,
    is_forced: bool,
    now: Duration,
) -> Result<(), EngineError> {
    if !world.engine(host).volumes.contains_key(name) {
        return if is_forced {
            Ok(())
        } else {
            Err(EngineError::new(404, format!("get {name}: no such volume")))
        };
    }
    let users = users(world, host, name);
    if !users.is_empty() {
        return Err(EngineError::new(
            409,
            format!("remove {name}: volume is in use - [{}]", users.join(", ")),
        ));
    }
    world.engine_mut(host).volumes.remove(name);
    disk(world, host, now).remove_volume(name);
    world.touch(host);
    Ok(())
}

/// Returns the total size of the files in a volume, in bytes.
pub fn size(world: &World, host: HostId, name: &str) -> u64 {
    let mut sum = 0;
    let files = &world.hosts[host.0].files;
    files.visit(&mount_point(world, host, name), &mut |_, node| {
        if let Kind::File(content) = &node.kind {
            sum += content.size();
        }
    });
    sum
}

/// Returns the directory of a volume on its host.
pub fn mount_point(world: &World, host: HostId, name: &str) -> String {
    format!(
        "{}/volumes/{name}/_data",
        world.engine(host).settings.data_root
    )
}
