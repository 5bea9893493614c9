//! Backups of MKE: streamed from a manager to the machine of the operator, never onto the disk of a host.

use std::io;
use std::time::Duration;

use async_trait::async_trait;
use phase::{Context, Failure, HostId};
use rig::command::{Command, Effect};

use super::backups::{Draft, Kept, Shelf};
use super::domain::MkeDomain;
use super::receive::{Subject, Taker, receive};

/// $1 image, $2 SELinux option or nothing; the passphrase comes in the environment.
const BACK_UP: &str = include_str!("scripts/back_up_mke.sh");
/// How long the vendor's tool may print nothing: it copies databases first.
const SILENCE: Duration = Duration::from_secs(20 * 60);

/// Streams a backup of MKE from a manager to its shelf.
pub(super) async fn take(
    cx: &Context<MkeDomain>,
    host: HostId,
    image: &str,
    (cluster, version): (&str, &str),
    selinux: bool,
    shelf: &dyn Shelf,
) -> Result<Kept, Failure> {
    let draft = shelf.open(cluster, version).await.map_err(cannot_write)?;
    // It works through the engine's socket.
    let option = if selinux {
        "--security-opt=label=disable"
    } else {
        ""
    };
    let command = Command::script(BACK_UP, Effect::Change)
        .args([image, option])
        .secret_env("LAUNCHPAD_PASSPHRASE", shelf.passphrase())
        .title("back up MKE")
        .docker();
    let subject = Subject {
        name: "backup",
        failed: "cannot back up MKE",
        silence: SILENCE,
    };
    let ends = Ends::default();
    let mut copy = Copy { draft, ends };
    let ended = receive(cx, host, command, &subject, &mut copy).await?;
    let problem = match ended.status.success() {
        true => copy.ends.problem(),
        false => Some("the vendor's tool has failed"),
    };
    if let Some(problem) = problem {
        let failure = Failure::new(format!("cannot back up MKE: {problem}"));
        return Err(failure.command(ended.as_failed(format!("docker run {image} backup"))));
    }
    copy.draft.keep().await.map_err(cannot_write)
}

#[expect(clippy::needless_pass_by_value, reason = "what `map_err` calls")]
fn cannot_write(error: io::Error) -> Failure {
    Failure::new("cannot write the backup on this machine")
        .caused_by(&error)
        .hint("name another directory with `--backup-dir`")
}

/// A backup on its way to its shelf.
struct Copy {
    draft: Box<dyn Draft>,
    ends: Ends,
}

#[async_trait]
impl Taker for Copy {
    async fn take(&mut self, piece: &[u8]) -> Result<(), Failure> {
        self.ends.see(piece);
        self.draft.write(piece).await.map_err(cannot_write)
    }
}

/// How an archive begins and ends: as much as can be checked of one that is encrypted.
#[derive(Debug, Default)]
struct Ends {
    first: Vec<u8>,
    last: Vec<u8>,
}

impl Ends {
    /// Longer than the first and the last line of an OpenPGP message in text form.
    const LENGTH: usize = 64;

    fn see(&mut self, piece: &[u8]) {
        let missing = Self::LENGTH.saturating_sub(self.first.len());
        self.first.extend(piece.iter().take(missing));
        self.last
            .extend(&piece[piece.len().saturating_sub(Self::LENGTH)..]);
        let more = self.last.len().saturating_sub(Self::LENGTH);
        self.last.drain(..more);
    }

    /// Returns why this is no encrypted archive: no OpenPGP message (RFC 4880) as text, nor as bytes.
    fn problem(&self) -> Option<&'static str> {
        // A message with a passphrase begins with packet 3, in the old or in the new format.
        const PASSPHRASE_PACKETS: [u8; 2] = [0x8c, 0xc3];
        if self.first.is_empty() {
            return Some("it is empty");
        }
        if self.first.starts_with(b"-----BEGIN PGP MESSAGE-----") {
            let is_whole = self
                .last
                .trim_ascii_end()
                .ends_with(b"-----END PGP MESSAGE-----");
            return (!is_whole).then_some("it is incomplete");
        }
        let is_message = PASSPHRASE_PACKETS.contains(&self.first[0]);
        (!is_message).then_some("it is not encrypted")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problem(pieces: &[&[u8]]) -> Option<&'static str> {
        let mut ends = Ends::default();
        pieces.iter().for_each(|piece| ends.see(piece));
        ends.problem()
    }

    #[test]
    fn only_a_whole_encrypted_archive_is_a_backup() {
        let (begin, end) = (
            &b"-----BEGIN PGP MESSAGE-----\n\n"[..],
            &b"-----END PGP MESSAGE-----\n"[..],
        );
        let text = [b'x'; 1000];

        assert_eq!(problem(&[begin, &text, end]), None);
        assert_eq!(problem(&[begin, &text, &end[..9], &end[9..]]), None);
        assert_eq!(problem(&[&[0x8c, 0x0d], &text]), None);
        assert_eq!(problem(&[begin, &text]), Some("it is incomplete"));
        assert_eq!(problem(&[b"./ucp-kv/data"]), Some("it is not encrypted"));
        assert_eq!(problem(&[]), Some("it is empty"));
    }
}
