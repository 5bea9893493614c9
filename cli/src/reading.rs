//! Reads a configuration from a file or standard input, with a size limit.

use std::io;
use std::path::Path;

use config::Source;

use crate::error::CliError;
use crate::limited::{self, read_file};
use crate::signals::interruptible;
use crate::world::World;

/// Reads the given configuration, or the default file in the current directory. Also returns its
/// path (`-` for standard input), for use in a command line that repeats the run.
pub(crate) async fn read(
    world: &mut World,
    given: Option<&str>,
) -> Result<(Source, String), CliError> {
    if given == Some("-") {
        let stdin = std::mem::replace(&mut world.stdin, Box::new(io::empty()));
        let text = interruptible(world, move || {
            limited::read(stdin, config::MAX_DOCUMENT_SIZE)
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
    // Reading from a pipe (`<(command)`) may block.
    let text = if full.is_file() {
        read_file(&full, config::MAX_DOCUMENT_SIZE)
    } else {
        interruptible(world, move || read_file(&full, config::MAX_DOCUMENT_SIZE)).await?
    };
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
