//! Waits for the command of an earlier run. A command outlives the run that was killed, and a second
//! copy or a reboot would disturb it, perhaps in the middle of a package upgrade.

use configurer::Boot;
use phase::{Context, Failure, HostId, Polled, Polling};
use rig::{Command, Effect};

use crate::check_id::CheckId;
use crate::maintenance::agenda::labels;
use crate::run::failure::explain;
use crate::run::{ClusterDomain, Hosts};

/// The variable by which the processes of a command are found. Its value is the id of the run.
pub(super) const VARIABLE: &str = "LAUNCHPAD_ROLL";

/// Prints a path for each process that has the variable `$1`.
const FIND: &str = r#"grep -ls "$1=" /proc/[0-9]*/environ || true"#;

/// Waits until no such process is left, if the host has the mark of a command that has not
/// succeeded.
pub(super) async fn wait(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    let facts = &hosts[id].facts;
    let node = facts.node_id().and_then(|own| hosts.cluster.nodes.get(own));
    // Only Linux has boot ids, and `/proc`.
    let is_linux = matches!(Boot::parse(&facts.system.boot_id), Some(Boot::Id(_)));
    if !is_linux || node.and_then(labels::failed_command).is_none() {
        return Ok(());
    }
    let host = cx.run.host(id)?;
    let find = Command::script(FIND, Effect::Read)
        .arg(VARIABLE)
        .title("look for the command of an earlier roll")
        .elevated();
    let polling = Polling::until(cx.run.drain_timeout());
    let polling = cx.run.polling_for(CheckId::CommandRunning, polling);
    let what = "the command of an earlier `roll` to end";
    let ended = cx.wait_until(id, what, polling, || async {
        let paths = match host.run(find.clone()).await {
            Ok(output) => output.stdout_text().into_owned(),
            Err(error) => return Ok(Polled::failed(explain("cannot list processes", &error))),
        };
        let pids: Vec<&str> = paths
            .lines()
            .filter_map(|it| it.split('/').nth(2))
            .collect();
        if pids.is_empty() {
            return Ok(Polled::Done(()));
        }
        let status = format!("these processes still run: {}", phase::fold::some(&pids));
        if cx.stop.is_stopping() {
            return Err(Failure::new(format!("the run is stopping, and {status}")));
        }
        Ok(Polled::NotYet(status))
    });
    ended.await.or_else(|failure| {
        let failure = failure.or_hint("wait until they have ended, or stop them on the host");
        cx.enforce(id, CheckId::CommandRunning.failure(failure))
    })
}
