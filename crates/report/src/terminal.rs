//! The live status lines on a terminal: phases, slowest hosts and totals.
//!
//! Rendering is a pure function of the run state. The live lines appear below all other output and
//! are redrawn in place using only cursor movement. The cursor stays visible and no terminal modes
//! are changed, so the terminal needs no reset if launchpad is killed.

use phase::Event;
use unicode_width::UnicodeWidthStr;

use crate::elapsed::Elapsed;
use crate::fold::{Busy, Fold, PhaseState, PhaseStatus};
use crate::line::{self, Verbosity};
use crate::phrases::count;
use crate::printable::{fit, pad, printable};
use crate::style::{Style, Tone};

/// Maximum number of running phases shown.
const PHASES: usize = 4;

/// Maximum number of busy hosts shown.
const HOSTS: usize = 6;

/// Maximum width of the host name column.
const HOST_COLUMNS: usize = 24;

/// Maximum number of rows for the progress message of one host.
const PROGRESS_ROWS: usize = 3;

/// The size of a terminal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Size {
    pub columns: usize,
    pub rows: usize,
}

impl Default for Size {
    fn default() -> Self {
        Self {
            columns: 80,
            rows: 24,
        }
    }
}

/// Returns whether an event is printed above the live lines.
///
/// Events that the live lines already show are printed only at debug verbosity or higher.
pub fn scrolls(event: &Event, verbosity: Verbosity) -> bool {
    if verbosity >= Verbosity::Debug {
        return true;
    }
    match event {
        Event::PhaseStarted { .. }
        | Event::StepStarted { .. }
        | Event::Retrying { .. }
        | Event::Progress { .. }
        | Event::FactGathered { .. }
        | Event::CommandStarted { .. }
        | Event::OutputLine { .. }
        | Event::CommandFinished { .. } => false,
        // The last step of a phase prints the result of the phase.
        Event::StepFinished { .. }
        | Event::RunStarted { .. }
        | Event::Planned { .. }
        | Event::StageStarted { .. }
        | Event::HopStarted { .. }
        | Event::PhaseSkipped { .. }
        | Event::PhaseFinished { .. }
        | Event::Warning { .. }
        | Event::Failed { .. }
        | Event::Excluded { .. }
        | Event::CleanedUp { .. }
        | Event::Stopping { .. }
        | Event::RunFinished { .. } => true,
    }
}

/// Returns the live lines. Returns no lines unless the run is in progress.
pub fn live_lines(fold: &Fold, now_ms: u64, size: Size, style: Style) -> Vec<String> {
    let Some(run) = fold.run.as_ref().filter(|_| fold.ended.is_none()) else {
        return Vec::new();
    };
    let mut lines: Vec<(Tone, String)> = Vec::new();
    let running = fold.phases.iter().filter_map(running);
    let (running, looking): (Vec<_>, Vec<_>) =
        running.partition(|(phase, _)| !phase.hosts.is_empty());
    // Hosts pass through the discovery phases independently, so show these phases as one line.
    if let Some((phase, since_ms)) = looking.first() {
        let (completed, all) = fold.hosts_completed(phase);
        let elapsed = Elapsed(now_ms.saturating_sub(*since_ms));
        let text = format!("Check the current state: {completed}/{all} hosts, {elapsed}");
        lines.push((Tone::Title, text));
    }
    for (phase, _) in running.iter().take(PHASES) {
        let (completed, all) = fold.hosts_completed(phase);
        let title = printable(fold.titles.of(&phase.id));
        let elapsed = Elapsed(fold.worked_ms(phase, now_ms));
        // One step for the cluster may work on any number of hosts.
        let text = if phase
            .hosts
            .keys()
            .all(|subject| subject == phase::step::CLUSTER)
        {
            format!("{title}: {elapsed}")
        } else {
            format!("{title}: {completed}/{all} hosts, {elapsed}")
        };
        lines.push((Tone::Title, text));
    }
    if running.len() > PHASES {
        let text = format!("and {} more phases", running.len() - PHASES);
        lines.push((Tone::Faint, text));
    }
    // Some terminals wrap a line that fills the last column.
    let columns = size.columns.saturating_sub(1);
    lines.extend(busy_lines(fold, now_ms, columns));
    let mut last = format!("{} {}, {}", run.command, run.cluster, Elapsed(now_ms));
    let planned = fold.steps_planned();
    if planned > 0 {
        last.push_str(&format!(", {}/{planned} steps", fold.counts.steps_done));
    }
    let warnings = usize::try_from(fold.counts.warnings).unwrap_or(usize::MAX);
    for (number, noun) in [(warnings, "warning"), (fold.failures.len(), "failure")] {
        if number > 0 {
            last.push_str(&format!(", {}", count(number, noun)));
        }
    }
    if !fold.excluded.is_empty() {
        last.push_str(&format!(", {} excluded", fold.excluded.len()));
    }
    if let Some(reason) = &fold.stopping {
        last.push_str(&format!(", stopping ({reason})"));
    }
    // Reserve one row for the cursor. If space is short, drop details and keep the totals.
    let room = size.rows.saturating_sub(2);
    lines.truncate(room);
    if room > 0 {
        lines.push((Tone::Faint, printable(&last).into_owned()));
    }
    lines
        .iter()
        .map(|(tone, line)| style.paint(*tone, &fit(line, columns)))
        .collect()
}

fn running(phase: &PhaseState) -> Option<(&PhaseState, u64)> {
    match phase.status {
        PhaseStatus::Running { since_ms } => (!phase.is_complete).then_some((phase, since_ms)),
        PhaseStatus::Waiting | PhaseStatus::Skipped | PhaseStatus::Finished { .. } => None,
    }
}

fn busy_lines(fold: &Fold, now_ms: u64, width: usize) -> Vec<(Tone, String)> {
    let busy = fold.busy();
    let shown = &busy[..busy.len().min(HOSTS)];
    let hosts: Vec<String> = shown
        .iter()
        .map(|busy| fit(&printable(busy.host), HOST_COLUMNS).into_owned())
        .collect();
    let columns = hosts.iter().map(|host| host.width()).max().unwrap_or(0);
    let line = |(busy, host): (&Busy<'_>, &String)| {
        let elapsed = Elapsed(now_ms.saturating_sub(busy.since_ms));
        let start = format!("  {}  {elapsed:>7}  ", pad(host, columns));
        let what = printable(busy.what);
        match busy.progress {
            // A wait names its own subject.
            Some(wait) if wait.starts_with("waiting for ") => rows(&start, &printable(wait), width),
            // Put the progress first, because long messages are truncated at the end.
            Some(progress) => rows(&start, &format!("{} ({what})", printable(progress)), width),
            None => vec![format!("{start}{what}")],
        }
    };
    let lines = shown.iter().zip(&hosts).flat_map(line);
    lines.map(|text| (Tone::Normal, text)).collect()
}

/// Wraps `text` after `start`. The last row takes all remaining text, and may be too long.
fn rows(start: &str, text: &str, width: usize) -> Vec<String> {
    let indent = " ".repeat(start.width().min(width / 4));
    let wrapped = line::rows(&format!("{start}{text}"), width, &indent);
    let mut rows: Vec<String> = Vec::new();
    for (index, row) in wrapped.into_iter().enumerate() {
        match rows.last_mut().filter(|_| index >= PROGRESS_ROWS) {
            Some(last) => last.extend([" ", row.trim_start()]),
            None => rows.push(row),
        }
    }
    rows
}

/// Redraws the live lines in place.
#[derive(Debug, Default)]
pub struct Painter {
    drawn: usize,
}

impl Painter {
    /// Returns the output that erases the previous live lines, then prints `above` and `live`.
    pub fn frame(&mut self, above: &[String], live: &[String]) -> String {
        let mut frame = String::new();
        if self.drawn > 0 {
            // Move to the first live line, then clear to the end of the screen.
            frame.push_str(&format!("\r\u{1b}[{}A\u{1b}[J", self.drawn));
        }
        for line in above.iter().chain(live) {
            frame.push_str(line);
            frame.push('\n');
        }
        self.drawn = live.len();
        frame
    }
}

#[cfg(test)]
mod tests {
    use phase::{Envelope, PlannedStep};

    use super::*;

    #[test]
    fn a_long_progress_message_is_wrapped_and_not_cut_off() {
        let (phase, host) = ("check".to_owned(), "m1".to_owned());
        let message = "waiting for MKE to answer on every manager; last seen: m2: cannot reach \
                       port 443 on the host: connection refused";
        let step = PlannedStep {
            phase: phase.clone(),
            host: host.clone(),
            what: "wait for MKE".to_owned(),
            ..PlannedStep::default()
        };
        let message = message.to_owned();
        let mut fold = Fold::default();
        for event in [
            Event::StepStarted { step },
            Event::Progress {
                phase,
                host,
                message,
            },
        ] {
            fold.apply(&Envelope {
                index: 0,
                at_ms: 0,
                event,
                annotations: phase::event::Annotations::default(),
            });
        }

        let lines = busy_lines(&fold, 12_000, 79);

        assert_eq!(
            lines.iter().map(|(_, text)| text).collect::<Vec<_>>(),
            [
                "  m1      12s  waiting for MKE to answer on every manager; last seen: m2:",
                "               cannot reach port 443 on the host: connection refused",
            ]
        );
    }
}
