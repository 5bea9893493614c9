//! A copy of the apt repository with one more channel: the engine of Debian's unstable suite, with the client of
//! conda-forge. Both sources change without notice, so only the test case that needs them builds it.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};

use super::{ENGINES, Packages, Versions, download, lay_out, one_deb, pack, unpack};
use crate::cache::{Cache, Recipe, remove};
use crate::command::Cmd;
use crate::paths::{Paths, write};
use crate::recipe::Images;
use crate::recipe::repository::{UBUNTU, publish};

const ENGINE: [&str; 2] = ["docker.io", "containerd"];

/// These come from bookworm, as for the other engines.
const RUNTIME: [&str; 2] = ["runc", "tini"];

/// The major version of the client.
pub(crate) const CLIENT: &str = "29";

/// The file that holds the name of the new channel.
const CHANNEL: &str = "channel";

/// Builds the repository unless it is cached. Returns it with the name of the new channel.
pub(crate) async fn ensure(paths: &Paths, images: &Images) -> Result<(Packages, String)> {
    let cache = Cache::new(paths.cache());
    let id = Recipe::new("current-engine")
        .with_all([&images.stand_ins()?.packages.id, CLIENT])
        .with_all(ENGINE.iter().chain(&RUNTIME))
        .id();
    let at = |dir| Packages {
        dir,
        id: id.file_name(),
    };
    let dir = match cache.ready(&id) {
        Some(dir) => dir,
        None => {
            let part = at(cache.start(&id)?);
            make(&part, &paths.work().join("current-engine"), images).await?;
            cache.finish(&id, &part.dir)?
        }
    };
    let channel = std::fs::read_to_string(dir.join(CHANNEL)).context("cannot read the channel")?;
    Ok((at(dir), channel))
}

async fn make(packages: &Packages, work: &Path, images: &Images) -> Result<()> {
    remove(work)?;
    let unpacked = work.join("unpacked");
    install_client(&unpacked.join("usr")).await?;
    let engine = download(&work.join("sid"), "sid", &ENGINE).await?;
    let runtime = download(&work.join("bookworm"), "bookworm", &RUNTIME).await?;
    for (debs, names) in [(&engine, ENGINE), (&runtime, RUNTIME)] {
        for name in names {
            unpack(&one_deb(debs, name)?, &unpacked).await?;
        }
    }
    let versions = Versions::of(&engine).await?;
    let series = Vec::from_iter(versions.engine.split('.').take(2));
    let channel = format!("stable-{}", series.join("."));
    let original = &images.stand_ins()?.packages;
    let copy = Cmd::new("cp").arg("-a").arg(&original.dir);
    copy.arg(&packages.dir).run().await?;
    lay_out(work)?;
    pack("libcap2", work, &versions, &packages.of_channel(&channel)).await?;
    let mut channels = Vec::from_iter(ENGINES.iter().map(|engine| engine.channel));
    channels.push(&channel);
    let signer = images.keys.signer().await?;
    publish(&packages.repository(), UBUNTU, &channels, &signer).await?;
    signer.close().await?;
    write(&packages.dir.join(CHANNEL), &channel)?;
    remove(work)
}

async fn install_client(prefix: &Path) -> Result<()> {
    Cmd::new("micromamba")
        .args(["create", "--quiet", "--yes", "--no-deps", "--prefix"])
        .arg(prefix)
        .args(["--override-channels", "--channel", "conda-forge"])
        .arg(format!("docker-cli={CLIENT}"))
        .within(Duration::from_secs(600))
        .run()
        .await
        .context("cannot install the client with micromamba (https://mamba.readthedocs.io)")?;
    Ok(())
}
