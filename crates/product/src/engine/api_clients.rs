//! Announces that an upgrade to engine 29 locks out old clients of its API.
//!
//! Such a client, like Traefik before 3.6.1, keeps running, so no wait for workloads notices it.

use std::time::Duration;

use async_trait::async_trait;
use phase::{Context, Failure, Finding, HostId, Observe};
use rig::{Command, Effect};
use serde_json::Value;

use crate::check_id::CheckId;
use crate::engine::configure_mcr::planned_text;
use crate::engine::next_start;
use crate::engine::versions::{installed, outdated, release, target_major};
use crate::facts::Facts;
use crate::run::failure::explain;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::tool::origin::Origin;

/// The first major version that rejects API 1.24 by default.
const STRICT_MAJOR: u64 = 29;

/// The oldest API version that MCR 29.2 accepts. The upstream engine of that version requires 1.44.
const OLDEST_API: &str = "1.40";

const CURE: &str = "set `min-api-version: \"1.24\"` in `mcrConfig` together with the new channel";

const READ_SERVICES: &str = r#"ids=$(docker service ls -q) || exit
[ -z "$ids" ] || docker service inspect --format '{{json .}}' $ids"#;

/// Asks the leader for the services that mount the engine's socket.
pub(crate) struct InspectApiClients;

/// Returns the notice for the upgrade of a host.
pub(crate) fn notice(run: &Run, id: HostId, facts: &Facts) -> Option<String> {
    locks_out_clients(run, id, facts).then(|| {
        format!("Old API clients: those that use an API version before {OLDEST_API} can stop working with MCR {STRICT_MAJOR}. To keep them, {CURE}.")
    })
}

/// Warns of the services that may be such clients.
pub(crate) fn finding(hosts: &Hosts) -> Option<Finding> {
    let users = hosts
        .facts()
        .find_map(|(_, facts)| facts.probed.socket_users.as_ref())?;
    if !hosts
        .facts()
        .any(|(id, facts)| locks_out_clients(&hosts.run, id, facts))
    {
        return None;
    }
    let detail = match users {
        Ok(names) if names.is_empty() => return None,
        Ok(names) => format!("these services mount its socket: {}", names.join(", ")),
        Err(cause) => format!("the users of its socket are unknown: {cause}"),
    };
    Some(CheckId::EngineApi.warning(
        None,
        format!("MCR {STRICT_MAJOR} rejects old API clients, and {detail}"),
        format!("check that they support API {OLDEST_API}, or {CURE}"),
    ))
}

fn locks_out_clients(run: &Run, id: HostId, facts: &Facts) -> bool {
    let settings =
        || next_start::parse(planned_text(run, id, facts).as_deref()).unwrap_or_default();
    run.may_change(id)
        && (outdated(run, id, facts).is_some() || run.upgrades_engines())
        && installed(facts).is_some_and(|old| old.major() < STRICT_MAJOR)
        && target_major(run, facts) >= Some(STRICT_MAJOR)
        && !settings().contains_key("min-api-version")
}

/// Returns the name of a service that mounts the socket or its directory, unless it belongs to MKE.
fn socket_user(service: &Value) -> Option<String> {
    let name = service["Spec"]["Name"].as_str()?;
    let container = &service["Spec"]["TaskTemplate"]["ContainerSpec"];
    let mut sources = container["Mounts"]
        .as_array()?
        .iter()
        .filter_map(|mount| mount["Source"].as_str());
    let has_socket = sources.any(|source| {
        let path = source.trim_start_matches("/var").trim_end_matches('/');
        matches!(
            path,
            "/run" | "/run/docker.sock" | r"\\.\pipe\docker_engine"
        )
    });
    let image = container["Image"].as_str().unwrap_or_default();
    (has_socket && !Origin::of(name, image).is_vendor()).then(|| name.to_owned())
}

/// Asks a manager for the names of the services that mount the socket.
pub(crate) async fn socket_users(run: &Run, id: HostId) -> Result<Vec<String>, Failure> {
    let command = Command::script(READ_SERVICES, Effect::Read)
        .title("read the mounts of the services")
        .timeout(Duration::from_secs(60))
        // The variables of a service can contain secrets.
        .sensitive_output()
        .docker();
    let output = run.host(id)?.run(command).await;
    let output = output.map_err(|error| explain("cannot list the services", &error))?;
    let mut names = Vec::new();
    for line in output.stdout_text().lines() {
        let service = serde_json::from_str(line)
            .map_err(|error| Failure::new("cannot parse a service").caused_by(&error))?;
        names.extend(socket_user(&service));
    }
    names.sort();
    Ok(names)
}

#[async_trait]
impl Observe<ClusterDomain> for InspectApiClients {
    fn id(&self) -> &'static str {
        "inspect-api-clients"
    }

    fn title(&self) -> &'static str {
        "Inspect clients of the engine"
    }

    fn is_lookup(&self) -> bool {
        true
    }

    fn is_needed(&self, run: &Run, _: HostId, facts: &Facts) -> bool {
        let mut engines = facts
            .nodes
            .values()
            .filter_map(|node| release(&node.engine_version));
        let follows_channel = !run.config.mcr.keeps_engines()
            && target_major(run, facts).max(run.config.mcr.major()) >= Some(STRICT_MAJOR);
        facts.swarm.is_leader
            && (follows_channel || run.upgrades_engines())
            && engines.any(|engine| engine.major() < STRICT_MAJOR)
    }

    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        let users = socket_users(&cx.run, id).await;
        facts.probed.socket_users = Some(users.map_err(|failure| failure.to_string()));
        Ok(())
    }
}
