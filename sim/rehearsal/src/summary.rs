//! The summary of a rehearsal: timeline, disruptions and per-host statistics.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::time::Duration;

use fleet::scenario::{self, EventKind, EventSpec};
use fleet::{Fleet, HostId, NotSimulated};
use phase::event::millis;
use phase::{Disruption, Ending, Failure, PlannedStep};
use product::discovery::snapshot::SavedStep;
use report::elapsed::Elapsed;
use report::errors;
use report::fold::Titles;
use report::line::wrap;
use report::page::releases;
use report::periods::Periods;
use report::phrases::count;
use report::printable::{fit, printable};
use report::style::{Style, Tone};
use report::table::Table;

use super::planned::Unrehearsed;
use super::recorder::{EventRecorder, PhaseTime};
use super::watch::{Outage, Watch};
use crate::judge::Violation;

/// Width of the summary, in columns.
const WIDTH: usize = 80;

/// Minimum and maximum width of a bar, in columns.
const BAR: (usize, usize) = (8, 40);

/// Maximum width of a phase title or a host name, in columns.
const LABEL: usize = 40;

/// Maximum number of hosts in the table.
const MAX_HOSTS: usize = 40;

/// Marker text for an unsimulated operation that was assumed to succeed.
const ASSUMED: &str = "taken to ";

/// Maximum number of distinct failures to show.
const MAX_FAILURES: usize = 5;

/// The results of a rehearsal.
#[derive(Debug, Clone, PartialEq)]
pub struct Summary {
    /// The command name, such as `apply`.
    pub command: String,
    /// The name of the cluster.
    pub cluster: String,
    /// The products that the hosts have reported last, such as `MKE 3.9.7`.
    pub releases: Vec<String>,
    pub titles: Titles,
    /// All failures, including those of excluded hosts.
    pub failures: Vec<Failure>,
    pub violations: Vec<Violation>,
    /// The warnings, stored as failures so that duplicates are grouped in the same way.
    pub warnings: Vec<Failure>,
    /// Number of steps that were started.
    pub steps: usize,
    /// Those of them that change something.
    pub changes: Vec<SavedStep>,
    pub unrehearsed: Unrehearsed,
    /// Configured names of the hosts that rebooted unexpectedly or lost power.
    pub rebooted: Vec<String>,
    /// Hosts whose engine was restarted or stopped outside a step.
    pub engines: Vec<String>,
    /// The assumptions, one phrase each.
    pub assumed: Vec<String>,
    /// How the run ended, and its duration in virtual time. `None` if the run never started.
    pub ending: Option<(Ending, Duration)>,
    /// Wall-clock duration of the rehearsal.
    pub real: Duration,
    pub phases: Vec<PhaseTime>,
    pub disruptive: Vec<PlannedStep>,
    /// Whether the cluster has the API of MKE.
    pub has_api: bool,
    /// Time of the first API response.
    pub first_answer: Option<Duration>,
    /// API outages after the first response.
    pub outages: Vec<Outage>,
    /// The downtime that the health checks observed, which is the figure in the report.
    pub seen_outage_ms: u64,
    /// Quorum statistics of the swarms.
    pub quorum: fleet::Quorum,
    /// Per-host statistics, in fleet order.
    pub hosts: Vec<HostCounts>,
    /// Requested operations that are not simulated.
    pub not_simulated: Vec<NotSimulated>,
    /// Random events generated from the seed.
    pub drawn: Vec<EventSpec>,
    /// Scenario events that did not occur before the run ended.
    pub missed: Vec<EventSpec>,
}

/// Command and traffic statistics for a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostCounts {
    /// The name of the host in the configuration.
    pub address: String,
    pub traffic: fleet::traffic::Traffic,
    /// Number of commands that may change the host.
    pub changes: u64,
    /// The periods in which the host has executed steps.
    pub busy: Periods,
}

/// Builds the summary from the recorded events and the state of the fleet.
pub fn summarise(
    fleet: &Fleet,
    recorder: &EventRecorder,
    watch: &Watch,
    real: Duration,
) -> Summary {
    let state = recorder.recorded();
    let fold = &state.run.fold;
    let names: BTreeSet<&String> = fold.run.iter().flat_map(|run| &run.hosts).collect();
    let busy = state.run.busy();
    let hosts: Vec<HostCounts> = fleet.world(|world| {
        let counts = |(index, host): (usize, &fleet::host::Host)| {
            let known = |name: &&String| names.contains(name);
            let address = host
                .aliases
                .iter()
                .find(known)
                .or_else(|| host.aliases.first());
            let address = address.cloned().unwrap_or_else(|| host.name.clone());
            HostCounts {
                traffic: world
                    .traffic
                    .get(&HostId(index))
                    .copied()
                    .unwrap_or_default(),
                changes: state.changes.get(&address).copied().unwrap_or(0),
                busy: busy.get(address.as_str()).cloned().unwrap_or_default(),
                address,
            }
        };
        world.hosts.iter().enumerate().map(counts).collect()
    });
    let disturbs = |step: &&PlannedStep| step.disruption > Disruption::Live;
    let (rebooted, engines) = watch.restarts();
    let name = |host: HostId| hosts.get(host.0).map(|host| host.address.clone());
    let work = state.run.work.iter();
    let steps = work.clone().map(|work| &work.step).filter(disturbs);
    let is_planned = |host: &String| steps.clone().any(|step| step.host == *host);
    let reboots = |host: &String| {
        let mut steps = steps.clone().filter(|step| step.host == *host);
        steps.any(|step| step.disruption == Disruption::Reboot)
    };
    let rebooted = rebooted.into_iter().filter_map(name);
    let rebooted = rebooted.filter(|host| !reboots(host)).collect();
    let engines = engines.into_iter().filter_map(name);
    let engines = engines.filter(|host| !is_planned(host)).collect();
    let ended = fold.ended.as_ref();
    let duration = Duration::from_millis(state.run.duration_ms());
    let command = fold.run.as_ref().map(|run| run.command.clone());
    Summary {
        command: command.unwrap_or_default(),
        cluster: fold
            .run
            .as_ref()
            .map(|run| run.cluster.clone())
            .unwrap_or_default(),
        releases: releases::running(&state.run),
        titles: fold.titles.clone(),
        failures: state.failures.clone(),
        violations: Vec::new(),
        warnings: state.warnings.clone(),
        changes: work
            .clone()
            .filter_map(|work| SavedStep::of(&work.step))
            .collect(),
        unrehearsed: Unrehearsed::default(),
        steps: work.count(),
        rebooted,
        engines,
        assumed: Vec::new(),
        ending: ended.map(|ended| (ended.ending, duration)),
        real,
        phases: state.phases(),
        disruptive: steps.cloned().collect(),
        has_api: true,
        first_answer: watch.first_answer(),
        outages: watch.outages(),
        seen_outage_ms: state.run.outage_ms(),
        quorum: watch.quorum(),
        hosts,
        not_simulated: fleet.not_simulated(),
        drawn: Vec::new(),
        missed: Vec::new(),
    }
}

impl Summary {
    /// Adds the engines that were killed by scenario events. Comparing the initial and final states
    /// would miss engines that first started during this run.
    pub fn add_killed<'e>(
        &mut self,
        fleet: &Fleet,
        watch: &Watch,
        events: impl Iterator<Item = &'e EventSpec>,
    ) {
        let kills = |event: &&EventSpec| {
            matches!(event.what, EventKind::KillEngine | EventKind::BreakEngine)
        };
        for event in events.filter(kills) {
            let host = event.host.as_deref();
            let host = host.and_then(|name| fleet.world(|world| world.host_at(name)));
            let ran = |host: &HostId| {
                let since = watch.engine_since(*host);
                since.is_some_and(|since| event.at.is_none_or(|at| since <= at.0))
            };
            let killed = host.filter(ran).and_then(|host| self.hosts.get(host.0));
            let killed = killed.map(|host| host.address.clone());
            let is_new = |address: &String| !self.engines.contains(address);
            let killed = killed.filter(is_new);
            self.engines.extend(killed);
        }
    }

    /// Returns the summary as text.
    pub fn text(&self, style: Style, is_terminal: bool) -> String {
        let mut text = String::new();
        if self.steps > 0 {
            self.add_timeline(&mut text, style);
            self.add_hosts(&mut text, style);
        }
        self.add_disruption(&mut text, style);
        add_steps(
            &mut text,
            &style.paint(Tone::Warn, "Planned, but not rehearsed"),
            &self.unrehearsed.missing,
        );
        add_steps(
            &mut text,
            &style.paint(Tone::Title, "Planned, and rehearsed with other values"),
            &self.unrehearsed.different,
        );
        self.add_events(&mut text, style);
        self.add_unknown(&mut text, style);
        self.add_assumed(&mut text, style);
        if !self.warnings.is_empty() {
            add(
                &mut text,
                &format!("\n{}", style.paint(Tone::Warn, "Warnings")),
            );
            self.add_failures(&mut text, &self.warnings, usize::MAX, "");
        }
        self.add_cluster(&mut text);
        self.add_verdict(&mut text, style);
        // Scripts find failures by their level, as in the piped output of other commands.
        let level = if is_terminal { "" } else { "ERROR" };
        self.add_failures(&mut text, &self.failures, MAX_FAILURES, level);
        text
    }

    /// Appends what the cluster runs after a complete run.
    fn add_cluster(&self, text: &mut String) {
        let is_done = matches!(self.ending, Some((Ending::Done, _)));
        if is_done && self.command != "reset" && !self.releases.is_empty() {
            let releases = self.releases.join(", ");
            add(
                text,
                &format!(
                    "\nThe simulated cluster `{}` now runs {releases}.",
                    self.cluster
                ),
            );
        }
    }

    /// Appends the verdict, with any violations.
    fn add_verdict(&self, text: &mut String, style: Style) {
        let length = elapsed(self.ending.map_or(Duration::ZERO, |(_, at)| at));
        let ending = self.ending.map(|(ending, _)| ending);
        let caveats = [
            (self.warnings.len(), "warning"),
            (self.unrehearsed.missing.len(), "unrehearsed step"),
        ];
        let caveats = caveats.into_iter().filter(|(number, _)| *number > 0);
        let caveats = Vec::from_iter(caveats.map(|(number, noun)| count(number, noun))).join(", ");
        let how = match ending {
            _ if !self.violations.is_empty() => {
                style.paint(Tone::Bad, "It would break a safety rule")
            }
            Some(Ending::Done | Ending::Planned) if caveats.is_empty() => {
                style.paint(Tone::Good, "No problems found")
            }
            Some(Ending::Done | Ending::Planned) => {
                let verdict = style.paint(Tone::Good, "No errors found");
                format!("{verdict} ({caveats})")
            }
            Some(Ending::Partial) => {
                let verdict = "It would finish without the hosts below";
                style.paint(Tone::Warn, verdict)
            }
            Some(Ending::Interrupted) => {
                style.paint(Tone::Warn, "It was stopped before it finished")
            }
            Some(Ending::Failed | Ending::Panicked) | None => {
                style.paint(Tone::Bad, "It would fail")
            }
        };
        let real = elapsed(self.real);
        add(
            text,
            &format!("\n{how}: {length} of simulated time, rehearsed in {real}."),
        );
        let by_rule = |one: &Violation, other: &Violation| one.invariant == other.invariant;
        for violations in self.violations.chunk_by(by_rule) {
            for violation in violations.iter().take(MAX_FAILURES) {
                add(text, &format!("  {violation}"));
            }
            add_rest(text, violations.len(), MAX_FAILURES);
        }
    }

    /// Appends up to `limit` distinct failures. Each line starts with `level`.
    fn add_failures(&self, text: &mut String, failures: &[Failure], limit: usize, level: &str) {
        let groups = errors::group(failures);
        for group in groups.iter().take(limit) {
            for line in errors::block(group, &self.titles) {
                for row in wrap(&format!("  {line}"), WIDTH - level.len()).lines() {
                    let _ = writeln!(text, "{level}{row}");
                }
            }
        }
        add_rest(text, groups.len(), limit);
    }

    /// Appends the list of unchecked assumptions.
    fn add_assumed(&self, text: &mut String, style: Style) {
        add(
            text,
            &format!("\n{}", style.paint(Tone::Title, "Not checked:")),
        );
        let noted = self.noted(|what| what.contains(ASSUMED));
        for one in self.assumed.iter().chain(&noted) {
            add(text, &format!("  - {one}"));
        }
    }

    fn add_timeline(&self, text: &mut String, style: Style) {
        let rows = self.phases.iter().map(|phase| {
            let cells = [
                fit(&phase.title, LABEL).into_owned(),
                Elapsed(phase.periods.total_ms()).to_string(),
                phase.hosts.to_string(),
            ];
            (cells.to_vec(), &phase.periods)
        });
        let header = ["PHASE", "TIME", "HOSTS"];
        self.add_chart(text, style, "Timeline", &header, &rows.collect::<Vec<_>>());
    }

    fn add_hosts(&self, text: &mut String, style: Style) {
        let rows = self.hosts.iter().take(MAX_HOSTS).map(|host| {
            let cells = [
                fit(&host.address, LABEL).into_owned(),
                host.traffic.commands.to_string(),
                host.changes.to_string(),
                Elapsed(host.busy.total_ms()).to_string(),
            ];
            (cells.to_vec(), &host.busy)
        });
        let header = ["HOST", "COMMANDS", "CHANGES", "BUSY"];
        self.add_chart(text, style, "Hosts", &header, &rows.collect::<Vec<_>>());
        add_rest(text, self.hosts.len(), MAX_HOSTS);
    }

    /// Appends a table whose last column uses the remaining width to show when each row was busy.
    fn add_chart(
        &self,
        text: &mut String,
        style: Style,
        title: &str,
        header: &[&str],
        rows: &[(Vec<String>, &Periods)],
    ) {
        let mut table = Table::new(header.iter().copied());
        for (cells, _) in rows {
            table.row(cells.iter().cloned().map(Some));
        }
        let table = table.to_text();
        let used = table.lines().map(|line| line.chars().count()).max();
        let used = used.unwrap_or_default();
        let width = WIDTH.saturating_sub(used + 4).clamp(BAR.0, BAR.1);
        let total = self.ending.map_or(Duration::ZERO, |(_, at)| at);
        let bars = rows
            .iter()
            .map(|(_, periods)| bar(periods, millis(total), width));
        let bars = bars.map(|bar| style.paint(Tone::Good, &bar));
        add(text, &format!("\n{}", style.paint(Tone::Title, title)));
        for (line, bar) in table
            .lines()
            .zip(std::iter::once("WHEN".to_owned()).chain(bars))
        {
            // Writing to a string cannot fail.
            let _ = writeln!(text, "  {line:used$}  {bar}");
        }
    }

    fn add_disruption(&self, text: &mut String, style: Style) {
        let _ = writeln!(text, "\n{}", style.paint(Tone::Title, "Disruption"));
        let others = [
            (
                "reboot",
                "or loss of power, not caused by launchpad",
                &self.rebooted,
            ),
            (
                "restart",
                "of the engine, not caused by launchpad",
                &self.engines,
            ),
        ];
        let is_calm =
            self.disruptive.is_empty() && others.iter().all(|(_, _, hosts)| hosts.is_empty());
        let mut missing = self.unrehearsed.missing.iter();
        match (
            is_calm,
            missing.any(|step| step.disruption > Disruption::Live),
        ) {
            (true, true) => return add(text, "  unknown: the disruptive steps were not rehearsed"),
            (false, true) => add(
                text,
                "  incomplete: some disruptive steps were not rehearsed",
            ),
            (true, false) => add(text, "  nothing was restarted, rebooted or removed"),
            (false, false) => {}
        }
        let mut grouped: Vec<(Disruption, &str, Vec<&str>)> = Vec::new();
        for step in &self.disruptive {
            let known = grouped
                .iter_mut()
                .find(|(disruption, what, _)| *disruption == step.disruption && *what == step.what);
            match known {
                // An upgrade drains a worker twice: for its engine, and for MKE.
                Some((.., hosts)) if hosts.contains(&step.host.as_str()) => {}
                Some((.., hosts)) => hosts.push(&step.host),
                None => grouped.push((step.disruption, &step.what, vec![&step.host])),
            }
        }
        let planned = grouped
            .into_iter()
            .map(|(disruption, what, hosts)| (disruption.to_string(), what, hosts));
        let others = others.into_iter().filter(|(_, _, hosts)| !hosts.is_empty());
        let others = others.map(|(word, what, hosts)| {
            let hosts = hosts.iter().map(String::as_str).collect();
            (word.to_owned(), what, hosts)
        });
        for (word, what, hosts) in planned.chain(others) {
            let shown = some_hosts(&hosts);
            let word = style.paint(Tone::Warn, &format!("{word:8}"));
            add(text, &format!("  {word} {what}: {shown}"));
        }
        if self.has_api {
            add(text, &format!("  API      {}", self.api()));
        }
        let seen = (self.seen_outage_ms > 0).then(|| {
            let seen = Elapsed(self.seen_outage_ms);
            // The report has only this figure, which is often shorter than the one above.
            format!("seen down for {seen} by launchpad's own health checks, which do not run all the time")
        });
        for line in seen.into_iter().chain(self.managers()) {
            add(text, &format!("           {line}"));
        }
        // A reset ends with no swarm at all, and a recovery begins without a quorum.
        if self.quorum.swarms > 0 && !["reset", "recover"].contains(&self.command.as_str()) {
            let lost = match self.quorum.lost {
                0 => "held throughout".to_owned(),
                1 => style.paint(Tone::Bad, "lost once"),
                times => style.paint(Tone::Bad, &format!("lost {times} times")),
            };
            let away = match self.quorum.most_managers_down {
                0 => String::new(),
                1 => "; never more than 1 manager down at a time".to_owned(),
                most => format!("; up to {most} managers down at a time"),
            };
            let _ = writeln!(text, "  quorum   {lost}{away}");
        }
    }

    /// Describes the availability of the MKE API across all managers.
    fn api(&self) -> String {
        let Some(first) = self.first_answer else {
            return "never answered".to_owned();
        };
        let whole = self.outages.iter().filter(|one| one.host.is_none());
        let (over, open): (Vec<&Outage>, Vec<&Outage>) = whole.partition(|one| one.is_over);
        let mut parts = Vec::new();
        if !first.is_zero() {
            parts.push(format!(
                "down until its first answer after {}",
                elapsed(first)
            ));
        }
        let total = elapsed(over.iter().map(|one| one.lasted).sum());
        match over.len() {
            0 => {}
            1 => parts.push(format!("then unreachable once, for {total}")),
            times => parts.push(format!(
                "then unreachable {times} times, for {total} in all"
            )),
        }
        match open.first() {
            Some(outage) if self.command == "reset" => {
                parts.push(format!(
                    "permanently down after {}",
                    elapsed(outage.started)
                ));
            }
            Some(outage) => {
                let since = elapsed(outage.started);
                parts.push(format!("unreachable from {since} to the end"));
            }
            None if over.is_empty() => parts.push("reachable all the time".to_owned()),
            None => {}
        }
        let text = parts.join(", ");
        match text.strip_prefix("then ") {
            Some(rest) => rest.to_owned(),
            None => text.replace(", reachable", ", then reachable"),
        }
    }

    /// Describes the API downtime of individual managers.
    fn managers(&self) -> Vec<String> {
        let ends = |outage: &&Outage| outage.host.is_none() && !outage.is_over;
        let is_gone = self.outages.iter().any(|outage| ends(&outage));
        let mut managers: BTreeMap<HostId, (Duration, bool)> = BTreeMap::new();
        for outage in &self.outages {
            let Some(host) = outage.host else { continue };
            if outage.is_over || !is_gone {
                let entry = managers.entry(host).or_insert((Duration::ZERO, true));
                entry.0 += outage.lasted;
                entry.1 &= outage.is_over;
            }
        }
        let line = |(host, (lasted, is_back)): (HostId, (Duration, bool))| {
            let name = self
                .hosts
                .get(host.0)
                .map_or("?", |one| one.address.as_str());
            let end = if is_back { "" } else { ", and is still down" };
            format!("{name} did not answer for {}{end}", elapsed(lasted))
        };
        managers.into_iter().map(line).collect()
    }

    fn add_events(&self, text: &mut String, style: Style) {
        let parts = [
            (
                "Random events (add them to a scenario to repeat this run)",
                &self.drawn,
            ),
            (
                "Events that did not occur before the run ended",
                &self.missed,
            ),
        ];
        for (title, events) in parts {
            if events.is_empty() {
                continue;
            }
            let _ = writeln!(text, "\n{}", style.paint(Tone::Title, title));
            let events: Vec<&EventSpec> = events.iter().collect();
            for line in scenario::text_of(&events).lines() {
                let _ = writeln!(text, "  {line}");
            }
        }
    }

    fn add_unknown(&self, text: &mut String, style: Style) {
        let noted = self.noted(|what| !what.contains(ASSUMED));
        if noted.is_empty() {
            return;
        }
        let _ = writeln!(text, "\n{}", style.paint(Tone::Warn, "Not simulated"));
        for line in noted {
            add(text, &format!("  {line}"));
        }
    }

    /// Formats the unsimulated operations that match `fits`, each with its hosts.
    fn noted(&self, fits: impl Fn(&str) -> bool) -> Vec<String> {
        let mut grouped: BTreeMap<(&str, &str), Vec<&str>> = BTreeMap::new();
        for one in self.not_simulated.iter().filter(|one| fits(&one.what)) {
            let key = (one.program.as_str(), one.what.as_str());
            grouped.entry(key).or_default().push(&one.host);
        }
        let line = |((program, what), hosts): ((&str, &str), Vec<&str>)| {
            let shown = match hosts.len() {
                0..=3 => hosts.join(", "),
                count => format!("{count} hosts"),
            };
            format!("{program}: {what} ({shown})")
        };
        grouped.into_iter().map(line).collect()
    }
}

/// Appends planned steps below a title, the most disruptive first.
fn add_steps(text: &mut String, title: &str, steps: &[SavedStep]) {
    let mut grouped: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for step in steps {
        let hosts = grouped
            .entry((Reverse(step.disruption), &step.what))
            .or_default();
        hosts.push(step.host.as_deref().unwrap_or("cluster"));
    }
    if !grouped.is_empty() {
        add(text, &format!("\n{title}"));
    }
    for ((Reverse(disruption), what), hosts) in grouped {
        add(
            text,
            &printable(&format!("  {disruption:8} {what}: {}", some_hosts(&hosts))),
        );
    }
}

fn some_hosts(hosts: &[&str]) -> String {
    match hosts.len() {
        0..=4 => hosts.join(", "),
        count => format!("{}, … ({count} hosts)", hosts[..3].join(", ")),
    }
}

/// Appends a line, wrapped to the width of the summary.
fn add(text: &mut String, line: &str) {
    text.push_str(&wrap(line, WIDTH));
    text.push('\n');
}

/// Appends the number of items that exceed `limit`, if any.
fn add_rest(text: &mut String, all: usize, limit: usize) {
    if let Some(more @ 1..) = all.checked_sub(limit) {
        add(text, &format!("  … and {more} more"));
    }
}

fn elapsed(time: Duration) -> Elapsed {
    Elapsed(millis(time))
}

/// Draws periods as a bar of `width` cells, which stand for `total_ms`.
fn bar(periods: &Periods, total_ms: u64, width: usize) -> String {
    let cell = |at_ms: u64| {
        let cell = at_ms.saturating_mul(width as u64) / total_ms.max(1);
        usize::try_from(cell).unwrap_or(width).min(width - 1)
    };
    let is_busy = |at: usize| {
        let mut spans = periods.spans().iter();
        spans.any(|(start, end)| (cell(*start)..=cell(*end)).contains(&at))
    };
    (0..width)
        .map(|at| if is_busy(at) { '█' } else { '·' })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gaps_between_periods_are_not_drawn() {
        let mut periods = Periods::default();
        periods.extend([(8, 8), (0, 2), (1, 3)]);

        assert_eq!(bar(&periods, 8, 8), "████···█");
    }
}
