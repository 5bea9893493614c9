//! Turns the situation of the cluster and the standing of its hosts into findings, and says which
//! command runs which check.
//!
//! | module | contents |
//! |---|---|
//! | `hint` | hints that several findings share |
//! | `cluster` | the finding for each situation |
//! | `members` | the finding for each standing |
//! | `installation` | installations of MKE that are partial, removed or running |
//! | `hosts` | hosts that were not read, engines, disks |
//! | `foreign_engines` | engines that launchpad cannot manage |
//! | `other_run` | what a run that holds the lock explains |
//!
//! Checks of a command's own arguments, such as the backup of `restore`, stay with that command.
//!
//! Only a reported finding hides another (`unless` in the table). A host that was not read keeps the
//! cause; only its own silence is evidence about the cluster. Of several swarms, the cluster is the
//! one with MKE, and then the one with more hosts.

pub(crate) mod cluster;
mod foreign_engines;
pub(crate) mod hint;
pub(crate) mod hosts;
pub(crate) mod installation;
pub(crate) mod members;
pub(crate) mod other_run;

use config::Stack;
use phase::phases::Severity;
use phase::{Finding, HostId};

use crate::maintenance::agenda::half_changed;
use crate::maintenance::{hooks, roll, upgrade_mke_on_workers};
use crate::mke::{self, certificate_checks};
use crate::run::Hosts;
use crate::swarm::{self, cluster_name, install_settings, majority, prune, roles, unlisted_nodes};
use crate::{baseline, drain, engine, host, msr};

/// The columns of the table.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Reader {
    Status,
    /// `apply` and `plan`.
    Apply,
    Roll,
    Restore,
    /// `restore --swarm`, until the swarm is restored.
    RestoreSwarm,
    Reset,
    /// The precondition of any step that restarts a node, or changes its role.
    Restart,
}

/// How a reader reports the findings of a check.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cell {
    No,
    Yes,
    /// Instead of those of all later checks, which would take the cluster for a broken one.
    Only,
    Error,
    Warn,
    /// Without the warnings.
    Errors,
    /// Only for hosts that `--only` leaves out.
    Unselected,
    /// Also for nodes that are down. For the other hosts, the plan has a step that ends the problem.
    Stays,
    /// Only if the managers have a swarm. An earlier reset may have left nodes without managers.
    InSwarm,
}

struct Row {
    name: &'static str,
    needs: Stack,
    check: fn(&Hosts) -> Vec<Finding>,
    cells: [Cell; 7],
    /// The rows whose reported findings hide those of this one, unless they concern different hosts.
    unless: &'static [&'static str],
}

macro_rules! checks {
    (@cell __) => { Cell::No };
    (@cell $cell:ident) => { Cell::$cell };
    ($($needs:ident $check:path: $($cell:ident)* $(, unless $cause:path)*;)*) => {
        const CHECKS: &[Row] = &[$(Row {
            name: stringify!($check),
            needs: Stack::$needs,
            check: |hosts| Vec::from_iter($check(hosts)),
            cells: [$(checks!(@cell $cell)),*],
            unless: &[$(stringify!($cause)),*],
        }),*];
    };
}

// Each row starts with the software that it needs.
// Causes come before their symptoms: operators act on the first error. A check never tests for the
// finding of another one, which its reader may not report: use `unless`.
checks! {
    //                                            status     apply  roll        restore  --swarm  reset    restart
    Swarm hosts::unknown:                         Yes        __     __          __       __       __       Yes;
    Swarm cluster::unknown:                       Yes        __     __          __       __       __       __;
    Swarm roles::no_manager_stays:                __         Only   Only        Only     __       __       Yes;
    Swarm cluster::no_leader:                     Yes        __     __          __       __       __       __;
    Swarm cluster::lasting_lack_of_leader:        __         Yes    Yes         Yes      Yes      __       Yes,
        unless members::mute, unless members::former_managers;
    Swarm members::former_managers:               Yes        Yes    Yes         Yes      __       __       Yes;
    Swarm majority::stale_copy:                   Yes        Yes    Yes         Yes      __       __       Yes;
    Swarm swarm::checks::clones:                  Yes        Yes    Yes         Yes      Yes      __       Yes;
    Swarm members::split_managers:                Yes        Yes    Yes         Yes      __       Yes      Yes;
    Swarm hooks::findings:                        Yes        Stays  Unselected  __       __       __       __;
    Swarm cluster_name::finding:                  Error      Error  Error       __       __       __       __;
    Swarm swarm::checks::autolock:                Yes        __     __          __       __       __       __;
    Swarm cluster::lost_managers:                 Yes        __     __          __       __       __       __;
    Swarm cluster::empty_swarm:                   __         Yes    __          __       __       __       __;
    Swarm cluster::unfinished_swarm_restore:      Yes        Yes    Yes         __       __       __       __;
    Mke   cluster::unfinished_restore:            Yes        Yes    __          __       __       __       __;
    Mke   cluster::unfinished_recovery:           Yes        Yes    __          __       __       __       __;
    Mke   cluster::failed_upgrade:                Yes        __     __          __       __       __       __;
    Mke   cluster::mke_down:                      Yes        __     __          __       __       __       __;
    Mke   cluster::possible_recovery:             Yes        Yes    Yes         __       __       __       __;
    Mke   cluster::lost_msr:                      Yes        __     __          __       __       __       __;
    Swarm hosts::silent:                          Yes        __     __          __       __       __       __;
    Swarm foreign_engines::all:                   Yes        __     __          __       __       __       __;
    Swarm hosts::findings:                        Yes        __     __          __       __       __       __;
    Swarm host::conflicts::clocks:                Warn       __     __          __       __       __       __;
    Swarm members::outsiders:                     Yes        Yes    Yes         Yes      __       InSwarm  Yes,
        unless members::split_managers;
    Swarm members::wrong_roles:                   Yes        Yes    Yes         Yes      __       InSwarm  Yes;
    Swarm members::broken:                        Yes        Yes    Yes         Yes      Yes      __       Yes;
    Swarm members::mute:                          Yes        Yes    Yes         Yes      Yes      __       Yes;
    Swarm members::unsettled:                     Yes        __     __          __       __       __       __;
    // A hint that replaces the node of a clone would remove that of the original.
    Swarm members::cut_off:                       Yes        Warn   Warn        Yes      Yes      __       __,
        unless swarm::checks::clones;
    Swarm members::stale_addresses:               Yes        Yes    Yes         Yes      __       __       __,
        unless swarm::checks::clones;
    Mke   installation::finding:                  __         Yes    __          __       __       __       __,
        unless cluster::unfinished_restore;
    Mke   installation::running_installers:       Warn       __     Yes         __       __       __       __;
    Mke   mke::checks::mke_version:               __         Yes    __          __       __       __       __;
    Mke   mke::checks::held_back:                 __         Yes    __          __       __       __       __;
    Swarm baseline::findings:                     __         Yes    Yes         __       __       __       __;
    Swarm drain::checks::left_drained:            __         Yes    Yes         __       __       __       __;
    Swarm half_changed::for_status:               Yes        __     __          __       __       __       __;
    Swarm roll::findings::for_status:             Yes        __     __          __       __       __       __;
    Swarm half_changed::before_apply:             __         Yes    __          __       __       __       __;
    Swarm half_changed::before_rollout:           __         __     Yes         __       __       __       __;
    Swarm roll::findings::unfinished_rolls:       __         __     Yes         __       __       __       __;
    Mke   drain::checks::pods:                    __         Yes    __          __       __       __       __;
    Mke   drain::checks::removals:                __         Yes    __          __       __       __       __;
    Mcr   drain::checks::inactive:                __         Yes    __          __       __       __       __;
    Mke   mke::inactive_managers::findings:       __         Yes    __          __       __       __       __;
    Mke   upgrade_mke_on_workers::findings:       __         Yes    __          __       __       __       __;
    Mcr   engine::checks::findings:               __         Yes    __          __       __       __       __;
    Mke   engine::disk_checks::data_roots:        __         Yes    __          __       __       __       __;
    Swarm install_settings::findings:             __         Yes    __          __       __       __       __;
    Swarm swarm::address_pool::finding:           __         Yes    __          Yes      __       __       __;
    Swarm swarm::node_flags::findings:            __         Yes    __          Yes      __       __       __;
    Swarm swarm::new_nodes::named_addresses:      __         Yes    __          Yes      Yes      __       __;
    Swarm swarm::new_nodes::doubtful_address:     __         Yes    __          __       __       __       __;
    Swarm swarm::new_nodes::small_mtu:            __         Yes    __          __       __       __       __;
    Swarm swarm::checks::changed_addresses:       __         Yes    __          __       __       __       __;
    Mcr   engine::checks::changed_repository:     __         Yes    __          __       __       __       __;
    Mke   mke::checks::running_installer:         __         Yes    __          __       __       __       __;
    Mke   mke::checks::default_sans:              __         Yes    __          __       __       __       __;
    Mke   mke::checks::invalid_settings:          __         Yes    __          __       __       __       __;
    Mke   mke::checks::credentials:               __         Yes    __          __       __       __       __;
    Swarm engine::checks::hanging:                __         Yes    __          __       __       __       __;
    Mcr   foreign_engines::kept:                  __         __     __          __       __       Yes      __;
    Swarm foreign_engines::refused:               __         Yes    __          Yes      Yes      __       __;
    Swarm engine::own_packages::findings:         __         Yes    __          Yes      Yes      __       __,
        unless foreign_engines::refused;
    Mcr   engine::checks::missing_channel:        __         Yes    __          Yes      Yes      __       __;
    Mke   mke::checks::old_engine:                __         Yes    __          Yes      Yes      __       __;
    Mke   mke::checks::end_of_life:               __         Yes    __          __       __       __       __;
    Mke   certificate_checks::findings:           __         Yes    __          Yes      Yes      __       __;
    Mcr   engine::checks::without_repositories:   __         Yes    __          Yes      Yes      __       __;
    Mcr   engine::checks::conflicting_packages:   __         Yes    __          Yes      Yes      __       __;
    Swarm prune::listed_nodes:                    __         Yes    __          __       __       __       __;
    Swarm prune::findings:                        __         Yes    __          Errors   Errors   __       __;
    Swarm unlisted_nodes::left_out:               __         __     Yes         __       __       __       __;
    Mke   swarm::msr_ucp_url::findings:           __         Yes    __          __       __       __       __;
    Mke   msr::checks::findings:                  __         Yes    __          __       __       __       __;
}

/// Returns why no command may change these hosts. All other findings would give wrong advice.
pub(crate) fn veto(hosts: &Hosts) -> Option<Finding> {
    mke::mke4::finding(hosts).or_else(|| swarm::cluster_kind::mismatch(hosts))
}

/// Runs the checks of one column.
pub(crate) fn findings(reader: Reader, hosts: &Hosts) -> Vec<Finding> {
    findings_among(reader, hosts, |_| true)
}

/// Like [`findings`], for a reader that reports only some of them.
pub(crate) fn findings_among(
    reader: Reader,
    hosts: &Hosts,
    is_wanted: impl Fn(&Finding) -> bool,
) -> Vec<Finding> {
    let mut all = Vec::new();
    for row in CHECKS.iter().filter(|row| hosts.run.has(row.needs)) {
        let cell = row.cells[reader as usize];
        if cell == Cell::No || cell == Cell::InSwarm && !hosts.cluster.has_swarm() {
            continue;
        }
        let before = all.len();
        let found = (row.check)(hosts)
            .into_iter()
            .filter_map(|finding| cell.report(finding, hosts));
        all.extend(found.filter(&is_wanted).map(|finding| (row, finding)));
        if cell == Cell::Only && all.len() > before {
            break;
        }
    }
    let is_hidden = |row: &Row, finding: &Finding| {
        row.unless.iter().any(|name| {
            let mut causes = all.iter().filter(|(other, _)| other.name == *name);
            causes.any(|(_, cause)| {
                cause
                    .host
                    .zip(finding.host)
                    .is_none_or(|(one, other)| one == other)
            })
        })
    };
    let shown = all.iter().filter(|(row, finding)| !is_hidden(row, finding));
    let mut shown = shown.map(|(_, finding)| finding.clone()).collect();
    // `status` shows what a live run does.
    if !matches!(reader, Reader::Status)
        && let Some(live) = other_run::LiveRun::of(hosts)
    {
        live.discount(&mut shown);
    }
    shown
}

impl Cell {
    fn report(self, mut finding: Finding, hosts: &Hosts) -> Option<Finding> {
        match self {
            Self::Error => finding.severity = Severity::Error,
            Self::Warn => finding.severity = Severity::Warning,
            Self::Errors if finding.severity != Severity::Error => return None,
            Self::Stays if is_selected_and_up(hosts, finding.host?) => return None,
            Self::Unselected if hosts.run.may_change(finding.host?) => return None,
            Self::No
            | Self::Yes
            | Self::Only
            | Self::Errors
            | Self::Unselected
            | Self::Stays
            | Self::InSwarm => {}
        }
        Some(finding)
    }
}

fn is_selected_and_up(hosts: &Hosts, id: HostId) -> bool {
    let node = hosts
        .facts_of(id)
        .and_then(|facts| hosts.cluster.nodes.get(facts.node_id()?));
    hosts.run.may_change(id) && node.is_some_and(|node| !node.is_down())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_that_hides_another_exists_and_is_never_hidden() {
        for name in CHECKS.iter().flat_map(|row| row.unless) {
            let cause = CHECKS.iter().find(|row| row.name == *name);

            assert!(cause.is_some_and(|row| row.unless.is_empty()), "{name}");
        }
    }
}
