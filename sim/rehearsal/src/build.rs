//! Builds a fleet that matches a configuration.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use config::{Config, Endpoint, Host, Role};
use configurer::service::{Edit, ServiceFiles, Start};
use fleet::build::{BuildError, HostSpec};
use fleet::scenario::{Entry, HostTraits, Position, Scenario};
use fleet::{Fleet, HostId};
use secrecy::ExposeSecret as _;

use crate::{own_engine, without_mke};

/// Default profile for `winRM` hosts. The scenario can override it.
const WINDOWS: &str = "windows-2022";

/// A reason that a configuration cannot be simulated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    pub place: Place,
    pub message: String,
}

/// The location of a setting that cannot be simulated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Place {
    /// A path in the configuration, such as `spec.hosts[2]`.
    Config(String),
    /// A position in the scenario, if known.
    Scenario(Option<Position>),
}

/// Builds a fleet of bare hosts and the external services for a configuration. Also creates the
/// hosts of `before`, the previous configuration.
///
/// # Errors
///
/// Returns every setting that cannot be simulated. A partial fleet is never returned.
pub fn fleet_of(
    before: Option<&Config>,
    config: &Config,
    scenario: &Scenario,
    seed: u64,
    epoch: Duration,
) -> Result<Fleet, Vec<Problem>> {
    let fleet = hosts::fleet(seed, epoch);
    let mut problems = Vec::new();
    if config.mke.is_none() {
        let refused = without_mke::refused(scenario).into_iter();
        problems.extend(refused.map(|(entry, message)| Problem {
            place: Place::Scenario(scenario.places.at(entry)),
            message,
        }));
    }
    let linux = own_engine::system(before, config).profile;
    let hosts = hosts_of(before, config);
    // Reserve the configured names, so that generated names do not collide with them.
    let mut taken: BTreeSet<String> = hosts.iter().filter_map(|host| host.name.clone()).collect();
    let mut counts = BTreeMap::new();
    let bastions = users_of_bastions(&hosts);
    let mut specs = Vec::new();
    for host in &hosts {
        let count = counts.entry(host.role).or_insert(0);
        *count += 1;
        let in_swarm = swarm_addresses(before, host);
        match spec_of(host, *count, &in_swarm, (scenario, linux), &mut taken) {
            Ok(mut spec) => {
                let address = spec.aliases.first().map_or("", String::as_str);
                spec.guests = bastions.get(address).cloned().unwrap_or_default();
                specs.push((host, spec));
            }
            Err(problem) => problems.push(problem),
        }
    }
    if let Some(node) = before.and_then(msr_node).or(msr_node(config)) {
        name_msr_host(&mut specs, node);
    }
    for (host, spec) in &specs {
        match fleet.add_host(spec) {
            Ok(id) => problems.extend(set_sudo_password(&fleet, id, host).err()),
            Err(error) => problems.push(not_built(host, spec, scenario, &error)),
        }
    }
    add_bastions(bastions, &fleet);
    fleet.add_archive();
    for config in before.into_iter().chain([config]) {
        add_outside(config, &fleet);
        add_names(config, &fleet);
    }
    if problems.is_empty()
        && let Err(error) = scenario.check(&fleet)
    {
        problems.push(Problem {
            place: Place::Scenario(scenario.position_of(&error)),
            message: error.to_string(),
        });
    }
    if problems.is_empty() {
        Ok(fleet)
    } else {
        Err(problems)
    }
}

/// Returns the value of `--ucp-node`, if it can be a hostname.
fn msr_node(config: &Config) -> Option<&str> {
    let node = config.msr.as_ref()?.install_flags.value("--ucp-node")?;
    (node.split('.').all(config::is_label) && node.parse::<IpAddr>().is_err()).then_some(node)
}

/// Gives an MSR host the hostname `node`. The real hostnames are unknown, so `--ucp-node` is assumed
/// to be correct, unless it names a host with another role.
fn name_msr_host(specs: &mut [(&Host, HostSpec)], node: &str) {
    let named = specs
        .iter()
        .position(|(_, spec)| spec.name == node || spec.aliases.iter().any(|alias| alias == node));
    let first = specs.iter().position(|(host, _)| host.role == Role::Msr);
    let Some(index) = named.or(first) else {
        return;
    };
    let (host, spec) = &mut specs[index];
    if host.role == Role::Msr && spec.name != node {
        // Scenarios may refer to the host by its usual name.
        let usual = std::mem::replace(&mut spec.name, node.to_owned());
        spec.aliases.push(usual);
    }
}

/// Creates the accounts and the files that `files` depends on, which real hosts may have from their image.
pub async fn add_file_prerequisites(fleet: &Fleet, config: &Config) {
    for host in &config.hosts {
        let id = fleet.world(|world| world.host_at(host.address()));
        let Some(id) = id.filter(|id| fleet.host(*id, |host| host.windows.is_none())) else {
            continue;
        };
        for path in required_paths(host) {
            let stub = r#"test -e "$0" || { mkdir -p "${0%/*}/" && echo '#!/bin/sh' >"$0" && chmod 755 "$0"; }"#;
            fleet
                .run_script(id, &rig::shell::show(["sh", "-c", stub, &path]))
                .await;
        }
        for (program, name) in file_owners(host) {
            // The program fails if the account exists.
            fleet
                .run_script(id, &rig::shell::show([program, name]))
                .await;
        }
    }
}

/// Returns the environment files and programs that units of the engine in `files` need from elsewhere.
pub(super) fn required_paths(host: &Host) -> BTreeSet<String> {
    let edits = Vec::from_iter(host.files.iter().map(|file| Edit {
        path: file.dst.clone(),
        content: Some(file.content.clone()),
        is_executable: true,
    }));
    Start::with_systemd(&ServiceFiles::default().with(&edits)).missing_paths
}

/// Returns the accounts in the `files` of a Linux host, users first, each with the program that adds it.
pub(super) fn file_owners(host: &Host) -> impl Iterator<Item = (&str, &str)> {
    let files = || host.files.iter().filter(|file| file.dst.starts_with('/'));
    let users = files().filter_map(|file| Some(("useradd", file.user.as_deref()?)));
    let groups = files().filter_map(|file| Some(("groupadd", file.group.as_deref()?)));
    // The group `docker` comes only with the engine.
    users
        .chain(groups)
        .filter(|(_, name)| !["root", "docker"].contains(name) && name.parse::<u32>().is_err())
}

/// Makes `sudoPassword` the password of the login user. The scenario can set another one.
fn set_sudo_password(fleet: &Fleet, id: HostId, host: &Host) -> Result<(), Problem> {
    let is_windows = fleet.host(id, |host| host.windows.is_some());
    let Some(password) = host.sudo_password.as_ref().filter(|_| !is_windows) else {
        return Ok(());
    };
    let set = fleet.set_password(id, password.expose_secret());
    set.map_err(|error| problem(host, error.to_string()))
}

/// Returns the hosts of `config`, followed by the hosts that appear only in `before`.
fn hosts_of(before: Option<&Config>, config: &Config) -> Vec<Host> {
    let mut hosts = config.hosts.clone();
    for host in before.iter().flat_map(|before| &before.hosts) {
        if config
            .hosts
            .iter()
            .all(|one| one.address() != host.address())
        {
            let index = hosts.len();
            hosts.push(Host {
                index,
                ..host.clone()
            });
        }
    }
    hosts
}

/// Returns the `swarmAddress` of a host in `before`, followed by its current one.
fn swarm_addresses(before: Option<&Config>, host: &Host) -> Vec<IpAddr> {
    let former = before.into_iter().flat_map(|before| &before.hosts);
    let former = former.filter(|one| one.address() == host.address());
    let texts = former.chain([host]).flat_map(|one| &one.swarm_address);
    let mut all: Vec<IpAddr> = texts.filter_map(|text| text.parse().ok()).collect();
    all.retain(|address| !address.is_loopback());
    all.dedup();
    all
}

fn problem(host: &Host, message: String) -> Problem {
    Problem {
        place: Place::Config(host.path()),
        message,
    }
}

/// Converts a build error to a problem. Operating system errors point to the scenario.
fn not_built(host: &Host, spec: &HostSpec, scenario: &Scenario, error: &BuildError) -> Problem {
    let message = error.to_string();
    match error {
        BuildError::Address { .. } => problem(host, message),
        BuildError::Profile { .. } | BuildError::OpenRc { .. } => {
            let is_meant = |traits: &HostTraits| {
                let is_alias = spec.aliases.contains(&traits.host);
                is_alias || traits.host == spec.name
            };
            let index = scenario.hosts.iter().position(is_meant);
            let position = index.and_then(|index| scenario.places.at(Entry::Host(index)));
            Problem {
                place: Place::Scenario(position),
                message,
            }
        }
    }
}

fn spec_of(
    host: &Host,
    count: u32,
    in_swarm: &[IpAddr],
    (scenario, linux): (&Scenario, &str),
    taken: &mut BTreeSet<String>,
) -> Result<HostSpec, Problem> {
    let (user, address) = match &host.connection {
        Endpoint::Ssh(ssh) => (ssh.user.clone(), ssh.address.clone()),
        Endpoint::OpenSsh(ssh) => (ssh.user.clone(), ssh.address.clone()),
        Endpoint::Local => (Some("root".to_owned()), "localhost".to_owned()),
        Endpoint::WinRm(win_rm) => {
            // Treat `DOMAIN\user` and `user@domain` as local accounts.
            let user = win_rm.user.rsplit('\\').next().unwrap_or_default();
            let user = user.split('@').next().unwrap_or_default();
            (Some(user.to_owned()), win_rm.address.clone())
        }
    };
    let ip = address.parse::<IpAddr>().ok();
    // No node may have the host name `localhost`.
    let is_usable = |name: &&str| !name.eq_ignore_ascii_case("localhost");
    let given = host.name.clone();
    let given = given.filter(|name| config::is_label(name) && is_usable(&name.as_str()));
    let name = given.unwrap_or_else(|| {
        let label = address.split('.').next().filter(|_| ip.is_none());
        let numbered = || format!("{}{count}", letter(host.role));
        let mut name = label.filter(is_usable).map_or_else(numbered, str::to_owned);
        while !taken.insert(name.clone()) {
            name.push('x');
        }
        name
    });
    let mut spec = HostSpec {
        addresses: addresses_of(host, ip, in_swarm),
        ..HostSpec::new(&name, Ipv4Addr::UNSPECIFIED.into())
    };
    spec.aliases = vec![address.clone()];
    spec.aliases.extend(host.name.clone());
    spec.login = user.unwrap_or_else(|| "root".to_owned());
    let is_windows = matches!(host.connection, Endpoint::WinRm(_));
    let profile = if is_windows { WINDOWS } else { linux };
    profile.clone_into(&mut spec.profile);
    let given = host.name.as_deref().unwrap_or(&name);
    let traits = scenario.traits_of(&[&address, &name, given]);
    if let Some(traits) = traits {
        if let Some(os) = &traits.os {
            spec.profile.clone_from(os);
        }
        if let Some(architecture) = traits.architecture {
            architecture.machine().clone_into(&mut spec.machine);
        }
        spec.init = traits.init.map_or(spec.init, Into::into);
        spec.selinux = traits.selinux.map(Into::into);
        spec.is_fips = traits.fips;
        spec.is_registered = traits.subscription.unwrap_or(true);
        spec.disk = traits.disk.map_or(spec.disk, |size| size.0);
        spec.memory_kib = traits.memory.map_or(spec.memory_kib, |size| size.0 / 1024);
        spec.processors = traits.processors.unwrap_or(spec.processors);
        spec.sudo = traits.sudo.map_or(spec.sudo, Into::into);
    }
    Ok(spec)
}

/// Returns the interface, address and prefix length of each address of a host. `connected` is the
/// address that launchpad connects to. The private interface has the addresses `in_swarm`.
fn addresses_of(
    host: &Host,
    connected: Option<IpAddr>,
    in_swarm: &[IpAddr],
) -> Vec<(String, IpAddr, u8)> {
    let generated = |network: Ipv4Addr| {
        IpAddr::from(Ipv4Addr::from(u32::from(network) + host.index as u32 + 1))
    };
    let private = host.private_interface.as_deref();
    let private = private.filter(|name| !matches!(*name, "eth0" | "Ethernet"));
    // Nodes cannot advertise a loopback address, such as that of a listener of `fleet up`.
    let loopback = connected.filter(IpAddr::is_loopback);
    let public = connected.filter(|_| loopback.is_none());
    let in_swarm = in_swarm.iter().copied().filter(|one| Some(*one) != public);
    let (four, six): (Vec<_>, Vec<_>) = in_swarm.partition(IpAddr::is_ipv4);
    // The first address of an interface is its primary one, and only IPv4 addresses get routes.
    let primary = |mut all: Vec<IpAddr>, network| {
        if all.is_empty() {
            all.push(generated(network));
        }
        all
    };
    let of_eth0 = four.iter().copied().filter(|_| private.is_none());
    let of_eth0 = primary(
        of_eth0.chain(public).collect(),
        Ipv4Addr::new(10, 213, 0, 0),
    );
    let on = |name: &str, address| (name.to_owned(), address, 16);
    let mut all: Vec<_> = of_eth0.into_iter().map(|one| on("eth0", one)).collect();
    all.extend(loopback.map(|one| ("lo".to_owned(), one, 32)));
    if let Some(name) = private {
        let addresses = primary(four, Ipv4Addr::new(172, 20, 0, 0));
        all.extend(addresses.into_iter().map(|one| on(name, one)));
    }
    all.extend(
        six.into_iter()
            .map(|one| on(private.unwrap_or("eth0"), one)),
    );
    all
}

fn letter(role: Role) -> char {
    match role {
        Role::Manager => 'm',
        Role::Worker => 'w',
        Role::Msr => 'r',
    }
}

/// Returns the login users of each bastion, in configuration order.
fn users_of_bastions(hosts: &[Host]) -> BTreeMap<&str, Vec<String>> {
    let mut users = BTreeMap::<&str, Vec<String>>::new();
    for bastion in hosts.iter().flat_map(|host| host.connection.bastions()) {
        let user = bastion.user.as_deref().unwrap_or("root");
        let known = users.entry(&bastion.address).or_default();
        if known.iter().all(|one| one != user) {
            known.push(user.to_owned());
        }
    }
    users
}

/// Adds a simulated host for each bastion that is not already a configured host.
fn add_bastions(users: BTreeMap<&str, Vec<String>>, fleet: &Fleet) {
    let unknown = users
        .into_iter()
        .filter(|(address, _)| fleet.world(|world| world.host_at(address)).is_none());
    for ((address, users), number) in unknown.zip(1u32..) {
        let own = Ipv4Addr::from(u32::from(Ipv4Addr::new(10, 214, 0, 0)) + number);
        let ip = address.parse().unwrap_or(own.into());
        let mut spec = HostSpec::new(&format!("bastion{number}"), ip);
        spec.aliases = vec![address.to_owned()];
        spec.guests = users;
        // This cannot fail: the filter above ensures that the address is unused.
        let _ = fleet.add_host(&spec);
    }
}

/// Returns the SANs that match no host, which are assumed to belong to the load balancer.
pub(super) fn balanced_names(config: &Config) -> BTreeSet<&str> {
    let names = config
        .mke
        .iter()
        .flat_map(|mke| mke.install_flags.values("--san"));
    let names = names.flat_map(|names| names.split(',')).map(str::trim);
    let names = names.filter(|name| name.parse::<IpAddr>().is_err() && !name.contains(['$', '`']));
    let is_host = |name: &&str| config.hosts.iter().any(|host| host.address() == *name);
    names
        .filter(|name| !name.is_empty() && !is_host(name))
        .collect()
}

fn add_names(config: &Config, fleet: &Fleet) {
    let managers = config.managers().map(Host::address);
    let managers: Vec<_> = fleet.world(|world| {
        managers
            .filter_map(|address| world.host_at(address))
            .collect()
    });
    for name in balanced_names(config) {
        fleet.balance(name, managers.clone());
    }
}

fn add_outside(config: &Config, fleet: &Fleet) {
    if let Some(channel) = config.mcr.channel() {
        fleet.add_engine_repository(&channel.repo_url, &channel.name);
        fleet.add_engine_channels(&channel.repo_url);
    }
    own_engine::publish(config, fleet);
    let of_msr = config.msr.iter().map(config::Msr::registry);
    for registry in
        std::iter::once(config.mke.as_ref().and_then(config::Mke::registry)).chain(of_msr)
    {
        fleet.add_registry(registry.unwrap_or("docker.io"));
    }
    // MSR has moved there with 2.10, and a later configuration may upgrade to that.
    if config
        .msr
        .as_ref()
        .is_some_and(|msr| !msr.has_custom_repo())
    {
        fleet.add_registry("registry.mirantis.com");
    }
    for (name, value) in config.hosts.iter().flat_map(|host| &host.environment) {
        let name = name.to_ascii_lowercase();
        if name.ends_with("_proxy") && name != "no_proxy" {
            fleet.add_proxy(value);
        }
    }
}
