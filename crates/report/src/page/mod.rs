//! The report of a run as a self-contained HTML page.
//!
//! [`html`] is a pure function from a [`History`] to a page. The page loads no external resources
//! and has no script. Its content security policy allows only its own inline style.
//!
//! | module | holds |
//! |---|---|
//! | [`read`] | reads the events of a run, skipping invalid lines |
//! | [`history`] | the report data, derived from the events |
//! | [`releases`] | phrases for the versions before and after the run |
//! | `markup` | an HTML builder that escapes text |
//! | `headline` | the header: result, changes, duration, next step |
//! | `changes` | the changes with their values, and their summary |
//! | `problems` | failures, excluded hosts, warnings |
//! | `timeline` | hosts and phases against time |
//! | `chart` | draws rows of bars as SVG |
//! | `clock` | clock times |
//! | `effects` | disruptions, versions, the plan |
//! | `packages` | the versions that `patch` has installed |
//! | `hosts` | the host table |
//! | `alike` | groups equivalent steps of different hosts |

mod alike;
pub(crate) mod changes;
mod chart;
mod clock;
mod effects;
mod headline;
pub mod history;
mod hosts;
mod markup;
pub mod packages;
mod problems;
pub mod read;
pub mod releases;
mod timeline;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sha2::{Digest as _, Sha256};

pub use self::history::History;
pub use self::read::{ParseCounts, events};

use self::markup::Markup;

const STYLE: &str = include_str!("style.css");

/// Information about a run that is not in its events.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RunStatus {
    /// Whether the run is still in progress.
    pub is_running: bool,
    /// Whether the run changed simulated hosts only.
    pub is_rehearsal: bool,
    /// Number of lines in the event log that could not be parsed.
    pub unread: u64,
}

/// Renders the report of a run.
pub fn html(history: &History, circumstances: RunStatus) -> String {
    let mut page = Markup::default();
    let title = headline::title(history, circumstances);
    page.tags("<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n");
    page.tags("<meta http-equiv=\"Content-Security-Policy\" content=\"");
    page.text(&format!(
        "default-src 'none'; style-src '{}'; base-uri 'none'; form-action 'none'",
        source_of(STYLE)
    ));
    page.tags("\">\n<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n");
    page.tags("<meta name=\"color-scheme\" content=\"light dark\">\n");
    page.element("title", &title);
    page.tags("\n<style>")
        .tags(STYLE)
        .tags("</style>\n</head>\n<body>\n");
    headline::write(&mut page, history, circumstances);
    page.tags("<main>\n");
    if history.is_direct() {
        changes::write_direct(&mut page, history);
    } else {
        // After a failure, its cause matters more than the changes.
        problems::write(&mut page, history);
        changes::write(&mut page, history);
        timeline::write(&mut page, history);
        problems::write_left(&mut page, history);
        effects::write(&mut page, history);
        hosts::write(&mut page, history);
        packages::write(&mut page, history);
        problems::write_warnings(&mut page, history);
        effects::write_plan(&mut page, history);
    }
    page.tags("</main>\n</body>\n</html>\n");
    page.finish()
}

/// Returns the content security policy hash of an inline style.
fn source_of(text: &str) -> String {
    format!("sha256-{}", STANDARD.encode(Sha256::digest(text)))
}

#[cfg(test)]
mod tests;
