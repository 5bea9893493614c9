//! Checks where new engines will store their images.

use std::collections::BTreeMap;

use config::Version;
use configurer::storage::Settings;
use phase::{Finding, HostId};

use crate::check_id::CheckId;
use crate::engine::configure_mcr::{self, WriteDaemonJson};
use crate::engine::storage::CONTAINERD_STORE_SINCE;
use crate::facts::{EngineState, Facts};
use crate::host::checks::{min_disk, size_text};
use crate::run::cluster::Mke;
use crate::run::{Hosts, Run};

/// The default directory of containerd's image store. `data-root` does not move it.
const STORE: &str = "/var/lib/containerd";

/// Reports a new engine or node whose images would be on another file system than its data directory.
pub(crate) fn image_store(hosts: &Hosts, id: HostId, facts: &Facts) -> Option<Finding> {
    let run = &hosts.run;
    let is_installed = facts.engine.state != EngineState::Absent;
    let is_new = hosts.cluster.mke == Mke::Absent || run.is_new_in_role(id, facts);
    let (data, others) = facts.system.places.split_first()?;
    let own = facts.containerd_place();
    let store = match is_installed {
        true => own.filter(|_| is_new && facts.engine.has_containerd_store),
        false => own
            .or_else(|| others.iter().find(|place| place.path == "/var/lib"))
            .filter(|_| uses_containerd_store(run, id, facts)),
    }?;
    let free = store.free_kib?.saturating_mul(1024);
    // Unwritable file systems are reported separately.
    if store.mount == data.mount || store.trouble().is_some() {
        return None;
    }
    let path = own.map_or(STORE, |place| &place.path);
    let (root, hint) = match is_installed {
        true => (
            facts.engine_data(),
            format!("make sure that {path} is on a large disk"),
        ),
        false => (
            run.data_root(id).to_owned(),
            format!(
                "mount a large disk at {path}, or set `features: {{containerd-snapshotter: false}}` in \
                 `mcrConfig` of this host"
            ),
        ),
    };
    let message = format!(
        "the engine will store its images in {path}, on `{}` with {} free, instead of under {root}",
        store.mount,
        size_text(free),
    );
    let needed = min_disk(run, id);
    Some(match free < needed {
        true => CheckId::DiskSpace.error(
            id,
            format!("{message}; it needs {}", size_text(needed)),
            hint,
        ),
        false => CheckId::DiskSpace.warning(id, message, hint),
    })
}

fn uses_containerd_store(run: &Run, id: HostId, facts: &Facts) -> bool {
    let change = configure_mcr::change(run, id, facts);
    let text = change.as_ref().map(WriteDaemonJson::text);
    let text = text.or(facts.files.texts.daemon_json.as_deref());
    let settings = Settings::of_file(text).unwrap_or_default();
    let newest = facts.probed.newest_engine.as_deref();
    let newest = newest.and_then(|text| Version::parse(text).ok());
    let major = newest.map(|version| version.major());
    let is_default = major.or(run.config.mcr.major()) >= Some(CONTAINERD_STORE_SINCE)
        && settings.driver.is_none()
        && settings.userns_remap.is_none();
    settings.containerd_store.unwrap_or(is_default)
}

/// Warns about different data directories while a host can still get another one.
pub(crate) fn data_roots(hosts: &Hosts) -> Option<Finding> {
    let run = &hosts.run;
    let is_linux = |(_, facts): &(HostId, &Facts)| !facts.is_windows() && facts.has_root();
    let mut roots: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    let mut has_new_engine = false;
    for (id, facts) in hosts.facts().filter(is_linux) {
        // The other hosts should not copy the directory of an engine that has to be replaced.
        if facts.engine.foreign.is_some() {
            continue;
        }
        let root = match run.host_config(id).mcr_config.contains_key("data-root") {
            true => run.data_root(id).to_owned(),
            false => facts.engine_data(),
        };
        let root = root.trim_end_matches('/').to_owned();
        roots.entry(root).or_default().push(run.name(id));
        has_new_engine |= facts.engine.state == EngineState::Absent;
    }
    let list = roots.iter();
    let list = list.map(|(root, names)| format!("{root} on {}", phase::fold::some(names)));
    let list = list.collect::<Vec<_>>().join("; ");
    (has_new_engine && roots.len() > 1).then(|| {
        CheckId::DataRoot.warning(
            None,
            format!("MKE requires the same `data-root` on all Linux nodes, but it is {list}"),
            "set the same `data-root` in `mcrConfig` of the hosts that have no engine yet",
        )
    })
}
