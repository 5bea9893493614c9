//! A WinRM connection, which runs any number of commands in one remote shell.

use std::sync::{Arc, Mutex, PoisonError};

use async_trait::async_trait;
use tokio::sync::mpsc;

use super::http::RequestError;
use super::line_editor;
use super::pool::Pool;
use super::process;
use super::shell::Shell;
use super::soap::{self, Request};
use crate::connection::{
    ByteStream, Connection, ConnectionDetails, ConnectionError, Interactive, Process, Terminal,
};
use crate::protocol::target;

/// Maximum length of a Windows command line, in UTF-16 code units.
const MAX_LINE: usize = 8191;

pub(super) struct WinRmConnection {
    pool: Arc<Pool>,
    shell: Mutex<Arc<Shell>>,
    /// Held while replacing the shell, so that concurrent commands create only one new shell.
    replacing: tokio::sync::Mutex<()>,
    details: ConnectionDetails,
}

impl WinRmConnection {
    pub(super) fn new(shell: Arc<Shell>, details: ConnectionDetails) -> Self {
        Self {
            pool: Arc::clone(&shell.pool),
            shell: Mutex::new(shell),
            replacing: tokio::sync::Mutex::default(),
            details,
        }
    }

    fn shell(&self) -> Arc<Shell> {
        Arc::clone(&self.shell.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Replaces a shell that accepts no more commands.
    async fn replace(&self, old: &Arc<Shell>) -> Result<Arc<Shell>, RequestError> {
        let _replacing = self.replacing.lock().await;
        let current = self.shell();
        if !Arc::ptr_eq(&current, old) {
            return Ok(current);
        }
        // A shell's commands count against the quota until the shell is deleted. A busy shell is
        // deleted later, when its last command finishes.
        if old.is_idle() {
            old.delete().await;
        }
        let shell = Shell::create(&self.pool).await?;
        *self.shell.lock().unwrap_or_else(PoisonError::into_inner) = Arc::clone(&shell);
        Ok(shell)
    }

    async fn start(
        &self,
        line: &str,
        interrupts: mpsc::Receiver<()>,
    ) -> Result<Process, ConnectionError> {
        let length = line.encode_utf16().count();
        if length > MAX_LINE {
            return Err(ConnectionError::LineTooLong {
                length,
                most: MAX_LINE,
            });
        }
        let (shell, command) = self.command(line).await.map_err(process::explain)?;
        Ok(process::spawn(shell, command, interrupts))
    }

    /// Starts a command line, and returns the shell and the command id.
    async fn command(&self, line: &str) -> Result<(Arc<Shell>, String), RequestError> {
        let mut shell = self.shell();
        let mut is_first = true;
        loop {
            let (id, command) = (
                &shell.id,
                Request::Command {
                    shell: &shell.id,
                    line,
                },
            );
            let failure = match self.pool.send(command).await {
                Ok(answer) => {
                    let command = soap::command_of(&answer)?;
                    return Ok((shell, command));
                }
                Err(failure) => failure,
            };
            // A rejected command did not run, so it is safe to retry in a new shell. Shells expire
            // when idle, and accept a limited number of commands.
            let is_over = matches!(
                &failure,
                RequestError::Fault(fault) if fault.is_gone() || fault.is_operation_quota()
            );
            if !is_over || !is_first {
                return Err(failure);
            }
            tracing::debug!(target = %self.pool.target, shell = %id, refusal = %failure, "a new shell");
            shell = self.replace(&shell).await?;
            is_first = false;
        }
    }
}

#[async_trait]
impl Connection for WinRmConnection {
    async fn exec(&self, line: &str) -> Result<Process, ConnectionError> {
        // A non-interactive command can only be interrupted by dropping its handle.
        let (_, interrupts) = mpsc::channel(1);
        self.start(line, interrupts).await
    }

    async fn interact(
        &self,
        line: Option<&str>,
        _: &Terminal,
    ) -> Result<Interactive, ConnectionError> {
        let (interrupt, interrupts) = mpsc::channel(1);
        let process = self.start(line.unwrap_or("cmd.exe"), interrupts).await?;
        Ok(Interactive::Streams(line_editor::spawn(process, interrupt)))
    }

    async fn dial(&self, host: &str, port: u16) -> Result<Box<dyn ByteStream>, ConnectionError> {
        Err(ConnectionError::DialRefused {
            target: target(host, port),
            reason: "Windows Remote Management cannot forward connections".to_owned(),
        })
    }

    fn is_open(&self) -> bool {
        self.pool.is_healthy()
    }

    fn details(&self) -> ConnectionDetails {
        self.details.clone()
    }

    async fn close(&self) {
        self.shell().delete().await;
        self.pool.close();
    }
}
