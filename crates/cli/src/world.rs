//! The external dependencies of the program, as values that tests can replace.

mod blocking;
mod run_policy;
mod sudo;
mod used_files;

use std::collections::BTreeMap;
use std::io::{self, IsTerminal, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use async_trait::async_trait;
use clap::ColorChoice;
use config::Compatibility;
use jiff::Timestamp;
use phase::Warning;
use product::check_id::CheckId;
use product::run::lock::LocalProcess;
use report::terminal::Size;
use report::{Style, Table, Tone};
use rig::connection::{TerminalSize, Unprepared};
use rig::protocol::ssh::ConfiguredLogin;
use rig::{Connector, Endpoint};
use secrecy::SecretString;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::watch;

use crate::sys::{Descriptor, StreamFile};

pub use self::run_policy::RunPolicy;
pub use self::sudo::Sudo;
pub use self::used_files::UsedFiles;

/// A shared output stream with serialized writes.
#[derive(Clone)]
pub struct Stream {
    writer: Arc<Mutex<Box<dyn Write + Send>>>,
    pub is_terminal: bool,
    /// Whether writes never block, so that no writer thread is needed.
    pub is_in_memory: bool,
    /// The file behind a standard stream.
    file: Option<StreamFile>,
    has_output: Arc<AtomicBool>,
}

impl Stream {
    pub fn new(writer: impl Write + Send + 'static, is_terminal: bool) -> Self {
        Self {
            writer: Arc::new(Mutex::new(Box::new(writer))),
            is_terminal,
            is_in_memory: false,
            file: None,
            has_output: Arc::default(),
        }
    }

    /// Wraps standard output or standard error.
    pub fn standard(stream: impl Write + Descriptor + IsTerminal + Send + 'static) -> Self {
        let is_terminal = stream.is_terminal();
        Self {
            file: StreamFile::of(&stream, is_terminal),
            ..Self::new(stream, is_terminal)
        }
    }

    /// Returns whether `path` is a name of the file behind the stream.
    pub(crate) fn writes_to(&self, path: &Path) -> bool {
        self.file.is_some_and(|file| file.is_at(path))
    }

    /// Returns whether anything was written to this stream or to one of its clones.
    pub(crate) fn has_output(&self) -> bool {
        self.has_output.load(Ordering::Relaxed)
    }

    /// Makes writes happen inline, as for an in-memory stream, even though they may block. For
    /// callers that cannot use a writer thread.
    #[must_use]
    pub fn write_inline(mut self) -> Self {
        self.is_in_memory = true;
        self
    }

    /// Wraps a writer that never blocks.
    pub fn in_memory(writer: impl Write + Send + 'static) -> Self {
        Self {
            is_in_memory: true,
            ..Self::new(writer, false)
        }
    }
}

impl Write for Stream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.has_output.store(true, Ordering::Relaxed);
        self.writer
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.writer
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .flush()
    }
}

/// Captures the data written to a [`Stream`].
#[derive(Debug, Clone, Default)]
pub struct Capture(Arc<Mutex<Vec<u8>>>);

impl Capture {
    /// Returns the output captured so far.
    pub fn text(&self) -> String {
        let bytes = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        String::from_utf8_lossy(&bytes).into_owned()
    }
}

impl Write for Capture {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        kept.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Prompts the user.
pub trait Ask: Send + Sync {
    /// Returns whether a terminal is available for [`Ask::line`].
    fn is_possible(&self) -> bool {
        true
    }

    /// Prompts for a secret with echo disabled. Returns `None` if there is no terminal.
    fn secret(&self, question: &str) -> io::Result<Option<SecretString>>;

    /// Prompts for a line of text. Returns `None` at EOF or if there is no terminal.
    fn line(&self, question: &str) -> io::Result<Option<String>>;
}

/// The user's terminal, for interactive sessions on a host.
pub trait UserTerminal: Send + Sync {
    /// Returns whether both stdin and stdout are terminals.
    fn is_there(&self) -> bool;

    /// Returns a channel with the current size and later changes.
    ///
    /// # Errors
    ///
    /// Fails if size changes cannot be monitored.
    fn size(&self) -> io::Result<watch::Receiver<TerminalSize>>;

    /// Switches the terminal to raw mode, without line buffering or echo.
    ///
    /// # Errors
    ///
    /// Fails if the terminal cannot be configured. Its settings are then unchanged.
    fn take_over(&self) -> io::Result<RawTerminal>;
}

/// A terminal in raw mode.
pub struct RawTerminal {
    pub input: Box<dyn AsyncRead + Send + Unpin>,
    pub output: Box<dyn AsyncWrite + Send + Unpin>,
    /// Guard that restores the terminal settings on drop.
    pub restore_guard: Box<dyn Send>,
}

/// A [`UserTerminal`] for environments without a terminal.
pub struct NoTerminal;

impl UserTerminal for NoTerminal {
    fn is_there(&self) -> bool {
        false
    }

    fn size(&self) -> io::Result<watch::Receiver<TerminalSize>> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn take_over(&self) -> io::Result<RawTerminal> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

/// Options for creating a connector.
#[derive(Clone)]
pub struct ConnectOptions {
    pub ask: Arc<dyn Ask>,
    /// Whether to run the `Match exec` commands in ssh_config.
    pub allow_match_exec: bool,
}

/// A connector, with the problems found while preparing it.
pub struct Opened {
    pub connector: Arc<dyn Connector>,
    /// Hosts whose local preparation failed. Connecting to them will also fail.
    pub unprepared: Vec<Unprepared>,
    pub warnings: Vec<String>,
    /// The local files that the connections use: keys and known hosts.
    pub files: Vec<PathBuf>,
}

/// Creates the connector for a run.
#[async_trait]
pub trait Connections: Send + Sync {
    /// Creates a connector for `endpoints`. All prompts happen here, not during the run.
    async fn open(&self, endpoints: &[Endpoint], options: ConnectOptions) -> Opened;

    /// Fails for a kind of connection that this machine cannot open.
    fn check_supported(&self, _: &Endpoint) -> Result<(), rig::ConnectError> {
        Ok(())
    }

    /// Returns the settings of ssh_config for an address. Call [`Connections::open`] first.
    fn configured_login(&self, _address: &str) -> ConfiguredLogin {
        ConfiguredLogin::default()
    }
}

/// The external dependencies of the program.
pub struct World {
    pub environment: BTreeMap<String, String>,
    pub home: Option<PathBuf>,
    pub current_dir: PathBuf,
    pub stdin: Box<dyn Read + Send>,
    /// The stream for command output.
    pub stdout: Stream,
    /// The stream for progress messages and errors.
    pub stderr: Stream,
    /// Whether progress messages are hidden (`--quiet`).
    pub is_quiet: bool,
    /// The value of `--color`.
    pub color: ColorChoice,
    /// Returns the size of the terminal on stderr.
    pub terminal_size: Arc<dyn Fn() -> Size + Send + Sync>,
    pub ask: Arc<dyn Ask>,
    pub terminal: Arc<dyn UserTerminal>,
    /// Incoming signal numbers.
    pub signals: UnboundedReceiver<i32>,
    pub now: Arc<dyn Fn() -> Timestamp + Send + Sync>,
    /// Returns the time of this machine if `now` is simulated. Runs are dated with it, because the
    /// simulated clock has moved on while the hosts were prepared.
    pub real_now: Option<Arc<dyn Fn() -> Timestamp + Send + Sync>>,
    /// Whether runs get a directory. Those that only prepare simulated hosts get none.
    pub stores_runs: bool,
    /// Generates a run id of eight hexadecimal digits.
    pub run_id: Box<dyn Fn() -> String + Send + Sync>,
    /// The open file limit. Each connection uses one file descriptor.
    pub open_files: u64,
    /// The id that Linux has given to the current boot of this machine.
    pub boot_id: Option<String>,
    /// The owner of a run, as `user@machine`.
    pub owner: String,
    /// This process, as the run lock records it. `None` if this machine cannot identify it.
    pub process: Option<Arc<dyn LocalProcess>>,
    pub connections: Arc<dyn Connections>,
    /// The original command line, shell-quoted, so that a rerun keeps the same safety flags. `None`
    /// if an argument is not UTF-8 or the command cannot be repeated.
    pub command_line: Option<String>,
    /// The flags that suggested commands keep. By default, they come from the command line.
    pub kept_flags: Option<config::KeptFlags>,
    pub policy: RunPolicy,
    /// Release compatibility data from `--compatibility`.
    pub compatibility: Option<Compatibility>,
    /// The files that the command has used so far.
    pub files: UsedFiles,
    pub sudo: Sudo,
    pub invocation: Invocation,
    /// Additional sinks that receive every event of a run.
    pub listeners: Vec<Arc<dyn phase::Sink>>,
    /// Creates a further sink that needs the configuration and the inputs of the run.
    pub observer: Option<Observer>,
    /// Modifies the phases of a run, so that tests can add unsafe ones.
    pub amend_phases: Option<AmendPhases>,
}

/// What a command has learned and reported so far.
#[derive(Debug, Default)]
pub struct Invocation {
    /// The warnings before the run, which become part of its plan.
    pub(crate) warnings: Vec<Warning>,
    /// The name of the cluster, once the configuration is loaded.
    pub(crate) cluster: Option<String>,
    /// The environment variables that supply the secrets of that configuration.
    pub(crate) secret_variables: Vec<String>,
    /// Whether the command of `--notify` has run.
    pub(crate) has_notified: bool,
}

pub type Observer = Box<dyn Fn(&product::run::Run) -> Arc<dyn phase::Sink> + Send + Sync>;

pub type AmendPhases = Box<dyn Fn(&mut phase::Manager<product::run::ClusterDomain>) + Send + Sync>;

impl World {
    /// Prints a warning or an error, and the next step.
    pub(crate) fn say_with_hint(&mut self, message: &str, hint: &str) {
        self.say(&format!("{message}\n  hint: {hint}"));
    }

    /// Prints a warning, and keeps it for the plan.
    pub(crate) fn warn(&mut self, id: CheckId, message: String, hint: Option<&str>) {
        let warning = Warning {
            host: None,
            message,
            hint: hint.map(str::to_owned),
            id: Some(id.to_string()),
        };
        self.print_warning(&warning);
        self.invocation.warnings.push(warning);
    }

    pub(crate) fn print_warning(&mut self, warning: &Warning) {
        let text = format!("warning: {warning}");
        match &warning.hint {
            Some(hint) => self.say_with_hint(&text, hint),
            None => self.say(&text),
        }
    }

    /// Returns an environment variable.
    pub fn var(&self, name: &str) -> Option<&str> {
        self.environment.get(name).map(String::as_str)
    }

    /// Returns whether an environment variable is set to true. Unrecognized values count as false,
    /// because other programs use the same names differently (`DEBUG=express:*`).
    pub fn flag(&self, name: &str) -> bool {
        self.var(name)
            .is_some_and(|text| matches!(text, "1" | "t" | "T" | "true" | "TRUE" | "True"))
    }

    /// Returns the style of a stream. `--color` overrides the environment.
    pub(crate) fn style(&self, stream: &Stream) -> Style {
        match self.color {
            ColorChoice::Always => Style::Coloured,
            ColorChoice::Never => Style::Plain,
            ColorChoice::Auto => {
                Style::wanted(stream.is_terminal, self.var("NO_COLOR"), self.var("TERM"))
            }
        }
    }

    /// Returns the maximum width of a line on a stream. Only terminals have a limit.
    pub(crate) fn columns(&self, stream: &Stream) -> usize {
        match stream.is_terminal {
            true => (self.terminal_size)().columns,
            false => usize::MAX,
        }
    }

    /// Formats a table for stdout.
    pub(crate) fn table(&self, table: &Table) -> String {
        table.to_text_within(self.columns(&self.stdout))
    }

    /// Prints a message on stderr, even with `--quiet`.
    pub fn say(&mut self, text: &str) {
        let mut text = report::line::wrap(text, self.columns(&self.stderr));
        for (label, tone) in [("error", Tone::Bad), ("warning", Tone::Warn)] {
            let rest = text.strip_prefix(label);
            if let Some(rest) = rest.filter(|rest| rest.starts_with([':', '['])) {
                text = self.style(&self.stderr).paint(tone, label) + rest;
            }
        }
        // A write error on stderr cannot be reported.
        let _ = writeln!(self.stderr, "{text}");
        let _ = self.stderr.flush();
    }

    /// Prints a progress message on stderr, except with `--quiet`.
    pub(crate) fn inform(&mut self, text: &str) {
        if !self.is_quiet {
            self.say(text);
        }
    }

    /// Prints data on stdout.
    ///
    /// # Errors
    ///
    /// Fails if stdout is not writable. A broken pipe is ignored.
    pub fn print(&mut self, text: &str) -> Result<(), crate::error::CliError> {
        let written = self
            .stdout
            .write_all(text.as_bytes())
            .and_then(|()| self.stdout.flush());
        match written {
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
                Err(crate::error::CliError::Local {
                    what: "cannot write to standard output".to_owned(),
                    source: error,
                })
            }
            _ => Ok(()),
        }
    }
}

impl config::World for World {
    fn var(&self, name: &str) -> Option<String> {
        self.environment.get(name).cloned()
    }

    fn accepts_masks(&self) -> bool {
        self.policy.accepts_masks
    }

    fn needs_secrets(&self) -> bool {
        self.policy.needs_secrets
    }

    fn kept_flags(&self) -> config::KeptFlags {
        self.kept_flags.clone().unwrap_or_default()
    }

    fn home(&self) -> Option<PathBuf> {
        self.home.clone()
    }

    fn current_dir(&self) -> PathBuf {
        self.current_dir.clone()
    }

    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.files.claim(path);
        let (is_special, path) = (localfile::private::is_special(path), path.to_owned());
        let read = move || textfile::read_start(std::fs::File::open(path)?, config::MAX_FILE_SIZE);
        match is_special {
            true => blocking::until_signal(&self.signals, read),
            false => read(),
        }
    }

    fn exists(&self, path: &Path) -> bool {
        match std::fs::metadata(path) {
            Ok(_) => true,
            Err(error) => error.kind() != io::ErrorKind::NotFound,
        }
    }

    fn mode(&self, path: &Path) -> Option<u32> {
        // The loader asks for the mode of inputs that it does not read, such as SSH keys.
        self.files.claim(path);
        localfile::mode(&std::fs::metadata(path).ok()?)
    }

    fn compatibility(&self) -> &Compatibility {
        let given = self.compatibility.as_ref();
        given.unwrap_or_else(|| Compatibility::shipped())
    }
}
