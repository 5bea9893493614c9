//! Accompanies the steps of a run: reads, lets the ledger decide, waits, and stores the records.
//!
//! | module | contents |
//! |---|---|
//! | `start_containers` | starts the containers that the engine could not |
//! | `state` | what the hosts of a run share; loads and saves the records |
//! | `forced` | the services that lack replicas after a swarm has been forced |
//! | `poller` | reads the workloads of some entries |
//! | `recovery` | waits for entries to close, and applies the drain policy |
//! | `agents` | finds the containers that run on several nodes |
//! | `admit` | waits until a node may go down |
//! | `downtime` | the steps of one host |
//! | `all_workers` | the step that restarts all workers together |
//! | `moves` | what a drain must wait for |
//! | `canary` | moves one replica before a drain |
//! | `unproven` | the services that are still in doubt after the last step |
//! | `conclusion` | the end of a run |

mod admit;
mod agents;
pub(crate) mod all_workers;
pub(crate) mod canary;
pub(crate) mod conclusion;
pub(crate) mod downtime;
pub(crate) mod forced;
pub(crate) mod moves;
pub(crate) mod poller;
pub(crate) mod recovery;
pub(crate) mod start_containers;
pub(crate) mod state;
mod unproven;
