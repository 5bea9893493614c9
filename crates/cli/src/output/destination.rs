//! The writer for all output flags.
//!
//! Output goes to a temporary file first, so a failed command leaves the old file. A regular file
//! is then replaced atomically. Standard output (`-`) and error, devices and pipes receive a
//! copy.

use std::fs::{File, OpenOptions};
use std::io::{self, Seek as _, Write as _};
use std::path::{Path, PathBuf};

use localfile::private;
use tempfile::NamedTempFile;

use crate::error::CliError;
use crate::signals::next_signal;
use crate::world::{Stream, World};

/// A place that is reserved for an output. It holds no open file.
#[derive(Clone)]
pub(crate) struct Target {
    /// The absolute path, or `-` for standard output.
    path: PathBuf,
    /// Standard output or error, if the path is one of their names.
    stream: Option<Stream>,
}

/// An output that has not been written yet. Dropping it changes nothing.
pub(crate) struct Destination {
    target: Target,
    kind: Kind,
}

enum Kind {
    /// A regular file, with symbolic links resolved.
    File(PathBuf, NamedTempFile),
    /// A standard stream, a device or a pipe.
    Copied(File),
}

impl Target {
    /// Reserves the place of an output. Call this after reading the inputs.
    ///
    /// # Errors
    ///
    /// Fails if the command also uses the file for something else.
    pub(crate) fn claim(world: &World, given: &Path) -> Result<Self, CliError> {
        let path = world.current_dir.join(given);
        let is_dash = given.as_os_str() == "-";
        if !is_dash && !private::is_special(&path) {
            claim(world, &path)?;
        }
        // Renaming would replace the file that the shell has opened for appending.
        if is_dash || given == Path::new("/dev/stdout") || world.stdout.writes_to(&path) {
            let (path, stream) = (PathBuf::from("-"), Some(world.stdout.clone()));
            return claim(world, &path).map(|()| Self { path, stream });
        }
        let stream = world.stderr.writes_to(&path).then(|| world.stderr.clone());
        Ok(Self { path, stream })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn is_stdout(&self) -> bool {
        self.path == Path::new("-")
    }

    /// Creates the temporary file.
    pub(crate) fn open(self) -> Result<Destination, CliError> {
        let kind = if self.stream.is_some() || private::is_special(&self.path) {
            tempfile::tempfile().map(Kind::Copied)
        } else if self.path.is_dir() {
            Err(io::ErrorKind::IsADirectory.into())
        } else {
            let place = private::resolve_links(&self.path)?;
            private::create_private_dirs(place.parent().unwrap_or(&place))?;
            private::temp_file_beside(&place).map(|temporary| Kind::File(place, temporary))
        };
        let kind = kind.map_err(cannot_write(&self.path))?;
        Ok(Destination { target: self, kind })
    }

    fn receive(self, mut from: File) -> io::Result<()> {
        let mut to: Box<dyn io::Write> = match self.stream {
            Some(stream) => Box::new(stream),
            None => Box::new(OpenOptions::new().write(true).open(self.path)?),
        };
        from.rewind()?;
        io::copy(&mut from, &mut to)?;
        to.flush()
    }
}

impl Destination {
    /// Prepares an output. Call this after reading the inputs, and before the actual work.
    ///
    /// # Errors
    ///
    /// Fails if the command also uses the file for something else, or cannot write there.
    pub(crate) fn open(world: &mut World, given: &Path) -> Result<Self, CliError> {
        // In other commands, `--output json` selects a format.
        if given == Path::new("json") {
            world.say(
                "warning: writing to a file named `json`: this flag takes a path, not a format",
            );
        }
        Target::claim(world, given)?.open()
    }

    pub(crate) fn is_stdout(&self) -> bool {
        self.target.is_stdout()
    }

    /// Returns a handle for writing the output.
    pub(crate) fn file(&self) -> Result<File, CliError> {
        let file = match &self.kind {
            Kind::File(_, temporary) => temporary.as_file(),
            Kind::Copied(file) => file,
        };
        file.try_clone().map_err(|error| self.error(error))
    }

    /// Converts an error that occurred while writing to [`Self::file`].
    pub(crate) fn error(&self, source: io::Error) -> CliError {
        cannot_write(&self.target.path)(source)
    }

    /// Writes the whole output to the temporary file.
    pub(crate) fn stage(self, content: &[u8]) -> Result<Self, CliError> {
        let mut file = self.file()?;
        // Some file systems report a full disk only when they are synchronised.
        let written = file.write_all(content).and_then(|()| file.sync_all());
        written.map_err(|error| self.error(error))?;
        Ok(self)
    }

    /// Commits the output, and prints its path on stdout, unless the output itself goes there.
    pub(crate) async fn commit_and_print(self, world: &mut World) -> Result<(), CliError> {
        let line = (!self.is_stdout()).then(|| format!("{}\n", self.target.path.display()));
        commit_all(world, vec![self]).await?;
        line.map_or(Ok(()), |line| world.print(&line))
    }

    /// Commits the output. A pipe blocks until somebody reads, so the caller must handle signals.
    pub(crate) async fn commit(self) -> Result<(), CliError> {
        let failed = cannot_write(&self.target.path);
        let committed = match self.kind {
            Kind::File(place, temporary) => private::persist(temporary, &place),
            Kind::Copied(file) => {
                let copying = tokio::task::spawn_blocking(move || self.target.receive(file));
                copying.await.unwrap_or_else(|error| Err(error.into()))
            }
        };
        match committed {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
            committed => committed.map_err(failed),
        }
    }
}

/// Commits staged outputs. Files are renamed last, so that a failed copy leaves all the old ones.
pub(crate) async fn commit_all(
    world: &mut World,
    mut outputs: Vec<Destination>,
) -> Result<(), CliError> {
    outputs.sort_by_key(|output| matches!(output.kind, Kind::File(..)));
    for output in outputs {
        tokio::select! {
            biased;
            committed = output.commit() => committed?,
            Some(signal) = next_signal(&mut world.signals) => return Err(CliError::Interrupted(signal)),
        }
    }
    Ok(())
}

/// Records inputs that become known only after the outputs are reserved.
///
/// # Errors
///
/// Fails if one of them is an output.
pub(crate) fn protect(world: &World, inputs: &[PathBuf]) -> Result<(), CliError> {
    for input in inputs {
        let path = world.current_dir.join(input);
        if world.files.is_output(&path) {
            return Err(in_use(&path));
        }
        world.files.claim(&path);
    }
    Ok(())
}

fn claim(world: &World, path: &Path) -> Result<(), CliError> {
    // Connections read default keys, `config` and `known_hosts` without being told to.
    let ssh = world
        .home
        .iter()
        .filter_map(|home| home.join(".ssh").read_dir().ok());
    for entry in ssh.flatten().flatten() {
        world.files.claim(&entry.path());
    }
    match world.files.claim_output(path) {
        true => Ok(()),
        false => Err(in_use(path)),
    }
}

fn in_use(path: &Path) -> CliError {
    CliError::Usage(format!(
        "cannot write to `{}`: this command also uses it for something else",
        path.display()
    ))
    .hint("choose another file")
}

fn cannot_write(path: &Path) -> impl FnOnce(io::Error) -> CliError + use<> {
    let what = format!("cannot write `{}`", path.display());
    |source| CliError::Local { what, source }
}
