//! `dump-certs`: prints the certificates of the cluster.

use crate::engine::{Action, Part, Reply};
use crate::fault::Point;
use crate::quirk::Quirk;
use crate::stage::{Stage, Stop};
use crate::state::{ClusterState, NODE_CERTS_PATH, SERVER_CERTS_PATH};

pub(super) async fn run(stage: &Stage) -> Result<(), Stop> {
    let view = stage.look_as_manager(&[Part::Configs]).await?;
    stage.pass(Point::Checked).await?;
    let Some((_, state)) = ClusterState::of(&view) else {
        return Err(Stop::Fatal(
            "MKE is not installed on this cluster: it has no certificates".to_owned(),
        ));
    };
    let root = &state.authority.certificate;
    if stage.flags.has("cluster") || stage.flags.has("etcd") {
        stage.data(root.trim_end());
        return Ok(());
    }
    // The controller serves the user-supplied certificate if there is one, or else one from the cluster CA.
    let own = match stage.has(Quirk::CertificateNotServed) {
        true => None,
        false => read(stage, SERVER_CERTS_PATH, "ca.pem").await,
    };
    stage.data(own.as_ref().unwrap_or(root).trim_end());
    if !stage.flags.has("ca") {
        let directory = if own.is_some() {
            SERVER_CERTS_PATH
        } else {
            NODE_CERTS_PATH
        };
        if let Some(certificate) = read(stage, directory, "cert.pem").await {
            stage.data(certificate.trim_end());
        }
    }
    Ok(())
}

/// Reads a file from this node's controller container. Returns `None` if it is missing or unreadable.
async fn read(stage: &Stage, directory: &str, name: &str) -> Option<String> {
    let read = Action::ReadContainerFile {
        container: "ucp-controller".to_owned(),
        path: format!("{directory}/{name}"),
    };
    match stage.mailbox.act(read).await {
        Ok(Reply::File(content)) => String::from_utf8(content.0).ok(),
        Ok(Reply::Done | Reply::Identity(_) | Reply::Access(_)) | Err(_) => None,
    }
}
