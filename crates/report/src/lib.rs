//! Sinks for the event stream: terminal output, log files and reports.
//!
//! This crate depends on the events, plans and failures of `phase`, but on no product. It writes to
//! writers supplied by the caller, which owns stdout and stderr. Formatting is pure, and printing
//! never blocks the run; only writes to the run directory may block it.
//!
//! | module | holds |
//! |---|---|
//! | [`sinks`] | opens and closes the sinks of a run |
//! | [`fold`] | the state of a run, derived from its events and shared by all sinks |
//! | [`plain`] | events as lines of text |
//! | [`mod@line`] | output lines, their levels and prefixes |
//! | [`terminal`] | the live status lines on a terminal |
//! | [`display`] | the task that prints lines without blocking the run |
//! | [`jsonl`] | `events.jsonl` and `launchpad.log` |
//! | [`directory`] | the run directory |
//! | [`plan`] | plans as text and as JSON |
//! | `impact` | what a step does to its host |
//! | [`table`] | aligned tables, as text and as JSON |
//! | [`errors`] | formats failures, and merges equal ones across hosts |
//! | [`summary`] | the summary at the end of a run |
//! | [`page`] | the HTML report of a run |
//! | [`runs`] | stored runs and their retention |
//! | [`periods`] | the time that a set of steps covers |
//! | [`phrases`] | formats counts and lists of hosts |
//! | [`printable`] | strips control characters from remote text |
//! | [`elapsed`] | human-readable durations |
//! | [`style`] | optional colours |

pub mod directory;
pub mod display;
pub mod elapsed;
pub mod errors;
pub mod fold;
mod impact;
pub mod jsonl;
pub mod line;
pub mod page;
pub mod periods;
pub mod phrases;
pub mod plain;
pub mod plan;
pub mod printable;
pub mod runs;
pub mod sinks;
pub mod style;
pub mod summary;
mod sys;
pub mod table;
pub mod terminal;
mod writer;

pub use directory::{DirectoryError, RunDirectory};
pub use display::{Held, Output, PauseHandle};
pub use fold::Fold;
pub use line::Verbosity;
pub use sinks::{FinishReport, Sinks, SinksOptions};
pub use style::{Style, Tone};
pub use table::Table;
pub use writer::Writing;
