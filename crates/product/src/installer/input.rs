//! Sends a backup to an installer, which must never see the end of an incomplete one.

use std::io::{self, Cursor, Read};
use std::sync::Arc;
use std::time::Duration;

use phase::{Context, Failure, HostId};
use rig::Command;
use tokio::sync::Notify;
use tokio::time::timeout;

use crate::host::upload::{Input, UploadProgress, upload};
use crate::installer::operation::Operation;
use crate::run::ClusterDomain;

/// The host starts one process for each frame, and holds it in memory.
const FRAME_BYTES: u64 = 1 << 20;

const KILL_TIMEOUT: Duration = Duration::from_secs(30);

/// Why launchpad has given up sending, and killed the installer.
pub(super) enum Abandoned {
    Interrupted,
    /// The installer has read nothing within the time limit of the operation. A slow transfer may take longer.
    Stalled,
}

/// Starts the installer with `command`. Returns `None` once it has all of `input`, or has exited.
pub(super) async fn send(
    cx: &Context<ClusterDomain>,
    id: HostId,
    operation: &Operation,
    command: Command,
    input: Box<dyn Read + Send>,
) -> Result<Option<Abandoned>, Failure> {
    let tool = operation.tool;
    let framed = Framed::new(input);
    let advanced = Arc::clone(&framed.advanced);
    let stalled = async {
        while timeout(operation.deadline, advanced.notified())
            .await
            .is_ok()
        {}
    };
    let (title, failed) = (format!("start {tool}"), format!("cannot start {tool}"));
    let (input, sent) = (Input::Reader(Box::new(framed)), UploadProgress::new(0));
    let mut sending = Box::pin(upload(cx, id, command, &title, input, &sent, &failed));
    let reason = tokio::select! {
        biased;
        ended = &mut sending => return ended.map(|_| None),
        () = cx.stop.interrupted() => Abandoned::Interrupted,
        () = stalled => Abandoned::Stalled,
    };
    let kill = Command::change("docker").args(["kill", tool.container]);
    // If this fails, the script kills the installer when `sending` is dropped.
    let _ = timeout(KILL_TIMEOUT, cx.run.host(id)?.run(kill.docker())).await;
    Ok(Some(reason))
}

/// Adds the frames that `start_with_input.sh` expects.
struct Framed {
    /// `None` after its end.
    source: Option<Box<dyn Read + Send>>,
    header: Cursor<String>,
    data: Cursor<Vec<u8>>,
    /// Notified for each frame.
    advanced: Arc<Notify>,
}

impl Framed {
    fn new(source: Box<dyn Read + Send>) -> Self {
        Self {
            source: Some(source),
            header: Cursor::default(),
            data: Cursor::default(),
            advanced: Arc::default(),
        }
    }
}

impl Read for Framed {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let is_used_up = self.data.position() == self.data.get_ref().len() as u64;
        if let Some(mut source) = self.source.take_if(|_| is_used_up) {
            self.data.set_position(0);
            let data = self.data.get_mut();
            data.clear();
            self.header = match source.by_ref().take(FRAME_BYTES).read_to_end(data)? {
                0 => Cursor::new("end\n".to_owned()),
                size => {
                    self.source = Some(source);
                    Cursor::new(format!("{size}\n"))
                }
            };
            self.advanced.notify_one();
        }
        (&mut self.header).chain(&mut self.data).read(buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Damaged;

    impl Read for Damaged {
        fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
            Err(io::Error::other("damaged"))
        }
    }

    #[test]
    fn only_input_that_was_read_without_an_error_gets_the_last_line() {
        let data = || io::repeat(b'x').take(FRAME_BYTES + 2);
        let first = format!("{FRAME_BYTES}\n{}", "x".repeat(FRAME_BYTES as usize));
        let (mut whole, mut cut) = (String::new(), String::new());

        Framed::new(Box::new(data()))
            .read_to_string(&mut whole)
            .unwrap();
        Framed::new(Box::new(data().chain(Damaged)))
            .read_to_string(&mut cut)
            .unwrap_err();

        assert_eq!(whole.strip_prefix(&first), Some("2\nxxend\n"));
        assert_eq!(cut.strip_prefix(&first), Some(""));
    }
}
