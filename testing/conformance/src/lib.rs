//! Commands with the answers of real hosts, and the rules for comparing answers.
//!
//! A recording is a command or script together with the answer of a lab host. The lab runs the
//! commands to verify or record the answers, and a test runs them on simulated hosts. Both use this
//! crate to load, send and compare recordings; the crate itself never connects to a host. See
//! `testing/conformance/README.md` for the specification.
//!
//! | module | holds |
//! |---|---|
//! | [`state`] | the host states in which commands run |
//! | [`recording`] | recordings, and the program that is sent to a host for each |
//! | [`answer`] | the answer of a host, and its file format |
//! | [`rules`] | normalises output that varies between runs |
//! | [`mod@difference`] | differences between an answer and a recording |
//! | [`packages`] | the installed and available packages of RPM-based hosts |

pub mod answer;
pub mod difference;
pub mod packages;
pub mod recording;
pub mod rules;
pub mod state;

/// The directory of the recordings and rules, relative to the repository root.
pub const DATA: &str = "testing/conformance";

pub use answer::Answer;
pub use difference::difference;
pub use packages::Package;
pub use recording::{Placeholder, Recording};
pub use rules::Rules;
pub use state::{STATES, State, System};
