//! Schema of launchpad.yaml: every key with its type, default, description and an example.
//!
//! This is the single source of truth for the current API version. Each decoder is checked against
//! the block that describes its mapping. The JSON Schema, the reference in `docs/configuration.md`
//! and the suggestions for unknown keys are all generated from this module.
//!
//! - `document`, `host`, `connection`, `products`: the blocks of launchpad.yaml
//! - `compatibility`: the blocks of the `--compatibility` file
//! - `stack`: the levels of software that keys depend on
//! - `secrets`: finds the values of secret keys in a document
//! - `json`: generates the JSON Schema
//! - `markdown`: generates the reference tables

use std::sync::LazyLock;

mod compatibility;
mod connection;
mod document;
mod host;
mod json;
#[cfg(test)]
mod markdown;
mod products;
pub(crate) mod secrets;
mod stack;
pub(crate) mod suggest;
#[cfg(test)]
mod tests;

pub(crate) use compatibility::{COMPATIBILITY, GAP, REGISTRY, RELEASE, TESTED};
pub(crate) use connection::{CONNECTIONS, LOCALHOST, OPEN_SSH, SSH, WIN_RM};
pub(crate) use document::{BACKUP, CLUSTER, DATA, DOCUMENT, KINDS, METADATA, SPEC, UPDATE};
pub(crate) use host::{APPLY_HOOKS, FILE, HOOK_PAIR, HOOKS, HOST, HOST_DEFAULTS};
pub use json::json_schema;
pub(crate) use products::{CLOUD, MCR, MKE, MSR};
pub(crate) use stack::SWARM_KIND;
pub use stack::Stack;

/// A mapping with a fixed set of keys.
#[derive(Debug)]
pub(crate) struct Block {
    /// The name, unique among all blocks.
    pub(crate) name: &'static str,
    /// The title that editors display.
    pub(crate) title: &'static str,
    /// A one-sentence description.
    pub(crate) about: &'static str,
    /// The keys, in the recommended order.
    pub(crate) keys: &'static [Key],
    /// Keys from older API versions or other tools, each with a hint for the user.
    pub(crate) former: &'static [(&'static str, &'static str)],
}

/// The definition of a key in a block.
#[derive(Debug)]
pub(crate) struct Key {
    pub(crate) name: &'static str,
    /// The value type.
    pub(crate) kind: Kind,
    /// A description, as one line of Markdown.
    pub(crate) about: &'static str,
    /// The behaviour if the key is absent.
    pub(crate) absent: Absent,
    /// A valid value, as one line of YAML.
    pub(crate) example: &'static str,
    /// The support status.
    pub(crate) support: Support,
    /// Whether the value may be null.
    pub(crate) may_be_empty: bool,
    /// Whether the key is treated as unknown in old documents. Old releases ignored unknown keys,
    /// so such a document may use the same name for another purpose.
    pub(crate) is_newer: bool,
    /// Whether the value is specific to one block and therefore cannot be set as a shared default.
    pub(crate) is_own: bool,
    /// The software without which the key is an error.
    pub(crate) needs: Stack,
}

/// The type of a value.
#[derive(Debug)]
pub(crate) enum Kind {
    /// Any string.
    Text,
    /// A string that must not appear in any output.
    Secret,
    /// Exactly this string. Environment variables are not allowed.
    Constant(&'static str),
    /// One of these strings. Environment variables are not allowed.
    Fixed(&'static [&'static str]),
    /// One of these strings.
    Word(&'static [&'static str]),
    /// A cluster name, which is also used as a directory name.
    ClusterName,
    /// The short name of a host.
    HostName,
    /// A host name or an IP address, without a port.
    Address,
    /// A host name, an IP address or an ssh_config alias.
    Alias,
    /// A login user name.
    User,
    /// A string of at least three characters.
    LongText,
    Url,
    /// A package repository channel.
    Channel,
    Version,
    /// A local path that is not accessed during loading.
    Path,
    /// A local file that is read during loading.
    File,
    /// The absolute path of a file on a host.
    HostPath,
    /// Permission bits, in octal.
    Mode,
    /// A boolean.
    Switch,
    /// An integer in this inclusive range.
    Number(u32, u32),
    /// A count or a percentage.
    Share,
    /// A duration such as `10m`.
    Duration,
    /// A list of strings.
    Texts,
    /// A list of package names, each with an optional version.
    Packages,
    /// A list of OpenPGP key fingerprints.
    Fingerprints,
    /// A list of full ids of swarm nodes.
    NodeIds,
    /// The SHA-256 checksum of a file.
    Sha256,
    /// A list of command-line flags.
    Flags,
    /// A mapping with arbitrary keys and values.
    Free,
    /// A mapping of environment variable names to values.
    Variables,
    /// A mapping of label keys to values.
    Labels,
    /// A mapping of `ssh` options, each with one value or a list of values.
    Options,
    /// A nested block.
    One(&'static Block),
    /// A list of blocks.
    Many(&'static Block),
    /// Shared defaults for blocks of one type. Accepts all keys except those marked `is_own`.
    Shared(&'static Block),
}

/// The behaviour if a key is absent.
#[derive(Debug)]
pub(crate) enum Absent {
    /// The key is required.
    Required,
    /// The key is required, except with `kind: swarm`.
    RequiredForMke,
    /// The key has no default.
    Nothing,
    /// The key defaults to this YAML value.
    Value(&'static str),
    /// A description of a default that is not a fixed value.
    Described(&'static str),
}

/// The support status of a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Support {
    /// Fully supported.
    Used,
    /// Supported, but a better alternative exists.
    Deprecated,
    /// Accepted and ignored.
    NoEffect,
}

/// Defines an optional key.
const fn key(name: &'static str, kind: Kind, about: &'static str) -> Key {
    Key {
        name,
        kind,
        about,
        absent: Absent::Nothing,
        example: "",
        support: Support::Used,
        may_be_empty: true,
        is_newer: false,
        is_own: false,
        needs: Stack::Swarm,
    }
}

/// Defines a boolean key that defaults to false.
const fn switch(name: &'static str, about: &'static str) -> Key {
    key(name, Kind::Switch, about)
        .value("false")
        .example("true")
}

impl Key {
    const fn required(mut self) -> Self {
        self.absent = Absent::Required;
        self.may_be_empty = false;
        self
    }

    const fn required_for_mke(mut self) -> Self {
        self.absent = Absent::RequiredForMke;
        self.may_be_empty = false;
        self
    }

    const fn needs(mut self, stack: Stack) -> Self {
        self.needs = stack;
        self
    }

    const fn newer(mut self) -> Self {
        self.is_newer = true;
        self
    }

    const fn own(mut self) -> Self {
        self.is_own = true;
        self
    }

    const fn never_empty(mut self) -> Self {
        self.may_be_empty = false;
        self
    }

    const fn value(mut self, yaml: &'static str) -> Self {
        self.absent = Absent::Value(yaml);
        self
    }

    const fn otherwise(mut self, phrase: &'static str) -> Self {
        self.absent = Absent::Described(phrase);
        self
    }

    const fn example(mut self, yaml: &'static str) -> Self {
        self.example = yaml;
        self
    }

    const fn support(mut self, support: Support) -> Self {
        self.support = support;
        self
    }

    /// Returns whether the value must not appear in any output.
    pub(crate) fn is_secret(&self) -> bool {
        matches!(self.kind, Kind::Secret)
    }

    /// Returns the nested block, if any.
    pub(crate) fn block(&self) -> Option<&'static Block> {
        match self.kind {
            Kind::One(block) | Kind::Many(block) => Some(block),
            _ => None,
        }
    }
}

impl Block {
    /// Looks up a key by name.
    pub(crate) fn key(&self, name: &str) -> Option<&'static Key> {
        self.keys.iter().find(|key| key.name == name)
    }
}

/// A key together with the path of its block, such as `spec.hosts[].ssh`.
pub(crate) struct Placed {
    /// The block that contains the key.
    pub(crate) block: &'static Block,
    /// The path of the block. Empty at the top level.
    pub(crate) parent: String,
    pub(crate) key: &'static Key,
}

impl Placed {
    /// Returns the full path of the key, such as `spec.hosts[].ssh.port`.
    pub(crate) fn path(&self) -> String {
        crate::text::node::key_path(&self.parent, self.key.name)
    }
}

/// Returns all keys of the schema, without descending into recursive blocks such as `bastion`.
pub(crate) fn all_keys() -> &'static [Placed] {
    static ALL: LazyLock<Vec<Placed>> = LazyLock::new(|| {
        let mut found = Vec::new();
        walk(&DOCUMENT, "", &mut Vec::new(), &mut found);
        found
    });
    &ALL
}

fn walk(
    block: &'static Block,
    parent: &str,
    above: &mut Vec<&'static str>,
    found: &mut Vec<Placed>,
) {
    above.push(block.name);
    for key in block.keys {
        let placed = Placed {
            block,
            parent: parent.to_owned(),
            key,
        };
        let mut path = placed.path();
        found.push(placed);
        let Some(below) = key.block() else { continue };
        if matches!(key.kind, Kind::Many(_)) {
            path.push_str("[]");
        }
        if !above.contains(&below.name) {
            walk(below, &path, above, found);
        }
    }
    above.pop();
}
