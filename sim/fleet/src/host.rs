//! The complete state of one host.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use crate::engine::Engine;
use crate::files::{Credentials, Files};
use crate::network::{Interface, Link};
use crate::packages::Packages;
use crate::port::Ports;
use crate::process::Processes;
use crate::profile::release::Kernel;
use crate::profile::{Family, Hardware};
use crate::systemd::Systemd;
use crate::windows::Windows;

/// The power state of a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Power {
    /// Running.
    On,
    /// Booting, and not yet reachable.
    Booting,
    /// Powered off.
    Off,
    /// Unresponsive with its connections still open, like a paused virtual machine.
    Frozen,
}

/// The init system of a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Init {
    /// systemd.
    #[default]
    Systemd,
    /// OpenRC, started by SysV init.
    OpenRc,
    /// The Service Control Manager of Windows.
    Windows,
}

/// How a host's SSH server responds to new connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sshd {
    /// Connections are accepted.
    Up,
    /// Connections are refused.
    Down,
    /// Connections are closed before authentication.
    Resets,
    /// Connections are accepted, but the server never responds.
    Silent,
    /// All client keys are rejected.
    Rejects,
    /// A firewall drops the packets.
    Filtered,
    /// The server presents a different host key.
    OtherKey,
}

/// What the login shell does before it runs a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum LoginShell {
    /// Nothing.
    #[default]
    Plain,
    /// Prints messages to stdout and stderr.
    Greets,
    /// Exits without running the command.
    Ends,
}

/// A requirement that sudo imposes on all users, regardless of the sudoers rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SudoRequirement {
    /// A password.
    Password,
    /// A terminal (`requiretty`).
    Terminal,
}

/// A route of a host: destination (`default`, `10.0.0.0/16`), gateway, interface.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Route {
    /// `default` or a network.
    pub destination: String,
    /// The gateway, if any.
    pub gateway: Option<IpAddr>,
    /// The interface.
    pub interface: String,
    /// The source address of outgoing packets.
    pub source: Option<IpAddr>,
}

/// A host.
#[derive(Debug, Clone)]
pub struct Host {
    /// Its name in the fleet, and its host name.
    pub name: String,
    /// Additional DNS names.
    pub aliases: Vec<String>,
    /// The login user.
    pub login: String,
    /// Additional login users.
    pub guests: Vec<String>,
    /// Its file tree; cheap to clone.
    pub files: Files,
    /// The initial file tree, from which `/run` is restored on reboot.
    pub(crate) fresh: Files,
    /// Its processes.
    pub processes: Processes,
    /// Its container engine (state of docker: containers, images, volumes, membership).
    pub engine: Engine,
    /// The init system.
    pub init: Init,
    /// The state of systemd; empty with other init systems.
    pub systemd: Systemd,
    /// Its packages.
    pub packages: Packages,
    /// Its interfaces, the loopback one first.
    pub interfaces: Vec<Interface>,
    /// Its routes.
    pub routes: Vec<Route>,
    /// The rules of its firewall, as `iptables-save` prints them.
    pub firewall: String,
    /// The listening sockets and blocked ports.
    pub ports: Ports,
    /// The operating system family.
    pub family: Family,
    /// Windows-specific state; `None` on Linux.
    pub windows: Option<Windows>,
    /// The CPUs, memory and kernel.
    pub hardware: Hardware,
    /// Whether the host is itself a container, like the lab's hosts.
    pub is_container: bool,
    /// The clock offset in seconds; positive if the clock is ahead.
    pub clock_skew: f64,
    /// The time of the last boot, in seconds since the start of the fleet; may be negative.
    pub booted: f64,
    /// The id of this boot.
    pub boot_id: String,
    /// The power state.
    pub power: Power,
    /// How the SSH server responds to new connections.
    pub sshd: Sshd,
    /// The startup behaviour of the login shell.
    pub login_shell: LoginShell,
    /// A requirement of sudo in addition to the sudoers rules.
    pub sudo_requires: Option<SudoRequirement>,
    /// How many sessions its SSH server allows on one connection (`MaxSessions`).
    pub max_sessions: u64,
    /// Injected responses of the MKE API, by path.
    pub(crate) api_answers: BTreeMap<String, ApiResponse>,
    /// Whether its SSH server forwards connections.
    pub forwards: bool,
    /// Whether the network cable is plugged in.
    pub has_cable: bool,
    /// The link between it and the machine that launchpad runs on.
    pub link: Link,
    /// How long it takes to boot.
    pub boot_time: Duration,
}

impl Host {
    /// Creates a host with an empty file tree and no software.
    pub fn blank(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            aliases: Vec::new(),
            login: "root".to_owned(),
            guests: Vec::new(),
            files: Files::new(),
            fresh: Files::new(),
            processes: Processes::default(),
            engine: Engine::default(),
            init: Init::Systemd,
            systemd: Systemd::default(),
            packages: Packages::default(),
            interfaces: Vec::new(),
            routes: Vec::new(),
            firewall: String::new(),
            ports: Ports::default(),
            family: Family::Debian,
            windows: None,
            hardware: Hardware {
                processors: 4,
                memory_kib: 16 << 20,
                kernel: Kernel::default(),
                open_files: 524_288,
                machine: "x86_64".to_owned(),
                host_name: name.to_owned(),
            },
            is_container: false,
            clock_skew: 0.0,
            booted: -3600.0,
            boot_id: String::new(),
            power: Power::On,
            sshd: Sshd::Up,
            login_shell: LoginShell::Plain,
            sudo_requires: None,
            max_sessions: 10,
            api_answers: BTreeMap::new(),
            forwards: true,
            has_cable: true,
            link: Link::default(),
            boot_time: Duration::from_secs(30),
        }
    }

    /// Returns the host's first address, excluding loopback and virtual interfaces.
    pub fn address(&self) -> Option<IpAddr> {
        self.addresses().next()
    }

    /// Returns the host's addresses, excluding loopback and virtual interfaces.
    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> + '_ {
        let real = self.interfaces.iter().filter(|one| !one.is_virtual);
        let addresses = real.flat_map(|one| &one.addresses);
        let addresses = addresses.map(|(address, _)| *address);
        addresses.filter(|address| !address.is_loopback())
    }

    /// Returns whether any interface has this address.
    pub fn has_address(&self, address: IpAddr) -> bool {
        let mut all = self.interfaces.iter().flat_map(|one| &one.addresses);
        all.any(|(one, _)| *one == address)
    }

    /// Returns whether the host is connected to the network.
    pub fn is_connected(&self) -> bool {
        self.has_cable
    }

    /// Returns whether the host is running: not off, booting or frozen.
    pub fn is_up(&self) -> bool {
        self.power == Power::On
    }

    /// Returns the host name, as in `/proc/sys/kernel/hostname`.
    pub fn host_name(&self) -> &str {
        &self.hardware.host_name
    }

    /// Returns whether its SSH server runs.
    pub fn has_sshd(&self) -> bool {
        match self.init {
            Init::Systemd => self.systemd.is_active(self.family.ssh_unit()),
            Init::OpenRc => self.processes.of_program("/usr/sbin/sshd").is_some(),
            Init::Windows => self.runs_service("sshd"),
        }
    }

    /// Returns whether its engine runs.
    pub fn has_engine(&self) -> bool {
        match self.init {
            Init::Systemd => self.systemd.is_active("docker.service"),
            Init::OpenRc | Init::Windows => self.engine.is_running,
        }
    }

    /// Returns whether its containerd runs.
    pub fn has_containerd(&self) -> bool {
        match self.init {
            Init::Systemd => self.systemd.is_active("containerd.service"),
            // dockerd starts its own containerd.
            Init::OpenRc | Init::Windows => self.engine.is_running,
        }
    }

    /// Returns whether a Windows service is running.
    pub fn runs_service(&self, name: &str) -> bool {
        let services = self.windows.as_ref().map(|windows| &windows.services);
        let service = services.and_then(|services| services.get(name));
        service.is_some_and(|service| service.is_running)
    }

    /// Returns the free bytes on the file system that contains `path`.
    pub fn disk_free(&self, path: &str) -> u64 {
        let mount = self.files.mount_of(path);
        mount.map_or(0, crate::files::Mount::free)
    }
}

impl Host {
    /// Adds an interface, keeping the list sorted by index.
    pub(crate) fn add_interface(&mut self, interface: Interface, now: Duration) {
        self.show_interface(&interface, now);
        let number = interface.index;
        let place = self.interfaces.iter().position(|one| one.index > number);
        let place = place.unwrap_or(self.interfaces.len());
        self.interfaces.insert(place, interface);
    }

    /// Creates the entries of an interface in `/sys/class/net`.
    pub(crate) fn show_interface(&mut self, interface: &Interface, now: Duration) {
        let root = Credentials::root();
        let path = format!("/sys/class/net/{}", interface.name);
        let state = if interface.name == "lo" {
            "unknown"
        } else {
            "up"
        };
        // Cannot fail: every profile has the parent directory.
        let _ = self.files.make_dirs(&path, 0o755, &root, now);
        for (name, text) in [
            ("operstate", format!("{state}\n")),
            ("mtu", format!("{}\n", interface.mtu)),
            ("address", format!("{}\n", interface.mac)),
        ] {
            let _ = self
                .files
                .write(&format!("{path}/{name}"), text, 0o444, &root, now);
        }
    }

    /// Removes a virtual interface and its routes. Returns whether it existed.
    pub fn remove_interface(&mut self, name: &str) -> bool {
        let before = self.interfaces.len();
        self.interfaces.retain(|one| one.name != name);
        self.routes.retain(|route| route.interface != name);
        let path = format!("/sys/class/net/{name}");
        // The sysfs entry may already be gone.
        let _ = self
            .files
            .remove_tree(&path, &Credentials::root(), Duration::ZERO);
        self.interfaces.len() < before
    }
}

/// A fixed HTTP response, injected in place of the API's own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiResponse {
    /// The status.
    pub status: u16,
    /// The body.
    pub text: String,
}
