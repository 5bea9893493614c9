//! Commands with the answers of real hosts, and the rules for comparing answers.
//!
//! A recording is a command or a script, with the answer of a lab host. The lab runs the commands to
//! compare or record the answers; a test runs them on simulated hosts. Both read, send and compare
//! them with this crate, which reaches no host itself. What is implemented here is described in
//! `sim/conformance/README.md`.
//!
//! | module | holds |
//! |---|---|
//! | [`state`] | the hosts on which commands run |
//! | [`recording`] | recordings, and the program that is sent for one |
//! | [`answer`] | the answer of a host, and its form in a file |
//! | [`rules`] | what differs from run to run |
//! | [`mod@difference`] | how an answer differs from a recording |
//! | [`packages`] | what hosts with rpm have, and what repositories offer them |

pub mod answer;
pub mod difference;
pub mod packages;
pub mod recording;
pub mod rules;
pub mod state;

/// Where recordings and rules are in the repository.
pub const DATA: &str = "sim/conformance";

pub use answer::Answer;
pub use difference::difference;
pub use packages::Package;
pub use recording::{Recording, Word};
pub use rules::Rules;
pub use state::{STATES, State, System};
