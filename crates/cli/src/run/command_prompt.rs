//! `--confirm`: prompts before each remote command.

use std::sync::Arc;

use async_trait::async_trait;
use tokio::sync::Mutex;

use crate::world::Ask;

/// Prompts for one command at a time. Denies the command if prompting fails.
pub(crate) struct Confirmer {
    ask: Arc<dyn Ask>,
    turn: Mutex<()>,
}

impl Confirmer {
    pub(crate) fn new(ask: Arc<dyn Ask>) -> Self {
        Self {
            ask,
            turn: Mutex::new(()),
        }
    }
}

/// Returns whether an answer confirms the command. An empty line counts as yes, and EOF as no.
fn is_yes(answer: Option<&str>) -> bool {
    matches!(answer.map(str::trim), Some("" | "y" | "Y" | "yes"))
}

#[async_trait]
impl rig::Confirm for Confirmer {
    async fn may_run(&self, host: &str, command: &str) -> bool {
        let _turn = self.turn.lock().await;
        let ask = Arc::clone(&self.ask);
        let question = format!("\nHost: {host}\nCommand: {command}\nAllow? [Y/n]: ");
        // Reading from the terminal blocks until the user answers.
        let asked = tokio::task::spawn_blocking(move || ask.line(&question)).await;
        match asked {
            Ok(Ok(answer)) => is_yes(answer.as_deref()),
            Ok(Err(_)) | Err(_) => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::is_yes;

    #[test]
    fn an_empty_line_confirms_but_eof_does_not() {
        assert!(is_yes(Some("")));
        assert!(is_yes(Some("y\n")));
        assert!(!is_yes(Some("n")));
        assert!(!is_yes(None));
    }
}
