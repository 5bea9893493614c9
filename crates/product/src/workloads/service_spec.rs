//! The specification of a service: where its tasks may run, and whether they are replaced.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::net::IpAddr;
use std::time::Duration;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Map, Value};

use crate::facts::{Node, NodePlatform};
use crate::swarm::node_changes::takes_tasks;

/// The length of an id in `docker service ls`.
pub(crate) const SHORT_ID: usize = 12;

/// The nodes of the swarm, by their ids.
pub(crate) type Nodes = BTreeMap<String, Node>;

/// Label of a service that launchpad has pinned, with the id of the node. This is stored data.
pub(crate) const LABEL_PIN: &str = "com.mirantis.launchpad.pin";

/// How long a task may shut down by default, and whenever its engine stops.
pub(crate) const DEFAULT_GRACE_PERIOD: Duration = Duration::from_secs(10);

/// The starts of the names of file systems that several hosts can share.
const NETWORK_FILE_SYSTEMS: &[&str] = &[
    "9p",
    "afs",
    "beegfs",
    "ceph",
    "cifs",
    "gfs2",
    "glusterfs",
    "gpfs",
    "juicefs",
    "lustre",
    "moosefs",
    "nfs",
    "ocfs2",
    "rclone",
    "s3fs",
    "seaweedfs",
    "smb",
    "sshfs",
];

/// The output of `docker service inspect`. The engine omits empty values.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ServiceSpec {
    #[serde(rename = "ID")]
    pub(crate) id: String,
    #[serde(default)]
    pub(crate) version: Version,
    #[serde(default)]
    updated_at: String,
    spec: Spec,
    previous_spec: Option<IgnoredAny>,
    #[serde(default)]
    update_status: Value,
    /// The volumes that all eligible nodes have on shared storage, although the service does not say so.
    #[serde(skip)]
    pub(crate) shared_volumes: Vec<String>,
    /// The node on which a pin holds the service whenever that node goes down.
    #[serde(skip)]
    pub(crate) home: Option<String>,
    /// Changes if the owner changes the tasks or their number.
    #[serde(skip)]
    pub(crate) digest: u64,
}

/// Counts the changes of a service.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Version {
    pub(crate) index: u64,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Spec {
    #[serde(default)]
    labels: Value,
    task_template: Template,
    #[serde(default)]
    endpoint_spec: Value,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Template {
    container_spec: Container,
    placement: Placement,
    restart_policy: RestartPolicy,
    resources: Value,
    networks: Vec<Value>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Container {
    mounts: Vec<Value>,
    healthcheck: Value,
    /// In nanoseconds.
    stop_grace_period: Option<u64>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Placement {
    constraints: Vec<String>,
    platforms: Vec<NodePlatform>,
    max_replicas: usize,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct RestartPolicy {
    pub(crate) condition: Condition,
    /// Zero means no limit.
    pub(crate) max_attempts: usize,
    window: u64,
    /// In nanoseconds.
    delay: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Condition {
    #[default]
    Any,
    OnFailure,
    None,
}

impl ServiceSpec {
    /// Parses one service, and computes its digest.
    pub(crate) fn parse(json: &str) -> Option<Self> {
        let mut document: Value = serde_json::from_str(json).ok()?;
        let mut parsed = Self::deserialize(&document).ok()?;
        let spec = &mut document["Spec"];
        let placement = spec["TaskTemplate"]["Placement"].as_object_mut();
        placement.and_then(|placement| placement.remove("Constraints"));
        let mut hasher = DefaultHasher::new();
        [&spec["TaskTemplate"], &spec["Mode"]].hash(&mut hasher);
        parsed.own_constraints().for_each(|it| it.hash(&mut hasher));
        parsed.digest = hasher.finish();
        Some(parsed)
    }

    /// Returns the id as `docker service ls` shows it.
    pub(crate) fn short_id(&self) -> &str {
        self.id.get(..SHORT_ID).unwrap_or(&self.id)
    }

    /// Returns when the service was created or last changed, by the clock of the leader.
    pub(crate) fn updated_at(&self) -> Option<jiff::Timestamp> {
        self.updated_at.parse().ok()
    }

    pub(crate) fn constraints(&self) -> &[String] {
        &self.spec.task_template.placement.constraints
    }

    /// Returns the id of the node to which launchpad has pinned the service.
    pub(crate) fn pin(&self) -> Option<&str> {
        let node = self.spec.labels[LABEL_PIN].as_str()?;
        self.constraints()
            .contains(&pin_constraint(node))
            .then_some(node)
    }

    /// Returns the constraints without the pin.
    fn own_constraints(&self) -> impl Iterator<Item = &String> {
        let pin = self.pin().map(pin_constraint);
        let all = self.constraints().iter();
        all.filter(move |constraint| Some(*constraint) != pin.as_ref())
    }

    pub(crate) fn restart_policy(&self) -> &RestartPolicy {
        &self.spec.task_template.restart_policy
    }

    /// Names the settings with which the swarm may stop replacing a task, if there are any.
    pub(crate) fn restart_limits(&self) -> Option<String> {
        let policy = self.restart_policy();
        let condition = match policy.condition {
            Condition::Any => None,
            Condition::OnFailure => Some("the restart condition `on-failure`".to_owned()),
            Condition::None => Some("the restart condition `none`".to_owned()),
        };
        let attempts =
            (policy.max_attempts > 0).then(|| format!("`max_attempts: {}`", policy.max_attempts));
        condition
            .into_iter()
            .chain(attempts)
            .reduce(|one, other| format!("{one} or {other}"))
    }

    /// Returns whether a task with so many predecessors in its slot is certain not to be replaced.
    /// A window and an update both reset the count, and the history shows neither.
    pub(crate) fn has_used_attempts(&self, predecessors: usize) -> bool {
        let policy = self.restart_policy();
        let was_updated = self.previous_spec.is_some() || !self.update_status.is_null();
        (1..=predecessors).contains(&policy.max_attempts) && policy.window == 0 && !was_updated
    }

    pub(crate) fn restart_delay(&self) -> Duration {
        Duration::from_nanos(self.restart_policy().delay)
    }

    /// Returns whether a task whose container is stopped gets a replacement in time, however often that one fails.
    pub(crate) fn always_replaces(&self, timeout: Duration) -> bool {
        self.restart_limits().is_none() && self.restart_delay() < timeout
    }

    /// Returns how long the swarm lets a task shut down.
    pub(crate) fn stop_grace_period(&self) -> Duration {
        let period = self.spec.task_template.container_spec.stop_grace_period;
        period.map_or(DEFAULT_GRACE_PERIOD, Duration::from_nanos)
    }

    pub(crate) fn publishes_ports(&self) -> bool {
        self.spec.endpoint_spec["Ports"]
            .as_array()
            .is_some_and(|ports| !ports.is_empty())
    }

    /// Returns whether the service publishes a port through the routing mesh, which is the default.
    pub(crate) fn uses_mesh(&self) -> bool {
        let ports = self.spec.endpoint_spec["Ports"].as_array();
        ports.is_some_and(|ports| ports.iter().any(|port| port["PublishMode"] != "host"))
    }

    /// Returns the ids of the networks of its tasks.
    pub(crate) fn networks(&self) -> impl Iterator<Item = &str> {
        let networks = self.spec.task_template.networks.iter();
        networks.filter_map(|network| network["Target"].as_str())
    }

    /// Returns whether the service defines a health check. Its image can have one, too.
    pub(crate) fn has_health_check(&self) -> bool {
        let test = &self.spec.task_template.container_spec.healthcheck["Test"][0];
        test.as_str().is_some_and(|form| form != "NONE")
    }

    pub(crate) fn has_paused_update(&self) -> bool {
        self.update_status["State"] == "paused"
    }

    /// Returns whether an update or its rollback has stopped after failures, and needs an operator.
    pub(crate) fn is_paused(&self) -> bool {
        self.has_paused_update() || self.update_status["State"] == "rollback_paused"
    }

    pub(crate) fn is_updating(&self) -> bool {
        matches!(
            self.update_status["State"].as_str(),
            Some("updating" | "rollback_started")
        )
    }

    /// Returns the maximum number of tasks on one node.
    pub(crate) fn per_node(&self) -> usize {
        let mut ports = self.spec.endpoint_spec["Ports"]
            .as_array()
            .into_iter()
            .flatten();
        let is_fixed = |port: &Value| {
            port["PublishMode"] == "host" && port["PublishedPort"].as_u64() > Some(0)
        };
        match self.spec.task_template.placement.max_replicas {
            _ if ports.any(is_fixed) => 1,
            0 => usize::MAX,
            most => most,
        }
    }

    pub(crate) fn has_mounts(&self) -> bool {
        !self.mounts().is_empty()
    }

    fn mounts(&self) -> &[Value] {
        &self.spec.task_template.container_spec.mounts
    }

    fn writable_mounts(&self) -> impl Iterator<Item = &Value> {
        self.mounts().iter().filter(|it| it["ReadOnly"] != true)
    }

    /// Returns the named volumes whose data is on the node of a task, and outlives the task.
    pub(crate) fn local_volumes(&self) -> Vec<&str> {
        let mounts = self.mounts().iter();
        mounts.filter_map(|it| self.local_volume(it)).collect()
    }

    /// Returns those of them that the service can write to.
    pub(crate) fn writable_volumes(&self) -> Vec<&str> {
        let mounts = self.writable_mounts();
        mounts.filter_map(|it| self.local_volume(it)).collect()
    }

    fn local_volume<'m>(&self, mount: &'m Value) -> Option<&'m str> {
        let name = mount["Source"].as_str().filter(|name| !name.is_empty())?;
        let driver = &mount["VolumeOptions"]["DriverConfig"];
        let is_new_for_each_task = name.contains(".Task.ID") || name.contains(".Task.Name");
        let is_local = mount["Type"] == "volume"
            && is_local_driver(&driver["Name"], &driver["Options"])
            && driver["Options"]["type"] != "tmpfs"
            && !self.shared_volumes.iter().any(|shared| shared == name);
        (is_local && !is_new_for_each_task).then_some(name)
    }

    /// Returns the directory of the host that a volume of the driver `local` only binds.
    pub(crate) fn directory_of(&self, volume: &str) -> Option<&str> {
        let mount = self.mounts().iter().find(|it| it["Source"] == volume)?;
        let options = &mount["VolumeOptions"]["DriverConfig"]["Options"];
        let is_bind = options["o"].as_str()?.contains("bind");
        is_bind.then_some(options["device"].as_str()?)
    }

    pub(crate) fn writable_bind_sources(&self) -> impl Iterator<Item = &str> {
        bind_sources(self.writable_mounts())
    }

    /// Returns the paths of the host that its tasks bind-mount.
    pub(crate) fn bind_sources(&self) -> impl Iterator<Item = &str> {
        bind_sources(self.mounts().iter())
    }

    /// Returns the ids of the nodes that can run the service while launchpad does not drain them. A
    /// rule that the facts cannot decide counts as satisfied.
    pub(crate) fn eligible<'n>(&self, nodes: &'n Nodes) -> impl Iterator<Item = &'n String> {
        let is_eligible = move |(id, node): &(&String, &Node)| {
            takes_tasks(node) && !self.excludes(id, node) && self.supports(node)
        };
        nodes.iter().filter(is_eligible).map(|(id, _)| id)
    }

    /// Returns whether a constraint or a pin is known to exclude a node.
    pub(crate) fn excludes(&self, id: &str, node: &Node) -> bool {
        let home = self.home.as_deref().or(self.pin());
        home.is_some_and(|home| home != id) || self.violates(id, node)
    }

    /// Returns whether the service could run on a node if that were active, and without any pin.
    pub(crate) fn permits(&self, id: &str, node: &Node) -> bool {
        !self.violates(id, node) && self.supports(node)
    }

    fn violates(&self, id: &str, node: &Node) -> bool {
        self.own_constraints()
            .any(|it| satisfies(id, node, it) == Some(false))
    }

    fn supports(&self, node: &Node) -> bool {
        let platforms = &self.spec.task_template.placement.platforms;
        platforms.is_empty() || platforms.iter().any(|it| runs_on(it, &node.platform))
    }

    /// Names a rule that [`Self::eligible`] cannot evaluate for this node.
    pub(crate) fn unknown_rule(&self, node: &Node) -> Option<&str> {
        let template = &self.spec.task_template;
        let mut constraints = template.placement.constraints.iter().map(String::as_str);
        let reserves = !template.resources["Reservations"]
            .as_object()
            .is_none_or(Map::is_empty);
        constraints
            .find(|one| satisfies("", node, one).is_none())
            .or(reserves.then_some("reservations"))
    }
}

/// Returns the constraint that pins a service to a node.
pub(crate) fn pin_constraint(node: &str) -> String {
    format!("node.id=={node}")
}

fn bind_sources<'m>(mounts: impl Iterator<Item = &'m Value>) -> impl Iterator<Item = &'m str> {
    mounts
        .filter(|mount| mount["Type"] == "bind")
        .filter_map(|mount| mount["Source"].as_str())
}

/// Returns whether a volume with this driver keeps its data on its node.
pub(crate) fn is_local_driver(name: &Value, options: &Value) -> bool {
    let system = options["type"].as_str().unwrap_or_default();
    matches!(name.as_str(), None | Some("local")) && !is_network_file_system(system)
}

/// Any other type counts as local, because a needless pin loses no data.
pub(crate) fn is_network_file_system(kind: &str) -> bool {
    let kind = kind.trim_start_matches("fuse.");
    NETWORK_FILE_SYSTEMS
        .iter()
        .any(|name| kind.starts_with(name))
}

/// Evaluates a placement constraint. Returns `None` if the facts cannot decide it.
fn satisfies(id: &str, node: &Node, constraint: &str) -> Option<bool> {
    let equal = constraint.split_once("==");
    let (key, value) = equal.or_else(|| constraint.split_once("!="))?;
    let (key, value) = (key.trim(), value.trim());
    let own = match key.split_once(".labels.").unwrap_or((key, "")) {
        ("node", label) => node.labels.get(label).map_or("", String::as_str),
        ("node.id", _) => id,
        ("node.hostname", _) => &node.hostname,
        ("node.role", _) if node.is_manager() => "manager",
        ("node.role", _) => "worker",
        ("node.ip", _) if value.parse::<IpAddr>().is_ok() => &node.address,
        // The engine has not described itself yet.
        _ if node.platform.os.is_empty() => return None,
        ("engine", label) => node.engine_labels.get(label).map_or("", String::as_str),
        ("node.platform.os", _) => &node.platform.os,
        ("node.platform.arch", _) => &node.platform.architecture,
        _ => return None,
    };
    Some(own.eq_ignore_ascii_case(value) == equal.is_some())
}

fn runs_on(image: &NodePlatform, node: &NodePlatform) -> bool {
    let fits = |one: &str, other: &str| one.is_empty() || other.is_empty() || one == other;
    fits(&image.os, &node.os) && fits(architecture(image), architecture(node))
}

/// Nodes use the names of the kernel, and images those of Go.
fn architecture(platform: &NodePlatform) -> &str {
    match platform.architecture.as_str() {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::facts::{Availability, NodeRole, NodeState};

    fn spec(template: &Value) -> ServiceSpec {
        ServiceSpec::deserialize(json!({ "ID": "a", "Spec": { "TaskTemplate": template } }))
            .unwrap()
    }

    #[test]
    fn evaluates_platforms_engine_labels_and_addresses() {
        let node = Node {
            hostname: "w1".to_owned(),
            state: NodeState::Ready,
            address: "10.0.0.1".to_owned(),
            role: NodeRole::Worker,
            availability: Availability::Active,
            labels: BTreeMap::new(),
            leader: false,
            reachability: None,
            platform: NodePlatform {
                os: "linux".to_owned(),
                architecture: "x86_64".to_owned(),
            },
            engine_version: String::new(),
            engine_labels: [("disk".to_owned(), "ssd".to_owned())].into(),
            created_at: None,
        };
        let nodes = Nodes::from([("n1".to_owned(), node)]);
        let constraint = |text| json!({ "Constraints": [text] });
        let platform = |os, arch| json!({ "Platforms": [{ "OS": os, "Architecture": arch }] });
        for (placement, eligible, is_known) in [
            (constraint("node.platform.os == windows"), 0, true),
            (constraint("node.platform.arch==x86_64"), 1, true),
            (constraint("engine.labels.disk!=ssd"), 0, true),
            (constraint("node.ip==10.0.0.2"), 0, true),
            (constraint("node.ip==10.9.0.0/24"), 1, false),
            (platform("linux", "amd64"), 1, true),
            (platform("linux", "arm64"), 0, true),
            (platform("windows", ""), 0, true),
        ] {
            let spec = spec(&json!({ "Placement": placement }));

            assert_eq!(spec.eligible(&nodes).count(), eligible, "{placement}");
            assert_eq!(
                spec.unknown_rule(&nodes["n1"]).is_none(),
                is_known,
                "{placement}"
            );
        }
    }

    #[test]
    fn only_named_volumes_on_the_node_are_local() {
        let volume = |name, driver| json!({ "Type": "volume", "Source": name, "VolumeOptions": { "DriverConfig": driver } });
        let mounts = [
            volume("plain", json!(null)),
            volume(
                "share",
                json!({ "Name": "local", "Options": { "type": "nfs4" } }),
            ),
            volume("block", json!({ "Name": "rexray" })),
            json!({ "Type": "volume" }),
            json!({ "Type": "bind", "Source": "/srv" }),
        ];

        let spec = spec(&json!({ "ContainerSpec": { "Mounts": mounts } }));

        assert_eq!(spec.local_volumes(), ["plain"]);
    }
}
