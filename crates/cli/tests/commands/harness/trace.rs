//! Runs a command with its configuration on standard input, and records its events. Failures are values,
//! so that a random trial can add its choices to them.

use std::collections::BTreeMap;
use std::io::Cursor;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cli::world::Capture;
use fleet::{Fleet, HostId};
use phase::{Envelope, Sink};
use rehearsal::judge::Judge;
use tokio::sync::mpsc::UnboundedReceiver;

use crate::harness::wording::Forbidden;
use crate::harness::{self, run_with_judge};

/// The signals that the simulated user sends.
pub(crate) type Signals = Option<UnboundedReceiver<i32>>;

/// The timeout of the command that probes repositories.
const PROBE_TIMEOUT: Duration = Duration::from_secs(150);

/// Runs a future on a new runtime with its own simulated clock.
pub(crate) fn block_on_simulated<T>(work: impl Future<Output = T>) -> T {
    rehearsal::runtime().unwrap().block_on(work)
}

/// The result of a command.
#[derive(Default)]
pub(crate) struct Trace {
    pub(crate) status: u8,
    /// The combined stdout and stderr.
    pub(crate) printed: String,
    /// All emitted events, as JSON lines.
    pub(crate) event_log: String,
    /// The hosts that the events call by their addresses.
    pub(crate) hosts: BTreeMap<String, HostId>,
}

impl Trace {
    pub(crate) fn events(&self) -> impl DoubleEndedIterator<Item = serde_json::Value> {
        self.event_log
            .lines()
            .map(|line| serde_json::from_str(line).unwrap())
    }

    /// Returns the command lines with which the output says to repeat or continue the run.
    pub(crate) fn printed_commands(&self) -> Vec<String> {
        let end = self.events().next_back().unwrap_or_default();
        let next = end["next"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|one| one["command"].as_str());
        let again = self
            .printed
            .lines()
            .filter_map(|line| Some(line.split_once("repeat with: ")?.1));
        next.chain(again).map(str::to_owned).collect()
    }

    /// Returns the titles of the commands that a host without `name` has received.
    pub(crate) fn titles(&self, host: HostId) -> Vec<String> {
        let is_host = |event: &serde_json::Value| {
            event["host"].as_str().and_then(|name| self.hosts.get(name)) == Some(&host)
        };
        // The port check uses one session on each host, but emits no command event.
        let is_host_command = |event: &serde_json::Value| {
            event["event"] == "command-started" && is_host(event)
                || event["event"] == "step-started" && event["step"]["phase"] == "check-ports"
        };
        self.events()
            .filter(is_host_command)
            .map(|event| event["command"].as_str().unwrap_or("test ports").to_owned())
            .collect()
    }

    /// Returns the file of the backup that the run has made of a release of MKE.
    pub(crate) fn backup_of(&self, release: &str) -> Option<&str> {
        let start = format!("The backup of MKE {release} is in `");
        let mut lines = self.printed.lines();
        lines.find_map(|line| line.strip_prefix(&start)?.strip_suffix('`'))
    }

    /// Returns whether the vendor's installer refuses to continue an upgrade that was killed between
    /// two of its steps, and the hint names the way back.
    pub(crate) fn advises_restore(&self) -> bool {
        let signs = [
            "several services ucp-worker-agent",
            "restore the backup from before",
        ];
        signs.iter().all(|sign| self.printed.contains(sign))
    }

    /// Returns the number, from 1, of the first command on `host` that starts with `title`.
    pub(crate) fn number_of(&self, host: HostId, title: &str) -> u64 {
        let titles = self.titles(host);
        let at = titles.iter().position(|one| one.starts_with(title));
        at.unwrap_or_else(|| panic!("no command `{title}` among {titles:#?}")) as u64 + 1
    }
}

/// Returns the `World` for a command that reads its configuration from stdin.
pub(crate) fn world(
    fleet: &Fleet,
    config: String,
    printed: &Capture,
    signals: Signals,
) -> cli::World {
    let seed = fleet.elapsed().as_millis() as u64;
    let mut world = harness::world(fleet, seed, printed, printed);
    world.stdin = Box::new(Cursor::new(config));
    if let Some(signals) = signals {
        world.signals = signals;
    }
    world
}

/// Runs a command. Fails if it exceeds six hours of simulated time or violates an invariant.
pub(crate) async fn run(
    fleet: &Fleet,
    config: String,
    words: &[&str],
    signals: Signals,
) -> Result<Trace, String> {
    run_amended(fleet, config, words, signals, None).await
}

/// Like [`run`], with modified phases.
pub(crate) async fn run_amended(
    fleet: &Fleet,
    config: String,
    words: &[&str],
    signals: Signals,
    amend_phases: Option<cli::world::AmendPhases>,
) -> Result<Trace, String> {
    execute(
        fleet,
        Judge::new(fleet),
        None,
        config,
        words,
        signals,
        |world| world.amend_phases = amend_phases,
    )
    .await
}

/// A run and its repetitions, which are judged together.
pub(crate) struct Series {
    fleet: Fleet,
    judge: Judge,
    config: String,
    /// Matches the violations that a documented limit explains.
    pub(crate) limit: Option<regex::Regex>,
    /// Whether the runs print how to continue. Rehearsals do not.
    pub(crate) suggests_commands: bool,
}

impl Series {
    pub(crate) fn new(fleet: &Fleet, config: String) -> Self {
        Self {
            fleet: fleet.clone(),
            judge: Judge::of_series(fleet),
            config,
            limit: None,
            suggests_commands: false,
        }
    }

    pub(crate) async fn run(&self, words: &[&str], signals: Signals) -> Result<Trace, String> {
        execute(
            &self.fleet,
            self.judge.clone(),
            self.limit.as_ref(),
            self.config.clone(),
            words,
            signals,
            |world| {
                if self.suggests_commands {
                    world.policy = cli::world::RunPolicy::REAL;
                }
            },
        )
        .await
    }

    /// Runs one of [`Trace::printed_commands`].
    pub(crate) async fn paste(&self, line: &str) -> Result<Trace, String> {
        let line = line.replace(" --config -", "").replace(" -c -", "");
        let words = shlex::split(&line).unwrap();
        self.run(&Vec::from_iter(words[1..].iter().map(String::as_str)), None)
            .await
    }

    /// Runs all commands that `last` has printed, or else `words` again. Returns the last result that
    /// is a failure, if there is one.
    pub(crate) async fn repeat(&self, last: &Trace, words: &[&str]) -> Result<Trace, String> {
        let mut results = Vec::new();
        for line in last.printed_commands() {
            results.push(self.paste(&line).await?);
        }
        match results.into_iter().max_by_key(|ran| ran.status != 0) {
            Some(ran) => Ok(ran),
            None => self.run(words, None).await,
        }
    }
}

/// Like [`run_amended`], with a judge that may have seen earlier runs.
pub(crate) async fn execute(
    fleet: &Fleet,
    judge: Judge,
    limit: Option<&regex::Regex>,
    config: String,
    words: &[&str],
    signals: Signals,
    adjust: impl FnOnce(&mut cli::world::World),
) -> Result<Trace, String> {
    let printed = Capture::default();
    let event_log = EventRecorder::default();
    let forbidden = Forbidden::of(fleet, &config, words);
    let mut world = world(fleet, config, &printed, signals);
    adjust(&mut world);
    world.listeners.push(Arc::new(event_log.clone()));
    let line = [&[words[0], "-c", "-"], &words[1..]].concat();
    let timeout = Duration::from_secs(6 * 3600);
    let status = tokio::time::timeout(timeout, run_with_judge(judge, limit, world, &line)).await;
    let printed = printed.text();
    let Ok(status) = status else {
        return Err(format!(
            "{words:?} did not end within six hours:\n{printed}"
        ));
    };
    let status = status.map_err(|broken| broken + &printed)?;
    forbidden.check(&format!("{printed}\n{}", event_log.text()))?;
    wait_for_probes(fleet).await;
    let mut trace = Trace {
        status,
        printed,
        event_log: event_log.text(),
        hosts: BTreeMap::new(),
    };
    let started = trace.events().next().unwrap_or_default();
    for name in started["hosts"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|name| name.as_str())
    {
        let host = fleet.world(|world| world.host_at(name));
        trace.hosts.extend(host.map(|host| (name.to_owned(), host)));
    }
    Ok(trace)
}

/// Returns whether a line of a snapshot is about the temporary directory of an apt probe.
pub(crate) fn is_scratch(line: &str) -> bool {
    line.contains(" file /run/launchpad-apt.")
}

/// Waits for apt probes that have outlived their run, as they may after a second Ctrl-C. Until they
/// end, their directories look like leaks to `check_run`, which reports any that remain.
async fn wait_for_probes(fleet: &Fleet) {
    let has_scratch = || fleet.snapshots().keys().any(|key| is_scratch(key));
    let deadline = fleet.elapsed() + PROBE_TIMEOUT;
    while !fleet.violations().is_empty() && fleet.elapsed() < deadline && has_scratch() {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

/// A sink that records events as JSON lines.
#[derive(Clone, Default)]
struct EventRecorder(Arc<Mutex<String>>);

impl EventRecorder {
    fn text(&self) -> String {
        self.0.lock().unwrap().clone()
    }
}

impl Sink for EventRecorder {
    fn receive(&self, envelope: &Envelope) {
        let line = serde_json::to_string(envelope).unwrap();
        let mut text = self.0.lock().unwrap();
        text.push_str(&line);
        text.push('\n');
    }
}
