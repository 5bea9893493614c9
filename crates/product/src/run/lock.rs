//! The run lock: a directory in `/run` on the managers, created atomically and cleared by a reboot.
//!
//! Without a swarm, the lock is acquired on the first configured manager. With a swarm, it is
//! acquired on all managers, in configuration order. Managers with a stale lock are always
//! included, so that the stale lock is taken over and released. The lock of a [`LocalProcess`]
//! that has ended is stale at once.
//!
//! The holder renews the lock with a heartbeat, and stops before it expires if it cannot. After a
//! planned reboot of a manager, the run acquires the lock there again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use phase::lock::{Acquired, LockRecord, LockStore, Renewed, STALE_AFTER, held_failure};
use phase::{Context, Failure, HostId, Polled, Polling};
use rig::command::{Command, Effect};
use rig::retry::Backoff;
use rig::{CommandError, Output};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout_at};

use crate::facts::{Facts, ObservedLock};
use crate::run::failure::explain;
use crate::run::linux_host::LinuxHost;
use crate::run::{ClusterDomain, Hosts, Run};

/// Arguments: the record, its run id, `break` or `keep`, the seconds after which a lock is stale,
/// and optionally the id of a run that has ended. Prints `ours <last run>` or `held <age> <record>`.
const ACQUIRE: &str = include_str!("scripts/acquire_lock.sh");

/// Sends a heartbeat. Argument: the run id. Prints `kept` or `lost`.
const RENEW: &str = include_str!("scripts/renew_lock.sh");

/// How long a heartbeat waits for the other managers, including a reconnect, if one has answered. The
/// next heartbeat tries them again.
const RENEW_TIMEOUT: Duration = Duration::from_secs(12);

/// How long it waits for the first answer. An install can keep the only manager busy.
const SLOW_RENEW_TIMEOUT: Duration = Duration::from_secs(30);

/// Timeout for acquiring the lock on a manager that has just booted.
const RETAKE_TIMEOUT: Duration = Duration::from_secs(60);

const FAILED: &str = "the run lock cannot be renewed";

/// Releases the lock. Argument: the run id.
const RELEASE: &str = include_str!("scripts/release_lock.sh");

/// The process of this run, on the machine that runs launchpad.
pub trait LocalProcess: Send + Sync {
    /// Returns a text that no other process of any machine has.
    fn id(&self) -> String;

    /// Returns whether the process with the id `other` has provably ended. False if in doubt.
    fn has_ended(&self, other: &str) -> bool;
}

/// Stores the lock of one run on the discovered managers.
pub struct HostLocks {
    run: Arc<Run>,
    /// The hosts on which this run holds the lock.
    held: Mutex<Vec<LinuxHost>>,
}

impl HostLocks {
    /// Creates the lock store without acquiring the lock.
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

    /// Acquires the lock on one manager, and takes it over if the holder's process has ended.
    async fn take(
        &self,
        host: &LinuxHost,
        record: &LockRecord,
        held: IfHeld,
    ) -> Result<Answer, Failure> {
        let identity = self.run.cache::<Identity>();
        let process = identity.0.get();
        let ours = StoredRecord {
            record: record.clone(),
            process: process.map(|process| process.id()),
        };
        let answer = request(host, &ours, held, None).await?;
        if let Answer::Held { by, .. } = &answer
            && let Some((process, holder)) = process.zip(by.process.as_deref())
            && process.has_ended(holder)
        {
            return request(host, &ours, held, Some(&by.record.run_id)).await;
        }
        Ok(answer)
    }

    /// Returns whether a manager reports another boot than the one in which it was locked.
    async fn has_rebooted(&self, host: &LinuxHost) -> bool {
        let command = Command::read("cat").arg("/proc/sys/kernel/random/boot_id");
        let Ok(output) = host.run(command.timeout(RENEW_TIMEOUT).at_once()).await else {
            return false;
        };
        let observed = self.run.cache::<Observed>();
        let seen = observed.0.lock().unwrap_or_else(PoisonError::into_inner);
        let boot_id = output.stdout_text();
        seen.values().all(|facts| facts.boot_id != boot_id.trim())
    }

    /// Returns the managers to lock, each with the last run id that discovery found there. If a
    /// swarm exists, all connected managers are locked. Otherwise, only the first manager and any
    /// manager with an existing lock are.
    ///
    /// The first manager is always included, so that a run started before the swarm was created
    /// still excludes a run started afterwards.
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
        let held = if break_lock {
            IfHeld::Break
        } else {
            IfHeld::Keep
        };
        let mut undisturbed = true;
        let holders = self.holders();
        if holders.is_empty() {
            return Err(Failure::new("no connected manager can hold the run lock"));
        }
        for (index, (host, last_run)) in holders.iter().enumerate() {
            let ended = match self.take(host, record, held).await {
                Ok(Answer::Ours { last }) => {
                    undisturbed &= last.as_deref() == Some(last_run.as_deref().unwrap_or("none"));
                    continue;
                }
                Ok(Answer::Held { by, age }) => Ok(Acquired::Held { by: by.record, age }),
                Err(failure) => Err(failure),
            };
            // Roll back, including on the host that failed: it may have acquired the lock anyway.
            // Release errors are ignored, so that the original failure is reported.
            for (host, _) in &holders[..=index] {
                let _ = release(host, record).await;
            }
            return ended;
        }
        let reboots = self.run.cache::<Reboots>();
        reboots.record.get_or_init(|| record.clone());
        *self.held.lock().unwrap_or_else(PoisonError::into_inner) =
            holders.into_iter().map(|(host, _)| host).collect();
        Ok(Acquired::Ours { undisturbed })
    }

    async fn renew(&self, record: &LockRecord) -> Result<Renewed, Failure> {
        let reboots = self.run.cache::<Reboots>();
        let rebooting = reboots.hosts.lock().await;
        let mut holders = self.held();
        holders.retain(|host| !rebooting.contains(host.name()));
        let renewals = holders.iter().map(|host| async move {
            let command = Command::script(RENEW, Effect::Change)
                .arg(&record.run_id)
                .title("renew the run lock")
                .timeout(SLOW_RENEW_TIMEOUT)
                .elevated()
                .at_once();
            (host, host.run(command).await)
        });
        let mut renewals = FuturesUnordered::from_iter(renewals);
        let started = Instant::now();
        // A restart of one manager's engine or network must not end the run. The lock is lost only
        // if a manager reports the loss, or if no manager responds.
        let mut answered = false;
        let mut trouble = None;
        loop {
            let is_needed = !answered && rebooting.is_empty();
            let limit = if is_needed {
                SLOW_RENEW_TIMEOUT
            } else {
                RENEW_TIMEOUT
            };
            match timeout_at(started + limit, renewals.next()).await {
                Ok(Some((host, Ok(output)))) if output.stdout_text().trim() == "lost" => {
                    let has_rebooted = self.has_rebooted(host).await;
                    let host = host.name().to_owned();
                    return Ok(Renewed::Gone { host, has_rebooted });
                }
                Ok(Some((_, Ok(_)))) => answered = true,
                Ok(Some((host, Err(error)))) => {
                    trouble = Some(explain(FAILED, &error).on_host(host.name()));
                }
                Ok(None) => break,
                Err(_elapsed) => {
                    trouble.get_or_insert_with(|| Failure::new(FAILED));
                    break;
                }
            }
        }
        // The manager that reboots may be the bastion of the others. No step starts meanwhile.
        match trouble {
            Some(failure) if !answered && rebooting.is_empty() => Err(failure),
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

/// The planned reboots of managers, which remove the lock from them.
#[derive(Default)]
struct Reboots {
    /// The record of this run, once it holds the lock.
    record: OnceLock<LockRecord>,
    /// The managers that heartbeats leave out. Locked during a heartbeat, so that none is in flight
    /// when a reboot begins.
    hosts: tokio::sync::Mutex<BTreeSet<String>>,
}

/// Awaits the `reboot` of a host. If the host is a manager, then acquires the lock on it again.
pub(crate) async fn across_reboot(
    cx: &Context<ClusterDomain>,
    id: HostId,
    reboot: impl Future<Output = Result<(), Failure>>,
) -> Result<(), Failure> {
    let reboots = cx.run.cache::<Reboots>();
    let (Ok(host), Some(record)) = (cx.run.manager(id), reboots.record.get()) else {
        return reboot.await;
    };
    reboots.hosts.lock().await.insert(host.name().to_owned());
    reboot.await?;
    // Another run holds the lock for a moment if it tries this manager before the others.
    let locks = HostLocks::new(Arc::clone(&cx.run));
    let polling = Polling::until(RETAKE_TIMEOUT);
    let retaken = cx.wait_until(id, "the run lock after the reboot", polling, || async {
        Ok(match locks.take(&host, record, IfHeld::Keep).await {
            Ok(Answer::Ours { .. }) => Polled::Done(()),
            Ok(Answer::Held { by, age }) => Polled::NotYet(held_failure(&by.record, age).message),
            Err(failure) => Polled::failed(failure),
        })
    });
    let hint = "wait until no other run is in progress";
    retaken.await.map_err(|failure| failure.or_hint(hint))?;
    forget_boot(&cx.run, id);
    reboots.hosts.lock().await.remove(host.name());
    Ok(())
}

/// Lets the next facts of a host name the boot that holds its lock.
fn forget_boot(run: &Run, id: HostId) {
    let observed = run.cache::<Observed>();
    let mut seen = observed.0.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(facts) = seen.get_mut(&id) {
        facts.boot_id.clear();
    }
}

/// Runs an idempotent command. Retries if the connection is lost, because the state of the lock is
/// then unknown.
async fn retry_on_disconnect(host: &LinuxHost, command: Command) -> Result<Output, CommandError> {
    let backoff = Backoff {
        deadline: Duration::from_secs(10),
        // A fixed seed keeps rehearsals deterministic.
        seed: Some(0),
        ..Backoff::default()
    };
    let attempt = || host.run(command.clone());
    let note = |_, _, _: &CommandError| {};
    backoff
        .retry(attempt, CommandError::is_connection_lost, note)
        .await
}

/// The content of `lock/record`.
#[derive(Serialize, Deserialize)]
struct StoredRecord {
    #[serde(flatten)]
    record: LockRecord,
    /// The holder's [`LocalProcess::id`]. Earlier releases neither write nor read it.
    #[serde(skip_serializing_if = "Option::is_none")]
    process: Option<String>,
}

enum Answer {
    Ours { last: Option<String> },
    Held { by: StoredRecord, age: Duration },
}

/// What a request does with the lock of another live run.
#[derive(Clone, Copy)]
enum IfHeld {
    Keep,
    Break,
}

async fn request(
    host: &LinuxHost,
    ours: &StoredRecord,
    held: IfHeld,
    ended_run: Option<&str>,
) -> Result<Answer, Failure> {
    let record = &ours.record;
    let text = serde_json::to_string(ours)
        .map_err(|error| Failure::new("the lock record cannot be written").caused_by(&error))?;
    let command = Command::script(ACQUIRE, Effect::Change)
        .args([text.as_str(), record.run_id.as_str()])
        .arg(match held {
            IfHeld::Keep => "keep",
            IfHeld::Break => "break",
        })
        .arg(STALE_AFTER.as_secs().to_string())
        .args(ended_run)
        .title("acquire the run lock")
        .timeout(Duration::from_secs(30))
        .elevated()
        .at_once();
    let output = retry_on_disconnect(host, command)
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
    // A lock without a record has just been created, and its holder is about to write the record.
    let by = serde_json::from_str(record).unwrap_or_else(|_| StoredRecord {
        record: LockRecord {
            run_id: "unknown".to_owned(),
            owner: "somebody".to_owned(),
            command: "?".to_owned(),
            started_at: ours.started_at.clone(),
        },
        process: None,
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
    retry_on_disconnect(host, command)
        .await
        .map(drop)
        .map_err(|error| explain("cannot release the run lock", &error).on_host(host.name()))
}

struct LockFacts {
    /// The last run that released the lock.
    last_run: Option<String>,
    /// Whether the host is a swarm manager.
    is_in_swarm: bool,
    /// Whether the host had a lock, even a stale one.
    is_locked: bool,
    boot_id: String,
}

#[derive(Default)]
struct Observed(Mutex<BTreeMap<HostId, LockFacts>>);

#[derive(Default)]
struct Identity(OnceLock<Arc<dyn LocalProcess>>);

/// Sets the process that the lock of a run records.
pub(crate) fn identify(run: &Run, process: Arc<dyn LocalProcess>) {
    run.cache::<Identity>().0.get_or_init(|| process);
}

/// Records the lock state that discovery found on a host.
pub(crate) fn record(run: &Run, id: HostId, facts: &Facts) {
    let mut seen = LockFacts {
        last_run: facts.last_run.clone(),
        is_in_swarm: facts.swarm.is_manager,
        is_locked: facts.lock.is_some(),
        boot_id: facts.system.boot_id.clone(),
    };
    let observed = run.cache::<Observed>();
    let mut observed = observed.0.lock().unwrap_or_else(PoisonError::into_inner);
    // The lock belongs to one boot. A retried step reads the facts again, perhaps after a reboot.
    if run.cache::<Reboots>().record.get().is_some()
        && let Some(locked) = observed.get(&id).filter(|old| !old.boot_id.is_empty())
    {
        seen.boot_id.clone_from(&locked.boot_id);
    }
    observed.insert(id, seen);
}

/// Returns the other run that held the lock during discovery, unless it is known to be dead.
pub(crate) fn holder(hosts: &Hosts) -> Option<&LockRecord> {
    holder_among(&hosts.run, hosts.facts().map(|(_, facts)| facts))
}

/// Like [`holder`], before the facts of the hosts are summarised.
pub(crate) fn holder_among<'f>(
    run: &Run,
    facts: impl Iterator<Item = &'f Facts>,
) -> Option<&'f LockRecord> {
    let identity = run.cache::<Identity>();
    let is_alive = |lock: &&ObservedLock| {
        let both = identity.0.get().zip(lock.process.as_deref());
        lock.record.run_id != run.run_id
            && lock.age_seconds < STALE_AFTER.as_secs()
            && !both.is_some_and(|(process, other)| process.has_ended(other))
    };
    let lock = facts
        .filter_map(|facts| facts.lock.as_ref())
        .find(is_alive)?;
    Some(&lock.record)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    /// Creates a lock whose last heartbeat was in 2001, and a copy of the acquire script.
    fn stale_lock() -> tempfile::TempDir {
        let directory = tempfile::tempdir().unwrap();
        let script = ACQUIRE.replace("dir=/run/launchpad", "dir=.");
        std::fs::write(directory.path().join("acquire.sh"), script).unwrap();
        let create = r#"mkdir lock && echo '{"run_id":"dead"}' >lock/record
                        touch -t 200101010000 lock/record"#;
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
        // The second run executes completely just before the first run starts its nth program.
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
    #[ignore = "slow"]
    fn only_one_of_two_runs_takes_over_the_lock_of_an_ended_run() {
        // Before the second run, a last heartbeat of the ended run arrives, or the lock expires.
        let seconds = [
            "sh acquire.sh second second keep $never dead",
            "{ touch lock/record; sh acquire.sh second second keep $never dead; }",
            "sh acquire.sh second second keep 60",
        ];
        for (case, second) in seconds.into_iter().enumerate() {
            for nth in 1..=14 {
                let directory = stale_lock();
                let race = format!(
                    r#"before() {{
                         echo >>calls
                         [ "$(wc -l <calls)" -ne {nth} ] || {second} >second
                       }}
                       never=9999999999
                       for program in date stat mkdir mv rm; do
                         eval "$program() {{ before; command $program \"\$@\"; }}"
                       done
                       : >second
                       (set -- first first keep $never dead; . ./acquire.sh)
                       cat second"#
                );

                let answers = shell(directory.path(), &race);

                let winners = answers.matches("ours").count();
                // A heartbeat during the only claim makes both wait for the lock to expire.
                assert!(
                    winners == 1 || (winners, case) == (0, 1),
                    "{case}, {nth}: {answers}"
                );
            }
        }
    }

    #[test]
    fn the_end_of_another_run_does_not_free_the_lock() {
        let directory = stale_lock();
        let script = "touch lock/record; sh acquire.sh first first keep 60 other";

        assert!(shell(directory.path(), script).starts_with("held "));
    }

    #[test]
    fn a_record_without_a_process_is_read() {
        let earlier = r#"{"run_id":"1","owner":"a@b","command":"apply","started_at":"now"}"#;

        let stored: StoredRecord = serde_json::from_str(earlier).unwrap();

        assert_eq!((&*stored.record.run_id, stored.process), ("1", None));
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
