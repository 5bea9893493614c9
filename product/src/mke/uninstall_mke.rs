//! Removes MKE with the vendor's uninstaller. If MKE is only partly installed or the uninstaller
//! fails, removes the services and containers directly.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use phase::{
    Context, Disruption, Effect, Failure, HostId, LossKind, Phase, Plan, Resource, Scope, Step,
};
use serde::Serialize;

use crate::facts::{Facts, MkeOnHost};
use crate::installer;
use crate::installer::operation::Operation;
use crate::mke::remains;
use crate::run::{Aspect, Cluster, Hosts, MkeDomain, Run};
use crate::tool::{MKE, Tool};

const UNINSTALL_TIMEOUT: Duration = Duration::from_secs(20 * 60);

/// The vendor's reference mounts the log directory for this operation only.
const UNINSTALLER: Tool = Tool {
    volumes: &[MKE.volumes[0], "/var/log:/var/log"],
    ..MKE
};

pub struct UninstallMke;

#[derive(Debug, Serialize)]
pub struct Uninstall {
    /// The installed version, or `None` for a partial installation.
    pub version: Option<String>,
    /// The swarm id, which the uninstaller requires.
    pub cluster_id: Option<String>,
}

impl fmt::Display for Uninstall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.version {
            Some(version) => write!(f, "uninstall MKE {version} from all hosts"),
            None => f.write_str("remove the remains of MKE from all hosts"),
        }
    }
}

fn has_parts(facts: &Facts) -> bool {
    !facts.mke.containers.is_empty()
        || !facts.mke.services.is_empty()
        || facts.installers.contains_key(MKE.container)
}

#[async_trait]
impl Phase<MkeDomain> for UninstallMke {
    type Change = Uninstall;

    fn id(&self) -> &'static str {
        "uninstall-mke"
    }

    fn title(&self) -> &'static str {
        "Uninstall MKE"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(run.ids().collect())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Uninstall> {
        let cluster = &hosts.cluster;
        let Some(leader) = cluster.leader else {
            return Plan::skip("there is no manager");
        };
        let version = cluster.mke_version().map(str::to_owned);
        if version.is_none() && !hosts.facts().any(|(_, facts)| has_parts(facts)) {
            return Plan::skip("MKE is not installed");
        }
        let cluster_id = hosts
            .facts_of(leader)
            .and_then(Facts::cluster_id)
            .map(str::to_owned);
        let why = match &version {
            Some(_) => "the cluster is reset",
            None => "parts of MKE are on the hosts",
        };
        let change = Uninstall {
            version,
            cluster_id,
        };
        let step = Step::new(leader, change, why, Disruption::Destroy)
            .doing([Effect::RemovesMke])
            .for_cluster();
        let loss = "MKE, with its users, its settings and all Kubernetes workloads";
        step.losing_all(LossKind::Cluster, loss, [Resource::Mke])
            .losing_all(LossKind::Cluster, remains::LOSS, remains::NAMES)
            .into()
    }

    fn predict(&self, _: &Step<&Uninstall>, hosts: &mut Hosts) {
        let concerned = hosts.facts().filter(|(_, facts)| has_parts(facts));
        let concerned: Vec<HostId> = concerned.map(|(id, _)| id).collect();
        for id in concerned {
            let facts = &mut hosts[id].facts;
            facts.mke = MkeOnHost::default();
            facts.installers.remove(MKE.container);
            facts.certificates.clear();
        }
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<MkeDomain>,
        step: &Step<&Uninstall>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let is_running = |facts: &Facts| {
            let found = facts.installers.get(MKE.container);
            found.is_some_and(|found| found.running)
        };
        if let (Some(version), Some(id)) = (&step.change.version, &step.change.cluster_id) {
            let facts = &mut hosts[step.host].facts;
            let operation = operation(&cx.run, version, id);
            match installer::run(cx, step.host, &operation, facts).await {
                Ok(()) => {}
                // After an interrupt, the uninstaller keeps running; the next run attaches to it.
                Err(failure) if is_running(facts) => return Err(failure),
                Err(failure) => cx.warn(
                    Some(step.host),
                    format!("{failure}; MKE is removed by hand instead"),
                    None,
                ),
            }
        }
        remains::remove(cx, step.host, hosts).await
    }
}

fn operation(run: &Run, version: &str, cluster_id: &str) -> Operation {
    let mut flags = vec![format!("--id {cluster_id}"), "--purge-config".to_owned()];
    // With this flag, the user manages the network plugin and its files.
    if run.config.mke.install_flags.has("--unmanaged-cni") {
        flags.push("--unmanaged-cni".to_owned());
    }
    Operation {
        tool: &UNINSTALLER,
        name: "uninstall-ucp",
        image: MKE.image(&run.config.mke.image_repo, version),
        version: version.to_owned(),
        flags,
        secrets: Vec::new(),
        deadline: UNINSTALL_TIMEOUT,
    }
}
