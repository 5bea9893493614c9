//! Packages that an administrator has excluded from changes, with apt, dnf or zypper.

use wildmatch::WildMatch;

use std::collections::{BTreeMap, BTreeSet};

use rig::packages::Manager;
use rig::shell;

use crate::repository::{ID, path_of};

const ZYPPER_LOCKS: &str = "/etc/zypp/locks";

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
    /// An entry of dnf's versionlock plugin, with the allowed version.
    VersionLock(String),
    /// An entry of `dnf versionlock exclude`, with the forbidden version.
    VersionBan(String),
    /// The key `exclude` or `excludepkgs` of dnf, and the file that has it.
    Exclude {
        key: String,
        path: String,
    },
    Zypper {
        /// A condition such as `>= 25`.
        versions: Option<String>,
        /// Whether the lock applies only to packages from the engine's repository.
        is_for_repository: bool,
    },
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

    /// Parses lines of the form `PATH:LINE` from the settings files of dnf, yum and zypper.
    pub fn parse(lines: &[String]) -> Vec<Self> {
        let lines = lines.iter().filter_map(|line| line.split_once(':'));
        let (zypper, dnf): (Vec<_>, Vec<_>) = lines.partition(|(path, _)| *path == ZYPPER_LOCKS);
        let zypper: Vec<&str> = zypper.into_iter().map(|(_, line)| line.trim()).collect();
        let entries = zypper.split(|line| line.is_empty());
        let dnf = dnf.into_iter().flat_map(|(path, line)| of_dnf(path, line));
        dnf.chain(entries.flat_map(of_zypper)).collect()
    }

    /// Returns the version that a version lock allows, which may contain `*`.
    pub fn locked_version(&self) -> Option<&str> {
        match &self.kind {
            Kind::VersionLock(version) => Some(version),
            Kind::Apt | Kind::VersionBan(_) | Kind::Exclude { .. } | Kind::Zypper { .. } => None,
        }
    }

    /// Returns the version that `dnf versionlock exclude` forbids, which may contain `*`.
    pub fn banned_version(&self) -> Option<&str> {
        match &self.kind {
            Kind::VersionBan(version) => Some(version),
            Kind::Apt | Kind::VersionLock(_) | Kind::Exclude { .. } | Kind::Zypper { .. } => None,
        }
    }

    /// Returns whether the hold applies to installed packages, and not only to those of repositories.
    pub fn prevents_removal(&self) -> bool {
        match &self.kind {
            Kind::Apt => true,
            Kind::VersionLock(_) | Kind::VersionBan(_) => false,
            Kind::Exclude { path, .. } => path != path_of(Manager::Dnf),
            Kind::Zypper {
                is_for_repository, ..
            } => !is_for_repository,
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
    let mut commands: BTreeMap<&[&str], BTreeSet<String>> = BTreeMap::new();
    let mut edits = BTreeSet::new();
    for name in packages {
        let applies = |hold: &&Hold| matches(&hold.pattern, name) && prevents(hold, name);
        for Hold { pattern, kind } in holds.iter().filter(applies) {
            names.insert(*name);
            let mut argument = pattern.clone();
            let start: &[&str] = match kind {
                Kind::Apt => &["apt-mark", "unhold"],
                Kind::VersionLock(_) | Kind::VersionBan(_) => &["dnf", "versionlock", "delete"],
                // zypper removes a lock only if its versions and its repository are repeated.
                Kind::Zypper {
                    versions,
                    is_for_repository,
                } => {
                    argument.extend(versions.iter().map(|versions| format!(" {versions}")));
                    match is_for_repository {
                        true => &["zypper", "removelock", "--repo", ID],
                        false => &["zypper", "removelock"],
                    }
                }
                Kind::Exclude { key, path } => {
                    edits.insert(format!("remove `{pattern}` from `{key}` in {path}"));
                    continue;
                }
            };
            commands.entry(start).or_default().insert(argument);
        }
    }
    let commands = commands.iter().map(|(start, arguments)| {
        let arguments = arguments.iter().map(String::as_str);
        let command = shell::show(start.iter().copied().chain(arguments));
        format!("run `{command}` as root")
    });
    let steps: Vec<String> = commands.chain(edits).collect();
    (!names.is_empty()).then(|| Held {
        packages: Vec::from_iter(names).join(" "),
        release: steps.join(", and "),
    })
}

fn of_dnf(path: &str, line: &str) -> Vec<Hold> {
    let hold = |pattern: &str, kind| Hold {
        pattern: pattern.trim().to_owned(),
        kind,
    };
    if path.ends_with("/versionlock.list") {
        let (name, version) = name_and_version(line.trim_start_matches('!'));
        return vec![match line.starts_with('!') {
            true => hold(name, Kind::VersionBan(version.to_owned())),
            false => hold(name, Kind::VersionLock(version.to_owned())),
        }];
    }
    let (key, patterns) = line.split_once('=').unwrap_or_default();
    let kind = Kind::Exclude {
        key: key.trim().to_owned(),
        path: path.to_owned(),
    };
    let patterns = patterns.split([' ', ',']).filter(|word| !word.is_empty());
    patterns.map(|one| hold(one, kind.clone())).collect()
}

/// Parses one entry of zypper's locks. Locks of patterns, patches and other repositories do not count.
fn of_zypper(lines: &[&str]) -> Vec<Hold> {
    let values = |key: &'static str| {
        let found = lines.iter().filter_map(move |line| line.strip_prefix(key));
        found.map(str::trim)
    };
    let allows = |key, wanted| values(key).count() == 0 || values(key).any(|one| one == wanted);
    if !allows("type:", "package") || !allows("repo:", ID) {
        return Vec::new();
    }
    let hold = |pattern: &str| Hold {
        pattern: pattern.to_owned(),
        kind: Kind::Zypper {
            versions: values("version:").next().map(str::to_owned),
            is_for_repository: values("repo:").count() > 0,
        },
    };
    values("solvable_name:").map(hold).collect()
}

/// Returns whether `text` matches a pattern with `*` and `?`.
pub fn matches(pattern: &str, text: &str) -> bool {
    WildMatch::new(pattern).matches(text)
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
        let holds = Hold::parse(&["/etc/zypp/locks:solvable_name: docker*".to_owned()]);
        let packages = ["containerd.io", "docker-ee", "docker-ee-cli"].into();

        let found = held(&holds, &packages, |_, _| true).unwrap();

        assert_eq!(found.packages, "docker-ee docker-ee-cli");
        assert_eq!(found.release, "run `zypper removelock 'docker*'` as root");
    }
}
