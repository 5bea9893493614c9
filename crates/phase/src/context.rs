//! The context that is passed to a running phase.

use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;

use crate::domain::Domain;
use crate::event::{DESTROYED, Emitter, Event};
use crate::limits::{ConcurrencyClass, Limits};
use crate::roster::{HostId, Roster};
use crate::step::LossKind;
use crate::stop::Stop;

/// Gives a running phase access to the product's shared state, the event stream and the stop
/// signal.
pub struct Context<D: Domain> {
    /// Configuration and host handles.
    pub run: Arc<D::Run>,
    pub stop: Stop,
    pub limits: Limits,
    pub roster: Roster,
    /// Id of the current phase.
    pub phase: &'static str,
    pub(crate) emitter: Emitter,
}

impl<D: Domain> Clone for Context<D> {
    fn clone(&self) -> Self {
        Self {
            run: Arc::clone(&self.run),
            stop: self.stop.clone(),
            limits: self.limits.clone(),
            roster: self.roster.clone(),
            phase: self.phase,
            emitter: self.emitter.clone(),
        }
    }
}

impl<D: Domain> Context<D> {
    /// Returns this context with the configuration of a hop.
    pub(crate) fn with_run(&self, run: &Arc<D::Run>) -> Self {
        Self {
            run: Arc::clone(run),
            ..self.clone()
        }
    }

    pub fn emit(&self, event: Event) {
        self.emitter.emit(event);
    }

    /// Reports the progress of a long step.
    pub fn progress(&self, host: HostId, message: impl Into<String>) {
        self.emit(Event::Progress {
            phase: self.phase.to_owned(),
            host: self.roster.name(host).to_owned(),
            message: message.into(),
        });
    }

    /// Reports that the step on `host` has destroyed something, so that this is recorded even if the
    /// rest of the step fails.
    pub fn destroyed(&self, host: HostId, kind: LossKind) {
        self.emit(Event::FactGathered {
            host: Some(self.roster.name(host).to_owned()),
            fact: DESTROYED.to_owned(),
            value: serde_json::json!(kind),
        });
    }

    /// Emits a warning for a host, or for the cluster if `host` is `None`.
    pub fn warn(&self, host: Option<HostId>, message: impl Into<String>, hint: Option<&str>) {
        self.emit_warning(None, host, message.into(), hint);
    }

    /// Like [`Self::warn`], with the id of a check. Use it before the plan is approved, so that
    /// `--skip-check` can exempt the warning from `--fail-on-warning`.
    pub fn warn_of(
        &self,
        check: &str,
        host: Option<HostId>,
        message: impl Into<String>,
        hint: Option<&str>,
    ) {
        self.emit_warning(Some(check), host, message.into(), hint);
    }

    fn emit_warning(
        &self,
        id: Option<&str>,
        host: Option<HostId>,
        message: String,
        hint: Option<&str>,
    ) {
        self.emit(Event::Warning {
            host: host.map(|id| self.roster.name(id).to_owned()),
            message,
            hint: hint.map(str::to_owned),
            id: id.map(str::to_owned),
        });
    }

    /// Runs `action` on all `items` concurrently, within the concurrency limit of `class`.
    ///
    /// Results are in the order of `items`. Items that have not started when the run begins to stop
    /// yield `None`.
    pub async fn on_each_host<T, R, F>(
        &self,
        items: impl IntoIterator<Item = T>,
        class: ConcurrencyClass,
        action: impl Fn(T) -> F,
    ) -> Vec<Option<R>>
    where
        F: Future<Output = R>,
    {
        let action = &action;
        let mut running: FuturesUnordered<_> = items
            .into_iter()
            .enumerate()
            .map(|(index, item)| async move {
                let permits = self.limits.enter(class, &self.stop).await;
                let result = match permits {
                    Some(_held) => Some(action(item).await),
                    None => None,
                };
                (index, result)
            })
            .collect();
        let mut results: Vec<Option<R>> = (0..running.len()).map(|_| None).collect();
        while let Some((index, result)) = running.next().await {
            results[index] = result;
        }
        results
    }
}
