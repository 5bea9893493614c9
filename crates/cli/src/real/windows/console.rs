//! The user's console: prompts, secret input and raw mode.
//!
//! Text goes through the standard streams, which convert it from and to UTF-16. `CONIN$` and
//! `CONOUT$` would use the code page of the console.

use std::io::{self, IsTerminal as _, Read as _, Write};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use cli::world::{Ask, RawTerminal, UserTerminal};
use report::terminal::Size;
use rig::connection::TerminalSize;
use secrecy::SecretString;
use tokio::io::{AsyncWrite, DuplexStream};
use tokio::sync::watch;
use tokio_util::io::SyncIoBridge;
use winapi_util::{HandleRef, console};

use crate::real::RestoreGuard;

const ENABLE_PROCESSED_INPUT: u32 = 0x1;
const ENABLE_LINE_INPUT: u32 = 0x2;
const ENABLE_ECHO_INPUT: u32 = 0x4;
const ENABLE_VIRTUAL_TERMINAL_INPUT: u32 = 0x200;
const ENABLE_VIRTUAL_TERMINAL_PROCESSING: u32 = 0x4;
const DISABLE_NEWLINE_AUTO_RETURN: u32 = 0x8;

const CTRL_Z: u8 = 0x1a;
/// Windows has no signal for a new size.
const SIZE_INTERVAL: Duration = Duration::from_millis(250);

/// Makes the console interpret colours and cursor movements.
pub(crate) fn enable_escape_sequences() {
    for stream in [HandleRef::stdout(), HandleRef::stderr()] {
        // This fails if the stream is redirected.
        let _ = console::mode(&stream)
            .and_then(|mode| console::set_mode(&stream, mode | ENABLE_VIRTUAL_TERMINAL_PROCESSING));
    }
}

pub(crate) fn terminal_size() -> Size {
    size_of(&HandleRef::stderr()).map_or_else(Size::default, |size| Size {
        columns: size.columns.into(),
        rows: size.rows.into(),
    })
}

fn size_of(stream: &HandleRef) -> Option<TerminalSize> {
    let window = console::screen_buffer_info(stream).ok()?.window_rect();
    Some(TerminalSize {
        columns: u16::try_from(window.right - window.left + 1).ok()?,
        rows: u16::try_from(window.bottom - window.top + 1).ok()?,
    })
}

/// The console on standard input.
#[derive(Clone, Default)]
pub(crate) struct Terminal {
    /// The modes to restore after a secret prompt or raw mode.
    saved_modes: Arc<Mutex<Vec<(HandleRef, u32)>>>,
}

impl Terminal {
    pub(crate) fn exists() -> bool {
        io::stdin().is_terminal()
    }

    /// Restores the console after a secret prompt or raw mode.
    pub(crate) fn restore(&self) {
        for (stream, mode) in self.modes().drain(..).rev() {
            // Best effort: there is no way to report or recover from a failure.
            let _ = console::set_mode(&stream, mode);
        }
    }

    fn change_mode(&self, stream: HandleRef, set: u32, clear: u32) -> io::Result<()> {
        let before = console::mode(&stream)?;
        self.modes().push((stream.clone(), before));
        console::set_mode(&stream, before & !clear | set)
    }

    fn modes(&self) -> MutexGuard<'_, Vec<(HandleRef, u32)>> {
        let modes = self.saved_modes.lock();
        modes.unwrap_or_else(PoisonError::into_inner)
    }
}

/// Writes to the console, also if standard error is redirected.
fn show(text: &str) -> io::Result<()> {
    let mut console: Box<dyn Write> = match io::stderr().is_terminal() {
        true => Box::new(io::stderr()),
        false => Box::new(std::fs::File::options().write(true).open("CONOUT$")?),
    };
    console.write_all(text.as_bytes())
}

impl Ask for Terminal {
    fn is_possible(&self) -> bool {
        Self::exists()
    }

    fn secret(&self, question: &str) -> io::Result<Option<SecretString>> {
        if !Self::exists() {
            return Ok(None);
        }
        self.change_mode(HandleRef::stdin(), 0, ENABLE_ECHO_INPUT)?;
        let line = self.line(question);
        self.restore();
        show("\n")?;
        Ok(line?.map(SecretString::from))
    }

    fn line(&self, question: &str) -> io::Result<Option<String>> {
        if !Self::exists() {
            return Ok(None);
        }
        show(question)?;
        io::stdin().lines().next().transpose()
    }
}

impl UserTerminal for Terminal {
    fn is_there(&self) -> bool {
        Self::exists() && io::stdout().is_terminal()
    }

    fn size(&self) -> io::Result<watch::Receiver<TerminalSize>> {
        let current = || size_of(&HandleRef::stdout());
        let (sizes, receiver) = watch::channel(current().ok_or(io::ErrorKind::Unsupported)?);
        tokio::spawn(async move {
            let mut ticks = tokio::time::interval(SIZE_INTERVAL);
            while let Some(size) = current().filter(|_| !sizes.is_closed()) {
                sizes.send_if_modified(|last| std::mem::replace(last, size) != size);
                ticks.tick().await;
            }
        });
        Ok(receiver)
    }

    fn take_over(&self) -> io::Result<RawTerminal> {
        let restore_guard = RestoreGuard(self.clone());
        let cooked = ENABLE_PROCESSED_INPUT | ENABLE_LINE_INPUT | ENABLE_ECHO_INPUT;
        self.change_mode(HandleRef::stdin(), ENABLE_VIRTUAL_TERMINAL_INPUT, cooked)?;
        self.change_mode(HandleRef::stdout(), DISABLE_NEWLINE_AUTO_RETURN, 0)?;
        let (input, keys) = tokio::io::duplex(4096);
        let keys = SyncIoBridge::new(keys);
        std::thread::spawn(move || forward_keys(keys));
        Ok(RawTerminal {
            input: Box::new(input),
            output: Box::new(Screen::default()),
            restore_guard: Box::new(restore_guard),
        })
    }
}

fn forward_keys(mut keys: SyncIoBridge<DuplexStream>) -> io::Result<()> {
    let mut buffer = [0; 1024];
    loop {
        match io::stdin().read(&mut buffer)? {
            // The standard library reports this key as the end of the input.
            0 => keys.write_all(&[CTRL_Z])?,
            length => keys.write_all(&buffer[..length])?,
        }
    }
}

/// The output of a remote terminal. A console refuses invalid UTF-8, so that is replaced.
#[derive(Default)]
struct Screen {
    /// The first bytes of a character whose rest has not arrived.
    pending: Vec<u8>,
}

impl Screen {
    fn show(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.pending.extend_from_slice(bytes);
        let last = self.pending.utf8_chunks().last();
        let incomplete = last.map_or(0, |chunk| chunk.invalid().len());
        let rest = self.pending.split_off(self.pending.len() - incomplete);
        let complete = std::mem::replace(&mut self.pending, rest);
        io::stdout().write_all(String::from_utf8_lossy(&complete).as_bytes())?;
        io::stdout().flush()
    }
}

impl AsyncWrite for Screen {
    fn poll_write(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Poll::Ready(self.get_mut().show(bytes).map(|()| bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
