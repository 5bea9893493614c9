//! Builds simulated copies of real hosts from a snapshot saved by `plan --facts`.

use std::collections::BTreeSet;

use config::{Compatibility, Config, Endpoint, Fit, Hooks, Host, Role, Stack, Version};
use fleet::Fleet;
use fleet::profile::release;
use fleet::scenario::{HostTraits, Scenario};
use product::discovery::snapshot::{FORMAT, HostSnapshot, Snapshot};
use serde_json::json;

use crate::own_engine;

/// Assumed used disk space, in bytes. This is roughly what an MKE node needs.
const USED: u64 = 12_000_000_000;

/// Maximum number of processors of a simulated host.
pub const MAX_PROCESSORS: u64 = 1024;

/// Parses a snapshot. Returns `None` if the text is not a snapshot.
///
/// # Errors
///
/// Fails if the snapshot is malformed, has a newer format, or describes other hosts.
pub fn read(text: &str, config: &Config) -> Result<Option<Snapshot>, String> {
    // Search for keys instead of parsing: a configuration can also be JSON, and a damaged snapshot may not parse.
    let is_json = text.trim_start().starts_with('{');
    if !is_json || !text.contains("\"snapshot\"") || text.contains("\"apiVersion\"") {
        return Ok(None);
    }
    let snapshot: Snapshot = localfile::versioned(text, "snapshot", FORMAT)?;
    let configured: BTreeSet<&str> = config.hosts.iter().map(Host::address).collect();
    if !snapshot
        .hosts
        .iter()
        .any(|host| configured.contains(host.address.as_str()))
    {
        return Err("none of its hosts is in the configuration".to_owned());
    }
    if snapshot.mke.is_some() && config.mke.is_none() {
        return Err("they describe a cluster of another kind".to_owned());
    }
    Ok(Some(snapshot.assuming(config)))
}

/// Installs the engines of the real hosts, unless they come from a channel. Such an engine may be older than its swarm.
pub async fn install_engines(fleet: &Fleet, snapshot: &Snapshot, config: &Config) {
    if config.stack().has(Stack::Mcr) {
        return;
    }
    for host in &snapshot.hosts {
        let id = fleet.world(|world| world.host_at(&host.address));
        if let (Some(id), Some(version)) = (id, &host.engine) {
            own_engine::install(fleet, id, version, config).await;
        }
    }
}

/// Adds the operating system and hardware of each real host to the scenario, unless the scenario
/// already describes that host.
pub fn describe(snapshot: &Snapshot, scenario: &mut Scenario) {
    for host in &snapshot.hosts {
        if scenario.traits_of(&[&host.address]).is_none() {
            scenario.hosts.extend(traits(host));
        }
    }
}

fn traits(host: &HostSnapshot) -> Option<HostTraits> {
    // Enterprise Linux hosts report a minor release, and Windows hosts report a build number.
    let major = host.os.split('.').next().unwrap_or_default();
    let of_build = release::names().find(|name| {
        let version = release::find(name).and_then(|it| Some(it.value("VERSION_ID")?.to_owned()));
        version.is_some() && version.as_deref() == host.os.strip_prefix("windows-")
    });
    let os = [host.os.as_str(), major, of_build.unwrap_or_default()]
        .into_iter()
        .find(|name| release::find(name).is_some());
    let mut traits = json!({
        "host": host.address,
        "os": os,
        "architecture": if host.architecture == "aarch64" { "arm64" } else { "amd64" },
        "disk": host.free_disk_bytes.saturating_add(USED).to_string(),
        "memory": host.memory_bytes.to_string(),
        "processors": host.processors.min(MAX_PROCESSORS),
        "fips": host.is_fips,
    });
    if host.selinux_enforcing {
        traits["selinux"] = "enforcing".into();
    }
    if host.init == "openrc" {
        traits["init"] = "openrc".into();
    }
    serde_json::from_value(traits).ok()
}

/// Returns whether MKE has yet to be installed. No configuration reproduces such hosts, so nothing is copied.
pub fn starts_bare(snapshot: &Snapshot, config: &Config) -> bool {
    let installed = snapshot.mke.as_deref().map(Version::parse);
    config.mke.is_some() && !matches!(installed, Some(Ok(_)))
}

/// Returns the configurations to apply, in order, to reproduce the snapshot on bare hosts. The
/// first installs the cluster and the rest upgrade engines. Empty if the snapshot has no cluster.
pub fn stages(snapshot: &Snapshot, config: &Config) -> Vec<Config> {
    let mke = snapshot
        .mke
        .as_deref()
        .and_then(|text| Version::parse(text).ok());
    if starts_bare(snapshot, config) {
        return Vec::new();
    }
    let config = &crate::planned::before(&snapshot.steps, config);
    let engine = |host: &HostSnapshot| Version::parse(host.engine.as_deref()?).ok();
    let mut nodes: Vec<&HostSnapshot> = snapshot
        .hosts
        .iter()
        .filter(|host| host.node.is_some())
        .collect();
    // The first manager creates the swarm and becomes its leader.
    nodes.sort_by_key(|host| !host.node.as_ref().is_some_and(|node| node.is_leader));
    let mut engines: Vec<Version> = nodes.iter().filter_map(|host| engine(host)).collect();
    engines.sort();
    engines.dedup();
    if !config.stack().has(Stack::Mcr) {
        // `install_engines` has given each host its own version.
        engines.truncate(1);
    }
    let oldest = mke.as_ref().zip(engines.first());
    let fit = oldest.map(|(mke, engine)| Compatibility::shipped().fits(mke, engine));
    let is_refused = matches!(fit, Some(Fit::Refused { .. }));
    let msr = nodes
        .iter()
        .filter_map(|host| Version::parse(host.msr.as_deref()?).ok())
        .min();
    let stage = |version: &Version| {
        let mut stage = config.clone();
        let hosts = nodes.iter().enumerate().filter_map(|(index, node)| {
            let mut host = host_of(node, config)?;
            host.index = index;
            host.mcrupgradeskip = engine(node).is_some_and(|own| own < *version);
            Some(host)
        });
        stage.hosts = hosts.collect();
        let is_fips = nodes.iter().any(|node| node.is_fips);
        let flavour = if is_fips { "/fips" } else { "" };
        if let Some(channel) = stage.mcr.channel_mut() {
            channel.name = format!("stable-{}{flavour}", version.release().as_str());
            channel.keeps_engine = false;
        }
        if let Some((configured, installed)) = stage.mke.as_mut().zip(mke.as_ref()) {
            configured.version = installed.clone();
        }
        if let Some((configured, installed)) = stage.msr.as_mut().zip(msr.as_ref()) {
            configured.version = installed.clone();
        }
        if is_refused && let Some(mke) = &mut stage.mke {
            // Reproduce the real cluster even if the vendor does not support this combination.
            let any = ["true".to_owned()];
            mke.install_flags = mke.install_flags.without(&["--force-minimums"]);
            mke.install_flags.add_first("--force-minimums", &any);
        }
        stage.cluster.prune = false;
        stage.cluster.remove.clear();
        stage
    };
    engines.iter().map(stage).collect()
}

/// Returns the configured host for a node. If the node is no longer configured, the first host
/// serves as a template.
fn host_of(node: &HostSnapshot, config: &Config) -> Option<Host> {
    let known = config
        .hosts
        .iter()
        .find(|host| host.address() == node.address);
    let mut host = known.or(config.hosts.first())?.clone();
    match &mut host.connection {
        Endpoint::Ssh(ssh) => ssh.address.clone_from(&node.address),
        Endpoint::OpenSsh(ssh) => ssh.address.clone_from(&node.address),
        Endpoint::Local => {}
        Endpoint::WinRm(win_rm) => win_rm.address.clone_from(&node.address),
    }
    let is_manager = node.node.as_ref().is_some_and(|node| node.is_manager);
    host.role = if is_manager {
        Role::Manager
    } else if node.msr.is_some() && config.msr.is_some() {
        Role::Msr
    } else {
        Role::Worker
    };
    if known.is_none() {
        host.name = None;
        host.swarm_address = None;
    }
    let withheld = &node.withheld_settings;
    host.mcr_config.retain(|key, _| withheld.contains(key));
    host.mcr_config.extend(node.settings.clone());
    host.hooks = Hooks::default();
    // `restore_node_settings` applies the real node's labels later.
    host.labels.clear();
    Some(host)
}

/// Restores the labels and availability of the nodes from the snapshot.
pub async fn restore_node_settings(fleet: &Fleet, snapshot: &Snapshot) {
    let place = |host: &HostSnapshot| fleet.world(|world| world.host_at(&host.address));
    let leader = snapshot.hosts.iter().find(|host| {
        let node = host.node.as_ref();
        node.is_some_and(|node| node.is_leader)
    });
    let Some(leader) = leader.and_then(place) else {
        return;
    };
    for host in &snapshot.hosts {
        let (Some(node), Some(id)) = (&host.node, place(host)) else {
            continue;
        };
        let name = fleet.host(id, |host| host.host_name().to_owned());
        let mut words = vec!["docker", "node", "update"];
        let labels: Vec<String> = node
            .labels
            .iter()
            .map(|(label, value)| format!("{label}={value}"))
            .collect();
        for label in &labels {
            words.extend(["--label-add", label]);
        }
        if node.availability != "active" {
            words.extend(["--availability", &node.availability]);
        }
        if words.len() > 3 {
            words.push(&name);
            // Quoting fails only on NUL, which these values are not expected to contain.
            let words = words
                .into_iter()
                .filter_map(|word| rig::shell::quote(word).ok());
            let command = words.collect::<Vec<_>>().join(" ");
            fleet.run_script(leader, &command).await;
        }
    }
}

/// Lists the parts of the real cluster that are not copied, for the summary.
pub fn assumed(path: &str, snapshot: &Snapshot) -> Vec<String> {
    let (workloads, values) = if snapshot.mke.is_some() {
        ("services, pods", "variables, files, certificates, licenses")
    } else {
        ("services, containers", "variables, files")
    };
    let mut all = vec![
        format!(
            "whether the hosts are still as `{path}` describes them; {workloads} and data are not copied"
        ),
        format!("changes of {values} and flags, unless `{path}` has them in its plan"),
    ];
    let withheld = snapshot
        .hosts
        .iter()
        .flat_map(|host| &host.withheld_settings);
    let withheld: BTreeSet<&String> = withheld.collect();
    if !withheld.is_empty() {
        let names: Vec<&str> = withheld.into_iter().map(String::as_str).collect();
        all.push(format!(
            "whether the engine settings that may hold secrets match the configuration: {}",
            names.join(", ")
        ));
    }
    all
}
