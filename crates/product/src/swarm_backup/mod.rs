//! Backs up the state of the swarm from a running manager, alone or as a part of a backup of MKE.
//!
//! Raft must survive a crash, so its files at one moment are a valid backup. The log records that a
//! change is committed only together with the next change, and a forced swarm discards what is not
//! committed. So a node is written first, and the copy must reach the version that this has left.

use std::time::Duration;
use std::{fmt, io};

use async_trait::async_trait;
use config::{Stack, Suggest, Version};
use phase::step::REQUESTED;
use phase::{
    Check, Context, Disruption, Failure, Finding, HostId, Phase, Plan, Polled, Polling, Scope,
    Step, StepKind,
};
use rig::command::{Command, Effect};
use serde::Serialize;

use crate::archive::stored_backup::{
    Details, Part, Reason, SWARM_ADDRESS, SWARM_ENGINE, SWARM_INDEX, SWARM_STORAGE,
};
use crate::backup::completeness;
use crate::backup::origin::origin;
use crate::backup::store::{BackupWriter, Backups};
use crate::backup::stream::cannot_write;
use crate::check_id::CheckId;
use crate::data::{saved, upkeep};
use crate::facts::Facts;
use crate::host::checks::privilege;
use crate::run::receive::{ChunkSink, Transfer, receive};
use crate::run::{Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::majority::stale_copy;
use crate::swarm::{cluster_name, nodes, pool_flags};

const BACK_UP: &str = include_str!("copy_state.sh");
const FAILED: &str = "cannot back up the swarm";

/// What the script reports if the copy may be inconsistent.
const CHANGED: &str = "the files have changed during the copy";

/// Timeout for all attempts. The state of a large swarm takes minutes on a slow connection.
const TIMEOUT: Duration = Duration::from_mins(30);
const MAX_ATTEMPTS: usize = 20;

#[derive(Clone)]
pub(crate) struct BackUpSwarm(pub(crate) Backups);

#[derive(Debug, Serialize)]
pub(crate) struct CopyState;

impl fmt::Display for CopyState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("copy the state of the swarm to this machine")
    }
}

#[async_trait]
impl Phase<ClusterDomain> for BackUpSwarm {
    type Change = CopyState;

    fn id(&self) -> &'static str {
        "back-up-swarm"
    }

    fn title(&self) -> &'static str {
        "Back up the swarm"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(run.managers())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<CopyState> {
        if completeness::autolock(hosts).is_some() {
            return Plan::skip("the swarm has autolock enabled");
        }
        let former = &hosts.cluster.old_managers().returned;
        let members = hosts.facts();
        let members = members.filter(|(id, facts)| !facts.nodes.is_empty() && !former.contains(id));
        // A restore needs the address of this manager, so the choice does not follow the leader.
        let chosen = members.min_by_key(|(_, facts)| facts.is_unwritable());
        let steps = chosen.map(|(id, _)| {
            let step = Step::new(id, CopyState, REQUESTED, Disruption::Live);
            let step = step.doing([phase::Effect::BacksUp]);
            step.of_kind(StepKind::Backup)
        });
        Plan::steps_or_skip(Vec::from_iter(steps), "no manager is in a swarm")
    }

    /// A backup changes nothing on the hosts.
    fn predict(&self, _: &Step<&CopyState>, _: &mut Hosts) {}

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&CopyState>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let (id, hosts) = (step.host, &*hosts);
        let mut details = details(&hosts[id].facts);
        let storage = saved::list(cx, hosts, id).await?;
        // This precedes the copy, so that the backup has the homes.
        upkeep::record_and_check(cx, hosts, id).await;
        details.extend(storage.map(|text| (SWARM_STORAGE.to_owned(), text)));

        let mut attempts = 0;
        let what = "a consistent copy of the swarm";
        let copied = cx.wait_until(id, what, Polling::until(TIMEOUT), || {
            attempts += 1;
            let is_last = attempts == MAX_ATTEMPTS;
            let attempt = self.copy(cx, id, hosts, details.clone());
            async move {
                match attempt.await? {
                    Polled::NotYet(reason) if is_last => Err(Failure::new(format!(
                        "{FAILED}: none of {MAX_ATTEMPTS} copies was sound; the last: {reason}"
                    ))
                    .hint(
                        "see the log of the engine on this host. To back up another manager, \
                         list that one first in `spec.hosts`",
                    )),
                    polled => Ok(polled),
                }
            }
        });
        copied.await
    }
}

impl BackUpSwarm {
    /// Makes one attempt. A copy that is inconsistent or out of date is discarded.
    async fn copy(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        hosts: &Hosts,
        mut details: Details,
    ) -> Result<Polled<()>, Failure> {
        let facts = &hosts[id].facts;
        let index = nodes::rewrite(cx, id, facts).await?;
        details.insert(SWARM_INDEX.to_owned(), index.to_string());
        let store = &self.0.store;
        let opened = if cx.run.has(Stack::Mke) {
            store.open_part(Part::Swarm, details)
        } else {
            let engine = facts
                .engine_version()
                .and_then(|text| Version::parse(text).ok());
            let release = engine.map_or("unknown".to_owned(), |it| it.release().to_string());
            store.open(origin(hosts, &release, Reason::Requested), details)
        };
        let mut part = opened.await.map_err(cannot_write)?;
        let command = Command::script(BACK_UP, Effect::Read)
            .args([&facts.engine_data(), CHANGED])
            .title("back up the swarm")
            .elevated();
        let transfer = Transfer {
            name: "backup of the swarm",
            failed: FAILED,
            silence: Duration::from_secs(600),
        };
        let ended = receive(cx, id, command, &transfer, &mut part).await?;
        if ended.stderr.contains(CHANGED) {
            return Ok(Polled::NotYet(CHANGED.to_owned()));
        }
        if !ended.status.success() {
            let command = ended.as_failed("back up the swarm".to_owned());
            return Err(Failure::new(FAILED).command(command));
        }
        match part.keep().await {
            Ok(_) => Ok(Polled::Done(())),
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                Ok(Polled::NotYet(error.to_string()))
            }
            Err(error) => Err(cannot_write(error)),
        }
    }
}

/// Checks that the backup of a plain swarm can be created and stored.
impl Check<ClusterDomain> for BackUpSwarm {
    fn id(&self) -> &'static str {
        "validate-backup"
    }

    fn title(&self) -> &'static str {
        "Validate backup"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        let managers = hosts.facts().filter(|(id, _)| hosts.run.is_manager(*id));
        let mut found = Vec::from_iter(managers.flat_map(|(id, facts)| privilege(id, facts)));
        if !hosts.cluster.nodes.is_empty() {
            found = Vec::from_iter(
                stale_copy(hosts)
                    .into_iter()
                    .chain(cluster_name::finding(hosts)),
            );
        } else if found.is_empty() {
            let hint = format!("see `{}`", hosts.run.config.command_line(Suggest::Status));
            let message = "there is nothing to back up: no manager is in a swarm that has a leader";
            found.push(CheckId::NoSwarm.error(None, message, hint));
        }
        found.extend(completeness::autolock(hosts));
        found.extend(self.0.finding(&hosts.run, ""));
        found
    }
}

fn details(facts: &Facts) -> Details {
    let engine = facts.engine_version().unwrap_or_default();
    let mut details = pool_flags::details(&facts.swarm);
    details.insert(SWARM_ENGINE.to_owned(), engine.to_owned());
    // A node that launchpad has not joined may have another address than the configuration selects.
    let address = facts.swarm.address;
    details.extend(address.map(|address| (SWARM_ADDRESS.to_owned(), address.to_string())));
    details
}

#[async_trait]
impl ChunkSink for Box<dyn BackupWriter> {
    async fn take(&mut self, piece: &[u8]) -> Result<(), Failure> {
        self.write(piece).await.map_err(cannot_write)
    }
}
