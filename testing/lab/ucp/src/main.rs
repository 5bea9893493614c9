//! Runs the fake MKE against a real engine socket, as the program in the `mirantis/ucp*` images.
//!
//! The logic is in `fake-mke`; this crate performs the I/O. All images contain the same binary, and
//! the first argument selects its role.
//!
//! | module | holds |
//! |---|---|
//! | `world` | the process environment: variables, image, randomness |
//! | `drive` | the loop that connects the state machine to the engine |
//! | `engine` | a client for the engine API |
//! | `http` | HTTP requests to the engine |
//! | `view` | reads the state of the engine |
//! | `act` | applies changes to the engine and to local files |
//! | `tarball` | single-file tar archives |
//! | `certificate` | CAs and certificates |
//! | `serve` | the HTTPS API of a controller |
//! | `mke` | a controller session, for processes without access to an engine |
//! | `replica` | the HTTPS server of an MSR replica |
//! | `print` | output to stdout and stderr |

mod act;
mod certificate;
mod drive;
mod engine;
mod http;
mod mke;
mod print;
mod replica;
mod serve;
mod tarball;
mod view;
mod world;

#[cfg(test)]
mod fake;

use std::process::ExitCode;

use fake_mke::Command;
use fake_mke::command::Operation;
use fake_mke::msr::task::Task;
use tokio::signal::unix::{SignalKind, signal};

use crate::engine::Engine;

const SOCKET: &str = "/var/run/docker.sock";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let environment = world::environment();
    let command = match Command::parse(&arguments, &environment) {
        Ok(command) => command,
        Err(usage) => {
            print::plain(&usage.text);
            return ExitCode::from(usage.status);
        }
    };
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    match runtime {
        Ok(runtime) => ExitCode::from(runtime.block_on(run(command, environment))),
        Err(error) => {
            print::fatal(&format!("unable to start: {error}"));
            ExitCode::FAILURE
        }
    }
}

/// Runs the command until it finishes or a signal arrives. As PID 1 of a container, the process would ignore
/// SIGTERM and SIGINT without handlers.
async fn run(command: Command, environment: fake_mke::Environment) -> u8 {
    let signals = (
        signal(SignalKind::terminate()),
        signal(SignalKind::interrupt()),
    );
    let (Ok(mut terminate), Ok(mut interrupt)) = signals else {
        print::fatal("unable to wait for signals");
        return 1;
    };
    let is_role = is_role(command.operation);
    let work = async {
        let engine = Engine::at(SOCKET);
        let environment = match command.operation {
            Operation::Agent => world::agent_environment(&engine).await,
            _ => environment,
        };
        drive::to_the_end(engine, command, environment).await
    };
    tokio::select! {
        status = work => status,
        _ = terminate.recv() => if is_role { 0 } else { 143 },
        _ = interrupt.recv() => if is_role { 0 } else { 130 },
    }
}

/// Returns whether `operation` is a daemon, which exits with 0 when a signal stops it.
///
/// The uninstall agent is excluded, because its exit status 0 means that MKE was completely removed from the node.
fn is_role(operation: Operation) -> bool {
    match operation {
        Operation::Agent | Operation::Controller | Operation::Proxy => true,
        Operation::Msr(task) => matches!(task, Task::Serve | Task::Part),
        Operation::Install
        | Operation::Upgrade
        | Operation::UpgradeChecks
        | Operation::Backup
        | Operation::Restore
        | Operation::Uninstall
        | Operation::UninstallAgent
        | Operation::Images
        | Operation::DumpCerts
        | Operation::Id => false,
    }
}
