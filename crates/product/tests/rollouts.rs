//! Tests individual phases on simulated hosts: a custom rolling restart of workers (added with just
//! one file and one line in the phase list), unsafe phases, and the removal of MKE.

#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

#[path = "rollouts/careless.rs"]
mod careless;
#[path = "rollouts/renew_engines.rs"]
mod renew_engines;
#[path = "rollouts/uninstall_mke.rs"]
mod uninstall_mke;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use config::Source;
use fleet::build::HostSpec;
use fleet::{Fleet, HostId};
use phase::{
    Bound, Emitter, Ending, Envelope, Environment, Event, Known, Limits, Manager, Mode, Options,
    Roster, RunReport, Sink, Stop,
};
use product::run::connect::Connecting;
use product::run::{Clock, ClusterDomain, Run, RunInputs};
use renew_engines::RenewEngines;

const WORKERS: u8 = 6;

/// An environment without variables or files.
struct Empty;

impl config::World for Empty {
    fn var(&self, _: &str) -> Option<String> {
        None
    }
    fn home(&self) -> Option<PathBuf> {
        None
    }
    fn current_dir(&self) -> PathBuf {
        PathBuf::from("/")
    }
    fn read(&self, _: &Path) -> io::Result<Vec<u8>> {
        Err(io::ErrorKind::NotFound.into())
    }
}

#[derive(Default)]
struct Recorder(Mutex<Vec<Event>>);

impl Sink for Recorder {
    fn receive(&self, envelope: &Envelope) {
        self.0.lock().unwrap().push(envelope.event.clone());
    }
}

/// Simulated hosts and their configuration.
struct Cluster {
    fleet: Fleet,
    config: String,
}

impl Cluster {
    /// Creates one manager and `WORKERS` workers, with nothing installed.
    fn bare() -> Self {
        let workers = ["worker"; WORKERS as usize];
        Self::of(&[&["manager"][..], &workers].concat())
    }

    fn of(roles: &[&str]) -> Self {
        let fleet = hosts::fleet(1, Duration::from_secs(1_795_000_000));
        fleet.add_archive();
        fleet.add_engine_repository("https://repos.mirantis.com", "stable-25.0");
        fleet.add_registry("docker.io");
        let mut hosts = String::new();
        for (last, role) in (0..).zip(roles) {
            let spec = HostSpec::new(&format!("h{last}"), [10, 77, 1, last + 1].into());
            fleet.add_host(&spec).unwrap();
            hosts += &format!(
                "  - {{role: {role}, ssh: {{address: 10.77.1.{}, user: ubuntu}}}}\n",
                last + 1
            );
        }
        let config = format!(
            "apiVersion: launchpad.mirantis.com/mke/v1.6\nkind: mke\nspec:\n  hosts:\n{hosts}  \
             mcr: {{channel: stable-25.0}}\n  mke:\n    version: 3.8.8\n    adminUsername: admin\n\
             \x20   adminPassword: orcaorcaorca\n    installFlags: [--san=10.77.1.1]\n"
        );
        Self { fleet, config }
    }

    /// Runs `apply` after `change` has modified its phases. Returns the report and the events.
    async fn apply(
        &self,
        change: impl FnOnce(&mut Manager<ClusterDomain>),
    ) -> (RunReport<ClusterDomain>, Vec<Event>) {
        self.run(
            |connecting| product::commands::apply::apply(config::Stack::Mke, connecting, None),
            change,
        )
        .await
    }

    /// Like `apply`, for the phases of any command.
    async fn run(
        &self,
        phases: fn(Connecting) -> Manager<ClusterDomain>,
        change: impl FnOnce(&mut Manager<ClusterDomain>),
    ) -> (RunReport<ClusterDomain>, Vec<Event>) {
        let recorder = Arc::new(Recorder::default());
        let emitter = Emitter::new(vec![Arc::clone(&recorder) as Arc<dyn Sink>]);
        let connector = Arc::new(hosts::connector(&self.fleet));
        let mut manager = phases(Connecting::new(connector, emitter.clone()));
        change(&mut manager);
        let source = Source {
            name: "launchpad.yaml".to_owned(),
            text: self.config.clone().into_bytes(),
        };
        let loaded = config::load(source, &Empty).unwrap_or_else(|problems| panic!("{problems}"));
        let fleet = self.fleet.clone();
        let clock = Clock(Arc::new(move || {
            (fleet.epoch() + fleet.elapsed()).as_secs_f64()
        }));
        let run = Run::new(loaded.config, "run".to_owned(), RunInputs::default(), clock);
        let environment = Environment {
            roster: Roster::new(run.names().iter().cloned()),
            run: Arc::new(run),
            emitter,
            store: None,
            stop: Stop::new(),
        };
        let options = Options {
            run_id: "run".to_owned(),
            version: "0".to_owned(),
            command: "apply".to_owned(),
            cluster: "toy".to_owned(),
            started_at: "2026-11-18T00:00:00Z".to_owned(),
            owner: "me@here".to_owned(),
            mode: Mode::Run,
            limits: Limits::default(),
            allow_unreachable: 0,
            clean_up: true,
            timeout: None,
            break_lock: false,
            warnings: Vec::new(),
            fail_on_warning: false,
            consent: None,
        };
        let report = manager.run(environment, &options).await;
        let events = recorder.0.lock().unwrap().clone();
        (report, events)
    }
}

/// Returns the peak number of hosts on which a phase was in progress at the same time.
fn most_at_once(events: &[Event], phase: &str) -> usize {
    let mut to_come: BTreeMap<&str, usize> = BTreeMap::new();
    for event in events {
        if let Event::StepFinished {
            phase: of, host, ..
        } = event
            && of == phase
        {
            *to_come.entry(host).or_default() += 1;
        }
    }
    let mut begun = BTreeSet::new();
    let mut most = 0;
    for event in events {
        match event {
            Event::StepStarted { step } if step.phase == phase => {
                begun.insert(step.host.as_str());
                most = most.max(begun.len());
            }
            Event::StepFinished {
                phase: of, host, ..
            } if of == phase => {
                let left = to_come.get_mut(host.as_str()).unwrap();
                *left -= 1;
                if *left == 0 {
                    begun.remove(host.as_str());
                }
            }
            _ => {}
        }
    }
    most
}

#[tokio::test(start_paused = true)]
async fn a_custom_rolling_phase_respects_max_unavailable_and_converges() {
    let cluster = Cluster::bare();
    let (installed, _) = cluster.apply(|_| {}).await;
    assert_eq!(installed.ending, Ending::Done, "{:?}", installed.failures);
    let started = |report: &RunReport<ClusterDomain>| -> BTreeMap<phase::HostId, Known<u64>> {
        let facts = report.hosts.facts();
        facts
            .map(|(host, facts)| (host, facts.engine.started.clone().unwrap()))
            .collect()
    };
    let old = started(&installed);
    let renew = || RenewEngines {
        old: old.clone(),
        max_unavailable: Bound::Percent(34),
    };

    let (renewed, events) = cluster
        .apply(|manager| manager.list.push(Box::new(renew())))
        .await;

    assert_eq!(renewed.ending, Ending::Done, "{:?}", renewed.failures);
    assert_eq!(renewed.plan.steps.len(), usize::from(WORKERS) * 3);
    assert_eq!(most_at_once(&events, "renew-engines"), 2);
    let new = started(&renewed);
    let restarted = old.iter().filter(|(host, at)| new[*host] != **at).count();
    assert_eq!(restarted, usize::from(WORKERS));
    let all_active = "docker node ls --format '{{.Availability}}' | grep -vx Active && exit 1; :";
    assert_eq!(cluster.fleet.run_script(HostId(0), all_active).await, 0);
    let (again, _) = cluster
        .apply(|manager| manager.list.push(Box::new(renew())))
        .await;
    assert_eq!(again.plan.steps, []);
}
