//! Refuses updates that would do harm, and warns about everything that a run leaves undone.

use config::Suggest;
use configurer::updates::{self, EnginePolicy, Reason};
use phase::{Failure, Finding, HostId};

use super::look::{self, Answer};
use super::work::{Work, some};
use crate::check_id::CheckId;
use crate::engine::{api_clients, removed_options};
use crate::facts::Facts;
use crate::run::{Hosts, Run};

pub(crate) fn all(hosts: &Hosts) -> Vec<Finding> {
    let run = &hosts.run;
    let mut found = Vec::new();
    let selected = || hosts.facts().filter(|(id, _)| run.may_change(*id));
    for (id, facts) in selected() {
        match look::answer(run, id) {
            Some(Answer::Work(work)) => {
                found.extend(of_packages(id, &work, look::policy(run, id)));
                found.extend(new_engine(run, id, facts));
                found.extend(own_host(hosts, id, &work));
            }
            Some(Answer::Unsupported(name)) => found.push(skipped(run, id, &name)),
            // Another check reports that.
            None if !facts.has_root() => {}
            None => found.push(skipped(run, id, &facts.system.os.name)),
        }
    }
    found.extend(api_clients::finding(hosts));
    // A success would say that the hosts are up to date.
    if selected().all(|(id, facts)| facts.has_root() && look::work(run, id).is_none()) {
        let hint = "`patch` needs Linux hosts with apt, dnf 4 or zypper";
        let message = "none of the selected hosts can be patched";
        found.push(CheckId::UnsupportedSystem.error(None, message, hint));
    }
    found
}

fn skipped(run: &Run, id: HostId, system: &str) -> Finding {
    let options = &["--reboot", "--sudo", "--", "COMMAND"].map(str::to_owned);
    let only = &[run.name(id)];
    let roll = run.config.command_line(Suggest::Roll { only, options });
    let message = format!("the host is not patched: `patch` does not support {system}");
    CheckId::UnsupportedSystem.warning(id, message, format!("patch it with `{roll}`"))
}

fn of_packages(id: HostId, work: &Work, policy: EnginePolicy) -> Vec<Finding> {
    let mut found = Vec::new();
    found.extend(new_release(id, work));
    found.extend(full_boot(id, work));
    if policy == EnginePolicy::Channel {
        found.extend(replaced_channel(id, work));
    } else {
        found.extend(held_engine(id, work, policy));
    }
    let kept: Vec<&str> = work
        .transaction
        .kept_back
        .iter()
        .map(String::as_str)
        .collect();
    if !kept.is_empty() {
        found.push(CheckId::HeldPackages.warning(
            id,
            format!(
                "the package manager holds back the updates of {}",
                some(&kept)
            ),
            "a package that such an update needs or recommends is on hold, is missing from the \
             repositories, or conflicts with an installed one. Install the update by hand",
        ));
    }
    let reasons = work.before.reasons();
    let lasting = reasons
        .iter()
        .filter(|reason| work.before.has_survived(reason));
    found.extend(lasting.map(|reason| survived(id, reason)));
    found
}

pub(super) fn survived(id: HostId, reason: &Reason) -> Finding {
    let hint = match reason {
        Reason::Kernel { .. } => "check which kernel the boot loader starts",
        _ => "look for the cause on the host",
    };
    let hint = format!("{hint}; `patch` does not reboot it for this reason again");
    CheckId::Reboot.warning(id, format!("after a reboot, {reason}"), hint)
}

fn new_release(id: HostId, work: &Work) -> Option<Finding> {
    let (name, update) = work.transaction.updates.iter().find(|(name, update)| {
        let old = update.from.as_deref().and_then(updates::major);
        updates::is_release(name) && old.is_some() && old != updates::major(&update.to)
    })?;
    Some(CheckId::UnsupportedSystem.error(
        id,
        format!(
            "the repositories offer another release of the system ({name} {})",
            update.to
        ),
        "make the package sources name the installed release, or upgrade the system by hand",
    ))
}

fn full_boot(id: HostId, work: &Work) -> Option<Finding> {
    let kernel = work.packages().find(|name| updates::is_kernel(name))?;
    let (free, needed) = work.before.lack_of_boot_space()?;
    let (free, needed) = (free / 1024, needed.div_ceil(1024));
    Some(CheckId::DiskSpace.error(
        id,
        format!("/boot has {free} MiB free, and {kernel} needs about {needed} MiB"),
        "remove old kernels on the host, then run again",
    ))
}

/// Holds cannot keep a package of another name from replacing the engine.
fn replaced_channel(id: HostId, work: &Work) -> Option<Finding> {
    let removed = work.transaction.removals.iter().map(|(name, _)| name);
    let mut changed = work.transaction.updates.keys().chain(removed);
    let name = changed.find(|name| updates::is_from_channel(name))?;
    Some(CheckId::ConflictingPackages.error(
        id,
        format!("the updates would change {name}, which belongs to the engine's channel"),
        "exclude the package that replaces or requires it on the host",
    ))
}

fn held_engine(id: HostId, work: &Work, policy: EnginePolicy) -> Option<Finding> {
    let engines = work
        .held
        .iter()
        .filter(|(name, _)| updates::is_engine(name));
    let (name, version) = engines.max_by_key(|(_, version)| updates::major(version))?;
    let major = updates::major(version)?;
    (policy == EnginePolicy::SameMajor).then(|| {
        CheckId::EngineOutdated.warning(
            id,
            format!("{name} {major} is held back, because it is a new major version"),
            "read its release notes, then pass `--upgrade-engine`",
        )
    })
}

/// Runs the checks of `apply` for a new major version.
fn new_engine(run: &Run, id: HostId, facts: &Facts) -> Vec<Finding> {
    if facts.probed.newest_engine.is_none() {
        return Vec::new();
    }
    let mut found = removed_options::in_file(run, id, facts);
    found.extend(removed_options::storage_driver(run, id, facts));
    found
}

/// Without its repair, a failed update could reach the other hosts.
fn own_host(hosts: &Hosts, id: HostId, work: &Work) -> Option<Finding> {
    if !work.is_left_out() {
        return None;
    }
    let Failure { message, hint, .. } = own_host_failure(&hosts.run, id, work);
    let hint = hint.unwrap_or_default();
    if work.before.unfinished.is_empty() {
        return Some(CheckId::Reboot.warning(id, message, hint));
    }
    let message = format!("{message}; its failed packages must be repaired first");
    Some(CheckId::Reboot.error(id, message, hint))
}

fn own_host_failure(run: &Run, id: HostId, work: &Work) -> Failure {
    let name = run.name(id);
    let others = rig::shell::show([&*format!("!{name}")]);
    let message = format!(
        "the host is not patched, because launchpad runs on it, and {}",
        work.why(false)
    );
    let hint = format!(
        "pass `--only {others}` here, and patch this host with `--only {name}` from another \
         machine, for example in a cron job on another manager"
    );
    CheckId::Reboot.failure(Failure::new(message).hint(hint).on_host(name))
}

/// Returns the failure with which a run ends if it has left out the host on which it runs.
pub fn left_out(run: &Run) -> Option<Failure> {
    let all = run.ids().filter_map(|id| Some((id, look::work(run, id)?)));
    let mut left_out = all.filter(|(_, work)| work.is_left_out());
    left_out
        .next()
        .map(|(id, work)| own_host_failure(run, id, &work))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::maintenance::patch::work::tests::work;

    fn ids(work: &Work, policy: EnginePolicy) -> Vec<&'static str> {
        let found = of_packages(HostId(0), work, policy);
        found.iter().map(|finding| finding.id).collect()
    }

    #[test]
    fn a_new_release_is_refused_but_a_point_release_is_not() {
        let point = work(&["base-files 12.4+deb12u5 12.4+deb12u8"], "", "");
        let next = work(&["base-files 12.4+deb12u5 13.8"], "", "");

        assert!(ids(&point, EnginePolicy::SameMajor).is_empty());
        assert_eq!(ids(&next, EnginePolicy::SameMajor), ["unsupported-system"]);
    }

    #[test]
    fn a_full_boot_partition_stops_only_a_kernel() {
        let library = work(&["libc6 1 2"], "", "boot-free 100");
        let kernel = work(&["linux-image-amd64 1 2"], "", "boot-free 100");

        assert!(ids(&library, EnginePolicy::SameMajor).is_empty());
        assert_eq!(ids(&kernel, EnginePolicy::SameMajor), ["disk-space"]);
    }

    #[test]
    fn no_update_may_replace_the_engine_of_a_channel() {
        let mut work = work(&["podman-docker 1 2"], "", "");
        std::sync::Arc::make_mut(&mut work.transaction)
            .removals
            .insert(("docker-ee".to_owned(), "25.0.8".to_owned()));

        assert_eq!(ids(&work, EnginePolicy::Channel), ["conflicting-packages"]);
    }

    #[test]
    fn a_held_major_version_is_named_only_if_the_flag_would_install_it() {
        let mut work = work(&[], "", "");
        work.held
            .push(("docker-ce".to_owned(), "5:29.0.1-1".to_owned()));

        assert_eq!(ids(&work, EnginePolicy::SameMajor), ["engine-outdated"]);
        assert!(ids(&work, EnginePolicy::Keep).is_empty());
    }
}
