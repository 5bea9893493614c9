//! Forwards prompts from `ssh` to the user.
//!
//! `ssh` runs the `SSH_ASKPASS` program for each prompt. That program is a second launchpad
//! process: it sends the prompt to the main process over a socket in a private directory and prints
//! the answer. Only one process uses the terminal, and secrets never appear in arguments or files.

use std::io::{self, Read as _, Write as _};
use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;
use secrecy::{ExposeSecret as _, SecretString};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::task::JoinHandle;
use zeroize::Zeroizing;

use crate::protocol::console::Console;
use crate::sys::{BlockingStream, UnixListener, UnixStream};

/// Environment variable that passes the socket path to the askpass program.
pub const VARIABLE: &str = "LAUNCHPAD_ASKPASS";

/// Maximum prompt length in bytes.
const MAX_PROMPT_LEN: u64 = 16 << 10;

/// Answers prompts from `ssh`.
#[async_trait]
pub trait AskPrompt: Send + Sync {
    /// Returns the answer, or `None` if no answer is available.
    async fn ask(&self, question: &str) -> Option<SecretString>;
}

/// Implements the askpass program: sends a prompt to `socket` and writes the answer to `output`.
///
/// # Errors
///
/// Fails if the socket has no listener or the prompt is not answered.
pub fn answer(socket: &Path, question: &str, output: &mut dyn io::Write) -> io::Result<()> {
    let mut stream = BlockingStream::connect(socket)?;
    stream.write_all(question.as_bytes())?;
    stream.shutdown(std::net::Shutdown::Write)?;
    let mut answer = Zeroizing::new(String::new());
    stream.read_to_string(&mut answer)?;
    // The `=` prefix distinguishes an empty answer from no answer.
    let Some(answer) = answer.strip_prefix('=') else {
        return Err(io::Error::other("there was no answer"));
    };
    output.write_all(answer.as_bytes())?;
    output.write_all(b"\n")?;
    output.flush()
}

/// Listens for prompts until dropped.
pub(super) struct PromptListener(JoinHandle<()>);

impl PromptListener {
    pub(super) fn listen(
        socket: &Path,
        ask: Arc<dyn AskPrompt>,
        console: Console,
    ) -> io::Result<Self> {
        let listener = UnixListener::bind(socket)?;
        Ok(Self(tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                console.begin_prompt();
                // Handle prompts sequentially, since there is only one terminal. Ignore errors: the
                // client may have exited.
                let _ = forward_prompt(stream, &*ask).await;
            }
        })))
    }
}

impl Drop for PromptListener {
    fn drop(&mut self) {
        self.0.abort();
    }
}

async fn forward_prompt(mut stream: UnixStream, ask: &dyn AskPrompt) -> io::Result<()> {
    let mut question = String::new();
    let mut limited = (&mut stream).take(MAX_PROMPT_LEN);
    limited.read_to_string(&mut question).await?;
    if let Some(answer) = ask.ask(&question).await {
        stream.write_all(b"=").await?;
        stream.write_all(answer.expose_secret().as_bytes()).await?;
    }
    stream.shutdown().await
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Answers a fixed set of prompts.
    struct FixedAnswers;

    #[async_trait]
    impl AskPrompt for FixedAnswers {
        async fn ask(&self, question: &str) -> Option<SecretString> {
            let answer = match question {
                "ops@web's password: " => "open sesame",
                "Empty? " => "",
                _ => return None,
            };
            Some(SecretString::from(answer))
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn forwards_prompts_to_the_listener() {
        let directory = tempfile::tempdir().unwrap();
        let socket = directory.path().join("ask");
        let questions =
            PromptListener::listen(&socket, Arc::new(FixedAnswers), Console::default()).unwrap();
        let ask = |question: &'static str| {
            let socket = socket.clone();
            let ask = move || {
                let mut output = Vec::new();
                answer(&socket, question, &mut output).map(|()| output)
            };
            tokio::task::spawn_blocking(ask)
        };

        let known = ask("ops@web's password: ").await.unwrap();
        let empty = ask("Empty? ").await.unwrap();
        let unknown = ask("Who are you? ").await.unwrap();
        drop(questions);

        assert_eq!(known.unwrap(), b"open sesame\n");
        assert_eq!(empty.unwrap(), b"\n");
        assert!(unknown.is_err());
    }
}
