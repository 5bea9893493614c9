//! Pipes between processes.
//!
//! Reads return EOF once the last writer is dropped. Writes fail once the last reader is dropped.

use std::fmt::Debug;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};

use bytes::{Bytes, BytesMut};

use crate::files::{Content, Errno};
use crate::wakers::Wakers;

/// How many bytes a pipe holds, as on Linux.
pub const CAPACITY: usize = 64 << 10;

/// An observer that is notified when a process starts or stops waiting for input from outside the fleet.
pub trait InputObserver: Debug + Send + Sync {
    /// Records whether the process is waiting.
    fn set(&self, is_awaited: bool);
}

/// A destination for writes: a pipe, a terminal, an open file or a device.
pub(crate) trait Sink: Debug + Send + Sync {
    /// Writes some bytes and returns the count, or registers the task to be woken when there is space.
    fn poll_write(&self, context: &Context<'_>, bytes: &[u8]) -> Poll<Result<usize, WriteError>>;

    /// Stores file content by reference instead of copying its bytes. Returns `false` if that is not possible.
    fn take(&self, _: &Content) -> Result<bool, WriteError> {
        Ok(false)
    }
}

/// Why a write failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteError {
    /// The pipe has no reader (`EPIPE`).
    Broken,
    /// The descriptor is closed.
    Closed,
    /// The file system returned an error.
    Errno(Errno),
}

/// Creates a pipe. `watch` is notified when the reader blocks or resumes.
pub(crate) fn ends(watch: Option<Arc<dyn InputObserver>>) -> (WriteEnd, ReadEnd) {
    let channel = Arc::new(Channel {
        state: Mutex::default(),
        watch,
    });
    (WriteEnd(Arc::clone(&channel)), ReadEnd(channel))
}

#[derive(Debug)]
struct Channel {
    state: Mutex<State>,
    watch: Option<Arc<dyn InputObserver>>,
}

#[derive(Debug, Default)]
struct State {
    bytes: BytesMut,
    has_no_reader: bool,
    has_no_writer: bool,
    /// Whether a reader is blocked. Only tracked if the pipe has an observer.
    is_awaited: bool,
    wakers: Wakers,
}

impl State {
    /// Removes up to `most` bytes. A drained pipe frees its buffer, because thousands can be open at once.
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

    /// Notifies the observer of whether a reader is blocked. Wake the reader before passing `false`: the
    /// virtual clock may then skip ahead unless it finds a runnable task.
    fn set_awaited(&self, state: &mut State, is_awaited: bool) {
        if let Some(watch) = &self.watch
            && state.is_awaited != is_awaited
        {
            state.is_awaited = is_awaited;
            watch.set(is_awaited);
        }
    }
}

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
    /// Reads up to `most` bytes. An empty result means EOF.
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

    /// Moves buffered bytes to `line`, up to and including a newline. Returns whether the line is
    /// complete, or `None` if the buffer is empty.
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
