//! `uninstall-ucp`, which removes MKE from all nodes, and the agent that it runs on each node.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::backup::RECORDS;
use crate::context::{OperationContext, POLL, Stop};
use crate::engine::{Action, Container, Restart, ServiceSpec, View, ViewSection};
use crate::fault::Point;
use crate::image::{COMPONENTS, Component};
use crate::kubernetes::store::STORE;
use crate::log::{Level, Line};
use crate::state::{
    AGENT_SERVICE, ETCD, KUBELET, MANAGER_VOLUMES, NODE_CERTS, POD, STATE, UNINSTALL_SERVICE,
    USER_CONFIG, WORKER_AGENTS,
};

/// The timeout for all nodes. The real uninstaller has the same timeout and error message.
const ALL_NODES: Duration = Duration::from_secs(120);

pub(super) async fn run(context: &OperationContext) -> Result<(), Stop> {
    let view = context
        .look_as_manager(&[ViewSection::Services, ViewSection::Configs])
        .await?;
    context.check_id(&view)?;
    context.pass(Point::Checked).await?;
    context.say(Level::Info, "Uninstalling MKE from all nodes");
    let agents = view.services.iter().map(|one| one.name.as_str());
    let agents = agents.filter(|name| name.starts_with(WORKER_AGENTS));
    for service in [AGENT_SERVICE, UNINSTALL_SERVICE].into_iter().chain(agents) {
        let what = format!("remove the service {service}");
        let remove = Action::RemoveService(service.to_owned());
        context.act(&what, remove).await?;
    }
    let create = Action::CreateService(service(context));
    let what = "create the service ucp-uninstall-agent";
    context.act(what, create).await?;
    context.pass(Point::Deployed).await?;
    wait_for_nodes(context).await?;
    let remove = Action::RemoveService(UNINSTALL_SERVICE.to_owned());
    let what = "remove the service ucp-uninstall-agent";
    context.act(what, remove).await?;
    remove_configs(context, &view).await?;
    context.say(Level::Info, "MKE has been removed from this cluster");
    Ok(())
}

fn service(context: &OperationContext) -> ServiceSpec {
    let image = context.release.image(Component::Agent);
    ServiceSpec {
        name: UNINSTALL_SERVICE.to_owned(),
        environment: vec![("UCP_IMAGE".to_owned(), image.clone())],
        image,
        arguments: vec!["uninstall-agent".to_owned()],
        restart: Restart::OnFailure,
        constraints: Vec::new(),
    }
}

async fn wait_for_nodes(context: &OperationContext) -> Result<(), Stop> {
    let parts = [ViewSection::Nodes, ViewSection::Tasks(UNINSTALL_SERVICE)];
    let start = context.mailbox.now();
    let mut said = usize::MAX;
    loop {
        if let Ok(view) = context.mailbox.look(POLL, &parts).await {
            let waiting = waiting(&view);
            if waiting == 0 && !view.nodes.is_empty() {
                return Ok(());
            }
            if waiting != said {
                let line = Line::log(Level::Info, "Waiting for nodes");
                context
                    .mailbox
                    .print(line.with("left", waiting.to_string()));
                said = waiting;
            }
        }
        if context.mailbox.now().saturating_sub(start) > ALL_NODES {
            return Err(Stop::Fatal(
                "Uninstalling UCP took too long. Remove the service ucp-uninstall-agent and let \
                 every node leave the swarm by force"
                    .to_owned(),
            ));
        }
    }
}

/// Counts the nodes whose uninstall task has not completed, including nodes that are down.
fn waiting(view: &View) -> usize {
    let done: BTreeSet<&str> = view
        .tasks
        .iter()
        .filter(|task| task.state == "complete")
        .map(|task| task.node_id.as_str())
        .collect();
    let is_waiting = |node: &&crate::engine::Node| !done.contains(node.id.as_str());
    view.nodes.iter().filter(is_waiting).count()
}

/// Returns whether a config holds state of an installation.
pub(super) fn is_state(name: &str) -> bool {
    name == STATE || name.starts_with(RECORDS) || name.starts_with(STORE)
}

async fn remove_configs(context: &OperationContext, view: &View) -> Result<(), Stop> {
    let is_purged = context.flags.has("purge-config");
    for config in &view.configs {
        if is_state(&config.name) || is_purged && config.name.starts_with(USER_CONFIG) {
            let what = format!("remove the config {}", config.name);
            let remove = Action::RemoveConfig(config.name.clone());
            context.act(&what, remove).await?;
        }
    }
    Ok(())
}

/// `uninstall-agent`: removes MKE's containers and volumes, and exits when none are left. The
/// uninstaller waits for this exit.
pub(super) async fn clear_node(context: &OperationContext) -> Result<(), Stop> {
    loop {
        let parts = [ViewSection::Containers, ViewSection::Volumes];
        let view = match context.mailbox.look(POLL, &parts).await {
            Ok(view) => view,
            Err(refusal) => {
                context.say(Level::Error, refusal.to_string());
                continue;
            }
        };
        let mut removals: Vec<Action> = view
            .containers
            .iter()
            .filter(|container| is_ours(container))
            .map(|container| Action::RemoveContainer(container.name.clone()))
            .collect();
        // As in the real MKE, user-supplied certificates are kept.
        let volumes = view
            .volumes
            .iter()
            .filter(|name| *name == NODE_CERTS || MANAGER_VOLUMES.contains(&name.as_str()));
        removals.extend(volumes.cloned().map(Action::RemoveVolume));
        if removals.is_empty() {
            context.say(Level::Info, "Done");
            return Ok(());
        }
        for action in removals {
            // An agent that is still stopping may block the removal. The next iteration retries.
            if let Err(refusal) = context.mailbox.act(action).await {
                context.say(Level::Warning, refusal.to_string());
            }
        }
    }
}

/// Returns whether a container belongs to MKE. This includes the agent's tasks, but not the bootstrapper
/// or the tasks of the uninstall service.
fn is_ours(container: &Container) -> bool {
    let prefixes = [POD, KUBELET, WORKER_AGENTS];
    if container.name == ETCD || prefixes.iter().any(|one| container.name.starts_with(one)) {
        return true;
    }
    COMPONENTS.iter().any(|component| {
        let rest = container.name.strip_prefix(component.name());
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    })
}
