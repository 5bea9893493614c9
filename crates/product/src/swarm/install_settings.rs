//! Detects changes of the settings that only an install reads.
//!
//! A node label holds the digest of each setting. New managers and replicas get a copy, so the record
//! outlives the host that ran the installer. Without a record, as on a cluster that an earlier release
//! installed, the configured value counts as the installed one.

use std::collections::BTreeMap;

use config::{Flags, Role, Suggest};
use phase::{Finding, HostId, Known};
use rig::hash::sha256;
use secrecy::{ExposeSecret as _, SecretString};
use serde_json::json;

use crate::check_id::CheckId;
use crate::facts::Node;
use crate::run::{Hosts, Run};

/// The label value with which an administrator confirms that the cluster has the configured value.
const ACCEPT: &str = "accept";

/// The label value of a setting that is not configured.
const NONE: &str = "none";

/// Number of hexadecimal digits of a digest: enough to detect an edit.
const DIGITS: usize = 8;

struct Setting {
    label: &'static str,
    /// The keys, for messages.
    keys: &'static str,
    /// The role of the nodes that have the label.
    role: Role,
    /// Returns the value, without passwords and without differences of format.
    value: fn(&Run) -> Vec<String>,
    /// How to change the setting in a running cluster.
    procedure: &'static str,
}

/// The label for the flags of MKE, whose hash the install also writes to `owned.json`.
const MKE_FLAGS: &str = "com.mirantis.launchpad.installed.mke-flags";

const SETTINGS: [Setting; 6] = [
    Setting {
        label: MKE_FLAGS,
        keys: "`spec.mke.installFlags` (apart from `--san`) or `spec.mke.cloud.provider`",
        role: Role::Manager,
        value: |run| vec![run.install_flags_digest()],
        procedure: "undo the change, or make it in the web interface of MKE, under Admin Settings; some \
                    settings, such as the network of pods, cannot be changed",
    },
    Setting {
        label: "com.mirantis.launchpad.installed.mke-license",
        keys: "the license in `spec.mke.licenseFilePath`",
        role: Role::Manager,
        value: |run| lines(run.config.mke.license.as_ref()),
        procedure: "upload the license in the web interface of MKE, under Admin Settings > License",
    },
    Setting {
        label: "com.mirantis.launchpad.installed.mke-config",
        keys: "`spec.mke.configData` or `configFile`",
        role: Role::Manager,
        value: |run| lines(run.config.mke.config_data.as_ref()),
        procedure: "make the change in the web interface of MKE, under Admin Settings, or edit the \
                    configuration with GET and PUT of `/api/ucp/config-toml`",
    },
    Setting {
        label: "com.mirantis.launchpad.installed.swarm-flags",
        keys: "`spec.mcr.swarmInstallFlags`",
        role: Role::Manager,
        value: |run| sorted(&run.config.mcr.swarm_install_flags),
        procedure: "make the change with `docker swarm update` on a manager; address pools and the data \
                    path port cannot be changed",
    },
    Setting {
        label: "com.mirantis.launchpad.installed.swarm-commands",
        keys: "`spec.mcr.swarmUpdateCommands`",
        role: Role::Manager,
        value: |run| run.config.mcr.swarm_update_commands.clone(),
        procedure: "run the new commands with `docker` on a manager",
    },
    Setting {
        label: "com.mirantis.launchpad.installed.msr-flags",
        keys: "`spec.msr.installFlags`",
        role: Role::Msr,
        value: |run| {
            let flags = run.config.msr.as_ref().map(|msr| &msr.install_flags);
            flags.map_or_else(Vec::new, |flags| sorted(&flags.without(&MSR_OTHER_FLAGS)))
        },
        procedure: "upload a new license in the web interface of MSR, under System > General; make other \
                    changes with `reconfigure` of the MSR installer",
    },
];

/// The flags of MSR that are not recorded: those that configure a run of the installer and not MSR,
/// and the port, which is compared with that of each replica.
const MSR_OTHER_FLAGS: [&str; 8] = [
    "--ucp-url",
    "--ucp-username",
    "--ucp-password",
    "--ucp-ca",
    "--ucp-insecure-tls",
    "--debug",
    "--skip-network-test",
    "--replica-https-port",
];

fn lines(text: Option<&SecretString>) -> Vec<String> {
    let lines = text.iter().flat_map(|text| text.expose_secret().lines());
    let lines = lines.map(str::trim).filter(|line| !line.is_empty());
    lines.map(str::to_owned).collect()
}

fn sorted(flags: &Flags) -> Vec<String> {
    let mut words = flags.shell_words();
    words.sort();
    words
}

impl Setting {
    /// Returns the digest of a value, salted with the id of the swarm. Returns `None` while that id
    /// is unknown.
    fn digest(&self, hosts: &Hosts, value: &[String]) -> Option<String> {
        let salt = hosts.cluster.swarm_id.as_ref().and_then(Known::get)?;
        if value.is_empty() {
            return Some(NONE.to_owned());
        }
        let mut digest = sha256(json!([salt, self.label, value]).to_string());
        digest.truncate(DIGITS);
        Some(digest)
    }

    fn configured(&self, hosts: &Hosts) -> Option<String> {
        self.digest(hosts, &(self.value)(&hosts.run))
    }

    /// Returns the digest of the installed value. Nodes other than `own` do not count while they are
    /// down: they may have belonged to an earlier installation of MSR.
    fn installed(&self, hosts: &Hosts, own: Option<&str>) -> Option<String> {
        let configured = self.configured(hosts)?;
        let nodes = hosts.cluster.nodes.iter();
        let nodes = nodes.filter(|(id, node)| !node.is_down() || own == Some(id.as_str()));
        let mut records = nodes.filter_map(|(_, node)| node.labels.get(self.label));
        // Records differ while an accepted value has not reached all nodes.
        if records
            .clone()
            .any(|record| *record == configured || record == ACCEPT)
        {
            return Some(configured);
        }
        let flags = hosts.cluster.mke_install_flags.as_slice();
        match records.next() {
            Some(record) => Some(record.clone()),
            None if self.label == MKE_FLAGS && !flags.is_empty() => self.digest(hosts, flags),
            None => Some(configured),
        }
    }

    /// Returns the name or id of a node that has or gets the label, if the product is installed.
    fn node<'h>(&self, hosts: &'h Hosts) -> Option<&'h str> {
        hosts.cluster.mke_version()?;
        let is_up = |node: &&str| {
            hosts
                .cluster
                .nodes
                .get(*node)
                .is_some_and(|node| !node.is_down())
        };
        let all = hosts.facts().filter(|(id, facts)| {
            hosts.run.role(*id) == self.role && (self.role != Role::Msr || facts.has_replica())
        });
        let id = all.filter_map(|(_, facts)| facts.node_id()).find(is_up)?;
        // A wiped host leaves a node with the same name.
        let name = &hosts.cluster.nodes.get(id)?.hostname;
        let namesakes = hosts
            .cluster
            .nodes
            .values()
            .filter(|node| node.hostname == *name);
        let is_usable = namesakes.count() == 1 && name.split('.').all(config::is_label);
        Some(if is_usable { name } else { id })
    }
}

/// Returns the labels that record the settings on the node of a host.
pub(crate) fn records(hosts: &Hosts, id: HostId) -> BTreeMap<&'static str, String> {
    let own = hosts[id].facts.node_id();
    let record = |setting: &Setting| Some((setting.label, setting.installed(hosts, own)?));
    let settings = SETTINGS.iter();
    let settings = settings.filter(|setting| setting.role == hosts.run.role(id));
    settings.filter_map(record).collect()
}

/// Returns whether the node of a manager has the records.
pub(crate) fn are_recorded(node: &Node) -> bool {
    node.labels.contains_key(MKE_FLAGS)
}

/// Returns the labels of a node that an administrator has set to [`ACCEPT`].
pub(crate) fn accepted(labels: &BTreeMap<String, String>) -> impl Iterator<Item = &'static str> {
    let all = SETTINGS.iter().map(|setting| setting.label);
    all.filter(|label| labels.get(*label).is_some_and(|value| value == ACCEPT))
}

/// Warns about each setting that has changed since the install.
pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let warning = |setting: &Setting| {
        let is_changed = setting.installed(hosts, None) != setting.configured(hosts);
        let node = setting.node(hosts).filter(|_| is_changed)?;
        let Setting {
            label,
            keys,
            procedure,
            ..
        } = setting;
        Some(CheckId::InstallSettings.warning(
            None,
            format!(
                "{keys} has changed, but it only takes effect during installation: this run does \
                 not apply the change"
            ),
            format!(
                "{procedure}. Then, to clear this warning, run `docker node update --label-add \
                 {label}={ACCEPT} {node}` on a manager, and `{}`",
                hosts.run.config.command_line(Suggest::Apply)
            ),
        ))
    };
    SETTINGS.iter().filter_map(warning).collect()
}
