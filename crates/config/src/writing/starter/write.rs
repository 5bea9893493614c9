//! Renders the starter configuration as YAML.

use std::collections::BTreeSet;
use std::net::IpAddr;

use super::{
    Assigned, DEFAULT_MSR, ListedHost, LoadBalancer, PASSWORD_VARIABLE, Starter,
    compatible_channel, role_summary,
};
use crate::model::host::{Role, invalid_name_reason};
use crate::schema::SWARM_KIND;
use crate::text::CURRENT;
use crate::text::yaml_out::text;
use crate::writing::lines::Lines;

pub(super) fn document(starter: &Starter, assigned: &[Assigned]) -> String {
    let mut lines = Lines::default();
    lines.comment(
        0,
        "Written by `launchpad init`. `launchpad plan` shows what `apply` would do, without changing anything.",
    );
    lines.comment(
        0,
        "`launchpad schema` prints a JSON Schema of this file, for completion in editors.",
    );
    let has_msr = starter.msr_hosts > 0 || assigned.iter().any(|one| one.role == Role::Msr);
    lines.line(0, &format!("apiVersion: {CURRENT}"));
    let (kind, saved) = match (starter.is_plain_swarm, has_msr) {
        (true, _) => (SWARM_KIND, "Logs and backups"),
        (false, true) => ("mke+msr", "Logs and client bundles"),
        (false, false) => ("mke", "Logs and client bundles"),
    };
    lines.value(0, "kind", kind);
    lines.line(0, "metadata:");
    lines.comment(2, &format!("{saved} are saved under this name."));
    let name = starter.name.as_deref().unwrap_or("my-cluster");
    lines.value(2, "name", name);
    lines.line(0, "spec:");
    hosts(&mut lines, starter, assigned);
    if starter.is_plain_swarm {
        engine_of_swarm(&mut lines, starter);
        lines.comment(
            2,
            "Refuse `reset`, and remove only the nodes that are listed in `remove`.",
        );
        lines.line(2, "cluster:");
        lines.line(4, "protect: true");
    } else {
        runtime(&mut lines, starter);
        mke(&mut lines, starter, assigned);
    }
    if has_msr {
        lines.line(2, "msr:");
        lines.value(4, "version", DEFAULT_MSR);
        lines.line(4, "replicaIDs: sequential");
    }
    lines.into_text()
}

fn hosts(lines: &mut Lines, starter: &Starter, assigned: &[Assigned]) {
    let examples = examples(starter);
    let all = if assigned.is_empty() {
        &examples
    } else {
        assigned
    };
    let user = shared(all, starter.user.as_deref(), |host| host.user.as_deref());
    let key = shared(all, starter.key.as_deref(), |host| host.key.as_deref());
    if user.or(key).is_some() || starter.is_plain_swarm {
        lines.comment(2, "Settings of all hosts. A host can override them.");
        lines.line(2, "hostDefaults:");
        lines.line(4, "all:");
    }
    if user.or(key).is_some() {
        lines.line(6, "ssh:");
        login(lines, user, key);
    }
    if starter.is_plain_swarm {
        lines.comment(
            6,
            "By default, the logs of containers grow until the disk is full.",
        );
        lines.line(6, "mcrConfig:");
        lines.line(8, r#"log-opts: {max-size: 10m, max-file: "3"}"#);
    }
    let is_without = |one: &Assigned| one.host.user.is_none() && !one.host.is_local;
    if assigned.is_empty() {
        let addresses = "set the addresses of your hosts; use an odd number of managers";
        lines.todo(2, addresses);
    } else {
        let odd = "The number of managers must be odd";
        lines.comment(2, &format!("{}. {odd}.", role_summary(assigned)));
    }
    if user.is_none() && assigned.iter().any(is_without) {
        lines.todo(2, "set `user`, unless it is root or in your ssh_config");
    }
    lines.line(2, "hosts:");
    for (one, name) in all.iter().zip(names(all)) {
        if let Some(what) = &one.to_do {
            lines.todo(4, what);
            lines.comment(
                4,
                "The number must be odd. To keep this manager, add another.",
            );
        }
        lines.line(4, &format!("- role: {}", one.role));
        if let Some(name) = name {
            lines.value(6, "name", &name);
        }
        let host = &one.host;
        if host.is_local {
            lines.line(6, "localhost:");
            lines.line(8, "enabled: true");
            continue;
        }
        lines.line(6, "ssh:");
        lines.value(8, "address", &host.address);
        if let Some(port) = host.port {
            lines.line(8, &format!("port: {port}"));
        }
        let own_user = host.user.as_deref().filter(|own| Some(*own) != user);
        let own_key = host.key.as_deref().filter(|own| Some(*own) != key);
        login(lines, own_user, own_key);
    }
}

/// Returns the hosts of a configuration for which none were given.
fn examples(starter: &Starter) -> Vec<Assigned> {
    let wanted = starter.managers.unwrap_or(1);
    let roles = std::iter::repeat_n(Role::Manager, wanted).chain([Role::Worker]);
    let roles = roles.chain(std::iter::repeat_n(Role::Msr, starter.msr_hosts));
    let example = |(index, role): (usize, Role)| {
        Assigned::of(&ListedHost {
            address: format!("10.0.{}.{}", index / 250, index % 250 + 1),
            role: Some(role),
            ..ListedHost::default()
        })
    };
    roles.enumerate().map(example).collect()
}

/// Returns the value for `hostDefaults`: the one that all remote hosts have, or else `given`.
fn shared<'a>(
    all: &'a [Assigned],
    given: Option<&'a str>,
    of: impl Fn(&'a ListedHost) -> Option<&'a str>,
) -> Option<&'a str> {
    let remote = all.iter().filter(|one| !one.host.is_local);
    let mut values = remote.map(|one| of(&one.host));
    let first = values.next()?;
    first.filter(|_| values.all(|it| it == first)).or(given)
}

fn login(lines: &mut Lines, user: Option<&str>, key: Option<&str>) {
    for (name, value) in [("user", user), ("keyPath", key)] {
        if let Some(value) = value {
            lines.value(8, name, value);
        }
    }
}

/// Names the hosts: by their alias in the inventory, or by role and number (`m1`, `w1`, `msr1`). A
/// host with a DNS name needs no other, and a name that is taken is not used.
fn names(all: &[Assigned]) -> Vec<Option<String>> {
    let lower = |text: &String| text.to_lowercase();
    let aliases: BTreeSet<String> = all
        .iter()
        .filter_map(|one| one.host.name.as_ref())
        .map(lower)
        .collect();
    let mut taken: BTreeSet<String> = all.iter().map(|one| lower(&one.host.address)).collect();
    let mut numbers = [0_usize; 3];
    let name = |one: &Assigned| {
        let (prefix, number) = match one.role {
            Role::Manager => ("m", &mut numbers[0]),
            Role::Worker => ("w", &mut numbers[1]),
            Role::Msr => ("msr", &mut numbers[2]),
        };
        *number += 1;
        let numbered = Some(format!("{prefix}{number}"))
            .filter(|name| one.host.address.parse::<IpAddr>().is_ok() && !aliases.contains(name));
        let name = one.host.name.clone().or(numbered);
        name.filter(|name| invalid_name_reason(name).is_none() && taken.insert(lower(name)))
    };
    all.iter().map(name).collect()
}

fn engine_of_swarm(lines: &mut Lines, starter: &Starter) {
    if let Some(channel) = &starter.channel {
        lines.line(2, "mcr:");
        lines.value(4, "channel", channel);
    } else {
        lines.comment(2, "Debian and Ubuntu hosts without an engine get `docker.io`. To install other packages from the hosts' repositories, list them:");
        lines.line(2, "# mcr:");
        lines.line(2, "#   packages: [docker-ce, docker-ce-cli, containerd.io]");
    }
}

fn runtime(lines: &mut Lines, starter: &Starter) {
    let version = starter.version();
    lines.comment(2, "The container runtime of all hosts.");
    lines.line(2, "mcr:");
    let fitting = compatible_channel(version);
    match (&starter.channel, fitting) {
        (Some(channel), _) => lines.value(4, "channel", channel),
        (None, Some(channel)) => {
            let fits = format!("This channel fits MKE {version}.");
            lines.comment(4, &fits);
            lines.value(4, "channel", channel);
        }
        (None, None) => {
            lines.todo(
                4,
                &format!("set the channel that fits MKE {version}, for example `stable-25.0`"),
            );
            lines.line(4, "channel: stable");
        }
    }
}

fn mke(lines: &mut Lines, starter: &Starter, assigned: &[Assigned]) {
    lines.comment(2, "By default, workers run swarm tasks, and none of your pods. For pods, add `--default-node-orchestrator=kubernetes` to `installFlags` before the install.");
    lines.line(2, "mke:");
    lines.value(4, "version", starter.version());
    administrator(lines, starter.administrator.as_deref());
    let is_manager = |one: &&Assigned| one.role == Role::Manager;
    let managers: Vec<&Assigned> = assigned.iter().filter(is_manager).collect();
    if managers.len() > 1 && starter.load_balancer == LoadBalancer::Unknown {
        lines.todo(
            4,
            "if the managers have a load balancer, add its name first",
        );
    }
    // The first SAN is used as the address of MKE.
    let balancer = match &starter.load_balancer {
        LoadBalancer::At(name) => Some(name.as_str()),
        LoadBalancer::Unknown | LoadBalancer::Absent => None,
    };
    let names = managers.iter().map(|one| one.host.address.as_str());
    let names = balancer.into_iter().chain(names);
    // An inventory may list the local host without an address.
    let names: Vec<&str> = names.filter(|name| !name.is_empty()).collect();
    if names.is_empty() {
        return;
    }
    lines.comment(4, "Names and addresses in the certificate of MKE.");
    lines.line(4, "installFlags:");
    for name in names {
        let flag = format!("--san={name}");
        lines.line(6, &format!("- {}", text(&flag)));
    }
}

/// Adds the login of the administrator to `spec.mke`, as a comment if `name` is unknown.
pub(in crate::writing) fn administrator(lines: &mut Lines, name: Option<&str>) {
    if let Some(name) = name {
        lines.value(4, "adminUsername", name);
        lines.line(4, &format!("adminPassword: ${{{PASSWORD_VARIABLE}}}"));
    } else {
        let how = "set the administrator: uncomment both, and export the variable";
        lines.todo(4, how);
        lines.line(4, "# adminUsername: admin");
        lines.line(4, &format!("# adminPassword: ${{{PASSWORD_VARIABLE}}}"));
    }
}
