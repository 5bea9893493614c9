//! Products composed of phases.
//!
//! A product says what its phases are; the manager in `phase` carries them out, `rig` reaches the
//! hosts. Nothing here prints, reads files of this machine, or asks whether a host is simulated.

pub mod archive;
pub mod backup;
pub mod client_bundle;
pub mod commands;
pub mod discovery;
pub mod drain;
pub mod engine;
pub mod facts;
pub mod host;
pub mod images;
pub mod installer;
pub mod maintenance;
pub mod mke;
pub mod msr;
pub mod offline_bundle;
pub mod ports;
pub mod run;
mod safety;
pub mod support_bundle;
pub mod swarm;
pub mod tool;
