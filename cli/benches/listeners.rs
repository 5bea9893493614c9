//! Benchmarks launchpad against simulated hosts that listen on real SSH sockets: `./dev bench`.
//! `--write` saves the results to `docs/contributing/benchmarks.md`.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "a benchmark is a program of its own"
)]

mod figures;
#[path = "figures/peak.rs"]
mod peak;
#[path = "figures/run.rs"]
mod run;

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, ExitCode, Stdio};
use std::time::Instant;

use figures::{Figure, median, memory, report};
use run::{BINARY, CHILDREN, Run, cpu};

/// Number of hosts in the installed cluster.
const HOSTS: usize = 500;
/// Number of bare hosts in the startup measurement.
const STARTUP_HOSTS: usize = 1000;
/// Number of samples per measurement.
const ROUNDS: usize = 3;
/// The network latency of the installed hosts.
const SCENARIO: &str = "network: {latency: 20ms}\n";

/// A running `launchpad fleet up`.
struct Fleet {
    process: Child,
    /// Time until all listeners were open, in seconds.
    opening: f64,
}

impl Fleet {
    /// Starts a fleet that stores its files in the `fleet` subdirectory of `home`.
    fn up(home: &Path, hosts: usize, arguments: &[&str]) -> Self {
        fs::write(home.join("hosts.yaml"), config(hosts)).unwrap();
        let started = Instant::now();
        let mut process = Command::new(BINARY)
            .args(["fleet", "up", "-c", "hosts.yaml", "--directory", "fleet"])
            .args(arguments)
            .current_dir(home)
            .env("HOME", home)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let said = BufReader::new(process.stdout.take().unwrap());
        // This is the last line of output, and is printed once all hosts are listening.
        let is_open = said
            .lines()
            .any(|line| line.unwrap().contains("launchpad fleet down"));
        assert!(is_open, "the fleet does not listen");
        Self {
            process,
            opening: started.elapsed().as_secs_f64(),
        }
    }

    fn cpu(&self) -> f64 {
        cpu(&self.process.id().to_string(), CHILDREN - 2)
    }

    fn peak(&self) -> f64 {
        memory(&self.process.id().to_string(), "VmHWM:").unwrap()
    }
}

impl Drop for Fleet {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn config(count: usize) -> String {
    let hosts: String = (0..count)
        .map(|number| {
            let role = if number < 3 { "manager" } else { "worker" };
            let address = format!("10.77.{}.{}", 10 + number / 200, 1 + number % 200);
            format!("  - {{role: {role}, ssh: {{address: {address}, user: ops}}}}\n")
        })
        .collect();
    format!(
        "apiVersion: launchpad.mirantis.com/mke/v1.6\nkind: mke\nmetadata: {{name: bench}}\nspec:\n  \
         hosts:\n{hosts}  mcr: {{channel: stable-25.0}}\n  mke: {{version: 3.8.8, adminPassword: \
         orcaorcaorca}}\n"
    )
}

/// Measures the time and memory needed to open the listeners of many hosts.
fn opening(home: &Path, figures: &mut Vec<Figure>) {
    let (mut seconds, mut megabytes) = (Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        let fleet = Fleet::up(home, STARTUP_HOSTS, &[]);
        seconds.push(fleet.opening);
        megabytes.push(fleet.peak());
    }
    figures.push(Figure {
        name: "open",
        value: median(seconds),
        unit: "s",
        budget: 5.0,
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
    let mut fleet_cpu = Vec::new();
    let runs: Vec<Run> = (0..ROUNDS)
        .map(|_| {
            let before = fleet.cpu();
            let run = run::launchpad(home, &["apply", "-c", "fleet/launchpad.yaml"]);
            fleet_cpu.push(fleet.cpu() - before);
            run
        })
        .collect();
    let of = |value: fn(&Run) -> f64| median(runs.iter().map(value).collect());
    println!(
        "apply with nothing to do on {HOSTS} hosts: the fleet used {:.2} s of processor time, and \
         {:.0} MB at its most",
        median(fleet_cpu),
        fleet.peak()
    );
    figures.push(Figure {
        name: "sockets",
        value: of(|run| run.seconds),
        unit: "s",
        budget: 15.0,
        about: "`apply` that changes nothing on 500 hosts, with 20 ms of latency each way",
    });
    figures.push(Figure {
        name: "sockets-cpu",
        value: of(|run| run.cpu_seconds),
        unit: "s",
        budget: 2.0,
        about: "processor time of that `apply`, without the hosts",
    });
    figures.push(Figure {
        name: "sockets-memory",
        value: of(|run| run.peak_megabytes),
        unit: "MB",
        budget: 100.0,
        about: "peak memory of that `apply`, without the hosts",
    });
}

fn main() -> ExitCode {
    let home = tempfile::tempdir().unwrap();
    let mut figures = Vec::new();
    opening(home.path(), &mut figures);
    again(home.path(), &mut figures);
    report("Simulated hosts behind sockets", &figures)
}
