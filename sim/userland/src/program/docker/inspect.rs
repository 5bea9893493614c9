//! `docker inspect`, for all object types.

use std::time::Duration;

use super::flags::{Flag, Flags};
use super::listing::{fill, template};
use super::{Docker, Outcome, said, some};
use fake_mke::engine::EngineError;
use fleet::HostId;
use fleet::daemon::swarm::raft::managed;
use fleet::daemon::{container, show};
use fleet::engine::build;
use fleet::engine::swarm::objects::Kind;
use fleet::engine::value::Value;
use fleet::world::World;

/// The object types, in lookup order.
const KINDS: &[&str] = &[
    "container",
    "image",
    "network",
    "volume",
    "service",
    "task",
    "node",
    "secret",
    "config",
];

impl Docker<'_> {
    /// Prints the named objects. If no type is given, the first type with a match is used.
    pub(super) async fn inspect(&mut self, words: &[&str], kind: Option<&str>) -> Outcome {
        let known = [
            Flag::value("format").short('f'),
            Flag::value("type"),
            Flag::switch("size").short('s'),
        ];
        let flags = Flags::parse(&known, words)?;
        some(&flags, "inspect")?;
        let kind = kind.or(flags.value("type")).map(str::to_owned);
        if let Some(kind) = kind.as_deref().filter(|kind| !KINDS.contains(kind)) {
            return Err(said(format!("\"{kind}\" is not a valid value for --type")));
        }
        let major = build::major(&self.client_version());
        // Before version 23, `--format json` is an ordinary template.
        let is_json = flags.value("format") == Some("json") && major >= 23;
        let format = flags.value("format").filter(|_| !is_json);
        let format = format.map(template).transpose()?;
        let (mut found, mut problems) = (Vec::new(), Vec::new());
        for name in &flags.rest {
            let value = self
                .engine(|world, host, now| {
                    Ok(match &kind {
                        Some(kind) => look(world, host, kind, name, now)
                            .map_err(|refusal| missing(kind, name, &refusal, major)),
                        None => {
                            let mut kinds = KINDS.iter();
                            let found =
                                kinds.find_map(|kind| look(world, host, kind, name, now).ok());
                            found.ok_or_else(|| format!("Error: No such object: {name}"))
                        }
                    })
                })
                .await?;
            match value {
                Ok(value) => found.push(value),
                Err(problem) => problems.push(problem),
            }
        }
        match format {
            None if is_json => {
                let text = Value::List(found).json();
                self.invocation.print(&format!("{text}\n"));
            }
            None => {
                let text = Value::List(found).pretty();
                self.invocation.print(&format!("{text}\n"));
            }
            Some(_) if found.is_empty() => self.invocation.print("\n"),
            Some(format) => {
                for value in &found {
                    let text = fill(&format, value).inspect_err(|_| self.invocation.print("\n"))?;
                    self.invocation.print(&format!("{text}\n"));
                }
            }
        }
        if problems.is_empty() {
            return Ok(0);
        }
        let text = problems.join("\n");
        // Before version 23, Swarm commands wrap the error in `Status: …, Code: 1`.
        let wraps = kind
            .is_some_and(|kind| ["node", "service", "config", "secret"].contains(&kind.as_str()));
        Err(said(match wraps && major < 23 {
            true => format!("Status: {text}, Code: 1"),
            false => text,
        }))
    }
}

/// Returns the message for a failed lookup. Clients before version 25 use their own wording for missing objects.
fn missing(kind: &str, name: &str, refusal: &EngineError, major: u32) -> String {
    if refusal.is_missing() && major < 23 && kind == "service" {
        return format!("Error: no such service: {name}");
    }
    if refusal.is_missing() && major < 25 {
        return format!("Error: No such {kind}: {name}");
    }
    format!("Error response from daemon: {}", refusal.message)
}

/// Returns the `inspect` document of an object.
pub(super) fn look(
    world: &World,
    host: HostId,
    kind: &str,
    name: &str,
    now: Duration,
) -> Result<Value, EngineError> {
    match kind {
        "container" => {
            let found = container::find(world, host, name)?;
            Ok(show::container::inspect(world, host, found))
        }
        "image" => super::image::find(world, host, name).map(show::local::image),
        "network" => {
            let networks = &world.engine(host).networks;
            let found = networks.get(name).or_else(|| {
                networks
                    .values()
                    .find(|one| !name.is_empty() && one.id.starts_with(name))
            });
            let missing = || EngineError::new(404, format!("network {name} not found"));
            found
                .map(|one| show::local::network(world, host, one))
                .ok_or_else(missing)
        }
        "volume" => {
            let found = world.engine(host).volumes.get(name);
            let missing = || EngineError::new(404, format!("get {name}: no such volume"));
            found
                .map(|one| show::local::volume(world, host, one))
                .ok_or_else(missing)
        }
        "node" => {
            let swarm = world.swarm(managed(world, host)?);
            let own = world.engine(host).membership.as_ref();
            let name = match (name, own) {
                ("self", Some(own)) => own.node.as_str(),
                (name, _) => name,
            };
            let node = swarm.find_node(name)?;
            Ok(show::swarm::node(world, host, swarm, node, now))
        }
        "service" => {
            let swarm = world.swarm(managed(world, host)?);
            Ok(show::swarm::service(world, host, swarm.find_service(name)?))
        }
        "task" => {
            let swarm = world.swarm(managed(world, host)?);
            let found = swarm.tasks.get(name);
            let missing = || EngineError::new(404, format!("task {name} not found"));
            found
                .map(|one| show::swarm::task(world, host, one))
                .ok_or_else(missing)
        }
        "config" | "secret" => {
            let kind = if kind == "config" {
                Kind::Config
            } else {
                Kind::Secret
            };
            let swarm = world.swarm(managed(world, host)?);
            let found = swarm.find_object(kind, name)?;
            Ok(show::swarm::object(world, host, kind, &found))
        }
        kind => Err(EngineError::new(400, format!("unknown type {kind}"))),
    }
}
