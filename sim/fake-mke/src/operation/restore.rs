//! `restore`: installs MKE with the state of a backup, which it reads from standard input
//! (<https://docs.mirantis.com/mke/3.8/cli-ref/mke-cli-restore.html>).
//!
//! The messages of the real command, and the file in which it records the release and the swarm, are not
//! documented. Kubernetes objects are not restored.

use std::io::Read as _;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::install;
use crate::bundle::Entry;
use crate::context::{OperationContext, Stop, identity_of};
use crate::engine::{Action, Reply};
use crate::log::Level;
use crate::openpgp;
use crate::state::ClusterState;

const ORIGIN: &str = "./backup.json";
const STATE: &str = "./ucp-kv/data";

/// The MKE version and the swarm id that a backup came from.
#[derive(Serialize, Deserialize)]
pub(super) struct Origin {
    pub(super) release: String,
    pub(super) swarm: String,
}

impl Origin {
    pub(super) fn entry(&self) -> Entry {
        Entry {
            path: ORIGIN.to_owned(),
            // Serializing strings cannot fail.
            content: serde_json::to_string(self).unwrap_or_default(),
        }
    }
}

pub(super) async fn run(context: &OperationContext) -> Result<(), Stop> {
    let read = Action::ReadFile("/dev/stdin".to_owned());
    let Reply::File(archive) = context.act("read the backup", read).await? else {
        return Err(Stop::Fatal("there is no backup on stdin".to_owned()));
    };
    let archive = match context.flags.value("passphrase") {
        Some(passphrase) => openpgp::open(&archive.0, passphrase)
            .ok_or_else(|| Stop::Fatal("cannot decrypt the backup".to_owned()))?,
        None => archive.0,
    };
    let origin: Origin = member(&archive, ORIGIN)?;
    let mut state: ClusterState = member(&archive, STATE)?;
    if origin.release != context.release.tag {
        let Origin { release, .. } = origin;
        return Err(Stop::Fatal(format!("the backup is of MKE {release}")));
    }
    let view = install::prepare(context).await?;
    if origin.swarm != view.swarm.cluster_id {
        context.say(Level::Info, "This is another swarm: generating a new CA");
        let made = context.act("make the CA", Action::MakeAuthority).await?;
        state.authority = identity_of(made)?;
    }
    state.sans.extend(context.flags.list("san"));
    install::deploy(context, &state).await
}

pub(crate) fn member<T: DeserializeOwned>(archive: &[u8], path: &str) -> Result<T, Stop> {
    let mut archive = tar::Archive::new(archive);
    let mut entries = archive
        .entries()
        .into_iter()
        .flatten()
        .map_while(Result::ok);
    let found = entries.find(|entry| *entry.path_bytes() == *path.as_bytes());
    let parsed = found.and_then(|mut entry| {
        let mut content = Vec::new();
        entry.read_to_end(&mut content).ok()?;
        serde_json::from_slice(&content).ok()
    });
    parsed.ok_or_else(|| Stop::Fatal(format!("the backup has no valid {path}")))
}
