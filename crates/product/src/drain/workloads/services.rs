//! Reads the replicated services of the swarm. A task with a health check is running only once it
//! is healthy.

use std::collections::BTreeMap;
use std::time::Duration;

use phase::{Context, Failure, HostId};
use rig::{Command, Effect};
use serde::Deserialize;

use super::census::{Census, Kind, Place, Workload};
use super::ledger::Obstacle;
use crate::facts::{Availability, Node, NodeState};
use crate::run::MkeDomain;
use crate::run::retry::run_with_retry;
use crate::swarm::node_changes::chosen_availability;

const SCRIPT: &str = include_str!("../scripts/read_services.sh");

/// The length of an id in `docker service ls`.
const SHORT_ID: usize = 12;

#[derive(Debug, Default)]
pub(super) struct Services {
    pub(super) census: Census,
    /// Empty unless requested.
    pub(super) rules: BTreeMap<String, Rules>,
    /// The names of the nodes that have not reported since the last election. The scheduler skips
    /// them, and a node that stays silent is down after about 30 seconds.
    pub(super) unreported: Vec<String>,
}

/// Where a service may run, and whether its tasks are replaced.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Rules(Option<Placement>, Option<RestartPolicy>);

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Placement {
    constraints: Option<Vec<String>>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct RestartPolicy {
    condition: Option<String>,
}

pub(super) async fn read(
    cx: &Context<MkeDomain>,
    manager: HostId,
    with_rules: bool,
) -> Result<Services, Failure> {
    const FAILED: &str = "cannot read the services of the swarm";
    let command = Command::script(SCRIPT, Effect::Read)
        .arg(if with_rules { "rules" } else { "replicas" })
        .title("read the services")
        .timeout(Duration::from_secs(120))
        .docker();
    let output = run_with_retry(cx, manager, FAILED, command).await?;
    let mut services = Services::default();
    for line in output.stdout_text().lines() {
        let unexpected = || Failure::new(format!("{FAILED}: unexpected line `{line}`"));
        services.add(line).ok_or_else(unexpected)?;
    }
    Ok(services)
}

impl Services {
    /// Objects to a drain of `place` while the scheduler would overlook a node. It would put the
    /// moved tasks on nodes that already have a replica, and never move them back.
    pub(super) fn obstacle(&self, place: &Place) -> Option<Obstacle> {
        let node = self.unreported.first()?;
        let is_moved =
            |one: &Workload| one.is_service() && one.desired > 1 && one.ready_on(place) > 0;
        let reason = format!("{node} has not reported to the leader of the swarm yet");
        let moves_tasks = self.census.values().any(is_moved);
        moves_tasks.then_some(Obstacle::Recovering(reason))
    }

    fn add(&mut self, line: &str) -> Option<()> {
        match *Vec::from_iter(line.split(' ')) {
            ["service", _, _, _, "job", ..] => {}
            ["service", id, name, "replicated", replicas, ref limit @ ..] => {
                let desired: usize = replicas.split_once('/')?.1.parse().ok()?;
                let can_gather = match limit {
                    ["(max", most, ..] => most.parse::<usize>().ok()? >= desired,
                    _ => true,
                };
                let workload = Workload {
                    name: name.to_owned(),
                    kind: Kind::Service { can_gather },
                    desired,
                    ready: BTreeMap::new(),
                    is_starting: false,
                };
                self.census.insert(id.get(..SHORT_ID)?.to_owned(), workload);
            }
            ["task", name, node, "Running", ..] => {
                if let Some(service) = self.census.get_mut(name.get(..SHORT_ID)?) {
                    *service.ready.entry(node.to_owned()).or_default() += 1;
                }
            }
            [
                "task",
                name,
                _,
                "Assigned" | "Accepted" | "Preparing" | "Starting",
                ..,
            ] => {
                if let Some(service) = self.census.get_mut(name.get(..SHORT_ID)?) {
                    service.is_starting = true;
                }
            }
            ["rules", id, ..] => {
                let rules = serde_json::from_str(line.splitn(3, ' ').nth(2)?).ok()?;
                self.rules.insert(id.get(..SHORT_ID)?.to_owned(), rules);
            }
            ["node", "Unknown", name, ..] => self.unreported.push(name.to_owned()),
            ["task", ..] | [""] => {}
            _ => return None,
        }
        Some(())
    }
}

impl Rules {
    pub(super) fn replaces_tasks(&self) -> bool {
        let policy = self.1.as_ref();
        policy.and_then(|policy| policy.condition.as_deref()) != Some("none")
    }

    /// Returns the ids of the nodes that can run the service while launchpad does not drain them.
    pub(super) fn eligible<'n>(
        &self,
        nodes: &'n BTreeMap<String, Node>,
    ) -> impl Iterator<Item = &'n String> {
        let constraints = self
            .0
            .iter()
            .flat_map(|one| one.constraints.iter().flatten());
        let is_eligible = move |(id, node): &(&String, &Node)| {
            // A node without a host name has never reported.
            let is_expected = node.state == NodeState::Unknown && !node.hostname.is_empty();
            (node.state == NodeState::Ready || is_expected)
                && chosen_availability(node) == Availability::Active
                && constraints.clone().all(|one| satisfies(id, node, one))
        };
        nodes.iter().filter(is_eligible).map(|(id, _)| id)
    }
}

/// Evaluates a placement constraint. One that the facts cannot decide counts as satisfied.
fn satisfies(id: &str, node: &Node, constraint: &str) -> bool {
    let (key, value, is_equal) = match (constraint.split_once("=="), constraint.split_once("!=")) {
        (Some((key, value)), _) => (key.trim(), value, true),
        (_, Some((key, value))) => (key.trim(), value, false),
        (None, None) => return true,
    };
    let own = match (key, key.strip_prefix("node.labels.")) {
        (_, Some(label)) => node.labels.get(label).map_or("", String::as_str),
        ("node.id", _) => id,
        ("node.hostname", _) => &node.hostname,
        ("node.role", _) if node.is_manager() => "manager",
        ("node.role", _) => "worker",
        _ => return true,
    };
    own.eq_ignore_ascii_case(value.trim()) == is_equal
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_only_running_tasks_of_replicated_services() {
        let mut services = Services::default();

        for line in [
            "service aaaaaaaaaaaa web replicated 2/4 (max 2 per node)",
            "service bbbbbbbbbbbb batch replicated job 1/1 (0/5 completed)",
            "task aaaaaaaaaaaa0123456789abc.1 n1 Running 3 minutes ago",
            "task aaaaaaaaaaaa0123456789abc.2 n1 Running about a minute ago",
            "task aaaaaaaaaaaa0123456789abc.3 n2 Starting 2 seconds ago",
            "task aaaaaaaaaaaa0123456789abc.4  Pending 2 seconds ago",
            r#"rules aaaaaaaaaaaa0123456789abc [{"MaxReplicas":2},null]"#,
        ] {
            assert_eq!(services.add(line), Some(()), "{line}");
        }

        let expected = Workload {
            name: "web".to_owned(),
            kind: Kind::Service { can_gather: false },
            desired: 4,
            ready: BTreeMap::from([("n1".to_owned(), 2)]),
            is_starting: true,
        };
        assert_eq!(Vec::from_iter(services.census.values()), [&expected]);
        assert_eq!(services.add("Error response from daemon"), None);
    }
}
