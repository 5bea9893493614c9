//! Compares what the commands say about each damaged state. They must not contradict each other,
//! and must accept the commands that they suggest. A snapshot records their ids and exit statuses.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use serde_json::Value;

use super::{Scene, facts};
use crate::harness::trace::{self, Trace, block_on_simulated};
use crate::loops::damage::{self, Damage};
use crate::loops::in_parallel;

const STATUS: &str = "status --output json";

/// The commands that change nothing. The first three must agree.
const COMMANDS: [&str; 7] = [
    STATUS,
    "plan",
    "roll --reboot --dry-run",
    "plan release",
    "restore --dry-run",
    "recover --dry-run",
    "reset --dry-run",
];

/// The ids that say that the swarm cannot decide anything.
const NO_QUORUM: [&str; 2] = ["no-leader", "managers-lost"];

/// The ids of settings that prevent an operation, although the cluster is healthy.
const DELIBERATE: [&str; 1] = ["autolock"];

/// The ids that concern the configuration, not the state of the cluster.
const IGNORED: [&str; 2] = ["mke-names", "end-of-life"];

/// What one command has said.
struct Answer {
    status: u8,
    findings: Vec<Finding>,
    printed: String,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Finding {
    is_warning: bool,
    id: String,
    hint: String,
}

#[test]
#[ignore = "slow"]
fn commands_agree_on_each_state_and_accept_their_own_hints() {
    let mut rows = in_parallel(damage::all(), |damage| {
        block_on_simulated(diagnose(&damage))
    });

    rows.sort();
    let states = rows.len();
    let (record, faults): (String, String) = rows.into_iter().unzip();
    insta::assert_snapshot!(record);
    assert!(faults.is_empty(), "{faults}");
    assert_eq!(
        facts::count(),
        states,
        "delete the recordings of removed states"
    );
}

/// Returns the record of a state, and its faults.
async fn diagnose(damage: &Damage) -> (String, String) {
    let scene = Scene::new(damage).await;
    let recorded = Box::pin(facts::compare(&scene)).await;
    let (mut record, mut answers) = (format!("{}\n", damage.name), Vec::new());
    for command in COMMANDS {
        let answer = Answer::of(command, scene.run(command).await.unwrap());
        let name = command.split(" --").next().unwrap();
        writeln!(record, "  {name}: {}{}", answer.status, answer.summary()).unwrap();
        answers.push(answer);
    }
    // For reading, and for comparing the texts of two commits.
    let printed = String::from_iter(answers.iter().map(|answer| answer.printed.as_str()));
    let directory = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join("diagnosis");
    std::fs::create_dir_all(&directory).unwrap();
    std::fs::write(directory.join(&damage.name), &printed).unwrap();

    let mut faults = contradictions(&answers[0], &answers[1], &answers[2]);
    faults.extend(recorded.err());
    let findings = answers[..3].iter().flat_map(|answer| &answer.findings);
    for (line, needs_edit) in BTreeSet::from_iter(findings.flat_map(Finding::suggestions)) {
        faults.extend(try_out(&scene, line, needs_edit).await.err());
    }
    let faults = faults
        .iter()
        .map(|fault| format!("=== {}: {fault}\n", damage.name));
    (record, faults.collect())
}

fn contradictions(status: &Answer, plan: &Answer, roll: &Answer) -> Vec<String> {
    let mut found = Vec::new();
    for (name, other) in [("plan", plan), ("roll", roll)] {
        let is_silent = |answer: &Answer| answer.findings.is_empty();
        let rules = [
            (
                other.status == 1 && !other.has(&DELIBERATE) && is_silent(status),
                "refuses, but `status` finds nothing",
            ),
            (
                other.has(&NO_QUORUM) && !status.has(&NO_QUORUM),
                "finds no quorum, unlike `status`",
            ),
            (
                status.has(&NO_QUORUM) && other.status != 1,
                "continues, but `status` finds no quorum",
            ),
        ];
        let broken = rules.into_iter().filter(|(is_broken, _)| *is_broken);
        found.extend(broken.map(|(_, what)| format!("`{name}` {what}")));
    }
    let mut suggestions = status.findings.iter().flat_map(Finding::suggestions);
    if plan.status == 0
        && plan.findings.is_empty()
        && suggestions.any(|(line, _)| line.starts_with("plan"))
    {
        found.push("`status` points to `plan`, which has nothing to say".to_owned());
    }
    found
}

/// Runs a suggested command without changes. If its hint asks for an edit of the configuration
/// first, or if it has no dry run, only its arguments are checked.
async fn try_out(scene: &Scene<'_>, line: &str, needs_edit: bool) -> Result<(), String> {
    let words = Vec::from_iter(line.split(' '));
    let parsed = cli::definition().try_get_matches_from(["launchpad"].iter().chain(&words));
    parsed.map_err(|error| format!("`{line}` is invalid: {error}"))?;
    if needs_edit || !["apply", "roll", "restore", "recover"].contains(&words[0]) {
        return Ok(());
    }
    let words = words
        .into_iter()
        .filter(|word| !["--config", "-"].contains(word));
    let words = Vec::from_iter(words.chain(["--dry-run"]));
    let ran = trace::run(&scene.fleet, scene.document.to_string(), &words, None).await?;
    match ran.status {
        0 | 3 => Ok(()),
        _ => Err(format!("`{line}` is refused:\n{}", ran.printed)),
    }
}

impl Answer {
    fn of(command: &str, ran: Trace) -> Self {
        let mut findings = Vec::new();
        if command == STATUS {
            // Warnings precede the document.
            let document: Value =
                serde_json::from_str(&ran.printed[ran.printed.find("{\n").unwrap()..]).unwrap();
            assert_eq!(document["healthy"], ran.status == 0, "{}", ran.printed);
            let problems = document["problems"].as_array().unwrap().iter();
            findings.extend(problems.map(|one| Finding::of(one, one["level"] == "warning")));
        }
        for line in ran.event_log.lines() {
            let event: Value = serde_json::from_str(line).unwrap();
            match event["event"].as_str().unwrap() {
                "warning" => findings.push(Finding::of(&event, true)),
                "failed" | "excluded" => findings.push(Finding::of(&event["failure"], false)),
                _ => {}
            }
        }
        findings.retain(|one| !IGNORED.contains(&one.id.as_str()));
        Self {
            status: ran.status,
            findings,
            printed: format!("\n$ {command}\n{}", ran.printed),
        }
    }

    fn has(&self, ids: &[&str]) -> bool {
        self.findings
            .iter()
            .any(|one| ids.contains(&one.id.as_str()))
    }

    /// Lists the ids, each with the commands of its hint. Warnings are in parentheses.
    fn summary(&self) -> String {
        let describe = |one: &Finding| {
            let commands = one
                .suggestions()
                .map(|(line, _)| line.split(' ').next().unwrap());
            let text = commands.fold(one.id.clone(), |text, command| format!("{text}>{command}"));
            (
                one.is_warning,
                if one.is_warning {
                    format!(" ({text})")
                } else {
                    format!(" {text}")
                },
            )
        };
        let all = BTreeSet::from_iter(self.findings.iter().map(describe));
        all.into_iter().map(|(_, text)| text).collect()
    }
}

impl Finding {
    fn of(value: &Value, is_warning: bool) -> Self {
        let text = |key: &str, default: &str| value[key].as_str().unwrap_or(default).to_owned();
        Self {
            is_warning,
            id: text("id", "no-id"),
            hint: text("hint", ""),
        }
    }

    /// Returns the arguments of each command in the hint, and whether the text before it names a key.
    fn suggestions(&self) -> impl Iterator<Item = (&str, bool)> {
        self.hint.match_indices("`launchpad ").map(|(at, start)| {
            let line = self.hint[at + start.len()..].split('`').next().unwrap();
            (line, self.hint[..at].contains("`spec."))
        })
    }
}
