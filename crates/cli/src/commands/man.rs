//! `launchpad man`: generates the manual pages that packages install.

use crate::arguments::{ManArguments, command};
use crate::error::{CliError, DONE};
use crate::world::World;

pub(crate) fn run(world: &mut World, arguments: &ManArguments) -> Result<u8, CliError> {
    let directory = world.current_dir.join(&arguments.directory);
    let written = std::fs::create_dir_all(&directory)
        .and_then(|()| clap_mangen::generate_to(command(), &directory));
    written.map_err(|source| CliError::Local {
        what: format!(
            "cannot write manual pages to `{}`",
            arguments.directory.display()
        ),
        source,
    })?;
    Ok(DONE)
}
