//! One run of a script or a program: its arguments, its streams, and what it reaches.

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

/// How long an engine is waited for.
const PATIENCE: Duration = Duration::from_secs(20);

/// What comes of a script: its status, or the words of the exception that has ended it.
pub(crate) type Outcome = Result<u32, String>;

/// One run of a script or a program.
pub(crate) struct Call {
    pub(crate) fleet: Fleet,
    pub(crate) host: HostId,
    pub(crate) pid: Pid,
    pub(crate) arguments: Vec<String>,
    /// The variables that were given to it, besides those of the machine.
    pub(crate) environment: BTreeMap<String, String>,
    pub(crate) stdin: Reader,
    pub(crate) stdout: Writer,
    pub(crate) stderr: Writer,
    /// Whether PowerShell writes its errors and warnings as XML, as it does for an encoded command.
    pub(crate) writes_xml: bool,
    /// What `start.ps1` writes to standard error after every 16 lines of input.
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

    /// Returns an argument; nothing where there is none, as PowerShell has it.
    pub(crate) fn argument(&self, at: usize) -> &str {
        self.arguments.get(at).map_or("", String::as_str)
    }

    /// Returns who runs it.
    pub(crate) fn user(&self) -> &str {
        &self.launch.credentials.user
    }

    /// Prints a line.
    pub(crate) async fn say(&self, text: impl Display) {
        // Nobody may be listening any more.
        let _ = self.stdout.write(format!("{text}\n").as_bytes()).await;
    }

    /// Prints a line on standard error.
    pub(crate) async fn complain(&self, text: impl Display) {
        // Nobody may be listening any more.
        let _ = self.stderr.write(format!("{text}\n").as_bytes()).await;
    }

    /// Writes to a stream of PowerShell: `Error` or `warning`.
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

    /// Takes the next line of the input, decoded; nothing at its end.
    pub(crate) async fn next_piece(&self) -> Option<Vec<u8>> {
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

    /// Takes the rest of the input, decoded.
    pub(crate) async fn rest(&self) -> Vec<u8> {
        let mut all = Vec::new();
        while let Some(piece) = self.next_piece().await {
            all.extend(piece);
        }
        all
    }

    /// Does something with the host.
    pub(crate) fn on_host<T>(&self, work: impl FnOnce(&mut Host) -> T) -> T {
        self.fleet.host(self.host, work)
    }

    /// Does something with what the host has because it has Windows.
    pub(crate) fn windows<T>(&self, work: impl FnOnce(&mut Windows) -> T) -> T {
        self.on_host(|host| work(host.windows.get_or_insert_default()))
    }

    /// Returns where the tree has a path. One without a drive is in the home directory.
    pub(crate) fn place(&self, path: &str) -> String {
        let has_drive = path.as_bytes().get(1) == Some(&b':');
        let path = match has_drive {
            true => path.to_owned(),
            false => format!("{}/{path}", self.launch.directory),
        };
        self.on_host(|host| place_of(&host.files, &path))
    }

    /// Returns the content of a file.
    pub(crate) fn read(&self, path: &str) -> Option<Content> {
        let place = self.place(path);
        self.on_host(|host| host.files.read(&place, &Credentials::root()).ok())
    }

    /// Writes a file, with the directories above it.
    pub(crate) fn write(&self, path: &str, content: impl Into<Content>) -> Result<(), String> {
        let place = self.place(path);
        let content = content.into();
        self.change_files(|files, now| {
            let (directory, _) = place.rsplit_once('/').unwrap_or_default();
            files.make_dirs(directory, 0o755, &Credentials::root(), now)?;
            files.write(&place, content, 0o644, &Credentials::root(), now)
        })
    }

    /// Removes a file or a directory; one that is not there is no error.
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

    /// Changes files of the host.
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

    /// Takes the rest of the input as text.
    pub(crate) async fn text(&self) -> String {
        String::from_utf8_lossy(&self.rest().await).into_owned()
    }

    /// Asks the engine over its pipe: the status and the text of its answer, or what is said where none comes.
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

    /// Asks the engine for something that takes long.
    pub(crate) async fn ask_for_long(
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

    /// Runs the docker command, and returns its status and the lines that it prints.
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

    /// Takes note of something that is not simulated, and says so.
    pub(crate) async fn not_simulated(&self, program: &str, what: &str) -> u32 {
        self.fleet.note_not_simulated(self.host, program, what);
        self.complain(format!("{program}: not simulated: {what}"))
            .await;
        1
    }

    /// Returns what starts a program of the engine, which does not depend on the system.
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
