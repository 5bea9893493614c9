//! `launchpad man`: generates the manual pages that packages install.

use std::path::PathBuf;

use clap::{Args, Command};

use crate::error::{CliError, DONE};
use crate::world::World;

#[derive(Debug, Clone, Args)]
pub(crate) struct ManArguments {
    /// Output directory
    #[arg(value_name = "DIRECTORY")]
    pub(crate) directory: PathBuf,
}

pub(crate) fn run(
    world: &mut World,
    arguments: &ManArguments,
    program: Command,
) -> Result<u8, CliError> {
    let directory = world.current_dir.join(&arguments.directory);
    let written = std::fs::create_dir_all(&directory)
        .and_then(|()| clap_mangen::generate_to(program, &directory));
    written.map_err(|source| CliError::Local {
        what: format!(
            "cannot write manual pages to `{}`",
            arguments.directory.display()
        ),
        source,
    })?;
    Ok(DONE)
}
