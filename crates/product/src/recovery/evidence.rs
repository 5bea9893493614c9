//! The reasons not to force a new swarm: a missing manager may be running, or the engine would fail.

use config::Suggest;
use phase::Finding;

use crate::check_id::CheckId;
use crate::recovery::probe_lost_managers::TIMEOUT;
use crate::run::Hosts;
use crate::swarm::majority::Leaderless;

/// Reports the missing managers that answer, or that no host could test them.
pub(crate) fn running_managers(hosts: &Hosts) -> Vec<Finding> {
    let Some(swarm) = Leaderless::of(hosts) else {
        return Vec::new();
    };
    let reports = hosts.facts().filter_map(|(id, facts)| {
        Some((hosts.run.name(id), facts.probed.reached_managers.as_ref()?))
    });
    let reports: Vec<_> = reports.collect();
    if reports.is_empty() {
        let message = format!(
            "no host could test within {} s whether the lost managers still answer ({})",
            TIMEOUT.as_secs(),
            swarm.names(swarm.missing()).join(", ")
        );
        let hint =
            "check that the surviving hosts have `bash` and are not overloaded, then run again";
        return vec![CheckId::LostManagers.error(None, message, hint)];
    }
    let finding = |node: &str| {
        let witnesses = reports.iter().filter(|(_, reached)| reached.contains(node));
        let witnesses: Vec<&str> = witnesses.map(|(name, _)| *name).collect();
        let (address, port) = swarm.endpoint(node).filter(|_| !witnesses.is_empty())?;
        let message = format!(
            "the manager `{}` is not lost: {} reached it on port {port} of {address}, so a recovery could \
             split the swarm",
            swarm.name(node),
            phase::fold::some(&witnesses)
        );
        let hint = format!(
            "fix the login to that manager and its network connection to the others, then run \
             `{}`. To abandon that manager instead, power it off and run again",
            hosts.run.config.command_line(Suggest::Status)
        );
        Some(CheckId::LostManagers.error(None, message, hint))
    };
    swarm.missing().filter_map(finding).collect()
}

/// Reports a swarm with autolock. `--force-new-cluster` would stop the running manager, and then
/// fail to start it without the key (moby/moby#36852).
pub(crate) fn autolock(hosts: &Hosts) -> Finding {
    CheckId::Autolock.error(
        None,
        "the swarm has autolock enabled, and the engine cannot recover such a swarm from a minority of its managers",
        format!(
            "start the other managers, and run `docker swarm unlock` on each locked one. If they are lost for \
             good, restore a backup on new hosts: `{}` lists the backups",
            hosts.run.config.command_line(Suggest::ListBackups)
        ),
    )
}
