//! The private directory for control sockets, and a watchdog shell that cleans up after a crash.
//!
//! A master outlives its parent unless it is terminated, and a killed parent cannot clean up. The
//! watchdog therefore waits for its stdin pipe to close, then terminates any remaining masters.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use crate::sys::OwnGroup as _;

/// Maximum length of the directory path. Socket paths are limited to 104 bytes on the most
/// restrictive platforms, and `ssh` temporarily appends 17 bytes.
const MAX_PATH_LEN: usize = 104 - 17 - 12;

/// The watchdog script. Tracks processes via `+ PID` and `- PID` lines, and kills them at EOF.
const WATCHDOG_SCRIPT: &str = r#"trap '' HUP INT TERM
while read -r word id; do
    case $word in
        +) left="$left $id" ;;
        -)
            kept=
            for one in $left; do
                [ "$one" = "$id" ] || kept="$kept $one"
            done
            left=$kept
            ;;
    esac
done
[ -z "$left" ] || kill $left 2>/dev/null
rm -rf -- "$1"
"#;

/// A directory that only the current user can access. Removed with its contents on drop.
#[derive(Debug)]
pub(super) struct Directory {
    path: PathBuf,
    next: AtomicU64,
    watchdog: Mutex<File>,
}

impl Directory {
    /// Creates the directory under the first usable entry of `places`.
    pub(super) fn create(places: &[PathBuf]) -> io::Result<Self> {
        let mut last = io::Error::other("no directory has a short enough path");
        for place in places {
            let path = place.join(format!("launchpad-{:08x}", rand::random::<u32>()));
            if path.as_os_str().len() > MAX_PATH_LEN {
                continue;
            }
            match localfile::create_directory(&path) {
                Ok(()) => {
                    let watchdog = start_watchdog(&path).inspect_err(|_| {
                        // Best effort: the directory is empty, and the spawn error is more
                        // important.
                        let _ = std::fs::remove_dir(&path);
                    })?;
                    return Ok(Self {
                        path,
                        next: AtomicU64::new(1),
                        watchdog: Mutex::new(watchdog),
                    });
                }
                Err(error) => last = error,
            }
        }
        Err(last)
    }

    /// Returns unique paths for a socket and a log file.
    pub(super) fn next_paths(&self) -> (PathBuf, PathBuf) {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let socket = self.path.join(number.to_string());
        (socket, self.path.join(format!("{number}.log")))
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Registers a process for the watchdog to kill if launchpad dies.
    pub(super) fn keep(&self, process: u32) {
        self.tell('+', process);
    }

    /// Unregisters a process that has exited.
    pub(super) fn forget(&self, process: u32) {
        self.tell('-', process);
    }

    fn tell(&self, word: char, process: u32) {
        let mut watchdog = self.watchdog.lock().unwrap_or_else(PoisonError::into_inner);
        // Ignore errors: nothing can be done if the watchdog has exited.
        let _ = watchdog.write_all(format!("{word} {process}\n").as_bytes());
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        // Ignore errors: the watchdog removes any leftovers.
        let _ = std::fs::remove_dir_all(&self.path);
    }
}

fn start_watchdog(path: &Path) -> io::Result<File> {
    let mut child = tokio::process::Command::new("/bin/sh")
        .args(["-c", WATCHDOG_SCRIPT, "launchpad-keeper"])
        .arg(path)
        .current_dir("/")
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        // Use a separate process group so that Ctrl-C does not reach the watchdog.
        .in_own_group()
        .spawn()?;
    let stdin = child
        .stdin
        .take()
        .map(tokio::process::ChildStdin::into_owned_fd);
    stdin
        .ok_or_else(|| io::Error::other("a stream is missing"))?
        .map(File::from)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;
    use std::time::Duration;

    use super::*;

    fn sleeper() -> tokio::process::Child {
        tokio::process::Command::new("sleep")
            .arg("1000")
            .kill_on_drop(true)
            .spawn()
            .unwrap()
    }

    #[tokio::test]
    async fn watchdog_kills_only_registered_processes() {
        let place = tempfile::tempdir().unwrap();
        let directory = Directory::create(&[place.path().to_owned()]).unwrap();
        let (mut left, mut forgotten) = (sleeper(), sleeper());
        for child in [&left, &forgotten] {
            directory.keep(child.id().unwrap());
        }
        directory.forget(forgotten.id().unwrap());
        let mode = directory.path().metadata().unwrap().permissions().mode();
        let path = directory.path().to_owned();

        drop(directory);

        let ended = tokio::time::timeout(Duration::from_secs(20), left.wait()).await;
        assert!(!ended.unwrap().unwrap().success());
        assert!(forgotten.try_wait().unwrap().is_none());
        assert_eq!(mode & 0o777, 0o700);
        assert!(!path.exists());
    }

    #[tokio::test]
    async fn skips_directories_too_long_for_socket_paths() {
        let place = tempfile::tempdir().unwrap();
        let long = place.path().join("x".repeat(80));
        std::fs::create_dir(&long).unwrap();
        let missing = place.path().join("missing");

        let places = [long.clone(), missing, place.path().to_owned()];
        let directory = Directory::create(&places).unwrap();

        assert_eq!(directory.path().parent(), Some(place.path()));
        assert!(Directory::create(&[long]).is_err());
    }
}
