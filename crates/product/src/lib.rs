//! The phases that install, upgrade and remove engines, swarms, MKE and MSR.
//!
//! The `phase` crate runs the phases, and `rig` connects to the hosts. Nothing here prints. Phases
//! send the same commands to simulated hosts as to real ones. `Config::is_simulated` only keeps their
//! backups apart, and exempts their loopback addresses from the certificate check.
//!
//! Each folder is one subject, with its checks, caches and phases. A phase is a file named after
//! its id. A module imports only modules that are listed above it; a test enforces this.
//!
//! The second column shows which clusters a module concerns. Those marked MKE concern only MKE and
//! MSR, and only they may assume that MKE is configured (`Config::expect_mke`). The others also run for
//! `kind: swarm`, so they see `Config::mke` as an `Option`. A test enforces this, too.
//!
//! | module | clusters | contents |
//! |---|---|---|
//! | [`check_id`] | all | the ids of all checks, and which of them can be skipped |
//! | [`tool`] | MKE | the vendor's installers, names and messages |
//! | [`archive`] | all | file formats: image archives, offline bundles, manifests of backups |
//! | [`facts`] | all | the observed state of one host, and the parser of the discovery script |
//! | [`run`] | all | the immutable context of a run, connections, and the run lock |
//! | [`server_certificate`] | MKE | checks the certificates of MKE and MSR: chain, names, key and dates |
//! | [`catalogue`] | all | whose backup this is, which one is used, and which may be removed |
//! | [`discovery`] | all | reads the facts of hosts |
//! | [`ports`] | all | tests the ports between hosts |
//! | [`host`] | all | the operating system: checks, preparation, hooks, reboots, cleanup |
//! | [`installer`] | MKE | runs the vendor's installers |
//! | [`images`] | MKE | lists, pulls, uploads and shares images |
//! | [`engine`] | all | the engine of one host: install, settings, removal |
//! | [`swarm`] | all | membership, labels and health of the swarm |
//! | [`mke`] | MKE | MKE: API, certificates, install, upgrade, removal |
//! | [`backup`] | all | backups, and the interface of the backup store |
//! | [`client_bundle`] | MKE | client bundles and kubeconfig files |
//! | [`msr`] | MKE | MSR: replicas, install, upgrade, repair, removal |
//! | `kubernetes` | MKE | the client for the Kubernetes API |
//! | [`workloads`] | all | keeps services, pods and containers available while their hosts are down |
//! | [`data`] | all | knows where the data of services is, and keeps them with it |
//! | `forecast` | all | the outages and risks in the plan |
//! | `swarm_backup` | all | copies the state of a running manager |
//! | [`overlay`] | all | tests the network of a running swarm |
//! | `baseline` | all | what has worked on a host before its maintenance must work afterwards |
//! | [`drain`] | all | drains nodes, and returns them to service |
//! | [`tunnel`] | MKE | the manager and the credentials for forwarded connections |
//! | [`maintenance`] | all | rolling restarts and upgrades, and the removal of nodes |
//! | `diagnosis` | all | the finding for each situation and standing, and the table of checks |
//! | `recovery` | all | recovers a swarm that has lost its majority |
//! | `restore` | all | restores backups |
//! | [`offline_bundle`] | MKE | collects and validates offline bundles |
//! | [`support_bundle`] | all | collects logs |
//! | `safety` | all | the rules that every step is checked against |
//! | `turn` | all | the guards around the steps of one host, in their order |
//! | [`status`] | all | judges the health of a cluster |
//! | [`adoption`] | all | derives the configuration of a running cluster from its hosts |
//! | [`assumptions`] | MKE | the assumptions about the vendor's software, and their test on a cluster |
//! | [`commands`] | all | the phases of each command, in order |

pub mod adoption;
pub mod archive;
pub mod assumptions;
pub mod backup;
mod baseline;
pub mod catalogue;
pub mod check_id;
pub mod client_bundle;
pub mod commands;
pub mod data;
mod diagnosis;
pub mod discovery;
pub mod drain;
pub mod engine;
pub mod facts;
mod forecast;
pub mod host;
pub mod images;
pub mod installer;
mod kubernetes;
pub mod maintenance;
pub mod mke;
pub mod msr;
pub mod offline_bundle;
pub mod overlay;
pub mod ports;
mod recovery;
mod restore;
pub mod run;
mod safety;
pub mod server_certificate;
pub mod status;
pub mod support_bundle;
pub mod swarm;
mod swarm_backup;
pub mod tool;
pub mod tunnel;
mod turn;
pub mod workloads;
