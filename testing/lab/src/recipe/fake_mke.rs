//! The files in the images of the fake MKE: the binary that cargo has built, and its shared libraries.

use std::path::PathBuf;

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
    // Without `ld.so.cache`, the loader still searches the directories that these libraries come from.
    let words = listed.stdout.split_whitespace();
    let libraries =
        words.filter_map(|word| Some((word.into(), word.strip_prefix('/')?.to_owned())));
    Ok(libraries.chain([(binary, "ucp".to_owned())]).collect())
}
