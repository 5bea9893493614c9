//! Streams an archive from a host into the offline bundle.

use std::time::Duration;

use async_trait::async_trait;
use phase::{Context, Failure, HostId};
use rig::Command;
use tokio::sync::{Mutex, MutexGuard};

use crate::archive::offline_bundle::{ArchiveKind, BundleWriter};
use crate::run::ClusterDomain;
use crate::run::receive::{ChunkSink, Transfer, receive};

/// Idle timeout. Long, because a host sends nothing until it has downloaded everything.
const IDLE_TIMEOUT: Duration = Duration::from_secs(45 * 60);

/// Adds the output of a command to the bundle. If the command or a write fails, the output is not
/// included in the bundle.
pub(crate) async fn add(
    cx: &Context<ClusterDomain>,
    draft: &Mutex<BundleWriter>,
    id: HostId,
    command: Command,
    supply: ArchiveKind,
) -> Result<(), Failure> {
    let failed = format!("cannot collect {supply}");
    let transfer = Transfer {
        name: "collection",
        failed: &failed,
        silence: IDLE_TIMEOUT,
    };
    let mut member = Member { draft, taken: None };
    let ended = receive(cx, id, command, &transfer, &mut member).await?;
    let Some(mut draft) = member.taken.filter(|_| ended.status.success()) else {
        return Err(Failure::new(&failed).command(ended.as_failed(failed)));
    };
    if matches!(supply, ArchiveKind::Images { .. }) {
        let checked = draft.missing_part().await;
        if let Some(part) = checked.map_err(|error| Failure::new(&failed).caused_by(&error))? {
            let message = format!("{failed}: the archive of `docker save` lacks `{part}`");
            let hint =
                "specify a host with `--from` whose engine does not use the containerd image store";
            return Err(Failure::new(message).hint(hint));
        }
    }
    draft.end(supply).await.map_err(cannot_write)
}

#[expect(clippy::needless_pass_by_value, reason = "what `map_err` calls")]
fn cannot_write(error: std::io::Error) -> Failure {
    Failure::new("cannot write the bundle on this machine")
        .caused_by(&error)
        .hint("specify a file on a larger disk with `--out`")
}

/// An archive being written to the bundle. The writer is locked only when the first chunk arrives,
/// so that other hosts can write until then.
struct Member<'d> {
    draft: &'d Mutex<BundleWriter>,
    taken: Option<MutexGuard<'d, BundleWriter>>,
}

#[async_trait]
impl ChunkSink for Member<'_> {
    async fn take(&mut self, piece: &[u8]) -> Result<(), Failure> {
        let draft = match &mut self.taken {
            Some(draft) => draft,
            None => {
                let mut draft = self.draft.lock().await;
                draft.begin().await.map_err(cannot_write)?;
                self.taken.insert(draft)
            }
        };
        draft.write(piece).await.map_err(cannot_write)
    }
}
