//! The user's terminal: prompts, secret input and raw mode.

use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, BufRead as _, IsTerminal as _, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use cli::world::{Ask, RawTerminal, UserTerminal};
use report::terminal::Size;
use rig::connection::TerminalSize;
use rustix::fs::OFlags;
use rustix::termios::{
    LocalModes, OptionalActions, SpecialCodeIndex, Termios, tcgetattr, tcsetattr, ttyname,
};
use secrecy::SecretString;
use tokio::net::unix::pipe;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

use crate::real::RestoreGuard;

/// `_POSIX_VDISABLE`.
const DISABLED: u8 = if cfg!(target_os = "linux") { 0 } else { 0xff };
const CTRL_Z: char = '\u{1a}';

pub(crate) fn terminal_size() -> Size {
    match rustix::termios::tcgetwinsize(io::stderr()) {
        Ok(size) if size.ws_col > 0 && size.ws_row > 0 => Size {
            columns: usize::from(size.ws_col),
            rows: usize::from(size.ws_row),
        },
        _ => Size::default(),
    }
}

/// The controlling terminal, regardless of how the standard streams are redirected.
#[derive(Clone, Default)]
pub(crate) struct Terminal {
    /// The settings to restore after a secret prompt or raw mode.
    saved_settings: Arc<Mutex<Option<Termios>>>,
}

impl Terminal {
    /// Restores the terminal settings after a secret prompt or raw mode.
    pub(crate) fn restore(&self) {
        let before = self.settings().take();
        if let (Some(before), Some(terminal)) = (before, Self::open()) {
            // Best effort: there is no way to report or recover from a failure.
            let _ = tcsetattr(&terminal, OptionalActions::Now, &before);
        }
    }

    fn settings(&self) -> MutexGuard<'_, Option<Termios>> {
        self.saved_settings
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn exists() -> bool {
        Self::open().is_some()
    }

    fn open() -> Option<File> {
        std::fs::OpenOptions::new()
            .read(true)
            .write(true)
            .open("/dev/tty")
            .ok()
    }

    fn read_line(terminal: &File) -> io::Result<Option<String>> {
        let mut line = String::new();
        let read = io::BufReader::new(terminal).read_line(&mut line)?;
        Ok((read > 0).then(|| line.trim_end_matches(['\n', '\r']).to_owned()))
    }
}

impl Ask for Terminal {
    fn is_possible(&self) -> bool {
        io::stdin().is_terminal() && Self::open().is_some()
    }

    fn secret(&self, question: &str) -> io::Result<Option<SecretString>> {
        let Some(mut terminal) = Self::open() else {
            return Ok(None);
        };
        let before = tcgetattr(&terminal)?;
        let mut silent = before.clone();
        silent.local_modes.remove(LocalModes::ECHO);
        // After Ctrl-Z and `fg`, the shell would have turned the echo on.
        silent.special_codes[SpecialCodeIndex::VSUSP] = DISABLED;
        *self.settings() = Some(before);
        // The echo must be off before the user can answer.
        tcsetattr(&terminal, OptionalActions::Now, &silent)?;
        let asked = terminal.write_all(question.as_bytes());
        let line = asked.and_then(|()| Self::read_line(&terminal));
        self.restore();
        terminal.write_all(b"\n")?;
        Ok(line?.map(|line| line.replace(CTRL_Z, "").into()))
    }

    fn line(&self, question: &str) -> io::Result<Option<String>> {
        if !io::stdin().is_terminal() {
            return Ok(None);
        }
        let Some(mut terminal) = Self::open() else {
            return Ok(None);
        };
        terminal.write_all(question.as_bytes())?;
        Self::read_line(&terminal)
    }
}

/// Returns the size of the terminal on standard input.
fn size_of_input() -> TerminalSize {
    match rustix::termios::tcgetwinsize(io::stdin()) {
        Ok(size) if size.ws_col > 0 && size.ws_row > 0 => TerminalSize {
            columns: size.ws_col,
            rows: size.ws_row,
        },
        _ => TerminalSize {
            columns: 80,
            rows: 24,
        },
    }
}

/// Publishes terminal size changes until all receivers are dropped.
fn sizes() -> io::Result<watch::Receiver<TerminalSize>> {
    let mut changes = signal(SignalKind::window_change())?;
    let (sizes, receiver) = watch::channel(size_of_input());
    tokio::spawn(async move {
        loop {
            tokio::select! {
                change = changes.recv() => match change {
                    Some(()) => sizes.send_replace(size_of_input()),
                    None => return,
                },
                () = sizes.closed() => return,
            };
        }
    });
    Ok(receiver)
}

impl UserTerminal for Terminal {
    fn is_there(&self) -> bool {
        io::stdin().is_terminal() && io::stdout().is_terminal()
    }

    fn size(&self) -> io::Result<watch::Receiver<TerminalSize>> {
        sizes()
    }

    fn take_over(&self) -> io::Result<RawTerminal> {
        // Reopen the terminal, so that `O_NONBLOCK` does not affect the user's shell.
        let flags = i32::try_from((OFlags::NONBLOCK | OFlags::NOCTTY).bits()).unwrap_or_default();
        let mut options = std::fs::OpenOptions::new();
        options.read(true).write(true).custom_flags(flags);
        // kqueue on macOS refuses `/dev/tty`. After `su`, the device itself belongs to another user.
        let device = ttyname(io::stdin(), Vec::new()).map_err(io::Error::from);
        let terminal = device
            .and_then(|name| options.open(OsStr::from_bytes(name.as_bytes())))
            .or_else(|_| options.open("/dev/tty"))?;
        let before = tcgetattr(&terminal)?;
        let mut raw = before.clone();
        raw.make_raw();
        *self.settings() = Some(before);
        let restore_guard = RestoreGuard(self.clone());
        tcsetattr(&terminal, OptionalActions::Now, &raw)?;
        Ok(RawTerminal {
            input: Box::new(pipe::Receiver::from_file_unchecked(terminal.try_clone()?)?),
            output: Box::new(pipe::Sender::from_file_unchecked(terminal)?),
            restore_guard: Box::new(restore_guard),
        })
    }
}
