//! The behaviour of container engines: containers, images, swarms and MKE.
//!
//! The simulation is lazy. Anything that takes time schedules an event in a single queue, and
//! [`clock::enter`] processes the due events before it gives access to the world. Nothing runs between
//! calls. No code sleeps while it holds the lock on the world: a slow operation either returns its
//! duration or schedules an event.
//!
//! | module | holds |
//! |---|---|
//! | [`host_info`] | queries about an engine's host and its network |
//! | [`disk`] | the files of an engine on its host |
//! | [`container`], [`volume`] | finding and changing them |
//! | `firewall`, `links` | the firewall rules and network interfaces that engines create |
//! | [`pull`], [`archive`] | pulling, saving and loading images |
//! | [`show`] | the JSON documents of `inspect` and the API |
//! | [`process`] | processes of containers |
//! | [`lifecycle`] | creating, starting, stopping and removing containers |
//! | `runtime` | faults that keep every container from starting |
//! | [`shutdown`] | containers that need time to shut down |
//! | `health` | health checks |
//! | [`swarm`] | swarms: raft, nodes, services, tasks |
//! | [`api`] | the HTTP API |
//! | [`mke`] | the processes and the HTTPS API of MKE |
//! | [`msr`] | the health endpoints and certificates of MSR replicas |
//! | [`power`] | starting and stopping engines |
//! | [`clock`] | processing due events |
//! | [`socket`] | the API on the socket of an engine |
//! | `registry` | serving registries to real clients |
//! | [`seam`] | the interface to the rest of the fleet |

pub mod api;
pub mod archive;
pub mod clock;
pub mod container;
pub mod disk;
pub(crate) mod firewall;
mod health;
pub mod host_info;
pub mod lifecycle;
pub(crate) mod links;
pub mod mke;
pub mod msr;
pub mod power;
pub mod process;
pub mod pull;
pub(super) mod registry;
mod runtime;
pub mod seam;
pub mod show;
pub mod shutdown;
pub mod socket;
pub mod swarm;
pub mod volume;
