//! Atomic writes of files and directories that only the owner can access.
//!
//! New content is written next to the target and then renamed into place. An interrupted write
//! leaves the old content intact, and readers never see partial content.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use tempfile::NamedTempFile;

use crate::sys;

/// Age after which a staging directory is assumed to be left over from a killed process.
const STALE_AFTER: Duration = Duration::from_secs(3600);
/// Maximum number of symbolic links to follow.
const MAX_LINKS: usize = 32;
/// Maximum size of a file that is edited in place.
const MAX_EDITED_SIZE: usize = 16 << 20;
/// The name prefix of temporary files.
const TEMPORARY: &str = ".launchpad-partial-";

/// A failed operation on a local file or directory.
#[derive(Debug, thiserror::Error)]
#[error("cannot {what} `{}`", path.display())]
pub struct PrivateError {
    /// The failed operation, as a verb phrase.
    what: &'static str,
    path: PathBuf,
    #[source]
    pub source: io::Error,
}

fn cannot<'p>(what: &'static str, path: &'p Path) -> impl FnOnce(io::Error) -> PrivateError + 'p {
    move |source| PrivateError {
        what,
        path: path.to_owned(),
        source,
    }
}

/// Creates a directory and any missing parents for the owner only.
pub fn create_private_dirs(path: &Path) -> Result<(), PrivateError> {
    // A path that ends in `/.` cannot be created.
    let normal: PathBuf = path.components().collect();
    sys::create_directories(&normal).map_err(cannot("create the directory", path))
}

/// File mode that grants read and write access to the owner only.
pub const PRIVATE: u32 = 0o600;

fn create_file(path: &Path, mode: u32, content: &[u8]) -> io::Result<()> {
    let mut file = sys::create_new(path, File::options().write(true))?;
    let written = file.write_all(content).and_then(|()| {
        // Set the mode explicitly, so that the umask does not apply.
        sys::set_mode(&file, mode)
    });
    if written.is_err() {
        // Do not leave a partial file behind.
        remove(path);
        return written;
    }
    file.sync_all()
}

/// Returns whether a path is a device, a pipe or a socket.
pub fn is_special(path: &Path) -> bool {
    path.metadata()
        .is_ok_and(|found| !found.is_file() && !found.is_dir())
}

/// Fails for a special file. Replacing one, such as `/dev/null`, would break other programs.
fn refuse_special(path: &Path) -> io::Result<()> {
    match is_special(path) {
        true => Err(io::Error::other("it is not a regular file")),
        false => Ok(()),
    }
}

/// Creates an owner-only temporary file next to `place`, and removes those that killed runs left
/// in that directory. The file is deleted on drop unless it is persisted.
///
/// Each temporary file is marked as in use while it is open, so any other has no owner.
pub fn temp_file_beside(place: &Path) -> io::Result<NamedTempFile> {
    refuse_special(place)?;
    let directory = place.parent().unwrap_or_else(|| Path::new("/"));
    for entry in std::fs::read_dir(directory)?.flatten() {
        let is_one = entry.file_name().to_string_lossy().starts_with(TEMPORARY);
        if is_one && entry.file_type().is_ok_and(|kind| kind.is_file()) {
            remove_if_unused(&entry.path());
        }
    }
    let create = || {
        let open = |path: &Path| sys::create_new(path, File::options().read(true).write(true));
        let temporary = tempfile::Builder::new()
            .prefix(TEMPORARY)
            .make_in(directory, open)?;
        // If the file system has no locks, other runs cannot lock the file either.
        let _ = sys::mark_in_use(temporary.as_file());
        io::Result::Ok(temporary)
    };
    // Another run may remove the file before it is marked.
    let first = create().ok().filter(|temporary| temporary.path().exists());
    first.map_or_else(create, Ok)
}

/// Removes a file unless a process has marked it as in use.
pub fn remove_if_unused(path: &Path) {
    if let Some(_held) = sys::open_unused(path) {
        remove(path);
    }
}

/// Replaces `place` with a temporary file, which takes over the owner of the old file.
pub fn persist(temporary: NamedTempFile, place: &Path) -> io::Result<()> {
    if let Ok(old) = std::fs::metadata(place) {
        // Only root may give a file away.
        let _ = sys::copy_owner(&old, temporary.as_file());
    }
    rename_durably(temporary, place)
}

/// Renames a file so that it survives a power cut, as do earlier renames in the same directory.
fn rename_durably(temporary: NamedTempFile, place: &Path) -> io::Result<()> {
    temporary.as_file().sync_all()?;
    temporary.persist(place)?;
    // Windows and some network file systems cannot sync a directory.
    let _ = File::open(place.with_file_name(".")).and_then(|directory| directory.sync_all());
    Ok(())
}

/// A temporary directory that will replace `target`. It is removed with its contents on drop.
#[derive(Debug)]
pub struct Staging {
    directory: PathBuf,
    target: PathBuf,
}

impl Staging {
    /// Creates an empty directory next to `target`, and removes leftovers from killed runs.
    pub fn create(target: &Path, id: &str, now: SystemTime) -> Result<Self, PrivateError> {
        let parent = target.parent().unwrap_or(target);
        create_private_dirs(parent)?;
        // Older versions created this directory world-readable.
        sys::make_private(parent).map_err(cannot("make private", parent))?;
        let name = target.file_name().unwrap_or_default().to_string_lossy();
        let prefix = format!(".{name}.new-");
        sweep(parent, &prefix, now);
        let directory = parent.join(format!("{prefix}{id}"));
        sys::create_directory(&directory).map_err(cannot("create the directory", &directory))?;
        let target = target.to_owned();
        Ok(Self { directory, target })
    }

    /// Writes a file. Each component of `path` must be a plain name.
    pub fn add(&self, path: &[String], content: &[u8]) -> Result<(), PrivateError> {
        let mut directory = self.directory.clone();
        let mut file = directory.clone();
        for part in path {
            file = directory.join(part);
            directory = file.clone();
        }
        if let Some(parent) = file.parent() {
            create_private_dirs(parent)?;
        }
        create_file(&file, PRIVATE, content).map_err(cannot("write", &file))
    }

    /// Replaces the target with the staged directory.
    pub fn swap(self) -> Result<(), PrivateError> {
        let (directory, target) = (&self.directory, &self.target);
        let swapped = match std::fs::symlink_metadata(target) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                std::fs::rename(directory, target)
            }
            Err(error) => Err(error),
            Ok(_) => exchange(directory, target),
        };
        // The staging path now holds the old version, if any. Dropping `self` removes it.
        swapped.map_err(cannot("replace", target))
    }
}

impl Drop for Staging {
    fn drop(&mut self) {
        remove(&self.directory);
    }
}

/// Removes a directory or file. Errors are ignored: leftovers are harmless, and the next run
/// retries.
pub fn remove(path: &Path) {
    if std::fs::remove_dir_all(path).is_err() {
        let _ = std::fs::remove_file(path);
    }
}

/// Removes stale staging directories left by killed processes.
fn sweep(parent: &Path, prefix: &str, now: SystemTime) {
    let Ok(entries) = std::fs::read_dir(parent) else {
        return;
    };
    for entry in entries.flatten() {
        let is_one = entry.file_name().to_string_lossy().starts_with(prefix);
        let modified = entry.metadata().and_then(|found| found.modified());
        let age = modified.map(|time| now.duration_since(time).unwrap_or_default());
        if is_one && age.is_ok_and(|age| age > STALE_AFTER) {
            remove(&entry.path());
        }
    }
}

/// Swaps two directories, atomically if the file system supports it.
fn exchange(new: &Path, old: &Path) -> io::Result<()> {
    sys::exchange(new, old).unwrap_or_else(|| exchange_in_steps(new, old))
}

fn exchange_in_steps(new: &Path, old: &Path) -> io::Result<()> {
    let mut aside = new.as_os_str().to_owned();
    aside.push(".old");
    let aside = PathBuf::from(aside);
    std::fs::rename(old, &aside)?;
    if let Err(error) = std::fs::rename(new, old) {
        std::fs::rename(&aside, old)?;
        return Err(error);
    }
    remove(&aside);
    Ok(())
}

/// Resolves symbolic links to the final path, which does not have to exist.
pub fn resolve_links(path: &Path) -> Result<PathBuf, PrivateError> {
    let mut path = path.to_owned();
    for _ in 0..MAX_LINKS {
        match std::fs::read_link(&path) {
            Ok(target) => {
                path = path.parent().unwrap_or(Path::new("/")).join(target);
            }
            // The path is not a link or does not exist.
            Err(_) => return Ok(path),
        }
    }
    let error = io::Error::other("too many symbolic links");
    Err(cannot("follow", &path)(error))
}

/// Reads a file that is to be edited, or returns `None` if it does not exist.
pub fn read(path: &Path) -> Result<Option<Vec<u8>>, PrivateError> {
    match refuse_special(path).and_then(|()| textfile::read_bytes(path, MAX_EDITED_SIZE)) {
        Ok(content) => Ok(Some(content)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(cannot("read", path)(error)),
    }
}

/// Replaces a file if its content still equals `was`, and keeps its owner and mode. Returns whether
/// the file was replaced.
pub fn replace_file(path: &Path, was: Option<&[u8]>, content: &[u8]) -> Result<bool, PrivateError> {
    create_private_dirs(path.parent().unwrap_or(Path::new(".")))?;
    let temporary = temp_file_beside(path).and_then(|mut temporary| {
        temporary.write_all(content)?;
        if let Ok(old) = std::fs::metadata(path) {
            temporary.as_file().set_permissions(old.permissions())?;
        }
        Ok(temporary)
    });
    let temporary = temporary.map_err(cannot("write", path))?;
    if read(path)?.as_deref() != was {
        return Ok(false);
    }
    persist(temporary, path).map_err(cannot("replace", path))?;
    Ok(true)
}

/// Writes an owner-only file. It takes over neither the owner nor the mode of an existing file.
pub fn recreate_file(path: &Path, content: &[u8]) -> Result<(), PrivateError> {
    let written = temp_file_beside(path).and_then(|mut temporary| {
        temporary.write_all(content)?;
        sys::set_mode(temporary.as_file(), PRIVATE)?;
        rename_durably(temporary, path)
    });
    written.map_err(cannot("write", path))
}

/// Saves `content` next to `path` under an unused name (`config.bak`, `config.bak-2`).
pub fn keep_copy(path: &Path, mode: u32, content: &[u8]) -> Result<PathBuf, PrivateError> {
    let mut number = 1;
    loop {
        let mut copy = path.as_os_str().to_owned();
        copy.push(".bak");
        if number > 1 {
            copy.push(format!("-{number}"));
        }
        let copy = PathBuf::from(copy);
        match create_file(&copy, mode, content) {
            Ok(()) => return Ok(copy),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists && number < 100 => {
                number += 1;
            }
            Err(error) => return Err(cannot("write", &copy)(error)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mode(path: &Path) -> u32 {
        sys::mode(&path.metadata().unwrap()).unwrap() & 0o777
    }

    fn names(directory: &Path) -> Vec<String> {
        let mut names: Vec<String> = std::fs::read_dir(directory)
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    }

    fn staged(target: &Path, id: &str) -> Staging {
        Staging::create(target, id, SystemTime::now()).unwrap()
    }

    fn path(name: &str) -> Vec<String> {
        name.split('/').map(str::to_owned).collect()
    }

    #[test]
    fn swap_replaces_the_entire_directory() {
        let home = tempfile::tempdir().unwrap();
        let target = home.path().join("a/bundle/admin");
        let first = staged(&target, "1");
        first.add(&path("old.pem"), b"old").unwrap();
        first.swap().unwrap();

        let second = staged(&target, "2");
        second.add(&path("tls/docker/key.pem"), b"new").unwrap();
        second.swap().unwrap();

        assert_eq!(names(&target), ["tls"]);
        assert_eq!(names(target.parent().unwrap()), ["admin"]);
        for directory in [
            "a",
            "a/bundle",
            "a/bundle/admin",
            "a/bundle/admin/tls/docker",
        ] {
            assert_eq!(mode(&home.path().join(directory)), 0o700, "{directory}");
        }
        assert_eq!(mode(&target.join("tls/docker/key.pem")), 0o600);
    }

    #[test]
    fn abandoned_staging_keeps_the_old_directory() {
        let home = tempfile::tempdir().unwrap();
        let target = home.path().join("admin");
        let first = staged(&target, "1");
        first.add(&path("old.pem"), b"old").unwrap();
        first.swap().unwrap();

        let second = staged(&target, "2");
        second.add(&path("x"), b"new").unwrap();
        let failed = second.add(&path("x/y"), b"below a file");
        drop(second);

        assert!(failed.is_err());
        assert_eq!(names(home.path()), ["admin"]);
        assert_eq!(names(&target), ["old.pem"]);
    }

    #[test]
    fn swap_replaces_a_file_or_symlink_without_following_it() {
        let home = tempfile::tempdir().unwrap();
        let elsewhere = home.path().join("elsewhere");
        std::fs::create_dir(&elsewhere).unwrap();
        std::fs::write(elsewhere.join("mine"), "x").unwrap();
        for (name, is_link) in [("link", true), ("file", false)] {
            let target = home.path().join(name);
            if is_link {
                std::os::unix::fs::symlink(&elsewhere, &target).unwrap();
            } else {
                std::fs::write(&target, "x").unwrap();
            }

            let staging = staged(&target, "1");
            staging.add(&path("new"), b"new").unwrap();
            staging.swap().unwrap();

            assert_eq!(names(&target), ["new"]);
        }
        assert_eq!(names(&elsewhere), ["mine"]);
        assert_eq!(names(home.path()), ["elsewhere", "file", "link"]);
    }

    #[test]
    fn the_exchange_fallback_replaces_or_restores_the_target() {
        let home = tempfile::tempdir().unwrap();
        let (new, old) = (home.path().join("new"), home.path().join("old"));
        for directory in [&new, &old] {
            std::fs::create_dir(directory).unwrap();
        }
        std::fs::write(new.join("new.pem"), "x").unwrap();

        exchange_in_steps(&new, &old).unwrap();

        assert_eq!(names(home.path()), ["old"]);
        assert_eq!(names(&old), ["new.pem"]);
        assert!(exchange_in_steps(&new, &old).is_err());
        assert_eq!(names(&old), ["new.pem"]);
    }

    #[test]
    fn removes_stale_staging_directories_after_an_hour() {
        let home = tempfile::tempdir().unwrap();
        let target = home.path().join("admin");
        for left in [".admin.new-dead", ".other.new-dead"] {
            std::fs::create_dir(home.path().join(left)).unwrap();
        }

        drop(staged(&target, "1"));
        assert_eq!(names(home.path()).len(), 2);
        let later = SystemTime::now() + STALE_AFTER + Duration::from_secs(60);
        drop(Staging::create(&target, "2", later).unwrap());

        assert_eq!(names(home.path()), [".other.new-dead"]);
    }

    #[test]
    fn replaces_a_file_only_if_it_is_unchanged() {
        let home = tempfile::tempdir().unwrap();
        let file = home.path().join(".kube/config");

        assert!(replace_file(&file, None, b"one").unwrap());
        assert!(!replace_file(&file, None, b"two").unwrap());
        assert!(!replace_file(&file, Some(b"other"), b"two").unwrap());
        assert!(replace_file(&file, Some(b"one"), b"three").unwrap());

        assert_eq!(std::fs::read(&file).unwrap(), b"three");
        assert_eq!(names(file.parent().unwrap()), ["config"]);
        assert_eq!((mode(&file), mode(file.parent().unwrap())), (0o600, 0o700));
    }

    #[test]
    fn readers_never_see_a_recreated_file_missing_or_incomplete() {
        let home = tempfile::tempdir().unwrap();
        let file = home.path().join("launchpad.yaml");
        let content = vec![b'x'; 1 << 20];
        let write = || recreate_file(&file, &content).unwrap();
        write();

        std::thread::scope(|scope| {
            let writer = scope.spawn(|| (0..20).for_each(|_| write()));
            while !writer.is_finished() {
                assert_eq!(std::fs::read(&file).unwrap().len(), content.len());
            }
        });

        assert_eq!(names(home.path()), ["launchpad.yaml"]);
    }

    #[test]
    fn a_recreated_file_is_private_and_replaces_a_symlink() {
        let home = tempfile::tempdir().unwrap();
        let (shared, link) = (home.path().join("shared"), home.path().join("link"));
        create_file(&shared, 0o644, b"old").unwrap();
        std::os::unix::fs::symlink(&shared, &link).unwrap();

        recreate_file(&link, b"secret").unwrap();
        assert_eq!(std::fs::read(&shared).unwrap(), b"old");
        recreate_file(&shared, b"secret").unwrap();

        assert_eq!((mode(&link), mode(&shared)), (0o600, 0o600));
    }

    #[test]
    fn removes_temporary_files_of_killed_runs_only() {
        let home = tempfile::tempdir().unwrap();
        let place = home.path().join("plan.json");
        let in_use = temp_file_beside(&place).unwrap();
        let (file, abandoned) = temp_file_beside(&place).unwrap().keep().unwrap();
        file.unlock().unwrap();

        drop(temp_file_beside(&place).unwrap());

        assert!(in_use.path().exists() && !abandoned.exists());
    }

    #[test]
    fn resolves_dangling_symlinks_and_rejects_loops() {
        let home = tempfile::tempdir().unwrap();
        let link = home.path().join("link");
        std::os::unix::fs::symlink("dotfiles/config", &link).unwrap();
        let circle = home.path().join("circle");
        std::os::unix::fs::symlink("circle", &circle).unwrap();

        assert_eq!(
            resolve_links(&link).unwrap(),
            home.path().join("dotfiles/config")
        );
        assert_eq!(resolve_links(home.path()).unwrap(), home.path());
        assert!(resolve_links(&circle).is_err());
    }

    #[test]
    fn backup_copies_get_unique_names() {
        let home = tempfile::tempdir().unwrap();
        let file = home.path().join("config");

        let first = keep_copy(&file, PRIVATE, b"1").unwrap();
        let second = keep_copy(&file, PRIVATE, b"2").unwrap();

        assert_eq!(first, home.path().join("config.bak"));
        assert_eq!(second, home.path().join("config.bak-2"));
        assert_eq!(
            (std::fs::read(first).unwrap(), mode(&second)),
            (b"1".to_vec(), 0o600)
        );
    }
}
