//! Parses what a package manager says that it would do.
//!
//! Each parser compares its result with the manager's own summary, so that an unknown format is an
//! error, and never "nothing to do".

use std::collections::{BTreeMap, BTreeSet};

use rig::packages::Manager;
use roxmltree::Document;

use super::UnexpectedAnswer;

/// A package that is upgraded or added.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Update {
    /// `None` for a new package. rpm adds kernels beside the old ones.
    pub from: Option<String>,
    pub to: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Transaction {
    /// By the name of the package.
    pub updates: BTreeMap<String, Update>,
    /// The names and versions of replaced packages and old kernels.
    pub removals: BTreeSet<(String, String)>,
    /// The packages whose update a dependency prevents.
    pub kept_back: BTreeSet<String>,
    /// The packages whose update waits for a hold, or for its turn in a staged release.
    pub on_hold: BTreeSet<String>,
}

impl Transaction {
    pub(in crate::linux) fn parse(
        manager: Manager,
        output: &str,
    ) -> Result<Self, UnexpectedAnswer> {
        let parsed = match manager {
            Manager::Apt => apt(output),
            Manager::Dnf => dnf(output),
            Manager::Zypper => zypper(output),
        };
        parsed.ok_or(UnexpectedAnswer("the list of updates"))
    }

    /// Tells held updates from those that are kept back, with the output of `unhindered`. That is
    /// empty or unreadable if it has not run, or has failed. `may_wait` selects the packages to name.
    pub(super) fn explain(
        &mut self,
        manager: Manager,
        output: &str,
        may_wait: impl Fn(&str) -> bool,
    ) {
        let possible = match manager {
            Manager::Apt | Manager::Dnf => Self::parse(manager, output).ok(),
            Manager::Zypper => zypper_offers(output),
        };
        let Some(possible) = possible else { return };
        if manager == Manager::Zypper {
            self.kept_back = possible.kept_back;
        }
        let waiting = possible.updates.into_keys();
        let waiting = waiting.filter(|name| may_wait(name) && !self.updates.contains_key(name));
        self.on_hold.extend(waiting);
        let on_hold = &self.on_hold;
        self.kept_back
            .retain(|name| may_wait(name) && !on_hold.contains(name));
    }

    /// Reads the paths in zypper's cache, such as `…/docker-ee-25.0.8-1.x86_64.rpm`.
    pub(in crate::linux) fn of_rpm_files(paths: &str) -> Self {
        let mut found = Self::default();
        for file in paths.lines().filter_map(|path| path.rsplit('/').next()) {
            let stem = file.rsplitn(3, '.').last().unwrap_or(file);
            if let Some((at, _)) = stem.rmatch_indices('-').nth(1) {
                found.add(&stem[..at], None, &stem[at + 1..]);
            }
        }
        found
    }

    /// Returns the packages that this transaction changes in a way that `plan` does not.
    pub fn beyond<'t>(&'t self, plan: &'t Self) -> Vec<&'t str> {
        let updates = self.updates.iter();
        let updates = updates.filter(|(name, update)| !plan.installs(name, &update.to));
        let removals = self.removals.difference(&plan.removals);
        let names = updates
            .map(|(name, _)| name)
            .chain(removals.map(|(name, _)| name));
        names.map(String::as_str).collect()
    }

    /// Returns the updates that `plan` has, too, as `NAME=VERSION`.
    pub fn within(&self, plan: &Self) -> Vec<String> {
        let updates = self.updates.iter();
        let planned = updates.filter(|(name, update)| plan.installs(name, &update.to));
        planned
            .map(|(name, update)| format!("{name}={}", update.to))
            .collect()
    }

    fn installs(&self, name: &str, version: &str) -> bool {
        self.updates
            .get(name)
            .is_some_and(|update| update.to == version)
    }

    fn add(&mut self, name: &str, from: Option<&str>, to: &str) {
        let (from, to) = (from.map(str::to_owned), to.to_owned());
        self.updates.insert(name.to_owned(), Update { from, to });
    }
}

/// Reads `Inst libc6 [2.36-9] (2.36-10 Debian:12.5/stable [amd64])`, and `Remv NAME [VERSION]`.
/// With `APT::Get::Purge`, the latter starts with `Purg`.
fn apt(output: &str) -> Option<Transaction> {
    let mut found = Transaction::default();
    for line in output.lines().filter_map(|line| line.strip_prefix("Inst ")) {
        let (before, after) = line.split_once('(')?;
        let mut words = before.split_whitespace();
        let name = words.next()?;
        let from = words.next().map(|word| word.trim_matches(['[', ']']));
        found.add(name, from, after.split(' ').next()?);
    }
    let removals = output.lines();
    for line in removals.filter_map(|it| it.strip_prefix("Remv ").or(it.strip_prefix("Purg "))) {
        let (name, rest) = line.split_once(" [")?;
        let (version, _) = rest.split_once(']')?;
        found.removals.insert((name.to_owned(), version.to_owned()));
    }
    let lines = output.lines();
    let kept = lines
        .skip_while(|line| !line.ends_with("have been kept back:"))
        .skip(1);
    let kept = kept.take_while(|line| line.starts_with(' '));
    let holds = output.lines().filter_map(|line| line.strip_prefix("Hold "));
    let holds: BTreeSet<&str> = holds.collect();
    (found.on_hold, found.kept_back) = kept
        .flat_map(str::split_whitespace)
        .map(str::to_owned)
        .partition(|name| holds.contains(name.as_str()));
    // `2 upgraded, 1 newly installed, 1 reinstalled, 0 to remove and 3 not upgraded.`
    let summary = output
        .lines()
        .find(|line| line.contains(" newly installed, "))?;
    let (changes, _) = summary.split_once(&format!(", {} to remove", found.removals.len()))?;
    // Old kernels alone are no reason for a turn. They go with the next update.
    if found.updates.is_empty() {
        found.removals.clear();
    }
    let counts = changes
        .split(", ")
        .map(|part| part.split(' ').next()?.parse::<usize>().ok());
    // The summary omits the repair of a half-installed package.
    (counts.sum::<Option<usize>>()? <= found.updates.len()).then_some(found)
}

/// Reads a table with the name, architecture, version, repository and size. Long rows may be
/// wrapped.
fn dnf(output: &str) -> Option<Transaction> {
    let mut found = Transaction::default();
    let Some((table, summary)) = output.split_once("\nTransaction Summary") else {
        return output.contains("Nothing to do").then_some(found);
    };
    let mut sections: Vec<(&str, Vec<&str>)> = Vec::new();
    for line in table.rsplit_once("=====\n")?.1.lines() {
        if line.starts_with(char::is_alphabetic) {
            sections.push((line, Vec::new()));
        } else if line.starts_with(' ') {
            sections.last_mut()?.1.extend(line.split_whitespace());
        }
    }
    // The summary does not count modules and groups, and their rows have fewer columns.
    sections.retain(|(heading, _)| {
        let is_about = |word| heading.to_lowercase().contains(word);
        heading.ends_with(" packages:") || !is_about("module") && !is_about("group")
    });
    let mut rows = 0;
    for (heading, words) in &sections {
        let mut rest = &words[..];
        while !rest.is_empty() {
            if let ["replacing", package, version, others @ ..] = rest {
                let (name, _) = package.rsplit_once('.')?;
                found
                    .removals
                    .insert((name.to_owned(), (*version).to_owned()));
                rest = others;
                continue;
            }
            let [name, _, version, _, _, others @ ..] = rest else {
                return None;
            };
            // A size below 1 k has no unit.
            rest = match others {
                ["k" | "M" | "G", others @ ..] => others,
                _ => others,
            };
            let action = heading.split([' ', ':']).next()?;
            rows += usize::from(action != "Skipping");
            match action {
                // yum 3 says `Updating`.
                "Installing" | "Upgrading" | "Updating" | "Downgrading" => {
                    found.add(name, None, version)
                }
                "Removing" => drop(found.removals.insert(((*name).into(), (*version).into()))),
                "Skipping" => drop(found.kept_back.insert((*name).to_owned())),
                _ => return None,
            }
        }
    }
    // `Upgrade  4 Packages`. yum 3 adds `(+2 Dependent packages)`.
    let changes = summary.lines().filter(|line| {
        let first = line.split_whitespace().next().unwrap_or_default();
        ["Install", "Upgrade", "Downgrade", "Remove"].contains(&first)
    });
    let words = changes.flat_map(|line| line.split([' ', '(', '+']));
    let counts = words.filter_map(|word| word.parse::<usize>().ok());
    (counts.sum::<usize>() == rows).then_some(found)
}

/// Reads the `<solvable>` elements of `<install-summary>`.
fn zypper(output: &str) -> Option<Transaction> {
    let mut found = Transaction::default();
    let summary = element(output, "install-summary")?;
    // Other lists repeat packages, such as that of those without support on SLES.
    let lists = summary.root_element().children();
    for list in lists.filter(|it| it.tag_name().name().starts_with("to-")) {
        let solvables = list.children().filter(|it| it.has_tag_name("solvable"));
        for package in solvables.filter(|it| it.attribute("type") == Some("package")) {
            let (name, version) = (package.attribute("name")?, package.attribute("edition")?);
            if list.has_tag_name("to-remove") {
                found.removals.insert((name.to_owned(), version.to_owned()));
            } else {
                found.add(name, package.attribute("edition-old"), version);
            }
        }
    }
    let is_empty = found.updates.is_empty() && found.removals.is_empty();
    (is_empty == output.contains("Nothing to do")).then_some(found)
}

/// Reads the `<update>` elements of `<update-list>`, and the lines `blocked NAME` after it.
fn zypper_offers(output: &str) -> Option<Transaction> {
    let mut found = Transaction::default();
    let blocked = output.lines().filter_map(|it| it.strip_prefix("blocked "));
    found.kept_back = blocked.map(str::to_owned).collect();
    let list = element(output, "update-list")?;
    for update in list.descendants().filter(|it| it.has_tag_name("update")) {
        let name = update.attribute("name")?;
        if !found.kept_back.contains(name) {
            found.add(name, None, update.attribute("edition")?);
        }
    }
    Some(found)
}

/// Parses one element of zypper's output. Plug-ins may print other text around it.
fn element<'o>(output: &'o str, name: &str) -> Option<Document<'o>> {
    let (start, end) = (format!("<{name}"), format!("</{name}>"));
    let text = output.get(output.find(&start)?..output.find(&end)? + end.len())?;
    Document::parse(text).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    // Recorded with apt 2.6, dnf 4.14 and zypper 1.14.
    const APT: &str = include_str!("../../../tests/updates/apt.txt");
    const DNF: &str = include_str!("../../../tests/updates/dnf.txt");
    const ZYPPER: &str = include_str!("../../../tests/updates/zypper.txt");

    const ALL: [(Manager, &str); 3] = [
        (Manager::Apt, APT),
        (Manager::Dnf, DNF),
        (Manager::Zypper, ZYPPER),
    ];

    #[test]
    fn reads_upgrades_and_new_dependencies() {
        for (manager, output) in ALL {
            let found = Transaction::parse(manager, output).unwrap();

            assert!(
                found.updates["moby-engine"].to.starts_with("5:27.2.0"),
                "{found:?}"
            );
            assert!(
                found.updates.keys().any(|name| name.contains("6.1.0-99")),
                "{found:?}"
            );
            assert!(!found.updates.contains_key("needs-engine"), "{found:?}");
            let kept = found.kept_back.contains("needs-engine");
            assert_eq!(kept, manager != Manager::Zypper);
            let replaced = found
                .removals
                .contains(&("old-name".into(), "1.0-1".into()));
            assert_eq!(replaced, manager != Manager::Apt);
        }
    }

    #[test]
    fn an_unknown_format_is_not_an_empty_transaction() {
        for (manager, output) in ALL {
            let changed = output
                .replace("Inst ", "Install ")
                .replace("Upgrading:", "Renewing:")
                .replace("<solvable", "<package");

            assert!(
                Transaction::parse(manager, &changed).is_err(),
                "{manager:?}"
            );
            assert!(Transaction::parse(manager, "").is_err(), "{manager:?}");
        }
    }

    #[test]
    fn only_a_blocked_update_of_zypper_is_kept_back() {
        let mut found = zypper(ZYPPER).unwrap();
        let offers = include_str!("../../../tests/updates/zypper-unhindered.txt");

        found.explain(Manager::Zypper, offers, |name| name != "plain");

        assert_eq!(Vec::from_iter(found.kept_back), ["broken"]);
        assert_eq!(Vec::from_iter(found.on_hold), ["engine", "foreign", "lib"]);
    }

    #[test]
    fn apt_may_be_set_to_purge() {
        let output = APT.replace("0 to remove", "1 to remove") + "Purg old-kernel [1.0]\n";

        assert_eq!(apt(&output).unwrap().removals.len(), 1);
    }

    #[test]
    fn module_streams_of_dnf_are_no_packages() {
        let streams = "Enabling module streams:\n perl      5.26\n\nTransaction Summary";
        let output = DNF.replace("\nTransaction Summary", streams);
        let output = output.replace("Installing:", "Installing group/module packages:");

        assert_eq!(dnf(&output).unwrap(), dnf(DNF).unwrap());
    }

    #[test]
    fn reads_the_names_of_rpm_files() {
        let found = Transaction::of_rpm_files("/cache/a-b/docker-ee-cli-25.0.7-1.el9.noarch.rpm");

        assert_eq!(found.updates["docker-ee-cli"].to, "25.0.7-1.el9");
    }

    #[test]
    fn reads_the_wrapped_rows_of_dnf() {
        let wrapped = DNF.replace("wraps-around ", "wraps-around\n      ");

        assert_eq!(dnf(&wrapped).unwrap(), dnf(DNF).unwrap());
    }

    #[test]
    fn a_package_that_sles_does_not_support_is_not_a_removal() {
        let unsupported = "</to-remove>\n<_unsupported>\n\
            <solvable type=\"package\" name=\"new-name\" edition=\"2.0-1\"/>\n</_unsupported>";

        let found = zypper(&ZYPPER.replace("</to-remove>", unsupported));

        assert_eq!(found.unwrap(), zypper(ZYPPER).unwrap());
    }

    #[test]
    fn another_version_or_removal_is_beyond_the_plan() {
        let plan = apt(APT).unwrap();
        let mut now = Transaction::default();
        now.add("libdemo", Some("1.0"), "1.1");
        now.add("flaky", Some("1.0"), "1.2");
        now.removals.insert(("old".into(), "1".into()));

        assert_eq!(now.beyond(&plan), ["flaky", "old"]);
        assert_eq!(now.within(&plan), ["libdemo=1.1"]);
    }
}
