//! `uninstall-ucp`, which removes MKE from all nodes, and the agent that it runs on each node.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::backup::RECORDS;
use crate::engine::{Action, Container, Part, Restart, ServiceSpec, View};
use crate::fault::Point;
use crate::image::{COMPONENTS, Component};
use crate::kubernetes::store::STORE;
use crate::log::{Level, Line};
use crate::stage::{POLL, Stage, Stop};
use crate::state::{
    AGENT_SERVICE, KUBELET, NODE_CERTS, POD, STATE, UNINSTALL_SERVICE, USER_CONFIG, WORKER_AGENTS,
};

/// The timeout for all nodes. The real uninstaller has the same timeout and error message.
const ALL_NODES: Duration = Duration::from_secs(120);

pub(super) async fn run(stage: &Stage) -> Result<(), Stop> {
    let view = stage
        .look_as_manager(&[Part::Services, Part::Configs])
        .await?;
    stage.check_id(&view)?;
    stage.pass(Point::Checked).await?;
    stage.say(Level::Info, "Uninstalling MKE from all nodes");
    let agents = view.services.iter().map(|one| one.name.as_str());
    let agents = agents.filter(|name| name.starts_with(WORKER_AGENTS));
    for service in [AGENT_SERVICE, UNINSTALL_SERVICE].into_iter().chain(agents) {
        let what = format!("remove the service {service}");
        let remove = Action::RemoveService(service.to_owned());
        stage.act(&what, remove).await?;
    }
    let create = Action::CreateService(service(stage));
    let what = "create the service ucp-uninstall-agent";
    stage.act(what, create).await?;
    stage.pass(Point::Deployed).await?;
    wait_for_nodes(stage).await?;
    let remove = Action::RemoveService(UNINSTALL_SERVICE.to_owned());
    let what = "remove the service ucp-uninstall-agent";
    stage.act(what, remove).await?;
    remove_configs(stage, &view).await?;
    stage.say(Level::Info, "MKE has been removed from this cluster");
    Ok(())
}

fn service(stage: &Stage) -> ServiceSpec {
    let image = stage.release.image(Component::Agent);
    ServiceSpec {
        name: UNINSTALL_SERVICE.to_owned(),
        environment: vec![("UCP_IMAGE".to_owned(), image.clone())],
        image,
        arguments: vec!["uninstall-agent".to_owned()],
        restart: Restart::OnFailure,
        constraints: Vec::new(),
    }
}

async fn wait_for_nodes(stage: &Stage) -> Result<(), Stop> {
    let parts = [Part::Nodes, Part::Tasks(UNINSTALL_SERVICE)];
    let start = stage.mailbox.now();
    let mut said = usize::MAX;
    loop {
        if let Ok(view) = stage.mailbox.look(POLL, &parts).await {
            let waiting = waiting(&view);
            if waiting == 0 && !view.nodes.is_empty() {
                return Ok(());
            }
            if waiting != said {
                let line = Line::log(Level::Info, "Waiting for nodes");
                stage.mailbox.print(line.with("left", waiting.to_string()));
                said = waiting;
            }
        }
        if stage.mailbox.now().saturating_sub(start) > ALL_NODES {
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

async fn remove_configs(stage: &Stage, view: &View) -> Result<(), Stop> {
    let is_purged = stage.flags.has("purge-config");
    for config in &view.configs {
        if is_state(&config.name) || is_purged && config.name.starts_with(USER_CONFIG) {
            let what = format!("remove the config {}", config.name);
            let remove = Action::RemoveConfig(config.name.clone());
            stage.act(&what, remove).await?;
        }
    }
    Ok(())
}

/// `uninstall-agent`: removes MKE's containers and its node volume, and exits when none are left. The
/// uninstaller waits for this exit.
pub(super) async fn clear_node(stage: &Stage) -> Result<(), Stop> {
    loop {
        let parts = [Part::Containers, Part::Volumes];
        let view = match stage.mailbox.look(POLL, &parts).await {
            Ok(view) => view,
            Err(refusal) => {
                stage.say(Level::Error, refusal.to_string());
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
        if view.volumes.iter().any(|name| name == NODE_CERTS) {
            removals.push(Action::RemoveVolume(NODE_CERTS.to_owned()));
        }
        if removals.is_empty() {
            stage.say(Level::Info, "Done");
            return Ok(());
        }
        for action in removals {
            // An agent that is still stopping may block the removal. The next iteration retries.
            if let Err(refusal) = stage.mailbox.act(action).await {
                stage.say(Level::Warning, refusal.to_string());
            }
        }
    }
}

/// Returns whether a container belongs to MKE. This includes the agent's tasks, but not the bootstrapper
/// or the tasks of the uninstall service.
fn is_ours(container: &Container) -> bool {
    let prefixes = [POD, KUBELET, WORKER_AGENTS];
    if prefixes.iter().any(|one| container.name.starts_with(one)) {
        return true;
    }
    COMPONENTS.iter().any(|component| {
        let rest = container.name.strip_prefix(component.name());
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    })
}
