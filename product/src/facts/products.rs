//! The facts of MKE, MSR and their installers on one host.

use std::collections::BTreeMap;

use phase::Known;
use serde::{Serialize, Serializer};

use crate::tool::MKE;

/// MKE on one host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct MkeOnHost {
    /// Version of the running proxy container: the tag of its image.
    pub proxy_version: Option<String>,
    /// The release that the swarm service of the managers' agents deploys; managers only.
    #[serde(skip)]
    pub deployed_version: Option<String>,
    /// How many agents of MKE run: two while one release takes over from another.
    #[serde(skip)]
    pub agents: usize,
    /// Names of the containers of MKE, and of one that Kubernetes runs, if there is any.
    pub containers: Vec<String>,
    /// Names of the swarm services that begin with `ucp-`; managers only.
    pub services: Vec<String>,
    /// HTTP status of `/_ping` on this host, where a manager answered at all.
    pub ping: Option<u16>,
}

/// MSR on one host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct MsrOnHost {
    /// Id of its replica.
    pub replica: Option<Known<String>>,
    /// Version of its replica.
    pub version: Option<String>,
    /// How many containers of MSR there are.
    #[serde(skip)]
    pub containers: usize,
    /// HTTP status of `/_ping`, where a replica answered at all.
    #[serde(skip)]
    pub ping: Option<u16>,
    /// The port of the host by which it is reached, while it runs.
    #[serde(skip)]
    pub port: Option<u16>,
}

/// Why a replica of MSR does not tell how the others are.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MsrTrouble {
    /// It answers that it cannot serve, as one does that half of the others have left.
    #[error("{0}")]
    CannotServe(String),
    /// It does not let the administrator in.
    #[error("it does not accept the name and the password of MKE's administrator")]
    Login,
    /// It does not answer, or not as MSR does.
    #[error("{0}")]
    Silent(String),
}

impl MsrOnHost {
    #[expect(clippy::ref_option, reason = "serde hands over the field")]
    pub(super) fn is_nothing(found: &Option<Self>) -> bool {
        found.as_ref().is_none_or(|found| *found == Self::default())
    }
}

/// The container of a vendor's installer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct InstallerContainer {
    /// Id of the container.
    pub id: String,
    /// Whether it is still running.
    pub running: bool,
    /// Its exit status, once it has ended.
    pub exit_code: i64,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
}

impl InstallerContainer {
    /// Returns a label; `unknown` where it has none of that name: somebody else has started it.
    pub fn label(&self, name: &str) -> &str {
        self.labels.get(name).map_or("unknown", String::as_str)
    }
}

pub(crate) fn installer_of_mke<S: Serializer>(
    installers: &BTreeMap<&'static str, InstallerContainer>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    installers.get(MKE.container).serialize(serializer)
}
