//! API requests over an engine's socket, with simulated latency.

use std::time::Duration;

use base64::prelude::{BASE64_URL_SAFE, Engine as _};
use fake_mke::engine::EngineError;
use serde_json::{Value, json};

use super::api::{
    HANG_POLL_INTERVAL, Request, Response, TAKES, check_version, get, init, is_true, join,
    node_to_update, service, split_target, update_node, version_of,
};
use super::clock::enter;
use super::pull;
use super::swarm::membership;
use crate::engine::image::Reference;
use crate::engine::registry::Login;
use crate::handle::Fleet;
use crate::ids::HostId;

/// Sends a request to the engine of a host. Returns `None` if the engine is not running, and waits while it hangs.
pub async fn send(fleet: &Fleet, host: HostId, request: &Request) -> Option<Response> {
    wait_while_it_hangs(fleet, host).await;
    tokio::time::sleep(TAKES).await;
    let (path, query) = split_target(&request.target);
    let (took, response) = enter(fleet, |world, now| {
        if !world.engine(host).is_running {
            return None;
        }
        let at_once = |response| Some((Duration::ZERO, response));
        if let Some(version) = version_of(&request.target)
            && let Err(refusal) = check_version(world, host, version)
        {
            return at_once(Response::refused(&refusal));
        }
        match (request.method.as_str(), path.as_str()) {
            ("GET" | "HEAD", _) => at_once(get(world, host, &request.target, now)),
            ("POST", "/swarm/join") => Some(join(world, host, &request.body, now)),
            ("POST", "/swarm/init") => Some(init(world, host, &request.body, now)),
            ("POST", "/swarm/leave") => {
                let is_forced = query.get("force").is_some_and(|value| is_true(value));
                Some(match membership::leave(world, host, is_forced, now) {
                    Ok(took) => (took, Response::text("")),
                    Err(refusal) => (Duration::ZERO, Response::refused(&refusal)),
                })
            }
            ("POST", path) if node_to_update(path).is_some() => {
                let node = node_to_update(path).unwrap_or_default();
                at_once(
                    match update_node(world, host, node, &query, &request.body, now) {
                        Ok(()) => Response::text(""),
                        Err(refusal) => Response::refused(&refusal),
                    },
                )
            }
            ("POST", path) if service::to_update(path).is_some() => {
                let name = service::to_update(path).unwrap_or_default();
                let updated = service::update(world, host, name, &query, &request.body, now);
                at_once(updated.unwrap_or_else(|refusal| Response::refused(&refusal)))
            }
            (method, path) => {
                let what = format!("{method} {path} of the engine's API");
                world.note_not_simulated(host, "dockerd", &what);
                let message = format!("dockerd: not simulated: {what}");
                at_once(Response::refused(&EngineError::new(501, message)))
            }
        }
    })?;
    tokio::time::sleep(took).await;
    Some(response)
}

/// Answers `GET /distribution/IMAGE/json`: the engine asks the registry for an image without
/// pulling it. An `auth` that cannot be decoded counts as no login.
pub(super) async fn look_up(
    fleet: &Fleet,
    host: HostId,
    image: &str,
    auth: Option<&str>,
) -> Option<Response> {
    wait_while_it_hangs(fleet, host).await;
    let login = auth.and_then(|auth| {
        let fields: Value = serde_json::from_slice(&BASE64_URL_SAFE.decode(auth).ok()?).ok()?;
        Some(Login {
            username: fields["username"].as_str()?.to_owned(),
            password: fields["password"].as_str()?.to_owned(),
        })
    });
    let Ok(reference) = Reference::parse(image) else {
        let refusal = EngineError::new(400, "invalid reference format");
        return Some(Response::refused(&refusal));
    };
    let found = enter(fleet, |world, _| {
        let is_running = world.engine(host).is_running;
        is_running.then(|| pull::digest(world, host, &reference, login.as_ref()))
    })?;
    let (took, response) = match found {
        Ok((digest, took)) => {
            let body = json!({ "Descriptor": { "digest": digest } });
            (took, Response::text(&format!("{body}\n")))
        }
        Err(trouble) => {
            let refusal = EngineError::new(500, trouble.message);
            (trouble.took, Response::refused(&refusal))
        }
    };
    tokio::time::sleep(took).await;
    Some(response)
}

/// Waits while an engine hangs.
pub async fn wait_while_it_hangs(fleet: &Fleet, host: HostId) {
    while fleet.world(|world| world.engine(host).is_running && world.engine(host).hangs) {
        tokio::time::sleep(HANG_POLL_INTERVAL).await;
    }
}
