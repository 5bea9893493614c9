//! Direct access to hosts for the fleet's operator: as root, without SSH.

use std::convert::Infallible;
use std::future::pending;

use tokio::io::AsyncRead;

use super::pace::Simulation;
use crate::files::Credentials;
use crate::handle::{Fleet, Launch};
use crate::ids::HostId;
use crate::launch::find_executable;
use crate::stream::{Reader, Writer, pipe, watched_pipe};

/// A chunk of a command's output.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OutputChunk {
    /// On standard output.
    Out(Vec<u8>),
    /// On standard error.
    Err(Vec<u8>),
}

impl Simulation {
    /// Runs a command as root on a host, without a connection. `input` is its stdin, and `hear` receives
    /// its output. Returns the exit status as a shell would report it.
    ///
    /// # Errors
    ///
    /// Fails if the simulation has stopped.
    pub async fn exec(
        &self,
        fleet: &Fleet,
        host: HostId,
        words: Vec<String>,
        mut input: impl AsyncRead + Send + Unpin,
        mut hear: impl FnMut(OutputChunk) + Send,
    ) -> std::io::Result<u8> {
        let (out_writer, out) = pipe();
        let (err_writer, err) = pipe();
        let (mut in_writer, stdin) = watched_pipe(self.input());
        let waiting = self.wait_for_host();
        let fleet = fleet.clone();
        let ended = self.run(async move {
            let streams = Streams {
                stdin,
                stdout: out_writer,
                stderr: err_writer,
            };
            let status = run(&fleet, host, words, streams).await;
            // The clock must not jump while the result is being delivered.
            drop(waiting);
            status
        });
        let (mut is_out, mut is_err) = (true, true);
        let feed = async move {
            // The command may close stdin early.
            let _ = tokio::io::copy(&mut input, &mut in_writer).await;
            drop(in_writer);
            pending::<Infallible>().await
        };
        tokio::pin!(ended, feed);
        let mut status = None;
        while is_out || is_err || status.is_none() {
            tokio::select! {
                piece = read(&out), if is_out => match piece {
                    Some(piece) => hear(OutputChunk::Out(piece)),
                    None => is_out = false,
                },
                piece = read(&err), if is_err => match piece {
                    Some(piece) => hear(OutputChunk::Err(piece)),
                    None => is_err = false,
                },
                result = &mut ended, if status.is_none() => status = Some(result?),
                never = &mut feed => match never {},
            }
        }
        Ok(status.unwrap_or_default())
    }
}

/// A process of a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProcessRow {
    /// The PID.
    pub pid: u32,
    /// The user that the process runs as.
    pub user: String,
    /// Its command line.
    pub command: String,
}

impl Fleet {
    /// Returns the processes of a host.
    pub fn processes_of(&self, host: HostId) -> Vec<ProcessRow> {
        self.host(host, |host| {
            let all = host.processes.all().iter();
            let rows = all.map(|(pid, process)| ProcessRow {
                pid: pid.0,
                user: process.user.clone(),
                command: process.command.join(" "),
            });
            rows.collect()
        })
    }
}

async fn read(output: &Reader) -> Option<Vec<u8>> {
    let piece = output.read(32 << 10).await.ok()?;
    (!piece.is_empty()).then(|| piece.to_vec())
}

struct Streams {
    stdin: Reader,
    stdout: Writer,
    stderr: Writer,
}

async fn run(fleet: &Fleet, host: HostId, words: Vec<String>, streams: Streams) -> u8 {
    let Streams {
        stdin,
        stdout,
        stderr,
    } = streams;
    let root = Credentials::root();
    let name = words.first().cloned().unwrap_or_default();
    let path = match find_executable(fleet, host, &name, None, "/root", &root) {
        Ok(path) => path,
        Err(status) => {
            let why = match status {
                126 => "Permission denied",
                _ => "command not found",
            };
            // The reader may have been dropped.
            let _ = stderr.write(format!("{name}: {why}\n").as_bytes()).await;
            return status;
        }
    };
    let places = [("HOME", "/root"), ("USER", "root"), ("LOGNAME", "root")];
    let mut launch = Launch {
        directory: "/root".to_owned(),
        stdin,
        stdout,
        stderr,
        ..Launch::of_root(fleet, host, path, words)
    };
    for (name, value) in places {
        launch.environment.insert(name, value);
    }
    launch.finish().await.status()
}
