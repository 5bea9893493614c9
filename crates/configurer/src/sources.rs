//! The package repositories and image registries that a host must be able to reach.

use std::collections::{BTreeMap, BTreeSet};

use crate::package_sources::Problems;
use crate::repository::Repository;

/// The marker that takes the place of the URL in the line with the dnf repository count.
const REPOSITORIES: &str = "repositories";

/// The repositories and registries that a host uses.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Sources {
    /// The URLs that must be reachable.
    pub places: BTreeSet<String>,
    /// The repository that the run will add to the package manager. Checking it requires root.
    pub repository: Option<Repository>,
}

/// The result of probing the sources from one host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Seen {
    /// The URLs that failed, each with its error.
    pub unreachable: BTreeMap<String, String>,
    /// Whether dnf has no enabled repository.
    pub lacks_repositories: bool,
    /// The problems of the package manager with [`Sources::repository`] and its other repositories.
    pub packages: Problems,
}

impl Sources {
    /// Parses the output of [`probe`](crate::platform::SystemOps::probe).
    pub fn read(&self, text: &str) -> Seen {
        let answers = answers(text);
        let unreachable = self.places.iter().filter_map(|url| {
            let (status, output) = answers.get(url.as_str())?;
            Some((url.clone(), probe_error(status, output)?))
        });
        let repository = self.repository.as_ref();
        Seen {
            packages: repository.map_or_else(Problems::default, |own| Problems::parse(text, own)),
            unreachable: unreachable.collect(),
            lacks_repositories: answers.get(REPOSITORIES) == Some(&("0", "0")),
        }
    }
}

/// Parses lines of the form `<url> <status> <curl output>`.
pub(crate) fn answers(text: &str) -> BTreeMap<&str, (&str, &str)> {
    let lines = text.lines().filter_map(|line| {
        let mut words = line.splitn(3, ' ');
        let (url, status) = (words.next()?, words.next()?);
        Some((url, (status, words.next().unwrap_or_default().trim())))
    });
    lines.collect()
}

/// Returns the error in a probe result, if any. A registry that requires a login is reachable.
fn probe_error(status: &str, output: &str) -> Option<String> {
    if status != "0" {
        let output = output.trim_end_matches("000").trim();
        return Some(if output.is_empty() {
            format!("curl status {status}")
        } else {
            output.to_owned()
        });
    }
    match output {
        "200" | "204" | "401" | "403" => None,
        code => Some(format!("HTTP status {code}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_registry_that_requires_a_login_is_reachable() {
        let sources = Sources {
            places: ["a", "b", "c", "d"].map(str::to_owned).into(),
            repository: None,
        };

        let seen = sources.read(
            "a 0 401\nb 0 503\nc 6 curl: (6) Could not resolve host: x 000\nrepositories 0 0\n",
        );

        let unreachable: Vec<(&str, &str)> = seen
            .unreachable
            .iter()
            .map(|(url, output)| (url.as_str(), output.as_str()))
            .collect();
        assert_eq!(
            unreachable,
            [
                ("b", "HTTP status 503"),
                ("c", "curl: (6) Could not resolve host: x")
            ]
        );
        assert!(seen.lacks_repositories);
    }
}
