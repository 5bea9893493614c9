//! Warns about flags of `docker swarm init` that look like settings of the swarm, but configure only
//! the node that creates it.

use config::Stack;
use phase::Finding;

use crate::check_id::CheckId;
use crate::run::Hosts;
use crate::run::situation::Swarm;

const AVAILABILITY: &str = "--availability";

const INTERFACE_HINT: &str =
    "remove the flag, and set `privateInterface` on each host to choose the network of the swarm";

/// Each flag, the values with which it changes nothing, what the other nodes do, and the hint.
const FLAGS: [(&str, &[&str], &str, &str); 4] = [
    (
        "--advertise-addr",
        &[],
        "advertise their internal address",
        INTERFACE_HINT,
    ),
    (
        "--data-path-addr",
        &[],
        "use their advertised address for overlay traffic",
        INTERFACE_HINT,
    ),
    (
        "--listen-addr",
        &["0.0.0.0", "0.0.0.0:2377"],
        "listen on 0.0.0.0:2377",
        "remove the flag, and restrict that port with a firewall",
    ),
    (
        AVAILABILITY,
        &["active"],
        "join as `active`",
        "remove the flag, and run `docker node update --availability` for each node afterwards",
    ),
];

pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let config = &hosts.run.config;
    if hosts.cluster.has_swarm() || hosts.cluster.situation.swarm == Swarm::Unknown {
        return Vec::new();
    }
    let mut found = Vec::new();
    for (flag, defaults, others, hint) in FLAGS {
        let values = config.mcr.swarm_install_flags.values(flag);
        // The engine's client takes the last value.
        let Some(value) = values.last().filter(|value| !defaults.contains(value)) else {
            continue;
        };
        let subject = format!("`{flag}={value}` in `spec.mcr.swarmInstallFlags`");
        if flag == AVAILABILITY && hosts.run.has(Stack::Mke) {
            let message = format!("{subject} keeps MKE from starting on the first manager");
            found.push(CheckId::ManagerInactive.warning(None, message, "remove the flag"));
        } else if config.hosts.len() > 1 {
            let message =
                format!("{subject} applies only to the first manager; the other nodes {others}");
            found.push(CheckId::SwarmFlags.warning(None, message, hint));
        }
    }
    found
}
