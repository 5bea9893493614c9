//! Line diffs between an answer and a recording.

use std::fmt::Write as _;

use crate::{Answer, Recording, Rules};

/// Returns the diff between the recorded answer and `answer`, or `None` if they match after normalisation.
/// Missing lines start with `-`, and unexpected lines with `+`.
pub fn difference(rules: &Rules, recording: &Recording, answer: &Answer) -> Option<String> {
    let recorded = recording.recorded.as_deref().unwrap_or_default();
    let expected = rules.apply_to(recording, recorded);
    let got = rules.apply_to(recording, &answer.text());
    (expected != got).then(|| changed_lines(&expected, &got))
}

/// Returns a diff without context lines.
fn changed_lines(expected: &str, got: &str) -> String {
    let expected: Vec<&str> = expected.split('\n').collect();
    let got: Vec<&str> = got.split('\n').collect();
    let common = common_lengths(&expected, &got);
    let mut text = String::new();
    let (mut one, mut other) = (0, 0);
    while one < expected.len() || other < got.len() {
        let (left, right) = (expected.get(one), got.get(other));
        if left.is_some() && left == right {
            (one, other) = (one + 1, other + 1);
            continue;
        }
        let is_missing =
            left.is_some() && (right.is_none() || common[one + 1][other] >= common[one][other + 1]);
        // Writing into a string cannot fail.
        if is_missing {
            let _ = writeln!(text, "- {}", expected[one].escape_debug());
            one += 1;
        } else {
            let _ = writeln!(text, "+ {}", got[other].escape_debug());
            other += 1;
        }
    }
    text
}

/// Returns the length of the longest common subsequence for each pair of suffixes.
fn common_lengths(expected: &[&str], got: &[&str]) -> Vec<Vec<usize>> {
    let mut common = vec![vec![0_usize; got.len() + 1]; expected.len() + 1];
    for one in (0..expected.len()).rev() {
        for other in (0..got.len()).rev() {
            common[one][other] = if expected[one] == got[other] {
                common[one + 1][other + 1] + 1
            } else {
                common[one + 1][other].max(common[one][other + 1])
            };
        }
    }
    common
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::State;

    fn recording(recorded: Option<&str>) -> Recording {
        let mut recording = Recording::parse(State::named("bare").unwrap(), "01-some", "true\n");
        recording.recorded = recorded.map(str::to_owned);
        recording
    }

    fn answer(stdout: &str) -> Answer {
        Answer {
            status: 0,
            stdout: stdout.to_owned(),
            stderr: String::new(),
        }
    }

    #[test]
    fn differences_normalised_by_rules_are_ignored() {
        let rules = Rules::parse("find \\d+ s\nput N s\n").unwrap();
        let recording = recording(Some("status: 0\n--- stdout\nin 3 s\n--- stderr\n"));

        assert_eq!(difference(&rules, &recording, &answer("in 5 s\n")), None);
    }

    #[test]
    fn diff_shows_only_added_and_removed_lines() {
        let rules = Rules::parse("find x\nput\n").unwrap();
        let recording = recording(Some("status: 0\n--- stdout\none\ntwo\n--- stderr\n"));

        let shown = difference(&rules, &recording, &answer("one\nthree\t\n")).unwrap();

        assert_eq!(shown, "- two\n+ three\\t\n");
    }

    #[test]
    fn an_answer_that_was_never_recorded_differs() {
        let rules = Rules::parse("find x\nput\n").unwrap();

        let shown = difference(&rules, &recording(None), &answer("one\n")).unwrap();

        assert!(shown.contains("+ one\n"), "{shown}");
    }
}
