//! The health endpoints of a replica.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use crate::http::{Answer, Request};

/// The endpoint for the status of all replicas. It requires the administrator's password.
pub const CLUSTER: &str = "/api/v0/meta/cluster_status";

/// The state of the registry as one replica sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Status {
    /// The id of this replica.
    pub replica: String,
    /// Whether it has just been started.
    pub is_starting: bool,
    /// Whether each member is reachable, by replica id.
    pub members: BTreeMap<String, bool>,
}

impl Status {
    /// Returns the HTTP status and error message if the replica cannot serve.
    fn trouble(&self) -> Option<(u16, &'static str)> {
        let alive = self.members.values().filter(|answers| **answers).count();
        if self.is_starting {
            Some((503, "starting"))
        } else if !self.members.contains_key(&self.replica) {
            Some((500, "the replica is not a member of the cluster"))
        } else if alive * 2 <= self.members.len() {
            Some((500, "no quorum of the database"))
        } else {
            None
        }
    }

    /// Handles a request. `is_admin` is true if the request has the administrator's credentials.
    pub fn answer(&self, request: &Request, is_admin: bool) -> Answer {
        let trouble = self.trouble();
        match request.path.as_str() {
            "/_ping" => {
                let (status, error) = trouble.unwrap_or((200, ""));
                Answer::json(status, &json!({ "Error": error, "Healthy": status == 200 }))
            }
            CLUSTER if !is_admin => {
                Answer::error(401, "NOT_AUTHENTICATED", "The client is not authenticated.")
            }
            CLUSTER => match trouble {
                Some((status, error)) => Answer::error(status, "INTERNAL_ERROR", error),
                None => Answer::json(200, &self.describe()),
            },
            _ => Answer::text(404, "404 page not found\n"),
        }
    }

    fn describe(&self) -> Value {
        // As in the vendor's sample answer, only `current_issues` shows that a replica is not reachable.
        let health = self.members.keys();
        let health: Map<String, Value> = health.map(|id| (id.clone(), "OK".into())).collect();
        let unreachable = "some replicas are not ready. The following servers are not reachable";
        let issues = self.members.iter().filter(|(_, answers)| !**answers);
        let issues: Vec<Value> = issues
            .map(|(id, _)| json!({ "critical": false, "description": format!("{unreachable}: dtr_rethinkdb_{id}") }))
            .collect();
        json!({ "current_issues": issues, "replica_health": health })
    }
}
