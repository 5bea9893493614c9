//! A remote WinRM shell. Commands run inside a shell and are terminated when it is deleted.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::http::RequestError;
use super::pool::Pool;
use super::soap::{self, InvalidResponse, Request};

/// A remote shell. It is deleted on drop, because it counts against the user's quota.
pub(super) struct Shell {
    pub(super) pool: Arc<Pool>,
    pub(super) id: String,
    is_deleted: AtomicBool,
    commands: Mutex<Commands>,
}

#[derive(Default)]
struct Commands {
    running: usize,
    /// A finished command that still counts against the quota.
    ended: Option<String>,
}

impl From<InvalidResponse> for RequestError {
    fn from(error: InvalidResponse) -> Self {
        Self::Lost(error.to_string())
    }
}

impl Shell {
    pub(super) async fn create(pool: &Arc<Pool>) -> Result<Arc<Self>, RequestError> {
        let made = pool.send(Request::Create).await?;
        Ok(Arc::new(Self {
            pool: Arc::clone(pool),
            id: soap::shell_of(&made)?,
            is_deleted: AtomicBool::new(false),
            commands: Mutex::default(),
        }))
    }

    fn commands(&self) -> MutexGuard<'_, Commands> {
        self.commands.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records that a command has started.
    pub(super) fn begin(&self) {
        self.commands().running += 1;
    }

    /// Records that a command has finished.
    pub(super) fn end(&self) {
        self.commands().running -= 1;
    }

    /// Defers the release of a finished command, and returns the previously deferred command.
    pub(super) fn defer_release(&self, command: &str) -> Option<String> {
        self.commands().ended.replace(command.to_owned())
    }

    /// Returns whether no commands are running.
    pub(super) fn is_idle(&self) -> bool {
        self.commands().running == 0
    }

    /// Deletes the shell, which terminates its commands.
    pub(super) async fn delete(&self) {
        if !self.is_deleted.swap(true, Ordering::Relaxed) {
            delete(&self.pool, &self.id).await;
        }
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        if self.is_deleted.swap(true, Ordering::Relaxed) {
            return;
        }
        let (pool, id) = (Arc::clone(&self.pool), std::mem::take(&mut self.id));
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn(async move { delete(&pool, &id).await });
        }
    }
}

/// Deletes a shell. Ignores errors: the host removes the shell anyway after the idle timeout.
async fn delete(pool: &Pool, shell: &str) {
    let _ = pool.send(Request::Delete { shell }).await;
}
