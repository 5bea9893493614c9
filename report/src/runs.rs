//! The runs whose directories are there: what they were, how they ended, which are old.
//!
//! Directories that no run has made are left alone, and a file that cannot be read is a run of which little is known.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{File, TryLockError};
use std::io::{self, BufReader};
use std::path::{Path, PathBuf};

use jiff::{SignedDuration, Timestamp};
use phase::{Ending, Envelope, Event};

use crate::page::history::changes;
use crate::page::read::lines;

/// A run whose directory is there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeptRun {
    /// Its directory.
    pub directory: PathBuf,
    /// Name of the cluster.
    pub cluster: String,
    /// What was run: `apply`, `plan`, `rehearse-apply`.
    pub kind: String,
    /// Id of the run.
    pub id: String,
    /// When it started.
    pub started_at: Timestamp,
}

/// How a run went, at a glance.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Glance {
    /// How it ended; none if its last event is missing.
    pub ending: Option<Ending>,
    /// How long it took, or when its last event came, in milliseconds.
    pub duration_ms: u64,
    /// Hosts of which something was changed.
    pub changed: BTreeSet<String>,
}

/// Which runs are old.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Retention {
    /// Those that started longer ago than this.
    pub older_than: SignedDuration,
    /// But for the newest of each cluster: so many that can change something, and as many that only read.
    pub keep: usize,
}

impl KeptRun {
    /// Returns the run of a directory; none if no run has made it.
    pub fn of(directory: &Path) -> Option<Self> {
        let name = directory.file_name()?.to_str()?;
        let (time, rest) = name.split_once('-')?;
        let started_at = jiff::civil::DateTime::strptime("%Y%m%dT%H%M%SZ", time).ok()?;
        let started_at = started_at
            .to_zoned(jiff::tz::TimeZone::UTC)
            .ok()?
            .timestamp();
        // Of two runs with one name, the second ends with `-2`.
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

    /// Returns whether the run could change no host: it only looked, or was a rehearsal.
    pub fn reads_only(&self) -> bool {
        reads_only(&self.kind)
    }

    /// Returns the path of its events.
    pub fn events(&self) -> PathBuf {
        self.directory.join("events.jsonl")
    }

    /// Returns whether a launchpad is at work on it: that one holds a lock on its events.
    pub fn is_in_progress(&self) -> bool {
        is_in_progress(&self.events())
    }

    /// Reads how it went.
    ///
    /// # Errors
    ///
    /// Fails if its events cannot be read.
    pub fn glance(&self) -> io::Result<Glance> {
        let mut file = BufReader::new(File::open(self.events())?);
        let mut glance = Glance::default();
        let mut disruptive = BTreeMap::new();
        lines(&mut file, |line| glance.take(line, &mut disruptive))?;
        Ok(glance)
    }

    /// Returns how much room its files take, in bytes.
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

impl Glance {
    fn take(&mut self, line: &[u8], running: &mut BTreeMap<(String, String), bool>) {
        // Most lines are output of commands: their time is enough.
        let start = String::from_utf8_lossy(&line[..line.len().min(120)]);
        let time = start.split_once("\"at_ms\":").map(|(_, rest)| rest);
        let time = time.and_then(|rest| rest.split(|char: char| !char.is_ascii_digit()).next());
        if let Some(at_ms) = time.and_then(|time| time.parse().ok()) {
            self.duration_ms = at_ms;
        }
        let matters = ["\"step-", "\"run-finished\""];
        if !matters.iter().any(|kind| start.contains(kind)) {
            return;
        }
        let Ok(Envelope { event, .. }) = serde_json::from_slice(line) else {
            return;
        };
        match event {
            Event::StepStarted { step } => {
                let changes = changes(&step);
                running.insert((step.phase, step.host), changes);
            }
            Event::StepFinished {
                phase, host, ok, ..
            } => {
                let has_changed = running.remove(&(phase, host.clone())) == Some(true);
                if has_changed && ok {
                    self.changed.insert(host);
                }
            }
            Event::RunFinished {
                ending,
                duration_ms,
                ..
            } => {
                self.ending = Some(ending);
                self.duration_ms = duration_ms;
            }
            _ => {}
        }
    }
}

/// Returns whether runs of a kind change no host.
pub(crate) fn reads_only(kind: &str) -> bool {
    const READING: &[&str] = &[
        "plan",
        "describe",
        "client-config",
        "bundle",
        "support-bundle",
    ];
    READING.contains(&kind) || kind.ends_with("-plan") || kind.starts_with("rehearse-")
}

/// Returns whether a launchpad holds a lock on its events.
pub fn is_in_progress(events: &Path) -> bool {
    // Without the file there is nothing to write to any more.
    File::open(events)
        .is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

/// Returns the runs of all clusters below a home directory, newest first.
pub fn kept(home: &Path) -> Vec<KeptRun> {
    let clusters = directories(&home.join(".mirantis-launchpad").join("cluster"));
    let runs = clusters
        .iter()
        .flat_map(|cluster| directories(&cluster.join("runs")));
    let mut runs: Vec<KeptRun> = runs
        .filter_map(|directory| KeptRun::of(&directory))
        .collect();
    runs.sort_by(|a, b| (b.started_at, &b.directory).cmp(&(a.started_at, &a.directory)));
    runs
}

/// Returns the directories in a directory; links do not count.
fn directories(path: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
    let is_directory =
        |entry: &std::fs::DirEntry| entry.file_type().is_ok_and(|kind| kind.is_dir());
    entries
        .filter(is_directory)
        .map(|entry| entry.path())
        .collect()
}

/// Returns the runs that are old; `runs` are in their order, newest first.
///
/// The newest `apply` of a cluster is never old: `apply.log` leads to it.
pub fn old(runs: &[KeptRun], retention: Retention, now: Timestamp) -> Vec<&KeptRun> {
    let mut newer: BTreeMap<(&str, bool), usize> = BTreeMap::new();
    let mut applied = BTreeSet::new();
    let mut old = Vec::new();
    for run in runs {
        let newer = newer.entry((&run.cluster, run.reads_only())).or_default();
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

    fn run(name: &str) -> Option<KeptRun> {
        KeptRun::of(&Path::new("/home/u/.mirantis-launchpad/cluster/prod/runs").join(name))
    }

    #[test]
    fn only_directories_of_runs_are_runs() {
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
    fn the_newest_runs_and_the_newest_apply_are_never_old() {
        let names = [
            "20260601T000000Z-plan-00000006",
            "20260501T000000Z-reset-00000005",
            "20260401T000000Z-plan-00000004",
            "20260301T000000Z-apply-00000003",
            "20260201T000000Z-apply-00000002",
            "20260101T000000Z-apply-00000001",
        ];
        let runs: Vec<KeptRun> = names.iter().map(|name| run(name).unwrap()).collect();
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
