//! Processes, files and sockets on Unix.

pub(crate) mod pty;
pub(crate) mod terminal;

use std::fs::Metadata;
use std::io::{self, IoSlice};
use std::mem::MaybeUninit;
pub(crate) use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::MetadataExt as _;
pub(crate) use std::os::unix::net::UnixStream as BlockingStream;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::Path;
use std::process::Command;

use russh::keys::agent::client::AgentClient;
use rustix::net::{SendAncillaryBuffer, SendAncillaryMessage, SendFlags};
use rustix::process::{Pid, Signal, kill_process};
pub(crate) use tokio::net::unix::pipe;
pub(crate) use tokio::net::{UnixListener, UnixStream};

/// Whether this machine has a POSIX shell and can run the system's `ssh` as a control master.
pub(crate) const IS_UNIX: bool = true;
/// The directory of the system-wide SSH files.
pub(crate) const SSH_DIRECTORY: Option<&str> = Some("/etc/ssh");
/// The prefix that makes a shell replace itself with a command.
pub(crate) const EXEC: &str = "exec ";

pub(crate) type Agent = AgentClient<UnixStream>;

pub(crate) async fn connect_agent(socket: &Path) -> Result<Agent, russh::keys::Error> {
    AgentClient::connect_uds(socket).await
}

/// Returns a command that runs a line in a shell of this machine. `shell` is the value of `SHELL`.
pub fn local_shell(shell: Option<&str>, line: &str) -> Command {
    let mut command = Command::new(shell.unwrap_or("/bin/sh"));
    command.args(["-c", line]);
    command
}

impl super::OwnGroup for Command {
    fn in_own_group(&mut self) -> &mut Self {
        self.process_group(0)
    }
}

/// Returns the signal that has ended a process.
pub fn signal_of(status: std::process::ExitStatus) -> Option<i32> {
    status.signal()
}

pub(crate) fn terminate(process: u32) -> io::Result<()> {
    send(process, Signal::TERM)
}

pub(crate) fn report_resize(process: u32) -> io::Result<()> {
    send(process, Signal::WINCH)
}

fn send(process: u32, signal: Signal) -> io::Result<()> {
    let process = i32::try_from(process).ok().and_then(Pid::from_raw);
    Ok(kill_process(
        process.ok_or(io::ErrorKind::InvalidInput)?,
        signal,
    )?)
}

pub(crate) fn mode(file: &Metadata) -> u32 {
    file.mode() & 0o7777
}

pub(crate) fn owner(file: &Metadata) -> u32 {
    file.uid()
}

pub(crate) fn group(file: &Metadata) -> u32 {
    file.gid()
}

pub(crate) fn inode(file: &Metadata) -> u64 {
    file.ino()
}

pub(crate) fn send_fd(socket: &UnixStream, file: BorrowedFd<'_>) -> io::Result<()> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    let files = [file];
    // The buffer has room for exactly one descriptor.
    control.push(SendAncillaryMessage::ScmRights(&files));
    let byte = [IoSlice::new(&[0])];
    let sent = rustix::net::sendmsg(socket, &byte, &mut control, SendFlags::empty());
    sent.map(drop).map_err(io::Error::from)
}
