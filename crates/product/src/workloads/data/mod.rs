//! Keeps services on the node that has their data.
//!
//! A drain or a restart of the engine ends a task, and the swarm may start its successor on any
//! node, with an empty volume. For the turn of its node, such a service therefore gets a constraint,
//! its *pin*. If that is not possible, the run leaves its hosts out.
//!
//! | module | contents |
//! |---|---|
//! | `shared_volumes` | finds the volumes that only look local |
//! | `tie` | decides what ties a service to its node, without I/O |
//! | `inventory` | asks hosts for volumes and bind sources |
//! | `survey` | judges each service once, and tells the other rules that it will not move |
//! | `pins` | adds and removes the pins during a turn |
//! | `saved` | lists the storage of services for the manifest of a backup |
//! | `holds` | pins the services of a forced swarm |
//! | `moved` | finds, for `status`, the services that the swarm has moved away from their data |

pub(crate) mod holds;
mod inventory;
pub(crate) mod moved;
pub(crate) mod pins;
pub(crate) mod saved;
mod shared_volumes;
pub(crate) mod survey;
pub(crate) mod tie;
