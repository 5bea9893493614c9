//! Parses the engine versions that the repository server lists for a channel.

use crate::repository::Repository;
use crate::sources::answers;

/// The availability of a channel for one operating system and architecture.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Offer {
    /// The expected URL of the package index, if the server has no index for the channel.
    pub missing: Option<String>,
    /// The newest engine version, if the index was readable.
    pub newest: Option<String>,
}

impl Repository {
    /// Parses the output of [`read_channel`](crate::platform::PackageOps::read_channel). Returns
    /// `None` if the request failed; another host may still succeed.
    pub fn offer(&self, text: &str) -> Option<Offer> {
        let answers = answers(text);
        let status = |url: &String| answers.get(url.as_str()).copied();
        let newest = newest(text.lines().filter_map(|line| line.strip_prefix("engine ")));
        // Servers that hide their directory contents return 403 for missing files.
        let is_missing = |url: &String| matches!(status(url), Some(("0", "403" | "404" | "410")));
        if self.list_urls.iter().all(is_missing) {
            let missing = self.list_urls.first().cloned();
            return Some(Offer { missing, newest });
        }
        let is_there = self
            .list_urls
            .iter()
            .any(|url| status(url) == Some(("0", "200")));
        let missing = None;
        is_there.then_some(Offer { missing, newest })
    }
}

/// Returns the newest engine version (`25.0.14`) among package versions
/// (`5:25.0.14-1~ubuntu-jammy`). Pre-releases (`5:29.0.0~rc.1-1`) are ignored.
fn newest<'a>(versions: impl Iterator<Item = &'a str>) -> Option<String> {
    let released = versions.filter_map(|text| {
        let (_, version) = text.split_once(':').unwrap_or(("", text));
        let end = version.find(|letter: char| !letter.is_ascii_digit() && letter != '.');
        let (plain, rest) = version.split_at(end.unwrap_or(version.len()));
        let word = rest.trim_start_matches(['~', '-', '.']);
        if ["rc", "beta", "alpha", "tp"]
            .iter()
            .any(|early| word.starts_with(early))
        {
            return None;
        }
        let numbers: Result<Vec<u64>, _> = plain.split('.').map(str::parse).collect();
        Some((numbers.ok()?, plain.to_owned()))
    });
    released.max().map(|(_, version)| version)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::family::select;
    use crate::repository::repository;

    fn apt() -> Repository {
        let selection = select(
            "ID=ubuntu\nVERSION_ID=22.04\nVERSION_CODENAME=jammy\n",
            "x86_64",
        );
        repository(&selection.unwrap(), "https://r", "stable-25.0")
    }

    #[test]
    fn the_newest_version_ignores_pre_releases() {
        for (versions, expected) in [
            (
                &["5:25.0.8-1~ubuntu-jammy", "5:25.0.14-1~ubuntu-jammy"][..],
                Some("25.0.14"),
            ),
            (&["25.0.9", "25.0.10"], Some("25.0.10")),
            (&["5:29.0.0~rc.1-1", "5:28.1.0~3-0~ubuntu"], Some("28.1.0")),
            (&["", "x", "5:"], None),
        ] {
            assert_eq!(
                newest(versions.iter().copied()).as_deref(),
                expected,
                "{versions:?}"
            );
        }
    }

    #[test]
    fn reports_a_channel_as_missing_if_it_has_no_package_index() {
        let repository = apt();
        let list = repository.list_urls[0].clone();
        let output = |statuses: [&str; 3]| {
            let lines = repository.list_urls.iter().zip(statuses);
            lines
                .map(|(url, status)| format!("{url} {status}\n"))
                .collect::<String>()
        };

        let none = repository
            .offer(&output(["0 404", "0 404", "0 410"]))
            .unwrap();
        assert_eq!(none.missing, Some(list.clone()));
        let there = repository.offer(&(output(["0 404", "0 200", ""]) + "engine 5:25.0.14-1\n"));
        assert_eq!(there.unwrap().newest.as_deref(), Some("25.0.14"));
        for other in [
            String::new(),
            output(["0 503", "", ""]),
            output(["28 curl: (28) timed out 000", "0 404", "0 404"]),
        ] {
            assert_eq!(repository.offer(&other), None, "{other}");
        }
    }
}
