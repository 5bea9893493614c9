//! `launchpad fleet` on Windows, which lacks its control socket.

use crate::error::CliError;
use crate::simulate::fleet_arguments::FleetCommand;
use crate::world::World;

pub(crate) async fn run(_: &mut World, _: &FleetCommand) -> Result<u8, CliError> {
    let error = CliError::Usage("launchpad for Windows does not support `fleet`".to_owned());
    Err(error.hint("run this command in WSL; `rehearse` also works on Windows"))
}
