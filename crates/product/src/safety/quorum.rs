//! Quorum checks for the groups that need a majority: the swarm, MKE and MSR. They are counted
//! separately, because a manager with a broken MKE still votes in the swarm.

use std::collections::BTreeMap;

use phase::{Hazard, HostId, Known, Verdict};

use crate::facts::{Facts, Health, Node, Reachability, SwarmState};
use crate::msr;
use crate::run::Hosts;
use crate::run::situation::OldManagers;
use crate::run::standing::Standing;
use crate::swarm::unlisted_nodes::{belongs_to, removal};
use crate::tool::names::MKE_CONTROLLER;

/// The largest group size at which restarting one member loses the majority.
const TOO_SMALL: usize = 2;

/// The members of a group by id, including members whose hosts are not in the configuration.
pub(crate) struct Quorum {
    kind: &'static Kind,
    members: BTreeMap<String, Member>,
    /// How to remove the first member that is down.
    removal: Option<String>,
}

/// The wording used for a group in messages.
struct Kind {
    member: &'static str,
    members: &'static str,
    service: &'static str,
    /// Describes a member that is not up. A running replica does not serve without a quorum.
    state: &'static str,
    /// How to get a member back.
    repair: fn() -> String,
    /// Instructions for removing a permanently lost member.
    removal: &'static str,
}

const SWARM: Kind = Kind {
    member: "manager",
    members: "managers",
    service: "the cluster's API",
    state: "down",
    repair: || "start or reconnect the manager that is down".to_owned(),
    removal: "replace its host in `spec.hosts`, add its node id to `spec.cluster.remove`, and run `apply` without `--only`",
};

const MKE: Kind = Kind {
    state: "MKE is not healthy",
    repair: || {
        format!(
            "repair MKE there first (see `docker logs {MKE_CONTROLLER}`; restart that container if it hangs; if it \
             fails or is stopped, `--only` can restart that manager alone)"
        )
    },
    ..SWARM
};

const MSR: Kind = Kind {
    member: "MSR replica",
    members: "MSR replicas",
    service: "the registry",
    state: "not serving",
    repair: || "start the MSR replica that is down".to_owned(),
    removal: "replace its host in `spec.hosts`, and run `apply`: this removes its replica",
};

struct Member {
    name: String,
    host: Option<HostId>,
    health: Health,
}

impl Quorum {
    /// Returns the managers as reported by the hosts in `now`. A host that is in `start` but not in
    /// `now` counts as down.
    pub(crate) fn of_swarm(start: &Hosts, now: &Hosts) -> Self {
        let run = &start.run;
        let mut outsiders = OldManagers::of(now.iter()).returned;
        outsiders.extend(start.cluster.with_standing(Standing::Foreign));
        let views = now
            .facts()
            .filter(|(id, facts)| !facts.nodes.is_empty() && !outsiders.contains(id));
        let view =
            views.max_by_key(|(_, facts)| facts.followers(now.facts().map(|(_, other)| other)));
        let nodes = view.into_iter().flat_map(|(_, facts)| &facts.nodes);
        let managers = nodes.filter(|(_, node)| node.is_manager() && !node.is_expelled());
        let hanging = start.facts().filter(|(_, facts)| facts.is_hanging());
        let hanging: Vec<_> = hanging.collect();
        let mut members: BTreeMap<String, Member> = managers
            .map(|(id, node)| {
                let host = hanging
                    .iter()
                    .find(|(_, facts)| belongs_to(facts, id, node));
                let member = Member {
                    name: node.hostname.clone(),
                    host: host.map(|(host, _)| *host),
                    health: Health::known(!node.is_down()),
                };
                (id.clone(), member)
            })
            .collect();
        for host in run.managers() {
            let answer = now.facts_of(host);
            let in_swarm = |facts: &&Facts| facts.swarm.node_id.is_some();
            let known = match answer.filter(|facts| !facts.is_unresponsive()) {
                Some(facts) => Some(facts).filter(in_swarm),
                None => start.facts_of(host).filter(in_swarm),
            };
            let Some(known) = known else {
                continue;
            };
            let name = run.name(host).to_owned();
            let node = known.node_id().and_then(|id| view?.1.nodes.get(id));
            // A configured manager may have yet to be promoted.
            let has_no_vote = |node: &Node| node.is_expelled() || !node.is_manager();
            if node.is_some_and(has_no_vote) || outsiders.contains(&host) {
                continue;
            }
            // Raft may not have detected a stopped engine yet, and the node state lags even more.
            let is_reachable =
                node.is_some_and(|node| node.reachability == Some(Reachability::Reachable));
            let is_active = answer.is_some_and(|facts| {
                facts.engine_runs() && facts.swarm.state == SwarmState::Active
            });
            let will_join = known.swarm.node_id == Some(Known::AfterApply);
            let id = known.node_id().map_or_else(|| name.clone(), str::to_owned);
            let member = Member {
                name,
                host: Some(host),
                health: match will_join || (is_reachable && is_active) {
                    true => Health::Healthy,
                    false => Health::Unknown,
                },
            };
            members.insert(id, member);
        }
        let down = start
            .cluster
            .nodes
            .iter()
            .find(|(id, node)| members.contains_key(*id) && node.is_down());
        Self {
            kind: &SWARM,
            members,
            removal: down.map(|(id, node)| {
                let remove = removal(id, node);
                format!(
                    "replace its host in `spec.hosts`, {remove}, and run `apply` without `--only`"
                )
            }),
        }
    }

    /// Returns the managers with the health of their MKE.
    pub(crate) fn of_mke(start: &Hosts, now: &Hosts) -> Self {
        let mut swarm = Self::of_swarm(start, now);
        for (id, member) in &mut swarm.members {
            let own = member.host.and_then(|host| now.facts_of(host));
            let asked = now
                .facts()
                .filter_map(|(_, facts)| facts.probed.other_managers.get(id));
            let answers = asked.copied().filter(|health| *health != Health::Unknown);
            member.health = match own.filter(|facts| facts.engine_runs()) {
                Some(facts) if facts.swarm.node_id == Some(Known::AfterApply) => Health::Healthy,
                Some(facts) => facts.mke_health(),
                None => answers.min().unwrap_or(Health::Unknown),
            };
        }
        Self {
            kind: &MKE,
            ..swarm
        }
    }

    /// Counts a member as healthy only if it is healthy in `other`, too.
    pub(crate) fn and(mut self, other: &Self) -> Self {
        for (member, other) in self.members.values_mut().zip(other.members.values()) {
            member.health = member.health.min(other.health);
        }
        self
    }

    pub(super) fn has_majority(&self) -> bool {
        self.up().count() > self.size() / 2
    }

    /// Returns whether so many members are known to be down that the others are no majority.
    pub(super) fn is_lost(&self) -> bool {
        let left = self
            .members
            .values()
            .filter(|member| member.health != Health::Unhealthy);
        left.count() <= self.size() / 2
    }

    /// Counts the members that earlier steps of the plan restart as healthy. Fresh facts have no
    /// notes, so the check before a step sees whether they are.
    pub(super) fn expect_recovery(&mut self, now: &Hosts, except: Option<HostId>) {
        for member in self.members.values_mut() {
            let state = member
                .host
                .filter(|host| Some(*host) != except)
                .and_then(|host| now.get(host));
            if state.is_some_and(|state| state.notes.mke_disturbed) {
                member.health = Health::Healthy;
            }
        }
    }

    /// Returns whether the member on a host is known to be down, so that stopping it costs nothing.
    pub(super) fn is_down(&self, host: HostId) -> bool {
        let mut members = self.members.values();
        members.any(|member| member.host == Some(host) && member.health == Health::Unhealthy)
    }

    /// Returns the replicas as reported by the hosts in `now`. A replica counts as up only if no
    /// source reports it as down.
    pub(crate) fn of_msr(start: &Hosts, now: &Hosts) -> Self {
        let run = &start.run;
        let mut members: BTreeMap<String, Member> = BTreeMap::new();
        for (id, is_up) in now.facts().flat_map(|(_, facts)| &facts.probed.msr_members) {
            let member = members.entry(id.clone()).or_insert_with(|| Member {
                name: id.clone(),
                host: None,
                health: Health::Healthy,
            });
            member.health = member.health.min(Health::known(*is_up));
        }
        // The member list is unavailable without credentials, so count the hosts instead.
        let is_listed = !members.is_empty();
        let workers = start.cluster.workers_with_replica.iter().copied();
        for host in run.msr_hosts().into_iter().chain(workers) {
            let answer = now.facts_of(host).filter(|facts| facts.msr.is_some());
            if answer.is_some_and(|facts| !facts.has_replica()) {
                continue;
            }
            let name = run.name(host).to_owned();
            let id = answer.or(start.facts_of(host)).and_then(Facts::replica_id);
            let own = answer.map_or(Health::Unknown, |facts| msr::health::of_replica(run, facts));
            if let Some(member) = id.and_then(|id| members.get_mut(id)) {
                member.health = member.health.min(own);
                (member.name, member.host) = (name, Some(host));
                continue;
            }
            let msr = answer.and_then(|facts| facts.msr.as_ref());
            let will_join = msr.is_some_and(|msr| msr.replica == Some(Known::AfterApply));
            if will_join || !is_listed {
                let member = Member {
                    name: name.clone(),
                    host: Some(host),
                    health: if will_join { Health::Healthy } else { own },
                };
                members.insert(name, member);
            }
        }
        // A hung engine cannot report its replica, so assume that it has one and that it is up.
        for host in run.msr_hosts() {
            let is_mapped = members.values().any(|member| member.host == Some(host));
            if is_mapped || !start.facts_of(host).is_some_and(Facts::is_hanging) {
                continue;
            }
            let unmapped = members.values_mut().filter(|member| member.host.is_none());
            if let Some(member) = unmapped.max_by_key(|member| member.health) {
                member.host = Some(host);
            }
        }
        Self {
            kind: &MSR,
            members,
            removal: None,
        }
    }

    pub(crate) fn size(&self) -> usize {
        self.members.len()
    }

    /// Returns the members that are up, each with its host if that is known.
    pub(crate) fn up(&self) -> impl Iterator<Item = Option<HostId>> {
        let up = self
            .members
            .values()
            .filter(|member| member.health.is_healthy());
        up.map(|member| member.host)
    }

    /// Checks that the group keeps its quorum if a member is removed. The quorum is based on the
    /// size after the removal. Members that leave together have commas between their ids.
    pub(super) fn without_member(&self, ids: &str) -> Result<(), Hazard> {
        let size = self.others(ids).count();
        let up = self.up_except(ids);
        if size == self.size() || up > size / 2 {
            return Ok(());
        }
        Err(self.hazard(ids, up, size))
    }

    /// Checks that the group can take a host as a new member, which raises the quorum before it
    /// serves. The others must be all up, or be a quorum without it.
    pub(super) fn with_member(&self, host: HostId) -> Result<(), Hazard> {
        // An interrupted promotion has already listed the host.
        let mut members = self.members.iter();
        let own = members.find(|(_, member)| member.host == Some(host));
        let id = own.map_or("", |(id, _)| id);
        let (up, size) = (self.up_except(id), self.size() + usize::from(own.is_none()));
        match up + 1 == size || up > size / 2 {
            true => Ok(()),
            false => Err(self.hazard(id, up, size)),
        }
    }

    /// Checks that the group keeps its quorum while a host restarts. If the group was already too
    /// small to do so when the run began (`size_at_start`), returns an outage notice instead.
    pub(super) fn during_restart(&self, host: HostId, size_at_start: usize) -> Verdict {
        let mut members = self.members.iter();
        let Some((id, _)) = members.find(|(_, member)| member.host == Some(host)) else {
            return Ok(None);
        };
        let (up, size) = (self.up_except(id), self.size());
        if up > size / 2 {
            return Ok(None);
        }
        if size_at_start > TOO_SMALL || up + 1 < size {
            return Err(self.hazard(id, up, size));
        }
        let Kind {
            member,
            members,
            service,
            ..
        } = self.kind;
        Ok(Some(match size {
            1 => format!("{service} is unavailable while the only {member} restarts"),
            _ => format!("{service} is unavailable while one of the {size} {members} restarts"),
        }))
    }

    fn others(&self, ids: &str) -> impl Iterator<Item = (&String, &Member)> {
        let all = self.members.iter();
        all.filter(move |(other, _)| ids.split(',').all(|id| id != other.as_str()))
    }

    fn up_except(&self, id: &str) -> usize {
        self.others(id)
            .filter(|(_, member)| member.health.is_healthy())
            .count()
    }

    fn hazard(&self, target: &str, up: usize, size: usize) -> Hazard {
        let Kind {
            repair,
            members,
            removal,
            state,
            ..
        } = self.kind;
        let others = self.others(target);
        let down = others.filter(|(_, member)| !member.health.is_healthy());
        let down: Vec<&str> = down.map(|(_, member)| member.name.as_str()).collect();
        let needed = size / 2 + 1;
        let reason = format!(
            "only {up} of {size} {members} would be available, and a quorum needs {needed}"
        );
        if down.is_empty() {
            let hint = format!(
                "first apply only the change of the {members}, with the installed versions and settings, then \
                 apply the rest"
            );
            return Hazard::new(
                format!("{reason}, because this run removes {members} first"),
                hint,
            );
        }
        let removal = self.removal.as_deref().unwrap_or(removal);
        Hazard::new(
            format!("{reason} ({state}: {})", down.join(", ")),
            format!(
                "{}, then run again. If it is lost permanently, {removal}",
                repair()
            ),
        )
    }
}
