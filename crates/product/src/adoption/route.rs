//! Derives the connection to each node from the connection to the first manager.

use std::net::IpAddr;

use config::SshEndpoint;
use rig::protocol::ssh::ConfiguredLogin;

use crate::adoption::Manager;

/// The way to the other nodes of a cluster.
pub struct Routes<'m> {
    manager: &'m Manager,
    /// What ssh_config has for the manager.
    login: ConfiguredLogin,
    /// Whether the given address resolves to the manager's swarm address.
    is_at_swarm_address: bool,
}

impl<'m> Routes<'m> {
    /// `login` is what ssh_config has for the manager.
    pub fn new(manager: &'m Manager, login: ConfiguredLogin) -> Self {
        let parse = |text: &str| text.parse::<IpAddr>().ok();
        let name = Some(&login.host_name).filter(|name| !name.is_empty());
        let resolved = manager
            .peer
            .or_else(|| parse(name.unwrap_or(&manager.ssh.address)));
        Self {
            is_at_swarm_address: resolved.is_some()
                && resolved == manager.swarm_address().and_then(parse),
            manager,
            login,
        }
    }

    /// Returns the connection to a node. `own` is what ssh_config has for its address.
    ///
    /// Flags come first, then ssh_config. The rest is copied from the manager, because ssh_config
    /// often knows hosts only by an alias.
    pub fn to(&self, address: &str, own: &ConfiguredLogin) -> SshEndpoint {
        let (first, login) = (&self.manager.ssh, &self.login);
        let is_direct = self.is_at_swarm_address && (own.has_proxy || !login.has_proxy);
        // A port that the manager does not listen on is forwarded to it, and says nothing about others.
        let listening = &self.manager.facts.network.listening;
        let port = first.port.or(login.port.filter(|_| own.port.is_none()));
        let has_own_key = own.keys.iter().any(|key| !login.keys.contains(key));
        let key = login.keys.iter().find(|key| !own.keys.contains(key));
        let key = key.filter(|_| !has_own_key);
        let user = login.user.as_ref().filter(|_| own.user.is_none());
        SshEndpoint {
            address: address.to_owned(),
            port: port.filter(|port| self.is_at_swarm_address || listening.contains(port)),
            user: first.user.as_ref().or(user).cloned(),
            key_path: first.key_path.as_ref().or(key).cloned(),
            host_key: None,
            bastion: (!is_direct).then(|| Box::new(first.clone())),
        }
    }
}
