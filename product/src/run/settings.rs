//! The effective settings of a run, derived from the configuration and the command line.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use config::{DrainPolicy, Engines, Flags, Role, Share, Version};
use configurer::repository::{EngineSource, Installer};
use phase::{Bound, Failure, HostId};
use serde_json::Value;

use crate::facts::{Facts, MsrOnHost};
use crate::run::Run;
use crate::tool::MKE;

/// The port of the swarm's control plane.
const SWARM_PORT: u16 = 2377;

impl Run {
    /// Returns the names by which the cluster is reached: those of `--san`, else the addresses of
    /// the managers.
    pub fn sans(&self) -> Vec<String> {
        let given: Vec<String> = self
            .config
            .mke
            .install_flags
            .values("--san")
            .into_iter()
            .flat_map(|value| value.split(','))
            .map(|value| value.trim().to_owned())
            .filter(|value| !value.is_empty())
            .collect();
        if !given.is_empty() {
            return given;
        }
        self.managers()
            .into_iter()
            .map(|id| self.host_config(id).address().to_owned())
            .collect()
    }

    /// Returns the flags of the installer, with the cloud and the default names of the cluster where
    /// none are given.
    pub fn install_flags(&self) -> Flags {
        let mut flags = self.given_install_flags();
        if !flags.has("--san") {
            flags.add_first("--san", &self.sans());
        }
        flags
    }

    fn given_install_flags(&self) -> Flags {
        let mke = &self.config.mke;
        let mut flags = mke.install_flags.clone();
        if let Some(cloud) = mke
            .cloud
            .as_ref()
            .filter(|_| !flags.has("--cloud-provider"))
        {
            flags.add_first("--cloud-provider", std::slice::from_ref(&cloud.provider));
        }
        flags
    }

    /// Returns the image of the installer of the version of MKE that is wanted.
    pub fn mke_installer(&self) -> String {
        MKE.image(&self.config.mke.image_repo, &self.config.mke.version)
    }

    /// Returns whether launchpad pulls the images of MKE to a host.
    ///
    /// With the vendor's repositories MKE itself pulls on workers that join; from a custom repository the
    /// images have to be there under the names that MKE knows them by. For an upgrade they have to be there
    /// in any case: MKE would pull them when the worker is empty already.
    pub fn needs_pulled_images(&self, id: HostId, facts: &Facts) -> bool {
        match self.role(id) {
            Role::Manager => true,
            // Those for Windows are large, and a kubelet there waits for them in vain.
            Role::Worker | Role::Msr => {
                facts.is_windows()
                    || self.config.mke.has_custom_repo()
                    || self.has_other_release(facts)
            }
        }
    }

    /// Returns whether a host runs another release of MKE than the one that is wanted.
    pub fn has_other_release(&self, facts: &Facts) -> bool {
        let installed = facts.mke.proxy_version.as_deref();
        let installed = installed.and_then(|version| Version::parse(version).ok());
        installed.is_some_and(|version| version != self.config.mke.version)
    }

    /// Returns a hash of the flags that only an install reads; names of the cluster are left out,
    /// as they can be changed later.
    pub fn install_flags_digest(&self) -> String {
        self.install_flags_digest_without(&[])
    }

    /// Returns that hash as it was before these flags were added.
    pub fn install_flags_digest_without(&self, names: &[&str]) -> String {
        let text: Vec<String> = self
            .given_install_flags()
            .without(names)
            .shell_words()
            .into_iter()
            .filter(|flag| !flag.starts_with("--san"))
            .collect();
        configurer::owned::hash(&text.join("\n"))
    }

    /// Returns what the engine's configuration file shall say on a host.
    pub fn daemon_json(&self, id: HostId, facts: &Facts) -> serde_json::Map<String, Value> {
        let mut wanted: serde_json::Map<String, Value> = self
            .host_config(id)
            .mcr_config
            .iter()
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect();
        if facts.system.selinux_enforcing {
            wanted.entry("selinux-enabled").or_insert(Value::Bool(true));
        }
        wanted
    }

    /// Returns the environment of a host.
    pub fn environment(&self, id: HostId) -> BTreeMap<String, String> {
        self.host_config(id)
            .environment
            .iter()
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect()
    }

    /// Returns where engines come from.
    pub fn engine_source(&self) -> EngineSource<'_> {
        let mcr = &self.config.mcr;
        EngineSource {
            url: &mcr.repo_url,
            channel: &mcr.channel,
            keys: &mcr.repo_keys,
            installer: &self.installer,
        }
    }

    /// Returns the installer for Windows hosts, with its content if this machine has it.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be read.
    pub async fn installer(&self) -> Result<Installer, Failure> {
        let mut installer = self.installer.clone();
        if installer.url.is_none() {
            let path = &self.config.mcr.install_url_windows;
            let content = tokio::fs::read(path).await.map_err(|error| {
                Failure::new(format!(
                    "cannot read the installer for Windows hosts, `{path}`"
                ))
                .caused_by(&error)
                .hint("set `spec.mcr.installURLWindows` to a URL, or to a file that is there")
            })?;
            installer.content = content.into();
        }
        Ok(installer)
    }

    /// Returns where the engine of a host keeps its data, as far as the configuration says it.
    pub fn data_root(&self, id: HostId) -> &str {
        let configured = self.host_config(id).mcr_config.get("data-root");
        let configured = configured.and_then(serde_json::Value::as_str);
        configured
            .filter(|path| path.starts_with('/') || path.get(1..2) == Some(":"))
            .unwrap_or(configurer::paths::LINUX.data_root)
    }

    /// Returns how many workers may be unavailable at the same time: a tenth of them unless told, but not more
    /// than five, which is what a cluster should be able to lose.
    pub fn window(&self) -> Bound {
        let configured = self.config.update.max_unavailable;
        let configured = configured.map(|share| match share {
            Share::Hosts(hosts) => Bound::Hosts(hosts as usize),
            Share::Percent(percent) => Bound::Percent(percent),
        });
        let tenth = self.workers_without_msr().len() / 10;
        let careful = Bound::Hosts(tenth.clamp(1, 5));
        let wanted = self.inputs.max_unavailable.or(configured);
        wanted.unwrap_or(careful)
    }

    /// Returns how long a worker may take to be empty.
    pub fn drain_timeout(&self) -> Duration {
        let configured = self.config.update.drain_timeout;
        self.inputs.drain_timeout.unwrap_or(configured)
    }

    /// Returns what happens to a worker that is not empty by then.
    pub fn drain_policy(&self) -> DrainPolicy {
        match self.inputs.forces_drain {
            true => DrainPolicy::Force,
            false => self.config.update.drain_policy,
        }
    }

    /// Returns whether every engine is upgraded to the newest of its channel.
    pub fn wants_newest_engines(&self) -> bool {
        self.inputs.forces_upgrade || self.config.update.mcr == Engines::Newest
    }

    /// Returns the port by which a replica of MSR is reached on its host.
    pub fn replica_port(&self) -> u16 {
        let msr = self.config.msr.as_ref();
        msr.map_or(443, config::Msr::https_port)
    }

    /// Returns the address by which other nodes reach the swarm's control plane on this host.
    pub fn swarm_address(&self, id: HostId, facts: &Facts) -> String {
        let address = self.advertise_address(id, facts);
        match address.parse::<IpAddr>() {
            Ok(IpAddr::V6(address)) => format!("[{address}]:{SWARM_PORT}"),
            Ok(IpAddr::V4(_)) | Err(_) => format!("{address}:{SWARM_PORT}"),
        }
    }

    /// Returns the address by which this host is known in the swarm.
    pub fn advertise_address(&self, id: HostId, facts: &Facts) -> String {
        self.host_config(id)
            .swarm_address
            .clone()
            .unwrap_or_else(|| facts.network.internal_address.clone())
    }

    /// Returns the configuration of MSR, if any host has the role `msr`.
    pub(crate) fn msr(&self) -> Option<&config::Msr> {
        let msr = self.config.msr.as_ref();
        msr.filter(|_| !self.msr_hosts().is_empty())
    }

    /// Returns whether a replica is older than the configured version of MSR.
    pub(crate) fn is_msr_outdated(&self, found: Option<&MsrOnHost>) -> bool {
        let installed = found.and_then(|found| Version::parse(found.version.as_deref()?).ok());
        installed.is_some_and(|installed| self.msr().is_some_and(|msr| installed < msr.version))
    }
}
