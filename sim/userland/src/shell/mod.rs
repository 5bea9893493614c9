//! The shell interpreter: a POSIX shell modelled on dash, plus common bash extensions.
//!
//! A script is parsed command by command and then run; nothing is ever recognised by its text.

mod arithmetic;
mod builtin;
mod entry;
mod expand;
pub(crate) mod format;
mod interactive;
mod job;
pub(crate) mod parse;
mod redirect;
mod run;
mod script;
pub(crate) mod test;
mod trap;
pub(crate) mod tree;
mod variable;
mod word;

pub(crate) use entry::PROGRAMS;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use fleet::files::Credentials;
use fleet::pipe::WriteError;
use fleet::process::{Child, Control, Pid, Signal};
use fleet::stream::{Reader, Writer};
use fleet::{Fleet, HostId};

use expand::ShellError;
use parse::Dialect;
use tree::Command;
use variable::Variable;

/// Whether expansions are split into fields.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SplitMode {
    Fields,
    Never,
}

#[derive(Debug, Clone, Default)]
struct Descriptor {
    reader: Option<Reader>,
    writer: Option<Writer>,
}

impl Descriptor {
    fn reader(reader: Reader) -> Self {
        Self {
            reader: Some(reader),
            writer: None,
        }
    }

    fn writer(writer: Writer) -> Self {
        Self {
            reader: None,
            writer: Some(writer),
        }
    }
}

/// The shell options that `set` controls.
#[derive(Debug, Clone, Copy, Default)]
struct Options {
    exits_on_error: bool,
    no_unset: bool,
    traces: bool,
    no_glob: bool,
    no_exec: bool,
    no_clobber: bool,
    exports_all: bool,
    verbose: bool,
    reads_stdin: bool,
    fails_in_pipes: bool,
    is_interactive: bool,
}

impl Options {
    fn letters(self) -> String {
        let letters = [
            (self.exits_on_error, 'e'),
            (self.no_glob, 'f'),
            (self.is_interactive, 'i'),
            (self.no_exec, 'n'),
            (self.reads_stdin, 's'),
            (self.traces, 'x'),
            (self.verbose, 'v'),
            (self.no_clobber, 'C'),
            (self.exports_all, 'a'),
            (self.no_unset, 'u'),
        ];
        letters
            .into_iter()
            .rev()
            .filter_map(|(is_on, letter)| is_on.then_some(letter))
            .collect()
    }
}

/// The control flow after a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Flow {
    /// Continue with the next command.
    Next,
    /// Break out of this many loops.
    Break(usize),
    /// Start the next iteration of the nth enclosing loop.
    Continue(usize),
    /// Return from the function or sourced file.
    Return,
    Exit,
}

/// How a command is run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct Context {
    /// The exit status is used as a condition, so `set -e` does not apply.
    is_tested: bool,
    /// This is the last command, so the shell may `exec` it.
    is_last: bool,
}

/// A process in the background.
#[derive(Debug, Clone)]
struct Job {
    child: Child,
}

#[derive(Clone)]
pub(crate) struct Shell {
    fleet: Fleet,
    host: HostId,
    /// `$$`.
    pid: Pid,
    /// The actual PID, which differs from `$$` in a subshell.
    process: Pid,
    session: u64,
    control: Arc<Control>,
    credentials: Credentials,
    umask: u32,
    directory: String,
    name: String,
    dialect: Dialect,
    variables: Arc<BTreeMap<Arc<str>, Variable>>,
    functions: Arc<BTreeMap<String, Arc<Command>>>,
    positional: Vec<String>,
    options: Options,
    status: u8,
    descriptors: BTreeMap<u32, Descriptor>,
    /// Trap actions by signal number; 0 is `EXIT`.
    traps: BTreeMap<u8, String>,
    ignored_from_start: BTreeSet<Signal>,
    jobs: Vec<Job>,
    last_background: Option<Pid>,
    /// The variables shadowed by `local`, one map per active function call.
    locals: Vec<BTreeMap<String, Option<Variable>>>,
    loops: usize,
    depth: usize,
    /// The depth of the function call stack.
    calls: usize,
    line: u32,
    /// Whether the exit status of the current command is used as a condition.
    is_tested: bool,
    /// The name of the running builtin, for error messages.
    builtin: Option<&'static str>,
    owed: Duration,
    substitution_status: Option<u8>,
    /// The offset of `getopts` in a group of options such as `-ab`.
    option_offset: usize,
    /// Set by `exit N`, so that an `EXIT` trap can override the exit status.
    is_ending: bool,
    /// Whether Ctrl-C interrupted the current command line.
    is_interrupted: bool,
}

impl Shell {
    fn absolute(&self, path: &str) -> String {
        fleet::launch::absolute(&self.directory, path)
    }

    /// Prints an error to stderr, prefixed with the shell's name and line number.
    async fn complain(&mut self, text: &str) {
        let text = self.placed(text);
        self.print_to(2, text.as_bytes()).await;
    }

    fn placed(&self, text: &str) -> String {
        let line = match self.dialect {
            Dialect::Posix => format!("{}: {}", self.name, self.line),
            Dialect::Bash => format!("{}: line {}", self.name, self.line),
        };
        match self.builtin {
            Some(builtin) => format!("{line}: {builtin}: {text}\n"),
            None => format!("{line}: {text}\n"),
        }
    }

    /// Builds an error for the current line. The caller that handles the error prints it.
    fn fail(&mut self, text: &str) -> ShellError {
        ShellError {
            text: self.placed(text),
            status: match self.dialect {
                Dialect::Posix => 2,
                Dialect::Bash => 1,
            },
        }
    }

    /// Records an unsupported feature and returns the error for it.
    fn not_simulated(&mut self, what: &str) -> ShellError {
        let name = match self.dialect {
            Dialect::Posix => "sh",
            Dialect::Bash => "bash",
        };
        self.fleet.note_not_simulated(self.host, name, what);
        ShellError {
            text: format!("{name}: not simulated: {what}\n"),
            status: 70,
        }
    }

    /// Prints an error and sets the exit status.
    async fn show(&mut self, fault: ShellError) {
        self.print_to(2, fault.text.as_bytes()).await;
        self.status = fault.status;
    }

    /// Writes to a file descriptor and returns whether the write succeeded. A broken pipe raises SIGPIPE,
    /// which kills the shell unless it is trapped or ignored.
    async fn print_to(&mut self, number: u32, bytes: &[u8]) -> bool {
        if bytes.is_empty() {
            return true;
        }
        match self.writer(number).write(bytes).await {
            Ok(()) => true,
            Err(WriteError::Broken) => {
                let is_handled = self.control.ignored().contains(&Signal::PIPE)
                    || self.traps.contains_key(&Signal::PIPE.0);
                self.control.signal(Signal::PIPE);
                if !is_handled {
                    std::future::pending::<()>().await;
                }
                false
            }
            Err(WriteError::Closed | WriteError::Errno(_)) => false,
        }
    }
}
