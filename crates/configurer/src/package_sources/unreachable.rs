//! Finds the repositories of dnf and zypper whose servers do not respond, or have no index for them.

use rig::packages::Manager;
use rig::shell;

use crate::package_sources::entry::{Entry, entries, is_off};
use crate::repository::{ID, Repository, path_of};

/// A repository of dnf or zypper, none of whose servers provides its index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unreachable {
    pub id: String,
    /// The servers, each with the cause.
    pub servers: String,
    /// Whether a server has responded, so that the network is not the cause.
    pub has_answer: bool,
    /// Whether refreshing the package index fails because of it.
    pub is_fatal: bool,
    /// The command that disables it, unless it is the engine's repository.
    pub disable: Option<String>,
}

/// The result of testing the repositories of dnf or zypper.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Outage {
    /// `dnf` or `zypper`.
    pub program: &'static str,
    /// The command that refreshes the package index.
    pub refresh: &'static str,
    pub repositories: Vec<Unreachable>,
    /// Whether all repositories of the host are unreachable, apart from the engine's.
    pub is_total: bool,
    /// Whether dnf.conf sets a proxy.
    pub has_proxy: bool,
}

impl Outage {
    /// Parses the output of `inspect_package_sources.sh`. `system` are the other repositories of the host.
    pub(super) fn parse(text: &str, system: &[Entry], own: &Repository) -> Option<Self> {
        let is_dnf = own.path == path_of(Manager::Dnf);
        let (program, refresh, disable) = match is_dnf {
            true => ("dnf", "dnf makecache", ["config-manager", "--set-disabled"]),
            false => ("zypper", "zypper refresh", ["modifyrepo", "--disable"]),
        };
        let skips = text.lines().find_map(|line| line.strip_prefix("skips "));
        let skips = skips.is_some_and(|value| !is_off(value.trim()));
        let unreachable = |entry: &Entry| {
            let broken = format!("broken {} ", entry.id.as_ref()?);
            let status = text.lines().find_map(|line| line.strip_prefix(&broken));
            let servers = entry.servers.iter().map(|server| {
                failure(text, server)
                    .or_else(|| Some(format!("{server} (HTTP status {})", status?)))
            });
            let mut servers = servers.collect::<Option<Vec<_>>>()?;
            servers.dedup();
            let id = entry.id.clone().filter(|_| !servers.is_empty())?;
            Some(Unreachable {
                servers: servers.join(", "),
                has_answer: status.is_some(),
                // zypper has no such setting.
                is_fatal: id == ID || !is_dnf || !entry.may_be_skipped.unwrap_or(skips),
                disable: (id != ID).then(|| shell::show([program, disable[0], disable[1], &id])),
                id,
            })
        };
        let mut repositories: Vec<Unreachable> = system.iter().filter_map(unreachable).collect();
        let is_total = !system.is_empty() && repositories.len() == system.len();
        repositories.extend(entries(own.path, &own.text).iter().filter_map(unreachable));
        (!repositories.is_empty()).then(|| Self {
            program,
            refresh,
            repositories,
            is_total,
            has_proxy: text.lines().any(|line| line == "proxy"),
        })
    }
}

/// Returns a server with the cause of its failure, or `None` if it has responded or was not tested.
/// Errors of TLS and HTTP do not count: curl lacks the certificates and logins of the repository.
fn failure(text: &str, server: &str) -> Option<String> {
    // On AWS, a plugin of dnf replaces this word in the repositories of RHEL.
    if server.contains(".REGION.") {
        return None;
    }
    let start = format!("server {server} ");
    let cause = match text.lines().find_map(|line| line.strip_prefix(&start))? {
        "5" => "cannot resolve the proxy",
        "6" => "cannot resolve the name",
        "7" => "cannot connect to it or to the proxy",
        "28" => "no answer within 30 s",
        _ => return None,
    };
    Some(format!("{server} ({cause})"))
}
