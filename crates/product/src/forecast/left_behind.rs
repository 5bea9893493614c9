//! Names the plain containers on the nodes that a plan removes.
//!
//! Their hosts are no longer in the configuration, so only MKE can list them.

use std::collections::BTreeMap;

use hyper::StatusCode;
use phase::{Context, Failure};
use serde::Deserialize;

use super::cause::Cause;
use super::{Forecast, Interruptions};
use crate::kubernetes::connect::responding_manager;
use crate::mke::api::ca;
use crate::mke::api::login::ErrorResponse;
use crate::mke::api::session::Session;
use crate::run::failure::Classify as _;
use crate::run::{ClusterDomain, Hosts};
use crate::workloads::decide::disruption::Interruption;
use crate::workloads::model::{Kind, Workload};
use crate::workloads::read::containers::Container;
use crate::workloads::text::list;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Listed {
    id: String,
    /// `/NODE/NAME`, and longer aliases of links.
    names: Vec<String>,
    #[serde(default)]
    image: String,
    status: String,
}

/// Adds the containers to the forecast. Returns a notice if those of a node are unknown.
pub(super) async fn add(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    nodes: &Interruptions,
    forecast: &mut Forecast,
) -> Option<String> {
    let mut removed = Vec::new();
    for (node, how) in nodes {
        if *how == Interruption::Removal {
            removed.push(node.hostname.as_str());
        }
    }
    if removed.is_empty() {
        return None;
    }
    let listed = match read(cx, hosts).await {
        Ok(listed) => listed,
        Err(failure) => return Some(unknown(&removed, &failure.message)),
    };
    let mut places: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    let mut unlisted = Vec::new();
    for node in removed {
        let containers = Vec::from_iter(listed.iter().filter_map(|one| one.on(node)));
        // Every node runs containers of MKE.
        if containers.is_empty() {
            unlisted.push(node);
        }
        for one in containers {
            if one.is_standalone() && !one.is_of_msr() {
                places.entry(one.name).or_default().push(node);
            }
        }
    }
    for (name, nodes) in places {
        let workload = Workload::new(name, Kind::Container { was_healthy: true });
        if !workload.is_ignored(&cx.run) {
            forecast.add(
                Cause::LeftBehind,
                &workload.name,
                Some(list(nodes.iter(), ", ")),
            );
        }
    }
    (!unlisted.is_empty()).then(|| unknown(&unlisted, "MKE does not list them"))
}

fn unknown(nodes: &[&str], reason: &str) -> String {
    format!(
        "Unknown: the plain containers on {} ({reason}). They do not move; see `docker ps` there.",
        list(nodes.iter(), ", ")
    )
}

/// Returns the running containers of all nodes.
async fn read(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<Vec<Listed>, Failure> {
    let Some(port) = cx.run.controller_port() else {
        return Err(Failure::new("the configuration has no connection to it"));
    };
    let manager = responding_manager(hosts).ok_or_else(|| Failure::new("MKE does not answer"))?;
    if !ca::load_without_pull(cx, manager, hosts).await? {
        return Err(Failure::new("the CA of MKE cannot be read"));
    }
    let session = Session::try_new(&cx.run, ca::client(cx, manager, hosts).await?, manager)?;
    let answer = session
        .read(port, "/containers/json")
        .await
        .map_err(|error| error.failure())?;
    if answer.status != StatusCode::OK {
        return Err(Failure::new(format!(
            "MKE answers with {}",
            ErrorResponse::of(&answer)
        )));
    }
    serde_json::from_slice(&answer.body)
        .map_err(|error| Failure::new("the answer of MKE is not understood").caused_by(&error))
}

impl Listed {
    /// Returns the container if it is on `node`.
    fn on(&self, node: &str) -> Option<Container> {
        let prefix = format!("/{node}/");
        let mut names = self
            .names
            .iter()
            .filter_map(|name| name.strip_prefix(&prefix));
        let name = names.find(|name| !name.contains('/'))?;
        Some(Container::new(&self.id, name, &self.image, &self.status))
    }
}
