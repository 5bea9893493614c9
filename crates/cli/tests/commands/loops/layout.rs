//! The variants of the site of up to four hosts on which trials inject faults.

use std::cell::OnceCell;

use fleet::host::Init;
use fleet::{Checkpoint, HostId};

use crate::harness::shared::{checkpoint, restore};
use crate::loops::trial::must_succeed;
use crate::site::kind::{Kind, Roles};
use crate::site::{CHANNELS, Site, settle};
use crate::{PASSWORD, empty_fleet};

pub(crate) const BASTION: &str = "b1";

/// The release of MKE that a cluster is installed with.
pub(crate) const FIRST_RELEASE: &str = "3.8.8";

/// The operating system of a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Machine {
    /// Ubuntu 22.04, or the Debian that the kind needs.
    Plain,
    /// The same, with OpenRC instead of systemd.
    OpenRc,
    /// Ubuntu 26.04, with uutils coreutils and sudo-rs.
    Rust,
    /// Windows Server 2022, for workers.
    Windows,
}

/// Three Linux managers and a Windows worker.
pub(crate) const WITH_WINDOWS: [Machine; 4] = [
    Machine::Plain,
    Machine::Plain,
    Machine::Plain,
    Machine::Windows,
];

/// The hosts of a trial.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Layout {
    /// The seed of the fleet, which selects only ids and delays.
    pub(crate) seed: u64,
    pub(crate) kind: Kind,
    pub(crate) roles: Roles,
    pub(crate) order: [usize; 4],
    pub(crate) machines: [Machine; 4],
    pub(crate) has_registry: bool,
    pub(crate) uses_win_rm: bool,
    pub(crate) has_bastion: bool,
}

impl Layout {
    pub(crate) const PLAIN: Self = Self {
        seed: 1,
        kind: Kind::Mke,
        roles: Roles::WithWorkers,
        order: [0, 1, 2, 3],
        machines: [Machine::Plain; 4],
        has_registry: false,
        uses_win_rm: false,
        has_bastion: false,
    };

    /// Five out of eight seeds select a special setup: OpenRC, Ubuntu 26.04 on all hosts,
    /// Ubuntu 26.04 on some hosts, an MSR host, or a Windows worker. The last two need MKE.
    pub(crate) fn of(seed: u64, kind: Kind, order: [usize; 4]) -> Self {
        let machines = match seed % 8 {
            2 => [Machine::Rust; 4],
            5 => [Machine::Rust, Machine::Plain, Machine::Plain, Machine::Rust],
            6 if kind.has_mke() => WITH_WINDOWS,
            7 => [Machine::OpenRc; 4],
            _ => [Machine::Plain; 4],
        };
        Self {
            seed,
            kind,
            roles: if kind.has_mke() {
                Roles::WithWorkers
            } else {
                Roles::of(seed)
            },
            order,
            machines,
            has_registry: kind.has_mke() && seed % 8 == 3,
            uses_win_rm: seed % 16 == 14,
            has_bastion: seed % 4 == 1,
        }
    }

    pub(crate) const fn with(machines: [Machine; 4]) -> Self {
        Self {
            machines,
            ..Self::PLAIN
        }
    }

    /// Returns the hosts of the cluster, in fleet order.
    pub(crate) fn names(&self) -> &'static [&'static str] {
        match self.roles {
            Roles::OneNode => &["m1"],
            Roles::OnlyManagers => &["m1", "m2", "m3"],
            Roles::WithWorkers if self.has_registry => &["m1", "m2", "m3", "r1"],
            Roles::WithWorkers => &["m1", "m2", "m3", "w1"],
        }
    }

    /// Returns the installed channel, and a newer one. Old channels have no packages for Ubuntu 26.04.
    pub(crate) fn channels(&self) -> [&'static str; 2] {
        if self.machines.contains(&Machine::Rust) {
            ["stable-29.8.0", "stable-29.9.0"]
        } else {
            CHANNELS
        }
    }

    /// Returns the bare hosts.
    pub(crate) fn build(&self) -> Site {
        let (names, bastion) = (self.names(), self.has_bastion.then_some(BASTION));
        let mut site = Site::describe(self.seed, names, bastion.as_slice());
        site.kind = self.kind;
        let site = site.provision(&self.channels(), |host, spec| {
            match self.machines[..names.len()].get(host.0) {
                None | Some(Machine::Plain) => {}
                Some(Machine::OpenRc) => spec.init = Init::OpenRc,
                Some(Machine::Rust) => "ubuntu-26.04".clone_into(&mut spec.profile),
                Some(Machine::Windows) => "windows-2022".clone_into(&mut spec.profile),
            }
        });
        let mut site = site.with_balancer();
        site.order = self
            .order
            .iter()
            .filter_map(|index| names.get(*index).copied())
            .collect();
        (site.has_names, site.bastion, site.uses_win_rm) = (false, bastion, self.uses_win_rm);
        (site.channel, site.mke) = (self.channels()[0], FIRST_RELEASE);
        let hooks = "{hooks: {apply: {before: [hostname], after: [whoami]}}, role:";
        site.edits.push(("{role:", hooks));
        if self.kind.has_channel() {
            site.edits.push(("mcr: {", "mcr: {prune: true, "));
        }
        if self.kind.has_mke() {
            site.edits.push(("--san", "--force-minimums, --san"));
        }
        if self.has_registry {
            site.msr = "2.9.28, replicaIDs: sequential";
        }
        if self.machines.contains(&Machine::Windows) {
            site.edits.push(("--san", "--calico-vxlan=true, --san"));
        }
        self.set_password(&site);
        site.fleet.audit();
        site
    }

    /// Gives a new Windows worker its password.
    pub(crate) fn set_password(&self, site: &Site) {
        if let Some(index) = self
            .machines
            .iter()
            .position(|one| *one == Machine::Windows)
        {
            site.fleet
                .set_password(HostId(index), &format!("{PASSWORD}-winrm"))
                .unwrap();
        }
    }
}

/// Adds an engine setting to the configuration, a license and a cloud provider if its kind has them, and optionally a proxy.
pub(crate) fn add_settings(site: &mut Site, has_proxy: bool) {
    site.edits
        .push(("role:", "mcrConfig: {debug: true}, role:"));
    if site.kind.has_channel() {
        let license = format!("mcr: {{license: {PASSWORD}-license, ");
        site.edits.push(("mcr: {", license.leak()));
    }
    if site.kind.has_mke() {
        let cloud = format!("mke: {{cloud: {{provider: azure, configData: {PASSWORD}-cloud}}, ");
        site.edits.push(("mke: {", cloud.leak()));
    }
    site.edits.extend(has_proxy.then_some((
        "role:",
        "environment: {HTTP_PROXY: 'http://10.0.0.9:3128'}, role:",
    )));
}

/// The installed cluster of a site. A trial needs it twice, and installs it once.
pub(crate) struct Installed {
    pub(crate) layout: Layout,
    saved: OnceCell<(Site, Checkpoint)>,
}

impl Installed {
    pub(crate) fn on(layout: &Layout) -> Self {
        Self {
            layout: *layout,
            saved: OnceCell::new(),
        }
    }

    /// Returns a cluster that no command has used since the install.
    pub(crate) async fn cluster(&self) -> Result<Site, String> {
        if self.saved.get().is_none() {
            let mut cluster = self.layout.build();
            must_succeed(&cluster.run(&["apply"], None).await?)?;
            // MKE is still starting containers when the command ends.
            settle().await;
            cluster.fleet.forget_counts();
            // The supervisor of OpenRC is a running process, which a checkpoint cannot hold.
            if self.layout.machines.contains(&Machine::OpenRc) {
                return Ok(cluster);
            }
            let saved = checkpoint(std::mem::replace(&mut cluster.fleet, empty_fleet())).await;
            self.saved.get_or_init(|| (cluster, saved));
        }
        let (cluster, saved) = self.saved.get().unwrap();
        let mut copy = cluster.clone();
        copy.fleet = restore(saved);
        Ok(copy)
    }
}
