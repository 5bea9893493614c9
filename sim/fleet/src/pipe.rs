//! Pipes: bytes on their way from one process to another.
//!
//! A reader sees the end when the last writer is gone; a writer is refused when the last reader is.

use std::fmt::Debug;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};

use bytes::{Bytes, BytesMut};

use crate::files::{Content, Errno};
use crate::wakers::Wakers;

/// How many bytes a pipe holds, as on Linux.
pub const CAPACITY: usize = 64 << 10;

/// Is told when a process begins to wait for input from outside of the fleet, and when it no longer does.
pub trait Awaited: Debug + Send + Sync {
    /// Takes note of it.
    fn set(&self, is_awaited: bool);
}

/// Something that takes bytes: the end of a pipe, a terminal, an open file, a device.
pub(crate) trait Sink: Debug + Send + Sync {
    /// Takes some bytes and returns how many, or has the task woken when there is room.
    fn poll_write(&self, context: &Context<'_>, bytes: &[u8]) -> Poll<Result<usize, WriteError>>;

    /// Takes a content by reference, without its bytes; returns whether that is possible.
    fn take(&self, _: &Content) -> Result<bool, WriteError> {
        Ok(false)
    }
}

/// Why a write failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteError {
    /// Nobody reads.
    Broken,
    /// The descriptor is closed.
    Closed,
    /// The file system refused.
    Errno(Errno),
}

/// Makes a pipe; `watch` is told when its reader waits.
pub(crate) fn ends(watch: Option<Arc<dyn Awaited>>) -> (WriteEnd, ReadEnd) {
    let channel = Arc::new(Channel {
        state: Mutex::default(),
        watch,
    });
    (WriteEnd(Arc::clone(&channel)), ReadEnd(channel))
}

#[derive(Debug)]
struct Channel {
    state: Mutex<State>,
    watch: Option<Arc<dyn Awaited>>,
}

#[derive(Debug, Default)]
struct State {
    bytes: BytesMut,
    has_no_reader: bool,
    has_no_writer: bool,
    /// Whether somebody waits for more; known where it is watched.
    is_awaited: bool,
    wakers: Wakers,
}

impl State {
    /// Takes at most `most` bytes. An empty pipe keeps no memory: thousands are open while hosts work.
    fn take(&mut self, most: usize) -> BytesMut {
        match self.bytes.len() <= most {
            true => std::mem::take(&mut self.bytes),
            false => self.bytes.split_to(most),
        }
    }
}

impl Channel {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes note of whether somebody waits for more. Who does not any more is woken before: a clock
    /// that may jump then must find that there is something to do.
    fn set_awaited(&self, state: &mut State, is_awaited: bool) {
        if let Some(watch) = &self.watch
            && state.is_awaited != is_awaited
        {
            state.is_awaited = is_awaited;
            watch.set(is_awaited);
        }
    }
}

/// The end that is read from.
#[derive(Debug)]
pub(crate) struct ReadEnd(Arc<Channel>);

impl Drop for ReadEnd {
    fn drop(&mut self) {
        let mut state = self.0.state();
        state.has_no_reader = true;
        state.wakers.wake();
        self.0.set_awaited(&mut state, false);
    }
}

impl ReadEnd {
    /// Takes at most `most` bytes; none at the end.
    pub(crate) fn poll_read(&self, context: &Context<'_>, most: usize) -> Poll<Bytes> {
        let mut state = self.0.state();
        if !state.bytes.is_empty() {
            let bytes = state.take(most).freeze();
            state.wakers.wake();
            return Poll::Ready(bytes);
        }
        if state.has_no_writer {
            return Poll::Ready(Bytes::new());
        }
        state.wakers.wait(context);
        self.0.set_awaited(&mut state, true);
        Poll::Pending
    }

    /// Takes what is there up to the end of the line; `None` where one has to wait or nothing is
    /// left, else whether the line is complete.
    pub(crate) fn take_line(&self, line: &mut Vec<u8>) -> Option<bool> {
        let mut state = self.0.state();
        if state.bytes.is_empty() {
            return None;
        }
        let at = state.bytes.iter().position(|byte| *byte == b'\n');
        let length = at.map_or(state.bytes.len(), |at| at + 1);
        line.extend_from_slice(&state.take(length));
        state.wakers.wake();
        Some(at.is_some())
    }
}

/// The end that is written to.
#[derive(Debug)]
pub(crate) struct WriteEnd(Arc<Channel>);

impl Drop for WriteEnd {
    fn drop(&mut self) {
        let mut state = self.0.state();
        state.has_no_writer = true;
        state.wakers.wake();
        self.0.set_awaited(&mut state, false);
    }
}

impl Sink for WriteEnd {
    fn poll_write(&self, context: &Context<'_>, bytes: &[u8]) -> Poll<Result<usize, WriteError>> {
        let mut state = self.0.state();
        if state.has_no_reader {
            return Poll::Ready(Err(WriteError::Broken));
        }
        let room = CAPACITY.saturating_sub(state.bytes.len());
        if room == 0 {
            state.wakers.wait(context);
            return Poll::Pending;
        }
        let length = bytes.len().min(room);
        state.bytes.extend_from_slice(&bytes[..length]);
        state.wakers.wake();
        self.0.set_awaited(&mut state, false);
        Poll::Ready(Ok(length))
    }
}
