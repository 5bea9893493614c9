//! The mistakes that dockerd finds only while it starts. The messages are those of 20.10.24.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

use serde_json::Value;

const JSON_FILE_OPTIONS: [&str; 10] = [
    "compress",
    "env",
    "env-regex",
    "labels",
    "labels-regex",
    "max-buffer-size",
    "max-file",
    "max-size",
    "mode",
    "tag",
];

/// Returns the error with which the engine exits, if any.
pub(super) fn error(settings: &BTreeMap<String, Value>, major: u32) -> Option<String> {
    let texts = |key: &str| {
        let list = settings.get(key).and_then(Value::as_array);
        list.into_iter().flatten().filter_map(Value::as_str)
    };
    let cause = texts("insecure-registries")
        .find_map(registry)
        .or_else(|| log_options(settings))
        .or_else(|| texts("storage-opts").find_map(|option| storage_option(option, major)))
        .or_else(|| bridge(settings.get("bip")?.as_str()?))?;
    Some(format!("failed to start daemon: {cause}"))
}

/// Returns whether an engine with these listeners serves local clients.
pub(super) fn has_local_socket(hosts: &[String]) -> bool {
    let is_local = |host: &String| match host.split_once("://") {
        Some(("fd" | "npipe", _)) => true,
        Some(("unix", path)) => ["", "/run/docker.sock", "/var/run/docker.sock"].contains(&path),
        _ => host.is_empty(),
    };
    hosts.is_empty() || hosts.iter().any(is_local)
}

fn registry(entry: &str) -> Option<String> {
    let name = entry.split_once("://").map_or(entry, |(_, name)| name);
    let (host, path) = name.split_once('/')?;
    let is_network = host.parse::<IpAddr>().is_ok() && path.parse::<u8>().is_ok();
    (!is_network).then(|| format!("insecure registry {name} is not valid: invalid host \"{name}\""))
}

fn log_options(settings: &BTreeMap<String, Value>) -> Option<String> {
    if settings
        .get("log-driver")
        .is_some_and(|driver| driver != "json-file")
    {
        return None;
    }
    let mut names = settings.get("log-opts")?.as_object()?.keys();
    let name = names
        .find(|name| !JSON_FILE_OPTIONS.contains(&name.as_str()) && !name.starts_with("cache-"))?;
    Some(format!(
        "failed to set log opts: unknown log opt '{name}' for json-file log driver"
    ))
}

fn storage_option(option: &str, major: u32) -> Option<String> {
    let (name, _) = option.split_once('=')?;
    let is_known = match name.strip_prefix("overlay2.")? {
        "size" => true,
        "override_kernel_check" => major < 24,
        _ => false,
    };
    (!is_known).then(|| format!("error initializing graphdriver: overlay2: unknown option {name}"))
}

fn bridge(bip: &str) -> Option<String> {
    if bip.is_empty() {
        return None;
    }
    let parsed = bip.split_once('/').and_then(|(address, prefix)| {
        let host_bits = 32_u32.checked_sub(prefix.parse().ok()?)?;
        Some((address.parse::<Ipv4Addr>().ok()?, host_bits))
    });
    let cause = match parsed {
        None => format!("invalid CIDR address: {bip}"),
        // The address of the network itself is reserved.
        Some((address, host_bits)) if address.to_bits().trailing_zeros() >= host_bits => format!(
            "Error creating default \"bridge\" network: failed to allocate gateway ({address}): \
             Address already in use"
        ),
        Some(_) => return None,
    };
    Some(format!("Error initializing network controller: {cause}"))
}
