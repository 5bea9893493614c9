//! Derives the configuration of a running cluster from its hosts, for `init --from-cluster`.
//!
//! The configuration must describe the cluster as it is: a value that would make `apply` restart or
//! remove something is left out, with a note. Only `read` talks to hosts.
//!
//! - `read`: gathers the facts of a host that no configuration lists
//! - `route`: the connection to each node
//! - `members`: which nodes become hosts
//! - `settings`: engine settings, environment and labels of one host
//! - `releases`: versions, channel, repository and flags

mod members;
mod read;
mod releases;
mod route;
mod settings;

use std::collections::{BTreeMap, BTreeSet};

use config::{Adopted, AdoptedHost, Role, Settings, SshEndpoint};
use phase::Failure;

pub use read::{Manager, read, read_manager};
pub use route::Routes;

use crate::adoption::members::Member;
use crate::facts::Facts;
use crate::facts::LABEL_CLUSTER;
use crate::swarm::LABEL_MSR;
use crate::swarm::unlisted_nodes::removal;

/// The result of reading the host at one swarm address.
pub struct Reading {
    pub ssh: SshEndpoint,
    pub facts: Result<Facts, Failure>,
}

impl Manager {
    /// Returns the name that the managers have recorded.
    pub fn cluster_name(&self) -> Option<&str> {
        let managers = self.facts.nodes.values().filter(|node| node.is_manager());
        let names = managers.filter_map(|node| node.labels.get(LABEL_CLUSTER));
        names.map(String::as_str).min()
    }

    /// Returns the swarm addresses of all other nodes.
    pub fn other_addresses(&self) -> BTreeSet<&str> {
        let nodes = self.facts.nodes.iter();
        let addresses = nodes.filter_map(|(id, node)| members::address(&self.facts, id, node));
        let own = self.swarm_address();
        addresses.filter(|address| Some(*address) != own).collect()
    }

    fn swarm_address(&self) -> Option<&str> {
        let (id, node) = self.facts.nodes.get_key_value(self.facts.node_id()?)?;
        members::address(&self.facts, id, node)
    }
}

/// Returns the configuration. `readings` has an entry for each of [`Manager::other_addresses`].
pub fn describe(manager: &Manager, readings: &BTreeMap<String, Reading>) -> Adopted {
    let mut notes = Vec::new();
    let members = members::list(manager, readings, &mut notes);
    notes.extend(bastion(&members));
    let has_mke = manager.mke_version.is_some();
    let channel = (has_mke || releases::all_have_mcr(&members))
        .then(|| releases::channel(&members, &mut notes));
    let msr = if has_mke {
        releases::msr(&members, &mut notes)
    } else {
        None
    };
    let hosts = members.iter().map(|member| {
        let mut host = unread_host(member, &members, role(member, msr.is_some()));
        host.labels = settings::labels(member.node, &mut host.notes);
        match member.facts {
            Ok(facts) => add_facts(&mut host, facts, channel.as_deref()),
            Err(failure) => {
                host.keeps_engine = channel.is_some();
                host.to_do = Some(to_do(member, failure, host.keeps_engine));
                host.notes.extend(down_node(member));
            }
        }
        host
    });
    let mut hosts = Vec::from_iter(hosts);
    hosts.sort_by_key(|host| host.role);
    Adopted {
        name: manager.cluster_name().map(str::to_owned),
        hosts,
        packages: releases::packages(&members),
        repo_url: channel
            .as_ref()
            .and_then(|_| releases::repo_url(&members, &mut notes)),
        swarm_flags: settings::swarm_flags(&manager.facts),
        mke_version: releases::mke_version(manager, &members, &mut notes),
        mke_flags: if has_mke {
            releases::mke_flags(manager, &members, &mut notes)
        } else {
            Vec::new()
        },
        administrator: None,
        channel,
        msr,
        notes,
    }
}

/// Returns a note if other hosts are reached through the first manager.
fn bastion(members: &[Member<'_>]) -> Option<String> {
    let name = &members.first()?.node.hostname;
    members.iter().any(|one| one.ssh.bastion.is_some()).then(|| {
        format!(
            "the manager {name} is the `bastion` of other hosts, so no command reaches them while \
             it is down; if there is another route to them, change `bastion`"
        )
    })
}

fn to_do(member: &Member<'_>, failure: &Failure, keeps_engine: bool) -> String {
    let cure = match member.node.is_down() {
        true => "start it",
        false => "correct its connection",
    };
    let skip = if keeps_engine {
        " remove `mcrupgradeskip`,"
    } else {
        ""
    };
    format!(
        "this host could not be read ({}), so its settings are unknown: {cure},{skip} then check its plan",
        failure.message
    )
}

fn down_node(Member { id, node, .. }: &Member<'_>) -> Option<String> {
    node.is_down().then(|| {
        format!(
            "the swarm lists this node as down. If its host is gone for good, delete its entry, and {}",
            removal(id, node)
        )
    })
}

fn role(member: &Member<'_>, has_msr: bool) -> Role {
    let has_replica = match member.facts {
        Ok(facts) if facts.engine_runs() => facts.has_replica(),
        Ok(_) | Err(_) => member.node.labels.contains_key(LABEL_MSR),
    };
    match member.node.is_manager() {
        true => Role::Manager,
        false if has_replica && has_msr => Role::Msr,
        false => Role::Worker,
    }
}

/// Returns the entry of a host as far as the managers know it.
fn unread_host(member: &Member<'_>, all: &[Member<'_>], role: Role) -> AdoptedHost {
    // `apply` removes the settings that launchpad has made unless they are listed, and keeps all
    // others. So the defaults are the best guess in the first case, and a risk in the second.
    let guess = |is_owned: fn(&Facts) -> bool| {
        let mut read = all.iter().filter_map(|other| other.facts.ok());
        match member.facts.is_err() && read.any(is_owned) {
            true => Settings::Inherited,
            false => Settings::Unmanaged,
        }
    };
    AdoptedHost {
        role,
        hostname: member.node.hostname.clone(),
        ssh: member.ssh.clone(),
        private_interface: None,
        swarm_address: None,
        keeps_engine: false,
        mcr_config: guess(|facts| !facts.files.owned.daemon_json.is_empty()),
        environment: guess(|facts| !facts.files.owned.environment.is_empty()),
        labels: Settings::Unmanaged,
        files: Vec::new(),
        to_do: None,
        notes: Vec::new(),
    }
}

fn add_facts(host: &mut AdoptedHost, facts: &Facts, channel: Option<&str>) {
    host.keeps_engine =
        channel.is_some_and(|channel| releases::keeps_engine(facts, channel, &mut host.notes));
    host.mcr_config = settings::engine(facts, channel, &mut host.notes);
    host.environment = settings::environment(facts, &mut host.notes);
    host.files = facts.files.owned.created_files.keys().cloned().collect();
    host.notes.extend(settings::pending_restart(facts));
    if facts.engine.has_edited_settings {
        let note = "daemon.json was edited after the engine started, so `mcrConfig` may have \
             settings that are not in effect yet";
        host.notes.push(note.to_owned());
    }
    if host.role == Role::Manager && facts.has_replica() {
        let note = "the manager also runs an MSR replica, which launchpad does not manage";
        host.notes.push(note.to_owned());
    }
    let Some(joined) = facts.swarm.address else {
        return;
    };
    let mut addresses = facts.network.addresses.iter();
    let interface = addresses.find(|one| one.address == joined);
    // The configuration rejects shorter names of interfaces.
    host.private_interface = interface
        .map(|one| one.interface.clone())
        .filter(|name| name.len() > 2 && Some(name) != facts.network.private_interface.as_ref());
    let joined = joined.to_string();
    let is_implied = joined == facts.network.internal_address && joined == host.ssh.address;
    host.swarm_address = (!is_implied).then_some(joined);
}
