//! Resolves inventory names to unique machines with roles, and reports skipped hosts.

use std::collections::BTreeMap;

use super::super::StarterError;
use super::super::hosts::{self, ListedHost};
use super::groups::{Groups, InventoryHost, PORT, USER, Variables};
use super::{Inventory, inventory_error, role};
use crate::model::address;
use crate::model::host::Role;
use crate::text::shown::short;

/// Maximum number of host names in a note.
const MAX_NAMES: usize = 10;
/// Maximum number of template expansions per value.
const MAX_EXPANSIONS: usize = 8;
/// Ansible connection plugins that use SSH.
const SSH: &[&str] = &["ssh", "smart", "paramiko", "paramiko_ssh", "libssh"];

/// Variables that may configure a jump host.
const SSH_OPTIONS: &[&str] = &["ansible_ssh_common_args", "ansible_ssh_extra_args"];

/// Returns the machines that belong to the cluster.
pub(super) fn machines(groups: &Groups) -> Result<Inventory, StarterError> {
    let roles = role::of_groups(groups)?;
    let known = groups.hosts().iter().map(|named| ResolvedHost {
        named,
        role: groups
            .of(named)
            .iter()
            .map(|group| roles.get(group).copied())
            .fold(None, role::stronger),
        variables: groups.variables(named),
    });
    let known: Vec<ResolvedHost<'_>> = known.collect();
    let has_roles = known.iter().any(|one| one.role.is_some());
    let (taken, others): (Vec<_>, Vec<_>) = known
        .into_iter()
        .partition(|one| one.role.is_some() || !has_roles);
    let mut machines = Machines::default();
    let mut notes = Notes::default();
    for one in &taken {
        match one.connection() {
            Ok(protocol) => machines.add(one.host(protocol, &mut notes)?),
            Err(other) => notes.skip(one.named, format!("connection \"{}\"", short(&other))),
        }
    }
    for one in &others {
        // Do not report an alias of an imported machine as skipped.
        let host = one.host(Protocol::Ssh, &mut Notes::default());
        if !host.is_ok_and(|host| machines.has(&host)) {
            notes.skip(one.named, groups_of(one.named));
        }
    }
    if !has_roles && groups.hosts().iter().any(|named| !named.groups.is_empty()) {
        notes.other(
            "using the hosts of all groups, because no group is named `managers` or `workers`"
                .to_owned(),
        );
    }
    Ok(Inventory {
        hosts: machines.hosts,
        notes: notes.finish(),
    })
}

/// Formats the groups that list the host directly, for use in a note.
fn groups_of(named: &InventoryHost) -> String {
    let groups: Vec<String> = named
        .groups
        .iter()
        .map(|group| format!("\"{}\"", short(group)))
        .collect();
    match groups.as_slice() {
        [] => "in no group".to_owned(),
        [one] => format!("group {one}"),
        _ => format!("groups {}", groups.join(", ")),
    }
}

/// The method that launchpad uses to connect to a host.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Protocol {
    Ssh,
    Local,
}

/// An inventory host with its resolved role and variables.
struct ResolvedHost<'g> {
    named: &'g InventoryHost,
    role: Option<Role>,
    variables: Variables,
}

impl ResolvedHost<'_> {
    /// Returns the host's protocol, or the name of its connection plugin if that is unsupported.
    fn connection(&self) -> Result<Protocol, String> {
        let Some(name) = self.variables.get("ansible_connection") else {
            return Ok(Protocol::Ssh);
        };
        // Plugin names may have a collection prefix, as in `ansible.netcommon.libssh`.
        match name.rsplit('.').next().unwrap_or_default() {
            "local" => Ok(Protocol::Local),
            // Assume that a templated name selects one of the SSH plugins.
            plugin if SSH.contains(&plugin) || name.contains("{{") => Ok(Protocol::Ssh),
            _ => Err(name.clone()),
        }
    }

    fn host(&self, protocol: Protocol, notes: &mut Notes) -> Result<ListedHost, StarterError> {
        let place = |why: String| inventory_error(self.named.line, why);
        // If both spellings of a variable are set, Ansible prefers the one with `ssh`.
        let address = self
            .value(&["ansible_ssh_host", "ansible_host"])
            .map_err(|text| place(format!("the address `{}` is a template", short(&text))))?;
        let is_local = protocol == Protocol::Local;
        let name = address.as_ref().map(|_| self.named.name.clone());
        let host = match address {
            Some(address) => hosts::host(&address),
            None if is_local => Ok(ListedHost::default()),
            None => hosts::host(&self.named.name),
        };
        let host = host.map_err(|error| place(error.to_string()))?;
        let port = self.optional(&["ansible_ssh_port", PORT], notes);
        let port = port.map(|port| {
            let number = port.parse().ok().filter(|port: &u16| *port > 0);
            number.ok_or_else(|| place(format!("the port `{}` is not a number", short(&port))))
        });
        self.note_bastion(notes);
        Ok(ListedHost {
            name,
            user: host
                .user
                .or_else(|| self.optional(&["ansible_ssh_user", USER], notes)),
            port: host.port.or(port.transpose()?),
            key: self.optional(
                &["ansible_ssh_private_key_file", "ansible_private_key_file"],
                notes,
            ),
            role: self.role,
            is_local,
            ..host
        })
    }

    /// Adds a note if the SSH options configure a jump host, because it is not imported.
    fn note_bastion(&self, notes: &mut Notes) {
        let is_behind = |name: &&&str| {
            let options = self.variables.get(**name);
            options.is_some_and(|text| text.contains("Proxy") || text.contains("-J"))
        };
        if let Some(name) = SSH_OPTIONS.iter().find(is_behind) {
            notes.other(format!(
                "ignored {name}: add `bastion` to the `ssh` of hosts that are reached through another host"
            ));
        }
    }

    /// Like `value`, but adds a note and returns `None` if only Ansible can render the template.
    fn optional(&self, names: &[&str], notes: &mut Notes) -> Option<String> {
        self.value(names).unwrap_or_else(|text| {
            let used = names
                .iter()
                .find(|name| self.variables.contains_key(**name));
            notes.other(format!(
                "ignored {} `{}`: only Ansible can fill in this template",
                used.copied().unwrap_or_default(),
                short(&text)
            ));
            None
        })
    }

    /// Returns the value of the first variable in `names` that is set, with simple templates
    /// expanded. Fails with the template text if only Ansible can render it.
    fn value(&self, names: &[&str]) -> Result<Option<String>, String> {
        let Some(text) = names.iter().find_map(|name| self.variables.get(*name)) else {
            return Ok(None);
        };
        let mut text = text.clone();
        for _ in 0..MAX_EXPANSIONS {
            let Some((before, rest)) = text.split_once("{{") else {
                return Ok(Some(text).filter(|text| !text.is_empty()));
            };
            let (name, after) = rest.split_once("}}").ok_or_else(|| text.clone())?;
            let value = match name.trim() {
                "inventory_hostname" => Some(&self.named.name),
                name => self.variables.get(name),
            };
            text = format!("{before}{}{after}", value.ok_or_else(|| text.clone())?);
        }
        Err(text)
    }
}

/// Unique machines in inventory order.
#[derive(Default)]
struct Machines {
    hosts: Vec<ListedHost>,
    places: BTreeMap<(String, u16), usize>,
}

impl Machines {
    /// Adds a machine, or merges its settings if it is already known under another name.
    fn add(&mut self, host: ListedHost) {
        let next = self.hosts.len();
        let place = *self.places.entry(identity(&host)).or_insert(next);
        let Some(same) = self.hosts.get_mut(place) else {
            self.hosts.push(host);
            return;
        };
        same.role = role::stronger(same.role, host.role);
        same.user = same.user.take().or(host.user);
        same.key = same.key.take().or(host.key);
    }

    fn has(&self, host: &ListedHost) -> bool {
        self.places.contains_key(&identity(host))
    }
}

/// Returns a key that is equal for all aliases of a machine.
fn identity(host: &ListedHost) -> (String, u16) {
    if host.is_local {
        return (String::new(), 0);
    }
    (address::canonical(&host.address), host.port.unwrap_or(22))
}

/// Notes for the user about hosts and settings that were not imported.
#[derive(Default)]
struct Notes {
    /// Names of skipped hosts, grouped by reason.
    skipped: Vec<(String, Vec<String>)>,
    others: Vec<String>,
}

impl Notes {
    fn skip(&mut self, named: &InventoryHost, why: String) {
        let name = short(&named.name);
        match self.skipped.iter_mut().find(|(other, _)| *other == why) {
            Some((_, names)) => names.push(name),
            None => self.skipped.push((why, vec![name])),
        }
    }

    /// Adds a note unless it is a duplicate.
    fn other(&mut self, note: String) {
        if !self.others.contains(&note) {
            self.others.push(note);
        }
    }

    fn finish(self) -> Vec<String> {
        let skipped = self.skipped.into_iter().map(|(why, names)| {
            let shown = names.get(..MAX_NAMES).unwrap_or(&names);
            let more = match names.len() - shown.len() {
                0 => String::new(),
                count => format!(" and {count} more"),
            };
            format!("skipped {}{more} ({why})", shown.join(", "))
        });
        skipped.chain(self.others).collect()
    }
}
