//! Copies the images of an archive from one host to another.

use std::collections::BTreeMap;
use std::time::Duration;

use configurer::docker;
use configurer::image_copies::{Said, copy as copy_images, serve, served_by};
use phase::Failure;
use rig::Host;
use rig::attached::{Attached, AttachedEnding};
use rig::protocol::ssh::OneTimeKey;
use secrecy::ExposeSecret as _;
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader,
    Lines, Take,
};
use tokio::time::timeout;

use crate::archive::images::{ImageFile, LOAD_LIMIT, names_and_ids};
use crate::images::sharing::Source;
use crate::run::failure::{explain_briefly, last_lines};

/// How long a host may take to listen, and to stop.
const PROMPT: Duration = Duration::from_secs(20);
/// How much is read of what a server says.
const WORDS: u64 = 64 << 10;

/// Copies images, and returns which ones the host has then, by their names with their ids.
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
    let mut serving = Serving::begin(from, serve(&source.address, &names)).await?;
    let keys = served_by(&server, &copier);
    let port = serving.listen(keys.expose_secret(), &source.ports).await?;
    let command = copy_images(&source.address, port, &server, &copier);
    let copied = timeout(LOAD_LIMIT, to.run(command)).await;
    serving.end().await;
    match copied {
        Ok(Ok(_)) => {}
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

/// A host that serves images. Dropped, it ends.
struct Serving {
    stdin: Box<dyn AsyncWrite + Send + Unpin>,
    said: Lines<BufReader<Take<Box<dyn AsyncRead + Send + Unpin>>>>,
    stderr: Take<Box<dyn AsyncRead + Send + Unpin>>,
    ending: AttachedEnding,
}

impl Serving {
    async fn begin(host: &Host, command: rig::Command) -> Result<Self, Failure> {
        let what = "the other host cannot serve images";
        let attached = timeout(PROMPT, host.attach(command, true)).await;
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
            said: BufReader::new(stdout.take(WORDS)).lines(),
            stderr: stderr.take(WORDS),
            ending,
        })
    }

    /// Lets the host listen on the first port that is free, and returns it.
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
                    match Said::read(&line) {
                        Some(Said::Listens(port)) => return Some(port),
                        Some(Said::CannotListen) => break,
                        None => last = line,
                    }
                }
            }
            None
        };
        if let Ok(Some(port)) = timeout(PROMPT, listen).await {
            return Ok(port);
        }
        let mut stderr = String::new();
        if last.is_empty() {
            // It has ended, or does so now.
            let _ = self.stdin.shutdown().await;
            let _ = timeout(PROMPT, self.stderr.read_to_string(&mut stderr)).await;
            last = last_lines(&stderr).pop().unwrap_or_default();
        }
        let failure = Failure::new("the other host cannot serve images");
        Err(match last.trim_end() {
            "" => failure,
            said => Failure::new(format!("{}: {said}", failure.message)),
        })
    }

    /// Lets the host close its port and remove its keys.
    async fn end(mut self) {
        let end = async {
            let _ = self.stdin.shutdown().await;
            while let Ok(Some(_)) = self.said.next_line().await {}
            let _ = self.stderr.read_to_string(&mut String::new()).await;
            self.ending.wait().await
        };
        if timeout(PROMPT, end).await.is_err() {
            self.ending.end().await;
        }
    }
}
