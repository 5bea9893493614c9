//! Removes the engine from a host. Its data is removed only with `mcr.prune`.

use std::fmt;

use async_trait::async_trait;
use configurer::holds::{self, Held, Hold};
use configurer::mcr::CONTAINERD;
use configurer::removal::{self, Removal};
use configurer::repository::Installer;
use phase::{Context, Disruption, Failure, Finding, HostId, Known, LossKind, Phase, Plan, Step};
use serde::Serialize;

use crate::check_id::CheckId;
use crate::facts::{Engine, EngineState, Facts, Swarm};
use crate::host::actions::execute_with_progress;
use crate::run::failure::explain;
use crate::run::{Aspect, ClusterDomain, Hosts, Run};

pub struct UninstallMcr;

#[derive(Debug, Serialize)]
pub struct RemoveEngine {
    /// Whether to also remove the engine's data and configuration.
    pub prune: bool,
    /// Whether to also remove containerd.
    #[serde(skip)]
    containerd: bool,
}

/// Returns whether to remove containerd: only if launchpad installed it or `mcr.prune` is set, and
/// never while it runs containers for other software.
fn removes_containerd(facts: &Facts, prune: bool) -> bool {
    let is_ours = facts.files.owned.packages.contains(CONTAINERD);
    facts.system.containerd_users.is_empty() && (prune || is_ours)
}

/// Reports held packages that a reset would remove. The reset would otherwise fail after it has
/// destroyed the cluster.
pub fn held_packages(run: &Run, id: HostId, facts: &Facts) -> Option<Finding> {
    let containerd = removes_containerd(facts, run.config.mcr.prunes());
    let mut removed = removal::packages(containerd, &facts.files.owned);
    let packages = &facts.packages;
    removed.retain(|name| {
        packages.installed.contains_key(*name) || packages.broken.iter().any(|one| one == name)
    });
    let prevents = |hold: &Hold, _: &str| hold.prevents_removal();
    let Held { packages, release } = holds::held(&packages.holds, &removed, prevents)?;
    let message = format!("the reset would remove packages that are held: {packages}");
    let hint = format!("to allow the removal, {release} on the host");
    Some(CheckId::HeldPackages.error(id, message, hint))
}

impl fmt::Display for RemoveEngine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.prune {
            "remove the container engine, its data and its configuration"
        } else {
            "remove the container engine, and keep its data"
        })
    }
}

#[async_trait]
impl Phase<ClusterDomain> for UninstallMcr {
    type Change = RemoveEngine;

    fn id(&self) -> &'static str {
        "uninstall-mcr"
    }

    fn title(&self) -> &'static str {
        "Uninstall MCR"
    }

    fn plan(&self, hosts: &Hosts) -> Plan<RemoveEngine> {
        let prune = hosts.run.config.mcr.prunes();
        Plan::for_each(hosts, "no host has MCR as its engine", |id, host| {
            let facts = &host.facts;
            // The step would remove the containers and the data of that engine, but not the engine.
            if facts.engine.foreign.is_some() {
                return None;
            }
            let has_data = prune
                && (facts.has_engine_data == Known::Is(true)
                    || facts.files.hashes.daemon_json.is_some());
            // Recorded packages that are no longer installed indicate an interrupted reset.
            let owned = &facts.files.owned;
            let was_interrupted = !owned.packages.is_empty() || !owned.image_archives.is_empty();
            let packages = removal::packages(false, &facts.files.owned);
            let has_packages = packages
                .iter()
                .any(|name| facts.packages.installed.contains_key(*name))
                || !facts.packages.broken.is_empty();
            let is_installed = facts.engine.state != EngineState::Absent || has_packages;
            let why = "the cluster is reset";
            let change = RemoveEngine {
                prune,
                containerd: removes_containerd(facts, prune),
            };
            let (kind, loss) = match prune {
                true => (
                    LossKind::Data,
                    "the container engines, with all their images, containers and volumes",
                ),
                false => (
                    LossKind::Software,
                    "the container engines, but not their data",
                ),
            };
            (is_installed || has_data || was_interrupted)
                .then(|| Step::new(id, change, why, Disruption::Destroy).losing(kind, loss))
        })
    }

    fn predict(&self, step: &Step<&RemoveEngine>, hosts: &mut Hosts) {
        let host = &mut hosts[step.host];
        // Only the engine can remove MKE and MSR containers and volumes, so an unresponsive engine
        // leaves them behind.
        host.notes.has_leftover_objects = !step.change.prune && host.facts.is_unresponsive();
        let facts = &mut host.facts;
        facts.engine = Engine::default();
        facts.swarm = Swarm::default();
        facts.packages.broken.clear();
        for name in removal::packages(step.change.containerd, &facts.files.owned) {
            facts.packages.installed.remove(name);
        }
        facts.files.owned.forget_engine();
        if step.change.prune {
            // The directory remains if it is a mount point or contains files of other software.
            facts.has_engine_data = Known::AfterApply;
            facts.files.hashes.daemon_json = None;
            facts.files.texts.daemon_json = None;
            let path = facts.paths().daemon_json;
            facts.files.owned.forget_settings(path);
        }
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&RemoveEngine>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let (facts, change) = (&hosts[step.host].facts, step.change);
        let platform = facts.platform()?;
        let removal = Removal {
            prune: change.prune,
            containerd: change.containerd,
            data: facts.engine_data(),
            // A Windows host has a copy of the installer if launchpad installed the engine.
            installer: match facts.capabilities().uses_installer {
                true => cx.run.installer().await.unwrap_or_default(),
                false => Installer::default(),
            },
        };
        let mut owned = facts.files.owned.clone();
        let actions = platform.remove_engine(&removal, &owned);
        owned.forget_engine();
        if change.prune {
            owned.forget_settings(facts.paths().daemon_json);
        }
        let mut last = platform.remove_service_units();
        if owned != facts.files.owned {
            last.push(platform.record(&owned));
        }
        execute_with_progress(cx, step.host, &actions).await?;
        if change.prune {
            let command = platform.remove_engine_data(&removal);
            cx.progress(step.host, command.to_string());
            let answer = cx.run.host(step.host)?.run(command).await;
            let answer =
                answer.map_err(|error| explain("cannot remove the engine's data", &error))?;
            let foreign = answer.stdout_text().lines().map(str::to_owned).collect();
            hosts[step.host].notes.foreign_data = foreign;
        }
        execute_with_progress(cx, step.host, &last).await
    }
}
