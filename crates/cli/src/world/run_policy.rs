//! What a run may ask, show and store on this machine.

use config::Config;
use phase::event::Annotations;

#[derive(Clone, Copy)]
pub struct RunPolicy {
    /// Edits the configuration before the run reads it.
    pub(crate) adapt_config: fn(&mut Config),
    pub(crate) is_labelled_rehearsal: bool,
    /// Whether a terminal gets live progress, and the question before a disruptive plan.
    pub(crate) is_interactive: bool,
    /// Whether the output names the command to run next.
    pub(crate) suggests_commands: bool,
    /// Whether backups and generated passwords are stored.
    pub(crate) stores_results: bool,
    /// Whether the secrets of the configuration must be real, and not placeholders.
    pub(crate) needs_secrets: bool,
    /// Whether a configuration with masked secrets, as in a support bundle, is accepted.
    pub(crate) accepts_masks: bool,
    /// Whether the caller reports warnings and failures, so that a quiet run prints nothing.
    pub(crate) has_own_summary: bool,
}

impl RunPolicy {
    /// The policy for real hosts.
    pub const REAL: Self = Self {
        adapt_config: |_| {},
        is_labelled_rehearsal: false,
        is_interactive: true,
        suggests_commands: true,
        stores_results: true,
        needs_secrets: true,
        accepts_masks: false,
        has_own_summary: false,
    };

    /// Returns the annotations of the first event.
    pub(crate) fn labels(self) -> Annotations {
        Annotations {
            rehearsal: Some(self.is_labelled_rehearsal),
            ..Annotations::default()
        }
    }

    /// Returns the kind of a run as file names show it.
    pub(crate) fn labelled(self, kind: &str) -> String {
        match self.is_labelled_rehearsal {
            true => format!("rehearse-{kind}"),
            false => kind.to_owned(),
        }
    }
}
