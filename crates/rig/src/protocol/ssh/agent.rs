//! The SSH agent: lists its keys, and sends it one request for a signature at a time.

use std::io::ErrorKind;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use russh::keys::agent::AgentIdentity;
use russh::keys::agent::client::{AgentClient, AgentStream};
use russh::keys::ssh_encoding::{Decode as _, Decoder};
use russh::keys::{Certificate, Error, PublicKey};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::Instant;

use crate::observer::printable;
use crate::sys;

/// `SSH_AGENTC_REQUEST_IDENTITIES`, after its length.
const REQUEST_IDENTITIES: [u8; 5] = [0, 0, 0, 1, 11];
/// `SSH_AGENT_IDENTITIES_ANSWER`.
const IDENTITIES_ANSWER: u8 = 12;
/// Maximum length of an answer, as in OpenSSH.
const MAX_ANSWER: u32 = 256 << 10;

type Stream = Box<dyn AgentStream + Send + Unpin>;
pub(super) type Client = AgentClient<Stream>;

/// A connection to an agent, and the keys that it holds.
pub(super) struct Agent {
    pub(super) client: Client,
    pub(super) identities: Vec<AgentIdentity>,
}

impl Agent {
    /// Connects to an agent and lists its keys.
    pub(super) async fn connect(socket: &Path) -> Result<Self, String> {
        let connected = sys::connect_agent(socket).await;
        let client = connected.map_err(|error| unreachable(socket, &error))?;
        let mut stream = client.into_inner();
        let identities = list(&mut stream).await.map_err(|error| {
            let path = socket.display();
            format!("the agent at {path} does not list its keys: {error}")
        })?;
        Ok(Self {
            client: AgentClient::connect(stream),
            identities,
        })
    }
}

fn unreachable(socket: &Path, error: &Error) -> String {
    let path = socket.display();
    let Error::IO(error) = error else {
        return format!("the agent at {path} cannot be reached: {error}");
    };
    match error.kind() {
        ErrorKind::NotFound => format!("there is no agent at {path}"),
        ErrorKind::ConnectionRefused => {
            format!("the agent at {path} is gone, only its socket is left")
        }
        ErrorKind::PermissionDenied => format!("the agent at {path} belongs to another user"),
        _ => format!("the agent at {path} cannot be reached: {error}"),
    }
}

/// Lists the keys that this client can use. russh would reject the whole list for one comment that
/// is not UTF-8, or for one key of an unknown type.
async fn list(stream: &mut Stream) -> Result<Vec<AgentIdentity>, Error> {
    stream.write_all(&REQUEST_IDENTITIES).await?;
    stream.flush().await?;
    let length = stream.read_u32().await?;
    if length > MAX_ANSWER {
        return Err(Error::AgentProtocolError);
    }
    let mut answer = vec![0; length as usize];
    stream.read_exact(&mut answer).await?;
    let Some((&IDENTITIES_ANSWER, rest)) = answer.split_first() else {
        return Ok(Vec::new());
    };
    let (mut rest, mut identities) = (Decoder::new(rest)?, Vec::new());
    for _ in 0..u32::decode(&mut rest)? {
        let (key, comment) = (Vec::decode(&mut rest)?, Vec::decode(&mut rest)?);
        identities.extend(identity(&key, &comment));
    }
    Ok(identities)
}

fn identity(key: &[u8], comment: &[u8]) -> Option<AgentIdentity> {
    let comment = printable(&String::from_utf8_lossy(comment));
    if let Ok(certificate) = Certificate::from_bytes(key) {
        return Some(AgentIdentity::Certificate {
            certificate,
            comment,
        });
    }
    let key = PublicKey::from_bytes(key).ok()?;
    Some(AgentIdentity::PublicKey { key, comment })
}

/// The queue for signatures. While a hardware token waits for a touch, its agent may refuse others.
#[derive(Default)]
pub(super) struct SigningQueue {
    turn: tokio::sync::Mutex<()>,
    last_answer: Mutex<Option<Instant>>,
}

impl SigningQueue {
    /// Runs a request to the agent after all earlier ones have been answered.
    pub(super) async fn in_turn<T>(&self, request: impl Future<Output = T>) -> T {
        let _turn = self.turn.lock().await;
        let answer = request.await;
        let last = self.last_answer.lock();
        *last.unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
        answer
    }

    /// Returns when `limit` has passed without an answer from the agent. A login at the end of a
    /// long queue therefore does not time out while the queue moves.
    pub(super) async fn idle_for(&self, limit: Duration) {
        let mut since = Instant::now();
        loop {
            tokio::time::sleep_until(since + limit).await;
            let last = self.last_answer.lock();
            match *last.unwrap_or_else(PoisonError::into_inner) {
                Some(last) if last > since => since = last,
                _ => return,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;
    use tokio::time::sleep;

    use super::*;

    const LIMIT: Duration = Duration::from_secs(60);

    /// Returns whether each of `logins` gets its signature, if the agent needs `touch` for one.
    async fn signed(logins: usize, touch: Duration) -> Vec<bool> {
        let queue = SigningQueue::default();
        let login = |_| async {
            tokio::select! {
                () = queue.in_turn(async { sleep(touch).await }) => true,
                () = queue.idle_for(LIMIT) => false,
            }
        };
        join_all((0..logins).map(login)).await
    }

    #[tokio::test(start_paused = true)]
    async fn logins_do_not_time_out_while_the_queue_moves() {
        assert_eq!(signed(30, Duration::from_secs(3)).await, [true; 30]);
    }

    #[tokio::test(start_paused = true)]
    async fn an_agent_that_hangs_costs_one_timeout_for_all_logins() {
        let started = Instant::now();

        assert_eq!(signed(30, LIMIT * 100).await, [false; 30]);
        assert_eq!(started.elapsed(), LIMIT);
    }
}
