//! Signal traps and the `EXIT` trap.

use std::collections::BTreeSet;
use std::time::Duration;

use fleet::process::{ProcessExit, Signal};

use super::{Context, Flow, Shell};

impl Shell {
    /// Updates the signal dispositions of the process to match the traps.
    pub(super) fn apply_traps(&self) {
        let mut ignored = self.ignored_from_start.clone();
        let mut caught = BTreeSet::new();
        for (number, action) in &self.traps {
            let signal = Signal(*number);
            if *number == 0 {
                continue;
            }
            match action.is_empty() {
                true => ignored.insert(signal),
                false => caught.insert(signal),
            };
        }
        let (catches, ignores) = self.interactive_signals();
        caught.extend(catches);
        ignored.extend(ignores);
        self.control.set_dispositions(caught, ignored);
    }

    /// Resets the traps for a subshell. Ignored signals stay ignored.
    pub(super) fn reset_traps(&mut self) {
        self.options.is_interactive = false;
        self.traps
            .retain(|number, action| *number != 0 && action.is_empty());
        self.apply_traps();
    }

    /// Runs the traps of pending signals.
    pub(super) async fn run_traps(&mut self) -> Flow {
        while let Some(signal) = self.control.take_pending() {
            let Some(action) = self.traps.get(&signal.0).cloned() else {
                if signal == Signal::INT && self.options.is_interactive {
                    // Abort the whole command line by unwinding to the prompt.
                    self.is_interrupted = true;
                    return Flow::Exit;
                }
                continue;
            };
            let status = self.status;
            let flow = Box::pin(self.run_text(&action, 1, Context::default())).await;
            if flow != Flow::Next {
                return flow;
            }
            self.status = status;
        }
        Flow::Next
    }

    /// Runs the `EXIT` trap. Returns the exit status and the simulated time not yet slept.
    pub(super) async fn finish(&mut self) -> (ProcessExit, Duration) {
        // Remove the trap first, so that it does not run again if it calls `exit`.
        if let Some(action) = self.traps.remove(&0)
            && !action.is_empty()
        {
            let status = self.status;
            self.is_ending = false;
            let flow = Box::pin(self.run_text(&action, 1, Context::default())).await;
            if flow != Flow::Exit || !self.is_ending {
                self.status = status;
            }
        }
        (ProcessExit::Code(self.status), self.owed)
    }
}
