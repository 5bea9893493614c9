//! Waits for work that has outlived its run: the command of a `roll`, or an install. A second copy,
//! a restart or a reboot would disturb it, perhaps while a kernel is half installed.

use configurer::Boot;
use configurer::updates::JOB;
use phase::{AnyStep, Context, Effect, Failure, Polled, Polling};
use rig::Command;

use crate::check_id::CheckId;
use crate::maintenance::agenda::labels;
use crate::run::failure::explain;
use crate::run::{ClusterDomain, Hosts};

/// The variable by which the processes of a command are found. Its value is the id of the run.
pub(super) const VARIABLE: &str = "LAUNCHPAD_ROLL";

const FIND: &str = include_str!("find_earlier_work.sh");

/// Waits until no such process is left on the host that `steps` change.
pub(crate) async fn wait(
    cx: &Context<ClusterDomain>,
    steps: &[AnyStep],
    hosts: &Hosts,
) -> Result<(), Failure> {
    let id = steps[0].host;
    let facts = &hosts[id].facts;
    // Only Linux has boot ids, and `/proc`.
    let is_linux = matches!(Boot::parse(&facts.system.boot_id), Some(Boot::Id(_)));
    if !is_linux || !facts.has_root() {
        return Ok(());
    }
    let node = facts.node_id().and_then(|own| hosts.cluster.nodes.get(own));
    // A command that has succeeded may have started a daemon, which keeps the variable.
    let has_failed = node.and_then(labels::failed_command).is_some();
    let reboots = steps.iter().any(|step| step.has(Effect::Reboots));
    let find = Command::script(FIND, rig::Effect::Read)
        .arg(JOB)
        .arg(if has_failed { VARIABLE } else { "" })
        .arg(if reboots { "packages" } else { "" })
        .title("look for an earlier command or install")
        .elevated();
    let host = cx.run.host(id)?;
    let polling = Polling::until(cx.run.drain_timeout());
    let polling = cx.run.polling_for(CheckId::CommandRunning, polling);
    let what = "an earlier command or install to end";
    let ended = cx.wait_until(id, what, polling, || async {
        let paths = match host.run(find.clone()).await {
            Ok(output) => output.stdout_text().into_owned(),
            Err(error) => {
                let failure = explain("cannot list processes", &error);
                // The run deals with a lost host.
                if failure.unreachable {
                    return Err(failure);
                }
                return Ok(Polled::failed(failure));
            }
        };
        let pids: Vec<&str> = paths
            .lines()
            .filter_map(|it| it.split('/').nth(2))
            .collect();
        if pids.is_empty() {
            return Ok(Polled::Done(()));
        }
        let status = format!("these processes still run: {}", phase::fold::some(&pids));
        Ok(Polled::NotYet(status))
    });
    ended.await.or_else(|failure| {
        if failure.unreachable {
            return Err(failure);
        }
        let failure = failure.or_hint("wait until they have ended, or stop them on the host");
        cx.enforce(id, CheckId::CommandRunning.failure(failure.stopping_run()))
    })
}
