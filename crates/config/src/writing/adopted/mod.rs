//! Writes the configuration of a running cluster for `launchpad init --from-cluster`.
//!
//! The values come from hosts, and may contain secrets. The text never does.
//!
//! - `configurable`: tests whether a value survives being written and loaded
//! - `variables`: replaces secrets with variables
//! - `shared`: moves the values that hosts share to `hostDefaults`
//! - `write`: renders the document

mod configurable;
mod shared;
mod variables;
mod write;

use std::collections::BTreeMap;

use endpoint::SshEndpoint;
use serde_json::Value as Json;

pub use configurable::is_configurable;
pub use variables::Variable;

use crate::model::host::Role;

/// The configuration of a running cluster. It has no `Debug`, because it may contain secrets.
#[derive(Clone, Default)]
pub struct Adopted {
    /// `None` if the cluster has no recorded name, and none was given.
    pub name: Option<String>,
    pub hosts: Vec<AdoptedHost>,
    /// The channel of MCR. `None` for a plain swarm with other engines.
    pub channel: Option<String>,
    /// The engine packages for new hosts, if there is no channel and the default does not fit.
    pub packages: Vec<String>,
    /// The base URL of the package repositories, unless it is the vendor's.
    pub repo_url: Option<String>,
    /// The flags of `docker swarm init` that differ from the defaults, as far as they are read.
    pub swarm_flags: Vec<String>,
    /// `None` for a plain swarm.
    pub mke_version: Option<String>,
    pub mke_flags: Vec<String>,
    /// The MKE admin user name. The password is read from a variable.
    pub administrator: Option<String>,
    pub msr: Option<AdoptedMsr>,
    /// Differences between the cluster and the file that concern no listed host.
    pub notes: Vec<String>,
}

/// The settings of a running MSR.
#[derive(Debug, Clone)]
pub struct AdoptedMsr {
    pub version: String,
    pub flags: Vec<String>,
    pub has_sequential_ids: bool,
}

/// One host of a running cluster.
#[derive(Clone)]
pub struct AdoptedHost {
    pub role: Role,
    /// The host name of the node. It names the host if it is valid and unique.
    pub hostname: String,
    pub ssh: SshEndpoint,
    pub private_interface: Option<String>,
    pub swarm_address: Option<String>,
    /// The value of `mcrupgradeskip`.
    pub keeps_engine: bool,
    pub mcr_config: Settings,
    pub environment: Settings,
    pub labels: Settings,
    /// The files that launchpad has created, and would remove unless they are listed.
    pub files: Vec<String>,
    /// What the user has to do before the entry is complete.
    pub to_do: Option<String>,
    /// Differences between the host and its entry.
    pub notes: Vec<String>,
}

/// The value of `mcrConfig`, `environment` or `labels`.
#[derive(Clone, PartialEq, Eq)]
pub enum Settings {
    /// The values that the host has.
    Known(BTreeMap<String, Json>),
    /// The values are unknown, and the host gets the defaults.
    Inherited,
    /// The values are unknown, and the host is exempt from the defaults.
    Unmanaged,
}

/// A generated configuration.
#[derive(Debug, Clone)]
pub struct Written {
    pub text: String,
    /// The variables that stand for secrets in the text.
    pub variables: Vec<Variable>,
}

impl Adopted {
    /// Returns the configuration as YAML, with variables in place of secrets.
    pub fn into_yaml(mut self) -> Written {
        let variables = variables::hide_secrets(&mut self);
        Written {
            text: write::document(&self, &variables),
            variables,
        }
    }
}
