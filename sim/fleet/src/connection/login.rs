//! What a login starts.

use std::collections::BTreeSet;

use crate::environment::Environment;
use crate::files::Credentials;
use crate::handle::{Fleet, Launch};
use crate::ids::HostId;
use crate::launch::DEFAULT_PATH;
use crate::pam::Given;
use crate::process::{Ended, Pid};
use crate::stream::{Reader, Writer};

/// The path that sshd of Debian gives to a user who is not root.
const LOGIN_PATH: &str = "/usr/local/bin:/usr/bin:/bin:/usr/games";

/// What a login starts.
#[derive(Debug)]
pub(crate) struct Login {
    /// The session of the connection.
    pub(crate) session: u64,
    /// Who.
    pub(crate) credentials: Credentials,
    /// The environment.
    pub(crate) environment: Environment,
    /// What PAM has given to the connection.
    pub(crate) given: Given,
    /// What is asked for.
    pub(crate) asked: Asked,
    /// Standard input.
    pub(crate) stdin: Reader,
    /// Standard output.
    pub(crate) stdout: Writer,
    /// Standard error.
    pub(crate) stderr: Writer,
}

/// Runs the login shell of a user, as sshd does: a command line, or what comes on its input.
pub(crate) async fn run_login(fleet: &Fleet, host: HostId, login: Login) -> Ended {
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
        // Bash counts itself, and takes itself off again where it gives way to another program.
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
            Asked::Command(line) | Asked::Cmd(line) => vec![name, "-c".to_owned(), line],
            Asked::Shell => vec![format!("-{name}")],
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

/// What somebody who has logged in asks for.
#[derive(Debug, Clone)]
pub(crate) enum Asked {
    /// That a command line is run.
    Command(String),
    /// That cmd.exe runs a line, whatever the login shell is: only Windows has that.
    Cmd(String),
    /// His login shell.
    Shell,
}
