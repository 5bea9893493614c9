//! Starts the login shell of a session.

use std::collections::BTreeSet;

use crate::environment::Environment;
use crate::files::Credentials;
use crate::handle::{Fleet, Launch};
use crate::ids::HostId;
use crate::launch::DEFAULT_PATH;
use crate::pam::PamEnvironment;
use crate::process::{Pid, ProcessExit};
use crate::stream::{Reader, Writer};

/// The `PATH` that Debian's sshd sets for non-root users.
const LOGIN_PATH: &str = "/usr/local/bin:/usr/bin:/bin:/usr/games";

/// The parameters for starting a login shell.
#[derive(Debug)]
pub(crate) struct Login {
    pub(crate) session: u64,
    pub(crate) credentials: Credentials,
    pub(crate) environment: Environment,
    /// The PAM environment of the connection.
    pub(crate) given: PamEnvironment,
    /// The command or shell that the client requested.
    pub(crate) asked: SessionRequest,
    pub(crate) stdin: Reader,
    pub(crate) stdout: Writer,
    pub(crate) stderr: Writer,
}

/// Runs a user's login shell as sshd does: with `-c` and a command line, or reading commands from stdin.
pub(crate) async fn run_login(fleet: &Fleet, host: HostId, login: Login) -> ProcessExit {
    let passwd = fleet.host(host, |host| host.files.text("/etc/passwd"));
    let passwd = passwd.unwrap_or_default();
    let entry = passwd
        .lines()
        .map(|line| line.split(':').collect::<Vec<_>>())
        .find(|fields| fields.first() == Some(&login.credentials.user.as_str()));
    let field = |at: usize, default: &str| {
        let found = entry.as_ref().and_then(|fields| fields.get(at));
        found
            .filter(|text| !text.is_empty())
            .map_or_else(|| default.to_owned(), |text| (*text).to_owned())
    };
    let path = field(6, "/bin/sh");
    let home = field(5, "/");
    let exists = fleet.host(host, |host| host.files.exists(&home));
    let name = path.rsplit('/').next().unwrap_or("sh").to_owned();
    let mut environment = login.environment;
    let is_root = login.credentials.uid == 0;
    for (key, value) in [
        ("USER", login.credentials.user.as_str()),
        ("LOGNAME", &login.credentials.user),
        ("HOME", &home),
        ("PATH", if is_root { DEFAULT_PATH } else { LOGIN_PATH }),
        ("SHELL", &path),
        ("MOTD_SHOWN", "pam"),
    ] {
        environment.insert_new(key, value);
    }
    environment.extend(fleet.host(host, |host| login.given.for_command(host)));
    if name == "bash" {
        // Bash increments `SHLVL`, and decrements it again when it execs another program.
        environment.insert("PWD", home.as_str());
        environment.insert("SHLVL", "0");
    }
    let launch = Launch {
        fleet: fleet.clone(),
        host,
        parent: Pid(1),
        session: login.session,
        path,
        arguments: match login.asked {
            SessionRequest::Command(line) | SessionRequest::Cmd(line) => {
                vec![name, "-c".to_owned(), line]
            }
            SessionRequest::Shell => vec![format!("-{name}")],
        },
        environment,
        directory: if exists { home } else { "/".to_owned() },
        credentials: login.credentials,
        umask: 0o022,
        stdin: login.stdin,
        stdout: login.stdout,
        stderr: login.stderr,
        ignored: BTreeSet::new(),
    };
    launch.finish().await
}

impl Fleet {
    /// Runs a script as root on a host, without a connection; returns its exit status.
    pub async fn run_script(&self, host: HostId, script: &str) -> u8 {
        let words = ["/bin/sh", "-c", script].map(str::to_owned);
        run_as_root(self, host, &words).await
    }
}

/// Runs a command as root, as the service manager does; returns its exit status.
pub async fn run_as_root(fleet: &Fleet, host: HostId, words: &[String]) -> u8 {
    let Some(path) = words.first() else {
        return 0;
    };
    let launch = Launch::of_root(fleet, host, path.clone(), words.to_vec());
    launch.finish().await.status()
}

#[derive(Debug, Clone)]
pub(crate) enum SessionRequest {
    /// Run a command line in the login shell.
    Command(String),
    /// Run a command line in `cmd.exe`, regardless of the login shell. Windows only.
    Cmd(String),
    /// Start the login shell without a command.
    Shell,
}
