//! Checks that a cluster can be rolled. Differences from the configuration do not matter here.

use std::collections::BTreeSet;

use config::Endpoint;
use configurer::Boot;
use phase::phases::Severity;
use phase::{Finding, HostId};

use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::host;
use crate::kubernetes::Kubernetes;
use crate::maintenance::{hooks, shutdown_words};
use crate::run::{Hosts, Run};

pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let mut found = Vec::new();
    found.extend(autolock(hosts));
    found.extend(mixed_systems(hosts));
    found.extend(shutdown(hosts));
    found.extend(shared_with_patch(hosts));
    for (id, facts) in selected(hosts) {
        let system = host::checks::system(&hosts.run, id, facts);
        found.extend(system.filter(|finding| finding.severity == Severity::Error));
        found.extend(reboot(hosts, id, facts));
    }
    found
}

pub(crate) fn shared_with_patch(hosts: &Hosts) -> Vec<Finding> {
    let mut found = Vec::new();
    found.extend(pods(hosts));
    found.extend(pending_manager(hosts));
    // Without a manager, nothing is known about the cluster.
    let is_needed =
        |id| hosts.run.may_change(id) || hosts.cluster.nodes.is_empty() && hosts.run.is_manager(id);
    for (id, facts) in hosts.facts().filter(|(id, _)| is_needed(*id)) {
        found.extend(host::checks::privilege(id, facts));
    }
    found
}

/// Returns whether launchpad runs on a host. One that is reached over SSH may be this machine, too,
/// or the host of this container.
pub(super) fn is_own_host(run: &Run, id: HostId, facts: &Facts) -> bool {
    matches!(run.host_config(id).connection, Endpoint::Local)
        || run.roll().own_boot_id.as_ref() == Some(&facts.system.boot_id)
}

fn selected(hosts: &Hosts) -> impl Iterator<Item = (HostId, &Facts)> {
    hosts.facts().filter(|(id, _)| hosts.run.may_change(*id))
}

/// Warns that a command may lock a manager. The safety check refuses a reboot, which always does.
fn autolock(hosts: &Hosts) -> Option<Finding> {
    let has_manager = selected(hosts).any(|(id, _)| hosts.run.is_manager(id));
    let has_autolock = hosts.facts().any(|(_, facts)| facts.swarm.has_autolock);
    (has_manager && has_autolock && !hosts.run.roll().reboots).then(|| {
        CheckId::Autolock.warning(
            None,
            "the swarm has autolock enabled: if the command restarts the engine of a manager, that manager stays \
             locked, and the run stops",
            "have the unlock key at hand, or leave the managers out with `--only '!manager'`",
        )
    })
}

/// Refuses to take a further manager out of service while the hooks of one that is not selected are pending.
/// Otherwise, each resumed run would get a bad command past its smoke test, and onto one more manager.
fn pending_manager(hosts: &Hosts) -> Option<Finding> {
    let run = &hosts.run;
    let (mut pending, others): (Vec<_>, Vec<_>) = run
        .managers()
        .into_iter()
        .partition(|id| hosts.cluster.pending_hooks.contains(id));
    pending.retain(|id| !run.may_change(*id));
    let hint = hooks::way_back(hosts, &pending)?;
    others.iter().any(|id| run.may_change(*id)).then(|| {
        CheckId::PendingHooks.error(
            pending[0],
            "this manager may still be out of service, so no other manager is rolled",
            hint,
        )
    })
}

/// Warns if workers are drained without admin credentials, which are needed to evict pods.
fn pods(hosts: &Hosts) -> Option<Finding> {
    let has_workers = selected(hosts).any(|(id, _)| !hosts.run.is_manager(id));
    (has_workers && Kubernetes::is_installed(hosts) && !Kubernetes::is_used(hosts)).then(|| {
        CheckId::PodEviction.warning(
            None,
            "pods stay on the workers during the roll: moving them needs a login to MKE",
            "set `spec.mke.adminUsername` and `spec.mke.adminPassword`",
        )
    })
}

/// Warns if one command is to run on hosts with different kinds of shell.
fn mixed_systems(hosts: &Hosts) -> Option<Finding> {
    let platforms = selected(hosts).map(|(_, facts)| facts.paths().data_root);
    let is_mixed = platforms.collect::<BTreeSet<_>>().len() > 1;
    (is_mixed && !hosts.run.roll().command.is_empty()).then(|| {
        CheckId::MixedSystems.warning(
            None,
            "the same command runs on Linux and on Windows hosts",
            "select the hosts of one system with `--only`",
        )
    })
}

/// Warns if the command may shut its host down. The obvious cases are refused before the run.
fn shutdown(hosts: &Hosts) -> Option<Finding> {
    let word = shutdown_words::mentioned(&hosts.run.roll().command.join(" "))?;
    Some(CheckId::ScheduledShutdown.warning(
        None,
        format!(
            "the command mentions `{word}`: if it shuts its host down, the next host could go down \
             before this one is back"
        ),
        "to reboot the hosts, remove that from the command, and pass `--reboot`",
    ))
}

/// Reports a host that must not be rebooted, or whose reboot could not be confirmed.
fn reboot(hosts: &Hosts, id: HostId, facts: &Facts) -> Option<Finding> {
    let (run, boot_id) = (&hosts.run, &facts.system.boot_id);
    if !run.roll().reboots {
        return None;
    }
    let exclude = format!(
        "--only {}",
        rig::shell::show([&*format!("!{}", run.name(id))])
    );
    if is_own_host(run, id, facts) {
        let hint = format!("run from another machine, or leave the host out with `{exclude}`");
        return Some(CheckId::Reboot.error(
            id,
            "launchpad is running on this host, so the host cannot be rebooted",
            hint,
        ));
    }
    Boot::parse(boot_id).is_none().then(|| {
        let message = "the host reports no boot id, so a reboot could not be confirmed";
        CheckId::Reboot.error(id, message, format!("leave the host out with `{exclude}`"))
    })
}
