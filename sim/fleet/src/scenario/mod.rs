//! Scenarios: host properties and faults, described in YAML.
//!
//! ```yaml
//! hosts:
//! - host: 10.0.0.2        # address or name, as in the configuration
//!   os: ubuntu-24.04
//!   disk: 20GB
//!   latency: 40ms
//! events:
//! - at: 2m30s             # after the start; or `command: 12`, at the host's twelfth command
//!   host: 10.0.0.3
//!   do: reboot
//! - at: 1m
//!   do: site-down
//!   site: repos.mirantis.com
//!   for: 45s
//! random-events: 2        # and two more, drawn from the seed
//! workloads:              # user workloads in the cluster's Kubernetes
//! - name: web
//!   replicas: 2
//!   min-available: 1
//! ```

mod event;
mod position;
mod random;
mod ssh;
mod value;
mod workload;

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::access::AccessFault;
use crate::build::Sudo;
use crate::handle::Fleet;
use crate::host::Init;
use crate::ids::HostId;
use crate::port::Firewall;
use crate::selinux::SeLinux;
use event::Planned;
pub use event::{EventKind, EventSpec};
pub use position::{Entry, Position, Positions};
pub use random::{InjectionPoint, draw};
pub use ssh::{Method, Password, SshSpec};
pub use value::{Amount, Size, Time};
pub use workload::{KindSpec, WorkloadSpec};

/// A scenario.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default, rename_all = "kebab-case")]
pub struct Scenario {
    /// The random seed. The command line overrides it.
    pub seed: Option<u64>,
    /// The default network link of all hosts.
    pub network: Option<LinkSpec>,
    /// The default SSH server settings of all hosts.
    pub ssh: Option<SshSpec>,
    /// The properties of individual hosts.
    pub hosts: Vec<HostTraits>,
    /// The faults to inject.
    pub events: Vec<EventSpec>,
    /// The number of additional random events, generated from the seed.
    pub random_events: u32,
    /// The Kubernetes workloads to run in addition to MKE's own.
    pub workloads: Vec<WorkloadSpec>,
    /// The source positions of the entries.
    #[serde(skip)]
    pub places: Positions,
}

/// The properties of a network link.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LinkSpec {
    /// The one-way latency (`20ms`).
    pub latency: Option<Time>,
    /// The maximum additional latency (`5ms`). Only applies to real sockets.
    pub jitter: Option<Time>,
    /// Bytes per second (`10MB`).
    pub bandwidth: Option<Size>,
}

/// The properties of one host.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct HostTraits {
    /// Its address or name.
    pub host: String,
    /// Its operating system.
    pub os: Option<String>,
    /// The CPU architecture: `amd64` or `arm64`.
    pub architecture: Option<Architecture>,
    /// The init system: `systemd` or `openrc`.
    pub init: Option<InitSpec>,
    /// The SELinux mode, if the operating system has SELinux.
    pub selinux: Option<SeLinuxSpec>,
    /// Whether it runs in FIPS mode.
    #[serde(default)]
    pub fips: bool,
    /// Whether the host is registered with Red Hat. Only applies to RHEL.
    pub subscription: Option<bool>,
    /// The disk size.
    pub disk: Option<Size>,
    /// The memory size.
    pub memory: Option<Size>,
    /// The number of CPUs.
    pub processors: Option<u32>,
    /// The one-way latency.
    pub latency: Option<Time>,
    /// The maximum additional latency. Only applies to real sockets.
    pub jitter: Option<Time>,
    /// Bytes per second.
    pub bandwidth: Option<Size>,
    /// How its login user becomes root: `free`, `password`, `partial`, `doas`, `none`.
    pub sudo: Option<SudoSpec>,
    /// Connection or login problems that are present from the start.
    #[serde(default)]
    pub troubles: Vec<AccessFault>,
    /// The ports that its firewall blocks.
    pub firewall: Option<Firewall>,
    /// The clock offset in seconds; positive if the clock is ahead.
    pub clock: Option<f64>,
    /// SSH server settings that replace the scenario's defaults.
    pub ssh: Option<SshSpec>,
}

/// The CPU architecture of a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Architecture {
    /// `x86_64`.
    Amd64,
    /// `aarch64`.
    Arm64,
}

impl Architecture {
    /// Returns the name that `uname -m` prints.
    pub fn machine(self) -> &'static str {
        match self {
            Self::Amd64 => "x86_64",
            Self::Arm64 => "aarch64",
        }
    }
}

/// The init system of a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum InitSpec {
    /// systemd.
    Systemd,
    /// OpenRC.
    Openrc,
}

impl From<InitSpec> for Init {
    fn from(spec: InitSpec) -> Self {
        match spec {
            InitSpec::Systemd => Self::Systemd,
            InitSpec::Openrc => Self::OpenRc,
        }
    }
}

/// An SELinux mode.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SeLinuxSpec {
    /// Policy violations are denied.
    Enforcing,
    /// Policy violations are only logged.
    Permissive,
    /// SELinux is disabled.
    Disabled,
}

impl From<SeLinuxSpec> for SeLinux {
    fn from(spec: SeLinuxSpec) -> Self {
        match spec {
            SeLinuxSpec::Enforcing => Self::Enforcing,
            SeLinuxSpec::Permissive => Self::Permissive,
            SeLinuxSpec::Disabled => Self::Disabled,
        }
    }
}

/// How a login user becomes root.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SudoSpec {
    /// `sudo` without a password.
    Free,
    /// `sudo` with a password.
    Password,
    /// `sudo` for some programs.
    Partial,
    /// `doas` without a password.
    Doas,
    /// The user cannot become root.
    None,
}

impl From<SudoSpec> for Sudo {
    fn from(spec: SudoSpec) -> Self {
        match spec {
            SudoSpec::Free => Self::Free,
            SudoSpec::Password => Self::Password,
            SudoSpec::Partial => Self::Partial,
            SudoSpec::Doas => Self::Doas,
            SudoSpec::None => Self::None,
        }
    }
}

/// Returns the YAML of a scenario that reproduces `events`.
pub fn text_of(events: &[&EventSpec]) -> String {
    #[derive(Serialize)]
    struct Events<'a> {
        events: &'a [&'a EventSpec],
    }
    // Serialising strings and numbers cannot fail.
    serde_saphyr::to_string(&Events { events }).unwrap_or_default()
}

/// An error in parsing or applying a scenario.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ScenarioError {
    /// The YAML cannot be parsed.
    #[error("{message}")]
    Parse {
        /// The parser's message.
        message: String,
        /// The position of the error, if known.
        position: Option<Position>,
    },
    /// An event is invalid.
    #[error("events[{index}]: {message}")]
    Event {
        /// The index of the event, from 0.
        index: usize,
        /// The reason.
        message: String,
    },
    /// The SSH server settings cannot be applied.
    #[error("ssh: {0}")]
    Ssh(String),
    /// An entry refers to an unknown host.
    #[error("{entry}: no host `{host}`; the hosts are {known}")]
    Host {
        /// The entry.
        entry: Entry,
        /// The unknown name or address.
        host: String,
        /// The names of existing hosts, possibly truncated.
        known: String,
    },
}

impl Scenario {
    /// Parses a scenario.
    ///
    /// # Errors
    ///
    /// Fails with a line and column if the text is not a valid scenario.
    pub fn parse(text: &str) -> Result<Self, ScenarioError> {
        let is_said = |line: &str| !line.trim().is_empty() && !line.trim().starts_with('#');
        if !text.lines().any(is_said) {
            return Ok(Self::default());
        }
        let scenario: Self =
            serde_saphyr::from_str(text).map_err(|error| position::parse_error(&error))?;
        Ok(Self {
            places: Positions::of(text),
            ..scenario
        })
    }

    /// Returns the source position that an error refers to.
    pub fn position_of(&self, error: &ScenarioError) -> Option<Position> {
        match error {
            ScenarioError::Parse { position, .. } => *position,
            ScenarioError::Event { index, .. } => self.places.at(Entry::Event(*index)),
            ScenarioError::Host { entry, .. } => self.places.at(*entry),
            ScenarioError::Ssh(_) => None,
        }
    }

    /// Returns the first host entry that matches any of `names`.
    pub fn traits_of(&self, names: &[&str]) -> Option<&HostTraits> {
        self.hosts
            .iter()
            .find(|traits| names.contains(&traits.host.as_str()))
    }

    /// Replaces `random_events` with concrete events generated from `seed`.
    #[must_use]
    pub fn drawn(mut self, fleet: &Fleet, seed: u64) -> Self {
        let count = std::mem::take(&mut self.random_events);
        self.events.extend(random::events(fleet, seed, count));
        self
    }

    /// Returns the events that have not been triggered. `start` is the fleet's elapsed time when the run began.
    pub fn missed(&self, fleet: &Fleet, start: Duration) -> Vec<&EventSpec> {
        let is_missed = |event: &&EventSpec| !event.has_come(fleet, start);
        self.events.iter().filter(is_missed).collect()
    }

    /// Validates the scenario against a fleet without applying it.
    ///
    /// # Errors
    ///
    /// Fails if an event is invalid or a host is unknown.
    pub fn check(&self, fleet: &Fleet) -> Result<(), ScenarioError> {
        for (index, event) in self.events.iter().enumerate() {
            event.plan(fleet, index)?;
        }
        for (index, traits) in self.hosts.iter().enumerate() {
            find(fleet, &traits.host, Entry::Host(index))?;
        }
        for (index, workload) in self.workloads.iter().enumerate() {
            workload.plan(fleet, index)?;
        }
        Ok(())
    }

    /// Applies the host settings, adds the workloads and schedules the faults. Event times count from now.
    ///
    /// # Errors
    ///
    /// Fails before changing anything if an event is invalid or a host is unknown. Applying SSH settings can also fail.
    pub fn apply(&self, fleet: &Fleet) -> Result<(), ScenarioError> {
        let mut planned = Vec::new();
        for (index, event) in self.events.iter().enumerate() {
            planned.push(event.plan(fleet, index)?);
        }
        let mut hosts = Vec::new();
        for (index, traits) in self.hosts.iter().enumerate() {
            hosts.push((find(fleet, &traits.host, Entry::Host(index))?, traits));
        }
        let workloads = self.workloads.iter().enumerate();
        let workloads = workloads.map(|(index, workload)| workload.plan(fleet, index));
        for (workload, budget) in workloads.collect::<Result<Vec<_>, _>>()? {
            fleet.run_pods(&workload, budget.as_ref());
        }
        if let Some(link) = &self.network {
            fleet.world(|world| {
                for host in &mut world.hosts {
                    set_link(host, *link);
                }
            });
        }
        if let Some(ssh) = &self.ssh {
            let count = fleet.world(|world| world.hosts.len());
            for host in (0..count).map(HostId) {
                ssh.apply(fleet, host).map_err(ScenarioError::Ssh)?;
            }
        }
        for (host, traits) in hosts {
            if let Some(ssh) = &traits.ssh {
                ssh.apply(fleet, host).map_err(ScenarioError::Ssh)?;
            }
            fleet.host(host, |host| {
                set_link(host, traits.link());
                host.clock_skew = traits.clock.unwrap_or(host.clock_skew);
            });
            if let Some(firewall) = &traits.firewall {
                fleet.set_firewall(host, firewall.clone());
            }
            for trouble in &traits.troubles {
                fleet.set_access_fault(host, *trouble, true);
            }
        }
        for planned in planned {
            match planned {
                Planned::Command(host, number, injected) => {
                    fleet.schedule_command_fault(host, number, injected);
                }
                Planned::Fault(host, when, fault) => fleet.schedule_fault(host, when, fault),
            }
        }
        Ok(())
    }
}

fn set_link(host: &mut crate::host::Host, spec: LinkSpec) {
    let link = &mut host.link;
    link.latency = spec.latency.map_or(link.latency, |time| time.0);
    link.jitter = spec.jitter.map_or(link.jitter, |time| time.0);
    link.bandwidth = spec.bandwidth.map_or(link.bandwidth, |size| size.0);
}

impl HostTraits {
    fn link(&self) -> LinkSpec {
        LinkSpec {
            latency: self.latency,
            jitter: self.jitter,
            bandwidth: self.bandwidth,
        }
    }
}

fn find(fleet: &Fleet, name: &str, entry: Entry) -> Result<HostId, ScenarioError> {
    fleet.world(|world| {
        world.host_at(name).ok_or_else(|| ScenarioError::Host {
            entry,
            host: name.to_owned(),
            known: world.some_hosts(),
        })
    })
}
