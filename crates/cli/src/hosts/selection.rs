//! Host selection. Performs no I/O; the caller supplies the operating systems of the hosts.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;

use config::{Config, Endpoint, Host, Role, UnknownRole};
use phase::{HostId, natural_order};
use rig::protocol::ssh::matches_pattern;
use secrecy::SecretString;

use crate::error::CliError;
use crate::options::{HostSelection, on};

/// Maximum number of hosts to list in an error message.
const MAX_LISTED_HOSTS: usize = 5;

#[derive(Debug, Clone)]
pub(crate) struct SelectedHost {
    /// Display name.
    pub(crate) name: String,
    /// The address, in the format used to display unnamed hosts.
    address: String,
    /// `None` for the local machine if it is not in the configuration.
    pub(crate) role: Option<Role>,
    labels: BTreeMap<String, String>,
    pub(crate) connection: Endpoint,
    /// Whether to use sudo without checking that it is required.
    pub(crate) sudo_override: bool,
    pub(crate) sudo_password: Option<SecretString>,
    /// Whether docker commands are run through sudo.
    pub(crate) sudo_docker: bool,
}

impl SelectedHost {
    fn of((name, address): (String, String), host: &Host) -> Self {
        Self {
            name,
            address,
            role: Some(host.role),
            labels: host.labels.clone(),
            connection: host.connection.clone(),
            sudo_override: host.sudooverride,
            sudo_password: host.sudo_password.clone(),
            sudo_docker: host.sudodocker,
        }
    }

    /// Returns the local machine as a host that is not in the configuration.
    fn this_machine() -> Self {
        Self {
            name: "localhost".to_owned(),
            address: "localhost".to_owned(),
            role: None,
            labels: BTreeMap::new(),
            connection: Endpoint::Local,
            sudo_override: false,
            sudo_password: None,
            sudo_docker: false,
        }
    }

    fn is_this_machine(&self) -> bool {
        matches!(self.connection, Endpoint::Local)
    }
}

/// Whether a command supports one host or many.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cardinality {
    One,
    Many,
}

fn usage_error(text: String) -> CliError {
    CliError::Usage(text)
}

pub(crate) fn all(config: &Config) -> Vec<SelectedHost> {
    let names = config.host_names().into_iter().zip(config.host_addresses());
    let hosts = names.zip(&config.hosts);
    hosts
        .map(|(names, host)| SelectedHost::of(names, host))
        .collect()
}

/// Returns the hosts that match both `--target` and `--role`, in target order. Without either
/// filter, returns all hosts.
pub(crate) fn candidates(
    config: &Config,
    selection: &HostSelection,
) -> Result<Vec<SelectedHost>, CliError> {
    let mut all = all(config);
    if selection.targets.iter().any(|it| it.trim() == "localhost")
        && !all.iter().any(SelectedHost::is_this_machine)
    {
        all.push(SelectedHost::this_machine());
    }
    let places = select(&all, &selection.targets)?.into_iter();
    let mut chosen: Vec<SelectedHost> = places.map(|place| all[place].clone()).collect();
    if let Some(role) = &selection.role {
        let role: Role = role
            .parse()
            .map_err(|error: UnknownRole| usage_error(error.to_string()))?;
        chosen.retain(|one| one.role == Some(role));
    }
    Ok(chosen)
}

/// Resolves the hosts of `--only`, or returns `None` if the flag is absent.
pub(crate) fn chosen(
    config: &Config,
    selectors: &[String],
) -> Result<Option<BTreeSet<HostId>>, CliError> {
    if selectors.is_empty() {
        return Ok(None);
    }
    let places = select(&all(config), selectors)?;
    Ok(Some(places.into_iter().map(HostId).collect()))
}

/// Returns the indices of the hosts that match any selector and no negated (`!`) selector, in the
/// order of the selectors. If all selectors are negated, starts from all hosts.
fn select(all: &[SelectedHost], selectors: &[String]) -> Result<Vec<usize>, CliError> {
    let (mut included, mut seen) = (Vec::new(), BTreeSet::new());
    for selector in selectors {
        match selector.trim().strip_prefix('!') {
            Some(negated) => seen.extend(matching(all, negated)?),
            None => included.extend(matching(all, selector.trim())?),
        }
    }
    if included.is_empty() {
        included.extend(0..all.len());
    }
    included.retain(|place| seen.insert(*place));
    match included.is_empty() {
        true => Err(usage_error(format!(
            "`{}` excludes all hosts",
            selectors.join(",")
        ))),
        false => Ok(included),
    }
}

/// Returns the indices of the hosts that one selector matches, in natural order. Fails if there are
/// none, because a typo must not change which hosts a command affects.
fn matching(all: &[SelectedHost], selector: &str) -> Result<Vec<usize>, CliError> {
    let is_named =
        |one: &SelectedHost| one.name.eq_ignore_ascii_case(selector) || one.address == selector;
    let group = Group::parse(selector).filter(|_| !all.iter().any(is_named));
    let Some(group) = group else {
        return Ok(vec![index_of(all, selector)?]);
    };
    let mut places: Vec<usize> = (0..all.len())
        .filter(|at| group.contains(&all[*at]))
        .collect();
    places.sort_by(|one, other| natural_order(&all[*one].name, &all[*other].name));
    match places.is_empty() {
        true => Err(usage_error(format!(
            "no host in the configuration {group}; it has {}",
            name(all)
        ))),
        false => Ok(places),
    }
}

/// A selector that can match several hosts.
enum Group<'a> {
    Role(Role),
    /// The key of a label, and a pattern for its value.
    Label(&'a str, &'a str),
    /// A pattern for names and addresses.
    Pattern(&'a str),
}

impl<'a> Group<'a> {
    fn parse(selector: &'a str) -> Option<Self> {
        let role = selector.strip_suffix('s').unwrap_or(selector).parse();
        match (role, selector.split_once('=')) {
            (Ok(role), _) => Some(Self::Role(role)),
            (_, Some((key, value))) => Some(Self::Label(key, value)),
            _ => selector
                .contains(['*', '?'])
                .then_some(Self::Pattern(selector)),
        }
    }

    fn contains(&self, host: &SelectedHost) -> bool {
        match self {
            Self::Role(role) => host.role == Some(*role),
            Self::Label(key, pattern) => {
                let value = host.labels.get(*key);
                value.is_some_and(|value| matches_pattern(pattern, value))
            }
            Self::Pattern(pattern) => {
                let pattern = pattern.to_ascii_lowercase();
                let names = [&host.name, &host.address].map(|name| name.to_ascii_lowercase());
                names.iter().any(|name| matches_pattern(&pattern, name))
            }
        }
    }
}

impl fmt::Display for Group<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Role(role) => write!(f, "has the role `{role}`"),
            Self::Label(key, value) => write!(f, "has the label `{key}={value}`"),
            Self::Pattern(pattern) => write!(f, "matches `{pattern}`"),
        }
    }
}

/// Returns the index of the host with the name or address `target`.
fn index_of(all: &[SelectedHost], target: &str) -> Result<usize, CliError> {
    if target == "localhost" {
        let place = all.iter().position(SelectedHost::is_this_machine);
        return place.ok_or_else(|| unknown(all, target));
    }
    let is_named = |one: &SelectedHost| one.name.eq_ignore_ascii_case(target);
    let is_whole = |one: &SelectedHost| one.address == target;
    let named = all.iter().position(is_named);
    if let Some(place) = named.or_else(|| all.iter().position(is_whole)) {
        return Ok(place);
    }
    let (address, port) = split_target(target)?;
    let found: Vec<(usize, &SelectedHost)> = all
        .iter()
        .enumerate()
        .filter(|(_, one)| is_same(one.connection.address(), address))
        .filter(|(_, one)| port.is_none() || one.connection.port() == port)
        .collect();
    match found.as_slice() {
        [(place, _)] => Ok(*place),
        [] => Err(unknown(all, target)),
        several => Err(usage_error(format!(
            "`{target}` matches {} hosts: use one of {}",
            several.len(),
            name(several.iter().map(|(_, one)| *one))
        ))),
    }
}

fn unknown(all: &[SelectedHost], target: &str) -> CliError {
    usage_error(format!(
        "no host `{target}` in the configuration; it has {}",
        name(all)
    ))
}

fn name<'a>(hosts: impl IntoIterator<Item = &'a SelectedHost>) -> String {
    let names: Vec<&str> = hosts.into_iter().map(|one| one.name.as_str()).collect();
    let first: Vec<String> = names
        .iter()
        .take(MAX_LISTED_HOSTS)
        .map(|name| format!("`{name}`"))
        .collect();
    match names.len().saturating_sub(MAX_LISTED_HOSTS) {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}

/// Splits `address:port` or `[address]:port`. An IPv6 address without brackets has no port.
pub(crate) fn split_target(target: &str) -> Result<(&str, Option<u16>), CliError> {
    let port = |text: &str| {
        text.parse::<u16>()
            .ok()
            .filter(|port| *port > 0)
            .ok_or_else(|| usage_error(format!("invalid port `{text}` in the target `{target}`")))
    };
    if let Some((address, rest)) = target.strip_prefix('[').and_then(|it| it.split_once(']')) {
        return match rest.strip_prefix(':') {
            Some(text) => Ok((address, Some(port(text)?))),
            None if rest.is_empty() => Ok((address, None)),
            None => Err(usage_error(format!(
                "the target `{target}` is neither `[ADDRESS]` nor `[ADDRESS]:PORT`"
            ))),
        };
    }
    match target.split_once(':') {
        Some((address, text)) if !text.contains(':') => Ok((address, Some(port(text)?))),
        _ => Ok((target, None)),
    }
}

fn is_same(one: &str, other: &str) -> bool {
    match (one.parse::<IpAddr>(), other.parse::<IpAddr>()) {
        (Ok(one), Ok(other)) => one == other,
        _ => one.eq_ignore_ascii_case(other),
    }
}

/// Keeps the hosts whose operating system matches `wanted` or is unknown.
pub(crate) fn keep_os(
    chosen: Vec<SelectedHost>,
    wanted: &str,
    systems: &BTreeMap<String, String>,
) -> Vec<SelectedHost> {
    let wanted = wanted.to_ascii_lowercase();
    let is_wanted = |one: &SelectedHost| match systems.get(&one.name).map(String::as_str) {
        Some("windows") => wanted == "windows",
        Some(id) => wanted == "linux" || wanted == id,
        None => true,
    };
    chosen.into_iter().filter(is_wanted).collect()
}

/// Applies `--first` and checks that the number of selected hosts is allowed.
pub(crate) fn check_count(
    mut chosen: Vec<SelectedHost>,
    selection: &HostSelection,
    cardinality: Cardinality,
) -> Result<Vec<SelectedHost>, CliError> {
    if on(selection.first) {
        if chosen.is_empty() {
            return Err(usage_error("`--first` matches no host".to_owned()));
        }
        chosen.truncate(1);
    }
    let count = chosen.len();
    if count > 1 && cardinality == Cardinality::One {
        return Err(usage_error(format!(
            "an interactive shell needs exactly one host, and {count} match: select one with \
             `--target`, or use `--first`"
        )));
    }
    if count > 1 && !on(selection.all) {
        return Err(usage_error(format!(
            "{count} hosts match ({}): confirm with `--all`, or select one with `--target`",
            name(&chosen)
        )));
    }
    Ok(chosen)
}

#[cfg(test)]
#[path = "selection_tests.rs"]
mod tests;
