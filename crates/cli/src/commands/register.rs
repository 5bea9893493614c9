//! `launchpad register`: a no-op, kept for compatibility with older scripts.

use crate::arguments::RegisterArguments;
use crate::error::{CliError, DONE};
use crate::world::World;

pub(crate) fn run(world: &mut World, _arguments: &RegisterArguments) -> Result<u8, CliError> {
    world.inform("No registration is needed, and launchpad sends nothing to Mirantis.");
    Ok(DONE)
}
