//! The Docker Engine HTTP API, for clients other than the Docker CLI.

pub(super) mod service;

use std::collections::BTreeMap;
use std::time::Duration;

use fake_mke::engine::EngineError;
use serde_json::Value as Json;

use super::swarm::membership;
use super::{container, show};
use crate::daemon::swarm::node::{self, Update};
use crate::daemon::swarm::raft::managed;
use crate::engine::build;
use crate::engine::swarm::node::AVAILABILITIES;
use crate::engine::swarm::objects::Kind;
use crate::engine::swarm::{Request as Join, Settings};
use crate::engine::value::{Value, map};
use crate::ids::HostId;
use crate::posix;
use crate::world::World;

/// A request.
#[derive(Debug, Clone, Default)]
pub struct Request {
    /// `GET`, `POST`, …
    pub method: String,
    /// The path with its query.
    pub target: String,
    /// The body.
    pub body: Vec<u8>,
}

/// A response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Response {
    /// The status.
    pub status: u16,
    pub(crate) content_type: &'static str,
    /// The body.
    pub body: Vec<u8>,
}

/// The latency of a request.
pub(crate) const TAKES: Duration = Duration::from_millis(15);

pub(crate) const HANG_POLL_INTERVAL: Duration = Duration::from_secs(1);

impl Response {
    fn json(status: u16, value: &Value) -> Self {
        let mut body = value.json();
        body.push('\n');
        Self {
            status,
            content_type: "application/json",
            body: body.into_bytes(),
        }
    }

    pub(crate) fn text(text: &str) -> Self {
        Self {
            status: 200,
            content_type: "text/plain; charset=utf-8",
            body: text.as_bytes().to_vec(),
        }
    }

    pub(crate) fn refused(refusal: &EngineError) -> Self {
        let message = map! { "message": &refusal.message };
        Self::json(refusal.status.unwrap_or(500), &message)
    }
}

pub(crate) fn is_true(value: &str) -> bool {
    matches!(value, "1" | "true" | "True")
}

/// Returns the API version in a request target, such as `1.44` in `/v1.44/info`.
pub(crate) fn version_of(target: &str) -> Option<&str> {
    let (version, _) = target.strip_prefix("/v")?.split_once('/')?;
    parsed_version(version).map(|_| version)
}

fn parsed_version(text: &str) -> Option<(u32, u32)> {
    let (major, minor) = text.split_once('.')?;
    Some((major.parse().ok()?, minor.parse().ok()?))
}

/// Checks that an engine supports an API version, such as `1.24`.
///
/// # Errors
///
/// Fails if the version is too old or too new.
pub fn check_version(world: &World, host: HostId, version: &str) -> Result<(), EngineError> {
    let (least, newest) = (
        world.least_api(host),
        build::api_version(&world.engine(host).version),
    );
    let asked = parsed_version(version);
    if asked < parsed_version(&least) {
        return Err(EngineError::new(
            400,
            format!(
                "client version {version} is too old. Minimum supported API version is {least}, \
                 please upgrade your client to a newer version"
            ),
        ));
    }
    if asked > parsed_version(newest) {
        return Err(EngineError::new(
            400,
            format!(
                "client version {version} is too new. Maximum supported API version is {newest}"
            ),
        ));
    }
    Ok(())
}

/// Splits a request target into the path, without the API version, and the query parameters.
pub(crate) fn split_target(target: &str) -> (String, BTreeMap<String, String>) {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let path = match path
        .strip_prefix("/v1.")
        .and_then(|rest| rest.split_once('/'))
    {
        Some((version, rest)) if version.bytes().all(|byte| byte.is_ascii_digit()) => {
            format!("/{rest}")
        }
        _ => path.to_owned(),
    };
    let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    let query = pairs.map(|(name, value)| (name.to_owned(), decoded(value)));
    (path, query.collect())
}

fn decoded(text: &str) -> String {
    let bytes = text.as_bytes();
    let mut out = Vec::with_capacity(bytes.len());
    let mut at = 0;
    while at < bytes.len() {
        let digits = bytes.get(at + 1..at + 3);
        let code = digits.and_then(|digits| std::str::from_utf8(digits).ok());
        match (
            bytes[at],
            code.and_then(|code| u8::from_str_radix(code, 16).ok()),
        ) {
            (b'%', Some(byte)) => {
                out.push(byte);
                at += 3;
            }
            (b'+', _) => {
                out.push(b' ');
                at += 1;
            }
            (byte, _) => {
                out.push(byte);
                at += 1;
            }
        }
    }
    String::from_utf8_lossy(&out).into_owned()
}

/// Handles a `GET` request.
pub(crate) fn get(world: &mut World, host: HostId, target: &str, now: Duration) -> Response {
    let (path, query) = split_target(target);
    match look(world, host, &path, &query, now) {
        Ok(Some(value)) => match value {
            Value::Text(text) => Response::text(&text),
            value => Response::json(200, &value),
        },
        Ok(None) => {
            let what = format!("GET {path} of the engine's API");
            world.note_not_simulated(host, "dockerd", &what);
            Response::refused(&EngineError::new(
                501,
                format!("dockerd: not simulated: {what}"),
            ))
        }
        Err(refusal) => Response::refused(&refusal),
    }
}

/// Returns the values of one filter in the `filters` parameter: `{"name":{"ucp":true}}` or `{"name":["ucp"]}`.
fn filter(query: &BTreeMap<String, String>, name: &str) -> Vec<String> {
    let text = query.get("filters").map(String::as_str).unwrap_or_default();
    match serde_json::from_str::<Json>(text)
        .ok()
        .and_then(|all| all.get(name).cloned())
    {
        Some(Json::Object(values)) => values.keys().cloned().collect(),
        Some(Json::Array(values)) => {
            let values = values.iter().filter_map(Json::as_str);
            values.map(str::to_owned).collect()
        }
        _ => Vec::new(),
    }
}

fn look(
    world: &World,
    host: HostId,
    path: &str,
    query: &BTreeMap<String, String>,
    now: Duration,
) -> Result<Option<Value>, EngineError> {
    let engine = world.engine(host);
    let parts: Vec<&str> = path.trim_matches('/').split('/').collect();
    Ok(Some(match parts.as_slice() {
        ["_ping"] => Value::from("OK"),
        ["version"] => show::info::version(world, host),
        ["info"] => show::info::info(world, host, now),
        ["containers", "json"] => {
            let shows_all = query.get("all").is_some_and(|value| is_true(value));
            let names = filter(query, "name").into_iter().map(|name| {
                posix::build(&name, false).map_err(|_wrong| {
                    EngineError::new(400, format!("invalid filter 'name={name}'"))
                })
            });
            let names = names.collect::<Result<Vec<_>, _>>()?;
            let containers = engine.containers.values();
            let wanted = containers.filter(|one| {
                (shows_all || one.state.status.is_alive())
                    && (names.is_empty() || names.iter().any(|name| one.is_named(name)))
            });
            let limit = query.get("limit").and_then(|text| text.parse().ok());
            wanted
                .take(limit.filter(|limit| *limit > 0).unwrap_or(usize::MAX))
                .map(|one| show::container::summary(world, host, one, now))
                .collect()
        }
        ["containers", name, "json"] => {
            show::container::inspect(world, host, container::find(world, host, name)?)
        }
        ["images", "json"] => engine
            .images
            .iter()
            .map(show::local::image_summary)
            .collect(),
        ["volumes"] => {
            let volumes = engine.volumes.values();
            let volumes: Value = volumes
                .map(|one| show::local::volume(world, host, one))
                .collect();
            map! { "Volumes": volumes, "Warnings": Value::Null }
        }
        ["networks"] => {
            let networks = engine.networks.values();
            networks
                .map(|one| show::local::network(world, host, one))
                .collect()
        }
        ["swarm"] => {
            let swarm = world.swarm(managed(world, host)?);
            show::info::cluster(world, host, swarm)
        }
        ["nodes" | "services" | "tasks" | "configs", ..] => {
            return in_swarm(world, host, &parts, query, now);
        }
        _ => return Ok(None),
    }))
}

fn in_swarm(
    world: &World,
    host: HostId,
    parts: &[&str],
    query: &BTreeMap<String, String>,
    now: Duration,
) -> Result<Option<Value>, EngineError> {
    let swarm = world.swarm(managed(world, host)?);
    let names = filter(query, "name");
    Ok(Some(match parts {
        ["nodes"] => {
            let nodes = swarm.nodes.values();
            nodes
                .map(|node| show::swarm::node(world, host, swarm, node, now))
                .collect()
        }
        ["nodes", id] => show::swarm::node(world, host, swarm, swarm.find_node(id)?, now),
        ["services"] => {
            let services = swarm.services.values().filter(|one| {
                names.is_empty() || names.iter().any(|name| one.spec.name.starts_with(name))
            });
            services
                .map(|service| show::swarm::stored_service(world, host, service))
                .collect()
        }
        ["services", id] if query.get("insertDefaults").is_some_and(|it| is_true(it)) => {
            show::swarm::service(world, host, swarm.find_service(id)?)
        }
        ["services", id] => show::swarm::stored_service(world, host, swarm.find_service(id)?),
        ["tasks"] => {
            let services = filter(query, "service");
            let mut ids = Vec::new();
            for service in &services {
                ids.push(swarm.find_service(service)?.id.clone());
            }
            let tasks = swarm.tasks.values();
            let wanted = tasks.filter(|task| ids.is_empty() || ids.contains(&task.service));
            wanted
                .map(|task| show::swarm::task(world, host, task))
                .collect()
        }
        ["tasks", id] => {
            let missing = || EngineError::new(404, format!("task {id} not found"));
            show::swarm::task(world, host, swarm.tasks.get(*id).ok_or_else(missing)?)
        }
        ["configs"] => {
            let configs = swarm.configs.values();
            configs
                .map(|one| show::swarm::object(world, host, Kind::Config, one))
                .collect()
        }
        _ => return Ok(None),
    }))
}

fn text(body: &Json, name: &str) -> String {
    body[name].as_str().unwrap_or_default().to_owned()
}

fn parsed(body: &[u8]) -> Result<(Json, Join), EngineError> {
    let body: Json = serde_json::from_slice(body)
        .map_err(|error| EngineError::new(400, format!("invalid JSON: {error}")))?;
    let availability = text(&body, "Availability");
    let remotes = body["RemoteAddrs"].as_array().into_iter().flatten();
    let request = Join {
        advertise: text(&body, "AdvertiseAddr"),
        listen: text(&body, "ListenAddr"),
        data_path: text(&body, "DataPathAddr"),
        remotes: remotes
            .filter_map(|one| one.as_str().map(str::to_owned))
            .collect(),
        token: text(&body, "JoinToken"),
        availability: AVAILABILITIES
            .iter()
            .find(|(name, _)| *name == availability)
            .map(|(_, one)| *one),
    };
    Ok((body, request))
}

pub(crate) fn join(
    world: &mut World,
    host: HostId,
    body: &[u8],
    now: Duration,
) -> (Duration, Response) {
    let request = match parsed(body) {
        Ok((_, request)) => request,
        Err(refusal) => return (Duration::ZERO, Response::refused(&refusal)),
    };
    let (took, result) = membership::join(world, host, &request, now);
    match result {
        Ok(()) => (took, Response::text("")),
        Err(refusal) => (took, Response::refused(&refusal)),
    }
}

pub(crate) fn init(
    world: &mut World,
    host: HostId,
    body: &[u8],
    now: Duration,
) -> (Duration, Response) {
    let made = parsed(body)
        .and_then(|(_, request)| membership::init(world, host, &request, Settings::default(), now));
    match made {
        Ok((node, took)) => (took, Response::json(200, &Value::from(node))),
        Err(refusal) => (Duration::ZERO, Response::refused(&refusal)),
    }
}

/// Returns the version of the node or service that an update is based on.
fn version_in(query: &BTreeMap<String, String>, kind: &str) -> Result<u64, EngineError> {
    let version = query.get("version").map(String::as_str).unwrap_or_default();
    version.parse().map_err(|_error| {
        let why = format!("strconv.ParseUint: parsing \"{version}\": invalid syntax");
        EngineError::new(400, format!("invalid {kind} version '{version}': {why}"))
    })
}

pub(crate) fn node_to_update(path: &str) -> Option<&str> {
    path.strip_prefix("/nodes/")?.strip_suffix("/update")
}

/// Replaces the whole spec of a node. Labels that the body omits are removed.
pub(crate) fn update_node(
    world: &mut World,
    host: HostId,
    node: &str,
    query: &BTreeMap<String, String>,
    body: &[u8],
    now: Duration,
) -> Result<(), EngineError> {
    let spec: Json = serde_json::from_slice(body)
        .map_err(|error| EngineError::new(400, format!("invalid JSON: {error}")))?;
    let version = version_in(query, "node")?;
    let is_manager = match text(&spec, "Role").as_str() {
        "manager" => true,
        "worker" => false,
        other => return Err(EngineError::new(400, format!("invalid Role: \"{other}\""))),
    };
    let name = text(&spec, "Availability");
    let availability = AVAILABILITIES.iter().find(|(known, _)| *known == name);
    let (_, availability) = availability
        .ok_or_else(|| EngineError::new(400, format!("invalid Availability: \"{name}\"")))?;
    let swarm = managed(world, host)?;
    let labels = spec["Labels"].as_object().cloned().unwrap_or_default();
    let present = world.swarm(swarm).find_node(node)?.labels.keys();
    let update = Update {
        labels_to_remove: present
            .filter(|label| !labels.contains_key(*label))
            .cloned()
            .collect(),
        labels_to_add: labels
            .iter()
            .map(|(key, _)| (key.clone(), text(&spec["Labels"], key)))
            .collect(),
        availability: Some(*availability),
        is_manager: Some(is_manager),
    };
    node::update_version(world, swarm, node, version, &update, now)
}
