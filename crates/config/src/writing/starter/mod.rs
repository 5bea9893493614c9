//! Generates a valid, commented starter configuration for `launchpad init`.
//!
//! Any value that has to be guessed is marked with a `TODO` comment, which produces a warning when
//! the file is loaded.
//!
//! - `hosts`: parses addresses and address ranges
//! - `inventory`: imports host lists and Ansible inventories

mod hosts;
mod inventory;
pub(super) mod write;

use std::fmt::Write as _;

pub use hosts::{ListedHost, parse_hosts};
pub use inventory::{Inventory, parse_inventory};

use crate::model::host::Role;
use crate::releases::version::Version;

/// The default MKE version: the newest one in `compatibility.yaml`.
pub const DEFAULT_MKE: &str = "3.9.7";
const DEFAULT_MSR: &str = "2.10.0";
/// The compatible engine channel for each MKE minor release.
const CHANNELS: &[((u64, u64), &str)] = &[
    ((3, 9), "stable-29.8.0"),
    ((3, 8), "stable-25.0"),
    ((3, 7), "stable-23.0"),
];

/// Inputs for a starter configuration. Missing values become defaults or `TODO` comments.
#[derive(Debug, Clone, Default)]
pub struct Starter {
    pub name: Option<String>,
    pub hosts: Vec<ListedHost>,
    /// The login user for hosts that do not specify one.
    pub user: Option<String>,
    /// The private key for hosts that do not specify one.
    pub key: Option<String>,
    /// Number of managers. By default, derived from the number of hosts.
    pub managers: Option<usize>,
    /// Whether the cluster has `kind: swarm`. The settings for MKE and MSR are then ignored.
    pub is_plain_swarm: bool,
    /// Number of MSR hosts, or 0 for a cluster without MSR.
    pub msr_hosts: usize,
    pub mke_version: Option<String>,
    /// The engine's package channel.
    pub channel: Option<String>,
    /// The MKE admin user name. The password is read from [`PASSWORD_VARIABLE`].
    pub administrator: Option<String>,
    pub load_balancer: LoadBalancer,
}

/// The load balancer in front of the managers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum LoadBalancer {
    /// The user did not specify whether there is a load balancer.
    #[default]
    Unknown,
    /// There is no load balancer.
    Absent,
    /// A load balancer with this name or address.
    At(String),
}

/// The environment variable that holds the admin password.
pub const PASSWORD_VARIABLE: &str = "MKE_ADMIN_PASSWORD";

/// An error while generating a starter configuration.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StarterError {
    /// An entry is neither a valid host nor a valid range.
    #[error("`{text}` is not a host: {why}")]
    Host {
        /// The invalid entry.
        text: String,
        why: String,
    },
    /// An inventory line is invalid.
    #[error("line {line} of the inventory: {why}")]
    Inventory {
        /// The 1-based line number.
        line: usize,
        why: String,
    },
    /// The inventory is invalid, and the error has no line number.
    #[error("{0}")]
    WholeInventory(String),
    /// The number of hosts exceeds this limit.
    #[error("more than {0} hosts given")]
    TooMany(usize),
    /// The number of managers is even or zero.
    #[error("{}", match .0 {
        0 => "a cluster needs at least 1 manager".to_owned(),
        even => format!(
            "use an odd number of managers: {even} tolerate no more failures than {}",
            even - 1
        ),
    })]
    EvenManagers(usize),
    /// The inventory gives roles to its hosts, but too few are managers.
    #[error(
        "{wanted} needed, but the inventory has {listed}: list managers in a group named `managers`, \
         `masters`, `controllers` or `control_plane`"
    )]
    TooFewManagers { wanted: String, listed: usize },
    /// There are not enough hosts for the requested roles.
    #[error("{wanted} requested, but the number of hosts is {hosts}")]
    TooFew {
        /// A description of the request, such as `5 managers`.
        wanted: String,
        /// Number of available hosts.
        hosts: usize,
    },
}

/// Returns the recommended number of managers for a cluster size. The number is odd, so that a vote
/// cannot tie, and at most five, because additional managers bring little benefit.
pub fn propose_managers(hosts: usize) -> usize {
    match hosts {
        0..=2 => 1,
        3..=50 => 3,
        _ => 5,
    }
}

/// Returns the engine channel that is compatible with an MKE version, if known.
pub fn compatible_channel(mke_version: &str) -> Option<&'static str> {
    let version = Version::parse(mke_version).ok()?;
    let release = (version.major(), version.minor());
    let known = CHANNELS.iter().find(|(of, _)| *of == release);
    known.map(|(_, channel)| *channel)
}

impl Starter {
    /// Returns the configuration as YAML.
    ///
    /// # Errors
    ///
    /// Fails if the number of managers is even, or if there are not enough hosts.
    pub fn to_yaml(&self) -> Result<String, StarterError> {
        let roles = roles(self)?;
        Ok(write::document(self, &roles))
    }

    /// Returns the requested MKE version, or the default.
    fn version(&self) -> &str {
        self.mke_version.as_deref().unwrap_or(DEFAULT_MKE)
    }
}

/// A host with its assigned role and an optional `TODO` comment.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Assigned {
    host: ListedHost,
    role: Role,
    to_do: Option<String>,
}

/// Assigns a role to every host. The last hosts become MSR hosts. Inventory roles are preserved.
fn roles(starter: &Starter) -> Result<Vec<Assigned>, StarterError> {
    let mut assigned: Vec<Assigned> = starter.hosts.iter().map(Assigned::of).collect();
    let total = assigned.len();
    if total == 0 {
        return starter.managers.map_or(Ok(Vec::new()), |count| {
            is_odd(count)
                .then(Vec::new)
                .ok_or(StarterError::EvenManagers(count))
        });
    }
    if starter.is_plain_swarm {
        // An inventory may have a group for a registry.
        let registries = assigned.iter_mut().filter(|one| one.role == Role::Msr);
        registries.for_each(|one| (one.role, one.host.role) = (Role::Worker, Some(Role::Worker)));
    }
    let has_msr = assigned.iter().any(|one| one.role == Role::Msr);
    if !has_msr {
        if starter.msr_hosts >= total {
            let wanted = format!("{} hosts for MSR besides a manager", starter.msr_hosts);
            return Err(StarterError::TooFew {
                wanted,
                hosts: total,
            });
        }
        let free = assigned
            .iter_mut()
            .rev()
            .filter(|one| one.host.role.is_none());
        free.take(starter.msr_hosts)
            .for_each(|one| one.role = Role::Msr);
    }
    let rest = assigned.iter().filter(|one| one.role != Role::Msr).count();
    let listed = assigned
        .iter()
        .filter(|one| one.role == Role::Manager)
        .count();
    let free = assigned.iter().filter(|one| one.may_be_manager()).count();
    let needed = starter.managers.unwrap_or(1);
    let has_roles = starter.hosts.iter().any(|host| host.role.is_some());
    match starter.managers {
        Some(count) if !is_odd(count) => return Err(StarterError::EvenManagers(count)),
        _ if has_roles && needed > free => {
            let wanted = match needed {
                1 => "a manager is".to_owned(),
                many => format!("{many} managers are"),
            };
            return Err(StarterError::TooFewManagers { wanted, listed });
        }
        Some(count) if count > rest => {
            let wanted = format!("{count} managers");
            return Err(StarterError::TooFew {
                wanted,
                hosts: rest,
            });
        }
        Some(count) => make_managers(&mut assigned, count),
        None if listed == 0 => make_managers(&mut assigned, propose_managers(free)),
        None if is_odd(listed) => {}
        None => demote_last_manager(&mut assigned, listed),
    }
    Ok(assigned)
}

fn is_odd(count: usize) -> bool {
    count % 2 == 1
}

impl Assigned {
    fn of(host: &ListedHost) -> Self {
        Self {
            role: host.role.unwrap_or(Role::Worker),
            host: host.clone(),
            to_do: None,
        }
    }

    /// A host that the inventory lists as a worker never becomes a manager.
    fn may_be_manager(&self) -> bool {
        self.role != Role::Msr && self.host.role != Some(Role::Worker)
    }
}

/// Selects `count` managers, preferring hosts that are already listed as managers.
fn make_managers(assigned: &mut [Assigned], count: usize) {
    let mut order: Vec<usize> = (0..assigned.len())
        .filter(|index| assigned[*index].may_be_manager())
        .collect();
    order.sort_by_key(|index| assigned[*index].host.role.is_none());
    for (place, index) in order.into_iter().enumerate() {
        let role = if place < count {
            Role::Manager
        } else {
            Role::Worker
        };
        assigned[index].role = role;
    }
}

/// Demotes the last manager to a worker, because an even count adds no fault tolerance.
fn demote_last_manager(assigned: &mut [Assigned], listed: usize) {
    let last = assigned
        .iter_mut()
        .rev()
        .find(|one| one.role == Role::Manager);
    if let Some(last) = last {
        last.role = Role::Worker;
        last.to_do = Some(format!(
            "the inventory has {listed} managers, so this one became a worker"
        ));
    }
}

/// Summarises the roles, as in `1 manager, 2 workers`.
fn role_summary(assigned: &[Assigned]) -> String {
    let mut text = String::new();
    let of = |role| assigned.iter().filter(|one| one.role == role).count();
    let parts = [
        (of(Role::Manager), "manager", "managers"),
        (of(Role::Worker), "worker", "workers"),
        (of(Role::Msr), "host for MSR", "hosts for MSR"),
    ];
    for (count, one, several) in parts.into_iter().filter(|(count, ..)| *count > 0) {
        let gap = if text.is_empty() { "" } else { ", " };
        let what = if count == 1 { one } else { several };
        // Writing to a string cannot fail.
        let _ = write!(text, "{gap}{count} {what}");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn starter(hosts: &str) -> Starter {
        Starter {
            hosts: parse_hosts(hosts).unwrap(),
            ..Starter::default()
        }
    }

    fn count(starter: &Starter) -> String {
        role_summary(&roles(starter).unwrap())
    }

    #[test]
    fn default_manager_count_depends_on_host_count() {
        for (hosts, roles) in [
            ("10.0.0.1", "1 manager"),
            ("10.0.0.1-10.0.0.2", "1 manager, 1 worker"),
            ("10.0.0.1-10.0.0.3", "3 managers"),
            ("10.0.0.1-10.0.0.6", "3 managers, 3 workers"),
            ("10.0.0.1-10.0.0.50", "3 managers, 47 workers"),
            ("10.0.0.1-10.0.0.51", "5 managers, 46 workers"),
            ("10.0.0.1-10.0.0.99", "5 managers, 94 workers"),
        ] {
            assert_eq!(count(&starter(hosts)), roles, "{hosts}");
        }
    }

    #[test]
    fn manager_count_must_be_odd_and_at_most_the_host_count() {
        let with = |managers| Starter {
            managers: Some(managers),
            ..starter("10.0.0.1-10.0.0.4")
        };

        assert_eq!(count(&with(3)), "3 managers, 1 worker");
        assert_eq!(roles(&with(2)), Err(StarterError::EvenManagers(2)));
        assert_eq!(roles(&with(0)), Err(StarterError::EvenManagers(0)));
        let message = roles(&with(5)).unwrap_err().to_string();
        assert_eq!(
            message,
            "5 managers requested, but the number of hosts is 4"
        );
    }

    #[test]
    fn assigns_the_msr_role_to_the_last_hosts() {
        let with = |msr_hosts| Starter {
            msr_hosts,
            ..starter("10.0.0.1-10.0.0.4")
        };

        let assigned = roles(&with(1)).unwrap();

        assert_eq!(role_summary(&assigned), "3 managers, 1 host for MSR");
        assert_eq!(assigned[3].role, Role::Msr);
        assert!(roles(&with(4)).is_err());
    }

    #[test]
    fn keeps_inventory_roles_but_makes_the_manager_count_odd() {
        let text = "[managers]\na\nb\n[workers]\nc\n[msr]\nd\n";
        let starter = Starter {
            hosts: parse_inventory(text).unwrap().hosts,
            msr_hosts: 1,
            ..Starter::default()
        };

        let assigned = roles(&starter).unwrap();

        assert_eq!(
            role_summary(&assigned),
            "1 manager, 2 workers, 1 host for MSR"
        );
        assert!(assigned[1].to_do.as_deref().unwrap().contains("2 managers"));
    }

    #[test]
    fn listed_workers_never_become_managers() {
        for (text, managers, start) in [
            ("[ucp]\na\n[worker]\nb\nc\nd\n", None, "a manager is needed"),
            (
                "[managers]\na\n[worker]\nb\nc\n",
                Some(3),
                "3 managers are needed",
            ),
        ] {
            let starter = Starter {
                hosts: parse_inventory(text).unwrap().hosts,
                managers,
                ..Starter::default()
            };

            let message = roles(&starter).unwrap_err().to_string();

            assert!(message.starts_with(start), "{message}");
        }
    }

    #[test]
    fn selects_the_channel_for_an_mke_version() {
        assert_eq!(compatible_channel("3.8.8"), Some("stable-25.0"));
        assert_eq!(compatible_channel("3.9.2"), Some("stable-29.8.0"));
        assert_eq!(compatible_channel("4.0"), None);
        assert_eq!(compatible_channel("x"), None);
    }

    #[test]
    fn proposes_the_newest_known_releases() {
        let table = include_str!("../../releases/compatibility.yaml");
        let (mke, msr) = table.split_once("\nmsr:").unwrap();
        let last = |part: &'static str, key| part.rsplit_once(key).unwrap().1;

        assert!(last(mke, "newest: ").starts_with(&format!("{DEFAULT_MKE},")));
        let (minor, _) = DEFAULT_MSR.rsplit_once('.').unwrap();
        assert!(last(msr, "{release: ").starts_with(&format!("{minor},")));
    }
}
