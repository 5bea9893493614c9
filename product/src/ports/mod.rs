//! Whether the hosts of a cluster reach each other on the ports that swarm and MKE need.
//!
//! Hosts listen where a port is free, and dial what is there otherwise. Each host is dialled by all managers and
//! by three workers, so that a test of a thousand hosts stays cheap.
//!
//! | module | holds |
//! |---|---|
//! | `routes` | who dials which ports of whom: pure |
//! | `talk` | listens and dials |
//! | `judge` | which ports are closed, from where, and what opens them: pure |

pub mod check_ports;
mod judge;
mod routes;
mod talk;

use std::collections::BTreeSet;
use std::time::Duration;

use config::{Config, Role};
use configurer::ports::{Firewall, Port};
use phase::{Failure, HostId};
use rig::{Command, Host};

use crate::facts::Facts;
pub use crate::ports::judge::{Closed, Untested};
use crate::ports::routes::routes;
use crate::run::Run;

/// After this time hosts end a test themselves, whatever has become of us.
const LONGEST: Duration = Duration::from_secs(600);

/// Which hosts have a port open for others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum On {
    All,
    Managers,
}

/// Who needs a port of another host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum By {
    All,
    Managers,
    /// Nobody but the host itself.
    Itself,
}

/// What a port is needed for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum For {
    /// Swarm and MKE: there is no cluster without it.
    Cluster,
    /// Kubernetes.
    Kubernetes,
    /// The network of pods, where it is MKE's own.
    PodNetwork,
    /// Metrics and the like: the cluster works without it.
    Comfort,
}

/// The ports of swarm and MKE 3.8, as `mke install` lists them, with the meaning that the system requirements of
/// UCP 3.2 give them.
const PORTS: &[(Port, On, By, For)] = &[
    (Port::tcp(179), On::All, By::All, For::PodNetwork),
    (Port::tcp(443), On::Managers, By::All, For::Cluster),
    (Port::tcp(2376), On::Managers, By::Managers, For::Cluster),
    (Port::tcp(2377), On::Managers, By::All, For::Cluster),
    (Port::udp(4789), On::All, By::All, For::Cluster),
    (Port::tcp(6443), On::Managers, By::All, For::Kubernetes),
    (Port::tcp(6444), On::All, By::Itself, For::Kubernetes),
    (Port::tcp(7946), On::All, By::All, For::Cluster),
    (Port::udp(7946), On::All, By::All, For::Cluster),
    (Port::tcp(9099), On::All, By::Itself, For::PodNetwork),
    (Port::tcp(10250), On::All, By::Managers, For::Kubernetes),
    (Port::tcp(12376), On::All, By::Managers, For::Cluster),
    (Port::tcp(12378), On::All, By::Itself, For::Cluster),
    (Port::tcp(12379), On::Managers, By::Managers, For::Cluster),
    (Port::tcp(12380), On::Managers, By::Managers, For::Cluster),
    (Port::tcp(12381), On::Managers, By::Managers, For::Cluster),
    (Port::tcp(12382), On::Managers, By::Managers, For::Cluster),
    (Port::tcp(12383), On::Managers, By::Managers, For::Cluster),
    (Port::tcp(12384), On::Managers, By::Managers, For::Cluster),
    (Port::tcp(12385), On::Managers, By::Managers, For::Cluster),
    (Port::tcp(12386), On::Managers, By::Managers, For::Cluster),
    (Port::tcp(12387), On::Managers, By::Managers, For::Comfort),
    (Port::tcp(12388), On::Managers, By::All, For::Kubernetes),
    (Port::tcp(12390), On::Managers, By::Managers, For::Comfort),
];

/// A port that a cluster needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Need {
    port: Port,
    on: On,
    by: By,
    /// Whether there is no cluster without it.
    is_vital: bool,
}

/// Returns the ports that a cluster with this configuration needs.
fn needs(config: &Config) -> Vec<Need> {
    let flags = &config.mke.install_flags;
    let given = |flag: &str| flags.value(flag).and_then(|port| port.parse().ok());
    let data_path = config.mcr.swarm_install_flags.value("--data-path-port");
    let is_used = |purpose: For| match purpose {
        For::Cluster | For::Comfort => true,
        For::Kubernetes => !flags.has("--swarm-only"),
        For::PodNetwork => !flags.has("--swarm-only") && !flags.has("--unmanaged-cni"),
    };
    let used = PORTS.iter().filter(|(.., purpose)| is_used(*purpose));
    let needs = used.map(|&(mut port, on, by, purpose)| {
        let moved = match (port, purpose) {
            (Port { number: 443, .. }, _) => Some(config.mke.controller_port()),
            (Port { number: 2376, .. }, _) => given("--swarm-port"),
            (Port { number: 6443, .. }, _) => given("--kube-apiserver-port"),
            (Port { number: 4789, .. }, _) => data_path.and_then(|port| port.parse().ok()),
            _ => None,
        };
        port.number = moved.unwrap_or(port.number);
        Need {
            port,
            on,
            by,
            is_vital: purpose != For::Comfort,
        }
    });
    needs.collect()
}

/// Returns the TCP ports that the cluster takes on a host of a role.
pub(crate) fn taken(config: &Config, role: Role) -> Vec<u16> {
    let needs = needs(config).into_iter();
    let of_role = needs.filter(|need| need.on == On::All || role == Role::Manager);
    let tcp = of_role.filter(|need| need.port == Port::tcp(need.port.number));
    tcp.map(|need| need.port.number).collect()
}

/// Ports between hosts that need nothing opened: those that all hosts dial come first.
const BETWEEN_HOSTS: [u16; 13] = [
    7946, 12376, 12379, 12380, 12381, 12382, 12383, 12384, 12385, 12386, 12387, 12388, 2377,
];

/// Returns the ports for hosts that have something to give to each other, as far as they are free on a host. On one that
/// is in the swarm, the cluster may take its own at any time.
pub(crate) fn free_between_hosts(run: &Run, id: HostId, facts: &Facts) -> Vec<u16> {
    let taken = match facts.swarm.is_member() {
        true => taken(&run.config, run.role(id)),
        false => Vec::new(),
    };
    let is_free = |port: &u16| !taken.contains(port) && !facts.network.listening.contains(port);
    BETWEEN_HOSTS.into_iter().filter(is_free).collect()
}

/// A host of the cluster, as far as its ports matter.
#[derive(Debug, Clone)]
struct Peer {
    id: HostId,
    /// The address that the nodes of the cluster use for it.
    address: String,
    is_manager: bool,
    /// Whether its own ports are tested; all hosts may dial those of others.
    is_tested: bool,
    /// The TCP ports that something listens on.
    in_use: BTreeSet<u16>,
    firewall: Option<Firewall>,
}

impl Peer {
    fn new(run: &Run, id: HostId, facts: &Facts) -> Self {
        Self {
            id,
            address: run.advertise_address(id, facts),
            is_manager: run.is_manager(id),
            is_tested: true,
            in_use: facts.network.listening.iter().copied().collect(),
            firewall: facts.network.firewall,
        }
    }
}

/// A host that takes part in a test.
#[derive(Debug)]
pub struct Party {
    peer: Peer,
    host: Host,
    command: Command,
}

impl Party {
    /// Returns a connected host whose ports are tested; nothing if its system has no way to do that.
    ///
    /// # Errors
    ///
    /// Fails where the host is not connected, or its system is not known.
    pub fn new(run: &Run, id: HostId, facts: &Facts) -> Result<Option<Self>, Failure> {
        let command = facts.platform()?.test_ports(&id.0.to_string(), LONGEST);
        let Some(command) = command else {
            return Ok(None);
        };
        Ok(Some(Self {
            peer: Peer::new(run, id, facts),
            host: run.host(id)?.clone(),
            command,
        }))
    }

    /// Lets it dial others only.
    #[must_use]
    pub fn dialling_only(mut self) -> Self {
        self.peer.is_tested = false;
        self
    }
}

/// What a test has found.
#[derive(Debug, Default)]
pub struct Tested {
    /// Ports that are closed, in the order of the hosts that have them.
    pub closed: Vec<Closed>,
    /// What could not be tested, in the order of the hosts.
    pub untested: Vec<Untested>,
}

/// Tests the ports of hosts. One that cannot take part is told as untested.
pub async fn test(run: &Run, parties: Vec<Party>) -> Tested {
    let mut peers = Vec::new();
    let mut lines = Vec::new();
    for Party {
        peer,
        host,
        command,
    } in parties
    {
        peers.push(peer);
        lines.push((host, command));
    }
    let routes = routes(&peers, &needs(&run.config));
    let heard = talk::test(&peers, &routes, lines).await;
    judge::judge(&peers, &routes, &heard, &|id| run.name(id).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_port_stands_once() {
        let all: BTreeSet<Port> = PORTS.iter().map(|(port, ..)| *port).collect();

        assert_eq!(all.len(), PORTS.len());
    }
}
