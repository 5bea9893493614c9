//! Restores the state of the swarm on a new host that has the address of the backed-up manager.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use phase::{
    Context, Disruption, Failure, Finding, HostId, HostState, Known, LossKind, Phase, Plan,
    Resource, Scope, Step,
};
use rig::{Command, Effect};
use serde::Serialize;

use crate::archive::stored_backup::{Part, SWARM_ADDRESS, SWARM_EXPIRES};
use crate::backup::store::VerifiedBackup;
use crate::catalogue::advice::has_address;
use crate::check_id::CheckId;
use crate::data::{holds, saved};
use crate::facts::{Facts, SwarmState};
use crate::host::upload::{Input, UploadProgress, upload};
use crate::recovery::addresses::{self, Addresses};
use crate::recovery::force_new_swarm::record_and_remove;
use crate::recovery::forced_engine::{self, Forcing};
use crate::restore::inspect_restore;
use crate::restore::read;
use crate::restore::validate_restore::restores_swarm;
use crate::run::marker::{Marker, awaits_restart};
use crate::run::situation::OldManagers;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::node_changes::Change;
use crate::swarm::{markers, nodes, pool_flags};

const UNPACK: &str = include_str!("restore_swarm.sh");

#[derive(Clone)]
pub(crate) struct RestoreSwarm {
    pub(crate) backup: VerifiedBackup,
    pub(crate) procedure: Arc<dyn Procedure>,
}

/// A way to bring the state back, with the conditions under which it works.
#[async_trait]
pub(crate) trait Procedure: Send + Sync {
    /// Returns the manager on which the swarm is restored, or why there is none.
    fn target(&self, hosts: &Hosts, backup: &VerifiedBackup) -> Result<HostId, Finding>;

    /// Reports any other obstacle, such as an existing swarm.
    fn finding(&self, hosts: &Hosts, backup: &VerifiedBackup) -> Option<Finding>;

    /// Makes the host the only manager of the backed-up swarm, and records the restore.
    async fn restore(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Restore>,
        hosts: &Hosts,
        backup: &VerifiedBackup,
    ) -> Result<(), Failure>;
}

impl RestoreSwarm {
    pub(crate) fn target(&self, hosts: &Hosts) -> Result<HostId, Finding> {
        self.procedure.target(hosts, &self.backup)
    }
}

#[derive(Debug, Serialize)]
pub(crate) struct Restore {
    pub(super) extent: Extent,
    backup: String,
}

#[derive(Debug, Serialize)]
pub(crate) enum Extent {
    Whole,
    /// An interrupted `restore` or `recover` has left the nodes of the other managers.
    Finish,
}

impl fmt::Display for Restore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.extent {
            Extent::Whole => {
                "restore the swarm, with this host as its only manager, and restart its engine"
            }
            Extent::Finish => "finish the restore, and remove the old managers from the swarm",
        })
    }
}

/// Returns the leader if the swarm of the backup was forced, but still lists the other managers, or
/// has not recorded the restore.
pub(crate) fn unfinished(hosts: &Hosts, backup: &VerifiedBackup) -> Option<HostId> {
    let cluster = &hosts.cluster;
    let is_restored = cluster.swarm_id.as_ref()?.get() == Some(backup.swarm()?);
    let has_old_managers = !cluster.old_managers().listed.is_empty();
    let is_unfinished = |leader: &HostId| has_old_managers || awaits_restart(&hosts[*leader].facts);
    if !hosts.run.restores_swarm() || !is_restored {
        return None;
    }
    cluster.leader.filter(is_unfinished)
}

/// Returns the manager with the address of the backed-up one. The swarm keeps that address even if it is
/// forced with another, and then loses its leader when the next manager joins.
pub(super) fn manager_at<'h>(
    hosts: &'h Hosts,
    address: &str,
    otherwise: &str,
) -> Result<(HostId, &'h Facts), Finding> {
    let run = &hosts.run;
    let found = hosts
        .facts()
        .filter(|(id, facts)| run.is_manager(*id) && has_address(run, *id, facts, address))
        .min_by_key(|(id, facts)| run.advertise_address(*id, facts) != address);
    found.ok_or_else(|| {
        CheckId::RestoreTarget.error(
            None,
            format!("the swarm was backed up on {address}, but no manager has this address"),
            format!(
                "give one of the new managers this address, or set it as `swarmAddress` if NAT \
                 translates it; or, {otherwise}"
            ),
        )
    })
}

/// Warns if the configuration selects another address for the target. It then probably selects
/// another network for the hosts that join.
pub(super) fn other_address(hosts: &Hosts, id: HostId, backup: &VerifiedBackup) -> Option<Finding> {
    let address = backup.detail(Part::Swarm, SWARM_ADDRESS)?;
    let selected = hosts.run.advertise_address(id, hosts.facts_of(id)?);
    (selected != address).then(|| {
        let message = format!(
            "the swarm is restored with its address {address}, but the configuration selects \
             {selected} for this host"
        );
        let hint = format!(
            "set `swarmAddress: {address}` for this host, and give the others their addresses in \
             that network"
        );
        CheckId::RestoreTarget.warning(id, message, hint)
    })
}

/// Forces the unpacked swarm with its old address. `file` has the other addresses of the node.
pub(super) async fn force(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
    backup: &VerifiedBackup,
    file: &str,
) -> Result<Facts, Failure> {
    let address = backup.detail(Part::Swarm, SWARM_ADDRESS);
    let address = address.ok_or_else(|| Failure::new("the backup records no swarm address"))?;
    let mut addresses = Addresses::read(cx, id, facts, file).await?;
    addresses.drop_foreign(cx, id, facts);
    let forcing = Forcing {
        flags: addresses.into_flags(address),
        drains: true,
    };
    let known = backup.pool_flags();
    let facts = forcing.run(cx, id, &known).await?;
    // Old manifests lack the pool, and a manager reports it only once it leads.
    let pool = pool_flags::flags(&pool_flags::details(&facts.swarm));
    if pool.is_empty() || pool == known {
        return Ok(facts);
    }
    forcing.run(cx, id, &pool).await
}

/// Keeps the restored manager from running tasks, and the services with local storage from starting
/// on any new node.
pub(super) async fn hold(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
    backup: &VerifiedBackup,
) -> Result<(), Failure> {
    let markers = [Marker::RestoringSwarm, Marker::Forced].map(|it| it.with("true"));
    markers::mark(cx, id, facts, &markers).await?;
    change_own(cx, id, facts, &Change::Drain).await?;
    holds::hold_back(cx, id, facts, &saved::of(backup)?).await
}

async fn change_own(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
    change: &Change,
) -> Result<(), Failure> {
    let node = facts.node_id();
    let node = node.ok_or_else(|| Failure::new("the host reports no node id"))?;
    nodes::change(cx, id, node, &cx.run.manager(id)?, change).await
}

/// Returns the days since the node's certificate in the backup has expired, if it has.
pub(super) fn expiry(hosts: &Hosts, backup: &VerifiedBackup) -> Option<i64> {
    let expires: i64 = backup.detail(Part::Swarm, SWARM_EXPIRES)?.parse().ok()?;
    let since = hosts.run.clock.now() as i64 - expires;
    (since >= 0).then_some(since / 86_400)
}

#[async_trait]
impl Phase<ClusterDomain> for RestoreSwarm {
    type Change = Restore;

    fn id(&self) -> &'static str {
        "restore-swarm"
    }

    fn title(&self) -> &'static str {
        "Restore the swarm"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(run.managers())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Restore> {
        let loss = "the nodes of all other managers that the backup lists";
        let change = |extent| Restore {
            extent,
            backup: self.backup.file_name().to_owned(),
        };
        if let Some(leader) = unfinished(hosts, &self.backup) {
            let why = "an earlier run has forced the swarm";
            let old = hosts.cluster.old_managers().listed.iter();
            let old = Vec::from_iter(old.cloned().map(Resource::Node));
            let step = if awaits_restart(&hosts[leader].facts) {
                Step::new(leader, change(Extent::Finish), why, Disruption::Restart)
                    .doing([phase::Effect::RestartsForced])
            } else {
                Step::new(leader, change(Extent::Finish), why, Disruption::Live)
            };
            return step.losing_all(LossKind::Manager, loss, old).into();
        }
        if !restores_swarm(hosts) {
            return Plan::skip("the swarm is not restored");
        }
        let steps = self.target(hosts).map(|id| {
            let why = "it has the address of the manager that was backed up";
            Step::new(id, change(Extent::Whole), why, Disruption::Restart)
                .doing([phase::Effect::RestoresSwarm, phase::Effect::RestartsForced])
                .losing_all(LossKind::Cluster, loss, [Resource::FormerManagers])
        });
        Plan::steps_or_skip(Vec::from_iter(steps), "no manager matches the backup")
    }

    fn predict(&self, step: &Step<&Restore>, hosts: &mut Hosts) {
        let facts = &mut hosts[step.host].facts;
        if matches!(step.change.extent, Extent::Whole) || awaits_restart(facts) {
            facts.engine.started = Some(Known::AfterApply);
        }
        let Facts { swarm, nodes, .. } = facts;
        for node in nodes.values_mut() {
            node.labels.remove(Marker::RestoringSwarm.label());
        }
        (swarm.is_being_restored, swarm.has_unloaded_state) = (false, false);
        if matches!(step.change.extent, Extent::Finish) {
            return nodes.retain(|_, node| !node.is_expelled());
        }
        swarm.state = SwarmState::Active;
        swarm.is_manager = true;
        swarm.node_id = Some(Known::AfterApply);
        swarm.cluster_id = Some(
            self.backup
                .swarm()
                .cloned()
                .map_or(Known::AfterApply, Known::Is),
        );
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Restore>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let id = step.host;
        self.procedure
            .restore(cx, step, hosts, &self.backup)
            .await?;
        let now = forced_engine::refreshed(cx, hosts, id).await?;
        let facts = now[id].facts.clone();
        if awaits_restart(&facts) {
            hold(cx, id, &facts, &self.backup).await?;
            Box::pin(forced_engine::restart(cx, id, hosts, Vec::new())).await?;
            forced_engine::confirm(cx, id, &facts).await?;
            change_own(cx, id, &facts, &Change::Return).await?;
            markers::remove(cx, id, &now, Marker::RestoringSwarm).await?;
        }
        let host = HostState::<ClusterDomain>::observed(facts);
        let old = OldManagers::of(std::iter::once((id, &host))).with_listed(&host.facts.nodes);
        record_and_remove(cx, id, &host.facts, &old.ids()).await
    }
}

/// Puts the state on the host. The engine loads it, unless [`addresses::NODE_STATE`] is renamed to `aside`.
pub(super) async fn unpack(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
    backup: &VerifiedBackup,
    aside: &str,
) -> Result<(), Failure> {
    let own = Vec::from_iter(addresses::own(facts).map(|address| address.to_string()));
    let command = Command::script(UNPACK, Effect::Change)
        .arg(facts.engine_data())
        .arg(own.join(" "))
        .arg(aside)
        .args([inspect_restore::RECORD, &inspect_restore::record(backup)])
        .elevated();
    let input = Input::Reader(read(backup, Part::Swarm)?);
    let (title, failed) = ("unpack the swarm state", "cannot restore the swarm");
    let sent = UploadProgress::new(0);
    let printed = upload(cx, id, command, title, input, &sent, failed).await?;
    if let Some(address) = printed
        .lines()
        .find_map(|line| line.strip_prefix("dropped "))
    {
        addresses::warn_dropped(cx, id, "--listen-addr", address);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::UNPACK;

    /// Runs the script `$1` on a small archive, with programs that print their calls.
    const TRACED: &str = r#"
        mkdir bin data swarm && touch swarm/docker-state.json
        for program in sync mv; do
            printf '#!/bin/sh\necho "%s $*"\n%s "$@"\n' $program "$(command -v $program)" >bin/$program
        done
        chmod +x bin/*
        tar -czf - swarm | PATH=$PWD/bin:$PATH sh -c "$1" sh data '' inactive.json record text
    "#;

    #[test]
    fn the_state_is_synced_before_its_rename_and_the_directory_after_it() {
        let directory = tempfile::tempdir().unwrap();

        let output = Command::new("sh")
            .args(["-ec", TRACED, "sh", UNPACK])
            .current_dir(directory.path())
            .output()
            .unwrap();

        let calls = String::from_utf8(output.stdout).unwrap();
        let [_, files, rename, parent] = Vec::from_iter(calls.lines())[..] else {
            panic!("{calls}");
        };
        assert!(files.starts_with("sync ") && files.contains("/inactive.json"));
        assert_eq!(
            [rename, parent],
            ["mv launchpad-restore/swarm swarm", "sync ."]
        );
    }
}
