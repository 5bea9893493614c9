//! Measures the memory usage of PowerShell while it pipes 1 GiB to a slow program. Run with
//! `./dev powershell --benchmark`.

use std::os::unix::fs::PermissionsExt as _;

use rig::transfer::Part;

use crate::powershell::simulated;
use crate::powershell::stand_in::StandIn;
use crate::powershell::worker::{ENGINE, Worker, in_real_time};

const SIZE: u64 = 1 << 30;
const BUDGET_KIB: u64 = 250_000_000 / 1024;

/// A fake docker that reads at most 20 MiB per second. Prints the size of its input, and the peak
/// memory of PowerShell in KiB.
const SLOW_DOCKER: &str = r#"#!/usr/bin/env python3
import os, sys, time
size = 0
while piece := sys.stdin.buffer.read(1 << 20):
    size += len(piece)
    time.sleep(0.05)
print(size, open(f"/proc/{os.getppid()}/status").read().split("VmHWM:")[1].split()[0])
"#;

#[test]
#[ignore = "a benchmark: run `./dev powershell --benchmark`"]
fn large_input_fits_into_the_memory_budget() {
    let directory = tempfile::tempdir().unwrap();
    let (docker, path) = (
        directory.path().join("docker"),
        directory.path().join("images"),
    );
    std::fs::write(&docker, SLOW_DOCKER).unwrap();
    std::fs::set_permissions(&docker, std::fs::Permissions::from_mode(0o755)).unwrap();
    std::fs::File::create(&path).unwrap().set_len(SIZE).unwrap();
    let mut stand_in = StandIn::new(ENGINE);
    stand_in.variables.insert("WINDOWS_DOCKER", docker.into());
    let worker = Worker::new(stand_in.connector(), simulated::endpoint(simulated::WORKER));
    let part = Part {
        path,
        start: 0,
        size: SIZE,
    };

    let load = configurer::docker::load_images();
    let printed = in_real_time(worker.host.feed(load, "load", &part, &|_| {})).unwrap();

    let (size, peak_kib) = printed.trim().split_once(' ').unwrap();
    let peak_kib: u64 = peak_kib.parse().unwrap();
    eprintln!(
        "1 GiB of input: PowerShell used at most {} MB",
        peak_kib * 1024 / 1_000_000
    );
    assert_eq!(size, SIZE.to_string());
    assert!(peak_kib < BUDGET_KIB);
}
