//! Starts simulated hosts that listen on real SSH sockets.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Instant;

use crate::figures::memory;
use crate::run::{BINARY, CHILDREN, cpu};

/// A running `launchpad fleet up`.
pub(crate) struct Fleet {
    process: Child,
    /// Time until all listeners were open, in seconds.
    pub(crate) opening: f64,
}

impl Fleet {
    /// Starts a fleet that stores its files in the `fleet` subdirectory of `home`.
    pub(crate) fn up(home: &Path, hosts: usize, arguments: &[&str]) -> Self {
        Self::with_ssh(home, hosts, "", arguments)
    }

    /// Like [`Fleet::up`], with further keys in the `ssh` block of each host.
    pub(crate) fn with_ssh(home: &Path, hosts: usize, keys: &str, arguments: &[&str]) -> Self {
        fs::write(home.join("hosts.yaml"), config(hosts, keys)).unwrap();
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

    pub(crate) fn cpu(&self) -> f64 {
        cpu(&self.process.id().to_string(), CHILDREN - 2)
    }

    pub(crate) fn peak(&self) -> f64 {
        memory(&self.process.id().to_string(), "VmHWM:").unwrap()
    }
}

impl Drop for Fleet {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn config(count: usize, keys: &str) -> String {
    let hosts: String = (0..count)
        .map(|number| {
            let role = if number < 3 { "manager" } else { "worker" };
            let address = format!("10.77.{}.{}", 10 + number / 200, 1 + number % 200);
            format!("  - {{role: {role}, ssh: {{address: {address}, user: ops, {keys}}}}}\n")
        })
        .collect();
    format!(
        "apiVersion: launchpad.mirantis.com/mke/v1.6\nkind: mke\nmetadata: {{name: bench}}\nspec:\n  \
         hosts:\n{hosts}  mcr: {{channel: stable-25.0}}\n  mke: {{version: 3.8.8, adminPassword: \
         orcaorcaorca}}\n"
    )
}
