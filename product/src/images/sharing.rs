//! Hosts copy images from each other, so that an archive leaves this machine once.
//!
//! The first host that needs an archive gets an upload. Each host that has loaded it is a source for the others. A copy
//! is one connection between two hosts, with a server and keys of its own; nothing is left of them.
//!
//! | module | holds |
//! |---|---|
//! | `turns` | which host gets an archive from where, and which one waits: pure |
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

/// Where a host can serve images.
#[derive(Debug, Clone)]
pub(crate) struct Source {
    pub(crate) address: String,
    pub(crate) ports: Vec<u16>,
}

/// Who has which archive in this run, and who copies from whom.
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

    /// Waits until a host can get an archive, and returns from where; nothing if it has loaded it in this run.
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

    /// Takes a host off the sources, and waits until no host copies from it: what comes next needs its ports.
    pub(crate) async fn leave(&self, host: HostId) {
        loop {
            let changed = self.changed.notified();
            if !self.turns().leave(host) {
                return;
            }
            changed.await;
        }
    }

    /// Copies the images of an archive from another host, and returns which ones the host has then, with their ids.
    ///
    /// # Errors
    ///
    /// Fails if the hosts do not reach each other, if one of them lacks OpenSSH, and if the stream is cut off.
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

/// A host's turn to get an archive. Dropped before the archive is loaded, it is the next one's.
pub(crate) struct Turn<'s> {
    sharing: &'s Sharing,
    host: HostId,
    file: Part,
    /// From where.
    pub(crate) route: Route,
    is_loaded: bool,
}

impl Turn<'_> {
    /// Notes that the host has the images.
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

/// Returns whether hosts can copy the images of an archive: they ask for them by name.
pub(crate) fn is_shareable(file: &ImageFile) -> bool {
    let mut images = file.images.iter();
    images.all(|image| !image.names.is_empty() && image.names.iter().all(|name| is_plain(name)))
}
