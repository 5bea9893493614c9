//! The operations, one per file, each written as sequential code.
//!
//! | file | holds |
//! |---|---|
//! | `agent` | the agent, which reconciles the containers of a node |
//! | `backup` | `backup` |
//! | `certificates` | `dump-certs` |
//! | `deploy` | agent services, image pulls and waiting; shared by install and upgrade |
//! | `identity` | `id` |
//! | `install` | `install` |
//! | `listing` | `images` |
//! | `restore` | `restore` |
//! | `serving` | the start of a controller |
//! | `uninstall` | `uninstall-ucp` and its per-node agent |
//! | `upgrade` | `upgrade`, `upgrade checks` |

mod agent;
mod backup;
mod certificates;
mod deploy;
mod identity;
mod install;
mod listing;
pub(crate) mod restore;
mod serving;
mod uninstall;
mod upgrade;

use crate::command::{Command, Operation, World};
use crate::fault::{Faults, Point};
use crate::image::Release;
use crate::log::{Level, Line};
use crate::mailbox::{End, Mailbox, Next};
use crate::msr;
use crate::stage::{Stage, Stop};

/// Runs an operation to completion.
pub(crate) async fn run(mailbox: Mailbox, command: Command, world: World) -> End {
    let faults = match Faults::parse(&command.flags) {
        Ok(faults) => faults,
        Err(problem) => {
            mailbox.print(Line::log(Level::Fatal, problem));
            return Next::Exit(1);
        }
    };
    let stage = Stage {
        mailbox,
        flags: command.flags,
        release: Release::of(&world.image),
        world,
        faults,
    };
    match carry_out(&stage, command.operation).await {
        Ok(end) => end,
        Err(Stop::Exit(status)) => Next::Exit(status),
        Err(Stop::Fatal(message)) => {
            stage.say(Level::Fatal, message);
            Next::Exit(1)
        }
    }
}

async fn carry_out(stage: &Stage, operation: Operation) -> Result<End, Stop> {
    stage.pass(Point::Started).await?;
    match operation {
        Operation::Install => install::run(stage).await?,
        Operation::Upgrade => upgrade::run(stage).await?,
        Operation::UpgradeChecks => upgrade::check(stage).await?,
        Operation::Backup => backup::run(stage).await?,
        Operation::Restore => restore::run(stage).await?,
        Operation::Uninstall => uninstall::run(stage).await?,
        Operation::Images => listing::run(stage).await?,
        Operation::DumpCerts => certificates::run(stage).await?,
        Operation::Id => identity::run(stage).await?,
        Operation::Agent => return agent::run(stage).await,
        Operation::UninstallAgent => uninstall::clear_node(stage).await?,
        Operation::Controller => return serving::run(stage).await,
        Operation::Proxy => return Ok(Next::Idle),
        Operation::Msr(task) => return msr::run(stage, task).await,
    }
    stage.pass(Point::Finished).await?;
    Ok(Next::Exit(0))
}
