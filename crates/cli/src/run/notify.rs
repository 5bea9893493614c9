//! `--notify COMMAND`: runs a user command when a command ends, even before its run.
//!
//! The command receives the outcome in environment variables, without secrets. Its result does not
//! affect the result of the run.

use std::io::{self, Read};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::Duration;

use phase::Ending;
use report::elapsed::Elapsed;
use report::errors::one_line;
use report::printable::printable;
use rig::OwnGroup as _;

use crate::error::CliError;
use crate::run::outcome::Outcome;
use crate::signals::interruptible;
use crate::sys;
use crate::world::World;

/// Timeout for the command.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Grace period for reading output after the command exits. Its children may keep the pipes open.
const LINGER: Duration = Duration::from_millis(500);
/// Maximum output to show, in bytes.
const MAX_OUTPUT: usize = 16 * 1024;
/// Variables with launchpad's own secrets, which are not passed to the command.
const SECRETS: &[&str] = &[
    "LAUNCHPAD_SSH_PASSWORD",
    config::PASSWORD_VARIABLE,
    "MKE_BACKUP_PASSPHRASE",
    "REGISTRY_PASSWORD",
    "MKE_REGISTRY_PASSWORD",
    "MSR_REGISTRY_PASSWORD",
];

/// Runs the command in the user's shell and prints its output. A failure is only a warning.
pub(crate) async fn notify(world: &mut World, line: &str, outcome: &Outcome) {
    world.invocation.has_notified = true;
    let mut environment = world.environment.clone();
    let configured = &world.invocation.secret_variables;
    environment.retain(|name, _| !SECRETS.contains(&name.as_str()) && !configured.contains(name));
    for (name, value) in variables(outcome) {
        match value {
            Some(value) => environment.insert(name.to_owned(), value.replace('\0', "")),
            // It may hold the result of a run whose own command has started this one.
            None => environment.remove(name),
        };
    }
    let shell = world.var("SHELL").filter(|shell| shell.starts_with('/'));
    let mut command = rig::local_shell(shell, line);
    command
        .current_dir(&world.current_dir)
        .env_clear()
        .envs(environment)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    // Ctrl-C should reach only launchpad, which then kills the whole process group.
    command.in_own_group();
    let problem = match run(world, command).await {
        Ok(Ended::Exited(status)) if status.success() => return,
        Ok(Ended::Exited(status)) => format!("it ended with {status}"),
        Ok(Ended::TimedOut) => format!("it timed out after {} s", TIMEOUT.as_secs()),
        Ok(Ended::Interrupted) => "it was interrupted".to_owned(),
        Err(error) => error.to_string(),
    };
    world.say(&format!(
        "warning: the command of `--notify` failed: {problem}"
    ));
}

/// How the command ended.
enum Ended {
    Exited(ExitStatus),
    TimedOut,
    Interrupted,
}

async fn run(world: &mut World, mut command: Command) -> io::Result<Ended> {
    let mut child = command.spawn()?;
    let group = child.id();
    let outputs = [
        child.stdout.take().map(follow),
        child.stderr.take().map(follow),
    ];
    let (sender, ended) = channel();
    std::thread::spawn(move || {
        // The receiver is dropped if launchpad has stopped waiting.
        let _ = sender.send(child.wait());
    });
    let end = move || sys::kill_group(group);
    let waited = interruptible(world, move || match ended.recv_timeout(TIMEOUT) {
        Ok(status) => status.map(Ended::Exited),
        Err(RecvTimeoutError::Timeout | RecvTimeoutError::Disconnected) => Ok(Ended::TimedOut),
    });
    let waited = waited.await;
    if !matches!(waited, Ok(Ok(Ended::Exited(_)))) {
        end();
    }
    let shown = move || {
        outputs
            .into_iter()
            .flatten()
            .map(|output| collect(&output))
            .collect::<Vec<_>>()
    };
    let shown = tokio::task::spawn_blocking(shown).await.unwrap_or_default();
    for output in shown {
        for line in String::from_utf8_lossy(&output).lines() {
            world.say(&printable(line));
        }
    }
    match waited {
        Ok(ended) => ended,
        Err(CliError::Interrupted(_)) => Ok(Ended::Interrupted),
        Err(error) => Err(io::Error::other(error)),
    }
}

/// Reads a stream to EOF on a separate thread, and forwards the first `MAX_OUTPUT` bytes.
fn follow(mut stream: impl Read + Send + 'static) -> Receiver<Vec<u8>> {
    let (sender, receiver) = channel();
    std::thread::spawn(move || {
        let mut left = MAX_OUTPUT;
        let mut buffer = [0; 4096];
        while let Ok(length @ 1..) = stream.read(&mut buffer) {
            let kept = length.min(left);
            left -= kept;
            // Keep reading even without a receiver, so that the command does not block.
            let _ = sender.send(buffer[..kept].to_vec());
        }
    });
    receiver
}

fn collect(output: &Receiver<Vec<u8>>) -> Vec<u8> {
    let mut all = Vec::new();
    while let Ok(part) = output.recv_timeout(LINGER) {
        all.extend(part);
        if all.len() >= MAX_OUTPUT {
            break;
        }
    }
    all
}

/// Returns the outcome as environment variables.
fn variables(outcome: &Outcome) -> Vec<(&'static str, Option<String>)> {
    let id = outcome.failures.first().and_then(|it| it.id.clone());
    vec![
        ("LAUNCHPAD_RESULT", Some(word(outcome.result).to_owned())),
        ("LAUNCHPAD_STATUS", Some(outcome.status.to_string())),
        (
            "LAUNCHPAD_SECONDS",
            Some((outcome.duration_ms / 1000).to_string()),
        ),
        ("LAUNCHPAD_STEPS", Some(outcome.steps_done.to_string())),
        ("LAUNCHPAD_MESSAGE", Some(message(outcome))),
        ("LAUNCHPAD_ERROR", id),
        ("LAUNCHPAD_RUN", outcome.run_id.clone()),
        ("LAUNCHPAD_COMMAND", Some(outcome.command.clone())),
        ("LAUNCHPAD_CLUSTER", outcome.cluster.clone()),
        ("LAUNCHPAD_DIRECTORY", outcome.directory.clone()),
    ]
}

/// Formats the outcome and the first failure as one line.
fn message(outcome: &Outcome) -> String {
    let cluster = outcome.cluster.as_ref().map(|name| format!(" on {name}"));
    let when = match outcome.run_id {
        Some(_) => format!("after {}", Elapsed(outcome.duration_ms)),
        None => "before it started".to_owned(),
    };
    let message = match &outcome.verdict {
        Some(verdict) => format!("launchpad {} on {verdict}", outcome.command),
        None => format!(
            "launchpad {}{}: {} {when}",
            outcome.command,
            cluster.unwrap_or_default(),
            word(outcome.result)
        ),
    };
    // Before the run, the failure of an interrupt only repeats the result.
    let is_repeated = outcome.run_id.is_none() && outcome.result == Ending::Interrupted;
    match outcome.failures.first().filter(|_| !is_repeated) {
        Some(failure) => format!("{message}: {}", one_line(failure)),
        None => message,
    }
}

fn word(ending: Ending) -> &'static str {
    match ending {
        Ending::Done => "done",
        Ending::Planned => "planned",
        Ending::Partial => "partial",
        Ending::Failed => "failed",
        Ending::Interrupted => "interrupted",
        Ending::Panicked => "panicked",
    }
}
