//! Packages that an administrator has excluded from changes, with apt, dnf or zypper.

use std::collections::BTreeSet;

use rig::shell;

/// A rule of the package manager that prevents changes of packages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hold {
    /// A package name, which may contain `*` and `?`.
    pattern: String,
    kind: Kind,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Kind {
    Apt,
    /// An entry of dnf's versionlock plugin, with the allowed version. Does not prevent a removal.
    VersionLock(String),
    /// An `exclude` of dnf or yum, with the file that has it.
    Exclude(String),
    Zypper,
}

/// The holds that prevent a change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Held {
    /// The names of the packages, separated by spaces.
    pub packages: String,
    /// Instructions for releasing the holds, as an imperative phrase.
    pub release: String,
}

impl Hold {
    /// Creates the hold that `apt-mark hold` sets.
    pub fn of_apt(name: &str) -> Self {
        let (pattern, kind) = (name.to_owned(), Kind::Apt);
        Self { pattern, kind }
    }

    /// Parses `PATH:LINE`, a line from a settings file of dnf, yum or zypper.
    pub fn parse(line: &str) -> Vec<Self> {
        let (path, line) = line.split_once(':').unwrap_or_default();
        let hold = |pattern: &str, kind| Self {
            pattern: pattern.trim().to_owned(),
            kind,
        };
        if path.ends_with("/versionlock.list") {
            let (name, version) = name_and_version(line);
            return vec![hold(name, Kind::VersionLock(version.to_owned()))];
        }
        if let Some(pattern) = line.strip_prefix("solvable_name:") {
            return vec![hold(pattern, Kind::Zypper)];
        }
        let (_, patterns) = line.split_once('=').unwrap_or_default();
        let patterns = patterns.split([' ', ',']).filter(|word| !word.is_empty());
        patterns
            .map(|pattern| hold(pattern, Kind::Exclude(path.to_owned())))
            .collect()
    }

    /// Returns the version that a version lock allows, which may contain `*`.
    pub fn locked_version(&self) -> Option<&str> {
        match &self.kind {
            Kind::VersionLock(version) => Some(version),
            Kind::Apt | Kind::Exclude(_) | Kind::Zypper => None,
        }
    }
}

/// Returns the holds on `packages` for which `prevents` is true, or `None` if there are none.
pub fn held(
    holds: &[Hold],
    packages: &BTreeSet<&str>,
    prevents: impl Fn(&Hold, &str) -> bool,
) -> Option<Held> {
    let mut names = BTreeSet::new();
    let mut commands: Vec<Vec<&str>> = Vec::new();
    let mut edits = BTreeSet::new();
    for name in packages {
        let applies = |hold: &&Hold| matches(&hold.pattern, name) && prevents(hold, name);
        for Hold { pattern, kind } in holds.iter().filter(applies) {
            names.insert(*name);
            let start: &[&str] = match kind {
                Kind::Apt => &["apt-mark", "unhold"],
                Kind::VersionLock(_) => &["dnf", "versionlock", "delete"],
                Kind::Zypper => &["zypper", "removelock"],
                Kind::Exclude(path) => {
                    edits.insert(format!("remove `{pattern}` from `exclude` in {path}"));
                    continue;
                }
            };
            match commands.iter_mut().find(|words| words.starts_with(start)) {
                Some(words) if words.contains(&pattern.as_str()) => {}
                Some(words) => words.push(pattern),
                None => commands.push([start, &[pattern]].concat()),
            }
        }
    }
    let commands = commands.into_iter().map(shell::show);
    let commands = commands.map(|command| format!("run `{command}` as root"));
    let steps: Vec<String> = commands.chain(edits).collect();
    (!names.is_empty()).then(|| Held {
        packages: Vec::from_iter(names).join(" "),
        release: steps.join(", and "),
    })
}

/// Returns whether `text` matches a pattern with `*` and `?`.
pub fn matches(pattern: &str, text: &str) -> bool {
    let (mut pattern_rest, mut text_rest) = (pattern.chars(), text.chars());
    match (pattern_rest.next(), text_rest.next()) {
        (None, letter) => letter.is_none(),
        (Some('*'), letter) => {
            matches(pattern_rest.as_str(), text)
                || letter.is_some() && matches(pattern, text_rest.as_str())
        }
        (Some(wanted), letter) => {
            letter.is_some_and(|letter| wanted == '?' || wanted == letter)
                && matches(pattern_rest.as_str(), text_rest.as_str())
        }
    }
}

/// Splits `name-epoch:version-release.*`, or `epoch:name-version-release.*` as yum writes it.
fn name_and_version(lock: &str) -> (&str, &str) {
    let is_digit = |letter: char| letter.is_ascii_digit();
    let lock = lock.trim_start_matches(is_digit).trim_start_matches(':');
    let mut dashes = lock.match_indices('-').map(|(at, _)| at);
    let Some(at) = dashes.find(|at| lock[at + 1..].starts_with(is_digit)) else {
        return (lock, "*");
    };
    let version = lock[at + 1..].rsplit(':').next().unwrap_or_default();
    (&lock[..at], version.split('-').next().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_version_locks_of_dnf_and_yum() {
        for (line, name, version) in [
            ("docker-ee-cli-1:23.0.9-3.el9.*", "docker-ee-cli", "23.0.9"),
            ("3:docker-ee-20.10.7-3.el7.*", "docker-ee", "20.10.7"),
            ("docker-ee-25.0.*", "docker-ee", "25.0.*"),
        ] {
            assert_eq!(name_and_version(line), (name, version));
        }
    }

    #[test]
    fn a_pattern_is_released_once_and_quoted() {
        let holds = Hold::parse("/etc/zypp/locks:solvable_name: docker*");
        let packages = ["containerd.io", "docker-ee", "docker-ee-cli"].into();

        let found = held(&holds, &packages, |_, _| true).unwrap();

        assert_eq!(found.packages, "docker-ee docker-ee-cli");
        assert_eq!(found.release, "run `zypper removelock 'docker*'` as root");
    }
}
