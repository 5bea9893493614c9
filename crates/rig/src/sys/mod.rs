//! Code that depends on the operating system of this machine.

#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

use std::io;

use tokio::net::{TcpSocket, TcpStream};

#[cfg(unix)]
pub use unix::*;
#[cfg(windows)]
pub use windows::*;

/// Starts a process in its own group, which Ctrl-C does not reach.
pub trait OwnGroup {
    fn in_own_group(&mut self) -> &mut Self;
}

impl OwnGroup for tokio::process::Command {
    fn in_own_group(&mut self) -> &mut Self {
        self.as_std_mut().in_own_group();
        self
    }
}

#[cfg(any(target_os = "linux", target_os = "android"))]
pub(crate) fn bind_device(socket: &TcpSocket, name: &str) -> io::Result<()> {
    socket.bind_device(Some(name.as_bytes()))
}

#[cfg(not(any(target_os = "linux", target_os = "android")))]
pub(crate) fn bind_device(_: &TcpSocket, _: &str) -> io::Result<()> {
    Err(io::Error::other(
        "this operation is not supported on this system",
    ))
}

/// Sends any pending ACK and enables quick ACKs. Linux reverts to delayed ACKs automatically
/// (tcp(7)). If this call fails, the socket still works, but more slowly.
#[cfg(any(target_os = "linux", target_os = "android"))]
pub(crate) fn acknowledge(stream: &TcpStream) {
    let _ = stream.set_quickack(true);
}

#[cfg(not(any(target_os = "linux", target_os = "android")))]
pub(crate) fn acknowledge(_: &TcpStream) {}
