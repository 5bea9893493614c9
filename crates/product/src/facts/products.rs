//! Facts about MKE, MSR and their installers on one host.

use std::collections::BTreeMap;

use config::Agreement;
use phase::Known;
use serde::Serialize;

use crate::tool::names::{MKE_ETCD, MKE_KUBELET};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct MkeOnHost {
    /// The image tag of the running proxy container.
    pub proxy_version: Option<String>,
    /// The image tag of the running kubelet container.
    #[serde(skip)]
    pub kubelet_version: Option<String>,
    /// The version that the manager agent service deploys. Only set on managers.
    #[serde(skip)]
    pub deployed_version: Option<String>,
    /// The id of that service.
    #[serde(skip)]
    pub agent_service: Option<String>,
    /// The number of running MKE agents. Two agents run during the handover between versions.
    #[serde(skip)]
    pub agents: usize,
    /// The names of all MKE containers, plus at most one Kubernetes container.
    pub containers: Vec<String>,
    /// An MKE container that started less than ten minutes ago.
    #[serde(skip)]
    pub recently_started: Option<String>,
    /// The swarm services of MKE, without Interlock. Only set on managers.
    pub services: Vec<String>,
    /// Whether any service or container is named `ucp-*`, even one that is not a part of MKE.
    #[serde(skip)]
    pub has_prefixed_names: bool,
    /// The HTTP status of `/_ping` on this host, if the controller responded.
    pub ping: Option<u16>,
    /// Whether the port of the controller refused the connection.
    #[serde(skip)]
    pub is_port_closed: bool,
    /// Whether a containerd task of MKE runs.
    #[serde(skip)]
    pub has_task: bool,
    /// The URL of an external CA of the swarm that belongs to MKE. Only set on managers.
    #[serde(skip)]
    pub swarm_ca_url: Option<String>,
    /// Whether the data directory has a volume of the controller. Only read for `kind: swarm`.
    #[serde(skip)]
    pub has_controller_volume: bool,
    /// Whether the container of etcd exists, but is stopped or paused.
    #[serde(skip)]
    pub is_etcd_stopped: bool,
    /// `ProductLicense` of a manager's engine.
    #[serde(skip)]
    pub license: Option<String>,
    /// The certificates of the CAs for etcd and for clients, as PEM. Only read by `status`.
    #[serde(skip)]
    pub authorities: [Option<String>; 2],
}

/// Whether MKE has the configured license and settings.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct MkeInputs {
    pub license: Agreement,
    pub settings: Agreement,
}

impl MkeOnHost {
    /// Returns whether the host has a container of etcd, even a stopped one.
    pub(crate) fn has_etcd(&self) -> bool {
        self.containers.iter().any(|name| name == MKE_ETCD)
    }

    /// Returns whether the host has a kubelet container, even a stopped one.
    pub(crate) fn has_kubelet(&self) -> bool {
        self.containers.iter().any(|name| name == MKE_KUBELET)
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct MsrOnHost {
    /// The replica id.
    pub replica: Option<Known<String>>,
    pub version: Option<String>,
    #[serde(skip)]
    pub containers: usize,
    /// The HTTP status of `/_ping`, if the replica responded.
    #[serde(skip)]
    pub ping: Option<u16>,
    /// The published HTTPS port, while the replica is running.
    #[serde(skip)]
    pub port: Option<u16>,
}

/// Why an MSR replica does not report the health of the other replicas.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MsrProblem {
    /// The replica reports that it is unavailable, for example after losing its quorum.
    #[error("{0}")]
    CannotServe(String),
    #[error("it does not accept the MKE admin credentials")]
    Login,
    /// The replica does not respond, or the response is not from MSR.
    #[error("{0}")]
    Silent(String),
}

impl MsrOnHost {
    #[expect(clippy::ref_option, reason = "serde hands over the field")]
    pub(super) fn is_nothing(found: &Option<Self>) -> bool {
        found.as_ref().is_none_or(|found| *found == Self::default())
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct InstallerContainer {
    pub id: String,
    pub running: bool,
    /// Only meaningful after the container has exited.
    pub exit_code: i64,
    pub labels: BTreeMap<String, String>,
}

impl InstallerContainer {
    /// Returns whether the installer died without reaching a result. The engine reports 255 after a
    /// power loss, and 137 or 143 if it stopped the container.
    pub fn was_killed(&self) -> bool {
        !self.running && matches!(self.exit_code, 137 | 143 | 255)
    }

    /// Returns the value of a label, or `unknown` if it is missing. Labels are missing if launchpad
    /// did not start the container.
    pub fn label(&self, name: &str) -> &str {
        self.labels.get(name).map_or("unknown", String::as_str)
    }
}
