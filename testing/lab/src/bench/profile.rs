//! Shows how long each guard of a run has waited. Each guard polls with commands of its own, so the events tell.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use anyhow::Result;
use serde_json::Value;

/// The guards, each with the beginnings of its commands and progress messages.
const GUARDS: &[(&str, &[&str])] = &[
    ("earlier work", &["look for an earlier command"]),
    ("container start", &["test the start of a container"]),
    ("network", &["test the overlay network"]),
    ("mounts", &["read the mount", "read the file systems"]),
    ("labels", &["read nodes of", "change nodes of"]),
    ("drain", &["read the tasks of the node"]),
    ("managers", &["check the health of the manager"]),
    ("etcd", &["read the state of etcd"]),
    ("kubelet", &["waiting for the node to be ready in Kub"]),
    ("facts, for quorums and results", &["gather facts"]),
    (
        "workloads, with their settle time",
        &[
            "list the containers",
            "read the services",
            "read the specifications",
            "confirming that the workloads",
        ],
    ),
];

/// The time in which no command runs, and no guard polls.
const IDLE: &str = "MKE's API, or launchpad itself";

/// Shorter items are left out.
const LEAST_MS: u64 = 200;

/// A command, or the message of a guard that waits without one.
struct Span<'e> {
    /// The guard, or else the command's title.
    owner: &'e str,
    start_ms: u64,
    end_ms: u64,
}

/// Returns the seconds of each guard and of each other command, longest first. They add up to the run's duration.
pub(super) fn of(events: &str) -> Result<String> {
    let events = events.lines().map(serde_json::from_str);
    let events = events.collect::<Result<Vec<Value>, _>>()?;
    let mut spent: Vec<_> = attribute(&spans(&events)).into_iter().collect();
    spent.retain(|(_, ms)| *ms >= LEAST_MS);
    spent.sort_by_key(|(_, ms)| Reverse(*ms));
    let line = |(owner, ms)| format!("{:>4}.{} s  {owner}\n", ms / 1000, ms % 1000 / 100);
    Ok(spent.into_iter().map(line).collect())
}

fn spans(events: &[Value]) -> Vec<Span<'_>> {
    let guard = |text: &str| {
        let matches = |starts: &[&str]| starts.iter().any(|start| text.starts_with(start));
        let found = GUARDS.iter().find(|(_, starts)| matches(starts));
        found.map(|(guard, _)| *guard)
    };
    let mut spans = Vec::new();
    let mut running = BTreeMap::new();
    for event in events {
        let at_ms = event["at_ms"].as_u64().unwrap_or_default();
        let id = event["id"].as_u64();
        let owner = match (event["command"].as_str(), event["message"].as_str()) {
            // The lock is renewed beside all other work.
            (Some("renew the run lock"), _) => None,
            (Some(title), _) if id.is_some() => {
                running.insert(id, spans.len());
                Some(guard(title).unwrap_or(title))
            }
            (_, Some(message)) => guard(message),
            _ => None,
        };
        spans.extend(owner.map(|owner| Span {
            owner,
            start_ms: at_ms,
            end_ms: at_ms,
        }));
        if event["event"] == "command-finished"
            && let Some(index) = running.remove(&id)
        {
            spans[index].end_ms = at_ms;
        }
    }
    spans
}

/// Of commands that overlap, each gets the time by which it outlasts those that began before it.
fn attribute<'e>(spans: &[Span<'e>]) -> BTreeMap<&'e str, u64> {
    let is_message = |span: &Span<'_>| span.start_ms == span.end_ms;
    let mut spent = BTreeMap::new();
    let mut last: Option<&Span<'_>> = None;
    for span in spans {
        let now = last.map_or(0, |last| last.end_ms);
        if span.end_ms < now {
            continue;
        }
        let pause_owner = match last {
            Some(last) if is_message(last) || last.owner == span.owner => last.owner,
            _ if is_message(span) => span.owner,
            _ => IDLE,
        };
        *spent.entry(pause_owner).or_default() += span.start_ms.saturating_sub(now);
        *spent.entry(span.owner).or_default() += span.end_ms - span.start_ms.max(now);
        last = Some(span);
    }
    spent
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn command(id: u64, title: &str, start_ms: u64, end_ms: u64) -> String {
        let started =
            json!({ "event": "command-started", "id": id, "command": title, "at_ms": start_ms });
        let finished = json!({ "event": "command-finished", "id": id, "at_ms": end_ms });
        format!("{started}\n{finished}\n")
    }

    #[test]
    fn a_guard_gets_the_pauses_of_its_polls_but_no_time_beside_earlier_commands() {
        let events = [
            command(1, "check the health of the manager", 0, 100),
            command(2, "renew the run lock", 200, 300),
            command(3, "check the health of the manager", 2900, 3000),
            command(4, "install packages", 3500, 5500),
            command(5, "test the start of a container", 5000, 6500),
            command(6, "test the overlay network", 5000, 6000),
        ];

        let profile = of(&events.concat()).unwrap();

        let expected = "   3.0 s  managers\n   2.0 s  install packages\n   1.0 s  container start\n   \
                        0.5 s  MKE's API, or launchpad itself\n";
        assert_eq!(profile, expected);
    }
}
