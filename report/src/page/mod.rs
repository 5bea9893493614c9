//! One self-contained HTML page about a run.
//!
//! [`html`] is pure: a [`History`] in, a page out. The page loads nothing, needs no script to be read, and its security
//! policy allows only the style and the script that are part of it.
//!
//! | module | holds |
//! |---|---|
//! | [`read`] | reads the events of a run, as far as they can be read |
//! | [`history`] | what the page tells, worked out from the events |
//! | `markup` | writes HTML: text stays text |
//! | `headline` | the answer: did it work, what changed, how long, what is left |
//! | `problems` | failures, hosts that were excluded, warnings |
//! | `timeline` | phases and hosts over time |
//! | `effects` | what was disturbed, versions, the plan |
//! | `hosts` | every host |
//! | `alike` | steps of many hosts that are the same work |

mod alike;
mod effects;
mod headline;
pub mod history;
mod hosts;
mod markup;
mod problems;
pub mod read;
mod timeline;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sha2::{Digest as _, Sha256};

pub use self::history::History;
pub use self::read::{Understood, events};

use self::markup::Markup;

const STYLE: &str = include_str!("style.css");
const SCRIPT: &str = include_str!("script.js");

/// What the events of a run do not say themselves.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Circumstances {
    /// Whether the run is still in progress.
    pub is_running: bool,
    /// Lines of the file that were not understood.
    pub unread: u64,
}

/// Returns the page about a run.
pub fn html(history: &History, circumstances: Circumstances) -> String {
    let mut page = Markup::default();
    let title = headline::title(history, circumstances);
    page.tags("<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n");
    page.tags("<meta http-equiv=\"Content-Security-Policy\" content=\"");
    page.text(&format!(
        "default-src 'none'; style-src '{}'; script-src '{}'; base-uri 'none'; form-action 'none'",
        source_of(STYLE),
        source_of(SCRIPT)
    ));
    page.tags("\">\n<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n");
    page.tags("<meta name=\"color-scheme\" content=\"light dark\">\n");
    page.element("title", &title);
    page.tags("\n<style>")
        .tags(STYLE)
        .tags("</style>\n</head>\n<body>\n");
    headline::write(&mut page, history, circumstances);
    page.tags("<main>\n");
    problems::write(&mut page, history);
    timeline::write(&mut page, history);
    problems::write_left(&mut page, history);
    effects::write(&mut page, history);
    hosts::write(&mut page, history);
    problems::write_warnings(&mut page, history);
    effects::write_plan(&mut page, history);
    page.tags("</main>\n<script>")
        .tags(SCRIPT)
        .tags("</script>\n</body>\n</html>\n");
    page.finish()
}

/// Returns how a security policy names a script or a style that is part of the page.
fn source_of(text: &str) -> String {
    format!("sha256-{}", STANDARD.encode(Sha256::digest(text)))
}

#[cfg(test)]
mod tests;
