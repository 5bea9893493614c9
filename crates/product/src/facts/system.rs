//! Facts about the operating system: hardware, network, packages and files.

use std::collections::{BTreeMap, BTreeSet};

use config::HostFile;
use configurer::ports::Firewall;
use rig::access::Place;
use rig::privilege::NoPrivilege;
use serde::Serialize;

use crate::facts::paths::PathState;
use crate::facts::string_enum::string_enum;

/// The operating system, the hardware and the login of a host.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct System {
    /// The method of privilege escalation: `root`, `sudo`, `doas`, `administrator` or `none`.
    pub privilege: String,
    /// Why privilege escalation failed.
    #[serde(skip)]
    pub no_privilege: Option<NoPrivilege>,
    /// The name of the login user.
    pub login: String,
    /// The fingerprint of the SSH key of that login, unless it has used something else.
    #[serde(skip)]
    pub login_key: Option<String>,
    pub os: Os,
    /// As printed by `uname -m`.
    pub architecture: String,
    pub kernel: String,
    /// Whether the updates are in effect. Only `status` asks.
    #[serde(skip)]
    pub update_signs: configurer::updates::Signs,
    /// The short host name.
    pub hostname: String,
    pub fqdn: Option<String>,
    pub boot_id: String,
    pub machine: Machine,
    /// The directories that launchpad and the engine write to. The data directory comes first.
    #[serde(skip)]
    pub places: Vec<Place>,
    /// The directories for logs and updates. Only `status` asks, and only for their free space.
    #[serde(skip)]
    pub system_places: Vec<Place>,
    /// The estimated offset of the host's clock from the local clock. Positive if it is ahead.
    #[serde(skip)]
    pub clock_skew_seconds: f64,
    /// The margin of error (±) of the clock skew. It grows with the round-trip time.
    #[serde(skip)]
    pub clock_margin_seconds: f64,
    pub init: Init,
    pub selinux_enforcing: bool,
    pub is_container: bool,
    /// The containerd namespaces with running tasks, excluding those of the engine.
    #[serde(skip)]
    pub containerd_users: BTreeSet<String>,
    /// A service of k0s that is active or enabled.
    #[serde(skip)]
    pub k0s_unit: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Os {
    /// `ID` in os-release.
    pub id: String,
    /// `VERSION_ID`.
    pub version: String,
    /// `PRETTY_NAME`.
    pub name: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Machine {
    pub processors: u64,
    pub memory_bytes: u64,
    /// Free space in the engine's data directory.
    pub free_disk_bytes: u64,
}

string_enum! {
    Init { Unknown = "unknown", Systemd = "systemd", OpenRc = "openrc", Windows = "windows" }
}

/// The addresses and listening ports of a host.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Network {
    pub localhost_resolves: bool,
    pub addresses: Vec<InterfaceAddress>,
    /// The interface for cluster traffic. Detected automatically unless configured.
    pub private_interface: Option<String>,
    /// The address that other nodes use to reach this host.
    pub internal_address: String,
    /// The MTU of each interface that has less than 1500 bytes. Not read on Windows.
    #[serde(skip)]
    pub small_mtus: BTreeMap<String, u32>,
    /// The listening TCP ports.
    pub listening: Vec<u16>,
    /// The active firewall, if it is firewalld or ufw.
    #[serde(skip)]
    pub firewall: Option<Firewall>,
    /// Whether NetworkManager manages the interfaces of pods.
    #[serde(skip)]
    pub manages_pod_interfaces: bool,
    /// Whether `net.ipv4.ip_forward` is known to be 0. Only `status` asks.
    #[serde(skip)]
    pub has_forwarding_off: bool,
}

/// An address with global scope.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct InterfaceAddress {
    pub interface: String,
    pub address: std::net::IpAddr,
    /// The address with its prefix length, if that is known.
    #[serde(skip)]
    pub network: Option<config::Network>,
}

/// The engine packages, and the packages that conflict with them.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Packages {
    /// Versions by package name.
    #[serde(rename = "packages")]
    pub installed: BTreeMap<String, String>,
    /// The error of the package manager, if it cannot read its database.
    #[serde(rename = "package_trouble")]
    pub database_error: Option<String>,
    /// Engine packages whose installation was interrupted.
    #[serde(rename = "broken_packages")]
    pub broken: Vec<String>,
    /// The rules of the package manager that prevent changes of packages.
    #[serde(skip)]
    pub holds: Vec<configurer::holds::Hold>,
}

/// The files that launchpad may write, and its record of them.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Files {
    #[serde(rename = "files")]
    pub hashes: FileHashes,
    /// SHA-256 of secret files, by path: engine licenses and cloud provider configurations.
    #[serde(rename = "secret_files")]
    pub secret_hashes: BTreeMap<String, String>,
    /// What is at the paths of `files`, and at those that launchpad created for it. Only read by the
    /// commands that write or remove these files.
    #[serde(skip)]
    pub paths: BTreeMap<String, PathState>,
    /// For each of these paths that has a file: whether it matches an entry of `files`. Plans and
    /// postconditions use this instead of a checksum.
    #[serde(rename = "file_matches", skip_serializing_if = "BTreeMap::is_empty")]
    pub matches: BTreeMap<String, bool>,
    #[serde(skip)]
    pub texts: Texts,
    /// The ownership record: everything that launchpad created on this host.
    #[serde(skip)]
    pub owned: configurer::Owned,
    /// The parse error of the ownership record.
    #[serde(skip)]
    pub unreadable_record: Option<String>,
    /// Files that launchpad may need to write, but whose current contents cannot be read.
    #[serde(skip)]
    pub unreadable: Vec<&'static str>,
    /// Whether the engine's unit has drop-ins, which may change its flags.
    #[serde(skip)]
    pub has_drop_ins: bool,
    /// Temporary directories left by a killed run.
    #[serde(skip)]
    pub leftovers: Vec<String>,
    /// The directories in which runs keep packages. Unless a run is in progress, they are leftovers, too.
    #[serde(skip)]
    pub downloads: Vec<String>,
}

impl Files {
    /// Derives [`matches`](Self::matches) from [`paths`](Self::paths).
    pub(crate) fn compare(&mut self, wanted: &[HostFile]) {
        let compare = |(path, state): (&String, &PathState)| {
            let PathState::File(file) = state else {
                return None;
            };
            let entry = wanted.iter().find(|one| one.dst == *path);
            let matches = entry.is_some_and(|entry| file.differences(entry).is_empty());
            Some((path.clone(), matches))
        };
        self.matches = self.paths.iter().filter_map(compare).collect();
    }
}

/// SHA-256 of the files that launchpad may write.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct FileHashes {
    pub daemon_json: Option<String>,
    pub environment: Option<String>,
    pub proxy_drop_in: Option<String>,
    pub repository: Option<String>,
}

/// File contents. They are never printed, because they may contain secrets such as proxy passwords.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Texts {
    pub daemon_json: Option<String>,
    pub environment: Option<String>,
    pub proxy_drop_in: Option<String>,
    /// The definition of the package repository.
    pub repository: Option<String>,
    pub os_release: String,
}

impl std::fmt::Debug for Texts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Texts(..)")
    }
}
