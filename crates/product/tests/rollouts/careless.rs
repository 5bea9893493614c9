//! Tests that the phase manager stops unsafe phases, and reports the rule that each one breaks.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use phase::{
    Context, Disruption, Ending, Failure, HostId, Known, Phase, Plan, Scope, Step, Target,
};
use product::facts::Facts;
use product::run::{Aspect, ClusterDomain, Hosts, Run};
use rig::{Command, Effect};

use crate::Cluster;

const STOP: &str = "systemctl stop docker.socket docker.service";

/// Runs a script on the given hosts in sequence, without waiting for them to recover.
struct Careless {
    hosts: &'static [usize],
    script: &'static str,
    disruption: Disruption,
    target: Target,
    changes: Option<Aspect>,
    predict: fn(&mut Facts),
    /// If set, the step has different values each time it is planned.
    plans: Option<AtomicUsize>,
}

fn careless(hosts: &'static [usize], script: &'static str) -> Careless {
    Careless {
        hosts,
        script,
        disruption: Disruption::Restart,
        target: Target::Host,
        changes: Some(Aspect::Everything),
        predict: |_| {},
        plans: None,
    }
}

#[async_trait]
impl Phase<ClusterDomain> for Careless {
    type Change = String;

    fn id(&self) -> &'static str {
        "careless"
    }

    fn title(&self) -> &'static str {
        "Take no care"
    }

    fn scope(&self, run: &Run, _: &product::run::Cluster) -> Scope {
        Scope::Together(run.ids().collect())
    }

    fn plan(&self, _: &Hosts) -> Plan<String> {
        let plans = self.plans.as_ref();
        let number = plans.map_or(0, |plans| plans.fetch_add(1, Ordering::Relaxed));
        let step = |host: &usize| {
            let change = format!("run script {number}");
            Step {
                target: self.target.clone(),
                ..Step::new(HostId(*host), change, "a test", self.disruption)
            }
        };
        Plan::Steps(self.hosts.iter().map(step).collect())
    }

    fn predict(&self, step: &Step<&String>, hosts: &mut Hosts) {
        (self.predict)(&mut hosts[step.host].facts);
    }

    fn changes(&self) -> Option<Aspect> {
        self.changes
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&String>,
        _: &mut Hosts,
    ) -> Result<(), Failure> {
        let command = Command::script(self.script, Effect::Change).elevated();
        cx.run.host(step.host)?.run(command).await.unwrap();
        Ok(())
    }
}

async fn installed(roles: &[&str]) -> Cluster {
    let mut cluster = Cluster::of(roles);
    if roles.contains(&"msr") {
        cluster.config += "  msr: {version: 2.9.28}\n";
    }
    let (report, _) = cluster.apply(|_| {}).await;
    assert_eq!(report.ending, Ending::Done, "{:?}", report.failures);
    tokio::time::sleep(Duration::from_secs(60)).await;
    cluster
}

/// Runs a phase and asserts that it is stopped for `reason`. Returns the number of started steps.
async fn stopped(cluster: &Cluster, phase: Careless, reason: &str) -> usize {
    let applied = cluster.apply(|manager| {
        manager.list = vec![Box::new(phase)];
        manager.checks.clear();
        manager.repair = Box::new(|_| None);
    });
    let (report, events) = applied.await;
    assert_eq!(report.ending, Ending::Failed);
    let failure: String = report.failures.iter().map(ToString::to_string).collect();
    assert!(failure.contains(reason), "{failure}");
    let is_start = |event: &&phase::Event| matches!(event, phase::Event::StepStarted { .. });
    events.iter().filter(is_start).count()
}

#[tokio::test(start_paused = true)]
async fn rejects_a_plan_that_would_create_a_second_swarm() {
    let cluster = installed(&["manager"]).await;
    let phase = Careless {
        disruption: Disruption::Live,
        predict: |facts| facts.swarm.cluster_id = Some(Known::AfterApply),
        ..careless(&[0], "docker swarm leave --force && docker swarm init")
    };

    assert_eq!(stopped(&cluster, phase, "a new swarm").await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_loses_its_id_stops_the_run() {
    let cluster = installed(&["manager", "worker", "worker"]).await;
    let phase = Careless {
        predict: |facts| facts.engine.started = Some(Known::AfterApply),
        ..careless(&[1, 2], "docker swarm leave")
    };

    assert_eq!(stopped(&cluster, phase, "is no longer node").await, 1);
}

#[tokio::test(start_paused = true)]
async fn refuses_to_stop_two_of_three_managers() {
    let cluster = installed(&["manager"; 3]).await;

    // Without a known state of etcd, the quorum of the swarm decides.
    for host in (0..3).map(fleet::HostId) {
        assert_eq!(
            cluster.fleet.run_script(host, "docker pause ucp-kv").await,
            0
        );
    }

    let started = stopped(&cluster, careless(&[2, 1], STOP), "only 1 of 3 managers").await;

    assert_eq!(started, 1);
}

#[tokio::test(start_paused = true)]
async fn quorum_check_still_applies_while_an_installer_is_running() {
    let cluster = installed(&["manager"; 3]).await;
    let installer = "docker run -d --name ucp nginx";
    for (host, script) in [(1, installer), (2, STOP)] {
        let host = fleet::HostId(host);
        assert_eq!(cluster.fleet.run_script(host, script).await, 0);
    }
    let phase = Careless {
        target: Target::Cluster,
        ..careless(&[1], STOP)
    };

    assert_eq!(stopped(&cluster, phase, "only 1 of 3 managers").await, 0);
}

#[tokio::test(start_paused = true)]
async fn refuses_to_stop_two_of_three_replicas() {
    let cluster = installed(&["manager", "msr", "msr", "msr"]).await;

    let reason = "only 1 of 3 MSR replicas";
    let started = stopped(&cluster, careless(&[1, 2], STOP), reason).await;

    assert_eq!(started, 1);
}

#[tokio::test(start_paused = true)]
async fn steps_must_declare_data_loss() {
    let cluster = installed(&["manager", "worker"]).await;
    let remove = || careless(&[1], "rm -rf /var/lib/docker");
    let predicted = Careless {
        predict: |facts| facts.has_engine_data = Known::Is(false),
        ..remove()
    };
    let destroying = Careless {
        disruption: Disruption::Destroy,
        ..remove()
    };

    let reason = "loses the data of its engine";
    assert_eq!(stopped(&cluster, predicted, reason).await, 0);
    let reason = "does not declare what it destroys";
    assert_eq!(stopped(&cluster, destroying, reason).await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_step_whose_values_differ_from_the_plan_does_not_run() {
    let cluster = installed(&["manager"]).await;
    // A planned step is refused, not silently skipped, even if it causes no disruption.
    for disruption in [Disruption::Live, Disruption::None] {
        let phase = Careless {
            disruption,
            plans: Some(AtomicUsize::new(0)),
            ..careless(&[0], "true")
        };

        assert_eq!(stopped(&cluster, phase, "did not announce").await, 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_phase_that_predicts_facts_must_declare_them() {
    let cluster = installed(&["manager"]).await;
    let phase = Careless {
        changes: None,
        predict: |facts| facts.engine.needs_restart = true,
        ..careless(&[0], "true")
    };

    assert_eq!(stopped(&cluster, phase, "does not declare which").await, 0);
}
