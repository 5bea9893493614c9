//! `launchpad register`: a no-op, kept for compatibility with older scripts.

use clap::Args;

use crate::error::{CliError, DONE};
use crate::options::Common;
use crate::world::World;

#[derive(Debug, Clone, Args)]
pub(crate) struct RegisterArguments {
    /// Your name
    #[arg(long, short = 'n')]
    pub(crate) name: Option<String>,
    /// Your company
    #[arg(long, short = 'c')]
    pub(crate) company: Option<String>,
    /// Your email address
    #[arg(long, short = 'e')]
    pub(crate) email: Option<String>,
    /// Values that older scripts pass after `-a`
    #[arg(hide = true)]
    pub(crate) accepted: Vec<String>,
    #[command(flatten)]
    pub(crate) common: Common,
}

pub(crate) fn run(world: &mut World, _arguments: &RegisterArguments) -> Result<u8, CliError> {
    world.inform("No registration is needed, and launchpad sends nothing to Mirantis.");
    Ok(DONE)
}
