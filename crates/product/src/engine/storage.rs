//! Pure functions that detect settings that would hide an engine's data after a restart.

use config::Version;
use configurer::service::Start;
use configurer::storage::{Layout, Settings};

use crate::engine::service;
use crate::facts::{Facts, Init};

const DEFAULT_DRIVERS: [&str; 3] = ["overlay2", "overlayfs", "windowsfilter"];

/// The first major version that uses the containerd image store by default.
pub(crate) const CONTAINERD_STORE_SINCE: u64 = 29;

const DATA_ROOT: &str = "data-root";
const USERNS_REMAP: &str = "userns-remap";
pub(crate) const DRIVER: &str = "storage-driver";
const CONTAINERD_STORE: &str = "features.containerd-snapshotter";

/// A setting whose effective value would change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Change {
    key: &'static str,
    from: String,
    to: String,
}

/// An engine's current storage configuration.
struct Storage {
    root: String,
    is_remapped: bool,
    driver: Option<String>,
    has_containerd_store: bool,
}

/// Returns the data directories under the current, the `next` and the default settings.
pub(crate) fn roots(facts: &Facts, next: &Settings) -> Vec<String> {
    let default = facts.paths().data_root;
    let roots = [current(facts), next.clone()].map(|one| one.data_root);
    let roots = roots.into_iter().chain([None]);
    roots
        .map(|root| root.unwrap_or_else(|| default.to_owned()))
        .collect()
}

/// Returns the settings that would change if a swarm node restarted with the `next` settings.
pub(crate) fn changes(facts: &Facts, next: &Settings) -> Vec<Change> {
    let current = current(facts);
    let now = match facts.engine_runs() {
        true => reported(facts).filter(|_| facts.has_swarm_state()),
        false => on_disk(facts, &current, next),
    };
    let Some(now) = now else {
        return Vec::new();
    };
    let changes = [
        data_root(facts, &now, next),
        userns_remap(&now, &current, next),
        // Each image store has its own drivers.
        containerd_store(facts, &now, &current, next)
            .or_else(|| driver(facts, &now, &current, next)),
    ];
    changes.into_iter().flatten().collect()
}

/// Returns the data directory of the `next` settings, if it has the state of a node, and the engine
/// runs on another one without a swarm.
pub(super) fn unused_data(facts: &Facts, next: &Settings) -> Option<String> {
    let root = next.data_root.as_deref().unwrap_or(facts.paths().data_root);
    let directory = facts.probed.layout.as_ref()?.directories.get(root)?;
    let is_remapped = next.userns_remap.is_some();
    directory
        .nodes
        .iter()
        .find(|node| node.is_remapped == is_remapped)?;
    let now = reported(facts).filter(|_| facts.engine_runs() && !facts.has_swarm_state())?;
    let differs = now.is_remapped != is_remapped || data_root(facts, &now, next).is_some();
    differs.then(|| directory.path.clone())
}

fn current(facts: &Facts) -> Settings {
    // An engine cannot run with an invalid file. Its storage is then inferred from the disk.
    let file = Settings::of_file(facts.files.texts.daemon_json.as_deref());
    with_flags(file.unwrap_or_default(), &service::found(facts))
}

/// Completes the settings of daemon.json with the flags of the service.
pub(super) fn with_flags(file: Settings, start: &Start) -> Settings {
    file.or(&Settings::of_service(start))
}

/// Returns the storage that a running engine reports.
fn reported(facts: &Facts) -> Option<Storage> {
    let engine = &facts.engine;
    let root = engine.root_dir.as_deref()?;
    // With `userns-remap`, the engine reports the `UID.GID` subdirectory of the data directory.
    let parent = root.rsplit_once('/').filter(|_| engine.remaps_users);
    Some(Storage {
        root: parent.map_or(root, |(parent, _)| parent).to_owned(),
        is_remapped: engine.remaps_users,
        driver: engine.storage_driver.clone(),
        has_containerd_store: engine.has_containerd_store,
    })
}

/// Infers the storage of a stopped engine from its disk, if it is a swarm node. Falls back to its
/// settings if the layout is unknown.
fn on_disk(facts: &Facts, current: &Settings, next: &Settings) -> Option<Storage> {
    let roots = roots(facts, next);
    let is_remapped = current.userns_remap.is_some();
    let Some(Layout { directories, .. }) = &facts.probed.layout else {
        return Some(Storage {
            root: roots.into_iter().next()?,
            is_remapped,
            driver: current.driver.clone(),
            has_containerd_store: current.containerd_store == Some(true),
        });
    };
    let mut found = roots.iter().filter_map(|root| directories.get(root));
    let directory = found.find(|directory| !directory.nodes.is_empty())?;
    let nodes = directory.nodes.iter();
    let node = nodes.max_by_key(|node| node.is_remapped == is_remapped)?;
    let has_containerd_store = current.containerd_store.unwrap_or(node.drivers.is_empty());
    let mut named = [&current.driver, &next.driver].into_iter().flatten();
    let driver = match has_containerd_store {
        true => Some(current.driver.as_deref().unwrap_or("overlayfs")),
        false => named
            .find(|driver| node.drivers.contains(driver))
            .or(node.drivers.first())
            .map(String::as_str),
    };
    Some(Storage {
        root: directory.path.clone(),
        is_remapped: node.is_remapped,
        driver: driver.map(str::to_owned),
        has_containerd_store,
    })
}

fn data_root(facts: &Facts, now: &Storage, next: &Settings) -> Option<Change> {
    let root = next.data_root.as_deref();
    let root = root.unwrap_or(facts.paths().data_root);
    let layout = facts.probed.layout.as_ref();
    let resolved = layout.and_then(|layout| layout.directories.get(root));
    let resolved = resolved.map_or(root, |directory| &directory.path);
    let normal = |path: &str| {
        let path = match facts.is_windows() {
            true => path.to_lowercase().replace('\\', "/"),
            false => path.to_owned(),
        };
        path.trim_end_matches('/').to_owned()
    };
    let is_same = [root, resolved].map(normal).contains(&normal(&now.root));
    (!is_same).then(|| change(DATA_ROOT, &now.root, root))
}

fn userns_remap(now: &Storage, current: &Settings, next: &Settings) -> Option<Change> {
    let (before, after) = (&current.userns_remap, &next.userns_remap);
    let is_other_user = before.is_some() && after.is_some() && before != after;
    let differs = now.is_remapped != after.is_some() || now.is_remapped && is_other_user;
    let from = match now.is_remapped {
        true => before.as_deref().unwrap_or("USER"),
        false => "\"\"",
    };
    differs.then(|| change(USERNS_REMAP, from, after.as_deref().unwrap_or("\"\"")))
}

fn containerd_store(
    facts: &Facts,
    now: &Storage,
    current: &Settings,
    next: &Settings,
) -> Option<Change> {
    let version = facts.engine_version().map(Version::parse);
    let is_optional = version.is_some_and(|version| {
        version.is_ok_and(|version| version.major() < CONTAINERD_STORE_SINCE)
    });
    // Without the setting, newer engines keep the store that they chose at their first start.
    let is_kept = !is_optional && current.containerd_store.is_none();
    let will_have = next.containerd_store;
    let will_have = will_have.unwrap_or(now.has_containerd_store && is_kept);
    (will_have != now.has_containerd_store).then(|| {
        let [from, to] = [!will_have, will_have].map(|value| value.to_string());
        change(CONTAINERD_STORE, &from, &to)
    })
}

fn driver(facts: &Facts, now: &Storage, current: &Settings, next: &Settings) -> Option<Change> {
    let from = now.driver.as_deref()?;
    if let Some(to) = &next.driver {
        return (to != from).then(|| change(DRIVER, from, to));
    }
    // If the engine selected its driver automatically, it keeps that driver after a restart.
    let is_removed = current.driver.is_some() || facts.engine.has_edited_settings;
    (is_removed && !DEFAULT_DRIVERS.contains(&from)).then(|| change(DRIVER, from, "overlay2"))
}

fn change(key: &'static str, from: &str, to: &str) -> Change {
    Change {
        key,
        from: from.to_owned(),
        to: to.to_owned(),
    }
}

impl Change {
    /// Returns whether the new value has a variable, which a script may expand.
    pub(super) fn has_variable(&self) -> bool {
        self.to.contains('$')
    }

    pub(crate) fn message(&self) -> String {
        let Self { key, from, to } = self;
        let lost = match *key {
            DRIVER | CONTAINERD_STORE => "its containers and images",
            _ => "its swarm membership, volumes, containers and images",
        };
        format!(
            "`{key}` would change from `{from}` to `{to}` when the engine restarts, and the node would \
             lose {lost}"
        )
    }

    /// Returns a hint on how to keep the current value, or change it safely.
    pub(crate) fn hint(&self, facts: &Facts, start: &Start) -> String {
        let Self { key, from, to } = self;
        if start.passes(key) {
            let files = Some(start.custom_files().join(", ")).filter(|all| !all.is_empty());
            return format!(
                "remove or correct `--{key}` in docker.service or its drop-ins (see {}), and run `systemctl daemon-reload`",
                files.as_deref().unwrap_or("`systemctl cat docker`")
            );
        }
        let undo = match facts.engine.has_edited_settings {
            true => format!(
                " and apply it, or undo the edit of {}",
                facts.paths().daemon_json
            ),
            false => String::new(),
        };
        let setting = match key.split_once('.') {
            Some((outer, inner)) => format!("{outer}: {{{inner}: {from}}}"),
            None => format!("{key}: {from}"),
        };
        let way = match *key {
            DATA_ROOT => format!(
                "first move the data, on one host at a time: run `{}`, move `{from}` to `{to}`, set the new \
                 value in {}, and run `{}`; then run again{}. Or {REPLACE}",
                match facts.system.init {
                    // Stop the socket too, or socket activation would restart the engine.
                    Init::Systemd => "systemctl stop docker.socket docker".to_owned(),
                    _ => facts.engine_command("stop"),
                },
                facts.paths().daemon_json,
                facts.engine_command("start"),
                match facts.engine.has_containerd_store {
                    true => ". The images stay in the directory of containerd",
                    false => "",
                },
            ),
            USERNS_REMAP => REPLACE.to_owned(),
            _ => switch_image_store(facts, key, to),
        };
        format!(
            "to keep the data in use, set `{setting}` in `mcrConfig`{undo}. To change the setting, {way}"
        )
    }
}

const REPLACE: &str =
    "replace the host: add a new one with the new setting, and then remove this one";

/// Explains how to change the storage driver or the image store of a node.
pub(crate) fn switch_image_store(facts: &Facts, key: &str, value: &str) -> String {
    // The containers of an MSR replica would not be recreated.
    if facts.has_replica() {
        return REPLACE.to_owned();
    }
    format!(
        "first change it by hand, on one host at a time: drain the node if it is a worker, set `{key}` to \
         `{value}` in {} and in `mcrConfig`, remove `storage-opts` of the old driver, run `{}`, and activate \
         the node; then run again. This discards the containers and images of the host, and keeps its \
         volumes. Or {REPLACE}",
        facts.paths().daemon_json,
        facts.engine_command("restart"),
    )
}

#[cfg(test)]
mod tests {
    use phase::Known;

    use super::*;
    use crate::facts::EngineState;
    use crate::facts::SwarmState;

    const STORE: &str = r#"{"features": {"containerd-snapshotter": true}}"#;
    const REMAP: &str = r#"{"userns-remap": "default"}"#;

    fn node(version: &str, driver: &str, file: &str) -> Facts {
        let mut facts = Facts::default();
        facts.swarm.state = SwarmState::Active;
        facts.files.texts.daemon_json = Some(file.to_owned());
        facts.engine.state = EngineState::Running;
        facts.engine.version = Some(Known::Is(version.to_owned()));
        facts.engine.root_dir = Some("/var/lib/docker".to_owned());
        facts.engine.storage_driver = Some(driver.to_owned());
        facts.engine.has_containerd_store = driver == "overlayfs";
        facts
    }

    fn changed(facts: &Facts, next: &str) -> Vec<&'static str> {
        let next = Settings::of_file(Some(next)).unwrap();
        changes(facts, &next).iter().map(|one| one.key).collect()
    }

    #[test]
    fn detects_changes_of_userns_remap() {
        let mut facts = node("25.0.14", "overlay2", REMAP);
        facts.engine.remaps_users = true;
        facts.engine.root_dir = Some("/var/lib/docker/100000.100000".to_owned());

        assert!(changed(&facts, REMAP).is_empty());
        assert_eq!(changed(&facts, "{}"), [USERNS_REMAP]);
        let other = REMAP.replace("default", "ann");
        assert_eq!(changed(&facts, &other), [USERNS_REMAP]);
    }

    #[test]
    fn detects_changes_of_the_image_store() {
        let driver = r#"{"storage-driver": "overlay2"}"#;
        for (version, file, next, expected) in [
            ("25.0.14", STORE, STORE, &[][..]),
            ("25.0.14", STORE, "{}", &[CONTAINERD_STORE]),
            ("25.0.14", "{}", "{}", &[CONTAINERD_STORE]),
            ("29.2.0", "{}", "{}", &[]),
            ("29.2.0", "{}", STORE, &[]),
            ("29.2.0", "{}", driver, &[DRIVER]),
        ] {
            let facts = node(version, "overlayfs", file);

            assert_eq!(changed(&facts, next), expected, "{version} {file} {next}");
        }
    }

    #[test]
    fn auto_selected_driver_is_kept_unless_daemon_json_was_edited() {
        let mut facts = node("25.0.14", "btrfs", "{}");
        assert!(changed(&facts, "{}").is_empty());

        facts.engine.has_edited_settings = true;
        assert_eq!(changed(&facts, "{}"), [DRIVER]);
    }

    #[test]
    fn ignores_engines_outside_a_swarm() {
        let mut facts = node("25.0.14", "overlay2", "{}");
        facts.forget_swarm();

        assert!(changed(&facts, REMAP).is_empty());
    }
}
