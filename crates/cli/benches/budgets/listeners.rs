//! Benchmarks launchpad against simulated hosts that listen on real SSH sockets.

use std::fs;
use std::path::Path;
use std::process::ExitCode;

use crate::figures::{Figure, median, report};
use crate::listening::Fleet;
use crate::reference::{self, Reference};
use crate::run::{self, Run};

/// Number of hosts in the installed cluster.
const HOSTS: usize = 500;
/// Number of bare hosts in the other measurements.
const BARE_HOSTS: usize = 1000;
/// Number of samples per measurement.
const ROUNDS: usize = 3;
/// The network latency of the installed hosts.
const SCENARIO: &str = "network: {latency: 20ms}\n";
/// The SSH keys that put a host behind a bastion.
const BASTION: &str = "bastion: {address: 10.77.0.5, user: ops}";

/// Measures the time and memory needed to open the listeners of many hosts.
fn opening(home: &Path, figures: &mut Vec<Figure>) {
    let reference = Reference::start();
    let (mut seconds, mut megabytes) = (Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        let fleet = Fleet::up(home, BARE_HOSTS, &[]);
        seconds.push(fleet.opening);
        megabytes.push(fleet.peak());
    }
    figures.push(Figure {
        name: "open",
        value: median(seconds) / reference.finish(),
        unit: reference::UNIT,
        budget: 500.0,
        about: "time until 1000 hosts in one process listen",
    });
    figures.push(Figure {
        name: "open-memory",
        value: median(megabytes),
        unit: "MB",
        budget: 500.0,
        about: "peak memory of that command",
    });
}

/// Measures a no-op `apply` with a one-way latency of 20 ms.
fn again(home: &Path, figures: &mut Vec<Figure>) {
    fs::write(home.join("links.yaml"), SCENARIO).unwrap();
    let fleet = Fleet::up(
        home,
        HOSTS,
        &["--from", "installed", "--scenario", "links.yaml"],
    );
    let reference = Reference::start();
    let mut fleet_cpu = Vec::new();
    let runs: Vec<Run> = (0..ROUNDS)
        .map(|_| {
            let before = fleet.cpu();
            let run = run::launchpad(home, &["apply", "-c", "fleet/launchpad.yaml"]);
            fleet_cpu.push(fleet.cpu() - before);
            run
        })
        .collect();
    let reference = reference.finish();
    let of = |value: fn(&Run) -> f64| median(runs.iter().map(value).collect());
    println!(
        "apply with nothing to do on {HOSTS} hosts: the fleet used {:.2} s of processor time, and \
         {:.0} MB at its most",
        median(fleet_cpu),
        fleet.peak()
    );
    figures.push(Figure {
        name: "sockets",
        value: of(|run| run.seconds) / reference,
        unit: reference::UNIT,
        budget: 1500.0,
        about: "`apply` that changes nothing on 500 hosts, with 20 ms of latency each way",
    });
    figures.push(Figure {
        name: "sockets-cpu",
        value: of(|run| run.cpu_seconds) / reference,
        unit: reference::UNIT,
        budget: 300.0,
        about: "processor time of that `apply`, without the hosts",
    });
    figures.push(Figure {
        name: "sockets-memory",
        value: of(|run| run.peak_megabytes),
        unit: "MB",
        budget: 150.0,
        about: "peak memory of that `apply`, without the hosts",
    });
}

/// Compares `plan` through one bastion with `plan` on direct connections.
fn bastion(home: &Path, figures: &mut Vec<Figure>) {
    let seconds = |way: &str| {
        let _fleet = Fleet::with_ssh(home, BARE_HOSTS, way, &[]);
        run::launchpad(home, &["plan", "-c", "fleet/launchpad.yaml"]).seconds
    };
    let ratios = (0..ROUNDS).map(|_| seconds(BASTION) / seconds(""));
    figures.push(Figure {
        name: "bastion-plan",
        value: median(ratios.collect()),
        unit: "×",
        budget: 1.5,
        about: "`plan` on 1000 hosts through one bastion, compared with direct connections",
    });
}

pub(crate) fn benchmark() -> ExitCode {
    let home = tempfile::tempdir().unwrap();
    let mut figures = Vec::new();
    opening(home.path(), &mut figures);
    again(home.path(), &mut figures);
    bastion(home.path(), &mut figures);
    report("Simulated hosts behind sockets", &figures)
}
