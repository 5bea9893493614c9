//! Phases that each break one safety rule. Launchpad's own phases break none, so without these, a
//! trial could not notice that a rule has stopped working.

use async_trait::async_trait;
use config::Role;
use phase::{Context, Disruption, Failure, HostId, Known, Manager, Phase, Plan, Scope, Step};
use product::facts::{EngineState, Facts};
use product::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use rig::{Command, Effect};

/// Runs a script on all hosts with a role. It predicts the result correctly, but declares no loss
/// and does not wait for a host to recover.
#[derive(Clone, Copy)]
pub(crate) struct Careless {
    pub(crate) rule: &'static str,
    pub(crate) role: Role,
    script: &'static str,
    predict: fn(&mut Facts),
}

const STOP: &str = "systemctl stop docker.socket docker.service";

pub(crate) const PHASES: [Careless; 4] = [
    Careless {
        rule: "identity",
        role: Role::Worker,
        script: "docker swarm leave",
        predict: Facts::forget_swarm,
    },
    Careless {
        rule: "swarm majority",
        role: Role::Manager,
        script: STOP,
        predict: predict_stop,
    },
    Careless {
        rule: "MSR majority",
        role: Role::Msr,
        script: STOP,
        predict: predict_stop,
    },
    Careless {
        rule: "data",
        role: Role::Worker,
        script: "docker volume rm $(docker volume ls -q)",
        predict: |facts| facts.has_engine_data = Known::Is(false),
    },
];

/// Replaces a command with one that has no checks, and only restarts all engines.
pub(crate) fn toy_command(manager: &mut Manager<ClusterDomain>) {
    let restart = |role| {
        Box::new(Careless {
            rule: "",
            role,
            script: "systemctl restart docker",
            predict: |_| {},
        }) as _
    };
    *manager = Manager {
        // These connect and gather the facts.
        observe: manager.observe.drain(..2).collect(),
        list: [Role::Manager, Role::Worker, Role::Msr].map(restart).into(),
        ..Manager::default()
    };
}

fn predict_stop(facts: &mut Facts) {
    facts.engine.state = EngineState::Silent("nothing listens on its socket".to_owned());
    facts.msr = None;
}

impl Careless {
    pub(crate) fn add_to(self, manager: &mut Manager<ClusterDomain>) {
        manager.list.push(Box::new(self));
    }
}

#[async_trait]
impl Phase<ClusterDomain> for Careless {
    type Change = String;

    fn id(&self) -> &'static str {
        "careless"
    }

    fn title(&self) -> &'static str {
        "Break a rule"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(run.ids().collect())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<String> {
        let step =
            |id: HostId| Step::new(id, self.script.to_owned(), "a test", Disruption::Restart);
        let ids = hosts.ids().filter(|id| hosts.run.role(*id) == self.role);
        Plan::Steps(ids.map(step).collect())
    }

    fn predict(&self, step: &Step<&String>, hosts: &mut Hosts) {
        (self.predict)(&mut hosts[step.host].facts);
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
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
