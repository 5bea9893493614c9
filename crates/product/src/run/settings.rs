//! The effective settings of a run, derived from the configuration and the command line.

pub(crate) mod node_network;
pub(crate) mod overlay_mtu;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use config::{DrainPolicy, Engines, Flags, Role, Share, Stack, Version};
use configurer::repository::{EngineSource, Installer};
use phase::{Bound, Failure, HostId};
use serde_json::Value;

use crate::facts::{EngineState, Facts, MsrOnHost};
use crate::run::Run;

/// The port of the swarm's control plane.
const SWARM_PORT: u16 = 2377;

/// The engine setting that hosts with SELinux in enforcing mode get by default.
pub(crate) const SELINUX: &str = "selinux-enabled";

impl Run {
    /// Returns the values of `--san`, or the addresses of the managers by default.
    pub fn sans(&self) -> Vec<String> {
        let Some(mke) = &self.config.mke else {
            return Vec::new();
        };
        let given: Vec<String> = mke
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

    /// Returns the install flags, with defaults for `--cloud-provider` and `--san`.
    pub fn install_flags(&self) -> Flags {
        let mut flags = self.given_install_flags();
        if !flags.has("--san") {
            flags.add_first("--san", &self.sans());
        }
        flags
    }

    fn given_install_flags(&self) -> Flags {
        let Some(mke) = &self.config.mke else {
            return Flags::default();
        };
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

    /// Returns the port of the MKE controller, if the cluster has MKE.
    pub fn controller_port(&self) -> Option<u16> {
        self.config.mke.as_ref().map(config::Mke::controller_port)
    }

    /// Returns whether launchpad pulls the MKE images on a host.
    ///
    /// With the vendor's repositories, MKE pulls the images itself when a worker joins. Images from
    /// a custom repository must already exist under the names that MKE expects. Upgrades always
    /// pull in advance, because MKE would only start pulling after the worker is drained.
    pub fn needs_pulled_images(&self, id: HostId, facts: &Facts) -> bool {
        let Some(mke) = &self.config.mke else {
            return false;
        };
        match self.role(id) {
            Role::Manager => true,
            // Windows images are large, and the kubelet times out waiting for them.
            Role::Worker | Role::Msr => {
                facts.is_windows() || mke.has_custom_repo() || self.has_other_release(facts)
            }
        }
    }

    /// Returns whether a host runs an MKE version other than the configured one.
    pub fn has_other_release(&self, facts: &Facts) -> bool {
        let installed = facts.mke.proxy_version.as_deref();
        let installed = installed.and_then(|version| Version::parse(version).ok());
        let both = installed.zip(self.config.mke.as_ref());
        both.is_some_and(|(installed, mke)| installed != mke.version)
    }

    /// Hashes the flags that only apply during installation.
    pub fn install_flags_digest(&self) -> String {
        Self::flags_digest(&self.install_only_flags(&[]))
    }

    pub(crate) fn flags_digest(flags: &[String]) -> String {
        configurer::owned::hash(&flags.join("\n"))
    }

    /// Returns the install flags without those in `except`, and without `--san`, which can change later.
    pub(crate) fn install_only_flags(&self, except: &[&str]) -> Vec<String> {
        let mut flags = self.given_install_flags().without(except).shell_words();
        flags.retain(|flag| !flag.starts_with("--san"));
        flags
    }

    /// Returns the desired contents of daemon.json on a host.
    pub fn daemon_json(&self, id: HostId, facts: &Facts) -> serde_json::Map<String, Value> {
        let mut wanted: serde_json::Map<String, Value> = self
            .host_config(id)
            .mcr_config
            .iter()
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect();
        // Other engines get no defaults, which would restart those that launchpad has not installed.
        if facts.system.selinux_enforcing && self.has(Stack::Mcr) {
            wanted.entry(SELINUX).or_insert(Value::Bool(true));
        }
        if !wanted.contains_key(overlay_mtu::NETWORK_OPTIONS) {
            let setting = overlay_mtu::default_for(self, facts);
            wanted.extend(setting.map(|it| (overlay_mtu::NETWORK_OPTIONS.to_owned(), it)));
        }
        // Writing the default into the file of an existing engine would restart it for nothing.
        let text = facts.files.texts.daemon_json.as_deref().unwrap_or_default();
        let is_default =
            wanted.get(SELINUX) == Some(&Value::Bool(false)) && !text.contains(SELINUX);
        if is_default && facts.engine.state != EngineState::Absent {
            wanted.remove(SELINUX);
        }
        wanted
    }

    pub(crate) fn mask(&self, id: HostId, section: config::Section) -> config::Mask<'_> {
        self.config.mask(self.host_config(id), section)
    }

    pub fn environment(&self, id: HostId) -> BTreeMap<String, String> {
        self.host_config(id)
            .environment
            .iter()
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect()
    }

    /// Returns the source of MCR's packages. Requires a channel.
    pub fn engine_source(&self) -> EngineSource<'_> {
        let channel = self.config.expect_channel();
        EngineSource {
            url: &channel.repo_url,
            channel: &channel.name,
            keys: &channel.repo_keys,
            installer: &self.installer,
        }
    }

    /// Returns the installer for Windows hosts. If it is a local file, its content is loaded.
    pub async fn installer(&self) -> Result<Installer, Failure> {
        let mut installer = self.installer.clone();
        if installer.url.is_none() {
            let path = &self.config.expect_channel().install_url_windows;
            let content = tokio::fs::read(path).await.map_err(|error| {
                Failure::new(format!(
                    "cannot read the installer for Windows hosts, `{path}`"
                ))
                .caused_by(&error)
                .hint("set `spec.mcr.installURLWindows` to a URL, or to an existing file")
            })?;
            installer.content = content.into();
        }
        Ok(installer)
    }

    /// Returns the configured data directory of the engine, or the Linux default.
    pub fn data_root(&self, id: HostId) -> &str {
        let configured = self.host_config(id).mcr_config.get("data-root");
        let configured = configured.and_then(serde_json::Value::as_str);
        configured
            .filter(|path| path.starts_with('/') || path.get(1..2) == Some(":"))
            .unwrap_or(configurer::paths::LINUX.data_root)
    }

    /// Returns the maximum number of unavailable workers. Defaults to 10% of the workers, capped at
    /// five; a cluster should tolerate losing that many.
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

    pub(crate) fn max_unavailable_workers(&self) -> usize {
        self.window().of(self.workers_without_msr().len()).max(1)
    }

    pub fn drain_timeout(&self) -> Duration {
        let configured = self.config.update.drain_timeout;
        self.inputs.drain_timeout.unwrap_or(configured)
    }

    /// Returns whether the operator has said not to wait for the workload with this name.
    pub fn ignores_workload(&self, name: &str) -> bool {
        let mut ignored = self
            .inputs
            .ignored_workloads
            .iter()
            .chain(&self.config.update.ignore_workloads);
        ignored.any(|one| one == name)
    }

    pub fn drain_policy(&self) -> DrainPolicy {
        match self.inputs.forces_drain {
            true => DrainPolicy::Force,
            false => self.config.update.drain_policy,
        }
    }

    /// Returns whether every engine is upgraded to the newest version in its channel.
    pub fn wants_newest_engines(&self) -> bool {
        self.apply_options().forces_upgrade || self.config.update.mcr == Engines::Newest
    }

    /// Returns the published HTTPS port of MSR replicas.
    pub fn replica_port(&self) -> u16 {
        let msr = self.config.msr.as_ref();
        msr.map_or(443, config::Msr::https_port)
    }

    /// Returns the address and port of the swarm's control plane on a host.
    pub fn swarm_address(&self, id: HostId, facts: &Facts) -> String {
        let address = self.advertise_address(id, facts);
        match address.parse::<IpAddr>() {
            Ok(IpAddr::V6(address)) => format!("[{address}]:{SWARM_PORT}"),
            Ok(IpAddr::V4(_)) | Err(_) => format!("{address}:{SWARM_PORT}"),
        }
    }

    pub fn advertise_address(&self, id: HostId, facts: &Facts) -> String {
        let chosen = || Some(node_network::chosen_address(self, id, facts)?.to_string());
        self.host_config(id)
            .swarm_address
            .clone()
            .or_else(chosen)
            .unwrap_or_else(|| facts.network.internal_address.clone())
    }

    /// Returns the MSR configuration, if any host has the role `msr`.
    pub(crate) fn msr(&self) -> Option<&config::Msr> {
        let msr = self.config.msr.as_ref();
        msr.filter(|_| !self.msr_hosts().is_empty())
    }

    /// Returns the name or address at which the configuration lets MSR reach MKE.
    pub(crate) fn mke_host_for_msr(&self) -> Option<String> {
        self.msr()?;
        host_of(&self.config.mke_url()?)
    }

    /// Returns the name in `--dtr-external-url`. Without that flag, MSR's own settings may have any name.
    pub(crate) fn msr_external_host(&self) -> Option<String> {
        self.msr()?.install_flags.value("--dtr-external-url")?;
        host_of(&self.config.msr_url()?)
    }

    /// Returns whether a replica is older than the configured MSR version.
    pub(crate) fn is_msr_outdated(&self, found: Option<&MsrOnHost>) -> bool {
        let installed = found.and_then(|found| Version::parse(found.version.as_deref()?).ok());
        installed.is_some_and(|installed| self.msr().is_some_and(|msr| installed < msr.version))
    }
}

/// Returns the host of a URL, or `None` for a shell expression, which only a host can evaluate.
fn host_of(url: &str) -> Option<String> {
    let url: hyper::Uri = url.parse().ok()?;
    let host = url.host()?.trim_matches(['[', ']']);
    (!host.contains('$')).then(|| host.to_owned())
}
