//! Streams an MKE backup from a manager to this machine, without writing it to the host's disk.

use std::io;
use std::time::Duration;

use async_trait::async_trait;
use phase::{Context, Failure, HostId};
use rig::command::{Command, Effect};

use crate::archive::stored_backup::{Details, Origin};
use crate::backup::check::BackupCheck;
use crate::backup::store::{BackupStore, BackupWriter, SavedBackup};
use crate::installer::log::parse_line;
use crate::run::ClusterDomain;
use crate::run::receive::{ChunkSink, Transfer, receive_to_end};

/// `$1` is the image, and `$2` the SELinux option or empty. The passphrase is in the environment.
const BACK_UP: &str = include_str!("scripts/back_up_mke.sh");
/// Idle timeout. The vendor's tool copies databases before it produces any output.
pub(crate) const IDLE_TIMEOUT: Duration = Duration::from_secs(20 * 60);

pub(crate) async fn take(
    cx: &Context<ClusterDomain>,
    host: HostId,
    image: &str,
    origin: Origin,
    selinux: bool,
    store: &dyn BackupStore,
) -> Result<SavedBackup, Failure> {
    let draft = store
        .open(origin, Details::new())
        .await
        .map_err(cannot_write)?;
    // The tool needs access to the engine's socket, which SELinux would deny.
    let option = if selinux {
        "--security-opt=label=disable"
    } else {
        ""
    };
    let command = Command::script(BACK_UP, Effect::Change)
        .args([image, option])
        .secret_env("LAUNCHPAD_PASSPHRASE", store.passphrase())
        .title("back up MKE")
        .docker();
    let transfer = Transfer {
        name: "backup",
        failed: "cannot back up MKE",
        silence: IDLE_TIMEOUT,
    };
    let check = BackupCheck::default();
    let mut copy = CheckedWriter { draft, check };
    let leaves = "MKE's backup tool keeps running on this host until it is done, and the next backup waits for it";
    let ended = receive_to_end(cx, host, command, &transfer, &mut copy, leaves).await?;
    let problem = match ended.status.success() {
        true => copy.check.problem(),
        false => Some("the vendor's tool has failed"),
    };
    if let Some(problem) = problem {
        let failure = Failure::new(format!("cannot back up MKE: {problem}")).hint(
            "check that MKE is healthy, then run again. If the tool reports another backup, wait until that one ends: \
             a backup whose tool was killed counts as running until it expires",
        );
        return Err(failure.command(ended.as_failed(format!("docker run {image} backup"))));
    }
    for line in ended.stderr.lines() {
        cx.progress(host, format!("MKE backup: {}", parse_line(line).message));
    }
    copy.draft.keep().await.map_err(cannot_write)
}

#[expect(clippy::needless_pass_by_value, reason = "what `map_err` calls")]
pub(crate) fn cannot_write(error: io::Error) -> Failure {
    let failure = Failure::new("cannot write the backup on this machine")
        .caused_by(&error)
        .hint("choose another directory with `--backup-dir`");
    Failure {
        stops_run: true,
        ..failure
    }
}

/// Checks and writes a backup as it arrives.
struct CheckedWriter {
    draft: Box<dyn BackupWriter>,
    check: BackupCheck,
}

#[async_trait]
impl ChunkSink for CheckedWriter {
    async fn take(&mut self, piece: &[u8]) -> Result<(), Failure> {
        self.check.update(piece);
        self.draft.write(piece).await.map_err(cannot_write)
    }
}
