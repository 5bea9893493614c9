//! Connects the user's terminal to a shell or an interactive command on a host.

use product::run::failure::explain_briefly;
use rig::connection::{Interactive, Process, Terminal};
use rig::{CommandError, ConnectionError, ExitStatus};
use tokio::io::AsyncWriteExt as _;

use crate::error::{self, CliError};
use crate::hosts::reach::Hosts;
use crate::hosts::results::{self, Ended, Outcome};
use crate::hosts::selection::SelectedHost;
use crate::world::{RawTerminal, World};

/// Ctrl-C.
const SIGINT: i32 = 2;

/// The interactive command to run.
pub(super) struct Request<'a> {
    /// The command and its arguments. If empty, a shell is opened.
    pub(super) command: &'a [String],
    /// Whether to run as root.
    pub(super) elevated: bool,
}

/// Connects the terminal to a host until the remote process exits.
pub(super) async fn run(
    world: &mut World,
    hosts: &Hosts,
    chosen: &SelectedHost,
    request: &Request<'_>,
) -> Result<u8, CliError> {
    let terminal = Terminal {
        kind: world.var("TERM").unwrap_or("xterm").to_owned(),
        size: world.terminal.size().map_err(no_terminal)?,
    };
    let opened = tokio::select! {
        opened = hosts.open(0, chosen) => opened,
        Some(signal) = world.signals.recv() => return Err(CliError::Interrupted(signal)),
    };
    let host = match opened {
        Ok(host) => host,
        Err(failure) => {
            return Ok(report_outcome(
                world,
                chosen,
                Ended::Failed(Box::new(failure)),
            ));
        }
    };
    let started = tokio::select! {
        started = host.interact(request.command, request.elevated, &terminal) => started,
        Some(signal) = world.signals.recv() => return Err(CliError::Interrupted(signal)),
    };
    let ended = match started {
        Ok(Interactive::Streams(process)) => {
            let raw = world.terminal.take_over().map_err(no_terminal)?;
            streams(world, process, raw).await
        }
        Ok(Interactive::Program(program)) => Ok(run_local_program(world, program).await?),
        Err(error) => Err(error),
    };
    host.close().await;
    let ended = match ended {
        Ok(status) => Ended::Status(status),
        Err(error) => {
            let failure = explain_briefly("cannot forward the terminal to the host", &error);
            Ended::Failed(Box::new(failure.on_host(&chosen.name)))
        }
    };
    Ok(report_outcome(world, chosen, ended))
}

fn no_terminal(source: std::io::Error) -> CliError {
    CliError::Local {
        what: "cannot use the terminal".to_owned(),
        source,
    }
}

fn report_outcome(world: &mut World, chosen: &SelectedHost, ended: Ended) -> u8 {
    let outcomes = [Outcome::of(&chosen.name, ended)];
    if let Some(text) = results::summary(&outcomes) {
        world.say(&text);
    }
    results::status(&outcomes)
}

/// Forwards keystrokes to the host and output to the terminal. Ctrl-C is forwarded like any key.
async fn streams(
    world: &mut World,
    process: Process,
    raw: RawTerminal,
) -> Result<ExitStatus, CommandError> {
    let Process {
        mut stdin,
        mut stdout,
        mut stderr,
        exit,
    } = process;
    let RawTerminal {
        mut input,
        mut output,
        restore_guard,
    } = raw;
    let keys = async {
        // Treat a closed terminal window as EOF.
        let _ = tokio::io::copy(&mut input, &mut stdin).await;
        let _ = stdin.shutdown().await;
        std::future::pending::<()>().await;
    };
    let shown = async {
        let _ = tokio::io::copy(&mut stdout, &mut output).await;
        // A PTY has a single output stream, so anything on stderr comes from the server.
        let _ = tokio::io::copy(&mut stderr, &mut output).await;
        let _ = output.flush().await;
        exit.await
    };
    let ended = tokio::select! {
        ended = shown => ended,
        () = keys => Ok(ExitStatus::Code(0)),
        Some(signal) = world.signals.recv() => {
            let number = u32::from(error::signalled(signal));
            Ok(ExitStatus::Code(number))
        }
    };
    drop(restore_guard);
    ended.map_err(|source: ConnectionError| CommandError::Connection {
        command: "terminal".to_owned(),
        source,
    })
}

/// Runs a local program that uses the terminal directly. The program receives Ctrl-C from the
/// terminal, so SIGINT is not forwarded.
async fn run_local_program(
    world: &mut World,
    program: std::process::Command,
) -> Result<ExitStatus, CliError> {
    let name = program.get_program().to_string_lossy().into_owned();
    let failed = |source| CliError::Local {
        what: format!("cannot run `{name}`"),
        source,
    };
    let mut program = tokio::process::Command::from(program);
    let mut child = program.kill_on_drop(true).spawn().map_err(&failed)?;
    let status = loop {
        tokio::select! {
            status = child.wait() => break status.map_err(&failed)?,
            Some(signal) = world.signals.recv() => {
                if signal != SIGINT {
                    child.start_kill().map_err(&failed)?;
                }
            }
        }
    };
    Ok(match (status.code(), rig::signal_of(status)) {
        (Some(code), _) => ExitStatus::Code(code.unsigned_abs()),
        (None, Some(signal)) => ExitStatus::Signal(signal.to_string()),
        (None, None) => ExitStatus::Code(u32::from(error::FAILED)),
    })
}
