//! A pseudo-terminal for a control master, which forwards its input and window size to the host.
//!
//! The user's terminal cannot be passed directly: the master runs in the background, so the kernel
//! would stop it when it reads from that terminal.

use std::io;
use std::os::fd::{AsFd as _, OwnedFd};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use rustix::fs::{Mode, OFlags};
use rustix::pty::OpenptFlags;
use rustix::termios::{OptionalActions, Winsize};
use tokio::io::{AsyncRead, ReadBuf};
use tokio::net::unix::pipe;

use crate::connection::TerminalSize;

/// Both ends of a pseudo-terminal.
pub(crate) struct Pty {
    ours: OwnedFd,
    theirs: OwnedFd,
}

/// A handle for resizing the terminal.
pub(crate) struct Resize(OwnedFd);

impl Pty {
    pub(crate) fn open(size: TerminalSize) -> io::Result<Self> {
        let ours = open_ours()?;
        rustix::pty::grantpt(&ours)?;
        rustix::pty::unlockpt(&ours)?;
        let name = rustix::pty::ptsname(&ours, Vec::new())?;
        let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
        let theirs = rustix::fs::open(name, flags, Mode::empty())?;
        Resize(ours.try_clone()?).to(size)?;
        Ok(Self { ours, theirs })
    }

    /// Returns the end to pass to the control master.
    pub(crate) fn theirs(&self) -> &OwnedFd {
        &self.theirs
    }

    /// Switches to raw mode, since the remote terminal handles echo and line editing, and returns
    /// the local end. Call this after the control master has received the other end.
    pub(crate) fn into_streams(self) -> io::Result<(pipe::Sender, Output, Resize)> {
        let mut modes = rustix::termios::tcgetattr(&self.theirs)?;
        modes.make_raw();
        rustix::termios::tcsetattr(&self.theirs, OptionalActions::Now, &modes)?;
        rustix::io::ioctl_fionbio(self.ours.as_fd(), true)?;
        let input = pipe::Sender::from_owned_fd_unchecked(self.ours.try_clone()?)?;
        let output = pipe::Receiver::from_owned_fd_unchecked(self.ours.try_clone()?)?;
        Ok((input, Output(output), Resize(self.ours)))
    }
}

#[cfg(target_os = "linux")]
fn open_ours() -> io::Result<OwnedFd> {
    let flags = OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC;
    Ok(rustix::pty::openpt(flags)?)
}

/// macOS cannot set close-on-exec in the same call.
#[cfg(not(target_os = "linux"))]
fn open_ours() -> io::Result<OwnedFd> {
    let ours = rustix::pty::openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY)?;
    rustix::io::fcntl_setfd(&ours, rustix::io::FdFlags::CLOEXEC)?;
    Ok(ours)
}

impl Resize {
    pub(crate) fn to(&self, size: TerminalSize) -> io::Result<()> {
        let size = Winsize {
            ws_row: size.rows,
            ws_col: size.columns,
            ws_xpixel: 0,
            ws_ypixel: 0,
        };
        Ok(rustix::termios::tcsetwinsize(&self.0, size)?)
    }
}

/// Terminal output. Reports EOF once all handles to the other end are closed.
pub(crate) struct Output(pipe::Receiver);

impl AsyncRead for Output {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = ready!(Pin::new(&mut self.get_mut().0).poll_read(context, buffer));
        let is_over =
            |error: &io::Error| error.raw_os_error() == Some(rustix::io::Errno::IO.raw_os_error());
        Poll::Ready(match read {
            Err(error) if is_over(&error) => Ok(()),
            read => read,
        })
    }
}
