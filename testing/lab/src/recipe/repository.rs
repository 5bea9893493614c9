//! Indexing and signing an apt repository.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};

use super::keys::Signer;
use crate::command::Cmd;
use crate::paths::write;

/// The release that Ubuntu hosts report.
pub(crate) const SUITE: &str = "jammy";

/// The suite that Ubuntu hosts use.
pub(crate) const UBUNTU: Suite = Suite {
    name: SUITE,
    origin: "Mirantis",
};

/// A suite of an apt repository.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Suite {
    pub(crate) name: &'static str,
    pub(crate) origin: &'static str,
}

impl Suite {
    /// Returns the directory with all files of the suite, relative to the repository root.
    pub(crate) fn dist(self) -> String {
        format!("dists/{}", self.name)
    }

    /// Returns the package directory of `component`, relative to the repository root.
    pub(crate) fn pool(self, component: &str) -> String {
        format!("{}/pool/{component}/amd64", self.dist())
    }
}

/// Indexes the components of a suite and signs the index.
pub(crate) async fn publish(
    root: &Path,
    suite: Suite,
    components: &[&str],
    signer: &Signer,
) -> Result<()> {
    let dist = root.join(suite.dist());
    for component in components {
        let index = ftparchive(root)
            .arg("packages")
            .arg(suite.pool(component))
            .run()
            .await?
            .stdout;
        let dir = dist.join(component).join("binary-amd64");
        write(&dir.join("Packages.gz"), gzip(index.as_bytes())?)?;
        write(&dir.join("Packages"), index)?;
    }
    let release = |field: &str, value: &str| format!("APT::FTPArchive::Release::{field}={value}");
    let text = ftparchive(root)
        .args([
            "-o",
            &release("Origin", suite.origin),
            "-o",
            &release("Suite", suite.name),
        ])
        .args([
            "-o",
            &release("Codename", suite.name),
            "-o",
            &release("Architectures", "amd64"),
        ])
        .args(["-o", &release("Components", &components.join(" "))])
        .args(["release", &suite.dist()])
        .run()
        .await?
        .stdout;
    let file = dist.join("Release");
    write(&file, text)?;
    signer
        .sign(&["--clearsign"], &file, &dist.join("InRelease"))
        .await?;
    signer
        .sign(
            &["--armor", "--detach-sign"],
            &file,
            &dist.join("Release.gpg"),
        )
        .await
}

fn ftparchive(root: &Path) -> Cmd {
    Cmd::new("apt-ftparchive")
        .inside(root)
        .within(Duration::from_secs(120))
}

pub(crate) fn gzip(bytes: &[u8]) -> Result<Vec<u8>> {
    use std::io::Write;
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).context("cannot compress")?;
    encoder.finish().context("cannot compress")
}
