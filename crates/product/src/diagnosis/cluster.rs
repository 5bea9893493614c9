//! The finding and the next command for each situation of the cluster.

use config::{Stack, Suggest};
use phase::Finding;

use super::hint::run_hint;
use crate::archive::stored_backup::{Part, SWARM_ADDRESS};
use crate::catalogue::Catalogue;
use crate::check_id::CheckId;
use crate::run::Hosts;
use crate::run::cluster::Mke;
use crate::run::marker::{Mark, Marker, awaits_restart};
use crate::run::situation::{Data, ForcedBy, Situation, Swarm};
use crate::swarm::checks::is_unresponsive;
use crate::swarm::majority::{self, Leaderless};
use crate::tool::{LABEL_OPERATION, MKE, UPGRADE_OPERATION};

/// The problem of a situation that must be solved first.
#[derive(Debug, PartialEq, Eq)]
enum Trouble<'s> {
    Unknown,
    NoManagers,
    NoLeader,
    /// Has the options of `restore` that repeat it.
    Restore(Marker, &'s Mark, &'static [&'static str]),
    Recovery,
    MkeDown,
    MsrGone,
}

impl<'s> Trouble<'s> {
    fn of(situation: &'s Situation) -> Option<Self> {
        let has_old_managers = !situation.old_managers.ids().is_empty();
        Some(match (situation.swarm, &situation.mke, &situation.msr) {
            (Swarm::Unknown, ..) => Self::Unknown,
            (Swarm::Absent | Swarm::Lost, ..) => Self::NoManagers,
            (Swarm::Leaderless, ..) => Self::NoLeader,
            (_, _, Data::RestorePending { mark, .. }) => {
                Self::Restore(Marker::PendingMsr, mark, &["--msr"])
            }
            (_, Data::Restoring(mark) | Data::RestorePending { mark, .. }, _) => {
                Self::Restore(Marker::RestoringMke, mark, &[])
            }
            (_, _, Data::Restoring(mark)) => {
                Self::Restore(Marker::RestoringMsr, mark, &["--only-msr"])
            }
            (Swarm::Forced(_), Data::Down, _) if has_old_managers => Self::Recovery,
            (_, Data::Down, _) => Self::MkeDown,
            (_, Data::Serving, Data::Absent | Data::Unknown) => Self::MsrGone,
            (_, Data::Serving, Data::Serving | Data::Down)
            | (_, Data::Absent | Data::Unknown, _) => return None,
        })
    }
}

fn trouble(hosts: &Hosts) -> Option<Trouble<'_>> {
    Trouble::of(&hosts.cluster.situation)
}

/// Reports a cluster of which no manager was read. A cause on our side says nothing about it, so only
/// without one may it be lost.
pub(super) fn unknown(hosts: &Hosts) -> Option<Finding> {
    let (run, cluster) = (&hosts.run, &hosts.cluster);
    let has_cause = run.ids().any(|id| cluster.standing(id).is_unknown());
    let (message, hint) = match trouble(hosts)? {
        Trouble::Unknown if has_cause => (
            "the managers were not read, so the state of the cluster is unknown",
            format!(
                "correct the cause above, then {}",
                run_hint(run, Suggest::Status)
            ),
        ),
        Trouble::Unknown if hosts.is_empty() => (
            "no host answers, so the state of the cluster is unknown",
            format!(
                "check the network of this machine, and start the hosts. {}",
                total_loss(hosts)
            ),
        ),
        _ => return None,
    };
    Some(CheckId::ClusterUnknown.error(None, message, hint))
}

/// Returns the way back from the loss of all managers, as a sentence.
fn total_loss(hosts: &Hosts) -> String {
    let catalogue = Catalogue::of(hosts);
    let backup = catalogue
        .best()
        .filter(|backup| catalogue.can_restore_swarm(backup));
    let address = backup.and_then(|backup| backup.detail(Part::Swarm, SWARM_ADDRESS));
    let address = address.map(|address| format!(", give one of them the swarm address {address}"));
    format!(
        "Only if all are lost for good, replace them in `spec.hosts`{}, and {}",
        address.unwrap_or_default(),
        catalogue.way_back()
    )
}

/// Reports a swarm that has no leader, or in which no engine of a manager responds.
pub(crate) fn no_leader(hosts: &Hosts) -> Option<Finding> {
    if trouble(hosts) != Some(Trouble::NoLeader) {
        return None;
    }
    let managers = hosts.run.managers();
    let own = managers
        .iter()
        .filter(|id| !hosts.cluster.situation.strays.contains(id));
    let known = own.filter_map(|id| hosts.facts_of(*id));
    let answering = known.filter(|facts| facts.engine_runs()).count();
    if let Some((message, hint)) = majority::loss(hosts) {
        return Some(CheckId::NoLeader.error(None, message, hint));
    }
    let all = Leaderless::of(hosts).map_or(managers.len(), |swarm| swarm.managers.len());
    let hint = match answering > all / 2 {
        true => {
            "run again in a minute: an election may take 20 s; if there is still no leader, check \
             that the managers reach each other on port 2377"
        }
        false => {
            "start the engines of the other managers: more than half of all managers have to answer"
        }
    };
    let verb = if answering == 1 { "answers" } else { "answer" };
    let message = format!("the swarm has no leader: {answering} of {all} managers {verb}");
    Some(CheckId::NoLeader.error(None, message, hint))
}

/// Like [`no_leader`], unless a run may start a silent engine.
pub(super) fn lasting_lack_of_leader(hosts: &Hosts) -> Option<Finding> {
    let is_any_silent = hosts
        .run
        .managers()
        .into_iter()
        .any(|id| is_unresponsive(hosts.facts_of(id)));
    no_leader(hosts).filter(|_| !is_any_silent)
}

/// Reports a cluster that has existed, and of which no manager is left.
pub(super) fn lost_managers(hosts: &Hosts) -> Option<Finding> {
    let catalogue = Catalogue::of(hosts);
    let best = catalogue.best();
    let has_existed = best.is_some() || hosts.facts().any(|(_, facts)| facts.swarm.is_member());
    if !has_existed || trouble(hosts) != Some(Trouble::NoManagers) {
        return None;
    }
    let way_back = catalogue.way_back();
    if hosts.cluster.situation.swarm == Swarm::Absent {
        let plan = hosts.run.config.command_line(Suggest::Plan);
        return Some(CheckId::NoSwarm.error(
            None,
            "no manager has the state of the swarm",
            format!(
                "to get the cluster back, {way_back}. To install an empty one instead, see \
                 `{plan}`"
            ),
        ));
    }
    let hint = format!("start the managers. {}", total_loss(hosts));
    Some(CheckId::ManagersLost.error(None, "no manager of the swarm answers", hint))
}

/// Reports a restore that has not finished, with the command that repeats it.
pub(crate) fn unfinished_restore(hosts: &Hosts) -> Option<Finding> {
    let Trouble::Restore(marker, Mark { node, backup }, options) = trouble(hosts)? else {
        return None;
    };
    let is_of_mke = marker == Marker::RestoringMke;
    let is_of_recover =
        is_of_mke && hosts.cluster.situation.swarm == Swarm::Forced(ForcedBy::Launchpad);
    let repeat = finish_recovery(hosts)
        .filter(|_| is_of_recover)
        .unwrap_or_else(|| repeat(hosts, backup, options));
    let undo = Catalogue::of(hosts)
        .undo_restore(backup)
        .filter(|_| is_of_mke);
    let undo = undo
        .map(|restore| format!(" To go back to the last backup of the replaced MKE, {restore}."));
    let product = if is_of_mke { "MKE" } else { "MSR" };
    Some(CheckId::UnfinishedRestore.error(
        None,
        format!("the restore of {product} from the backup `{backup}` has not finished"),
        format!(
            "{repeat}.{} To abandon the restore instead, run `docker node update --label-rm {} {node}` on a \
             manager: `apply` then installs an empty {product} if there is none",
            undo.unwrap_or_default(),
            marker.label()
        ),
    ))
}

/// Reports the restore of a plain swarm that has not finished.
pub(super) fn unfinished_swarm_restore(hosts: &Hosts) -> Option<Finding> {
    // MKE has a marker of its own, which outlasts that of its swarm.
    let is_plain = !hosts.run.has(Stack::Mke);
    let (id, _) = hosts
        .facts()
        .find(|(_, facts)| facts.swarm.is_being_restored || is_plain && awaits_restart(facts))?;
    let reset = hosts.run.config.command_line(Suggest::Reset);
    let hint = format!(
        "run the same `restore` command again. To abandon it instead, run `{reset}`, which dissolves the swarm on all hosts"
    );
    Some(CheckId::UnfinishedRestore.error(id, "the restore of the swarm has not finished", hint))
}

/// Warns that an empty plain swarm would take the place of one that has backups.
pub(super) fn empty_swarm(hosts: &Hosts) -> Option<Finding> {
    Catalogue::of(hosts).is_swarm_replaced().then(|| {
        let message =
            "there are backups of a cluster with this name, and `apply` creates an empty swarm";
        let hint = format!(
            "to keep its services, configs and secrets, {}",
            Catalogue::of(hosts).way_back()
        );
        CheckId::EarlierBackups.warning(None, message, hint)
    })
}

/// The marker has only the file name, which `restore` looks for in the backup directory.
fn repeat(hosts: &Hosts, backup: &str, options: &[&str]) -> String {
    let mut stored = hosts.run.inputs.stored_backups.iter();
    if stored.any(|one| one.name() == backup) {
        let restore = hosts
            .run
            .config
            .command_line(Suggest::Restore { backup, options });
        return format!("run `{restore}` again, with the same passphrase and options");
    }
    let restore = [&["restore"], options].concat().join(" ");
    let hint = format!(
        "repeat `{restore}` with the path of that file, and the same passphrase and options"
    );
    Catalogue::of(hosts).with_search(&hint)
}

/// Reports a forced swarm on which MKE has not come back. We assume that neither a restart nor an
/// upgrade returns the majority of its stores, and MKE may merely not answer, so this is skippable.
pub(crate) fn unfinished_recovery(hosts: &Hosts) -> Option<Finding> {
    let finish = finish_recovery(hosts).filter(|_| trouble(hosts) == Some(Trouble::Recovery))?;
    let message = "a new swarm was forced, and MKE has not come back since";
    let hint = format!(
        "{STARTING}, {finish}. Until MKE is back, a run that changes a manager cannot finish"
    );
    Some(CheckId::UnfinishedRecovery.error(None, message, hint))
}

/// Warns of managers without a vote beside an MKE that is down, if nothing proves a forced swarm.
pub(super) fn possible_recovery(hosts: &Hosts) -> Option<Finding> {
    let lost = Vec::from_iter(
        hosts
            .cluster
            .old_managers()
            .listed
            .iter()
            .map(String::as_str),
    );
    (trouble(hosts) == Some(Trouble::MkeDown) && !lost.is_empty()).then(|| {
        let names = Vec::from_iter(lost.iter().map(|id| hosts.cluster.nodes[*id].hostname.as_str()));
        let message = format!("MKE is down, and managers have no vote in the swarm: {}", phase::fold::some(&names));
        let hint = format!(
            "a failed join or promotion leaves such a node, which does not affect MKE. Only if you have used \
             `--force-new-cluster`, {}",
            run_hint(&hosts.run, Suggest::Recover { lost: &lost })
        );
        CheckId::UnfinishedRecovery.warning(None, message, hint)
    })
}

const STARTING: &str = "MKE may be starting: check again in a few minutes. If it stays down";

/// Returns the next step for an MKE that has worked before, and stays down.
pub(super) fn way_back(hosts: &Hosts) -> String {
    finish_recovery(hosts).unwrap_or_else(|| Catalogue::of(hosts).way_back())
}

/// Returns the next step if `recover` has not finished. Unlike `restore`, it accepts a configuration
/// that still lists the lost managers.
fn finish_recovery(hosts: &Hosts) -> Option<String> {
    let situation = &hosts.cluster.situation;
    let lost = situation.old_managers.ids();
    (matches!(situation.swarm, Swarm::Forced(_)) && !lost.is_empty()).then(|| {
        format!(
            "run `{}` to finish the recovery; add `--backup FILE` if you want to choose the backup",
            hosts
                .run
                .config
                .command_line(Suggest::Recover { lost: &lost })
        )
    })
}

/// Reports an upgrade whose installer has ended without success.
pub(super) fn failed_upgrade(hosts: &Hosts) -> Option<Finding> {
    if !matches!(
        trouble(hosts),
        None | Some(Trouble::MkeDown | Trouble::MsrGone)
    ) {
        return None;
    }
    let (id, _) = hosts.facts().find(|(_, facts)| {
        facts.installers.get(MKE.container).is_some_and(|found| {
            found.label(LABEL_OPERATION) == UPGRADE_OPERATION
                && !found.running
                && found.exit_code != 0
        })
    })?;
    let apply = hosts.run.config.command_line(Suggest::Apply);
    let undo = Catalogue::of(hosts).undo_upgrade();
    let undo = undo.map(|restore| format!(". To go back if that fails, {restore}"));
    let hint = format!("run `{apply}` to finish it{}", undo.unwrap_or_default());
    Some(CheckId::FailedUpgrade.warning(id, "an MKE upgrade has failed", hint))
}

/// Reports an MKE that serves on no manager, although no installer is at work.
pub(super) fn mke_down(hosts: &Hosts) -> Option<Finding> {
    let cluster = &hosts.cluster;
    let is_idle = cluster.mke != Mke::Unknown
        && !cluster.has_upgrade_under_way
        && cluster.install_under_way.is_none();
    (is_idle && trouble(hosts) == Some(Trouble::MkeDown)).then(|| {
        CheckId::MkeHealth.error(
            None,
            "MKE is not serving on any manager",
            format!("{STARTING}, {}", way_back(hosts)),
        )
    })
}

/// Reports a registry that has a backup, but no replica.
pub(super) fn lost_msr(hosts: &Hosts) -> Option<Finding> {
    let (run, catalogue) = (&hosts.run, Catalogue::of(hosts));
    let restore = catalogue
        .msr_way_back()
        .filter(|_| trouble(hosts) == Some(Trouble::MsrGone))?;
    if catalogue.has_lost_msr() {
        let hint = format!("{restore}; `apply` would install an empty registry");
        return Some(CheckId::MsrLost.error(None, "MSR has no replica", hint));
    }
    let is_gone = |id| {
        let facts = hosts.facts_of(id);
        facts.is_none_or(|facts| !facts.is_unresponsive() && !facts.has_replica())
    };
    (run.msr().is_some() && run.msr_hosts().into_iter().all(is_gone)).then(|| {
        let hint = format!(
            "start the MSR hosts. Only if all are lost for good, replace them in `spec.hosts`, and \
             {restore}"
        );
        CheckId::ReplicasLost.error(None, "no MSR replica answers", hint)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_situation_has_one_trouble_and_a_restore_is_advised_only_with_a_leader() {
        let mark = Mark::default;
        let data = [
            Data::Absent,
            Data::Unknown,
            Data::Serving,
            Data::Down,
            Data::RestorePending {
                mark: mark(),
                has_begun: false,
            },
            Data::Restoring(mark()),
        ];
        let forced = [ForcedBy::Launchpad, ForcedBy::Hand].map(Swarm::Forced);
        let swarms = [
            Swarm::Absent,
            Swarm::Unknown,
            Swarm::Lost,
            Swarm::Leaderless,
            Swarm::Whole,
        ];
        for swarm in swarms.into_iter().chain(forced) {
            for (mke, msr) in data
                .iter()
                .flat_map(|mke| data.iter().map(move |msr| (mke, msr)))
            {
                let mut situation = Situation {
                    swarm,
                    mke: mke.clone(),
                    msr: msr.clone(),
                    ..Situation::default()
                };
                situation.old_managers.listed.insert("old".to_owned());

                let trouble = Trouble::of(&situation);

                let has_leader = matches!(swarm, Swarm::Whole | Swarm::Forced(_));
                let is_restored = has_leader && situation.has_unfinished_restore();
                let is_down = has_leader && !is_restored && *mke == Data::Down;
                let is = |wanted| trouble == Some(wanted);
                assert_eq!(
                    matches!(trouble, Some(Trouble::Restore(..))),
                    is_restored,
                    "{situation:?}"
                );
                assert_eq!(
                    is(Trouble::Recovery),
                    is_down && forced.contains(&swarm),
                    "{situation:?}"
                );
                assert_eq!(
                    is(Trouble::MkeDown),
                    is_down && !forced.contains(&swarm),
                    "{situation:?}"
                );
                assert_eq!(
                    is(Trouble::NoLeader),
                    swarm == Swarm::Leaderless,
                    "{situation:?}"
                );
                assert_eq!(
                    is(Trouble::NoManagers),
                    [Swarm::Absent, Swarm::Lost].contains(&swarm),
                    "{situation:?}"
                );
                assert!(
                    !is(Trouble::MsrGone) || has_leader && *mke == Data::Serving,
                    "{situation:?}"
                );
            }
        }
    }
}
