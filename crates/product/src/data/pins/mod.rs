//! Keeps each replica with data on its node, for the turn of that node.
//!
//! 1. `guard` stores the node's record, creates the blockers, and adds the pins.
//! 2. `watch` adds a pin again if a deployment has removed it.
//! 3. `hand_back` removes the pins just before the tasks return. A task keeps the specification with which
//!    it was created, and one with the pin would be replaced, and moved, by the next deployment.
//! 4. `release` waits for the replicas, and removes all that is left.
//!
//! The record is written first, and removed last. Whenever a run is killed, the service is therefore on its
//! node or waits for it, and the next run finds the record.
//!
//! | module | contents |
//! |---|---|
//! | `record` | what the node stores, and what only this run knows |
//! | `blockers` | volumes that keep a service from starting empty on another node |
//! | `watch` | pins services again |
//! | `hand_over` | the script that replaces tasks while only their own node takes any |
//! | `hand_back` | returns the tasks with their node |
//! | `release` | ends the pins of a node |
//! | `guard` | the pins of one turn |

pub(super) mod blockers;
mod guard;
mod hand_back;
pub(super) mod hand_over;
pub(super) mod record;
pub(super) mod release;
pub(super) mod watch;

pub(crate) use self::guard::Pins;
pub(crate) use self::hand_back::{Stop, end_pauses, hand_back};
pub(crate) use self::release::{abandon, finish};
pub(crate) use self::watch::conclude;
