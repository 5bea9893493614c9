//! Generates the configuration files for the clients of a fleet.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io;
use std::path::{Path, PathBuf};

use config::{Config, Endpoint, Secrets, SshEndpoint, WinRmEndpoint, WinRmTls};
use fleet::listener::{KeyKind, Listeners, OpenedHost, key_of};
use fleet::{Fleet, HostId};
use localfile::private::{self, PrivateError};

/// An SSH key pair that all hosts of a fleet accept.
pub(crate) struct Identity {
    /// The public key, for `authorized_keys`.
    pub(crate) public: fleet::listener::PublicKey,
    private: String,
}

impl Identity {
    /// Generates a random Ed25519 key pair.
    pub(crate) fn generate() -> io::Result<Self> {
        let words = [rand::random::<u128>(), rand::random::<u128>()].map(|word| word.to_string());
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let key = key_of(rand::random(), KeyKind::Ed25519, &words).map_err(io::Error::other)?;
        let (public, private) = fleet::listener::halves_of(&key).map_err(io::Error::other)?;
        Ok(Self { public, private })
    }
}

/// Paths of the files in a fleet directory.
#[derive(Debug, Clone)]
pub(crate) struct Files {
    pub(crate) directory: PathBuf,
}

impl Files {
    pub(crate) fn ssh_config(&self) -> PathBuf {
        self.directory.join("ssh_config")
    }

    pub(crate) fn known_hosts(&self) -> PathBuf {
        self.directory.join("known_hosts")
    }

    /// The Ansible inventory.
    pub(crate) fn inventory(&self) -> PathBuf {
        self.directory.join("inventory.yaml")
    }

    /// The launchpad configuration.
    pub(crate) fn launchpad(&self) -> PathBuf {
        self.directory.join("launchpad.yaml")
    }

    /// The private key that all hosts accept.
    pub(crate) fn identity(&self) -> PathBuf {
        self.directory.join("id_ed25519")
    }

    /// The CA certificate for the registries.
    pub(crate) fn registries(&self) -> PathBuf {
        self.directory.join("registries.pem")
    }

    /// The control socket.
    pub(crate) fn socket(&self) -> PathBuf {
        self.directory.join("control")
    }
}

/// A host as clients see it.
struct ClientHost<'a> {
    listener: &'a OpenedHost,
    user: String,
    /// The addresses and names of the host within the simulated network.
    aliases: Vec<String>,
    /// The jump host, if any.
    bastion: Option<String>,
    /// The internal address, used behind a jump host.
    inside: String,
}

/// Writes all files of a fleet.
pub(crate) fn write(
    files: &Files,
    config: &Config,
    fleet: &Fleet,
    listeners: &Listeners,
    identity: &Identity,
) -> Result<(), PrivateError> {
    let put = |path: PathBuf, text: &str| private::recreate_file(&path, text.as_bytes());
    let shown = shown(config, fleet, listeners);
    put(files.identity(), &identity.private)?;
    let public = format!("{} fleet\n", fleet::listener::text_of(&identity.public));
    put(files.directory.join("id_ed25519.pub"), &public)?;
    put(files.known_hosts(), &known_hosts(&shown))?;
    put(files.ssh_config(), &ssh_config(files, &shown))?;
    let authority = fleet.registry_authority();
    put(files.registries(), &authority.unwrap_or_default())?;
    let inventory = inventory(files, config, identity, &shown);
    put(files.inventory(), &inventory)?;
    // This file comes last, because clients wait for it before they read the others.
    put(
        files.launchpad(),
        &launchpad(files, config, fleet, listeners),
    )
}

/// Maps each host's address to the address of its nearest bastion.
fn bastions(config: &Config) -> BTreeMap<&str, &str> {
    let mut all = BTreeMap::new();
    for host in &config.hosts {
        let mut near = host.connection.address();
        for bastion in host.connection.bastions() {
            all.insert(near, bastion.address.as_str());
            near = &bastion.address;
        }
    }
    all
}

fn shown<'a>(config: &Config, fleet: &Fleet, listeners: &'a Listeners) -> Vec<ClientHost<'a>> {
    let bastions = bastions(config);
    let name_of = |address: &str| {
        fleet.world(|world| {
            let host = world.host_at(address)?;
            Some(world.hosts[host.0].name.clone())
        })
    };
    let shown = listeners.opened().iter().map(|listener| {
        fleet.host(listener.host, |host| {
            let mut aliases = host.aliases.clone();
            aliases.extend(host.addresses().map(|one| one.to_string()));
            aliases.retain(|alias| *alias != host.name);
            aliases.sort();
            aliases.dedup();
            ClientHost {
                listener,
                user: host.login.clone(),
                bastion: None,
                inside: host
                    .address()
                    .map(|one| one.to_string())
                    .unwrap_or_default(),
                aliases,
            }
        })
    });
    let mut shown: Vec<ClientHost<'_>> = shown.collect();
    for one in &mut shown {
        let mut jumps = one
            .aliases
            .iter()
            .filter_map(|alias| bastions.get(alias.as_str()));
        one.bastion = jumps.next().and_then(|bastion| name_of(bastion));
    }
    shown
}

fn known_hosts(shown: &[ClientHost<'_>]) -> String {
    let mut text = String::new();
    for one in shown {
        let address = one.listener.address;
        let mut names = vec![one.listener.name.clone()];
        names.extend(one.aliases.iter().cloned());
        names.push(format!("[{}]:{}", address.ip(), address.port()));
        for key in &one.listener.keys {
            // Writing to a string cannot fail.
            let _ = writeln!(
                text,
                "{} {}",
                names.join(","),
                fleet::listener::text_of(key)
            );
        }
    }
    text
}

fn ssh_config(files: &Files, shown: &[ClientHost<'_>]) -> String {
    let mut text = String::from("# Written by `launchpad fleet up`.\n");
    for one in shown {
        let (name, address) = (&one.listener.name, one.listener.address);
        let _ = writeln!(text, "Host {name} {}", one.aliases.join(" "));
        let _ = match &one.bastion {
            // Behind a bastion, use the internal address.
            Some(bastion) => writeln!(
                text,
                "  HostName {}\n  Port 22\n  ProxyJump {bastion}",
                one.inside
            ),
            None => writeln!(
                text,
                "  HostName {}\n  Port {}",
                address.ip(),
                address.port()
            ),
        };
        let _ = writeln!(text, "  User {}\n  HostKeyAlias {name}", one.user);
    }
    let _ = write!(
        text,
        "Host *\n  IdentityFile \"{}\"\n  IdentitiesOnly yes\n  IdentityAgent none\n  \
         UserKnownHostsFile \"{}\"\n  GlobalKnownHostsFile none\n  StrictHostKeyChecking yes\n",
        in_ssh_config(&files.identity()),
        in_ssh_config(&files.known_hosts())
    );
    text
}

/// Escapes a path for a quoted ssh_config value, in which `%` starts a token.
fn in_ssh_config(path: &Path) -> String {
    path.display().to_string().replace('%', "%%")
}

fn inventory(
    files: &Files,
    config: &Config,
    identity: &Identity,
    shown: &[ClientHost<'_>],
) -> String {
    let mut groups: BTreeMap<&str, Vec<&ClientHost<'_>>> = BTreeMap::new();
    for one in shown {
        let is_it = |host: &&config::Host| {
            let address = host.connection.address();
            one.listener.name == address || one.aliases.iter().any(|alias| alias == address)
        };
        let host = config.hosts.iter().find(is_it);
        let group = match host.map(|host| host.role) {
            Some(config::Role::Manager) => "managers",
            Some(config::Role::Worker) => "workers",
            Some(config::Role::Msr) => "msrs",
            None => "bastions",
        };
        groups.entry(group).or_default().push(one);
    }
    let mut text = String::from("# Written by `launchpad fleet up`.\nall:\n  vars:\n");
    let config = files.ssh_config().display().to_string();
    let _ = writeln!(
        text,
        "    ansible_ssh_common_args: {}\n    # Ansible keeps connections by the name of a \
         host, which other fleets have, too.\n    ansible_control_path: \
         \"%(directory)s/{}-%%h-%%p\"\n  children:",
        serde_json::Value::from(rig::shell::show(["-F", &config])),
        unique_id(identity)
    );
    for (group, hosts) in groups {
        let _ = writeln!(text, "    {group}:\n      hosts:");
        for one in hosts {
            let _ = writeln!(
                text,
                "        {}:\n          ansible_user: {}",
                one.listener.name, one.user
            );
        }
    }
    text
}

/// Returns an id that is unique to this fleet, derived from its random key.
fn unique_id(identity: &Identity) -> String {
    let key = fleet::listener::text_of(&identity.public);
    let letters = key.chars().rev().filter(char::is_ascii_alphanumeric);
    letters.take(12).collect()
}

/// Returns the configuration with the addresses, ports and keys of the listeners.
fn launchpad(files: &Files, config: &Config, fleet: &Fleet, listeners: &Listeners) -> String {
    let mut config = config.clone();
    // Backups of simulated hosts must stay out of the real cluster's directory.
    config.backup = config::Backup::default();
    let redirect = |ssh: &mut SshEndpoint| {
        ssh.key_path = Some(files.identity());
        let host = fleet.world(|world| world.host_at(&ssh.address));
        let Some(listener) = host.and_then(|host| listener_of(listeners, host)) else {
            return;
        };
        // Behind a bastion, a host keeps its real address. Without a pinned key, it would share the
        // entry of the real host in known_hosts.
        let key = listener.keys.first().map(fleet::listener::text_of);
        ssh.host_key = key.map(|key| format!("{key} {}", config::SIMULATED_KEY));
        if ssh.bastion.is_none() {
            ssh.address = listener.address.ip().to_string();
            ssh.port = Some(listener.address.port());
        }
    };
    for host in &mut config.hosts {
        let mut ssh = match &host.connection {
            Endpoint::Ssh(ssh) => ssh.clone(),
            Endpoint::OpenSsh(ssh) => SshEndpoint {
                address: ssh.address.clone(),
                port: ssh.port,
                user: ssh.user.clone(),
                key_path: None,
                host_key: None,
                bastion: None,
            },
            Endpoint::Local => SshEndpoint {
                address: "localhost".to_owned(),
                port: None,
                user: Some("root".to_owned()),
                key_path: None,
                host_key: None,
                bastion: None,
            },
            Endpoint::WinRm(win_rm) => {
                host.connection = Endpoint::WinRm(win_rm_outside(win_rm, fleet, listeners));
                continue;
            }
        };
        let mut next = Some(&mut ssh);
        while let Some(hop) = next {
            redirect(hop);
            next = hop.bastion.as_deref_mut();
        }
        host.connection = Endpoint::Ssh(ssh);
    }
    config.to_yaml(Secrets::Shown)
}

/// Returns the endpoint of a host's WinRM listener. The listener uses the Windows defaults.
fn win_rm_outside(win_rm: &WinRmEndpoint, fleet: &Fleet, listeners: &Listeners) -> WinRmEndpoint {
    let host = fleet.world(|world| world.host_at(&win_rm.address));
    let listener = host.and_then(|host| listener_of(listeners, host));
    let address = listener.and_then(|listener| listener.win_rm);
    let mut outside = WinRmEndpoint {
        use_https: false,
        use_ntlm: Some(true),
        tls: WinRmTls::default(),
        bastion: None,
        ..win_rm.clone()
    };
    if let Some(address) = address {
        outside.address = address.ip().to_string();
        outside.port = address.port();
    }
    outside
}

fn listener_of(listeners: &Listeners, host: HostId) -> Option<&OpenedHost> {
    listeners
        .opened()
        .iter()
        .find(|listener| listener.host == host)
}
