//! Random changes of a configuration: the rows of the table of keys, and changes of random hosts.

use rand::seq::IndexedRandom as _;
use serde_json::json;

use crate::loops::draft::{Draft, Machine};
use crate::loops::keys::{ROWS, Row, Trials};

/// The alternative package repository, registry and proxy that mutations refer to.
pub(crate) const MIRROR: &str = "https://packages.example.com";
pub(crate) const REGISTRY: &str = "registry.example.com";
pub(crate) const PROXY: &str = "http://proxy.example.com:3128";

/// The channel that engines are upgraded to.
pub(crate) const NEWER_CHANNEL: &str = "stable-26.1";

/// Makes a change, and describes it.
type Mutation = fn(&mut Draft) -> String;

/// The mutations, each with its relative probability.
const MUTATIONS: &[(u32, Mutation)] = &[
    (12, upgrade_engines),
    (6, upgrade_mke),
    (6, |draft| {
        format!("{}, {}", upgrade_engines(draft), upgrade_mke(draft))
    }),
    (4, |draft| change(draft, "msr.version")),
    (8, add_host),
    (8, remove_host),
    (10, replace_host),
    (1, change_role),
    (6, |draft| change(draft, "host.mcrConfig")),
    (3, |draft| {
        format!(
            "{}, {}",
            change(draft, "update.drain"),
            change(draft, "host.mcrConfig")
        )
    }),
    (3, |draft| {
        format!(
            "{}, {}",
            change(draft, "hooks.maintenance"),
            upgrade_engines(draft)
        )
    }),
    (6, move_engine_state),
    (1, name_host),
    (2, |draft| change(draft, "mke.certData")),
    (1, |draft| change(draft, "msr.certData")),
    (33, |draft| {
        let rows = Vec::from_iter(ROWS.iter().filter(|row| row.trials != Trials::Never));
        let row = *rows.choose(&mut draft.rng).unwrap();
        draft.may_be_refused |= row.trials == Trials::Refusable;
        row.change(draft)
    }),
];

/// Makes one random change that suits the kind of the cluster, and returns its description.
pub(crate) fn mutate(draft: &mut Draft) -> String {
    loop {
        let mut changed = draft.clone();
        let chosen = MUTATIONS.choose_weighted(&mut changed.rng, |one| one.0);
        let description = chosen.unwrap().1(&mut changed);
        if changed.suits_kind() {
            *draft = changed;
            return description;
        }
        draft.rng = changed.rng;
    }
}

fn change(draft: &mut Draft, key: &str) -> String {
    Row::of(key).change(draft)
}

fn upgrade_engines(draft: &mut Draft) -> String {
    change(draft, "mcr.channel")
}

fn upgrade_mke(draft: &mut Draft) -> String {
    change(draft, "mke.version")
}

fn add_host(draft: &mut Draft) -> String {
    let role = *["manager", "worker", "msr"].choose(&mut draft.rng).unwrap();
    format!("add the {role} {}", draft.add(role))
}

/// Removes a random host, or replaces it if too few hosts of its role would remain. At least two
/// workers must remain, so that pods can move during a drain.
fn remove_host(draft: &mut Draft) -> String {
    let position = draft.pick();
    let role = draft.hosts()[position]["role"].as_str().unwrap().to_owned();
    let needed = if role == "worker" { 2 } else { 1 };
    if draft.count(&role) <= needed {
        return replace(draft, position);
    }
    format!("remove {}", take_out(draft, position).name)
}

/// Uses either key for removals. The position is random already.
fn take_out(draft: &mut Draft, position: usize) -> Machine {
    if position.is_multiple_of(2) {
        draft.remove(position)
    } else {
        draft.prune(position)
    }
}

fn replace_host(draft: &mut Draft) -> String {
    let position = draft.pick();
    replace(draft, position)
}

fn replace(draft: &mut Draft, position: usize) -> String {
    let old = take_out(draft, position);
    format!("replace {} with {}", old.name, draft.add(old.role))
}

fn change_role(draft: &mut Draft) -> String {
    draft.may_be_refused = true;
    let position = draft.pick();
    let host = &mut draft.hosts()[position];
    let is_manager = host["role"] == "manager";
    host["role"] = json!(if is_manager { "worker" } else { "manager" });
    format!("make {} a {}", host["ssh"]["address"], host["role"])
}

/// Sets a random storage setting that would make the engine lose access to its data.
fn move_engine_state(draft: &mut Draft) -> String {
    draft.may_be_refused = true;
    let settings = [
        json!({"data-root": "/srv/docker"}),
        json!({"storage-driver": "vfs"}),
        json!({"userns-remap": "default"}),
        json!({"features": {"containerd-snapshotter": true}}),
    ];
    let setting = settings.choose(&mut draft.rng).unwrap().clone();
    draft.set("host.mcrConfig", setting)
}

fn name_host(draft: &mut Draft) -> String {
    let position = draft.pick();
    let host = &mut draft.hosts()[position];
    let address = host["ssh"]["address"].as_str().unwrap().to_owned();
    host["name"] = json!(format!("host-{}", address.replace('.', "-")));
    host["swarmAddress"] = json!(address);
    format!("give {address} a name and a swarm address")
}
