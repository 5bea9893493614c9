//! Keeps the output of repeated reads out of the event stream.
//!
//! A wait may poll a list of thousands of lines every few seconds. The first answer of a read is
//! logged. Later ones are logged only if they are short, or if they were the last before a failure.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::domain::WORKLOAD_DOWN;
use crate::event::{Event, Stream};
use crate::output_limit::OVERHEAD;

/// An answer of up to this size takes little more room than the events of its command.
const SHORT: usize = 512;

/// After an answer of this size, a read counts as repeated on all hosts, because any manager may be
/// asked for the same list.
const LARGE: usize = 32 << 10;

/// The number of reads whose last answer is kept for a failure.
const KEPT: usize = 16;

#[derive(Default)]
pub(crate) struct RepeatedReads {
    running: BTreeMap<u64, Read>,
    /// The hosts that have answered each command.
    answered: BTreeMap<String, BTreeSet<String>>,
    large: BTreeSet<String>,
    omitted: VecDeque<Read>,
}

struct Read {
    host: String,
    command: String,
    is_repeated: bool,
    size: usize,
    held: Vec<Event>,
}

impl RepeatedReads {
    /// Calls `pass` for each event that is due now that `event` has occurred.
    pub(crate) fn admit(&mut self, event: Event, mut pass: impl FnMut(Event)) {
        match &event {
            Event::CommandStarted {
                host,
                id,
                command,
                reads_only: true,
            } => self.start(*id, host, command),
            Event::OutputLine { id, line, .. } => {
                if let Some(read) = self.running.get_mut(id) {
                    read.size += OVERHEAD + line.len();
                    if read.is_repeated {
                        return read.held.push(event);
                    }
                }
            }
            Event::CommandFinished { id, .. } => self.finish(*id, &mut pass),
            Event::Failed { .. } | Event::Excluded { .. } => self.release(&mut pass),
            // The run continues after a wait for workloads has failed.
            Event::Warning { id: Some(id), .. } if id == WORKLOAD_DOWN => self.release(&mut pass),
            _ => {}
        }
        pass(event);
    }

    /// Passes on the last answers that were omitted.
    pub(crate) fn release(&mut self, pass: impl FnMut(Event)) {
        self.omitted
            .drain(..)
            .flat_map(|read| read.held)
            .for_each(pass);
    }

    fn start(&mut self, id: u64, host: &str, command: &str) {
        let has_answered = self
            .answered
            .get(command)
            .is_some_and(|hosts| hosts.contains(host));
        let read = Read {
            host: host.to_owned(),
            command: command.to_owned(),
            is_repeated: has_answered || self.large.contains(command),
            size: 0,
            held: Vec::new(),
        };
        self.running.insert(id, read);
    }

    fn finish(&mut self, id: u64, mut pass: impl FnMut(Event)) {
        let Some(read) = self.running.remove(&id) else {
            return;
        };
        if read.size <= SHORT {
            return read.held.into_iter().for_each(pass);
        }
        if read.size >= LARGE {
            self.large.insert(read.command.clone());
        }
        if !read.is_repeated {
            self.answered
                .entry(read.command)
                .or_default()
                .insert(read.host);
            return;
        }
        pass(Event::OutputLine {
            host: read.host.clone(),
            id,
            stream: Stream::Stdout,
            line: "[output of a repeated read omitted]".to_owned(),
        });
        self.omitted
            .retain(|earlier| earlier.host != read.host || earlier.command != read.command);
        if self.omitted.len() == KEPT {
            self.omitted.pop_front();
        }
        self.omitted.push_back(read);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::failure::Failure;

    /// Returns the events of a command that prints `lines` lines.
    fn command(host: &str, id: u64, lines: usize, reads_only: bool) -> Vec<Event> {
        let host = || host.to_owned();
        let mut events = vec![Event::CommandStarted {
            host: host(),
            id,
            command: "list".to_owned(),
            reads_only,
        }];
        events.extend((0..lines).map(|_| Event::OutputLine {
            host: host(),
            id,
            stream: Stream::Stdout,
            line: "task".to_owned(),
        }));
        events.push(Event::CommandFinished {
            host: host(),
            id,
            status: "exit status 0".to_owned(),
            duration_ms: 1,
        });
        events
    }

    /// Returns the ids of the commands whose output is logged.
    fn logged(events: &[Vec<Event>]) -> Vec<u64> {
        let mut reads = RepeatedReads::default();
        let mut ids = Vec::new();
        for event in events.concat() {
            reads.admit(event, |event| {
                if let Event::OutputLine { id, line, .. } = event
                    && line == "task"
                {
                    ids.push(id);
                }
            });
        }
        ids.dedup();
        ids
    }

    #[test]
    fn logs_the_first_answer_and_the_last_before_a_failure() {
        let mut events = Vec::from_iter((1..=4).map(|id| command("m1", id, 10, true)));
        assert_eq!(logged(&events), [1]);

        events.push(vec![Event::Failed {
            failure: Failure::new("timeout"),
        }]);

        assert_eq!(logged(&events), [1, 4]);
    }

    #[test]
    fn logs_all_short_answers_and_all_changes() {
        let events = [
            command("m1", 1, 10, true),
            command("m1", 2, 1, true),
            command("m1", 3, 10, false),
        ];

        assert_eq!(logged(&events), [1, 2, 3]);
    }

    #[test]
    fn logs_the_answer_of_each_host_unless_it_is_large() {
        let on_both = |lines| [command("m1", 1, lines, true), command("m2", 2, lines, true)];

        assert_eq!(logged(&on_both(10)), [1, 2]);
        assert_eq!(logged(&on_both(500)), [1]);
    }
}
