//! Processes, files and the SSH agent on Windows.

use std::fs::Metadata;
use std::os::windows::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, ExitStatus};

use russh::keys::agent::client::AgentClient;
use tokio::net::windows::named_pipe::NamedPipeClient;

const CREATE_NEW_PROCESS_GROUP: u32 = 0x200;

/// Whether this machine has a POSIX shell and can run the system's `ssh` as a control master.
pub(crate) const IS_UNIX: bool = false;
/// Any user can create `%ProgramData%\ssh`, and its files could run commands, so it is not read.
pub(crate) const SSH_DIRECTORY: Option<&str> = None;
/// `cmd.exe` cannot replace itself with a command.
pub(crate) const EXEC: &str = "";

pub(crate) type Agent = AgentClient<NamedPipeClient>;

pub(crate) async fn connect_agent(pipe: &Path) -> Result<Agent, russh::keys::Error> {
    AgentClient::connect_named_pipe(pipe).await
}

/// Returns a command that runs a line in `cmd.exe`. `SHELL` has no meaning on Windows.
pub fn local_shell(_shell: Option<&str>, line: &str) -> Command {
    let mut command = Command::new("cmd.exe");
    // `/s` removes exactly the outer quotes, and `/d` skips the AutoRun commands of the registry.
    command.raw_arg(format!(r#"/d /s /c "{line}""#));
    command
}

impl super::OwnGroup for Command {
    fn in_own_group(&mut self) -> &mut Self {
        self.creation_flags(CREATE_NEW_PROCESS_GROUP)
    }
}

/// Returns the signal that has ended a process. Windows has none.
pub fn signal_of(_: ExitStatus) -> Option<i32> {
    None
}

/// Files have access lists instead of modes and ids. Each counts as private to this user.
pub(crate) fn mode(_: &Metadata) -> u32 {
    0o600
}

pub(crate) fn owner(_: &Metadata) -> u32 {
    0
}

pub(crate) fn group(_: &Metadata) -> u32 {
    0
}

pub(crate) fn inode(_: &Metadata) -> u64 {
    0
}

/// Windows has no job control: a child reads from the console without being stopped first.
pub(crate) mod terminal {
    use std::fs::File;
    use std::io;

    pub(crate) fn open() -> io::Result<File> {
        File::options().write(true).open("CONOUT$")
    }

    pub(crate) async fn stopped(_: Option<u32>) {
        std::future::pending().await
    }

    pub(crate) fn resume(_: u32) {}

    pub(crate) fn kill(_: u32) {}

    pub(crate) enum Foreground {}

    impl Foreground {
        pub(crate) fn of(_: u32) -> io::Result<Self> {
            Err(io::ErrorKind::Unsupported.into())
        }

        pub(crate) fn end(self) -> bool {
            match self {}
        }
    }
}
