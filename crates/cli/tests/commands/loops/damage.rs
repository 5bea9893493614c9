//! The damaged states of a cluster. The matrix runs every command in each of them.

use std::net::IpAddr;
use std::time::Duration;

use fleet::access::AccessFault;
use fleet::build::HostSpec;
use fleet::fault::Fault;
use fleet::scenario::{EventKind, Scenario};
use fleet::{Fleet, HostId};

use crate::harness::trace::block_on_simulated;
use crate::site::kind::Kind;
use crate::site::settle;
use crate::status::describe::inject;
use crate::{EPOCH, reinstall};

#[derive(Debug, Clone)]
pub(crate) struct Damage {
    pub(crate) name: String,
    /// The hosts of the cluster: managers (`m`), workers (`w`) and replicas of MSR (`r`).
    pub(crate) hosts: &'static str,
    pub(crate) victims: &'static str,
    pub(crate) harm: Harm,
    /// The commands of the matrix for which the manual promises a repair.
    pub(crate) repaired_by: &'static [&'static str],
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Harm {
    /// A script on the victim.
    Script(&'static str),
    /// The content of daemon.json, which the engine has not read yet.
    Pending(&'static str),
    /// The availability of the victim's node.
    Availability(&'static str),
    PowerOff,
    /// The host is off, and the configuration omits it.
    Lost,
    /// Like `Lost`. After the loss of the third host, the first was forced to be the only manager.
    Forced,
    /// The host was reinstalled; its old node is still in the swarm.
    Reinstall,
    /// The host has a copy of the swarm state of the host before it.
    Clone,
    /// The host reaches no other host.
    CutOff,
    /// The host has another address than the one that it has joined with. That cuts a manager off.
    NewAddress,
    /// The node was pruned while its host was off. The host is on again.
    Pruned,
    /// The worker was promoted by hand with a closed port 2377, and the configuration omits it.
    FailedPromotion,
    /// The manager has left for a swarm of its own. Without `has_quorum`, the host before it is off.
    SecondSwarm {
        has_quorum: bool,
    },
    /// A `roll` has failed, because the replica of `SERVICE` on the worker has not returned.
    UnfinishedDowntime,
    /// The victim is the bastion of the other hosts, and refuses connections.
    BastionDown,
    Access(AccessFault),
    /// The `do` of a scenario's event that does not end.
    Fault(String),
}

pub(crate) const STOPPED: Harm = Harm::Script("systemctl stop docker.socket docker.service");

/// What an administrator may have done to a worker by hand.
pub(crate) const HISTORIES: [(&str, Harm); 5] = [
    ("paused", Harm::Availability("pause")),
    ("drained", Harm::Availability("drain")),
    (
        "held packages",
        Harm::Script("apt-mark hold docker-ee docker-ee-cli"),
    ),
    (
        "second source",
        Harm::Script(
            "echo 'deb [signed-by=/etc/apt/own.gpg] https://repos.mirantis.com/ubuntu jammy stable-25.0' \
         >/etc/apt/sources.list.d/docker.list",
        ),
    ),
    (
        "dead proxy",
        Harm::Script(
            "mkdir -p /etc/apt/apt.conf.d; echo 'Acquire::https::Proxy \"http://gone.example.com:3128\";' \
         >/etc/apt/apt.conf.d/95proxy",
        ),
    ),
];

/// Changes that take effect only at the next start of an engine.
const LATENT: [(&str, Harm); 8] = [
    (
        "data-root",
        Harm::Pending(r#"{"data-root": "/srv/docker"}"#),
    ),
    (
        "userns-remap",
        Harm::Pending(r#"{"userns-remap": "default"}"#),
    ),
    ("unknown key", Harm::Pending(r#"{"no-such-key": true}"#)),
    ("live-restore", Harm::Pending(r#"{"live-restore": true}"#)),
    (
        "hosts key",
        Harm::Pending(r#"{"hosts": ["unix:///run/other.sock"]}"#),
    ),
    ("invalid JSON", Harm::Pending("{")),
    (
        "disabled unit",
        Harm::Script("systemctl disable docker.socket docker.service"),
    ),
    (
        "autolock",
        Harm::Script("docker swarm update --autolock=true"),
    ),
];

const LOCKED: Harm =
    Harm::Script("docker swarm update --autolock=true && systemctl restart docker");
/// MKE does not serve until its engine restarts.
const FROZEN: Harm = Harm::Script("docker pause ucp-controller");
const SWEPT: Harm = Harm::Script(
    "docker service rm $(docker service ls -q) && sleep 60 && docker rm --force $(docker ps -aq)",
);

const UNINSTALLED: Harm = Harm::Script(
    "docker run --rm -v /var/run/docker.sock:/var/run/docker.sock mirantis/ucp:3.8.8 \
     uninstall-ucp --id $(docker info --format '{{.Swarm.Cluster.ID}}')",
);

/// A service with a replica on each of two workers. It does not start on a host with `/tmp/broken`.
const SERVICE: &str = "docker service create --quiet --name fragile --label fleet.serves --replicas 2 --replicas-max-per-node 1 \
    --constraint node.role==worker --mount type=bind,src=/tmp,dst=/host,readonly \
    busybox sh -c 'test ! -e /host/broken && sleep 1000000'";

const THREE: &str = "m1 m2 m3";
const PAIR: &str = "m1 w1";

/// Returns all states. Those without victims are healthy.
pub(crate) fn all() -> Vec<Damage> {
    let state = |name: &str, hosts, victims, harm, repaired_by| Damage {
        name: name.to_owned(),
        hosts,
        victims,
        harm,
        repaired_by,
    };
    let mut all = vec![
        state("healthy", "m1 m2 m3 w1 r1", "", STOPPED, &[]),
        state("healthy single manager", "m1", "", STOPPED, &[]),
        state(
            "stopped manager",
            THREE,
            "m3",
            STOPPED,
            &["apply", "apply setting", "apply engine", "restore"],
        ),
        state(
            "stopped worker",
            PAIR,
            "w1",
            STOPPED,
            &["apply", "apply setting", "apply engine", "restore"],
        ),
        state("locked manager", THREE, "m3", LOCKED, &[]),
        state("lost manager", THREE, "m3", Harm::Lost, &["apply"]),
        state("lost worker", PAIR, "w1", Harm::Lost, &["apply"]),
        state(
            "lost majority",
            THREE,
            "m2 m3",
            Harm::PowerOff,
            &["recover"],
        ),
        state(
            "swarm forced by hand",
            THREE,
            "m2 m3",
            Harm::Forced,
            &["recover", "restore"],
        ),
        state("lost replica", "m1 r1 r2 r3", "r3", Harm::Lost, &["apply"]),
        state(
            "reinstalled manager",
            THREE,
            "m3",
            Harm::Reinstall,
            &["apply", "apply setting", "apply engine"],
        ),
        state(
            "reinstalled worker",
            PAIR,
            "w1",
            Harm::Reinstall,
            &["apply", "apply setting", "apply engine"],
        ),
        state(
            "reinstalled cluster",
            "m1",
            "m1",
            Harm::Reinstall,
            &["restore", "restore --swarm"],
        ),
        state("manager cut off", THREE, "m3", Harm::CutOff, &["backup"]),
        state(
            "manager at a new address",
            THREE,
            "m3",
            Harm::NewAddress,
            &[],
        ),
        state("worker at a new address", PAIR, "w1", Harm::NewAddress, &[]),
        state("pruned manager returns", THREE, "m3", Harm::Pruned, &[]),
        state(
            "pruned worker returns",
            PAIR,
            "w1",
            Harm::Pruned,
            &["apply"],
        ),
        state(
            "failed promotion",
            PAIR,
            "w1",
            Harm::FailedPromotion,
            &["apply"],
        ),
        state(
            "second swarm",
            THREE,
            "m1",
            Harm::SecondSwarm { has_quorum: true },
            &[],
        ),
        state(
            "second swarm without quorum",
            "m1 m2 m3 w1",
            "m3",
            Harm::SecondSwarm { has_quorum: false },
            &[],
        ),
        state(
            "unfinished downtime",
            "m1 w1 w2",
            "w1",
            Harm::UnfinishedDowntime,
            &["backup", "restore", "reset"],
        ),
        state("bastion down", THREE, "m1", Harm::BastionDown, &[]),
        state(
            "sudo refused",
            THREE,
            THREE,
            Harm::Access(AccessFault::SudoPassword),
            &[],
        ),
        state("cloned worker", "m1 w1 w2", "w2", Harm::Clone, &[]),
        state("uninstalled MKE", "m1", "m1", UNINSTALLED, &["restore"]),
        state(
            "full etcd",
            "m1",
            "m1",
            Harm::Script(crate::mke::etcd::FILL),
            &["restore"],
        ),
        state(
            "MKE 4",
            "m1",
            "m1",
            Harm::Script(crate::mke::mke4::ENABLE_K0S),
            &[],
        ),
        state("frozen MKE", "m1", "m1", FROZEN, &["restore"]),
        state("MKE removed by hand", "m1", "m1", SWEPT, &["restore"]),
        state(
            "lost MSR majority",
            "m1 r1 r2 r3",
            "r2 r3",
            Harm::Lost,
            &["apply --repair-msr"],
        ),
        state(
            "data-root on a worker",
            PAIR,
            "w1",
            LATENT[0].1.clone(),
            &[],
        ),
    ];
    all.extend(LATENT.map(|(name, harm)| state(name, "m1", "m1", harm, &[])));
    all.extend(HISTORIES.map(|(name, harm)| state(name, PAIR, "w1", harm, &[])));
    let faults = lasting_faults().into_iter();
    all.extend(faults.map(|name| state(&name, THREE, "m3", Harm::Fault(name.clone()), &[])));
    all
}

/// Returns every fault of scenarios that strikes one host and can last. `api-answers` makes MKE unhealthy.
fn lasting_faults() -> Vec<String> {
    // Only serde lists the variants.
    let error = serde_json::from_str::<EventKind>("\"\"")
        .unwrap_err()
        .to_string();
    let names = error.split('`').skip(3).step_by(2).map(str::to_owned);
    let lasts = |name: &String| {
        block_on_simulated(async {
            let fleet = hosts::fleet(1, EPOCH);
            for (name, last) in [("m1", 1), ("m2", 2)] {
                fleet
                    .add_host(&HostSpec::new(name, [10, 0, 0, last].into()))
                    .unwrap();
            }
            if fault(name, "null").apply(&fleet).is_ok() || fault(name, "m2").apply(&fleet).is_err()
            {
                return false;
            }
            tokio::time::sleep(Duration::from_secs(600)).await;
            fleet.world(|world| world.injected.iter().any(|one| one.ended.is_none()))
        })
    };
    let found: Vec<String> = names.filter(lasts).collect();
    assert!(found.iter().any(|name| name == "api-answers"), "{found:?}");
    found
}

fn fault(name: &str, host: &str) -> Scenario {
    let keys = "for: 24h, from: m1, trouble: refused, path: /_ping";
    Scenario::parse(&format!("events: [{{do: {name}, host: {host}, {keys}}}]")).unwrap()
}

impl Harm {
    /// Returns whether a cluster of this kind has what the harm damages.
    pub(crate) fn applies_to(&self, kind: Kind) -> bool {
        let of_mke = [
            UNINSTALLED,
            FROZEN,
            SWEPT,
            Self::Script(crate::mke::etcd::FILL),
            Self::Script(crate::mke::mke4::ENABLE_K0S),
            Self::Fault("api-answers".to_owned()),
        ];
        let is_of_packages = matches!(self, Self::Script(script) if script.contains("apt"));
        (kind.has_mke() || !of_mke.contains(self)) && (kind.has_channel() || !is_of_packages)
    }

    /// Damages a host of a fleet whose first host is a manager, and whose addresses count from 10.0.0.1.
    pub(crate) async fn inflict(&self, fleet: &Fleet, victim: HostId) {
        let name = fleet.host(victim, |host| host.name.clone());
        let (host, script) = match self {
            Self::Script(script) => (victim, (*script).to_owned()),
            Self::Pending(text) => (
                victim,
                format!("mkdir -p /etc/docker; echo '{text}' >/etc/docker/daemon.json"),
            ),
            Self::Availability(value) => (
                HostId(0),
                format!("docker node update --availability {value} {name}"),
            ),
            Self::PowerOff | Self::Lost => return fleet.power_off(victim),
            Self::Forced => {
                fleet.power_off(victim);
                if victim != HostId(2) {
                    return;
                }
                settle().await;
                let force = "docker swarm init --force-new-cluster \
                     --advertise-addr $(docker info --format '{{.Swarm.NodeAddr}}')";
                (HostId(0), force.to_owned())
            }
            Self::CutOff => return cut_off(fleet, victim).await,
            Self::NewAddress => {
                fleet.host(victim, |host| {
                    let addresses = host
                        .interfaces
                        .iter_mut()
                        .flat_map(|one| &mut one.addresses);
                    for (address, _) in addresses {
                        if let IpAddr::V4(old) = *address
                            && let [10, second, third, last] = old.octets()
                        {
                            *address = [10, second, third, last + 100].into();
                        }
                    }
                });
                if name.starts_with('m') {
                    cut_off(fleet, victim).await;
                }
                return;
            }
            Self::Pruned => {
                fleet.power_off(victim);
                settle().await;
                let prune = format!(
                    "id=$(docker node inspect --format '{{{{.ID}}}}' {name}) && docker node demote $id && \
                     docker node update --label-add com.mirantis.launchpad.pruned=$id m1 && docker node rm $id"
                );
                assert_eq!(fleet.run_script(HostId(0), &prune).await, 0);
                return fleet.power_on(victim).await;
            }
            Self::FailedPromotion => {
                fleet.host(victim, |host| {
                    host.ports.firewall.drop.push("2377".parse().unwrap())
                });
                (HostId(0), format!("docker node promote {name}"))
            }
            Self::SecondSwarm { has_quorum } => {
                if !has_quorum {
                    fleet.power_off(HostId(victim.0 - 1));
                }
                (
                    victim,
                    "docker swarm leave --force && docker swarm init".to_owned(),
                )
            }
            Self::UnfinishedDowntime => (HostId(0), SERVICE.to_owned()),
            Self::BastionDown => {
                return inject(fleet, victim.0, Fault::Access(AccessFault::Refused, None)).await;
            }
            Self::Access(trouble) => {
                return inject(fleet, victim.0, Fault::Access(*trouble, None)).await;
            }
            Self::Fault(what) => {
                if what == "api-answers" {
                    tokio::spawn(end_with_mke(fleet.clone(), victim));
                }
                return fault(what, &name).apply(fleet).unwrap();
            }
            Self::Reinstall => {
                return reinstall(fleet, victim, &HostSpec::new(&name, first_address(victim)));
            }
            Self::Clone => {
                let path = "/var/lib/docker/swarm/docker-state.json";
                let state = fleet
                    .host(HostId(victim.0 - 1), |host| host.files.text(path))
                    .unwrap();
                (
                    victim,
                    format!(
                        "docker swarm leave && echo '{state}' >{path} && systemctl restart docker"
                    ),
                )
            }
        };
        assert_eq!(fleet.run_script(host, &script).await, 0, "{script}");
    }
}

fn first_address(host: HostId) -> IpAddr {
    [10, 0, 0, host.0 as u8 + 1].into()
}

/// Returns the address of a host after [`Harm::NewAddress`].
pub(crate) fn new_address(host: HostId) -> IpAddr {
    [10, 0, 0, host.0 as u8 + 101].into()
}

async fn cut_off(fleet: &Fleet, victim: HostId) {
    let hosts = (0..fleet.world(|world| world.hosts.len())).map(HostId);
    for other in hosts.filter(|other| *other != victim) {
        inject(fleet, victim.0, Fault::Partition(victim, other, None)).await;
    }
}

/// Ends a fault of MKE when that installation is removed.
async fn end_with_mke(fleet: Fleet, victim: HostId) {
    while fleet.world(|world| world.swarm(0).find_service("ucp-agent").is_ok()) {
        tokio::time::sleep(Duration::from_secs(5)).await;
    }
    fleet.inject(victim, Fault::Undo).await;
}
