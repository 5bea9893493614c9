//! Runs vendor installers in detached containers, follows their logs, and reattaches to them.
//!
//! A long operation runs in a container without `--rm`, labelled with the operation and a hash of
//! the request. The container is removed once its log and exit status have been read. If the
//! connection is lost, the next run does this instead. All installers share this code.
//!
//! After Ctrl-C, an installer that has all of its input continues. If it was killed, the next run
//! starts it again. A different operation that is still running is an error. A run joins an
//! unfinished upgrade first, and changes nothing else until it has ended.

pub(crate) mod help;
mod input;
pub(crate) mod inventory;
pub mod log;
pub mod operation;

use std::collections::VecDeque;
use std::io::Read;
use std::sync::OnceLock;
use std::time::Duration;

use config::Suggest;
use phase::{Context, Failure, HostId, Persistence, Polled, Polling, StopReason, wait_until};
use rig::Host;
use rig::command::{Command, Effect};
use rig::redact::REDACTED;
use secrecy::SecretString;

use crate::discovery::gather;
use crate::facts::{Facts, InstallerContainer};
use crate::installer::input::Abandoned;
use crate::installer::log::{Level, parse_line};
use crate::installer::operation::{Found, Operation};
use crate::run::failure::{Classify as _, explain};
use crate::run::retry::run_with_retry;
use crate::run::{ClusterDomain, Run};
use crate::tool::messages::{CONTAINER_NAME_IN_USE, NO_SUCH_CONTAINER};
use crate::tool::{LABEL_OPERATION, LABEL_VERSION, Tool};

/// The number of log lines that a failure shows.
const TAIL: usize = 20;

/// Follows the log of container $1 from the beginning, until the container exits.
const FOLLOW: &str = include_str!("follow.sh");

/// Prints `running`, `exited <status>` or `absent` for container $1.
const STATUS: &str = include_str!("status.sh");

/// Runs an installer in the foreground. $1 is the image; the rest are the arguments of
/// `docker run`. Exits with 44 if the image is missing, because a read-only query must not pull it.
const ASK: &str = include_str!("ask.sh");

/// Starts an operation on a host, or reattaches if it is already running, and waits for its result.
///
/// The first Ctrl-C leaves the container running, because the installer would otherwise roll back.
/// The next run reattaches to the container.
///
/// Fails on a non-zero exit status, a fatal log line or a timeout, and if a different operation is
/// running.
pub async fn run(
    cx: &Context<ClusterDomain>,
    host_id: HostId,
    operation: &Operation,
    facts: &mut Facts,
) -> Result<(), Failure> {
    let host = cx.run.host(host_id)?;
    let name = operation.tool.container;
    let mut found = operation.compare(facts.installers.get(name));
    if facts
        .installers
        .get(name)
        .is_some_and(InstallerContainer::was_killed)
    {
        // There is no result to collect, so the operation starts again.
        found = Found::EndedOther;
    }
    if found != Found::Same {
        help::check_flags(cx, (host_id, host), operation).await;
    }
    if found == Found::Nothing {
        match start(host, operation, facts).await {
            Ok(()) => {}
            // An earlier attempt started the container, but its response was lost.
            Err(failure) if stderr_contains(&failure, CONTAINER_NAME_IN_USE) => {
                facts.update(gather(&cx.run, host_id).await?);
                found = operation.compare(facts.installers.get(name));
            }
            Err(failure) => return Err(failure),
        }
    }
    match found {
        Found::Same => cx.progress(
            host_id,
            format!("attaching to the running `{}`", operation.name),
        ),
        Found::Nothing => {}
        Found::EndedOther => {
            remove(cx, host_id, operation.tool).await?;
            start(host, operation, facts).await?;
        }
        Found::RunningOther => {
            return Err(running_other(operation.tool, facts.installers.get(name)));
        }
    }
    finish(cx, host_id, operation, facts).await
}

/// Like [`run`], for an operation that reads `input` from its standard input. A container that has
/// failed is replaced, because its input may have been cut off. Until the input is complete, Ctrl-C
/// kills the installer.
pub(crate) async fn run_with_input(
    cx: &Context<ClusterDomain>,
    host_id: HostId,
    operation: &Operation,
    facts: &mut Facts,
    input: Box<dyn Read + Send>,
) -> Result<(), Failure> {
    let tool = operation.tool;
    let container = facts.installers.get(tool.container);
    let is_alive = container.is_some_and(|found| found.running || found.exit_code == 0);
    match operation.compare(container) {
        Found::Same if is_alive => return run(cx, host_id, operation, facts).await,
        Found::RunningOther => return Err(running_other(tool, container)),
        Found::Same | Found::EndedOther => remove(cx, host_id, tool).await?,
        Found::Nothing => {}
    }
    help::check_flags(cx, (host_id, cx.run.host(host_id)?), operation).await;
    let command = operation.start_command_with_input(facts.system.selinux_enforcing);
    let abandoned = input::send(cx, host_id, operation, command, input).await?;
    facts.installers.insert(tool.container, operation.started());
    let Some(reason) = abandoned else {
        return finish(cx, host_id, operation, facts).await;
    };
    let mut failure = Failure::new(format!("{tool} has not received the whole backup"));
    if let Abandoned::Stalled = reason {
        let minutes = operation.deadline.as_secs() / 60;
        failure
            .causes
            .push(format!("it has read nothing for {minutes} minutes"));
        // Only the log is of interest: the installer was killed.
        let ended = finish(cx, host_id, operation, facts).await;
        failure.command = ended.err().and_then(|mut ended| ended.command.take());
    }
    Err(failure.hint("run the same command again to send it from the start"))
}

/// Reads the log of an operation that has ended, and removes its container. Returns the failure of
/// the operation itself, if any.
pub(crate) async fn collect(
    cx: &Context<ClusterDomain>,
    host_id: HostId,
    operation: &Operation,
    facts: &mut Facts,
) -> Result<Option<Failure>, Failure> {
    let exists = |facts: &Facts| facts.installers.contains_key(operation.tool.container);
    if !exists(facts) {
        return Ok(None);
    }
    match finish(cx, host_id, operation, facts).await {
        Err(failure) if exists(facts) => Err(failure),
        result => Ok(result.err()),
    }
}

/// Follows the existing container of an operation to its end, removes it, and returns the result.
async fn finish(
    cx: &Context<ClusterDomain>,
    host_id: HostId,
    operation: &Operation,
    facts: &mut Facts,
) -> Result<(), Failure> {
    let host = cx.run.host(host_id)?;
    let status = tokio::select! {
        status = follow(cx, host_id, host, operation) => status,
        () = cx.stop.interrupted() => return Err(left_running(cx, operation)),
    };
    let (status, transcript) = status?;
    remove(cx, host_id, operation.tool).await?;
    facts.installers.remove(operation.tool.container);
    conclude(operation, status, &transcript)
}

/// Returns the CA that an image of the MKE installer prints, or `None` if the host lacks the image.
pub(crate) async fn print_ca(
    host: &Host,
    image: &str,
    selinux_enforcing: bool,
) -> Result<Option<String>, Failure> {
    let arguments = ["dump-certs", "--ca"];
    let printed = ask(
        host,
        &crate::tool::MKE,
        image,
        selinux_enforcing,
        &arguments,
    )
    .await;
    let Some(text) = printed.map_err(|failure| Failure {
        message: "cannot read the CA certificate of MKE".to_owned(),
        ..failure
    })?
    else {
        return Ok(None);
    };
    match text.find("-----BEGIN CERTIFICATE-----") {
        Some(start) => Ok(Some(text[start..].to_owned())),
        None => Err(Failure::new("the MKE installer printed no CA certificate")),
    }
}

/// Runs a short operation in the foreground (`images --list`, `dump-certs`) and returns its output,
/// or `None` if the host lacks the image. Fails on a non-zero exit status or a fatal log line.
pub async fn ask(
    host: &Host,
    tool: &Tool,
    image: &str,
    selinux_enforcing: bool,
    arguments: &[&str],
) -> Result<Option<String>, Failure> {
    ask_with(
        host,
        tool,
        image,
        tool.options(selinux_enforcing),
        arguments,
    )
    .await
}

/// Like [`ask`], with these options of `docker run`.
pub(crate) async fn ask_with(
    host: &Host,
    tool: &Tool,
    image: &str,
    options: Vec<String>,
    arguments: &[&str],
) -> Result<Option<String>, Failure> {
    let question = arguments.join(" ");
    let what = format!("cannot ask {tool} for `{question}`");
    let mut command = Command::script(ASK, Effect::Read)
        .arg(image)
        .args(options)
        .arg(image)
        .args(arguments.iter().copied())
        .title(format!("ask {tool} for {question}"))
        .timeout(Duration::from_secs(300))
        .docker();
    // The help lists every flag, so a search of the log could not tell which ones a run has passed.
    if arguments.contains(&"--help") {
        command = command.sensitive_output();
    }
    let output = match host.run(command).await {
        Ok(output) => output,
        Err(error)
            if error
                .exited()
                .is_some_and(|(_, status, _)| status.code() == Some(44)) =>
        {
            return Ok(None);
        }
        Err(error) => return Err(explain(&what, &error)),
    };
    let text = output.stdout_text().into_owned();
    let fatal = text
        .lines()
        .map(parse_line)
        .find(|line| line.level == Level::Fatal);
    match fatal {
        Some(line) => {
            let mut failure = Failure::new(what);
            failure.causes.push(line.message.into_owned());
            Err(failure)
        }
        None => Ok(Some(text)),
    }
}

#[derive(Default)]
struct GeneratedPassword(OnceLock<SecretString>);

/// Returns the administrator password if an installer generated it in this run.
pub fn generated_password(run: &Run) -> Option<SecretString> {
    run.cache::<GeneratedPassword>().0.get().cloned()
}

/// A summary of an operation's log.
#[derive(Debug, Default)]
struct Transcript {
    fatal: Option<String>,
    tail: VecDeque<String>,
    lines: u64,
}

impl Transcript {
    fn take(
        &mut self,
        cx: &Context<ClusterDomain>,
        host: HostId,
        operation: &Operation,
        line: &str,
    ) {
        self.lines += 1;
        let mut parsed = parse_line(line);
        let words = operation.tool.before_password;
        let split = words.and_then(|words| Some((words, parsed.message.split_once(words)?)));
        if let Some((words, (before, password))) = split {
            let hidden = format!("{before}{words}{REDACTED}");
            let generated = cx.run.cache::<GeneratedPassword>();
            generated.0.get_or_init(|| password.trim().into());
            parsed.message = hidden.into();
        }
        if parsed.level == Level::Fatal {
            self.fatal
                .get_or_insert_with(|| parsed.message.clone().into_owned());
        }
        if self.tail.len() == TAIL {
            self.tail.pop_front();
        }
        self.tail.push_back(parsed.message.clone().into_owned());
        let said = format!(
            "{} {}: {}",
            operation.tool.product, operation.name, parsed.message
        );
        match parsed.level {
            Level::Debug => {}
            Level::Warning => cx.warn(Some(host), said, None),
            Level::Info | Level::Error | Level::Fatal => cx.progress(host, said),
        }
    }
}

pub(crate) fn stderr_contains(failure: &Failure, words: &str) -> bool {
    let mut lines = failure.command.iter().flat_map(|one| &one.stderr_tail);
    lines.any(|line| line.contains(words))
}

fn conclude(operation: &Operation, status: i64, transcript: &Transcript) -> Result<(), Failure> {
    let Operation { tool, name, .. } = operation;
    if status == 0 && transcript.fatal.is_none() {
        return Ok(());
    }
    let mut failure = Failure::new(format!("{tool} failed: {name}"));
    if let Some(fatal) = &transcript.fatal {
        failure.causes.push(fatal.clone());
    }
    Err(failure.command(phase::failure::FailedCommand {
        command: format!("docker run {} {name}", operation.image),
        status: format!("exit status {status}"),
        stderr_tail: transcript.tail.iter().cloned().collect(),
        stdout_tail: Vec::new(),
    }))
}

fn left_running(cx: &Context<ClusterDomain>, operation: &Operation) -> Failure {
    let Operation { tool, name, .. } = operation;
    let message = match cx.stop.reason() {
        // A reboot removes the lock and ends the installer.
        Some(StopReason::LockLost) => format!("stopped waiting for {tool}: {name}"),
        _ => format!("{tool} is still running: {name}"),
    };
    Failure::new(message).hint("run the same command again to pick up where it left off")
}

fn running_other(tool: &Tool, found: Option<&InstallerContainer>) -> Failure {
    let label = |name| found.map_or("unknown", |found| found.label(name));
    let container = tool.container;
    Failure::new(format!(
        "{tool} is already running in the container `{container}` (operation `{}`, version `{}`)",
        label(LABEL_OPERATION),
        label(LABEL_VERSION)
    ))
    .hint(format!(
        "wait until it has ended (`docker logs -f {container}` on this host), then run again"
    ))
}

async fn start(host: &Host, operation: &Operation, facts: &mut Facts) -> Result<(), Failure> {
    let tool = operation.tool;
    host.run(operation.start_command(facts.system.selinux_enforcing))
        .await
        .map_err(|error| explain(&format!("cannot start {tool}"), &error))?;
    facts.installers.insert(tool.container, operation.started());
    Ok(())
}

/// Follows the log to the end. After a lost connection, skips the lines that were already read.
async fn follow(
    cx: &Context<ClusterDomain>,
    host_id: HostId,
    host: &Host,
    operation: &Operation,
) -> Result<(i64, Transcript), Failure> {
    let mut transcript = Transcript::default();
    let what = format!("the end of `{}`", operation.name);
    let transcript_cell = tokio::sync::Mutex::new(&mut transcript);
    let polling = Polling::until(operation.deadline);
    let status = wait_until(&what, polling, || async {
        let mut transcript = transcript_cell.lock().await;
        let seen_before = transcript.lines;
        let mut line_number = 0;
        let mut sink = |line: &str| {
            line_number += 1;
            if line_number > seen_before {
                transcript.take(cx, host_id, operation, line);
            }
        };
        let command = Command::script(FOLLOW, Effect::Read)
            .arg(operation.tool.container)
            .title(format!("follow {}", operation.tool))
            .sensitive_output()
            .docker();
        if let Err(error) = host.stream(command, &mut sink).await {
            return Ok(error.polled());
        }
        read_status(cx, host, operation.tool).await
    })
    .await?;
    Ok((status, transcript))
}

async fn read_status(
    cx: &Context<ClusterDomain>,
    host: &Host,
    tool: &Tool,
) -> Result<Polled<i64>, Failure> {
    let command = Command::script(STATUS, Effect::Read)
        .arg(tool.container)
        .title(format!("status of {tool}"))
        .timeout(Duration::from_secs(30))
        .docker();
    let text = match host.run(command).await {
        Ok(output) => output.stdout_text().trim().to_owned(),
        // The script fails only if the engine is down, and not every service manager restarts it.
        Err(error) if error.exited().is_some() && !error.is_persistent() => {
            let failure = explain("the engine does not respond", &error)
                .hint("start the engine on this host, then run the same command again");
            return Ok(Polled::failed(failure.lasting(Persistence::Persistent)));
        }
        Err(error) => return Ok(error.polled()),
    };
    match text
        .strip_prefix("exited ")
        .and_then(|status| status.parse().ok())
    {
        Some(status) => Ok(Polled::Done(status)),
        None if text == "absent" => Err(Failure::new(format!(
            "the container of {tool} was removed while it was running"
        ))
        .hint(format!(
            "run `{}` to see the state of the cluster",
            cx.run.config.command_line(Suggest::Plan)
        ))),
        None => Ok(Polled::NotYet(text)),
    }
}

/// Removes the container, retrying after a lost connection or an engine restart. Giving up could
/// lose the exit status, because the container may already be gone.
async fn remove(cx: &Context<ClusterDomain>, host: HostId, tool: &Tool) -> Result<(), Failure> {
    let command = Command::change("docker")
        .args(["rm", "--force", tool.container])
        .timeout(Duration::from_secs(60))
        .docker();
    let failed = format!("cannot remove the container of {tool}");
    match run_with_retry(cx, host, &failed, command).await {
        // An earlier attempt removed the container, but its response was lost.
        Err(failure) if stderr_contains(&failure, NO_SUCH_CONTAINER) => Ok(()),
        removed => removed.map(drop),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tool::MKE;

    #[test]
    fn fails_on_a_non_zero_status_or_a_fatal_line() {
        let operation = Operation {
            tool: &MKE,
            name: "install",
            image: MKE.image("docker.io/mirantis", "3.8.8"),
            version: "3.8.8".into(),
            flags: Vec::new(),
            secrets: Vec::new(),
            deadline: Duration::from_secs(60),
        };
        let quiet = Transcript::default();
        let fatal = Transcript {
            fatal: Some("no".into()),
            ..Transcript::default()
        };

        assert!(conclude(&operation, 0, &quiet).is_ok());
        assert!(conclude(&operation, 3, &quiet).is_err());
        assert!(conclude(&operation, 0, &fatal).is_err());
    }
}
