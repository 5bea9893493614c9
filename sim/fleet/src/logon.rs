//! Runs command lines on Windows hosts, for both SSH and WinRM.

use crate::environment::Environment;
use crate::files::Credentials;
use crate::handle::{Fleet, Launch};
use crate::ids::HostId;
use crate::process::ProcessExit;
use crate::stream::{Reader, Writer};
use crate::windows::Shell;

/// A command line, with the streams of its process.
#[derive(Debug, Clone)]
pub struct CommandLine {
    /// The user to run as.
    pub user: String,
    /// The shell that interprets the line.
    pub shell: Shell,
    /// The command line, or `None` for an interactive shell.
    pub line: Option<String>,
    /// Variables in addition to the machine environment.
    pub environment: Environment,
    /// The session that it belongs to, 0 for none.
    pub session: u64,
    /// Standard input.
    pub stdin: Reader,
    /// Standard output.
    pub stdout: Writer,
    /// Standard error.
    pub stderr: Writer,
}

impl Fleet {
    /// Runs a command line on a Windows host and waits for it to exit.
    pub async fn run_line(&self, host: HostId, command: CommandLine) -> ProcessExit {
        let variables = self.host(host, |host| {
            let windows = host.windows.as_ref()?;
            Some(windows.environment.clone())
        });
        let Some(variables) = variables else {
            return ProcessExit::Code(1);
        };
        let (path, flag) = match command.shell {
            Shell::Cmd => ("/C:/Windows/System32/cmd.exe", "/c"),
            Shell::PowerShell => (
                "/C:/Windows/System32/WindowsPowerShell/v1.0/powershell.exe",
                "-c",
            ),
        };
        let mut arguments = vec![path.rsplit('/').next().unwrap_or_default().to_owned()];
        if let Some(line) = command.line {
            arguments.extend([flag.to_owned(), line]);
        }
        let mut environment = command.environment;
        for (name, value) in &variables {
            environment.insert(name.as_str(), value.as_str());
        }
        environment.insert("USERNAME", command.user.as_str());
        let launch = Launch {
            session: command.session,
            environment,
            directory: format!("/C:/Users/{}", command.user),
            credentials: Credentials {
                user: command.user,
                ..Credentials::root()
            },
            stdin: command.stdin,
            stdout: command.stdout,
            stderr: command.stderr,
            ..Launch::of_root(self, host, path.to_owned(), arguments)
        };
        launch.finish().await
    }
}
