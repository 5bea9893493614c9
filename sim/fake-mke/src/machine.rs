//! The machine: one operation, driven step by step by whoever owns an engine.
//!
//! Operations are written as `async` functions, so that they read from top to bottom; the future
//! is the state. It waits for nothing but the next [`Input`], so no runtime is behind it: each
//! [`Machine::step`] polls it once.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use crate::command::{Command, Operation, World};
use crate::log::{Format, Line};
use crate::mailbox::{End, Input, Mailbox, Next};
use crate::operation;

/// What a machine wants.
#[derive(Debug)]
pub struct Step {
    /// Lines to print, at once.
    pub lines: Vec<Line>,
    /// What is next.
    pub next: Next,
}

/// An operation that goes on with each step.
pub struct Machine {
    mailbox: Mailbox,
    operation: Option<Pin<Box<dyn Future<Output = End> + Send>>>,
    format: Format,
    history: Option<History>,
}

/// Everything that a machine was given. A future cannot be cloned, but it can be replayed.
#[derive(Clone)]
struct History {
    command: Command,
    world: World,
    inputs: Vec<(Duration, Input)>,
}

impl Machine {
    /// Sets up an operation; nothing happens before the first step.
    pub fn new(command: Command, world: World) -> Self {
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
    pub fn with_history(command: Command, world: World) -> Self {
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

    /// Returns the form in which lines are to be printed.
    pub fn format(&self) -> Format {
        self.format
    }

    /// Goes on to what is next; `now` is the time since the start.
    ///
    /// A machine that has ended ends again, with status 70: its adapter is at fault.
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
