//! Resolves an rpm transaction into packages to install, replace and remove, or into a list of problems.
//!
//! The solver is greedy. It adds one package at a time, pulls in its requirements, and removes the packages
//! that it obsoletes. If the best candidate fails, the next one is tried only if the caller's policy allows it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::version::compare;
use super::{meets, needs, nevra, show};
use crate::packages::{Package, Relation};

/// A package that a repository offers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Offer {
    /// The package.
    pub package: Arc<Package>,
    /// The repository.
    pub repository: String,
}

/// An installed package.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InstalledPackage {
    /// The package.
    pub package: Arc<Package>,
    /// Whether the package was installed as a dependency.
    pub is_automatic: bool,
}

/// The packages known to the solver.
#[derive(Debug, Clone, Default)]
pub struct Pool {
    /// The installed packages, by name.
    pub here: BTreeMap<String, InstalledPackage>,
    /// The packages available from repositories.
    pub offers: Vec<Offer>,
}

impl Pool {
    /// Returns the available packages that satisfy a requirement, by name and then newest first.
    pub fn providers(&self, wanted: &Relation) -> Vec<&Offer> {
        let fitting = self.offers.iter();
        let mut fitting: Vec<&Offer> = fitting
            .filter(|offer| meets(&offer.package, wanted))
            .collect();
        sort_newest_first(&mut fitting);
        fitting
    }

    /// Returns the available versions of a package, newest first.
    pub fn offers_of(&self, name: &str) -> Vec<&Offer> {
        let own = self.offers.iter();
        let mut own: Vec<&Offer> = own.filter(|one| one.package.name == name).collect();
        sort_newest_first(&mut own);
        own
    }

    /// Returns the newest available version of a package, if it is newer than the installed one.
    pub fn update_of(&self, name: &str) -> Option<&Offer> {
        let here = self.here.get(name)?;
        let newest = self.offers_of(name).into_iter().next()?;
        compare(&newest.package.version, &here.package.version)
            .is_gt()
            .then_some(newest)
    }

    /// Returns the available packages with other names that obsolete the installed package `name`.
    pub fn successors_of(&self, name: &str) -> Vec<&Offer> {
        let Some(here) = self.here.get(name) else {
            return Vec::new();
        };
        let replaces =
            |offer: &&Offer| offer.package.name != name && obsoletes(&offer.package, &here.package);
        let mut found: Vec<&Offer> = self.offers.iter().filter(replaces).collect();
        sort_newest_first(&mut found);
        found
    }
}

/// Sorts packages by name, and then newest first.
pub fn sort_newest_first(offers: &mut [&Offer]) {
    offers.sort_by(|one, other| {
        let order = compare(&other.package.version, &one.package.version);
        one.package.name.cmp(&other.package.name).then(order)
    });
}

fn obsoletes(package: &Package, other: &Package) -> bool {
    let own = super::own_capability(other);
    package
        .obsoletes
        .iter()
        .any(|gone| super::overlaps(&own, gone))
}

/// Why a package is part of a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// It was requested explicitly.
    Asked,
    /// Another package requires it, or a dependency or conflict forces its removal.
    Dependency,
    /// Another package recommends it.
    Recommended,
    /// It is a dependency that is no longer needed.
    Unused,
}

/// A package to install, and the packages that it replaces.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedInstall {
    /// The package.
    pub offer: Offer,
    /// The currently installed version.
    pub old: Option<Arc<Package>>,
    /// The installed packages with other names that it obsoletes.
    pub obsoleted: Vec<Arc<Package>>,
    /// The reason for installing it.
    pub reason: Reason,
}

/// A resolved transaction.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plan {
    /// The packages to install, in order.
    pub arrivals: Vec<PlannedInstall>,
    /// The packages to remove, in order.
    pub removals: Vec<(Arc<Package>, Reason)>,
    /// Requested packages that were skipped.
    pub skipped: Vec<Offer>,
}

impl Plan {
    /// Returns whether there is nothing to do.
    pub fn is_empty(&self) -> bool {
        self.arrivals.is_empty() && self.removals.is_empty()
    }
}

/// A reason why a transaction cannot be resolved.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Problem {
    /// No package provides a requirement.
    Missing {
        /// Pairs of package and requirement, from the requested package to the missing capability.
        chain: Vec<(String, String)>,
    },
    /// A package requires a version that the transaction would replace.
    InTheWay {
        /// The dependent package.
        package: String,
        /// Its requirement.
        need: String,
        /// Pairs of packages that cannot both be installed.
        rivals: Vec<(String, String)>,
        /// Packages whose best candidate cannot be installed.
        candidates: Vec<String>,
    },
    /// Two packages conflict.
    Conflict {
        /// The package to install.
        package: String,
        /// The conflicting capability.
        with: String,
        /// The other package.
        other: String,
        /// Whether `other` is installed.
        is_here: bool,
        /// Further available versions of `other`.
        others: Vec<String>,
    },
}

/// A request to the solver.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Job {
    /// Install one of these candidates, which are ordered best first.
    Install(Vec<Offer>),
    /// Remove the package with this name.
    Remove(String),
}

/// Solver options.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Policy {
    /// Whether only the best candidate is tried.
    pub is_best: bool,
    /// Whether installed packages may be removed to resolve problems.
    pub may_erase: bool,
    /// Whether unused dependencies of removed packages are removed, too.
    pub cleans: bool,
    /// Whether the recommendations of new packages are installed.
    pub takes_recommended: bool,
    /// Whether a package may replace one from another vendor (zypper: `--allow-vendor-change`).
    pub changes_vendor: bool,
}

/// Resolves `jobs` into a transaction.
///
/// # Errors
///
/// Returns all problems that prevent the transaction.
pub fn plan(pool: &Pool, jobs: &[Job], policy: Policy) -> Result<Plan, Vec<Problem>> {
    let mut work = Work::new(pool, policy);
    for job in jobs {
        match job {
            Job::Remove(name) => work.erase(name, Reason::Asked),
            Job::Install(offers) => {
                if let Some(offer) = offers.first() {
                    work.asked.insert(offer.package.name.clone());
                }
            }
        }
    }
    let mut problems = Vec::new();
    let mut skipped = Vec::new();
    for job in jobs {
        let Job::Install(offers) = job else { continue };
        let mut first = None;
        for offer in offers {
            let mut trial = work.clone();
            trial.put(offer, Reason::Asked, &[]);
            trial.repair();
            if trial.problems.is_empty() {
                work = trial;
                first = None;
                break;
            }
            let found = std::mem::take(&mut trial.problems);
            first.get_or_insert((offer.clone(), found));
            if policy.is_best {
                break;
            }
        }
        if let Some((offer, found)) = first {
            let is_here = pool.here.contains_key(&offer.package.name);
            if !policy.is_best && is_here {
                skipped.push(offer);
            } else {
                problems.extend(found);
            }
        }
    }
    work.repair();
    problems.extend(std::mem::take(&mut work.problems));
    if !problems.is_empty() {
        return Err(problems);
    }
    if policy.cleans {
        work.clean();
    }
    let mut plan = work.finish();
    plan.skipped = skipped;
    Ok(plan)
}

#[derive(Debug, Clone)]
struct Entry {
    package: Arc<Package>,
    /// The source and reason of a new package; `None` if it is already installed.
    offer: Option<(Offer, Reason)>,
}

#[derive(Clone)]
struct Work<'a> {
    pool: &'a Pool,
    policy: Policy,
    target: BTreeMap<String, Entry>,
    asked: BTreeSet<String>,
    gone: BTreeMap<String, Reason>,
    obsoleted: BTreeMap<String, Vec<Arc<Package>>>,
    problems: Vec<Problem>,
}

impl<'a> Work<'a> {
    fn new(pool: &'a Pool, policy: Policy) -> Self {
        let here = pool.here.iter().map(|(name, here)| {
            let package = Arc::clone(&here.package);
            (
                name.clone(),
                Entry {
                    package,
                    offer: None,
                },
            )
        });
        Self {
            pool,
            policy,
            target: here.collect(),
            asked: BTreeSet::new(),
            gone: BTreeMap::new(),
            obsoleted: BTreeMap::new(),
            problems: Vec::new(),
        }
    }

    fn is_met(&self, wanted: &Relation) -> bool {
        self.target
            .values()
            .any(|entry| meets(&entry.package, wanted))
    }

    fn erase(&mut self, name: &str, reason: Reason) {
        if self.target.remove(name).is_some() && self.pool.here.contains_key(name) {
            self.gone.insert(name.to_owned(), reason);
        }
    }

    /// Adds a package and its dependencies to the target set. `chain` is the dependency path to the package.
    fn put(&mut self, offer: &Offer, reason: Reason, chain: &[(String, String)]) {
        let package = &offer.package;
        let is_same = |entry: &Entry| entry.package.version == package.version;
        let is_there = self.target.get(&package.name);
        if is_there.is_some_and(|entry| is_same(entry) && entry.offer.is_some()) {
            return;
        }
        let may_replace = |other: &Package| {
            obsoletes(package, other)
                && (self.policy.changes_vendor || other.vendor == package.vendor)
        };
        let gone: Vec<String> = self
            .target
            .iter()
            .filter(|(name, entry)| **name != package.name && may_replace(&entry.package))
            .map(|(name, _)| name.clone())
            .collect();
        for name in gone {
            if let Some(entry) = self.target.remove(&name)
                && entry.offer.is_none()
            {
                let of = self.obsoleted.entry(package.name.clone()).or_default();
                of.push(entry.package);
            }
        }
        self.target.insert(
            package.name.clone(),
            Entry {
                package: Arc::clone(package),
                offer: Some((offer.clone(), reason)),
            },
        );
        for need in needs(package) {
            self.meet(package, need, chain);
        }
        self.make_room(package);
        if self.policy.takes_recommended && !self.pool.here.contains_key(&package.name) {
            self.recommend(package);
        }
    }

    /// Adds the recommendations of a new package, if they can be installed.
    fn recommend(&mut self, package: &Package) {
        for recommended in &package.recommends {
            if self.is_met(recommended) {
                continue;
            }
            let Some(offer) = self.pool.providers(recommended).first().copied().cloned() else {
                continue;
            };
            let mut trial = self.clone();
            trial.put(&offer, Reason::Recommended, &[]);
            if trial.problems.len() == self.problems.len() {
                *self = trial;
            }
        }
    }

    fn meet(&mut self, package: &Package, need: &Relation, chain: &[(String, String)]) {
        if self.is_met(need) {
            return;
        }
        let mut chain = chain.to_vec();
        chain.push((nevra(package), show(need)));
        let providers = self.pool.providers(need);
        let may_come = |offer: &&&Offer| {
            let name = &offer.package.name;
            // Do not replace an explicitly requested version.
            !(self.asked.contains(name)
                && self
                    .target
                    .get(name)
                    .is_some_and(|entry| entry.offer.is_some()))
        };
        match providers.iter().find(may_come) {
            Some(offer) => {
                let offer = (*offer).clone();
                self.put(&offer, Reason::Dependency, &chain);
            }
            None => match providers.first() {
                None => self.problems.push(Problem::Missing { chain }),
                Some(rival) => {
                    let other = self.target.get(&rival.package.name);
                    let other = other.map(|entry| nevra(&entry.package));
                    self.problems.push(Problem::InTheWay {
                        package: nevra(package),
                        need: show(need),
                        rivals: vec![(other.unwrap_or_default(), nevra(&rival.package))],
                        candidates: Vec::new(),
                    });
                }
            },
        }
    }

    /// Removes or reports the packages that conflict with a new package.
    fn make_room(&mut self, package: &Arc<Package>) {
        let against = |one: &Package, other: &Package| {
            let mut all = one.conflicts.iter();
            all.find(|conflict| one.name != other.name && meets(other, conflict))
                .map(show)
        };
        let found: Vec<(Arc<Package>, String)> = self
            .target
            .values()
            .filter_map(|entry| {
                let other = &entry.package;
                let conflict = against(package, other).or_else(|| against(other, package));
                conflict.map(|conflict| (Arc::clone(other), conflict))
            })
            .collect();
        for (other, with) in found {
            let is_here = self
                .target
                .get(&other.name)
                .is_some_and(|entry| entry.offer.is_none());
            if self.policy.may_erase && is_here {
                self.erase(&other.name, Reason::Dependency);
                continue;
            }
            let mut others: Vec<String> = self
                .pool
                .offers_of(&other.name)
                .into_iter()
                .map(|offer| nevra(&offer.package))
                .filter(|name| *name != nevra(&other))
                .collect();
            others.sort();
            self.problems.push(Problem::Conflict {
                package: nevra(package),
                with,
                other: nevra(&other),
                is_here,
                others,
            });
        }
    }

    /// Replaces, removes or reports installed packages whose requirements the transaction breaks.
    fn repair(&mut self) {
        let mut known: BTreeSet<String> = BTreeSet::new();
        loop {
            let broken = self.target.iter().find_map(|(name, entry)| {
                if entry.offer.is_some() || known.contains(name) {
                    return None;
                }
                let need = needs(&entry.package).find(|need| self.was_met(need))?;
                Some((name.clone(), need.clone()))
            });
            let Some((name, need)) = broken else { return };
            known.insert(name.clone());
            if self.follow(&name) {
                continue;
            }
            let goes = self.pool.here.values();
            let by_removal = goes
                .filter(|here| meets(&here.package, &need))
                .any(|here| self.gone.contains_key(&here.package.name));
            if by_removal || self.policy.may_erase {
                self.erase(&name, Reason::Dependency);
                known.clear();
                continue;
            }
            self.blame(&name, &need);
        }
    }

    /// Returns whether `need` was satisfied before the transaction, but no longer is.
    fn was_met(&self, need: &Relation) -> bool {
        let before = self.pool.here.values();
        !self.is_met(need) && before.into_iter().any(|here| meets(&here.package, need))
    }

    /// Tries to switch an installed package to a version that is compatible with the transaction.
    fn follow(&mut self, name: &str) -> bool {
        let Some(own) = self
            .target
            .get(name)
            .map(|entry| Arc::clone(&entry.package))
        else {
            return false;
        };
        let offers: Vec<Offer> = self.pool.offers_of(name).into_iter().cloned().collect();
        for offer in offers {
            if offer.package.version == own.version {
                continue;
            }
            let mut trial = self.clone();
            let before = trial.problems.len();
            trial.put(&offer, Reason::Dependency, &[]);
            if trial.problems.len() == before {
                *self = trial;
                return true;
            }
        }
        false
    }

    fn blame(&mut self, name: &str, need: &Relation) {
        let Some(entry) = self.target.get(name) else {
            return;
        };
        let package = nevra(&entry.package);
        let mut rivals = Vec::new();
        let mut candidates = vec![package.clone()];
        for here in self.pool.here.values() {
            let own = &here.package;
            let now = self.target.get(&own.name);
            if let Some(now) = now.filter(|now| now.offer.is_some())
                && meets(own, need)
            {
                rivals.push((nevra(&now.package), nevra(own)));
                candidates.push(nevra(own));
            }
        }
        self.problems.push(Problem::InTheWay {
            package,
            need: show(need),
            rivals,
            candidates,
        });
    }

    /// Removes automatically installed packages that only the removed packages needed.
    fn clean(&mut self) {
        loop {
            let gone: Vec<Arc<Package>> = self
                .gone
                .keys()
                .filter_map(|name| self.pool.here.get(name))
                .map(|here| Arc::clone(&here.package))
                .collect();
            let unused = self.target.values().find(|entry| {
                let here = self.pool.here.get(&entry.package.name);
                let is_automatic = here.is_some_and(|here| here.is_automatic);
                is_automatic
                    && entry.offer.is_none()
                    && gone
                        .iter()
                        .any(|gone| wants(gone).any(|need| meets(&entry.package, need)))
                    && !self.is_needed(&entry.package)
            });
            let Some(name) = unused.map(|entry| entry.package.name.clone()) else {
                return;
            };
            self.erase(&name, Reason::Unused);
        }
    }

    fn is_needed(&self, package: &Package) -> bool {
        let others = self.target.values();
        others
            .filter(|other| other.package.name != package.name)
            .any(|other| wants(&other.package).any(|need| meets(package, need)))
    }

    fn finish(mut self) -> Plan {
        let mut arrivals = Vec::new();
        for (name, entry) in &self.target {
            let Some((offer, reason)) = &entry.offer else {
                continue;
            };
            let old = self
                .pool
                .here
                .get(name)
                .map(|here| Arc::clone(&here.package));
            arrivals.push(PlannedInstall {
                offer: offer.clone(),
                old,
                obsoleted: self.obsoleted.remove(name).unwrap_or_default(),
                reason: *reason,
            });
        }
        let removals: Vec<(Arc<Package>, Reason)> = self
            .gone
            .iter()
            .filter_map(|(name, reason)| {
                let here = self.pool.here.get(name)?;
                Some((Arc::clone(&here.package), *reason))
            })
            .collect();
        Plan {
            arrivals: in_order(arrivals, |one| &one.offer.package),
            removals: out_order(removals, |(package, _)| package),
            skipped: Vec::new(),
        }
    }
}

/// Returns the relations that keep other packages installed. libsolv (`cleandeps.c`) follows both
/// requirements and recommendations.
pub fn wants(package: &Package) -> impl Iterator<Item = &Relation> {
    needs(package).chain(&package.recommends)
}

/// Sorts packages for installation: dependencies first.
pub fn in_order<T>(items: Vec<T>, package: impl Fn(&T) -> &Arc<Package>) -> Vec<T> {
    let mut left = items;
    let mut order = Vec::new();
    while !left.is_empty() {
        let waits = |one: &T| {
            let own = package(one);
            left.iter().any(|other| {
                let other = package(other);
                other.name != own.name && needs(own).any(|need| meets(other, need))
            })
        };
        let next = left.iter().position(|one| !waits(one)).unwrap_or(0);
        order.push(left.remove(next));
    }
    order
}

/// Sorts packages for removal: dependents first.
pub fn out_order<T>(items: Vec<T>, package: impl Fn(&T) -> &Arc<Package>) -> Vec<T> {
    let mut left = items;
    let mut order = Vec::new();
    while !left.is_empty() {
        let is_needed = |one: &T| {
            let own = package(one);
            left.iter().any(|other| {
                let other = package(other);
                other.name != own.name && needs(other).any(|need| meets(own, need))
            })
        };
        let next = left.iter().position(|one| !is_needed(one)).unwrap_or(0);
        order.push(left.remove(next));
    }
    order
}
