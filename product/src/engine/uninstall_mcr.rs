//! Removes the engine from a host; its data goes only with `mcr.prune`.

use std::fmt;

use async_trait::async_trait;
use configurer::mcr::CONTAINERD;
use configurer::removal::{self, Removal};
use configurer::repository::Installer;
use phase::{Context, Disruption, Failure, Known, LossKind, Phase, Plan, Step};
use serde::Serialize;

use crate::facts::{Engine, EngineState, Facts, Swarm};
use crate::host::actions::carry_out_with_progress;
use crate::run::failure::explain;
use crate::run::{Aspect, Hosts, MkeDomain};

/// Removes the engine.
pub struct UninstallMcr;

/// Remove the engine.
#[derive(Debug, Serialize)]
pub struct RemoveEngine {
    /// Whether its data and configuration go, too.
    pub prune: bool,
    /// Whether containerd goes, too.
    #[serde(skip)]
    containerd: bool,
}

/// containerd goes where we have installed it, and with `mcr.prune`, but never from below the
/// containers of others.
fn removes_containerd(facts: &Facts, prune: bool) -> bool {
    let is_ours = facts.files.owned.packages.contains(CONTAINERD);
    facts.system.containerd_users.is_empty() && (prune || is_ours)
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
impl Phase<MkeDomain> for UninstallMcr {
    type Change = RemoveEngine;

    fn id(&self) -> &'static str {
        "uninstall-mcr"
    }

    fn title(&self) -> &'static str {
        "Uninstall MCR"
    }

    fn plan(&self, hosts: &Hosts) -> Plan<RemoveEngine> {
        let prune = hosts.run.config.mcr.prune;
        Plan::for_each(hosts, "no host has an engine", |id, host| {
            let facts = &host.facts;
            let has_data = prune
                && (facts.has_engine_data == Known::Is(true)
                    || facts.files.hashes.daemon_json.is_some());
            // A record of our packages without the packages: an earlier reset has stopped half way.
            let is_half_way = !facts.files.owned.packages.is_empty();
            let packages = removal::packages(false, &facts.files.owned);
            let has_packages = packages
                .iter()
                .any(|name| facts.packages.installed.contains_key(*name))
                || !facts.packages.broken.is_empty();
            let is_there = facts.engine.state != EngineState::Absent || has_packages;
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
            (is_there || has_data || is_half_way)
                .then(|| Step::new(id, change, why, Disruption::Destroy).losing(kind, loss))
        })
    }

    fn predict(&self, step: &Step<&RemoveEngine>, hosts: &mut Hosts) {
        let host = &mut hosts[step.host];
        // Containers and volumes of MKE and MSR are removed through the engine: one that does not answer keeps them.
        host.notes.unseen_data = !step.change.prune && host.facts.is_silent();
        let facts = &mut host.facts;
        facts.engine = Engine::default();
        facts.swarm = Swarm::default();
        facts.packages.broken.clear();
        for name in removal::packages(step.change.containerd, &facts.files.owned) {
            facts.packages.installed.remove(name);
        }
        facts.files.owned.forget_engine();
        if step.change.prune {
            // A file system of its own stays, and so does what others have there.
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
        cx: &Context<MkeDomain>,
        step: &Step<&RemoveEngine>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let (facts, change) = (&hosts[step.host].facts, step.change);
        let platform = facts.platform()?;
        let removal = Removal {
            prune: change.prune,
            containerd: change.containerd,
            data: facts.engine_data(),
            // A Windows host has kept it where launchpad has installed the engine.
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
        let mut last = platform.forget_engine();
        if owned != facts.files.owned {
            last.push(platform.record(&owned));
        }
        carry_out_with_progress(cx, step.host, &actions).await?;
        if change.prune {
            let command = platform.remove_engine_data(&removal);
            cx.progress(step.host, command.to_string());
            let answer = cx.run.host(step.host)?.run(command).await;
            let answer =
                answer.map_err(|error| explain("cannot remove the engine's data", &error))?;
            let foreign = answer.stdout_text().lines().map(str::to_owned).collect();
            hosts[step.host].notes.foreign_data = foreign;
        }
        carry_out_with_progress(cx, step.host, &last).await
    }
}
