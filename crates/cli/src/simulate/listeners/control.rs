//! The protocol of a fleet's control socket. A request is one line of JSON, followed by the
//! standard input of its command. A response is a sequence of frames.
//!
//! A frame consists of a one-byte type, a four-byte big-endian length and the payload.

use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use crate::sys::socket::{OwnedReadHalf, OwnedWriteHalf, UnixStream};

/// Maximum length of a request, in bytes.
const MAX_REQUEST_LEN: usize = 1 << 20;
/// Maximum length of a frame payload, in bytes.
const MAX_FRAME_LEN: u32 = 64 << 20;

#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "kebab-case")]
pub(crate) enum Request {
    /// Runs a command as root.
    Exec {
        host: String,
        /// The command and its arguments.
        words: Vec<String>,
    },
    /// Injects a fault.
    Inject {
        /// The event, in scenario format.
        event: serde_json::Value,
    },
    /// Returns the state of hosts.
    Inspect {
        /// `None` selects all hosts.
        host: Option<String>,
    },
    /// Closes the listeners.
    Down,
}

/// One part of a response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Frame {
    /// Standard output of the command.
    Out(Vec<u8>),
    /// Standard error of the command.
    Err(Vec<u8>),
    /// The result of `Inspect`, as JSON.
    Report(Vec<u8>),
    /// The request was rejected. Ends the response.
    Refused(String),
    /// The request completed with this exit status. Ends the response.
    Done(u8),
}

impl Frame {
    fn bytes(&self) -> Vec<u8> {
        let (kind, rest) = match self {
            Self::Out(bytes) => (1, bytes.as_slice()),
            Self::Err(bytes) => (2, bytes.as_slice()),
            Self::Report(bytes) => (3, bytes.as_slice()),
            Self::Refused(text) => (4, text.as_bytes()),
            Self::Done(status) => (5, std::slice::from_ref(status)),
        };
        let mut all = vec![kind];
        all.extend(u32::try_from(rest.len()).unwrap_or(u32::MAX).to_be_bytes());
        all.extend_from_slice(rest);
        all
    }

    fn parse(kind: u8, rest: Vec<u8>) -> io::Result<Self> {
        Ok(match kind {
            1 => Self::Out(rest),
            2 => Self::Err(rest),
            3 => Self::Report(rest),
            4 => Self::Refused(String::from_utf8_lossy(&rest).into_owned()),
            5 => Self::Done(rest.first().copied().unwrap_or_default()),
            _ => return Err(io::Error::other("invalid answer")),
        })
    }
}

pub(crate) async fn send(stream: &mut (impl AsyncWrite + Unpin), frame: &Frame) -> io::Result<()> {
    stream.write_all(&frame.bytes()).await
}

/// Reads a request without consuming the input that follows it.
pub(crate) async fn receive(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Request> {
    let mut line = Vec::new();
    while line.last() != Some(&b'\n') && line.len() < MAX_REQUEST_LEN {
        line.push(stream.read_u8().await?);
    }
    serde_json::from_slice(&line).map_err(io::Error::other)
}

/// A request that is waiting for its response.
pub(crate) struct Call {
    answer: OwnedReadHalf,
}

impl Call {
    /// Sends a request to the fleet. Also returns the writer for the command's standard input.
    pub(crate) async fn make(
        socket: &Path,
        request: &Request,
    ) -> io::Result<(Self, OwnedWriteHalf)> {
        let mut stream = UnixStream::connect(socket).await?;
        let mut line = serde_json::to_string(request).map_err(io::Error::other)?;
        line.push('\n');
        stream.write_all(line.as_bytes()).await?;
        let (answer, input) = stream.into_split();
        Ok((Self { answer }, input))
    }

    /// Reads the next frame of the response.
    ///
    /// # Errors
    ///
    /// Fails if the frame is invalid or the fleet closes the connection early.
    pub(crate) async fn next(&mut self) -> io::Result<Frame> {
        let kind = self.answer.read_u8().await?;
        let length = self.answer.read_u32().await?;
        if length > MAX_FRAME_LEN {
            return Err(io::Error::other("the response is too long"));
        }
        let mut rest = vec![0; length as usize];
        self.answer.read_exact(&mut rest).await?;
        Frame::parse(kind, rest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn frames_and_requests_round_trip() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("control");
        let listener = tokio::net::UnixListener::bind(&path).unwrap();
        let frames = [
            Frame::Out(vec![0, 255]),
            Frame::Err(b"no".to_vec()),
            Frame::Report(b"{}".to_vec()),
            Frame::Refused("why".to_owned()),
            Frame::Done(3),
        ];
        let sent = frames.clone();
        let server = tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let request = receive(&mut stream).await.unwrap();
            let mut input = [0; 5];
            stream.read_exact(&mut input).await.unwrap();
            for frame in &sent {
                send(&mut stream, frame).await.unwrap();
            }
            (request, input)
        });

        let request = Request::Inspect {
            host: Some("m1".to_owned()),
        };
        let (mut call, mut input) = Call::make(&path, &request).await.unwrap();
        input.write_all(b"hello").await.unwrap();
        for frame in frames {
            assert_eq!(call.next().await.unwrap(), frame);
        }
        let (asked, input) = server.await.unwrap();
        assert!(matches!(asked, Request::Inspect { host: Some(host) } if host == "m1"));
        assert_eq!(&input, b"hello");
    }
}
