//! Decides whether storage ties a service to its node, and whether a pin can keep it there.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use phase::Failure;

use crate::check_id::CheckId;
use crate::swarm::nodes::activation;
use crate::workloads::model::Workload;
use crate::workloads::read::mounts::{PathKind, may_hold_data};
use crate::workloads::service_spec::ServiceSpec;
use crate::workloads::text::list;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Storage {
    Volume(String),
    /// The source of a bind mount.
    Path(String),
}

/// The storage that a service would leave behind on another node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Tie {
    pub(crate) storage: Vec<Storage>,
    pub(crate) protection: Protection,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Protection {
    /// Its own rules leave it no other node.
    Unneeded,
    Pin,
    Impossible(Obstacle),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Obstacle {
    NoPlacement,
    PausedUpdate,
    /// A constraint applies to all replicas, so it cannot keep each on its own node.
    SlotVolumes,
    /// A pinned task would never start again.
    PausedNode,
}

/// What the hosts have answered, by the id of their node. Anything else is unknown.
#[derive(Debug, Default)]
pub(super) struct Inventory {
    pub(super) paths: BTreeMap<String, BTreeMap<String, PathKind>>,
    pub(super) volumes: BTreeMap<String, BTreeSet<String>>,
}

/// A replicated service that has mounts, and a task on some node.
pub(super) struct Candidate<'a> {
    pub(super) service: &'a Workload,
    pub(super) spec: &'a ServiceSpec,
    /// The nodes of its tasks. Never empty.
    pub(super) homes: Vec<&'a str>,
    /// The other nodes that its rules permit, now or after the plan.
    pub(super) permitted: Vec<&'a str>,
    /// Those of them that take tasks now.
    pub(super) others: Vec<&'a str>,
}

impl Inventory {
    pub(super) fn path(&self, node: &str, path: &str) -> Option<PathKind> {
        self.paths.get(node)?.get(path).copied()
    }

    fn has(&self, node: &str, storage: &Storage) -> Option<bool> {
        match storage {
            Storage::Volume(name) => Some(self.volumes.get(node)?.contains(name)),
            Storage::Path(path) => Some(self.path(node, path)? != PathKind::Absent),
        }
    }
}

impl Candidate<'_> {
    /// `concurrency` is the number of its nodes that may be down at the same time.
    pub(super) fn tie(&self, inventory: &Inventory, concurrency: usize) -> Option<Tie> {
        let (storage, protection) = if self.is_spread() {
            let mut volumes = self.spec.writable_volumes();
            volumes.retain(|name| name.contains(".Task.Slot"));
            let volumes = volumes.into_iter().map(volume).collect();
            // If its tasks fill all its nodes, each can only return to the one that it has left.
            let is_full = |node: &&str| self.tasks_on(node) >= self.spec.per_node();
            if self.permitted.is_empty() && self.homes.iter().all(is_full) && concurrency == 1 {
                (volumes, Protection::Unneeded)
            } else {
                (volumes, Protection::Impossible(Obstacle::SlotVolumes))
            }
        } else if self.permitted.is_empty() {
            (self.written(inventory), Protection::Unneeded)
        } else {
            let mut storage = self.own_data(inventory);
            if storage.is_empty() {
                storage = self.unique(inventory);
            }
            (storage, Protection::Pin)
        };
        (!storage.is_empty()).then_some(Tie {
            storage,
            protection,
        })
    }

    /// Returns whether a pin may apply, so that the hosts have to be asked.
    pub(super) fn may_need_pin(&self) -> bool {
        !self.is_spread() && !self.permitted.is_empty()
    }

    fn is_spread(&self) -> bool {
        self.service.desired > 1 && self.homes.len() > 1
    }

    fn tasks_on(&self, node: &str) -> usize {
        let slots = self.service.slots.values();
        slots
            .filter(|slot| slot.attempt.is_some() && slot.node == node)
            .count()
    }

    /// Returns the local storage of a single replica. Several replicas already work with separate
    /// copies.
    pub(super) fn own_data(&self, inventory: &Inventory) -> Vec<Storage> {
        if self.service.desired > 1 {
            return Vec::new();
        }
        self.written(inventory)
    }

    /// Returns the local storage that it can write to. A path counts unless its host rules that out.
    fn written(&self, inventory: &Inventory) -> Vec<Storage> {
        let is_local = |path: &&str| match inventory.path(self.homes[0], path) {
            Some(kind) => kind == PathKind::Local,
            // Windows paths start with a drive. Shares and named pipes start with two backslashes.
            None => may_hold_data(path) || path.get(1..2) == Some(":"),
        };
        let paths = self.spec.writable_bind_sources().filter(is_local);
        let volumes = self.spec.writable_volumes().into_iter().map(volume);
        volumes.chain(paths.map(path)).collect()
    }

    /// Returns its local volumes and bind sources that no other node is known to have.
    pub(super) fn unconfirmed(&self, inventory: &Inventory) -> Vec<Storage> {
        let volumes = self.spec.local_volumes().into_iter().map(volume);
        let all = volumes.chain(self.spec.bind_sources().map(path));
        let is_elsewhere = |storage: &Storage| {
            let mut others = self.others.iter();
            others.any(|node| inventory.has(node, storage) == Some(true))
        };
        all.filter(|storage| !is_elsewhere(storage)).collect()
    }

    /// Returns the storage that only its own node has. A missing volume is created empty, so it counts
    /// even if a host has not answered. A missing bind source only makes the drain fail.
    fn unique(&self, inventory: &Inventory) -> Vec<Storage> {
        let is_absent = |node: &&str, storage| inventory.has(node, storage) == Some(false);
        let mut unique = Vec::new();
        for storage in &self.unconfirmed(inventory) {
            let is_proven =
                !self.others.is_empty() && self.others.iter().all(|node| is_absent(node, storage));
            if is_proven || matches!(storage, Storage::Volume(_)) {
                unique.push(storage.clone());
            }
        }
        unique
    }
}

fn volume(name: &str) -> Storage {
    Storage::Volume(name.to_owned())
}

fn path(source: &str) -> Storage {
    Storage::Path(source.to_owned())
}

impl Tie {
    pub(crate) fn describe(&self) -> String {
        list(self.storage.iter(), ", ")
    }

    /// Explains why the node with this host name cannot go down.
    pub(crate) fn refusal(&self, obstacle: Obstacle, service: &str, hostname: &str) -> Failure {
        let (reason, cure) = match obstacle {
            Obstacle::NoPlacement => (
                "its specification has no `Placement`, so a temporary constraint could crash \
                 the managers",
                format!(
                    "add the constraint `node.hostname=={hostname}` in the tool that manages the \
                     service"
                ),
            ),
            Obstacle::PausedUpdate => (
                "its update is paused",
                format!(
                    "deploy a corrected service, or run `{}` on a manager",
                    rig::shell::show(["docker", "service", "rollback", service])
                ),
            ),
            Obstacle::SlotVolumes => (
                "each of its replicas has a volume of its own, and they run on several nodes",
                format!(
                    "give the nodes that have the data a label, and run `docker service update \
                     --constraint-add node.labels.LABEL==VALUE --replicas-max-per-node N {}`, \
                     where N is the present number of replicas on each. Then change one worker at \
                     a time, with `--concurrency 1`",
                    rig::shell::show([service])
                ),
            ),
            Obstacle::PausedNode => (
                "its node is paused, and would not get it back",
                format!("run `{}` on a manager", activation(hostname)),
            ),
        };
        let message = format!(
            "the service `{service}` cannot be kept with its data ({}): {reason}",
            self.describe()
        );
        CheckId::LocalVolume.failure(Failure::new(message).hint(cure))
    }
}

impl fmt::Display for Storage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Volume(name) => write!(f, "volume {name}"),
            Self::Path(path) => f.write_str(path),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::workloads::model::Slot;

    const SLOTS: Protection = Protection::Impossible(Obstacle::SlotVolumes);

    /// Judges a service with one task on each of `homes`, which may also run on node c. Node a has
    /// everything, and c has only the volume `common` and the path `/etc/common`.
    fn protection(homes: &[&str], mount: Value) -> Option<Protection> {
        let spec =
            json!({"ID": "s", "Spec": {"TaskTemplate": {"ContainerSpec": {"Mounts": [mount]}}}});
        let spec: ServiceSpec = serde_json::from_value(spec).unwrap();
        let slot = |(index, node): (usize, &&str)| {
            let slot = Slot {
                node: (*node).to_owned(),
                attempt: Some("task".to_owned()),
                ..Slot::default()
            };
            (index.to_string(), slot)
        };
        let service = Workload {
            desired: homes.len(),
            slots: homes.iter().enumerate().map(slot).collect(),
            ..Workload::default()
        };
        let paths =
            |known: [(&str, PathKind); 4]| known.map(|(path, kind)| (path.to_owned(), kind));
        let own = paths([
            ("/srv/own", PathKind::Local),
            ("/etc/common", PathKind::Local),
            ("/mnt/nfs", PathKind::Other),
            ("/dev/ttyUSB0", PathKind::Other),
        ]);
        let other = paths([
            ("/srv/own", PathKind::Absent),
            ("/etc/common", PathKind::Local),
            ("/mnt/nfs", PathKind::Other),
            ("/dev/ttyUSB0", PathKind::Absent),
        ]);
        let inventory = Inventory {
            paths: [("a".to_owned(), own.into()), ("c".to_owned(), other.into())].into(),
            volumes: [("c".to_owned(), ["common".to_owned()].into())].into(),
        };
        let mut homes = homes.to_vec();
        homes.dedup();
        let candidate = Candidate {
            service: &service,
            spec: &spec,
            homes,
            permitted: vec!["c"],
            others: vec!["c"],
        };
        candidate.tie(&inventory, 1).map(|tie| tie.protection)
    }

    #[test]
    fn storage_ties_a_service_only_if_it_would_stay_behind() {
        let mount = |kind, source| json!({"Type": kind, "Source": source});
        let read_only = |kind, source| json!({"Type": kind, "Source": source, "ReadOnly": true});
        let nfs = json!({
            "Type": "volume", "Source": "data",
            "VolumeOptions": {"DriverConfig": {"Options": {"type": "nfs4"}}},
        });
        let pin = Some(Protection::Pin);

        for (homes, mount, expected) in [
            (&["a"][..], mount("volume", "common"), pin),
            (&["a"], mount("bind", "/etc/common"), pin),
            (&["a"], mount("bind", "/unread"), pin),
            (&["a"], mount("bind", "/dev/ttyUSB0"), pin),
            (&["a"], mount("bind", "/mnt/nfs"), None),
            (&["a"], mount("bind", "/var/run/docker.sock"), None),
            (&["a"], mount("volume", ""), None),
            (&["a"], mount("volume", "scratch-{{.Task.ID}}"), None),
            (&["a"], nfs, None),
            (&["a"], read_only("bind", "/etc/common"), None),
            (&["a"], read_only("bind", "/srv/own"), pin),
            (&["a"], read_only("volume", "common"), None),
            (&["a"], read_only("volume", "data"), pin),
            (&["a", "a"], mount("volume", "data"), pin),
            (&["a", "a"], mount("volume", "common"), None),
            (&["a", "a"], mount("bind", "/srv/own"), pin),
            (&["a", "a"], mount("bind", "/etc/common"), None),
            (&["a", "a"], mount("volume", "data-{{.Task.Slot}}"), pin),
            (&["a", "b"], mount("volume", "data"), None),
            (
                &["a", "b"],
                mount("volume", "data-{{.Task.Slot}}"),
                Some(SLOTS),
            ),
        ] {
            let case = format!("{homes:?} {mount}");

            assert_eq!(protection(homes, mount), expected, "{case}");
        }
    }
}
