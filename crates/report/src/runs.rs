//! Lists stored runs, reads their results and applies the retention policy.
//!
//! Directories that launchpad did not create are ignored. A run with unreadable files is still
//! listed, with incomplete details.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufReader};
use std::path::{Path, PathBuf};

use jiff::{SignedDuration, Timestamp};
use phase::{Ending, Envelope};

use crate::page::History;
use crate::page::changes::summary;
use crate::page::packages::Install;
use crate::page::read::lines;

/// A run that has a directory on disk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredRun {
    pub directory: PathBuf,
    pub cluster: String,
    /// The command, for example `apply`, `plan` or `rehearse-apply`.
    pub kind: String,
    pub id: String,
    pub started_at: Timestamp,
}

/// A short summary of a run.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RunSummary {
    /// `None` if the final event is missing.
    pub ending: Option<Ending>,
    /// Duration of the run, or the time of its latest event if it has not ended.
    pub duration_ms: u64,
    /// The hosts that were changed, or on which `exec` or `upload` has started.
    pub changed: BTreeSet<String>,
    /// Who has started the run, as `user@machine`. Early releases did not record this.
    pub operator: Option<String>,
    /// The changes in one line.
    pub summary: String,
    /// What `patch` has installed.
    pub installs: Vec<Install>,
}

/// The groups of runs that are listed and retained separately.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Category {
    /// A command that executes a plan, such as `apply`.
    Change,
    /// A read-only command, or a rehearsal.
    ReadOnly,
    /// `exec` or `upload`. The command may contain secrets that launchpad does not know.
    Direct,
}

/// The retention policy for stored runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Retention {
    /// Runs older than this are expired.
    pub older_than: SignedDuration,
    /// Number of recent runs per cluster to keep regardless of age. Each [`Category`] is
    /// counted separately.
    pub keep: usize,
}

impl StoredRun {
    /// Parses the path of a run directory. Returns `None` for any other directory.
    pub fn of(directory: &Path) -> Option<Self> {
        let name = directory.file_name()?.to_str()?;
        let (time, rest) = name.split_once('-')?;
        let started_at = jiff::civil::DateTime::strptime("%Y%m%dT%H%M%SZ", time).ok()?;
        let started_at = started_at
            .to_zoned_datetime(jiff::tz::TimeZone::UTC)
            .ok()?
            .timestamp();
        // If two runs have the same name, the second gets the suffix `-2`.
        let is_id =
            |text: &str| text.len() == 8 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        let (kind, id) = match rest.rsplit_once('-')? {
            (kind, id) if is_id(id) => (kind, id),
            (rest, number) if number.parse::<u16>().is_ok() => rest.rsplit_once('-')?,
            _ => return None,
        };
        let cluster = directory.parent()?.parent()?.file_name()?.to_str()?;
        (is_id(id) && !kind.is_empty()).then(|| Self {
            directory: directory.to_owned(),
            cluster: cluster.to_owned(),
            kind: kind.to_owned(),
            id: id.to_owned(),
            started_at,
        })
    }

    /// Returns whether the run was read-only or a rehearsal.
    pub fn reads_only(&self) -> bool {
        reads_only(&self.kind)
    }

    pub fn category(&self) -> Category {
        if is_direct(&self.kind) {
            Category::Direct
        } else if self.reads_only() {
            Category::ReadOnly
        } else {
            Category::Change
        }
    }

    /// Returns whether `rehearse` has made the run.
    pub fn is_rehearsal(&self) -> bool {
        self.kind.starts_with("rehearse-")
    }

    /// Returns the path of the event log.
    pub fn events(&self) -> PathBuf {
        self.directory.join("events.jsonl")
    }

    /// Returns whether the run is in progress, as indicated by a lock on its event log.
    pub fn is_in_progress(&self) -> bool {
        is_in_progress(&self.events())
    }

    /// Reads the summary of the run from its event log. `redact` sees each event first.
    pub fn glance(&self, mut redact: impl FnMut(&mut Envelope)) -> io::Result<RunSummary> {
        let mut file = BufReader::new(File::open(self.events())?);
        let mut history = History::default();
        lines(&mut file, |line| skim(&mut history, line, &mut redact))?;
        let hosts = history
            .changed_hosts()
            .into_iter()
            .chain(history.direct_hosts());
        Ok(RunSummary {
            ending: history.fold.ended.as_ref().map(|ended| ended.ending),
            duration_ms: history.duration_ms(),
            changed: hosts.map(str::to_owned).collect(),
            operator: history
                .fold
                .run
                .as_ref()
                .and_then(|run| run.operator.clone()),
            summary: summary(&history),
            installs: Install::all(&history),
        })
    }

    /// Returns the total size of the run's files in bytes.
    pub fn size(&self) -> u64 {
        let files = std::fs::read_dir(&self.directory)
            .into_iter()
            .flatten()
            .flatten();
        let sizes = files
            .filter_map(|file| file.metadata().ok())
            .map(|file| file.len());
        sizes.sum()
    }
}

/// Applies one line of an event log. Of command output, which is most of the log, and of a line
/// that was cut off, only the timestamp is read.
fn skim(history: &mut History, line: &[u8], redact: &mut dyn FnMut(&mut Envelope)) {
    let start = String::from_utf8_lossy(&line[..line.len().min(120)]);
    let time = start.split_once("\"at_ms\":").map(|(_, rest)| rest);
    let time = time.and_then(|rest| rest.split(|char: char| !char.is_ascii_digit()).next());
    if let Some(at_ms) = time.and_then(|time| time.parse().ok()) {
        history.fold.at_ms = at_ms;
    }
    if !start.contains("\"output-line\"")
        && let Ok(mut envelope) = localfile::parse_json::<Envelope>(&String::from_utf8_lossy(line))
    {
        redact(&mut envelope);
        history.apply(&envelope);
    }
}

/// Returns whether this kind of run executes a command of the operator, without a plan.
pub(crate) fn is_direct(kind: &str) -> bool {
    matches!(kind, "exec" | "upload")
}

/// Returns whether runs of this kind leave all hosts unchanged.
pub(crate) fn reads_only(kind: &str) -> bool {
    const READING: &[&str] = &[
        "plan",
        "check",
        "describe",
        "client-config",
        "bundle",
        "support-bundle",
    ];
    READING.contains(&kind) || kind.ends_with("-plan") || kind.starts_with("rehearse-")
}

/// Returns whether a launchpad process is writing the event log at `events`.
pub fn is_in_progress(events: &Path) -> bool {
    localfile::is_in_use(events)
}

/// Returns the runs of all clusters whose directories are in `parent`, newest first.
pub fn kept(parent: &Path) -> Vec<StoredRun> {
    let clusters = directories(parent);
    let runs = clusters
        .iter()
        .flat_map(|cluster| directories(&cluster.join("runs")));
    let mut runs: Vec<StoredRun> = runs
        .filter_map(|directory| StoredRun::of(&directory))
        .collect();
    runs.sort_by(|a, b| (b.started_at, &b.directory).cmp(&(a.started_at, &a.directory)));
    runs
}

/// Returns the subdirectories of `path`, ignoring symbolic links.
fn directories(path: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
    let is_directory =
        |entry: &std::fs::DirEntry| entry.file_type().is_ok_and(|kind| kind.is_dir());
    entries
        .filter(is_directory)
        .map(|entry| entry.path())
        .collect()
}

/// Returns the expired runs. `runs` must be sorted newest first.
///
/// The latest `apply` of a cluster never expires, because `apply.log` links to it.
pub fn old(runs: &[StoredRun], retention: Retention, now: Timestamp) -> Vec<&StoredRun> {
    let mut newer: BTreeMap<(&str, Category), usize> = BTreeMap::new();
    let mut applied = BTreeSet::new();
    let mut old = Vec::new();
    for run in runs {
        let newer = newer.entry((&run.cluster, run.category())).or_default();
        *newer += 1;
        let is_linked = run.kind == "apply" && applied.insert(&run.cluster);
        let is_aged = now.duration_since(run.started_at) > retention.older_than;
        if !is_linked && is_aged && *newer > retention.keep {
            old.push(run);
        }
    }
    old
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(name: &str) -> Option<StoredRun> {
        StoredRun::of(&Path::new("/home/u/.mirantis-launchpad/cluster/prod/runs").join(name))
    }

    #[test]
    fn parses_only_valid_run_directory_names() {
        let apply = run("20260112T101500Z-apply-5c1d02ab").unwrap();
        assert_eq!(
            (apply.cluster.as_str(), apply.kind.as_str()),
            ("prod", "apply")
        );
        assert_eq!(apply.started_at.to_string(), "2026-01-12T10:15:00Z");
        assert!(!apply.reads_only());

        let second = run("20260112T101500Z-client-config-5c1d02ab-2").unwrap();
        assert_eq!(
            (second.kind.as_str(), second.id.as_str()),
            ("client-config", "5c1d02ab")
        );
        assert!(second.reads_only());

        for foreign in [
            "notes",
            "20260112T101500Z",
            "20260112T101500Z-apply",
            "20269912T101500Z-apply-5c1d02ab",
            "20260112T101500Z--5c1d02ab",
            "x-apply-5c1d02ab",
        ] {
            assert_eq!(run(foreign), None, "{foreign}");
        }
    }

    #[test]
    fn retention_keeps_recent_runs_and_the_latest_apply() {
        let names = [
            "20260601T000000Z-plan-00000006",
            "20260501T000000Z-reset-00000005",
            "20260401T000000Z-plan-00000004",
            "20260301T000000Z-apply-00000003",
            "20260201T000000Z-apply-00000002",
            "20260101T000000Z-apply-00000001",
        ];
        let runs: Vec<StoredRun> = names.iter().map(|name| run(name).unwrap()).collect();
        let now = "2026-06-02T00:00:00Z".parse().unwrap();
        let old = |days: i64, keep| {
            let older_than = SignedDuration::from_hours(24 * days);
            let old = old(&runs, Retention { older_than, keep }, now);
            old.iter()
                .map(|run| run.id[7..].to_owned())
                .collect::<String>()
        };

        assert_eq!(old(0, 0), "65421");
        assert_eq!(old(30, 0), "5421");
        assert_eq!(old(0, 1), "421");
        assert_eq!(old(100, 2), "21");
    }
}
