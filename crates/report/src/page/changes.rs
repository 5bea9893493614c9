//! What a run has changed, with the new values: as a section of the report, and in one line.

use std::collections::BTreeSet;

use phase::plan::{PlannedStep, RecordedEdit};
use phase::step::Loss;
use phase::{Disruption, Effect, Ending, StepKind};

use super::alike::{Alike, alike};
use super::effects::hosts_text;
use super::headline::highlights;
use super::history::{History, Work, disturbed};
use super::markup::Markup;
use crate::impact::Impact;
use crate::phrases::{count, name_hosts};
use crate::plan::Summary;

/// Maximum number of rows, which is one for each host of a large cluster.
const MAX_ROWS: usize = 1000;

/// Maximum number of changes that a summary names.
const MAX_NAMED: usize = 3;

/// Describes the changes of a run in one line, such as `MKE 3.8.8 → 3.8.17`.
pub(crate) fn summary(history: &History) -> String {
    if let Some(command) = &history.direct_command {
        return command.clone();
    }
    let fold = &history.fold;
    let mut parts = vec![pending(history).unwrap_or_else(|| executed(history))];
    if !fold.only().is_empty() {
        parts.push(format!("only {}", name_hosts(&fold.only())));
    }
    if let hosts @ 1.. = fold.excluded.len() {
        parts.push(format!("{} left out", count(hosts, "host")));
    }
    if fold.postponed.is_some() {
        parts.push("removal postponed".to_owned());
    }
    parts.join("; ")
}

/// Counts the steps of a plan that was only shown, unless it has no changes.
fn pending(history: &History) -> Option<String> {
    let is_planned = history.fold.ended.as_ref()?.ending == Ending::Planned;
    let plan = history
        .plan
        .as_ref()
        .filter(|plan| is_planned && plan.has_changes())?;
    Some(format!(
        "{} pending",
        count(Summary::of(plan).carried_out, "step")
    ))
}

/// Names the changes that a run has made or attempted.
fn executed(history: &History) -> String {
    let (done, attempted): (Vec<_>, Vec<_>) = groups(history)
        .into_iter()
        .partition(|group| is_done(history, group));
    let (reverted, attempted): (Vec<_>, Vec<_>) = attempted.into_iter().partition(is_reverted);
    let mut parts = highlights(history);
    // The details of an install would only hide it.
    if !history.has_done(Effect::InstallsMke) {
        let joined = steps(&done).filter(|step| step.has(Effect::Joins));
        if let hosts @ 1.. = BTreeSet::from_iter(joined.map(|step| &step.host)).len() {
            parts.push(format!("{} joined", count(hosts, "host")));
        }
        parts.extend(commands_and_values(&done));
    }
    if parts.is_empty() {
        parts.extend(done.into_iter().map(|group| group.what));
    }
    let mut seen = BTreeSet::new();
    parts.retain(|part| seen.insert(part.clone()));
    // A step also fails if its change has taken effect, and has then broken a workload.
    let reboots = steps(&attempted).filter(|step| step.disruption == Disruption::Reboot);
    let reboots = reboots.map(|step| format!("reboot of {}", step.host));
    let attempted = commands_and_values(&attempted).chain(reboots);
    let attempted = attempted.chain(attempted_losses(history));
    let attempted = attempted.filter(|part| seen.insert(part.clone()));
    parts.extend(attempted.map(|part| format!("{part} (attempted)")));
    let upgrades = steps(&reverted).filter(|step| step.kind == StepKind::Upgrade);
    let reverted = upgrades
        .map(|step| step.what.clone())
        .chain(commands_and_values(&reverted));
    let reverted = reverted.filter(|part| seen.insert(part.clone()));
    parts.extend(reverted.map(|part| format!("{part} (reverted)")));
    match parts.len() {
        0 if history.changes().next().is_none() => "no changes".to_owned(),
        0 if history.changes().all(|work| work.ok == Some(true)) => {
            format!("{} done", count(history.changes().count(), "step"))
        }
        0 => "no change was completed".to_owned(),
        1..=MAX_NAMED => parts.join(", "),
        all => format!(
            "{} and {} more",
            parts[..MAX_NAMED].join(", "),
            all - MAX_NAMED
        ),
    }
}

/// Writes the table of changes, unless there are none.
pub(super) fn write(page: &mut Markup, history: &History) {
    let groups = groups(history);
    if groups.is_empty() {
        return;
    }
    page.tags("<section>\n<h2>Changes</h2>\n");
    page.table(&["Change", "Hosts", "Started", "Result"]);
    for group in groups.iter().take(MAX_ROWS) {
        let first = group.members[0];
        page.tags("<tr><td class=\"long\">").prose(&group.what);
        for edit in &first.step.values {
            page.tags("<div>")
                .element("code", &edit.to_string())
                .tags("</div>");
        }
        page.tags("</td>");
        let members = || group.members.iter();
        let started = members().map(|work| history.writer(work).from_ms).min();
        page.cells(&[
            &hosts_text(&members().flat_map(|work| disturbed(&work.step)).collect()),
            &history.clock().at(started.unwrap_or_default()),
            match history.writer(first).ok {
                _ if first.is_reverted => "reverted",
                Some(true) => "done",
                Some(false) => "failed",
                None => "not finished",
            },
        ]);
        page.tags("</tr>\n");
    }
    page.tags("</tbody></table>\n");
    // A failed restart leaves nothing in effect by itself; its settings have their own row.
    let is_open = |group: &Alike<'_, Work>| {
        let step = &group.members[0].step;
        let is_restart = step.has(Effect::StopsEngine)
            && step.kind != StepKind::Upgrade
            && step.disruption == Disruption::Restart
            && !step.has(Effect::RunsCommand);
        !is_done(history, group) && !is_reverted(group) && !is_restart
    };
    if groups.iter().any(is_open) {
        page.element("p", "A failed or unfinished change may still be in effect.");
    }
    if let more @ 1.. = groups.len().saturating_sub(MAX_ROWS) {
        page.element("p", &format!("The log of the run has {more} more."));
    }
    page.tags("</section>\n");
}

/// Writes the result of `exec` or `upload` on each host.
pub(super) fn write_direct(page: &mut Markup, history: &History) {
    page.tags("<section>\n<h2>Hosts</h2>\n");
    page.table(&["Host", "Result"]);
    for host in history.fold.run.iter().flat_map(|run| &run.hosts) {
        let result = match history.direct_results.get(host) {
            Some(Some(status)) => status.as_str(),
            Some(None) => "not finished",
            None => "not started",
        };
        page.row(&[host, result]);
    }
    page.tags("</tbody></table>\n</section>\n");
}

/// Groups the changes and hooks that have the same values and result on several hosts.
fn groups(history: &History) -> Vec<Alike<'_, Work>> {
    // A drain is undone, and launchpad's own labels mean nothing to a reader.
    let is_listed = |work: &&Work| {
        work.step.kind != StepKind::Record
            && !matches!(Impact::of(&work.step), Impact::Drain | Impact::Return)
    };
    let hooks = history.work.iter().filter(|work| {
        Impact::of(&work.step) == Impact::None && work.step.values.iter().any(is_hook)
    });
    let mut all = Vec::from_iter(history.changes().filter(is_listed).chain(hooks));
    all.sort_by_key(|work| (history.writer(work).from_ms, work.from_ms));
    alike(all, |work| {
        let step = &work.step;
        (
            step.subject(),
            &step.what,
            (&step.values, history.writer(work).ok, work.is_reverted),
        )
    })
}

fn is_done(history: &History, group: &Alike<'_, Work>) -> bool {
    history.writer(group.members[0]).ok == Some(true) && !is_reverted(group)
}

fn is_reverted(group: &Alike<'_, Work>) -> bool {
    group.members[0].is_reverted
}

fn steps<'a>(groups: &'a [Alike<'a, Work>]) -> impl Iterator<Item = &'a PlannedStep> {
    let members = groups.iter().flat_map(|group| &group.members);
    members.map(|work| &work.step)
}

fn commands_and_values<'a>(groups: &'a [Alike<'a, Work>]) -> impl Iterator<Item = String> {
    let commands = steps(groups).filter(|step| step.has(Effect::RunsCommand));
    let edits = steps(groups).flat_map(|step| &step.values);
    let values = edits
        .filter(|edit| !is_hook(edit))
        .map(RecordedEdit::to_string);
    commands.map(|step| step.what.clone()).chain(values)
}

/// Names the destructive steps that have begun, but are not known to have reached their goal.
fn attempted_losses(history: &History) -> impl Iterator<Item = String> {
    history.changes().filter_map(|work| {
        let step = &work.step;
        let is_reached = |loss: &Loss| Some(loss.kind) == history.destroyed_by(work);
        if step.disruption != Disruption::Destroy
            || work.ok == Some(true)
            || step.losses.iter().any(is_reached)
        {
            return None;
        }
        Some(match &step.node_name {
            Some(node) if step.has(Effect::Demotes) => format!("demotion of {node}"),
            Some(node) => format!("removal of {node}"),
            None => step.what.clone(),
        })
    })
}

fn is_hook(edit: &RecordedEdit) -> bool {
    matches!(edit, RecordedEdit::Run { .. })
}
