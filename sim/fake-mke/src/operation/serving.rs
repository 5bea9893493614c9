//! Controller startup: loads the cluster state and a server certificate.
//!
//! Both are cached in a volume of the node, so that a controller can start without a quorum and report
//! its loss. The certificate includes the SANs from a node label. If an administrator changes that
//! label, the node's agent restarts the controller.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::context::{OperationContext, Stop, identity_of};
use crate::controller::ControllerConfig;
use crate::engine::{Action, Identity, Payload, Reply, View, ViewSection};
use crate::image::Component;
use crate::log::Level;
use crate::mailbox::{End, Next};
use crate::quirk::Quirk;
use crate::state::{ClusterState, NAMES_LABEL, NODE_CERTS_PATH, SERVER_CERTS_PATH};

/// The polling interval while the cluster state is unavailable.
const ROUND: Duration = Duration::from_secs(1);

/// The common name of every controller certificate.
const COMMON_NAME: &str = "ucp-controller";

/// The data that a controller caches on its node.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct ControllerCache {
    /// The id of the state's config.
    id: String,
    state: ClusterState,
    /// The SANs of the certificate.
    pub(super) names: Vec<String>,
    /// The controller's certificate and key.
    pub(super) identity: Identity,
}

pub(super) async fn run(context: &OperationContext) -> Result<End, Stop> {
    let kept = kept(context).await;
    let wanted = context.world.environment.value("UCP_STATE");
    let kept = kept.filter(|kept| wanted == Some(&kept.id));
    let (id, state) = match &kept {
        Some(kept) => (kept.id.clone(), kept.state.clone()),
        None => find_state(context).await,
    };
    let parts = [ViewSection::Swarm, ViewSection::Labels];
    let seen = context.mailbox.look(Duration::ZERO, &parts).await;
    let identity = match (kept, seen) {
        (Some(kept), Ok(view)) if kept.names == names(&state, &view) => kept.identity,
        (Some(kept), Err(_)) => kept.identity,
        (_, seen) => issue(context, &id, &state, &seen.unwrap_or_default()).await?,
    };
    let site = match external(context, &state).await {
        Some((server, ca)) => ControllerConfig {
            state,
            server,
            ca,
            image: context.world.image.clone(),
        },
        None => ControllerConfig {
            image: context.world.image.clone(),
            ca: state.authority.certificate.clone(),
            server: identity,
            state,
        },
    };
    context.say(
        Level::Info,
        format!("serving the API on port {}", site.state.port),
    );
    Ok(Next::Serve(Box::new(site)))
}

async fn kept(context: &OperationContext) -> Option<ControllerCache> {
    let content = read(context, &format!("{NODE_CERTS_PATH}/controller.json")).await?;
    serde_json::from_str(&content).ok()
}

/// Reads the cache of this node's controller. Returns `None` if the controller has no certificate yet.
pub(super) async fn read_controller_cache(context: &OperationContext) -> Option<ControllerCache> {
    let read = Action::ReadContainerFile {
        container: Component::Controller.name().to_owned(),
        path: format!("{NODE_CERTS_PATH}/controller.json"),
    };
    let Ok(Reply::File(content)) = context.mailbox.act(read).await else {
        return None;
    };
    serde_json::from_slice(&content.0).ok()
}

async fn read(context: &OperationContext, path: &str) -> Option<String> {
    match context.mailbox.act(Action::ReadFile(path.to_owned())).await {
        Ok(Reply::File(content)) => String::from_utf8(content.0).ok(),
        Ok(Reply::Done | Reply::Identity(_) | Reply::Access(_)) | Err(_) => None,
    }
}

async fn find_state(context: &OperationContext) -> (String, ClusterState) {
    let mut pause = Duration::ZERO;
    loop {
        match context.mailbox.look(pause, &[ViewSection::Configs]).await {
            Ok(view) => match ClusterState::of(&view) {
                Some(found) => return found,
                None => context.say(Level::Warning, "this swarm is no cluster of MKE"),
            },
            Err(refusal) => context.say(Level::Error, refusal.to_string()),
        }
        pause = ROUND;
    }
}

/// Returns the SANs that this node's certificate needs.
pub(super) fn names(state: &ClusterState, view: &View) -> Vec<String> {
    let labelled = view.labels.get(NAMES_LABEL).map_or("", String::as_str);
    let own = [
        view.swarm.node_address.as_str(),
        view.host_name.as_str(),
        "localhost",
        "127.0.0.1",
    ];
    let own = own.into_iter().chain(labelled.split(',').map(str::trim));
    let own = own.filter(|name| !name.is_empty());
    let mut names: Vec<String> = state.sans.clone();
    names.extend(own.map(str::to_owned));
    names.sort();
    names.dedup();
    names
}

async fn issue(
    context: &OperationContext,
    id: &str,
    state: &ClusterState,
    view: &View,
) -> Result<Identity, Stop> {
    let names = names(state, view);
    let action = Action::Issue {
        authority: state.authority.clone(),
        common_name: COMMON_NAME.to_owned(),
        names: names.clone(),
    };
    let what = "issue the certificate of this node";
    let identity = identity_of(context.act(what, action).await?)?;
    let kept = ControllerCache {
        id: id.to_owned(),
        state: state.clone(),
        names,
        identity: identity.clone(),
    };
    // Serializing strings, numbers and booleans cannot fail.
    let kept = serde_json::to_string(&kept).unwrap_or_default();
    let files = [
        ("controller.json", kept),
        ("ca.pem", state.authority.certificate.clone()),
        ("cert.pem", identity.certificate.clone()),
    ];
    for (name, content) in files {
        let write = Action::WriteFile {
            path: format!("{NODE_CERTS_PATH}/{name}"),
            content: Payload(content.into_bytes()),
        };
        context.act(&format!("keep {name}"), write).await?;
    }
    Ok(identity)
}

/// Returns the user-supplied server certificate and its CA. A certificate can also
/// be put into the volume after the installation.
async fn external(context: &OperationContext, state: &ClusterState) -> Option<(Identity, String)> {
    if context.has(Quirk::CertificateNotServed) {
        return None;
    }
    let certificate = read(context, &format!("{SERVER_CERTS_PATH}/cert.pem")).await;
    let key = read(context, &format!("{SERVER_CERTS_PATH}/key.pem")).await;
    let ca = read(context, &format!("{SERVER_CERTS_PATH}/ca.pem")).await;
    match (certificate, key, ca) {
        (Some(certificate), Some(key), Some(ca)) => Some((Identity { certificate, key }, ca)),
        _ if !state.uses_external_cert => None,
        _ => {
            context.say(
                Level::Warning,
                "the volume ucp-controller-server-certs lacks a file: serving with a certificate \
                 of the cluster",
            );
            None
        }
    }
}
