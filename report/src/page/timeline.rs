//! The timeline section of the report.
//!
//! Each phase with steps has a row that expands to its hosts. If there are many hosts, outliers are
//! listed first, and the rest are merged into one row per kind of step.

use std::collections::{BTreeMap, BTreeSet};

use super::alike::{Alike, alike};
use super::history::{History, Work};
use super::markup::Markup;
use crate::elapsed::Elapsed;
use crate::phrases::count;

/// A phase with at most this many steps lists each step individually.
const MAX_UNGROUPED_STEPS: usize = 12;
/// Maximum number of hosts for which a step is listed once per host instead of grouped.
const MAX_UNGROUPED_HOSTS: usize = 3;
/// Maximum number of slow steps of one kind that are listed individually.
const MAX_OUTLIERS: usize = 10;
/// Maximum number of kinds of steps shown per phase.
const MAX_KINDS: usize = 40;
/// Maximum number of ticks on the axis.
const MARKS: u64 = 8;
/// Allowed intervals between ticks, in seconds.
const DISTANCES: &[u64] = &[
    1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 21_600, 43_200, 86_400,
];

/// The visual style of a bar.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum BarStyle {
    Good,
    Bad,
    Open,
    Reading,
    Away,
}

/// A bar on the timeline. Times are in milliseconds since the start of the run.
#[derive(Debug, Clone, Copy)]
struct Bar {
    from: u64,
    to: u64,
    style: BarStyle,
}

/// Writes the timeline.
pub(super) fn write(page: &mut Markup, history: &History) {
    let axis = Axis::new(history);
    page.tags("<section class=\"timeline\">\n<h2>Timeline</h2>\n");
    page.tags("<div class=\"row axis\" aria-hidden=\"true\"><span></span><span></span><svg>");
    for mark in axis.marks() {
        page.tags("<text y=\"12\" x=\"")
            .number(axis.percent(mark))
            .tags("%\">");
        page.text(&mark_text(mark)).tags("</text>");
    }
    page.tags("</svg></div>\n");
    write_reading(page, history, &axis);
    let mut phases: Vec<&str> = Vec::new();
    let mut by_phase: BTreeMap<&str, Vec<&Work>> = BTreeMap::new();
    for work in &history.work {
        let steps = by_phase.entry(&work.step.phase).or_insert_with(|| {
            phases.push(&work.step.phase);
            Vec::new()
        });
        steps.push(work);
    }
    for phase in phases {
        write_phase(page, history, &axis, phase, &by_phase[phase]);
    }
    let away = |(from, to): (u64, u64)| Bar {
        from,
        to,
        style: BarStyle::Away,
    };
    let outages: Vec<Bar> = history.outages().into_iter().map(away).collect();
    if !outages.is_empty() {
        page.tags("<div class=\"row\">");
        write_row(
            page,
            &axis,
            "MKE's API does not answer",
            "on no manager",
            &outages,
        );
        page.tags("</div>\n");
    }
    page.tags("</section>\n");
}

/// Writes the row for discovery, which precedes the first step: connecting, gathering facts and
/// running checks.
fn write_reading(page: &mut Markup, history: &History, axis: &Axis<'_>) {
    let with_steps: BTreeSet<&str> = history
        .work
        .iter()
        .map(|work| work.step.phase.as_str())
        .collect();
    let reading = || {
        let phases = history.phases.iter();
        phases.filter(|phase| phase.from_ms.is_some() && !with_steps.contains(phase.id.as_str()))
    };
    let Some(from) = reading().filter_map(|phase| phase.from_ms).min() else {
        return;
    };
    let first = history.work.iter().map(|work| work.from_ms).min();
    let end = first.unwrap_or(history.duration_ms());
    let to = reading().map(|phase| phase.to_ms.unwrap_or(end)).max();
    let failed = reading().any(|phase| {
        let mut failures = history.fold.failures.iter();
        failures.any(|failure| failure.phase.as_deref() == Some(&phase.id))
    });
    let style = if failed {
        BarStyle::Bad
    } else {
        BarStyle::Reading
    };
    let to = to.unwrap_or(end).min(end).max(from);
    let bar = Bar { from, to, style };
    page.tags("<details><summary class=\"row\">");
    write_row(page, axis, "Read the hosts, check, and plan", "", &[bar]);
    page.tags("</summary><p class=\"inner\">");
    let titles: Vec<&str> = reading()
        .map(|phase| history.fold.titles.of(&phase.id))
        .collect();
    page.text(&titles.join(", ")).tags("</p></details>\n");
}

fn write_phase(
    page: &mut Markup,
    history: &History,
    axis: &Axis<'_>,
    phase: &str,
    steps: &[&Work],
) {
    let bar = axis.bar_of(steps);
    let hosts: BTreeSet<&str> = steps.iter().map(|work| work.step.host.as_str()).collect();
    let failed: BTreeSet<&str> = steps
        .iter()
        .filter(|work| work.ok == Some(false))
        .map(|work| work.step.host.as_str())
        .collect();
    let mut about = count(hosts.len(), "host");
    if !failed.is_empty() {
        about.push_str(&format!(", failed on {}", failed.len()));
    } else if bar.style == BarStyle::Open {
        about.push_str(", not finished");
    }
    page.tags(match bar.style {
        BarStyle::Good | BarStyle::Reading | BarStyle::Away => "<details><summary class=\"row\">",
        BarStyle::Bad | BarStyle::Open => "<details open><summary class=\"row\">",
    });
    write_row(page, axis, history.fold.titles.of(phase), &about, &[bar]);
    page.tags("</summary>\n<div class=\"inner\">\n");
    if steps.len() <= MAX_UNGROUPED_STEPS {
        steps.iter().for_each(|work| write_step(page, axis, work));
    } else {
        write_many(page, axis, steps);
    }
    page.tags("</div></details>\n");
}

/// Writes the steps of many hosts, grouped by description and result, with failures first. Small
/// groups and slow steps are listed individually.
fn write_many(page: &mut Markup, axis: &Axis<'_>, steps: &[&Work]) {
    let mut groups = alike(steps, |work| (&work.step.host, &work.step.what, work.ok));
    groups.sort_by_key(|group| match group.members[0].ok {
        Some(false) => 0,
        None => 1,
        Some(true) => 2,
    });
    for group in groups.iter().take(MAX_KINDS) {
        let slow = axis.slow_from(group);
        let mut members: Vec<&Work> = group.members.iter().map(|work| **work).collect();
        members.sort_by_key(|work| std::cmp::Reverse(axis.took(work)));
        let shown = match members.len() {
            0..=MAX_UNGROUPED_HOSTS => members.len(),
            _ => members
                .iter()
                .filter(|work| axis.took(work) >= slow)
                .count(),
        };
        let (alone, rest) = members.split_at(shown.min(MAX_OUTLIERS));
        alone.iter().for_each(|work| write_step(page, axis, work));
        match rest {
            [] => {}
            [only] => write_step(page, axis, only),
            _ => write_group(page, axis, &group.what, rest),
        }
    }
    if groups.len() > MAX_KINDS {
        let more = groups.len() - MAX_KINDS;
        page.element("p", &format!("{more} more kinds of steps"));
    }
}

fn write_group(page: &mut Markup, axis: &Axis<'_>, what: &str, steps: &[&Work]) {
    let mut times: Vec<u64> = steps.iter().map(|work| axis.took(work)).collect();
    times.sort_unstable();
    let (first, last) = (times[0], times[times.len() - 1]);
    let middle = times[times.len() / 2];
    let mut hosts: Vec<&str> = steps.iter().map(|work| work.step.host.as_str()).collect();
    hosts.sort_by(|one, other| phase::natural_order(one, other));
    hosts.dedup();
    page.tags("<details class=\"group\"><summary class=\"row\">");
    write_row(
        page,
        axis,
        &count(hosts.len(), "host"),
        &result(what, steps[0].ok),
        &[axis.bar_of(steps)],
    );
    page.tags("</summary><p class=\"inner\">");
    page.text(&format!(
        "{} to {} on each host, median {}",
        Elapsed(first),
        Elapsed(last),
        Elapsed(middle)
    ));
    page.tags("<span class=\"names\">")
        .text(&hosts.join(" "))
        .tags("</span></p></details>\n");
}

fn write_step(page: &mut Markup, axis: &Axis<'_>, work: &Work) {
    page.tags("<div class=\"row\">");
    let what = result(&work.step.what, work.ok);
    write_row(page, axis, &work.step.host, &what, &[axis.bar_of(&[work])]);
    page.tags("</div>\n");
}

/// Returns the description of a step, prefixed with its result unless it succeeded.
fn result(what: &str, ok: Option<bool>) -> String {
    match ok {
        Some(true) => what.to_owned(),
        Some(false) => format!("failed: {what}"),
        None => format!("not finished: {what}"),
    }
}

/// Writes the cells of a row: name, details, bars and their total duration.
fn write_row(page: &mut Markup, axis: &Axis<'_>, name: &str, about: &str, bars: &[Bar]) {
    page.tags("<span class=\"name\">").text(name);
    page.tags("</span><span class=\"about\">").prose(about);
    page.tags("</span><svg aria-hidden=\"true\">");
    for bar in bars {
        page.tags("<rect class=\"").tags(match bar.style {
            BarStyle::Good => "good",
            BarStyle::Bad => "bad",
            BarStyle::Open => "open",
            BarStyle::Reading => "reading",
            BarStyle::Away => "away",
        });
        // Enforce a minimum width, so that short steps stay visible.
        let from = axis.percent(bar.from).min(99.5);
        let width = (axis.percent(bar.to) - from).max(0.5);
        page.tags("\" x=\"")
            .number(from)
            .tags("%\" width=\"")
            .number(width)
            .tags("%\"/>");
    }
    let together = bars.iter().map(|bar| bar.to.saturating_sub(bar.from)).sum();
    page.tags("</svg><span class=\"time\">")
        .text(&Elapsed(together).to_string());
    page.tags("</span>");
}

/// The time axis of a run.
struct Axis<'a> {
    history: &'a History,
    end: u64,
}

impl<'a> Axis<'a> {
    fn new(history: &'a History) -> Self {
        let end = history.duration_ms().max(1);
        Self { history, end }
    }

    #[expect(clippy::cast_precision_loss, reason = "it is the place of a bar")]
    fn percent(&self, at: u64) -> f64 {
        at.min(self.end) as f64 * 100.0 / self.end as f64
    }

    fn marks(&self) -> impl Iterator<Item = u64> {
        let fits = |distance: &&u64| self.end / (**distance * 1000) < MARKS;
        let distance = DISTANCES.iter().find(fits).copied();
        let distance = distance.unwrap_or(self.end / 1000 / MARKS + 1) * 1000;
        // Leave room for the label of the last tick.
        (0..MARKS)
            .map(move |mark| mark * distance)
            .filter(|mark| *mark <= self.end * 95 / 100)
    }

    fn took(&self, work: &Work) -> u64 {
        let end = work.to_ms.unwrap_or(self.history.duration_ms());
        end.saturating_sub(work.from_ms)
    }

    /// Returns the threshold for a slow step: at least twice the median, and at least 5 s above it.
    fn slow_from(&self, group: &Alike<'_, &Work>) -> u64 {
        let mut times: Vec<u64> = group.members.iter().map(|work| self.took(work)).collect();
        times.sort_unstable();
        let middle = times[times.len() / 2];
        (middle * 2).max(middle + 5000)
    }

    fn bar_of(&self, steps: &[&Work]) -> Bar {
        let style = if steps.iter().any(|work| work.ok == Some(false)) {
            BarStyle::Bad
        } else if steps.iter().any(|work| work.ok.is_none()) {
            BarStyle::Open
        } else {
            BarStyle::Good
        };
        let from = steps.iter().map(|work| work.from_ms).min().unwrap_or(0);
        let ends = steps
            .iter()
            .map(|work| work.to_ms.unwrap_or(self.history.duration_ms()));
        let to = ends.max().unwrap_or(from);
        Bar { from, to, style }
    }
}

fn mark_text(at_ms: u64) -> String {
    let seconds = at_ms / 1000;
    match (seconds / 3600, seconds / 60 % 60, seconds % 60) {
        (0, 0, seconds) => format!("{seconds}s"),
        (0, minutes, 0) => format!("{minutes}m"),
        (0, minutes, seconds) => format!("{minutes}m {seconds:02}s"),
        (hours, 0, _) => format!("{hours}h"),
        (hours, minutes, _) => format!("{hours}h {minutes:02}m"),
    }
}
