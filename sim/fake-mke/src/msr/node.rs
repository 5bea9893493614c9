//! Phase 2: sets up or removes a replica, using the local engine of the replica's node.

use std::collections::BTreeMap;

use super::cluster::{PORT_TAKEN, needs, release};
use super::storage::{NFS_VOLUME, Storage};
use super::{ACCESS, NETWORK, PARTS, REPLICA, VERSION, VOLUMES};
use crate::context::{OperationContext, Stop};
use crate::engine::{Action, ContainerSpec, EngineError, ViewSection};
use crate::log::Level;

pub(super) async fn run(context: &OperationContext) -> Result<(), Stop> {
    if context.flags.has("check") {
        return check_ports(context).await;
    }
    let id = needs(context, "replica-id")?;
    for (name, _) in PARTS {
        let remove = Action::RemoveContainer(format!("{name}-{id}"));
        context.act("remove a container", remove).await?;
    }
    if context.flags.has("clear") {
        let volumes = VOLUMES
            .iter()
            .chain([&NFS_VOLUME])
            .filter(|_| !context.flags.has("keep-volumes"));
        for name in volumes {
            let remove = Action::RemoveVolume(format!("{name}-{id}"));
            context.act("remove a volume", remove).await?;
        }
        return Ok(());
    }
    let storage = Storage::given(context).unwrap_or_default();
    let storage = storage.prepare(context, id).await?;
    let view = context.look(&[ViewSection::Images]).await?;
    for (name, image) in PARTS {
        let image = release(context).named(image);
        if !view.has_image(&image) {
            let what = format!("pull {image}");
            let pull = Action::PullImage { image, login: None };
            context.act(&what, pull).await?;
        }
        let run = Action::RunContainer(container(context, name, id, &storage));
        context.act(&format!("run {name}-{id}"), run).await?;
    }
    Ok(())
}

/// Finds out whether the ports are free, with a container that publishes them.
async fn check_ports(context: &OperationContext) -> Result<(), Stop> {
    let spec = ContainerSpec {
        name: "dtr-port-check".to_owned(),
        image: release(context).named("dtr"),
        arguments: vec!["part".to_owned()],
        environment: Vec::new(),
        labels: BTreeMap::new(),
        volumes: Vec::new(),
        network: None,
        ports: ports(context),
        uses_host_network: false,
        removes_itself: false,
    };
    let remove = || Action::RemoveContainer(spec.name.clone());
    let ran = context
        .mailbox
        .act(Action::RunContainer(spec.clone()))
        .await;
    context.act("remove a container", remove()).await?;
    ran.map(drop).map_err(|refusal| {
        context.say(Level::Error, refusal.to_string());
        Stop::Exit(status(&refusal))
    })
}

fn status(refusal: &EngineError) -> u8 {
    let words = ["already allocated", "already in use"];
    match words.iter().any(|words| refusal.message.contains(words)) {
        true => PORT_TAKEN.try_into().unwrap_or(1),
        false => 1,
    }
}

fn ports(context: &OperationContext) -> Vec<(u16, u16)> {
    let port = |flag: &str, inner: u16| {
        let outer = context.flags.value(flag).and_then(|port| port.parse().ok());
        (outer.unwrap_or(inner), inner)
    };
    let https = port("replica-https-port", 443);
    vec![https, port("replica-http-port", 80)]
}

fn container(context: &OperationContext, name: &str, id: &str, storage: &str) -> ContainerSpec {
    let release = release(context);
    let image = PARTS.iter().find(|(part, _)| *part == name);
    let image = release.named(image.map_or(name, |(_, image)| image));
    let is_nginx = name == "dtr-nginx";
    let volume = VOLUMES.iter().find(|volume| name.starts_with(**volume));
    let volume = volume.copied().unwrap_or("dtr-ca");
    let mount = if name == "dtr-registry" {
        (storage.to_owned(), "/storage".to_owned())
    } else {
        (format!("{volume}-{id}"), "/data".to_owned())
    };
    let labels = [(VERSION, release.tag.as_str()), (REPLICA, id)];
    let labels = labels.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let environment = &context.world.environment;
    let access = ACCESS.iter().filter_map(|name| {
        let value = environment.value(name)?;
        Some(((*name).to_owned(), value.to_owned()))
    });
    let own = [("UCP_IMAGE", image.as_str()), ("MSR_SIM_REPLICA", id)];
    let own = own.map(|(name, value)| (name.to_owned(), value.to_owned()));
    ContainerSpec {
        name: format!("{name}-{id}"),
        environment: own.into_iter().chain(access.filter(|_| is_nginx)).collect(),
        image,
        arguments: vec![if is_nginx { "serve" } else { "part" }.to_owned()],
        labels: BTreeMap::from(labels),
        volumes: vec![mount],
        network: Some(NETWORK.to_owned()),
        ports: if is_nginx { ports(context) } else { Vec::new() },
        uses_host_network: false,
        removes_itself: false,
    }
}
