//! `install`: installs MKE on a swarm.

use super::deploy;
use super::uninstall::is_state;
use super::upgrade::check_engine;
use crate::context::{OperationContext, Stop, identity_of};
use crate::engine::{Action, Config, Payload, ServiceSpec, View, ViewSection};
use crate::fault::Point;
use crate::log::Level;
use crate::password::{PasswordHash, generate_password};
use crate::quirk::Quirk;
use crate::state::{
    AGENT_SERVICE, ClusterState, LICENSES, SERVER_CERTS, SETTINGS, STATE, USER_CONFIG,
    WORKER_AGENTS, newest,
};

/// The default name of the administrator.
const USERNAME: &str = "admin";

/// The default port of the controllers.
const PORT: u16 = 443;

pub(super) async fn run(context: &OperationContext) -> Result<(), Stop> {
    let release = &context.release;
    context.say(
        Level::Info,
        format!("Installing MKE {} from {}", release.tag, release.repository),
    );
    let port = port(context)?;
    let view = prepare(context).await?;
    store_inputs(context, &view).await?;
    deploy(context, &make_state(context, &view, port).await?).await
}

/// Keeps the license and the settings of the user in configs.
async fn store_inputs(context: &OperationContext, view: &View) -> Result<(), Stop> {
    let license = context
        .flags
        .value("license")
        .map(|text| Payload(text.into()));
    let settings = view
        .config(USER_CONFIG)
        .filter(|_| context.flags.has("existing-config"));
    for (prefix, data) in [
        (LICENSES, license),
        (SETTINGS, settings.map(|one| one.data.clone())),
    ] {
        let Some(data) = data else { continue };
        let number = newest(view, prefix).map_or(0, |(number, _)| number + 1);
        let name = format!("{prefix}{number}");
        context
            .act(
                &format!("create the config {name}"),
                Action::CreateConfig { name, data },
            )
            .await?;
    }
    Ok(())
}

/// Checks that the swarm has no MKE, and provides the images.
pub(super) async fn prepare(context: &OperationContext) -> Result<View, Stop> {
    let view = context
        .look_as_manager(&[
            ViewSection::Services,
            ViewSection::Containers,
            ViewSection::Configs,
            ViewSection::Volumes,
            ViewSection::Images,
        ])
        .await?;
    check(context, &view)?;
    context.pass(Point::Checked).await?;
    deploy::provide_images(context, &view).await?;
    context.pass(Point::Pulled).await?;
    // The real MKE keeps this state in volumes. Its documented manual removal deletes no configs
    // (`ee/ucp/admin/install/uninstall.md` of docker/docs), so leftover configs must not block an install.
    for config in view.configs.iter().filter(|one| is_state(&one.name)) {
        let remove = Action::RemoveConfig(config.name.clone());
        context.act("remove the earlier state", remove).await?;
    }
    Ok(view)
}

/// Stores the state of a cluster, and starts its agents.
pub(super) async fn deploy(context: &OperationContext, state: &ClusterState) -> Result<(), Stop> {
    let store = Action::CreateConfig {
        name: STATE.to_owned(),
        data: state.payload(),
    };
    context.act("store the state of the cluster", store).await?;
    context.pass(Point::Stored).await?;
    context.say(Level::Info, "Deploying");
    for service in agents(context) {
        let what = format!("create the service {}", service.name);
        context.act(&what, Action::CreateService(service)).await?;
    }
    context.pass(Point::Deployed).await?;
    deploy::wait_for_node(context, &context.release).await?;
    context.say(Level::Info, "All Installation Steps Completed");
    Ok(())
}

fn agents(context: &OperationContext) -> Vec<ServiceSpec> {
    if !context.has(Quirk::SeparateWorkerAgent) {
        return vec![deploy::agent_service(&context.release)];
    }
    let on =
        |role, name: &str| deploy::agents(name, &context.release, &[format!("node.role=={role}")]);
    vec![
        on("manager", AGENT_SERVICE),
        on("worker", &format!("{WORKER_AGENTS}-x")),
    ]
}

fn port(context: &OperationContext) -> Result<u16, Stop> {
    let Some(port) = context.flags.value("controller-port") else {
        return Ok(PORT);
    };
    let parsed = port.parse();
    parsed.map_err(|error| Stop::Fatal(format!("--controller-port {port} is wrong: {error}")))
}

fn check(context: &OperationContext, view: &View) -> Result<(), Stop> {
    context.say(
        Level::Debug,
        format!("engine {} on {}", view.engine_version, view.host_name),
    );
    let has_parts = ["ucp-proxy", "ucp-controller"]
        .iter()
        .any(|name| view.container(name).is_some());
    if view.service(AGENT_SERVICE).is_some() || has_parts {
        return Err(Stop::Fatal(
            "MKE is already installed on this cluster: uninstall it first (uninstall-ucp)"
                .to_owned(),
        ));
    }
    if context.flags.has("existing-config") && view.config(USER_CONFIG).is_none() {
        return Err(Stop::Fatal(format!(
            "--existing-config was given, but there is no config {USER_CONFIG}"
        )));
    }
    let has_volume = view.volumes.iter().any(|name| name == SERVER_CERTS);
    if context.flags.has("external-server-cert") && !has_volume {
        return Err(Stop::Fatal(format!(
            "--external-server-cert was given, but there is no volume {SERVER_CERTS}"
        )));
    }
    context.say(Level::Info, "Checking that this node can run MKE");
    check_engine(context, view)?;
    if !context.flags.has("force-minimums") {
        context.say(
            Level::Warning,
            "the resources of this node are not checked: this MKE is simulated",
        );
    }
    Ok(())
}

async fn make_state(
    context: &OperationContext,
    view: &View,
    port: u16,
) -> Result<ClusterState, Stop> {
    let flags = &context.flags;
    let made_up = generate_password(context.seed());
    let password = match flags.value("admin-password") {
        Some(password) => password,
        None => {
            context.say(
                Level::Info,
                format!("Generated random admin password: {made_up}"),
            );
            &made_up
        }
    };
    context.say(Level::Info, "Generating the certificates of the cluster");
    let authority = context
        .act("make the authority of the cluster", Action::MakeAuthority)
        .await?;
    Ok(ClusterState {
        authority: identity_of(authority)?,
        sans: flags.list("san"),
        username: flags.value("admin-username").unwrap_or(USERNAME).to_owned(),
        password: PasswordHash::of(password, context.seed()),
        port,
        uses_external_cert: flags.has("external-server-cert"),
        has_license: flags.has("license"),
        uses_metallb: flags.has("existing-config")
            && view.config(USER_CONFIG).is_some_and(has_metallb),
        is_swarm_only: flags.has("swarm-only"),
        cloud_provider: flags.value("cloud-provider").map(str::to_owned),
    })
}

/// Returns whether a configuration has `cluster_config.metallb_config.enabled = true`.
fn has_metallb(config: &Config) -> bool {
    let text = String::from_utf8_lossy(&config.data.0);
    let mut lines = text.lines().map(str::trim);
    lines
        .by_ref()
        .any(|line| line == "[cluster_config.metallb_config]")
        && lines
            .take_while(|line| !line.starts_with('['))
            .any(|line| line.replace(' ', "") == "enabled=true")
}
