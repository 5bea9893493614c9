//! Simulated hosts on the command line.
//!
//! | module | holds |
//! |---|---|
//! | `rehearse` | the command: runs `apply` or `reset` on simulated hosts |
//! | [`rehearsal`] | any command line on simulated hosts, in virtual time |
//! | [`invariants`] | the rules that every run has to keep, judged from the hosts |
//! | `fleet` | the command: serves simulated hosts to other programs |
//! | `listeners` | files and sockets of those hosts |

pub(crate) mod fleet;
pub mod invariants;
mod listeners;
pub mod rehearsal;
pub(crate) mod rehearse;
