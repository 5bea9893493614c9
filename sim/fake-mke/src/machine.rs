//! The state machine of one operation, which an adapter drives step by step.
//!
//! Operations are `async` functions, so that they read from top to bottom; the future holds the
//! state. It awaits only the next [`Input`], so it needs no runtime: each
//! [`Machine::step`] polls it once.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use crate::command::{Command, Operation, ProcessContext};
use crate::log::{Format, Line};
use crate::mailbox::{End, Input, Mailbox, Next};
use crate::operation;

/// The output of one step.
#[derive(Debug)]
pub struct Step {
    /// Lines to print immediately.
    pub lines: Vec<Line>,
    /// What the adapter must do next.
    pub next: Next,
}

/// An operation that advances one step at a time.
pub struct Machine {
    mailbox: Mailbox,
    operation: Option<Pin<Box<dyn Future<Output = End> + Send>>>,
    format: Format,
    history: Option<History>,
}

/// All inputs of a machine. A future cannot be cloned, but it can be replayed.
#[derive(Clone)]
struct History {
    command: Command,
    world: ProcessContext,
    inputs: Vec<(Duration, Input)>,
}

impl Machine {
    /// Sets up an operation; nothing happens before the first step.
    pub fn new(command: Command, world: ProcessContext) -> Self {
        let format = if command.flags.has("jsonlog") {
            Format::Json
        } else if matches!(command.operation, Operation::Msr(_)) {
            Format::Terminal(0)
        } else {
            Format::Text
        };
        let mailbox = Mailbox::new(command.flags.has("debug"));
        let operation = Box::pin(operation::run(mailbox.clone(), command, world));
        Self {
            mailbox,
            operation: Some(operation),
            format,
            history: None,
        }
    }

    /// Like [`new`](Self::new), but keeps all inputs for [`try_clone`](Self::try_clone).
    pub fn with_history(command: Command, world: ProcessContext) -> Self {
        let machine = Self::new(command.clone(), world.clone());
        let inputs = Vec::new();
        Self {
            history: Some(History {
                command,
                world,
                inputs,
            }),
            ..machine
        }
    }

    /// Returns a machine in the same state. Returns `None` if this one is running without a history.
    pub fn try_clone(&self) -> Option<Self> {
        if self.operation.is_none() {
            return Some(Self {
                mailbox: Mailbox::new(false),
                operation: None,
                format: self.format,
                history: None,
            });
        }
        let history = self.history.clone()?;
        let mut clone = Self::with_history(history.command, history.world);
        for (now, input) in history.inputs {
            clone.step(now, input);
        }
        Some(clone)
    }

    /// Returns the format for printing log lines.
    pub fn format(&self) -> Format {
        self.format
    }

    /// Runs the operation until its next request. `now` is the time since the start.
    ///
    /// Stepping a finished machine is a bug in the adapter, and yields exit status 70.
    pub fn step(&mut self, now: Duration, input: Input) -> Step {
        if let Some(history) = &mut self.history {
            history.inputs.push((now, input.clone()));
        }
        self.mailbox.put(now, input);
        if let Format::Terminal(seconds) = &mut self.format {
            *seconds = now.as_secs();
        }
        let polled = self.operation.as_mut().map(|operation| {
            let mut context = Context::from_waker(Waker::noop());
            operation.as_mut().poll(&mut context)
        });
        let next = match polled {
            Some(Poll::Ready(end)) => {
                self.operation = None;
                end
            }
            Some(Poll::Pending) => self.mailbox.take_asked().unwrap_or(Next::Exit(70)),
            None => Next::Exit(70),
        };
        Step {
            lines: self.mailbox.take_lines(),
            next,
        }
    }
}
