//! Checks of a single host that several commands share. Pure.

use phase::{Finding, HostId};

use crate::facts::Facts;
use crate::ports::taken;
use crate::run::Shared;

/// Returns what is wrong with a host before its ports are tested, each with a word for programs.
pub fn troubles(shared: &Shared, id: HostId, facts: &Facts) -> Vec<(&'static str, Finding)> {
    let found = [
        ("no-root", privilege(id, facts)),
        ("port-in-use", ports_in_use(shared, id, facts)),
        ("pod-interfaces", pod_interfaces(shared, id, facts)),
    ];
    let found = found.into_iter();
    found
        .flat_map(|(class, found)| found.into_iter().map(move |one| (class, one)))
        .collect()
}

/// The login user cannot become root.
pub(crate) fn privilege(id: HostId, facts: &Facts) -> Vec<Finding> {
    if facts.has_root() {
        return Vec::new();
    }
    let refusal = facts.no_privilege.clone().unwrap_or_default();
    let message = match refusal.is_windows {
        true => format!("`{}` {}", facts.login, refusal.said()),
        false => format!("`{}` is not root, and {}", facts.login, refusal.said()),
    };
    let hint = refusal.hint().replace("USER", &facts.login);
    vec![Finding::error(id, message, hint)]
}

/// Ports that another program listens on, if neither swarm nor MKE is there yet.
pub(crate) fn ports_in_use(shared: &Shared, id: HostId, facts: &Facts) -> Vec<Finding> {
    let is_taken_by_us =
        facts.swarm.is_member() || !facts.mke.containers.is_empty() || !facts.installers.is_empty();
    // An engine that hangs holds the ports of its swarm, and does not say so.
    if is_taken_by_us || facts.is_silent() {
        return Vec::new();
    }
    let wanted = taken(&shared.config, shared.role(id));
    let in_use: Vec<String> = wanted
        .into_iter()
        .filter(|port| facts.listening.contains(port))
        .map(|port| port.to_string())
        .collect();
    if in_use.is_empty() {
        return Vec::new();
    }
    vec![Finding::error(
        id,
        format!(
            "something listens on ports that MKE needs: {}",
            in_use.join(", ")
        ),
        format!(
            "see `{}` on the host, and stop what listens there",
            facts.capabilities().listeners_command
        ),
    )]
}

/// NetworkManager changes routes of interfaces that Calico has made.
pub(crate) fn pod_interfaces(shared: &Shared, id: HostId, facts: &Facts) -> Vec<Finding> {
    let flags = &shared.config.mke.install_flags;
    let has_calico = !flags.has("--swarm-only") && !flags.has("--unmanaged-cni");
    if !facts.manages_pod_interfaces || !has_calico {
        return Vec::new();
    }
    vec![Finding::warning(
        id,
        "NetworkManager manages the network interfaces of pods, which can disconnect pods",
        "run as root: printf '[keyfile]\\nunmanaged-devices=interface-name:cali*;interface-name:tunl*;\
         interface-name:vxlan.calico\\n' >/etc/NetworkManager/conf.d/calico.conf && systemctl reload \
         NetworkManager",
    )]
}
