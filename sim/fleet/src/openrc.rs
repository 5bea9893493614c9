//! OpenRC state, stored entirely in a host's files: service scripts in `/etc/init.d`, runlevels as
//! directories of symlinks, and runtime state in `/run/openrc`. The programs in `program::openrc` use these
//! files. Their output is checked against Debian 12 (`testing/conformance`, state `openrc`).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::files::{Content, Credentials, Files, Follow, Kind};
use crate::host::{Host, Init};
use crate::packages::{Installed, Package};
use crate::process::{Pid, Process};
use crate::systemd::Systemd;

const SERVICES: &str = include_str!("../data/openrc/services.txt");
const LIBRARY: &str = include_str!("../data/openrc/openrc-run.sh");
const FUNCTIONS: &str = include_str!("../data/openrc/init-functions.sh");
const SSH: &str = include_str!("../data/openrc/ssh.sh");
const CRON: &str = include_str!("../data/openrc/cron.sh");

/// The directory of service scripts.
pub const SCRIPTS: &str = "/etc/init.d";
/// The shell script that runs native `openrc-run` services.
pub const RUNNER: &str = "/lib/rc/sh/openrc-run.sh";
/// The runlevels that a boot goes through.
pub const BOOT: [&str; 3] = ["sysinit", "boot", "default"];

const STARTED: &str = "/run/openrc/started";
const DEPENDENCIES: &str = "/run/openrc/deptree";
const LEVEL: &str = "/run/openrc/softlevel";

/// The systemd programs, which OpenRC hosts lack.
const OF_SYSTEMD: &[&str] = &[
    "busctl",
    "hostnamectl",
    "journalctl",
    "localectl",
    "loginctl",
    "networkctl",
    "systemctl",
    "timedatectl",
];

/// The programs that OpenRC hosts have instead.
const OF_OPENRC: &[&str] = &[
    "/usr/sbin/openrc",
    "/usr/sbin/openrc-run",
    "/usr/sbin/rc-service",
    "/usr/sbin/rc-update",
    "/usr/bin/rc-status",
    "/usr/sbin/init",
    "/usr/sbin/halt",
    "/usr/sbin/poweroff",
    "/usr/sbin/reboot",
    "/usr/sbin/shutdown",
    "/usr/sbin/cron",
];

/// Packages of Debian 12.
const PACKAGES: &[(&str, &str)] = &[
    ("cron", "3.0pl1-162"),
    ("initscripts", "3.06-4"),
    ("librc1", "0.45.2-2+deb12u1"),
    ("openrc", "0.45.2-2+deb12u1"),
    ("sysvinit-core", "3.06-4"),
];

/// Returns each runlevel with its services in start order. `-` lists the services without a runlevel.
fn table() -> impl Iterator<Item = (&'static str, Vec<&'static str>)> {
    let lines = SERVICES.lines().filter(|line| !line.starts_with('#'));
    lines.filter_map(|line| {
        let mut words = line.split(' ');
        Some((words.next()?, words.collect()))
    })
}

/// Converts a newly built systemd host into one booted by OpenRC.
pub(crate) fn install(host: &mut Host, written: Duration) {
    host.init = Init::OpenRc;
    host.systemd = Systemd::default();
    let root = Credentials::root();
    let files = &mut host.files;
    for directory in ["/usr/bin", "/usr/sbin"] {
        for name in files.list(directory, &root).unwrap_or_default() {
            let path = format!("{directory}/{name}");
            let is_link_to_it = files.node(&path, Follow::No, &root).is_ok_and(|node| {
                matches!(&node.kind, Kind::Link(target) if target.ends_with("/systemctl")
                    || target.contains("/systemd"))
            });
            let is_its = OF_SYSTEMD.contains(&&*name) || name.starts_with("systemd");
            if is_its || is_link_to_it {
                // Cannot fail for the files of a profile; a test checks this.
                let _ = files.remove_file(&path, &root, written);
            }
        }
    }
    for path in [
        "/run/systemd",
        "/run/log/journal",
        "/run/dbus",
        "/run/sshd.pid",
    ] {
        let _ = files.remove_tree(path, &root, written);
    }
    for path in OF_OPENRC {
        let name = path.rsplit('/').next().unwrap_or_default();
        let content = Content::Program(Arc::from(name));
        let _ = files.write(path, content, 0o755, &root, written);
    }
    add_scripts(files, written);
    host.fresh = host.files.clone();
    add_state(&mut host.files, written);
    add_packages(host, written);
    add_processes(host, written);
}

fn add_scripts(files: &mut Files, written: Duration) {
    let root = Credentials::root();
    for directory in ["/lib/rc/sh", "/lib/lsb", SCRIPTS, "/etc/runlevels"] {
        let _ = files.make_dirs(directory, 0o755, &root, written);
    }
    let texts = [
        (RUNNER, 0o755, LIBRARY),
        ("/lib/lsb/init-functions", 0o644, FUNCTIONS),
        ("/etc/rc.conf", 0o644, "rc_tty_number=12\n"),
    ];
    for (path, mode, text) in texts {
        let _ = files.write(path, text, mode, &root, written);
    }
    for (level, names) in table() {
        let directory = format!("/etc/runlevels/{level}");
        if level != "-" {
            let _ = files.make_dirs(&directory, 0o755, &root, written);
        }
        for name in names {
            let text = match name {
                "ssh" => SSH.to_owned(),
                "cron" => CRON.to_owned(),
                other => silent(other),
            };
            let path = format!("{SCRIPTS}/{name}");
            let _ = files.write(&path, text, 0o755, &root, written);
            if level != "-" {
                let link = format!("{directory}/{name}");
                let _ = files.link_symbolic(&path, &link, &root, written);
            }
        }
    }
}

/// Returns a no-op script that stands in for a service of the distribution.
fn silent(name: &str) -> String {
    format!(
        "#!/bin/sh\n### BEGIN INIT INFO\n# Provides:          {name}\n### END INIT INFO\nexit 0\n"
    )
}

/// Creates the runtime state of a booted host.
fn add_state(files: &mut Files, written: Duration) {
    let root = Credentials::root();
    make_state(files, written);
    for (level, names) in table() {
        for name in names.iter().filter(|_| BOOT.contains(&level)) {
            set_started(files, name, true, written);
        }
    }
    let _ = files.write(LEVEL, "default", 0o644, &root, written);
    let _ = files.write("/run/sshd.pid", "212\n", 0o644, &root, written);
    let _ = files.write("/run/crond.pid", "198\n", 0o644, &root, written);
    for (path, text) in [
        ("/proc/1/comm", "init\n"),
        ("/proc/1/cmdline", "init [2]\0"),
    ] {
        let _ = files.write(path, text, 0o444, &root, written);
    }
}

/// Creates the state directories in `/run/openrc` and the dependency cache.
pub fn make_state(files: &mut Files, now: Duration) {
    let root = Credentials::root();
    for name in [
        "daemons",
        "exclusive",
        "failed",
        "hotplugged",
        "inactive",
        "options",
        "scheduled",
        "started",
        "starting",
        "stopping",
        "tmp",
        "wasinactive",
    ] {
        // If the disk is full, no state is stored.
        let _ = files.make_dirs(&format!("/run/openrc/{name}"), 0o755, &root, now);
    }
    learn(files, now);
}

fn add_packages(host: &mut Host, written: Duration) {
    for name in [
        "systemd",
        "systemd-sysv",
        "libpam-systemd",
        "libsystemd-shared",
    ] {
        host.packages.forget(name);
    }
    for (name, version) in PACKAGES {
        host.packages.set(Installed::new(
            Arc::new(Package::base(name, version, "amd64")),
            written,
        ));
    }
}

fn add_processes(host: &mut Host, started: Duration) {
    for (pid, command) in [
        (1, "init [2]"),
        (198, "/usr/sbin/cron"),
        (212, "/usr/sbin/sshd"),
    ] {
        let process = Process {
            parent: Pid(u32::from(pid != 1)),
            session: 0,
            user: "root".to_owned(),
            command: command.split(' ').map(str::to_owned).collect(),
            started,
            control: Arc::default(),
        };
        host.processes.add_resident(Some(Pid(pid)), process);
    }
}

/// Returns the current runlevel.
pub fn level(files: &Files) -> String {
    let text = files.text(LEVEL).unwrap_or_default();
    let text = text.trim();
    if text.is_empty() { "sysinit" } else { text }.to_owned()
}

/// Sets the current runlevel.
pub fn set_level(files: &mut Files, level: &str, now: Duration) {
    // If the disk is full, the previous runlevel remains.
    let _ = files.write(LEVEL, level.to_owned(), 0o644, &Credentials::root(), now);
}

/// Returns the runlevels.
pub fn levels(files: &Files) -> Vec<String> {
    let root = Credentials::root();
    files.list("/etc/runlevels", &root).unwrap_or_default()
}

/// Returns the services of the host that have a script.
pub fn services(files: &Files) -> Vec<String> {
    let root = Credentials::root();
    files.list(SCRIPTS, &root).unwrap_or_default()
}

/// Returns the services of a runlevel that have a script, in no particular order.
pub fn members(files: &Files, level: &str) -> Vec<String> {
    let root = Credentials::root();
    let names = files.list(&format!("/etc/runlevels/{level}"), &root);
    let mut names = names.unwrap_or_default();
    names.retain(|name| files.exists(&format!("{SCRIPTS}/{name}")));
    names
}

/// Returns whether a service is in a runlevel, even if its script is missing.
pub fn is_member(files: &Files, level: &str, name: &str) -> bool {
    let root = Credentials::root();
    let link = format!("/etc/runlevels/{level}/{name}");
    files.stat(&link, Follow::No, &root).is_ok()
}

/// Returns whether a service is marked as started.
pub fn is_started(files: &Files, name: &str) -> bool {
    let root = Credentials::root();
    files
        .stat(&format!("{STARTED}/{name}"), Follow::No, &root)
        .is_ok()
}

/// Returns the services that are marked as started.
pub fn started(files: &Files) -> Vec<String> {
    files
        .list(STARTED, &Credentials::root())
        .unwrap_or_default()
}

/// Marks a service as started or stopped.
pub fn set_started(files: &mut Files, name: &str, is_started: bool, now: Duration) {
    let root = Credentials::root();
    let path = format!("{STARTED}/{name}");
    // The service may already be in that state.
    let _ = match is_started {
        true => files.link_symbolic(&format!("{SCRIPTS}/{name}"), &path, &root, now),
        false => files.remove_file(&path, &root, now),
    };
}

/// Returns the latest modification time of the service scripts and configuration.
fn changed(files: &Files) -> Duration {
    let root = Credentials::root();
    let mut newest = Duration::ZERO;
    for path in [SCRIPTS, "/etc/conf.d", "/etc/rc.conf"] {
        let inner = files.list(path, &root).unwrap_or_default().into_iter();
        let inner = inner.map(|name| format!("{path}/{name}"));
        for one in inner.chain([path.to_owned()]) {
            if let Ok(stat) = files.stat(&one, Follow::Yes, &root) {
                newest = newest.max(stat.modified);
            }
        }
    }
    newest
}

/// Refreshes the dependency cache if scripts or configuration are newer. Returns whether it was refreshed.
pub fn learn(files: &mut Files, now: Duration) -> bool {
    let root = Credentials::root();
    let newest = changed(files);
    let known = files.stat(DEPENDENCIES, Follow::Yes, &root);
    if known.is_ok_and(|known| known.modified.as_secs() >= newest.as_secs()) {
        return false;
    }
    let _ = files.write(DEPENDENCIES, "", 0o644, &root, now);
    let _ = files.set_modified(DEPENDENCIES, newest, &root);
    true
}

/// The dependencies of a service.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Depends {
    /// Required services (`need`).
    pub needs: Vec<String>,
    /// Optional services, started first if they exist (`want`, `use`).
    pub wants: Vec<String>,
    /// Services that only affect the start order (`after`).
    pub(crate) after: Vec<String>,
}

impl Depends {
    /// Parses the declarations of a script's `depend` function.
    pub fn read(text: &str) -> Self {
        let mut depends = Self::default();
        for line in text.lines() {
            let mut words = line.split_whitespace();
            let list = match words.next() {
                Some("need") => &mut depends.needs,
                Some("want" | "use") => &mut depends.wants,
                Some("after") => &mut depends.after,
                _ => continue,
            };
            list.extend(words.map(str::to_owned));
        }
        depends
    }
}

/// Sorts services into start order. The distribution's services keep their recorded order; other
/// services follow their dependencies.
pub fn in_order(mut names: Vec<String>, depends: &BTreeMap<String, Depends>) -> Vec<String> {
    let known: Vec<&str> = table().flat_map(|(_, names)| names).collect();
    let place = |name: &String| known.iter().position(|one| one == name);
    names.sort_by_key(|name| (place(name).unwrap_or(usize::MAX), name.clone()));
    let others: Vec<String> = names
        .iter()
        .filter(|name| place(name).is_none())
        .cloned()
        .collect();
    for name in others {
        let Some(depends) = depends.get(&name) else {
            continue;
        };
        let first = [&depends.needs, &depends.wants, &depends.after];
        let is_first = |other: &String| first.iter().any(|list| list.contains(other));
        names.retain(|one| *one != name);
        let last = names.iter().rposition(is_first);
        let at = last.map_or(names.len(), |last| last + 1);
        names.insert(at, name);
    }
    names
}
