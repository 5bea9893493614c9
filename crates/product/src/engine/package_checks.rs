//! Checks that the package manager of a host can make the changes of the plan.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use configurer::family::Needed;
use configurer::holds::{self, Held, Hold};
use configurer::mcr;
use configurer::package_sources::{Conflict, Outage, Problems, Reason, Unreachable};
use phase::{Failure, Finding, HostId};
use rig::shell;

use crate::check_id::CheckId;
use crate::engine::versions::installs_packages;
use crate::facts::{EngineState, Facts};
use crate::installer::stderr_contains;
use crate::run::Run;

const MODULE_HINT: &str = "a dnf module may conflict: run `dnf -y module disable container-tools` \
     as root on the host, or in a `before` hook, then run again";

const UNREACHABLE_HINT: &str = "run `apt-get update` on the host. Check its sources, its route and DNS, \
                                and the proxies in `environment` and in /etc/apt/apt.conf.d. \
                                Without internet access, pass `--bundle FILE`";

/// Reports what would stop the install or upgrade of the engine on a host.
pub(crate) fn findings(run: &Run, id: HostId, facts: &Facts) -> Vec<Finding> {
    if !installs_packages(run, id, facts) {
        return Vec::new();
    }
    let missing = prerequisites(facts);
    let problems = &facts.probed.package_sources;
    let mut found = Vec::from_iter(held(run, id, facts, &missing));
    found.extend(problems.conflicts.iter().map(|one| conflict(id, one)));
    // These have their own findings, usually with the same cause.
    if facts.probed.unreachable_sources.is_empty() && facts.probed.missing_channel.is_none() {
        found.extend(refresh(id, problems, &missing));
        let outages = problems.outage.iter();
        found.extend(outages.flat_map(|outage| unreachable(id, outage, &missing)));
    }
    found
}

/// Replaces the hint if dnf names a module stream, or a package of one, as the obstacle.
pub(super) fn with_module_hint(failure: Failure) -> Failure {
    let signs = ["modular filtering", ".module+el", ".module_el"];
    if signs.iter().any(|sign| stderr_contains(&failure, sign)) {
        return failure.hint(MODULE_HINT);
    }
    failure
}

/// Returns the packages of the distribution that the run installs.
fn prerequisites(facts: &Facts) -> Vec<&'static str> {
    // Another check rejects hosts with an unsupported platform.
    let Ok(platform) = facts.platform() else {
        return Vec::new();
    };
    let installed = &facts.packages.installed;
    let mut missing = platform.missing_packages(Needed::ForEngine, installed);
    if facts.engine.state == EngineState::Absent {
        missing.extend(platform.missing_packages(Needed::ForRepository, installed));
    }
    missing
}

fn held(run: &Run, id: HostId, facts: &Facts, missing: &[&str]) -> Option<Finding> {
    let is_installed = |name: &str| facts.packages.installed.contains_key(name);
    let replaced = mcr::REPLACED.iter().filter(|name| is_installed(name));
    let changed = mcr::PACKAGES.iter().chain(replaced).chain(missing);
    let changed: BTreeSet<&str> = changed.copied().collect();
    let prevents = |hold: &Hold, name: &str| {
        let newest = facts.probed.newest_engine.as_deref();
        let is_engine = name.starts_with("docker-ee");
        if let Some(banned) = hold.banned_version() {
            return is_engine && newest.is_some_and(|newest| holds::matches(banned, newest));
        }
        let Some(locked) = hold.locked_version() else {
            return true;
        };
        match is_installed(name) {
            true if is_engine => !newest.is_some_and(|newest| holds::matches(locked, newest)),
            true => facts.engine.state != EngineState::Absent,
            // A new install takes the locked version, if the channel has it.
            false => {
                is_engine
                    && !newest.is_some_and(|newest| holds::matches(locked, newest))
                    && run.config.mcr.compare(locked).is_some_and(Ordering::is_ne)
            }
        }
    };
    let Held { packages, release } = holds::held(&facts.packages.holds, &changed, prevents)?;
    let mut hint = format!("to allow the change, {release} on the host");
    if facts.engine_version().is_some() {
        hint.push_str("; to keep its engine, set `mcrupgradeskip: true` for it");
    }
    let message = format!("installing MCR would change packages that are held: {packages}");
    Some(CheckId::HeldPackages.error(id, message, hint))
}

fn conflict(id: HostId, conflict: &Conflict) -> Finding {
    let path = &conflict.path;
    let message = match &conflict.reason {
        Reason::Keyring => format!(
            "{path} lists the engine repository with different signing options; apt would reject \
             all sources after launchpad adds its own"
        ),
        Reason::Id => {
            format!("{path} has a repository with the id `mirantis`, which launchpad uses")
        }
        Reason::Channel(channel) => format!(
            "{path} has the channel `{channel}`, which could provide a newer engine than \
             `spec.mcr.channel`"
        ),
    };
    let hint = match conflict.has_others {
        true => format!("remove that entry from {path} on the host"),
        false => {
            let command = shell::show(["mv", path, &format!("{path}.disabled")]);
            format!("run `{command}` as root on the host")
        }
    };
    CheckId::PackageSourceConflict.error(
        id,
        message,
        format!("{hint}; launchpad then adds its own file"),
    )
}

/// Reports the repositories that apt cannot read. This is only a warning if the run needs nothing
/// from them: hosts without internet access often keep their default sources.
fn refresh(id: HostId, problems: &Problems, missing: &[&str]) -> Option<Finding> {
    // The CA certificates are installed together with curl.
    let is_repaired = |error: &str| missing.contains(&"curl") && error.contains("ertificate");
    if let Some(failed) = problems
        .engine
        .as_ref()
        .filter(|one| !is_repaired(&one.error))
    {
        let message = format!(
            "apt cannot read the repository of the engine: {}",
            failed.error
        );
        return Some(CheckId::PackageRefresh.error(id, message, UNREACHABLE_HINT));
    }
    let failed = problems.system.as_ref()?;
    if !missing.is_empty() && !failed.has_answer {
        let (names, error) = (missing.join(", "), &failed.error);
        let message =
            format!("apt cannot reach any repository that could provide {names}: {error}");
        return Some(CheckId::PackageRefresh.error(id, message, UNREACHABLE_HINT));
    }
    let message = format!("apt cannot read a repository of the host: {}", failed.error);
    Some(match failed.is_fatal {
        true => CheckId::PackageRefresh.error(id, message, UNREACHABLE_HINT),
        false => CheckId::PackageRefresh.warning(id, message, UNREACHABLE_HINT),
    })
}

/// Reports the repositories that dnf or zypper cannot reach. This is only a warning if dnf skips
/// them, and others may provide the missing packages.
fn unreachable(id: HostId, outage: &Outage, missing: &[&str]) -> Vec<Finding> {
    let (program, refresh) = (outage.program, outage.refresh);
    let suspects = match outage.has_proxy {
        true => "`proxy` in /etc/dnf/dnf.conf",
        false => "its route and DNS, and the proxies in `environment`",
    };
    let finding = |one: &Unreachable| {
        let suspects = if one.has_answer {
            "the URL of the repository"
        } else {
            suspects
        };
        let check = format!("run `{refresh}` on the host, and check {suspects}");
        let (name, servers) = (&one.id, &one.servers);
        let mut message = format!("{program} cannot reach the repository `{name}`: {servers}");
        if outage.is_total && !missing.is_empty() && one.disable.is_some() {
            message.push_str("; it reaches none that could provide ");
            return CheckId::PackageRefresh.error(id, message + &missing.join(", "), &check);
        }
        let hint = match &one.disable {
            Some(command) => {
                format!(
                    "{check}. If the host does not need the repository, run `{command}` as root"
                )
            }
            None => check,
        };
        match one.is_fatal {
            true => CheckId::PackageRefresh.error(id, message, hint),
            false => CheckId::PackageRefresh.warning(id, message, hint),
        }
    };
    outage.repositories.iter().map(finding).collect()
}
