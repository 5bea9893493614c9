//! What the engine of a host tells over its socket: itself, its swarm, and the containers of MKE and MSR.

use std::collections::BTreeMap;

use phase::Known;
use serde::Deserialize;
use serde_json::Value;

use crate::facts::parse::part::{Part, hashes};
use crate::facts::swarm::SWARM_NOT_LISTED;
use crate::facts::{
    Engine, EngineState, Facts, InstallerContainer, MkeOnHost, MsrOnHost, Node, Swarm,
};
use crate::tool::TOOLS;

/// What an engine has answered over its socket: behind each answer stand its status and address.
struct Answers {
    /// The status of the program that has asked.
    status: i32,
    all: Vec<(u16, String, Vec<Value>)>,
    /// What was printed that is no answer.
    said: Option<String>,
}

impl Answers {
    fn of(part: &Part) -> Self {
        let (mut all, mut values, mut said) = (Vec::new(), Vec::new(), None);
        for line in &part.lines {
            if let Some((status, path)) = answered(line) {
                all.push((status, path.to_owned(), std::mem::take(&mut values)));
            } else if let Ok(value) = serde_json::from_str(line) {
                values.push(value);
            } else if !line.is_empty() {
                said = Some(line.clone());
            }
        }
        Self {
            status: part.status,
            all,
            said,
        }
    }

    /// Returns the good answers under a path.
    fn good(&self, path: &str) -> impl Iterator<Item = &Vec<Value>> {
        let good = move |(status, at, _): &&(u16, String, Vec<Value>)| {
            *status == 200 && at.starts_with(path)
        };
        self.all.iter().filter(good).map(|(.., values)| values)
    }

    /// Returns whether a path was asked for, and every request for it has succeeded.
    fn has(&self, path: &str) -> bool {
        let asked = self.all.iter().filter(|(_, at, _)| at.starts_with(path));
        let mut statuses = asked.map(|(status, ..)| *status).peekable();
        statuses.peek().is_some() && statuses.all(|status| status == 200)
    }

    /// Returns what was answered under a path, the items of lists one by one.
    fn get<T: for<'de> Deserialize<'de>>(&self, path: &str) -> Vec<T> {
        let items = self.good(path).flatten().flat_map(|value| match value {
            Value::Array(items) => items.as_slice(),
            other => std::slice::from_ref(other),
        });
        items.filter_map(|item| T::deserialize(item).ok()).collect()
    }
}

/// Reads `200 http://localhost/info`.
fn answered(line: &str) -> Option<(u16, &str)> {
    let (status, address) = line.split_once(' ')?;
    let path = address.strip_prefix("http://localhost")?;
    Some((status.parse().ok()?, path))
}

/// Reads what is known of the engine, and of what runs on it.
pub(super) fn engine(facts: &mut Facts, part: &impl Fn(&str) -> Part) {
    let answers = Answers::of(&part("engine"));
    let value: Value = answers.get("/info").into_iter().next().unwrap_or_default();
    let text = |pointer: &str| {
        value
            .pointer(pointer)
            .and_then(Value::as_str)
            .filter(|text| !text.is_empty())
    };
    let known = |pointer: &str| text(pointer).map(|text| Known::Is(text.to_owned()));
    let unit = unit(&part("engine-unit"));
    // The command alone is not the engine: an installation may have been cut off between them.
    let installed =
        part("dockerd").status == 0 || unit.get("LoadState").is_some_and(|state| state == "loaded");
    let version = known("/ServerVersion");
    let state = match (&version, installed) {
        (Some(_), _) if answers.has("/containers/json") => EngineState::Running,
        (None, false) => EngineState::Absent,
        _ => EngineState::Silent(why_silent(&answers, &value)),
    };
    // systemd remembers the start of a unit that is gone.
    let started = started(&unit).filter(|_| state != EngineState::Absent);
    let times = started.and_then(|started| times(&part("clock"), &unit, started));
    let lists = |key: &str, word: &str| value[key].to_string().contains(word);
    facts.engine = Engine {
        remaps_users: lists("SecurityOptions", "name=userns"),
        has_containerd_store: lists("DriverStatus", "io.containerd.snapshotter"),
        has_edited_settings: !owns_settings(facts) && is_younger(&part("daemon-json"), times),
        layout: None,
        has_timed_out: matches!(answers.status, 124 | 137),
        needs_restart: state == EngineState::Running && changed_since(facts, &part, &unit, times),
        age_seconds: times.map(|times| times.now - times.started),
        state,
        version,
        root_dir: text("/DockerRootDir").map(str::to_owned),
        storage_driver: text("/Driver").map(str::to_owned),
        started: started.map(Known::Is),
    };
    facts.swarm = Swarm {
        state: text("/Swarm/LocalNodeState").unwrap_or_default().into(),
        node_id: known("/Swarm/NodeID"),
        cluster_id: known("/Swarm/Cluster/ID"),
        is_manager: value
            .pointer("/Swarm/ControlAvailable")
            .and_then(Value::as_bool)
            .unwrap_or(false),
        is_leader: false,
        error: text("/Swarm/Error").map(str::to_owned),
        has_autolock: value.pointer("/Swarm/Cluster/Spec/EncryptionConfig/AutoLockManagers")
            == Some(&Value::Bool(true)),
        address_pools: value
            .pointer("/Swarm/Cluster/DefaultAddrPool")
            .and_then(|pools| serde_json::from_value(pools.clone()).ok())
            .unwrap_or_default(),
    };
    let swarm = Answers::of(&part("swarm"));
    if facts.swarm.is_manager && !(swarm.has("/nodes") && swarm.has("/services")) {
        let error = &mut facts.swarm.error;
        error.get_or_insert_with(|| SWARM_NOT_LISTED.to_owned());
    }
    facts.nodes = swarm
        .get("/nodes")
        .into_iter()
        .map(|seen: NodeSeen| (seen.id.clone(), seen.into()))
        .collect();
    facts.swarm.is_leader = facts
        .node_id()
        .and_then(|id| facts.nodes.get(id))
        .is_some_and(|node| node.leader);
    let containers: Vec<ContainerSeen> = answers.get("/containers/json");
    facts.installers = TOOLS
        .iter()
        .filter_map(|tool| {
            let mut containers = containers.iter();
            let found = containers.find(|one| one.name() == tool.container)?;
            Some((tool.container, found.installer()))
        })
        .collect();
    facts.mke = mke(&answers, &containers, &swarm, &part("ping"));
    facts.msr = match facts.engine.state {
        EngineState::Silent(_) => None,
        EngineState::Absent | EngineState::Running => Some(msr(&containers, &part("replica-ping"))),
    };
    facts.certificates = hashes(&part("certificates"));
}

fn why_silent(answers: &Answers, info: &Value) -> String {
    let error = info
        .pointer("/ServerErrors/0")
        .and_then(Value::as_str)
        .map(str::to_owned);
    let refused = answers.all.iter().find(|(status, ..)| *status >= 400);
    match answers.status {
        124 | 137 if answers.has("/info") => "it does not list its containers".to_owned(),
        124 | 137 => "no answer within 20 s".to_owned(),
        127 => "the docker command is missing".to_owned(),
        // Statuses of curl.
        7 => "nothing listens on its socket".to_owned(),
        status => error
            .or_else(|| refused.map(|(status, path, _)| format!("status {status} for {path}")))
            .or_else(|| answers.said.clone())
            .unwrap_or_else(|| format!("the query ended with status {status}")),
    }
}

/// Returns when the engine was started, in microseconds: since boot, with OpenRC since 1970.
fn started(unit: &BTreeMap<String, String>) -> Option<u64> {
    let number = |key: &str| unit.get(key)?.replace('.', "").parse::<u64>().ok();
    let since_boot = number("ExecMainStartTimestampMonotonic");
    let nanoseconds = number("StartedAt");
    let started = since_boot.or(nanoseconds.map(|at| at / 1000));
    started.filter(|micros| *micros > 0)
}

fn unit(part: &Part) -> BTreeMap<String, String> {
    part.good()
        .iter()
        .filter_map(|line| line.split_once('='))
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .collect()
}

/// Seconds since 1970, by the clock of the host.
#[derive(Clone, Copy)]
struct Times {
    now: f64,
    /// When the engine was started.
    started: f64,
}

fn times(clock: &Part, unit: &BTreeMap<String, String>, started_micros: u64) -> Option<Times> {
    let now = seconds(clock.lines.first()?)?;
    let uptime = seconds(clock.lines.get(1)?.split(' ').next()?)?;
    #[expect(
        clippy::cast_precision_loss,
        reason = "microseconds, even since 1970, are below 2^52"
    )]
    let started = started_micros as f64 / 1e6;
    let started = match unit.contains_key("StartedAt") {
        true => started,
        false => now - uptime + started,
    };
    Some(Times { now, started })
}

fn seconds(text: &str) -> Option<f64> {
    text.trim().parse().ok()
}

/// Whether the engine's files are younger than the engine.
fn changed_since(
    facts: &Facts,
    part: &impl Fn(&str) -> Part,
    unit: &BTreeMap<String, String>,
    times: Option<Times>,
) -> bool {
    if unit
        .get("NeedDaemonReload")
        .is_some_and(|answer| answer == "yes")
    {
        return true;
    }
    // An administrator's own changes are not loaded for them.
    (owns_settings(facts) && is_younger(&part("daemon-json"), times))
        || is_younger(&part("drop-ins"), times)
}

/// Returns whether daemon.json is as launchpad wrote it.
fn owns_settings(facts: &Facts) -> bool {
    let text = facts.files.texts.daemon_json.as_deref();
    text.is_some_and(|text| facts.files.owned.owns_file(facts.paths().daemon_json, text))
}

/// Returns whether a file was changed after the engine was started. A time in the future was written by
/// another clock, and is ignored.
fn is_younger(file: &Part, times: Option<Times>) -> bool {
    let changed = seconds(file.first()).filter(|_| file.status == 0);
    let both = changed.zip(times);
    both.is_some_and(|(changed, times)| changed > times.started && changed <= times.now)
}

/// A node, as `GET /nodes` tells of it.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct NodeSeen {
    #[serde(rename = "ID")]
    id: String,
    spec: NodeSpec,
    #[serde(default)]
    description: NodeDescription,
    status: NodeStatus,
    manager_status: Option<ManagerSeen>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct NodeSpec {
    role: String,
    availability: String,
    labels: Option<BTreeMap<String, String>>,
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "PascalCase", default)]
struct NodeDescription {
    hostname: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct NodeStatus {
    state: String,
    #[serde(default)]
    addr: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ManagerSeen {
    #[serde(default)]
    leader: bool,
    reachability: Option<String>,
}

impl From<NodeSeen> for Node {
    fn from(seen: NodeSeen) -> Self {
        let manager = seen.manager_status;
        Self {
            hostname: seen.description.hostname,
            state: seen.status.state.as_str().into(),
            address: seen.status.addr,
            role: seen.spec.role.as_str().into(),
            availability: seen.spec.availability.as_str().into(),
            labels: seen.spec.labels.unwrap_or_default(),
            leader: manager.as_ref().is_some_and(|manager| manager.leader),
            reachability: manager.and_then(|manager| Some(manager.reachability?.as_str().into())),
        }
    }
}

/// A container, as `GET /containers/json` tells of it.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ContainerSeen {
    id: String,
    names: Vec<String>,
    image: String,
    state: String,
    /// `Up 5 minutes`, `Exited (1) 2 hours ago`.
    #[serde(default)]
    status: String,
    labels: Option<BTreeMap<String, String>>,
    ports: Option<Vec<PortSeen>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct PortSeen {
    private_port: u16,
    #[serde(default)]
    public_port: u16,
}

impl ContainerSeen {
    fn name(&self) -> &str {
        let first = self.names.first();
        first.map_or("", |name| name.trim_start_matches('/'))
    }

    fn is_running(&self) -> bool {
        self.state == "running"
    }

    /// Returns whether it is a task of the services that keep MKE on each node.
    fn is_agent(&self) -> bool {
        ["ucp-agent", "ucp-worker-agent"]
            .iter()
            .any(|service| self.name().starts_with(service))
    }

    fn installer(&self) -> InstallerContainer {
        let status = self.status.strip_prefix("Exited (");
        let status = status.and_then(|rest| rest.split(')').next()?.parse().ok());
        InstallerContainer {
            id: self.id.clone(),
            running: self.is_running(),
            exit_code: status.unwrap_or(0),
            labels: self.labels.clone().unwrap_or_default(),
        }
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ServiceSeen {
    spec: ServiceSpec,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ServiceSpec {
    name: String,
    #[serde(default)]
    task_template: Value,
}

fn mke(answers: &Answers, containers: &[ContainerSeen], swarm: &Answers, ping: &Part) -> MkeOnHost {
    // Workers with Windows have an agent only, whose name depends on how MKE was upgraded.
    let is_proxy =
        |one: &ContainerSeen| one.name() == "ucp-proxy" || one.image.contains("/ucp-agent-win:");
    let mut running = containers.iter().filter(|one| one.is_running());
    let agents = running.clone().filter(|one| one.is_agent()).count();
    let proxy = running.find(|one| is_proxy(one));
    // A list shows the id of an image whose tag was moved; the container itself keeps the name.
    let inspected: Option<Value> = answers.get("/containers/ucp-proxy/json").pop();
    let named = inspected
        .as_ref()
        .and_then(|one| one.pointer("/Config/Image"));
    let named = named.and_then(Value::as_str);
    let mut names: Vec<String> = containers
        .iter()
        .map(ContainerSeen::name)
        .filter(|name| name.starts_with("ucp-") || name.starts_with("k8s_"))
        .map(str::to_owned)
        .collect();
    names.sort();
    let services: Vec<ServiceSeen> = swarm.get("/services");
    let deployed_version = services
        .iter()
        .find(|one| matches!(one.spec.name.as_str(), "ucp-agent" | "ucp-manager-agent"))
        .and_then(|one| one.spec.task_template["ContainerSpec"]["Image"].as_str())
        .map(tag);
    let mut services: Vec<String> = services
        .into_iter()
        .map(|one| one.spec.name)
        .filter(|name| name.starts_with("ucp-"))
        .collect();
    services.sort();
    MkeOnHost {
        proxy_version: proxy.map(|one| tag(named.unwrap_or(&one.image))),
        deployed_version,
        agents,
        containers: names,
        services,
        ping: ping
            .good()
            .first()
            .and_then(|line| line.trim().parse().ok()),
    }
}

/// Reads the containers of a replica. Before version 2.7 they had no labels: their names end with its id.
fn msr(containers: &[ContainerSeen], ping: &Part) -> MsrOnHost {
    let own = containers.iter();
    let own = own.filter(|one| one.name().starts_with("dtr-") && !one.name().contains('.'));
    let store = own
        .clone()
        .find(|one| one.name().starts_with("dtr-rethinkdb-"));
    let label = |name: &str| store?.labels.as_ref()?.get(name).cloned();
    let named = store.and_then(|one| one.name().rsplit('-').next());
    let replica = label("com.docker.dtr.replica").or(named.map(str::to_owned));
    let nginx = own.clone().find(|one| one.name().starts_with("dtr-nginx-"));
    let mut ports = nginx.into_iter().flat_map(|one| one.ports.iter().flatten());
    let port = ports.find(|port| port.private_port == 443 && port.public_port != 0);
    MsrOnHost {
        replica: replica.map(Known::Is),
        version: label("com.docker.dtr.version").or(store.map(|one| tag(&one.image))),
        containers: own.count(),
        ping: ping
            .good()
            .first()
            .and_then(|line| line.trim().parse().ok()),
        port: port.map(|port| port.public_port),
    }
}

/// Returns the tag of `registry:5000/path/name:tag@digest`.
fn tag(image: &str) -> String {
    let image = image.split('@').next().unwrap_or(image);
    let last = image.rsplit('/').next().unwrap_or(image);
    let tag = last.split_once(':').map_or("latest", |(_, tag)| tag);
    tag.to_owned()
}
