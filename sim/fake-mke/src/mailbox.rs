//! The messages between an operation and its adapter: engine reads, actions and output lines.

use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Poll;
use std::time::Duration;

use crate::controller::ControllerConfig;
use crate::engine::{Action, EngineError, Reply, View, ViewSection};
use crate::log::{Level, Line};

/// The final request of an operation.
pub(crate) type End = Next;

/// The input that the adapter passes to a step.
#[derive(Debug, Clone)]
pub enum Input {
    /// The first step.
    Start,
    /// The result of [`Next::Look`].
    Seen(Box<View>),
    /// The result of [`Next::Do`].
    Done(Reply),
    /// The read or the action failed.
    Refused(EngineError),
}

/// What the adapter must do next.
#[derive(Debug)]
pub enum Next {
    /// Wait, then read the engine's state and pass it to the machine.
    Look {
        /// How long to wait.
        after: Duration,
        /// The sections to read; empty for a plain sleep.
        parts: Vec<ViewSection>,
    },
    /// Execute an action.
    Do(Action),
    /// Serve the controller's API until a signal arrives.
    Serve(Box<ControllerConfig>),
    /// Serve the API of an MSR replica ([`msr::status`](crate::msr::status)) until a signal arrives.
    Answer,
    /// Sleep until a signal arrives.
    Idle,
    /// Exit with this status.
    Exit(u8),
}

/// The state that a machine shares with its operation's future.
#[derive(Clone)]
pub(crate) struct Mailbox(Arc<Mutex<Messages>>);

struct Messages {
    shows_debug: bool,
    now: Duration,
    lines: Vec<Line>,
    input: Option<Input>,
    asked: Option<Next>,
}

impl Mailbox {
    pub(crate) fn new(shows_debug: bool) -> Self {
        Self(Arc::new(Mutex::new(Messages {
            shows_debug,
            now: Duration::ZERO,
            lines: Vec::new(),
            input: None,
            asked: None,
        })))
    }

    fn messages(&self) -> MutexGuard<'_, Messages> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn put(&self, now: Duration, input: Input) {
        let mut messages = self.messages();
        messages.now = now;
        messages.input = match input {
            Input::Start => None,
            input => Some(input),
        };
    }

    pub(crate) fn take_asked(&self) -> Option<Next> {
        self.messages().asked.take()
    }

    pub(crate) fn take_lines(&self) -> Vec<Line> {
        std::mem::take(&mut self.messages().lines)
    }

    /// Returns the time since the start.
    pub(crate) fn now(&self) -> Duration {
        self.messages().now
    }

    /// Prints a line. Debug lines are dropped unless `--debug` is set.
    pub(crate) fn print(&self, line: Line) {
        let mut messages = self.messages();
        let is_debug = matches!(
            line,
            Line::Log {
                level: Level::Debug,
                ..
            }
        );
        if !is_debug || messages.shows_debug {
            messages.lines.push(line);
        }
    }

    /// Sends a request to the adapter and waits for the result.
    async fn ask(&self, next: Next) -> Input {
        let mut next = Some(next);
        poll_fn(|_| {
            let mut messages = self.messages();
            if let Some(next) = next.take() {
                messages.asked = Some(next);
                return Poll::Pending;
            }
            messages.input.take().map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    /// Waits, then reads the engine's state.
    pub(crate) async fn look(
        &self,
        after: Duration,
        parts: &[ViewSection],
    ) -> Result<View, EngineError> {
        let parts = parts.to_vec();
        match self.ask(Next::Look { after, parts }).await {
            Input::Seen(view) => Ok(*view),
            Input::Refused(refusal) => Err(refusal),
            Input::Start | Input::Done(_) => Err(out_of_turn()),
        }
    }

    /// Executes an action through the adapter.
    pub(crate) async fn act(&self, action: Action) -> Result<Reply, EngineError> {
        match self.ask(Next::Do(action)).await {
            Input::Done(reply) => Ok(reply),
            Input::Refused(refusal) => Err(refusal),
            Input::Start | Input::Seen(_) => Err(out_of_turn()),
        }
    }
}

/// Returns the error for an input that does not match the request.
pub(crate) fn out_of_turn() -> EngineError {
    EngineError::unanswered("the answer does not belong to what was asked")
}
