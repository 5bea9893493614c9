//! Code that depends on the operating system of this machine.

pub(crate) mod pty;
pub(crate) mod terminal;

use std::fs::{DirBuilder, Metadata, OpenOptions};
use std::io::{self, IoSlice};
use std::mem::MaybeUninit;
pub(crate) use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _};
pub(crate) use std::os::unix::net::UnixStream as BlockingStream;
use std::os::unix::process::ExitStatusExt as _;

use rustix::net::{SendAncillaryBuffer, SendAncillaryMessage, SendFlags};
use rustix::process::{Pid, Signal, kill_process};
pub(crate) use tokio::net::unix::pipe;
use tokio::net::{TcpSocket, TcpStream};
pub(crate) use tokio::net::{UnixListener, UnixStream};

pub(crate) trait OwnGroup {
    /// Starts the process in its own group, which Ctrl-C does not reach.
    fn in_own_group(&mut self) -> &mut Self;
}

impl OwnGroup for tokio::process::Command {
    fn in_own_group(&mut self) -> &mut Self {
        self.process_group(0)
    }
}

pub(crate) fn signal_of(status: std::process::ExitStatus) -> Option<i32> {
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

pub(crate) fn private_directory() -> DirBuilder {
    let mut builder = DirBuilder::new();
    builder.mode(0o700);
    builder
}

pub(crate) fn private_file() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.mode(0o600);
    options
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

#[cfg(any(target_os = "linux", target_os = "android"))]
pub(crate) fn bind_device(socket: &TcpSocket, name: &str) -> io::Result<()> {
    socket.bind_device(Some(name.as_bytes()))
}

#[cfg(not(any(target_os = "linux", target_os = "android")))]
pub(crate) fn bind_device(_: &TcpSocket, _: &str) -> io::Result<()> {
    Err(io::Error::other("this system has no way to do that"))
}

/// Sends any pending ACK and enables quick ACKs. Linux reverts to delayed ACKs automatically
/// (tcp(7)). If this call fails, the socket still works, but more slowly.
#[cfg(any(target_os = "linux", target_os = "android"))]
pub(crate) fn acknowledge(stream: &TcpStream) {
    let _ = stream.set_quickack(true);
}

#[cfg(not(any(target_os = "linux", target_os = "android")))]
pub(crate) fn acknowledge(_: &TcpStream) {}
