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
use crate::workloads::pin::{
    Hold, LABEL_PIN, LABEL_UNDO, Undo, node_constraint, replica_constraint, replica_label,
};

/// The length of an id in `docker service ls`.
pub(crate) const SHORT_ID: usize = 12;

/// The nodes of the swarm, by their ids.
pub(crate) type Nodes = BTreeMap<String, Node>;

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
    #[serde(skip)]
    pub(crate) storage: StorageNote,
    /// Changes if the owner changes the tasks or their number.
    #[serde(skip)]
    pub(crate) digest: u64,
}

/// What the run has found out about the storage of a service. The managers do not know it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct StorageNote {
    /// Whether a replica on another node would lack something.
    pub(crate) is_local: bool,
    /// The nodes on which the service is held whenever one of them goes down.
    pub(crate) hold: Option<Hold>,
}

/// A mount of a service. Its source may have templates.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Mount {
    #[serde(rename = "Type")]
    pub(crate) kind: String,
    pub(crate) source: String,
    pub(crate) target: String,
    pub(crate) read_only: bool,
    pub(crate) volume_options: Value,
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
    image: String,
    mounts: Vec<Mount>,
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
        let document: Value = serde_json::from_str(json).ok()?;
        let mut parsed = Self::deserialize(&document).ok()?;
        let spec = &document["Spec"];
        let mut hasher = DefaultHasher::new();
        [&without_own_edits(&spec["TaskTemplate"]), &spec["Mode"]].hash(&mut hasher);
        parsed.own_per_node().hash(&mut hasher);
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

    /// Returns the id of the node for whose turn launchpad has pinned the service.
    pub(crate) fn pin(&self) -> Option<&str> {
        self.pin_constraint()?;
        self.spec.labels[LABEL_PIN].as_str()
    }

    pub(crate) fn pin_constraint(&self) -> Option<String> {
        let node = self.spec.labels[LABEL_PIN].as_str()?;
        let forms = [replica_constraint(self.short_id()), node_constraint(node)];
        forms
            .into_iter()
            .find(|form| self.constraints().contains(form))
    }

    /// Returns what launchpad has changed besides the constraints.
    pub(crate) fn undo(&self) -> Option<Undo> {
        serde_json::from_str(self.spec.labels[LABEL_UNDO].as_str()?).ok()
    }

    /// Returns the constraints without the pin.
    pub(crate) fn own_constraints(&self) -> impl Iterator<Item = &String> {
        let pin = self.pin_constraint();
        let all = self.constraints().iter();
        all.filter(move |constraint| Some(*constraint) != pin.as_ref())
    }

    /// Returns whether one of the owner's constraints requires a node label to be `true`.
    pub(crate) fn requires_label(&self, label: &str) -> bool {
        let mut pairs = self.own_constraints().filter_map(|it| it.split_once("=="));
        pairs.any(|(key, value)| {
            key.trim().strip_prefix("node.labels.") == Some(label)
                && value.trim().eq_ignore_ascii_case("true")
        })
    }

    pub(crate) fn image(&self) -> &str {
        &self.spec.task_template.container_spec.image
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

    pub(crate) fn was_rolled_back(&self) -> bool {
        let state = self.update_status["State"].as_str();
        state.is_some_and(|state| state.starts_with("rollback_"))
    }

    /// Returns the fixed ports that it publishes only on the nodes of its tasks.
    pub(crate) fn host_ports(&self) -> impl Iterator<Item = u64> {
        let ports = self.spec.endpoint_spec["Ports"].as_array().into_iter();
        ports
            .flatten()
            .filter(|port| port["PublishMode"] == "host")
            .filter_map(|port| port["PublishedPort"].as_u64().filter(|port| *port > 0))
    }

    /// Returns the maximum number of tasks on one node while one of its nodes is down.
    pub(crate) fn per_node(&self) -> usize {
        match &self.storage.hold {
            Some(hold) if hold.is_one_per_node => 1,
            _ => self.own_per_node(),
        }
    }

    /// Returns the maximum number of tasks on one node, without any pin.
    pub(crate) fn own_per_node(&self) -> usize {
        let stored = self.spec.task_template.placement.max_replicas;
        let replaced = self.pin().and_then(|_| self.undo()?.max_replicas);
        match replaced.unwrap_or(stored) {
            _ if self.host_ports().next().is_some() => 1,
            0 => usize::MAX,
            most => most,
        }
    }

    pub(crate) fn mounts(&self) -> &[Mount] {
        &self.spec.task_template.container_spec.mounts
    }

    /// Returns the paths of the host that its tasks bind-mount.
    pub(crate) fn bind_sources(&self) -> impl Iterator<Item = &str> {
        let binds = self.mounts().iter().filter(|mount| mount.kind == "bind");
        binds.map(|mount| mount.source.as_str())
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
        let is_held_elsewhere = match (&self.storage.hold, self.pin()) {
            (Some(hold), _) => !hold.nodes.contains(id),
            (None, Some(pin)) => {
                pin != id && !node.labels.contains_key(&replica_label(self.short_id()))
            }
            (None, None) => false,
        };
        is_held_elsewhere || self.violated(id, node).is_some()
    }

    /// Returns whether the service could run on a node if that were active, and without any pin.
    pub(crate) fn permits(&self, id: &str, node: &Node) -> bool {
        self.violated(id, node).is_none() && self.supports(node)
    }

    /// Returns a constraint of the owner that is known to exclude a node.
    pub(crate) fn violated(&self, id: &str, node: &Node) -> Option<&String> {
        self.own_constraints()
            .find(|it| satisfies(id, node, it) == Some(false))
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

/// Returns the specification of tasks without the keys that launchpad edits.
pub(crate) fn without_own_edits(template: &Value) -> Value {
    let mut template = template.clone();
    if let Some(placement) = template.get_mut("Placement").and_then(Value::as_object_mut) {
        placement.remove("Constraints");
        placement.remove("MaxReplicas");
    }
    if let Some(template) = template.as_object_mut() {
        template.remove("ForceUpdate");
    }
    template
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
}
