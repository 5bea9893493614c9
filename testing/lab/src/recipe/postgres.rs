//! Debian's PostgreSQL server with its libraries, which is what the image of the real database adds to busybox.

use std::path::PathBuf;

use anyhow::Result;

use super::base;
use super::debian::Release;
use crate::cache::{Cache, Recipe};
use crate::command::Cmd;
use crate::paths::{Paths, write};
use crate::progress::Progress;

const PACKAGE: &str = "postgresql-15";

/// Copies the programs, and all that they need, to `/image`. Links become files.
const COLLECT: &str = r"
set -eu
cd /usr/lib/postgresql/15
programs=$(realpath bin/postgres bin/initdb bin/psql bin/pg_dump lib/plpgsql.so lib/dict_snowball.so)
libraries=$(ldd $programs | grep -o '/[^ ]* (' | tr -d ' (' | sort -u)
mkdir /image
cp -RL --parents $programs $libraries /usr/share/postgresql/15/[!m]* /usr/share/zoneinfo/UTC \
    /etc/passwd /etc/group /image
mkdir -p /image/bin
cp bin/psql bin/pg_dump /image/bin
";

/// Collects the files unless they are cached. Returns each file on this machine, with its path in the image.
pub(crate) async fn files(paths: &Paths, progress: Progress) -> Result<Vec<(PathBuf, String)>> {
    let cache = Cache::new(paths.cache());
    let base = base::ensure(&cache, paths, Release::Bookworm, progress).await?;
    let id = Recipe::new("postgres")
        .with_all([&base.id, PACKAGE, COLLECT])
        .id();
    let dir = match cache.ready(&id) {
        Some(dir) => dir,
        None => {
            let root = base.unpack(paths, "postgres").await?;
            let settings = root.path("etc/postgresql-common/createcluster.d/lab.conf");
            write(&settings, "create_main_cluster = false\n")?;
            root.install(&[PACKAGE]).await?;
            root.chroot("sh").args(["-c", COLLECT]).run().await?;
            let dir = cache.finish(&id, &root.path("image"))?;
            root.discard()?;
            progress.say("the files of PostgreSQL are ready");
            dir
        }
    };
    let find = Cmd::new("find").arg(&dir);
    let listed = find.args(["-type", "f", "-printf", r"%P\n"]).run().await?;
    let names = listed.stdout.lines();
    Ok(names
        .map(|name| (dir.join(name), name.to_owned()))
        .collect())
}
