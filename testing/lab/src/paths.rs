//! The paths that the lab uses. Its cache, build files and logs are in one directory that git ignores.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};

/// The environment variable that overrides the lab's directory.
const LAB_DIR: &str = "LAUNCHPAD_LAB_DIR";

#[derive(Clone, Debug)]
pub(crate) struct Paths {
    pub(crate) root: PathBuf,
    /// The lab's directory, which persists between runs.
    pub(crate) lab: PathBuf,
}

impl Paths {
    /// Finds the repository that contains the current directory, and creates the lab's directories.
    pub(crate) fn find() -> Result<Self> {
        let here = std::env::current_dir().context("cannot read the current directory")?;
        let Some(root) = here
            .ancestors()
            .find(|dir| dir.join("testing/lab/Cargo.toml").is_file())
        else {
            bail!("`{}` is not in the repository of Launchpad", here.display());
        };
        let lab = match std::env::var_os(LAB_DIR) {
            Some(dir) if !dir.is_empty() => here.join(dir),
            _ => root.join(".lab"),
        };
        for dir in ["cache", "work", "logs"] {
            let dir = lab.join(dir);
            std::fs::create_dir_all(&dir)
                .with_context(|| format!("cannot create `{}`", dir.display()))?;
        }
        Ok(Self {
            root: root.to_owned(),
            lab,
        })
    }

    /// Returns the directory of cached artefacts.
    pub(crate) fn cache(&self) -> PathBuf {
        self.lab.join("cache")
    }

    /// Returns the directory for temporary build files.
    pub(crate) fn work(&self) -> PathBuf {
        self.lab.join("work")
    }

    /// Returns the directory for the logs of failed runs.
    pub(crate) fn logs(&self) -> PathBuf {
        self.lab.join("logs")
    }

    /// Returns the binary of Launchpad that the test cases run.
    pub(crate) fn launchpad(&self) -> PathBuf {
        target(&self.root).join("debug/launchpad")
    }

    /// Returns the binary of the fake MKE.
    pub(crate) fn fake_mke(&self) -> PathBuf {
        target(&self.root).join("debug/ucp")
    }
}

/// Returns cargo's target directory.
fn target(root: &Path) -> PathBuf {
    match std::env::var_os("CARGO_TARGET_DIR") {
        Some(dir) if !dir.is_empty() => root.join(dir),
        _ => root.join("target"),
    }
}

/// Writes a file, creating its parent directories. Errors include the path.
pub(crate) fn write(path: &Path, content: impl AsRef<[u8]>) -> Result<()> {
    if let Some(dir) = path.parent() {
        std::fs::create_dir_all(dir)
            .with_context(|| format!("cannot create `{}`", dir.display()))?;
    }
    std::fs::write(path, content).with_context(|| format!("cannot write `{}`", path.display()))
}

pub(crate) fn write_mode(path: &Path, content: impl AsRef<[u8]>, mode: u32) -> Result<()> {
    use std::os::unix::fs::PermissionsExt;
    write(path, content)?;
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode))
        .with_context(|| format!("cannot change the mode of `{}`", path.display()))
}
