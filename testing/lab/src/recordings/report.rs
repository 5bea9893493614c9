//! Reports the results of a conformance run.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::Result;

use super::RefreshMode;
use crate::lab::Host;
use crate::lab::services::MKE_VERSIONS;
use crate::progress::{Progress, seconds};
use crate::recipe::packages::OLD_CHANNEL;

/// The maximum number of diff lines to print.
const SHOWN_LINES: usize = 20;

/// The maximum number of characters to print per diff line.
const SHOWN_CHARACTERS: usize = 160;

/// The length of a diff line's prefix: the sign and a space.
const MARK: usize = 2;

/// The result of running one recording.
#[derive(Debug)]
pub(super) struct Outcome {
    pub(super) path: String,
    pub(super) took: Duration,
    pub(super) end: Verdict,
}

#[derive(Debug)]
pub(super) enum Verdict {
    /// The answer equals the recorded one.
    Equal,
    /// The answer differs. Contains the diff.
    Different(String),
    /// The answer was recorded.
    Recorded,
    /// The command could not be run to completion. Contains the error.
    NoAnswer(String),
}

impl Outcome {
    /// Prints the result, with its diff or error.
    pub(super) fn say(&self, progress: Progress) {
        let (word, detail) = match &self.end {
            Verdict::Equal => ("equal    ", String::new()),
            Verdict::Different(difference) => ("DIFFERENT", short(difference)),
            Verdict::Recorded => ("recorded ", String::new()),
            Verdict::NoAnswer(why) => ("NO ANSWER", why.clone()),
        };
        progress.say(format!("{word} {} ({})", self.path, seconds(self.took)));
        progress.detail(detail);
    }
}

/// Truncates a diff, and shortens long lines to the part around their first difference.
fn short(difference: &str) -> String {
    let lines: Vec<&str> = difference.lines().collect();
    let mut shown: Vec<String> = Vec::new();
    for (index, line) in lines.iter().take(SHOWN_LINES).enumerate() {
        let before = index.checked_sub(1).map(|before| lines[before]);
        let beside = before.into_iter().chain(lines.get(index + 1).copied());
        let common = beside.map(|other| common_start(line, other)).max();
        shown.push(cut(line, common.unwrap_or_default()));
    }
    if lines.len() > SHOWN_LINES {
        shown.push(format!("… and {} lines more", lines.len() - SHOWN_LINES));
    }
    shown.join("\n")
}

/// Returns the length of the common prefix of a `-` line and a `+` line, or 0 if both have the same sign.
fn common_start(one: &str, other: &str) -> usize {
    if one.starts_with('-') == other.starts_with('-') {
        return 0;
    }
    let pairs = one.chars().zip(other.chars()).skip(MARK);
    pairs.take_while(|(one, other)| one == other).count()
}

/// Shortens a long line to the part around the character offset `place`.
fn cut(line: &str, place: usize) -> String {
    if line.chars().count() <= SHOWN_CHARACTERS {
        return line.to_owned();
    }
    let skipped = place.saturating_sub(SHOWN_CHARACTERS / 4);
    let mark: String = line.chars().take(MARK).collect();
    let rest = line.chars().skip(MARK + skipped);
    let shown: String = rest.take(SHOWN_CHARACTERS).collect();
    let dots = if skipped > 0 { "…" } else { "" };
    format!("{mark}{dots}{shown}…")
}

/// The results of all recordings.
pub(crate) struct Report {
    writes: RefreshMode,
    outcomes: Vec<Outcome>,
    /// The date and the software versions, if any answer was recorded.
    pub(super) circumstances: Option<String>,
}

impl Report {
    pub(super) fn new(writes: RefreshMode) -> Self {
        Self {
            writes,
            outcomes: Vec::new(),
            circumstances: None,
        }
    }

    pub(super) fn add(&mut self, outcome: Outcome) {
        self.outcomes.push(outcome);
    }

    /// Returns whether any answer was recorded.
    pub(super) fn has_recorded(&self) -> bool {
        self.count(|end| matches!(end, Verdict::Recorded)) > 0
    }

    /// Prints the failures and a summary.
    pub(crate) fn say(&self, progress: Progress) {
        for outcome in &self.outcomes {
            let word = match &outcome.end {
                Verdict::Equal | Verdict::Recorded => continue,
                Verdict::Different(_) => "differs",
                Verdict::NoAnswer(_) => "has no answer",
            };
            progress.say(format!("{} {word}", outcome.path));
        }
        progress.say(self.summary());
        if let Some(circumstances) = &self.circumstances {
            progress.say(
                "bring the paragraph `Recorded on …` of testing/conformance/README.md up to date:",
            );
            progress.detail(circumstances);
        }
    }

    fn summary(&self) -> String {
        let took: Duration = self.outcomes.iter().map(|outcome| outcome.took).sum();
        let mut parts = vec![
            format!("{} recordings", self.outcomes.len()),
            format!("{} equal", self.count(|end| matches!(end, Verdict::Equal))),
        ];
        let recorded = self.count(|end| matches!(end, Verdict::Recorded));
        let different = self.count(|end| matches!(end, Verdict::Different(_)));
        match self.writes {
            RefreshMode::Nothing => parts.push(format!("{different} different")),
            RefreshMode::Differing | RefreshMode::All => parts.push(format!("{recorded} recorded")),
        }
        let silent = self.count(|end| matches!(end, Verdict::NoAnswer(_)));
        parts.push(format!("{silent} without an answer"));
        format!("{} in {}", parts.join(", "), seconds(took))
    }

    /// Returns success if all recordings are up to date.
    pub(crate) fn exit_code(&self) -> ExitCode {
        if self.is_good() {
            ExitCode::SUCCESS
        } else {
            ExitCode::FAILURE
        }
    }

    fn is_good(&self) -> bool {
        self.count(|end| matches!(end, Verdict::Different(_) | Verdict::NoAnswer(_))) == 0
    }

    fn count(&self, is_counted: impl Fn(&Verdict) -> bool) -> usize {
        let ends = self.outcomes.iter().map(|outcome| &outcome.end);
        ends.filter(|end| is_counted(end)).count()
    }
}

/// Reads the date and the software versions from `host`, for the README's `Recorded on …` paragraph.
pub(super) async fn circumstances(host: &Host) -> Result<String> {
    let script = r#"
        date +%F
        cat /etc/debian_version 2>/dev/null || echo 'that does not tell'
        . /etc/os-release; echo "$PRETTY_NAME"
        nproc
        dpkg-query -W -f '${Version}\n' docker-ee 2>/dev/null || rpm -q docker-ee 2>/dev/null || echo 'not installed'
        for tool in apt-get dnf rpm zypper; do
            command -v "$tool" >/dev/null && printf '%s %s, ' "$tool" "$("$tool" --version | grep -o '[0-9][0-9.]*' | head -n 1)"
        done
        echo
    "#;
    let said = host.sh(script).await?;
    let mut lines = said.stdout.lines();
    let mut next = || lines.next().unwrap_or("unknown").to_owned();
    Ok(format!(
        "{} by the clock of the hosts; Debian {}, calls itself {}; {} processors; channel {OLD_CHANNEL}, \
         package docker-ee {}; {}the fake MKE {}",
        next(),
        next(),
        next(),
        next(),
        next(),
        next(),
        MKE_VERSIONS[0]
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(writes: RefreshMode, ends: Vec<Verdict>) -> Report {
        let mut report = Report::new(writes);
        for end in ends {
            report.add(Outcome {
                path: "bare/01-some".to_owned(),
                took: Duration::from_millis(500),
                end,
            });
        }
        report
    }

    #[test]
    fn equal_and_refreshed_recordings_are_a_success() {
        let good = report(
            RefreshMode::Differing,
            vec![Verdict::Equal, Verdict::Recorded],
        );

        assert!(good.is_good());
        assert_eq!(
            good.summary(),
            "2 recordings, 1 equal, 1 recorded, 0 without an answer in 1.0 s"
        );
    }

    #[test]
    fn differing_or_missing_output_fails_the_report() {
        let different = report(
            RefreshMode::Nothing,
            vec![Verdict::Equal, Verdict::Different("- a".into())],
        );
        let silent = report(
            RefreshMode::All,
            vec![Verdict::Recorded, Verdict::NoAnswer("late".into())],
        );

        assert!(!different.is_good() && !silent.is_good());
        assert_eq!(
            different.summary(),
            "2 recordings, 1 equal, 1 different, 0 without an answer in 1.0 s"
        );
    }

    #[test]
    fn a_long_difference_is_cut() {
        let difference: String = (0..30).map(|number| format!("+ {number}\n")).collect();

        let shown = short(&difference);

        assert!(shown.ends_with("+ 19\n… and 10 lines more"), "{shown}");
        assert_eq!(short("- one\n+ two\n"), "- one\n+ two");
    }

    #[test]
    fn long_line_is_truncated_around_the_difference() {
        let (start, end) = ("s".repeat(300), "e".repeat(300));
        let difference = format!("- {start}one{end}\n+ {start}two{end}\n");

        let shown = short(&difference);

        let lines: Vec<&str> = shown.lines().collect();
        assert!(lines[0].starts_with("- …sss") && lines[0].contains("sonee"));
        assert!(lines[1].starts_with("+ …sss") && lines[1].contains("stwoe"));
    }
}
