//! The phases that install, upgrade and remove MCR, MKE and MSR.
//!
//! The `phase` crate runs the phases, and `rig` connects to the hosts. Nothing here prints, or
//! knows whether a host is simulated.
//!
//! Each folder is one subject, with its checks, caches and phases. A phase is a file named after
//! its id. A module imports only modules that are listed above it; a test enforces this.
//!
//! | module | contents |
//! |---|---|
//! | [`check_id`] | the ids of all checks, and which of them can be skipped |
//! | [`tool`] | the vendor's installers, names and messages |
//! | [`archive`] | file formats: image archives, offline bundles, manifests of backups |
//! | [`facts`] | the observed state of one host, and the parser of the discovery script |
//! | [`run`] | the immutable context of a run, connections, and the run lock |
//! | [`server_certificate`] | checks the certificates of MKE and MSR: chain, names, key and dates |
//! | [`catalogue`] | whose backup this is, which one is used, and which may be removed |
//! | [`discovery`] | reads the facts of hosts |
//! | [`ports`] | tests the ports between hosts |
//! | [`host`] | the operating system: checks, preparation, hooks, reboots, cleanup |
//! | [`installer`] | runs the vendor's installers |
//! | [`images`] | lists, pulls, uploads and shares images |
//! | [`engine`] | MCR on one host: install, settings, removal |
//! | [`swarm`] | membership, labels and health of the swarm |
//! | [`mke`] | MKE: API, certificates, install, upgrade, removal |
//! | [`backup`] | backups of MKE, and the interface of the backup store |
//! | [`client_bundle`] | client bundles and kubeconfig files |
//! | [`msr`] | MSR: replicas, install, upgrade, repair, removal |
//! | `kubernetes` | the client for the Kubernetes API |
//! | [`workloads`] | keeps services, pods and containers available while their hosts are down |
//! | [`drain`] | drains nodes, and returns them to service |
//! | [`tunnel`] | the manager and the credentials for forwarded connections |
//! | [`maintenance`] | rolling restarts and upgrades, and the removal of nodes |
//! | `diagnosis` | the finding for each situation and standing, and the table of checks |
//! | `recovery` | recovers a swarm that has lost its majority |
//! | `restore` | restores backups |
//! | [`offline_bundle`] | collects and validates offline bundles |
//! | [`support_bundle`] | collects logs |
//! | `safety` | the rules that every step is checked against |
//! | [`status`] | judges the health of a cluster |
//! | [`adoption`] | derives the configuration of a running cluster from its hosts |
//! | [`assumptions`] | the assumptions about the vendor's software, and their test on a cluster |
//! | [`commands`] | the phases of each command, in order |

pub mod adoption;
pub mod archive;
pub mod assumptions;
pub mod backup;
pub mod catalogue;
pub mod check_id;
pub mod client_bundle;
pub mod commands;
mod diagnosis;
pub mod discovery;
pub mod drain;
pub mod engine;
pub mod facts;
pub mod host;
pub mod images;
pub mod installer;
mod kubernetes;
pub mod maintenance;
pub mod mke;
pub mod msr;
pub mod offline_bundle;
pub mod ports;
mod recovery;
mod restore;
pub mod run;
mod safety;
pub mod server_certificate;
pub mod status;
pub mod support_bundle;
pub mod swarm;
pub mod tool;
pub mod tunnel;
pub mod workloads;
