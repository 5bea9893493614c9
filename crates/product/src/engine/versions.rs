//! Decides which hosts need a new engine.

use std::cmp::Ordering;

use config::Version;
use phase::HostId;

use crate::facts::{EngineState, Facts};
use crate::run::Run;

/// Returns whether engine upgrades are enabled for a host.
pub(crate) fn is_upgraded(run: &Run, id: HostId) -> bool {
    !run.config.mcr.keeps_engine && !run.host_config(id).mcrupgradeskip
}

/// Returns the installed engine version if it needs an upgrade: either it predates the channel, or
/// the newest version was requested and a newer version is available.
pub(crate) fn outdated(run: &Run, id: HostId, facts: &Facts) -> Option<String> {
    let version = facts.engine_version().filter(|_| is_upgraded(run, id))?;
    let is_outdated = match run.config.mcr.compare(version) {
        Some(Ordering::Less) => true,
        Some(Ordering::Greater) => false,
        Some(Ordering::Equal) | None => run.wants_newest_engines() && has_newer(facts),
    };
    is_outdated.then(|| version.to_owned())
}

pub(crate) fn has_newer(facts: &Facts) -> bool {
    let version = |text: Option<&str>| Version::parse(text?).ok();
    let newest = version(facts.probed.newest_engine.as_deref());
    let installed = version(facts.engine_version()).map(|installed| installed.release());
    newest.is_some_and(|newest| installed.is_some_and(|installed| installed < newest))
}

/// Returns whether the run installs or upgrades the engine of a host.
pub(crate) fn needs_engine(run: &Run, id: HostId, facts: &Facts) -> bool {
    facts.engine.state == EngineState::Absent || outdated(run, id, facts).is_some()
}

/// Returns whether the run installs the packages of the engine on a host, also to complete an
/// interrupted installation.
pub(crate) fn installs_packages(run: &Run, id: HostId, facts: &Facts) -> bool {
    run.may_change(id) && (needs_engine(run, id, facts) || !facts.packages.broken.is_empty())
}
