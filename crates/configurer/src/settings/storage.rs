//! The engine's storage settings, and the engine data that exists on a host.

use std::collections::BTreeMap;

use serde_json::Value;

/// The storage settings of an engine. `None` means unset.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Settings {
    /// `data-root`, or its old name `graph`.
    pub data_root: Option<String>,
    /// `userns-remap`.
    pub userns_remap: Option<String>,
    /// `storage-driver`.
    pub driver: Option<String>,
    /// `features.containerd-snapshotter`.
    pub containerd_store: Option<bool>,
    /// The keys whose flags are in `ExecStart`. They must not be in the file, too.
    pub flag_keys: Vec<&'static str>,
}

impl Settings {
    /// Parses the content of `daemon.json`. Returns `None` if it is not JSON.
    pub fn of_file(text: Option<&str>) -> Option<Self> {
        let text = text.map(|text| text.trim_start_matches('\u{feff}'));
        let Some(text) = text.filter(|text| !text.trim().is_empty()) else {
            return Some(Self::default());
        };
        let file: Value = serde_json::from_str(text).ok()?;
        let text = |key: &str| {
            let value = file[key].as_str().filter(|value| !value.is_empty());
            value.map(str::to_owned)
        };
        Some(Self {
            data_root: text("data-root").or_else(|| text("graph")),
            userns_remap: text("userns-remap"),
            driver: text("storage-driver"),
            containerd_store: file["features"]["containerd-snapshotter"].as_bool(),
            flag_keys: Vec::new(),
        })
    }

    /// Parses the flags in a service definition. The last occurrence of a flag wins.
    fn of_service(lines: &[&str]) -> Self {
        let lines = lines.iter().map(|line| line.trim());
        let lines = lines.filter(|line| !line.starts_with(['#', ';']));
        // An empty `ExecStart=` discards the command lines before it.
        let mut lines: Vec<&str> = lines.collect();
        if let Some(reset) = lines.iter().rposition(|line| *line == "ExecStart=") {
            lines.drain(..reset);
        }
        let start = lines.iter().filter(|line| line.starts_with("ExecStart="));
        let flag_keys = start
            .flat_map(|line| line.split([' ', '=']))
            .filter_map(|word| match word {
                "-H" | "--host" => Some("hosts"),
                _ => ["containerd", "data-root", "storage-driver", "userns-remap"]
                    .into_iter()
                    .find(|key| word.strip_prefix("--") == Some(key)),
            })
            .collect();
        let is_other_command =
            |line: &str| line.starts_with("Exec") && !line.starts_with("ExecStart=");
        let words: Vec<&str> = lines
            .into_iter()
            .filter(|line| !is_other_command(line))
            .flat_map(|line| line.split([' ', '\t', '=', '"', '\'', '\\']))
            .filter(|word| !word.is_empty())
            .collect();
        let flag = |names: &[&str]| {
            let pair = words.windows(2).rfind(|pair| names.contains(&pair[0]));
            pair.map(|pair| pair[1].to_owned())
        };
        Self {
            data_root: flag(&["--data-root", "--graph", "-g"]),
            userns_remap: flag(&["--userns-remap"]),
            driver: flag(&["--storage-driver", "-s"]),
            containerd_store: flag(&["containerd-snapshotter"]).map(|value| value != "false"),
            flag_keys,
        }
    }

    /// Fills unset settings from `other`.
    #[must_use]
    pub fn or(self, other: &Self) -> Self {
        Self {
            data_root: self.data_root.or_else(|| other.data_root.clone()),
            userns_remap: self.userns_remap.or_else(|| other.userns_remap.clone()),
            driver: self.driver.or_else(|| other.driver.clone()),
            containerd_store: self.containerd_store.or(other.containerd_store),
            flag_keys: self.flag_keys,
        }
    }
}

/// The flags of the engine's service, and the contents of the inspected data directories.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Layout {
    /// The settings that the service passes as flags.
    pub flags: Settings,
    /// The inspected directories, keyed by the requested path.
    pub directories: BTreeMap<String, Directory>,
}

/// A candidate data directory.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Directory {
    /// The path with symbolic links resolved.
    pub path: String,
    /// The swarm node states that are stored in the directory.
    pub nodes: Vec<NodeState>,
}

/// The state of a swarm node on disk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeState {
    /// Whether the state was written with `userns-remap` enabled.
    pub is_remapped: bool,
    /// The storage drivers that have images in the same data directory.
    pub drivers: Vec<String>,
}

impl Layout {
    /// Parses the output of [`read_storage`](crate::platform::EngineOps::read_storage) for `paths`.
    pub fn parse(output: &str, paths: &[String]) -> Self {
        let mut service = Vec::new();
        let mut directories: Vec<Directory> = Vec::new();
        for (kind, rest) in output.lines().filter_map(|line| line.split_once(' ')) {
            match (kind, directories.last_mut()) {
                ("service", _) => service.push(rest),
                ("directory", _) => directories.push(Directory {
                    path: rest.to_owned(),
                    nodes: Vec::new(),
                }),
                ("node", Some(directory)) => directory.nodes.push(NodeState {
                    is_remapped: rest != directory.path,
                    drivers: Vec::new(),
                }),
                ("driver", Some(directory)) => {
                    if let Some(node) = directory.nodes.last_mut() {
                        node.drivers.push(rest.to_owned());
                    }
                }
                _ => {}
            }
        }
        Self {
            flags: Settings::of_service(&service),
            directories: paths.iter().cloned().zip(directories).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignores_overridden_and_commented_out_flags() {
        let flags = Settings::of_service(&[
            "ExecStart=/usr/bin/dockerd --userns-remap=default",
            "ExecStart=",
            "ExecStart=/usr/bin/dockerd \\",
            "  --data-root=/data $DOCKER_OPTS",
            "ExecReload=/bin/kill -s HUP $MAINPID",
            "#DOCKER_OPTS=\"-g /old\"",
        ]);

        let expected = Settings {
            data_root: Some("/data".to_owned()),
            ..Settings::default()
        };
        assert_eq!(flags, expected);
    }
}
