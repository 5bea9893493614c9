//! Containers that need time to shut down, as a database does.
//!
//! A container with the label [`LABEL`] exits with 0 so many seconds after its first SIGTERM, whatever
//! it runs. Its engine records whether it was given that time.

use std::time::Duration;

use super::clock::enter;
use super::container;
use crate::engine::container::{Container, Shutdown};
use crate::engine::queue::Event;
use crate::handle::Fleet;
use crate::ids::HostId;
use crate::world::World;

/// The container label with the number of seconds that a shutdown takes.
pub const LABEL: &str = "fleet.shutdown";

impl Fleet {
    /// Returns the shutdowns of a service or a plain container with the label [`LABEL`], oldest first.
    pub fn shutdowns(&self, workload: &str) -> Vec<Shutdown> {
        let mut all: Vec<Shutdown> = enter(self, |world, _| {
            let hosts = world.hosts.iter();
            let lists = hosts.filter_map(|host| host.engine.shutdowns.get(workload));
            lists.flatten().copied().collect()
        });
        all.sort_by_key(|shutdown| shutdown.at);
        all
    }
}

/// Returns how long a container takes to shut down, if it has the label.
pub(crate) fn time_needed(container: &Container) -> Option<Duration> {
    let seconds = container.spec.labels.get(LABEL)?.parse().ok()?;
    Some(Duration::from_secs(seconds))
}

/// Sends SIGTERM to a container with the label, and schedules SIGKILL for the end of `grace`.
///
/// Returns when the container ends. Does nothing for a container without the label, or one that has ended.
pub fn begin(
    world: &mut World,
    host: HostId,
    id: &str,
    grace: Duration,
    now: Duration,
) -> Option<Duration> {
    let found = world.engine(host).containers.get(id);
    let needed = time_needed(found.filter(|one| one.state.status.is_alive())?)?;
    let (run, exits_at) = container::change(world, host, id, |one| {
        one.state.was_stopped = true;
        // A second signal does not restart the shutdown.
        let exits_at = *one.state.exits_at.get_or_insert(now + needed);
        (one.state.run, exits_at)
    })?;
    let ends_at = exits_at.min(now + grace);
    let event = Event::Ended {
        host,
        container: id.to_owned(),
        run,
        status: if ends_at == exits_at { 0 } else { 137 },
    };
    world.engines.queue.put(ends_at, event);
    world.engines.alarms.push(ends_at);
    Some(ends_at)
}

/// Records the end of a running container, if it has the label.
pub(super) fn note(world: &mut World, host: HostId, id: &str, status: u8, now: Duration) {
    let engine = world.engine_mut(host);
    if let Some(container) = engine.containers.get(id)
        && container.state.status.is_alive()
        && time_needed(container).is_some()
    {
        let workload = container.workload().to_owned();
        engine
            .shutdowns
            .entry(workload)
            .or_default()
            .push(Shutdown {
                host,
                at: now,
                is_clean: status == 0,
            });
    }
}
