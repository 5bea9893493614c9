//! The host handle, which runs commands over any kind of connection.
//!
//! Methods that run commands return boxed futures. With `async fn`, their deeply nested state would
//! be inlined into every caller's future, and would be type-checked and compiled again in each
//! crate.

mod escalation;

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
use crate::command::{Command, Dialect, Effect, Encoded, power_shell};
use crate::connection::{
    ConnectError, Connection, ConnectionDetails, ConnectionError, Connector, Endpoint, ExitStatus,
    Interactive, LoginNotices, Process, Terminal,
};
use crate::error::CommandError;
use crate::exchange::{Completion, Exchange, MAX_LINE, RemoteProcess, mark};
use crate::limits::{MAX_OUTPUT, SESSIONS, SharedLimits};
use crate::observer::{Observation, Observer, pieces, printable};
use crate::privilege::{Elevation, NoPrivilege, Privilege};
use crate::redact::Redactor;
use crate::retry::Backoff;
use crate::sudo::SudoPassword;
use crate::windows;

/// Maximum number of attempts for a read-only command that fails with a lost connection.
const MAX_READ_ATTEMPTS: u32 = 3;

/// The output and exit status of a command.
#[derive(Debug, Clone)]
pub struct Output {
    pub stdout: Vec<u8>,
    /// The tail of standard error, redacted.
    pub stderr: String,
    pub status: ExitStatus,
    /// Output from the login shell before the command started, truncated and redacted.
    pub greeting: String,
}

/// The result of a command whose standard output was streamed.
#[derive(Debug, Clone)]
pub struct Streamed {
    pub status: ExitStatus,
    /// The tail of standard error, redacted.
    pub stderr: String,
}

impl Output {
    /// Returns standard output as text. Invalid UTF-8 is replaced.
    pub fn stdout_text(&self) -> std::borrow::Cow<'_, str> {
        String::from_utf8_lossy(&self.stdout)
    }
}

/// Decides whether a command may run.
#[async_trait]
pub trait Confirm: Send + Sync {
    /// Asks for confirmation to run `command` on `host`. The command is already redacted.
    async fn may_run(&self, host: &str, command: &str) -> bool;
}

/// Settings for a [`Host`].
#[derive(Clone)]
pub struct HostOptions {
    /// Name of the host, unique within the run.
    pub name: String,
    /// Use `sudo -n` without checking that it works (`sudooverride`).
    pub sudo_override: bool,
    /// The password for sudo. It is used only if sudo needs one, and it disables `sudo_override`.
    pub sudo_password: Option<SudoPassword>,
    /// Run the user's docker commands through sudo (`sudodocker`).
    pub sudo_docker: bool,
    /// Environment variables for every command. They override the login environment. Secret values
    /// must be registered with the redactor.
    pub environment: BTreeMap<String, SecretString>,
    /// Reject all commands that may change the host.
    pub dry_run: bool,
    /// If set, called before each command (`--confirm`).
    pub confirm: Option<Arc<dyn Confirm>>,
    /// Receives all events for the host.
    pub observer: Arc<dyn Observer>,
    pub redactor: Redactor,
    /// Limits shared by all hosts.
    pub limits: SharedLimits,
    /// Retry policy for connecting.
    pub backoff: Backoff,
}

/// A handle to one host. Cheap to clone.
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
    /// The result of privilege detection, or `None` if it has not run yet.
    privilege: StdMutex<Option<Result<Privilege, NoPrivilege>>>,
    /// Variables to remove from the login environment of each command.
    unset: StdMutex<BTreeSet<String>>,
    /// The dialect of the login shell, once it is known.
    dialect: StdMutex<Option<Dialect>>,
    /// Whether the default shell of a Windows host reports every failure as exit status 1.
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
    /// Creates a handle. The connection is opened on first use.
    pub fn new(connector: Arc<dyn Connector>, endpoint: Endpoint, options: HostOptions) -> Self {
        let is_assumed = options.sudo_override && options.sudo_password.is_none();
        let privilege = is_assumed.then_some(Ok(Privilege::Sudo));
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

    pub fn name(&self) -> &str {
        &self.inner.options.name
    }

    /// Registers a secret for redaction.
    pub fn redact(&self, secret: &SecretString) {
        self.inner.options.redactor.add(secret);
    }

    /// Connects to the host unless it is already connected.
    ///
    /// Retries transient errors until the deadline, then returns the last error.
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
            let observer = Arc::clone(&options.observer);
            let notices = LoginNotices::new(move |message| {
                observer.observe(Observation::LoginWaiting { message });
            });
            let (connector, endpoint) = (&self.inner.connector, &self.inner.endpoint);
            let connection = options
                .backoff
                .retry(
                    || connector.connect_with_notices(endpoint, notices.clone()),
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

    /// Returns the details of the current connection, or empty details if there is none.
    pub async fn connection_details(&self) -> ConnectionDetails {
        let slot = self.inner.connection.lock().await;
        slot.as_ref()
            .map(|connection| connection.details())
            .unwrap_or_default()
    }

    /// Removes variables from the environment of all subsequent commands. An open connection would
    /// otherwise keep passing on the environment from the time of login.
    pub fn unset(&self, names: impl IntoIterator<Item = String>) {
        self.unset_variables().extend(names);
    }

    fn unset_variables(&self) -> std::sync::MutexGuard<'_, BTreeSet<String>> {
        let unset = self.inner.unset.lock();
        unset.unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the dialect of the host's login shell, for any protocol. The dialect is inferred
    /// from the server identification or, failing that, from the response to a command.
    pub async fn dialect(&self) -> Result<Dialect, CommandError> {
        if let Some(known) = *self.known_dialect() {
            return Ok(known);
        }
        let connection = self.connection().await.map_err(CommandError::Connect)?;
        let server = connection.details().server.unwrap_or_default();
        let inferred = Dialect::of_server(&server);
        *self.known_dialect() = inferred;
        Ok(inferred.unwrap_or(Dialect::Posix))
    }

    fn known_dialect(&self) -> std::sync::MutexGuard<'_, Option<Dialect>> {
        let known = self.inner.dialect.lock();
        known.unwrap_or_else(PoisonError::into_inner)
    }

    /// Infers the dialect from the outcome of a command, unless the dialect is already known.
    /// Returns `true` if the command must be resent because the host turned out to run PowerShell
    /// instead of a POSIX shell.
    async fn record_dialect(&self, dialect: Dialect, response: ShellResponse) -> bool {
        if response == ShellResponse::Understood || self.known_dialect().is_some() {
            self.known_dialect().get_or_insert(dialect);
            return false;
        }
        if dialect == Dialect::PowerShell || response != ShellResponse::NoShell {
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

    /// Returns whether the default shell of a Windows host reports every failure as exit status 1.
    /// The result is cached.
    fn loses_statuses(&self) -> BoxFuture<'_, Result<bool, CommandError>> {
        let ask = move || async move {
            let command = Command::windows(&windows::REPORT_STATUS, Effect::Read)
                .title("detect the default shell")
                .timeout(Duration::from_secs(60))
                .at_once();
            let question = Prepared {
                shown: self.shown(&command),
                command,
                elevation: Elevation::default(),
            };
            let mut take = |_: &[u8]| {};
            let asked = self.dispatch_with(Dialect::PowerShell, "", &question, &mut take);
            Ok(asked.await?.status.code() == Some(1))
        };
        let known = self.inner.loses_statuses.get_or_try_init(ask);
        Box::pin(async move { known.await.copied() })
    }

    /// Returns the suffix that a command line needs to preserve its exit status.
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

    /// Runs a command to completion.
    ///
    /// Fails on a non-zero exit status, and in the same cases as [`Host::run_unchecked`].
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

    /// Runs a command to completion without checking its exit status.
    ///
    /// Fails if the command cannot be sent or times out, or if no exit status is received.
    pub fn run_unchecked(&self, command: Command) -> BoxFuture<'_, Result<Output, CommandError>> {
        Box::pin(async move {
            if command.effect() != Effect::Read {
                return self.run_once(command).await;
            }
            let mut attempt = 1;
            loop {
                let asked = self.run_once(command.clone()).await;
                // Read-only commands are safe to retry. Failures to connect are not retried here,
                // because connecting has its own retry loop.
                let again = attempt < MAX_READ_ATTEMPTS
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
            too_much |= stdout.len() + bytes.len() > MAX_OUTPUT;
            if !too_much {
                stdout.extend_from_slice(bytes);
            }
        };
        let shown = self.shown(&command);
        let completion = self.dispatch(command, &mut take).await?;
        if too_much {
            return Err(CommandError::TooMuchOutput { command: shown });
        }
        Ok(Output {
            stdout,
            stderr: completion.stderr,
            status: completion.status,
            greeting: completion.greeting,
        })
    }

    /// Runs a command and passes each line of standard output to `sink`, without a size limit.
    /// Lines longer than 1 MiB are split.
    ///
    /// Fails if the command cannot be sent or times out, or if no exit status is received.
    pub fn stream<'a>(
        &'a self,
        command: Command,
        sink: &'a mut (dyn FnMut(&str) + Send),
    ) -> BoxFuture<'a, Result<Streamed, CommandError>> {
        Box::pin(async move {
            let mut rest: Vec<u8> = Vec::new();
            let redactor = self.inner.options.redactor.clone();
            let emit = |line: &[u8], sink: &mut (dyn FnMut(&str) + Send)| {
                let text = String::from_utf8_lossy(line);
                sink(&printable(&redactor.apply(&text)));
            };
            let mut take = |bytes: &[u8]| {
                for piece in pieces(bytes) {
                    rest.extend_from_slice(piece);
                    if piece.ends_with(b"\n") || rest.len() >= MAX_LINE {
                        let line = rest.strip_suffix(b"\n").unwrap_or(&rest);
                        emit(line, sink);
                        rest.clear();
                    }
                }
            };
            let result = self.dispatch(command, &mut take).await;
            if !rest.is_empty() {
                emit(&rest, sink);
            }
            result.map(|completion| Streamed {
                status: completion.status,
                stderr: completion.stderr,
            })
        })
    }

    /// Starts a command and returns its streams. If `with_input` is set, standard input stays open.
    ///
    /// The output is not stored, redacted or sent to the observer.
    pub fn attach(
        &self,
        command: Command,
        with_input: bool,
    ) -> BoxFuture<'_, Result<Attached, CommandError>> {
        Box::pin(async move {
            let prepared = self.prepare(command).await?;
            let dialect = self.dialect().await?;
            let attached = self.attach_in(dialect, &prepared, with_input).await;
            let response = ShellResponse::of(&attached);
            match self.record_dialect(dialect, response).await {
                true => {
                    self.attach_in(Dialect::PowerShell, &prepared, with_input)
                        .await
                }
                false => attached,
            }
        })
    }

    async fn attach_in(
        &self,
        dialect: Dialect,
        prepared: &Prepared,
        with_input: bool,
    ) -> Result<Attached, CommandError> {
        let mark = mark(&prepared.command);
        let Encoded { line, program } = prepared.encode(dialect, &mark, with_input)?;
        let line = line + self.line_end(dialect).await?;
        let session = self.session(&prepared.command).await;
        let (process, connection) = self.start(prepared, &line).await?;
        let start = Start {
            process: dialect.adapt(process, &mark),
            connection,
            program,
            mark,
            dialect,
            elevation: prepared.elevation.clone(),
            shown: prepared.shown.clone(),
            redactor: self.inner.options.redactor.clone(),
            session,
            has_input: with_input,
        };
        start.begin().await
    }

    /// Starts a user command in a terminal, or the login shell if `command` is empty. Runs as root
    /// if `elevated` is set.
    ///
    /// Fails if no terminal is available, and in the same cases as [`Host::attach`].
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
        let Prepared {
            shown, elevation, ..
        } = self.prepare(asked).await?;
        let dialect = self.dialect().await?;
        let line = match dialect.in_terminal(command, elevation.privilege) {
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

    /// Asks the user to confirm a command, if `--confirm` is set.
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

    /// Starts the process of a command, and answers the prompt of sudo.
    async fn start(
        &self,
        prepared: &Prepared,
        line: &str,
    ) -> Result<(Process, Arc<dyn Connection>), CommandError> {
        // Connect first: while a password is untested, other hosts wait for this one.
        let mut connection = self.connection().await.map_err(CommandError::Connect)?;
        let open = async {
            let process;
            (process, connection) = self.open_process(&prepared.shown, line).await?;
            Ok(process)
        };
        let process = prepared.elevation.start(&prepared.shown, open).await?;
        Ok((process, connection))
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
        // A server may allow fewer sessions than the default. If so, wait for other sessions to
        // end.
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

    pub(crate) fn shown(&self, command: &Command) -> String {
        self.inner
            .options
            .redactor
            .apply(&command.to_string())
            .into_owned()
    }

    /// Applies the dry-run and confirmation checks to a command, and resolves its privilege.
    async fn prepare(&self, command: Command) -> Result<Prepared, CommandError> {
        let shown = self.shown(&command);
        if self.inner.options.dry_run && command.effect() == Effect::Change {
            return Err(CommandError::RefusedInDryRun { command: shown });
        }
        for secret in command.secrets() {
            self.redact(secret);
        }
        let elevation = if command.needs_root(self.inner.options.sudo_docker) {
            self.elevation(self.privilege().await?)
        } else {
            Elevation::default()
        };
        if !command.is_at_once() {
            self.confirm(&shown).await?;
        }
        Ok(Prepared {
            command: command
                .with_defaults(&self.inner.options.environment)
                .without(&self.unset_variables()),
            shown,
            elevation,
        })
    }

    /// Waits for a free session slot on the host.
    async fn session(&self, command: &Command) -> Option<OwnedSemaphorePermit> {
        if command.is_at_once() {
            return None;
        }
        // The semaphore is never closed.
        Arc::clone(&self.inner.sessions).acquire_owned().await.ok()
    }

    async fn dispatch(
        &self,
        command: Command,
        take: &mut (dyn FnMut(&[u8]) + Send),
    ) -> Result<Completion, CommandError> {
        let prepared = self.prepare(command).await?;
        let dialect = self.dialect().await?;
        let completion = self.dispatch_in(dialect, &prepared, take).await;
        let response = ShellResponse::of(&completion);
        match self.record_dialect(dialect, response).await {
            true => self.dispatch_in(Dialect::PowerShell, &prepared, take).await,
            false => completion,
        }
    }

    async fn dispatch_in(
        &self,
        dialect: Dialect,
        prepared: &Prepared,
        take: &mut (dyn FnMut(&[u8]) + Send),
    ) -> Result<Completion, CommandError> {
        let line_end = self.line_end(dialect).await?;
        self.dispatch_with(dialect, line_end, prepared, take).await
    }

    async fn dispatch_with(
        &self,
        dialect: Dialect,
        line_end: &str,
        prepared: &Prepared,
        take: &mut (dyn FnMut(&[u8]) + Send),
    ) -> Result<Completion, CommandError> {
        let Prepared {
            command,
            shown,
            elevation,
        } = prepared;
        let mark = mark(command);
        let Encoded { line, program } = prepared.encode(dialect, &mark, false)?;
        let _session = self.session(command).await;
        let id = self.report_start(shown, command.effect());
        let observer = &self.inner.options.observer;
        let started = Instant::now();
        let (process, connection) = self.start(prepared, &(line + line_end)).await?;
        let mut exchange = Exchange {
            observer,
            redactor: &self.inner.options.redactor,
            id,
            shown,
            mark: &mark,
            remote: RemoteProcess::new(connection, dialect, elevation.clone()),
            show_output: command.shows_output(),
        };
        let execution = exchange.execute(dialect.adapt(process, &mark), program, take);
        let result = match command.limit() {
            None => execution.await,
            Some(limit) => match tokio::time::timeout(limit, execution).await {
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
        self.report_end(id, started, result.as_ref().map(|ended| &ended.status));
        result
    }

    /// Reports a command to the observer, and returns its id.
    pub(crate) fn report_start(&self, shown: &str, effect: Effect) -> u64 {
        let id = self.inner.next_command.fetch_add(1, Ordering::Relaxed);
        let observer = &self.inner.options.observer;
        observer.observe(Observation::CommandStarted {
            id,
            command: shown.to_owned(),
            reads_only: effect == Effect::Read,
        });
        id
    }

    pub(crate) fn report_end(
        &self,
        id: u64,
        started: Instant,
        result: Result<&ExitStatus, &CommandError>,
    ) {
        let observer = &self.inner.options.observer;
        observer.observe(Observation::CommandFinished {
            id,
            status: result.map_or_else(ToString::to_string, ToString::to_string),
            duration: started.elapsed(),
        });
    }
}

/// Whether the login shell understood a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ShellResponse {
    /// The shell ran the program.
    Understood,
    /// The expected shell did not start.
    NoShell,
    /// The command failed for another reason.
    Unknown,
}

impl ShellResponse {
    fn of<T>(answer: &Result<T, CommandError>) -> Self {
        match answer {
            Ok(_) => Self::Understood,
            Err(CommandError::NoShell { .. }) => Self::NoShell,
            Err(_) => Self::Unknown,
        }
    }
}

/// A command that has passed all checks.
struct Prepared {
    /// The command, including the host's default environment.
    command: Command,
    /// The redacted command, for display.
    shown: String,
    elevation: Elevation,
}

impl Prepared {
    /// Encodes the command in a dialect.
    fn encode(
        &self,
        dialect: Dialect,
        mark: &str,
        has_input: bool,
    ) -> Result<Encoded, CommandError> {
        let encoded = dialect.write(&self.command, mark, self.elevation.privilege, has_input);
        encoded.map_err(|source| CommandError::Build {
            command: self.shown.clone(),
            source,
        })
    }
}
