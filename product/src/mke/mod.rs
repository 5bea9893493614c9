//! Mirantis Container Runtime (MCR) and Mirantis Kubernetes Engine (MKE).
//!
//! | module | holds |
//! |---|---|
//! | [`apply`] [`reset`] [`describe`] [`backup`] [`client_config`] | the phases of each command, in their order |
//! | [`supported`] | what a configuration asks for that has no phase yet |
//! | [`server_certificates`] | whether private keys belong to their certificates |
//! | [`shared`] | what every phase may look at: configuration, hosts, inputs |
//! | [`facts`] | what is known of one host, and the script that finds it out |
//! | [`discovery`] | runs that script |
//! | [`host_findings`] | checks of a single host that several commands share |
//! | [`cluster`] | what is known of the cluster, derived from its hosts |
//! | `domain` `domain_impl` | MKE as the phase manager sees it |
//! | `safety` | the rules that every step is checked against |
//! | `cluster_name` | the name that is recorded in the cluster |
//! | [`ports`] | whether hosts reach the ports of each other |
//! | [`phase`] | one file for each phase |
//! | [`actions`] | carries out what `configurer` has decided |
//! | `reboot` | reboots Windows hosts whose installers need that |
//! | `windows_findings` | whether the cluster can have workers with Windows |
//! | [`installer`] | installers of vendors: detached, followed, joined again |
//! | [`backups`] | where backups of MKE are kept |
//! | [`backup_check`] | whether a backup is complete |
//! | `archive` | streams a backup from a manager to that place |
//! | [`api`] | MKE's HTTPS API, reached through a host |
//! | `ca` | the CA of the controllers' certificates |
//! | [`login`] | a session as the administrator |
//! | [`client_bundle`] | client bundles |
//! | `client_bundle_download` | downloads one from any manager that answers |
//! | [`bundle`] | reads the zip archive of a client bundle |
//! | [`kubeconfig`] | kubeconfig files: named after the cluster, merged into others |
//! | [`health`] | gates between disruptive steps |
//! | [`hops`] | the upgrades that lead to another release of MKE |
//! | [`snapshot`] | what is saved of a cluster for a rehearsal |
//! | [`strangers`] | nodes that are not in the configuration |
//! | [`swarm`] | commands of the swarm |
//! | `installer_config` | the user's configuration of MKE, for its installer |
//! | `certificates` | the user's server certificate, on the managers |
//! | `selection` | what a run that may change some hosts only cannot do |
//! | `inventory` | what a product has on a host before a step, for its cleanup |
//! | `remains` | what is left of MKE, and how it goes |
//! | `node_changes` | labels and availability of nodes; many changes in one command |
//! | `nodes` | changes, demotes and removes nodes |
//! | `retry` | retries operations of the swarm |
//! | [`linux_host`] | a host that is known to run Linux |
//! | `msr` | where replicas of MSR are, and how its installer is called |
//! | [`msr_certificate`] | the certificate that replicas of MSR serve, and the configured one |
//! | `msr_findings` | whether MSR can become what the configuration says |
//! | `msr_health` | asks a replica for the health of all replicas |
//! | `new_replica` | creates a replica of MSR, and cleans up after a failed attempt |
//! | `offers` | what channels of the engine have |
//! | `engine_findings` | whether engines can become those of the channel |
//! | `engine_storage` | settings with which an engine would lose its data |
//! | `engine` | lets a replaced engine run |
//! | `kubernetes` | what draining a node needs of Kubernetes |
//! | `drain` | takes nodes out of service, and lets them come back |
//! | [`images`] | which images a host needs |
//! | `pull` | pulls images from a registry |
//! | `upload` | sends files to commands on hosts |
//! | `receive` | takes what a host sends: backups, packages, images |
//! | [`collect`] | the phases of `bundle` |
//! | `bundle_member` | adds an archive from a host to the bundle |
//! | [`offline_bundle`] | the file that `bundle` writes and `apply` reads |
//! | [`support`] | the phases of `support-bundle` |
//! | [`support_bundle`] | the file that it writes |
//! | [`image_files`] | archives of images on this machine, and what they hold |
//! | `image_sharing` | hosts copy images from each other |
//! | `refused_setting` | which setting an engine complains of |
//! | [`lock`] | the run lock on the managers |
//! | [`connect`] | host handles, and their observations as events |
//! | [`failure`] | errors of `rig` as failures |

pub mod actions;
pub mod api;
pub mod apply;
mod archive;
pub mod backup;
pub mod backup_check;
pub mod backups;
pub mod bundle;
mod bundle_member;
mod ca;
mod certificates;
pub mod client_bundle;
mod client_bundle_download;
pub mod client_config;
pub mod cluster;
mod cluster_name;
pub mod collect;
pub mod connect;
pub mod describe;
pub mod discovery;
mod domain;
mod domain_impl;
mod drain;
mod engine;
mod engine_findings;
mod engine_storage;
pub mod facts;
pub mod failure;
pub mod health;
pub mod hops;
pub mod host_findings;
pub mod image_files;
mod image_sharing;
pub mod images;
pub mod installer;
mod installer_config;
mod inventory;
pub mod kubeconfig;
mod kubernetes;
pub mod linux_host;
pub mod lock;
pub mod login;
mod msr;
pub mod msr_certificate;
mod msr_findings;
mod msr_health;
mod new_replica;
mod node_changes;
mod nodes;
mod offers;
pub mod offline_bundle;
pub mod phase;
pub mod ports;
mod pull;
mod reboot;
mod receive;
mod refused_setting;
mod remains;
pub mod reset;
mod retry;
mod safety;
mod selection;
pub mod server_certificates;
pub mod shared;
pub mod snapshot;
pub mod strangers;
pub mod support;
pub mod support_bundle;
pub mod supported;
pub mod swarm;
mod upload;
mod windows_findings;

pub use domain::{Aspect, Hosts, MkeDomain};
