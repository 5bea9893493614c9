//! What has worked on a host before its maintenance must work afterwards, before its `after` hooks
//! and its return to service. Every [`Test`] follows the same protocol:
//!
//! 1. **Record.** Before the first change, a label of the node stores what works. Otherwise, the
//!    next run would take the damage for normal.
//! 2. **Confirm.** After the last change, the run waits until that works again, and removes the
//!    label.
//! 3. **Repeat.** The test [runs again](repeat()) after a settle time, and at the end of the run.
//! 4. **Inherit.** The next run tests the nodes that still have a label before it plans. While a
//!    fault lasts, the node stays drained, its host goes first, and no other host is taken down.
//!
//! | module | what must work again |
//! |---|---|
//! | `mounts` | the file systems that workloads bind-mount, after a reboot |
//! | `network` | the overlay network and the routing mesh |
//! | `runtime` | the start of a container |

mod mounts;
mod network;
mod repeat;
mod runtime;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use config::Suggest;
use futures_util::future::join_all;
use phase::{AnyStep, Context, Failure, Finding, HostId};

pub(crate) use self::repeat::repeat;
pub(crate) use self::runtime::{test_early, test_next};
use crate::check_id::CheckId;
use crate::facts::{Facts, LABEL_DRAINED, NodeState};
use crate::run::{ClusterDomain, Hosts, Run, lock};
use crate::swarm::prune;
use crate::swarm::records::{Labels, NodeRecords};
use crate::swarm::unlisted_nodes::{host_of, node_of, presumed_node};

const TESTS: [&dyn Test; 3] = [&mounts::Mounts, &runtime::Runtime, &network::Network];

/// Timeout for a test of a node that an earlier run has changed.
const INHERITED_TIMEOUT: Duration = Duration::from_secs(20);

/// Something that a change can break without failing a replica.
#[async_trait]
trait Test: Sync {
    /// The node label that says what has worked. Its format is stored data.
    fn label(&self) -> &'static str;

    fn check(&self) -> CheckId;

    /// Returns how long the test may take to pass after a change.
    fn timeout(&self, run: &Run, host: HostId) -> Duration;

    /// Returns what must work after the turn, or `None` if the test does not apply. `earlier` is
    /// what an earlier run has recorded, and has not seen again.
    async fn record(
        &self,
        cx: &Context<ClusterDomain>,
        turn: &Baselines,
        hosts: &Hosts,
        earlier: Option<String>,
    ) -> Option<String>;

    /// Waits until the host works as `recorded`. The failure has a hint.
    async fn wait(
        &self,
        cx: &Context<ClusterDomain>,
        host: HostId,
        hosts: &Hosts,
        recorded: &str,
        timeout: Duration,
    ) -> Result<(), Failure>;

    /// Tests the hosts once, and returns those that do not answer, or seem not to work as recorded.
    async fn suspects(&self, cx: &Context<ClusterDomain>, recorded: &Recorded) -> Vec<HostId>;
}

/// The contents of one test's label, by host.
type Recorded = BTreeMap<HostId, String>;

/// The nodes whose hosts were read. Empty unless the command has rollouts.
type Members = BTreeMap<HostId, Member>;

struct Member {
    node: String,
    is_ready: bool,
    /// Whether this run has changed the host, and has not confirmed it since.
    is_changing: bool,
    stored: Arc<NodeRecords>,
    /// The records that have passed after a change of this run. A later turn does not replace one,
    /// because it would take damage since the first turn for normal.
    confirmed: BTreeMap<&'static str, String>,
    /// Why a test fails since a change.
    faults: Vec<(CheckId, Failure)>,
    network: network::Peer,
    starts: runtime::Starts,
}

fn with_members<T>(run: &Run, access: impl FnOnce(&mut Members) -> T) -> T {
    let members = run.cache::<Mutex<Members>>();
    let mut members = members.lock().unwrap_or_else(PoisonError::into_inner);
    access(&mut members)
}

fn with_member<T>(run: &Run, host: HostId, access: impl FnOnce(&mut Member) -> T) -> Option<T> {
    with_members(run, |members| members.get_mut(&host).map(access))
}

/// The baselines of one turn.
pub(crate) struct Baselines {
    host: HostId,
    /// The file systems in use, which only show while the containers still run.
    mount_points: BTreeSet<String>,
    is_recorded: bool,
}

impl Baselines {
    /// Begins the turn of a host, before its drain.
    pub(crate) async fn begin(
        cx: &Context<ClusterDomain>,
        steps: &[AnyStep],
        hosts: &Hosts,
    ) -> Self {
        Self {
            host: steps[0].host,
            mount_points: mounts::in_use(cx, steps, hosts).await,
            is_recorded: false,
        }
    }

    /// Precedes each change of the host. Before the first one, stores what works there.
    pub(crate) async fn record(
        &mut self,
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        with_member(&cx.run, self.host, |member| member.starts.note_change());
        if std::mem::replace(&mut self.is_recorded, true) {
            return Ok(());
        }
        with_member(&cx.run, self.host, |member| member.is_changing = true);
        let Some(earlier) = with_member(&cx.run, self.host, |member| member.records()) else {
            return Ok(());
        };
        let tests = TESTS.map(|test| {
            let earlier = earlier.get(test.label()).cloned();
            test.record(cx, self, hosts, earlier)
        });
        let labels = TESTS.map(Test::label).into_iter();
        let labels = labels.zip(join_all(tests).await).collect();
        store(cx, self.host, hosts, labels).await
    }
}

/// Notes the nodes, and tests those that an earlier run has left with a label.
pub(crate) async fn examine(cx: &Context<ClusterDomain>, hosts: &Hosts) {
    if !cx.run.protects_workloads() {
        return;
    }
    let member = |(id, facts)| Some((id, Member::of(hosts, id, facts)?));
    let members = hosts.facts().filter_map(member).collect();
    with_members(&cx.run, |known| {
        // A run that plans again still answers for the hosts that it has changed.
        for (id, earlier) in std::mem::replace(known, members) {
            if let Some(member) = known.get_mut(&id).filter(|it| it.node == earlier.node) {
                member.confirmed = earlier.confirmed;
            }
        }
    });
    let examine = |host| async move {
        let is_wanted = |test: &dyn Test| !cx.run.skips(test.check());
        let results = run_tests(cx, host, hosts, is_wanted, |_| INHERITED_TIMEOUT).await;
        let failed = results.into_iter();
        let faults = failed.filter_map(|(test, result)| Some((test.check(), result.err()?)));
        with_member(&cx.run, host, |member| member.faults = faults.collect());
    };
    join_all(inherited(&cx.run).into_iter().map(examine)).await;
}

impl Member {
    fn of(hosts: &Hosts, id: HostId, facts: &Facts) -> Option<Self> {
        // The old node of a reinstalled host will never work again.
        if facts.node_id().is_none() {
            presumed_node(hosts, facts)?;
        }
        let (node, listed) = hosts.cluster.nodes.get_key_value(node_of(hosts, id)?)?;
        let stored = NodeRecords::of(&hosts.run, node);
        for test in TESTS {
            stored.adopt(test.label(), listed);
        }
        Some(Self {
            node: node.clone(),
            // Just after a leader's restart, the state of every node is unknown.
            is_ready: facts.is_running_node()
                && matches!(listed.state, NodeState::Ready | NodeState::Unknown),
            is_changing: false,
            stored,
            confirmed: BTreeMap::new(),
            faults: Vec::new(),
            network: network::Peer::of(hosts, facts),
            starts: runtime::Starts::of(facts),
        })
    }

    /// Returns the contents of the tests' labels, by their names.
    fn records(&self) -> BTreeMap<&'static str, String> {
        let labels = TESTS.map(Test::label).into_iter();
        labels
            .filter_map(|label| Some((label, self.stored.text(label)?)))
            .collect()
    }

    fn note_pass(&mut self, label: &'static str) {
        if self.is_changing
            && let Some(text) = self.stored.text(label)
        {
            self.confirmed.entry(label).or_insert(text);
        }
    }
}

/// Returns whether a host has failed a test since a run has changed it.
pub(crate) fn is_broken(run: &Run, host: HostId) -> bool {
    with_member(run, host, |member| !member.faults.is_empty()) == Some(true)
}

/// Returns the ids of the nodes of such hosts.
pub(crate) fn broken_nodes(run: &Run) -> BTreeSet<String> {
    with_members(run, |members| {
        let broken = members.values().filter(|it| !it.faults.is_empty());
        broken.map(|member| member.node.clone()).collect()
    })
}

/// Warns of such hosts.
pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let mut found = Vec::new();
    with_members(&hosts.run, |members| {
        for (host, member) in members.iter() {
            for (check, fault) in member.faults.clone() {
                found.push(check.warning(*host, fault.message, fault.hint.unwrap_or_default()));
            }
        }
    });
    found
}

/// Fails if `host` may not change, because an earlier run has left another one broken.
pub(crate) async fn admit(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    // The change may be the repair of a host that is broken or down itself.
    let is_repair = |member: &mut Member| !member.faults.is_empty() || !member.is_ready;
    if with_member(&cx.run, host, is_repair) == Some(true) {
        return Ok(());
    }
    for other in inherited(&cx.run) {
        confirm_within(cx, other, hosts, |_| INHERITED_TIMEOUT).await?;
    }
    Ok(())
}

/// Waits for what this run or an earlier one has recorded for a host, and removes the labels.
pub(crate) async fn confirm(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    let timeout = |test: &dyn Test| test.timeout(&cx.run, host);
    Box::pin(confirm_within(cx, host, hosts, timeout)).await
}

/// Like [`confirm`], for a node whose host the run may not have reached.
pub(crate) async fn confirm_node(
    cx: &Context<ClusterDomain>,
    node: &str,
    hosts: &Hosts,
) -> Result<(), Failure> {
    let host = with_members(&cx.run, |members| {
        let mut members = members.iter();
        members.find(|(_, it)| it.node == node).map(|(id, _)| *id)
    });
    if let Some(host) = host {
        return confirm(cx, host, hosts).await;
    }
    let Some(listed) = hosts.cluster.nodes.get(node) else {
        return Ok(());
    };
    // The removal of a node needs no test.
    if cx.run.removes_nodes()
        && host_of(hosts, node).is_none()
        && prune::is_selected(&cx.run, node, listed)
    {
        return Ok(());
    }
    let mut tests = TESTS.into_iter();
    let Some(test) = tests.find(|test| listed.labels.contains_key(test.label())) else {
        return Ok(());
    };
    let failure = Failure::new(format!(
        "cannot check {} after its maintenance, because its host was not read",
        listed.hostname
    ));
    let hint = "run again when the host is reachable, or leave it out with `--only`";
    cx.enforce(None, test.check().failure(failure.hint(hint)))
}

/// Confirms the selected nodes that still have a label of an earlier run.
pub(crate) async fn finish(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<(), Failure> {
    // A run without changes takes no lock, so the labels may be those of a run in progress.
    if lock::holder(hosts).is_some() {
        return Ok(());
    }
    for host in inherited(&cx.run) {
        if !cx.run.may_change(host) {
            continue;
        }
        let was_broken = is_broken(&cx.run, host);
        confirm_within(cx, host, hosts, |_| INHERITED_TIMEOUT).await?;
        let node = node_of(hosts, host).and_then(|node| hosts.cluster.nodes.get(node));
        // The plan has no step that returns this node.
        if was_broken && node.is_some_and(|node| node.labels.contains_key(LABEL_DRAINED)) {
            let name = cx.run.name(host);
            let apply = cx
                .run
                .config
                .command_line(Suggest::ApplyOnly { host: name });
            let failure = Failure::new("the host works again, but its node is still drained");
            return Err(failure.on_host(name).hint(format!("run `{apply}`")));
        }
    }
    Ok(())
}

/// Returns the hosts with a label of an earlier run. A node that is down cannot be tested, and
/// already counts as unavailable.
fn inherited(run: &Run) -> Vec<HostId> {
    with_members(run, |members| {
        let is_left = |it: &Member| !it.records().is_empty() && it.is_ready && !it.is_changing;
        let left = members.iter().filter(|(_, member)| is_left(member));
        left.map(|(host, _)| *host).collect()
    })
}

async fn confirm_within(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
    timeout: impl Fn(&dyn Test) -> Duration,
) -> Result<(), Failure> {
    let mut passed = BTreeMap::new();
    let mut faults = Vec::new();
    for (test, result) in run_tests(cx, host, hosts, |_| true, timeout).await {
        if result.is_ok() {
            with_member(&cx.run, host, |member| member.note_pass(test.label()));
        }
        let result = result.or_else(|failure| {
            let failure = failure.on_host(cx.run.name(host)).stopping_run();
            cx.enforce(host, test.check().failure(failure))
        });
        match result {
            Ok(()) => drop(passed.insert(test.label(), None)),
            Err(failure) => faults.push((test.check(), failure)),
        }
    }
    let first = faults.first().map(|(_, failure)| failure.clone());
    with_member(&cx.run, host, |member| member.faults = faults);
    if let Some(failure) = first {
        return Err(failure);
    }
    store(cx, host, hosts, passed).await?;
    with_member(&cx.run, host, |member| {
        member.is_changing = false;
        member.is_ready = true;
    });
    Ok(())
}

/// Runs the wanted tests that have a record for a host, all at the same time.
async fn run_tests(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
    is_wanted: impl Fn(&dyn Test) -> bool,
    timeout: impl Fn(&dyn Test) -> Duration,
) -> Vec<(&'static dyn Test, Result<(), Failure>)> {
    let records = with_member(&cx.run, host, |member| member.records()).unwrap_or_default();
    let (mut tests, mut waits) = (Vec::new(), Vec::new());
    for test in TESTS {
        if let Some(recorded) = records.get(test.label())
            && is_wanted(test)
        {
            tests.push(test);
            waits.push(test.wait(cx, host, hosts, recorded, timeout(test)));
        }
    }
    let explain = |mut failure: Failure| {
        if let Some(hint) = &mut failure.hint {
            hint.push_str(&format!(
                ". Until it works, a drained node stays drained, and only {} can be restarted or \
                 rolled, for example to undo the change",
                cx.run.name(host)
            ));
        }
        failure
    };
    let results = join_all(waits).await.into_iter();
    let results = results.map(|result| result.map_err(explain));
    tests.into_iter().zip(results).collect()
}

/// Sets labels of a host's node, and removes those without a value, in one update.
async fn store(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
    labels: Labels,
) -> Result<(), Failure> {
    let Some(stored) = with_member(&cx.run, host, |member| Arc::clone(&member.stored)) else {
        return Ok(());
    };
    stored
        .store(cx, host, hosts.cluster.leader, || labels)
        .await
}
