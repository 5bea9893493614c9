//! Draws rows of bars on a common time axis, as inline SVG.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use super::clock::Clock;
use super::markup::Markup;
use crate::elapsed::Elapsed;

/// The size of a row in SVG units, as in its `viewBox`. A unit is about one pixel.
const WIDTH: u64 = 1000;
const HEIGHT: usize = 20;
/// Short bars are widened to this, so that they stay visible.
const MIN_WIDTH: u64 = 4;
/// Maximum number of ticks on the axis.
const MAX_TICKS: u64 = 8;
/// Allowed intervals between ticks, in seconds.
const INTERVALS: &[u64] = &[
    1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 21_600, 43_200, 86_400,
];

/// The meaning of a bar. Later ones are drawn over earlier ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Paint {
    Span,
    Drained,
    Step,
    Command,
    Restart,
    Reboot,
    Removal,
    Silent,
    Outage,
    Failure,
}

impl Paint {
    /// Returns the CSS class and the text in the legend.
    fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Span => ("span", "phase or upgrade"),
            Self::Drained => ("drained", "drained"),
            Self::Step => ("step", "step without disruption"),
            Self::Command => ("command", "your command"),
            Self::Restart => ("restart", "restart of engine or containers"),
            Self::Reboot => ("reboot", "reboot"),
            Self::Removal => ("removal", "removal"),
            Self::Silent => ("silent", "manager does not answer"),
            Self::Outage => ("outage", "API is down on all managers"),
            Self::Failure => ("failure", "failure"),
        }
    }

    /// Returns the vertical extent, which leaves the bars below this one visible.
    fn extent(self) -> &'static str {
        match self {
            Self::Drained | Self::Outage | Self::Failure => " y=\"0\" height=\"20\"",
            Self::Silent => " y=\"15\" height=\"5\"",
            Self::Span => " y=\"6\" height=\"8\"",
            Self::Step | Self::Command | Self::Restart | Self::Reboot | Self::Removal => {
                " y=\"4\" height=\"12\""
            }
        }
    }
}

/// A period, in milliseconds since the start of the run.
#[derive(Debug, Clone, Copy)]
pub(super) struct Bar<'a> {
    pub(super) paint: Paint,
    pub(super) from: u64,
    pub(super) to: u64,
    /// The text of the tooltip.
    pub(super) what: &'a str,
}

/// A chart under construction.
pub(super) struct Chart<'a> {
    page: &'a mut Markup,
    clock: Clock,
    end: u64,
    used: BTreeSet<Paint>,
}

impl<'a> Chart<'a> {
    /// Starts a chart whose axis ends at `end` milliseconds.
    pub(super) fn new(page: &'a mut Markup, clock: Clock, end: u64) -> Self {
        Self {
            page,
            clock,
            end: end.max(1),
            used: BTreeSet::new(),
        }
    }

    /// Writes a heading, and the labels of the axis next to it.
    pub(super) fn axis(&mut self, heading: &str) {
        self.page.tags("<div class=\"row axis\">");
        self.page.element("h3", heading).tags("<svg>");
        for tick in self.ticks() {
            let x = self.x(tick);
            let percent = format!("{}.{}%", x / 10, x % 10);
            self.page.tags("<text y=\"15\" x=\"").text(&percent);
            self.page.tags("\">").text(&tick_text(tick)).tags("</text>");
        }
        self.page.tags("</svg></div>\n");
    }

    /// Writes a row in which each bar has a tooltip.
    pub(super) fn row(&mut self, name: &str, note: &str, bars: &[Bar<'_>]) {
        self.open_row(name);
        let mut bars = bars.to_vec();
        bars.sort_by_key(|bar| bar.paint);
        for bar in bars {
            self.used.insert(bar.paint);
            let (left, right) = self.edges(&bar);
            let (from, took) = (
                self.clock.at(bar.from),
                Elapsed(bar.to.saturating_sub(bar.from)),
            );
            let page = &mut *self.page;
            page.tags("<rect class=\"").tags(bar.paint.names().0);
            page.tags("\" x=\"").text(&left.to_string());
            page.tags("\" width=\"").text(&(right - left).to_string());
            page.tags("\"").tags(bar.paint.extent()).tags(">");
            page.element("title", &format!("{} (at {from}, for {took})", bar.what));
            page.tags("</rect>");
        }
        self.close_row(note);
    }

    /// Writes a row that is divided into lanes, from top to bottom. Bars that touch are merged, so
    /// the size of the row does not depend on the number of lanes.
    pub(super) fn lanes(&mut self, name: &str, note: &str, lanes: &[&[Bar<'_>]]) {
        let mut lines: BTreeMap<Paint, BTreeMap<usize, Vec<(u64, u64)>>> = BTreeMap::new();
        for (index, bars) in lanes.iter().enumerate() {
            let top = index * HEIGHT / lanes.len();
            let bottom = ((index + 1) * HEIGHT / lanes.len()).max(top + 1);
            for bar in *bars {
                let lines = lines.entry(bar.paint).or_default();
                for y in top..bottom {
                    lines.entry(y).or_default().push(self.edges(bar));
                }
            }
        }
        self.open_row(name);
        for (paint, lines) in lines {
            self.used.insert(paint);
            let mut path = String::new();
            for (y, spans) in lines {
                for (left, right) in merged(spans) {
                    // Writing to a string cannot fail.
                    let _ = write!(path, "M{left} {y}H{right}v1H{left}z");
                }
            }
            self.page.tags("<path class=\"").tags(paint.names().0);
            self.page.tags("\" d=\"").text(&path).tags("\"/>");
        }
        self.close_row(note);
    }

    /// Explains the paints that were used since the last legend.
    pub(super) fn legend(&mut self) {
        self.page.tags("<ul class=\"legend\">");
        for paint in std::mem::take(&mut self.used) {
            let (class, text) = paint.names();
            let page = &mut *self.page;
            page.tags("<li><svg><rect width=\"20\" class=\"")
                .tags(class);
            page.tags("\"").tags(paint.extent()).tags("/></svg>");
            page.tags(text).tags("</li>");
        }
        self.page.tags("</ul>\n");
    }

    fn open_row(&mut self, name: &str) {
        let ticks = self.ticks().into_iter();
        let grid: Vec<String> = ticks.map(|at| format!("M{} 0v20", self.x(at))).collect();
        let page = &mut *self.page;
        page.tags("<div class=\"row\"><span class=\"name\">");
        page.text(name).tags("</span>");
        page.tags("<svg viewBox=\"0 0 1000 20\" preserveAspectRatio=\"none\">");
        page.tags("<path class=\"grid\" d=\"");
        page.text(&grid.concat()).tags("\"/>");
    }

    fn close_row(&mut self, note: &str) {
        self.page.tags("</svg><span class=\"note\">").text(note);
        self.page.tags("</span></div>\n");
    }

    fn x(&self, at: u64) -> u64 {
        at.min(self.end).saturating_mul(WIDTH) / self.end
    }

    fn edges(&self, bar: &Bar<'_>) -> (u64, u64) {
        let left = self.x(bar.from).min(WIDTH - MIN_WIDTH);
        (left, self.x(bar.to).max(left + MIN_WIDTH))
    }

    fn ticks(&self) -> Vec<u64> {
        let seconds = self.end / 1000;
        let fitting = INTERVALS.iter().find(|one| seconds / **one < MAX_TICKS);
        let interval = fitting.copied().unwrap_or(seconds / MAX_TICKS + 1) * 1000;
        let ticks = (0..MAX_TICKS).map(|tick| tick * interval);
        ticks.filter(|tick| *tick < self.end).collect()
    }
}

/// Sorts spans, and joins those that touch or overlap.
fn merged(mut spans: Vec<(u64, u64)>) -> Vec<(u64, u64)> {
    spans.sort_unstable();
    spans.dedup_by(|next, kept| {
        let touches = next.0 <= kept.1;
        if touches {
            kept.1 = kept.1.max(next.1);
        }
        touches
    });
    spans
}

fn tick_text(at_ms: u64) -> String {
    let seconds = at_ms / 1000;
    match (seconds / 3600, seconds / 60 % 60, seconds % 60) {
        (0, 0, seconds) => format!("{seconds}s"),
        (0, minutes, 0) => format!("{minutes}m"),
        (0, minutes, seconds) => format!("{minutes}m {seconds:02}s"),
        (hours, 0, _) => format!("{hours}h"),
        (hours, minutes, _) => format!("{hours}h {minutes:02}m"),
    }
}
