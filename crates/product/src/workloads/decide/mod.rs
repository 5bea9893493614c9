//! Decides what is recorded, what has returned, and which node may go down. Nothing here does I/O.
//!
//! All state is in the [`Ledger`](ledger::Ledger), whose fields are private to this module. Most
//! decisions also change it, so read the [order of calls](ledger) first. Each node has one status:
//!
//! ```text
//!                admit             open_record          bring_back            release
//!   InService ─────────► Admitted ────────────► Down ────────────► Returned ─────────► InService
//!     ▲   ▲                 │                   │  ▲
//!     │   └──── release ────┘           release │  │ admit
//!     │                                         ▼  │
//!     └─────────────── bring_back ──────────── LeftOut ◄── load
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `disruption` | what a plan does to nodes, and what it has announced |
//! | `baseline` | what the history of a workload shows before its first downtime |
//! | `record` | what must return, as a node stores it |
//! | `verdict` | compares an entry of a record with an observation |
//! | `names`, `shortfall` | the text and the remedy for a verdict |
//! | `findings` | a verdict with its text and its age |
//! | `sightings` | follows replicas from one observation to the next |
//! | `survivors` | the tasks that have kept running through a change |
//! | `node_status` | the statuses above |
//! | `ledger` | the records of all nodes |
//! | `dependency_outages` | whether another outage may explain a failure |
//! | `proof` | what must hold after such failures |
//! | `recording`, `failures` | add downtimes and failures to the records |
//! | `judging` | closes entries, and decides how long to wait for the others |
//! | `admission` | the obstacles to taking a node down |
//! | `moves` | what a drain must wait for |
//! | `canary` | the replica that moves before a drain would stop all of them |

pub(crate) mod admission;
pub(crate) mod baseline;
pub(crate) mod canary;
mod dependency_outages;
pub(crate) mod disruption;
mod failures;
pub(crate) mod findings;
pub(crate) mod judging;
pub(crate) mod ledger;
pub(crate) mod moves;
mod names;
mod node_status;
pub(crate) mod proof;
pub(crate) mod record;
mod recording;
pub(crate) mod shortfall;
pub(crate) mod sightings;
mod survivors;
pub(crate) mod verdict;

#[cfg(test)]
mod tests;
