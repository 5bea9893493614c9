//! A private sshd, started for one test.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use rig::connection::SshEndpoint;
use rig::observer::NoopObserver;
use rig::protocol::ssh::{SshConnector, SshOptions};
use rig::redact::Redactor;
use rig::retry::Backoff;
use rig::{ConnectError, Connection, Connector as _, Endpoint, Host, HostOptions};

use crate::port::{ReservedPort, wait_for_sshd};

/// sshd must be started by its absolute path.
const SSHD: &str = "/usr/sbin/sshd";
/// Stops bash from sourcing `~/.bashrc`, which it does for every command under sshd and which can
/// take a second.
const NO_RC: &str = "SetEnv SHLVL=2";

/// The RSA host key shared by all servers, because generating one takes a second.
static RSA: OnceLock<(String, String)> = OnceLock::new();

/// Generates a key pair and returns the private and public keys.
fn rsa() -> (String, String) {
    let dir = tempfile::tempdir().unwrap();
    keygen(&dir.path().join("key"), "rsa", &[]);
    let read = |name| fs::read_to_string(dir.path().join(name)).unwrap();
    (read("key"), read("key.pub"))
}

/// Whether changes are refused.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum DryRun {
    Yes,
    No,
}

/// A running sshd, and the home directory of a client that may log in to it.
pub(crate) struct Server {
    pub(crate) dir: tempfile::TempDir,
    pub(crate) port: u16,
    process: Child,
    _reserved: ReservedPort,
}

impl Server {
    /// Starts a server with stock settings.
    pub(crate) fn start() -> Self {
        Self::with("")
    }

    /// Starts a server with extra sshd settings.
    pub(crate) fn with(settings: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path();
        keygen(&path.join("host_ed25519"), "ed25519", &[]);
        let (private, public) = RSA.get_or_init(rsa);
        fs::write(path.join("host_rsa.pub"), public).unwrap();
        fs::write(path.join("host_rsa"), private).unwrap();
        let only_ours = fs::Permissions::from_mode(0o600);
        fs::set_permissions(path.join("host_rsa"), only_ours).unwrap();
        fs::create_dir(path.join(".ssh")).unwrap();
        keygen(&path.join(".ssh/id_ed25519"), "ed25519", &[]);
        let public = fs::read(path.join(".ssh/id_ed25519.pub")).unwrap();
        fs::write(path.join("authorized"), public).unwrap();
        let reserved = ReservedPort::new();
        Self {
            process: spawn(path, reserved.number, settings),
            dir,
            port: reserved.number,
            _reserved: reserved,
        }
    }

    /// Adds a key to the authorized keys.
    pub(crate) fn authorize(&self, key: &Path) {
        let mut public = key.as_os_str().to_owned();
        public.push(".pub");
        let mut all = fs::read_to_string(self.path("authorized")).unwrap();
        all.push_str(&fs::read_to_string(public).unwrap());
        fs::write(self.path("authorized"), all).unwrap();
    }

    /// Restarts the server on the same port with new host keys.
    pub(crate) fn renew_host_keys(&mut self) {
        self.stop();
        for kind in ["ed25519", "rsa"] {
            fs::remove_file(self.path(&format!("host_{kind}"))).unwrap();
            keygen(&self.path(&format!("host_{kind}")), kind, &[]);
        }
        self.process = spawn(self.dir.path(), self.port, "");
    }

    /// Restarts the server on the same port with extra sshd settings.
    pub(crate) fn restart_with(&mut self, settings: &str) {
        self.stop();
        self.process = spawn(self.dir.path(), self.port, settings);
    }

    /// Restarts the server with a PAM policy that denies every account with `reason`. Needs root.
    pub(crate) fn deny_accounts(&mut self, reason: &str) {
        let policy =
            format!("account optional pam_echo.so {reason}\naccount required pam_deny.so\n");
        self.restart_with_pam(&policy, "");
    }

    /// Restarts the server with its own PAM policy and extra sshd settings. Needs root.
    pub(crate) fn restart_with_pam(&mut self, policy: &str, settings: &str) {
        fs::create_dir(self.path("pam.d")).unwrap();
        fs::write(self.path("pam.d/sshd"), policy).unwrap();
        self.restart_with(&format!("UsePAM yes\n{settings}"));
    }

    pub(crate) fn stop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }

    /// Returns a path inside the client's home directory.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Returns the client options. The real user's files are never read.
    pub(crate) fn options(&self) -> SshOptions {
        let mut options =
            SshOptions::for_home(self.dir.path(), Arc::new(std::time::SystemTime::now));
        options.config_files = vec![self.path(".ssh/config")];
        options.global_known_hosts = Vec::new();
        options.local_user = user();
        options
    }

    pub(crate) fn endpoint(&self) -> SshEndpoint {
        SshEndpoint {
            address: "127.0.0.1".to_owned(),
            port: Some(self.port),
            user: Some(user()),
            key_path: None,
            host_key: None,
            bastion: None,
        }
    }

    /// Connects with the default options.
    pub(crate) async fn connect(&self) -> Arc<dyn Connection> {
        self.connect_with(self.options()).await
    }

    /// Connects with the given options.
    pub(crate) async fn connect_with(&self, options: SshOptions) -> Arc<dyn Connection> {
        match connect(options, self.endpoint()).await {
            Ok(connection) => connection,
            Err(error) => panic!("{error}; {error:?}"),
        }
    }

    /// Returns a `Host` for this server.
    pub(crate) fn host(&self) -> Host {
        self.host_in(DryRun::No)
    }

    /// Returns a `Host` for this server, with the given dry-run mode.
    pub(crate) fn host_in(&self, dry_run: DryRun) -> Host {
        let connector = Arc::new(SshConnector::new(self.options()));
        Host::new(
            connector,
            Endpoint::Ssh(self.endpoint()),
            host_options(dry_run),
        )
    }

    /// Signals the session processes to simulate a network failure or a reboot.
    pub(crate) fn kill_sessions(&self, signal: &str) {
        let children = Command::new("pgrep")
            .args(["-P", &self.process.id().to_string()])
            .output()
            .unwrap();
        let children = String::from_utf8(children.stdout).unwrap();
        assert!(!children.trim().is_empty(), "nobody is connected");
        let mut all: Vec<String> = Vec::new();
        for child in children.split_whitespace() {
            let inner = Command::new("pgrep").args(["-P", child]).output().unwrap();
            let inner = String::from_utf8(inner.stdout).unwrap();
            all.push(child.to_owned());
            // With privilege separation, the user's sshd process is one level further down.
            all.extend(inner.split_whitespace().map(str::to_owned).filter(|id| {
                fs::read_to_string(format!("/proc/{id}/cmdline"))
                    .is_ok_and(|line| line.starts_with("sshd"))
            }));
        }
        let status = Command::new("kill").arg(signal).args(&all).status();
        assert!(status.unwrap().success());
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Connects using a new connector.
pub(crate) async fn connect(
    options: SshOptions,
    endpoint: SshEndpoint,
) -> Result<Arc<dyn Connection>, ConnectError> {
    let connector = SshConnector::new(options);
    connector.connect(&Endpoint::Ssh(endpoint)).await
}

/// Returns the error of a connection attempt. Panics if the attempt succeeded.
pub(crate) fn failed(result: Result<Arc<dyn Connection>, ConnectError>) -> ConnectError {
    match result {
        Ok(_) => panic!("it connected"),
        Err(error) => error,
    }
}

/// Returns the `HostOptions` for tests.
pub(crate) fn host_options(dry_run: DryRun) -> HostOptions {
    HostOptions {
        name: "host".to_owned(),
        sudo_override: false,
        sudo_password: None,
        sudo_docker: false,
        environment: std::collections::BTreeMap::new(),
        dry_run: dry_run == DryRun::Yes,
        confirm: None,
        observer: Arc::new(NoopObserver),
        redactor: Redactor::new(),
        limits: rig::limits::SharedLimits::default(),
        backoff: Backoff {
            deadline: Duration::from_secs(5),
            ..Backoff::default()
        },
    }
}

/// Returns the current user, the only account that an unprivileged sshd can authenticate.
pub(crate) fn user() -> String {
    let output = Command::new("id").arg("-un").output().unwrap();
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

/// Generates a key pair. It has no passphrase unless the arguments set one.
pub(crate) fn keygen(path: &Path, kind: &str, arguments: &[&str]) {
    let mut command = Command::new("ssh-keygen");
    command
        .args(["-q", "-t", kind, "-C", "test", "-f"])
        .arg(path);
    if !arguments.contains(&"-N") {
        command.args(["-N", ""]);
    }
    let output = command.args(arguments).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

fn spawn(dir: &Path, port: u16, settings: &str) -> Child {
    let home = dir.display();
    // sshd uses the first value of each setting.
    let text = format!(
        "{settings}\nPort {port}\nListenAddress 127.0.0.1\nHostKey {home}/host_ed25519\n\
         HostKey {home}/host_rsa\nAuthorizedKeysFile {home}/authorized\nStrictModes no\n\
         UsePAM no\nPidFile {home}/sshd.pid\nPasswordAuthentication no\nKbdInteractiveAuthentication no\n\
         PermitRootLogin yes\nPrintMotd no\nLogLevel ERROR\nPermitUserRC no\n{NO_RC}\n"
    );
    let config = dir.join("sshd_config");
    fs::write(&config, text).unwrap();
    fs::set_permissions(&config, fs::Permissions::from_mode(0o600)).unwrap();
    if user() == "root" {
        // The privilege separation directory, which the packaged service normally creates.
        fs::create_dir_all("/run/sshd").unwrap();
    }
    let mut command = Command::new(SSHD);
    let policies = dir.join("pam.d");
    if policies.exists() {
        // Only this server sees the policy.
        let script = r#"mount --bind "$0" /etc/pam.d && exec "$@""#;
        command = Command::new("unshare");
        command
            .args(["--mount", "sh", "-c", script])
            .arg(policies)
            .arg(SSHD);
    }
    let mut process = command
        .args(["-D", "-e", "-f"])
        .arg(&config)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap_or_else(|error| panic!("{SSHD} is needed: {error}; run `./dev test`"));
    wait_for_sshd(&mut process, &dir.join("sshd.pid"));
    process
}
