//! The supported commands and their flags: bootstrapper operations, and the roles of MSR's containers.

use crate::flags::{FAULTS, Flag};

/// A bootstrapper operation, or the role of one of MSR's containers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Task {
    /// Creates the first replica.
    Install,
    /// Adds a replica.
    Join,
    /// Upgrades all replicas to the version of this image.
    Upgrade,
    /// Removes replicas from the cluster.
    Remove,
    /// Deletes a replica without notifying the others.
    Destroy,
    /// Shrinks the cluster to one replica after the others were lost.
    Repair,
    /// Changes settings, and restarts all replicas with them.
    Reconfigure,
    /// Prints the metadata as a tar archive.
    Backup,
    /// Creates the first replica from a backup on stdin.
    Restore,
    /// Lists the images.
    Images,
    /// Role: sets up or removes a replica on its node.
    Node,
    /// Role: serves the health endpoints of a replica.
    Serve,
    /// Role: idles.
    Part,
}

/// All operations by subcommand.
pub const TASKS: &[(&str, Task)] = &[
    ("install", Task::Install),
    ("join", Task::Join),
    ("upgrade", Task::Upgrade),
    ("remove", Task::Remove),
    ("destroy", Task::Destroy),
    ("emergency-repair", Task::Repair),
    ("reconfigure", Task::Reconfigure),
    ("backup", Task::Backup),
    ("restore", Task::Restore),
    ("images", Task::Images),
    ("phase2", Task::Node),
    ("serve", Task::Serve),
    ("part", Task::Part),
];

impl Task {
    /// Returns the subcommand.
    pub fn name(self) -> &'static str {
        let found = TASKS.iter().find(|(_, task)| *task == self);
        found.map_or("", |(name, _)| name)
    }

    /// Returns the flags that the operation has.
    pub fn flags(self) -> Vec<Flag> {
        let own: &[&[Flag]] = match self {
            Self::Install => &[MKE, SETTINGS, INSTALL, PLACE, CACHE, PORTS],
            Self::Join => &[MKE, JOIN, PLACE, CACHE, PORTS, EXISTING],
            Self::Upgrade => &[MKE, UPGRADE, EXISTING],
            Self::Remove => &[MKE, REMOVE, EXISTING],
            Self::Backup => &[MKE, EXISTING],
            Self::Restore => &[MKE, SETTINGS, RESTORE, PLACE, CACHE, PORTS],
            Self::Destroy => &[MKE, DESTROY],
            Self::Repair => &[MKE, REPAIR, EXISTING],
            Self::Reconfigure => &[MKE, SETTINGS, RECONFIGURE, CACHE, PORTS, EXISTING],
            Self::Node => &[PORTS, NODE],
            Self::Images | Self::Serve | Self::Part => &[],
        };
        [COMMON, FAULTS]
            .iter()
            .chain(own)
            .flat_map(|flags| flags.iter().copied())
            .collect()
    }
}

/// Flags of every operation.
const COMMON: &[Flag] = &[
    Flag::switch("debug").variable("DEBUG"),
    Flag::switch("nocolor").variable("NOCOLOR"),
];

/// Flags for connecting to MKE.
const MKE: &[Flag] = &[
    Flag::one("ucp-ca").variable("UCP_CA"),
    Flag::switch("ucp-insecure-tls").variable("UCP_INSECURE_TLS"),
    Flag::one("ucp-password").variable("UCP_PASSWORD"),
    Flag::one("ucp-url").variable("UCP_URL"),
    Flag::one("ucp-username").variable("UCP_USERNAME"),
];

/// Flags for the id and the node of a new replica.
const PLACE: &[Flag] = &[
    Flag::one("replica-id").variable("MSR_INSTALL_REPLICA_ID"),
    Flag::one("ucp-node").variable("UCP_NODE"),
];

const CACHE: &[Flag] = &[Flag::one("replica-rethinkdb-cache-mb").variable("RETHINKDB_CACHE_MB")];

const PORTS: &[Flag] = &[
    Flag::one("replica-http-port").variable("REPLICA_HTTP_PORT"),
    Flag::one("replica-https-port").variable("REPLICA_HTTPS_PORT"),
];

const EXISTING: &[Flag] = &[Flag::one("existing-replica-id").variable("MSR_REPLICA_ID")];

/// Settings of the registry: flags of `install` and `reconfigure`.
const SETTINGS: &[Flag] = &[
    Flag::switch("async-nfs").variable("ASYNC_NFS"),
    Flag::one("client-cert-auth-ca").variable("CLIENT_CA"),
    Flag::one("custom-ca-cert-bundle").variable("CUSTOM_CA_CERTS_BUNDLE"),
    Flag::one("dtr-ca").variable("DTR_CA"),
    Flag::one("dtr-cert").variable("DTR_CERT"),
    Flag::one("dtr-external-url").variable("MSR_EXTERNAL_URL"),
    Flag::one("dtr-key").variable("DTR_KEY"),
    Flag::one("dtr-storage-volume").variable("MSR_STORAGE_VOLUME"),
    Flag::switch("enable-client-cert-auth").variable("ENABLE_CLIENT_CERT_AUTH"),
    Flag::switch("enable-pprof").variable("MSR_PPROF"),
    Flag::one("http-proxy").variable("MSR_HTTP_PROXY"),
    Flag::one("https-proxy").variable("MSR_HTTPS_PROXY"),
    Flag::one("log-host").variable("LOG_HOST"),
    Flag::one("log-level").variable("LOG_LEVEL"),
    Flag::one("log-protocol").variable("LOG_PROTOCOL"),
    Flag::one("nfs-options").variable("NFS_OPTIONS"),
    Flag::one("nfs-storage-url").variable("NFS_STORAGE_URL"),
    Flag::one("no-proxy").variable("MSR_NO_PROXY"),
];

/// Flags of `install` alone.
const INSTALL: &[Flag] = &[
    Flag::one("enzi-ca").variable("ENZI_TLS_CA"),
    Flag::one("enzi-host").variable("ENZI_HOST"),
    Flag::switch("enzi-insecure-tls").variable("ENZI_TLS_INSECURE"),
    Flag::one("overlay-subnet").variable("MSR_OVERLAY_SUBNET"),
];

/// Flags of `reconfigure` alone.
const RECONFIGURE: &[Flag] = &[Flag::switch("storage-migrated").variable("STORAGE_MIGRATED")];

/// Flags of `restore` alone.
const RESTORE: &[Flag] = &[Flag::switch("dtr-use-default-storage")];

const JOIN: &[Flag] = &[
    Flag::switch("skip-network-test").variable("MSR_SKIP_NETWORK_TEST"),
    Flag::switch("unsafe-join").variable("MSR_UNSAFE_JOIN"),
];

const UPGRADE: &[Flag] = &[Flag::one("max-wait").variable("MAX_WAIT")];

/// `--replica-id` is the old name of `--replica-ids`.
const REMOVE: &[Flag] = &[
    Flag::one("replica-id"),
    Flag::one("replica-ids").variable("MSR_REMOVE_REPLICA_IDS"),
];

const DESTROY: &[Flag] = &[Flag::one("replica-id").variable("MSR_DESTROY_REPLICA_ID")];

/// Flags of `emergency-repair`.
const REPAIR: &[Flag] = &[
    Flag::one("overlay-subnet").variable("MSR_OVERLAY_SUBNET"),
    Flag::switch("prune").variable("PRUNE"),
    Flag::switch("yes").variable("YES"),
];

/// Flags of phase 2.
const NODE: &[Flag] = &[
    Flag::switch("check"),
    Flag::switch("clear"),
    Flag::one("dtr-storage-volume"),
    Flag::switch("keep-volumes"),
    Flag::one("nfs-storage-url"),
    Flag::one("replica-id"),
];
