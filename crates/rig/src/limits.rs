//! Resource limits shared by all hosts of a run.

use std::sync::Arc;

use tokio::sync::Semaphore;

/// Maximum number of concurrent sessions per host. sshd allows 10 by default, which leaves two for
/// heartbeats.
pub const SESSIONS: usize = 8;
/// Maximum number of concurrent uploads. Each may buffer 2 MiB that the peer has not read yet.
pub const UPLOADS: usize = 32;

/// Maximum size of a command's captured standard output. Exceeding it is an error.
pub(crate) const MAX_OUTPUT: usize = 64 << 20;

/// Limits shared by all hosts of a run. Cheap to clone.
#[derive(Debug, Clone)]
pub struct SharedLimits {
    pub(crate) uploads: Arc<Semaphore>,
}

impl Default for SharedLimits {
    fn default() -> Self {
        Self {
            uploads: Arc::new(Semaphore::new(UPLOADS)),
        }
    }
}
