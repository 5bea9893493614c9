//! A local file to upload to hosts.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Shared};
use tokio::fs::File;
use tokio_util::task::AbortOnDropHandle;

use super::Fingerprint;
use crate::sys;

/// A local file to upload. Its checksum is computed only once, regardless of the number of hosts.
#[derive(Debug)]
pub struct LocalFile {
    path: PathBuf,
    size: u64,
    mode: u32,
    sent: AtomicU64,
    sha256: Shared<BoxFuture<'static, Result<String, Arc<io::Error>>>>,
}

impl LocalFile {
    /// Opens a file and reads its metadata. Fails if it is unreadable or not a regular file.
    pub async fn look(path: &Path) -> io::Result<Self> {
        let path = path.to_owned();
        let file = File::open(&path).await?;
        let metadata = file.metadata().await?;
        if !metadata.is_file() {
            return Err(io::Error::other(
                "it is not a file; pack a directory with `tar`",
            ));
        }
        let size = metadata.len();
        // Hash in a separate task, so that hashing and encryption run in parallel.
        let sha256 = async move {
            let summing = AbortOnDropHandle::new(tokio::spawn(sum(file, size)));
            let summed = summing.await.map_err(io::Error::other).flatten();
            summed.map_err(Arc::new)
        };
        Ok(Self {
            path,
            size,
            mode: sys::mode(&metadata),
            sent: AtomicU64::new(0),
            sha256: sha256.boxed().shared(),
        })
    }

    /// Returns the size in bytes.
    pub fn size(&self) -> u64 {
        self.size
    }

    /// Returns the total number of bytes sent to all hosts.
    pub fn sent(&self) -> u64 {
        self.sent.load(Ordering::Relaxed)
    }

    pub(super) fn count(&self, bytes: usize) {
        self.sent.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    /// Returns the permission bits, including set-user-ID, set-group-ID and sticky.
    pub fn mode(&self) -> u32 {
        self.mode
    }

    /// Returns the SHA-256 of the content in hexadecimal. The first call reads the file.
    ///
    /// Fails if the file cannot be read or its size has changed.
    pub async fn sha256(&self) -> io::Result<String> {
        let summed = self.sha256.clone().await;
        summed.map_err(|error| io::Error::new(error.kind(), error))
    }

    pub(super) async fn open(&self) -> io::Result<File> {
        File::open(&self.path).await
    }
}

async fn sum(mut file: File, size: u64) -> io::Result<String> {
    let content = Fingerprint::of(&mut file).await?;
    match content.size == size {
        true => Ok(content.sha256),
        false => Err(changed()),
    }
}

/// Returns the error for a file whose size has changed.
pub(super) fn changed() -> io::Error {
    io::Error::other("its size changed during the transfer")
}
