//! The state of the nodes according to MKE. A node can be ready in the swarm and down in MKE.

use std::collections::BTreeMap;

use phase::failure::chain;
use serde::Deserialize;

use crate::facts::Health;
use crate::mke::api::Answer;
use crate::mke::api::login::ErrorResponse;

/// The path that lists all nodes.
pub(crate) const PATH: &str = "/nodes";

/// The nodes that MKE lists, by node id.
#[derive(Debug)]
pub(crate) struct NodeList(BTreeMap<String, Node>);

/// Whether a node is ready in MKE.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Readiness {
    pub(crate) health: Health,
    /// What MKE reports, as a sentence without the name of the node.
    pub(crate) report: String,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Node {
    #[serde(rename = "ID")]
    id: String,
    description: Option<Description>,
    status: Option<Status>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Description {
    hostname: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Status {
    state: Option<String>,
    message: Option<String>,
}

impl NodeList {
    /// Parses the answer to [`PATH`], or returns why it is not a list of nodes.
    pub(crate) fn parse(answer: &Answer) -> Result<Self, String> {
        if !answer.status.is_success() {
            return Err(format!("MKE answers with {}", ErrorResponse::of(answer)));
        }
        let nodes: Vec<Node> = serde_json::from_slice(&answer.body)
            .map_err(|error| format!("the list of nodes cannot be read: {}", chain(&error)))?;
        Ok(Self(
            nodes
                .into_iter()
                .map(|node| (node.id.clone(), node))
                .collect(),
        ))
    }

    /// Returns whether the node with this id is ready. All waits and `status` use this definition.
    pub(crate) fn readiness(&self, id: &str) -> Readiness {
        let Some(node) = self.0.get(id) else {
            return Readiness {
                health: Health::Unknown,
                report: "MKE does not list the node".to_owned(),
            };
        };
        let status = node.status.as_ref();
        let state = status.and_then(|status| status.state.as_deref());
        let message = status.and_then(|status| status.message.as_deref());
        let message = message.filter(|message| !message.is_empty());
        let message = message.map(|message| format!(": {message}"));
        Readiness {
            health: match state {
                Some("ready") => Health::Healthy,
                Some("down" | "disconnected") => Health::Unhealthy,
                _ => Health::Unknown,
            },
            report: format!(
                "MKE reports the node as {}{}",
                state.unwrap_or("unknown"),
                message.unwrap_or_default()
            ),
        }
    }

    /// Returns the id and the host name of each node.
    pub(crate) fn names(&self) -> impl ExactSizeIterator<Item = (&str, &str)> {
        self.0.iter().map(|(id, node)| {
            let about = node.description.as_ref();
            let name = about.and_then(|about| about.hostname.as_deref());
            (id.as_str(), name.unwrap_or(id))
        })
    }
}

#[cfg(test)]
mod tests {
    use hyper::StatusCode;

    use super::*;

    #[test]
    fn only_known_states_are_healthy_or_unhealthy() {
        let body = r#"[{"ID":"a","Status":{"State":"ready"}},{"ID":"b","Status":{"State":"down"}},
            {"ID":"c","Status":{"State":"pending","Message":null}},{"ID":"d"}]"#;
        let (status, body) = (StatusCode::OK, body.into());

        let nodes = NodeList::parse(&Answer { status, body }).unwrap();

        assert_eq!(nodes.readiness("a").health, Health::Healthy);
        assert_eq!(nodes.readiness("b").health, Health::Unhealthy);
        for id in ["c", "d", "e"] {
            assert_eq!(nodes.readiness(id).health, Health::Unknown, "{id}");
        }
    }
}
