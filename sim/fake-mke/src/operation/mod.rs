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

use crate::command::{Command, Operation, ProcessContext};
use crate::context::{OperationContext, Stop};
use crate::fault::{Faults, Point};
use crate::image::Release;
use crate::log::{Level, Line};
use crate::mailbox::{End, Mailbox, Next};
use crate::msr;

/// Runs an operation to completion.
pub(crate) async fn run(mailbox: Mailbox, command: Command, world: ProcessContext) -> End {
    let faults = match Faults::parse(&command.flags) {
        Ok(faults) => faults,
        Err(problem) => {
            mailbox.print(Line::log(Level::Fatal, problem));
            return Next::Exit(1);
        }
    };
    let context = OperationContext {
        mailbox,
        flags: command.flags,
        release: Release::of(&world.image),
        world,
        faults,
    };
    match carry_out(&context, command.operation).await {
        Ok(end) => end,
        Err(Stop::Exit(status)) => Next::Exit(status),
        Err(Stop::Fatal(message)) => {
            context.say(Level::Fatal, message);
            Next::Exit(1)
        }
    }
}

async fn carry_out(context: &OperationContext, operation: Operation) -> Result<End, Stop> {
    context.pass(Point::Started).await?;
    match operation {
        Operation::Install => install::run(context).await?,
        Operation::Upgrade => upgrade::run(context).await?,
        Operation::UpgradeChecks => upgrade::check(context).await?,
        Operation::Backup => backup::run(context).await?,
        Operation::Restore => restore::run(context).await?,
        Operation::Uninstall => uninstall::run(context).await?,
        Operation::Images => listing::run(context).await?,
        Operation::DumpCerts => certificates::run(context).await?,
        Operation::Id => identity::run(context).await?,
        Operation::Agent => return agent::run(context).await,
        Operation::UninstallAgent => uninstall::clear_node(context).await?,
        Operation::Controller => return serving::run(context).await,
        Operation::Proxy => return Ok(Next::Idle),
        Operation::Msr(task) => return msr::run(context, task).await,
    }
    context.pass(Point::Finished).await?;
    Ok(Next::Exit(0))
}
