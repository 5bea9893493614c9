//! Reduces the commands of `exec`, `roll` and hooks in a stored run to the names of their programs.
//!
//! A support bundle or a report leaves the site, and no detector knows every way to pass a secret. The output
//! of these commands is omitted, too, because it can repeat their arguments.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use config::program_name;
use phase::plan::{Edit, RecordedEdit};
use phase::{Envelope, Event, Failure, PlannedStep, Redaction};
use rig::redact::REDACTED;

use super::command_secrets::rolled_command;

/// The operator's commands in one run.
#[derive(Default)]
pub(crate) struct Commands {
    all: BTreeSet<String>,
    is_exec: bool,
}

impl Commands {
    pub(crate) fn learn(&mut self, event: &Event) {
        match event {
            Event::Planned { plan } | Event::HopStarted { plan, .. } => {
                self.all.extend(plan.steps.iter().flat_map(commands_of));
            }
            Event::RunStarted { command, .. } => self.is_exec = command == "exec",
            Event::CommandStarted { command, .. } if self.is_exec => {
                self.all.insert(command.clone());
            }
            Event::StepStarted { step } => self.all.extend(commands_of(step)),
            _ => {}
        }
    }

    /// Returns the filter for the events of the run. Messages may quote a command before the plan
    /// does, so call this after all events have been learned.
    pub(crate) fn into_filter(self) -> NamesOnly {
        let named = self.all.iter().map(|it| (it.clone(), abbreviated(it)));
        let mut named: Vec<_> = named.filter(|(command, name)| command != name).collect();
        // One command may be a part of another.
        named.sort_by_key(|(command, _)| Reverse(command.len()));
        let redaction = Redaction::new(move |text| {
            let mut text = std::borrow::Cow::Borrowed(text);
            for (command, name) in &named {
                if text.contains(command) {
                    text = text.replace(command, name).into();
                }
            }
            text
        });
        NamesOnly {
            commands: self.all,
            redaction,
            latest: BTreeMap::new(),
        }
    }
}

/// Rewrites the events of one run, in their order.
pub(crate) struct NamesOnly {
    commands: BTreeSet<String>,
    redaction: Redaction,
    /// For each host, the id of the operator's command until the host starts other work after it,
    /// and whether that command has finished.
    latest: BTreeMap<String, (u64, bool)>,
}

impl NamesOnly {
    /// Removes the arguments from an event. Returns `false` if the whole event must be omitted.
    pub(crate) fn keep(&mut self, envelope: &mut Envelope) -> bool {
        match &mut envelope.event {
            Event::CommandStarted {
                host, id, command, ..
            } => {
                if !command.starts_with("hook ") && !self.commands.contains(command) {
                    self.latest
                        .retain(|it, (_, has_ended)| it != host || !*has_ended);
                    return true;
                }
                self.latest.insert(host.clone(), (*id, false));
            }
            Event::OutputLine { host, id, .. } => {
                return self.latest.get(host).is_none_or(|(own, _)| own != id);
            }
            // The output is repeated as progress, and its last line can follow the exit status.
            Event::Progress { host, .. } if self.latest.contains_key(host) => return false,
            Event::CommandFinished { host, id, .. } => {
                if let Some((own, has_ended)) = self.latest.get_mut(host) {
                    *has_ended |= own == id;
                }
            }
            Event::Failed { failure } | Event::Excluded { failure, .. } => {
                self.omit_output(failure);
            }
            _ => {}
        }
        for next in &mut envelope.annotations.next {
            if let Some((flags, command)) = next.command.split_once(" -- ") {
                next.command = format!("{flags} -- {}", abbreviated(command));
            }
        }
        self.redaction.stored(envelope);
        true
    }

    fn omit_output(&self, failure: &mut Failure) {
        let own = failure
            .command
            .take_if(|it| self.commands.contains(&it.command));
        let cause = own.map(|own| format!("`{}`: {}", own.command, own.status));
        failure.causes.extend(cause);
    }
}

fn commands_of(step: &PlannedStep) -> Vec<String> {
    let planned = step.edits.iter().filter_map(|edit| match edit {
        Edit::Run { command } => Some(command.as_str()),
        _ => None,
    });
    let recorded = step.values.iter().filter_map(|edit| match edit {
        RecordedEdit::Run { command } => Some(command.as_str()),
        _ => None,
    });
    let all = planned.chain(recorded).chain(rolled_command(step));
    all.filter(|it| !it.is_empty()).map(str::to_owned).collect()
}

fn abbreviated(command: &str) -> String {
    match program_name(command) {
        Some(name) if name == command => name.to_owned(),
        Some(name) => format!("{name} {REDACTED}"),
        None => REDACTED.to_owned(),
    }
}
