//! Hosts in containers: each container with programs is a small host of its own, with its files,
//! its processes and its name. Only what is mounted it has in common with the host outside.
//!
//! They are no hosts of the fleet: nobody finds them on the network, and they are not listed.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::files::{Credentials, Files, Follow, Kind, Node};
use crate::host::Host;
use crate::ids::HostId;
use crate::process::{Pid, Signal};

/// The first place of a host in a container: no fleet has as many hosts.
const FIRST: usize = 1 << 40;

/// All hosts in containers.
#[derive(Debug, Clone, Default)]
pub struct Insides {
    all: BTreeMap<HostId, Inside>,
    /// How many there ever were.
    made: usize,
}

/// A host in a container.
#[derive(Debug, Clone)]
pub(crate) struct Inside {
    /// The host that it is on; itself if it is gone.
    outside: HostId,
    pub(crate) host: Box<Host>,
    shared: Vec<Shared>,
}

/// A path that both have.
#[derive(Debug, Clone)]
pub(crate) struct Shared {
    /// Where it is outside, without links.
    pub(crate) source: String,
    /// Where it is inside, without links.
    pub(crate) target: String,
    /// What was there when somebody looked last.
    seen: Option<Arc<Node>>,
}

impl Shared {
    /// Shares a path with another one.
    pub(crate) fn new(source: String, target: String) -> Self {
        Self {
            source,
            target,
            seen: None,
        }
    }

    /// Lets the inside see what is outside.
    fn bring_in(&mut self, inside: &mut Files, outside: &Files) {
        let now = outside.shared_node(&self.source);
        let is_same = |seen: &Arc<Node>, now: &Arc<Node>| Arc::ptr_eq(seen, now);
        match (&self.seen, now) {
            (Some(seen), Some(now)) if is_same(seen, &now) => {}
            (_, Some(now)) => {
                inside.share_node(&self.target, Arc::clone(&now));
                self.seen = Some(now);
            }
            // What is gone outside is still mounted.
            (_, None) => {}
        }
    }

    /// Lets the outside see what has changed inside.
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

impl Insides {
    /// Returns whether no container has a host in it.
    pub(crate) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Adds a host in a container of another one.
    pub(crate) fn add(&mut self, outside: HostId, mut host: Host, shared: Vec<Shared>) -> HostId {
        self.made += 1;
        // Numbers of files are those of one host, whoever has made them.
        host.files.number_from(1 << 24 | (self.made as u64) << 32);
        let id = HostId(FIRST + self.made);
        let inside = Inside {
            outside,
            host: Box::new(host),
            shared,
        };
        self.all.insert(id, inside);
        id
    }

    /// Returns whether the first process of a host does something of its own about a signal.
    pub(crate) fn catches(&self, id: HostId, signal: Signal) -> bool {
        let inside = self.all.get(&id);
        let first = inside.and_then(|inside| inside.host.processes.all().get(&Pid(1)));
        first.is_some_and(|process| process.control.catches(signal))
    }

    /// Returns whether a host is one in a container.
    pub(crate) fn has(id: HostId) -> bool {
        id.0 >= FIRST
    }

    /// Returns the host that a host in a container is on; any other is its own.
    pub(crate) fn outside_of(&self, id: HostId) -> HostId {
        self.all.get(&id).map_or(id, |inside| inside.outside)
    }

    /// Takes a host in a container, which sees what is outside now.
    pub(crate) fn take(&mut self, hosts: &[Host], id: HostId) -> Inside {
        let Some(mut inside) = self.all.remove(&id) else {
            // It is gone, and the last of its processes does not know yet.
            return Inside {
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

    /// Puts a host in a container back; the outside sees what has changed.
    pub(crate) fn put_back(&mut self, hosts: &mut [Host], id: HostId, mut inside: Inside) {
        if inside.outside == id {
            return;
        }
        let outside = &mut hosts[inside.outside.0];
        for shared in &mut inside.shared {
            shared.bring_out(&inside.host.files, &mut outside.files);
        }
        self.all.insert(id, inside);
    }

    /// Returns how many there are.
    pub fn count(&self) -> usize {
        self.all.len()
    }

    /// Removes a host in a container. What still runs there ends.
    pub(crate) fn remove(&mut self, id: HostId) {
        if let Some(mut inside) = self.all.remove(&id) {
            inside.host.processes.kill_all();
        }
    }
}

impl Files {
    /// Returns what is at a path without links, to be shared with another tree.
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

    /// Takes over what another tree has at a path, where that is more than an empty directory.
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

    /// Lets a path without links lead to what another tree has.
    fn share_node(&mut self, path: &str, node: Arc<Node>) {
        let before = self.node(path, Follow::No, &Credentials::root());
        let before = before.map_or(0, Node::blocks);
        let after = node.blocks();
        if self.place(path, node).is_ok() {
            // Room was checked where it was taken.
            let _ = self.account(path, before, after);
        }
    }
}
