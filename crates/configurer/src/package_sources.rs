//! The package repositories that a host already has: those that conflict with the engine's, and
//! those that it cannot reach.

mod entry;
mod legacy;
mod unreachable;

use std::cmp::Ordering;

pub(crate) use crate::package_sources::entry::place;
use crate::package_sources::entry::{Entry, entries};
pub use crate::package_sources::legacy::LegacySource;
pub use crate::package_sources::unreachable::{Outage, Unreachable};
use crate::repository::{Repository, VENDOR};

/// The problems with the repositories of one host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Problems {
    pub conflicts: Vec<Conflict>,
    /// The conflicts that launchpad resolves itself.
    pub legacy: Vec<LegacySource>,
    /// The failure of apt with the other repositories of the host.
    pub system: Option<FailedRefresh>,
    /// The failure of apt with the engine's repository.
    pub engine: Option<FailedRefresh>,
    /// The repositories that dnf or zypper cannot reach.
    pub outage: Option<Outage>,
}

/// A repository file that cannot stay beside the one that launchpad writes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Conflict {
    pub path: String,
    pub reason: Reason,
    /// Whether the file also has repositories that do not conflict.
    pub has_others: bool,
}

/// Why two repository files conflict.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reason {
    /// The same repository has another keyring. apt would then reject all of its sources.
    Keyring,
    /// The same repository id is used. The package manager would read only one of the two.
    Id,
    /// This channel may have newer engines, which the package manager would prefer.
    Channel(String),
}

/// A failure of `apt-get update`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedRefresh {
    /// The first error of apt.
    pub error: String,
    /// Whether apt fails because of it. An unreachable server only causes a warning.
    pub is_fatal: bool,
    /// Whether any repository has responded.
    pub has_answer: bool,
}

impl Problems {
    /// Parses the output of `inspect_package_sources.sh`.
    pub(crate) fn parse(text: &str, repository: &Repository) -> Self {
        let files = text.split("\nfile ").skip(1).filter_map(|part| {
            let (path, rest) = part.split_once('\n')?;
            let lines = rest.lines().filter_map(|line| line.strip_prefix("| "));
            Some((path, lines.collect::<Vec<_>>().join("\n")))
        });
        let (mut conflicts, mut legacy, mut system) = (Vec::new(), Vec::new(), Vec::new());
        for (path, text) in files {
            conflicts.extend(conflict(repository, path, &text));
            let all = entries(path, &text);
            legacy.extend(
                all.iter()
                    .filter_map(|entry| LegacySource::of(repository, path, entry)),
            );
            system.extend(all);
        }
        legacy.dedup();
        Self {
            conflicts,
            legacy,
            system: failed_refresh(text, "system "),
            engine: failed_refresh(text, "engine "),
            outage: Outage::parse(text, &system, repository),
        }
    }
}

fn conflict(repository: &Repository, path: &str, text: &str) -> Option<Conflict> {
    let own = entries(repository.path, &repository.text).pop()?;
    let mut all = entries(path, text);
    all.retain(|entry| LegacySource::of(repository, path, entry).is_none());
    let reason = |entry: &Entry| {
        if entry.id.is_some() && entry.id == own.id {
            return Some(Reason::Id);
        }
        // apt reads its files in order, and accepts an entry without a keyring if it comes first.
        let is_compatible = match entry.keyring {
            None => path < repository.path,
            Some(_) => entry.keyring == own.keyring,
        };
        let is_same = entry.place == own.place && entry.suite == own.suite;
        if entry.id.is_none() && is_same && (!is_compatible || entry.is_trusted) {
            return Some(Reason::Keyring);
        }
        let mut channels = entry
            .channels
            .iter()
            .filter(|_| has_engines(entry, repository));
        let newer = channels.find(|channel| may_be_newer(channel, &repository.channel))?;
        Some(Reason::Channel(newer.clone()))
    };
    Some(Conflict {
        path: path.to_owned(),
        reason: all.iter().find_map(reason)?,
        has_others: all.iter().any(|entry| reason(entry).is_none()),
    })
}

/// Returns whether an entry belongs to the vendor's repository, or to the configured one.
fn has_engines(entry: &Entry, repository: &Repository) -> bool {
    let is_below = |base: &str| format!("{}/", entry.place).starts_with(&format!("{base}/"));
    is_below(VENDOR) || is_below(&place(&repository.url))
}

/// Returns whether `other` is a channel of the engine that may have newer versions than `wanted`.
fn may_be_newer(other: &str, wanted: &str) -> bool {
    let numbers = |channel: &str| -> Vec<u64> {
        let parts = channel.split(['-', '.', '/']);
        parts.filter_map(|part| part.parse().ok()).collect()
    };
    if other == wanted || !other.starts_with("stable") && !other.starts_with("test") {
        return false;
    }
    let (other, wanted) = (numbers(other), numbers(wanted));
    let mut order = other.iter().zip(&wanted).map(|(one, two)| one.cmp(two));
    match order.find(|order| order.is_ne()) {
        Some(order) => order == Ordering::Greater,
        // `stable-25` includes `stable-25.0`, and `stable` includes both.
        None => other.len() <= wanted.len(),
    }
}

fn failed_refresh(text: &str, prefix: &str) -> Option<FailedRefresh> {
    let lines = text.lines().filter_map(|line| line.strip_prefix(prefix));
    let lines: Vec<&str> = lines.collect();
    let status = lines.last()?.strip_prefix("= ")?;
    // The key of the engine is fetched later, and apt keeps the old lists of other repositories.
    let is_unsigned = |line: &str| line.ends_with("is not signed.");
    let find = |start: &str| {
        let mut found = lines.iter().filter(|line| line.starts_with(start));
        found.find(|line| !is_unsigned(line) && !line.contains("Some index files"))
    };
    let has_unsigned = lines.iter().any(|line| is_unsigned(line));
    let fatal = find("E: ");
    let error = match (fatal.or_else(|| find("W: Failed to fetch")), status) {
        (Some(line), _) => line[3..].split_whitespace().collect::<Vec<_>>().join(" "),
        (None, "124" | "137") => "no answer within 60 s".to_owned(),
        (None, _) if status == "0" || has_unsigned => return None,
        (None, _) => format!("`apt-get update` exited with status {status}"),
    };
    Some(FailedRefresh {
        error,
        is_fatal: fatal.is_some(),
        has_answer: has_unsigned || lines.iter().any(|line| line.starts_with("Get:")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::family::select;
    use crate::repository::{KEYRING, repository};

    const URL: &str = "https://repos.mirantis.com/ubuntu";

    fn reason(id: &str, path: &str, text: &str) -> Option<Reason> {
        let release = format!("ID={id}\nVERSION_ID=9\nVERSION_CODENAME=jammy\n");
        let selection = select(&release, "x86_64").unwrap();
        let own = repository(&selection, "https://repos.mirantis.com", "stable-25.0");
        conflict(&own, path, text).map(|conflict| conflict.reason)
    }

    /// Each row was compared with apt 2.6.
    #[test]
    fn detects_the_entries_that_apt_rejects() {
        let stanza = format!("Types: deb\nURIs: {URL}\nSuites: jammy\nComponents: x");
        for (name, text, conflicts) in [
            ("o.list", format!("deb [signed-by=/k] {URL}/ jammy x"), true),
            (
                "o.list",
                format!("deb-src [ signed-by=/k ] {URL} jammy x"),
                true,
            ),
            ("o.list", format!("deb [signed-by=/k] {URL} focal x"), false),
            (
                "o.list",
                format!("# deb [signed-by=/k] {URL} jammy x"),
                false,
            ),
            (
                "o.list",
                format!("deb {URL} jammy x").replace("s://", "://a:b@"),
                true,
            ),
            ("a.list", format!("deb {URL} jammy x"), false),
            (
                "o.list",
                format!("deb [signed-by={KEYRING}] {URL} jammy x"),
                false,
            ),
            (
                "o.list",
                format!("deb [signed-by={KEYRING} trusted=yes] {URL} jammy x"),
                true,
            ),
            ("o.sources", stanza.clone(), true),
            ("o.sources", format!("{stanza}\nEnabled: false"), false),
        ] {
            let found = reason("ubuntu", &format!("/etc/apt/sources.list.d/{name}"), &text);

            assert_eq!(found, conflicts.then_some(Reason::Keyring), "{text}");
        }
    }

    #[test]
    fn only_channels_that_may_have_newer_engines_conflict() {
        for (channel, conflicts) in [
            ("stable", true),
            ("stable-25", true),
            ("stable-29.2", true),
            ("stable-25.0/fips", true),
            ("stable-25.0", false),
            ("stable-25.0.8", false),
            ("stable-23.0", false),
            ("main", false),
        ] {
            assert_eq!(may_be_newer(channel, "stable-25.0"), conflicts, "{channel}");
        }
    }

    #[test]
    fn rpm_repositories_conflict_by_id_unless_they_are_disabled() {
        let path = "/etc/yum.repos.d/a.repo";
        let text = "[mirantis]\nbaseurl = https://mirror.lab/x";

        assert_eq!(reason("rocky", path, text), Some(Reason::Id));
        assert_eq!(reason("rocky", path, &format!("{text}\nenabled=0")), None);
    }
}
