//! Connects a stand-in host to the engine and network of a simulated host, so that the two differ
//! only in how scripts are executed.

use std::ffi::OsString;
use std::io::{BufRead as _, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use fleet::daemon::{api, seam, socket};
use fleet::web::{Request, Url};
use rig::{Command, Host};
use serde::Deserialize;
use serde_json::json;

use crate::powershell::simulated::{self, ID, Simulated};
use crate::powershell::stand_in::INSTALLER;

/// Two servers: one on a Unix socket for the engine API, and one on a loopback port for downloads.
pub(crate) struct Bridge {
    /// Environment variables that point the stand-in host at the servers.
    pub(crate) variables: Vec<(&'static str, OsString)>,
    pub(crate) join_token: String,
    socket: PathBuf,
    web: std::net::SocketAddr,
    is_stopped: Arc<AtomicBool>,
}

impl Bridge {
    pub(crate) fn start(simulated: Simulated, root: &Path) -> Self {
        let socket = root.join("engine");
        let engine = UnixListener::bind(&socket).unwrap();
        let web = TcpListener::bind("127.0.0.1:0").unwrap();
        let program = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/tests/windows/powershell/bridge.py"
        );
        for name in ["docker", "hook"] {
            std::os::unix::fs::symlink(program, root.join(name)).unwrap();
        }
        let address = web.local_addr().unwrap();
        let bridge = Self {
            variables: vec![
                ("WINDOWS_ENGINE", socket.clone().into()),
                ("WINDOWS_DOCKER", root.join("docker").into()),
                ("WINDOWS_HOOK", root.join("hook").into()),
                ("WINDOWS_WEB", format!("http://{address}/web").into()),
            ],
            join_token: simulated.join_token.clone(),
            socket,
            web: address,
            is_stopped: Arc::default(),
        };
        let twin = Arc::new(Mutex::new(Twin {
            host: simulated::host(&simulated.fleet, simulated::WORKER),
            root: root.to_owned(),
            simulated,
        }));
        bridge.serve(Arc::clone(&twin), move || engine.accept().unwrap().0);
        bridge.serve(twin, move || web.accept().unwrap().0);
        bridge
    }

    fn serve<S: Read + Write>(
        &self,
        twin: Arc<Mutex<Twin>>,
        accept: impl Fn() -> S + Send + 'static,
    ) {
        let is_stopped = Arc::clone(&self.is_stopped);
        std::thread::spawn(move || {
            while !is_stopped.load(Ordering::Acquire) {
                let mut stream = BufReader::new(accept());
                let Some(request) = request(&mut stream) else {
                    continue;
                };
                let twin = twin.lock().unwrap();
                let answer = twin.simulated.runtime.block_on(twin.answer(request));
                if let Some((status, body)) = answer {
                    let head = format!("HTTP/1.0 {status} X\r\nConnection: close\r\n\r\n");
                    // A probe closes the connection after reading the status line.
                    let _ = stream
                        .get_mut()
                        .write_all(&[head.into_bytes(), body].concat());
                }
            }
        });
    }
}

impl Drop for Bridge {
    fn drop(&mut self) {
        self.is_stopped.store(true, Ordering::Release);
        // Unblock `accept` in both server threads.
        let _ = (
            UnixStream::connect(&self.socket),
            TcpStream::connect(self.web),
        );
    }
}

fn request(stream: &mut BufReader<impl Read>) -> Option<api::Request> {
    let lines = stream.by_ref().lines().map_while(Result::ok);
    let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    let mut words = head.first()?.split(' ').map(str::to_owned);
    let length = head
        .iter()
        .find_map(|line| line.strip_prefix("Content-Length: "));
    let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
    stream.read_exact(&mut body).ok()?;
    Some(api::Request {
        method: words.next()?,
        target: words.next()?,
        body,
    })
}

/// The simulated host that backs a stand-in host.
struct Twin {
    host: Host,
    root: PathBuf,
    simulated: Simulated,
}

/// A request from `bridge.py`.
#[derive(Deserialize)]
struct Call {
    words: Vec<String>,
    input: String,
    config: String,
}

impl Twin {
    /// Returns the HTTP status and body, or `None` if the server is unreachable.
    async fn answer(&self, request: api::Request) -> Option<(u16, Vec<u8>)> {
        let fleet = &self.simulated.fleet;
        if let Some(address) = request.target.strip_prefix("/web/") {
            let url = Url::parse(&format!("https://{address}"))?;
            let page = fleet::fetch::fetch(fleet, ID, &url, &Request::GET)
                .await
                .ok()?;
            let is_installer = page.body == fleet::windows::INSTALLER.as_bytes();
            let body = if is_installer {
                INSTALLER.into()
            } else {
                page.body
            };
            return Some((page.status, body));
        }
        let call = || serde_json::from_slice(&request.body).unwrap();
        let ended = match request.target.as_str() {
            "/docker" => self.docker(call()).await,
            "/hook" => match self.follow(&call()) {
                Ok(()) => json!([0, "", ""]),
                Err(refusal) => json!([1, refusal, ""]),
            },
            _ => {
                let response = socket::send(fleet, ID, &request).await?;
                return Some((response.status, response.body));
            }
        };
        Some((200, ended.to_string().into_bytes()))
    }

    async fn docker(&self, call: Call) -> serde_json::Value {
        let mut command = Command::change("docker").args(call.words).stdin(call.input);
        if !call.config.is_empty() {
            command = command.env("DOCKER_CONFIG", call.config);
        }
        let output = self.host.run_unchecked(command).await.unwrap();
        json!([output.status.code(), output.stdout_text(), output.stderr])
    }

    /// Mirrors a service state change from the stand-in host to the simulated engine.
    fn follow(&self, call: &Call) -> Result<(), String> {
        let fleet = &self.simulated.fleet;
        match call.words[0].as_str() {
            "install" => simulated::install_engine(fleet, ID, &call.words[1]),
            "stop" => seam::stop(fleet, ID),
            "start" => {
                let settings = self.root.join("c/ProgramData/docker/config/daemon.json");
                let settings = std::fs::read_to_string(settings).unwrap_or("{}".to_owned());
                let directory = "/C:/ProgramData/docker/config";
                simulated::write(fleet, ID, directory, "daemon.json", settings.into());
                seam::start(fleet, ID, &[])?;
            }
            _ => {}
        }
        Ok(())
    }
}
