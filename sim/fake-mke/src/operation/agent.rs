//! `agent`: reconciles the MKE containers of its node.

use std::collections::BTreeMap;
use std::time::Duration;

use super::serving;
use crate::context::{OperationContext, Stop};
use crate::engine::{Action, ContainerSpec, Node, Service, View, ViewSection};
use crate::image::{Component, Release, is_same};
use crate::log::Level;
use crate::mailbox::End;
use crate::quirk::WITH_KUBELET;
use crate::state::{
    AGENT_SERVICE, ClusterState, ETCD, KUBELET, MANAGER_VOLUMES, NAMES_LABEL, NODE_CERTS,
    NODE_CERTS_PATH, SERVER_CERTS, SERVER_CERTS_PATH, UNSAVED_VOLUMES, WORKER_AGENTS,
};

/// The interval between reconciliations.
const ROUND: Duration = Duration::from_secs(2);

/// The controller label that holds the id of the state config that the controller was created for.
const STATE_LABEL: &str = "com.docker.ucp.state";

pub(super) async fn run(context: &OperationContext) -> Result<End, Stop> {
    context.say(
        Level::Info,
        format!("keeping MKE {} on this node", context.release.tag),
    );
    let mut pause = Duration::ZERO;
    let mut certified = Vec::new();
    loop {
        match round(context, pause, &mut certified).await {
            Ok(()) => {}
            Err(Stop::Fatal(message)) => context.say(Level::Error, message),
            Err(stop) => return Err(stop),
        }
        pause = ROUND;
    }
}

/// Reconciles once. `certified` caches the SANs of the controller's certificate.
async fn round(
    context: &OperationContext,
    pause: Duration,
    certified: &mut Vec<String>,
) -> Result<(), Stop> {
    let cannot_ask = |refusal| Stop::cannot("ask the engine", &refusal);
    let seen = context
        .mailbox
        .look(pause, &[ViewSection::Swarm, ViewSection::Containers])
        .await;
    let view = seen.map_err(cannot_ask)?;
    let mut more = View::default();
    if view.swarm.is_manager {
        let parts = [
            ViewSection::Configs,
            ViewSection::Labels,
            ViewSection::Services,
        ];
        more = context.look(&parts).await?;
        end_phased_upgrade(context, &more.services).await?;
    }
    let view = View {
        configs: more.configs,
        labels: more.labels,
        ..view
    };
    let changes = changes(&view, context);
    if changes.is_empty() {
        return renew_certificate(context, &view, certified).await;
    }
    for change in changes {
        carry_out(context, change).await?;
    }
    Ok(())
}

/// Restarts the controller if the node's SANs have changed. The controller then issues itself a new
/// certificate, and is unavailable for a few seconds.
async fn renew_certificate(
    context: &OperationContext,
    view: &View,
    certified: &mut Vec<String>,
) -> Result<(), Stop> {
    let state = ClusterState::of(view).filter(|_| view.swarm.is_manager);
    let Some(wanted) = state.map(|(_, state)| serving::names(&state, view)) else {
        return Ok(());
    };
    if *certified == wanted {
        return Ok(());
    }
    match serving::read_controller_cache(context).await {
        // The controller is still starting, and will read the SANs itself.
        None => Ok(()),
        Some(kept) if kept.names == wanted => {
            *certified = wanted;
            Ok(())
        }
        Some(_) => {
            context.say(Level::Info, "renewing the certificate of this node");
            let restart = Action::RestartContainer(Component::Controller.name().to_owned());
            context
                .act("restart ucp-controller", restart)
                .await
                .map(drop)
        }
    }
}

/// Removes the agents of the old release when no worker is held back any more.
async fn end_phased_upgrade(context: &OperationContext, services: &[Service]) -> Result<(), Stop> {
    let is_ours = |one: &&Service| is_same(&one.image, &context.release.image(Component::Agent));
    let is_upgraded = services
        .iter()
        .any(|one| one.name == AGENT_SERVICE && is_ours(&one));
    let agents = services
        .iter()
        .filter(|one| one.name.starts_with(WORKER_AGENTS));
    if !is_upgraded || agents.clone().count() < 2 {
        return Ok(());
    }
    let view = context.look(&[ViewSection::Nodes]).await?;
    if view.nodes.iter().any(Node::is_held) {
        return Ok(());
    }
    for old in agents.filter(|one| !is_ours(one)) {
        let remove = Action::RemoveService(old.name.clone());
        context
            .act("remove the agents of the old release", remove)
            .await?;
    }
    Ok(())
}

/// Returns the actions that bring the node to its desired state.
fn changes(view: &View, context: &OperationContext) -> Vec<Action> {
    let (release, own_image) = (&context.release, &context.world.image);
    let has_kubelet = context.world.environment.value(WITH_KUBELET).is_some();
    let mut changes = Vec::new();
    let mut keep = |spec: ContainerSpec| match view.container(&spec.name) {
        Some(found) if fits(found, &spec) => {}
        Some(found) => {
            changes.push(Action::RemoveContainer(found.name.clone()));
            changes.push(Action::RunContainer(spec));
        }
        None => changes.push(Action::RunContainer(spec)),
    };
    let on_windows = release.named("ucp-agent-win");
    if is_same(own_image, &on_windows) {
        // On Windows, only Kubernetes runs containers.
        let image = on_windows;
        keep(ContainerSpec {
            image,
            ..pod(release)
        });
        return changes;
    }
    if !view.swarm.is_manager {
        keep(proxy(release));
        keep(pod(release));
        // On a real worker with MKE 3.5.5, the kubelet was created 56 s after the proxy.
        if has_kubelet {
            keep(kubelet(release));
        }
        for name in [ETCD, "ucp-controller"] {
            changes.extend(
                view.container(name)
                    .map(|_| Action::RemoveContainer(name.to_owned())),
            );
        }
        return changes;
    }
    // The state config is absent before an installation and after an uninstallation.
    if let Some((id, _)) = ClusterState::of(view) {
        if has_kubelet {
            keep(etcd(release));
            keep(kubelet(release));
        }
        keep(controller(release, &id));
        keep(proxy(release));
        keep(pod(release));
        changes.extend(own_name(view));
    }
    changes
}

/// MKE adds a manager's host name to its SAN label (seen with 3.5.5).
fn own_name(view: &View) -> Option<Action> {
    let names = view.labels.get(NAMES_LABEL)?;
    let has_own = names.split(',').any(|name| name == view.host_name);
    (!has_own).then(|| Action::SetLabel {
        node: None,
        name: NAMES_LABEL.to_owned(),
        value: format!("{names},{}", view.host_name),
    })
}

fn fits(found: &crate::engine::Container, wanted: &ContainerSpec) -> bool {
    is_same(&found.image, &wanted.image)
        && found.is_alive()
        && found.labels.get(STATE_LABEL) == wanted.labels.get(STATE_LABEL)
}

fn proxy(release: &Release) -> ContainerSpec {
    let image = release.image(Component::Proxy);
    ContainerSpec {
        name: Component::Proxy.name().to_owned(),
        environment: vec![("UCP_IMAGE".to_owned(), image.clone())],
        image,
        arguments: vec!["proxy".to_owned()],
        labels: BTreeMap::new(),
        volumes: Vec::new(),
        network: None,
        ports: Vec::new(),
        uses_host_network: false,
        removes_itself: false,
    }
}

/// Returns a Kubernetes pod container, which outlives the agents and holds Calico's ports.
fn pod(release: &Release) -> ContainerSpec {
    ContainerSpec {
        name: "k8s_POD_calico-node_kube-system_0".to_owned(),
        ..proxy(release)
    }
}

fn kubelet(release: &Release) -> ContainerSpec {
    ContainerSpec {
        name: KUBELET.to_owned(),
        ..proxy(release)
    }
}

/// The container also mounts the volumes of the components that the fake lacks, so that they exist.
fn etcd(release: &Release) -> ContainerSpec {
    let volumes = MANAGER_VOLUMES.into_iter().chain(UNSAVED_VOLUMES);
    ContainerSpec {
        name: ETCD.to_owned(),
        volumes: volumes
            .map(|name| (name.to_owned(), format!("/volumes/{name}")))
            .collect(),
        ..proxy(release)
    }
}

fn controller(release: &Release, state: &str) -> ContainerSpec {
    let image = release.image(Component::Controller);
    ContainerSpec {
        name: Component::Controller.name().to_owned(),
        environment: vec![
            ("UCP_IMAGE".to_owned(), image.clone()),
            ("UCP_STATE".to_owned(), state.to_owned()),
        ],
        image,
        arguments: vec!["serve".to_owned()],
        labels: BTreeMap::from([(STATE_LABEL.to_owned(), state.to_owned())]),
        volumes: vec![
            (SERVER_CERTS.to_owned(), SERVER_CERTS_PATH.to_owned()),
            (NODE_CERTS.to_owned(), NODE_CERTS_PATH.to_owned()),
        ],
        network: None,
        ports: Vec::new(),
        uses_host_network: true,
        removes_itself: false,
    }
}

/// Executes an action. If a container's image is missing, pulls it and retries.
async fn carry_out(context: &OperationContext, action: Action) -> Result<(), Stop> {
    let Action::RunContainer(spec) = action else {
        return context.act("remove a container", action).await.map(drop);
    };
    let what = format!("run {}", spec.name);
    context.say(
        Level::Info,
        format!("running {} as {}", spec.image, spec.name),
    );
    let run = Action::RunContainer(spec.clone());
    match context.mailbox.act(run.clone()).await {
        Ok(_) => Ok(()),
        Err(refusal) if refusal.is_missing() => {
            let image = spec.image;
            let pull = Action::PullImage { image, login: None };
            context
                .act(&format!("pull for {}", spec.name), pull)
                .await?;
            context.act(&what, run).await.map(drop)
        }
        Err(refusal) => Err(Stop::cannot(&what, &refusal)),
    }
}
