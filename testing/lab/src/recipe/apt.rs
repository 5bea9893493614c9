//! An isolated apt that downloads from Debian. It shares only this machine's mirror and settings.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};

use crate::command::Cmd;
use crate::machine::mirror;
use crate::paths::write;

const KEYRING: &str = "/usr/share/keyrings/debian-archive-keyring.gpg";

/// The file in which apt looks up the installed packages.
const STATUS: &str = "var/lib/dpkg/status";

pub(super) struct Apt {
    root: PathBuf,
}

impl Apt {
    /// Fetches the indexes of `suites` into `root`. No package counts as installed.
    pub(super) async fn open(root: &Path, suites: &[&str]) -> Result<Self> {
        for dir in [
            "etc/apt/apt.conf.d",
            "etc/apt/preferences.d",
            "var/lib/apt/lists/partial",
            "var/cache/apt/archives/partial",
        ] {
            std::fs::create_dir_all(root.join(dir))
                .with_context(|| format!("cannot create `{dir}`"))?;
        }
        write(&root.join(STATUS), "")?;
        write(
            &root.join("etc/apt/apt.conf.d/99machine"),
            mirror::settings()?,
        )?;
        let mirror = mirror::find()?;
        let sources: String = suites.iter().map(|suite| source(&mirror, suite)).collect();
        write(&root.join("etc/apt/sources.list"), sources)?;

        let apt = Self {
            root: root.to_owned(),
        };
        let update = ["update", "-qq", "--error-on=any"];
        apt.command("apt-get").args(update).run().await?;
        Ok(apt)
    }

    /// Returns the versions of a package, from the newest to the oldest.
    pub(super) async fn versions(&self, package: &str) -> Result<Vec<String>> {
        let madison = self.command("apt-cache").args(["madison", package]);
        Ok(parse_versions(&madison.run().await?.stdout))
    }

    /// Downloads packages, each given as `NAME` or `NAME=VERSION`, without their dependencies.
    pub(super) async fn download(&self, packages: &[impl AsRef<str>], to: &Path) -> Result<()> {
        std::fs::create_dir_all(to).with_context(|| format!("cannot create `{}`", to.display()))?;
        self.command("apt-get")
            .args(["download", "-qq"])
            .args(packages.iter().map(AsRef::as_ref))
            .inside(to)
            .run()
            .await
            .map(drop)
    }

    /// Fills apt's cache with what `apt-get WORDS` needs on a host that has the dpkg `status`.
    pub(super) async fn download_for(&self, status: &str, words: &[&str]) -> Result<()> {
        write(&self.root.join(STATUS), status)?;
        self.command("apt-get")
            .args(["-y", "-qq", "--no-install-recommends", "--download-only"])
            .args(words)
            .run()
            .await
            .map(drop)
    }

    fn command(&self, program: &str) -> Cmd {
        let status = self.root.join(STATUS);
        Cmd::new(program)
            .args(["-o", &format!("Dir={}", self.root.display())])
            .args(["-o", &format!("Dir::State::status={}", status.display())])
            .args(["-o", "Dir::Cache::pkgcache=pkgcache.bin"])
            .args(["-o", "Dir::Etc::sourceparts=/nonexistent"])
            .args(["-o", "APT::Architecture=amd64"])
            .args(["-o", "APT::Sandbox::User=root"])
            .within(Duration::from_secs(600))
    }
}

/// Returns a line of `sources.list`. Security updates are in their own archive, beside the main one.
fn source(mirror: &str, suite: &str) -> String {
    let mut archive = mirror.trim_end_matches('/').to_owned();
    if suite.ends_with("-security") {
        archive.push_str("-security");
    }
    format!("deb [signed-by={KEYRING}] {archive} {suite} main\n")
}

/// Parses the output of `apt-cache madison`, which repeats a version for each suite that has it.
fn parse_versions(madison: &str) -> Vec<String> {
    let columns = madison.lines().filter_map(|line| line.split('|').nth(1));
    let mut versions: Vec<String> = columns.map(|column| column.trim().to_owned()).collect();
    versions.dedup();
    versions
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_in_two_suites_is_listed_once() {
        let madison = "      sudo | 1.9-2 | http://one.example/debian bookworm/main amd64 Packages
      sudo | 1.9-2 | http://one.example/debian bookworm-updates/main amd64 Packages
      sudo | 1.9-1 | http://one.example/debian-security bookworm-security/main amd64 Packages\n";

        assert_eq!(parse_versions(madison), ["1.9-2", "1.9-1"]);
    }

    #[test]
    fn security_suite_comes_from_its_own_archive() {
        let line = source("http://one.example/debian/", "bookworm-security");

        assert!(line.ends_with(" http://one.example/debian-security bookworm-security main\n"));
    }
}
