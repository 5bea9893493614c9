//! Local RPM files: the cache that `--download-only` fills, and `dir:` repositories.
//!
//! A simulated `.rpm` file contains only the URL of the repository that it came from.

use std::sync::Arc;

use super::Args;
use crate::program::Invocation;
use crate::program::rpm::fetch;
use fleet::files::Credentials;
use fleet::packages::rpm::nvra;
use fleet::packages::{Metadata, Package, Signature};

/// Returns the path of a `dir:` URL.
pub(super) fn directory(url: &str) -> Option<&str> {
    url.strip_prefix("dir:")
        .map(|path| path.trim_start_matches("//"))
}

/// Returns a package's file name.
fn file_of(package: &Package) -> String {
    format!("{}.rpm", nvra(package))
}

/// Writes the URL of each refreshed repository to the cache directory `caches`.
pub(super) fn save_metadata(invocation: &Invocation, caches: &str) {
    let (root, now) = (Credentials::root(), invocation.now());
    let all = invocation.host(|host| Arc::clone(&host.packages.metadata));
    for (alias, metadata) in all.iter() {
        let directory = format!("{caches}/raw/{alias}/repodata");
        // If the write fails, the metadata is downloaded again next time.
        let _ = invocation.host(|host| {
            host.files.make_dirs(&directory, 0o755, &root, now)?;
            let path = format!("{directory}/repomd.xml");
            host.files
                .write(&path, metadata.url.as_str(), 0o644, &root, now)
        });
    }
}

/// Replaces the host's metadata with what [`save_metadata`] has written.
pub(super) fn load_metadata(invocation: &Invocation, caches: &str) {
    let files = invocation.host(|host| host.files.clone());
    let aliases = files.list(&format!("{caches}/raw"), &Credentials::root());
    let all = aliases.unwrap_or_default().into_iter().filter_map(|alias| {
        let url = files.text(&format!("{caches}/raw/{alias}/repodata/repomd.xml"))?;
        Some((alias, fetch::published(invocation, &url)?))
    });
    let all = Arc::new(all.collect());
    invocation.host(|host| host.packages.metadata = all);
}

/// Returns the directory in which a package of the repository `alias` is cached.
pub(super) fn cache_of(args: &Args, alias: &str, package: &Package) -> String {
    let caches = args.places.caches.as_deref().unwrap_or("/var/cache/zypp");
    format!("{caches}/packages/{alias}/{}", package.architecture)
}

/// Writes a downloaded package to the cache.
pub(super) fn keep(
    invocation: &Invocation,
    args: &Args,
    alias: &str,
    url: &str,
    package: &Package,
) {
    let directory = cache_of(args, alias, package);
    let path = format!("{directory}/{}", file_of(package));
    let (root, now) = (Credentials::root(), invocation.now());
    // If the write fails, the package is downloaded again next time.
    let _ = invocation.host(|host| {
        host.files.make_dirs(&directory, 0o755, &root, now)?;
        host.files.write(&path, url, 0o644, &root, now)
    });
}

/// Returns the metadata of the repository from which a package in `directory` was downloaded.
pub(super) fn origin(
    invocation: &Invocation,
    directory: &str,
    package: &Package,
) -> Option<Metadata> {
    let path = format!("{directory}/{}", file_of(package));
    let url = invocation.host(|host| host.files.text(&path))?;
    fetch::published(invocation, url.trim())
}

/// Builds repository metadata from the `.rpm` files in a directory.
pub(super) fn read(invocation: &Invocation, directory: &str) -> Metadata {
    let files = invocation.host(|host| host.files.clone());
    let names = files.list(directory, &Credentials::root());
    let mut packages: Vec<Arc<Package>> = Vec::new();
    for name in names.unwrap_or_default() {
        let url = files.text(&format!("{directory}/{name}"));
        let from = url.and_then(|url| fetch::published(invocation, url.trim()));
        let all = from.iter().flat_map(|from| from.packages.iter());
        packages.extend(all.filter(|one| file_of(one) == name).cloned());
    }
    Metadata {
        url: String::new(),
        fetched: invocation.now(),
        key: String::new(),
        signature: Signature::Missing,
        packages: Arc::new(packages),
    }
}
