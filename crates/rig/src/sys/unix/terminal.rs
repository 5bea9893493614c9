//! Job control: lends the user's terminal to a child that runs in its own process group.

use std::fs::File;
use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};

use nix::sys::signal::{SigSet, SigmaskHow, Signal as Blocked};
use rustix::process::{
    Pid, Signal, WaitId, WaitIdOptions, getpgrp, getpid, kill_process, kill_process_group, waitid,
};
use rustix::termios::{OptionalActions, Termios, tcgetattr, tcgetpgrp, tcsetattr, tcsetpgrp};
use tokio::signal::unix::{SignalKind, signal};

/// Opens the controlling terminal.
pub(crate) fn open() -> io::Result<File> {
    File::options().read(true).write(true).open("/dev/tty")
}

/// Waits until a child is stopped, as it is when it uses the terminal from the background. Never
/// returns if the child exits instead.
pub(crate) async fn stopped(child: Option<u32>) {
    if let (Some(child), Ok(mut changes)) = (child.and_then(pid), signal(SignalKind::child())) {
        let options = WaitIdOptions::STOPPED | WaitIdOptions::NOHANG;
        // On macOS, the status is not `Send`.
        while let Ok(has_stopped) = waitid(WaitId::Pid(child), options).map(|it| it.is_some()) {
            if has_stopped {
                return;
            }
            if changes.recv().await.is_none() {
                break;
            }
        }
    }
    std::future::pending().await
}

/// Continues a stopped process group.
pub(crate) fn resume(group: u32) {
    send(group, Signal::CONT);
}

/// Kills a process group, also if it is stopped.
pub(crate) fn kill(group: u32) {
    send(group, Signal::KILL);
}

fn send(group: u32, signal: Signal) {
    if let Some(group) = pid(group) {
        // This fails if the group has exited.
        let _ = kill_process_group(group, signal);
    }
}

fn pid(id: u32) -> Option<Pid> {
    i32::try_from(id).ok().and_then(Pid::from_raw)
}

/// Keeps a process group in the foreground. Dropping it takes the terminal back.
pub(crate) struct Foreground {
    terminal: File,
    settings: Termios,
    /// An idle member of the group. Ctrl-C reaches only the foreground, and kills this process even
    /// if the others handle it.
    witness: Child,
}

impl Foreground {
    /// Fails if this process is not in the foreground itself.
    pub(crate) fn of(group: u32) -> io::Result<Self> {
        let terminal = open()?;
        if tcgetpgrp(&terminal)? != getpgrp() {
            return Err(io::Error::other("this process runs in the background"));
        }
        let settings = tcgetattr(&terminal)?;
        let group = pid(group).ok_or(io::ErrorKind::InvalidInput)?;
        let witness = Command::new("cat")
            .stdin(Stdio::piped())
            .process_group(group.as_raw_nonzero().get())
            .spawn()?;
        let foreground = Self {
            terminal,
            settings,
            witness,
        };
        tcsetpgrp(&foreground.terminal, group)?;
        Ok(foreground)
    }

    /// Takes the terminal back. If the user has pressed Ctrl-C, passes it on to this process and
    /// returns `true`.
    pub(crate) fn end(mut self) -> bool {
        let _ = self.witness.kill();
        let signal = self.witness.wait().ok().and_then(super::signal_of);
        drop(self);
        signal == Some(Signal::INT.as_raw()) && kill_process(getpid(), Signal::INT).is_ok()
    }
}

impl Drop for Foreground {
    fn drop(&mut self) {
        // This process is in the background now, so SIGTTOU would stop it.
        let blocked = SigSet::from(Blocked::SIGTTOU);
        let Ok(before) = blocked.thread_swap_mask(SigmaskHow::SIG_BLOCK) else {
            return;
        };
        // These fail only if the terminal is gone. A killed child may have left the echo off.
        let _ = tcsetpgrp(&self.terminal, getpgrp());
        let _ = tcsetattr(&self.terminal, OptionalActions::Now, &self.settings);
        let _ = before.thread_set_mask();
    }
}
