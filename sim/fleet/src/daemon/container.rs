//! Finding and changing containers.

use fake_mke::engine::EngineError;

use crate::engine::container::Container;
use crate::ids::HostId;
use crate::world::World;

/// Finds a container.
pub fn find<'a>(world: &'a World, host: HostId, text: &str) -> Result<&'a Container, EngineError> {
    let found = world.engine(host).find(text);
    found.ok_or_else(|| EngineError::new(404, format!("No such container: {text}")))
}

/// Modifies a container, and notifies the host's MKE agents.
pub fn change<T>(
    world: &mut World,
    host: HostId,
    id: &str,
    work: impl FnOnce(&mut Container) -> T,
) -> Option<T> {
    let result = world.engine_mut(host).containers.get_mut(id).map(work);
    world.touch(host);
    result
}

/// Returns the command line of a container: its entrypoint, followed by its command.
pub fn argv(world: &World, host: HostId, container: &Container) -> Vec<String> {
    let spec = &container.spec;
    let local = world.engine(host).images.find(&container.image_id);
    let of_image = local.map(|local| (&local.image.entrypoint, &local.image.command));
    let mut words = match (&spec.entrypoint, of_image) {
        (Some(entrypoint), _) => entrypoint.clone(),
        (None, Some((entrypoint, _))) => entrypoint.clone(),
        (None, None) => Vec::new(),
    };
    match (
        spec.command.is_empty() && spec.entrypoint.is_none(),
        of_image,
    ) {
        (true, Some((_, command))) => words.extend(command.iter().cloned()),
        _ => words.extend(spec.command.iter().cloned()),
    }
    words
}
