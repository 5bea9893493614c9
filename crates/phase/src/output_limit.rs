//! Limits the output of hosts in the event stream, and thereby on disk.
//!
//! Each command and each step passes its first lines on at once. Of the rest, only the last lines
//! are kept; they follow when the command or the step ends.

use std::collections::{BTreeMap, VecDeque};

use crate::event::Event;

/// Bytes that pass at the start, and bytes that are kept of the end.
const HEAD: usize = 1 << 20;
const TAIL: usize = 256 << 10;

/// Longer lines lose their middle.
const MAX_LINE: usize = 64 << 10;

/// Longer commands lose their middle. An argument can list all workloads of a node.
const MAX_COMMAND: usize = 4 << 10;

/// Longer lines of a failure lose their middle. It is shown on the terminal.
const MAX_FAILURE_LINE: usize = 4 << 10;

/// The approximate size of an event without its line.
pub(crate) const OVERHEAD: usize = 128;

#[derive(Default)]
pub(crate) struct OutputLimit(BTreeMap<Source, Output>);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    Command(u64),
    /// The phase and the host.
    Step(String, String),
}

#[derive(Default)]
struct Output {
    passed: usize,
    /// The last events with their sizes.
    tail: VecDeque<(usize, Event)>,
    tail_size: usize,
    omitted: u64,
}

impl OutputLimit {
    /// Calls `pass` for each event that is due now that `event` has occurred.
    pub(crate) fn admit(&mut self, mut event: Event, mut pass: impl FnMut(Event)) {
        if let Event::CommandStarted { command, .. } = &mut event {
            shorten(command, MAX_COMMAND);
        }
        if let Event::Failed { failure } | Event::Excluded { failure, .. } = &mut event {
            let command = failure.command.iter_mut();
            let output =
                command.flat_map(|it| it.stderr_tail.iter_mut().chain(&mut it.stdout_tail));
            for line in output.chain(&mut failure.causes) {
                shorten(line, MAX_FAILURE_LINE);
            }
        }
        let mut end = |source| self.0.remove(&source).into_iter().flat_map(Output::finish);
        let source = match &event {
            Event::OutputLine { id, .. } => Source::Command(*id),
            Event::Progress { phase, host, .. } => Source::Step(phase.clone(), host.clone()),
            Event::CommandFinished { id, .. } => {
                return end(Source::Command(*id)).chain([event]).for_each(pass);
            }
            Event::StepFinished { phase, host, .. } => {
                let source = Source::Step(phase.clone(), host.clone());
                return end(source).chain([event]).for_each(pass);
            }
            Event::RunFinished { .. } => {
                let all = std::mem::take(&mut self.0).into_values();
                return all.flat_map(Output::finish).chain([event]).for_each(pass);
            }
            _ => return pass(event),
        };
        let size = OVERHEAD + line(&mut event).map_or(0, |line| shorten(line, MAX_LINE));
        let output = self.0.entry(source).or_default();
        if output.passed < HEAD {
            output.passed += size;
            return pass(event);
        }
        output.tail.push_back((size, event));
        output.tail_size += size;
        while output.tail_size > TAIL
            && let Some((size, _)) = output.tail.pop_front()
        {
            output.tail_size -= size;
            output.omitted += 1;
        }
    }
}

impl Output {
    fn finish(self) -> impl Iterator<Item = Event> {
        let first = self.tail.front().filter(|_| self.omitted > 0);
        let mut note = first.map(|(_, event)| event.clone());
        if let Some(text) = note.as_mut().and_then(line) {
            *text = format!("[{} lines omitted]", self.omitted);
        }
        note.into_iter()
            .chain(self.tail.into_iter().map(|(_, event)| event))
    }
}

fn line(event: &mut Event) -> Option<&mut String> {
    match event {
        Event::OutputLine { line, .. } | Event::Progress { message: line, .. } => Some(line),
        _ => None,
    }
}

/// Removes the middle of an overlong line, and returns the new length.
fn shorten(line: &mut String, limit: usize) -> usize {
    if line.len() > limit {
        let start = line.floor_char_boundary(limit / 2);
        let end = line.ceil_char_boundary(line.len() - limit / 2);
        *line = format!(
            "{}[{} bytes omitted]{}",
            &line[..start],
            end - start,
            &line[end..]
        );
    }
    line.len()
}
