//! Defines the agent services, pulls images and waits for containers. Shared by install and upgrade.

use std::time::Duration;

use crate::engine::{Action, Part, Restart, ServiceSpec, View};
use crate::image::{COMPONENTS, Component, Release, is_same};
use crate::log::Level;
use crate::stage::{POLL, Stage, Stop};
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
pub(super) async fn provide_images(stage: &Stage, view: &View) -> Result<(), Stop> {
    let pull = stage.flags.value("pull").unwrap_or("missing");
    if !["always", "missing", "never"].contains(&pull) {
        return Err(Stop::Fatal(format!(
            "--pull is always, missing or never, not {pull}"
        )));
    }
    let images = COMPONENTS.map(|component| stage.release.image(component));
    let is_wanted = |image: &String| pull == "always" || !view.has_image(image);
    let wanted: Vec<String> = images.into_iter().filter(is_wanted).collect();
    if pull == "never" && !wanted.is_empty() {
        return Err(Stop::Fatal(format!(
            "images are missing and may not be pulled: {}",
            wanted.join(", ")
        )));
    }
    for image in wanted {
        stage.say(Level::Info, format!("Pulling required image {image}"));
        let what = format!("pull {image}");
        let login = stage.login();
        stage.act(&what, Action::PullImage { image, login }).await?;
    }
    Ok(())
}

/// Waits until this node runs the proxy and the controller of a release.
///
/// The timeout is checked only after a poll, so a long pause of the process does not cause a failure.
pub(super) async fn wait_for_node(stage: &Stage, release: &Release) -> Result<(), Stop> {
    stage.say(
        Level::Info,
        "Waiting for the controller of this node to come up",
    );
    let start = stage.mailbox.now();
    loop {
        let last = match stage.mailbox.look(POLL, &[Part::Containers]).await {
            Ok(view) => match missing(&view, release) {
                None => return Ok(()),
                Some(missing) => missing,
            },
            Err(refusal) => refusal.to_string(),
        };
        if stage.mailbox.now().saturating_sub(start) > NODE {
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
