//! Shows where the time of a run has gone.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use serde_json::Value;

use crate::lab::launchpad::Run;

/// Shorter items are left out.
const LEAST_MS: u64 = 200;

/// Returns the seconds from the start of each kind of command to that of the next command, longest
/// first. Each guard polls with a command of its own, so that is how long it has waited. `run` must
/// have had `--output json`.
pub(super) fn of(run: &Run) -> Result<String> {
    let result = run.json()?;
    let directory = result["directory"]
        .as_str()
        .context("the run has no directory")?;
    let events = fs::read_to_string(Path::new(directory).join("events.jsonl"))?;
    let mut starts = Vec::new();
    for line in events.lines() {
        let event: Value = serde_json::from_str(line)?;
        if event["event"] == "command-started" || event["event"] == "run-finished" {
            let title = event["command"].as_str().unwrap_or_default();
            // This happens beside the waits.
            if title == "renew the run lock" {
                continue;
            }
            let kind: Vec<&str> = title.split_whitespace().take(6).collect();
            starts.push((event["at_ms"].as_u64().unwrap_or_default(), kind.join(" ")));
        }
    }
    let mut spent = BTreeMap::<&str, u64>::new();
    for [(start, kind), (next, _)] in starts.array_windows() {
        *spent.entry(kind).or_default() += next.saturating_sub(*start);
    }
    let mut spent = Vec::from_iter(spent.into_iter().filter(|(_, ms)| *ms >= LEAST_MS));
    spent.sort_by_key(|(_, ms)| std::cmp::Reverse(*ms));
    let line =
        |(kind, ms): (&str, u64)| format!("{:>4}.{} s  {kind}\n", ms / 1000, ms % 1000 / 100);
    Ok(spent.into_iter().map(line).collect())
}
