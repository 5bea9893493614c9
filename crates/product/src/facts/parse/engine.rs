//! Parses the responses of the engine API: the engine, its swarm, and the MKE and MSR containers.

use std::collections::BTreeMap;

use phase::Known;
use serde::Deserialize;
use serde_json::Value;

use crate::facts::parse::part::{Part, hashes};
use crate::facts::parse::unknown::{failed_parts, why_failed};
use crate::facts::swarm::SWARM_NOT_LISTED;
use crate::facts::{
    Cause, DATA_PATH_PORT, Engine, EngineState, Facts, InstallerContainer, MkeOnHost, MsrOnHost,
    Node, NodePlatform, Swarm, UnitState,
};
use crate::tool::names::{
    MKE_ETCD, MKE_KUBELET, MKE_MANAGER_AGENTS, MKE_PREFIX, MKE_PROXY, MKE_WINDOWS_AGENT_IMAGE,
    MKE_WORKER_AGENTS, MSR_DATABASE, MSR_NGINX, MSR_PREFIX, MSR_REPLICA_LABEL, MSR_VERSION_LABEL,
    POD_PREFIX, is_mke_part,
};
use crate::tool::{CHECKS_OPERATION, LABEL_OPERATION, TOOLS};

/// The API responses in one part of the output. Each body is followed by its HTTP status and URL.
struct Responses {
    /// The exit status of the client program.
    status: i32,
    all: Vec<(u16, String, Vec<Value>)>,
    /// The last line that is not part of a response.
    other_output: Option<String>,
}

impl Responses {
    fn of(part: &Part) -> Self {
        let (mut all, mut values, mut other_output) = (Vec::new(), Vec::new(), None);
        for line in &part.lines {
            if let Some((status, path)) = status_line(line) {
                all.push((status, path.to_owned(), std::mem::take(&mut values)));
            } else if let Ok(value) = serde_json::from_str(line) {
                values.push(value);
            } else if !line.is_empty() {
                other_output = Some(line.clone());
            }
        }
        Self {
            status: part.status,
            all,
            other_output,
        }
    }

    /// Returns the bodies of successful responses whose request path starts with `path`.
    fn good(&self, path: &str) -> impl Iterator<Item = &Vec<Value>> {
        let good = move |(status, at, _): &&(u16, String, Vec<Value>)| {
            *status == 200 && at.starts_with(path)
        };
        self.all.iter().filter(good).map(|(.., values)| values)
    }

    /// Returns whether a path was requested, and all requests for it succeeded.
    fn has(&self, path: &str) -> bool {
        let asked = self.all.iter().filter(|(_, at, _)| at.starts_with(path));
        let mut statuses = asked.map(|(status, ..)| *status).peekable();
        statuses.peek().is_some() && statuses.all(|status| status == 200)
    }

    /// Deserialises the responses whose request path starts with `path`, flattening arrays.
    fn get<T: for<'de> Deserialize<'de>>(&self, path: &str) -> Vec<T> {
        let items = self.good(path).flatten().flat_map(|value| match value {
            Value::Array(items) => items.as_slice(),
            other => std::slice::from_ref(other),
        });
        items.filter_map(|item| T::deserialize(item).ok()).collect()
    }
}

/// Parses `200 http://localhost/info`.
fn status_line(line: &str) -> Option<(u16, &str)> {
    let (status, address) = line.split_once(' ')?;
    let path = address.strip_prefix("http://localhost")?;
    Some((status.parse().ok()?, path))
}

/// Populates the engine, swarm, MKE and MSR facts.
pub(super) fn engine(facts: &mut Facts, part: &impl Fn(&str) -> Part) {
    let responses = Responses::of(&part("engine"));
    let value: Value = responses
        .get("/info")
        .into_iter()
        .next()
        .unwrap_or_default();
    let text = |pointer: &str| {
        value
            .pointer(pointer)
            .and_then(Value::as_str)
            .filter(|text| !text.is_empty())
    };
    let known = |pointer: &str| text(pointer).map(|text| Known::Is(text.to_owned()));
    let unit = unit(&part("engine-unit"));
    // An interrupted installation may have left the docker CLI without the daemon.
    let installed =
        part("dockerd").status == 0 || unit.get("LoadState").is_some_and(|state| state == "loaded");
    let version = known("/ServerVersion");
    let state = match (&version, installed) {
        (Some(_), _) if responses.has("/containers/json") => EngineState::Running,
        (None, false) => EngineState::Absent,
        _ => EngineState::Silent(why_silent(&responses, &value)),
    };
    // systemd keeps the start time of a removed unit.
    let started = started(&unit).filter(|_| state != EngineState::Absent);
    let times = started.and_then(|started| times(&part("clock"), &unit, started));
    let lists = |key: &str, word: &str| value[key].to_string().contains(word);
    facts.engine = Engine {
        remaps_users: lists("SecurityOptions", "name=userns"),
        has_containerd_store: lists("DriverStatus", "io.containerd.snapshotter"),
        has_edited_settings: !owns_settings(facts)
            && changed_after_start(&part("daemon-json"), times),
        unit: match unit.get("UnitFileState").map(String::as_str) {
            Some("disabled" | "enabled-runtime") => UnitState::Disabled,
            Some("masked" | "masked-runtime") => UnitState::Masked,
            _ => UnitState::Other,
        },
        has_timed_out: matches!(responses.status, 124 | 137),
        is_starting: unit
            .get("ActiveState")
            .is_some_and(|state| state == "activating"),
        needs_restart: state == EngineState::Running && needs_restart(facts, &part, started, times),
        started_at: times.map(|times| times.started),
        age_seconds: times.map(|times| times.now - times.started),
        state,
        version,
        root_dir: text("/DockerRootDir").map(str::to_owned),
        storage_driver: text("/Driver").map(str::to_owned),
        started: started.map(Known::Is),
        has_live_restore: value["LiveRestoreEnabled"] == true,
        proxies: proxies(&value),
        lacks_client: responses.status == 127,
        installed_version: installed_version(&part("installed-engine")),
        rootless_socket: part("rootless-engine").good().first().cloned(),
        foreign: None,
    };
    let pem = |name: &str| part(name).text().filter(|text| !text.is_empty());
    let swarm = Responses::of(&part("swarm"));
    let managers = || remote_managers(&value["Swarm"]["RemoteManagers"]);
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
        has_timed_out: matches!(swarm.status, 124 | 137),
        address: text("/Swarm/NodeAddr").and_then(|address| address.parse().ok()),
        has_autolock: value.pointer("/Swarm/Cluster/Spec/EncryptionConfig/AutoLockManagers")
            == Some(&Value::Bool(true)),
        managers: managers().map(|(node, at, _)| (node, at)).collect(),
        manager_ports: managers().map(|(node, _, port)| (node, port)).collect(),
        has_unloaded_state: part("unloaded-swarm").first() == "yes",
        is_being_restored: part("restoring-swarm").first() == "yes",
        certificate: pem("swarm-certificate"),
        authority: pem("swarm-authority"),
        subnet_size: value
            .pointer("/Swarm/Cluster/SubnetSize")
            .and_then(Value::as_u64),
        data_path_port: value
            .pointer("/Swarm/Cluster/DataPathPort")
            .and_then(|port| u16::try_from(port.as_u64()?).ok())
            // A swarm that is older than the setting reports 0.
            .map(|port| if port == 0 { DATA_PATH_PORT } else { port }),
        address_pools: value
            .pointer("/Swarm/Cluster/DefaultAddrPool")
            .and_then(|pools| serde_json::from_value(pools.clone()).ok())
            .unwrap_or_default(),
    };
    if facts.swarm.is_manager && !(swarm.has("/nodes") && swarm.has("/services")) {
        let error = &mut facts.swarm.error;
        error.get_or_insert_with(|| SWARM_NOT_LISTED.to_owned());
        facts.unknown.insert(
            "the list of nodes and services".to_owned(),
            Cause::Failed(why_unlisted(&swarm)),
        );
    }
    facts.nodes = swarm
        .get("/nodes")
        .into_iter()
        .map(|seen: ApiNode| (seen.id.clone(), seen.into()))
        .collect();
    facts.swarm.is_leader = facts
        .node_id()
        .and_then(|id| facts.nodes.get(id))
        .is_some_and(|node| node.leader);
    let containers: Vec<ApiContainer> = responses.get("/containers/json");
    facts.installers = TOOLS
        .iter()
        .filter_map(|tool| {
            let mut containers = containers.iter();
            let found = containers.find(|one| one.name() == tool.container)?;
            let mut found = found.installer();
            found.running &= found.label(LABEL_OPERATION) != CHECKS_OPERATION;
            Some((tool.container, found))
        })
        .collect();
    facts.mke = mke(&responses, &containers, &swarm, &part("ping"));
    facts.mke.has_controller_volume = !part("controller-volume").good().is_empty();
    if facts.swarm.is_manager {
        facts.mke.license = text("/ProductLicense").map(str::to_owned);
        facts.mke.authorities = ["etcd-authority", "client-authority"].map(pem);
    }
    facts.msr = match facts.engine.state {
        EngineState::Silent(_) => None,
        EngineState::Absent | EngineState::Running => Some(msr(&containers, &part("replica-ping"))),
    };
    facts.certificates = hashes(&part("certificates"));
    let has_mke = facts.mke.proxy_version.is_some();
    facts.unknown.extend(failed_parts(part, has_mke));
}

/// Parses `Docker version 26.1.5+dfsg1, build 411e817`.
fn installed_version(part: &Part) -> Option<String> {
    let line = part.good().first()?.strip_prefix("Docker version ")?;
    Some(line.split_once(',')?.0.to_owned())
}

/// Returns the node id, the address and the port of each manager.
fn remote_managers(list: &Value) -> impl Iterator<Item = (String, String, u16)> {
    list.as_array().into_iter().flatten().filter_map(|one| {
        let (address, port) = one["Addr"].as_str()?.rsplit_once(':')?;
        let node = one["NodeID"].as_str().filter(|id| !id.is_empty())?;
        let address = address.trim_matches(['[', ']']);
        Some((node.to_owned(), address.to_owned(), port.parse().ok()?))
    })
}

fn why_unlisted(swarm: &Responses) -> String {
    let Some((status, path, body)) = swarm.all.iter().find(|(status, ..)| *status >= 400) else {
        return why_failed(
            swarm.status,
            swarm.other_output.as_deref().unwrap_or_default(),
        );
    };
    match body.first().and_then(|body| body["message"].as_str()) {
        Some(message) => format!("status {status} for {path}: {message}"),
        None => format!("status {status} for {path}"),
    }
}

fn why_silent(responses: &Responses, info: &Value) -> String {
    let error = info
        .pointer("/ServerErrors/0")
        .and_then(Value::as_str)
        .map(str::to_owned);
    let refused = responses.all.iter().find(|(status, ..)| *status >= 400);
    match responses.status {
        124 | 137 if responses.has("/info") => "it does not list its containers".to_owned(),
        124 | 137 => "no answer within 20 s".to_owned(),
        127 => "the docker command is missing".to_owned(),
        // curl's exit status for a failed connection.
        7 => "nothing listens on its socket".to_owned(),
        status => error
            .or_else(|| refused.map(|(status, path, _)| format!("status {status} for {path}")))
            .or_else(|| responses.other_output.clone())
            .unwrap_or_else(|| format!("the query ended with status {status}")),
    }
}

/// Returns the engine's start time in microseconds since boot, or since the Unix epoch with OpenRC.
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

/// Seconds since the Unix epoch, measured by the clock of the host.
#[derive(Clone, Copy)]
struct Times {
    now: f64,
    /// The start time of the engine.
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

/// Returns the proxies in the response to `GET /info`, by the names of their variables.
fn proxies(info: &Value) -> BTreeMap<&'static str, String> {
    let keys = [
        ("HTTP_PROXY", "HttpProxy"),
        ("HTTPS_PROXY", "HttpsProxy"),
        ("NO_PROXY", "NoProxy"),
    ];
    let reported = keys.into_iter().filter_map(|(name, key)| {
        let address = configurer::proxy::without_login(info[key].as_str()?);
        Some((name, address.to_owned()))
    });
    reported.collect()
}

fn seconds(text: &str) -> Option<f64> {
    text.trim().parse().ok()
}

/// Returns whether launchpad changed the engine's configuration after the engine started.
///
/// An administrator's edits do not count, and neither does `NeedDaemonReload`: since version 255,
/// systemd sets it for all units when any unit is enabled without a reload.
fn needs_restart(
    facts: &Facts,
    part: &impl Fn(&str) -> Part,
    started: Option<u64>,
    times: Option<Times>,
) -> bool {
    let is_newer = |name| changed_after_start(&part(name), times);
    let owned = &facts.files.owned;
    let has_stale_proxies = match &facts.files.texts.proxy_drop_in {
        Some(text) => owned.owns_file(configurer::proxy::PATH, text) && is_newer("proxy-drop-in"),
        None => owned.engine_with_removed_proxies == started && is_newer("drop-ins"),
    };
    let has_written = owns_settings(facts) || owned.engine_with_old_settings == started;
    has_stale_proxies || has_written && is_newer("daemon-json")
}

/// Returns whether daemon.json is unchanged since launchpad wrote it.
fn owns_settings(facts: &Facts) -> bool {
    let text = facts.files.texts.daemon_json.as_deref();
    text.is_some_and(|text| facts.files.owned.owns_file(facts.paths().daemon_json, text))
}

/// Returns whether a file was modified after the engine started. Future timestamps are ignored,
/// because they must have been set by a different clock.
fn changed_after_start(file: &Part, times: Option<Times>) -> bool {
    let changed = seconds(file.first()).filter(|_| file.status == 0);
    let both = changed.zip(times);
    both.is_some_and(|(changed, times)| changed > times.started && changed <= times.now)
}

/// An item of `GET /nodes`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ApiNode {
    #[serde(rename = "ID")]
    id: String,
    #[serde(default)]
    created_at: String,
    spec: NodeSpec,
    #[serde(default)]
    description: NodeDescription,
    status: NodeStatus,
    manager_status: Option<ManagerStatus>,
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
    platform: NodePlatform,
    engine: NodeEngine,
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "PascalCase")]
struct NodeEngine {
    engine_version: Option<String>,
    labels: Option<BTreeMap<String, String>>,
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
struct ManagerStatus {
    #[serde(default)]
    leader: bool,
    reachability: Option<String>,
}

impl From<ApiNode> for Node {
    fn from(seen: ApiNode) -> Self {
        let manager = seen.manager_status;
        Self {
            hostname: seen.description.hostname,
            platform: seen.description.platform,
            engine_version: seen.description.engine.engine_version.unwrap_or_default(),
            engine_labels: seen.description.engine.labels.unwrap_or_default(),
            created_at: seen.created_at.parse().ok(),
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

/// An item of `GET /containers/json`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ApiContainer {
    id: String,
    names: Vec<String>,
    image: String,
    state: String,
    /// `Up 5 minutes`, `Exited (1) 2 hours ago`.
    #[serde(default)]
    status: String,
    labels: Option<BTreeMap<String, String>>,
    ports: Option<Vec<ApiPort>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ApiPort {
    private_port: u16,
    #[serde(default)]
    public_port: u16,
}

impl ApiContainer {
    fn name(&self) -> &str {
        let first = self.names.first();
        first.map_or("", |name| name.trim_start_matches('/'))
    }

    fn is_running(&self) -> bool {
        self.state == "running"
    }

    fn is_mke_part(&self) -> bool {
        is_mke_part(self.name(), &self.image)
    }

    /// Returns whether the status shows a start within the last ten minutes.
    fn has_just_started(&self) -> bool {
        match self.status.split(' ').collect::<Vec<_>>()[..] {
            ["Up", "Less", ..] | ["Up", "About", "a", ..] | ["Up", _, "second" | "seconds", ..] => {
                true
            }
            ["Up", minutes, "minutes", ..] => {
                minutes.parse().is_ok_and(|minutes: u32| minutes < 10)
            }
            _ => false,
        }
    }

    /// Returns whether the container is a task of an MKE agent service.
    fn is_agent(&self) -> bool {
        MKE_WORKER_AGENTS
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
struct ApiService {
    #[serde(rename = "ID")]
    id: Option<String>,
    spec: ServiceSpec,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ServiceSpec {
    name: String,
    #[serde(default)]
    task_template: Value,
}

impl ApiService {
    fn image(&self) -> Option<&str> {
        self.spec.task_template["ContainerSpec"]["Image"].as_str()
    }
}

fn mke(
    responses: &Responses,
    containers: &[ApiContainer],
    swarm: &Responses,
    ping: &Part,
) -> MkeOnHost {
    // Windows workers run only an agent, whose name depends on how MKE was upgraded.
    let windows_agent = format!("/{MKE_WINDOWS_AGENT_IMAGE}:");
    let is_proxy =
        |one: &ApiContainer| one.name() == MKE_PROXY || one.image.contains(&windows_agent);
    let mut running = containers.iter().filter(|one| one.is_running());
    let agents = running.clone().filter(|one| one.is_agent()).count();
    let kubelet = running.clone().find(|one| one.name() == MKE_KUBELET);
    let proxy = running.find(|one| is_proxy(one));
    // If a tag has moved, the container list shows the image id, but `inspect` still shows the tag.
    let inspected: Option<Value> = responses
        .get(&format!("/containers/{MKE_PROXY}/json"))
        .pop();
    let named = inspected
        .as_ref()
        .and_then(|one| one.pointer("/Config/Image"));
    let named = named.and_then(Value::as_str);
    let mut names: Vec<String> = containers
        .iter()
        .filter(|one| one.is_mke_part() || one.name().starts_with(POD_PREFIX))
        .map(|one| one.name().to_owned())
        .collect();
    names.sort();
    let services: Vec<ApiService> = swarm.get("/services");
    let agent = services
        .iter()
        .find(|one| MKE_MANAGER_AGENTS.contains(&one.spec.name.as_str()));
    let agent_service = agent.and_then(|one| one.id.clone());
    let deployed_version = agent.and_then(ApiService::image).map(tag);
    let has_prefixed_names = services
        .iter()
        .map(|one| one.spec.name.as_str())
        .chain(containers.iter().map(ApiContainer::name))
        .any(|name| name.starts_with(MKE_PREFIX));
    let mut services: Vec<String> = services
        .into_iter()
        .filter(|one| is_mke_part(&one.spec.name, one.image().unwrap_or_default()))
        .map(|one| one.spec.name)
        .collect();
    services.sort();
    MkeOnHost {
        // The exit status of curl if it cannot connect.
        is_port_closed: ping.status == 7,
        proxy_version: proxy.map(|one| tag(named.unwrap_or(&one.image))),
        kubelet_version: kubelet.map(|one| tag(&one.image)),
        is_etcd_stopped: containers
            .iter()
            .any(|one| one.name() == MKE_ETCD && !one.is_running()),
        deployed_version,
        agent_service,
        agents,
        recently_started: containers
            .iter()
            .find(|one| one.is_mke_part() && one.has_just_started())
            .map(|one| one.name().to_owned()),
        containers: names,
        services,
        has_prefixed_names,
        ping: ping
            .good()
            .first()
            .and_then(|line| line.trim().parse().ok()),
        ..MkeOnHost::default()
    }
}

/// Derives the replica's facts from its containers. Containers have no labels before MSR 2.7, so
/// the replica id is taken from the suffix of the container name.
fn msr(containers: &[ApiContainer], ping: &Part) -> MsrOnHost {
    let own = containers.iter();
    let own = own.filter(|one| one.name().starts_with(MSR_PREFIX) && !one.name().contains('.'));
    let store = own.clone().find(|one| one.name().starts_with(MSR_DATABASE));
    let label = |name: &str| store?.labels.as_ref()?.get(name).cloned();
    let named = store.and_then(|one| one.name().rsplit('-').next());
    let replica = label(MSR_REPLICA_LABEL).or(named.map(str::to_owned));
    let nginx = own.clone().find(|one| one.name().starts_with(MSR_NGINX));
    let mut ports = nginx.into_iter().flat_map(|one| one.ports.iter().flatten());
    let port = ports.find(|port| port.private_port == 443 && port.public_port != 0);
    MsrOnHost {
        replica: replica.map(Known::Is),
        version: label(MSR_VERSION_LABEL).or(store.map(|one| tag(&one.image))),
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
