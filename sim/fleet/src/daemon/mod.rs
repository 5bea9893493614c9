//! What container engines do: containers, images, swarms, MKE.
//!
//! Everything here happens lazily: what takes time puts an event into one queue, and whoever enters
//! ([`clock::enter`]) first lets happen what was due before. While nobody asks, nothing runs. Nothing
//! waits while it holds the world: an operation that takes time is a time in its answer, or an
//! event.
//!
//! | module | holds |
//! |---|---|
//! | [`around`] | what engines ask of their hosts and of the network |
//! | [`disk`] | the files of an engine on its host |
//! | [`container`], [`volume`] | finding and changing them |
//! | `firewall`, `links` | the rules and the interfaces that engines make |
//! | [`pull`], [`archive`] | images: from registries, from and to files |
//! | [`show`] | documents: what `inspect` and the API show |
//! | [`process`] | processes of containers |
//! | [`lifecycle`] | what can be done with containers |
//! | [`swarm`] | swarms: raft, nodes, services, tasks |
//! | [`api`] | the HTTP API |
//! | [`mke`] | MKE: its containers, driven over this engine; its HTTPS API |
//! | [`msr`] | MSR: what replicas answer about their health, and their certificate |
//! | [`power`] | starting and stopping engines |
//! | [`clock`] | letting happen what is due |
//! | [`socket`] | the API on the socket of an engine |
//! | `registry` | registries for clients that are no engines |
//! | [`seam`] | what the rest of the fleet asks of engines |

pub mod api;
pub mod archive;
pub mod around;
pub mod clock;
pub mod container;
pub mod disk;
pub(crate) mod firewall;
pub mod lifecycle;
pub(crate) mod links;
pub mod mke;
pub mod msr;
pub mod power;
pub mod process;
pub mod pull;
pub(super) mod registry;
pub mod seam;
pub mod show;
pub mod socket;
pub mod swarm;
pub mod volume;
