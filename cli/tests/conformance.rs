//! Runs the commands that were recorded on lab hosts on simulated hosts, and compares the answers.
//! The format of recordings, and how they are made:
//! `sim/conformance/README.md`.
//!
//! `CONFORMANCE_DIFFERENCES=directory` writes what differs there.

#![cfg(feature = "fleet")]
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::expect_used,
    reason = "tests"
)]

#[path = "conformance/lab.rs"]
mod lab;
#[path = "conformance/rpm.rs"]
mod rpm;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use conformance::{Answer, Recording, Rules, STATES, State, difference};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Returns the root of the repository.
fn data() -> PathBuf {
    root().join(conformance::DATA)
}

fn rules() -> Rules {
    Rules::parse(&std::fs::read_to_string(data().join("normalise.md")).unwrap()).unwrap()
}

/// Recordings that are not equal yet, each with the reason.
fn unequal() -> BTreeSet<String> {
    let text = std::fs::read_to_string(data().join("unequal.txt")).unwrap();
    let lines = text
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines
        .map(|line| line.split_whitespace().next().unwrap().to_owned())
        .collect()
}

/// A recording, the answer of the simulated host, and the difference between the two.
struct Judged {
    recording: Recording,
    answer: Answer,
    difference: Option<String>,
}

/// Runs all recordings of a state.
fn run(state: &str, rules: &Rules) -> Vec<Judged> {
    let state = State::named(state).unwrap();
    let recordings = Recording::read_all(&root(), state).unwrap();
    let runtime = cli::simulate::rehearsal::runtime().unwrap();
    runtime.block_on(async {
        let lab = lab::Lab::of(state).await;
        let mut judged = Vec::new();
        for recording in recordings {
            let answer = lab.run(&recording).await;
            let difference = difference(rules, &recording, &answer)
                .map(|lines| format!("# {} ({})\n{lines}", recording.name, recording.from));
            judged.push(Judged {
                recording,
                answer,
                difference,
            });
        }
        judged
    })
}

/// Returns the recordings of a state that differ, and how.
fn differences(state: &str) -> Vec<(String, String)> {
    let judged = run(state, &rules()).into_iter();
    let differing = judged.filter_map(|one| {
        let path = one.recording.path();
        one.difference.map(|difference| (path, difference))
    });
    differing.collect()
}

fn judge(state: &str) {
    let found = differences(state);
    if let Some(directory) = std::env::var_os("CONFORMANCE_DIFFERENCES") {
        let directory = Path::new(&directory);
        std::fs::create_dir_all(directory).unwrap();
        let text: String = found
            .iter()
            .map(|(_, difference)| difference.as_str())
            .collect();
        std::fs::write(directory.join(format!("{state}.diff")), text).unwrap();
    }
    let listed: BTreeSet<String> = unequal()
        .into_iter()
        .filter(|name| name.starts_with(&format!("{state}/")))
        .collect();
    let differing: BTreeSet<String> = found.iter().map(|(name, _)| name.clone()).collect();
    let new: Vec<&(String, String)> = found
        .iter()
        .filter(|(name, _)| !listed.contains(name))
        .collect();
    let mended: Vec<&String> = listed.difference(&differing).collect();
    assert!(
        new.is_empty(),
        "{} recordings differ from the lab:\n{}",
        new.len(),
        new.iter()
            .map(|(_, text)| text.as_str())
            .collect::<String>()
    );
    assert!(
        mended.is_empty(),
        "these recordings are equal now; take them off unequal.txt: {mended:?}"
    );
}

#[test]
fn bare_hosts_answer_as_those_of_the_lab() {
    judge("bare");
}

#[test]
fn hosts_change_as_those_of_the_lab() {
    judge("changes");
}

#[test]
fn workers_answer_as_those_of_the_lab() {
    judge("worker");
}

#[test]
fn managers_answer_as_those_of_the_lab() {
    judge("manager");
}

#[test]
fn hosts_with_dnf_answer_as_real_ones() {
    judge("el9");
}

#[test]
fn hosts_with_zypper_answer_as_real_ones() {
    judge("sles15");
}

#[test]
fn hosts_with_openrc_answer_as_real_ones() {
    judge("openrc");
}

#[test]
fn hosts_with_uutils_answer_as_real_programs() {
    judge("uutils");
}

/// Several programs have answered there, so each recording says which.
#[test]
fn recordings_of_uutils_say_which_program_has_answered() {
    let recordings = Recording::read_all(&root(), State::named("uutils").unwrap()).unwrap();

    for recording in recordings {
        assert!(
            recording.of.ends_with(|end: char| end.is_ascii_digit()),
            "{}",
            recording.path()
        );
    }
}

#[test]
fn every_recorded_answer_has_a_command() {
    for state in STATES {
        let recordings = Recording::read_all(&root(), state).unwrap();
        let wanted: BTreeSet<PathBuf> = recordings
            .iter()
            .map(|recording| recording.answer_file(&root()))
            .collect();

        let entries = std::fs::read_dir(data().join("recorded").join(state.name)).unwrap();
        let found: BTreeSet<PathBuf> = entries.map(|entry| entry.unwrap().path()).collect();

        assert_eq!(found, wanted);
    }
}

/// Lies that are told in an answer, each in another place.
const LIES: usize = 12;

/// A judge that notices nothing proves nothing: nearly every change of a value has to be noticed.
#[test]
fn a_changed_value_is_noticed() {
    let rules = rules();
    let (mut told, mut noticed, mut missed) = (0, 0, Vec::new());
    for state in ["bare", "changes", "el9", "sles15", "openrc", "uutils"] {
        for one in run(state, &rules)
            .iter()
            .filter(|one| one.difference.is_none())
        {
            for number in 0..LIES {
                let Some(lie) = lie(&one.answer, number) else {
                    continue;
                };
                told += 1;
                if difference(&rules, &one.recording, &lie).is_some() {
                    noticed += 1;
                } else {
                    missed.push(one.recording.name.clone());
                }
            }
        }
    }
    assert!(told > 300, "only {told} lies were told");
    assert!(
        noticed * 100 >= told * 95,
        "{noticed} of {told} lies were noticed; not in {missed:?}"
    );
}

/// Changes one value of an answer: a number, a word, or the status.
fn lie(answer: &Answer, number: usize) -> Option<Answer> {
    if number == 0 {
        return Some(Answer {
            status: answer.status + 1,
            stdout: answer.stdout.clone(),
            stderr: answer.stderr.clone(),
        });
    }
    let mut places: Vec<usize> = Vec::new();
    let mut was_word = false;
    for (at, character) in answer.stdout.char_indices() {
        let is_word = character.is_ascii_alphanumeric();
        if is_word && !was_word {
            places.push(at);
        }
        was_word = is_word;
    }
    let count = places.len();
    let at = *places.get(count * (number - 1) / (LIES - 1))?;
    let mut stdout = answer.stdout.clone();
    let other = if &stdout[at..=at] == "7" { "8" } else { "7" };
    stdout.replace_range(at..=at, other);
    Some(Answer {
        status: answer.status,
        stdout,
        stderr: answer.stderr.clone(),
    })
}

/// No script is recognised by its text: with other names, line ends and quotes it does the same.
#[test]
fn scripts_do_the_same_in_other_words() {
    let rules = rules();
    let mut compared = 0;
    for state in ["bare", "changes", "el9", "sles15", "openrc", "uutils"] {
        let plain = run(state, &rules);
        let runtime = cli::simulate::rehearsal::runtime().unwrap();
        let mutated: Vec<(String, String)> = runtime.block_on(async {
            let state = State::named(state).unwrap();
            let lab = lab::Lab::of(state).await;
            let mut answers = Vec::new();
            let recordings = Recording::read_all(&root(), state).unwrap();
            for (seed, mut recording) in recordings.into_iter().enumerate() {
                if recording.from != "hook" {
                    recording.script = userland::script::mutate(&recording.script, seed as u64);
                }
                let answer = lab.run(&recording).await;
                answers.push((recording.script, rules.apply_unordered(&answer.text())));
            }
            answers
        });
        for (one, (script, answer)) in plain.iter().zip(mutated) {
            // Numbers of lines are those of the text.
            if one.recording.from == "hook" || one.answer.stderr.contains("/bin/sh: ") {
                continue;
            }
            compared += 1;
            let expected = rules.apply_unordered(&one.answer.text());
            assert_eq!(answer, expected, "{}:\n{script}", one.recording.path());
        }
    }
    assert!(compared > 60, "only {compared} scripts were compared");
}
