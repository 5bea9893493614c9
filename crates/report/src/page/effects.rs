//! Report sections on the effects of a run: disruptions, MKE API outages, versions and the plan.

use std::collections::BTreeSet;

use phase::{Disruption, Effect, PlanReport};

use super::alike::alike;
use super::history::{Component, History, Work, disturbed};
use super::markup::Markup;
use super::releases;
use crate::elapsed::Elapsed;
use crate::impact::effect;
use crate::phrases::name_hosts;

/// Maximum number of rows in a table.
const MAX_ROWS: usize = 200;

/// In a shorter run, the timeline shows well enough where the time has gone.
const LONG_RUN_MS: u64 = 10 * 60 * 1000;

/// Writes the sections on disruptions, versions and the slowest steps.
pub(super) fn write(page: &mut Markup, history: &History) {
    write_disturbance(page, history);
    write_versions(page, history);
    write_slowest(page, history);
}

fn write_disturbance(page: &mut Markup, history: &History) {
    let disturbing = |work: &&Work| work.step.disruption > Disruption::Live;
    let groups = alike(history.work.iter().filter(disturbing), |work| {
        let step = &work.step;
        let hop = history.hop_at(work.from_ms);
        (
            step.subject(),
            &step.what,
            (&step.phase, step.disruption, hop),
        )
    });
    if groups.is_empty() && history.outages().is_empty() {
        return;
    }
    page.tags("<section>\n<h2>What was disturbed</h2>\n");
    if let Some(text) = availability(history) {
        page.element("p", &text).tags("\n");
    }
    if groups.is_empty() {
        page.tags("</section>\n");
        return;
    }
    page.table(&["What", "Effect", "Hosts", "When", "Longest"]);
    for group in groups.iter().take(MAX_ROWS) {
        let end = |work: &&Work| work.to_ms.unwrap_or(history.duration_ms());
        let from = group
            .members
            .iter()
            .map(|work| work.from_ms)
            .min()
            .unwrap_or(0);
        let to = group.members.iter().map(end).max().unwrap_or(0);
        let longest = group
            .members
            .iter()
            .map(|work| end(work).saturating_sub(work.from_ms))
            .max();
        let hosts: BTreeSet<&str> = group
            .members
            .iter()
            .flat_map(|work| disturbed(&work.step))
            .collect();
        page.row(&[
            &group.what,
            effect(&group.members[0].step),
            &hosts_text(&hosts),
            &format!("{} to {}", history.clock().at(from), history.clock().at(to)),
            &Elapsed(longest.unwrap_or(0)).to_string(),
        ]);
    }
    page.tags("</tbody></table>\n");
    page.tags("</section>\n");
}

/// Describes the availability of the MKE API, as observed by the health checks.
fn availability(history: &History) -> Option<String> {
    let (outages, clock) = (history.outages(), history.clock());
    if !outages.is_empty() {
        let all: Vec<String> = outages
            .iter()
            .map(|(from, to)| format!("{} (from {})", Elapsed(to - from), clock.at(*from)))
            .collect();
        return Some(format!(
            "Health checks saw the MKE API down on all managers for {}. An outage may have begun \
             before the first check that saw it.",
            all.join(", ")
        ));
    }
    if let Some(work) = history.unobserved_outage() {
        return Some(unobserved(history, work));
    }
    Some(match history.answers_since()? {
        0 => "At each health check, the MKE API answered on at least one manager.".to_owned(),
        since => format!("The MKE API first answered at {}.", clock.at(since)),
    })
}

/// Describes the availability of the MKE API after a step that no health check has accompanied.
fn unobserved(history: &History, work: &Work) -> String {
    let (from, to) = history.period(work);
    let is_removed = work.step.has(Effect::RemovesMke) && work.ok == Some(true);
    let is_restored = history.has_done(Effect::RestoresMke);
    let time = |at_ms| history.clock().at(at_ms);
    let between = format!("between {} and {}", time(from), time(to));
    match (is_removed, history.answer_after(to).map(time)) {
        (true, Some(back)) => format!(
            "The MKE API went down {between}, when MKE was uninstalled. It was seen again at {back}."
        ),
        (true, None) if !is_restored => {
            format!("The MKE API went down permanently {between}, when MKE was uninstalled.")
        }
        (false, Some(back)) => {
            format!("The MKE API may have been down until {back}, when it first answered.")
        }
        (_, None) => "The MKE API may have been down: the run recorded no answer.".to_owned(),
    }
}

fn write_versions(page: &mut Markup, history: &History) {
    let rows = history.versions();
    if rows.iter().all(|row| row.change.before == row.change.after)
        && releases::changed(history).is_empty()
    {
        return;
    }
    page.tags("<section>\n<h2>Versions</h2>\n");
    page.table(&["Component", "Before", "After", "Hosts"]);
    let of_mke = rows.iter().filter(|row| row.component == Component::Mke);
    let is_one_mke = of_mke.count() == 1;
    for row in rows.iter().take(MAX_ROWS) {
        let (name, is_restored) = match row.component {
            Component::Engine => ("Container engine", false),
            Component::Mke => ("MKE", history.has_done(Effect::RestoresMke)),
            Component::Msr => ("MSR", history.has_done(Effect::RestoresMsr)),
        };
        let change = &row.change;
        let after = match &change.after {
            Some(after) if is_restored => format!("{after}, restored"),
            after if *after == change.before => "unchanged".to_owned(),
            Some(after) => after.clone(),
            None => "removed".to_owned(),
        };
        let before = change.before.as_deref().unwrap_or("not installed");
        let hosts = row.hosts.iter().map(String::as_str).collect();
        // Nodes that join get the cluster's MKE version, and are not queried again afterwards.
        let hosts = match is_one_mke && row.component == Component::Mke {
            true => "the whole cluster".to_owned(),
            false => hosts_text(&hosts),
        };
        page.row(&[name, before, &after, &hosts]);
    }
    page.tags("</tbody></table>\n</section>\n");
}

fn write_slowest(page: &mut Markup, history: &History) {
    const SHOWN: usize = 10;
    let took = |work: &Work| {
        work.to_ms
            .unwrap_or(history.duration_ms())
            .saturating_sub(work.from_ms)
    };
    let mut slowest: Vec<&Work> = history
        .work
        .iter()
        .filter(|work| took(work) >= 1000)
        .collect();
    slowest.sort_by_key(|work| std::cmp::Reverse(took(work)));
    if slowest.is_empty() || history.duration_ms() < LONG_RUN_MS {
        return;
    }
    page.tags("<section>\n<h2>Slowest steps</h2>\n");
    page.table(&["Took", "Host", "Step", "Phase"]);
    for work in slowest.into_iter().take(SHOWN) {
        let step = &work.step;
        let took = Elapsed(took(work)).to_string();
        page.row(&[
            &took,
            step.subject(),
            &step.what,
            history.fold.titles.of(&step.phase),
        ]);
    }
    page.tags("</tbody></table>\n</section>\n");
}

/// Writes the plan, if it has steps.
pub(super) fn write_plan(page: &mut Markup, history: &History) {
    let Some(plan) = history.plan.as_ref().filter(|plan| !plan.steps.is_empty()) else {
        return;
    };
    page.tags("<section>\n<h2>The plan</h2>\n");
    for line in consequences(history, plan) {
        page.tags("<p>").prose(&line).tags("</p>");
    }
    page.tags(if history.work.is_empty() {
        "<details open>"
    } else {
        "<details>"
    });
    let summary = crate::plan::Summary::of(plan);
    page.element("summary", &summary.to_string());
    page.table(&["Phase", "What", "Hosts", "Why", "Effect"]);
    let groups = alike(&plan.steps, |step| {
        (
            step.subject(),
            &step.what,
            (&step.phase, &step.why, step.disruption),
        )
    });
    for group in groups.iter().take(MAX_ROWS) {
        let step = group.members[0];
        let hosts = group.members.iter().map(|step| step.subject()).collect();
        page.row(&[
            history.fold.titles.of(&step.phase),
            &group.what,
            &hosts_text(&hosts),
            &step.why,
            effect(step),
        ]);
    }
    page.tags("</tbody></table>\n</details>\n");
    page.tags("</section>\n");
}

/// Returns the consequences of a plan, without notices such as "not tested yet" of the checks and
/// preparations that have run since.
fn consequences(history: &History, plan: &PlanReport) -> Vec<String> {
    let started = BTreeSet::from_iter(history.work.iter().map(|work| &work.step.phase));
    let mut plan = plan.clone();
    for step in &mut plan.steps {
        if step.disruption <= Disruption::Live && started.contains(&step.phase) {
            step.notices.clear();
        }
    }
    crate::plan::consequences(&plan)
}

/// Lists hosts, prefixed with their count if the list is truncated.
pub(super) fn hosts_text(hosts: &BTreeSet<&str>) -> String {
    let mut names: Vec<&str> = hosts.iter().copied().collect();
    names.sort_by(|one, other| phase::natural_order(one, other));
    match names.len() {
        0..=5 => name_hosts(&names),
        many => format!("{many}: {}", name_hosts(&names)),
    }
}
