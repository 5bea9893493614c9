//! Installs the first MSR replica with the MSR installer.

use std::fmt;

use async_trait::async_trait;
use phase::{
    Context, Disruption, Effect, Failure, Finding, HostId, Need, Phase, Plan, Scope, Step, StepKind,
};
use serde::Serialize;
use serde_json::Value;

use crate::catalogue::Catalogue;
use crate::check_id::CheckId;
use crate::installer::operation::{Found, Operation};
use crate::mke::readiness;
use crate::msr::{self, ReplicaIdSequence, certificate, new_replica};
use crate::run::cluster::Mke;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::lineage_label;
use crate::tool::MSR;

pub struct InstallMsr;

/// Installs MSR, or attaches to an installation in progress.
#[derive(Debug, Serialize)]
pub struct Install {
    pub version: String,
    /// The installer image.
    pub image: String,
    /// The installer's flags, without secrets.
    pub flags: Vec<String>,
    /// The id of the new replica, or `None` if the installer chooses it.
    pub replica: Option<String>,
    pub is_under_way: bool,
}

impl fmt::Display for Install {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.is_under_way {
            true => write!(f, "join the install of MSR {}", self.version),
            false => write!(f, "install MSR {}", self.version),
        }
    }
}

/// Returns the value of `--ucp-node`, unless it is a shell expression, which only a host can evaluate.
fn requested_node(run: &Run) -> Option<&str> {
    let node = run.msr()?.install_flags.value("--ucp-node");
    node.filter(|node| !node.contains(['$', '`']))
}

/// Returns the MSR host that `--ucp-node` names. The installer creates the first replica there.
fn requested_host(hosts: &Hosts) -> Option<HostId> {
    let node = requested_node(&hosts.run)?;
    msr::hosts_of_msr(hosts).map(|(id, _)| id).find(|id| {
        let facts = &hosts[*id].facts;
        facts.system.hostname.eq_ignore_ascii_case(node) || facts.node_id() == Some(node)
    })
}

/// Reports a `--ucp-node` that names no MSR host. The installer would fail only after MKE is installed.
pub(super) fn unknown_node(hosts: &Hosts) -> Option<Finding> {
    let run = &hosts.run;
    let node = requested_node(run)?;
    if msr::existing(hosts).is_some() || requested_host(hosts).is_some() {
        return None;
    }
    let mut names = Vec::new();
    for id in run.msr_hosts() {
        // A host that cannot be read may have a replica, and then nothing is installed.
        let facts = hosts
            .facts_of(id)
            .filter(|facts| !facts.is_unresponsive())?;
        names.push(facts.system.hostname.as_str());
    }
    let may_install = run.msr_hosts().into_iter().any(|id| run.may_change(id));
    may_install.then(|| {
        CheckId::MsrNode.error(
            None,
            format!(
                "`--ucp-node={node}` names no host with the role `msr`; their hostnames are {}",
                phase::fold::some(&names)
            ),
            "correct the flag in `spec.msr.installFlags`, or remove it to use the first MSR host",
        )
    })
}

/// Builds the install operation without its secrets. Performs no I/O.
fn operation(hosts: &Hosts, node: &str, replica: Option<&str>) -> Option<Operation> {
    let msr = hosts.run.msr()?;
    let given = msr::install_flags(msr);
    let mut flags = given.shell_words();
    if !given.has("--ucp-node") {
        flags.push(msr::flag("--ucp-node", node));
    }
    if let Some(id) = replica.filter(|_| !given.has("--replica-id")) {
        flags.push(msr::flag("--replica-id", id));
    }
    msr::operation(hosts, "install", msr.version.as_str(), flags)
}

#[async_trait]
impl Phase<ClusterDomain> for InstallMsr {
    type Change = Install;

    fn id(&self) -> &'static str {
        "install-msr"
    }

    fn title(&self) -> &'static str {
        "Install MSR"
    }

    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        Scope::Together(msr::participants(run, cluster))
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Install> {
        let run = &hosts.run;
        let Some(msr) = run.msr() else {
            return Plan::skip("no host has the role `msr`");
        };
        if msr::existing(hosts).is_some() {
            return Plan::skip("MSR is already installed");
        }
        let default = msr::hosts_of_msr(hosts).next().map(|(id, _)| id);
        let Some(first) = requested_host(hosts).or(default) else {
            return Plan::skip("no host with the role `msr` is part of this run");
        };
        if hosts.cluster.mke == Mke::Unknown {
            return Plan::skip("cannot determine whether MKE is installed");
        }
        let facts = &hosts[first].facts;
        let replica = ReplicaIdSequence::after(hosts).next();
        let Some(operation) = operation(hosts, &facts.system.hostname, replica.as_deref()) else {
            return Plan::skip("no host has the role `msr`");
        };
        let found = operation.compare(facts.installers.get(MSR.container));
        let is_under_way = found == Found::Same;
        let change = Install {
            version: msr.version.to_string(),
            image: operation.image,
            flags: operation.flags,
            replica,
            is_under_way,
        };
        let why = match is_under_way {
            true => "the installer from an earlier run is still present",
            false => "MSR is not installed",
        };
        let has_backup = !is_under_way && Catalogue::of(hosts).msr_way_back().is_some();
        let step = Step::new(first, change, why, Disruption::Live)
            .doing([Effect::Joins])
            .doing(has_backup.then_some(Effect::InstallsEmpty))
            .needing([Need::MsrLogin])
            .of_kind(StepKind::Add);
        step.on_failure(msr::CLEANUP).into()
    }

    fn values(&self, _: &Step<&Install>, hosts: &Hosts) -> Value {
        msr::values(&hosts.run)
    }

    fn predict(&self, step: &Step<&Install>, hosts: &mut Hosts) {
        let Install {
            replica, version, ..
        } = step.change;
        msr::predict_replica(&mut hosts[step.host].facts, replica.as_ref(), version);
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Install>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        // The installer places its containers through MKE, and fails if MKE lacks the node.
        if !step.change.is_under_way {
            readiness::wait_for_node(cx, step.host, hosts).await?;
        }
        lineage_label::record_install(cx, hosts, |it| it.after_msr_install()).await?;
        let node = &hosts[step.host].facts.system.hostname;
        let mut operation = operation(hosts, node, step.change.replica.as_deref());
        if let Some(operation) = &mut operation {
            operation.secrets.extend(msr::certificates(&cx.run));
        }
        new_replica::create(cx, step.host, hosts, operation).await?;
        // The installer ignores variables that it does not know, and generates a certificate.
        match certificate::configured(&cx.run) {
            Some(wanted) => certificate::wait(cx, step.host, hosts, &wanted).await,
            None => Ok(()),
        }
    }

    async fn clean_up(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Install>,
        hosts: &mut Hosts,
    ) -> Result<bool, Failure> {
        new_replica::clean_up(cx, step.host, None, hosts).await
    }
}
