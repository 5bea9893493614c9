//! The handle of one host: runs commands on it, whatever kind of connection leads there.
//!
//! Methods that run commands return boxed futures. As `async fn`, their deeply nested state would be part of the future
//! of every caller, and the compiler would check and generate it again in each crate.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex as StdMutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::BoxFuture;
use secrecy::SecretString;
use tokio::sync::{Mutex, OnceCell, OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use crate::attached::{Attached, Start};
use crate::command::{Command, Dialect, Effect, Sent, power_shell};
use crate::connection::{
    ConnectError, Connection, ConnectionDetails, ConnectionError, Connector, Endpoint, ExitStatus,
    Interactive, Process, Terminal,
};
use crate::error::CommandError;
use crate::exchange::{Exchange, LINE_PIECE, Remote, Talked, mark};
use crate::limits::{LARGEST_OUTPUT, SESSIONS, SharedLimits};
use crate::observer::{Observation, Observer, pieces, printable};
use crate::privilege::{DETECT, NoPrivilege, Privilege};
use crate::redact::Redactor;
use crate::retry::Backoff;
use crate::windows;

/// How often a command that only looks is sent, where the connection is lost over it.
const READS: u32 = 3;

/// What a command printed, and how it ended.
#[derive(Debug, Clone)]
pub struct Output {
    /// Standard output.
    pub stdout: Vec<u8>,
    /// The end of standard error, redacted.
    pub stderr: String,
    /// How it ended.
    pub status: ExitStatus,
    /// What the login shell printed before the command began, cut and redacted: a greeting.
    pub greeting: String,
}

/// How a command ended whose output was handed on.
#[derive(Debug, Clone)]
pub struct Streamed {
    /// How it ended.
    pub status: ExitStatus,
    /// The end of standard error, redacted.
    pub stderr: String,
}

impl Output {
    /// Returns standard output as text; what is not UTF-8 is replaced.
    pub fn stdout_text(&self) -> std::borrow::Cow<'_, str> {
        String::from_utf8_lossy(&self.stdout)
    }
}

/// Says whether a command may run.
#[async_trait]
pub trait Confirm: Send + Sync {
    /// Asks about a command, redacted, on a host.
    async fn may_run(&self, host: &str, command: &str) -> bool;
}

/// How a host is to be treated.
#[derive(Clone)]
pub struct HostOptions {
    /// Name of the host, unique in the run.
    pub name: String,
    /// Take `sudo -n` without trying whether it works (`sudooverride`).
    pub sudo_override: bool,
    /// Run the user's docker commands through sudo (`sudodocker`).
    pub sudo_docker: bool,
    /// Variables that every command gets, whatever the login gives. Secrets in them have to be known
    /// to the redactor.
    pub environment: BTreeMap<String, SecretString>,
    /// Refuse every command that changes something.
    pub dry_run: bool,
    /// Asked before each command, where somebody wants to be (`--confirm`).
    pub confirm: Option<Arc<dyn Confirm>>,
    /// Told of everything that happens.
    pub observer: Arc<dyn Observer>,
    /// Knows the secrets of the run.
    pub redactor: Redactor,
    /// Bounds that all hosts share.
    pub limits: SharedLimits,
    /// How connecting is tried again.
    pub backoff: Backoff,
}

/// The handle of one host; cheap to clone.
#[derive(Clone)]
pub struct Host {
    inner: Arc<Inner>,
}

struct Inner {
    connector: Arc<dyn Connector>,
    endpoint: Endpoint,
    options: HostOptions,
    connection: Mutex<Option<Arc<dyn Connection>>>,
    sessions: Arc<Semaphore>,
    /// How commands become root; nothing where nobody has tried.
    privilege: StdMutex<Option<Result<Privilege, NoPrivilege>>>,
    /// Variables of the login that commands do not get.
    unset: StdMutex<BTreeSet<String>>,
    /// What its login shell understands, once it has shown that.
    dialect: StdMutex<Option<Dialect>>,
    /// Whether the default shell of a Windows host turns every failure into status 1.
    loses_statuses: OnceCell<bool>,
    next_command: AtomicU64,
}

impl std::fmt::Debug for Host {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Host")
            .field(&self.inner.options.name)
            .finish()
    }
}

impl Host {
    /// Makes the handle of a host; it is connected to when it is first needed.
    pub fn new(connector: Arc<dyn Connector>, endpoint: Endpoint, options: HostOptions) -> Self {
        let privilege = options.sudo_override.then_some(Ok(Privilege::Sudo));
        Self {
            inner: Arc::new(Inner {
                connector,
                endpoint,
                options,
                connection: Mutex::new(None),
                sessions: Arc::new(Semaphore::new(SESSIONS)),
                privilege: StdMutex::new(privilege),
                unset: StdMutex::default(),
                dialect: StdMutex::default(),
                loses_statuses: OnceCell::new(),
                next_command: AtomicU64::new(1),
            }),
        }
    }

    /// Returns the name of the host.
    pub fn name(&self) -> &str {
        &self.inner.options.name
    }

    /// Takes note of a secret that must not be shown.
    pub fn redact(&self, secret: &SecretString) {
        self.inner.options.redactor.add(secret);
    }

    /// Connects, if the host is not connected to.
    ///
    /// # Errors
    ///
    /// Fails with the last error, once it will not pass or the deadline is over.
    pub async fn connect(&self) -> Result<(), Arc<ConnectError>> {
        self.connection().await.map(drop)
    }

    pub(crate) fn connection(
        &self,
    ) -> BoxFuture<'_, Result<Arc<dyn Connection>, Arc<ConnectError>>> {
        Box::pin(async move {
            let mut slot = self.inner.connection.lock().await;
            if let Some(connection) = slot.as_ref().filter(|connection| connection.is_open()) {
                return Ok(Arc::clone(connection));
            }
            let started = Instant::now();
            let options = &self.inner.options;
            let connection = options
                .backoff
                .retry(
                    || self.inner.connector.connect(&self.inner.endpoint),
                    ConnectError::is_transient,
                    |attempt, delay, error| {
                        options.observer.observe(Observation::Retrying {
                            what: "connect",
                            attempt,
                            delay,
                            error: error.to_string(),
                        });
                    },
                )
                .await
                .map_err(Arc::new)?;
            options.observer.observe(Observation::Connected {
                duration: started.elapsed(),
            });
            *slot = Some(Arc::clone(&connection));
            Ok(connection)
        })
    }

    /// Returns how its connection was made; empty if it has none.
    pub async fn connection_details(&self) -> ConnectionDetails {
        let slot = self.inner.connection.lock().await;
        slot.as_ref()
            .map(|connection| connection.details())
            .unwrap_or_default()
    }

    /// Keeps variables of the login from the commands that follow: a connection has those of its login for as
    /// long as it lasts.
    pub fn unset(&self, names: impl IntoIterator<Item = String>) {
        self.unset_variables().extend(names);
    }

    fn unset_variables(&self) -> std::sync::MutexGuard<'_, BTreeSet<String>> {
        let unset = self.inner.unset.lock();
        unset.unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes over how commands become root, where a script has found it out already.
    pub fn adopt_privilege(&self, found: Result<Privilege, NoPrivilege>) {
        *self.known_privilege() = Some(found);
    }

    fn known_privilege(&self) -> std::sync::MutexGuard<'_, Option<Result<Privilege, NoPrivilege>>> {
        let known = self.inner.privilege.lock();
        known.unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns what the login shell of the host understands: as its server says, or else as the host answers. What kind
    /// of connection it is does not matter.
    ///
    /// # Errors
    ///
    /// Fails where the host cannot be reached.
    pub async fn dialect(&self) -> Result<Dialect, CommandError> {
        if let Some(known) = *self.known_dialect() {
            return Ok(known);
        }
        let connection = self.connection().await.map_err(CommandError::Connect)?;
        let server = connection.details().server.unwrap_or_default();
        let told = Dialect::of_server(&server);
        *self.known_dialect() = told;
        Ok(told.unwrap_or(Dialect::Posix))
    }

    fn known_dialect(&self) -> std::sync::MutexGuard<'_, Option<Dialect>> {
        let known = self.inner.dialect.lock();
        known.unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes note of the dialect of a host by its answer, if its server has not told. Returns whether a command should
    /// be sent once more: where no POSIX shell has answered, and PowerShell does.
    async fn learn(&self, dialect: Dialect, heard: Heard) -> bool {
        if heard == Heard::Answer || self.known_dialect().is_some() {
            self.known_dialect().get_or_insert(dialect);
            return false;
        }
        if dialect == Dialect::PowerShell || heard != Heard::NoShell {
            return false;
        }
        let is_windows = self.loses_statuses().await.is_ok();
        let found = match is_windows {
            true => Dialect::PowerShell,
            false => Dialect::Posix,
        };
        self.known_dialect().get_or_insert(found);
        is_windows
    }

    /// Returns whether the default shell of a Windows host turns every failure into status 1. Asks only once.
    fn loses_statuses(&self) -> BoxFuture<'_, Result<bool, CommandError>> {
        let ask = move || async move {
            let command = Command::windows(&windows::REPORT_STATUS, Effect::Read)
                .title("detect the default shell")
                .timeout(Duration::from_secs(60))
                .at_once();
            let question = Ready {
                shown: self.shown(&command),
                command,
                privilege: None,
            };
            let mut take = |_: &[u8]| {};
            let asked = self.carry_out_with(Dialect::PowerShell, "", &question, &mut take);
            Ok(asked.await?.status.code() == Some(1))
        };
        let known = self.inner.loses_statuses.get_or_try_init(ask);
        Box::pin(async move { known.await.copied() })
    }

    /// Returns what a command line must end with for its exit status to arrive.
    async fn line_end(&self, dialect: Dialect) -> Result<&'static str, CommandError> {
        // WinRM always starts `cmd.exe`.
        let is_needed = dialect == Dialect::PowerShell
            && !matches!(self.inner.endpoint, Endpoint::WinRm(_))
            && self.loses_statuses().await?;
        Ok(if is_needed {
            power_shell::KEEP_STATUS
        } else {
            ""
        })
    }

    /// Finds out how commands become root, by really trying; asked once.
    ///
    /// # Errors
    ///
    /// Fails where there is no way, or the host does not answer.
    pub async fn privilege(&self) -> Result<Privilege, CommandError> {
        let known = self.known_privilege().clone();
        let found = match known {
            Some(found) => found,
            None => {
                let output = self.run(detect_privilege()).await?;
                let found = Privilege::detected(&output.stdout_text());
                self.adopt_privilege(found.clone());
                found
            }
        };
        found.map_err(|source| CommandError::Privilege {
            command: "id -u".to_owned(),
            source,
        })
    }

    /// Runs a command to its end.
    ///
    /// # Errors
    ///
    /// Fails where it ends with a status other than 0, and wherever [`Host::run_unchecked`] does.
    pub fn run(&self, command: Command) -> BoxFuture<'_, Result<Output, CommandError>> {
        Box::pin(async move {
            let shown = self.shown(&command);
            let output = self.run_unchecked(command).await?;
            if output.status.success() {
                return Ok(output);
            }
            Err(CommandError::Exited {
                command: shown,
                status: output.status,
                stderr: output.stderr,
            })
        })
    }

    /// Runs a command to its end; any exit status is as good as another.
    ///
    /// # Errors
    ///
    /// Fails where the command cannot be sent, does not end in time, or ends unseen.
    pub fn run_unchecked(&self, command: Command) -> BoxFuture<'_, Result<Output, CommandError>> {
        Box::pin(async move {
            if command.effect() != Effect::Read {
                return self.run_once(command).await;
            }
            let mut attempt = 1;
            loop {
                let asked = self.run_once(command.clone()).await;
                // Looking once more does no harm; connecting has a patience of its own.
                let again = attempt < READS
                && asked.as_ref().is_err_and(|error| {
                    matches!(error, CommandError::Connection { source, .. } if source.is_lost())
                });
                match asked {
                    Err(error) if again => {
                        self.inner.options.observer.observe(Observation::Retrying {
                            what: "look again",
                            attempt,
                            delay: Duration::ZERO,
                            error: error.to_string(),
                        });
                        attempt += 1;
                    }
                    asked => return asked,
                }
            }
        })
    }

    async fn run_once(&self, command: Command) -> Result<Output, CommandError> {
        let mut stdout = Vec::new();
        let mut too_much = false;
        let mut take = |bytes: &[u8]| {
            too_much |= stdout.len() + bytes.len() > LARGEST_OUTPUT;
            if !too_much {
                stdout.extend_from_slice(bytes);
            }
        };
        let shown = self.shown(&command);
        let talked = self.carry_out(command, &mut take).await?;
        if too_much {
            return Err(CommandError::TooMuchOutput { command: shown });
        }
        Ok(Output {
            stdout,
            stderr: talked.stderr,
            status: talked.status,
            greeting: talked.greeting,
        })
    }

    /// Runs a command and hands on every line that it prints on standard output, however many.
    ///
    /// Returns how it ended, and the end of its standard error. A line longer than 1 MiB comes in
    /// several pieces.
    ///
    /// # Errors
    ///
    /// Fails where the command cannot be sent, does not end in time, or ends unseen.
    pub fn stream<'a>(
        &'a self,
        command: Command,
        sink: &'a mut (dyn FnMut(&str) + Send),
    ) -> BoxFuture<'a, Result<Streamed, CommandError>> {
        Box::pin(async move {
            let mut rest: Vec<u8> = Vec::new();
            let redactor = self.inner.options.redactor.clone();
            let hand_on = |line: &[u8], sink: &mut (dyn FnMut(&str) + Send)| {
                let text = String::from_utf8_lossy(line);
                sink(&printable(&redactor.apply(&text)));
            };
            let mut take = |bytes: &[u8]| {
                for piece in pieces(bytes) {
                    rest.extend_from_slice(piece);
                    if piece.ends_with(b"\n") || rest.len() >= LINE_PIECE {
                        let line = rest.strip_suffix(b"\n").unwrap_or(&rest);
                        hand_on(line, sink);
                        rest.clear();
                    }
                }
            };
            let result = self.carry_out(command, &mut take).await;
            if !rest.is_empty() {
                hand_on(&rest, sink);
            }
            result.map(|talked| Streamed {
                status: talked.status,
                stderr: talked.stderr,
            })
        })
    }

    /// Starts a command and hands over its streams; `with_input` leaves its input open. What it
    /// prints is neither kept nor looked at: no secret is taken out, and none of it is observed.
    ///
    /// # Errors
    ///
    /// Fails where the command cannot be started.
    pub fn attach(
        &self,
        command: Command,
        with_input: bool,
    ) -> BoxFuture<'_, Result<Attached, CommandError>> {
        Box::pin(async move {
            let ready = self.ready(command).await?;
            let dialect = self.dialect().await?;
            let attached = self.attach_in(dialect, &ready, with_input).await;
            let heard = Heard::of(&attached);
            match self.learn(dialect, heard).await {
                true => {
                    self.attach_in(Dialect::PowerShell, &ready, with_input)
                        .await
                }
                false => attached,
            }
        })
    }

    async fn attach_in(
        &self,
        dialect: Dialect,
        ready: &Ready,
        with_input: bool,
    ) -> Result<Attached, CommandError> {
        let mark = mark(&ready.command);
        let Sent { line, program } = ready.written(dialect, &mark, with_input)?;
        let line = line + self.line_end(dialect).await?;
        let session = self.session(&ready.command).await;
        let (process, connection) = self.open_process(&ready.shown, &line).await?;
        let start = Start {
            process: dialect.adapt(process, &mark),
            connection,
            program,
            mark,
            dialect,
            privilege: ready.privilege,
            shown: ready.shown.clone(),
            redactor: self.inner.options.redactor.clone(),
            session,
            has_input: with_input,
        };
        start.begin().await
    }

    /// Starts a command of the user in a terminal, or without words the login shell; as root where `elevated`.
    ///
    /// # Errors
    ///
    /// Fails where no terminal can be had, and wherever [`Host::attach`] does.
    pub async fn interact(
        &self,
        command: &[String],
        elevated: bool,
        terminal: &Terminal,
    ) -> Result<Interactive, CommandError> {
        let command_of_user = match command {
            [] => Command::raw("login shell", Effect::Change),
            words => Command::words(words.iter().cloned(), Effect::Change),
        };
        let asked = if elevated {
            command_of_user.elevated()
        } else {
            command_of_user
        };
        let Ready {
            shown, privilege, ..
        } = self.ready(asked).await?;
        let dialect = self.dialect().await?;
        let line = match dialect.in_terminal(command, privilege) {
            Some(line) => Some(line + self.line_end(dialect).await?),
            None => None,
        };
        let connection = self.connection().await.map_err(CommandError::Connect)?;
        let started = connection.interact(line.as_deref(), terminal).await;
        started.map_err(|source| CommandError::Connection {
            command: shown,
            source,
        })
    }

    /// Closes the connection.
    pub async fn close(&self) {
        if let Some(connection) = self.inner.connection.lock().await.take() {
            connection.close().await;
        }
    }

    pub(crate) fn shared_limits(&self) -> &SharedLimits {
        &self.inner.options.limits
    }

    /// Asks whether a command may run, where somebody wants to be asked.
    pub(crate) async fn confirm(&self, shown: &str) -> Result<(), CommandError> {
        match &self.inner.options.confirm {
            Some(confirm) if !confirm.may_run(self.name(), shown).await => {
                Err(CommandError::NotConfirmed {
                    command: shown.to_owned(),
                })
            }
            Some(_) | None => Ok(()),
        }
    }

    pub(crate) async fn open_process(
        &self,
        shown: &str,
        line: &str,
    ) -> Result<(Process, Arc<dyn Connection>), CommandError> {
        let lost = |source| CommandError::Connection {
            command: shown.to_owned(),
            source,
        };
        // A server may allow fewer sessions than a stock one: then the others have to end first.
        let backoff = Backoff {
            first: Duration::from_millis(100),
            longest: Duration::from_secs(2),
            deadline: Duration::from_secs(120),
            ..Backoff::default()
        };
        backoff
            .retry(
                || async {
                    let connection = self.connection().await.map_err(CommandError::Connect)?;
                    let process = connection.exec(line).await.map_err(lost)?;
                    Ok((process, connection))
                },
                |error| {
                    matches!(
                        error,
                        CommandError::Connection {
                            source: ConnectionError::ChannelRefused { .. },
                            ..
                        }
                    )
                },
                |_, _, _| {},
            )
            .await
    }

    fn shown(&self, command: &Command) -> String {
        self.inner
            .options
            .redactor
            .apply(&command.to_string())
            .into_owned()
    }

    /// Finds out whether a command may run, and how it becomes root.
    async fn ready(&self, command: Command) -> Result<Ready, CommandError> {
        let shown = self.shown(&command);
        if self.inner.options.dry_run && command.effect() == Effect::Change {
            return Err(CommandError::RefusedInDryRun { command: shown });
        }
        for secret in command.secrets() {
            self.redact(secret);
        }
        let privilege = if command.wants_root(self.inner.options.sudo_docker) {
            Some(self.privilege().await?)
        } else {
            None
        };
        if !command.is_at_once() {
            self.confirm(&shown).await?;
        }
        Ok(Ready {
            command: command
                .with_defaults(&self.inner.options.environment)
                .without(&self.unset_variables()),
            shown,
            privilege,
        })
    }

    /// Waits for one of the sessions that a host is asked for at the same time.
    async fn session(&self, command: &Command) -> Option<OwnedSemaphorePermit> {
        if command.is_at_once() {
            return None;
        }
        // The semaphore is never closed.
        Arc::clone(&self.inner.sessions).acquire_owned().await.ok()
    }

    async fn carry_out(
        &self,
        command: Command,
        take: &mut (dyn FnMut(&[u8]) + Send),
    ) -> Result<Talked, CommandError> {
        let ready = self.ready(command).await?;
        let dialect = self.dialect().await?;
        let talked = self.carry_out_in(dialect, &ready, take).await;
        let heard = Heard::of(&talked);
        match self.learn(dialect, heard).await {
            true => self.carry_out_in(Dialect::PowerShell, &ready, take).await,
            false => talked,
        }
    }

    async fn carry_out_in(
        &self,
        dialect: Dialect,
        ready: &Ready,
        take: &mut (dyn FnMut(&[u8]) + Send),
    ) -> Result<Talked, CommandError> {
        let line_end = self.line_end(dialect).await?;
        self.carry_out_with(dialect, line_end, ready, take).await
    }

    async fn carry_out_with(
        &self,
        dialect: Dialect,
        line_end: &str,
        ready: &Ready,
        take: &mut (dyn FnMut(&[u8]) + Send),
    ) -> Result<Talked, CommandError> {
        let Ready {
            command,
            shown,
            privilege,
        } = ready;
        let mark = mark(command);
        let Sent { line, program } = ready.written(dialect, &mark, false)?;
        let _session = self.session(command).await;
        let id = self.inner.next_command.fetch_add(1, Ordering::Relaxed);
        let observer = &self.inner.options.observer;
        observer.observe(Observation::CommandStarted {
            id,
            command: shown.clone(),
            reads_only: command.effect() == Effect::Read,
        });
        let started = Instant::now();
        let (process, connection) = self.open_process(shown, &(line + line_end)).await?;
        let mut exchange = Exchange {
            observer,
            redactor: &self.inner.options.redactor,
            id,
            shown,
            mark: &mark,
            remote: Remote::new(connection, dialect, *privilege),
            show_output: command.shows_output(),
        };
        let talk = exchange.talk(dialect.adapt(process, &mark), program, take);
        let result = match command.limit() {
            None => talk.await,
            Some(limit) => match tokio::time::timeout(limit, talk).await {
                Ok(result) => result,
                Err(_elapsed) => {
                    exchange.remote.end().await;
                    Err(CommandError::TimedOut {
                        command: shown.clone(),
                        limit,
                    })
                }
            },
        };
        exchange.remote.forget();
        let status = match &result {
            Ok(talked) => talked.status.to_string(),
            Err(error) => error.to_string(),
        };
        observer.observe(Observation::CommandFinished {
            id,
            status,
            duration: started.elapsed(),
        });
        result
    }
}

/// Returns the question how a command becomes root.
fn detect_privilege() -> Command {
    Command::script(DETECT, Effect::Read)
        .on_windows(&windows::DETECT_PRIVILEGE)
        .title("find out how to become root")
        .timeout(Duration::from_secs(30))
}

/// What the answer to a command tells of the login shell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Heard {
    /// It has understood.
    Answer,
    /// It has not.
    NoShell,
    /// Nothing.
    Nothing,
}

impl Heard {
    fn of<T>(answer: &Result<T, CommandError>) -> Self {
        match answer {
            Ok(_) => Self::Answer,
            Err(CommandError::NoShell { .. }) => Self::NoShell,
            Err(_) => Self::Nothing,
        }
    }
}

/// A command that may run.
struct Ready {
    /// The command, with the variables that every one of its host gets.
    command: Command,
    /// What is shown of it.
    shown: String,
    /// How it becomes root, where it wants to.
    privilege: Option<Privilege>,
}

impl Ready {
    /// Writes the command down for a host.
    fn written(&self, dialect: Dialect, mark: &str, has_input: bool) -> Result<Sent, CommandError> {
        let written = dialect.write(&self.command, mark, self.privilege, has_input);
        written.map_err(|source| CommandError::Build {
            command: self.shown.clone(),
            source,
        })
    }
}
