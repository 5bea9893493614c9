//! Removes secrets from events and plans, before any output sees them.
//!
//! Only free text is redacted. Ids and host names are kept, because programs match on them, and a
//! weak password such as `admin` or `install` could be part of one.

use std::borrow::Cow;
use std::sync::Arc;

use serde_json::Value;

use crate::event::{Envelope, Event};
use crate::failure::Failure;
use crate::plan::{Edit, HASH, PlanReport, PlannedStep, RecordedEdit, is_hash};

type Replace = dyn Fn(&str) -> Cow<'_, str> + Send + Sync;

/// A function that replaces the secrets in a text. The default knows no secrets.
#[derive(Clone, Default)]
pub struct Redaction(Option<Arc<Replace>>);

impl Redaction {
    pub fn new(replace: impl Fn(&str) -> Cow<'_, str> + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(replace)))
    }

    /// Redacts an event that was read from a file. Its run may not have known these secrets.
    pub fn stored(&self, envelope: &mut Envelope) {
        self.event(&mut envelope.event);
        if let Event::CommandStarted { command: text, .. }
        | Event::OutputLine { line: text, .. }
        | Event::CommandFinished { status: text, .. } = &mut envelope.event
        {
            self.texts([text]);
        }
        let next = envelope.annotations.next.iter_mut();
        self.texts(next.map(|next| &mut next.command));
    }

    pub(crate) fn event(&self, event: &mut Event) {
        match event {
            Event::Planned { plan } | Event::HopStarted { plan, .. } => self.plan(plan),
            Event::StepStarted { step } => self.step(step),
            Event::FactGathered { value, .. } => self.value(value),
            Event::Failed { failure } | Event::Excluded { failure, .. } => self.failure(failure),
            Event::Warning { message, hint, .. } => {
                self.texts([message]);
                self.hint(hint.as_mut());
            }
            Event::PhaseSkipped { reason: text, .. }
            | Event::Progress { message: text, .. }
            | Event::Retrying { error: text, .. } => self.texts([text]),
            // The connection has redacted these, before it removed control characters.
            Event::CommandStarted { .. }
            | Event::OutputLine { .. }
            | Event::CommandFinished { .. } => {}
            Event::RunStarted { .. }
            | Event::StageStarted { .. }
            | Event::PhaseStarted { .. }
            | Event::PhaseFinished { .. }
            | Event::StepFinished { .. }
            | Event::CleanedUp { .. }
            | Event::Stopping { .. }
            | Event::RunFinished { .. } => {}
        }
    }

    /// Redacts a plan. The digests of its steps still cover the real values.
    pub fn plan(&self, plan: &mut PlanReport) {
        plan.steps.iter_mut().for_each(|step| self.step(step));
        self.texts(plan.skipped.iter_mut().map(|one| &mut one.reason));
        self.texts(&mut plan.general_notices);
        self.texts(plan.risks.iter_mut().flat_map(|risk| &mut risk.detail));
        for warning in &mut plan.warnings {
            self.texts([&mut warning.message]);
            self.hint(warning.hint.as_mut());
        }
    }

    fn step(&self, step: &mut PlannedStep) {
        self.texts([&mut step.what, &mut step.why]);
        self.texts(step.losses.iter_mut().map(|loss| &mut loss.what));
        self.value(&mut step.change);
        for edit in &mut step.edits {
            match edit {
                Edit::Add { name, to } => self.texts([name, to]),
                Edit::Change { name, from, to } => self.texts([name, from, to]),
                Edit::Remove { name, from } => self.texts([name].into_iter().chain(from)),
                Edit::Run { command } => self.texts([command]),
            }
        }
        for edit in &mut step.values {
            match edit {
                RecordedEdit::Set { name, to } => self.texts([name].into_iter().chain(to)),
                RecordedEdit::Remove { name: text } | RecordedEdit::Run { command: text } => {
                    self.texts([text])
                }
            }
        }
        let mut predictions = step.predicts.to_vec();
        for prediction in &mut predictions {
            for fact in [&mut prediction.from, &mut prediction.to] {
                hide_hashes(fact);
                self.value(fact);
            }
        }
        // A list without secrets stays shared with the other copies of the plan.
        if predictions != *step.predicts {
            step.predicts = predictions.into();
        }
    }

    pub(crate) fn failure(&self, failure: &mut Failure) {
        self.texts([&mut failure.message]);
        self.texts(&mut failure.causes);
        self.hint(failure.hint.as_mut());
        if let Some(command) = &mut failure.command {
            self.texts(command.stderr_tail.iter_mut().chain([&mut command.command]));
            self.texts(&mut command.stdout_tail);
        }
    }

    /// Keeps the configuration keys in a hint. Redacting a part of a key would reveal the secret.
    fn hint(&self, hint: Option<&mut String>) {
        let (Some(replace), Some(hint)) = (&self.0, hint) else {
            return;
        };
        let (mut redacted, mut rest) = (String::new(), hint.as_str());
        while let Some(start) = rest.find("`spec.") {
            let (text, key) = rest.split_at(start + 1);
            let end = key.find(|c: char| !c.is_ascii_alphanumeric() && !".[]".contains(c));
            let (key, after) = key.split_at(end.unwrap_or(key.len()));
            redacted.extend([&*replace(text), key]);
            rest = after;
        }
        redacted.push_str(&replace(rest));
        *hint = redacted;
    }

    fn value(&self, value: &mut Value) {
        match value {
            Value::String(text) => self.texts([text]),
            Value::Array(items) => items.iter_mut().for_each(|item| self.value(item)),
            Value::Object(entries) => entries.values_mut().for_each(|item| self.value(item)),
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    fn texts<'t>(&self, texts: impl IntoIterator<Item = &'t mut String>) {
        let Some(replace) = &self.0 else { return };
        for text in texts {
            if let Cow::Owned(redacted) = replace(text) {
                *text = redacted;
            }
        }
    }
}

fn hide_hashes(fact: &mut Value) {
    match fact {
        _ if is_hash(fact) => *fact = HASH.into(),
        Value::Array(items) => items.iter_mut().for_each(hide_hashes),
        Value::Object(entries) => entries.values_mut().for_each(hide_hashes),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
