//! The `launchpad` command line.
//!
//! [`run()`] takes a [`World`] (environment, directories, streams, signals, clock, connections) and
//! the arguments, and returns an exit status, so tests can run every command unmodified. This is
//! the only crate that prints errors.
//!
//! A module imports only modules that are listed above it; a test enforces this.
//!
//! | module | contents |
//! |---|---|
//! | `sys` | code that depends on the operating system |
//! | [`error`] | errors outside a run, and exit statuses |
//! | [`world`] | the external dependencies of the program |
//! | `signals` | signal handling for blocking operations |
//! | `options` | the options that several commands share |
//! | `input` | the configuration, other input files, and credentials from the environment |
//! | `output` | plans and JSON on standard output, and the files of output flags |
//! | `state` | which local runs, backups and client bundles belong to a configuration |
//! | `backups` | the directory, passphrase and messages for the crate `backups` |
//! | `run` | one run of phases: connections, consent, sinks, result |
//! | `hosts` | per-host commands: selection, concurrency, results |
//! | `commands` | one file per command, with its arguments |
//! | `simulate` | `rehearse` and `fleet`, which call [`run()`] again with simulated hosts |
//! | `arguments` | the command line definition, including legacy syntax |
//! | `real`, `main` | the binary, with the real [`World`] |

mod arguments;
mod backups;
mod commands;
pub mod error;
mod hosts;
mod input;
mod options;
mod output;
mod run;
mod signals;
#[cfg(feature = "fleet")]
pub mod simulate;
mod state;
mod sys;
pub mod world;

use std::ffi::OsString;
use std::io::Write as _;
use std::pin::Pin;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{ColorChoice, FromArgMatches as _};
use futures_util::future::BoxFuture;
use serde_json::json;

use crate::arguments::{Arguments, Command, Recipients, normalise};
use crate::commands::check::CheckCommand;
use crate::error::CliError;
use crate::run::notify::notify;
use crate::run::outcome::Outcome;
pub use crate::world::World;

/// A run spawns many small tasks, and a rehearsal adds those of the simulated hosts. With the libc
/// allocator, a rehearsal spent half its time allocating and used a third more memory
/// (`./dev bench`). The musl allocator is slower still.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The commit that launchpad was built from, or `unknown`.
pub const COMMIT: &str = match option_env!("LAUNCHPAD_COMMIT") {
    Some(commit) => commit,
    None => "unknown",
};

/// Returns the command line definition, from which the reference of commands is generated.
pub fn definition() -> clap::Command {
    arguments::command()
}

/// Runs a command line, including the program name, and returns the exit status.
pub fn run(world: World, arguments: Vec<OsString>) -> BoxFuture<'static, u8> {
    // Boxing here compiles the command futures once instead of once per binary and test.
    Box::pin(dispatch(world, arguments))
}

async fn dispatch(mut world: World, arguments: Vec<OsString>) -> u8 {
    world.command_line = arguments::repeated(&arguments, world.stderr.is_terminal);
    let mut program = arguments::command();
    let arguments = normalise(&program, arguments);
    let mut recipients = Recipients::of(&program, &arguments);
    if let Err(error) = arguments::refuse_redacted(&arguments) {
        recipients
            .notify
            .take_if(|line| line.contains(rig::redact::REDACTED));
        world.say(&error.text());
        return report_error(&mut world, &recipients, &error).await;
    }
    let matches = program.try_get_matches_from_mut(arguments);
    if let Ok(matches) = &matches {
        world
            .kept_flags
            .get_or_insert_with(|| arguments::kept_flags(&program, matches));
    }
    let parsed = matches.and_then(|matches| Arguments::from_arg_matches(&matches));
    let parsed = match parsed {
        Ok(parsed) => parsed.with_positional_config(),
        Err(error) => return usage(&mut world, &recipients, &error).await,
    };
    world.is_quiet |= parsed.quiet;
    if parsed.color != ColorChoice::Auto {
        world.color = parsed.color;
    }
    let result = match parsed.command {
        Command::Init(arguments) => boxed(|| commands::init::run(&mut world, &arguments)).await,
        Command::Apply(arguments) => boxed(|| commands::apply::run(&mut world, &arguments)).await,
        Command::Plan(arguments) => boxed(|| commands::plan::run(&mut world, &arguments)).await,
        Command::Move(arguments) => {
            boxed(|| commands::move_service::run(&mut world, &arguments)).await
        }
        Command::Patch(arguments) => boxed(|| commands::patch::run(&mut world, &arguments)).await,
        Command::Roll(arguments) => boxed(|| commands::roll::run(&mut world, &arguments)).await,
        Command::Backup(arguments) => boxed(|| commands::backup::run(&mut world, &arguments)).await,
        Command::Restore(arguments) => {
            boxed(|| commands::restore::run(&mut world, &arguments)).await
        }
        Command::Recover(arguments) => {
            boxed(|| commands::recover::run(&mut world, &arguments)).await
        }
        Command::Bundle(arguments) => boxed(|| commands::bundle::run(&mut world, &arguments)).await,
        Command::Reset(arguments) => boxed(|| commands::reset::run(&mut world, &arguments)).await,
        Command::Migrate(arguments) => {
            boxed(|| commands::migrate::run(&mut world, &arguments)).await
        }
        Command::Status(arguments) => boxed(|| commands::status::run(&mut world, &arguments)).await,
        Command::Describe(arguments) => {
            boxed(|| commands::describe::run(&mut world, &arguments)).await
        }
        Command::Runs(arguments) => boxed(|| commands::runs::run(&mut world, &arguments)).await,
        Command::Report(arguments) => boxed(|| commands::report::run(&mut world, &arguments)).await,
        Command::SupportBundle(arguments) => {
            boxed(|| commands::support_bundle::run(&mut world, &arguments)).await
        }
        Command::Validate(arguments) => {
            boxed(|| commands::validate::run(&mut world, &arguments)).await
        }
        Command::Explain(arguments) => commands::explain::run(&mut world, &arguments),
        Command::Exec(arguments) => boxed(|| commands::exec::run(&mut world, &arguments)).await,
        Command::Check(CheckCommand::Cluster(arguments)) => {
            boxed(|| commands::check::cluster::run(&mut world, &arguments)).await
        }
        Command::Check(CheckCommand::Settings(arguments)) => {
            boxed(|| commands::check::settings::run(&mut world, &arguments)).await
        }
        Command::Check(CheckCommand::Ports(arguments)) => {
            boxed(|| commands::check::ports::run(&mut world, &arguments)).await
        }
        Command::Check(CheckCommand::Ssh(arguments)) => {
            boxed(|| commands::check::ssh::run(&mut world, &arguments)).await
        }
        Command::Tunnel(arguments) => boxed(|| commands::tunnel::run(&mut world, &arguments)).await,
        Command::Upload(arguments) => boxed(|| commands::upload::run(&mut world, &arguments)).await,
        Command::Download(arguments) => {
            boxed(|| commands::download::run(&mut world, &arguments)).await
        }
        #[cfg(feature = "fleet")]
        Command::Fleet(command) => boxed(|| simulate::fleet::run(&mut world, &command)).await,
        #[cfg(feature = "fleet")]
        Command::Rehearse(arguments) => {
            boxed(|| simulate::rehearse::run(&mut world, &arguments)).await
        }
        Command::Register(arguments) => commands::register::run(&mut world, &arguments),
        Command::Completion(arguments) => {
            commands::completion::run(&mut world, &arguments, definition())
        }
        Command::Man(arguments) => commands::man::run(&mut world, &arguments, definition()),
        Command::Schema => commands::schema::run(&mut world),
        Command::Version => commands::version::run(&mut world),
        Command::ClientConfig(arguments) => {
            boxed(|| commands::client_config::run(&mut world, &arguments)).await
        }
        Command::DownloadBundle(arguments) => {
            world.say("warning: `download-bundle` was renamed to `client-config`");
            boxed(|| commands::client_config::run(&mut world, &arguments)).await
        }
        Command::DownloadLaunchpad => Err(CliError::NoDownload),
    };
    match result {
        Ok(status) => status,
        Err(mut error) => {
            if matches!(error, CliError::Config(_)) {
                error = signals::interruption(&mut world).await.unwrap_or(error);
            }
            world.say(&error.text());
            report_error(&mut world, &recipients, &error).await
        }
    }
}

/// Creates a future in its own stack frame. Without optimisation, the frame of [`dispatch`] would have room for those
/// of all commands: 500 KiB.
fn boxed<F: Future>(create: impl FnOnce() -> F) -> Pin<Box<F>> {
    Box::pin(create())
}

/// Prints help to stdout or a usage error to stderr, and returns the exit status.
async fn usage(world: &mut World, recipients: &Recipients, error: &clap::Error) -> u8 {
    let context = [ContextKind::InvalidSubcommand, ContextKind::InvalidArg];
    let text = match context.map(|kind| error.get(kind)) {
        [Some(ContextValue::String(word)), _] => arguments::suggest_command(word),
        [_, Some(ContextValue::String(flag))] if error.kind() == ErrorKind::UnknownArgument => {
            arguments::suggest_flag(&recipients.command, flag)
        }
        _ => None,
    };
    let text = text.unwrap_or_else(|| error.render().to_string());
    match error.kind() {
        ErrorKind::DisplayHelp
        | ErrorKind::DisplayVersion
        | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            // Ignore a broken pipe: the reader does not need more output.
            let _ = world.stdout.write_all(text.as_bytes());
            let _ = world.stdout.flush();
            error::DONE
        }
        _ => {
            world.say(text.trim_end());
            // The first paragraph has the problem; the others have the usage.
            let problem = text.split("\n\n").next().unwrap_or_default();
            let words = problem
                .split_whitespace()
                .skip_while(|word| *word == "error:");
            let error = CliError::Usage(Vec::from_iter(words).join(" "));
            report_error(world, recipients, &error).await
        }
    }
}

/// Reports an error to the recipients that have received no result yet. Returns the exit status.
async fn report_error(world: &mut World, recipients: &Recipients, error: &CliError) -> u8 {
    let outcome = Outcome::of_error(world, &recipients.command, error);
    if recipients.wants_json && !world.stdout.has_output() {
        // One line, because some commands print an object per line. The error is already on stderr.
        let _ = world.print(&format!("{}\n", json!(outcome)));
    }
    if let Some(line) = &recipients.notify
        && !world.invocation.has_notified
    {
        notify(world, line, &outcome).await;
    }
    outcome.status
}
