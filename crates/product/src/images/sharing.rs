//! Copies images between hosts, so that each archive is uploaded from this machine only once.
//!
//! The archive is uploaded to the first host that needs it. Every host that has loaded it becomes a
//! source for the others. Each copy uses one connection between two hosts, with a temporary server
//! and one-time keys that are removed afterwards.
//!
//! | module | purpose |
//! |---|---|
//! | `turns` | pure scheduling: assigns each host a source, or makes it wait |
//! | `copy` | copies the images of an archive from one host to another |

mod copy;
mod turns;

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use configurer::image_copies::is_plain;
use phase::{Failure, HostId};
use rig::Host;
use rig::transfer::Part;
use tokio::sync::Notify;

use crate::archive::images::ImageFile;
pub(crate) use crate::images::sharing::turns::Route;
use crate::images::sharing::turns::Turns;

/// The address and candidate ports on which a host can serve images.
#[derive(Debug, Clone)]
pub(crate) struct Source {
    pub(crate) address: String,
    pub(crate) ports: Vec<u16>,
}

/// Coordinates the uploads and copies of a run.
#[derive(Default)]
pub(crate) struct Sharing {
    turns: Mutex<Turns>,
    sources: Mutex<BTreeMap<HostId, Source>>,
    changed: Notify,
}

impl Sharing {
    fn turns(&self) -> MutexGuard<'_, Turns> {
        self.turns.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn sources(&self) -> MutexGuard<'_, BTreeMap<HostId, Source>> {
        self.sources.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for a host's turn to get an archive. Returns `None` if the host has already loaded it.
    pub(crate) async fn turn(
        &self,
        host: HostId,
        source: &Source,
        file: &Part,
    ) -> Option<Turn<'_>> {
        let is_source = !source.ports.is_empty();
        if is_source {
            self.sources().insert(host, source.clone());
        }
        loop {
            let changed = self.changed.notified();
            let route = self.turns().next(host, file, is_source);
            match route {
                Route::Done => return None,
                Route::Wait => changed.await,
                Route::Upload | Route::Copy(_) => {
                    return Some(Turn {
                        sharing: self,
                        host,
                        file: file.to_owned(),
                        route,
                        is_loaded: false,
                    });
                }
            }
        }
    }

    /// Retires a host as a source and waits for its transfers, freeing the ports for the swarm.
    pub(crate) async fn leave(&self, host: HostId) {
        loop {
            let changed = self.changed.notified();
            if !self.turns().leave(host) {
                return;
            }
            changed.await;
        }
    }

    /// Copies the images of an archive from `server` to `client`. Returns the client's image ids.
    ///
    /// # Errors
    ///
    /// Fails if the hosts cannot connect, either host lacks OpenSSH, or the stream is interrupted.
    pub(crate) async fn copy(
        &self,
        from: HostId,
        server: &Host,
        client: &Host,
        file: &ImageFile,
    ) -> Result<BTreeMap<String, String>, Failure> {
        let source = self.sources().get(&from).cloned();
        let source = source.ok_or_else(|| Failure::new("the other host serves no images"))?;
        copy::copy(server, &source, client, file).await
    }
}

/// A host's turn to receive an archive. Dropping this guard before the archive is loaded records a
/// failure and lets the next host proceed.
pub(crate) struct Turn<'s> {
    sharing: &'s Sharing,
    host: HostId,
    file: Part,
    pub(crate) route: Route,
    is_loaded: bool,
}

impl Turn<'_> {
    /// Ends the turn successfully.
    pub(crate) fn loaded(mut self) {
        self.is_loaded = true;
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        let mut turns = self.sharing.turns();
        turns.end(self.host, &self.file, self.route, self.is_loaded);
        drop(turns);
        self.sharing.changed.notify_waiters();
    }
}

/// Returns whether an archive can be copied between hosts, which requires all images to be named.
pub(crate) fn is_shareable(file: &ImageFile) -> bool {
    let mut images = file.images.iter();
    images.all(|image| !image.names.is_empty() && image.names.iter().all(|name| is_plain(name)))
}
