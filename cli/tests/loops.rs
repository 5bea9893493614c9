//! Random trials on simulated hosts. Every run must satisfy the invariants in
//! `rehearsal::judge`.
//!
//! Each seed produces one trial of each kind:
//!
//! - `trial`: runs a command on three managers and a worker, and injects one fault. Rerunning the
//!   command must converge to the result of a fault-free run.
//! - `changes`: applies random changes to a healthy or damaged cluster, with or without a fault.
//! - `roll`: injects one fault into `roll --reboot` with a command. Every third seed only.
//! - `recovery`: injects one fault into `backup --swarm`, `restore` or `recover`. Every third seed only.
//! - `hops`: injects one fault into `apply --multi-hop`. Every eleventh seed only.
//!
//! Set `SIMULATE_SEEDS=FROM..TO` to override the default seeds; `./dev simulate --seeds N` does
//! this for you. A failed trial prints its seed and its random choices.

#![cfg(feature = "fleet")]
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::expect_used,
    reason = "tests"
)]

#[path = "loops/careless.rs"]
mod careless;
#[path = "loops/changes.rs"]
mod changes;
#[path = "loops/cluster.rs"]
mod cluster;
#[path = "loops/draft.rs"]
mod draft;
#[path = "loops/event.rs"]
mod event;
#[path = "loops/good.rs"]
mod good;
#[path = "loops/hops.rs"]
mod hops;
#[path = "loops/ignored.rs"]
mod ignored;
#[path = "loops/judge.rs"]
mod judge;
#[path = "loops/mutation.rs"]
mod mutation;
#[path = "loops/openrc.rs"]
mod openrc;
#[path = "loops/recovery.rs"]
mod recovery;
#[path = "loops/regressions.rs"]
mod regressions;
#[path = "loops/roll.rs"]
mod roll;
#[path = "loops/trial.rs"]
mod trial;
#[path = "loops/uutils.rs"]
mod uutils;
#[path = "loops/windows.rs"]
mod windows;

use std::ops::Range;

/// Number of seeds that `cargo test` runs.
const SEEDS: u64 = 50;

fn seeds() -> Range<u64> {
    let Ok(text) = std::env::var("SIMULATE_SEEDS") else {
        return 0..SEEDS;
    };
    let (from, to) = text.split_once("..").unwrap_or(("0", &text));
    from.parse().unwrap()..to.parse().unwrap()
}

#[test]
fn whatever_happens_the_same_command_converges() {
    run_trials(trial::run);
}

#[test]
fn whatever_changes_the_invariants_hold() {
    run_trials(changes::run);
}

#[test]
fn whatever_interrupts_a_recovery_the_cluster_survives() {
    run_trials(recovery::run);
}

#[test]
fn whatever_interrupts_a_roll_no_command_runs_twice() {
    run_trials(roll::run);
}

#[test]
fn whatever_interrupts_a_multi_hop_upgrade_it_continues() {
    run_trials(hops::run);
}

fn run_trials(trial: fn(u64) -> Result<(), String>) {
    let seeds = seeds();
    let count = seeds.end - seeds.start;
    let parts = std::thread::available_parallelism().map_or(2, |count| count.get() as u64);
    let failures: Vec<String> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..parts)
            .map(|part| {
                let seeds = seeds.clone();
                let work = move || {
                    let mine = seeds.filter(|seed| seed % parts == part);
                    mine.filter_map(|seed| trial(seed).err())
                        .collect::<Vec<String>>()
                };
                std::thread::Builder::new()
                    .stack_size(64 << 20)
                    .spawn_scoped(scope, work)
                    .unwrap()
            })
            .collect();
        threads
            .into_iter()
            .flat_map(|thread| thread.join().unwrap())
            .collect()
    });
    assert!(
        failures.is_empty(),
        "{} of {count} trials failed:\n\n{}",
        failures.len(),
        failures.join("\n\n")
    );
}
