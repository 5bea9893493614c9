//! Checks that the cluster can support its Windows hosts.

use config::{Role, Stack};
use phase::{Check, Finding, HostId};

use crate::check_id::CheckId;
use crate::engine;
use crate::engine::versions::needs_engine;
use crate::facts::Facts;
use crate::ports::{VXLAN, disables_vxlan};
use crate::run::cluster::Mke;
use crate::run::{ClusterDomain, Hosts, Run};

/// These checks alone, for a command without `validate-facts`.
pub(crate) struct ValidateWindowsHosts;

impl Check<ClusterDomain> for ValidateWindowsHosts {
    fn id(&self) -> &'static str {
        "validate-windows-hosts"
    }

    fn title(&self) -> &'static str {
        "Validate Windows hosts"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        findings(hosts)
    }
}

pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    // `validate-hosts` refuses Windows in a plain swarm, which may have no channel to check.
    if !hosts.run.has(Stack::Mke) {
        return Vec::new();
    }
    let windows = hosts.facts().filter(|(_, facts)| facts.is_windows());
    let windows: Vec<(HostId, &Facts)> = windows.collect();
    let roles = windows.iter().filter_map(|(id, _)| role(hosts, *id));
    let mut found: Vec<Finding> = roles.collect();
    let is_needed = |(id, facts): &(HostId, &Facts)| needs_engine(&hosts.run, *id, facts);
    if hosts.run.inputs.bundle.is_none() && windows.iter().any(is_needed) {
        found.extend(engine::checks::installer(&hosts.run));
    }
    found.extend(data_plane(hosts, &windows));
    found
}

fn role(hosts: &Hosts, id: HostId) -> Option<Finding> {
    let role = match hosts.run.role(id) {
        Role::Manager => "manager",
        Role::Msr => "msr",
        Role::Worker => return None,
    };
    let message = format!("the host runs Windows, but the role `{role}` requires Linux");
    let hint = "use a Linux host, or set `role: worker`";
    Some(CheckId::WindowsRole.error(id, message, hint))
}

/// Pods on Windows need VXLAN. It is MKE's default, and only an install can turn it off.
fn data_plane(hosts: &Hosts, windows: &[(HostId, &Facts)]) -> Option<Finding> {
    let flags = &hosts.run.config.mke.as_ref()?.install_flags;
    let has_calico = !flags.is_on("--swarm-only") && !flags.is_on("--unmanaged-cni");
    let joins = windows.iter().any(|(_, facts)| !facts.swarm.is_member());
    if !has_calico || !joins {
        return None;
    }
    if hosts.cluster.mke != Mke::Absent && was_installed_without_vxlan(hosts) {
        let message = "MKE was installed with `--calico-vxlan=false`, so pods on Windows workers would have no network";
        let hint = "remove the Windows hosts from the configuration; the network of an installed MKE cannot be changed";
        return Some(CheckId::WindowsNetwork.error(None, message, hint));
    }
    disables_vxlan(flags).then(|| {
        let message = "pods on Windows workers need VXLAN, which `--calico-vxlan=false` turns off";
        let hint = "remove the flag from `spec.mke.installFlags`; if MKE was installed with it, remove the Windows hosts";
        CheckId::WindowsNetwork.error(None, message, hint)
    })
}

/// Only a hash of the install flags is recorded, so this tries the flag at each position among the
/// configured ones. Returns false if other flags have changed, too.
fn was_installed_without_vxlan(hosts: &Hosts) -> bool {
    let others = hosts.run.install_only_flags(&[VXLAN]);
    let is_recorded = |flag: String| {
        (0..=others.len()).any(|at| {
            let mut flags = others.clone();
            flags.insert(at, flag.clone());
            hosts.cluster.mke_install_flags == Some(Run::flags_digest(&flags))
        })
    };
    let spellings = |value| ['=', ' '].map(|sign| format!("{VXLAN}{sign}{value}"));
    config::Flags::FALSE
        .into_iter()
        .flat_map(spellings)
        .any(is_recorded)
}
