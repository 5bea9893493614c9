//! Debian's static busybox, which is all that the images of test workloads contain.

use std::path::PathBuf;

use anyhow::Result;

use super::packages::{copy_first, download, one_deb, unpack};
use crate::cache::{Cache, Recipe, remove};
use crate::paths::Paths;

const SUITE: &str = "bookworm";
const PACKAGE: &str = "busybox-static";

/// Downloads the binary unless it is cached, and returns its path.
pub(crate) async fn ensure(cache: &Cache, paths: &Paths) -> Result<PathBuf> {
    let id = Recipe::new("busybox").with_all([SUITE, PACKAGE]).id();
    if let Some(binary) = cache.ready(&id) {
        return Ok(binary);
    }
    let work = paths.work().join("busybox");
    remove(&work)?;
    let debs = download(&work, SUITE, &[PACKAGE]).await?;
    let unpacked = work.join("unpacked");
    unpack(&one_deb(&debs, PACKAGE)?, &unpacked).await?;
    let part = cache.start(&id)?;
    copy_first(&unpacked, &["bin/busybox", "usr/bin/busybox"], &part)?;
    remove(&work)?;
    cache.finish(&id, &part)
}
