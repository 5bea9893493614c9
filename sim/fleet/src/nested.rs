//! Nested hosts: a container that runs programs is modelled as a small host with its own files,
//! processes and host name. It shares only its mounts with the outer host.
//!
//! Nested hosts are not listed in the fleet and cannot be reached over the network.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::files::{Credentials, Files, Follow, Kind, Node};
use crate::host::Host;
use crate::ids::HostId;
use crate::process::{Pid, Signal};

/// The start of the ID range of nested hosts, far above the size of any fleet.
const FIRST: usize = 1 << 40;

/// The nested hosts of all containers.
#[derive(Debug, Clone, Default)]
pub struct NestedHosts {
    all: BTreeMap<HostId, NestedHost>,
    /// The number created so far, including removed ones.
    made: usize,
}

#[derive(Debug, Clone)]
pub(crate) struct NestedHost {
    /// The outer host, or the nested host's own ID if it has been removed.
    outside: HostId,
    pub(crate) host: Box<Host>,
    shared: Vec<BindMount>,
}

/// A bind mount from the outer host into a container.
#[derive(Debug, Clone)]
pub(crate) struct BindMount {
    /// The canonical path on the outer host.
    pub(crate) source: String,
    /// The canonical path in the container.
    pub(crate) target: String,
    /// The node as of the last synchronisation.
    seen: Option<Arc<Node>>,
}

impl BindMount {
    pub(crate) fn new(source: String, target: String) -> Self {
        Self {
            source,
            target,
            seen: None,
        }
    }

    /// Propagates changes from the outer host to the container.
    fn bring_in(&mut self, inside: &mut Files, outside: &Files) {
        let now = outside.shared_node(&self.source);
        let is_same = |seen: &Arc<Node>, now: &Arc<Node>| Arc::ptr_eq(seen, now);
        match (&self.seen, now) {
            (Some(seen), Some(now)) if is_same(seen, &now) => {}
            (_, Some(now)) => {
                inside.share_node(&self.target, Arc::clone(&now));
                self.seen = Some(now);
            }
            // A deleted source stays mounted.
            (_, None) => {}
        }
    }

    /// Propagates changes from the container to the outer host.
    fn bring_out(&mut self, inside: &Files, outside: &mut Files) {
        let Some(now) = inside.shared_node(&self.target) else {
            return;
        };
        if self
            .seen
            .as_ref()
            .is_none_or(|seen| !Arc::ptr_eq(seen, &now))
        {
            outside.share_node(&self.source, Arc::clone(&now));
            self.seen = Some(now);
        }
    }
}

impl NestedHosts {
    pub(crate) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Adds a nested host that runs on `outside`.
    pub(crate) fn add(
        &mut self,
        outside: HostId,
        mut host: Host,
        shared: Vec<BindMount>,
    ) -> HostId {
        self.made += 1;
        // Use a separate inode range, because files reach the outer host through bind mounts.
        host.files.number_from(1 << 24 | (self.made as u64) << 32);
        let id = HostId(FIRST + self.made);
        let inside = NestedHost {
            outside,
            host: Box::new(host),
            shared,
        };
        self.all.insert(id, inside);
        id
    }

    /// Returns whether PID 1 of a nested host has a handler for `signal`.
    pub(crate) fn catches(&self, id: HostId, signal: Signal) -> bool {
        let inside = self.all.get(&id);
        let first = inside.and_then(|inside| inside.host.processes.all().get(&Pid(1)));
        first.is_some_and(|process| process.control.catches(signal))
    }

    /// Returns whether `id` is in the range of nested hosts.
    pub(crate) fn has(id: HostId) -> bool {
        id.0 >= FIRST
    }

    /// Returns the outer host of a nested host, or `id` itself for any other host.
    pub(crate) fn outside_of(&self, id: HostId) -> HostId {
        self.all.get(&id).map_or(id, |inside| inside.outside)
    }

    /// Takes a nested host out of the map and updates its bind mounts from the outer host.
    pub(crate) fn take(&mut self, hosts: &[Host], id: HostId) -> NestedHost {
        let Some(mut inside) = self.all.remove(&id) else {
            // The container is gone, but one of its processes has not been stopped yet.
            return NestedHost {
                outside: id,
                host: Box::new(Host::blank("gone")),
                shared: Vec::new(),
            };
        };
        let outside = &hosts[inside.outside.0];
        for shared in &mut inside.shared {
            shared.bring_in(&mut inside.host.files, &outside.files);
        }
        inside
    }

    /// Puts a nested host back and propagates changes in its bind mounts to the outer host.
    pub(crate) fn put_back(&mut self, hosts: &mut [Host], id: HostId, mut inside: NestedHost) {
        if inside.outside == id {
            return;
        }
        let outside = &mut hosts[inside.outside.0];
        for shared in &mut inside.shared {
            shared.bring_out(&inside.host.files, &mut outside.files);
        }
        self.all.insert(id, inside);
    }

    /// Returns the number of nested hosts.
    pub fn count(&self) -> usize {
        self.all.len()
    }

    /// Removes a nested host and kills its processes.
    pub(crate) fn remove(&mut self, id: HostId) {
        if let Some(mut inside) = self.all.remove(&id) {
            inside.host.processes.kill_all();
        }
    }
}

impl Files {
    /// Returns the node at a canonical path, for sharing with another tree.
    fn shared_node(&self, path: &str) -> Option<Arc<Node>> {
        let (directory, name) = crate::files::split(path);
        let parent = self
            .node(directory, Follow::No, &Credentials::root())
            .ok()?;
        match &parent.kind {
            Kind::Directory(children) => children.get(name).map(Arc::clone),
            _ => None,
        }
    }

    /// Places the directory `there` of `other` at `path`. Does nothing unless it is a non-empty directory.
    pub(crate) fn share_from(&mut self, path: &str, other: &Self, there: &str) {
        let node = other.shared_node(there);
        let is_empty = |node: &Arc<Node>| match &node.kind {
            Kind::Directory(children) => children.is_empty(),
            _ => true,
        };
        if let Some(node) = node.filter(|node| !is_empty(node)) {
            self.share_node(path, node);
        }
    }

    /// Places a node of another tree at a canonical path.
    fn share_node(&mut self, path: &str, node: Arc<Node>) {
        let before = self.node(path, Follow::No, &Credentials::root());
        let before = before.map_or(0, Node::blocks);
        let after = node.blocks();
        if self.place(path, node).is_ok() {
            // Free space was already checked when the other tree was written.
            let _ = self.account(path, before, after);
        }
    }
}
