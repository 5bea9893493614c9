//! Reads the input files of a command.

use std::fs::File;
use std::io;
use std::path::Path;

use config::Source;

use crate::error::CliError;
use crate::signals::interruptible;
use crate::world::World;

/// Reads the given configuration, or the default file in the current directory. Also returns its
/// path (`-` for standard input), for use in a command line that repeats the run.
pub(crate) async fn read(
    world: &mut World,
    given: Option<&str>,
) -> Result<(Source, String), CliError> {
    if given == Some("-") {
        world.files.claim(Path::new("/dev/stdin"));
        let stdin = std::mem::replace(&mut world.stdin, Box::new(io::empty()));
        let text = interruptible(world, move || {
            textfile::read_start(stdin, config::MAX_DOCUMENT_SIZE)
        })
        .await?
        .map_err(|source| CliError::Local {
            what: "cannot read the configuration from standard input".to_owned(),
            source,
        })?;
        let name = config::STDIN.to_owned();
        return Ok((Source { name, text }, "-".to_owned()));
    }
    let path = config::locate(given.map(Path::new), world)?;
    let full = world.current_dir.join(&path);
    let text = blocking(world, &full, |path| {
        textfile::read_start(File::open(path)?, config::MAX_DOCUMENT_SIZE)
    });
    let text = text.await?;
    let text = text.map_err(|source| CliError::Read {
        path: path.clone(),
        source,
    })?;
    let name = path.display().to_string();
    Ok((
        Source {
            name: name.clone(),
            text,
        },
        name,
    ))
}

/// Reads a text file of at most `limit` bytes. `what` describes it, as in "the plan".
pub(crate) async fn text(
    world: &mut World,
    what: &str,
    path: &Path,
    limit: usize,
) -> Result<String, CliError> {
    let full = world.current_dir.join(path);
    let text = blocking(world, &full, move |path| textfile::read(path, limit)).await?;
    let what = format!("cannot read {what} `{}`", path.display());
    text.map_err(|source| match source.kind() {
        io::ErrorKind::FileTooLarge | io::ErrorKind::InvalidData => {
            CliError::Usage(format!("{what}: {source}"))
        }
        _ => CliError::Local { what, source },
    })
}

/// Runs `read` on an input. A pipe (`<(command)`) may block, so a signal ends the wait for it.
async fn blocking<T: Send + 'static>(
    world: &mut World,
    path: &Path,
    read: impl FnOnce(&Path) -> T + Send + 'static,
) -> Result<T, CliError> {
    world.files.claim(path);
    if path.is_file() {
        return Ok(read(path));
    }
    let path = path.to_owned();
    interruptible(world, move || read(&path)).await
}
