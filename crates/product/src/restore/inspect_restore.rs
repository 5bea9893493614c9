//! Reads which backup the swarm on a manager was restored from.
//!
//! All backups of a swarm have its id, so a repeated restore could not otherwise tell whether the
//! state is that of its own backup. The record is unpacked with the state, because a label can be
//! written only after the swarm has been forced. It disappears when the node leaves the swarm.

use async_trait::async_trait;
use config::Suggest;
use phase::{Context, Failure, Finding, HostId, Known, Observe};
use rig::{Command, Effect};

use crate::backup::store::VerifiedBackup;
use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::run::retry::run_with_retry;
use crate::run::{ClusterDomain, Hosts, Run};

/// The name of the record in the directory of the swarm state.
pub(super) const RECORD: &str = "launchpad-backup";

pub(crate) struct InspectRestore;

#[async_trait]
impl Observe<ClusterDomain> for InspectRestore {
    fn id(&self) -> &'static str {
        "inspect-restore"
    }

    fn title(&self) -> &'static str {
        "Inspect earlier restores"
    }

    fn is_needed(&self, run: &Run, id: HostId, facts: &Facts) -> bool {
        run.is_manager(id) && facts.swarm.is_member() && facts.has_root()
    }

    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        let command = Command::script(r#"[ ! -e "$1" ] || cat "$1""#, Effect::Read)
            .arg(format!("{}/swarm/{RECORD}", facts.engine_data()))
            .title("read the record of the last restore")
            .elevated();
        let failed = "cannot read the record of the last restore";
        let output = run_with_retry(cx, id, failed, command).await?;
        output
            .stdout_text()
            .trim()
            .clone_into(&mut facts.probed.restore_record);
        Ok(())
    }
}

/// Returns the record for a backup: its identity, and then its file name, which may change.
pub(super) fn record(backup: &VerifiedBackup) -> String {
    format!("{} {}", identity(backup), backup.file_name())
}

fn identity(backup: &VerifiedBackup) -> String {
    let origin = backup.origin.as_ref();
    origin.map_or_else(String::new, |it| format!("{}@{}", it.cluster, it.created))
}

/// Reports a swarm whose state is, or may be, that of another backup.
pub(super) fn other_backup(hosts: &Hosts, backup: &VerifiedBackup) -> Option<Finding> {
    if !hosts.run.restores_swarm() {
        return None;
    }
    let reset = hosts.run.config.command_line(Suggest::Reset);
    let start_over = format!("dissolve the swarm on all hosts with `{reset}` first");
    let mut members = hosts.facts().filter(|(_, facts)| facts.swarm.is_member());
    members.find_map(|(id, facts)| {
        if let Some((recorded, name)) = facts.probed.restore_record.split_once(' ') {
            return (recorded != identity(backup)).then(|| {
                let message = format!(
                    "the swarm has been restored from `{name}`, and `restore` never replaces an \
                     existing one"
                );
                let hint = format!(
                    "if that restore is unfinished, repeat it with that backup. To restore this \
                     one instead, {start_over}"
                );
                CheckId::RestoreTarget.error(id, message, hint)
            });
        }
        // Releases before 0.8 have written no record.
        facts.swarm.is_being_restored.then(|| {
            let hint = format!("if it has used another backup, {start_over}");
            let swarm = facts.swarm.cluster_id.as_ref().and_then(Known::get);
            if swarm.is_some() && swarm != backup.swarm() {
                let message = "an unfinished restore has brought back another swarm";
                return CheckId::RestoreTarget.error(id, message, hint);
            }
            let message = "the unfinished restore has not recorded its backup; its state is kept";
            CheckId::RestoreTarget.warning(id, message, hint)
        })
    })
}
