//! The writer for all output flags.
//!
//! Output goes to a temporary file first, so a failed command leaves the old file. A regular file
//! is then replaced atomically. Standard output (`-`), devices and pipes receive a copy.

use std::fs::{File, OpenOptions};
use std::io::{self, Seek as _, Write as _};
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;

use crate::error::CliError;
use crate::private;
use crate::signals::interruptible;
use crate::world::World;

/// An output that has not been written yet. Dropping it changes nothing.
pub(crate) struct Destination {
    /// The absolute path, or `-`.
    path: PathBuf,
    kind: Kind,
}

enum Kind {
    /// A regular file, with symbolic links resolved.
    File(PathBuf, NamedTempFile),
    /// A device or a pipe.
    Special(File),
    Stdout(File),
}

impl Destination {
    /// Prepares an output. Call this after reading the inputs, and before the actual work.
    ///
    /// # Errors
    ///
    /// Fails if the command also uses the file for something else, or cannot write there.
    pub(crate) fn open(world: &World, given: &Path) -> Result<Self, CliError> {
        // Following the link would replace the file that the shell has opened for appending.
        let is_stdout = given == Path::new("-") || given == Path::new("/dev/stdout");
        let path = match is_stdout {
            true => PathBuf::from("-"),
            false => world.current_dir.join(given),
        };
        let is_special = !is_stdout && private::is_special(&path);
        if !is_special {
            claim(world, &path)?;
        }
        let kind = if is_stdout {
            tempfile::tempfile().map(Kind::Stdout)
        } else if is_special {
            tempfile::tempfile().map(Kind::Special)
        } else if path.is_dir() {
            Err(io::ErrorKind::IsADirectory.into())
        } else {
            let place = private::resolve_links(&path)?;
            private::create_private_dirs(place.parent().unwrap_or(&place))?;
            private::temp_file_beside(&place).map(|temporary| Kind::File(place, temporary))
        };
        let kind = kind.map_err(cannot_write(&path))?;
        Ok(Self { path, kind })
    }

    pub(crate) fn is_stdout(&self) -> bool {
        matches!(self.kind, Kind::Stdout(_))
    }

    /// Returns a handle for writing the output.
    pub(crate) fn file(&self) -> Result<File, CliError> {
        let file = match &self.kind {
            Kind::File(_, temporary) => temporary.as_file(),
            Kind::Special(file) | Kind::Stdout(file) => file,
        };
        file.try_clone().map_err(|error| self.error(error))
    }

    /// Converts an error that occurred while writing to [`Self::file`].
    pub(crate) fn error(&self, source: io::Error) -> CliError {
        cannot_write(&self.path)(source)
    }

    /// Writes the whole output and commits it.
    pub(crate) async fn write(self, world: &mut World, content: &[u8]) -> Result<(), CliError> {
        let written = self.file()?.write_all(content);
        written.map_err(|error| self.error(error))?;
        self.commit(world).await
    }

    /// Commits the output, and prints its path on stdout, unless the output itself goes there.
    pub(crate) async fn commit_and_print(self, world: &mut World) -> Result<(), CliError> {
        let line = (!self.is_stdout()).then(|| format!("{}\n", self.path.display()));
        self.commit(world).await?;
        line.map_or(Ok(()), |line| world.print(&line))
    }

    async fn commit(self, world: &mut World) -> Result<(), CliError> {
        let (path, mut stdout) = (self.path.clone(), world.stdout.clone());
        let copy = |mut from: File, to: &mut dyn io::Write| {
            from.rewind()?;
            io::copy(&mut from, to)?;
            to.flush()
        };
        // A pipe blocks until somebody reads from it.
        let committed = match self.kind {
            Kind::File(place, temporary) => private::persist(temporary, &place),
            Kind::Stdout(file) => interruptible(world, move || copy(file, &mut stdout)).await?,
            Kind::Special(file) => {
                let write = move || copy(file, &mut OpenOptions::new().write(true).open(path)?);
                interruptible(world, write).await?
            }
        };
        match committed {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
            committed => committed.map_err(cannot_write(&self.path)),
        }
    }
}

/// Reserves a path for an output.
///
/// # Errors
///
/// Fails if the command also uses the file for something else.
pub(crate) fn claim(world: &World, path: &Path) -> Result<(), CliError> {
    // Connections read default keys, `config` and `known_hosts` without being told to.
    let ssh = world
        .home
        .iter()
        .filter_map(|home| home.join(".ssh").read_dir().ok());
    for entry in ssh.flatten().flatten() {
        world.files.claim(&entry.path());
    }
    match world.files.claim(path) {
        true => Ok(()),
        false => Err(CliError::Usage(format!(
            "cannot write to `{}`: this command also uses it for something else\n  hint: name another file",
            path.display()
        ))),
    }
}

fn cannot_write(path: &Path) -> impl FnOnce(io::Error) -> CliError {
    let what = format!("cannot write `{}`", path.display());
    |source| CliError::Local { what, source }
}
