//! Decides what is recorded, what has returned, and which node may go down. Nothing here does I/O.
//!
//! | module | contents |
//! |---|---|
//! | `terms` | what a plan does to nodes, and what it has announced |
//! | `baseline` | what the history of a workload shows before its first downtime |
//! | `record` | what must return, as a node stores it |
//! | `verdict` | compares an entry of a record with an observation |
//! | `shortfall` | the text and the cure for a verdict |
//! | `sightings` | follows replicas from one observation to the next |
//! | `ledger` | the records of all nodes |
//! | `recording` | adds downtimes and failures to the records |
//! | `admission` | the obstacles to taking a node down |

pub(crate) mod admission;
pub(crate) mod baseline;
pub(crate) mod ledger;
pub(crate) mod record;
mod recording;
pub(crate) mod shortfall;
pub(crate) mod sightings;
pub(crate) mod terms;
pub(crate) mod verdict;

#[cfg(test)]
mod tests;
