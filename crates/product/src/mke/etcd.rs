//! The state of etcd, from the answers on all managers. Without an answer, it is unknown.

use std::collections::BTreeSet;
use std::time::Duration;

use phase::{Failure, HostId};
use rig::{Command, Effect, Output};
use serde::{Serialize, Serializer};

use crate::facts::Health;
use crate::facts::etcd::{MemberStatus, Reading};
use crate::run::failure::{Classify as _, with_stderr};
use crate::run::standing::Standing;
use crate::run::{Hosts, Run};

pub const READ_SCRIPT: &str = include_str!("scripts/read_etcd.sh");

const TIMEOUT: Duration = Duration::from_secs(30);

/// The serialised form is documented in docs/formats.md.
#[derive(Debug, Serialize)]
pub struct Etcd {
    /// Only those that answer, unless `is_listed`.
    pub members: Vec<Member>,
    #[serde(skip)]
    pub is_listed: bool,
    pub leader: Option<String>,
    /// The size of the largest copy.
    pub size_bytes: u64,
    pub quota_bytes: Option<u64>,
    pub alarms: BTreeSet<String>,
}

#[derive(Debug, Serialize)]
pub struct Member {
    #[serde(skip)]
    pub(crate) id: u64,
    /// The name of the host or node, or else the address.
    pub name: String,
    /// The host on which the member has answered.
    #[serde(skip)]
    pub(crate) host: Option<HostId>,
    #[serde(skip)]
    address: String,
    /// A member is down if no manager reaches it, or if it is cut off from the leader.
    #[serde(rename = "up", serialize_with = "is_up")]
    pub health: Health,
}

fn is_up<S: Serializer>(health: &Health, serializer: S) -> Result<S::Ok, S::Error> {
    (*health != Health::Unknown)
        .then(|| health.is_healthy())
        .serialize(serializer)
}

/// Reads etcd on a manager. Only the quota needs `data_root`.
pub(crate) async fn read(run: &Run, id: HostId, data_root: &str) -> Reading {
    match query(run, id, data_root).await {
        Ok(output) => Reading::with_cause(&output.stdout_text(), &output.stderr),
        Err(failure) => Reading::failed(with_stderr(&failure)),
    }
}

/// Runs [`READ_SCRIPT`]. Fails if etcd has not answered at all.
pub(crate) async fn query(run: &Run, id: HostId, data_root: &str) -> Result<Output, Failure> {
    let host = run.host(id)?;
    let command = Command::script(READ_SCRIPT, Effect::Read)
        .arg(data_root)
        .title("read the state of etcd")
        .timeout(TIMEOUT)
        .elevated();
    // The outer timeout also covers a reconnection.
    let Ok(result) = tokio::time::timeout(TIMEOUT, Box::pin(host.run(command))).await else {
        return Err(Failure::new(format!(
            "no answer within {} s",
            TIMEOUT.as_secs()
        )));
    };
    let output = result.map_err(|error| error.failure())?;
    if output.stdout.is_empty() {
        let cause = Reading::with_cause("", &output.stderr).cause;
        return Err(Failure::new(cause.unwrap_or_default()));
    }
    Ok(output)
}

/// Returns the vendor's procedure against an alarm.
pub(crate) fn alarm_hint(alarm: &str) -> &'static str {
    match alarm {
        "NOSPACE" => {
            "etcd refuses all writes. Compact the history, defragment each member, and disarm the alarm: \
            docs/mke.md#free-space-in-etcd has the commands"
        }
        _ => "follow \"Manage etcd\" in the vendor's manual before you restart any manager",
    }
}

impl Etcd {
    /// Judges the readings in the facts.
    pub(crate) fn probed(hosts: &Hosts) -> Option<Self> {
        Self::in_cluster(
            hosts,
            hosts.facts().map(|(id, facts)| (id, &facts.probed.etcd)),
        )
    }

    /// Judges the readings of the hosts that are in the cluster, and names the members.
    pub(crate) fn in_cluster<'r>(
        hosts: &Hosts,
        readings: impl Iterator<Item = (HostId, &'r Reading)>,
    ) -> Option<Self> {
        let is_outside = |id| {
            matches!(
                hosts.cluster.standing(id),
                Standing::Former | Standing::Foreign | Standing::Removed | Standing::Outside
            )
        };
        Self::of(
            &Vec::from_iter(readings.filter(|(id, _)| !is_outside(*id))),
            |member| {
                let host = member
                    .host
                    .or_else(|| hosts.ids().find(|id| member.is_on(hosts, *id)));
                let mut nodes = hosts.cluster.nodes.iter();
                let node = || {
                    Some(
                        nodes
                            .find(|(id, _)| member.is_node(hosts, id))?
                            .1
                            .hostname
                            .clone(),
                    )
                };
                host.map(|id| hosts.run.name(id).to_owned()).or_else(node)
            },
        )
    }

    /// Returns `None` if no member has answered. Of several etcd clusters, the largest one counts.
    pub fn of(
        readings: &[(HostId, &Reading)],
        name: impl Fn(&Member) -> Option<String>,
    ) -> Option<Self> {
        let mut answers = Vec::from_iter(
            readings
                .iter()
                .filter_map(|&(id, reading)| Some((id, reading.own.as_ref()?, reading))),
        );
        let &(_, best, listing) = answers.iter().max_by_key(|(_, own, reading)| {
            let peers = answers
                .iter()
                .filter(|(_, other, _)| other.header.cluster_id == own.header.cluster_id);
            (peers.count(), own.has_leader(), reading.members.len())
        })?;
        answers.retain(|(_, own, _)| own.header.cluster_id == best.header.cluster_id);
        let statuses = Vec::from_iter(
            answers
                .iter()
                .flat_map(|(_, own, reading)| reading.reached.iter().chain([*own])),
        );
        let leader = statuses
            .iter()
            .find(|one| one.has_leader())
            .and_then(|one| one.leader);
        let were_peers_asked = answers
            .iter()
            .any(|(.., reading)| !reading.reached.is_empty());
        let member = |id: u64, address: Option<&str>| {
            let is_own = |one: &MemberStatus| one.header.member_id == id;
            let is_up = statuses
                .iter()
                .filter(|one| is_own(one))
                .map(|one| one.has_leader() || leader.is_none())
                .max();
            let address = address.map_or_else(|| format!("{id:x}"), str::to_owned);
            let member = Member {
                id,
                name: address.clone(),
                host: answers
                    .iter()
                    .find(|(_, own, _)| is_own(own))
                    .map(|(host, ..)| *host),
                address,
                health: is_up
                    .or(were_peers_asked.then_some(false))
                    .map_or(Health::Unknown, Health::known),
            };
            Member {
                name: name(&member).unwrap_or(member.name),
                ..member
            }
        };
        let mut members: Vec<Member> = match &listing.members[..] {
            [] => answers
                .iter()
                .map(|(_, own, _)| member(own.header.member_id, None))
                .collect(),
            listed => listed
                .iter()
                .map(|one| member(one.id, one.address()))
                .collect(),
        };
        members.sort_by(|one, other| one.name.cmp(&other.name));
        let name_of = |id: u64| {
            members
                .iter()
                .find(|one| one.id == id)
                .map_or_else(|| format!("{id:x}"), |one| one.name.clone())
        };
        Some(Self {
            leader: leader.map(name_of),
            members,
            is_listed: !listing.members.is_empty(),
            size_bytes: statuses.iter().map(|one| one.db_size).max()?,
            quota_bytes: answers
                .iter()
                .filter_map(|(.., reading)| reading.quota_bytes)
                .min(),
            alarms: statuses
                .iter()
                .flat_map(|one| one.alarms())
                .map(str::to_owned)
                .collect(),
        })
    }

    pub fn with_health(&self, health: Health) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(move |one| one.health == health)
    }
}

impl Member {
    pub(crate) fn is_on(&self, hosts: &Hosts, id: HostId) -> bool {
        let address = || hosts.facts_of(id)?.swarm.address;
        self.host.map_or_else(
            || address().is_some_and(|own| own.to_string() == self.address),
            |own| own == id,
        )
    }

    /// Returns whether the swarm reports the member's manager as down, which has its own findings.
    pub(crate) fn is_node_down(&self, hosts: &Hosts) -> bool {
        hosts
            .cluster
            .nodes
            .iter()
            .any(|(id, node)| node.is_down() && self.is_node(hosts, id))
    }

    pub(crate) fn is_node(&self, hosts: &Hosts, node: &str) -> bool {
        // The list of nodes may have 0.0.0.0 for the leader.
        let listed = hosts.cluster.nodes.get(node).map(|node| &node.address);
        let advertised = hosts
            .facts()
            .filter_map(|(_, facts)| facts.swarm.managers.get(node));
        advertised
            .chain(listed)
            .any(|address| *address == self.address)
    }
}
