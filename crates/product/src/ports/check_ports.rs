//! Tests the ports between hosts before hosts join the swarm or become managers, and before an upgrade of MKE.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use configurer::ports::Protocol;
use phase::{
    Context, Disruption, Failure, HostId, Phase, Plan, PlanReport, Polled, Polling, Scope, Step,
};
use serde::Serialize;
use serde_json::Value;
use tokio::time::Instant;

use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::ports::{Closed, FORCE_PORTS, Participant, Tested, Untested, forces_ports, test_needs};
use crate::run::failure::fail_with_all;
use crate::run::{Cluster, ClusterDomain, Hosts, Job, Run};

/// If hosts join, closed ports are retested for this period, so that a brief outage of a host that
/// has just started is not mistaken for a firewall.
const RETEST_PERIOD: Duration = Duration::from_secs(30);

/// Timeout for all retests, long enough for the last test to finish. An aborted test would keep its
/// ports open for a few seconds, and the next run would find them in use.
const RETEST_TIMEOUT: Duration = Duration::from_secs(300);

pub struct CheckPorts;

#[derive(Debug, Serialize)]
pub struct TestPorts {
    /// The hosts whose ports are tested.
    #[serde(skip)]
    hosts: BTreeSet<HostId>,
    /// The number of hosts tested.
    pub tested: usize,
}

impl fmt::Display for TestPorts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.tested {
            1 => f.write_str("test whether other hosts reach the ports of 1 host"),
            tested => write!(
                f,
                "test whether other hosts reach the ports of {tested} hosts"
            ),
        }
    }
}

/// The installer tests ports, too, but only after the engines have been upgraded.
fn begins_upgrade(run: &Run, cluster: &Cluster) -> bool {
    let is_due = cluster.outdated_mke(run).is_some() || run.apply_options().requires_health;
    matches!(run.inputs.job, Job::Apply(_)) && is_due && !cluster.has_upgrade_under_way
}

/// Returns whether the installer will test the ports, too.
fn installer_tests(hosts: &Hosts) -> bool {
    begins_upgrade(&hosts.run, &hosts.cluster) && !forces_ports(&hosts.run)
}

/// Says that the plan of an upgrade cannot warn of closed ports, because their test starts listeners.
pub(crate) fn announce(start: &Hosts, plan: &mut PlanReport) {
    if start.cluster.outdated_mke(&start.run).is_some()
        && installer_tests(start)
        && let Some(step) = plan
            .steps
            .iter_mut()
            .find(|step| step.phase == CheckPorts.id())
    {
        step.notices.push(
            "Ports: not tested yet; `check ports` shows those that may stop the upgrade."
                .to_owned(),
        );
    }
}

fn is_tested(run: &Run, id: HostId, facts: &Facts) -> bool {
    run.may_change(id) && !facts.is_unresponsive() && facts.capabilities().tests_ports
}

#[async_trait]
impl Phase<ClusterDomain> for CheckPorts {
    type Change = TestPorts;

    fn id(&self) -> &'static str {
        "check-ports"
    }

    fn title(&self) -> &'static str {
        "Check ports"
    }

    /// The scope is empty if no host is tested, so that hosts do not wait for each other.
    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        Scope::Together(
            match !cluster.has_swarm()
                || cluster.hosts_to_join
                || run.apply_options().changes_roles
                || begins_upgrade(run, cluster)
            {
                true => run.ids().collect(),
                false => Vec::new(),
            },
        )
    }

    fn plan(&self, hosts: &Hosts) -> Plan<TestPorts> {
        let (run, tests_all) = (&hosts.run, begins_upgrade(&hosts.run, &hosts.cluster));
        let is_new = |id: &HostId| run.is_new_in_role(*id, &hosts[*id].facts);
        let new = hosts
            .facts()
            .filter(|(id, facts)| is_tested(run, *id, facts) && (tests_all || is_new(id)));
        let new: BTreeSet<HostId> = new.map(|(id, _)| id).collect();
        let Some(first) = new.first().copied() else {
            return Plan::skip("every host is in the swarm");
        };
        if hosts.ids().count() < 2 {
            return Plan::skip("there is one host");
        }
        let change = TestPorts {
            tested: new.len(),
            hosts: new,
        };
        let why = "all nodes must be able to reach each other";
        Step::new(first, change, why, Disruption::None)
            .for_cluster()
            .into()
    }

    fn values(&self, _: &Step<&TestPorts>, _: &Hosts) -> Value {
        Value::Null
    }

    fn predict(&self, _: &Step<&TestPorts>, _: &mut Hosts) {}

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&TestPorts>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let tested = test(cx, hosts, &step.change.hosts).await?;
        // The swarm itself holds the UDP ports of its members.
        let is_expected = |one: &Untested| {
            hosts[one.host].facts.swarm.is_member()
                && !one.ports.is_empty()
                && one.ports.iter().all(|port| port.protocol == Protocol::Udp)
        };
        for untested in tested.untested.into_iter().filter(|one| !is_expected(one)) {
            let Failure { message, hint, .. } = untested.failure;
            cx.warn(Some(untested.host), message, hint.as_deref());
        }
        let (vital, others): (Vec<Closed>, Vec<Closed>) =
            tested.closed.into_iter().partition(|it| it.is_required);
        let needs_flag = installer_tests(hosts);
        let warn = |mut closed: Closed| {
            if needs_flag {
                closed.mention_upgrade();
            }
            let Failure { message, hint, .. } = closed.failure;
            cx.warn_of(
                CheckId::ClosedPort.as_str(),
                Some(closed.host),
                message,
                hint.as_deref(),
            );
        };
        others.into_iter().for_each(warn);
        let closed = stays_closed(cx, step.host, hosts, vital).await;
        // `--skip-check` alone only moves the refusal behind the upgrade of the engines, so both the
        // warning and the error name the flag.
        if needs_flag && cx.run.skips(CheckId::ClosedPort) {
            closed.into_iter().for_each(warn);
            return Ok(());
        }
        let enforce = |Closed { host, failure, .. }| {
            let failure = failure.on_host(cx.roster.name(host));
            let mut failure = cx
                .enforce(host, CheckId::ClosedPort.failure(failure))
                .err()?;
            if needs_flag {
                failure.hint = failure.hint.map(|skip| {
                    format!("{skip}, and also add `{FORCE_PORTS}` to `spec.mke.upgradeFlags`")
                });
            }
            Some(failure)
        };
        fail_with_all(cx, closed.into_iter().filter_map(enforce).collect())
    }
}

/// Tests the ports of the hosts in `targets`.
async fn test(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    targets: &BTreeSet<HostId>,
) -> Result<Tested, Failure> {
    Ok(test_needs(&cx.run, parties(cx, hosts, targets)?).await)
}

/// Returns all hosts as participants. Hosts outside `tested` dial others, but are not tested.
fn parties(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    tested: &BTreeSet<HostId>,
) -> Result<Vec<Participant>, Failure> {
    let parties = hosts.facts().map(|(id, facts)| {
        let party = Participant::new(&cx.run, id, facts)?;
        Ok(match tested.contains(&id) {
            true => party,
            false => party.map(Participant::dialling_only),
        })
    });
    let parties: Result<Vec<Option<Participant>>, Failure> = parties.collect();
    parties.map(|parties| parties.into_iter().flatten().collect())
}

/// Retests hosts with closed ports, and returns the ports that remain closed.
async fn stays_closed(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    hosts: &Hosts,
    closed: Vec<Closed>,
) -> Vec<Closed> {
    let is_outside = |(_, facts): (HostId, &Facts)| !facts.swarm.is_member();
    if closed.is_empty() || !hosts.facts().any(is_outside) {
        return closed;
    }
    let left = Mutex::new(closed);
    let lock = || left.lock().unwrap_or_else(PoisonError::into_inner);
    let end = Instant::now() + RETEST_PERIOD;
    let retest = || async {
        let tested: BTreeSet<HostId> = lock().iter().map(|closed| closed.host).collect();
        let found = test(cx, hosts, &tested).await?;
        let closed: Vec<Closed> = found
            .closed
            .into_iter()
            .filter(|it| it.is_required)
            .collect();
        let first = closed.first().map(|closed| {
            let failure = closed.failure.clone();
            failure.on_host(cx.roster.name(closed.host)).to_string()
        });
        *lock() = closed;
        let first = first.filter(|_| Instant::now() < end);
        Ok(first.map_or(Polled::Done(()), Polled::NotYet))
    };
    // Report the closed ports, not the timeout.
    let _ = cx
        .wait_until(leader, "open ports", Polling::until(RETEST_TIMEOUT), retest)
        .await;
    left.into_inner().unwrap_or_else(PoisonError::into_inner)
}
