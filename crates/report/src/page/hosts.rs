//! The host table of the report, sorted by severity of the result and then by name.

use std::collections::BTreeMap;

use super::history::{Component, History, disturbed};
use super::markup::Markup;
use crate::elapsed::Elapsed;
use crate::impact::Impact;
use crate::periods::Periods;
use crate::phrases::count;

/// The table is expanded by default if it has at most this many hosts.
const MAX_EXPANDED_HOSTS: usize = 20;
/// Maximum number of hosts in the table.
const MAX_HOSTS: usize = 5000;

/// The result for a host, from worst to best.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum HostResult {
    Failed,
    Excluded,
    Unfinished,
    Changed,
    /// The host has received images, and is otherwise unchanged.
    Images,
    #[default]
    Unchanged,
}

impl HostResult {
    pub(super) fn is_problem(self) -> bool {
        self < Self::Changed
    }

    pub(super) fn text(self) -> &'static str {
        match self {
            Self::Failed => "failed",
            Self::Excluded => "left out",
            Self::Unfinished => "not finished",
            Self::Changed => "changed",
            Self::Images => "received images",
            Self::Unchanged => "unchanged",
        }
    }
}

#[derive(Default)]
struct Row {
    result: HostResult,
    steps: usize,
    /// The time in these steps, which includes those that another host has executed.
    busy: Periods,
}

/// Writes the table of hosts.
pub(super) fn write(page: &mut Markup, history: &History) {
    let rows = rows(history);
    if rows.is_empty() {
        return;
    }
    page.tags("<section>\n<h2>Hosts</h2>\n");
    page.tags(if rows.len() <= MAX_EXPANDED_HOSTS {
        "<details open>"
    } else {
        "<details>"
    });
    page.element("summary", &summary(&rows));
    let has_roles = !history.roles.is_empty();
    let mut header = vec![
        "Host",
        "Result",
        "Steps",
        "Time in steps",
        "Container engine",
    ];
    if has_roles {
        header.insert(1, "Role");
    }
    page.table(&header);
    for (host, row) in rows.iter().take(MAX_HOSTS) {
        let steps = row.steps.to_string();
        let time = Elapsed(row.busy.total_ms()).to_string();
        let engine = engine(history, host);
        let mut cells = vec![
            *host,
            row.result.text(),
            steps.as_str(),
            time.as_str(),
            engine.as_str(),
        ];
        if has_roles {
            // A removed node is no host of the configuration.
            cells.insert(1, history.roles.get(*host).map_or("", String::as_str));
        }
        page.row(&cells);
    }
    page.tags("</tbody></table>\n</details>\n</section>\n");
}

/// Returns the result of each host, in the order of the table.
pub(super) fn results(history: &History) -> Vec<(&str, HostResult)> {
    let rows = rows(history).into_iter();
    rows.map(|(host, row)| (host, row.result)).collect()
}

fn summary(rows: &[(&str, Row)]) -> String {
    let mut counts: BTreeMap<HostResult, usize> = BTreeMap::new();
    for (_, row) in rows {
        *counts.entry(row.result).or_default() += 1;
    }
    let parts: Vec<String> = counts
        .iter()
        .map(|(result, number)| format!("{number} {}", result.text()))
        .collect();
    format!("{}: {}", count(rows.len(), "host"), parts.join(", "))
}

fn rows(history: &History) -> Vec<(&str, Row)> {
    let mut rows: BTreeMap<&str, Row> = BTreeMap::new();
    let listed = history.fold.run.iter().flat_map(|run| &run.hosts);
    rows.extend(listed.map(|host| (host.as_str(), Row::default())));
    let mut note = |host, result: HostResult| {
        let row: &mut Row = rows.entry(host).or_default();
        row.result = row.result.min(result);
    };
    for host in history.changed_hosts() {
        note(host, HostResult::Changed);
    }
    for work in &history.work {
        match work.ok {
            Some(true) if Impact::of(&work.step) == Impact::Images => {
                note(&work.step.host, HostResult::Images)
            }
            Some(true) => {}
            Some(false) => note(&work.step.host, HostResult::Failed),
            None => note(&work.step.host, HostResult::Unfinished),
        }
    }
    for host in history
        .fold
        .failures
        .iter()
        .filter_map(|failure| failure.host.as_deref())
    {
        note(host, HostResult::Failed);
    }
    for (host, _) in &history.fold.excluded {
        note(host, HostResult::Excluded);
    }
    for work in &history.work {
        for host in disturbed(&work.step) {
            if let Some(row) = rows.get_mut(host) {
                row.steps += 1;
                row.busy.extend([history.period(work)]);
            }
        }
    }
    let mut rows: Vec<(&str, Row)> = rows.into_iter().collect();
    rows.sort_by(|(one, _), (other, _)| phase::natural_order(one, other));
    rows.sort_by_key(|(_, row)| row.result);
    rows
}

fn engine(history: &History, host: &str) -> String {
    let Some(change) = history.version(Component::Engine, host) else {
        return String::new();
    };
    match (&change.before, &change.after) {
        (Some(before), Some(after)) if before == after => after.clone(),
        (Some(before), Some(after)) => format!("{before} → {after}"),
        (None, Some(after)) => after.clone(),
        (Some(before), None) => format!("{before}, removed"),
        (None, None) => String::new(),
    }
}
