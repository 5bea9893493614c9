//! What passes between a machine and its operation: looks, actions, lines.

use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Poll;
use std::time::Duration;

use crate::controller::Site;
use crate::engine::{Action, Part, Refusal, Reply, View};
use crate::log::{Level, Line};

/// How an operation ends.
pub(crate) type End = Next;

/// What the adapter tells a machine.
#[derive(Debug, Clone)]
pub enum Input {
    /// The first step.
    Start,
    /// What [`Next::Look`] has seen.
    Seen(Box<View>),
    /// What came of [`Next::Do`].
    Done(Reply),
    /// The look or the action came to nothing.
    Refused(Refusal),
}

/// What is next.
#[derive(Debug)]
pub enum Next {
    /// Wait, then look at parts of the engine, and give them to the machine.
    Look {
        /// How long to wait.
        after: Duration,
        /// What to look at; nothing where it only waits.
        parts: Vec<Part>,
    },
    /// Carry something out.
    Do(Action),
    /// Serve the API, until a signal comes.
    Serve(Box<Site>),
    /// Answer for a replica of MSR ([`msr::status`](crate::msr::status)), until a signal comes.
    Answer,
    /// Nothing, until a signal comes.
    Idle,
    /// End with a status.
    Exit(u8),
}

/// Where a machine and its operation leave things for each other.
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

    /// Prints a line; debug lines only where they are wanted.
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

    /// Asks for something and waits for what comes of it.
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

    /// Waits, then looks at the engine.
    pub(crate) async fn look(&self, after: Duration, parts: &[Part]) -> Result<View, Refusal> {
        let parts = parts.to_vec();
        match self.ask(Next::Look { after, parts }).await {
            Input::Seen(view) => Ok(*view),
            Input::Refused(refusal) => Err(refusal),
            Input::Start | Input::Done(_) => Err(out_of_turn()),
        }
    }

    /// Has something done.
    pub(crate) async fn act(&self, action: Action) -> Result<Reply, Refusal> {
        match self.ask(Next::Do(action)).await {
            Input::Done(reply) => Ok(reply),
            Input::Refused(refusal) => Err(refusal),
            Input::Start | Input::Seen(_) => Err(out_of_turn()),
        }
    }
}

/// An adapter that answers something else than it was asked.
pub(crate) fn out_of_turn() -> Refusal {
    Refusal::unanswered("the answer does not belong to what was asked")
}
