//! Parses the output of the discovery script. If a part cannot be parsed, its facts are left unset
//! and no error is returned.

mod engine;
mod external_ca;
pub(crate) mod foreign;
pub(crate) mod network;
pub(super) mod part;
pub(crate) mod unknown;
mod windows;

use std::collections::{BTreeMap, BTreeSet};

use configurer::Owned;
use configurer::holds::Hold;
use configurer::paths::LINUX;
use configurer::ports::Firewall;
use phase::Known;
use phase::lock::LockRecord;
use rig::access::Place;
use rig::privilege::Privilege;

use crate::facts::parse::part::{ParseContext, Part, hashes, os, text_hash, with_newline};
use crate::facts::{
    Facts, FileHashes, Files, Machine, Network, ObservedLock, Packages, System, Texts,
};
use crate::tool::names::MKE_NAMESPACE;

#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum ParseError {
    #[error("the discovery script ended early, after part `{last}`")]
    Truncated { last: String },
    /// The output contains none of the script's header lines.
    #[error("the host did not print the output of the discovery script; it printed `{printed}`")]
    NoAnswer { printed: String },
    #[error("the facts are not a JSON object ({reason}); they begin with `{printed}`")]
    NotJson { reason: String, printed: String },
    /// A field in the JSON of a Windows host is missing or has the wrong type.
    #[error("invalid field `{name}`: {reason}")]
    Field { name: &'static str, reason: String },
}

/// Parses a host's discovery output. Fails on truncated output, or invalid JSON from Windows.
pub fn parse(output: &str, question: &ParseContext<'_>) -> Result<Facts, ParseError> {
    let parts = parts(output, question.mark)?;
    if let Some(part) = parts.get("windows") {
        return windows::parse(part.first(), question);
    }
    let part = |name: &str| parts.get(name).cloned().unwrap_or_default();
    let containerd_users = containerd_users(&part("containerd"));
    let has_data = has_engine_data(&part("engine-data"), &containerd_users);
    let system_places = places(&part("system-places"), &part("system-disks"));
    let places = places(&part("places"), &part("disks"));
    let mut facts = Facts {
        system: System {
            privilege: part("privilege").first().to_owned(),
            no_privilege: Privilege::detected(&with_newline(&part("privilege").lines)).err(),
            login: part("login").first().to_owned(),
            hostname: part("hostname").first().to_owned(),
            fqdn: part("fqdn").good().first().cloned(),
            boot_id: part("boot-id").first().to_owned(),
            init: part("init").first().into(),
            selinux_enforcing: part("selinux").first().eq_ignore_ascii_case("enforcing"),
            is_container: part("container")
                .good()
                .iter()
                .any(|line| line == "container=docker"),
            machine: machine(&part("machine"), places.first()),
            places,
            system_places,
            containerd_users,
            update_signs: part("update-signs").good().iter().collect(),
            k0s_unit: part("k0s").good().first().cloned(),
            ..System::default()
        },
        network: Network {
            localhost_resolves: part("localhost").status == 0,
            addresses: network::addresses(part("network").good()),
            small_mtus: network::mtus(part("small-mtus").good()),
            listening: ports(&part("ports")),
            firewall: firewall(&part("network-services")),
            manages_pod_interfaces: part("network-services")
                .good()
                .iter()
                .any(|line| line == "NetworkManager"),
            has_forwarding_off: part("forwarding").first() == "0",
            ..Network::default()
        },
        files: Files {
            has_drop_ins: part("drop-ins").status == 0,
            leftovers: part("leftovers").good().to_vec(),
            downloads: part("downloads").good().to_vec(),
            paths: super::paths::parse(part("paths").good()),
            ..Files::default()
        },
        packages: Packages {
            installed: packages(&part("packages")),
            database_error: package_database_error(&part("packages")),
            broken: broken_packages(&part("packages")),
            holds: holds(&part("packages"), &part("package-locks")),
        },
        has_engine_data: Known::Is(has_data),
        last_run: part("last-run").good().first().cloned(),
        lock: lock(&part("lock")),
        ..Facts::default()
    };
    if let [_, kernel, architecture, ..] = part("kernel")
        .first()
        .split(' ')
        .collect::<Vec<_>>()
        .as_slice()
    {
        (*kernel).clone_into(&mut facts.system.kernel);
        (*architecture).clone_into(&mut facts.system.architecture);
    }
    facts.files.texts.os_release = with_newline(part("os-release").good());
    facts.system.os = os(&facts.files.texts.os_release);
    read_files(&mut facts, &part);
    network::internal(&mut facts, part("network").good(), question);
    facts.system.clock_margin_seconds = question.clock_margin;
    facts.system.clock_skew_seconds = skew(&part("clock"), question.now);
    engine::engine(&mut facts, &part);
    facts.engine.foreign = foreign::engine(&facts, &part);
    facts.mke.swarm_ca_url = external_ca::of_mke(&part("engine"));
    facts.mke.has_task = part("containerd")
        .good()
        .iter()
        .any(|name| name == MKE_NAMESPACE);
    Ok(facts)
}

fn parts(output: &str, mark: &str) -> Result<BTreeMap<String, Part>, ParseError> {
    let mut parts: BTreeMap<String, Part> = BTreeMap::new();
    let mut current: Option<String> = None;
    let mut ended = false;
    for line in output.lines() {
        if let Some((name, status)) = header(line, mark) {
            ended |= name == "end";
            let lines = Vec::new();
            parts.insert(name.to_owned(), Part { status, lines });
            current = Some(name.to_owned());
        } else if let Some(name) = &current
            && let Some(part) = parts.get_mut(name)
        {
            part.lines.push(line.trim_end_matches('\r').to_owned());
        }
    }
    match current {
        _ if ended => Ok(parts),
        Some(last) => Err(ParseError::Truncated { last }),
        None => Err(ParseError::NoAnswer {
            printed: beginning(output),
        }),
    }
}

/// Shortens text to a single line for an error message.
pub(crate) fn beginning(text: &str) -> String {
    let words: Vec<&str> = text.split_whitespace().take(200).collect();
    words.join(" ").chars().take(400).collect()
}

/// Parses `<mark> <part> <exit status>`.
fn header<'a>(line: &'a str, mark: &str) -> Option<(&'a str, i32)> {
    let rest = line.strip_prefix(mark)?.strip_prefix(' ')?;
    let (name, status) = rest.split_once(' ')?;
    Some((name, status.trim_end().parse().ok()?))
}

fn machine(machine: &Part, data: Option<&Place>) -> Machine {
    let memory = machine
        .lines
        .iter()
        .find_map(|line| line.strip_prefix("MemTotal:"));
    let memory = memory.and_then(|rest| rest.split_whitespace().next()?.parse().ok());
    let free = data.and_then(|data| data.free_kib);
    let bytes = |kib: Option<u64>| kib.unwrap_or(0).saturating_mul(1024);
    Machine {
        processors: machine.first().parse().unwrap_or(0),
        memory_bytes: bytes(memory),
        free_disk_bytes: bytes(free),
    }
}

/// Parses one line such as `rw /var/lib` per directory. `disks` is the output of `df`: a header,
/// then the directories in the same order.
fn places(places: &Part, disks: &Part) -> Vec<Place> {
    let place = |line: &String| {
        let (access, path) = line.split_once(' ')?;
        Some(Place {
            path: path.to_owned(),
            exists: true,
            is_writable: access == "rw",
            options: vec![access.to_owned()],
            ..Place::default()
        })
    };
    let mut places: Vec<Place> = places.good().iter().filter_map(place).collect();
    let disks = disks.good().get(1..).unwrap_or_default();
    if disks.len() == places.len() {
        for (place, disk) in places.iter_mut().zip(disks) {
            read_disk(place, disk);
        }
    }
    places
}

/// Parses `/dev/vda1 100 60 40 60% 640 320 /`: device, size, used, free, usage, inodes, free
/// inodes, mount point.
fn read_disk(place: &mut Place, line: &str) {
    let words: Vec<&str> = line.split_whitespace().collect();
    let [device, _, _, free, used, inodes, free_inodes, mount @ ..] = words.as_slice() else {
        return;
    };
    (*device).clone_into(&mut place.device);
    place.mount = mount.join(" ");
    place.used_percent = used.trim_end_matches('%').parse().ok();
    place.free_kib = free.parse().ok();
    // File systems that allocate inodes on demand report 0 of 0.
    place.free_inodes = free_inodes
        .parse()
        .ok()
        .filter(|_| !matches!(*inodes, "0" | "-"));
}

fn firewall(part: &Part) -> Option<Firewall> {
    part.good().iter().find_map(|line| match line.as_str() {
        "firewalld" => Some(Firewall::Firewalld),
        "ufw" => Some(Firewall::Ufw),
        _ => None,
    })
}

/// Parses `ss -Htln state listening`. The local address is the third column.
fn ports(part: &Part) -> Vec<u16> {
    let mut ports: Vec<u16> = part
        .good()
        .iter()
        .filter_map(|line| {
            line.split_whitespace()
                .nth(2)?
                .rsplit(':')
                .next()?
                .parse()
                .ok()
        })
        .collect();
    ports.sort_unstable();
    ports.dedup();
    ports
}

fn packages(part: &Part) -> BTreeMap<String, String> {
    part.good()
        .iter()
        .filter_map(|line| {
            let mut words = line.split_whitespace();
            let (name, version, status) = (words.next()?, words.next()?, words.next()?);
            (status == "installed").then(|| (name.to_owned(), version.to_owned()))
        })
        .collect()
}

/// The end of the line of a package that apt holds.
const HELD: &str = " hold";

fn holds(packages: &Part, locks: &Part) -> Vec<Hold> {
    let held = packages.good().iter().filter(|line| line.ends_with(HELD));
    let held = held.filter_map(|line| line.split(' ').next().map(Hold::of_apt));
    held.chain(Hold::parse(locks.good())).collect()
}

/// Returns the package manager's error if its database is unreadable. rpm then lists no packages,
/// just as on a fresh host, but prints the database path in its last error line.
fn package_database_error(part: &Part) -> Option<String> {
    if matches!(part.status, 124 | 137) {
        return Some("no answer within 10 s".to_owned());
    }
    let of_dpkg = part.first().starts_with("dpkg-query: error: ");
    let is_of_rpm = |line: &&String| line.starts_with("error: ") && line.contains("database in ");
    match of_dpkg {
        true => Some(part.lines.join(" ")),
        false => part.lines.iter().rfind(is_of_rpm).cloned(),
    }
}

/// Returns the packages that dpkg has only partly installed.
fn broken_packages(part: &Part) -> Vec<String> {
    let is_broken = |status: &str| {
        matches!(
            status,
            "unpacked" | "half-installed" | "half-configured" | "triggers-awaited"
        )
    };
    part.good()
        .iter()
        .filter_map(|line| {
            let mut words = line.trim_end_matches(HELD).split_whitespace();
            let (name, status) = (words.next()?, words.next_back()?);
            is_broken(status).then(|| name.to_owned())
        })
        .collect()
}

fn read_files(facts: &mut Facts, part: &impl Fn(&str) -> Part) {
    let without_first = |part: Part| {
        (part.status == 0).then(|| with_newline(part.lines.get(1..).unwrap_or_default()))
    };
    let texts = Texts {
        daemon_json: without_first(part("daemon-json")),
        environment: part("environment").text(),
        proxy_drop_in: without_first(part("proxy-drop-in")),
        repository: without_first(part("repository")),
        os_release: std::mem::take(&mut facts.files.texts.os_release),
    };
    let hash = |text: &Option<String>| text.as_deref().map(text_hash);
    facts.files.hashes = FileHashes {
        daemon_json: hash(&texts.daemon_json),
        environment: hash(&texts.environment),
        proxy_drop_in: hash(&texts.proxy_drop_in),
        repository: hash(&texts.repository),
    };
    facts.files.texts = texts;
    // Status 3 means that the file does not exist.
    let is_unreadable = |name: &str| !matches!(part(name).status, 0 | 3);
    let files = [
        ("daemon-json", LINUX.daemon_json),
        ("environment", LINUX.environment),
        ("proxy-drop-in", "the proxy drop-in of docker.service"),
        ("owned", LINUX.record),
    ];
    let unreadable = files.into_iter().filter(|(name, _)| is_unreadable(name));
    facts.files.unreadable = unreadable.map(|(_, path)| path).collect();
    facts.files.secret_hashes = ["secret-files", "license"]
        .iter()
        .flat_map(|name| hashes(&part(name)))
        .collect();
    match part("owned").text().map(|text| Owned::parse(&text)) {
        Some(Ok(owned)) => facts.files.owned = owned,
        Some(Err(error)) => facts.files.unreadable_record = Some(error.to_string()),
        None => {}
    }
}

/// Returns whether engine data exists. containerd's data is ignored if other software uses it.
fn has_engine_data(directories: &Part, containerd_users: &BTreeSet<String>) -> bool {
    let has = |path: &str| directories.lines.iter().any(|line| line == path);
    has("/var/lib/docker") || has("/var/lib/containerd") && containerd_users.is_empty()
}

/// Returns the namespaces of all containerd tasks that belong neither to the engine nor to MKE.
fn containerd_users(part: &Part) -> BTreeSet<String> {
    let of_engine = |name: &str| matches!(name, "moby" | "plugins.moby" | MKE_NAMESPACE);
    let namespaces = part.good().iter().filter(|name| !of_engine(name));
    namespaces.cloned().collect()
}

fn lock(part: &Part) -> Option<ObservedLock> {
    let age_seconds = part.good().first()?.trim().parse().unwrap_or(0);
    let stored: serde_json::Value = serde_json::from_str(part.good().get(1)?).ok()?;
    Some(ObservedLock {
        age_seconds,
        process: stored["process"].as_str().map(str::to_owned),
        record: serde_json::from_value::<LockRecord>(stored).ok()?,
    })
}

fn skew(clock: &Part, now: f64) -> f64 {
    clock
        .first()
        .trim()
        .parse::<f64>()
        .map_or(0.0, |theirs| theirs - now)
}
