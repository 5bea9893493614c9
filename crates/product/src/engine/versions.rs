//! Decides which hosts need a new engine.

use std::cmp::Ordering;

use config::Version;
use phase::HostId;

use crate::facts::{EngineState, Facts};
use crate::run::{Job, Run};

/// Returns whether engine upgrades are enabled for a host.
pub(crate) fn is_upgraded(run: &Run, id: HostId) -> bool {
    !run.config.mcr.keeps_engines() && !run.host_config(id).mcrupgradeskip
}

/// Returns the installed engine version if it needs an upgrade: either it predates the channel, or
/// the newest version was requested and a newer version is available.
pub(crate) fn outdated(run: &Run, id: HostId, facts: &Facts) -> Option<String> {
    let version = facts.engine_version().filter(|_| is_upgraded(run, id))?;
    let is_outdated = match run.config.mcr.compare(version) {
        // The name of a channel can have a higher number than its newest engine.
        Some(Ordering::Less) => !is_newest(version, facts.probed.newest_engine.as_deref()),
        Some(Ordering::Greater) => false,
        Some(Ordering::Equal) | None => run.wants_newest_engines() && has_newer(facts),
    };
    is_outdated.then(|| version.to_owned())
}

/// Returns whether the newest version in the channel is known, and `installed` has reached it.
fn is_newest(installed: &str, newest: Option<&str>) -> bool {
    let both = release(installed).zip(newest.and_then(release));
    both.is_some_and(|(installed, newest)| installed >= newest)
}

/// Returns whether an engine or its package is older than `newest`. If that is unknown, the name of
/// the channel counts.
pub(super) fn is_older_than_channel(run: &Run, version: &str, newest: Option<&str>) -> bool {
    let Some(version) = release(version) else {
        return false;
    };
    match newest.and_then(release) {
        Some(newest) => version < newest,
        None => run.config.mcr.compare(version.as_str()) == Some(Ordering::Less),
    }
}

/// Parses the version of an engine or of its package (`5:25.0.8m1-1`), without epoch and suffix.
pub(crate) fn release(text: &str) -> Option<Version> {
    let text = text.split_once(':').map_or(text, |(_, rest)| rest);
    let numbers = text
        .split(|c: char| !c.is_ascii_digit() && c != '.')
        .next()?;
    Version::parse(numbers).ok()
}

/// Returns the version of the engine, or that of its package if the engine does not answer.
pub(super) fn installed(facts: &Facts) -> Option<Version> {
    let package = facts.packages.installed.get("docker-ee");
    release(facts.engine_version().or(package.map(String::as_str))?)
}

/// Returns the major version that an upgrade would install.
pub(super) fn target_major(run: &Run, facts: &Facts) -> Option<u64> {
    let newest = facts.probed.newest_engine.as_deref().and_then(release);
    newest
        .map(|version| version.major())
        .or(run.config.mcr.major())
}

/// Returns whether an engine may be upgraded, and is older than the name of the channel.
pub(super) fn predates_channel(run: &Run, id: HostId, facts: &Facts) -> bool {
    let order = installed(facts).and_then(|version| run.config.mcr.compare(version.as_str()));
    is_upgraded(run, id) && order == Some(Ordering::Less)
}

/// Returns whether `key` is a setting of `mcrConfig` that the engine knows only after this run's upgrade.
pub(crate) fn needs_new_engine(run: &Run, id: HostId, facts: &Facts, key: &str) -> bool {
    let will_upgrade = if facts.is_unresponsive() {
        predates_channel(run, id, facts)
    } else {
        outdated(run, id, facts).is_some()
    };
    will_upgrade
        && matches!(run.inputs.job, Job::Apply(_))
        && run.host_config(id).mcr_config.contains_key(key)
        && installed(facts).is_some_and(|old| {
            Some(old.major()) != target_major(run, facts)
                && config::is_later_setting(key, old.major())
        })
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
