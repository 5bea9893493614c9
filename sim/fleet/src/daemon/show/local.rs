//! The JSON documents for images, volumes and networks.

use crate::daemon::{host_info, links, volume};
use crate::engine::image::{self, LocalImage};
use crate::engine::network::Network;
use crate::engine::value::{Value, map};
use crate::engine::{Volume, names};
use crate::ids::HostId;
use crate::world::World;

/// Returns the tags of an image, in Docker's short form.
pub(crate) fn tags(local: &LocalImage) -> Vec<String> {
    local
        .tags
        .iter()
        .map(|tag| image::familiar(tag).to_owned())
        .collect()
}

/// Returns the `RepoDigests` of an image.
pub fn digests(local: &LocalImage) -> Vec<String> {
    let repositories = local.repositories.iter();
    repositories
        .map(|name| format!("{}@{}", image::familiar(name), local.image.digest))
        .collect()
}

/// Returns the response to `GET /images/{name}/json`.
pub fn image(local: &LocalImage) -> Value {
    let image = &local.image;
    let words = |words: &[String]| {
        if words.is_empty() {
            Value::Null
        } else {
            Value::from(words.to_vec())
        }
    };
    let layers: Vec<String> = image
        .layers
        .iter()
        .map(|layer| layer.digest.clone())
        .collect();
    map! {
        "Id": &local.shown_id,
        "RepoTags": tags(local),
        "RepoDigests": digests(local),
        "Parent": "",
        "Comment": "",
        "Created": names::timestamp(image.created),
        "DockerVersion": "",
        "Author": "",
        "Config": map! {
            "Hostname": "",
            "User": "",
            "Env": image.environment.clone(),
            "Cmd": words(&image.command),
            "Healthcheck": image.health.document(),
            "Entrypoint": words(&image.entrypoint),
            "WorkingDir": "",
            "Labels": &image.labels,
        },
        "Architecture": "amd64",
        "Os": "linux",
        "Size": image.size(),
        "GraphDriver": map! { "Data": Value::Null, "Name": "overlay2" },
        "RootFS": map! { "Type": "layers", "Layers": layers },
        "Metadata": map! { "LastTagTime": names::NEVER },
    }
}

/// Returns the entry for an image in the response to `GET /images/json`.
pub(crate) fn image_summary(local: &LocalImage) -> Value {
    map! {
        "Containers": -1,
        "Created": local.image.created.as_secs(),
        "Id": &local.shown_id,
        "Labels": &local.image.labels,
        "ParentId": "",
        "RepoDigests": digests(local),
        "RepoTags": tags(local),
        "SharedSize": -1,
        "Size": local.image.size(),
    }
}

/// Returns the response to `GET /volumes/{name}`.
pub fn volume(world: &World, host: HostId, one: &Volume) -> Value {
    let mut labels = one.labels.clone();
    if one.is_anonymous {
        labels.insert("com.docker.volume.anonymous".to_owned(), String::new());
    }
    let shown = if labels.is_empty() {
        Value::Null
    } else {
        Value::from(&labels)
    };
    map! {
        "CreatedAt": fake_mke::log::timestamp(world.wall(host, one.created).as_secs()),
        "Driver": "local",
        "Labels": shown,
        "Mountpoint": volume::mount_point(world, host, &one.name),
        "Name": &one.name,
        "Options": if one.options.is_empty() { Value::Null } else { Value::from(&one.options) },
        "Scope": "local",
    }
}

/// Returns the response to `GET /networks/{id}`.
pub fn network(world: &World, host: HostId, one: &Network) -> Value {
    let config = one.subnet.as_ref().map(|subnet| {
        let gateway = subnet.split('/').next().unwrap_or_default();
        let gateway = gateway
            .rsplit_once('.')
            .map(|(start, _)| format!("{start}.1"));
        vec![map! { "Subnet": subnet, "Gateway": gateway.unwrap_or_default() }]
    });
    let peers: Value = match &world.engine(host).membership {
        Some(_) if one.scope == "swarm" => {
            let own = host_info::address(world, host);
            Value::from(vec![map! { "Name": names::short(&one.id), "IP": own }])
        }
        _ => Value::Null,
    };
    let options = if one.name == "bridge" {
        map! { "com.docker.network.bridge.name": links::bridge_of(one) }
    } else {
        map! {}
    };
    let mut shown = map! {
        "Name": &one.name,
        "Id": &one.id,
        "Created": names::timestamp(world.wall(host, one.created)),
        "Scope": &one.scope,
        "Driver": &one.driver,
        "EnableIPv6": false,
        "IPAM": map! {
            "Driver": "default",
            "Options": Value::Null,
            "Config": config.unwrap_or_default(),
        },
        "Internal": one.is_internal,
        "Attachable": one.is_attachable,
        "Ingress": one.name == "ingress",
        "ConfigFrom": map! { "Network": "" },
        "ConfigOnly": false,
        "Containers": map! {},
        "Options": options,
        "Labels": &one.labels,
    };
    if let (Value::Map(members), Value::List(_)) = (&mut shown, &peers) {
        members.push(("Peers".to_owned(), peers));
    }
    shown
}
