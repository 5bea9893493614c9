//! Ansible's inventory model: named hosts, groups and their variables.

use std::collections::{BTreeMap, BTreeSet};

use super::super::StarterError;
use super::super::hosts::{check_count, expanded};
use super::inventory_error;

/// Variables of a host or a group.
pub(super) type Variables = BTreeMap<String, String>;

pub(super) const USER: &str = "ansible_user";
pub(super) const PORT: &str = "ansible_port";
/// The implicit group that contains every host.
pub(super) const ALL: &str = "all";

/// An inventory host, identified by its name.
#[derive(Default)]
pub(super) struct InventoryHost {
    /// The inventory name. Also used as the address, unless a variable overrides it.
    pub(super) name: String,
    /// The 1-based number of the line on which the host first appears.
    pub(super) line: Option<usize>,
    /// Variables set directly on the host.
    pub(super) variables: Variables,
    /// The groups that list the host directly.
    pub(super) groups: BTreeSet<String>,
}

/// A group. Membership is stored on the hosts.
#[derive(Default)]
struct Group {
    variables: Variables,
    /// The parent groups.
    parents: BTreeSet<String>,
}

/// All groups, and all hosts in inventory order.
#[derive(Default)]
pub(super) struct Groups {
    hosts: Vec<InventoryHost>,
    places: BTreeMap<String, usize>,
    groups: BTreeMap<String, Group>,
}

impl Groups {
    /// Adds a host or a range of hosts. Groups and variables are merged into existing entries.
    pub(super) fn add_hosts(
        &mut self,
        word: &str,
        line: Option<usize>,
        group: Option<&str>,
        variables: &Variables,
    ) -> Result<(), StarterError> {
        // Ansible adds every host to `all`, and hosts without a group to `ungrouped`.
        let group = group.filter(|group| ![ALL, "ungrouped"].contains(group));
        for host in expanded(word).map_err(|error| inventory_error(line, error.to_string()))? {
            let next = self.hosts.len();
            let place = *self.places.entry(host.address.clone()).or_insert(next);
            if place == next {
                check_count(next + 1)?;
                self.hosts.push(InventoryHost {
                    name: host.address,
                    line,
                    ..InventoryHost::default()
                });
            }
            let known = &mut self.hosts[place];
            known.groups.extend(group.map(str::to_owned));
            let port = host.port.map(|port| port.to_string());
            let typed = [(USER, host.user), (PORT, port)];
            let typed = typed
                .into_iter()
                .filter_map(|(name, it)| Some((name.to_owned(), it?)));
            known.variables.extend(typed);
            known.variables.extend(variables.clone());
        }
        Ok(())
    }

    /// Creates the group if necessary and returns its variables.
    pub(super) fn add_group(&mut self, name: &str) -> &mut Variables {
        &mut self.groups.entry(name.to_owned()).or_default().variables
    }

    /// Makes `child` a subgroup of `group`.
    pub(super) fn add_child(&mut self, group: &str, child: &str) {
        self.add_group(group);
        let child = self.groups.entry(child.to_owned()).or_default();
        child.parents.insert(group.to_owned());
    }

    pub(super) fn hosts(&self) -> &[InventoryHost] {
        &self.hosts
    }

    /// Returns the names of all groups.
    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.groups.keys().map(String::as_str)
    }

    /// Returns all groups of a host, with parents before their children.
    pub(super) fn of<'g>(&'g self, host: &'g InventoryHost) -> Vec<&'g str> {
        let mut found = Vec::new();
        let mut seen = BTreeSet::from([ALL]);
        // Each group is pushed twice: first to visit its parents, then to emit the group itself.
        let mut stack: Vec<(&str, bool)> = Vec::new();
        stack.extend(host.groups.iter().rev().map(|name| (name.as_str(), false)));
        while let Some((name, parents_visited)) = stack.pop() {
            if parents_visited {
                found.push(name);
            } else if seen.insert(name) {
                stack.push((name, true));
                let parents = self.groups.get(name).into_iter();
                let parents = parents.flat_map(|group| group.parents.iter().rev());
                stack.extend(parents.map(|name| (name.as_str(), false)));
            }
        }
        found
    }

    /// Returns the effective variables of a host. Host variables override group variables, and
    /// child groups override their parents.
    pub(super) fn variables(&self, host: &InventoryHost) -> Variables {
        let mut found = Variables::new();
        for name in std::iter::once(ALL).chain(self.of(host)) {
            let group = self.groups.get(name);
            found.extend(group.into_iter().flat_map(|group| group.variables.clone()));
        }
        found.extend(host.variables.clone());
        found
    }
}
