//! Formats events as lines of text.
//!
//! Formatting is a pure function of an event and the resulting state. The same lines are used for
//! the run log, for redirected stderr, and for the output above the live lines on a terminal.

use phase::event::Stream;
use phase::{Disruption, Envelope, Event, PlanReport, PlannedStep};

use crate::elapsed::Elapsed;
use crate::errors::{Group, block};
use crate::fold::{Fold, Transition};
use crate::line::{Level, Line, Verbosity};
use crate::phrases::{count, with_id};
use crate::plan;
use crate::printable::{fit, printable};
use crate::summary;

/// Formats an event.
///
/// `fold` is the state after the event. At normal verbosity, details are omitted; the run log still
/// contains them.
pub fn lines(fold: &Fold, envelope: &Envelope, verbosity: Verbosity) -> Vec<Line> {
    let shown = verbosity.level();
    // Filter by level before formatting, because the most frequent events are rarely shown.
    if most_severe_level(&envelope.event) > shown {
        return Vec::new();
    }
    let mut lines = match verbosity <= Verbosity::Normal && is_detail(fold, &envelope.event) {
        true => Vec::new(),
        false => format_event(fold, &envelope.event),
    };
    // A phase is done with its last step. Its own event may follow the start of later phases.
    if let Event::StepFinished { phase, .. } = &envelope.event
        && is_complete(fold, phase)
    {
        lines.push(phase_finished(fold, phase, true, 0));
    }
    lines.retain(|line| line.level <= shown);
    lines
}

/// Says that a host goes down or is back. Live lines and verbose output show its steps instead.
pub(crate) fn transition(fold: &Fold, event: &Event) -> Option<Line> {
    let text = match (fold.transition?, event) {
        (Transition::Down, Event::StepStarted { step }) => {
            format!("{}: going out of service", step.host)
        }
        (Transition::Back { after_ms }, Event::StepFinished { host, .. }) => {
            let took = Elapsed(after_ms);
            match fold.inactive.get(host).map(String::as_str) {
                None => format!("{host}: back in service after {took}"),
                Some("pause") => format!("{host}: done after {took}; its node is still paused"),
                Some(_) => format!("{host}: done after {took}; its node is still drained"),
            }
        }
        _ => return None,
    };
    Some(Line::info(printable(&text)))
}

/// Returns status lines for activities that have been running for at least `long_ms`.
pub fn heartbeat(fold: &Fold, now_ms: u64, long_ms: u64) -> Vec<Line> {
    if fold.ended.is_some() {
        return Vec::new();
    }
    let long: Vec<_> = fold
        .busy()
        .into_iter()
        .filter(|busy| now_ms.saturating_sub(busy.since_ms) >= long_ms)
        .collect();
    let shown = long.iter().take(5).map(|busy| {
        let elapsed = Elapsed(now_ms.saturating_sub(busy.since_ms));
        let what = fit(busy.what, 60).into_owned();
        let what = printable(&what).into_owned();
        let mut text = format!(
            "{}: still running for {elapsed}: {what}",
            printable(busy.host)
        );
        if let Some(progress) = &busy.progress {
            text.push_str(&format!(" ({})", printable(progress)));
        }
        Line::info(text)
    });
    let mut lines: Vec<Line> = shown.collect();
    if long.len() > lines.len() {
        let more = long.len() - lines.len();
        lines.push(Line::info(format!("{more} more hosts are still busy")));
    }
    lines
}

/// Returns whether an event is redundant with other output: the final summary lists each failure,
/// the end of a phase counts its hosts, and live lines or heartbeats show long-running steps.
fn is_detail(fold: &Fold, event: &Event) -> bool {
    let has_steps = |phase: &str| fold.phase(phase).is_some_and(|it| !it.hosts.is_empty());
    match event {
        Event::PhaseStarted { phase } => !has_steps(phase),
        Event::PhaseFinished { phase, ok, .. } => !ok || !has_steps(phase),
        Event::CleanedUp { ok, .. } => *ok,
        Event::PhaseSkipped { .. }
        | Event::StepStarted { .. }
        | Event::StepFinished { .. }
        | Event::Retrying { .. }
        | Event::Progress { .. }
        | Event::Failed { .. }
        | Event::Excluded { .. } => true,
        // The signal handler prints its own message, including the effect of a second signal.
        Event::Stopping { reason } => reason.starts_with("signal"),
        Event::RunStarted { .. }
        | Event::Planned { .. }
        | Event::StageStarted { .. }
        | Event::HopStarted { .. }
        | Event::FactGathered { .. }
        | Event::CommandStarted { .. }
        | Event::OutputLine { .. }
        | Event::CommandFinished { .. }
        | Event::Warning { .. }
        | Event::RunFinished { .. } => false,
    }
}

fn is_complete(fold: &Fold, phase: &str) -> bool {
    fold.phase(phase).is_some_and(|it| it.is_complete)
}

fn most_severe_level(event: &Event) -> Level {
    match event {
        Event::OutputLine { .. } | Event::FactGathered { .. } => Level::Trace,
        Event::CommandStarted { .. } | Event::CommandFinished { .. } => Level::Debug,
        Event::Warning { .. } | Event::Excluded { .. } => Level::Warn,
        Event::Failed { .. } | Event::RunFinished { .. } => Level::Error,
        Event::StepFinished { .. } | Event::CleanedUp { .. } | Event::PhaseFinished { .. } => {
            Level::Error
        }
        Event::RunStarted { .. }
        | Event::Planned { .. }
        | Event::StageStarted { .. }
        | Event::HopStarted { .. }
        | Event::PhaseStarted { .. }
        | Event::PhaseSkipped { .. }
        | Event::StepStarted { .. }
        | Event::Retrying { .. }
        | Event::Progress { .. }
        | Event::Stopping { .. } => Level::Info,
    }
}

fn format_event(fold: &Fold, event: &Event) -> Vec<Line> {
    let title = |phase: &str| printable(fold.titles.of(phase)).into_owned();
    match event {
        Event::RunStarted {
            run_id,
            version,
            command,
            cluster,
            hosts,
            ..
        } => vec![Line::info(printable(&format!(
            "launchpad {version}: {command} of cluster `{cluster}`, {}, run {run_id}",
            count(hosts.len(), "host")
        )))],
        Event::StageStarted { .. } => Vec::new(),
        Event::Planned { plan } => planned(fold, plan),
        Event::HopStarted {
            hop, hops, title, ..
        } => vec![Line::info(printable(&format!(
            "==> Upgrade {hop} of {hops}: {title}"
        )))],
        Event::PhaseStarted { phase } => vec![phase_started(fold, phase)],
        Event::PhaseFinished { phase, ok, .. } if *ok && is_complete(fold, phase) => Vec::new(),
        Event::PhaseSkipped { phase, reason } => {
            let reason = printable(reason);
            vec![Line::info(format!("{}: skipped: {reason}", title(phase)))]
        }
        Event::PhaseFinished {
            phase,
            ok,
            duration_ms,
        } => vec![phase_finished(fold, phase, *ok, *duration_ms)],
        Event::StepStarted { step } => step_started(step),
        Event::StepFinished {
            phase,
            host,
            ok,
            duration_ms,
        } => vec![step_finished(fold, phase, host, *ok, *duration_ms)],
        Event::FactGathered { host, fact, value } => {
            let host = host.as_deref().unwrap_or("cluster");
            let text = format!("{host}: {fact} = {value}");
            vec![Line::new(Level::Trace, printable(&text))]
        }
        Event::CommandStarted {
            host,
            id,
            command,
            reads_only,
        } => {
            let kind = if *reads_only { "reads" } else { "changes" };
            let text = format!("{host}: command {id} ({kind}): {command}");
            vec![Line::new(Level::Debug, printable(&text))]
        }
        Event::OutputLine {
            host,
            id,
            stream,
            line,
        } => {
            let stream = match stream {
                Stream::Stdout => "stdout",
                Stream::Stderr => "stderr",
            };
            let text = format!("{host}: command {id} {stream}: {line}");
            vec![Line::new(Level::Trace, printable(&text))]
        }
        Event::CommandFinished {
            host,
            id,
            status,
            duration_ms,
        } => {
            let took = Elapsed(*duration_ms);
            let text = format!("{host}: command {id} ended after {took}: {status}");
            vec![Line::new(Level::Debug, printable(&text))]
        }
        Event::Retrying {
            host,
            what,
            attempt,
            delay_ms,
            error,
        } => vec![Line::info(printable(&format!(
            "{host}: {what}: try {attempt} failed, next in {}: {error}",
            Elapsed(*delay_ms)
        )))],
        Event::Progress { host, message, .. } => {
            vec![Line::info(printable(&format!("{host}: {message}")))]
        }
        Event::Warning {
            host,
            message,
            hint,
            id,
        } => warning(
            host.as_deref(),
            &with_id(message, id.as_deref()),
            hint.as_deref(),
        ),
        Event::Failed { failure } => {
            let group = Group {
                failure,
                hosts: failure.host.iter().map(String::as_str).collect(),
                count: 1,
            };
            Line::message(Level::Error, block(&group, &fold.titles))
        }
        Event::Excluded { host, failure } => {
            let text = format!(
                "{host}: excluded, continuing with the others: {}",
                without_host(failure)
            );
            vec![Line::new(Level::Warn, printable(&text))]
        }
        Event::CleanedUp { phase, host, ok } => vec![cleaned_up(&title(phase), host, *ok)],
        Event::Stopping { reason } => vec![Line::info(printable(&stopping(fold, reason)))],
        Event::RunFinished { .. } => summary::lines(fold),
    }
}

fn stopping(fold: &Fold, reason: &str) -> String {
    let failure = fold.failures.last().filter(|_| reason == "failed");
    let why = match failure.and_then(|it| Some((it.host.as_ref()?, it.phase.as_ref()?))) {
        Some((host, phase)) => format!("{host} failed in \"{}\"", fold.titles.of(phase)),
        None => reason.to_owned(),
    };
    match fold.steps.len() {
        0 => format!("Stopping: {why}"),
        running => format!(
            "Stopping: {why}. {} will finish first",
            count(running, "running step")
        ),
    }
}

fn planned(fold: &Fold, plan: &PlanReport) -> Vec<Line> {
    let again = if fold.counts.plans > 1 {
        "New plan"
    } else {
        "Plan"
    };
    let summary = plan::Summary::of(plan);
    let mut lines = vec![Line::info(format!("{again}: {summary}"))];
    // The text of the plan shows the consequences, so only the log needs them.
    let consequences = plan::consequences(plan).into_iter();
    lines.extend(consequences.map(|text| Line::new(Level::Debug, text)));
    for step in &plan.steps {
        let disruption = match step.disruption {
            Disruption::None => String::new(),
            other => format!(" [{other}]"),
        };
        let title = fold.titles.of(&step.phase);
        let text = format!(
            "planned: {title}: {}: {}{disruption} ({})",
            step.subject(),
            step.what,
            step.why
        );
        lines.push(Line::new(Level::Debug, printable(&text)));
    }
    for skipped in &plan.skipped {
        let title = fold.titles.of(&skipped.phase);
        let text = format!("planned: {title}: nothing to do: {}", skipped.reason);
        lines.push(Line::new(Level::Debug, printable(&text)));
    }
    lines
}

/// Announces a phase. If it overlaps with another, names that one: it may be what takes the time.
fn phase_started(fold: &Fold, phase: &str) -> Line {
    let mut text = format!("==> Running phase: {}", fold.titles.of(phase));
    let oldest = fold.steps.values().min_by_key(|it| it.since_ms);
    if let Some(other) = oldest.map(|it| fold.titles.of(&it.step.phase)) {
        text = format!("{text} (while \"{other}\" continues)");
    }
    Line::info(printable(&text))
}

fn phase_finished(fold: &Fold, phase: &str, ok: bool, duration_ms: u64) -> Line {
    let title = printable(fold.titles.of(phase)).into_owned();
    let with_steps = fold.phase(phase).filter(|it| !it.hosts.is_empty());
    let took = Elapsed(with_steps.map_or(duration_ms, |it| fold.worked_ms(it, fold.at_ms)));
    let hosts = HostCounts::of(fold, phase);
    if ok {
        let where_to = match hosts.done {
            0 => String::new(),
            done => format!(" on {}", count(done, "host")),
        };
        if with_steps.is_some_and(|it| it.is_deferred) {
            return Line::info(format!(
                "{title}: checked in {took}{where_to}; applied at each restart"
            ));
        }
        return Line::info(format!("{title}: done in {took}{where_to}"));
    }
    if has_failed(fold, phase) {
        let text = format!("{title}: failed after {took}{}", hosts.suffix());
        return Line::new(Level::Error, text);
    }
    // The phase itself did not fail: either its hosts failed earlier or the run was stopped.
    Line::info(format!("{title}: stopped after {took}{}", hosts.suffix()))
}

/// The number of hosts in each state, for one phase.
#[derive(Debug, Default)]
struct HostCounts {
    done: usize,
    failed: usize,
    unfinished: usize,
    not_started: usize,
}

impl HostCounts {
    fn of(fold: &Fold, phase: &str) -> Self {
        let mut counts = Self::default();
        let subjects = fold.phase(phase).into_iter().flat_map(|it| &it.hosts);
        for (_, steps) in subjects.filter(|(subject, _)| *subject != phase::step::CLUSTER) {
            *match steps.done {
                _ if steps.failed => &mut counts.failed,
                0 => &mut counts.not_started,
                done if done < steps.planned => &mut counts.unfinished,
                _ => &mut counts.done,
            } += 1;
        }
        counts
    }

    /// Formats the counts with a leading colon. Empty if there are fewer than two hosts.
    fn suffix(&self) -> String {
        if self.done + self.failed + self.unfinished + self.not_started < 2 {
            return String::new();
        }
        let parts = [
            ("failed", self.failed),
            ("done", self.done),
            ("not finished", self.unfinished),
            ("not started", self.not_started),
        ];
        let parts = parts.iter().filter(|(_, hosts)| *hosts > 0);
        let parts: Vec<String> = parts
            .map(|(what, hosts)| format!("{what} on {}", count(*hosts, "host")))
            .collect();
        format!(": {}", parts.join(", "))
    }
}

/// Returns whether any failure occurred in this phase.
fn has_failed(fold: &Fold, phase: &str) -> bool {
    let excluded = fold.excluded.iter().map(|(_, failure)| failure);
    let mut failures = fold.failures.iter().chain(excluded);
    failures.any(|failure| failure.phase.as_deref() == Some(phase))
}

fn step_started(step: &PlannedStep) -> Vec<Line> {
    let subject = step.subject();
    let text = format!("{subject}: {} ({})", step.what, step.why);
    let mut lines = vec![Line::info(printable(&text))];
    let value = |edit| Line::new(Level::Debug, printable(&format!("{subject}:   {edit}")));
    lines.extend(step.values.iter().map(value));
    lines
}

fn step_finished(fold: &Fold, phase: &str, host: &str, ok: bool, duration_ms: u64) -> Line {
    let what = fold.ended_step.as_ref().map_or(phase, |step| &step.what);
    let subject = fold.ended_step.as_ref().map_or(host, |step| &step.subject);
    let took = Elapsed(duration_ms);
    let (level, how) = if ok {
        (Level::Info, "done in")
    } else {
        (Level::Error, "failed after")
    };
    Line::new(
        level,
        printable(&format!("{subject}: {how} {took}: {what}")),
    )
}

fn cleaned_up(title: &str, host: &str, ok: bool) -> Line {
    let host = printable(host);
    if ok {
        Line::info(format!("{host}: reverted {title}"))
    } else {
        let text = format!("{host}: cannot revert all of {title}");
        Line::new(Level::Warn, text)
    }
}

fn warning(host: Option<&str>, message: &str, hint: Option<&str>) -> Vec<Line> {
    let mut texts = vec![match host {
        Some(host) => printable(&format!("{host}: {message}")).into_owned(),
        None => printable(message).into_owned(),
    }];
    texts.extend(hint.map(|hint| format!("  hint: {}", printable(hint))));
    Line::message(Level::Warn, texts)
}

fn without_host(failure: &phase::Failure) -> String {
    let parts = std::iter::once(&failure.message).chain(&failure.causes);
    parts.map(String::as_str).collect::<Vec<_>>().join(": ")
}

#[cfg(test)]
mod tests {
    use phase::Failure;

    use super::*;

    fn finished(phase: &str, ok: bool) -> Event {
        Event::PhaseFinished {
            phase: phase.to_owned(),
            ok,
            duration_ms: 60_000,
        }
    }

    fn step(host: &str) -> phase::PlannedStep {
        phase::PlannedStep {
            phase: "join-workers".to_owned(),
            host: host.to_owned(),
            what: "join".to_owned(),
            why: "it is new".to_owned(),
            disruption: Disruption::Live,
            ..phase::PlannedStep::default()
        }
    }

    /// Returns the lines for `events` at full verbosity.
    fn rendered(events: impl IntoIterator<Item = Event>) -> Vec<Line> {
        rendered_with(events, Verbosity::Trace)
    }

    fn rendered_with(events: impl IntoIterator<Item = Event>, verbosity: Verbosity) -> Vec<Line> {
        let mut fold = Fold::default();
        let events = (0..).zip(events);
        let rendered = events.flat_map(|(index, event)| {
            let envelope = Envelope {
                index,
                at_ms: 60_000,
                event,
                annotations: phase::event::Annotations::default(),
            };
            fold.apply(&envelope);
            lines(&fold, &envelope, verbosity)
        });
        rendered.collect()
    }

    #[test]
    fn a_host_is_not_back_without_its_workloads() {
        let mut step = step("w1");
        step.target = "host:w1".to_owned();
        step.effects.push(phase::Effect::StopsEngine);
        for (id, is_back) in [("other", true), (phase::domain::WORKLOAD_DOWN, false)] {
            let plan = PlanReport {
                steps: vec![step.clone()],
                ..PlanReport::default()
            };
            let events = [
                Event::Planned { plan },
                Event::StepStarted { step: step.clone() },
                Event::Warning {
                    host: Some(step.host.clone()),
                    message: String::new(),
                    hint: None,
                    id: Some(id.to_owned()),
                },
                Event::StepFinished {
                    phase: step.phase.clone(),
                    host: step.host.clone(),
                    ok: true,
                    duration_ms: 0,
                },
            ];
            let mut fold = Fold::default();

            for (index, event) in (0..).zip(events) {
                fold.apply(&Envelope {
                    index,
                    at_ms: 0,
                    event,
                    annotations: phase::event::Annotations::default(),
                });
            }

            assert_eq!(fold.transition.is_some(), is_back, "{id}");
        }
    }

    #[test]
    fn finished_phase_reports_host_counts() {
        let hosts = ["a", "b", "c"];
        let plan = PlanReport {
            steps: hosts.map(step).to_vec(),
            ..PlanReport::default()
        };
        let ended = |host: &str, ok| Event::StepFinished {
            phase: "join-workers".to_owned(),
            host: host.to_owned(),
            ok,
            duration_ms: 60_000,
        };
        for (ends, failed, suffix) in [
            (
                vec![("a", true), ("b", true), ("c", true)],
                false,
                "done in 1m 00s on 3 hosts",
            ),
            (
                vec![("a", true)],
                false,
                "stopped after 1m 00s: done on 1 host, not started on 2 hosts",
            ),
            (
                vec![("a", true), ("b", false)],
                true,
                "failed after 1m 00s: failed on 1 host, done on 1 host, not started on 1 host",
            ),
        ] {
            let is_all = ends.len() == hosts.len();
            let mut events = vec![Event::Planned { plan: plan.clone() }];
            events.extend(ends.into_iter().map(|(host, ok)| ended(host, ok)));
            if failed {
                let failure = Failure::new("refused").in_phase("join-workers");
                events.push(Event::Failed { failure });
            }
            events.push(finished("join-workers", is_all));

            let rendered = rendered(events);

            assert_eq!(
                rendered.last().unwrap().text,
                format!("join-workers: {suffix}")
            );
        }
    }

    #[test]
    fn duration_of_a_phase_excludes_waiting_for_other_hosts() {
        let mut fold = Fold::default();
        // Two steps overlap, and the third host arrives ten minutes later.
        for (host, at_ms, duration_ms) in
            [("a", 3000, 1000), ("b", 4000, 3000), ("c", 600_000, 500)]
        {
            let event = Event::StepFinished {
                phase: "join-workers".to_owned(),
                host: host.to_owned(),
                ok: true,
                duration_ms,
            };
            fold.apply(&Envelope {
                index: 0,
                at_ms,
                event,
                annotations: phase::event::Annotations::default(),
            });
        }

        let line = phase_finished(&fold, "join-workers", true, 600_000);

        assert_eq!(line.text, "join-workers: done in 3.5s on 3 hosts");
    }

    #[test]
    fn a_failure_is_shown_once() {
        let plan = PlanReport {
            steps: vec![step("a"), step("b")],
            ..PlanReport::default()
        };
        let failure = Failure::new("refused")
            .on_host("a")
            .in_phase("join-workers");
        let events = [
            Event::Planned { plan },
            Event::PhaseStarted {
                phase: "join-workers".to_owned(),
            },
            Event::StepStarted { step: step("a") },
            Event::StepStarted { step: step("b") },
            Event::StepFinished {
                phase: "join-workers".to_owned(),
                host: "a".to_owned(),
                ok: false,
                duration_ms: 1,
            },
            Event::Failed { failure },
            Event::Stopping {
                reason: "failed".to_owned(),
            },
            finished("join-workers", false),
            Event::RunFinished {
                ending: phase::Ending::Failed,
                steps_done: 0,
                excluded: Vec::new(),
                duration_ms: 60_000,
            },
        ];

        let rendered = rendered_with(events, Verbosity::Normal);

        let texts: Vec<&str> = rendered.iter().map(|line| line.text.as_str()).collect();
        assert_eq!(
            texts,
            [
                "Plan: 2 hosts change (2 steps)",
                "==> Running phase: join-workers",
                "Stopping: a failed in \"join-workers\". 1 running step will finish first",
                "a: refused",
                "  phase: join-workers",
                "b: still running after 0.0s: join",
                "Failed after 1m 00s: nothing was changed",
            ]
        );
    }

    #[test]
    fn only_the_failing_phase_is_reported_as_failed() {
        let failure = Failure::new("the connection was lost").in_phase("prepare-hosts");
        let events = [
            Event::Failed { failure },
            finished("prepare-hosts", false),
            finished("join-workers", false),
        ];

        let rendered = rendered(events);

        let lines = rendered
            .iter()
            .map(|line| format!("{:?}: {}\n", line.level, line.text));
        insta::assert_snapshot!(lines.collect::<String>());
    }
}
