//! Connects to a stand-in host (`testing/powershell`), which runs each command line in a local
//! PowerShell process.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::os::unix::process::ExitStatusExt as _;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::Arc;

use async_trait::async_trait;
use fleet::windows::Shell;
use futures_util::FutureExt as _;
use rig::connection::{ByteStream, Process};
use rig::{
    ConnectError, Connection, ConnectionDetails, ConnectionError, Connector, Endpoint, ExitStatus,
};
use tokio::io::AsyncWriteExt as _;

use crate::powershell::bridge::Bridge;
use crate::powershell::simulated::{self, Simulated};
use crate::powershell::worker::Setup;

pub(crate) const INSTALLER: &str = include_str!("../../../../../testing/powershell/install.ps1");
const HOST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../testing/powershell/host");

/// Returns the path of PowerShell.
pub(crate) fn pwsh() -> OsString {
    std::env::var_os("PWSH").expect("set PWSH to the path of pwsh, or run `./dev powershell`")
}

/// A stand-in host. Dropping it removes its files.
pub(crate) struct StandIn {
    /// The environment variables documented in `testing/powershell/README.md`.
    pub(crate) variables: BTreeMap<&'static str, OsString>,
    bridge: Bridge,
    _root: tempfile::TempDir,
}

impl StandIn {
    pub(crate) fn new(setup: Setup) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path();
        let bridge = Bridge::start(Simulated::new(setup), root);
        let cache = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("powershell");
        let (shell, code_page) = match setup.shell {
            Shell::Cmd => ("cmd", "65001"),
            Shell::PowerShell => ("powershell", "437"),
        };
        let mut variables = BTreeMap::from([
            ("PATH", std::env::var_os("PATH").unwrap()),
            ("PWSH", pwsh()),
            ("WINDOWS_ROOT", root.into()),
            ("WINDOWS_CACHE", cache.into()),
            ("WINDOWS_SHELL", shell.into()),
            ("WINDOWS_CODE_PAGE", code_page.into()),
            ("WINDOWS_NAME", "w1".into()),
            ("WINDOWS_ADDRESS", simulated::WORKER.into()),
        ]);
        variables.extend(bridge.variables.clone());
        let mut create = std::process::Command::new(HOST);
        create.env_clear().envs(&variables).arg("create");
        create.args(
            setup
                .has_engine
                .then(|| simulated::engine_of("stable-25.0")),
        );
        assert!(create.status().unwrap().success());
        if !setup.is_administrator {
            std::fs::write(root.join("filtered"), "yes").unwrap();
        }
        if setup.has_old_installer {
            std::fs::write(root.join("installer"), "old").unwrap();
        }
        Self {
            variables,
            bridge,
            _root: directory,
        }
    }

    pub(crate) fn connector(&self) -> Arc<dyn Connector> {
        Arc::new(Login(self.variables.clone()))
    }

    pub(crate) fn join_token(&self) -> String {
        self.bridge.join_token.clone()
    }
}

#[derive(Clone)]
struct Login(BTreeMap<&'static str, OsString>);

#[async_trait]
impl Connector for Login {
    async fn connect(&self, _: &Endpoint) -> Result<Arc<dyn Connection>, ConnectError> {
        Ok(Arc::new(self.clone()))
    }
}

#[async_trait]
impl Connection for Login {
    async fn exec(&self, line: &str) -> Result<Process, ConnectionError> {
        let mut command = tokio::process::Command::new(HOST);
        command.env_clear().envs(&self.0).args(["login", line]);
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        // Relay the input: callers signal EOF with `shutdown`, but a pipe closes only on drop.
        let (stdin, mut input) = tokio::io::duplex(64 << 10);
        let mut pipe = child.stdin.take().unwrap();
        tokio::spawn(async move {
            // The command may exit before it has read all input.
            let _ = tokio::io::copy(&mut input, &mut pipe).await;
            let _ = pipe.shutdown().await;
        });
        Ok(Process {
            stdin: Box::new(stdin),
            stdout: Box::new(child.stdout.take().unwrap()),
            stderr: Box::new(child.stderr.take().unwrap()),
            exit: async move { Ok(status(child.wait().await.unwrap())) }.boxed(),
        })
    }

    async fn dial(&self, _: &str, _: u16) -> Result<Box<dyn ByteStream>, ConnectionError> {
        Err(ConnectionError::Unsupported { what: "dial" })
    }

    fn is_open(&self) -> bool {
        true
    }

    fn details(&self) -> ConnectionDetails {
        ConnectionDetails {
            server: Some("SSH-2.0-OpenSSH_for_Windows_9.5".to_owned()),
            ..ConnectionDetails::default()
        }
    }

    async fn close(&self) {}
}

/// Restores Windows exit codes that Linux truncates to 8 bits.
fn status(ended: std::process::ExitStatus) -> ExitStatus {
    let Some(code) = ended.code().map(i32::unsigned_abs) else {
        return ExitStatus::Signal(format!("{:?}", ended.signal()));
    };
    let wide = [1641, 3010, 9009]
        .into_iter()
        .find(|wide| wide % 256 == code);
    ExitStatus::Code(wide.unwrap_or(code))
}
