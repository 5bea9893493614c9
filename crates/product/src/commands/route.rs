//! Splits `apply --multi-hop` into hops. Each hop is an ordinary `apply` of the configuration with
//! other versions. The route depends only on the facts, so an interrupted run leaves no state.

use std::cmp::Ordering;
use std::sync::Arc;

use config::{Config, Role, Version, Versions};
use phase::{Finding, Hop, Known};

use crate::check_id::CheckId;
use crate::commands::lists::first_plan;
use crate::engine::versions::is_upgraded;
use crate::facts::Facts;
use crate::mke::upgrade_mke;
use crate::mke::worker_upgrade::WorkerUpgrade;
use crate::msr;
use crate::run::{ApplyJob, ClusterDomain, Hosts, Job, Run};
use crate::swarm::node_changes::predict_return;
use crate::swarm::unlisted_nodes::orphans;
use crate::swarm::{label_nodes, record_cluster_name};
use crate::tool::names::LABEL_HELD;
use crate::tool::{LABEL_OPERATION, LABEL_VERSION, MKE, MSR, Tool, UPGRADE_OPERATION};

/// The versions that one hop leads to.
struct Stop {
    /// The channel of the engines.
    channel: String,
    /// Whether the hop upgrades engines.
    has_new_engines: bool,
    mke: Version,
    msr: Option<Version>,
}

/// The oldest and the newest version of a component. They differ after an interruption.
struct Span {
    oldest: Version,
    newest: Version,
}

/// Returns the hops to the configured versions, or none if a plain `apply` is all that is needed.
///
/// # Errors
///
/// Fails if several hops are needed, and the configuration does not allow them.
pub(crate) fn route(hosts: &Hosts) -> Result<Vec<Hop<ClusterDomain>>, Vec<Finding>> {
    let run = &hosts.run;
    let Some(engines) = engines(hosts) else {
        return Ok(Vec::new());
    };
    let reached = Stop {
        channel: channel(run, &engines.newest),
        has_new_engines: line(&engines.oldest) != line(&engines.newest),
        mke: mke(hosts).map_or_else(|| run.config.expect_mke().version.clone(), |mke| mke.newest),
        msr: msr(hosts).map(|msr| msr.newest),
    };
    if first_plan(hosts).is_some() {
        // The route is unknown until all engines run. Repairs must not install a newer engine.
        let repair = Stop {
            has_new_engines: false,
            ..reached
        };
        return Ok(vec![hop(run, Some(&repair), String::new(), Place::FIRST)]);
    }
    if hosts.cluster.mke_version().is_none() {
        return Ok(Vec::new());
    }
    let is_unfinished = reached.has_new_engines || has_unfinished_product(hosts);
    let from = Versions {
        engine: match reached.has_new_engines {
            true => engines.newest,
            false => engines.oldest,
        },
        mke: reached.mke.clone(),
        msr: reached.msr.clone(),
    };
    let to = Versions {
        engine: wanted_engine(&run.config).unwrap_or_else(|| from.engine.clone()),
        mke: run.config.expect_mke().version.clone(),
        msr: run.msr().map(|msr| msr.version.clone()),
    };
    let last = stop(run, &from, &to);
    let has_arrived = !last.has_new_engines && (&from.mke, &from.msr) == (&to.mke, &to.msr);
    if has_arrived || from.mke > to.mke || from.msr > to.msr {
        return Ok(Vec::new());
    }
    let finish = is_unfinished.then(|| ("finish the previous upgrade".to_owned(), reached));
    let (titles, stops): (Vec<_>, Vec<_>) = finish.into_iter().chain(ahead(run, from, to)).unzip();
    match (obstacles(hosts, &stops), stops.len()) {
        (found, _) if found.is_empty() => Ok(hops(run, &stops, titles, is_unfinished)),
        (_, 1) => Ok(Vec::new()),
        (found, _) => Err(found),
    }
}

/// Returns the title and the versions of each hop from `from` to `to`.
fn ahead(run: &Run, from: Versions, to: Versions) -> Vec<(String, Stop)> {
    let between = run.inputs.compatibility.stops(&from, &to);
    let path: Vec<Versions> = [from].into_iter().chain(between).chain([to]).collect();
    let each = path.windows(2).map(|pair| {
        let next = stop(run, &pair[0], &pair[1]);
        (title(&pair[0], &next), next)
    });
    each.collect()
}

/// Returns whether an upgrade of MKE or MSR has begun, and has not reached every host.
fn has_unfinished_product(hosts: &Hosts) -> bool {
    let mut spans = [mke(hosts), msr(hosts)].into_iter().flatten();
    spans.any(|span| span.oldest != span.newest)
        || hosts.cluster.has_upgrade_under_way
        || under_way(hosts, &MSR).next().is_some()
        || !upgrade_mke::held(hosts).is_empty()
}

/// Returns the facts that discovery is expected to find after a hop, given the predicted ones.
pub(crate) fn after_hop(hosts: &Hosts, predicted: &Facts) -> Facts {
    let mut facts = predicted.clone();
    if facts.engine.version == Some(Known::AfterApply) {
        // Without the version, later hops cannot be planned: see `engine::checks`.
        facts.engine.version = facts.probed.newest_engine.clone().map(Known::Is);
    }
    label_nodes::predict(hosts, &mut facts.nodes);
    record_cluster_name::predict(hosts, &mut facts.nodes);
    for node in facts.nodes.values_mut() {
        node.labels.remove(LABEL_HELD);
        predict_return(node);
    }
    predict_returning_replicas(hosts, &mut facts);
    facts
}

/// An interrupted run can leave an MSR host drained and its replica stopped. A hop passes its checks only
/// if it starts that replica, and the next one is checked again with observed facts.
fn predict_returning_replicas(hosts: &Hosts, facts: &mut Facts) {
    if hosts.run.skips(CheckId::MsrHealthAnswer) {
        return;
    }
    let Some(own) = facts.replica_id().cloned() else {
        return;
    };
    for replica in msr::troubled(hosts).filter_map(|(id, _)| hosts[id].facts.replica_id()) {
        if *replica == own {
            facts.msr_problem = None;
            facts.probed.msr_members.insert(own.clone(), true);
        } else if let Some(is_up) = facts.probed.msr_members.get_mut(replica) {
            *is_up = true;
        }
    }
}

/// The position of a hop in its route.
#[derive(Clone, Copy)]
struct Place {
    is_first: bool,
    /// Whether the hop begins with a complete release of each component.
    is_steady: bool,
}

impl Place {
    const FIRST: Self = Self {
        is_first: true,
        is_steady: false,
    };
}

fn hops(
    run: &Run,
    stops: &[Stop],
    titles: Vec<String>,
    is_unfinished: bool,
) -> Vec<Hop<ClusterDomain>> {
    let each = titles.into_iter().enumerate().map(|(index, title)| {
        let place = Place {
            is_first: index == 0,
            is_steady: index > 0 || !is_unfinished,
        };
        let stop = (index + 1 < stops.len()).then(|| &stops[index]);
        hop(run, stop, title, place)
    });
    each.collect()
}

/// Returns the hop to `stop`. The last hop has none, because it applies the configuration itself.
fn hop(run: &Run, stop: Option<&Stop>, title: String, place: Place) -> Hop<ClusterDomain> {
    let mut config = run.config.clone();
    let mut inputs = run.inputs.clone();
    let options = run.apply_options();
    inputs.job = Job::Apply(ApplyJob {
        requires_health: place.is_steady,
        // The next release may require a newer patch of the installed line.
        forces_upgrade: stop.map_or(options.forces_upgrade, |stop| stop.has_new_engines),
        ..options
    });
    for host in &mut config.hosts {
        if !place.is_first {
            host.hooks.apply.before.clear();
            host.hooks.apply.after_files.clear();
        }
        if stop.is_some() {
            host.hooks.apply.after.clear();
        }
    }
    if let Some(stop) = stop {
        if let Some(channel) = config.mcr.channel_mut() {
            channel.name.clone_from(&stop.channel);
            channel.keeps_engine |= !stop.has_new_engines;
        }
        // A setting waits for the hop whose engine knows it.
        if let Some(major) = config.mcr.major()
            && Some(major) != run.config.mcr.major()
        {
            for host in &mut config.hosts {
                host.mcr_config
                    .retain(|key, _| !config::is_later_setting(key, major));
            }
        }
        if let Some(mke) = &mut config.mke {
            mke.version = stop.mke.clone();
        }
        if let (Some(msr), Some(version)) = (&mut config.msr, &stop.msr) {
            msr.image_repo = msr.repo_of(version.as_str());
            msr.version = version.clone();
        }
        inputs.compatibility.forget_end_of_life();
    }
    let run = Arc::new(run.for_hop(config, inputs));
    Hop { title, run }
}

fn stop(run: &Run, from: &Versions, to: &Versions) -> Stop {
    let is_configured = Some(&to.engine) == wanted_engine(&run.config).as_ref();
    let is_older = run.config.mcr.compare(from.engine.as_str()) == Some(Ordering::Less);
    Stop {
        channel: channel(run, &to.engine),
        has_new_engines: match is_configured {
            true => is_older,
            false => from.engine != to.engine,
        },
        mke: to.mke.clone(),
        msr: to.msr.clone(),
    }
}

fn title(from: &Versions, stop: &Stop) -> String {
    let channel = &stop.channel;
    let engines = stop
        .has_new_engines
        .then(|| format!("engines to {channel}"));
    let mke = (from.mke != stop.mke).then(|| format!("MKE {} → {}", from.mke, stop.mke));
    let msr = from.msr.as_ref().zip(stop.msr.as_ref());
    let msr = msr.filter(|(from, to)| from != to);
    let msr = msr.map(|(from, to)| format!("MSR {from} → {to}"));
    let parts: Vec<String> = [engines, mke, msr].into_iter().flatten().collect();
    match parts.is_empty() {
        true => "apply the configuration".to_owned(),
        false => parts.join(", "),
    }
}

/// Returns the highest engine version that the configuration allows, if it names one.
fn wanted_engine(config: &Config) -> Option<Version> {
    let mcr = &config.mcr;
    mcr.newest_engine().filter(|_| !mcr.keeps_engines())
}

fn line(engine: &Version) -> (u64, u64) {
    (engine.major(), engine.minor())
}

/// Returns the channel for an engine's line. No channel has newer engines than the configured one.
fn channel(run: &Run, engine: &Version) -> String {
    let wanted = run.config.expect_channel();
    if wanted_engine(&run.config).is_some_and(|wanted| line(&wanted) <= line(engine)) {
        return wanted.name.clone();
    }
    let flavour = if wanted.is_fips() { "/fips" } else { "" };
    format!("stable-{}.{}{flavour}", engine.major(), engine.minor())
}

fn span<'a>(versions: impl Iterator<Item = &'a str>) -> Option<Span> {
    let all: Vec<Version> = versions.flat_map(Version::parse).collect();
    Some(Span {
        oldest: all.iter().min()?.clone(),
        newest: all.iter().max()?.clone(),
    })
}

/// Returns the versions of the engines. If an installation was cut off, its channel counts, too.
fn engines(hosts: &Hosts) -> Option<Span> {
    let run = &hosts.run;
    let is_managed = |id| is_upgraded(run, id) || !run.ids().any(|id| is_upgraded(run, id));
    let all = hosts.facts().filter(|(id, _)| is_managed(*id));
    let versions = all.flat_map(|(_, facts)| {
        let is_cut_off = !facts.engine_runs() || !facts.packages.broken.is_empty();
        let text = facts.files.texts.repository.as_deref();
        let channel = text.and_then(configurer::repository::channel_of);
        let coming = channel.filter(|_| is_cut_off).and_then(config::version_in);
        facts.engine_version().into_iter().chain(coming)
    });
    let Span { oldest, newest } = span(versions)?;
    Some(Span {
        oldest: oldest.release(),
        newest: newest.release(),
    })
}

fn mke(hosts: &Hosts) -> Option<Span> {
    let running = hosts.facts().filter(|(_, facts)| facts.swarm.is_member());
    let running = running.filter_map(|(_, facts)| facts.mke.proxy_version.as_deref());
    span(running.chain(under_way(hosts, &MKE)))
}

fn msr(hosts: &Hosts) -> Option<Span> {
    hosts.run.msr()?;
    let replicas = crate::msr::hosts_of_msr(hosts);
    let running = replicas.filter_map(|(_, msr)| msr?.version.as_deref());
    span(running.chain(under_way(hosts, &MSR)))
}

/// Returns the versions of the upgrades that an earlier run has started and not seen to their end.
fn under_way<'h>(hosts: &'h Hosts, tool: &'h Tool) -> impl Iterator<Item = &'h str> {
    let installers = hosts.facts();
    let installers = installers.filter_map(|(_, facts)| facts.installers.get(tool.container));
    let upgrades = installers.filter(|found| found.label(LABEL_OPERATION) == UPGRADE_OPERATION);
    upgrades.map(|found| found.label(LABEL_VERSION))
}

/// Reports the parts of the configuration that cannot be combined with these hops.
fn obstacles(hosts: &Hosts, stops: &[Stop]) -> Vec<Finding> {
    let run = &hosts.run;
    let mut found = membership(hosts);
    let before_last = &stops[..stops.len() - 1];
    if wanted_engine(&run.config).is_none() {
        found.push(CheckId::MultiHop.error(
            None,
            "`--multi-hop` requires an engine version, but the configuration specifies none",
            "set `spec.mcr.channel` to a channel with a version, such as `stable-25.0`",
        ));
    }
    let skips_release = before_last
        .iter()
        .any(|it| it.mke != run.config.expect_mke().version);
    if skips_release && WorkerUpgrade::of(run) == WorkerUpgrade::Manual && !run.workers().is_empty()
    {
        found.push(CheckId::MultiHop.error(
            None,
            "`--multi-hop` has to upgrade the workers to each intermediate release, and `--manual-worker-upgrade` prevents that",
            "remove `--manual-worker-upgrade` from `spec.mke.upgradeFlags`, or upgrade one release at a time",
        ));
    }
    found
}

/// Reports hosts that would join and nodes that would be left out. Every hop upgrades all nodes.
fn membership(hosts: &Hosts) -> Vec<Finding> {
    let run = &hosts.run;
    let is_upgrading = under_way(hosts, &MSR).next().is_some();
    let new = hosts.facts().filter_map(|(id, facts)| {
        let needs_replica = run.role(id) == Role::Msr && run.msr().is_some() && !is_upgrading;
        let what = match facts.node_id() {
            None => "this host to the cluster",
            Some(_) if needs_replica && !facts.has_replica() => "an MSR replica to this host",
            Some(_) => return None,
        };
        Some(CheckId::MultiHop.error(
            id,
            format!("`--multi-hop` does not add {what}"),
            "add it before the upgrade, with the installed versions in the configuration, or after the upgrade",
        ))
    });
    let unlisted = orphans(hosts).into_iter().map(|(_, node)| {
        CheckId::MultiHop.error(
            None,
            format!(
                "`--multi-hop` has to upgrade every node, but the configuration has no host for \
                 `{}`",
                node.hostname
            ),
            "add its host to the configuration, or remove the node before the upgrade",
        )
    });
    new.chain(unlisted).collect()
}
