//! Formats a plan as text for a reviewer. Long lines are wrapped, never cut.

use std::collections::{BTreeSet, HashMap};

use phase::fold::some;
use phase::plan::{Edit, Prediction};
use phase::step::{CLUSTER, REQUESTED};
use phase::{Disruption, Effect, PlanReport, PlannedStep, StepKind, Warning};
use serde_json::Value;

use super::{Detail, Summary, consequences, hops, is_hook};
use crate::fold::Titles;
use crate::line::rows;
use crate::printable::printable;
use crate::style::{Style, Tone};

const COLUMNS: usize = 80;

/// The indentation of a continued line, relative to the start of its text.
const HANGING: &str = "  ";

/// Formats a plan as text, grouped by phase and followed by its consequences and a summary.
pub fn text(plan: &PlanReport, titles: &Titles, style: Style, detail: Detail) -> String {
    let mut page = Page {
        lines: Vec::new(),
        updates: HashMap::new(),
        titles,
        style,
        detail,
    };
    if !plan.cluster.is_empty() {
        let title = format!("Plan for the cluster `{}`:", plan.cluster);
        page.painted(0, Tone::Title, &title);
    }
    if plan.hops.is_empty() {
        page.phases(0, plan);
    }
    for (heading, hop) in hops(plan) {
        page.blank();
        page.painted(0, Tone::Title, &heading);
        page.phases(2, &hop);
    }
    page.blank();
    for risk in plan.risks.iter().filter(|_| detail == Detail::Full) {
        page.painted(0, Tone::Faint, &format!("Workload {risk}: {}", risk.cause));
    }
    page.warnings(plan);
    for line in consequences(plan) {
        page.painted(0, Tone::Warn, &line);
    }
    if !plan.skipped_checks.is_empty() {
        let line = format!("Skipped checks: {}.", plan.skipped_checks.join(", "));
        page.painted(0, Tone::Warn, &line);
    }
    let mut summary = format!("{}.", Summary::of(plan));
    if let Some(first) = summary.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    page.painted(0, Tone::Title, &summary);
    page.lines.join("\n") + "\n"
}

/// A step, and all hosts that have an equal one.
struct Group<'a> {
    step: &'a PlannedStep,
    hosts: Vec<&'a str>,
}

struct Page<'a> {
    lines: Vec<String>,
    /// The first host with each list of updates.
    updates: HashMap<Vec<String>, String>,
    titles: &'a Titles,
    style: Style,
    detail: Detail,
}

impl Page<'_> {
    fn phases(&mut self, indent: usize, plan: &PlanReport) {
        let mut steps = Vec::from_iter(&plan.steps);
        if self.detail == Detail::Short {
            // Logins and waits change nothing.
            steps.retain(|step| is_hook(step) || step.disruption > Disruption::None);
            // A plan with changes never looks empty.
            if !steps.iter().all(|step| is_hook(step) || is_internal(step)) {
                steps.retain(|step| !is_internal(step));
            }
        }
        let mut seen = BTreeSet::new();
        // A reason holds until the next one is given.
        let mut why = REQUESTED;
        for first in steps.iter().filter(|step| seen.insert(&step.phase)) {
            let title = self.titles.of(&first.phase);
            let heading = match std::mem::replace(&mut why, &first.why) == first.why {
                true => title.to_owned(),
                false => format!("{title} ({why})"),
            };
            self.line(indent, None, &heading, (Tone::Title, title));
            let of_phase = steps.iter().filter(|step| step.phase == first.phase);
            let groups = merged(of_phase.copied(), self.detail);
            for block in groups.chunk_by(|one, next| one.hosts == next.hosts) {
                self.block(indent + 2, block, &mut why);
            }
        }
    }

    /// Adds each distinct warning once, with its hosts.
    fn warnings(&mut self, plan: &PlanReport) {
        let mut groups: Vec<(&Warning, Vec<&str>)> = Vec::new();
        let mut places = HashMap::new();
        for warning in &plan.warnings {
            let looks = (&warning.message, &warning.id, warning.host.is_some());
            let place = *places.entry(looks).or_insert(groups.len());
            if place == groups.len() {
                groups.push((warning, Vec::new()));
            }
            groups[place].1.extend(warning.host.as_deref());
        }
        for (first, hosts) in groups {
            let warning = Warning {
                host: first.host.as_ref().map(|_| match self.detail {
                    Detail::Short => some(&hosts),
                    Detail::Full => hosts.join(", "),
                }),
                ..first.clone()
            };
            self.painted(0, Tone::Warn, &format!("Warning: {warning}"));
            // A reviewer needs the way to avoid a risk.
            let is_risk = plan
                .risks
                .iter()
                .any(|risk| warning.id.as_ref() == Some(&risk.id));
            // A hint may contain a command to paste, so it is not wrapped.
            if let Some(hint) = warning
                .hint
                .as_ref()
                .filter(|_| is_risk || self.detail == Detail::Full)
            {
                self.lines.push(format!("  hint: {}", printable(hint)));
            }
        }
    }

    /// Adds consecutive steps of the same hosts.
    fn block<'p>(&mut self, mut indent: usize, block: &[Group<'p>], why: &mut &'p str) {
        let mut hosts = format!("{}: ", sample(&block[0].hosts));
        if block.len() > 1 {
            self.painted(indent, Tone::Normal, &std::mem::take(&mut hosts));
            indent += 2;
        }
        // After a drain, cleanups only return the node to service or report that they have not.
        let is_drained = block.iter().any(|group| is_drain(group.step));
        let shows_cleanup = self.detail == Detail::Full || !is_drained;
        for Group { step, .. } in block {
            self.step(indent, &hosts, step);
            let indent = indent + 4;
            if std::mem::replace(why, &step.why) != step.why {
                self.painted(indent, Tone::Faint, &format!("why: {why}"));
            }
            if let Some(text) = disrupted_hosts(step) {
                self.painted(indent, Tone::Normal, &text);
            }
            for edit in &step.edits {
                self.edit(indent, edit);
            }
            if let Some(cleanup) = step.cleanup.as_ref().filter(|_| shows_cleanup) {
                self.painted(indent, Tone::Faint, &format!("on failure: {cleanup}"));
            }
            if self.detail == Detail::Full {
                self.predictions(indent, step);
            }
        }
    }

    fn predictions(&mut self, indent: usize, step: &PlannedStep) {
        let line =
            |one: &Prediction| format!("{}: {} → {}", one.fact, fact(&one.from), fact(&one.to));
        let (packages, others): (Vec<_>, Vec<_>) =
            step.predicts.iter().partition(|one| step.is_update(one));
        let mut lines: Vec<String> = packages.into_iter().map(line).collect();
        // Most hosts get the same updates, and there may be hundreds.
        if lines.len() > 1 {
            let first = self
                .updates
                .entry(lines.clone())
                .or_insert_with(|| step.host.clone());
            if *first != step.host {
                lines = vec![format!("packages: the same versions as on {first}")];
            }
        }
        for text in others.into_iter().map(line).chain(lines) {
            self.painted(indent, Tone::Faint, &text);
        }
    }

    fn step(&mut self, indent: usize, hosts: &str, step: &PlannedStep) {
        let mark = match (step.disruption, step.kind) {
            (Disruption::None, _) => '>',
            (Disruption::Destroy, _) | (_, StepKind::Remove) => '-',
            (_, StepKind::Add | StepKind::Backup | StepKind::Lookup) => '+',
            _ => '~',
        };
        let tone = match step.disruption {
            Disruption::None | Disruption::Live => Tone::Faint,
            Disruption::Restart | Disruption::Reboot => Tone::Warn,
            Disruption::Destroy => Tone::Bad,
        };
        let is_notable = step.disruption > Disruption::Live && !is_drain(step);
        let tag = match is_notable || self.detail == Detail::Full {
            true => format!("[{}]", step.disruption),
            false => String::new(),
        };
        let text = format!("{hosts}{} {tag}", step.what);
        self.line(indent, Some(mark), &text, (tone, &tag));
    }

    fn edit(&mut self, indent: usize, edit: &Edit) {
        let (mark, text) = match edit {
            Edit::Add { name, to } => ('+', format!("{name}: {}", value(to))),
            Edit::Change { name, from, to } => {
                ('~', format!("{name}: {} → {}", value(from), value(to)))
            }
            Edit::Remove { name, from } => match from {
                Some(from) => ('-', format!("{name}: {}", value(from))),
                None => ('-', name.clone()),
            },
            Edit::Run { command } => ('$', command.clone()),
        };
        let mut mark = Some(mark);
        for line in text.lines() {
            let mark = mark.take().unwrap_or(' ');
            self.line(indent, Some(mark), line, (Tone::Normal, ""));
        }
    }

    fn blank(&mut self) {
        if !self.lines.is_empty() {
            self.lines.push(String::new());
        }
    }

    fn painted(&mut self, indent: usize, tone: Tone, text: &str) {
        let lines = rows(&printable(text), COLUMNS - indent, HANGING);
        let paint = |line: &String| format!("{:indent$}{}", "", self.style.paint(tone, line));
        self.lines.extend(lines.iter().map(paint));
    }

    /// Adds a line that may have a mark, and paints one part of its text.
    fn line(&mut self, indent: usize, mark: Option<char>, text: &str, (tone, part): (Tone, &str)) {
        let width = indent + mark.map_or(0, |_| 2);
        let mut lead = mark.map_or_else(String::new, |mark| {
            let tone = match mark {
                '+' => Tone::Good,
                '~' => Tone::Warn,
                '-' => Tone::Bad,
                _ => Tone::Normal,
            };
            self.style.paint(tone, &mark.to_string()) + " "
        });
        lead.insert_str(0, &" ".repeat(indent));
        for line in rows(&printable(text), COLUMNS - width, HANGING) {
            let line = line.replacen(part, &self.style.paint(tone, part), 1);
            let lead = std::mem::replace(&mut lead, " ".repeat(width));
            self.lines
                .push(format!("{lead}{line}").trim_end().to_owned());
        }
    }
}

/// Names the hosts that a step disrupts, other than its subject.
fn disrupted_hosts(step: &PlannedStep) -> Option<String> {
    let mut hosts = Vec::from_iter(step.also.iter().map(String::as_str));
    if step.target != CLUSTER {
        return (!hosts.is_empty()).then(|| format!("also on: {}", some(&hosts)));
    }
    hosts.push(&step.host);
    hosts.sort_by(|one, other| phase::natural_order(one, other));
    // The manager that a swarm is forced on decides which state survives.
    (hosts.len() > 1 || step.has(Effect::ForcesSwarm)).then(|| format!("on: {}", some(&hosts)))
}

/// Names hosts. Of a large group, a few examples say as much as five, and leave room for the step.
fn sample(hosts: &[&str]) -> String {
    match hosts.len() {
        ..=20 => some(hosts),
        all => format!("{} and {} more", hosts[..3].join(", "), all - 3),
    }
}

fn value(text: &str) -> &str {
    if text.is_empty() { "\"\"" } else { text }
}

fn fact(fact: &Value) -> String {
    match fact {
        Value::Null => "none".to_owned(),
        Value::String(text) => value(text).to_owned(),
        other => other.to_string(),
    }
}

/// Groups the steps that look the same except for their host. At full detail, steps are not grouped
/// and stay in execution order.
fn merged<'a>(steps: impl Iterator<Item = &'a PlannedStep>, detail: Detail) -> Vec<Group<'a>> {
    let mut groups: Vec<Group<'a>> = Vec::new();
    let mut places = HashMap::new();
    // Hosts with other hooks are not grouped, so that each hook keeps its place among the steps.
    let steps = Vec::from_iter(steps);
    let mut hooks: HashMap<&str, Vec<&[Edit]>> = HashMap::new();
    for step in steps.iter().filter(|step| step.has(Effect::RunsHooks)) {
        hooks.entry(&step.host).or_default().push(&step.edits);
    }
    for (index, step) in steps.into_iter().enumerate() {
        let own = (detail == Detail::Full).then_some(index);
        let looks = (&step.what, &step.why, &step.also, &step.edits);
        let place = *places
            .entry((looks, step.disruption, own, hooks.get(step.host.as_str())))
            .or_insert_with(|| {
                let hosts = Vec::new();
                groups.push(Group { step, hosts });
                groups.len() - 1
            });
        groups[place].hosts.push(step.subject());
    }
    groups
}

/// Returns whether a step only serves launchpad itself, and affects no workload.
fn is_internal(step: &PlannedStep) -> bool {
    matches!(step.kind, StepKind::Record | StepKind::Lookup) && step.disruption <= Disruption::Live
}

/// Returns whether a step only drains a host, as opposed to removing its node.
fn is_drain(step: &PlannedStep) -> bool {
    step.has(Effect::Drains) && step.losses.is_empty()
}
