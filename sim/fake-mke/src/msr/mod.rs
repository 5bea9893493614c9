//! The parts of MSR that an installer sees: the bootstrapper, the resources that it creates on nodes, and
//! the health endpoints of replicas. There is no actual registry.
//!
//! The bootstrapper has no access to a local engine. It connects through the MKE API
//! ([`Action::Connect`]), and starts a container on the target node that sets up the replica ("phase 2").
//!
//! | module | holds |
//! |---|---|
//! | [`task`] | the supported commands and their flags |
//! | [`members`] | the member list |
//! | [`status`] | the health endpoints of a replica |
//! | [`storage`] | the volume with the images |
//! | `cluster` | the bootstrapper's access to the cluster |
//! | `bootstrapper` | `install`, `join`, `upgrade`, `reconfigure`, `remove`, `destroy`, `emergency-repair`, `images` |
//! | `backup` | the archive with the metadata |
//! | `node` | phase 2: setting up and removing a replica on its node |
//!
//! # Sources
//!
//! Flags, variables, and the names of containers, volumes, labels and the network follow the
//! documentation of DTR 2.7 and MSR 2.9 and 2.10. The log of `install` follows published logs of DTR 2.7.6.
//! `images --list` prints help and exits with status 0 (tests of the Go Launchpad). Assumed, because no public source
//! shows it:
//!
//! - exit status 1 after a fatal line, and the log lines of `join`, `upgrade`, `remove` and `destroy`;
//! - other unknown flags behave like `images --list`;
//! - the certificate is read from `DTR_CA`, `DTR_CERT` and `DTR_KEY`, as in older references; newer ones say `MSR_*`;
//! - `install` refuses a cluster that has a replica;
//! - `reconfigure` restarts one replica after the other, has to have the version of the replicas, and refuses a
//!   certificate without its key;
//! - a replica that cannot verify the certificate of MKE rejects every login with status 401.
//!
//! The member list is stored in a swarm config instead of a database.
//!
//! [`Action::Connect`]: crate::engine::Action::Connect

mod backup;
mod bootstrapper;
mod cluster;
pub mod members;
mod node;
pub mod status;
pub mod storage;
pub mod task;

pub(crate) use bootstrapper::run;

/// The first argument that selects MSR, because one program implements both products.
pub const PROGRAM: &str = "dtr";

/// The container names of a replica, without the id suffix, and their images.
pub const PARTS: &[(&str, &str)] = &[
    ("dtr-rethinkdb", "dtr-rethink"),
    ("dtr-api", "dtr-api"),
    ("dtr-garant", "dtr-garant"),
    ("dtr-jobrunner", "dtr-jobrunner"),
    ("dtr-notary-server", "dtr-notary-server"),
    ("dtr-notary-signer", "dtr-notary-signer"),
    ("dtr-registry", "dtr-registry"),
    ("dtr-scanningstore", "dtr-postgres"),
    ("dtr-nginx", "dtr-nginx"),
];

/// The volume names of a replica, without the id suffix.
pub const VOLUMES: &[&str] = &[
    "dtr-ca",
    "dtr-notary",
    "dtr-postgres",
    "dtr-registry",
    "dtr-rethink",
];

/// The network of all replicas.
pub const NETWORK: &str = "dtr-ol";

/// The label with the version of a replica.
pub const VERSION: &str = "com.docker.dtr.version";

/// The label with the id of a replica.
pub const REPLICA: &str = "com.docker.dtr.replica";

/// The environment variables that give a replica the controller addresses and a session for the cluster.
pub const ACCESS: [&str; 2] = ["MSR_SIM_CONTROLLERS", "MSR_SIM_SESSION"];

/// The name of the temporary service that runs phase 2 on a node.
const PHASE_2: &str = "dtr-phase2";
