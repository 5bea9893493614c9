//! The member list of an MSR cluster.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::storage::Storage;
use crate::engine::{Action, Identity, Payload, View};

/// The name prefix of the configs that hold the list. Configs are immutable, so each version is a new
/// config with the next number.
const STORE: &str = "dtr-members-";

/// The replicas of a registry, by id.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Members(pub BTreeMap<String, Member>);

/// A replica.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The host name of its node.
    pub node: String,
    /// Its version.
    pub version: String,
    /// The published HTTPS port.
    pub https_port: String,
    /// The published HTTP port.
    pub http_port: String,
    /// The registry settings that the replica was started with.
    #[serde(default)]
    pub settings: Settings,
}

/// The settings that all replicas share.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// The server certificate and its key.
    pub server: Identity,
    /// The CA certificates for verifying MKE; `None` disables verification.
    pub mke_authority: Option<String>,
    /// Where the images are.
    #[serde(default)]
    pub storage: Storage,
}

impl Members {
    /// Reads the newest member list from the swarm's configs.
    pub fn of(view: &View) -> Self {
        let newest = stored(view).max_by_key(|(number, _)| *number);
        let read = newest.and_then(|(_, name)| view.config(name));
        let read = read.and_then(|config| serde_json::from_slice(&config.data.0).ok());
        read.unwrap_or_default()
    }

    /// Returns the actions that replace the stored list with this one.
    pub(super) fn store(&self, view: &View) -> Vec<Action> {
        let newest = stored(view).map(|(number, _)| number).max();
        let create = Action::CreateConfig {
            name: format!("{STORE}{}", newest.unwrap_or(0) + 1),
            // Serializing strings cannot fail.
            data: Payload(serde_json::to_vec(self).unwrap_or_default()),
        };
        let old = stored(view).map(|(_, name)| Action::RemoveConfig(name.to_owned()));
        let create = (!self.0.is_empty()).then_some(create);
        create.into_iter().chain(old).collect()
    }
}

fn stored(view: &View) -> impl Iterator<Item = (u64, &str)> {
    let names = view.configs.iter().map(|config| config.name.as_str());
    names.filter_map(|name| Some((name.strip_prefix(STORE)?.parse().ok()?, name)))
}
