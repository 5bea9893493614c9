//! Access to the local machine during loading, and lookup of the configuration file.

use std::io;
use std::path::{Path, PathBuf};

use crate::releases::compatibility::Compatibility;
use crate::text::command_line::KeptFlags;
use crate::text::source::DEFAULT_FILE;

/// The local environment and file system that a configuration can refer to.
pub trait World {
    /// Returns the value of an environment variable.
    fn var(&self, name: &str) -> Option<String>;
    fn home(&self) -> Option<PathBuf>;
    /// Returns the base directory for relative paths.
    fn current_dir(&self) -> PathBuf;
    /// Reads at most [`MAX_FILE_SIZE`] + 1 bytes of a file. The extra byte lets the caller detect an
    /// oversized file.
    fn read(&self, path: &Path) -> io::Result<Vec<u8>>;
    /// Returns whether a path exists. Implementations should avoid reading the file, because it may
    /// be a pipe, which can be read only once.
    fn exists(&self, path: &Path) -> bool {
        // An unreadable file still exists; the caller reports the error when it reads the file.
        match self.read(path) {
            Ok(_) => true,
            Err(error) => error.kind() != io::ErrorKind::NotFound,
        }
    }
    /// Returns the permission bits of a file (`0o600`), if available.
    fn mode(&self, _path: &Path) -> Option<u32> {
        None
    }
    /// Returns whether secrets must be real. Otherwise, settings with placeholders are left out.
    fn needs_secrets(&self) -> bool {
        true
    }
    /// Returns whether the masks of `describe config` may stand in for secrets, as on simulated hosts.
    fn accepts_masks(&self) -> bool {
        false
    }
    /// Returns the flags that suggested commands keep.
    fn kept_flags(&self) -> KeptFlags {
        KeptFlags::new()
    }
    /// Returns the release compatibility data. Defaults to the built-in data.
    fn compatibility(&self) -> &Compatibility {
        Compatibility::shipped()
    }
}

/// An environment without variables or files, for text that must be self-contained.
pub struct EmptyWorld;

impl World for EmptyWorld {
    fn var(&self, _: &str) -> Option<String> {
        None
    }

    fn home(&self) -> Option<PathBuf> {
        None
    }

    fn current_dir(&self) -> PathBuf {
        PathBuf::from("/")
    }

    fn read(&self, _: &Path) -> io::Result<Vec<u8>> {
        Err(io::ErrorKind::NotFound.into())
    }
}

/// Maximum size of the `src` of a file for hosts, in bytes. No other file may be larger.
pub const MAX_FILE_SIZE: usize = 16 << 20;

/// Maximum size of a certificate, license or other setting in a file, in bytes.
pub(crate) const MAX_SETTING_SIZE: usize = 4 << 20;

/// The error returned if no configuration file exists.
#[derive(Debug, thiserror::Error)]
#[error("no configuration file {}", names(.tried))]
pub struct NotFound {
    /// The absolute paths that were tried.
    pub tried: Vec<PathBuf>,
}

fn names(paths: &[PathBuf]) -> String {
    let texts: Vec<String> = paths
        .iter()
        .map(|path| path.display().to_string())
        .collect();
    let texts: Vec<&str> = texts.iter().map(String::as_str).collect();
    crate::text::shown::one_of(&texts)
}

/// Finds the configuration file: `given`, or `launchpad.yaml` by default. If that file does not
/// exist, tries the alternative extension (`.yaml` or `.yml`).
///
/// `~` is expanded. A relative path stays relative.
///
/// # Errors
///
/// Fails if no file is found. The error lists the paths that were tried.
pub fn locate(given: Option<&Path>, world: &dyn World) -> Result<PathBuf, NotFound> {
    let first = match given {
        Some(path) => path
            .to_str()
            .and_then(|text| expand(text, world).ok())
            .unwrap_or_else(|| path.to_owned()),
        None => PathBuf::from(DEFAULT_FILE),
    };
    let mut tried = vec![first];
    tried.extend(tried.first().and_then(|path| other_extension(path)));
    let exists = |path: &&PathBuf| world.exists(&world.current_dir().join(path));
    match tried.iter().find(exists) {
        Some(found) => Ok(found.clone()),
        None => {
            let full = |path: PathBuf| {
                let full = world.current_dir().join(path);
                full.components().collect()
            };
            let tried = tried.into_iter().map(full).collect();
            Err(NotFound { tried })
        }
    }
}

fn other_extension(path: &Path) -> Option<PathBuf> {
    let text = path.to_str()?;
    let other = match (text.strip_suffix(".yaml"), text.strip_suffix(".yml")) {
        (Some(stem), _) => format!("{stem}.yml"),
        (None, Some(stem)) => format!("{stem}.yaml"),
        (None, None) => return None,
    };
    Some(PathBuf::from(other))
}

/// Expands `~` at the start of a path.
///
/// # Errors
///
/// Fails for `~user`, or if there is no home directory.
pub(crate) fn expand(path: &str, world: &dyn World) -> Result<PathBuf, &'static str> {
    let Some(rest) = path.strip_prefix('~') else {
        return Ok(PathBuf::from(path));
    };
    if !rest.is_empty() && !rest.starts_with(['/', '\\']) {
        return Err("`~user` cannot be expanded");
    }
    let home = world.home().ok_or("there is no home directory for `~`")?;
    let rest = rest.trim_start_matches(['/', '\\']);
    Ok(if rest.is_empty() {
        home
    } else {
        home.join(rest)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Files(Vec<&'static str>);

    impl World for Files {
        fn var(&self, _: &str) -> Option<String> {
            None
        }
        fn home(&self) -> Option<PathBuf> {
            Some(PathBuf::from("/home/me"))
        }
        fn current_dir(&self) -> PathBuf {
            PathBuf::from("/work")
        }
        fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
            let exists = self.0.iter().any(|file| Path::new(file) == path);
            exists
                .then(Vec::new)
                .ok_or_else(|| io::ErrorKind::NotFound.into())
        }
    }

    fn located(given: Option<&str>, files: &[&'static str]) -> Result<String, String> {
        locate(given.map(Path::new), &Files(files.to_vec()))
            .map(|path| path.display().to_string())
            .map_err(|error| error.to_string())
    }

    #[test]
    fn finds_the_file_with_either_extension() {
        for (given, files, found) in [
            (None, vec!["/work/launchpad.yaml"], "launchpad.yaml"),
            (None, vec!["/work/launchpad.yml"], "launchpad.yml"),
            (Some("a.yml"), vec!["/work/a.yaml"], "a.yaml"),
            (
                Some("a.yaml.d/b.yaml"),
                vec!["/work/a.yaml.d/b.yml"],
                "a.yaml.d/b.yml",
            ),
            (Some("~/b.yaml"), vec!["/home/me/b.yaml"], "/home/me/b.yaml"),
            (Some("/x/plain"), vec!["/x/plain"], "/x/plain"),
        ] {
            assert_eq!(located(given, &files).as_deref(), Ok(found));
        }
    }

    #[test]
    fn error_lists_every_path_that_was_tried() {
        assert_eq!(
            located(None, &[]).unwrap_err(),
            "no configuration file `/work/launchpad.yaml` or `/work/launchpad.yml`"
        );
        assert_eq!(
            located(Some("x.json"), &[]).unwrap_err(),
            "no configuration file `/work/x.json`"
        );
    }

    #[test]
    fn expands_tilde_only_for_the_current_user() {
        let world = Files(Vec::new());

        assert_eq!(expand("~", &world), Ok(PathBuf::from("/home/me")));
        assert_eq!(expand("~/a", &world), Ok(PathBuf::from("/home/me/a")));
        assert_eq!(expand("~\\a", &world), Ok(PathBuf::from("/home/me/a")));
        assert_eq!(expand("a~", &world), Ok(PathBuf::from("a~")));
        assert!(expand("~root/a", &world).is_err());
    }
}
