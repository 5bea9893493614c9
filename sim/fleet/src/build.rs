//! Building hosts.

use std::net::IpAddr;
use std::time::Duration;

use rand::RngExt as _;

use crate::files::{Content, Credentials, Follow, Kind, Mount};
use crate::handle::Fleet;
use crate::host::{Host, Init, Route};
use crate::ids::HostId;
use crate::network::Interface;
use crate::packages::rpm::repofile;
use crate::process::{Pid, Process};
use crate::profile::release::{self, Kernel};
use crate::profile::{Family, Profile};
use crate::selinux::{CONFIG, SeLinux, boot};
use crate::windows::Windows;

/// How the login user of a host becomes root.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Sudo {
    /// `sudo` without a password.
    #[default]
    Free,
    /// `sudo` with a password.
    Password,
    /// `sudo` without a password, but only for some programs.
    Partial,
    /// `doas` without a password; no `sudo`.
    Doas,
    /// The user cannot become root.
    None,
}

/// A host to build.
#[derive(Debug, Clone)]
pub struct HostSpec {
    /// Its host name.
    pub name: String,
    /// Additional DNS names.
    pub aliases: Vec<String>,
    /// The operating system, one of [`crate::profile::names`].
    pub profile: String,
    /// Interface name, address and prefix length. The first entry gets the default route.
    pub addresses: Vec<(String, IpAddr, u8)>,
    /// The login user, created if the profile does not have it.
    pub login: String,
    /// How that user becomes root.
    pub sudo: Sudo,
    /// Additional login users without root access, such as the users of a bastion.
    pub guests: Vec<String>,
    /// The number of CPUs.
    pub processors: u32,
    /// The memory size in KiB.
    pub memory_kib: u64,
    /// The disk size in bytes.
    pub disk: u64,
    /// The kernel. Defaults to the profile's kernel.
    pub kernel: Option<Kernel>,
    /// The architecture, as printed by `uname -m`.
    pub machine: String,
    /// The init system.
    pub init: Init,
    /// The SELinux mode. Defaults to the profile's mode.
    pub selinux: Option<SeLinux>,
    /// Whether it runs in FIPS mode.
    pub is_fips: bool,
    /// Whether the host is registered with Red Hat. Only applies to RHEL.
    pub is_registered: bool,
    /// Whether the host is itself a container, like the lab's hosts.
    pub is_container: bool,
    /// The limit on open files per process.
    pub open_files: u32,
    /// Additional mounts.
    pub mounts: Vec<Mount>,
}

impl HostSpec {
    /// A host with 4 processors, 16 GiB of memory and a disk of 100 GB, with one interface.
    pub fn new(name: &str, address: IpAddr) -> Self {
        Self {
            name: name.to_owned(),
            aliases: Vec::new(),
            profile: crate::profile::DEFAULT.to_owned(),
            addresses: vec![("eth0".to_owned(), address, 16)],
            login: "ubuntu".to_owned(),
            sudo: Sudo::Free,
            guests: Vec::new(),
            processors: 4,
            memory_kib: 16 << 20,
            disk: 100 << 30,
            kernel: None,
            machine: "x86_64".to_owned(),
            init: Init::Systemd,
            selinux: None,
            is_fips: false,
            is_registered: true,
            is_container: false,
            open_files: 524_288,
            mounts: Vec::new(),
        }
    }
}

/// Why a host cannot be built.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BuildError {
    /// There is no such profile.
    #[error("there is no profile `{wanted}`; there are {known}")]
    Profile {
        /// The requested profile.
        wanted: String,
        /// The available profiles.
        known: String,
    },
    /// OpenRC is not available for the profile.
    #[error("there is no OpenRC for `{profile}`; Debian and Ubuntu have it")]
    OpenRc {
        /// The profile.
        profile: String,
    },
    /// Two hosts have the same address.
    #[error("the address {address} belongs to two hosts, {one} and {other}")]
    Address {
        /// The address.
        address: IpAddr,
        /// The existing host.
        one: String,
        /// The new host.
        other: String,
    },
}

impl Fleet {
    /// Adds a host.
    ///
    /// # Errors
    ///
    /// Fails if the profile is unknown or lacks the init system, or if an address is already in use.
    pub fn add_host(&self, spec: &HostSpec) -> Result<HostId, BuildError> {
        let now = self.epoch();
        // The operating system's files predate the fleet.
        let written = now.saturating_sub(Duration::from_secs(30 * 86_400));
        let profile = self.profile(&spec.profile, &spec.machine, written);
        let profile = profile.ok_or_else(|| BuildError::Profile {
            wanted: spec.profile.clone(),
            known: crate::profile::names().collect::<Vec<_>>().join(", "),
        })?;
        if spec.init == Init::OpenRc && profile.family != Family::Debian {
            return Err(BuildError::OpenRc {
                profile: spec.profile.clone(),
            });
        }
        self.world(|world| {
            for (_, address, _) in &spec.addresses {
                let taken = world.hosts.iter().find(|host| host.has_address(*address));
                if let Some(other) = taken {
                    return Err(BuildError::Address {
                        address: *address,
                        one: other.name.clone(),
                        other: spec.name.clone(),
                    });
                }
            }
            let host = build(spec, &profile, written, &mut world.rng);
            let id = HostId(world.hosts.len());
            world.hosts.push(host);
            let addresses = spec.addresses.iter().map(|(_, address, _)| (*address, id));
            world.first_owners.extend(addresses);
            Ok(id)
        })
    }
}

fn build(spec: &HostSpec, profile: &Profile, written: Duration, rng: &mut impl rand::Rng) -> Host {
    let mut host = Host {
        aliases: spec.aliases.clone(),
        login: spec.login.clone(),
        guests: spec.guests.clone(),
        files: profile.files.clone(),
        fresh: profile.files.clone(),
        systemd: profile.systemd.clone(),
        packages: profile.packages.clone(),
        interfaces: interfaces(spec, rng),
        routes: routes(spec),
        booted: -3600.0 - rng.random_range(0.0..86_400.0_f64),
        boot_id: uuid(rng),
        is_container: spec.is_container,
        ..Host::blank(&spec.name)
    };
    host.hardware.processors = spec.processors;
    host.hardware.memory_kib = spec.memory_kib;
    host.hardware.kernel = spec
        .kernel
        .clone()
        .unwrap_or_else(|| profile.kernel.clone());
    host.hardware.machine.clone_from(&spec.machine);
    host.family = profile.family;
    if profile.family == Family::Windows {
        return windows(host, spec, written);
    }
    set_up_el(&mut host, spec, profile, written);
    host.hardware.open_files = spec.open_files;
    host.files.change_mount("/", |mount| mount.size = spec.disk);
    if spec.is_container {
        contain(&mut host);
    }
    for mount in &spec.mounts {
        host.files.mount(mount.clone());
    }
    let machine_id = format!("{:032x}\n", rng.random::<u128>());
    let address = host
        .address()
        .map(|one| one.to_string())
        .unwrap_or_default();
    let hosts = format!(
        "127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n\
         fe00::0\tip6-localnet\nff00::0\tip6-mcastprefix\nff02::1\tip6-allnodes\n\
         ff02::2\tip6-allrouters\n{address}\t{}\n",
        spec.name
    );
    let texts = [
        ("/etc/hostname", 0o644, format!("{}\n", spec.name)),
        ("/etc/machine-id", 0o444, machine_id),
        ("/etc/hosts", 0o644, hosts),
    ];
    for (path, mode, text) in texts {
        put(&mut host, path, mode, text, written);
    }
    init(&mut host, spec.init, written);
    host.firewall = crate::daemon::firewall::of_host(&host);
    add_login(&mut host, spec, written);
    for (name, id) in spec.guests.iter().zip(FIRST_GUEST..) {
        add_user(&mut host, name, id, written);
    }
    for interface in host.interfaces.clone() {
        host.show_interface(&interface, written);
    }
    host
}

/// Finishes building a Windows host.
fn windows(mut host: Host, spec: &HostSpec, written: Duration) -> Host {
    let release = release::find(&spec.profile);
    let value = |key: &str| release.as_ref().and_then(|release| release.value(key));
    let version = value("VERSION_ID").unwrap_or_default();
    let caption = value("PRETTY_NAME").unwrap_or_default();
    let mut windows = Windows::new(caption, version);
    windows.is_administrator = spec.sudo == Sudo::Free;
    host.windows = Some(windows);
    host.init = Init::Windows;
    for interface in host.interfaces.iter_mut().filter(|one| one.name == "eth0") {
        "Ethernet".clone_into(&mut interface.name);
    }
    for route in host.routes.iter_mut().filter(|one| one.interface == "eth0") {
        "Ethernet".clone_into(&mut route.interface);
    }
    host.files.change_mount("/", |mount| mount.size = spec.disk);
    let home = format!("/C:/Users/{}", spec.login);
    // Host keys are in `/etc/ssh`, as on Linux. That path is on no drive, so Windows programs cannot see it.
    for directory in [&home, "/etc/ssh"] {
        // Cannot fail: no component of these paths is a file.
        let _ = host
            .files
            .make_dirs(directory, 0o755, &Credentials::root(), written);
    }
    host
}

/// Gives a host the mounts of a container: an overlay root and the three files that Docker bind-mounts.
fn contain(host: &mut Host) {
    host.files.change_mount("/", |mount| {
        mount.device = "overlay".to_owned();
        mount.kind = "overlay".to_owned();
    });
    let root = host.files.mount_of("/").cloned();
    for point in ["/etc/resolv.conf", "/etc/hostname", "/etc/hosts"] {
        if let Some(root) = &root {
            host.files.mount(Mount {
                point: point.to_owned(),
                device: "/dev/vda".to_owned(),
                kind: "ext4".to_owned(),
                ..root.clone()
            });
        }
    }
}

/// Sets up the init system.
fn init(host: &mut Host, init: Init, written: Duration) {
    match init {
        Init::Systemd => add_processes(host, written),
        Init::OpenRc => crate::openrc::install(host, written),
        Init::Windows => {}
    }
}

/// Adds the processes that every host with systemd has.
fn add_processes(host: &mut Host, started: Duration) {
    let process = |words: &[&str]| Process {
        parent: Pid(0),
        session: 0,
        user: "root".to_owned(),
        command: words.iter().map(|&word| word.to_owned()).collect(),
        started,
        control: std::sync::Arc::default(),
    };
    let init = process(&["/usr/lib/systemd/systemd"]);
    host.processes.add_resident(Some(Pid(1)), init);
    let sshd = process(&["/usr/sbin/sshd", "-D"]);
    host.processes.add_resident(Some(Pid(212)), sshd);
}

fn put(host: &mut Host, path: &str, mode: u32, text: String, written: Duration) {
    let root = Credentials::root();
    // Cannot fail: a test checks that every profile has the parent directories.
    let _ = host.files.write(path, text, mode, &root, written);
}

fn interfaces(spec: &HostSpec, rng: &mut impl rand::Rng) -> Vec<Interface> {
    let loopback = Interface {
        name: "lo".to_owned(),
        index: 1,
        mac: "00:00:00:00:00:00".to_owned(),
        addresses: vec![(IpAddr::from([127, 0, 0, 1]), 8)],
        mtu: 65_536,
        is_up: true,
        peer: None,
        is_virtual: false,
    };
    let mut all = vec![loopback];
    for (name, address, prefix) in &spec.addresses {
        if let Some(known) = all.iter_mut().find(|one| one.name == *name) {
            known.addresses.push((*address, *prefix));
            continue;
        }
        let bytes: [u8; 4] = rng.random();
        // Docker derives a container's MAC address from its IPv4 address.
        let (maker, bytes) = match address {
            IpAddr::V4(four) if spec.is_container => ("02:42", four.octets()),
            _ => ("52:54", bytes),
        };
        let mac: Vec<String> = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        let index = all.len() as u32 + 1;
        all.push(Interface {
            name: name.clone(),
            index: if spec.is_container {
                index + 700
            } else {
                index
            },
            mac: format!("{maker}:{}", mac.join(":")),
            addresses: vec![(*address, *prefix)],
            mtu: 1500,
            is_up: true,
            peer: spec.is_container.then_some(index + 701),
            is_virtual: false,
        });
    }
    all
}

fn routes(spec: &HostSpec) -> Vec<Route> {
    let mut routes = Vec::new();
    for (index, (name, address, prefix)) in spec.addresses.iter().enumerate() {
        let IpAddr::V4(four) = address else { continue };
        let mask = u32::MAX.checked_shl(32 - u32::from(*prefix)).unwrap_or(0);
        let network = std::net::Ipv4Addr::from(u32::from(*four) & mask);
        if index == 0 {
            let gateway = std::net::Ipv4Addr::from((u32::from(*four) & mask) | 1);
            routes.push(Route {
                destination: "default".to_owned(),
                gateway: Some(gateway.into()),
                interface: name.clone(),
                source: None,
            });
        }
        routes.push(Route {
            destination: format!("{network}/{prefix}"),
            gateway: None,
            interface: name.clone(),
            source: Some(*address),
        });
    }
    routes
}

/// The UID of the first additional login user.
const FIRST_GUEST: u32 = 1001;

/// Creates a user unless it already exists.
fn add_user(host: &mut Host, name: &str, id: u32, written: Duration) {
    if crate::accounts::account(&host.files, name).is_some() {
        return;
    }
    let root = Credentials::root();
    let user = format!("{name}:x:{id}:{id}::/home/{name}:/bin/bash\n");
    let group = format!("{name}:x:{id}:\n");
    let home = format!("/home/{name}");
    // Cannot fail: every profile has these paths; see `put`.
    let files = &mut host.files;
    let _ = files.append("/etc/passwd", user.as_bytes(), 0o644, &root, written);
    let _ = files.append("/etc/group", group.as_bytes(), 0o644, &root, written);
    let _ = files.make_dirs(&home, 0o755, &root, written);
    let _ = files.set_owner(&home, Some(id), Some(id), Follow::Yes, &root);
}

/// Creates the login user and its sudo or doas rules.
fn add_login(host: &mut Host, spec: &HostSpec, written: Duration) {
    let root = Credentials::root();
    let name = &spec.login;
    add_user(host, name, 1000, written);
    if name == "root" {
        return;
    }
    let rule = match spec.sudo {
        Sudo::Free => format!("{name} ALL=(ALL) NOPASSWD: ALL\n"),
        Sudo::Password => format!("{name} ALL=(ALL) ALL\n"),
        Sudo::Partial => {
            let manager = match host.family {
                Family::Debian => "apt-get",
                Family::El => "dnf",
                Family::Sles => "zypper",
                Family::Windows => "none",
            };
            format!("{name} ALL=(ALL) NOPASSWD: /usr/bin/{manager}, /usr/bin/id\n")
        }
        Sudo::Doas | Sudo::None => String::new(),
    };
    if !rule.is_empty() {
        put(
            host,
            &format!("/etc/sudoers.d/{name}"),
            0o440,
            rule,
            written,
        );
    }
    if spec.sudo == Sudo::Doas {
        // Hosts with doas have no sudo.
        let _ = host.files.remove_file("/usr/bin/sudo", &root, written);
        let content = Content::Program("doas".into());
        let kind = Kind::File(content);
        let _ = host
            .files
            .make_node("/usr/bin/doas", kind, 0o4755, &root, written);
        put(
            host,
            "/etc/doas.conf",
            0o400,
            format!("permit nopass {name}\n"),
            written,
        );
    }
}

/// Returns a random UUID in the format of `/proc/sys/kernel/random/uuid`.
pub(crate) fn uuid(rng: &mut impl rand::Rng) -> String {
    let bits: u128 = rng.random();
    let text = format!("{bits:032x}");
    format!(
        "{}-{}-4{}-a{}-{}",
        &text[0..8],
        &text[8..12],
        &text[13..16],
        &text[17..20],
        &text[20..32]
    )
}

/// Applies the SELinux mode, FIPS mode, Red Hat registration and release-specific differences to a new host.
pub(crate) fn set_up_el(host: &mut Host, spec: &HostSpec, profile: &Profile, now: Duration) {
    let root = Credentials::root();
    if let Some(mode) = spec.selinux.filter(|_| host.family == Family::El) {
        let word = match mode {
            SeLinux::Enforcing => "enforcing",
            SeLinux::Permissive => "permissive",
            SeLinux::Disabled => "disabled",
        };
        let text = host.files.text(CONFIG).unwrap_or_default();
        let lines = text.lines().map(|line| match line.starts_with("SELINUX=") {
            true => format!("SELINUX={word}\n"),
            false => format!("{line}\n"),
        });
        let text: String = lines.collect();
        // Cannot fail: a test checks that every profile of this family has the directory.
        let _ = host.files.write(CONFIG, text, 0o644, &root, now);
        boot(host, now);
    }
    if spec.is_fips {
        let path = "/proc/sys/crypto/fips_enabled";
        let _ = host.files.make_dirs("/proc/sys/crypto", 0o755, &root, now);
        let _ = host.files.write(path, "1\n", 0o644, &root, now);
    }
    if profile.name.starts_with("sles-12") {
        // This program was added in systemd 230; SLES 12 SP5 has 228.
        let path = "/usr/bin/systemd-socket-activate";
        let _ = host.files.remove_file(path, &root, now);
    }
    if !profile.name.starts_with("rhel-") {
        return;
    }
    for path in ["/usr/sbin/subscription-manager", "/usr/bin/rhc"] {
        let name = path.rsplit('/').next().unwrap_or_default();
        let content = crate::files::Content::Program(name.into());
        let _ = host.files.write(path, content, 0o755, &root, now);
    }
    if spec.is_registered {
        let directory = "/etc/pki/consumer";
        let _ = host.files.make_dirs(directory, 0o755, &root, now);
        let id = "6a1d3a0c-0f5e-4f0e-9a52-2f9a1c1b7f11";
        let path = format!("{directory}/cert.pem");
        let _ = host
            .files
            .write(&path, format!("{id}\n"), 0o644, &root, now);
    } else {
        let path = "/etc/yum.repos.d/redhat.repo";
        let text = host.files.text(path).unwrap_or_default();
        let id = text.split(['[', ']']).nth(1).unwrap_or_default().to_owned();
        let text = repofile::set(&text, &id, "enabled", "0");
        let _ = host.files.write(path, text, 0o644, &root, now);
    }
}
