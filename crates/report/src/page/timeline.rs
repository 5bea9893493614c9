//! The picture of the rollout: hosts and phases against time.
//!
//! In a large cluster, managers and hosts with a problem keep a row of their own, and the others
//! share rows. The picture therefore has the same height for any number of hosts.

use std::collections::BTreeMap;

use super::chart::{Bar, Chart, Paint};
use super::history::{History, Work, disturbed};
use super::hosts::{self, HostResult};
use super::markup::Markup;
use crate::elapsed::Elapsed;
use crate::impact::Impact;

/// Maximum number of rows for hosts.
const MAX_ROWS: usize = 30;
/// Maximum number of hosts that keep their own row if others have to share.
const MAX_OWN_ROWS: usize = 15;
/// A shared row has a multiple of this number of hosts.
const SHARED_BY: usize = 5;
/// Maximum number of separate bars, each with a tooltip, in a row of periods.
const MAX_BARS: usize = 50;

/// Writes the picture, unless the run has started no step.
pub(super) fn write(page: &mut Markup, history: &History) {
    if history.work.is_empty() {
        return;
    }
    page.tags("<section class=\"timeline\">\n<h2>Timeline</h2>\n");
    let mut chart = Chart::new(page, history.clock(), history.duration_ms());
    chart.axis("Hosts");
    write_hops(&mut chart, history);
    write_api(&mut chart, history);
    write_hosts(&mut chart, history);
    chart.legend();
    chart.axis("Phases");
    write_phases(&mut chart, history);
    page.tags("</section>\n");
}

fn write_hops(chart: &mut Chart<'_>, history: &History) {
    for (index, (from, title)) in history.hops.iter().enumerate() {
        let next = history.hops.get(index + 1);
        let to = next.map_or(history.duration_ms(), |(from, _)| *from);
        let name = format!("Upgrade {}: {title}", index + 1);
        write_spans(chart, &name, Paint::Span, &[(*from, to)]);
    }
}

fn write_api(chart: &mut Chart<'_>, history: &History) {
    let outages = history.outages();
    if !outages.is_empty() {
        write_spans(chart, "MKE API seen down", Paint::Outage, &outages);
    }
}

fn write_hosts(chart: &mut Chart<'_>, history: &History) {
    let bars = bars(history);
    let bars_of = |host: &str| bars.get(host).map_or(&[][..], Vec::as_slice);
    let mut own = hosts::results(history);
    let mut shared = Vec::new();
    if own.len() > MAX_ROWS {
        let is_plain =
            |(host, result): &(&str, HostResult)| !history.is_manager(host) && !result.is_problem();
        own.sort_by_key(|one| (is_plain(one), !history.is_manager(one.0), one.1));
        let notable = own.iter().take_while(|one| !is_plain(one)).count();
        shared = own.split_off(notable.min(MAX_OWN_ROWS));
    }
    for hosts in [&mut own, &mut shared] {
        hosts.sort_by(|(one, _), (other, _)| phase::natural_order(one, other));
    }
    own.sort_by_key(|(host, _)| !history.is_manager(host));
    let size = shared.len().div_ceil((MAX_ROWS - own.len()).max(1));
    let size = size.next_multiple_of(SHARED_BY).max(1);
    for group in own.chunks(1).chain(shared.chunks(size)) {
        match group {
            [] => {}
            [(host, result)] if result.is_problem() => {
                chart.row(host, result.text(), bars_of(host));
            }
            [(host, _)] => chart.row(host, "", bars_of(host)),
            [(first, _), .., (last, _)] => {
                let lanes: Vec<_> = group.iter().map(|(host, _)| bars_of(host)).collect();
                let note = format!("{} hosts", group.len());
                chart.lanes(&format!("{first} to {last}"), &note, &lanes);
            }
        }
    }
}

/// Returns the bars of each host.
fn bars(history: &History) -> BTreeMap<&str, Vec<Bar<'_>>> {
    let mut bars: BTreeMap<&str, Vec<Bar<'_>>> = BTreeMap::new();
    let mut add = |host, paint, (from, to), what| {
        bars.entry(host).or_default().push(Bar {
            paint,
            from,
            to,
            what,
        });
    };
    let end = history.duration_ms();
    let mut drained: BTreeMap<&str, u64> = BTreeMap::new();
    for work in &history.work {
        let (host, period) = (work.step.host.as_str(), history.period(work));
        for host in disturbed(&work.step) {
            add(host, paint(work), period, work.step.what.as_str());
        }
        match (Impact::of(&work.step), work.ok) {
            (Impact::Drain, Some(true)) => {
                drained.entry(host).or_insert(period.1);
            }
            (Impact::Return, Some(true)) => {
                if let Some(from) = drained.remove(host) {
                    add(host, Paint::Drained, (from, period.0), "drained");
                }
            }
            _ => {}
        }
    }
    for (host, from) in drained {
        add(host, Paint::Drained, (from, end), "still drained");
    }
    for one in &history.downtimes {
        let period = (one.from_ms, one.to_ms.unwrap_or(end));
        add(&one.host, Paint::Silent, period, &one.what);
    }
    for (host, (at, message)) in &history.first_failures {
        add(host, Paint::Failure, (*at, *at), message);
    }
    bars
}

fn paint(work: &Work) -> Paint {
    if work.ok == Some(false) {
        return Paint::Failure;
    }
    match Impact::of(&work.step) {
        Impact::None | Impact::Backup | Impact::Images | Impact::Live => Paint::Step,
        Impact::Drain | Impact::Return => Paint::Drained,
        Impact::Command => Paint::Command,
        Impact::Restart => Paint::Restart,
        Impact::Reboot => Paint::Reboot,
        Impact::Removal => Paint::Removal,
    }
}

/// Writes a row for each phase with steps, with the periods in which they ran in any hop.
fn write_phases(chart: &mut Chart<'_>, history: &History) {
    let mut rows: Vec<(&str, Vec<(u64, u64)>)> = Vec::new();
    for one in history.phases() {
        match rows.iter_mut().find(|(phase, _)| *phase == one.phase) {
            Some((_, spans)) => spans.extend(one.periods.spans()),
            None => rows.push((one.phase, one.periods.spans().to_vec())),
        }
    }
    for (phase, spans) in rows {
        write_spans(chart, history.fold.titles.of(phase), Paint::Span, &spans);
    }
}

/// Writes a row of periods with their total duration.
fn write_spans(chart: &mut Chart<'_>, what: &str, paint: Paint, spans: &[(u64, u64)]) {
    let bar = |&(from, to): &(u64, u64)| Bar {
        paint,
        from,
        to,
        what,
    };
    let bars: Vec<Bar<'_>> = spans.iter().map(bar).collect();
    let total = bars.iter().map(|bar| bar.to.saturating_sub(bar.from)).sum();
    let total = Elapsed(total).to_string();
    match bars.len() <= MAX_BARS {
        true => chart.row(what, &total, &bars),
        false => chart.lanes(what, &total, &[&bars]),
    }
}
