//! Finds the secrets in the commands of `exec` and `roll`: as they are typed, and in stored runs.

use config::{Config, secrets_in_command};
use phase::{Envelope, Event, PlannedStep, Redaction};
use rig::redact::{REDACTED, Redactor};
use secrecy::SecretString;

use super::registries;
use crate::world::World;

/// Makes the secrets in a command known to all masks and redactors of the configuration.
pub(crate) fn hide(world: &World, config: &mut Config, words: &[String]) {
    config.add_secrets(secrets_in_command(words));
    config.add_secrets(registries::passwords(&|name| world.var(name)));
}

/// Returns whether a masked command can be printed for pasting. A mask must not run in the place of
/// its secret, and a terminal would interpret control characters.
pub(crate) fn is_pasteable(masked: &str) -> bool {
    !masked.contains(REDACTED) && !has_escapes(masked)
}

/// Returns whether an argument has control characters other than line ends and tabs.
pub(crate) fn has_escapes(word: &str) -> bool {
    word.contains(|c: char| c.is_control() && !matches!(c, '\n' | '\t'))
}

/// Redacts the events of one stored run. Earlier releases stored commands with their passwords.
pub(crate) struct StoredSecrets {
    redactor: Redactor,
    redaction: Redaction,
    is_exec: bool,
}

impl StoredSecrets {
    /// The secrets of the run's command are added to `redactor`, before the first event that has them
    /// is redacted.
    pub(crate) fn new(redactor: Redactor) -> Self {
        let shared = redactor.clone();
        Self {
            redactor,
            redaction: Redaction::new(move |text| shared.apply(text)),
            is_exec: false,
        }
    }

    pub(crate) fn redact(&mut self, envelope: &mut Envelope) {
        match &envelope.event {
            Event::RunStarted { command, .. } => self.is_exec = command == "exec",
            Event::CommandStarted { command, .. } if self.is_exec => self.learn(command),
            Event::Planned { plan } => {
                if let Some(command) = plan.steps.iter().find_map(rolled_command) {
                    self.learn(command);
                }
            }
            _ => {}
        }
        self.redaction.stored(envelope);
    }

    fn learn(&self, command: &str) {
        // A long command was shortened, and may have lost a closing quote.
        let words = rig::shell::split(command).unwrap_or_else(|| vec![command.to_owned()]);
        for secret in secrets_in_command(&words) {
            self.redactor.add(&SecretString::from(secret));
        }
    }
}

/// Returns the operator's command, if a step of `roll` runs it.
pub(super) fn rolled_command(step: &PlannedStep) -> Option<&str> {
    if !step.phase.starts_with("roll-") {
        return None;
    }
    let (command, _) = step.what.strip_prefix("run `")?.rsplit_once('`')?;
    Some(command)
}
