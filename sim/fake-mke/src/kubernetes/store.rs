//! Stores the Kubernetes state in swarm configs, for controllers that share no other storage.
//!
//! Configs are immutable, so each version is a new config with the next number. The engine rejects
//! duplicate names, so if two managers write concurrently, one of them must retry.

use super::{Call, Kubernetes, Member};
use crate::engine::{Action, Payload, View};
use crate::http::Answer;

/// The name prefix of the configs.
pub(crate) const STORE: &str = "ucp-kubernetes-";

/// A response, and the actions to run before sending it.
#[derive(Debug)]
pub struct Exchange {
    /// The response.
    pub answer: Answer,
    /// Stores the changed state. On a name conflict (409), the exchange must be repeated.
    pub store: Option<Action>,
    /// Removes older versions after `store` has succeeded.
    pub tidy: Vec<Action>,
}

/// Handles a request. `view` must include the nodes, the configs and the time.
pub fn exchange(view: &View, call: &Call) -> Exchange {
    let number = |name: &str| name.strip_prefix(STORE)?.parse::<u64>().ok();
    let configs = view.configs.iter();
    let stored = configs.filter_map(|config| Some((number(&config.name)?, config)));
    let newest = stored.clone().max_by_key(|(number, _)| *number);
    let read = newest.and_then(|(_, config)| serde_json::from_slice(&config.data.0).ok());
    let mut kubernetes: Kubernetes = read.unwrap_or_else(|| Kubernetes::new(view.time));
    let revision = newest.map(|_| kubernetes.revision);
    let nodes = view.nodes.iter();
    let members: Vec<Member> = nodes.map(|node| Member::seen(node, view.time)).collect();
    kubernetes.observe(view.time, &members);
    let answer = kubernetes.answer(call);
    if revision == Some(kubernetes.revision) {
        return Exchange {
            answer,
            store: None,
            tidy: Vec::new(),
        };
    }
    let next = newest.map_or(1, |(number, _)| number + 1);
    Exchange {
        answer,
        store: Some(Action::CreateConfig {
            name: format!("{STORE}{next}"),
            // Serializing strings, numbers and booleans cannot fail.
            data: Payload(serde_json::to_vec(&kubernetes).unwrap_or_default()),
        }),
        tidy: stored
            .map(|(_, config)| Action::RemoveConfig(config.name.clone()))
            .collect(),
    }
}
