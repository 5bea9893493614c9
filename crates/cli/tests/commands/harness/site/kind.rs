//! The kinds of clusters, and the share of the random trials that each of them gets.

use fleet::Fleet;
use fleet::build::HostSpec;

/// The entries of `spec.mcr.packages` for [`Kind::Packages`].
pub(crate) const PACKAGES: [&str; 3] = ["docker-ce", "docker-ce-cli", "containerd.io"];

/// `kind: mke`, or `kind: swarm` with the source of its engines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Mke,
    /// MCR on Ubuntu.
    Channel,
    /// `docker.io` 20.10.
    Debian12,
    /// `docker.io` 26.1.
    Debian13,
    /// Docker CE on Ubuntu.
    Packages,
}

impl Kind {
    /// Two out of seven seeds get a swarm. No other choice of the trials depends on that divisor.
    pub(crate) fn of(seed: u64) -> Self {
        let swarms = [
            Self::Debian13,
            Self::Channel,
            Self::Debian12,
            Self::Packages,
        ];
        swarm_number(seed).map_or(Self::Mke, |number| swarms[number % swarms.len()])
    }

    pub(crate) fn has_mke(self) -> bool {
        self == Self::Mke
    }

    pub(crate) fn has_channel(self) -> bool {
        matches!(self, Self::Mke | Self::Channel)
    }

    /// Returns the value of `kind`.
    pub(crate) fn name(self) -> &'static str {
        if self.has_mke() { "mke" } else { "swarm" }
    }

    /// Gives a host the system that this kind needs.
    pub(crate) fn adjust(self, spec: &mut HostSpec) {
        match self {
            Self::Debian12 => "debian-12".clone_into(&mut spec.profile),
            Self::Debian13 => "debian-13".clone_into(&mut spec.profile),
            Self::Mke | Self::Channel | Self::Packages => {}
        }
    }

    /// Adds the distributions' archives. They have [`PACKAGES`], unless the engines come from a channel.
    pub(crate) fn add_archive(self, fleet: &Fleet) {
        fleet.add_archive();
        if !self.has_channel() {
            fleet.offer_engine(&PACKAGES);
        }
    }
}

/// The roles of a cluster's hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Roles {
    OneNode,
    /// Three managers that run everything.
    OnlyManagers,
    WithWorkers,
}

impl Roles {
    /// Twelve swarms in a row have every combination with [`Kind::of`].
    pub(crate) fn of(seed: u64) -> Self {
        let all = [Self::OnlyManagers, Self::WithWorkers, Self::OneNode];
        swarm_number(seed).map_or(Self::WithWorkers, |number| all[number % all.len()])
    }
}

/// Returns how many earlier seeds have a swarm, or `None` if this one has MKE.
fn swarm_number(seed: u64) -> Option<usize> {
    let index = [1, 4].iter().position(|rest| seed % 7 == *rest)?;
    Some(seed as usize / 7 * 2 + index)
}
