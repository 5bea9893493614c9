//! The keys of `daemon.json` and the flags of dockerd, from 20.10 to 29.
//!
//! Names, types and versions are those of moby's `daemon/config` and `dockerd`.

use std::ops::RangeInclusive;

/// The type of a setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Bool,
    Number,
    /// Go's `int64`.
    Long,
    Text,
    Texts,
    /// An object with string values.
    Pairs,
    Address,
    Addresses,
    /// The type is not checked.
    Any,
}

/// A setting.
#[derive(Debug, Clone)]
pub(super) struct Key {
    /// The key in `daemon.json`; empty if only the flag exists.
    pub(super) name: &'static str,
    /// The flag that sets it; empty if there is none.
    pub(super) flag: &'static str,
    /// The short form of the flag.
    pub(super) letter: Option<char>,
    pub(super) kind: Kind,
    /// The enclosing Go structs, which error messages include since Go 1.24.
    pub(super) place: &'static str,
    /// The major versions that support it.
    versions: RangeInclusive<u32>,
}

impl Key {
    /// Limits it to some major versions.
    const fn only(self, from: u32, to: u32) -> Self {
        Self {
            versions: from..=to,
            ..self
        }
    }

    const fn short(self, letter: char) -> Self {
        Self {
            letter: Some(letter),
            ..self
        }
    }

    /// Returns whether the flag needs no value.
    pub(super) fn is_switch(&self) -> bool {
        self.kind == Kind::Bool
    }
}

const fn named(place: &'static str, kind: Kind, name: &'static str, flag: &'static str) -> Key {
    Key {
        name,
        flag,
        letter: None,
        kind,
        place,
        versions: 0..=u32::MAX,
    }
}

const fn key(place: &'static str, kind: Kind, name: &'static str) -> Key {
    named(place, kind, name, name)
}

const COMMON: &str = "CommonConfig.";
const LOG: &str = "CommonConfig.LogConfig.";
const DNS: &str = "CommonConfig.DNSConfig.";
const TLS: &str = "CommonConfig.TLSOptions.";
const BRIDGE: &str = "CommonConfig.BridgeConfig.";
const DEFAULT_BRIDGE: &str = "CommonConfig.BridgeConfig.DefaultBridgeConfig.";
const PLAIN_BRIDGE: &str = "CommonConfig.BridgeConfig.DefaultBridgeConfig.commonBridgeConfig.";
const NETWORK: &str = "CommonConfig.NetworkConfig.";
const REGISTRY: &str = "CommonConfig.ServiceOptions.";
const HOST: &str = "";

const NEWEST: u32 = u32::MAX;

#[rustfmt::skip]
const KEYS: &[Key] = &[
    named(COMMON, Kind::Texts, "authorization-plugins", "authorization-plugin"),
    named(COMMON, Kind::Texts, "exec-opts", "exec-opt"),
    key(COMMON, Kind::Text, "storage-driver").short('s'),
    named(COMMON, Kind::Texts, "storage-opts", "storage-opt"),
    named(COMMON, Kind::Texts, "labels", "label"),
    key(COMMON, Kind::Number, "network-diagnostic-port"),
    key(COMMON, Kind::Text, "pidfile").short('p'),
    key(COMMON, Kind::Bool, "raw-logs"),
    key(COMMON, Kind::Text, "graph").short('g').only(0, 23),
    key(COMMON, Kind::Text, "data-root"),
    key(COMMON, Kind::Text, "exec-root"),
    key(COMMON, Kind::Text, "group").short('G'),
    key(COMMON, Kind::Text, "api-cors-header").only(0, 28),
    key(COMMON, Kind::Bool, "live-restore"),
    key(COMMON, Kind::Text, "cluster-advertise").only(0, 23),
    key(COMMON, Kind::Text, "cluster-store").only(0, 23),
    named(COMMON, Kind::Pairs, "cluster-store-opts", "cluster-store-opt").only(0, 23),
    key(COMMON, Kind::Number, "max-concurrent-downloads"),
    key(COMMON, Kind::Number, "max-concurrent-uploads"),
    key(COMMON, Kind::Number, "max-download-attempts"),
    key(COMMON, Kind::Number, "shutdown-timeout"),
    key(COMMON, Kind::Bool, "debug").short('D'),
    named(COMMON, Kind::Texts, "hosts", "host").short('H'),
    key(COMMON, Kind::Text, "log-level").short('l'),
    key(COMMON, Kind::Text, "log-format").only(25, NEWEST),
    key(COMMON, Kind::Bool, "tls"),
    key(COMMON, Kind::Bool, "tlsverify"),
    key(TLS, Kind::Text, "tlscacert"),
    key(TLS, Kind::Text, "tlscert"),
    key(TLS, Kind::Text, "tlskey"),
    key(COMMON, Kind::Text, "swarm-default-advertise-addr"),
    key(COMMON, Kind::Text, "metrics-addr"),
    key(COMMON, Kind::Bool, "experimental"),
    named(COMMON, Kind::Texts, "node-generic-resources", "node-generic-resource"),
    key(COMMON, Kind::Text, "containerd"),
    key(COMMON, Kind::Bool, "cri-containerd"),
    key(COMMON, Kind::Text, "containerd-namespace"),
    // Has no effect in the file, where the real key has `plugin` instead of `plugins`.
    key(COMMON, Kind::Any, "containerd-plugins-namespace"),
    key(COMMON, Kind::Text, "default-runtime"),
    named(COMMON, Kind::Texts, "cdi-spec-dirs", "cdi-spec-dir").only(25, NEWEST),
    // In the file, these are nested in `proxies`.
    key(COMMON, Kind::Any, "http-proxy").only(23, NEWEST),
    key(COMMON, Kind::Any, "https-proxy").only(23, NEWEST),
    key(COMMON, Kind::Any, "no-proxy").only(23, NEWEST),
    key(DNS, Kind::Addresses, "dns"),
    named(DNS, Kind::Texts, "dns-opts", "dns-opt"),
    key(DNS, Kind::Texts, "dns-search"),
    key(DNS, Kind::Address, "host-gateway-ip"),
    named(DNS, Kind::Addresses, "host-gateway-ips", "").only(28, NEWEST),
    key(LOG, Kind::Text, "log-driver"),
    named(LOG, Kind::Pairs, "log-opts", "log-opt"),
    key(BRIDGE, Kind::Bool, "iptables"),
    key(BRIDGE, Kind::Bool, "ip6tables"),
    key(BRIDGE, Kind::Bool, "ip-forward"),
    key(BRIDGE, Kind::Bool, "ip-forward-no-drop").only(28, NEWEST),
    key(BRIDGE, Kind::Bool, "ip-masq"),
    key(BRIDGE, Kind::Bool, "userland-proxy"),
    key(BRIDGE, Kind::Text, "userland-proxy-path"),
    key(BRIDGE, Kind::Bool, "allow-direct-routing").only(28, NEWEST),
    key(BRIDGE, Kind::Text, "bridge-accept-fwmark").only(29, NEWEST),
    key(DEFAULT_BRIDGE, Kind::Bool, "ipv6"),
    key(DEFAULT_BRIDGE, Kind::Text, "fixed-cidr-v6"),
    key(DEFAULT_BRIDGE, Kind::Number, "mtu"),
    key(DEFAULT_BRIDGE, Kind::Address, "ip"),
    key(DEFAULT_BRIDGE, Kind::Text, "bip"),
    key(DEFAULT_BRIDGE, Kind::Text, "bip6").only(28, NEWEST),
    key(DEFAULT_BRIDGE, Kind::Address, "default-gateway"),
    key(DEFAULT_BRIDGE, Kind::Address, "default-gateway-v6"),
    key(DEFAULT_BRIDGE, Kind::Bool, "icc"),
    key(PLAIN_BRIDGE, Kind::Text, "bridge").short('b'),
    key(PLAIN_BRIDGE, Kind::Text, "fixed-cidr"),
    named(NETWORK, Kind::Any, "default-address-pools", "default-address-pool"),
    key(NETWORK, Kind::Number, "network-control-plane-mtu"),
    named(NETWORK, Kind::Any, "default-network-opts", "default-network-opt").only(24, NEWEST),
    key(NETWORK, Kind::Text, "firewall-backend").only(29, NEWEST),
    key(REGISTRY, Kind::Texts, "allow-nondistributable-artifacts").only(0, 28),
    named(REGISTRY, Kind::Any, "allow-nondistributable-artifacts", "").only(29, NEWEST),
    named(REGISTRY, Kind::Texts, "registry-mirrors", "registry-mirror"),
    named(REGISTRY, Kind::Texts, "insecure-registries", "insecure-registry"),
    named(HOST, Kind::Any, "runtimes", "add-runtime"),
    key(HOST, Kind::Text, "cgroup-parent"),
    key(HOST, Kind::Bool, "selinux-enabled"),
    key(HOST, Kind::Text, "userns-remap"),
    named(HOST, Kind::Any, "default-ulimits", "default-ulimit"),
    key(HOST, Kind::Long, "cpu-rt-period"),
    key(HOST, Kind::Long, "cpu-rt-runtime"),
    key(HOST, Kind::Number, "oom-score-adjust").only(0, 25),
    key(HOST, Kind::Bool, "init"),
    key(HOST, Kind::Text, "init-path"),
    key(HOST, Kind::Text, "seccomp-profile"),
    key(HOST, Kind::Any, "default-shm-size"),
    key(HOST, Kind::Bool, "no-new-privileges"),
    key(HOST, Kind::Text, "default-ipc-mode"),
    key(HOST, Kind::Text, "default-cgroupns-mode"),
    key(HOST, Kind::Bool, "rootless"),
    named(COMMON, Kind::Any, "features", "").only(0, 27),
    named(COMMON, Kind::Any, "features", "feature").only(28, NEWEST),
    named(COMMON, Kind::Any, "builder", ""),
    // Only MCR has this setting.
    named(COMMON, Kind::Any, "content-trust", ""),
    named(COMMON, Kind::Any, "deprecated-key-path", ""),
    named(COMMON, Kind::Text, "min-api-version", "").only(29, NEWEST),
    named(HOST, Kind::Text, "", "config-file"),
    named(HOST, Kind::Bool, "", "validate").only(23, NEWEST),
    named(HOST, Kind::Bool, "", "version").short('v'),
    named(HOST, Kind::Bool, "", "help").short('h'),
    named(HOST, Kind::Bool, "", "restart").short('r'),
];

/// Returns the settings that a major version supports.
pub(super) fn known(major: u32) -> impl Iterator<Item = &'static Key> {
    KEYS.iter().filter(move |key| key.versions.contains(&major))
}

/// Finds a setting by its key in `daemon.json`.
pub(super) fn find(major: u32, name: &str) -> Option<&'static Key> {
    known(major).find(|key| key.name == name && !name.is_empty())
}

/// Returns whether `daemon.json` accepts a key. Flag names are accepted too, but have no effect.
pub(super) fn is_known(major: u32, name: &str) -> bool {
    known(major).any(|key| !name.is_empty() && (key.name == name || key.flag == name))
}
