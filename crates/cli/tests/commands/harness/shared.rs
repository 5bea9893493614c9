//! Shares installed clusters between tests. Each test gets a copy of its own.

use std::any::Any;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::panic::Location;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use fleet::{Checkpoint, Fleet};

type Saved = (Checkpoint, Box<dyn Any + Send + Sync>);

static SAVED: Mutex<BTreeMap<String, Arc<OnceLock<Saved>>>> = Mutex::new(BTreeMap::new());

/// Returns a copy of the fleet that `build` returns. It runs once for each caller and `key`, so the
/// key must contain everything that `build` depends on. `build` must create the fleet itself, because
/// it has another clock than the caller.
#[track_caller]
pub(crate) fn shared(key: impl Debug, build: impl AsyncFnOnce() -> Fleet + Send) -> Fleet {
    shared_with(key, async || (build().await, ())).0
}

/// Like [`shared`], with a second result.
#[track_caller]
pub(crate) fn shared_with<T: Clone + Send + Sync + 'static>(
    key: impl Debug,
    build: impl AsyncFnOnce() -> (Fleet, T) + Send,
) -> (Fleet, T) {
    let key = format!("{} {key:?}", Location::caller());
    let cell = Arc::clone(SAVED.lock().unwrap().entry(key).or_default());
    let (checkpoint, value) = cell.get_or_init(|| {
        // In a runtime of its own, so that the clock of the first test is like that of all others.
        let work = || {
            rehearsal::runtime().unwrap().block_on(async {
                let (fleet, value) = build().await;
                (checkpoint(fleet).await, Box::new(value) as _)
            })
        };
        std::thread::scope(|scope| scope.spawn(work).join().unwrap())
    });
    (
        restore(checkpoint),
        value.downcast_ref::<T>().unwrap().clone(),
    )
}

/// Saves a fleet as soon as its connections have closed.
pub(crate) async fn checkpoint(fleet: Fleet) -> Checkpoint {
    // A paused clock advances only when no task is ready.
    tokio::time::sleep(Duration::from_millis(1)).await;
    fleet.into_checkpoint().expect("the fleet is not idle")
}

pub(crate) fn restore(checkpoint: &Checkpoint) -> Fleet {
    checkpoint.restore().expect("use `fleet_with_seed`")
}

#[tokio::test(start_paused = true)]
async fn copies_of_a_cluster_are_independent() {
    use fleet::HostId;

    let (damaged, intact) = (crate::installed().await, crate::installed().await);
    let damage = "touch /root/x && docker swarm leave --force && kill -STOP 212";
    let is_stopped = |fleet: &Fleet| {
        let processes = fleet.host(HostId(1), |host| format!("{:?}", host.processes));
        processes.contains("is_stopped: true")
    };

    assert_eq!(damaged.run_script(HostId(1), damage).await, 0);

    let fresh = crate::installed().await;
    assert_ne!(damaged.snapshots(), fresh.snapshots());
    assert_eq!(intact.snapshots(), fresh.snapshots());
    assert_eq!((is_stopped(&damaged), is_stopped(&intact)), (true, false));
}

#[tokio::test(start_paused = true)]
async fn agents_of_a_copy_keep_running() {
    let fleet = crate::installed().await;
    crate::site::settle().await;

    let removed = fleet.run_script(fleet::HostId(0), "docker rm -f ucp-controller");
    assert_eq!(removed.await, 0);
    assert_eq!(fleet.api_answers(443), [false, false]);
    // A new controller takes up to 80 s.
    tokio::time::sleep(std::time::Duration::from_secs(90)).await;

    assert_eq!(fleet.api_answers(443), [true, false]);
}

#[tokio::test(start_paused = true)]
async fn a_fleet_with_a_running_process_is_not_saved() {
    let fleet = crate::bare();
    let background = "nohup sleep 1000 >/dev/null 2>&1 &";
    assert_eq!(fleet.run_script(fleet::HostId(0), background).await, 0);

    assert!(fleet.into_checkpoint().is_none());
}
