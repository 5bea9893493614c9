//! Detects changes of the settings that only an install reads.
//!
//! A node label holds the digest of each setting. New managers and replicas get a copy, so the record
//! outlives the host that ran the installer. Without a record, as on an adopted cluster, configured flags
//! become the baseline for later changes. The license and the TOML document are recorded only once MKE has them.

use std::collections::BTreeMap;

use config::{Agreement, Flags, Role, Stack, Suggest};
use phase::{Context, Finding, HostId, Known};
use rig::hash::sha256;
use secrecy::{ExposeSecret as _, SecretString};
use serde_json::json;

use crate::check_id::CheckId;
use crate::facts::LABEL_KIND;
use crate::facts::{MkeInputs, Node};
use crate::run::cluster::Mke;
use crate::run::{ClusterDomain, Hosts, Job, Run};
use crate::swarm::markers;

/// The label value with which an administrator confirms that the cluster has the configured value.
const ACCEPT: &str = "accept";

/// The label value of a setting that is not configured.
const NONE: &str = "none";

/// Number of hexadecimal digits of a digest: enough to detect an edit.
const DIGITS: usize = 8;

pub(crate) struct Setting {
    label: &'static str,
    /// The keys, for messages.
    keys: &'static str,
    /// The role of the nodes that have the label.
    role: Role,
    needs: Stack,
    /// Returns the value, without passwords and without differences of format.
    value: fn(&Run) -> Vec<String>,
    /// How to change the setting in a running cluster.
    procedure: &'static str,
    /// Returns whether MKE has the configured value, if it can be asked.
    in_mke: Option<fn(MkeInputs) -> Agreement>,
    /// The command that compares the value with that of the cluster.
    comparison: Option<Suggest<'static>>,
}

/// The label for the flags of MKE, whose hash the install also writes to `owned.json`.
const MKE_FLAGS: &str = "com.mirantis.launchpad.installed.mke-flags";

pub(super) const MSR_FLAGS: &str = "com.mirantis.launchpad.installed.msr-flags";

pub(crate) const UPLOAD_LICENSE: &str =
    "upload the license in the MKE web interface, under Admin Settings > License";

pub(crate) const MKE_LICENSE: Setting = Setting {
    label: "com.mirantis.launchpad.installed.mke-license",
    keys: "the license in `spec.mke.licenseFilePath`",
    role: Role::Manager,
    needs: Stack::Mke,
    value: |run| lines(run.config.mke.as_ref().and_then(|mke| mke.license.as_ref())),
    procedure: UPLOAD_LICENSE,
    in_mke: Some(|inputs| inputs.license),
    comparison: None,
};

pub(crate) const MKE_CONFIG: Setting = Setting {
    label: "com.mirantis.launchpad.installed.mke-config",
    keys: "`spec.mke.configData` or `configFile`",
    role: Role::Manager,
    needs: Stack::Mke,
    value: |run| {
        lines(
            run.config
                .mke
                .as_ref()
                .and_then(|mke| mke.config_data.as_ref()),
        )
    },
    procedure: "make the change in the MKE web interface, under Admin Settings",
    in_mke: Some(|inputs| inputs.settings),
    comparison: Some(Suggest::CheckSettings),
};

const SETTINGS: [Setting; 6] = [
    Setting {
        label: MKE_FLAGS,
        keys: "`spec.mke.installFlags` (apart from `--san`) or `spec.mke.cloud.provider`",
        role: Role::Manager,
        needs: Stack::Mke,
        value: |run| vec![run.install_flags_digest()],
        in_mke: None,
        comparison: None,
        procedure: "undo the change, or make it in the MKE web interface, under Admin Settings; some \
                    settings, such as the network of pods, cannot be changed",
    },
    MKE_LICENSE,
    MKE_CONFIG,
    Setting {
        label: "com.mirantis.launchpad.installed.swarm-flags",
        keys: "`spec.mcr.swarmInstallFlags`",
        role: Role::Manager,
        needs: Stack::Swarm,
        value: |run| sorted(&run.config.mcr.swarm_install_flags),
        in_mke: None,
        comparison: None,
        procedure: "make the change with `docker swarm update` on a manager; address pools and the data \
                    path port cannot be changed",
    },
    Setting {
        label: "com.mirantis.launchpad.installed.swarm-commands",
        keys: "`spec.mcr.swarmUpdateCommands`",
        role: Role::Manager,
        needs: Stack::Swarm,
        value: |run| run.config.mcr.swarm_update_commands.clone(),
        in_mke: None,
        comparison: None,
        procedure: "run the new commands with `docker` on a manager",
    },
    Setting {
        label: MSR_FLAGS,
        keys: "`spec.msr.installFlags`",
        role: Role::Msr,
        needs: Stack::Mke,
        value: |run| {
            let flags = run.config.msr.as_ref().map(|msr| &msr.install_flags);
            flags.map_or_else(Vec::new, |flags| sorted(&flags.without(&MSR_OTHER_FLAGS)))
        },
        in_mke: None,
        comparison: None,
        procedure: "upload a new license in the MSR web interface, under System > General; make other \
                    changes with `reconfigure` of the MSR installer",
    },
];

/// The flags of MSR that are not recorded: those that configure a run of the installer and not MSR,
/// and the port, which is compared with that of each replica. `msr_ucp_url` covers `--ucp-url`.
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

    /// Returns `None` if the cluster cannot be asked for this setting.
    fn agreement(&self, hosts: &Hosts) -> Option<Agreement> {
        let answer = self.in_mke?(hosts.cluster.mke_inputs);
        Some(if (self.value)(&hosts.run).is_empty() {
            Agreement::Same
        } else {
            answer
        })
    }

    /// Returns whether neither a record nor MKE shows that the configured value is installed.
    pub(crate) fn is_unconfirmed(&self, hosts: &Hosts) -> bool {
        self.installed(hosts, None) != self.configured(hosts)
    }

    /// Returns how an administrator records the configured value as installed.
    fn acceptance(&self, hosts: &Hosts) -> Option<String> {
        let (label, node, apply) = (
            self.label,
            self.node(hosts)?,
            hosts.run.config.command_line(Suggest::Apply),
        );
        Some(format!(
            "run `docker node update --label-add {label}={ACCEPT} {node}` on a manager, and `{apply}`"
        ))
    }

    /// Returns the digest of the installed value, if it is known. Nodes other than `own` do not count while they are
    /// down: they may have belonged to an earlier installation of MSR.
    fn installed(&self, hosts: &Hosts, own: Option<&str>) -> Option<String> {
        let configured = self.configured(hosts)?;
        let nodes = hosts.cluster.nodes.iter();
        let nodes = nodes.filter(|(id, node)| !node.is_down() || own == Some(id.as_str()));
        let mut records = nodes.filter_map(|(_, node)| node.labels.get(self.label));
        // Records differ while an accepted value has not reached all nodes.
        if self.agreement(hosts) == Some(Agreement::Same)
            || records
                .clone()
                .any(|record| *record == configured || record == ACCEPT)
        {
            return Some(configured);
        }
        let flags = hosts.cluster.mke_install_flags.as_slice();
        match records.next() {
            Some(record) => Some(record.clone()),
            None if self.label == MKE_FLAGS && !flags.is_empty() => self.digest(hosts, flags),
            None => self.in_mke.is_none().then_some(configured),
        }
    }

    /// Returns the name or id of a node that has or gets the label, if the product is installed.
    fn node<'h>(&self, hosts: &'h Hosts) -> Option<&'h str> {
        if !matches!(hosts.cluster.mke, Mke::Installed(_) | Mke::NotWanted) {
            return None;
        }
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
    let settings = settings
        .filter(|setting| setting.role == hosts.run.role(id) && hosts.run.has(setting.needs));
    settings.filter_map(record).collect()
}

/// Returns whether the node of a manager has the records.
pub(crate) fn are_recorded(node: &Node) -> bool {
    node.labels.contains_key(MKE_FLAGS) || node.labels.contains_key(LABEL_KIND)
}

/// Returns the labels of a node that an administrator has set to [`ACCEPT`].
pub(crate) fn accepted(labels: &BTreeMap<String, String>) -> impl Iterator<Item = &'static str> {
    let all = SETTINGS.iter().map(|setting| setting.label);
    all.filter(|label| labels.get(*label).is_some_and(|value| value == ACCEPT))
}

/// Warns about each setting that has changed since the install, and about another license.
pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let warning = |setting: &Setting| {
        let (
            Setting {
                keys, procedure, ..
            },
            accept,
        ) = (setting, setting.acceptance(hosts)?);
        let differs = setting.agreement(hosts) == Some(Agreement::Differs);
        let state = match setting.installed(hosts, None) {
            Some(_) => "has changed",
            None if differs && setting.comparison.is_none() => "is not that of the cluster",
            None => return None,
        };
        let message = format!(
            "{keys} {state}, but it only takes effect during installation: this run does not apply the change"
        );
        let compare = setting
            .comparison
            .map(|command| format!("see `{}`, and ", hosts.run.config.command_line(command)));
        let end = match differs {
            true => "Or, if MKE has the right value, correct the configuration. The warning ends once MKE confirms that they agree".to_owned(),
            false => format!("Then, to clear this warning, {accept}"),
        };
        Some(CheckId::InstallSettings.warning(
            None,
            message,
            format!("{}{procedure}. {end}", compare.unwrap_or_default()),
        ))
    };
    SETTINGS
        .iter()
        .filter(|setting| setting.is_unconfirmed(hosts))
        .filter_map(warning)
        .collect()
}

/// Names the settings that have no record, and that MKE has not confirmed. A difference may be a deliberate edit
/// in the web interface.
pub(crate) fn notices(hosts: &Hosts) -> Vec<String> {
    let notice = |setting: &Setting| {
        let accept = setting
            .acceptance(hosts)
            .filter(|_| setting.installed(hosts, None).is_none())?;
        let advice = match (setting.agreement(hosts)?, setting.comparison) {
            (Agreement::Same, _) | (Agreement::Differs, None) => return None,
            (_, Some(command)) => format!("See `{}`", hosts.run.config.command_line(command)),
            (Agreement::Unknown, None) => format!("If it has, {accept}"),
        };
        Some(format!(
            "Unknown: whether MKE has got {}, which this run does not apply. {advice}.",
            setting.keys
        ))
    };
    let is_apply = matches!(hosts.run.inputs.job, Job::Apply(_));
    SETTINGS
        .iter()
        .filter(|_| is_apply)
        .filter_map(notice)
        .collect()
}

/// Records the values that MKE has confirmed, so that a later edit in the web interface does
/// not bring the warning back. This is bookkeeping, and no drift.
pub(crate) async fn update_records(cx: &Context<ClusterDomain>, hosts: &Hosts) {
    let asked = hosts
        .facts()
        .filter_map(|(id, facts)| Some((id, facts, facts.probed.mke_inputs?)));
    for (leader, facts, inputs) in Vec::from_iter(asked) {
        let confirmed = SETTINGS
            .iter()
            .filter(|one| one.in_mke.is_some_and(|of| of(inputs) == Agreement::Same));
        let records =
            Vec::from_iter(confirmed.filter_map(|one| Some((one.label, one.configured(hosts)?))));
        for (id, node) in facts.nodes.iter().filter(|(_, node)| node.is_manager()) {
            let outdated = records
                .iter()
                .filter(|(label, digest)| node.labels.get(*label) != Some(digest));
            let labels = Vec::from_iter(outdated.map(|(label, digest)| (*label, digest.as_str())));
            if !labels.is_empty()
                && let Err(failure) = markers::set(cx, leader, id, labels).await
            {
                cx.warn(
                    Some(leader),
                    format!("cannot record the MKE settings: {failure}"),
                    None,
                );
            }
        }
    }
}
