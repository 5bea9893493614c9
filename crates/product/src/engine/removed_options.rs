//! Finds the settings, flags and storage drivers in use that the engine of an upgrade lacks.

use phase::{Finding, HostId};
use serde_json::{Map, Value};

use crate::check_id::CheckId;
use crate::engine::configure_mcr::planned_text;
use crate::engine::versions::{installed, target_major};
use crate::engine::{next_start, service, storage};
use crate::facts::Facts;
use crate::run::Run;

/// The major version from which MCR has fewer storage drivers than moby: see "Storage driver
/// compatibility" in its manual.
const FEWER_DRIVERS: u64 = 23;

/// Storage options, each with the major version that dropped it.
const STORAGE_OPTIONS: &[(&str, u64)] = &[("overlay2.override_kernel_check", 24)];

/// Likewise for flags whose key daemon.json still accepts.
const FLAGS: &[(&str, u64)] = &[("allow-nondistributable-artifacts", 29)];

pub(crate) fn storage_driver(run: &Run, id: HostId, facts: &Facts) -> Option<Finding> {
    let major = target_major(run, facts)?;
    let driver = facts.engine.storage_driver.as_deref()?;
    let has_btrfs = facts.platform().ok()?.support().has_btrfs;
    let is_kept =
        keeps_driver(driver, installed(facts)?.major(), major) || driver == "btrfs" && has_btrfs;
    (!is_kept).then(|| {
        CheckId::StorageDriver.error(
            id,
            format!(
                "the engine uses the storage driver `{driver}`, which MCR {major} does not support"
            ),
            format!(
                "to move to `overlay2`, {}",
                storage::switch_image_store(facts, storage::DRIVER, "overlay2")
            ),
        )
    })
}

fn keeps_driver(driver: &str, from: u64, to: u64) -> bool {
    match driver {
        _ if to < FEWER_DRIVERS || from == to => true,
        "overlay2" | "vfs" | "fuse-overlayfs" | "windowsfilter" => true,
        "aufs" | "overlay" | "devicemapper" => false,
        // An engine that runs with the driver shows that MCR has it.
        _ => from >= FEWER_DRIVERS,
    }
}

/// Checks daemon.json as the run leaves it.
pub(crate) fn in_file(run: &Run, id: HostId, facts: &Facts) -> Vec<Finding> {
    let Some(major) = target_major(run, facts) else {
        return Vec::new();
    };
    let path = facts.paths().daemon_json;
    let configured = &run.host_config(id).mcr_config;
    let settings = next_start::parse(planned_text(run, id, facts).as_deref()).unwrap_or_default();
    let mut found = Vec::new();
    for (key, value) in settings {
        let place = if configured.contains_key(&key) {
            "`mcrConfig`"
        } else {
            path
        };
        if key == "storage-opts" {
            let options = value
                .as_array()
                .into_iter()
                .flatten()
                .filter_map(Value::as_str);
            let options = options.filter_map(|option| storage_option(option, major));
            found.extend(options.map(|name| removed(id, major, name, place)));
        } else if config::is_removed_setting(&key, major) {
            found.push(removed(id, major, &key, place));
        } else if !configured.contains_key(&key) {
            // The table of settings may lack some that only MCR has.
            let message =
                format!("{path} has `{key}`, which launchpad does not know for MCR {major}");
            if !run
                .config
                .mcr
                .unknown_settings(&Map::from_iter([(key, value)]))
                .is_empty()
            {
                let hint = "check in the release notes that the new engine supports it";
                found.push(CheckId::EngineSettings.warning(id, message, hint));
            }
        }
    }
    found
}

/// Checks the flags of the engine's service as the run leaves it.
pub(crate) fn in_service(run: &Run, id: HostId, facts: &Facts) -> Vec<Finding> {
    let Some(major) = target_major(run, facts) else {
        return Vec::new();
    };
    let start = service::planned(facts);
    let place = match start.custom_files()[..] {
        [] => "the engine's service".to_owned(),
        ref files => format!("the engine's service ({})", files.join(", ")),
    };
    let names = start.flags().into_iter().filter_map(|flag| {
        if flag.name == "storage-opt" {
            return storage_option(flag.value?, major).map(str::to_owned);
        }
        let is_removed = config::is_removed_setting(config::setting_of_flag(flag.name), major)
            || is_dropped(FLAGS, flag.name, major);
        is_removed.then(|| format!("--{}", flag.name))
    });
    names
        .map(|name| removed(id, major, &name, &place))
        .collect()
}

/// Returns the name in `NAME=VALUE`, if the version `major` lacks that option.
fn storage_option(option: &str, major: u64) -> Option<&str> {
    let (name, _) = option.split_once('=')?;
    is_dropped(STORAGE_OPTIONS, name, major).then_some(name)
}

fn is_dropped(table: &[(&str, u64)], name: &str, major: u64) -> bool {
    table
        .iter()
        .any(|(dropped, since)| *dropped == name && major >= *since)
}

fn removed(id: HostId, major: u64, name: &str, place: &str) -> Finding {
    let hint = match name {
        "graph" => "rename it to `data-root`, and keep its value",
        "--graph" => "rename it to `--data-root`, and keep its value",
        _ => "remove it there, then run again",
    };
    let message = format!("{place} has `{name}`, with which MCR {major} does not start");
    CheckId::EngineOptions.error(id, message, hint)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mcr_23_has_fewer_drivers_than_moby() {
        for driver in ["aufs", "btrfs", "devicemapper", "overlay", "zfs"] {
            assert!(keeps_driver(driver, 19, 20), "{driver}");
            assert!(!keeps_driver(driver, 20, 23), "{driver}");
        }
        assert!(keeps_driver("overlay2", 20, 29));
        assert!(keeps_driver("overlayfs", 25, 29));
        assert!(!keeps_driver("devicemapper", 23, 25));
    }
}
