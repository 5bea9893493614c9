//! Keeping Kubernetes in the swarm, for controllers that share nothing else.
//!
//! Configs cannot be changed, so each version is a new one with the next number. The engine refuses a
//! name that is taken: of two managers that answer at the same time, one has to begin again.

use super::{Call, Kubernetes, Member};
use crate::engine::{Action, Payload, View};
use crate::http::Answer;

/// How the names of the configs begin.
pub(crate) const STORE: &str = "ucp-kubernetes-";

/// An answer, and what has to be done before it is sent.
#[derive(Debug)]
pub struct Exchange {
    /// The answer.
    pub answer: Answer,
    /// Stores what has changed. If the name is taken (409), the exchange has to be repeated.
    pub store: Option<Action>,
    /// Removes older versions, once that has worked.
    pub tidy: Vec<Action>,
}

/// Answers a request from the nodes, configs and the time that an engine shows.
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
            // Strings, numbers and truths always have a form in JSON.
            data: Payload(serde_json::to_vec(&kubernetes).unwrap_or_default()),
        }),
        tidy: stored
            .map(|(_, config)| Action::RemoveConfig(config.name.clone()))
            .collect(),
    }
}
