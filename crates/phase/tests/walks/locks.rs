//! Tests the run lock: contention, stale locks, loss and release.

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use phase::lock::{Acquired, LockRecord, LockStore, Renewed};
use phase::{Ending, Event, Failure, StopReason};
use tokio::time::Instant;

use super::{count, run_with, world};

/// An in-memory lock that can simulate another holder, a lost lock or an intervening run.
#[derive(Default)]
struct Store {
    held_by_other: bool,
    /// The holder was killed 5 s before the first attempt to acquire the lock.
    holder_is_dead: bool,
    first_attempt_at: Mutex<Option<Instant>>,
    disturbed: bool,
    lost_after: Option<usize>,
    renewed: AtomicUsize,
    held: Mutex<bool>,
}

#[async_trait]
impl LockStore for Store {
    async fn acquire(&self, record: &LockRecord, break_lock: bool) -> Result<Acquired, Failure> {
        let first = *self
            .first_attempt_at
            .lock()
            .unwrap()
            .get_or_insert(Instant::now());
        let age = Duration::from_secs(5) + first.elapsed();
        let age = match self.holder_is_dead {
            true => age,
            // A live holder sends a heartbeat every 10 s.
            false => age.saturating_sub(Duration::from_secs(age.as_secs() / 10 * 10)),
        };
        if self.held_by_other && !break_lock && age <= phase::lock::STALE_AFTER {
            let by = LockRecord {
                owner: "other@there".into(),
                ..record.clone()
            };
            return Ok(Acquired::Held { by, age });
        }
        *self.held.lock().unwrap() = true;
        Ok(Acquired::Ours {
            undisturbed: !self.disturbed,
        })
    }
    async fn renew(&self, _: &LockRecord) -> Result<Renewed, Failure> {
        let times = self.renewed.fetch_add(1, Ordering::SeqCst) + 1;
        Ok(match self.lost_after {
            Some(limit) if times > limit => Renewed::Gone {
                has_rebooted: false,
                host: "m1".to_owned(),
            },
            _ => Renewed::Kept,
        })
    }
    async fn release(&self, _: &LockRecord) -> Result<(), Failure> {
        *self.held.lock().unwrap() = false;
        Ok(())
    }
}

#[tokio::test(start_paused = true)]
async fn run_fails_and_reports_the_holder_if_the_lock_is_held() {
    let store = Store {
        held_by_other: true,
        ..Store::default()
    };

    let ran = run_with(world(4, 3), Some(&store)).await;

    assert_eq!(ran.report.ending, Ending::Failed);
    assert!(ran.report.failures[0].message.contains("other@there"));
    assert_eq!(ran.run.installs_begun.load(Ordering::SeqCst), 0);
    assert!(ran.seconds <= 10, "{} s", ran.seconds);
}

#[tokio::test(start_paused = true)]
async fn waits_for_the_lock_of_a_killed_run_to_expire() {
    let store = Store {
        held_by_other: true,
        holder_is_dead: true,
        disturbed: true,
        ..Store::default()
    };
    let mut world = world(4, 3);
    world.run.already_installed = false;

    let ran = run_with(world, Some(&store)).await;

    assert_eq!(ran.report.ending, Ending::Done);
    assert!((55..90).contains(&ran.seconds), "{} s", ran.seconds);
    let names_holder = |event: &Event| matches!(event, Event::Warning { message, .. } if message.contains("other@there"));
    assert_eq!(count(&ran, names_holder), 1);
}

#[tokio::test(start_paused = true)]
async fn waiting_for_the_lock_can_be_interrupted() {
    let store = Store {
        held_by_other: true,
        holder_is_dead: true,
        ..Store::default()
    };
    let world = world(4, 3);
    let stop = world.stop.clone();
    let signal = async {
        tokio::time::sleep(Duration::from_secs(20)).await;
        stop.signal(2);
    };

    let (ran, ()) = tokio::join!(run_with(world, Some(&store)), signal);

    assert_eq!(ran.report.ending, Ending::Interrupted);
    assert_eq!(ran.seconds, 20);
}

#[tokio::test(start_paused = true)]
async fn losing_the_lock_stops_new_steps_and_reports_the_lock_host() {
    let store = Store {
        lost_after: Some(1),
        ..Store::default()
    };
    let mut world = world(4, 3);
    world.run.forming_seconds = 60;

    let ran = run_with(world, Some(&store)).await;

    assert_eq!(ran.report.stopped, Some(StopReason::LockLost));
    assert_eq!(ran.report.ending, Ending::Failed);
    let mut hosts = ran.report.failures.iter().map(|one| one.host.as_deref());
    assert!(hosts.any(|host| host == Some("m1")));
    assert!(
        ran.report
            .hosts
            .iter()
            .skip(1)
            .all(|(_, host)| !host.facts.joined)
    );
}

#[tokio::test(start_paused = true)]
async fn replans_if_another_run_finished_since_discovery() {
    let store = Store {
        disturbed: true,
        ..Store::default()
    };

    let ran = run_with(world(4, 3), Some(&store)).await;

    assert_eq!(ran.report.ending, Ending::Done);
    assert_eq!(
        count(&ran, |event| matches!(event, Event::Planned { .. })),
        2
    );
}

#[tokio::test(start_paused = true)]
async fn lock_is_released_however_the_run_ends() {
    for case in 0..4 {
        let store = Store::default();
        let mut world = world(4, 3);
        let stop = world.stop.clone();
        match case {
            1 => world.run.install_fails = vec![1],
            2 => world.run.forming_panics = true,
            _ => {}
        }
        let signal = async {
            tokio::time::sleep(Duration::from_secs(3)).await;
            if case == 3 {
                stop.signal(2);
                stop.signal(2);
            }
        };

        let (_, ()) = tokio::join!(run_with(world, Some(&store)), signal);

        assert!(!*store.held.lock().unwrap(), "case {case}");
    }
}

#[tokio::test(start_paused = true)]
async fn run_without_changes_does_not_take_the_lock() {
    let store = Store {
        held_by_other: true,
        ..Store::default()
    };
    let mut world = world(4, 3);
    world.run.already_installed = true;

    let ran = run_with(world, Some(&store)).await;

    assert_eq!(ran.report.ending, Ending::Done);
}
