//! Removes MKE with the vendor's uninstaller. If MKE is only partly installed or the uninstaller
//! fails, removes the services and containers directly.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use phase::{
    Context, Disruption, Effect, Failure, HostId, LossKind, Phase, Plan, Resource, Scope, Step,
};
use serde::Serialize;

use crate::discovery::gather;
use crate::facts::Facts;
use crate::images::installer_image::InstallerImage;
use crate::installer;
use crate::installer::operation::Operation;
use crate::mke::{parts, remains};
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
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

/// What the vendor's uninstaller does with MKE's configuration objects.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Configs {
    Keep,
    Purge,
}

fn has_remains(facts: &Facts) -> bool {
    parts::exist(facts) || facts.mke.has_prefixed_names
}

#[async_trait]
impl Phase<ClusterDomain> for UninstallMke {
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
        let step = match removal(hosts, has_remains) {
            Ok(step) => step,
            Err(reason) => return Plan::skip(reason),
        };
        let loss = "MKE, with its users, its settings and all Kubernetes workloads";
        step.losing_all(LossKind::Cluster, loss, [Resource::Mke])
            .losing_all(LossKind::Cluster, remains::loss(), remains::NAMES)
            .into()
    }

    fn predict(&self, _: &Step<&Uninstall>, hosts: &mut Hosts) {
        let concerned = hosts.facts().filter(|(_, facts)| has_remains(facts));
        let concerned: Vec<HostId> = concerned.map(|(id, _)| id).collect();
        for id in concerned {
            parts::forget(&mut hosts[id].facts);
        }
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Reported)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Uninstall>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        run_uninstaller(cx, step, hosts, Configs::Purge).await?;
        remains::remove(cx, step.host, hosts).await
    }
}

/// Returns the step without its losses, or the reason to skip it. `is_due` reports whether a host
/// has anything to remove.
pub(crate) fn removal(
    hosts: &Hosts,
    is_due: fn(&Facts) -> bool,
) -> Result<Step<Uninstall>, &'static str> {
    let cluster = &hosts.cluster;
    let leader = cluster.leader.ok_or("there is no manager")?;
    let version = cluster.mke_version().map(str::to_owned);
    if version.is_none() && !hosts.facts().any(|(_, facts)| is_due(facts)) {
        return Err("MKE is not installed");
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
    Ok(Step::new(leader, change, why, Disruption::Destroy)
        .doing([Effect::RemovesMke])
        .for_cluster())
}

/// Runs the vendor's uninstaller, unless MKE is only partly installed. Its failure is a warning,
/// because the caller removes what is left.
pub(crate) async fn run_uninstaller(
    cx: &Context<ClusterDomain>,
    step: &Step<&Uninstall>,
    hosts: &mut Hosts,
    configs: Configs,
) -> Result<(), Failure> {
    let (Some(version), Some(id)) = (&step.change.version, &step.change.cluster_id) else {
        return Ok(());
    };
    let is_running = |facts: &Facts| {
        let found = facts.installers.get(MKE.container);
        found.is_some_and(|found| found.running)
    };
    let facts = &mut hosts[step.host].facts;
    // An attempt that has lost its connection may have started the uninstaller.
    facts.update(gather(&cx.run, step.host).await?);
    let operation = operation(&cx.run, version, id, configs);
    let image = InstallerImage::of_mke(&cx.run, version);
    let uninstall = async {
        image
            .provide(cx, hosts, step.host, &hosts[step.host].facts)
            .await?;
        installer::run(cx, step.host, &operation, &mut hosts[step.host].facts).await
    };
    match uninstall.await {
        Ok(()) => {}
        // After an interrupt, the uninstaller keeps running; the next run attaches to it.
        Err(failure) if is_running(&hosts[step.host].facts) => return Err(failure),
        Err(failure) => cx.warn(
            Some(step.host),
            format!("{failure}; removing MKE without its uninstaller"),
            None,
        ),
    }
    Ok(())
}

fn operation(run: &Run, version: &str, cluster_id: &str, configs: Configs) -> Operation {
    let mut flags = vec![format!("--id {cluster_id}")];
    if configs == Configs::Purge {
        flags.push("--purge-config".to_owned());
    }
    // With this flag, the user manages the network plugin and its files.
    if run
        .config
        .expect_mke()
        .install_flags
        .is_on("--unmanaged-cni")
    {
        flags.push("--unmanaged-cni".to_owned());
    }
    Operation {
        tool: &UNINSTALLER,
        name: "uninstall-ucp",
        image: MKE.image(&run.config.expect_mke().image_repo, version),
        version: version.to_owned(),
        flags,
        secrets: Vec::new(),
        deadline: UNINSTALL_TIMEOUT,
    }
}
