//! Measures the size of the logs of rolling restarts in a cluster with 500 services.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::Duration;

use cli::simulate::{self, Setting};
use cli::world::Stream;
use fleet::Fleet;
use fleet::build::HostSpec;
use fleet::daemon::swarm::service;
use fleet::engine::swarm::service::Spec;

use crate::figures::{self, Figure};

const MANAGERS: u8 = 3;
const HOSTS: u8 = 8;
const CHANNEL: &str = "stable-25.0";

pub(crate) fn benchmark() -> ExitCode {
    let (one, all) = rehearsal::runtime().unwrap().block_on(async {
        let fleet = busy_cluster().await;
        let one = apply(&fleet, "20m", &["--only", "10.77.1.8"]).await;
        (one, apply(&fleet, "30m", &[]).await)
    });
    let figures = [
        Figure {
            name: "log-first-host",
            value: one,
            unit: "MB",
            budget: 1.5,
            about: "both logs of a run that restarts one of five workers; 500 services with three replicas",
        },
        Figure {
            name: "log-further-host",
            value: (all - one) / f64::from(HOSTS - 1),
            unit: "MB",
            budget: 0.2,
            about: "growth for each further host if all eight restart, including the managers",
        },
    ];
    figures::report("Logs", &figures)
}

async fn busy_cluster() -> Fleet {
    let fleet = hosts::fleet(1, Duration::from_secs(1_795_000_000));
    for number in 1..=HOSTS {
        let spec = HostSpec::new(&format!("h{number}"), [10, 77, 1, number].into());
        fleet.add_host(&spec).unwrap();
    }
    fleet.add_archive();
    fleet.add_engine_repository(config::REPO_URL, CHANNEL);
    fleet.add_registry("docker.io");
    apply(&fleet, "10m", &[]).await;
    fleet::daemon::clock::enter(&fleet, |world, now| {
        for number in 0..500 {
            let spec = Spec {
                name: format!("service-{number}"),
                image: "nginx".to_owned(),
                replicas: Some(3),
                constraints: vec!["node.role==worker".to_owned()],
                ..Spec::default()
            };
            service::create(world, 0, spec, now).unwrap();
        }
    });
    // The tasks start in simulated time.
    tokio::time::sleep(Duration::from_secs(600)).await;
    fleet
}

/// Applies a value of `max-size`, and returns the size of the run directory in MB.
async fn apply(fleet: &Fleet, max_size: &str, flags: &[&str]) -> f64 {
    let home = tempfile::tempdir().unwrap();
    let setting = Setting {
        environment: BTreeMap::new(),
        home: Some(home.path().to_owned()),
        current_dir: "/".into(),
        config: Some(configuration(max_size)),
        stdout: Stream::in_memory(std::io::sink()),
        stderr: Stream::in_memory(std::io::sink()),
        seed: 1,
        signals: None,
    };
    let line = ["launchpad", "apply", "-c", "-"].iter().chain(flags);
    let line = line.map(std::ffi::OsString::from).collect();
    assert_eq!(cli::run(simulate::world(fleet, setting), line).await, 0);
    let runs = report::runs::kept(&home.path().join(".mirantis-launchpad/cluster"));
    runs[0].size() as f64 / 1e6
}

fn configuration(max_size: &str) -> String {
    let host = |number| {
        let role = if number <= MANAGERS {
            "manager"
        } else {
            "worker"
        };
        format!("{{role: {role}, ssh: {{address: 10.77.1.{number}, user: ubuntu}}}}")
    };
    let hosts = Vec::from_iter((1..=HOSTS).map(host)).join(", ");
    format!(
        "apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke
spec:
  hostDefaults: {{all: {{mcrConfig: {{log-opts: {{max-size: {max_size}}}}}}}}}
  hosts: [{hosts}]
  mcr: {{channel: {CHANNEL}}}
  mke: {{version: 3.8.8, adminUsername: admin, adminPassword: orcaorcaorca}}
"
    )
}
