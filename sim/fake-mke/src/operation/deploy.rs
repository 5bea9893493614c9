//! Defines the agent services, pulls images and waits for containers. Shared by install and upgrade.

use std::time::Duration;

use crate::context::{OperationContext, POLL, Stop};
use crate::engine::{Action, Restart, ServiceSpec, View, ViewSection};
use crate::image::{COMPONENTS, Component, Release, is_same};
use crate::log::Level;
use crate::state::AGENT_SERVICE;

/// The timeout for this node's containers to start.
const NODE: Duration = Duration::from_secs(120);

/// Returns the service that runs an agent on every node.
pub(super) fn agent_service(release: &Release) -> ServiceSpec {
    agents(AGENT_SERVICE, release, &[])
}

/// Returns a service that runs an agent on the nodes that match `constraints`.
pub(super) fn agents(name: &str, release: &Release, constraints: &[String]) -> ServiceSpec {
    let image = release.image(Component::Agent);
    ServiceSpec {
        name: name.to_owned(),
        constraints: constraints.to_vec(),
        environment: vec![("UCP_IMAGE".to_owned(), image.clone())],
        image,
        arguments: vec!["agent".to_owned()],
        restart: Restart::Always,
    }
}

/// Pulls MKE's images on this node according to `--pull`.
pub(super) async fn provide_images(context: &OperationContext, view: &View) -> Result<(), Stop> {
    let pull = context.flags.value("pull").unwrap_or("missing");
    if !["always", "missing", "never"].contains(&pull) {
        return Err(Stop::Fatal(format!(
            "--pull is always, missing or never, not {pull}"
        )));
    }
    let images = COMPONENTS.map(|component| context.release.image(component));
    let is_wanted = |image: &String| pull == "always" || !view.has_image(image);
    let wanted: Vec<String> = images.into_iter().filter(is_wanted).collect();
    if pull == "never" && !wanted.is_empty() {
        return Err(Stop::Fatal(format!(
            "images are missing and may not be pulled: {}",
            wanted.join(", ")
        )));
    }
    for image in wanted {
        context.say(Level::Info, format!("Pulling required image {image}"));
        let what = format!("pull {image}");
        let login = context.login();
        context
            .act(&what, Action::PullImage { image, login })
            .await?;
    }
    Ok(())
}

/// Waits until this node runs the proxy and the controller of a release.
///
/// The timeout is checked only after a poll, so a long pause of the process does not cause a failure.
pub(super) async fn wait_for_node(
    context: &OperationContext,
    release: &Release,
) -> Result<(), Stop> {
    context.say(
        Level::Info,
        "Waiting for the controller of this node to come up",
    );
    let start = context.mailbox.now();
    loop {
        let last = match context.mailbox.look(POLL, &[ViewSection::Containers]).await {
            Ok(view) => match missing(&view, release) {
                None => return Ok(()),
                Some(missing) => missing,
            },
            Err(refusal) => refusal.to_string(),
        };
        if context.mailbox.now().saturating_sub(start) > NODE {
            return Err(Stop::Fatal(format!("timed out waiting for MKE: {last}")));
        }
    }
}

/// Describes the first manager component that is missing, stopped or from another release.
fn missing(view: &View, release: &Release) -> Option<String> {
    [Component::Proxy, Component::Controller]
        .into_iter()
        .find_map(|component| match view.container(component.name()) {
            None => Some(format!("there is no {}", component.name())),
            Some(found) if !is_same(&found.image, &release.image(component)) => {
                Some(format!("{} is of {}", found.name, found.image))
            }
            Some(found) if !found.is_alive() => Some(format!("{} is {}", found.name, found.state)),
            Some(_) => None,
        })
}
