//! A private sshd, and the home directory of a user who can log in to it.

use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use crate::binary;
use crate::sshd::port::{ReservedPort, wait_for_sshd};

/// A running server and a home directory. The configuration lists the server twice: as a manager
/// with `ssh`, and as a worker with `openSSH`.
pub(crate) struct Server {
    pub(crate) home: tempfile::TempDir,
    pub(crate) port: u16,
    process: Child,
    _reserved: ReservedPort,
}

/// The exit status and output of a program.
pub(crate) struct Ran {
    pub(crate) status: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stop();
    }
}

impl Server {
    /// Starts a server with additional `sshd_config` settings.
    pub(crate) fn start(settings: &str) -> Self {
        let home = tempfile::tempdir().unwrap();
        keygen(&home.path().join("key"));
        keygen(&home.path().join("host"));
        let (key, authorized) = (home.path().join("key.pub"), home.path().join("authorized"));
        fs::copy(key, authorized).unwrap();
        let reserved = ReservedPort::new();
        let port = reserved.number;
        write_settings(home.path(), port, settings);
        write_configuration(home.path(), port);
        let mut process = spawn(home.path());
        wait_for_sshd(&mut process, &home.path().join("sshd.pid"));
        Self {
            home,
            port,
            process,
            _reserved: reserved,
        }
    }

    pub(crate) fn stop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }

    /// Writes a file in the home directory, creating its parent directories.
    pub(crate) fn write(&self, name: &str, text: &str) {
        let path = self.home.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    /// Returns the text of a file in the home directory.
    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.home.path().join(name)).unwrap()
    }

    /// Runs launchpad in the home directory.
    pub(crate) fn launchpad(&self, arguments: &[&str]) -> Ran {
        // As under systemd, `USER` is not set: the user name lookup must not depend on it.
        let output = binary::launchpad(self.home.path())
            .args(arguments)
            .env("PATH", std::env::var_os("PATH").unwrap())
            .env("NO_COLOR", "1")
            .stdin(Stdio::null())
            .output()
            .unwrap();
        Ran {
            status: output.status.code(),
            stdout: String::from_utf8(output.stdout).unwrap(),
            stderr: String::from_utf8(output.stderr).unwrap(),
        }
    }
}

/// Returns the name of the current user.
pub(crate) fn user() -> String {
    let user = Command::new("id").arg("-un").output().unwrap().stdout;
    String::from_utf8(user).unwrap().trim().to_owned()
}

/// Generates a key pair.
pub(crate) fn keygen(path: &Path) {
    let made = Command::new("ssh-keygen")
        .args(["-q", "-t", "ed25519", "-N", "", "-f"])
        .arg(path)
        .status();
    assert!(made.unwrap().success());
}

fn write_settings(home: &Path, port: u16, settings: &str) {
    let path = home.display();
    let text = format!(
        "{settings}\nPort {port}\nListenAddress 127.0.0.1\nHostKey {path}/host\n\
         AuthorizedKeysFile {path}/authorized\nStrictModes no\nUsePAM no\nPidFile {path}/sshd.pid\n\
         PermitRootLogin yes\nPrintMotd no\nPrintLastLog no\nLogLevel ERROR\nPermitUserRC no\nSetEnv SHLVL=2\n"
    );
    fs::write(home.join("sshd_config"), text).unwrap();
}

fn write_configuration(home: &Path, port: u16) {
    let path = home.display();
    let user = user();
    let config = format!(
        "apiVersion: launchpad.mirantis.com/mke/v1.6\nkind: mke\nmetadata: {{name: toy}}\nspec:\n  \
         hosts:\n  - role: manager\n    ssh: {{address: 127.0.0.1, port: {port}, user: {user}, \
         keyPath: key}}\n  - role: worker\n    openSSH:\n      address: localhost.\n      \
         port: {port}\n      user: {user}\n      keyPath: key\n      configPath: /dev/null\n      options:\n        \
         HostName: 127.0.0.1\n        StrictHostKeyChecking: accept-new\n        \
         UserKnownHostsFile: {path}/known\n  mcr: {{channel: stable-25.0}}\n  \
         mke: {{version: 3.8.8}}\n"
    );
    fs::write(home.join("launchpad.yaml"), config).unwrap();
}

fn spawn(home: &Path) -> Child {
    // sshd needs this directory only when run as root. A packaged sshd may have created it.
    let _ = fs::create_dir_all("/run/sshd");
    Command::new("/usr/sbin/sshd")
        .args(["-D", "-E"])
        .arg(home.join("sshd.log"))
        .arg("-f")
        .arg(home.join("sshd_config"))
        .stdin(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap()
}
