//! The JSON documents that `docker inspect` and the API return.
//!
//! | module | holds |
//! |---|---|
//! | [`container`] | containers |
//! | [`info`] | an engine as a whole: `info`, `version` |
//! | [`local`] | images, volumes, networks |
//! | [`swarm`] | nodes, services, tasks, configs, secrets |

pub mod container;
pub mod info;
pub mod local;
pub mod swarm;
