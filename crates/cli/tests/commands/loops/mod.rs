//! Random trials on simulated hosts. Every run must satisfy the invariants in
//! `rehearsal::judge`.
//!
//! Each seed produces one trial of each kind:
//!
//! - `trial`: runs a command on three managers and a worker, and injects one fault. Rerunning the
//!   command must converge to the result of a fault-free run.
//! - `changes`: applies random changes to a healthy or damaged cluster, with or without a fault.
//! - `repeats`: breaks a workload or interrupts a rollout, and then repeats it, deploys again, or undoes it.
//! - `dependencies`: rolls out a harmless or a breaking change while clients need their database.
//! - `data`: maintains the hosts of a service with local data, with a deployment and a kill during a turn.
//! - `disasters`: damages a cluster, and then does only what the hints of `status` say.
//! - `roll`: injects one fault into `roll --reboot` with a command. Every third seed only.
//! - `patch`: injects one fault into `patch`. Every third seed only.
//! - `sequences`: runs other commands after a `roll` or `patch` has failed on several workers. Every third seed only.
//! - `recovery`: injects one fault into `backup`, `restore` or `recover`. Every third seed only.
//! - `hops`: injects one fault into `apply --multi-hop`. Every eleventh seed only.
//!
//! Two out of seven seeds use `kind: swarm` (`site::kind`), with what applies to it.
//!
//! Set `SIMULATE_SEEDS=FROM..TO` to override the default seeds; `./dev simulate --seeds N` does
//! this for you. A failed trial prints its seed and its random choices.

mod careless;
mod changes;
mod damage;
mod data;
mod dependencies;
mod disasters;
mod draft;
mod event;
mod good;
mod hops;
mod judge;
mod keys;
mod layout;
mod matrix;
mod mutation;
mod openrc;
mod patch;
mod recovery;
mod regressions;
mod repeats;
mod roll;
mod sequences;
mod systems;
mod trial;
mod uutils;
mod windows;

use std::ops::Range;
use std::panic::catch_unwind;

/// Number of seeds that `./dev test --slow` runs. `./dev check full` continues from here.
const SEEDS: u64 = 10;

fn seeds() -> Range<u64> {
    let Ok(text) = std::env::var("SIMULATE_SEEDS") else {
        return 0..SEEDS;
    };
    let (from, to) = text.split_once("..").unwrap_or(("0", &text));
    from.parse().unwrap()..to.parse().unwrap()
}

#[test]
#[ignore = "slow"]
fn whatever_happens_the_same_command_converges() {
    run_trials(trial::run);
}

#[test]
#[ignore = "slow"]
fn whatever_changes_the_invariants_hold() {
    run_trials(changes::run);
}

#[test]
#[ignore = "slow"]
fn whatever_is_lost_the_hints_lead_home() {
    run_trials(disasters::run);
}

#[test]
#[ignore = "slow"]
fn whatever_interrupts_a_recovery_the_cluster_survives() {
    run_trials(recovery::run);
}

#[test]
#[ignore = "slow"]
fn whatever_interrupts_a_roll_no_command_runs_twice() {
    run_trials(roll::run);
}

#[test]
#[ignore = "slow"]
fn whatever_interrupts_a_patch_the_same_line_finishes() {
    run_trials(patch::run);
}

#[test]
#[ignore = "slow"]
fn whatever_follows_a_failure_no_half_changed_host_serves() {
    run_trials(sequences::run);
}

#[test]
#[ignore = "slow"]
fn whatever_interrupts_a_multi_hop_upgrade_it_continues() {
    run_trials(hops::run);
}

#[test]
#[ignore = "slow"]
fn whatever_is_repeated_no_further_replica_is_lost() {
    run_trials(repeats::run);
}

#[test]
#[ignore = "slow"]
fn whatever_depends_on_a_database_only_bad_changes_stop() {
    dependencies::check_share(&run_trials(dependencies::run));
}

#[test]
#[ignore = "slow"]
fn whatever_happens_during_a_turn_replicas_stay_with_their_data() {
    run_trials(data::run);
}

/// Returns the outcomes of all seeds, in any order.
fn run_trials<T: Send>(trial: fn(u64) -> Result<T, String>) -> Vec<T> {
    let results = in_parallel(seeds().collect(), |seed| {
        // A panic must not hide its seed, or the failures of the other seeds.
        catch_unwind(|| trial(seed))
            .unwrap_or_else(|_| Err("the trial panicked; its message is above".to_owned()))
            .map_err(|why| format!("seed {seed}: {why}\nagain: ./dev simulate --seed {seed}"))
    });
    let failures: Vec<&str> = results
        .iter()
        .filter_map(|result| Some(result.as_ref().err()?.as_str()))
        .collect();
    assert!(
        failures.is_empty(),
        "{} of {} trials failed:\n\n{}",
        failures.len(),
        seeds().count(),
        failures.join("\n\n")
    );
    results.into_iter().flatten().collect()
}

/// Processes the items on all processors, and returns the results in any order.
fn in_parallel<T: Send, R: Send>(items: Vec<T>, work: impl Fn(T) -> R + Sync) -> Vec<R> {
    let queue = std::sync::Mutex::new(items.into_iter());
    let next = || queue.lock().unwrap().next();
    let count = std::thread::available_parallelism().map_or(2, usize::from);
    std::thread::scope(|scope| {
        let spawn = |_| {
            let builder = std::thread::Builder::new().stack_size(64 << 20);
            builder
                .spawn_scoped(scope, || {
                    Vec::from_iter(std::iter::from_fn(next).map(&work))
                })
                .unwrap()
        };
        let threads: Vec<_> = (0..count).map(spawn).collect();
        threads
            .into_iter()
            .flat_map(|thread| thread.join().unwrap())
            .collect()
    })
}
