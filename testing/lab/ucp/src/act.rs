//! Executes the state machine's actions on the engine and on local files.

use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use fake_mke::engine::{Action, ContainerSpec, EngineError, Payload, Reply, Restart, ServiceSpec};
use hyper::Method;
use serde_json::{Map, Value, json};

use crate::certificate;
use crate::engine::{Engine, encode};
use crate::tarball::first_file;
use crate::view::own_node;

/// The engine socket, which is bind-mounted into containers.
const SOCKET: &str = "/var/run/docker.sock";

/// How long a pull may take.
const PULL: Duration = Duration::from_secs(600);

/// Executes `action`.
///
/// # Errors
///
/// Fails if an engine, file or certificate operation fails. Removing a missing object succeeds.
pub(crate) async fn carry_out(engine: &Engine, action: Action) -> Result<Reply, EngineError> {
    match action {
        Action::MakeAuthority => return certificate::authority().map(Reply::Identity),
        Action::Issue {
            authority,
            common_name,
            names,
        } => return certificate::issue(&authority, &common_name, &names).map(Reply::Identity),
        Action::ReadFile(path) => return read_file(&path).map(Reply::File),
        Action::ReadContainerFile { container, path } => {
            return read_container_file(engine, &container, &path)
                .await
                .map(Reply::File);
        }
        Action::WriteFile { path, content } => write_file(&path, &content)?,
        Action::CreateConfig { name, data } => {
            let config = json!({ "Name": name, "Data": BASE64_STANDARD.encode(&data.0) });
            engine
                .call(Method::POST, "/configs/create", Some(&config))
                .await?;
        }
        Action::RemoveConfig(name) => remove(engine, &format!("/configs/{name}")).await?,
        Action::CreateService(spec) => {
            let service = service(&spec);
            engine
                .call(Method::POST, "/services/create", Some(&service))
                .await?;
        }
        Action::SetLabel { node, name, value } => {
            let node = match node {
                Some(node) => node,
                None => own_node(engine).await?,
            };
            set_label(engine, &node, &name, &value).await?;
        }
        Action::UpdateService(spec) => update_service(engine, &spec).await?,
        Action::RemoveService(name) => remove(engine, &format!("/services/{name}")).await?,
        Action::CreateNetwork(name) => {
            let network = json!({ "Name": name, "Driver": "overlay", "Attachable": true });
            engine
                .call(Method::POST, "/networks/create", Some(&network))
                .await?;
        }
        Action::Connect(_) => {
            return Err(EngineError::unanswered(
                "an engine is not connected through itself",
            ));
        }
        Action::RunContainer(spec) => run_container(engine, &spec).await?,
        Action::RemoveContainer(name) => {
            remove(engine, &format!("/containers/{name}?force=1&v=1")).await?;
        }
        Action::RestartContainer(name) => {
            let path = format!("/containers/{name}/restart");
            engine.call(Method::POST, &path, None).await?;
        }
        Action::CreateVolume { name, options } => {
            let volume = json!({ "Name": name, "DriverOpts": options });
            engine
                .call(Method::POST, "/volumes/create", Some(&volume))
                .await?;
        }
        Action::RemoveVolume(name) => remove(engine, &format!("/volumes/{name}?force=1")).await?,
        Action::PullImage { image, login } => {
            engine.within(PULL).pull(&image, login.as_ref()).await?;
        }
    }
    Ok(Reply::Done)
}

async fn remove(engine: &Engine, path: &str) -> Result<(), EngineError> {
    match engine.call(Method::DELETE, path, None).await {
        Ok(_) => Ok(()),
        Err(refusal) if refusal.is_missing() => Ok(()),
        Err(refusal) => Err(refusal),
    }
}

/// Gives a node a label. A conflict with another client is an error; agents try again.
async fn set_label(engine: &Engine, id: &str, name: &str, value: &str) -> Result<(), EngineError> {
    let node = engine.json(&format!("/nodes/{id}")).await?;
    let version = node.pointer("/Version/Index").and_then(Value::as_u64);
    let version = version
        .ok_or_else(|| EngineError::unanswered("the engine names no version of the node"))?;
    let mut spec = node.get("Spec").cloned().unwrap_or_default();
    spec["Labels"][name] = value.into();
    let path = format!("/nodes/{id}/update?version={version}");
    engine
        .call(Method::POST, &path, Some(&spec))
        .await
        .map(drop)
}

async fn update_service(engine: &Engine, spec: &ServiceSpec) -> Result<(), EngineError> {
    let found = engine.json(&format!("/services/{}", spec.name)).await?;
    let version = found.pointer("/Version/Index").and_then(Value::as_u64);
    let version = version
        .ok_or_else(|| EngineError::unanswered("the engine names no version of the service"))?;
    let path = format!("/services/{}/update?version={version}", spec.name);
    engine
        .call(Method::POST, &path, Some(&service(spec)))
        .await
        .map(drop)
}

async fn run_container(engine: &Engine, spec: &ContainerSpec) -> Result<(), EngineError> {
    let path = format!("/containers/create?name={}", encode(&spec.name));
    let container = container(spec);
    engine.call(Method::POST, &path, Some(&container)).await?;
    let path = format!("/containers/{}/start", spec.name);
    engine.call(Method::POST, &path, None).await.map(drop)
}

fn variables(environment: &[(String, String)]) -> Vec<String> {
    let pairs = environment.iter();
    pairs
        .map(|(name, value)| format!("{name}={value}"))
        .collect()
}

/// Returns the engine API's JSON for a service.
fn service(spec: &ServiceSpec) -> Value {
    let second = 1_000_000_000_u64;
    let mut constraints = vec!["node.platform.os==linux"];
    constraints.extend(spec.constraints.iter().map(String::as_str));
    let (condition, delay) = match spec.restart {
        Restart::Always => ("any", 2 * second),
        Restart::OnFailure => ("on-failure", second),
    };
    json!({
        "Name": spec.name,
        "Mode": { "Global": {} },
        "TaskTemplate": {
            "ContainerSpec": {
                "Image": spec.image,
                "Args": spec.arguments,
                "Env": variables(&spec.environment),
                "Mounts": [{ "Type": "bind", "Source": SOCKET, "Target": SOCKET }],
            },
            "RestartPolicy": { "Condition": condition, "Delay": delay },
            "Placement": { "Constraints": constraints },
        },
        "UpdateConfig": {
            "Parallelism": 2,
            "Order": "stop-first",
            "Monitor": second,
            "FailureAction": "continue",
        },
    })
}

/// Returns the engine API's JSON for a container.
fn container(spec: &ContainerSpec) -> Value {
    let mut binds = vec![format!("{SOCKET}:{SOCKET}")];
    let volumes = spec.volumes.iter();
    binds.extend(volumes.map(|(volume, path)| format!("{volume}:{path}")));
    let network = match (&spec.network, spec.uses_host_network) {
        (_, true) => "host",
        (Some(name), false) => name,
        (None, false) => "default",
    };
    let ports = spec.ports.iter();
    let ports: Map<String, Value> = ports
        .map(|(outer, inner)| {
            let binding = json!([{ "HostPort": outer.to_string() }]);
            (format!("{inner}/tcp"), binding)
        })
        .collect();
    let exposed: Map<String, Value> = ports.keys().map(|port| (port.clone(), json!({}))).collect();
    let restart = match spec.removes_itself {
        true => "no",
        false => "unless-stopped",
    };
    json!({
        "Image": spec.image,
        "Cmd": spec.arguments,
        "Env": variables(&spec.environment),
        "Labels": spec.labels,
        "ExposedPorts": exposed,
        "HostConfig": {
            "PortBindings": ports,
            "Binds": binds,
            "NetworkMode": network,
            "RestartPolicy": { "Name": restart },
            "AutoRemove": spec.removes_itself,
        },
    })
}

async fn read_container_file(
    engine: &Engine,
    container: &str,
    path: &str,
) -> Result<Payload, EngineError> {
    let path = format!("/containers/{container}/archive?path={}", encode(path));
    let answer = engine.call(Method::GET, &path, None).await?;
    let file = first_file(&answer.body)
        .ok_or_else(|| EngineError::unanswered("the archive holds no file"))?;
    Ok(Payload(file.to_vec()))
}

fn read_file(path: &str) -> Result<Payload, EngineError> {
    let content = std::fs::read(path);
    content.map(Payload).map_err(|error| EngineError {
        status: (error.kind() == std::io::ErrorKind::NotFound).then_some(404),
        message: format!("cannot read {path}: {error}"),
    })
}

fn write_file(path: &str, content: &Payload) -> Result<(), EngineError> {
    let mut options = std::fs::OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(0o600);
    options
        .open(path)
        .and_then(|mut file| file.write_all(&content.0))
        .map_err(|error| EngineError::unanswered(format!("cannot write {path}: {error}")))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::fake::{MockEngine, ReceivedRequest};

    fn spec() -> ServiceSpec {
        ServiceSpec {
            name: "ucp-agent".to_owned(),
            image: "mirantis/ucp-agent:3.8.9".to_owned(),
            arguments: vec!["agent".to_owned()],
            environment: vec![("A".to_owned(), "b".to_owned())],
            restart: Restart::OnFailure,
            constraints: Vec::new(),
        }
    }

    async fn requests(
        action: Action,
        answer: fn(&ReceivedRequest) -> (u16, String),
    ) -> Vec<ReceivedRequest> {
        let fake = MockEngine::start(answer);
        carry_out(&fake.engine(), action).await.unwrap();
        fake.requests()
    }

    fn targets(requests: &[ReceivedRequest]) -> Vec<String> {
        let lines = requests.iter();
        lines
            .map(|seen| format!("{} {}", seen.method, seen.target))
            .collect()
    }

    #[tokio::test]
    async fn service_is_global_and_mounts_the_engine_socket() {
        let sent = requests(Action::CreateService(spec()), |_| (201, "{}".into())).await;

        let body = &sent[0].body;
        assert_eq!(body["Mode"], json!({ "Global": {} }));
        let task = &body["TaskTemplate"];
        assert_eq!(task["ContainerSpec"]["Args"], json!(["agent"]));
        assert_eq!(task["ContainerSpec"]["Env"], json!(["A=b"]));
        assert_eq!(task["ContainerSpec"]["Mounts"][0]["Source"], SOCKET);
        assert_eq!(task["RestartPolicy"]["Condition"], "on-failure");
    }

    #[tokio::test]
    async fn service_update_sends_the_current_version() {
        let sent = requests(Action::UpdateService(spec()), |_| {
            (200, r#"{"Version":{"Index":42}}"#.into())
        })
        .await;

        assert_eq!(
            targets(&sent),
            [
                "GET /services/ucp-agent",
                "POST /services/ucp-agent/update?version=42"
            ]
        );
    }

    #[tokio::test]
    async fn a_container_is_created_and_started() {
        let spec = ContainerSpec {
            name: "ucp-controller".to_owned(),
            image: "mirantis/ucp-controller:3.8.8".to_owned(),
            arguments: vec!["serve".to_owned()],
            environment: Vec::new(),
            labels: BTreeMap::new(),
            volumes: vec![("ucp-node-certs".to_owned(), "/node".to_owned())],
            network: None,
            ports: Vec::new(),
            uses_host_network: true,
            removes_itself: false,
        };

        let sent = requests(Action::RunContainer(spec), |_| (201, "{}".into())).await;

        assert_eq!(
            targets(&sent),
            [
                "POST /containers/create?name=ucp-controller",
                "POST /containers/ucp-controller/start"
            ]
        );
        let host = &sent[0].body["HostConfig"];
        assert_eq!(host["NetworkMode"], "host");
        assert_eq!(host["Binds"][1], "ucp-node-certs:/node");
    }

    #[tokio::test]
    async fn removing_a_missing_resource_succeeds() {
        for action in [
            Action::RemoveConfig("x".to_owned()),
            Action::RemoveService("x".to_owned()),
            Action::RemoveContainer("x".to_owned()),
            Action::RemoveVolume("x".to_owned()),
        ] {
            let sent = requests(action, |_| (404, r#"{"message":"no"}"#.into())).await;

            assert_eq!(sent[0].method, "DELETE");
        }
        let fake = MockEngine::start(|_| (409, r#"{"message":"in use"}"#.into()));
        let refused = carry_out(&fake.engine(), Action::RemoveConfig("x".to_owned())).await;
        assert_eq!(refused.unwrap_err().message, "in use");
    }

    #[tokio::test]
    async fn a_config_is_base64() {
        let action = Action::CreateConfig {
            name: "x".to_owned(),
            data: Payload(b"hello".to_vec()),
        };

        let sent = requests(action, |_| (201, "{}".into())).await;

        assert_eq!(sent[0].body, json!({ "Name": "x", "Data": "aGVsbG8=" }));
    }

    #[tokio::test]
    async fn local_files_are_written_and_read() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("x").display().to_string();
        let engine = Engine::at("/nowhere");

        let missing = carry_out(&engine, Action::ReadFile(path.clone())).await;
        assert!(missing.unwrap_err().is_missing());
        let content = Payload(b"hello".to_vec());
        let write = Action::WriteFile {
            path: path.clone(),
            content: content.clone(),
        };
        carry_out(&engine, write).await.unwrap();

        let read = carry_out(&engine, Action::ReadFile(path)).await.unwrap();
        assert_eq!(read, Reply::File(content));
    }
}
