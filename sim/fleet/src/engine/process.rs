//! Container processes that are waiting to be spawned.

use crate::environment::Environment;
use crate::files::Credentials;
use crate::ids::HostId;
use crate::stream::{Reader, Writer};

/// The streams of a client that is attached to a container.
#[derive(Debug, Clone)]
pub struct Attached {
    /// The stdin of the process.
    pub stdin: Reader,
    /// The stdout of the process.
    pub stdout: Writer,
    /// The stderr of the process.
    pub stderr: Writer,
}

/// A process to spawn as soon as the lock on the world is released.
#[derive(Debug)]
pub(crate) struct PendingProcess {
    pub(crate) host: HostId,
    pub(crate) container: String,
    pub(crate) run: u32,
    pub(crate) program: Program,
    pub(crate) attached: Option<Attached>,
    /// Whether stdin stays open although no client is attached.
    pub(crate) is_open: bool,
    /// Whether it is a probe of the health check, instead of the main process.
    pub(crate) is_probe: bool,
}

/// A program in a container, with everything that it is started with.
#[derive(Debug, Clone)]
pub struct Program {
    /// The inner host, which simulates the container's files and processes.
    pub(crate) inside: HostId,
    pub(crate) path: String,
    pub(crate) words: Vec<String>,
    pub(crate) environment: Environment,
    pub(crate) directory: String,
    pub(crate) credentials: Credentials,
}
