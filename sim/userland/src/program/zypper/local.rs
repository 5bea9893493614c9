//! Packages as files: what `--download-only` keeps, and directories of them as repositories (`dir:`).
//!
//! Of a package, its file holds where it comes from.

use std::sync::Arc;

use super::Args;
use crate::program::Invocation;
use crate::program::rpm::fetch;
use fleet::files::Credentials;
use fleet::packages::rpm::nvra;
use fleet::packages::{Metadata, Package, Signature};

/// Returns the directory that an address names.
pub(super) fn directory(url: &str) -> Option<&str> {
    url.strip_prefix("dir:")
        .map(|path| path.trim_start_matches("//"))
}

/// Returns the name of the file of a package.
fn file_of(package: &Package) -> String {
    format!("{}.rpm", nvra(package))
}

/// Keeps a package that was fetched from a repository.
pub(super) fn keep(
    invocation: &Invocation,
    args: &Args,
    alias: &str,
    url: &str,
    package: &Package,
) {
    let caches = args.places.caches.as_deref().unwrap_or("/var/cache/zypp");
    let directory = format!("{caches}/packages/{alias}/{}", package.architecture);
    let path = format!("{directory}/{}", file_of(package));
    let (root, now) = (Credentials::root(), invocation.now());
    // Without room for it, it is fetched again.
    let _ = invocation.host(|host| {
        host.files.make_dirs(&directory, 0o755, &root, now)?;
        host.files.write(&path, url, 0o644, &root, now)
    });
}

/// Returns the repository that a file of a directory comes from.
pub(super) fn origin(
    invocation: &Invocation,
    directory: &str,
    package: &Package,
) -> Option<Metadata> {
    let path = format!("{directory}/{}", file_of(package));
    let url = invocation.host(|host| host.files.text(&path))?;
    fetch::published(invocation, url.trim())
}

/// Reads what a directory holds.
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
