//! Operating system profiles: the files, packages and units of a freshly installed host.
//!
//! The header of `data/ubuntu-22.04.txt` describes the format and origin of the data.

pub mod release;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::files::{Content, Credentials, DEVICES, Files, Follow, Kind, Live, Mount};
use crate::name_map::NameMap;
use crate::packages::{Installed, Package, Packages, Paths};
use crate::systemd::{Active, Load, Systemd, Unit, UnitState};
pub use release::{Family, names};
use release::{Kernel, PackageLocation, Release, Tools};

const UBUNTU_22_04: &str = include_str!("../data/ubuntu-22.04.txt");

/// Metadata of the base system's packages. The file's header describes the format.
const PACKAGES: &str = include_str!("../data/debian-12-packages.txt");

/// How Ubuntu 26.04 differs from 22.04.
const UBUNTU_26_04: &str = include_str!("../data/ubuntu-26.04.txt");

/// Metadata of the Ubuntu 26.04 packages.
const PACKAGES_26_04: &str = include_str!("../data/ubuntu-26.04-packages.txt");

/// Returns the summaries of packages, and their paths.
fn package_facts(data: &'static str) -> BTreeMap<&'static str, (&'static str, Paths)> {
    let mut facts: BTreeMap<&str, (&str, Paths)> = BTreeMap::new();
    for line in data.lines() {
        let mut words = line.splitn(3, ' ');
        let (Some(kind), Some(name), Some(rest)) = (words.next(), words.next(), words.next())
        else {
            continue;
        };
        let fact = facts.entry(name).or_default();
        match kind {
            "s" => fact.0 = rest,
            "l" => fact.1 = Paths::All(rest),
            "o" => fact.1 = Paths::Some(rest),
            _ => {}
        }
    }
    facts
}

/// The default profile.
pub const DEFAULT: &str = "ubuntu-22.04";

/// How RHEL and its derivatives differ from Ubuntu 22.04.
const EL: &str = include_str!("../data/el.txt");

/// How SLES differs from RHEL.
const SLES: &str = include_str!("../data/sles.txt");

/// The hardware and kernel settings of a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hardware {
    /// The number of CPUs.
    pub processors: u32,
    /// The memory size in KiB.
    pub memory_kib: u64,
    /// Its kernel.
    pub kernel: Kernel,
    /// The limit on open files per process.
    pub open_files: u32,
    /// The architecture, as printed by `uname -m`.
    pub machine: String,
    /// The kernel's host name.
    pub host_name: String,
}

/// The state of a freshly installed operating system.
#[derive(Debug, Clone)]
pub struct Profile {
    /// Its name (`ubuntu-22.04`).
    pub name: &'static str,
    /// Its family.
    pub family: Family,
    /// The code name (`jammy`); empty if there is none.
    pub codename: &'static str,
    /// Its kernel.
    pub kernel: Kernel,
    /// Its files.
    pub files: Files,
    /// Its packages.
    pub packages: Packages,
    /// Its units.
    pub systemd: Systemd,
    /// The data lines and paths that failed to load. A test checks that there are none.
    pub bad: Vec<String>,
}

impl Profile {
    /// Loads a profile for an architecture (`x86_64`). Returns `None` if the name is unknown. `now` is
    /// the modification time of its files, as Unix time.
    pub fn read(name: &str, machine: &str, now: Duration) -> Option<Self> {
        let release = release::find(name)?;
        let mut profile = Self {
            name: release.name,
            family: release.family,
            codename: release.codename,
            kernel: release.kernel.clone(),
            files: Files::new(),
            packages: Packages::default(),
            systemd: Systemd::default(),
            bad: Vec::new(),
        };
        profile.kernel.release = profile.kernel.release.replace("x86_64", machine);
        if release.family == Family::Windows {
            profile.files = crate::windows::tree(now);
            return Some(profile);
        }
        let mut reader = Reader::new(&mut profile, now);
        reader.has_debian = release.family == Family::Debian;
        reader.machine = machine.to_owned();
        reader.read(UBUNTU_22_04);
        reader.add_kernel();
        match release.family {
            Family::Debian if release.tools == Tools::Rust => {
                reader.facts = package_facts(PACKAGES_26_04);
                reader.read(UBUNTU_26_04);
            }
            Family::Debian => {}
            Family::El => reader.read(EL),
            Family::Sles => {
                reader.read(EL);
                reader.read(SLES);
            }
            Family::Windows => {}
        }
        reader.finish(&release);
        profile.add_mounts();
        Some(profile)
    }

    fn add_mounts(&mut self) {
        let memory = [("tmpfs", "/dev", 64 << 20), ("shm", "/dev/shm", 64 << 20)];
        let runtime = [("tmpfs", "/run", 2 << 30), ("tmpfs", "/run/lock", 5 << 20)];
        for (device, point, size) in memory.into_iter().chain(runtime) {
            self.files.mount(Mount {
                point: point.to_owned(),
                device: device.to_owned(),
                kind: "tmpfs".to_owned(),
                options: "rw,nosuid,nodev,relatime".to_owned(),
                size,
                used: 0,
            });
        }
    }
}

/// Parses profile data. The data is built in, so invalid lines are collected for a test instead of
/// being reported to the user.
struct Reader<'a> {
    profile: &'a mut Profile,
    now: Duration,
    users: BTreeMap<String, u32>,
    groups: BTreeMap<String, u32>,
    facts: BTreeMap<&'static str, (&'static str, Paths)>,
    has_debian: bool,
    machine: String,
}

impl<'a> Reader<'a> {
    fn new(profile: &'a mut Profile, now: Duration) -> Self {
        Self {
            profile,
            now,
            users: BTreeMap::new(),
            groups: BTreeMap::new(),
            facts: package_facts(PACKAGES),
            has_debian: true,
            machine: "x86_64".to_owned(),
        }
    }

    fn read(&mut self, data: &str) {
        let ids = |path: &str| {
            let start = data.find(&format!(" root {path}\n"));
            let lines = start.map_or("", |at| &data[at + path.len() + 7..]).lines();
            let lines = lines.map_while(|line| line.strip_prefix("> "));
            let parse = |line: &str| {
                let mut fields = line.split(':');
                let name = fields.next()?.to_owned();
                Some((name, fields.nth(1)?.parse().ok()?))
            };
            lines.filter_map(parse).collect::<BTreeMap<String, u32>>()
        };
        // Data that defines no users or groups inherits them from the base profile.
        for (known, path) in [
            (&mut self.users, "/etc/passwd"),
            (&mut self.groups, "/etc/group"),
        ] {
            let found = ids(path);
            if !found.is_empty() {
                *known = found;
            }
        }
        let mut lines = data.lines().peekable();
        while let Some(line) = lines.next() {
            if line.starts_with('#') || line.is_empty() {
                continue;
            }
            let mut text = String::new();
            while let Some(next) = lines.next_if(|next| next.starts_with('>')) {
                text.push_str(next.strip_prefix("> ").unwrap_or_default());
                text.push('\n');
            }
            if self.take(line, text).is_none() {
                self.profile.bad.push(line.to_owned());
            }
        }
    }

    fn take(&mut self, line: &str, text: String) -> Option<()> {
        let (kind, rest) = line.split_once(' ')?;
        let mut words = rest.split(' ');
        match kind {
            "d" | "f" | "t" => {
                let mode = u32::from_str_radix(words.next()?, 8).ok()?;
                let uid = *self.users.get(words.next()?)?;
                let gid = *self.groups.get(words.next()?)?;
                let size = if kind == "f" {
                    words.next()?.parse().ok()?
                } else {
                    0
                };
                let path = words.next()?;
                let kind = match kind {
                    "d" => Kind::Directory(NameMap::default()),
                    "t" => Kind::File(Content::from(text)),
                    _ => Kind::File(Content::Large {
                        size,
                        seed: size ^ path.len() as u64,
                    }),
                };
                self.add(path, kind, mode, uid, gid)
            }
            "l" => {
                let uid = *self.users.get(words.next()?)?;
                let gid = *self.groups.get(words.next()?)?;
                let (path, target) = (words.next()?, words.next()?);
                self.add(path, Kind::Link(Arc::from(target)), 0o777, uid, gid)
            }
            "p" => {
                let path = words.next()?;
                let name = match words.next() {
                    Some(name) => name,
                    None => path.rsplit('/').next()?,
                };
                let mode = if ["sudo", "sudo-rs", "su", "mount", "umount", "passwd"].contains(&name)
                {
                    0o4755
                } else {
                    0o755
                };
                let content = Content::Program(Arc::from(name));
                self.add(path, Kind::File(content), mode, 0, 0)
            }
            "x" => {
                self.remove(words.next()?);
                Some(())
            }
            "v" => {
                self.profile.systemd.forget_base(words.next()?);
                Some(())
            }
            "k" if !self.has_debian => Some(()),
            "k" => {
                let (name, version) = (words.next()?, words.next()?);
                let architecture = match words.next()? {
                    "amd64" => crate::packages::debian_architecture(&self.machine),
                    other => other,
                };
                let mut package = Package::base(name, version, architecture);
                if let Some((summary, paths)) = self.facts.get(package.name.as_str()) {
                    (*summary).clone_into(&mut package.summary);
                    package.paths = *paths;
                }
                self.profile
                    .packages
                    .set(Installed::new(Arc::new(package), Duration::ZERO));
                Some(())
            }
            "u" => self.unit(&mut words),
            _ => None,
        }
    }

    fn unit<'w>(&mut self, words: &mut impl Iterator<Item = &'w str>) -> Option<()> {
        let active = (words.next()? == "active").then_some(Active::Active)?;
        let sub = match words.next()? {
            "running" => "running",
            "exited" => "exited",
            "waiting" => "waiting",
            "listening" => "listening",
            "active" => "active",
            _ => return None,
        };
        let name = words.next()?.to_owned();
        let description: Vec<&str> = words.collect();
        let description = description.join(" ");
        let unit = Unit {
            name: name.clone(),
            load: Load::Loaded,
            fragment: Some(format!("/lib/systemd/system/{name}")),
            drop_ins: Vec::new(),
            settings: vec![("Unit".to_owned(), "Description".to_owned(), description)],
            stamp: Vec::new(),
        };
        let state = UnitState {
            active,
            sub,
            ..UnitState::default()
        };
        self.profile.systemd.add_base(unit, state);
        Some(())
    }

    fn add(&mut self, path: &str, kind: Kind, mode: u32, uid: u32, gid: u32) -> Option<()> {
        let root = Credentials::root();
        let files = &mut self.profile.files;
        if matches!(kind, Kind::Directory(_)) && files.exists(path) {
            return Some(());
        }
        if files.exists(path) || files.stat(path, Follow::No, &root).is_ok() {
            // Later entries replace earlier ones.
            files.remove_file(path, &root, self.now).ok()?;
        }
        let (parent, _) = crate::files::split(path);
        files.make_dirs(parent, 0o755, &root, self.now).ok()?;
        files.make_node(path, kind, mode, &root, self.now).ok()?;
        let follow = Follow::No;
        files
            .set_owner(path, Some(uid), Some(gid), follow, &root)
            .ok()
    }

    /// Removes the paths that match `pattern`. Only the last component may contain wildcards.
    fn remove(&mut self, pattern: &str) {
        let root = Credentials::root();
        let (directory, last) = crate::files::split(pattern);
        let names = self.profile.files.list(directory, &root);
        for name in names.unwrap_or_default() {
            if !crate::pattern::fits(last, &name) {
                continue;
            }
            let path = format!("{directory}/{name}");
            let removed = self.profile.files.remove_tree(&path, &root, self.now);
            if removed.is_err() {
                self.profile.bad.push(path);
            }
        }
    }

    /// Adds the release's `os-release` file, repository configuration and RPM packages.
    fn finish(&mut self, release: &Release) {
        if !release.text.is_empty() {
            self.text("/usr/lib/os-release", 0o644, release.text.clone());
        }
        if self.has_debian {
            let codename = release.codename;
            let distribution = release.distribution();
            let sources =
                format!("deb http://archive.example.com/{distribution} {codename} main\n");
            self.text("/etc/apt/sources.list", 0o644, sources);
            if distribution == "debian" {
                // A minimal Debian has no curl, and `docker.io` does not bring it.
                self.remove("/usr/bin/curl");
                self.profile.packages.forget("curl");
            }
            return;
        }
        self.profile.packages.keys = vec![crate::packages::DISTRIBUTION_KEY.to_owned()];
        for (place, package) in release::packages(release, &self.machine) {
            if place == PackageLocation::Host {
                self.profile
                    .packages
                    .set(Installed::new(Arc::new(package), self.now));
            }
        }
        crate::profile::release::configure(release, &mut |path, text| self.text(path, 0o644, text));
    }

    fn text(&mut self, path: &str, mode: u32, text: String) {
        let root = Credentials::root();
        let written = self.profile.files.write(path, text, mode, &root, self.now);
        if written.is_err() {
            self.profile.bad.push(path.to_owned());
        }
    }

    /// Adds `/proc` files and device nodes.
    fn add_kernel(&mut self) {
        let live = [
            ("/proc/uptime", Live::Uptime),
            ("/proc/mounts", Live::Mounts),
            ("/proc/self/mounts", Live::Mounts),
            ("/proc/self/mountinfo", Live::MountInfo),
            ("/proc/1/mounts", Live::Mounts),
            ("/proc/meminfo", Live::MemInfo),
            ("/proc/cpuinfo", Live::CpuInfo),
            ("/proc/loadavg", Live::LoadAverage),
            ("/proc/sys/kernel/hostname", Live::HostName),
            ("/proc/sys/kernel/osrelease", Live::Kernel),
            ("/proc/sys/kernel/random/boot_id", Live::BootId),
        ];
        for (path, live) in live {
            self.add(path, Kind::File(Content::Live(live)), 0o444, 0, 0);
        }
        let environ = "container=docker\0PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:\
                       /sbin:/bin\0";
        self.add(
            "/proc/1/environ",
            Kind::File(Content::from(environ)),
            0o400,
            0,
            0,
        );
        let comm = Kind::File(Content::from("systemd\n"));
        self.add("/proc/1/comm", comm, 0o444, 0, 0);
        let line = Kind::File(Content::from("/sbin/init\0"));
        self.add("/proc/1/cmdline", line, 0o444, 0, 0);
        let maps = "7f3a5c226000-7f3a5c37b000 r-xp 00026000 fe:01 1835    \
                    /usr/lib/x86_64-linux-gnu/libc.so.6\n";
        self.add("/proc/1/maps", Kind::File(Content::from(maps)), 0o400, 0, 0);
        self.add("/proc/1/root", Kind::Link(Arc::from("/")), 0o777, 0, 0);
        self.add("/run/dbus/system_bus_socket", Kind::Socket, 0o666, 0, 0);
        let forward = Kind::File(Content::from("1\n"));
        self.add("/proc/sys/net/ipv4/ip_forward", forward, 0o644, 0, 0);
        for (path, device) in DEVICES {
            self.add(path, Kind::Device(device), 0o666, 0, 0);
        }
    }
}
