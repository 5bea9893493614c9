//! `dump-certs`: prints the certificates of the cluster.

use crate::context::{OperationContext, Stop};
use crate::engine::{Action, Reply, ViewSection};
use crate::fault::Point;
use crate::quirk::Quirk;
use crate::state::{ClusterState, NODE_CERTS_PATH, SERVER_CERTS_PATH};

pub(super) async fn run(context: &OperationContext) -> Result<(), Stop> {
    let view = context.look_as_manager(&[ViewSection::Configs]).await?;
    context.pass(Point::Checked).await?;
    let Some((_, state)) = ClusterState::of(&view) else {
        return Err(Stop::Fatal(
            "MKE is not installed on this cluster: it has no certificates".to_owned(),
        ));
    };
    let root = &state.authority.certificate;
    if context.flags.has("cluster") || context.flags.has("etcd") {
        context.data(root.trim_end());
        return Ok(());
    }
    // The controller serves the user-supplied certificate if there is one, or else one from the cluster CA.
    let own = match context.has(Quirk::CertificateNotServed) {
        true => None,
        false => read(context, SERVER_CERTS_PATH, "ca.pem").await,
    };
    context.data(own.as_ref().unwrap_or(root).trim_end());
    if !context.flags.has("ca") {
        let directory = if own.is_some() {
            SERVER_CERTS_PATH
        } else {
            NODE_CERTS_PATH
        };
        if let Some(certificate) = read(context, directory, "cert.pem").await {
            context.data(certificate.trim_end());
        }
    }
    Ok(())
}

/// Reads a file from this node's controller container. Returns `None` if it is missing or unreadable.
async fn read(context: &OperationContext, directory: &str, name: &str) -> Option<String> {
    let read = Action::ReadContainerFile {
        container: "ucp-controller".to_owned(),
        path: format!("{directory}/{name}"),
    };
    match context.mailbox.act(read).await {
        Ok(Reply::File(content)) => String::from_utf8(content.0).ok(),
        Ok(Reply::Done | Reply::Identity(_) | Reply::Access(_)) | Err(_) => None,
    }
}
