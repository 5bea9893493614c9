//! rpm packages: names, capabilities, requirements and transaction planning.

pub mod plan;
pub mod repofile;
pub mod version;

use super::{Comparison, Package, Relation};
pub use version::Evr;

/// The name by which rpm and dnf list a package: `name-[epoch:]version-release.architecture`.
pub fn nevra(package: &Package) -> String {
    let Package {
        name,
        version,
        architecture,
        ..
    } = package;
    format!("{name}-{version}.{architecture}")
}

/// Returns `name-version-release.architecture`, as used in the package's file name.
pub fn nvra(package: &Package) -> String {
    let version = without_epoch(&package.version);
    format!("{}-{version}.{}", package.name, package.architecture)
}

/// Returns version and release.
pub fn without_epoch(version: &str) -> &str {
    version.split_once(':').map_or(version, |(_, rest)| rest)
}

/// Parses `name` or `name >= 1.2`.
pub fn relation(text: &str) -> Relation {
    let mut words = text.split_whitespace();
    let name = words.next().unwrap_or_default().to_owned();
    let comparison = match words.next() {
        Some("=" | "==") => Some(Comparison::Exactly),
        Some("<") => Some(Comparison::Below),
        Some(">") => Some(Comparison::Above),
        Some("<=") => Some(Comparison::AtMost),
        Some(">=") => Some(Comparison::AtLeast),
        _ => None,
    };
    let version = comparison.zip(words.next().map(str::to_owned));
    Relation { name, version }
}

/// Formats a relation as rpm does.
pub fn show(relation: &Relation) -> String {
    let Some((comparison, version)) = &relation.version else {
        return relation.name.clone();
    };
    let sign = match comparison {
        Comparison::AtLeast => ">=",
        Comparison::Exactly => "=",
        Comparison::Below => "<",
        Comparison::Above => ">",
        Comparison::AtMost => "<=",
    };
    format!("{} {sign} {version}", relation.name)
}

/// Returns whether a capability satisfies a requirement: the names match and the version ranges overlap.
pub fn overlaps(provided: &Relation, wanted: &Relation) -> bool {
    if provided.name != wanted.name {
        return false;
    }
    let (Some((sense, version)), Some((wanted_sense, wanted_version))) =
        (&provided.version, &wanted.version)
    else {
        // An unversioned requirement accepts any version. An unversioned capability fails a versioned requirement.
        return wanted.version.is_none() || provided.version.is_some();
    };
    let order = version::compare(version, wanted_version);
    let (less, more) = (reach(*sense), reach(*wanted_sense));
    match order {
        std::cmp::Ordering::Equal => {
            (less.equal && more.equal) || (less.below && more.below) || (less.above && more.above)
        }
        // The provided version is lower, so its range must extend upwards, or the required range downwards.
        std::cmp::Ordering::Less => less.above || more.below,
        std::cmp::Ordering::Greater => less.below || more.above,
    }
}

struct Reach {
    below: bool,
    equal: bool,
    above: bool,
}

fn reach(comparison: Comparison) -> Reach {
    let (below, equal, above) = match comparison {
        Comparison::AtLeast => (false, true, true),
        Comparison::Exactly => (false, true, false),
        Comparison::Below => (true, false, false),
        Comparison::Above => (false, false, true),
        Comparison::AtMost => (true, true, false),
    };
    Reach {
        below,
        equal,
        above,
    }
}

/// Returns the implicit capability of every package: `name = version`.
pub fn own_capability(package: &Package) -> Relation {
    Relation {
        name: package.name.clone(),
        version: Some((Comparison::Exactly, package.version.clone())),
    }
}

/// Returns all capabilities of a package, in the order in which rpm lists them.
pub fn capabilities(package: &Package) -> Vec<Relation> {
    let mut all = package.provides.clone();
    all.push(own_capability(package));
    if package.architecture != "noarch" {
        let bits = package.architecture.replace('_', "-");
        all.push(Relation {
            name: format!("{}({bits})", package.name),
            version: Some((Comparison::Exactly, package.version.clone())),
        });
    }
    all.sort_by(|one, other| one.name.cmp(&other.name));
    all
}

/// Returns whether a package satisfies a requirement, through a capability or a file.
pub fn meets(package: &Package, wanted: &Relation) -> bool {
    if package.name == wanted.name && overlaps(&own_capability(package), wanted) {
        return true;
    }
    if package
        .provides
        .iter()
        .any(|provided| overlaps(provided, wanted))
    {
        return true;
    }
    if wanted.name.starts_with('/') && wanted.version.is_none() {
        let is_there = |path: &str| path == wanted.name;
        return package.files.iter().any(|file| is_there(file.path()))
            || package.paths.known().any(is_there);
    }
    wanted.name.ends_with(')')
        && capabilities(package)
            .iter()
            .any(|one| overlaps(one, wanted))
}

/// Returns the requirements of a package, except `rpmlib(...)` features.
pub fn needs(package: &Package) -> impl Iterator<Item = &Relation> {
    let all = package.depends.iter().flatten();
    all.filter(|need| !need.name.starts_with("rpmlib("))
}

/// Returns whether a package can be installed on the architecture `machine`.
pub fn fits_machine(package: &Package, machine: &str) -> bool {
    package.architecture == "noarch" || package.architecture == machine
}
