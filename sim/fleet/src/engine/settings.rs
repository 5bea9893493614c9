//! The configuration of an engine, from `daemon.json` and the flags of dockerd.

mod check;
mod flags;
mod keys;
mod startup;
mod types;

use std::collections::BTreeMap;

use serde_json::Value;

use super::json::{kind, syntax};
use crate::files::{Content, Errno, Files};
use crate::windows;
pub use flags::Flags;

pub(crate) const DATA_ROOT: &str = "/var/lib/docker";

/// The subdirectory of the data root with `userns-remap`, named after the first subordinate UID and GID.
const REMAPPED: &str = "231072.231072";

/// The settings that an engine was started with.
#[derive(Debug, Clone, PartialEq)]
pub struct Settings {
    /// The data root directory.
    pub data_root: String,
    /// Its labels.
    pub labels: Vec<String>,
    /// The name servers of containers. If empty, those of the host apply.
    pub name_servers: Vec<String>,
    /// Mirrors of Docker Hub.
    pub mirrors: Vec<String>,
    /// Registries that need no certificate.
    pub insecure_registries: Vec<String>,
    /// The default log driver.
    pub log_driver: String,
    /// The options of the log driver.
    pub log_options: BTreeMap<String, String>,
    /// Whether containers outlive the engine.
    pub live_restore: bool,
    /// Whether debug logging is enabled.
    pub debug: bool,
    /// Whether it confines its containers with SELinux.
    pub selinux: bool,
    /// How many layers it pulls at the same time.
    pub downloads: usize,
    /// The storage driver.
    pub storage_driver: String,
    /// Whether containerd stores its images (`features.containerd-snapshotter`).
    pub uses_snapshotter: bool,
    /// Whether a setting decides which image store it uses.
    pub is_store_chosen: bool,
    /// Whether its containers run in a user namespace (`userns-remap`).
    pub remaps_users: bool,
    /// The cgroup driver. If empty, the host's default applies.
    pub cgroup_driver: String,
    /// The default address pools for networks.
    pub address_pools: Vec<String>,
    /// The hard limit of open files in containers (`nofile` in `default-ulimits`).
    pub open_files: Option<i64>,
    /// Overrides the minimum API version of the build.
    pub least_api: Option<String>,
    /// The error with which dockerd exits, although `--validate` accepts the settings.
    pub start_error: Option<String>,
    /// Whether it serves the socket that local clients use.
    pub has_local_socket: bool,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            data_root: DATA_ROOT.to_owned(),
            labels: Vec::new(),
            name_servers: Vec::new(),
            mirrors: Vec::new(),
            insecure_registries: Vec::new(),
            log_driver: "json-file".to_owned(),
            log_options: BTreeMap::new(),
            live_restore: false,
            debug: false,
            selinux: false,
            downloads: 3,
            storage_driver: "overlay2".to_owned(),
            uses_snapshotter: false,
            is_store_chosen: false,
            remaps_users: false,
            cgroup_driver: String::new(),
            address_pools: Vec::new(),
            open_files: None,
            least_api: None,
            start_error: None,
            has_local_socket: true,
        }
    }
}

impl Settings {
    /// Returns the labels by their names.
    pub(crate) fn label_map(&self) -> std::collections::BTreeMap<String, String> {
        let pairs = self.labels.iter().filter_map(|one| one.split_once('='));
        pairs
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect()
    }

    /// Applies the default of Linux engines since 29: the containerd store, unless the classic one has data.
    pub fn default_store(&mut self, version: &str, files: &Files) {
        let has_classic = files.exists(&format!("{}/image", self.data_root));
        if super::build::major(version) >= 29 && !self.is_store_chosen && !has_classic {
            self.uses_snapshotter = true;
            "overlayfs".clone_into(&mut self.storage_driver);
        }
    }

    /// Adapts the data root and the storage driver to Windows.
    pub(crate) fn move_to_windows(&mut self, files: &Files) {
        if self.data_root == DATA_ROOT {
            windows::DATA_ROOT.clone_into(&mut self.data_root);
        }
        self.data_root = windows::place_of(files, &self.data_root);
        "windowsfilter".clone_into(&mut self.storage_driver);
    }

    /// Returns whether a registry is one of `insecure-registries`.
    pub fn is_insecure(&self, domain: &str) -> bool {
        self.insecure_registries.iter().any(|one| one == domain)
    }

    /// Checks that these settings are compatible with swarm mode.
    ///
    /// # Errors
    ///
    /// Returns dockerd's error message if they are not.
    pub(crate) fn fit_swarm(&self) -> Result<(), &'static str> {
        if self.live_restore {
            return Err("--live-restore daemon configuration is incompatible with swarm mode");
        }
        Ok(())
    }

    /// Parses the result of reading [`Flags::file`]. The file is optional unless `--config-file` is given.
    ///
    /// # Errors
    ///
    /// Returns the error message that dockerd exits with.
    pub fn read(found: Result<Content, Errno>, flags: &Flags) -> Result<Self, String> {
        match found {
            Ok(content) => {
                let bytes = content.whole();
                let text = String::from_utf8_lossy(&bytes);
                // Before version 23, an empty file is an error.
                match text.trim().is_empty() && flags.major < 23 {
                    true => Err(cannot(flags, "EOF")),
                    false => Self::parse(&text, flags),
                }
            }
            Err(Errno::NotFound) if !flags.has("config-file") => Self::parse("", flags),
            Err(errno) => {
                let verb = match errno {
                    Errno::IsDirectory => "read",
                    _ => "open",
                };
                let why = errno.to_string().to_lowercase();
                Err(cannot(flags, &format!("{verb} {}: {why}", flags.file())))
            }
        }
    }

    /// Parses `daemon.json`, which may be empty, and merges it with `flags`.
    ///
    /// # Errors
    ///
    /// Returns the error message that dockerd exits with.
    pub fn parse(text: &str, flags: &Flags) -> Result<Self, String> {
        let mut settings = of_file(text, flags).map_err(|why| cannot(flags, &why))?;
        settings.extend(flags.settings().map(|(key, value)| (key.to_owned(), value)));
        check::values(&settings, flags.major).map_err(|why| {
            let step = "merged configuration validation from file and command line flags failed";
            cannot(flags, &format!("{step}: {why}"))
        })?;
        let settings = Self::of(&settings, flags.major);
        check::labels(&settings.labels)?;
        Ok(settings)
    }

    fn of(settings: &BTreeMap<String, Value>, major: u32) -> Self {
        let text = |key: &str| {
            let text = settings.get(key).and_then(Value::as_str);
            text.filter(|text| !text.is_empty()).map(str::to_owned)
        };
        let list = |key: &str| -> Vec<String> {
            let values = settings.get(key).and_then(Value::as_array);
            let texts = values.into_iter().flatten().filter_map(Value::as_str);
            texts.map(str::to_owned).collect()
        };
        let truth = |key: &str| settings.get(key) == Some(&Value::Bool(true));
        let plain = Self::default();
        let cgroup_driver = list("exec-opts").iter().find_map(|option| {
            option
                .strip_prefix("native.cgroupdriver=")
                .map(str::to_owned)
        });
        let downloads = settings
            .get("max-concurrent-downloads")
            .and_then(Value::as_u64);
        let downloads = downloads.and_then(|number| usize::try_from(number).ok());
        let root = text("data-root").or_else(|| text("graph"));
        let root = root.unwrap_or(plain.data_root);
        let remaps_users = text("userns-remap").is_some();
        let features = settings.get("features");
        let snapshotter = features.and_then(|all| all.get("containerd-snapshotter"));
        let uses_snapshotter = snapshotter == Some(&Value::Bool(true));
        let driver = match uses_snapshotter {
            true => "overlayfs".to_owned(),
            false => plain.storage_driver,
        };
        Self {
            data_root: match remaps_users {
                true => format!("{root}/{REMAPPED}"),
                false => root,
            },
            uses_snapshotter,
            is_store_chosen: snapshotter.is_some()
                || remaps_users
                || text("storage-driver").is_some(),
            remaps_users,
            labels: list("labels"),
            name_servers: list("dns"),
            mirrors: list("registry-mirrors"),
            insecure_registries: list("insecure-registries"),
            log_driver: text("log-driver").unwrap_or(plain.log_driver),
            log_options: texts(settings.get("log-opts")),
            live_restore: truth("live-restore"),
            debug: truth("debug"),
            selinux: truth("selinux-enabled"),
            // Zero counts as not set.
            downloads: downloads
                .filter(|number| *number > 0)
                .unwrap_or(plain.downloads),
            storage_driver: text("storage-driver").unwrap_or(driver),
            cgroup_driver: cgroup_driver.unwrap_or(plain.cgroup_driver),
            address_pools: pools(settings.get("default-address-pools")),
            open_files: settings
                .get("default-ulimits")
                .and_then(|limits| limits["nofile"]["Hard"].as_i64()),
            least_api: text("min-api-version"),
            start_error: startup::error(settings, major),
            has_local_socket: startup::has_local_socket(&list("hosts")),
        }
    }
}

fn cannot(flags: &Flags, why: &str) -> String {
    let path = flags.file();
    format!("unable to configure the Docker daemon with file {path}: {why}")
}

/// Parses the file. Rejects unknown keys, wrong types, and keys that a flag also sets.
fn of_file(text: &str, flags: &Flags) -> Result<BTreeMap<String, Value>, String> {
    let text = text.trim_start_matches('\u{feff}').trim();
    if text.is_empty() {
        return Ok(BTreeMap::new());
    }
    // Some version after 29.7.2 added the prefix `invalid JSON: ` to this error (seen with 29.9.3).
    let value: Value = serde_json::from_str(text).map_err(|error| syntax(text, &error))?;
    let object = match value {
        Value::Object(object) => object,
        Value::Null => return Ok(BTreeMap::new()),
        other => {
            let kind = kind(&other);
            return Err(format!(
                "json: cannot unmarshal {kind} into Go value of type map[string]interface {{}}"
            ));
        }
    };
    let object: BTreeMap<String, Value> = object.into_iter().collect();
    let flat = flatten(&object);
    let unknown = flat.keys().filter(|key| !keys::is_known(flags.major, key));
    let unknown: Vec<&str> = unknown.map(String::as_str).collect();
    if !unknown.is_empty() {
        // The real dockerd lists the keys in arbitrary order.
        return Err(format!(
            "the following directives don't match any configuration option: {}",
            unknown.join(", ")
        ));
    }
    let conflicts = flags.conflicts(&flat);
    if !conflicts.is_empty() {
        return Err(format!(
            "the following directives are specified both as a flag and in the configuration file: {}",
            conflicts.join(", ")
        ));
    }
    for (name, value) in &object {
        if let Some(key) = keys::find(flags.major, name) {
            types::check(key, value, flags.major)?;
        }
    }
    Ok(object)
}

/// Replaces objects that only group settings, such as `proxies`, with their members.
fn flatten(object: &BTreeMap<String, Value>) -> BTreeMap<String, Value> {
    const WHOLE: [&str; 9] = [
        "builder",
        "cluster-store-opts",
        "content-trust",
        "default-network-opts",
        "default-ulimits",
        "features",
        "log-opts",
        "nri-opts",
        "runtimes",
    ];
    let mut flat = BTreeMap::new();
    for (key, value) in object {
        match value {
            Value::Object(inner) if !WHOLE.contains(&key.as_str()) => {
                let inner = inner.iter();
                flat.extend(inner.map(|(key, value)| (key.clone(), value.clone())));
            }
            value => drop(flat.insert(key.clone(), value.clone())),
        }
    }
    flat
}

/// Returns the string members of a JSON object.
fn texts(value: Option<&Value>) -> BTreeMap<String, String> {
    let pairs = value.and_then(Value::as_object).into_iter().flatten();
    let pairs = pairs.filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned())));
    pairs.collect()
}

fn pools(value: Option<&Value>) -> Vec<String> {
    let pools = value.and_then(Value::as_array).into_iter().flatten();
    pools
        .filter_map(|pool| pool.get("base")?.as_str().map(str::to_owned))
        .collect()
}
