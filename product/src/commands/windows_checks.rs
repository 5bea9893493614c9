//! Checks that the cluster can support its Windows hosts.

use config::Role;
use phase::{Check, Finding, HostId};

use crate::engine;
use crate::engine::versions::needs_engine;
use crate::facts::Facts;
use crate::run::cluster::Mke;
use crate::run::{Hosts, MkeDomain};

/// These checks alone, for a command without `validate-facts`.
pub(crate) struct ValidateWindowsHosts;

impl Check<MkeDomain> for ValidateWindowsHosts {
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
    let message = format!("the host has Windows, and the role `{role}` is for hosts with Linux");
    let hint = "use a host with Linux, or set `role: worker`";
    Some(Finding::error(id, message, hint))
}

/// Pods on Windows need VXLAN, which can be enabled only when MKE is installed.
fn data_plane(hosts: &Hosts, windows: &[(HostId, &Facts)]) -> Option<Finding> {
    let flags = &hosts.run.config.mke.install_flags;
    let has_calico = !flags.has("--swarm-only") && !flags.has("--unmanaged-cni");
    let is_chosen = match flags.value("--calico-vxlan") {
        Some(value) => matches!(value.to_lowercase().as_str(), "" | "true" | "1" | "t"),
        None => flags.has("--calico-vxlan"),
    };
    let joins = windows.iter().any(|(_, facts)| !facts.swarm.is_member());
    if !has_calico || !joins {
        return None;
    }
    if is_chosen {
        let run = &hosts.run;
        let before = run.install_flags_digest_without(&["--calico-vxlan"]);
        let mut recorded = hosts
            .facts()
            .map(|(_, facts)| &facts.files.owned.mke_install_flags);
        let is_late = recorded.any(|recorded| recorded.as_ref() == Some(&before));
        return is_late.then(|| {
            let message = "MKE was installed without `--calico-vxlan`, so pods on Windows workers would have no network";
            let hint = "remove the Windows hosts and the flag from the configuration. Otherwise, the cluster has to be \
                        installed again, and the `reset` before that destroys it with its workloads";
            Finding::error(None, message, hint)
        });
    }
    let hint = "add `--calico-vxlan=true` to `spec.mke.installFlags`";
    Some(match hosts.cluster.mke {
        Mke::Absent => {
            let message = "pods on Windows workers need VXLAN between nodes, which cannot be chosen after the install of MKE";
            Finding::error(None, message, hint)
        }
        Mke::Installed(_) | Mke::Partial | Mke::Unknown => Finding::warning(
            None,
            "pods on Windows workers have no network if MKE was installed without `--calico-vxlan`",
            "if it was installed with it, add it to `spec.mke.installFlags`, too; otherwise, only a new cluster can have \
             such workers",
        ),
    })
}
