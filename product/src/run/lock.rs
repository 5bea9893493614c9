//! The run lock on the managers: a directory in `/run`, made atomically, gone with a reboot.
//!
//! While there is no swarm the first manager of the configuration holds it; with one, every
//! manager does, taken in configuration order. A manager on which a dead run has left its lock
//! joins them, so that the lock is taken over and given back.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use phase::lock::{Acquired, LockRecord, LockStore, Renewed, STALE_AFTER};
use phase::{Failure, HostId};
use rig::command::{Command, Effect};
use rig::retry::Backoff;
use rig::{CommandError, Output};

use crate::facts::Facts;
use crate::run::Run;
use crate::run::failure::explain;
use crate::run::linux_host::LinuxHost;

/// Takes the lock. $1 record, $2 id of the run in it, $3 `break` or `keep`, $4 seconds after which a lock
/// is stale. Prints `ours <last run>` or `held <age> <record>`.
const ACQUIRE: &str = include_str!("scripts/acquire_lock.sh");

/// Sends a heartbeat. $1 run id. Prints `kept` or `lost`.
const RENEW: &str = include_str!("scripts/renew_lock.sh");

/// How long a manager may take to renew the lock, a connection that is made again included. The
/// others count without it, and then it is tried again.
const ANSWER: Duration = Duration::from_secs(12);

const FAILED: &str = "the run lock cannot be renewed";

/// Gives the lock back. $1 run id.
const RELEASE: &str = include_str!("scripts/release_lock.sh");

/// The lock of one run, on the hosts that discovery has found.
pub struct HostLocks {
    run: Arc<Run>,
    /// The hosts that hold it for us.
    held: Mutex<Vec<LinuxHost>>,
}

impl HostLocks {
    /// Makes the lock of a run; nothing is taken yet.
    pub fn new(run: Arc<Run>) -> Self {
        Self {
            run,
            held: Mutex::default(),
        }
    }

    fn held(&self) -> Vec<LinuxHost> {
        self.held
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    /// Returns the managers that hold the lock, with the run that discovery saw as the last on
    /// each: all that are connected where any is in a swarm, else the first and those on which a
    /// lock was seen.
    ///
    /// The first manager is always among them, so that a run that begins before there is a swarm
    /// and one that begins after it meet there.
    fn holders(&self) -> Vec<(LinuxHost, Option<String>)> {
        let observed = self.run.cache::<Observed>();
        let seen = observed.0.lock().unwrap_or_else(PoisonError::into_inner);
        let any_swarm = seen.values().any(|facts| facts.is_in_swarm);
        let managers = self.run.managers();
        let mut holders = Vec::new();
        for (index, id) in managers.into_iter().enumerate() {
            let facts = seen.get(&id);
            let is_locked = facts.is_some_and(|facts| facts.is_locked);
            if let Ok(host) = self.run.manager(id)
                && (index == 0 || any_swarm || is_locked)
            {
                let last_run = facts.and_then(|facts| facts.last_run.clone());
                holders.push((host, last_run));
            }
        }
        holders
    }
}

#[async_trait]
impl LockStore for HostLocks {
    async fn acquire(&self, record: &LockRecord, break_lock: bool) -> Result<Acquired, Failure> {
        let mut undisturbed = true;
        let holders = self.holders();
        if holders.is_empty() {
            return Err(Failure::new("no connected manager can hold the run lock"));
        }
        for (index, (host, last_run)) in holders.iter().enumerate() {
            let ended = match take(host, record, break_lock).await {
                Ok(Answer::Ours { last }) => {
                    undisturbed &= last.as_deref() == Some(last_run.as_deref().unwrap_or("none"));
                    continue;
                }
                Ok(Answer::Held { by, age }) => Ok(Acquired::Held { by, age }),
                Err(failure) => Err(failure),
            };
            // What was taken on others goes back, the one that did not answer included: it may
            // have taken it all the same. Why it failed counts, not whether this works.
            for (host, _) in &holders[..=index] {
                let _ = release(host, record).await;
            }
            return ended;
        }
        *self.held.lock().unwrap_or_else(PoisonError::into_inner) =
            holders.into_iter().map(|(host, _)| host).collect();
        Ok(Acquired::Ours { undisturbed })
    }

    async fn renew(&self, record: &LockRecord) -> Result<Renewed, Failure> {
        let holders = self.held();
        let renewals = holders.iter().map(|host| async move {
            let command = Command::script(RENEW, Effect::Change)
                .arg(&record.run_id)
                .title("renew the run lock")
                .timeout(Duration::from_secs(10))
                .elevated()
                .at_once();
            (host, tokio::time::timeout(ANSWER, host.run(command)).await)
        });
        // One manager whose engine or network is being restarted must not end the run: the lock
        // is lost only where a manager says so, or none of them answers.
        let mut answered = false;
        let mut trouble = None;
        for (host, result) in futures_util::future::join_all(renewals).await {
            let failure = match result {
                Ok(Ok(output)) if output.stdout_text().trim() == "lost" => {
                    let host = host.name().to_owned();
                    return Ok(Renewed::Gone { host });
                }
                Ok(Ok(_)) => {
                    answered = true;
                    continue;
                }
                Ok(Err(error)) => explain(FAILED, &error),
                Err(_elapsed) => Failure::new(FAILED),
            };
            trouble = Some(failure.on_host(host.name()));
        }
        match trouble {
            Some(failure) if !answered => Err(failure),
            _ => Ok(Renewed::Kept),
        }
    }

    async fn release(&self, record: &LockRecord) -> Result<(), Failure> {
        let mut result = Ok(());
        for host in self.held().iter().rev() {
            if let Err(failure) = release(host, record).await {
                result = Err(failure);
            }
        }
        result
    }
}

/// Runs a command that does no harm if it runs twice: again where the connection is lost over it. Whether
/// the lock was taken or given back is not known then.
async fn repeat_if_lost(host: &LinuxHost, command: Command) -> Result<Output, CommandError> {
    let backoff = Backoff {
        deadline: Duration::from_secs(10),
        // Rehearsals are repeatable.
        seed: Some(0),
        ..Backoff::default()
    };
    let attempt = || host.run(command.clone());
    let note = |_, _, _: &CommandError| {};
    backoff
        .retry(attempt, CommandError::is_connection_lost, note)
        .await
}

enum Answer {
    Ours { last: Option<String> },
    Held { by: LockRecord, age: Duration },
}

async fn take(host: &LinuxHost, record: &LockRecord, break_lock: bool) -> Result<Answer, Failure> {
    let text = serde_json::to_string(record)
        .map_err(|error| Failure::new("the lock record cannot be written").caused_by(&error))?;
    let command = Command::script(ACQUIRE, Effect::Change)
        .args([text.as_str(), record.run_id.as_str()])
        .arg(if break_lock { "break" } else { "keep" })
        .arg(STALE_AFTER.as_secs().to_string())
        .title("acquire the run lock")
        .timeout(Duration::from_secs(30))
        .elevated()
        .at_once();
    let output = repeat_if_lost(host, command)
        .await
        .map_err(|error| explain("cannot acquire the run lock", &error).on_host(host.name()))?;
    Ok(parse_answer(output.stdout_text().trim(), record))
}

fn parse_answer(text: &str, ours: &LockRecord) -> Answer {
    if let Some(last) = text.strip_prefix("ours ") {
        return Answer::Ours {
            last: Some(last.to_owned()),
        };
    }
    let rest = text.strip_prefix("held ").unwrap_or(text);
    let (age, record) = rest.split_once(' ').unwrap_or((rest, ""));
    // A lock without a record was made this very moment: its holder is about to write it.
    let by = serde_json::from_str(record).unwrap_or_else(|_| LockRecord {
        run_id: "unknown".to_owned(),
        owner: "somebody".to_owned(),
        command: "?".to_owned(),
        started_at: ours.started_at.clone(),
    });
    Answer::Held {
        by,
        age: Duration::from_secs(age.parse().unwrap_or(0)),
    }
}

async fn release(host: &LinuxHost, record: &LockRecord) -> Result<(), Failure> {
    let command = Command::script(RELEASE, Effect::Change)
        .arg(&record.run_id)
        .title("release the run lock")
        .timeout(Duration::from_secs(10))
        .elevated()
        .at_once();
    repeat_if_lost(host, command)
        .await
        .map(drop)
        .map_err(|error| explain("cannot release the run lock", &error).on_host(host.name()))
}

/// What the lock has to know of a manager.
struct LockFacts {
    /// The run that gave the lock back last.
    last_run: Option<String>,
    /// Whether the host is a manager of a swarm.
    is_in_swarm: bool,
    /// Whether a run held the lock on it, a dead one included.
    is_locked: bool,
}

#[derive(Default)]
struct Observed(Mutex<BTreeMap<HostId, LockFacts>>);

/// Records the state of the lock that discovery has found on a host.
pub(crate) fn record(run: &Run, id: HostId, facts: &Facts) {
    let seen = LockFacts {
        last_run: facts.last_run.clone(),
        is_in_swarm: facts.swarm.is_manager,
        is_locked: facts.lock.is_some(),
    };
    let observed = run.cache::<Observed>();
    let mut observed = observed.0.lock().unwrap_or_else(PoisonError::into_inner);
    observed.insert(id, seen);
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    /// Creates a lock whose last heartbeat was in 2001, and the script that takes it.
    fn stale_lock() -> tempfile::TempDir {
        let directory = tempfile::tempdir().unwrap();
        let script = ACQUIRE.replace("dir=/run/launchpad", "dir=.");
        std::fs::write(directory.path().join("acquire.sh"), script).unwrap();
        let create = "mkdir lock && echo dead >lock/record && touch -t 200101010000 lock/record";
        shell(directory.path(), create);
        directory
    }

    fn shell(directory: &Path, script: &str) -> String {
        let mut shell = std::process::Command::new("/bin/sh");
        let output = shell.args(["-c", script]).current_dir(directory).output();
        String::from_utf8(output.unwrap().stdout).unwrap()
    }

    #[test]
    fn only_one_of_two_runs_takes_over_a_stale_lock() {
        // The second run does all its work before the nth program that the first one starts.
        for nth in 1..=12 {
            let directory = stale_lock();
            let race = format!(
                r#"before() {{
                     echo >>calls
                     [ "$(wc -l <calls)" -ne {nth} ] || sh acquire.sh second second keep 60 >second
                   }}
                   for program in date stat mkdir mv rm; do
                     eval "$program() {{ before; command $program \"\$@\"; }}"
                   done
                   : >second
                   (set -- first first keep 60; . ./acquire.sh)
                   cat second"#
            );

            let answers = shell(directory.path(), &race);

            assert_eq!(answers.matches("ours").count(), 1, "{nth}: {answers}");
        }
    }

    #[test]
    fn a_run_that_died_during_a_takeover_does_not_block_the_lock() {
        let directory = stale_lock();
        let script = "(mv() { exit; }; set -- first first keep 60; . ./acquire.sh)
                      touch -c -t 200101010000 lock/claim-*
                      sh acquire.sh second second keep 60; cat lock/record";

        assert_eq!(shell(directory.path(), script), "ours taken-over\nsecond\n");
    }
}
