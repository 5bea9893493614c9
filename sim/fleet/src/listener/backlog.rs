//! Backpressure for client input that no command has read yet.
//!
//! russh reopens the channel window as soon as data arrives, and blocks the whole connection if one
//! channel blocks. So input is always buffered. As the buffer grows, the client is first throttled and
//! finally disconnected.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;

/// The backlog size at which reads are throttled.
const MANY: usize = 4 << 20;

/// The backlog size at which reads are throttled heavily.
const VERY_MANY: usize = 64 << 20;

/// The backlog size at which further input is rejected.
const TOO_MANY: usize = 256 << 20;

/// The number of buffered input bytes of a connection.
#[derive(Debug, Clone, Default)]
pub struct Backlog(Arc<AtomicUsize>);

impl Backlog {
    /// Buffers a chunk. Returns `None` if the backlog is full.
    pub fn keep(&self, data: &[u8]) -> Option<InputChunk> {
        let before = self.0.fetch_add(data.len(), Ordering::Relaxed);
        let piece = InputChunk {
            bytes: Bytes::copy_from_slice(data),
            backlog: self.clone(),
        };
        (before < TOO_MANY).then_some(piece)
    }

    /// Returns the delay before the next read from the client.
    pub fn pause(&self) -> Option<Duration> {
        match self.0.load(Ordering::Relaxed) {
            0..MANY => None,
            MANY..VERY_MANY => Some(Duration::from_millis(2)),
            _ => Some(Duration::from_millis(50)),
        }
    }
}

/// A buffered chunk of input. It counts towards the backlog until it is dropped.
#[derive(Debug)]
pub struct InputChunk {
    /// The data.
    pub bytes: Bytes,
    backlog: Backlog,
}

impl Drop for InputChunk {
    fn drop(&mut self) {
        self.backlog
            .0
            .fetch_sub(self.bytes.len(), Ordering::Relaxed);
    }
}
