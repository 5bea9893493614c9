//! Runs one command on a host, independently of the transport.

use std::time::Duration;

use super::login::{Login, SessionRequest, run_login};
use crate::disconnect::DisconnectToken;
use crate::environment::Environment;
use crate::fault::CommandFault;
use crate::handle::Fleet;
use crate::host::LoginShell;
use crate::ids::{HostId, session_of};
use crate::logon::CommandLine;
use crate::pam::PamEnvironment;
use crate::process::ProcessExit;
use crate::stream::{Reader, Writer};
use crate::windows::Shell;

/// How long a command with an injected failure waits for its script on stdin.
const MARK_LIMIT: Duration = Duration::from_secs(5);

pub(crate) struct Streams {
    pub(crate) stdin: Reader,
    pub(crate) stdout: Writer,
    pub(crate) stderr: Writer,
}

/// One command to run, with the context of its connection.
pub(crate) struct Session {
    pub(crate) fleet: Fleet,
    pub(crate) host: HostId,
    /// The command's sequence number on the host, from 1.
    pub(crate) number: u64,
    /// The fault to inject, if any.
    pub(crate) injected: Option<CommandFault>,
    /// The authenticated user.
    pub(crate) user: String,
    /// The environment variables set by the connection.
    pub(crate) environment: Environment,
    /// The PAM environment of the connection.
    pub(crate) given: PamEnvironment,
    /// The command or shell that the client requested.
    pub(crate) asked: SessionRequest,
    /// The cancellation token of the connection.
    pub(crate) cut: DisconnectToken,
}

impl Session {
    /// Runs the command. Returns its exit status, or `None` if a fault keeps that from the client.
    pub(crate) async fn run(self, streams: Streams) -> Option<ProcessExit> {
        let Streams {
            stdin,
            stdout,
            stderr,
        } = streams;
        self.fleet.command_started(self.host, self.number);
        let before = self.fleet.before_audit(self.host);
        let ended = match &self.injected {
            Some(CommandFault::Fail { status, said }) => {
                // Echo the script's marker, so that the client attributes the failure to the command itself.
                // The timeout is for clients that send no script and keep stdin open.
                let program = tokio::time::timeout(MARK_LIMIT, stdin.read_to_end()).await;
                let program = program.ok().and_then(Result::ok).unwrap_or_default();
                let mark = mark_of(&program).unwrap_or_default();
                let opening = if mark.is_empty() {
                    String::new()
                } else {
                    format!("{mark} 1\n")
                };
                // The client may have disconnected.
                let _ = stdout.write(opening.as_bytes()).await;
                let _ = stderr.write(format!("{mark}\n{said}\n").as_bytes()).await;
                ProcessExit::Code(*status)
            }
            Some(CommandFault::Hang) => {
                self.cut.wait().await;
                return None;
            }
            _ => self.login(stdin, stdout.clone(), stderr.clone()).await,
        };
        self.fleet
            .command_ended(self.host, self.number, ended.code());
        self.fleet.after_audit(self.host, self.number, before);
        if self.injected == Some(CommandFault::LoseAfter) {
            self.cut.cut();
            return None;
        }
        drop((stdout, stderr));
        Some(ended)
    }

    async fn login(&self, stdin: Reader, stdout: Writer, stderr: Writer) -> ProcessExit {
        let (files, first) = self
            .fleet
            .host(self.host, |host| (host.files.clone(), host.login_shell));
        match first {
            LoginShell::Plain => {}
            LoginShell::Greets => {
                // The client may have disconnected.
                let _ = stdout
                    .write(b"Welcome! This is a login shell that greets.\n")
                    .await;
                let _ = stderr
                    .write(b"stty: standard input: not a terminal\n")
                    .await;
            }
            LoginShell::Ends => return ProcessExit::Code(1),
        }
        if self.fleet.host(self.host, |host| host.windows.is_some()) {
            return self.log_in_to_windows(stdin, stdout, stderr).await;
        }
        let Some(credentials) = crate::accounts::credentials(&files, &self.user) else {
            return ProcessExit::Code(1);
        };
        if matches!(self.asked, SessionRequest::Shell) && stdout.as_terminal().is_some() {
            for path in ["/run/motd.dynamic", "/etc/motd"] {
                let text = files.text(path).unwrap_or_default();
                // The client may have disconnected.
                let _ = stdout.write(text.as_bytes()).await;
            }
        }
        let login = Login {
            session: session_of(self.host, self.number),
            credentials,
            environment: self.environment.clone(),
            given: self.given.clone(),
            asked: self.asked.clone(),
            stdin,
            stdout,
            stderr,
        };
        run_login(&self.fleet, self.host, login).await
    }
}

impl Session {
    /// Runs the request on a Windows host, in `cmd.exe` or PowerShell.
    async fn log_in_to_windows(
        &self,
        stdin: Reader,
        stdout: Writer,
        stderr: Writer,
    ) -> ProcessExit {
        let shell = self.fleet.host(self.host, |host| {
            host.windows.as_ref().map(|windows| windows.shell)
        });
        let command = CommandLine {
            user: self.user.clone(),
            shell: match &self.asked {
                SessionRequest::Cmd(_) => Shell::Cmd,
                SessionRequest::Command(_) | SessionRequest::Shell => shell.unwrap_or_default(),
            },
            line: match &self.asked {
                SessionRequest::Command(line) | SessionRequest::Cmd(line) => Some(line.clone()),
                SessionRequest::Shell => None,
            },
            environment: self.environment.clone(),
            session: session_of(self.host, self.number),
            stdin,
            stdout,
            stderr,
        };
        self.fleet.run_line(self.host, command).await
    }
}

/// Returns the marker of a script: the `launchpad-…` token that it prints first.
pub(super) fn mark_of(program: &[u8]) -> Option<&str> {
    let start = std::str::from_utf8(program.get(..program.len().min(200))?).ok()?;
    let at = start.find("launchpad-")?;
    let rest = &start[at..];
    let end = rest.find(|one: char| !one.is_ascii_alphanumeric() && one != '-')?;
    Some(&rest[..end])
}
