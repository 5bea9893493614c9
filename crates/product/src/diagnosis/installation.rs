//! Reports an installation of MKE that is partial, removed or unknown, and installers that are running.

use config::Suggest;
use phase::Finding;

use super::cluster::way_back;
use super::hint::exec_hint;
use crate::catalogue::Catalogue;
use crate::check_id::CheckId;
use crate::engine::configure_mcr;
use crate::facts::{EngineState, Facts};
use crate::mke::finish_mke_upgrade::unfinished_upgrade;
use crate::run::Hosts;
use crate::run::cluster::Mke;
use crate::run::situation::Swarm;
use crate::swarm::checks::is_unresponsive;
use crate::swarm::cluster_name;

/// Reports an MKE that is partly installed, partly removed, or in an unknown state.
pub(super) fn finding(hosts: &Hosts) -> Vec<Finding> {
    let (run, cluster) = (&hosts.run, &hosts.cluster);
    // During an upgrade, a manager has no proxy for a while.
    let under_way = cluster.install_under_way.is_some() || unfinished_upgrade(hosts).is_some();
    match &cluster.mke {
        Mke::Partial if !under_way => vec![CheckId::MkeState.error(
            cluster.leader,
            "MKE is partly installed on the managers, but is not running: the install was \
             interrupted, or the cluster is unhealthy",
            format!(
                "{}see `docker ps -a` on the managers: MKE may still be starting, or its containers may be \
                 stopped. If it has worked before, {}. Only if this is a failed first install, run `{}`: it \
                 destroys the cluster, with the swarm, MKE's data and MSR's images",
                load_images(hosts).unwrap_or_default(),
                way_back(hosts),
                run.config.command_line(Suggest::Reset)
            ),
        )],
        // This is not an error if the run may bring an engine back: the restart phase starts
        // stopped engines under systemd, and decisions about MKE are deferred until then.
        Mke::Unknown
            if cluster.situation.swarm == Swarm::Leaderless && run
                .managers()
                .iter()
                .all(|id| is_unresponsive(hosts.facts_of(*id)))
                && !may_fix_engine(hosts) =>
        {
            vec![CheckId::MkeState.error(
                None,
                format!(
                    "no manager's engine answers, so it is unknown whether MKE is installed: {}",
                    engine_errors(hosts)
                ),
                if hosts.facts().any(|(_, facts)| facts.is_hanging()) {
                    format!(
                        "the swarm may be electing a leader: run again in a minute; if that does \
                         not help, restart the engines (`{}`) one by one",
                        engine_command(hosts, "restart")
                    )
                } else {
                    format!(
                        "start the engines (`{}` on each of them) and run again",
                        engine_command(hosts, "start")
                    )
                },
            )]
        }
        Mke::Absent if !under_way => Vec::from_iter(
            removal(hosts).map(|(message, hint)| CheckId::MkeState.warning(None, message, hint)),
        ),
        Mke::Absent | Mke::Installed(_) | Mke::Partial | Mke::Unknown | Mke::NotWanted => Vec::new(),
    }
}

/// Returns the start of a hint if a manager has lost the images of MKE, as after a change of its image store.
fn load_images(hosts: &Hosts) -> Option<String> {
    let (id, _) = hosts
        .facts()
        .find(|(_, facts)| facts.swarm.is_manager && facts.probed.lacks_mke_images)?;
    let name = hosts.run.name(id);
    Some(format!(
        "{name} lacks images of MKE: load their archives there with `docker load`. Then "
    ))
}

/// Returns a message and a hint if a cluster without MKE had it before. Its name is recorded only
/// after an install.
pub(crate) fn removal(hosts: &Hosts) -> Option<(&'static str, String)> {
    let catalogue = Catalogue::of(hosts);
    let message = if !cluster_name::recorded(&hosts.cluster).is_empty() {
        "MKE was removed from this cluster, and `apply` installs an empty one"
    } else {
        catalogue.of_lost_mke()?;
        "there are backups of a cluster with this name, and `apply` installs an empty MKE"
    };
    let way_back = catalogue.way_back();
    let hint = format!("to keep its users, settings and Kubernetes objects, {way_back}");
    Some((message, hint))
}

/// Returns whether this run might repair a manager whose engine fails to start, either by changing
/// the engine settings or by completing an interrupted installation.
fn may_fix_engine(hosts: &Hosts) -> bool {
    let run = &hosts.run;
    hosts.facts().any(|(id, facts)| {
        let changes = || configure_mcr::change(run, id, facts).is_some();
        run.is_manager(id) && (!facts.packages.broken.is_empty() || changes())
    })
}

/// Returns the command that starts or restarts the engine, based on the first manager's platform.
fn engine_command(hosts: &Hosts, verb: &str) -> String {
    let managers = hosts.run.managers();
    let first = managers.first().and_then(|id| hosts.facts_of(*id));
    first.map_or_else(
        || Facts::default().engine_command(verb),
        |facts| facts.engine_command(verb),
    )
}

/// Lists the error from each manager's engine.
fn engine_errors(hosts: &Hosts) -> String {
    let run = &hosts.run;
    let managers = run.managers().into_iter();
    let said: Vec<String> = managers
        .map(
            |id| match hosts.facts_of(id).map(|facts| &facts.engine.state) {
                Some(EngineState::Silent(said)) => format!("{}: {said}", run.name(id)),
                _ => format!("{}: state unknown", run.name(id)),
            },
        )
        .collect();
    said.join("; ")
}

/// Reports installers, which a restart of any node may cause to fail.
pub(super) fn running_installers(hosts: &Hosts) -> Vec<Finding> {
    let (run, mut found) = (&hosts.run, Vec::new());
    for (id, facts) in hosts.facts() {
        for (name, _) in facts.installers.iter().filter(|(_, one)| one.running) {
            let (logs, apply) = (
                exec_hint(run, id, &format!("docker logs {name}")),
                run.config.command_line(Suggest::Apply),
            );
            let hint = format!("{logs}. If its run has ended, let it finish first: `{apply}`");
            found.push(CheckId::RunningInstaller.error(
                id,
                format!("the installer `{name}` is running"),
                hint,
            ));
        }
    }
    found
}
