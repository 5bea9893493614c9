//! Copies the images of an archive from one host to another.

use std::collections::BTreeMap;
use std::time::Duration;

use configurer::docker;
use configurer::image_copies::{ServerEvent, copy as copy_images, serve, server_input};
use phase::Failure;
use rig::Host;
use rig::attached::{Attached, ExitHandle};
use rig::protocol::ssh::OneTimeKey;
use secrecy::ExposeSecret as _;
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader,
    Lines, Take,
};
use tokio::time::timeout;

use crate::archive::images::{ImageFile, LOAD_TIMEOUT, names_and_ids};
use crate::images::sharing::Source;
use crate::images::unpacking::check_unpacked;
use crate::run::failure::{explain_briefly, last_lines};

/// Timeout for the server to start, and to stop.
const SERVER_TIMEOUT: Duration = Duration::from_secs(20);
/// Maximum number of bytes read from each output stream of the server.
const MAX_OUTPUT: u64 = 64 << 10;

/// Copies images, and returns their ids on the receiving host, keyed by name.
pub(super) async fn copy(
    from: &Host,
    source: &Source,
    to: &Host,
    file: &ImageFile,
) -> Result<BTreeMap<String, String>, Failure> {
    let new_key = || OneTimeKey::new().map_err(|error| Failure::new("no key").caused_by(&error));
    let (server, copier) = (new_key()?, new_key()?);
    let names = file.images.iter().flat_map(|image| &image.names);
    let names: Vec<String> = names.cloned().collect();
    let mut serving = ImageServer::begin(from, serve(&source.address, &names)).await?;
    let keys = server_input(&server, &copier);
    let port = serving.listen(keys.expose_secret(), &source.ports).await?;
    let command = copy_images(&source.address, port, &server, &copier);
    let copied = timeout(LOAD_TIMEOUT, to.run(command)).await;
    serving.end().await;
    match copied {
        Ok(Ok(output)) => check_unpacked(to, file, &output.stdout_text()).await?,
        Ok(Err(error)) => {
            let said = error
                .exited()
                .and_then(|(_, _, said)| last_lines(said).pop());
            return Err(match said {
                Some(said) => Failure::new(said.trim_end()),
                None => explain_briefly("the copy has failed", &error),
            });
        }
        Err(_) => return Err(Failure::new("the copy did not finish within 6 hours")),
    }
    let listed = to.run(docker::list_images()).await;
    let listed = listed.map_err(|error| explain_briefly("cannot list the images", &error))?;
    Ok(names_and_ids(&listed.stdout_text()))
}

/// An image server on a host. It stops when dropped.
struct ImageServer {
    stdin: Box<dyn AsyncWrite + Send + Unpin>,
    said: Lines<BufReader<Take<Box<dyn AsyncRead + Send + Unpin>>>>,
    stderr: Take<Box<dyn AsyncRead + Send + Unpin>>,
    ending: ExitHandle,
}

impl ImageServer {
    async fn begin(host: &Host, command: rig::Command) -> Result<Self, Failure> {
        let what = "the other host cannot serve images";
        let attached = timeout(SERVER_TIMEOUT, host.attach(command, true)).await;
        let attached =
            attached.map_err(|_elapsed| Failure::new("the other host does not answer"))?;
        let attached = attached.map_err(|error| explain_briefly(what, &error))?;
        let Attached {
            stdin,
            stdout,
            stderr,
            ending,
        } = attached;
        Ok(Self {
            stdin,
            said: BufReader::new(stdout.take(MAX_OUTPUT)).lines(),
            stderr: stderr.take(MAX_OUTPUT),
            ending,
        })
    }

    /// Makes the server listen on the first free port, and returns that port.
    async fn listen(&mut self, keys: &str, ports: &[u16]) -> Result<u16, Failure> {
        let mut last = String::new();
        let listen = async {
            self.stdin.write_all(keys.as_bytes()).await.ok()?;
            for port in ports {
                let order = format!("{port}\n");
                self.stdin.write_all(order.as_bytes()).await.ok()?;
                self.stdin.flush().await.ok()?;
                loop {
                    let line = self.said.next_line().await.ok()??;
                    match ServerEvent::read(&line) {
                        Some(ServerEvent::Listens(port)) => return Some(port),
                        Some(ServerEvent::CannotListen) => break,
                        None => last = line,
                    }
                }
            }
            None
        };
        if let Ok(Some(port)) = timeout(SERVER_TIMEOUT, listen).await {
            return Ok(port);
        }
        let mut stderr = String::new();
        if last.is_empty() {
            // Closing stdin stops the server if it has not exited already.
            let _ = self.stdin.shutdown().await;
            let _ = timeout(SERVER_TIMEOUT, self.stderr.read_to_string(&mut stderr)).await;
            last = last_lines(&stderr).pop().unwrap_or_default();
        }
        let failure = Failure::new("the other host cannot serve images");
        Err(match last.trim_end() {
            "" => failure,
            said => Failure::new(format!("{}: {said}", failure.message)),
        })
    }

    /// Stops the server, which closes its port and removes its keys.
    async fn end(mut self) {
        let end = async {
            let _ = self.stdin.shutdown().await;
            while let Ok(Some(_)) = self.said.next_line().await {}
            let _ = self.stderr.read_to_string(&mut String::new()).await;
            self.ending.wait().await
        };
        if timeout(SERVER_TIMEOUT, end).await.is_err() {
            self.ending.end().await;
        }
    }
}
