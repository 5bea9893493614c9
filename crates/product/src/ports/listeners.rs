//! Warns of programs on the ports of MKE's monitoring and of MSR, before a run starts to use them.
//!
//! The facts do not say which program listens, so ports that MKE or MSR may already hold are skipped.

use config::{Role, Version};
use phase::{Finding, HostId};

use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::ports::{MONITORING_PORTS, taken_among};
use crate::run::cluster::Mke;
use crate::run::{Hosts, Run};

const MSR_HTTP_PORT: u16 = 80;

pub(crate) fn findings(hosts: &Hosts, id: HostId, facts: &Facts) -> Vec<Finding> {
    if !hosts.run.may_change(id) || facts.is_unresponsive() || !facts.installers.is_empty() {
        return Vec::new();
    }
    let warning = |mut ports: Vec<u16>, user: &str, advice: &str| {
        ports.retain(|port| facts.network.listening.contains(port));
        if ports.is_empty() {
            return None;
        }
        let ports = Vec::from_iter(ports.iter().map(u16::to_string)).join(", ");
        let command = facts.capabilities().listeners_command;
        Some(CheckId::PortInUse.warning(
            id,
            format!("ports that {user} needs are already in use: {ports}"),
            format!("run `{command}` on the host to find the programs. Stop them, or {advice}"),
        ))
    };
    let of_mke = warning(
        new_monitoring_ports(hosts, id, facts),
        "MKE's monitoring",
        "move them to other ports",
    );
    let of_msr = warning(
        new_replica_ports(&hosts.run, id, facts),
        "MSR",
        "set `--replica-http-port` and `--replica-https-port` in `spec.msr.installFlags`",
    );
    of_mke.into_iter().chain(of_msr).collect()
}

/// Returns the ports that an install, a promotion or an upgrade adds to a host.
fn new_monitoring_ports(hosts: &Hosts, id: HostId, facts: &Facts) -> Vec<u16> {
    let run = &hosts.run;
    let cluster = &hosts.cluster;
    // An unfinished upgrade may have started new pods on nodes that still have the old release.
    let begins_upgrade = cluster.outdated_mke(run).is_some() && !cluster.has_upgrade_under_way;
    if cluster.mke != Mke::Absent && !run.is_new_in_role(id, facts) && !begins_upgrade {
        return Vec::new();
    }
    let ports = |release: &Version, is_manager| {
        taken_among(MONITORING_PORTS, &run.config, Some(release), is_manager)
    };
    let held = match facts.mke.proxy_version.as_deref().map(Version::parse) {
        Some(Ok(installed)) => ports(&installed, facts.swarm.is_manager),
        None if facts.mke.containers.is_empty() => Vec::new(),
        None | Some(Err(_)) => return Vec::new(),
    };
    let mut wanted = ports(&run.config.expect_mke().version, run.is_manager(id));
    wanted.retain(|port| !held.contains(port));
    wanted
}

fn new_replica_ports(run: &Run, id: HostId, facts: &Facts) -> Vec<u16> {
    let has_containers = facts.msr.as_ref().is_some_and(|msr| msr.containers > 0);
    match run.msr() {
        Some(msr) if run.role(id) == Role::Msr && !has_containers => {
            let http = msr.install_flags.value("--replica-http-port");
            let http = http.map_or(Some(MSR_HTTP_PORT), |port| port.parse().ok());
            http.into_iter().chain([msr.https_port()]).collect()
        }
        Some(_) | None => Vec::new(),
    }
}
