//! Chooses the engine packages from a host's own repositories, in a cluster without a channel.
//!
//! Such packages are only installed. Upgrades belong to the operating system, and a removal may delete
//! all volumes.

use config::PackageSource;
use configurer::family::OWN_ENGINE;
use phase::{Finding, HostId};

use crate::check_id::CheckId;
use crate::facts::{EngineState, Facts};
use crate::run::{Hosts, Run};

const EXAMPLE: &str = "`spec.mcr.packages: [docker-ce, docker-ce-cli, containerd.io]`";

/// Returns the packages that provide the engine of a host, or `None` if it gets MCR.
pub(crate) fn of_engine(run: &Run, facts: &Facts) -> Option<Vec<String>> {
    match &run.config.mcr.source {
        PackageSource::Channel(_) => None,
        PackageSource::Packages(packages) => Some(packages.clone()),
        PackageSource::Distribution => {
            let platform = facts.platform();
            let packages = platform.map(|platform| platform.support().own_engine);
            Some(packages.into_iter().flatten().map(str::to_owned).collect())
        }
    }
}

/// Returns whether a host lacks an engine, or the install of `packages` has stopped before it could start.
pub(crate) fn are_needed(packages: &[String], facts: &Facts) -> bool {
    let is_listed = |name: &String| packages.iter().any(|entry| entry.starts_with(name));
    let is_interrupted = !facts.engine_runs() && facts.packages.broken.iter().any(is_listed);
    facts.engine.state == EngineState::Absent || is_interrupted
}

/// Reports hosts for which launchpad cannot choose an engine, and engines without a client.
pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let run = &hosts.run;
    let has_other_engine = |(_, facts): &(HostId, &Facts)| {
        facts.engine.state != EngineState::Absent
            && facts.engine.foreign.is_none()
            && !facts.packages.installed.contains_key(OWN_ENGINE)
            && !facts.packages.broken.iter().any(|name| name == OWN_ENGINE)
    };
    let is_default = matches!(run.config.mcr.source, PackageSource::Distribution);
    let other = if is_default {
        hosts.facts().find(has_other_engine)
    } else {
        None
    };
    let finding = |(id, facts): (HostId, &Facts)| {
        // Other checks report an unsupported system, and a login that cannot become root.
        if facts.platform().is_err() || !facts.has_root() || !run.may_change(id) {
            return None;
        }
        let packages = of_engine(run, facts)?;
        let (message, hint) = if !are_needed(&packages, facts) {
            if !facts.engine.lacks_client {
                return None;
            }
            (
                "the host has an engine, but not the program `docker`".to_owned(),
                "install the client of that engine on the host, such as `docker-cli` or `docker-ce-cli`".to_owned(),
            )
        } else if packages.is_empty() {
            (
                format!(
                    "the host has no engine, and there is no default for {}",
                    facts.system.os.name
                ),
                format!(
                    "name the packages, as in {EXAMPLE}, and add their repository with `files` (see docs/swarm.md)"
                ),
            )
        } else {
            (
                format!(
                    "the host would get the default engine, `{OWN_ENGINE}`, but {} has another one",
                    run.name(other?.0)
                ),
                format!(
                    "name the packages for new hosts, as in {EXAMPLE}. To mix engines, list `{}` there",
                    packages.join(", ")
                ),
            )
        };
        Some(CheckId::EnginePackages.error(id, message, hint))
    };
    hosts.facts().filter_map(finding).collect()
}
