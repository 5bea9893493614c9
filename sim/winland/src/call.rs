//! One invocation of a script or program: its arguments, its streams, and access to the host and the engine.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use fleet::daemon::{api, socket};
use fleet::environment::Environment;
use fleet::files::{Content, Credentials, Files};
use fleet::handle::Launch;
use fleet::host::Host;
use fleet::process::Pid;
use fleet::stream::{Reader, Writer, pipe};
use fleet::windows::{ENGINE_PROGRAMS, Windows, place_of};
use fleet::{Fleet, HostId};

/// The timeout for engine API requests.
const PATIENCE: Duration = Duration::from_secs(20);

/// The result of a script: its exit status, or the message of an uncaught exception.
pub(crate) type Outcome = Result<u32, String>;

/// One invocation of a script or program.
pub(crate) struct Call {
    pub(crate) fleet: Fleet,
    pub(crate) host: HostId,
    pub(crate) pid: Pid,
    pub(crate) arguments: Vec<String>,
    /// The environment variables passed to this process, in addition to the machine-wide ones.
    pub(crate) environment: BTreeMap<String, String>,
    pub(crate) stdin: Reader,
    pub(crate) stdout: Writer,
    pub(crate) stderr: Writer,
    /// Whether PowerShell writes its errors and warnings as XML, as it does for an encoded command.
    pub(crate) writes_xml: bool,
    /// The acknowledgement that `start.ps1` writes to stderr after every 16 lines of stdin.
    pub(crate) receipt: Option<String>,
    lines_read: AtomicU32,
    launch: Launch,
}

impl Call {
    pub(crate) fn new(launch: Launch, pid: Pid) -> Self {
        Self {
            fleet: launch.fleet.clone(),
            host: launch.host,
            pid,
            arguments: launch.arguments.iter().skip(1).cloned().collect(),
            environment: BTreeMap::new(),
            stdin: launch.stdin.clone(),
            stdout: launch.stdout.clone(),
            stderr: launch.stderr.clone(),
            writes_xml: false,
            receipt: None,
            lines_read: AtomicU32::new(0),
            launch,
        }
    }

    /// Returns an argument. As in PowerShell, a missing argument is empty.
    pub(crate) fn argument(&self, at: usize) -> &str {
        self.arguments.get(at).map_or("", String::as_str)
    }

    pub(crate) fn user(&self) -> &str {
        &self.launch.credentials.user
    }

    /// Prints a line to stdout.
    pub(crate) async fn say(&self, text: impl Display) {
        // The client may be gone.
        let _ = self.stdout.write(format!("{text}\n").as_bytes()).await;
    }

    /// Prints a line to stderr.
    pub(crate) async fn complain(&self, text: impl Display) {
        // The client may be gone.
        let _ = self.stderr.write(format!("{text}\n").as_bytes()).await;
    }

    /// Writes to the PowerShell stream `Error` or `warning`.
    pub(crate) async fn report(&self, stream: &str, text: &str) {
        let is_error = stream == "Error";
        if !self.writes_xml {
            let label = if is_error { "" } else { "WARNING: " };
            return self.complain(format!("{label}{text}")).await;
        }
        let text = text.replace('&', "&amp;").replace('<', "&lt;");
        let end = if is_error { "_x000D__x000A_" } else { "" };
        let document = format!(
            "#< CLIXML\r\n<Objs Version=\"1.1.0.1\"><S S=\"{stream}\">{text}{end}</S></Objs>"
        );
        // The client may be gone.
        let _ = self.stderr.write(document.as_bytes()).await;
    }

    /// Reads one Base64 line from stdin and decodes it. Returns `None` at EOF or on an error.
    pub(crate) async fn next_chunk(&self) -> Option<Vec<u8>> {
        let line = self.stdin.read_line().await.ok()?;
        let is_due = self.lines_read.fetch_add(1, Ordering::Relaxed) % 16 == 15;
        if let Some(receipt) = self.receipt.as_ref().filter(|_| is_due) {
            // The client may be gone.
            let _ = self.stderr.write(receipt.as_bytes()).await;
        }
        match line.is_empty() {
            true => None,
            false => STANDARD.decode(line.trim_ascii_end()).ok(),
        }
    }

    /// Reads and decodes the rest of stdin.
    pub(crate) async fn rest(&self) -> Vec<u8> {
        let mut all = Vec::new();
        while let Some(piece) = self.next_chunk().await {
            all.extend(piece);
        }
        all
    }

    /// Runs a closure on the host's state.
    pub(crate) fn on_host<T>(&self, work: impl FnOnce(&mut Host) -> T) -> T {
        self.fleet.host(self.host, work)
    }

    /// Runs a closure on the host's Windows-specific state.
    pub(crate) fn windows<T>(&self, work: impl FnOnce(&mut Windows) -> T) -> T {
        self.on_host(|host| work(host.windows.get_or_insert_default()))
    }

    /// Maps a Windows path to the simulated file system. A path without a drive is relative to the home directory.
    pub(crate) fn place(&self, path: &str) -> String {
        let has_drive = path.as_bytes().get(1) == Some(&b':');
        let path = match has_drive {
            true => path.to_owned(),
            false => format!("{}/{path}", self.launch.directory),
        };
        self.on_host(|host| place_of(&host.files, &path))
    }

    pub(crate) fn read(&self, path: &str) -> Option<Content> {
        let place = self.place(path);
        self.on_host(|host| host.files.read(&place, &Credentials::root()).ok())
    }

    /// Writes a file, creating its parent directories.
    pub(crate) fn write(&self, path: &str, content: impl Into<Content>) -> Result<(), String> {
        let place = self.place(path);
        let content = content.into();
        self.change_files(|files, now| {
            let (directory, _) = place.rsplit_once('/').unwrap_or_default();
            files.make_dirs(directory, 0o755, &Credentials::root(), now)?;
            files.write(&place, content, 0o644, &Credentials::root(), now)
        })
    }

    /// Removes a file or a directory tree, if it exists.
    pub(crate) fn remove(&self, path: &str) -> Result<(), String> {
        let place = self.place(path);
        let exists = self.on_host(|host| host.files.exists(&place));
        match exists {
            true => {
                self.change_files(|files, now| files.remove_tree(&place, &Credentials::root(), now))
            }
            false => Ok(()),
        }
    }

    /// Runs a closure on the host's file system, and converts its error to a message.
    pub(crate) fn change_files(
        &self,
        change: impl FnOnce(&mut Files, Duration) -> Result<(), fleet::files::Errno>,
    ) -> Result<(), String> {
        let now = self.fleet.time_of(self.host);
        let changed = self.on_host(|host| change(&mut host.files, now));
        changed.map_err(|errno| match errno {
            fleet::files::Errno::NoSpace => "There is not enough space on the disk.".to_owned(),
            other => other.to_string(),
        })
    }

    /// Reads and decodes the rest of stdin as text.
    pub(crate) async fn text(&self) -> String {
        String::from_utf8_lossy(&self.rest().await).into_owned()
    }

    /// Sends a request to the engine's named pipe. Returns the HTTP status and body, or a timeout message.
    pub(crate) async fn ask(
        &self,
        method: &str,
        target: &str,
        body: &str,
    ) -> Result<(u16, String), String> {
        let request = api::Request {
            method: method.to_owned(),
            target: target.to_owned(),
            body: body.as_bytes().to_vec(),
        };
        self.ask_within(PATIENCE, &request).await
    }

    /// Like `ask`, with a longer timeout.
    pub(crate) async fn ask_with_long_timeout(
        &self,
        method: &str,
        target: &str,
        body: &str,
    ) -> Result<(u16, String), String> {
        let request = api::Request {
            method: method.to_owned(),
            target: target.to_owned(),
            body: body.as_bytes().to_vec(),
        };
        self.ask_within(PATIENCE * 6, &request).await
    }

    async fn ask_within(
        &self,
        limit: Duration,
        request: &api::Request,
    ) -> Result<(u16, String), String> {
        let answer = socket::send(&self.fleet, self.host, request);
        match tokio::time::timeout(limit, answer).await {
            Ok(Some(answer)) => {
                let text = String::from_utf8_lossy(&answer.body).trim().to_owned();
                Ok((answer.status, text))
            }
            Ok(None) => Err("The operation has timed out.".to_owned()),
            Err(_elapsed) => Err(format!("no answer within {} s", limit.as_secs())),
        }
    }

    /// Runs `docker.exe`, and returns its exit status and the combined lines of stdout and stderr.
    pub(crate) async fn docker(&self, words: &[&str], input: &str) -> (u32, Vec<String>) {
        let place = self.place(&format!("{ENGINE_PROGRAMS}\\docker.exe"));
        if !self.on_host(|host| host.files.exists(&place)) {
            return (9009, vec!["docker.exe is not installed".to_owned()]);
        }
        let words = std::iter::once("docker").chain(words.iter().copied());
        let mut launch = self.launch(place, words.map(str::to_owned).collect());
        let (writer, reader) = pipe();
        launch.stdin = Reader::content(input.to_owned());
        launch.stdout = writer.clone();
        launch.stderr = writer;
        let (ended, printed) = tokio::join!(launch.finish(), reader.read_to_end());
        let printed = printed.unwrap_or_default();
        let lines = String::from_utf8_lossy(&printed);
        (
            ended.status().into(),
            lines.lines().map(str::to_owned).collect(),
        )
    }

    /// Records an unsimulated operation, reports it on stderr, and returns exit status 1.
    pub(crate) async fn not_simulated(&self, program: &str, what: &str) -> u32 {
        self.fleet.note_not_simulated(self.host, program, what);
        self.complain(format!("{program}: not simulated: {what}"))
            .await;
        1
    }

    /// Prepares to start a Docker program, whose simulation is shared with Linux hosts.
    pub(crate) fn launch(&self, place: String, words: Vec<String>) -> Launch {
        let mut environment = Environment::default();
        for (name, value) in &self.environment {
            let value = match name.as_str() {
                "DOCKER_CONFIG" => self.place(value),
                _ => value.clone(),
            };
            environment.insert(name.as_str(), value);
        }
        environment.insert("HOME", self.launch.directory.as_str());
        Launch {
            path: place,
            arguments: words,
            environment,
            credentials: Credentials::root(),
            ..self.launch.clone()
        }
    }
}
