//! Measures how many sessions a host allows on one connection (sshd's `MaxSessions`).

use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::Instant;

use crate::command::{Command, Dialect, Effect};
use crate::connection::{ConnectionError, Process};
use crate::error::CommandError;
use crate::exchange::mark;
use crate::host::Host;

/// The result of [`Host::count_sessions`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sessions {
    /// Number of sessions that were open at the same time.
    pub open: usize,
    /// The host's reason for refusing the next session, or `None` if no session was refused.
    pub refused: Option<String>,
    /// Time taken to open the first session.
    pub round_trip: Duration,
}

impl Host {
    /// Opens up to `most` sessions, stopping when the host refuses one, and then closes them all.
    pub async fn count_sessions(&self, most: usize) -> Result<Sessions, CommandError> {
        let command = Command::script(":", Effect::Read)
            .on_windows(&crate::windows::REMOVE_PATHS)
            .title("open sessions");
        let dialect = self.dialect().await?;
        let lost = |source| CommandError::Connection {
            command: command.to_string(),
            source,
        };
        let connection = self.connection().await.map_err(CommandError::Connect)?;
        let started = Instant::now();
        let mut round_trip = Duration::ZERO;
        let mut open: Vec<Process> = Vec::new();
        let mut refused = None;
        while open.len() < most && refused.is_none() {
            match connection.exec(dialect.line()).await {
                Ok(process) => {
                    if open.is_empty() {
                        round_trip = started.elapsed();
                    }
                    open.push(process);
                }
                Err(ConnectionError::ChannelRefused { reason }) => refused = Some(reason),
                Err(error) => return Err(lost(error)),
            }
        }
        let count = open.len();
        let ended = open
            .into_iter()
            .map(|process| end(process, dialect, &command));
        for ended in futures_util::future::join_all(ended).await {
            ended.map_err(lost)?;
        }
        Ok(Sessions {
            open: count,
            refused,
            round_trip,
        })
    }
}

/// Sends a no-op program to a session and waits for it to exit, so that no process is left behind.
async fn end(
    mut process: Process,
    dialect: Dialect,
    command: &Command,
) -> Result<(), ConnectionError> {
    let sent = dialect.write(command, &mark(command), None, false);
    let program = sent.map(|sent| sent.program).unwrap_or_default();
    // Ignore write errors: if the shell has already exited, its exit status shows why.
    let _ = process.stdin.write_all(program.as_bytes()).await;
    let _ = process.stdin.shutdown().await;
    let mut printed = Vec::new();
    let _ = process.stdout.read_to_end(&mut printed).await;
    process.exit.await.map(drop)
}
