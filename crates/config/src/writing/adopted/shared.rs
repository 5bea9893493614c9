//! Moves the values that hosts share to `spec.hostDefaults`.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use super::Settings;
use crate::model::host::Role;

/// The entries of one key of a host.
pub(super) type Block = BTreeMap<String, Json>;

/// The defaults for one key of a host.
pub(super) struct Defaults {
    all: Block,
    roles: BTreeMap<Role, Block>,
}

impl Defaults {
    /// Removes the entries that all hosts, or all hosts of a role, share, and returns them.
    ///
    /// Entries are shared only as a whole. The loader merges nested mappings, so a host could not
    /// override a part of one.
    pub(super) fn extract(hosts: &mut [(Role, Settings)]) -> Self {
        let all = take_shared(hosts, None);
        let roles = [Role::Manager, Role::Worker, Role::Msr];
        let roles = roles.map(|role| (role, take_shared(hosts, Some(role))));
        Self {
            all,
            roles: roles.into(),
        }
    }

    /// Like [`Self::extract`], for connections. They must survive a change of the role, so roles
    /// have no defaults. A bastion that only one host lacks is shared, and that host gets `null`.
    pub(super) fn of_connections(hosts: &mut [(Role, Settings)]) -> Self {
        const BASTION: &str = "bastion";
        let mut all = take_shared(hosts, None);
        let blocks = known(hosts, None).into_iter();
        let (behind, mut direct): (Vec<_>, Vec<_>) =
            blocks.partition(|it| it.contains_key(BASTION));
        if let ([first, _, ..], [direct]) = (&behind[..], &mut direct[..])
            && behind.iter().all(|block| block[BASTION] == first[BASTION])
        {
            direct.insert(BASTION.to_owned(), Json::Null);
            for block in behind {
                all.extend(block.remove_entry(BASTION));
            }
        }
        Self {
            all,
            roles: BTreeMap::new(),
        }
    }

    /// Returns the defaults of a role, or those of all hosts.
    pub(super) fn of(&self, role: Option<Role>) -> Option<&Block> {
        let block = role.map_or(Some(&self.all), |role| self.roles.get(&role));
        block.filter(|block| !block.is_empty())
    }
}

fn known(hosts: &mut [(Role, Settings)], role: Option<Role>) -> Vec<&mut Block> {
    let hosts = hosts.iter_mut();
    let hosts = hosts.filter(|(own, _)| role.is_none_or(|role| role == *own));
    Vec::from_iter(hosts.filter_map(|(_, settings)| match settings {
        Settings::Known(block) => Some(block),
        Settings::Inherited | Settings::Unmanaged => None,
    }))
}

fn take_shared(hosts: &mut [(Role, Settings)], role: Option<Role>) -> Block {
    let mut blocks = known(hosts, role);
    let [first, others @ ..] = blocks.as_slice() else {
        return Block::new();
    };
    let mut shared = Block::clone(first);
    shared.retain(|key, value| {
        !others.is_empty() && others.iter().all(|other| other.get(key) == Some(value))
    });
    for block in &mut blocks {
        block.retain(|key, _| !shared.contains_key(key));
    }
    shared
}
