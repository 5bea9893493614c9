//! Further engine packages in the distributions' archives, such as those of Docker CE.
//!
//! They have the files and scripts of MCR's packages, which derive from Docker's.

use std::sync::Arc;

use super::{docker_io, engine_packages, rpm};
use crate::handle::Fleet;
use crate::packages::{DISTRIBUTION_KEY, Package, Relation, Repository};

/// The version of a package whose entry names none.
const VERSION: &str = "27.3.1";

/// The names that distributions and vendors give their engine.
const ENGINES: [&str; 5] = [
    "docker-ce",
    "docker-ee",
    "docker.io",
    "moby-engine",
    "docker",
];

/// A package, as a package manager accepts it on the command line.
#[derive(Clone, Copy)]
struct Entry<'a> {
    name: &'a str,
    version: Option<&'a str>,
}

impl Fleet {
    /// Publishes the packages of an engine in the archive of every distribution.
    ///
    /// An entry is a name, with an optional version as for apt (`docker-ce=5:27.3.1-1`) or dnf (`docker-ce-3:27.3.1`).
    /// If no entry has the usual name of an engine, the first one is the engine. Its client and containerd are
    /// published with it. `docker.io=VERSION` publishes an update of the distribution's own engine.
    pub fn offer_engine(&self, entries: &[&str]) {
        let entries: Vec<Entry<'_>> = entries.iter().map(|text| Entry::parse(text)).collect();
        self.world(|world| {
            let archives = world.repositories.iter_mut();
            for archive in archives.filter(|one| one.key == DISTRIBUTION_KEY) {
                let new = packages(&entries, archive);
                // apt and dnf keep the list that they have fetched, which shares this one until now.
                Arc::make_mut(&mut archive.packages).extend(new.into_iter().map(Arc::new));
            }
        });
    }
}

impl<'a> Entry<'a> {
    fn parse(text: &'a str) -> Self {
        let mut dashes = text.match_indices('-').map(|(at, _)| at);
        let of_dnf =
            || dashes.find(|at| text[at + 1..].starts_with(|one: char| one.is_ascii_digit()));
        match text.find('=').or_else(of_dnf) {
            Some(at) => Self {
                name: &text[..at],
                version: Some(&text[at + 1..]),
            },
            None => Self {
                name: text,
                version: None,
            },
        }
    }

    /// Returns a version that the entry matches, even if it ends with a wildcard.
    fn exact_version(self) -> Option<String> {
        let version = self.version?.trim_end_matches('*');
        let is_open = version.ends_with(['.', '-', ':']);
        Some(format!("{version}{}", if is_open { "1" } else { "" }))
    }
}

/// Returns the packages that `archive` needs in order to offer all entries.
fn packages(entries: &[Entry<'_>], archive: &Repository) -> Vec<Package> {
    let known = entries.iter().find(|entry| ENGINES.contains(&entry.name));
    let (Some(engine), Some(sample)) = (known.or(entries.first()), archive.packages.first()) else {
        return Vec::new();
    };
    let is_rpm = archive.suite.is_empty();
    let dist = sample.version.rsplit('.').next().unwrap_or_default();
    let mut machines = archive.packages.iter().map(|one| one.architecture.as_str());
    let machine = machines.find(|one| *one != "noarch").unwrap_or("noarch");
    let complete = |version: String| {
        if is_rpm && !version.contains('-') {
            format!("{version}-1.{dist}")
        } else {
            version
        }
    };
    let version_of = |name: &str| {
        let entry = entries.iter().find(|entry| entry.name == name);
        entry.and_then(|entry| entry.exact_version()).map(complete)
    };
    let version = version_of(engine.name);
    let mut all = match (engine.name, is_rpm) {
        ("docker.io", true) => return Vec::new(),
        ("docker.io", false) => version.map_or_else(Vec::new, |version| {
            docker_io::engine(&archive.suite, &version)
        }),
        (name, true) => renamed(
            &rpm::engine(VERSION, dist, machine),
            name,
            version.as_deref(),
        ),
        (name, false) => renamed(
            &engine_packages(VERSION, &archive.suite),
            name,
            version.as_deref(),
        ),
    };
    for package in &mut all {
        if let Some(version) = version_of(&package.name) {
            package.version = version;
        }
    }
    for entry in entries {
        let version = version_of(entry.name);
        let mut offered = all.iter().chain(archive.packages.iter().map(|one| &**one));
        let is_offered = offered.any(|one| {
            one.name == entry.name
                && version
                    .as_ref()
                    .is_none_or(|version| one.version == *version)
        });
        if !is_offered {
            let version = version.unwrap_or_else(|| complete("1.0".to_owned()));
            all.push(Package::base(entry.name, &version, machine));
        }
    }
    all
}

/// Turns the packages of MCR into those of the engine `name`. As with Docker CE, any version of the client is accepted.
fn renamed(of_mcr: &[Arc<Package>], name: &str, version: Option<&str>) -> Vec<Package> {
    let mut all = Vec::new();
    for package in of_mcr {
        let mut package = (**package).clone();
        match package.name.strip_prefix("docker-ee") {
            Some(suffix) => {
                package.name = format!("{name}{suffix}");
                if let Some(version) = version {
                    version.clone_into(&mut package.version);
                }
            }
            None if package.name == "containerd.io" => {}
            None => continue,
        }
        for relation in package.depends.iter_mut().flatten() {
            if relation.name == "docker-ee-cli" {
                *relation = Relation::parse(&format!("{name}-cli"));
            }
        }
        package.conflicts.retain(|other| other.name != package.name);
        package.recommends.clear();
        "Container engine".clone_into(&mut package.summary);
        package.vendor.clear();
        package.url.clear();
        all.push(package);
    }
    all
}
