//! Refuses updates that would do harm, and warns about everything that a run leaves undone.

use configurer::updates::{self, EnginePolicy};
use phase::{Finding, HostId};

use super::work::Work;
use super::{look, signs, verdict};
use crate::check_id::CheckId;
use crate::engine::{api_clients, open_files, removed_options};
use crate::facts::Facts;
use crate::run::{Hosts, Run};

pub(crate) fn all(hosts: &Hosts) -> Vec<Finding> {
    let run = &hosts.run;
    let mut found = verdict::unpatched(hosts);
    let selected = || hosts.facts().filter(|(id, _)| run.may_change(*id));
    for (id, facts) in selected() {
        let Some(work) = look::work(run, id) else {
            continue;
        };
        found.extend(of_packages(id, &work, look::policy(run, id)));
        found.extend(new_engine(run, id, facts));
        let settings = facts.files.texts.daemon_json.as_deref();
        found.extend(open_files::finding(
            id,
            &work.transaction,
            |_| None,
            settings,
        ));
        found.extend(signs::other_updaters(id, &work.before.signs));
    }
    found.extend(api_clients::finding(hosts));
    // A host that has failed to answer is missing here, and has an error of its own.
    let is_unsupported =
        |(id, facts): (_, &Facts)| facts.has_root() && look::work(run, id).is_none();
    if selected().next().is_some() && selected().all(is_unsupported) {
        let hint = "`patch` needs Linux hosts with apt, dnf 4 or zypper";
        let message = "none of the selected hosts can be patched";
        found.push(CheckId::UnsupportedSystem.error(None, message, hint));
    }
    found
}

fn of_packages(id: HostId, work: &Work, policy: EnginePolicy) -> Vec<Finding> {
    let mut found = Vec::new();
    found.extend(new_release(id, work));
    found.extend(full_boot(id, work));
    match policy {
        EnginePolicy::Channel => found.extend(replaced_channel(id, work)),
        EnginePolicy::SameMajor => {
            let hint = "read its release notes, then pass `--upgrade-engine`";
            found.extend(held_major(id, work, updates::is_engine, hint));
            let hint = format!(
                "version 2 lowers the limit of open files in containers to 1024; {}. Then pass \
                 `--upgrade-engine`",
                open_files::CURE
            );
            found.extend(held_major(id, work, updates::is_containerd, &hint));
        }
        EnginePolicy::Keep | EnginePolicy::Newest => {}
    }
    found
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
    let (free, needed) = work.before.lack_of_boot_space(&work.transaction)?;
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

fn held_major(id: HostId, work: &Work, is_meant: fn(&str) -> bool, hint: &str) -> Option<Finding> {
    let held = work.held.iter().filter(|(name, _)| is_meant(name));
    let (name, version) = held.max_by_key(|(_, version)| updates::major(version))?;
    let major = updates::major(version)?;
    let message = format!("{name} {major} is held back, because it is a new major version");
    Some(CheckId::EngineOutdated.warning(id, message, hint))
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
