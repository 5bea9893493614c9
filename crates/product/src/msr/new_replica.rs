//! Creates an MSR replica, and cleans up after a failed attempt.

use std::collections::BTreeSet;
use std::time::Duration;

use phase::{Context, Failure, HostId, Polled, Polling};

use crate::facts::{Attempt, Object};
use crate::installer::inventory;
use crate::installer::inventory::Product;
use crate::installer::operation::Operation;
use crate::msr::{self, Answer};
use crate::run::failure::Classify as _;
use crate::run::{ClusterDomain, Hosts};
use crate::tool::MSR;

/// Timeout for querying the MSR member list after a failed attempt.
const MEMBERS_TIMEOUT: Duration = Duration::from_secs(120);

/// Runs `install` or `join` on a host, and waits until all replicas are healthy.
pub(crate) async fn create(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &mut Hosts,
    operation: Option<Operation>,
) -> Result<(), Failure> {
    if hosts[id].notes.msr_install == Attempt::NotStarted {
        let before = inventory::list(cx, id, Product::Msr).await?;
        hosts[id].notes.msr_install = Attempt::Started(before);
    }
    if hosts[id].notes.msr_install != Attempt::Succeeded {
        msr::operate(cx, id, hosts, operation).await?;
        hosts[id].notes.msr_install = Attempt::Succeeded;
    }
    msr::gate(cx, id, hosts).await
}

/// Removes the objects that a failed installer created, unless the new replica is or may be a
/// member of MSR. Returns whether anything was removed. For a join, `existing` is the host of the
/// existing replica.
pub(crate) async fn clean_up(
    cx: &Context<ClusterDomain>,
    id: HostId,
    existing: Option<HostId>,
    hosts: &Hosts,
) -> Result<bool, Failure> {
    let Attempt::Started(before) = &hosts[id].notes.msr_install else {
        return Ok(false);
    };
    if hosts[id].facts.installers.contains_key(MSR.container) {
        return Ok(false);
    }
    let now = inventory::list(cx, id, Product::Msr).await?;
    // The installer may have started even though the response to the start command was lost.
    if now.iter().any(|object| object.name == MSR.container) {
        return Ok(false);
    }
    let replicas: BTreeSet<&str> = now.difference(before).filter_map(replica_of).collect();
    if !replicas.is_empty() {
        let is_member =
            |members: &BTreeSet<String>| replicas.iter().any(|id| members.contains(*id));
        let why = match members(cx, existing.unwrap_or(id), hosts).await {
            Ok(members) if is_member(&members) => Some("it is a member of MSR".to_owned()),
            // Removing one of two members would leave the other without a quorum.
            Err(failure) if existing.is_some() || failure.unreachable => {
                Some(format!("it may be a member of MSR: {failure}"))
            }
            Ok(_) | Err(_) => None,
        };
        if let Some(why) = why {
            let hint = "correct the cause of the failure, then run the same command again";
            let message = format!("the new replica is kept, because {why}");
            cx.warn(Some(id), message, Some(hint));
            return Ok(false);
        }
    }
    inventory::remove(cx, id, Product::Msr, |object| !before.contains(object)).await
}

/// Returns the replica id at the end of a container or volume name.
pub(crate) fn replica_of(object: &Object) -> Option<&str> {
    let (_, id) = object.name.rsplit_once('-')?;
    (id.len() == 12 && id.bytes().all(|byte| byte.is_ascii_hexdigit())).then_some(id)
}

/// Queries the replica on a host for the members of MSR.
async fn members(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
) -> Result<BTreeSet<String>, Failure> {
    let port = msr::port(&cx.run, hosts[id].facts.msr.as_ref());
    let what = "MSR to list its replicas";
    let members = cx.wait_until(id, what, Polling::until(MEMBERS_TIMEOUT), || async {
        Ok(match msr::ask(cx, id, port).await? {
            Answer::Known(members) => Polled::Done(members.into_keys().collect()),
            Answer::Trouble(trouble) => trouble.polled(),
        })
    });
    members.await
}
