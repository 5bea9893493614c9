//! The bootstrapper of the fake MKE, linked statically so that its image needs nothing else.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, bail};

use crate::command::Cmd;
use crate::paths::Paths;
use crate::talk::Talk;

/// What the fake MKE is built for; naming it keeps build scripts and macros out of the static linking.
const TARGET: &str = "x86_64-unknown-linux-gnu";

/// The environment variable that names a fake MKE to use instead of building one.
const OTHER: &str = "LAUNCHPAD_LAB_UCP";

/// Builds the fake MKE (cargo does nothing when it is up to date) and returns the binary.
pub(crate) async fn ensure(paths: &Paths, talk: Talk) -> Result<PathBuf> {
    if let Some(binary) = std::env::var_os(OTHER).filter(|binary| !binary.is_empty()) {
        return Ok(binary.into());
    }
    let target = paths.fake_mke_target();
    let built = Cmd::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
        .args([
            "build",
            "--quiet",
            "-p",
            "ucp",
            "--target",
            TARGET,
            "--target-dir",
        ])
        .arg(&target)
        .env("RUSTFLAGS", "-C target-feature=+crt-static")
        .inside(&paths.root)
        .within(Duration::from_secs(1200))
        .run()
        .await
        .context("cannot build the fake MKE")?;
    if built.took > Duration::from_secs(5) {
        talk.say("the fake MKE is built");
    }
    let binary = target.join(TARGET).join("debug/ucp");
    if !binary.is_file() {
        bail!("cargo built no `{}`", binary.display());
    }
    Ok(binary)
}
