//! Report sections on failures, excluded hosts, remaining steps and warnings.

use std::collections::{BTreeMap, BTreeSet};

use phase::{Ending, Failure};

use super::effects::hosts_text;
use super::history::{History, WarningGroup};
use super::markup::Markup;
use crate::errors::{Group, group};
use crate::phrases::{count, name_hosts, with_id};

/// Maximum number of distinct failures shown.
const MAX_FAILURES: usize = 50;

/// Writes the failures, if there are any.
pub(super) fn write(page: &mut Markup, history: &History) {
    let excluded: Vec<Failure> = history
        .fold
        .excluded
        .iter()
        .map(|(host, failure)| failure.clone().on_host(host))
        .collect();
    let failures = group(&history.fold.failures);
    let left_out = group(&excluded);
    if failures.is_empty() && left_out.is_empty() {
        return;
    }
    page.tags("<section>\n<h2>What went wrong</h2>\n");
    let all = failures.iter().map(|one| (one, "failed"));
    let all = all.chain(left_out.iter().map(|one| (one, "excluded")));
    let more = (failures.len() + left_out.len()).saturating_sub(MAX_FAILURES);
    for (group, kind) in all.take(MAX_FAILURES) {
        write_group(page, history, group, kind);
    }
    if more > 0 {
        page.element("p", &format!("{more} more are in the log of the run."));
    }
    page.tags("</section>\n");
}

fn write_group(page: &mut Markup, history: &History, group: &Group<'_>, kind: &'static str) {
    let failure = group.failure;
    page.tags("<article class=\"problem\">\n<h3>")
        .prose(&with_id(&failure.message, failure.id.as_deref()));
    page.tags("</h3>\n<dl>");
    if !group.hosts.is_empty() {
        let label = if kind == "excluded" {
            "Left out"
        } else {
            "Host"
        };
        entry(page, label, &name_hosts(&group.hosts));
    }
    let first_failures = group
        .hosts
        .iter()
        .filter_map(|host| history.first_failures.get(*host));
    if let Some((at_ms, _)) = first_failures.min() {
        entry(page, "Time", &history.clock().at(*at_ms));
    }
    if let Some(phase) = &failure.phase {
        entry(page, "Phase", history.fold.titles.of(phase));
    }
    for cause in &failure.causes {
        entry(page, "Cause", cause);
    }
    if let Some(command) = &failure.command {
        entry(
            page,
            "Command",
            &format!("{} ({})", command.command, command.status),
        );
    }
    if let Some(hint) = &failure.hint {
        page.tags("<div class=\"hint\"><dt>Next step</dt><dd>")
            .prose(hint);
        page.tags("</dd></div>");
    }
    page.tags("</dl>\n");
    write_output(page, history, group);
    page.tags("</article>\n");
}

fn entry(page: &mut Markup, name: &'static str, value: &str) {
    page.tags("<div><dt>")
        .tags(name)
        .tags("</dt><dd>")
        .prose(value)
        .tags("</dd></div>");
}

/// Writes the last output of the group's first host: the lines stored in the failure, or else the
/// output of the host's last failed command.
fn write_output(page: &mut Markup, history: &History, group: &Group<'_>) {
    let of_failure = group
        .failure
        .command
        .iter()
        .flat_map(|command| command.stdout_tail.iter().chain(&command.stderr_tail));
    let mut lines: Vec<&str> = of_failure.map(String::as_str).collect();
    let host = group.hosts.first().copied().unwrap_or_default();
    if lines.is_empty() {
        let tail = history.tails.get(host);
        lines.extend(tail.iter().flat_map(|tail| &tail.lines).map(String::as_str));
    }
    if lines.is_empty() {
        return;
    }
    page.tags("<figure><figcaption>Last output");
    if group.hosts.len() > 1 {
        page.tags(" of ").text(host);
    }
    page.tags("</figcaption><pre>");
    for line in lines {
        page.text(line).tags("\n");
    }
    page.tags("</pre></figure>\n");
}

/// Writes the planned steps that were not completed. Writes nothing for a successful run or a dry
/// run.
pub(super) fn write_left(page: &mut Markup, history: &History) {
    let ending = history.fold.ended.as_ref().map(|ended| ended.ending);
    let Some(plan) = history.plan.as_ref() else {
        return;
    };
    if matches!(ending, Some(Ending::Done | Ending::Planned)) {
        return;
    }
    let mut done: BTreeMap<(&str, &str), usize> = BTreeMap::new();
    for work in history.work.iter().filter(|work| work.ok == Some(true)) {
        *done
            .entry((&work.step.phase, work.step.subject()))
            .or_default() += 1;
    }
    let mut phases: Vec<&str> = Vec::new();
    let mut left: BTreeMap<&str, (usize, BTreeSet<&str>)> = BTreeMap::new();
    for step in &plan.steps {
        if let Some(more) = done.get_mut(&(step.phase.as_str(), step.subject()))
            && *more > 0
        {
            *more -= 1;
            continue;
        }
        let (steps, hosts) = left.entry(&step.phase).or_insert_with(|| {
            phases.push(&step.phase);
            (0, BTreeSet::new())
        });
        *steps += 1;
        hosts.insert(step.subject());
    }
    if phases.is_empty() {
        return;
    }
    page.tags("<section>\n<h2>What is left to do</h2>\n");
    page.table(&["Phase", "Left", "Hosts"]);
    for phase in phases {
        let (steps, hosts) = &left[phase];
        let hosts = hosts_text(hosts);
        page.row(&[
            history.fold.titles.of(phase),
            &count(*steps, "step"),
            &hosts,
        ]);
    }
    page.tags("</tbody></table>\n</section>\n");
}

/// Writes the warnings, if there are any.
pub(super) fn write_warnings(page: &mut Markup, history: &History) {
    if history.warnings.is_empty() {
        return;
    }
    page.tags("<section>\n<h2>Warnings</h2>\n<ul>\n");
    for WarningGroup {
        message,
        hint,
        hosts,
    } in &history.warnings
    {
        page.tags("<li>");
        if !hosts.is_empty() {
            let hosts: Vec<&str> = hosts.iter().map(String::as_str).collect();
            page.text(&name_hosts(&hosts)).tags(": ");
        }
        page.prose(message);
        if let Some(hint) = hint {
            page.tags("<br><span class=\"hint\">")
                .prose(hint)
                .tags("</span>");
        }
        page.tags("</li>\n");
    }
    page.tags("</ul>\n</section>\n");
}
