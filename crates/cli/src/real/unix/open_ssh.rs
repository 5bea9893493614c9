//! Sets up the system's `ssh`, with this program as its askpass helper.

use std::io;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;

use async_trait::async_trait;
use cli::world::Ask;
use rig::Connector;
use rig::connection::{OpenSshEndpoint, Unprepared};
use rig::observer::printable;
use rig::protocol::openssh::{
    self, ASKPASS_VARIABLE, AskPrompt, OpenSshConnector, OpenSshOptions, PromptHandler,
};
use secrecy::SecretString;

use crate::real::ssh::{SSH_PASSWORD, secret};

pub(crate) struct OpenSsh(OpenSshConnector);

impl OpenSsh {
    /// Without `ask`, prompts are disabled.
    pub(crate) fn new(ask: Option<Arc<dyn Ask>>) -> Self {
        let environment = std::env::vars_os().filter(|(name, _)| name != SSH_PASSWORD);
        let mut options = OpenSshOptions::from_environment(environment.collect());
        let helper = std::env::current_exe().ok();
        options.asking = helper.zip(ask).map(|(program, ask)| PromptHandler {
            program,
            ask: Arc::new(Prompts(ask)),
        });
        Self(OpenSshConnector::new(options))
    }

    pub(crate) async fn prepare(&self, hosts: &[OpenSshEndpoint]) -> Vec<Unprepared> {
        self.0.prepare(hosts).await
    }

    pub(crate) fn into_connector(self) -> Option<Arc<dyn Connector>> {
        Some(Arc::new(self.0))
    }
}

/// Handles a prompt if `ssh` started this program as its askpass helper. Otherwise returns `None`.
pub(crate) fn run_as_askpass() -> Option<ExitCode> {
    let socket = std::env::var_os(ASKPASS_VARIABLE)?;
    let question = std::env::args_os().nth(1).unwrap_or_default();
    let question = question.to_string_lossy();
    let answered = openssh::answer(Path::new(&socket), &question, &mut io::stdout());
    // On failure, `ssh` proceeds without an answer, and the parent process reports any error.
    Some(ExitCode::from(u8::from(answered.is_err())))
}

struct Prompts(Arc<dyn Ask>);

#[async_trait]
impl AskPrompt for Prompts {
    async fn ask(&self, question: &str) -> Option<SecretString> {
        // The prompt may come from the server, so strip control sequences.
        secret(&self.0, format!("ssh: {}", printable(question))).await
    }
}
