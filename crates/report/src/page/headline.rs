//! The report header: result, changes, duration and next step.

use phase::{Disruption, Effect, Ending, LossKind};

use super::RunStatus;
use super::history::{History, Work};
use super::hosts::{self, HostResult};
use super::markup::Markup;
use super::releases;
use crate::elapsed::Elapsed;
use crate::fold::time_of;
use crate::phrases::{count, counted_hosts};

/// The colour of the result badge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Badge {
    Good,
    Neutral,
    Bad,
}

/// Returns the title of the page.
pub(super) fn title(history: &History, circumstances: RunStatus) -> String {
    let (_, verdict) = verdict(history, circumstances);
    format!("{}: {verdict}", subject(history, circumstances))
}

/// Writes the header of the page.
pub(super) fn write(page: &mut Markup, history: &History, circumstances: RunStatus) {
    let (badge, verdict) = verdict(history, circumstances);
    page.tags("<header>\n")
        .element("p", &subject(history, circumstances));
    page.tags("<h1><span class=\"badge ").tags(match badge {
        Badge::Good => "good\">",
        Badge::Neutral => "neutral\">",
        Badge::Bad => "bad\">",
    });
    page.text(&verdict)
        .tags("</span> ")
        .text(&outcome(history))
        .tags("</h1>\n");
    match &history.direct_command {
        Some(command) => page.element("pre", command).tags("\n"),
        None => page
            .tags("<p class=\"next\">")
            .prose(&next(history, circumstances))
            .tags("</p>\n"),
    };
    let drained = history.fold.drained();
    if !drained.is_empty() {
        page.tags("<p class=\"next\"><strong>Still drained:</strong> ");
        page.text(&drained.join(", ")).tags("</p>\n");
    }
    for next in history.fold.next() {
        page.element("p", &format!("{}:", next.why));
        page.element("pre", &next.command).tags("\n");
    }
    page.tags("<dl>");
    for (name, value) in facts(history, circumstances) {
        page.tags("<div><dt>")
            .tags(name)
            .tags("</dt><dd>")
            .text(&value);
        page.tags("</dd></div>");
    }
    page.tags("</dl>\n</header>\n");
}

fn subject(history: &History, circumstances: RunStatus) -> String {
    match &history.fold.run {
        Some(run) if circumstances.is_rehearsal => {
            format!("rehearsal of {} for cluster {}", run.command, run.cluster)
        }
        Some(run) => format!("launchpad {} on cluster {}", run.command, run.cluster),
        None => "a run of launchpad".to_owned(),
    }
}

fn verdict(history: &History, circumstances: RunStatus) -> (Badge, String) {
    let (badge, text) = match history.fold.ended.as_ref().map(|ended| ended.ending) {
        Some(Ending::Done) => (Badge::Good, "Done"),
        Some(Ending::Planned) => (Badge::Neutral, "Planned"),
        Some(Ending::Partial) => (Badge::Bad, "Done in part"),
        Some(Ending::Failed) => (Badge::Bad, "Failed"),
        Some(Ending::Interrupted) => (Badge::Bad, "Interrupted"),
        Some(Ending::Panicked) => (Badge::Bad, "launchpad failed"),
        None if circumstances.is_running => (Badge::Neutral, "In progress"),
        None => (Badge::Bad, "Cut off"),
    };
    (badge, text.to_owned())
}

fn outcome(history: &History) -> String {
    let took = Elapsed(history.duration_ms());
    let all = history.fold.run.as_ref().map_or(0, |run| run.hosts.len());
    if history.is_direct() {
        return format!(
            "after {took} on {}",
            count(history.direct_hosts().count(), "host")
        );
    }
    let results = hosts::results(history);
    let with_images = results.iter().filter(|one| one.1 == HostResult::Images);
    // A step that has failed or is unfinished may have made a part of its change.
    let has_begun = history.changes().any(|work| work.ok != Some(true));
    let highlights = highlights(history);
    let mut changed = match count_changed_hosts(history) {
        0 if has_begun && highlights.is_empty() => "no change was completed".to_owned(),
        0 if has_begun => "no other change was completed".to_owned(),
        0 if history.work.is_empty() => "nothing was changed".to_owned(),
        0 => "no host changed".to_owned(),
        changed if changed == all => format!("{} changed", count(all, "host")),
        changed => format!("{changed} of {} changed", count(all, "host")),
    };
    if let only @ 1.. = with_images.count() {
        changed = format!("{changed}, {} only received images", count(only, "host"));
    }
    if !highlights.is_empty() {
        changed = format!("{}; {changed}", highlights.join(", "));
    }
    match history.fold.ended.as_ref().map(|ended| ended.ending) {
        Some(Ending::Done | Ending::Planned) => format!("in {took}: {changed}"),
        _ => format!("after {took}: {changed}"),
    }
}

/// Leaves out the removed nodes that are not among the hosts of the run.
fn count_changed_hosts(history: &History) -> usize {
    let mut changed = history.changed_hosts();
    for work in &history.work {
        if work.step.disruption == Disruption::Destroy
            && let Some(node) = &work.step.node_name
            && let Some(run) = &history.fold.run
            && !run.hosts.contains(node)
        {
            changed.remove(node.as_str());
        }
    }
    changed.len()
}

/// Names the most important completed changes, starting with the versions.
pub(super) fn highlights(history: &History) -> Vec<String> {
    let done = history.work.iter().filter(|work| work.ok == Some(true));
    let steps = Vec::from_iter(done.map(|work| &work.step));
    let mut all = releases::changed(history);
    // The step that finishes an interrupted restore has no effect of its own.
    if steps.iter().any(|step| step.phase == "restore-swarm") {
        all.insert(0, "swarm restored".to_owned());
    }
    if let Some(backup) = &history.restored_backup
        && let Some(first) = all.iter_mut().find(|text| text.ends_with(" restored"))
    {
        *first = format!("{first} from {backup}");
    }
    if history.has_done(Effect::ForcesSwarm) {
        all.push("new swarm forced".to_owned());
    }
    for (kind, noun, verb) in [
        (LossKind::Manager, "manager", "removed"),
        (LossKind::ManagerRole, "manager", "demoted"),
        (LossKind::Worker, "worker", "removed"),
        (LossKind::MsrReplica, "MSR replica", "removed"),
    ] {
        let of_nodes = history
            .work
            .iter()
            .filter(|work| work.step.node_name.is_some());
        let losses = of_nodes.flat_map(|work| losses(history, work));
        if let number @ 1.. = losses.filter(|lost| *lost == kind).count() {
            all.push(format!("{} {verb}", count(number, noun)));
        }
    }
    let reboots = steps
        .iter()
        .filter(|step| step.disruption == Disruption::Reboot);
    if let number @ 1.. = reboots.count() {
        all.push(count(number, "reboot"));
    }
    // Before a change, a backup is only a precaution.
    if history.has_done(Effect::BacksUp) && history.changes().next().is_none() {
        all.push("backup made".to_owned());
    }
    all
}

/// Returns what a step has destroyed, whether or not it has succeeded.
fn losses(history: &History, work: &Work) -> Vec<LossKind> {
    let declared = work.step.losses.iter().map(|loss| loss.kind);
    match history.destroyed_by(work) {
        // A removal that stops after the demotion has not declared this loss.
        Some(LossKind::ManagerRole) => vec![LossKind::ManagerRole],
        None if work.ok != Some(true) => Vec::new(),
        Some(_) | None => declared.collect(),
    }
}

/// Returns the next step for the user.
fn next(history: &History, circumstances: RunStatus) -> String {
    if circumstances.is_rehearsal {
        return "This run used simulated hosts. Your hosts were not contacted.".to_owned();
    }
    let run = history.fold.run.as_ref();
    // The events do not record the flags, without which a command may reach another cluster.
    let again = if run.is_none_or(|run| run.is_resumable) {
        "run the same command again: it continues from where this run stopped.".to_owned()
    } else if history.fold.next().is_empty() {
        "repeat the command with `--resume`: without that flag, it does not skip hosts that are done.".to_owned()
    } else {
        "run the following commands.".to_owned()
    };
    let excluded: Vec<&str> = history
        .fold
        .excluded
        .iter()
        .map(|(host, _)| host.as_str())
        .collect();
    match history.fold.ended.as_ref().map(|ended| ended.ending) {
        Some(Ending::Done) if history.has_done(Effect::ForcesSwarm) => {
            "The swarm is recovered. Replace the lost managers in the configuration, and apply it."
                .to_owned()
        }
        Some(Ending::Done) => {
            limits(history).unwrap_or_else(|| "Nothing is left to do.".to_owned())
        }
        Some(Ending::Planned) => planned(history),
        Some(Ending::Partial) => format!(
            "Left out: {}. Repair them, then {again}",
            counted_hosts(&excluded)
        ),
        Some(Ending::Failed) => format!("Correct the cause below, then {again}"),
        Some(Ending::Panicked) => {
            format!("Report this as a bug, with the log of the run. Then {again}")
        }
        None if circumstances.is_running => "This page shows the run up to now.".to_owned(),
        Some(Ending::Interrupted) | None => {
            let left = unfinished(history);
            match left.is_empty() {
                true => format!("To finish, {again}"),
                false => format!(
                    "Steps were running on {}. To finish, {again}",
                    counted_hosts(&left)
                ),
            }
        }
    }
}

/// Returns the result of a run that has only read from hosts.
fn planned(history: &History) -> String {
    let Some(plan) = &history.plan else {
        return "Nothing was changed.".to_owned();
    };
    let limits = limits(history);
    let result = if plan.has_changes() {
        "The plan is at the end of this page. Nothing was changed."
    } else if limits.is_some() {
        "The plan is empty."
    } else if history.is_plan_of_configuration() {
        "The cluster matches the configuration."
    } else {
        "Nothing was changed."
    };
    limits.map_or_else(|| result.to_owned(), |limits| format!("{result} {limits}"))
}

/// Says which hosts or changes a successful run has not covered, if any.
fn limits(history: &History) -> Option<String> {
    let fold = &history.fold;
    let mut sentences = Vec::new();
    let only = fold.only();
    if !only.is_empty() {
        sentences.push(format!(
            "`--only` limited this run to {}. Other hosts may still need changes.",
            counted_hosts(&only)
        ));
    }
    let excluded = Vec::from_iter(fold.excluded.iter().map(|(host, _)| host.as_str()));
    if !excluded.is_empty() {
        sentences.push(format!("Left out: {}.", counted_hosts(&excluded)));
    }
    sentences.extend(fold.postponed.clone());
    (!sentences.is_empty()).then(|| sentences.join(" "))
}

/// Returns the hosts with an unfinished step.
fn unfinished(history: &History) -> Vec<&str> {
    let open = history.work.iter().filter(|work| work.ok.is_none());
    let mut hosts: Vec<&str> = open.map(|work| work.step.host.as_str()).collect();
    hosts.sort_by(|one, other| phase::natural_order(one, other));
    hosts.dedup();
    hosts
}

fn facts(history: &History, circumstances: RunStatus) -> Vec<(&'static str, String)> {
    let mut facts = Vec::new();
    let (run, ended) = (history.fold.run.as_ref(), history.fold.ended.as_ref());
    facts.extend(run.and_then(|run| Some(("Operator", run.operator.clone()?))));
    let time = |at_ms| {
        let time = time_of(history.fold.started_at(), at_ms)?;
        Some(time.strftime("%Y-%m-%d %H:%M:%S UTC").to_string())
    };
    facts.extend(time(0).map(|time| ("Started", time)));
    facts.extend(ended.and_then(|ended| Some(("Ended", time(ended.duration_ms)?))));
    facts.push(("Duration", Elapsed(history.duration_ms()).to_string()));
    if !history.is_direct() {
        facts.push(("Steps", steps(history)));
    }
    let plan = history.plan.as_ref();
    if let Some(plan) = plan.filter(|plan| !plan.skipped_checks.is_empty()) {
        facts.push(("Skipped checks", plan.skipped_checks.join(", ")));
    }
    let away = history.outage_ms();
    if away > 0 {
        facts.push(("MKE API seen down", Elapsed(away).to_string()));
    }
    if let Some(run) = run {
        facts.push(("Run", run.id.clone()));
        facts.push(("launchpad", run.version.clone()));
    }
    let backups = ended.into_iter().flat_map(|ended| &ended.backups);
    facts.extend(backups.map(|file| ("Backup", file.clone())));
    if circumstances.unread > 0 {
        let lines = usize::try_from(circumstances.unread).unwrap_or(usize::MAX);
        facts.push((
            "Not understood",
            format!("{} of the log", count(lines, "line")),
        ));
    }
    facts
}

/// Formats the numbers of completed and planned steps.
fn steps(history: &History) -> String {
    let done = history
        .work
        .iter()
        .filter(|work| work.ok == Some(true))
        .count();
    let planned = history.plan.as_ref().map_or(0, |plan| plan.steps.len());
    let changing = history.plan.as_ref().map_or(0, |plan| {
        let steps = plan.steps.iter();
        steps
            .filter(|step| step.disruption > Disruption::None)
            .count()
    });
    match history.fold.ended.as_ref().map(|ended| ended.ending) {
        Some(Ending::Done) => format!("{done} done"),
        Some(Ending::Planned) => format!("{changing} planned"),
        _ => format!("{done} of {} done", planned.max(done)),
    }
}
