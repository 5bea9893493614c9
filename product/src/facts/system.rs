//! The facts of the operating system: hardware, network, packages and files.

use std::collections::{BTreeMap, BTreeSet};

use configurer::ports::Firewall;
use rig::access::Place;
use rig::privilege::NoPrivilege;
use serde::Serialize;

use crate::facts::string_enum::string_enum;

/// The operating system, the hardware and the login of a host.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct System {
    /// How a command becomes root: `root`, `sudo`, `doas`, `administrator` or `none`.
    pub privilege: String,
    /// What those said who did not let a command become root.
    #[serde(skip)]
    pub no_privilege: Option<NoPrivilege>,
    /// Name of the login user.
    pub login: String,
    /// The operating system.
    pub os: Os,
    /// Hardware name (`x86_64`).
    pub architecture: String,
    /// Release of the kernel.
    pub kernel: String,
    /// Short host name.
    pub hostname: String,
    /// Full host name, where it can be resolved.
    pub fqdn: Option<String>,
    /// Changes with every boot.
    pub boot_id: String,
    /// Processors, memory, disk.
    pub machine: Machine,
    /// Where launchpad and the engine write, the data of the engine first.
    #[serde(skip)]
    pub places: Vec<Place>,
    /// Seconds that the clock of the host is ahead of ours, as far as the round trip allows.
    #[serde(skip)]
    pub clock_skew_seconds: f64,
    /// How far off that may be, either way: a host that was long in answering says when it began
    /// only roughly.
    #[serde(skip)]
    pub clock_doubt_seconds: f64,
    pub init: Init,
    /// Whether SELinux is enforcing.
    pub selinux_enforcing: bool,
    /// Whether the host is itself a container.
    pub is_container: bool,
    /// Who else runs containers on containerd: its namespaces, without that of the engine.
    #[serde(skip)]
    pub containerd_users: BTreeSet<String>,
}

/// The operating system of a host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Os {
    /// `ID` of os-release.
    pub id: String,
    /// `VERSION_ID`.
    pub version: String,
    /// `PRETTY_NAME`.
    pub name: String,
}

/// Hardware of a host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Machine {
    /// Number of processors.
    pub processors: u64,
    /// Main memory in bytes.
    pub memory_bytes: u64,
    /// Free bytes where the engine keeps its data.
    pub free_disk_bytes: u64,
}

string_enum! {
    /// The init system.
    Init { Unknown = "unknown", Systemd = "systemd", OpenRc = "openrc", Windows = "windows" }
}

/// The addresses and listening ports of a host.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Network {
    /// Whether the name `localhost` resolves.
    pub localhost_resolves: bool,
    /// Addresses of global scope.
    pub addresses: Vec<InterfaceAddress>,
    /// The interface of private traffic: the configured one, else the one that is found.
    pub private_interface: Option<String>,
    /// The address that the nodes of the cluster use among themselves.
    pub internal_address: String,
    /// TCP ports that are listened on.
    pub listening: Vec<u16>,
    /// The firewall that runs on the host, if it is one with commands of its own.
    #[serde(skip)]
    pub firewall: Option<Firewall>,
    /// Whether NetworkManager takes the interfaces of pods for its own.
    #[serde(skip)]
    pub manages_pod_interfaces: bool,
}

/// An address of global scope.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct InterfaceAddress {
    /// Name of the interface.
    pub interface: String,
    /// The address, without its prefix length.
    pub address: std::net::IpAddr,
}

/// The packages of the engine, and those that conflict with it.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Packages {
    /// Installed packages that matter here, with their versions.
    #[serde(rename = "packages")]
    pub installed: BTreeMap<String, String>,
    /// What the package manager says of its database, where it cannot read that.
    #[serde(rename = "package_trouble")]
    pub database_error: Option<String>,
    /// Packages of the engine whose installation was cut off.
    #[serde(rename = "broken_packages")]
    pub broken: Vec<String>,
}

/// The files that launchpad may write, and its record of them.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Files {
    /// Files that launchpad may write.
    #[serde(rename = "files")]
    pub hashes: FileHashes,
    /// SHA-256 of files that hold nothing but a secret, by path: licenses of the engine, and the configurations
    /// of cloud providers.
    #[serde(rename = "secret_files")]
    pub secret_hashes: BTreeMap<String, String>,
    /// Host names and texts that a plan must not show.
    #[serde(skip)]
    pub texts: Texts,
    /// What is ours on this host.
    #[serde(skip)]
    pub owned: configurer::Owned,
    /// Why the record of that cannot be read.
    #[serde(skip)]
    pub unreadable_record: Option<String>,
    /// Files that launchpad may write, and that exist but cannot be read.
    #[serde(skip)]
    pub unreadable: Vec<&'static str>,
    /// Whether the unit of the engine has drop-ins, which may change its flags.
    #[serde(skip)]
    pub has_drop_ins: bool,
    /// Temporary directories of a run that was killed.
    #[serde(skip)]
    pub leftovers: Vec<String>,
}

/// Files that launchpad may write, as hashes or small harmless values.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct FileHashes {
    /// SHA-256 of daemon.json.
    pub daemon_json: Option<String>,
    /// SHA-256 of /etc/environment.
    pub environment: Option<String>,
    /// SHA-256 of the proxy drop-in of the engine's unit.
    pub proxy_drop_in: Option<String>,
    /// SHA-256 of the package repository's file.
    pub repository: Option<String>,
}

/// Texts of files that may hold secrets (proxy passwords); never printed.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Texts {
    /// daemon.json.
    pub daemon_json: Option<String>,
    /// /etc/environment.
    pub environment: Option<String>,
    /// The proxy drop-in of the engine's unit.
    pub proxy_drop_in: Option<String>,
    /// The package repository's file.
    pub repository: Option<String>,
    /// os-release.
    pub os_release: String,
}

impl std::fmt::Debug for Texts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Texts(..)")
    }
}
