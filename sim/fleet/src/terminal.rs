//! Pseudo-terminals with the Linux line discipline.
//!
//! Input is echoed, and either edited line by line (canonical mode) or passed on immediately. Some
//! control characters raise signals. In output, LF becomes CRLF.

use std::collections::VecDeque;
use std::fmt;
use std::future::Future;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};

use bytes::{Bytes, BytesMut};

use crate::files::Errno;
use crate::pipe::{InputObserver, Sink, WriteError};
use crate::process::Signal;
use crate::wakers::Wakers;

/// The maximum length of an input line, as on Linux.
const LONGEST_LINE: usize = 4095;
/// The size of the output buffer.
const CAPACITY: usize = 64 << 10;

/// The control characters: their `stty` names and default values.
pub const KEYS: [(&str, u8); 8] = [
    ("intr", 3),
    ("quit", 28),
    ("erase", 127),
    ("kill", 21),
    ("eof", 4),
    ("susp", 26),
    ("werase", 23),
    ("lnext", 22),
];

/// The termios settings of a terminal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Modes {
    /// Canonical mode: input is edited and delivered line by line.
    pub icanon: bool,
    /// Input is echoed.
    pub echo: bool,
    /// Erased characters are taken off the screen.
    pub echoe: bool,
    /// Newlines are echoed even if `echo` is off.
    pub echonl: bool,
    /// The `intr`, `quit` and `susp` characters raise signals.
    pub isig: bool,
    /// CR is translated to LF in input.
    pub icrnl: bool,
    /// Output processing is enabled.
    pub opost: bool,
    /// LF is translated to CRLF in output.
    pub onlcr: bool,
    /// The control characters, in the order of [`KEYS`]; 0 disables one.
    pub keys: [u8; 8],
}

impl Default for Modes {
    fn default() -> Self {
        Self {
            icanon: true,
            echo: true,
            echoe: true,
            echonl: false,
            isig: true,
            icrnl: true,
            opost: true,
            onlcr: true,
            keys: KEYS.map(|(_, key)| key),
        }
    }
}

impl Modes {
    fn key(&self, byte: u8) -> Option<&'static str> {
        let at = self.keys.iter().position(|key| *key == byte && byte != 0)?;
        KEYS.get(at).map(|(name, _)| *name)
    }
}

/// The size of a terminal, in characters.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Size {
    /// Its height.
    pub rows: u32,
    /// Its width.
    pub columns: u32,
}

/// Sends a signal to the processes attached to a terminal.
type Deliver = Box<dyn Fn(Signal) + Send + Sync>;

/// A terminal of a session.
pub struct Terminal {
    deliver: Deliver,
    /// Its name: `/dev/pts/0`.
    pub name: String,
    state: Mutex<State>,
    watch: Option<Arc<dyn InputObserver>>,
}

impl fmt::Debug for Terminal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Terminal({})", self.name)
    }
}

#[derive(Debug, Default)]
struct State {
    modes: Modes,
    size: Size,
    /// The line being edited.
    line: Vec<u8>,
    /// Input that is ready to be read. An empty chunk makes one read return EOF.
    input: VecDeque<Bytes>,
    /// Output that has not been sent to the client yet.
    output: BytesMut,
    /// Whether the next byte is literal, because it follows `lnext`.
    is_literal: bool,
    is_hung_up: bool,
    is_awaited: bool,
    wakers: Wakers,
}

impl State {
    /// Echoes an input byte, using caret notation for control characters.
    fn echo(&mut self, byte: u8) {
        match byte {
            b'\n' if self.modes.echo || self.modes.echonl => self.show(b"\n"),
            _ if !self.modes.echo => {}
            b'\t' => self.show(b"\t"),
            byte if byte < 32 => self.show(&[b'^', byte + 64]),
            127 => self.show(b"^?"),
            byte => self.show(&[byte]),
        }
    }

    /// Appends to the output buffer, translating newlines if enabled.
    fn show(&mut self, bytes: &[u8]) {
        for byte in bytes {
            if *byte == b'\n' && self.modes.opost && self.modes.onlcr {
                self.output.extend_from_slice(b"\r");
            }
            self.output.extend_from_slice(&[*byte]);
        }
    }

    /// Takes the last character off the line; returns whether there was one.
    fn erase(&mut self) -> bool {
        // Erase all bytes of a UTF-8 character together.
        let mut last = self.line.pop();
        let mut wide = last;
        while wide.is_some_and(|byte| byte & 0xc0 == 0x80) {
            wide = self.line.pop();
        }
        if self.modes.echo && self.modes.echoe {
            let columns = match last.take() {
                None => 0,
                Some(b'\t') => 1,
                Some(byte) if byte < 32 => 2,
                Some(_) => 1,
            };
            for _ in 0..columns {
                self.output.extend_from_slice(b"\x08 \x08");
            }
            return columns > 0;
        }
        last.is_some()
    }

    /// Makes the current line available to readers.
    fn enter(&mut self) {
        let line = std::mem::take(&mut self.line);
        self.input.push_back(line.into());
    }

    /// Processes an input byte. Returns the signal that it raises, if any.
    fn take(&mut self, byte: u8) -> Option<Signal> {
        let byte = match byte {
            b'\r' if self.modes.icrnl => b'\n',
            byte => byte,
        };
        if std::mem::take(&mut self.is_literal) {
            self.add(byte);
            return None;
        }
        let key = self.modes.key(byte).unwrap_or_default();
        let signal = match key {
            "intr" => Some(Signal::INT),
            "quit" => Some(Signal::QUIT),
            "susp" => Some(Signal::TSTP),
            _ => None,
        };
        if let Some(signal) = signal.filter(|_| self.modes.isig) {
            self.line.clear();
            self.input.clear();
            self.echo(byte);
            return Some(signal);
        }
        if !self.modes.icanon {
            self.echo(byte);
            match self.input.back_mut() {
                Some(last) if !last.is_empty() => *last = [last, &[byte][..]].concat().into(),
                _ => self.input.push_back(Bytes::copy_from_slice(&[byte])),
            }
            return None;
        }
        match key {
            "erase" => drop(self.erase()),
            "kill" => while !self.line.is_empty() && (self.erase() || !self.line.is_empty()) {},
            "werase" => self.erase_word(),
            "eof" => self.enter(),
            "lnext" => {
                self.is_literal = true;
                if self.modes.echo {
                    self.output.extend_from_slice(b"^\x08");
                }
            }
            _ => self.add(byte),
        }
        None
    }

    fn erase_word(&mut self) {
        let is_space = |line: &[u8]| line.last().is_some_and(|byte| *byte == b' ');
        while is_space(&self.line) {
            self.erase();
        }
        while !self.line.is_empty() && !is_space(&self.line) {
            self.erase();
        }
    }

    fn add(&mut self, byte: u8) {
        if byte != b'\n' && self.line.len() >= LONGEST_LINE {
            // The line is full: ring the bell.
            self.output.extend_from_slice(b"\x07");
            return;
        }
        self.line.push(byte);
        self.echo(byte);
        if byte == b'\n' {
            self.enter();
        }
    }
}

impl Terminal {
    /// Creates the terminal of a session. `deliver` is called with each signal that the terminal raises.
    pub fn new(
        deliver: Deliver,
        name: String,
        size: Size,
        watch: Option<Arc<dyn InputObserver>>,
    ) -> Arc<Self> {
        Arc::new(Self {
            deliver,
            name,
            state: Mutex::new(State {
                size,
                ..State::default()
            }),
            watch,
        })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Modifies the state and wakes all waiting tasks.
    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state();
        let result = change(&mut state);
        state.wakers.wake();
        // This must come after waking the tasks; see `set_awaited` in `pipe`.
        if !state.input.is_empty() || state.is_hung_up {
            self.set_awaited(&mut state, false);
        }
        result
    }

    fn set_awaited(&self, state: &mut State, is_awaited: bool) {
        if let Some(watch) = &self.watch
            && state.is_awaited != is_awaited
        {
            state.is_awaited = is_awaited;
            watch.set(is_awaited);
        }
    }

    /// Processes keyboard input.
    pub fn type_in(&self, bytes: &[u8]) {
        for byte in bytes {
            if let Some(signal) = self.change(|state| state.take(*byte)) {
                (self.deliver)(signal);
            }
        }
    }

    /// Sets the window size, and sends `SIGWINCH` if it changed.
    pub fn resize(&self, size: Size) {
        let is_other = self.change(|state| std::mem::replace(&mut state.size, size) != size);
        if is_other {
            (self.deliver)(Signal::WINCH);
        }
    }

    /// Returns its size.
    pub fn size(&self) -> Size {
        self.state().size
    }

    /// Returns the termios settings.
    pub fn modes(&self) -> Modes {
        self.state().modes
    }

    /// Replaces the termios settings.
    pub fn set_modes(&self, modes: Modes) {
        self.change(|state| {
            // Leaving canonical mode makes the unfinished line readable.
            if state.modes.icanon && !modes.icanon && !state.line.is_empty() {
                state.enter();
            }
            state.modes = modes;
        });
    }

    /// Marks the client as disconnected, and sends `SIGHUP` and `SIGCONT` the first time.
    pub(crate) fn hang_up(&self) {
        let was_there = self.change(|state| !std::mem::replace(&mut state.is_hung_up, true));
        if was_there {
            (self.deliver)(Signal::HUP);
            (self.deliver)(Signal::CONT);
        }
    }

    /// Waits for output and drains it.
    pub(crate) fn shown(&self) -> impl Future<Output = Bytes> + '_ {
        std::future::poll_fn(|context| {
            let mut state = self.state();
            if state.output.is_empty() {
                state.wakers.wait(context);
                return Poll::Pending;
            }
            let bytes = state.output.split().freeze();
            let mut wakers = std::mem::take(&mut state.wakers);
            drop(state);
            wakers.wake();
            Poll::Ready(bytes)
        })
    }

    /// Drains the remaining output without waiting.
    pub fn rest(&self) -> Bytes {
        self.change(|state| state.output.split().freeze())
    }

    /// Reads up to `most` bytes of input. An empty result means EOF.
    pub fn poll_read(&self, context: &Context<'_>, most: usize) -> Poll<io::Result<Bytes>> {
        let mut state = self.state();
        if state.is_hung_up {
            return Poll::Ready(Ok(Bytes::new()));
        }
        let Some(mut piece) = state.input.pop_front() else {
            state.wakers.wait(context);
            self.set_awaited(&mut state, true);
            return Poll::Pending;
        };
        if piece.len() > most {
            let rest = piece.split_off(most);
            state.input.push_front(rest);
        }
        Poll::Ready(Ok(piece))
    }
}

impl Sink for Terminal {
    fn poll_write(&self, context: &Context<'_>, bytes: &[u8]) -> Poll<Result<usize, WriteError>> {
        if self.state().is_hung_up {
            return Poll::Ready(Err(WriteError::Errno(Errno::Io)));
        }
        if self.state().output.len() >= CAPACITY {
            self.state().wakers.wait(context);
            return Poll::Pending;
        }
        let length = bytes.len().min(CAPACITY);
        self.change(|state| state.show(&bytes[..length]));
        Poll::Ready(Ok(length))
    }
}
