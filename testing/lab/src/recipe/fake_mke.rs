//! The files in the images of the fake MKE: the binary that cargo has built, and its shared libraries.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use crate::command::Cmd;
use crate::paths::Paths;

/// The environment variable that names another binary of the fake MKE.
const OTHER: &str = "LAUNCHPAD_LAB_UCP";

/// Returns each file on this machine, with its path in the image.
pub(crate) async fn files(paths: &Paths) -> Result<Vec<(PathBuf, String)>> {
    let other = std::env::var_os(OTHER).filter(|binary| !binary.is_empty());
    let binary = other.map_or_else(|| paths.fake_mke(), PathBuf::from);
    let listed = Cmd::new("ldd").arg(&binary).run().await;
    let listed = listed.context("cannot read the fake MKE: build it with `./dev lab images`")?;
    let words = listed.stdout.split_whitespace();
    let libraries: Vec<&Path> = words.map(Path::new).filter(|it| it.is_absolute()).collect();
    let libc = libraries.iter().find(|it| it.ends_with("libc.so.6"));
    let searched = libc.and_then(|it| it.parent());
    let searched = searched.context("the fake MKE does not use glibc")?;
    let mut files = vec![(binary, "ucp".to_owned())];
    for library in libraries {
        let name = library.file_name().unwrap_or_default();
        // The binary names its loader by path. Without `ld.so.cache`, that loader searches the
        // directory of libc, but not that of a compiler which has its own `libgcc_s`.
        let place = if name.to_string_lossy().starts_with("ld-") {
            library.to_owned()
        } else {
            searched.join(name)
        };
        let place = place.strip_prefix("/")?.to_string_lossy().into_owned();
        files.push((library.to_owned(), place));
    }
    Ok(files)
}
