//! The hints that several findings share.

use config::Suggest;
use phase::HostId;

use crate::run::{Hosts, Run};
use crate::swarm::unlisted_nodes::removal_of;

/// The part of a message that names the time limit as the cause.
pub(crate) const TOO_LATE: &str = "no answer within the `status` timeout";

/// Returns the hint for a problem that the time limit of `status` may have caused.
pub(crate) fn slow_hint(otherwise: &str) -> String {
    format!("if the host is only slow, raise `--timeout` of `status`. Otherwise, {otherwise}")
}

/// Returns the hint for a member that is down. `first` is what to try before it is replaced, and
/// `node` its id in the swarm, if that is known.
pub(crate) fn lost_hint(hosts: &Hosts, first: &str, node: Option<&str>) -> String {
    let (nodes, apply) = (&hosts.cluster.nodes, run_hint(&hosts.run, Suggest::Apply));
    // Without a leader, no node can be removed.
    if nodes.is_empty() {
        return first.to_owned();
    }
    let remove = removal_of(node.and_then(|id| nodes.get_key_value(id)));
    format!(
        "{first}. If the host is lost for good, replace it in `spec.hosts`, {remove}, and {apply}"
    )
}

/// Returns the hint for a node whose engine runs, but has no contact with the leader.
pub(crate) fn contact_hint(run: &Run) -> String {
    let check = run_hint(run, Suggest::CheckPorts);
    format!("{check}, and restart its engine if the ports are open")
}

/// Returns the hint to run a command of launchpad on this cluster.
pub(crate) fn run_hint(run: &Run, command: Suggest<'_>) -> String {
    format!("run `{}`", run.config.command_line(command))
}

/// Returns the hint to run a read-only command as root on a host.
pub(crate) fn exec_hint(run: &Run, id: HostId, command: &str) -> String {
    let (host, command) = (run.name(id), &Vec::from_iter(command.split(' ')));
    let exec = run.config.command_line(Suggest::Exec { host, command });
    format!("see `{exec}`")
}
