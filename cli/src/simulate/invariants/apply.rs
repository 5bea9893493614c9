//! The configuration and flags of the `apply` or `roll` under test, and the follow-up plan.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::io::{self, Cursor, Read as _};
use std::time::Duration;

use clap::FromArgMatches as _;
use config::{Config, Reads, Role, Share};
use fleet::{Fleet, HostId};
use phase::{Bound, Disruption, Ending, Mode, PlannedStep};
use product::commands::supported::Purpose;
use product::run::RunInputs;

use super::{Invariant, Violations};
use crate::arguments::{self, ApplyArguments, Arguments, Command, on};
use crate::commands::bundle;
use crate::configuration;
use crate::session::{self, Request};
use crate::simulate::rehearsal::{self, Setting};
use crate::world::{Capture, Stream, World};

/// An `apply` or a `roll`.
pub(super) struct Apply {
    /// `None` for `roll`, which does not converge to the configuration.
    arguments: Option<Box<ApplyArguments>>,
    concurrency: Option<Bound>,
    config: Config,
    /// A copy of the run's world whose output is hidden from the user.
    world: World,
    printed: Capture,
}

/// The simulated hosts that correspond to the configuration.
pub(super) struct Layout {
    /// The hosts, keyed by the name used in events.
    pub(super) hosts: BTreeMap<String, HostId>,
    /// The hosts with the role `worker`.
    pub(super) workers: BTreeSet<HostId>,
    /// Maximum number of workers that may be unavailable at the same time.
    pub(super) window: usize,
    /// Start time of the run, relative to the start of the fleet.
    pub(super) began: Duration,
}

impl Apply {
    /// Parses the command line and the configuration in the same way as the run. Returns `None` for
    /// other commands and for input that the run will reject.
    pub(super) async fn read(fleet: &Fleet, run: &mut World, words: &[OsString]) -> Option<Self> {
        let words = arguments::normalise(words.to_vec());
        let matches = arguments::command().try_get_matches_from(words).ok()?;
        let parsed = Arguments::from_arg_matches(&matches)
            .ok()?
            .with_positional_config();
        let (cluster, concurrency, arguments) = match parsed.command {
            Command::Apply(it) => (it.cluster.clone(), it.run.concurrency, Some(Box::new(it))),
            Command::Roll(it) => (it.cluster, it.run.concurrency, None),
            _ => return None,
        };
        let mut input = Vec::new();
        run.stdin.read_to_end(&mut input).ok()?;
        run.stdin = Box::new(Cursor::new(input.clone()));
        let printed = Capture::default();
        let setting = Setting {
            environment: run.environment.clone(),
            home: run.home.clone(),
            current_dir: run.current_dir.clone(),
            config: String::from_utf8(input).ok(),
            stdout: Stream::in_memory(io::sink()),
            stderr: Stream::in_memory(printed.clone()),
            seed: 0,
            signals: None,
        };
        let mut world = rehearsal::world(fleet, setting);
        world.is_rehearsal = run.is_rehearsal;
        if let Some(arguments) = &arguments {
            let read = configuration::read_compatibility(&mut world, &arguments.releases);
            read.await.ok()?;
        }
        let loaded = configuration::load_quietly(&mut world, &cluster, Reads::Everything);
        Some(Self {
            config: loaded.await.ok()?.config,
            arguments,
            concurrency,
            world,
            printed,
        })
    }

    pub(super) fn layout(&self, fleet: &Fleet) -> Layout {
        let (mut hosts, mut workers) = (BTreeMap::new(), BTreeSet::new());
        for (name, host) in self.config.host_names().into_iter().zip(&self.config.hosts) {
            if let Some(id) = fleet.world(|world| world.host_at(host.address())) {
                hosts.insert(name, id);
                workers.extend((host.role == Role::Worker).then_some(id));
            }
        }
        let configured = self.config.update.max_unavailable.map(|share| match share {
            Share::Hosts(count) => Bound::Hosts(count as usize),
            Share::Percent(percent) => Bound::Percent(percent),
        });
        let window = match self.concurrency.or(configured) {
            Some(bound) => bound.of(workers.len()),
            None => (workers.len() / 10).min(5),
        };
        Layout {
            hosts,
            workers,
            window: window.max(1),
            began: fleet.elapsed(),
        }
    }

    /// Checks convergence by planning again after a successful run. Remaining steps are allowed
    /// only on hosts that were affected by a fault.
    pub(super) async fn check_next_plan(
        mut self,
        fleet: &Fleet,
        layout: &Layout,
        violations: &mut Violations,
    ) {
        let Some(arguments) = self.arguments.take().filter(|it| it.change.only.is_empty()) else {
            return;
        };
        let planned = fleet.uncounted(self.plan(arguments)).await;
        let affected: BTreeSet<HostId> = fleet.world(|world| {
            let blows = world.struck.iter();
            let recent = blows.filter(|one| one.ended.is_none_or(|end| end >= layout.began));
            recent.map(|one| one.host).collect()
        });
        let is_left = |step: &&PlannedStep| {
            let host = layout.hosts.get(&step.host);
            step.disruption > Disruption::None && host.is_none_or(|host| !affected.contains(host))
        };
        let mut add = |what| violations.add(Invariant::Convergence, what);
        match planned {
            Ok(steps) => steps.iter().filter(is_left).for_each(|step| {
                add(format!(
                    "the next plan has a step for {}: {}",
                    step.host, step.what
                ));
            }),
            Err(why) if affected.is_empty() => add(format!("the next plan fails: {why}")),
            Err(_) => {}
        }
    }

    async fn plan(
        mut self,
        mut arguments: Box<ApplyArguments>,
    ) -> Result<Vec<PlannedStep>, String> {
        let world = &mut self.world;
        // Unset the home directory, so that the plan does not create a run directory.
        world.home = None;
        arguments.cluster.confirm = None;
        let bundle = bundle::open(world, &self.config, arguments.change.bundle.as_deref()).await;
        let request = Request {
            mode: Mode::Plan,
            purpose: Some(Purpose::Install),
            inputs: RunInputs {
                forces_upgrade: on(arguments.change.force_upgrade),
                bundle: bundle.map_err(|error| error.text())?,
                ..RunInputs::default()
            },
            ..Request::observing("apply", &arguments.common, &arguments.cluster)
        };
        let finished = session::run(world, &request, self.config, |connecting| {
            product::commands::apply::apply(connecting, None)
        });
        let report = finished.await.map_err(|error| error.text())?.report;
        match report.ending {
            Ending::Planned | Ending::Done => Ok(report.plan.steps),
            _ => Err(rehearsal::first_error(&self.printed.text())),
        }
    }
}
