//! Replays commands recorded on lab hosts against simulated hosts, and compares the answers. See
//! `testing/conformance/README.md` for the recording format and procedure.
//!
//! Set `CONFORMANCE_DIFFERENCES=directory` to write the differences to that directory.

mod lab;
mod rpm;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use conformance::{Answer, Recording, Rules, STATES, State, difference};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Returns the directory of the conformance data.
fn data() -> PathBuf {
    root().join(conformance::DATA)
}

fn rules() -> Rules {
    Rules::parse(&std::fs::read_to_string(data().join("normalise.md")).unwrap()).unwrap()
}

/// Returns the recordings that are known to differ. `unequal.txt` gives the reason for each.
fn unequal() -> BTreeSet<String> {
    let text = std::fs::read_to_string(data().join("unequal.txt")).unwrap();
    let lines = text
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines
        .map(|line| line.split_whitespace().next().unwrap().to_owned())
        .collect()
}

/// A recording, the simulated host's response, and the diff between them.
struct Comparison {
    recording: Recording,
    answer: Answer,
    difference: Option<String>,
}

/// Replays all recordings made in the given host state.
fn run(state: &str, rules: &Rules) -> Vec<Comparison> {
    let state = State::named(state).unwrap();
    let recordings = Recording::read_all(&root(), state).unwrap();
    let runtime = rehearsal::runtime().unwrap();
    runtime.block_on(async {
        let lab = lab::Lab::of(state).await;
        let mut judged = Vec::new();
        for recording in recordings {
            let answer = lab.run(&recording).await;
            let difference = difference(rules, &recording, &answer)
                .map(|lines| format!("# {} ({})\n{lines}", recording.name, recording.from));
            judged.push(Comparison {
                recording,
                answer,
                difference,
            });
        }
        judged
    })
}

/// Returns the path and diff of each mismatched recording for the given host state.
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
fn bare_hosts_match_the_recordings() {
    judge("bare");
}

#[test]
fn mutating_commands_match_the_recordings() {
    judge("changes");
}

#[test]
fn workers_match_the_recordings() {
    judge("worker");
}

#[test]
fn managers_match_the_recordings() {
    judge("manager");
}

#[test]
fn dnf_hosts_match_the_recordings() {
    judge("el9");
}

#[test]
fn zypper_hosts_match_the_recordings() {
    judge("sles15");
}

#[test]
fn openrc_hosts_match_the_recordings() {
    judge("openrc");
}

#[test]
fn uutils_hosts_match_the_recordings() {
    judge("uutils");
}

/// The uutils recordings cover several programs, so each must record the program name and version.
#[test]
fn uutils_recordings_name_their_program_version() {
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

/// Number of corruptions applied to each response, each at a different position.
const CORRUPTIONS: usize = 12;

/// Guards against overly lenient normalisation: the comparison must detect nearly every changed
/// value.
#[test]
#[ignore = "slow"]
fn comparison_detects_changed_values() {
    let rules = rules();
    let (mut told, mut noticed, mut missed) = (0, 0, Vec::new());
    for state in ["bare", "changes", "el9", "sles15", "openrc", "uutils"] {
        for one in run(state, &rules)
            .iter()
            .filter(|one| one.difference.is_none())
        {
            for number in 0..CORRUPTIONS {
                let Some(corrupted) = corrupt(&one.answer, number) else {
                    continue;
                };
                told += 1;
                if difference(&rules, &one.recording, &corrupted).is_some() {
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

/// Changes one value in a response: a number, a word or the exit status.
fn corrupt(answer: &Answer, number: usize) -> Option<Answer> {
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
    let at = *places.get(count * (number - 1) / (CORRUPTIONS - 1))?;
    let mut stdout = answer.stdout.clone();
    let other = if &stdout[at..=at] == "7" { "8" } else { "7" };
    stdout.replace_range(at..=at, other);
    Some(Answer {
        status: answer.status,
        stdout,
        stderr: answer.stderr.clone(),
    })
}

/// The simulator must interpret scripts rather than match their text: changing names, line breaks
/// and quoting must not change the result.
#[test]
#[ignore = "slow"]
fn equivalent_scripts_give_the_same_results() {
    let rules = rules();
    let mut compared = 0;
    for state in ["bare", "changes", "el9", "sles15", "openrc", "uutils"] {
        let plain = run(state, &rules);
        let runtime = rehearsal::runtime().unwrap();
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
            // Shell errors contain line numbers, which the mutation changes.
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
