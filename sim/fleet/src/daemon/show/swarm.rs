//! The JSON documents for nodes, services, tasks, configs and secrets.

use std::time::Duration;

use crate::daemon::lifecycle::GRACE;
use crate::engine::container::Mount;
use crate::engine::names;
use crate::engine::swarm::Swarm;
use crate::engine::swarm::node::{AVAILABILITIES, Node};
use crate::engine::swarm::objects::{Kind, Object};
use crate::engine::swarm::service::{self, RESTARTS, Service, Task};
use crate::engine::value::{Value, map};
use crate::ids::HostId;
use crate::world::World;

fn nanoseconds(time: Duration) -> i64 {
    i64::try_from(time.as_nanos()).unwrap_or(i64::MAX)
}

/// Returns whether a manager is `reachable` or `unreachable`.
pub fn reachability(node: &Node) -> &'static str {
    if node.silent_since.is_some() || node.has_left {
        "unreachable"
    } else {
        "reachable"
    }
}

/// Returns the response to `GET /nodes/{id}`.
pub fn node(world: &World, host: HostId, swarm: &Swarm, node: &Node, now: Duration) -> Value {
    let machine = &world.hosts[node.host.0].hardware;
    let availability = AVAILABILITIES
        .iter()
        .find(|(_, one)| *one == node.availability);
    let manager = (node.is_manager && !node.is_expelled).then(|| {
        map! {
            "Leader": swarm.leader.as_deref() == Some(&node.id),
            "Reachability": reachability(node),
            "Addr": format!("{}:{}", node.address, node.port),
        }
    });
    let state = node.state(now);
    let mut status = vec![("State".to_owned(), Value::from(state))];
    if state == "down" {
        let message = if node.has_left {
            ""
        } else {
            "heartbeat failure"
        };
        if !message.is_empty() {
            status.push(("Message".to_owned(), Value::from(message)));
        }
    }
    status.push(("Addr".to_owned(), Value::from(&node.address)));
    map! {
        "ID": &node.id,
        "Version": map! { "Index": node.version },
        "CreatedAt": names::timestamp(world.wall(host, node.joined)),
        "UpdatedAt": names::timestamp(world.wall(host, node.updated)),
        "Spec": map! {
            "Labels": &node.labels,
            "Role": if node.is_manager { "manager" } else { "worker" },
            "Availability": availability.map_or("", |(name, _)| name),
        },
        "Description": map! {
            "Hostname": &node.host_name,
            "Platform": map! { "Architecture": &machine.machine, "OS": node.system() },
            "Resources": map! {
                "NanoCPUs": i64::from(machine.processors) * 1_000_000_000,
                "MemoryBytes": machine.memory_kib * 1024,
            },
            "Engine": engine(node),
            "TLSInfo": map! { "TrustRoot": "", "CertIssuerSubject": "", "CertIssuerPublicKey": "" },
        },
        "Status": Value::Map(status),
        "ManagerStatus": manager,
    }
}

fn engine(node: &Node) -> Value {
    let plugins = vec![
        map! { "Type": "Network", "Name": "bridge" },
        map! { "Type": "Network", "Name": "overlay" },
        map! { "Type": "Volume", "Name": "local" },
    ];
    let (version, labels) = (&node.engine_version, &node.engine_labels);
    match labels.is_empty() {
        true => map! { "EngineVersion": version, "Plugins": plugins },
        false => map! { "EngineVersion": version, "Labels": labels, "Plugins": plugins },
    }
}

fn mount(mount: &Mount) -> Value {
    let mut shown = map! {
        "Type": mount.kind.name(), "Source": &mount.source, "Target": &mount.target,
    };
    if let (Value::Map(members), true) = (&mut shown, mount.source.is_empty()) {
        members.retain(|(name, _)| name != "Source");
    }
    if let (Value::Map(members), true) = (&mut shown, mount.is_read_only) {
        members.push(("ReadOnly".to_owned(), Value::from(true)));
    }
    shown
}

/// Returns a specification with the defaults that `insertDefaults` adds.
fn spec_with_defaults(spec: &service::Spec) -> Value {
    stored_spec(&service::Spec {
        stop_grace_period: spec.stop_grace_period.or(Some(GRACE)),
        lacks_placement: false,
        ..spec.clone()
    })
}

/// Returns a specification as it was written.
pub(crate) fn stored_spec(spec: &service::Spec) -> Value {
    let condition = RESTARTS.iter().find(|(_, one)| *one == spec.restart);
    let mut container = vec![("Image".to_owned(), Value::from(&spec.image))];
    for (name, words) in [
        ("Command", &spec.command),
        ("Args", &spec.arguments),
        ("Env", &spec.environment),
    ] {
        if !words.is_empty() {
            container.push((name.to_owned(), Value::from(words.clone())));
        }
    }
    if !spec.container_labels.is_empty() {
        container.push(("Labels".to_owned(), Value::from(&spec.container_labels)));
    }
    if !spec.mounts.is_empty() {
        container.push(("Mounts".to_owned(), spec.mounts.iter().map(mount).collect()));
    }
    if let Some(period) = spec.stop_grace_period {
        container.push(("StopGracePeriod".to_owned(), nanoseconds(period).into()));
    }
    container.push(("Healthcheck".to_owned(), spec.health.document()));
    container.push(("Isolation".to_owned(), Value::from("default")));
    let mode = match spec.replicas {
        Some(count) if spec.is_job => {
            map! { "ReplicatedJob": map! { "MaxConcurrent": count, "TotalCompletions": count } }
        }
        Some(count) => map! { "Replicated": map! { "Replicas": count } },
        None => map! { "Global": map! {} },
    };
    let mut template = map! {
        "ContainerSpec": Value::Map(container),
        "Resources": map! {},
        "RestartPolicy": map! {
            "Condition": condition.map_or("any", |(name, _)| name),
            "Delay": nanoseconds(spec.restart_delay),
            "MaxAttempts": spec.max_attempts,
        },
        "Placement": placement(spec),
        "ForceUpdate": spec.force,
        "Runtime": "container",
    };
    if let (Value::Map(members), false) = (&mut template, spec.network_ids.is_empty()) {
        let networks = spec.network_ids.iter().map(|id| map! { "Target": id });
        members.push(("Networks".to_owned(), networks.collect()));
    }
    if let (Value::Map(members), true) = (&mut template, spec.lacks_placement) {
        members.retain(|(name, _)| name != "Placement");
    }
    map! {
        "Name": &spec.name,
        "Labels": &spec.labels,
        "TaskTemplate": template,
        "Mode": mode,
        "UpdateConfig": map! {
            "Parallelism": spec.update.parallelism,
            "Delay": nanoseconds(spec.update.delay),
            "FailureAction": spec.update.on_failure.name(),
            "Monitor": nanoseconds(spec.update.monitor),
            "MaxFailureRatio": 0,
            "Order": if spec.update.starts_first { "start-first" } else { "stop-first" },
        },
        "EndpointSpec": endpoint(spec),
    }
}

fn placement(spec: &service::Spec) -> Value {
    map! { "Constraints": spec.constraints.clone(), "MaxReplicas": spec.max_per_node }
}

fn endpoint(spec: &service::Spec) -> Value {
    let port = |(published, target): &(u64, u64)| {
        map! {
            "Protocol": "tcp", "TargetPort": *target, "PublishedPort": *published,
            "PublishMode": "host",
        }
    };
    match spec.host_ports.as_slice() {
        [] => map! { "Mode": "vip" },
        ports => map! { "Mode": "vip", "Ports": ports.iter().map(port).collect::<Value>() },
    }
}

/// Returns the response to `GET /services/{id}?insertDefaults=true`, which `docker service inspect` sends.
pub fn service(world: &World, host: HostId, service: &Service) -> Value {
    service_with(world, host, service, spec_with_defaults(&service.spec))
}

/// Returns the response to `GET /services/{id}`.
pub(crate) fn stored_service(world: &World, host: HostId, service: &Service) -> Value {
    service_with(world, host, service, stored_spec(&service.spec))
}

fn service_with(world: &World, host: HostId, service: &Service, spec: Value) -> Value {
    let wall = |time: Duration| names::timestamp(world.wall(host, time));
    let update = service.update.as_ref().map(|update| {
        let mut members = vec![
            ("State".to_owned(), Value::from(update.state())),
            ("StartedAt".to_owned(), Value::from(wall(update.started))),
        ];
        if let Some(completed) = update.completed {
            members.push(("CompletedAt".to_owned(), Value::from(wall(completed))));
        }
        members.push(("Message".to_owned(), Value::from(update.message())));
        Value::Map(members)
    });
    map! {
        "ID": &service.id,
        "Version": map! { "Index": service.version },
        "CreatedAt": wall(service.created),
        "UpdatedAt": wall(service.updated),
        "Spec": spec,
        "PreviousSpec": service.previous.as_ref().map(|(spec, _)| stored_spec(spec)),
        "Endpoint": map! { "Spec": map! {} },
        "UpdateStatus": update,
    }
}

/// Returns the response to `GET /tasks/{id}`.
pub fn task(world: &World, host: HostId, task: &Task) -> Value {
    let wall = |time: Duration| names::timestamp(world.wall(host, time));
    let desired = match (task.should_run, task.state.is_over()) {
        (true, false) => "running",
        _ => "shutdown",
    };
    let container = task.container.as_ref().map(|id| {
        map! { "ContainerID": id, "PID": 0, "ExitCode": task.exit_code }
    });
    map! {
        "ID": &task.id,
        "Version": map! { "Index": task.spec_version },
        "CreatedAt": wall(task.created),
        "UpdatedAt": wall(task.since),
        "Labels": map! {},
        "Spec": map! {
            "ContainerSpec": map! { "Image": &task.image },
            "Resources": map! {},
            "Placement": placement(&task.spec),
            "ForceUpdate": task.spec.force,
        },
        "ServiceID": &task.service,
        "Slot": task.slot,
        "NodeID": task.node.clone().unwrap_or_default(),
        "Status": map! {
            "Timestamp": wall(task.since),
            "State": task.state.name(),
            "Message": if task.error.is_empty() { task.state.name() } else { "" },
            "Err": &task.error,
            "ContainerStatus": container,
        },
        "DesiredState": desired,
    }
}

/// Returns the response to `GET /configs/{id}` or `GET /secrets/{id}`. The data of a secret is omitted.
pub fn object(world: &World, host: HostId, kind: Kind, object: &Object) -> Value {
    let wall = names::timestamp(world.wall(host, object.created));
    let mut spec = vec![
        ("Name".to_owned(), Value::from(&object.name)),
        ("Labels".to_owned(), Value::from(&object.labels)),
    ];
    if kind == Kind::Config {
        let data = Value::Bytes(object.data.clone());
        spec.push(("Data".to_owned(), data));
    }
    map! {
        "ID": &object.id,
        "Version": map! { "Index": object.version },
        "CreatedAt": wall.clone(),
        "UpdatedAt": wall,
        "Spec": Value::Map(spec),
    }
}
