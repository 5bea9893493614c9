//! Node labels that record a restore. Between the removal of MKE or MSR and the end of its restore,
//! the cluster looks as if it had never been installed, and `apply` must not install an empty one.
//!
//! A label with an empty value counts as absent.

use config::Suggest;
use phase::{Context, Failure, Finding, HostId};

use crate::catalogue::Catalogue;
use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::mke::on_managers::is_unhealthy;
use crate::run::{Cluster, Hosts, MkeDomain};
use crate::swarm::majority::old_managers;
use crate::swarm::node_changes::Change;
use crate::swarm::nodes;

/// The file name of the backup whose MKE is being restored.
pub(crate) const RESTORING: &str = "com.mirantis.launchpad.restoring";

/// The file name of the backup whose MSR is being restored.
pub(crate) const RESTORING_MSR: &str = "com.mirantis.launchpad.restoring-msr";

/// Like [`RESTORING_MSR`], but set from the start of the restore, while the old MSR is still intact.
pub(crate) const MSR_PENDING: &str = "com.mirantis.launchpad.restoring-with-msr";

/// Set from the recovery of the swarm until MKE is healthy or restored. Only then may `recover`
/// restore MKE.
pub(crate) const RECOVERING: &str = "com.mirantis.launchpad.recovering";

/// [`RECOVERING`] with the value that sets it.
pub(crate) const RECOVERY_MARKER: (&str, &str) = (RECOVERING, "true");

/// Returns whether this run repeats a restore that has begun to replace MSR.
pub(crate) fn repeats_msr_restore(hosts: &Hosts) -> bool {
    hosts.run.replaces_msr() && hosts.cluster.is_marked(RESTORING_MSR)
}

/// Reports a restore that has not finished, with the command that repeats it.
pub(crate) fn finding(hosts: &Hosts) -> Option<Finding> {
    let kinds: [(_, _, &[&str]); 3] = [
        (MSR_PENDING, "MSR", &["--msr"]),
        (RESTORING, "MKE", &[]),
        (RESTORING_MSR, "MSR", &["--only-msr"]),
    ];
    kinds.into_iter().find_map(|(label, product, options)| {
        let (node, backup) = hosts.cluster.marked(label).next()?;
        let is_of_recover = label == RESTORING && hosts.cluster.is_marked(RECOVERING);
        let recover = finish_recovery(hosts).filter(|_| is_of_recover);
        let repeat = recover.unwrap_or_else(|| repeat(hosts, backup, options));
        let undo = Catalogue::of(hosts).undo_restore(backup);
        let undo = undo.filter(|_| label == RESTORING).map(|restore| {
            format!(" To go back to the last backup of the replaced MKE, {restore}.")
        });
        Some(CheckId::UnfinishedRestore.error(
            None,
            format!("the restore of {product} from the backup `{backup}` has not finished"),
            format!(
                "{repeat}.{} To abandon the restore instead, run `docker node update --label-rm \
                 {label} {node}` on a manager: `apply` then installs an empty {product} if there \
                 is none",
                undo.unwrap_or_default()
            ),
        ))
    })
}

/// The label has only the file name, which `restore` looks for in the backup directory.
fn repeat(hosts: &Hosts, backup: &str, options: &[&str]) -> String {
    let mut stored = hosts.run.inputs.stored_backups.iter();
    if stored.any(|one| one.name() == backup) {
        let restore = Suggest::Restore { backup, options };
        let restore = hosts.run.config.command_line(restore);
        return format!("run `{restore}` again, with the same passphrase and options");
    }
    let restore = [&["restore"], options].concat().join(" ");
    let hint = format!(
        "repeat `{restore}` with the path of that file, and the same passphrase and options"
    );
    Catalogue::of(hosts).with_search(&hint)
}

/// Returns the next step for an MKE that has worked before, and stays down.
pub(crate) fn way_back(hosts: &Hosts) -> String {
    finish_recovery(hosts).unwrap_or_else(|| Catalogue::of(hosts).way_back())
}

/// Returns the next step if `recover` has not finished. Unlike `restore`, it accepts a configuration
/// that still lists the lost managers.
fn finish_recovery(hosts: &Hosts) -> Option<String> {
    let lost = is_forced(&hosts.cluster).then(|| old_managers(hosts))?;
    (!lost.is_empty()).then(|| {
        let recover = Suggest::Recover { lost: &lost };
        format!(
            "run `{}` to finish the recovery; add `--backup FILE` if you want to choose the backup",
            hosts.run.config.command_line(recover)
        )
    })
}

/// Returns whether the swarm was forced, by `recover` or by hand, and `recover` has work left.
pub(crate) fn is_forced(cluster: &Cluster) -> bool {
    cluster.is_marked(RECOVERING) || cluster.expelled().next().is_some()
}

/// Reports a forced swarm on which MKE has not come back. We assume that neither a restart nor an
/// upgrade returns the majority of its stores, and MKE may merely not answer, so this is skippable.
pub(crate) fn unfinished_recovery(hosts: &Hosts) -> Option<Finding> {
    let finish = finish_recovery(hosts).filter(|_| is_unhealthy(hosts))?;
    let message = "a new swarm was forced, and MKE has not come back since";
    let hint = format!("{finish}. Until MKE is back, a run that changes a manager cannot finish");
    Some(CheckId::UnfinishedRecovery.error(None, message, hint))
}

/// Sets labels on the node of the host that has these facts.
pub(crate) async fn mark(
    cx: &Context<MkeDomain>,
    manager: HostId,
    facts: &Facts,
    labels: &[(&str, &str)],
) -> Result<(), Failure> {
    let node = facts.node_id();
    let node = node.ok_or_else(|| Failure::new("the host reports no node id"))?;
    set(cx, manager, node, labels.to_vec()).await
}

/// Clears labels on all nodes that the facts of a manager list. These must be fresh: the labels
/// may have been set by this run, or on a node that is no longer in the configuration.
pub(crate) async fn clear(
    cx: &Context<MkeDomain>,
    manager: HostId,
    facts: &Facts,
    labels: &[&str],
) -> Result<(), Failure> {
    if facts.nodes.is_empty() {
        let failure = Failure::new("the manager cannot list the nodes");
        return Err(failure.hint("run the same command again"));
    }
    for (id, node) in &facts.nodes {
        let is_set = |label: &&&str| node.labels.get(**label).is_some_and(|it| !it.is_empty());
        let cleared = labels.iter().filter(is_set).map(|label| (*label, ""));
        let cleared = Vec::from_iter(cleared);
        if !cleared.is_empty() {
            set(cx, manager, id, cleared).await?;
        }
    }
    Ok(())
}

async fn set(
    cx: &Context<MkeDomain>,
    manager: HostId,
    node: &str,
    labels: Vec<(&str, &str)>,
) -> Result<(), Failure> {
    let change = Change::set_labels(labels);
    nodes::change(cx, manager, node, &cx.run.manager(manager)?, &change).await
}
