//! Knows where the data of services is, and keeps them with it.
//!
//! The swarm starts the successor of a task on any node, with an empty volume. Three things prevent or
//! report that:
//!
//! - **One rule says what is data.** Every command uses `storage::classify`.
//! - **A *home* says where it is.** It is a node label, which outlives the history of tasks. Only `move`
//!   and `restore` change one.
//! - **A *pin* keeps a service there** for the turn of its node. If that is not possible, the run leaves
//!   its hosts out.
//!
//! A module imports only modules that are listed above it; a test enforces this.
//!
//! | module | contents |
//! |---|---|
//! | `storage` | classifies a mount, without I/O |
//! | `inventory` | asks hosts for their volumes, bind sources and images |
//! | `tie` | decides what ties a service to its nodes, without I/O |
//! | `needs` | finds what a replica would lack on another node |
//! | `older` | finds an older copy of a volume on another node |
//! | `homes` | reads and writes the labels of homes |
//! | [`whereabouts`] | compares where each service runs with its home |
//! | `survey` | judges each service once, and tells the rules for workloads that it will not move |
//! | `pins` | adds and removes the pins and the blockers of a turn |
//! | `saved` | lists the storage of services for the manifest of a backup |
//! | `holds` | pins the services of a forced swarm |
//! | `upkeep` | records homes, passes them on to rejoined hosts, and fails a run for a service that is away |
//! | `move_service` | the phase of `move` |

pub(crate) mod holds;
mod homes;
pub(crate) mod inventory;
pub(crate) mod move_service;
mod needs;
mod older;
pub(crate) mod pins;
pub(crate) mod saved;
pub(crate) mod storage;
pub(crate) mod survey;
pub(crate) mod tie;
pub(crate) mod upkeep;
pub mod whereabouts;
