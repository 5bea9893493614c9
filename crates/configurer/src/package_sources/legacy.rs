//! The apt source that the Go Launchpad left on hosts up to 1.5.15. Its channel has every engine, so
//! apt would prefer it to the configured one.

use std::time::Duration;

use super::entry::Entry;
use super::has_engines;
use crate::action::Action;
use crate::repository::Repository;

/// The default channel of those versions.
const CHANNEL: &str = "stable";

/// A line of apt's one-line format with the channel `stable` of the engine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LegacySource {
    pub path: String,
    /// The URL without its scheme and login.
    pub place: String,
}

impl LegacySource {
    pub(super) fn of(repository: &Repository, path: &str, entry: &Entry) -> Option<Self> {
        let is_legacy = path.rsplit('.').next() == Some("list")
            && entry.channels == [CHANNEL]
            && repository.channel != CHANNEL
            && has_engines(entry, repository);
        is_legacy.then(|| Self {
            path: path.to_owned(),
            place: entry.place.clone(),
        })
    }

    /// Returns the action that turns the line into a comment.
    pub fn disable(&self) -> Action {
        let literal = |letter: char| match letter {
            '.' | '+' | '*' | '?' | '(' | ')' | '[' | '{' | '$' | '^' | '\\' => {
                format!("\\{letter}")
            }
            _ => letter.to_string(),
        };
        let place: String = self.place.chars().map(literal).collect();
        let blank = "[[:space:]]";
        let line = format!(
            "^{blank}*deb[^#]*[/@]{place}/*{blank}+[^[:space:]]+{blank}+{CHANNEL}{blank}*(#.*)?$"
        );
        Action::script(
            "disable the old package source",
            r#"sed -i -E "$1" "$2""#,
            // A place has no spaces, so they can delimit the expression.
            &[&format!("s {line} #& "), &self.path],
            Duration::from_secs(30),
        )
    }
}
