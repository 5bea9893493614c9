//! `etcdctl` 3.4 in the container `ucp-kv`. Each manager is a member, which is up while that container runs.
//!
//! A file named `NOSPACE` in the volume `ucp-kv` of any member raises that alarm.

use std::time::Duration;

use fake_mke::engine::ViewSection;
use fake_mke::state::{ClusterState, ETCD};
use serde_json::{Value, json};

use super::view;
use crate::daemon::disk::disk;
use crate::daemon::swarm::recovery::has_lost_store;
use crate::daemon::{host_info, volume};
use crate::engine::container::Status;
use crate::engine::swarm::node::Node;
use crate::ids::HostId;
use crate::world::World;

const SIZE: u64 = 24 << 20;

/// Returns the output and the exit status of a command, or `None` if it is not simulated.
pub fn etcdctl(world: &World, host: HostId, command: &str) -> Option<(String, u8)> {
    let members = members(world, host);
    let Some(own) = members.iter().find(|one| one.host == host) else {
        return Some((String::new(), 1));
    };
    let status = |one: &&Node| status(world, &members, one);
    let (answer, is_complete) = match command {
        "member list -w json" => {
            let member = |one: &&Node| {
                json!({
                    "ID": id(one),
                    "name": format!("orca-kv-{}", one.address),
                    "peerURLs": [format!("https://{}:12380", one.address)],
                })
            };
            (
                json!({ "members": Vec::from_iter(members.iter().map(member)) }),
                true,
            )
        }
        "endpoint status -w json" => (json!([status(own)]), true),
        "endpoint status --cluster -w json" => {
            let up = Vec::from_iter(
                members
                    .iter()
                    .filter(|one| reaches(world, host, one))
                    .map(status),
            );
            (json!(up), up.len() == members.len())
        }
        _ => return None,
    };
    Some((format!("{answer}\n"), u8::from(!is_complete)))
}

/// Returns whether the words of `docker exec` start `etcdctl` in a running `ucp-kv`.
pub fn is_etcdctl(world: &World, host: HostId, container: &str, program: &str) -> bool {
    container == ETCD && program == "etcdctl" && runs(world, host)
}

/// Writes the certificates of the internal CAs, if `container` is that of etcd.
pub(crate) fn store_authorities(world: &mut World, host: HostId, container: &str, now: Duration) {
    if world
        .engine(host)
        .find(container)
        .is_none_or(|one| one.name != ETCD)
    {
        return;
    }
    let view = view::look(world, host, &[ViewSection::Configs], now).unwrap_or_default();
    let Some((_, state)) = ClusterState::of(&view) else {
        return;
    };
    for name in ["ucp-etcd-root-ca", "ucp-client-root-ca"] {
        let path = volume::mount_point(world, host, name) + "/cert.pem";
        // Nothing in the simulation depends on the file.
        let _ = disk(world, host, now).write(&path, state.authority.certificate.as_bytes());
    }
}

/// A new manager becomes a member when it gets its container.
fn members(world: &World, host: HostId) -> Vec<&Node> {
    let managers = world
        .engine(host)
        .membership
        .iter()
        .flat_map(|own| world.swarm(own.swarm).managers());
    let mut members =
        Vec::from_iter(managers.filter(|one| {
            !is_on_its_host(world, one) || world.engine(one.host).find(ETCD).is_some()
        }));
    members.sort_by_key(|one| (!is_on_its_host(world, one), one.host));
    members
}

fn is_on_its_host(world: &World, member: &Node) -> bool {
    world
        .engine(member.host)
        .membership
        .as_ref()
        .is_some_and(|own| own.node == member.id)
}

fn runs(world: &World, host: HostId) -> bool {
    host_info::is_up(world, host)
        && world
            .engine(host)
            .find(ETCD)
            .is_some_and(|one| one.state.status == Status::Running)
}

fn reaches(world: &World, from: HostId, member: &Node) -> bool {
    is_on_its_host(world, member)
        && runs(world, member.host)
        && host_info::is_connected(world, from, member.host)
}

fn id(member: &Node) -> u64 {
    member
        .id
        .bytes()
        .fold(0, |id, byte| id << 8 | u64::from(byte))
}

fn status(world: &World, members: &[&Node], member: &Node) -> Value {
    let swarm = world
        .engine(member.host)
        .membership
        .as_ref()
        .map(|own| own.swarm + 1);
    let mut status = json!({ "header": { "cluster_id": swarm, "member_id": id(member) }, "version": "3.4.16", "dbSize": SIZE });
    let is_full = |one: &&&Node| {
        world.hosts[one.host.0]
            .files
            .exists(&(volume::mount_point(world, one.host, ETCD) + "/NOSPACE"))
    };
    let mut errors = Vec::from_iter(
        members
            .iter()
            .filter(is_full)
            .map(|one| format!("memberID:{} alarm:NOSPACE ", id(one))),
    );
    let up = Vec::from_iter(
        members
            .iter()
            .filter(|one| reaches(world, member.host, one)),
    );
    match up.len() > members.len() / 2 && !has_lost_store(world, member.host) {
        true => status["leader"] = id(up[0]).into(),
        false => errors.push("etcdserver: no leader".to_owned()),
    }
    if !errors.is_empty() {
        status["errors"] = errors.into();
    }
    json!({ "Endpoint": format!("https://{}:12379", member.address), "Status": status })
}
