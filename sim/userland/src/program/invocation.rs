//! The context of a running program: its arguments, streams and access to the host.

use std::sync::Arc;
use std::time::Duration;

use super::coreutils::{Coreutils, usage};
use fleet::environment::Environment;
use fleet::files::{Credentials, Files};
use fleet::handle::Launch;
use fleet::host::Host;
use fleet::launch::absolute;
use fleet::open::Opener;
use fleet::pipe::WriteError;
use fleet::process::{Control, Pid, ProcessExit, Signal};
use fleet::stream::{Reader, Writer};
use fleet::world::World;
use fleet::{Fleet, HostId};

/// Simulated time accumulates up to this threshold before a process sleeps, to avoid many short timers.
pub(crate) const SLEEP_THRESHOLD: Duration = Duration::from_millis(20);
/// The exit status for an unsupported operation.
const NOT_SIMULATED: u8 = 70;

/// One run of a program.
pub(crate) struct Invocation {
    pub(crate) fleet: Fleet,
    pub(crate) host: HostId,
    pub(crate) pid: Pid,
    pub(crate) parent: Pid,
    pub(crate) session: u64,
    /// The handle for the signals of the process.
    pub(crate) control: Arc<Control>,
    /// The coreutils implementation to imitate.
    pub(crate) coreutils: Coreutils,
    /// `argv[0]`. uutils programs use their bare name, however they were invoked.
    pub(crate) name: String,
    /// The arguments after `argv[0]`.
    pub(crate) arguments: Vec<String>,
    pub(crate) environment: Environment,
    /// The working directory.
    pub(crate) directory: String,
    pub(crate) credentials: Credentials,
    pub(crate) umask: u32,
    pub(crate) stdin: Reader,
    pub(crate) stdout: Writer,
    pub(crate) stderr: Writer,
    /// Simulated time that the program has used but not yet slept.
    pub(crate) owed: Duration,
    /// Buffered output, in order. The flag is set for stderr.
    pub(crate) printed: Vec<(bool, Vec<u8>)>,
    /// Whether output passes through the program's own pseudo-terminal, which converts LF to CRLF and
    /// merges stderr into stdout.
    pub(crate) is_on_terminal: bool,
    pub(crate) has_failed_to_write: bool,
    /// Whether the program may exit with 0 despite a failed write.
    pub(crate) ignores_failed_writes: bool,
}

impl Invocation {
    fn put(&mut self, is_error: bool, bytes: &[u8]) {
        if self.is_on_terminal {
            self.put_on_terminal(bytes);
            return;
        }
        match self.printed.last_mut() {
            Some((same, buffer)) if *same == is_error => buffer.extend_from_slice(bytes),
            _ => self.printed.push((is_error, bytes.to_vec())),
        }
    }

    fn put_on_terminal(&mut self, bytes: &[u8]) {
        let mut out = Vec::with_capacity(bytes.len() + 16);
        for byte in bytes {
            if *byte == b'\n' {
                out.push(b'\r');
            }
            out.push(*byte);
        }
        match self.printed.last_mut() {
            Some((false, buffer)) => buffer.extend_from_slice(&out),
            _ => self.printed.push((false, out)),
        }
    }

    /// Returns the standard file descriptors that are terminals.
    pub(crate) fn terminals(&self) -> Vec<u32> {
        let all = [
            self.stdin.as_terminal(),
            self.stdout.as_terminal(),
            self.stderr.as_terminal(),
        ];
        let found = (0..).zip(all).filter(|(_, one)| one.is_some());
        found.map(|(number, _)| number).collect()
    }

    pub(crate) fn print(&mut self, text: &str) {
        self.put(false, text.as_bytes());
    }

    pub(crate) fn print_bytes(&mut self, bytes: &[u8]) {
        self.put(false, bytes);
    }

    /// Prints a line to stderr.
    pub(crate) fn complain(&mut self, text: &str) {
        self.put(true, text.as_bytes());
        if !text.ends_with('\n') {
            self.put(true, b"\n");
        }
    }

    /// Prints text to stderr without adding a newline.
    pub(crate) fn print_error(&mut self, text: &str) {
        self.put(true, text.as_bytes());
    }

    /// Prints a line to stderr, prefixed with the program name.
    pub(crate) fn error(&mut self, text: &str) {
        let text = format!("{}: {text}", self.name);
        self.complain(&text);
    }

    /// Reports a missing operand and returns the exit status. `operands` is the number that were given.
    pub(crate) fn lacks(&mut self, operands: usize, what: &str) -> u8 {
        if self.coreutils == Coreutils::Uutils
            && let Some(status) = usage::incomplete(self, operands)
        {
            return status;
        }
        self.misused(what)
    }

    /// Prints a usage error with a hint to try `--help`, and returns 1.
    pub(crate) fn misused(&mut self, what: &str) -> u8 {
        let name = self.name.clone();
        self.error(what);
        self.complain(&format!("Try '{name} --help' for more information."));
        1
    }

    /// Writes the buffered output. A broken pipe kills the process with SIGPIPE, unless the signal is ignored.
    pub(crate) async fn flush(&mut self) {
        for (is_error, bytes) in std::mem::take(&mut self.printed) {
            let writer = if is_error { &self.stderr } else { &self.stdout };
            match writer.write(&bytes).await {
                Ok(()) => {}
                Err(WriteError::Broken) => {
                    let is_ignored = self.control.ignored().contains(&Signal::PIPE);
                    if !is_ignored {
                        self.control.signal(Signal::PIPE);
                        std::future::pending::<()>().await;
                    }
                    self.refuse(is_error, "Broken pipe").await;
                }
                Err(WriteError::Closed) => self.refuse(is_error, "Bad file descriptor").await,
                Err(WriteError::Errno(errno)) => {
                    self.refuse(is_error, &errno.to_string()).await;
                }
            }
        }
    }

    async fn refuse(&mut self, is_error: bool, why: &str) {
        if is_error || self.has_failed_to_write {
            return;
        }
        self.has_failed_to_write = true;
        let mut operands = self.arguments.iter().filter(|word| !word.starts_with('-'));
        let last = operands.next_back().map(String::as_str);
        match self.coreutils.write(&self.name, last, why) {
            // A failure to write to stderr cannot be reported.
            Some(text) => drop(self.stderr.write(format!("{text}\n").as_bytes()).await),
            None => self.ignores_failed_writes = true,
        }
    }

    /// Reads standard input to its end.
    pub(crate) async fn read_input(&mut self) -> Vec<u8> {
        self.flush().await;
        match self.stdin.read_to_end().await {
            Ok(bytes) => bytes,
            Err(error) => {
                self.error(&format!("-: {error}"));
                Vec::new()
            }
        }
    }

    /// Reads a file operand, or stdin for `-`. Prints an error if it cannot be read.
    pub(crate) async fn read_operand(&mut self, operand: &str) -> Option<Vec<u8>> {
        if operand == "-" || operand == "/dev/stdin" {
            return Some(self.read_input().await);
        }
        let path = self.path(operand);
        match self.opener().content(&path) {
            Ok(content) => Some(content.whole().to_vec()),
            Err(errno) => {
                self.error(&format!("{operand}: {errno}"));
                None
            }
        }
    }

    /// Returns an `Opener` with the program's credentials and umask.
    pub(crate) fn opener(&self) -> Opener<'_> {
        Opener {
            fleet: &self.fleet,
            host: self.host,
            who: &self.credentials,
            umask: self.umask,
        }
    }

    /// Calls `work` with the host's file system, the program's credentials and the current time.
    pub(crate) fn files<T>(&self, work: impl FnOnce(&mut Files, &Credentials, Duration) -> T) -> T {
        let now = self.now();
        self.host(|host| work(&mut host.files, &self.credentials, now))
    }

    /// Adds simulated time, and sleeps once the total reaches `SLEEP_THRESHOLD`.
    pub(crate) async fn spend(&mut self, time: Duration) {
        self.owed += time;
        if self.owed >= SLEEP_THRESHOLD {
            self.flush().await;
            let owed = std::mem::take(&mut self.owed);
            tokio::time::sleep(owed).await;
        }
    }

    /// Flushes the output and sleeps. A fatal signal cancels the sleep along with the process.
    pub(crate) async fn sleep(&mut self, time: Duration) {
        self.flush().await;
        let owed = std::mem::take(&mut self.owed);
        tokio::time::sleep(owed + time).await;
    }

    /// Records and reports an unsupported operation. Returns the exit status.
    pub(crate) fn not_simulated(&mut self, what: &str) -> u8 {
        let name = self.name.rsplit('/').next().unwrap_or_default().to_owned();
        self.fleet.note_not_simulated(self.host, &name, what);
        self.complain(&format!("{name}: not simulated: {what}"));
        NOT_SIMULATED
    }

    /// Returns the Unix time on the host's clock.
    pub(crate) fn now(&self) -> Duration {
        self.fleet.time_of(self.host)
    }

    /// Calls `work` with exclusive access to the host.
    pub(crate) fn host<T>(&self, work: impl FnOnce(&mut Host) -> T) -> T {
        self.fleet.host(self.host, work)
    }

    /// Calls `work` with exclusive access to the simulation's shared state.
    pub(crate) fn world<T>(&self, work: impl FnOnce(&mut World) -> T) -> T {
        self.fleet.world(work)
    }

    pub(crate) fn variable(&self, name: &str) -> Option<&str> {
        self.environment.get(name)
    }

    /// Makes a path absolute. The file system resolves `.` and `..` later, because the result depends on symlinks.
    pub(crate) fn path(&self, path: &str) -> String {
        absolute(&self.directory, path)
    }

    /// Prepares a program that inherits this one's environment, directory, credentials and streams. The first
    /// element of `arguments` is the program name.
    ///
    /// # Errors
    ///
    /// Fails with 127 if the program is not found, and with 126 if it is not executable.
    pub(crate) fn launch(&self, arguments: Vec<String>) -> Result<Launch, u8> {
        let name = arguments.first().cloned().unwrap_or_default();
        let path = fleet::launch::find_executable(
            &self.fleet,
            self.host,
            &name,
            self.variable("PATH"),
            &self.directory,
            &self.credentials,
        )?;
        Ok(Launch {
            fleet: self.fleet.clone(),
            host: self.host,
            parent: self.pid,
            session: self.session,
            path,
            arguments,
            environment: self.environment.clone(),
            directory: self.directory.clone(),
            credentials: self.credentials.clone(),
            umask: self.umask,
            stdin: self.stdin.clone(),
            stdout: self.stdout.clone(),
            stderr: self.stderr.clone(),
            ignored: self.control.ignored(),
        })
    }

    /// Runs a child process that shares this program's stdout and stderr, and returns its exit status.
    /// If it cannot be started, returns 126 or 127 without printing an error.
    pub(crate) async fn run_program(&mut self, arguments: &[String], stdin: Reader) -> u8 {
        self.flush().await;
        match self.launch(arguments.to_vec()) {
            Ok(launch) => self.run_launch(Launch { stdin, ..launch }).await,
            Err(status) => status,
        }
    }

    /// Runs a prepared child process and returns its exit status.
    pub(crate) async fn run_launch(&mut self, launch: Launch) -> u8 {
        self.flush().await;
        let (ended, owed) = launch.start().wait().await;
        self.owed += owed;
        ended.status()
    }

    /// Replaces this program by another one, as `exec` does.
    pub(crate) async fn become_program(&mut self, launch: Launch) -> u8 {
        self.flush().await;
        let (pid, control) = (self.pid, Arc::clone(&self.control));
        self.stdin = Reader::null();
        self.stdout = Writer::null();
        let (ended, owed) = launch.become_process(pid, control).await;
        self.owed += owed;
        match ended {
            ProcessExit::Code(code) => code,
            ProcessExit::Signal(_) | ProcessExit::Long(_) => ended.status(),
        }
    }
}
