//! Tests the network of a running swarm. Docker calls a node ready even if its overlay is dead.
//!
//! Each node has an address in the ingress network, so the test needs no image, container or
//! listener. It never connects to a service.
//!
//! | module | contents |
//! |---|---|
//! | `judge` | the results, and the faults that they show, without I/O |
//! | `findings` | the message and the hint for each fault |
//! | `probe` | runs the script on hosts |
//! | [`survey`] | tests many nodes, for `status` and `check ports` |
//! | `new_nodes` | tests the nodes that a run has added, and drains the dead ones |

pub(crate) mod findings;
pub(crate) mod judge;
pub(crate) mod new_nodes;
pub(crate) mod probe;
pub mod survey;

/// Label of a node whose network has not been seen to work since its maintenance began. It says what
/// has worked before.
pub(crate) const LABEL_NETWORK: &str = "com.mirantis.launchpad.network";
