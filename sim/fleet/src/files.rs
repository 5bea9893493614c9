//! The file tree of a host. Trees are copy-on-write and share unchanged nodes, so cloning a tree and
//! comparing it with its clone are cheap.
//!
//! Paths are absolute. Operations take the caller's credentials; UID 0 bypasses permission checks.

mod archive;
mod change;
mod content;
mod errno;
mod link;
mod lookup;
mod node;

pub use archive::{Archive, BadArchive, Member, MemberKind};
pub use content::{Content, Live};
pub use errno::Errno;
pub use lookup::Follow;
pub(crate) use node::DEVICES;
pub use node::{Device, Kind, Node, Stat};

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The name of an account and the ids that its processes run with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Credentials {
    /// The name of the account.
    pub user: String,
    /// The UID.
    pub uid: u32,
    /// The GID of the primary group.
    pub gid: u32,
    /// The GIDs of all groups.
    pub groups: Vec<u32>,
}

impl Credentials {
    /// Returns the credentials of root.
    pub fn root() -> Self {
        Self {
            user: "root".to_owned(),
            uid: 0,
            gid: 0,
            groups: vec![0],
        }
    }
}

/// A mounted file system.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mount {
    /// The mount point.
    pub point: String,
    /// The device (`/dev/vda`, `tmpfs`).
    pub device: String,
    /// The file system type (`ext4`, `tmpfs`).
    pub kind: String,
    /// Its options (`rw,relatime`).
    pub options: String,
    /// The capacity in bytes.
    pub size: u64,
    /// How many bytes are in use.
    pub used: u64,
}

impl Mount {
    /// Returns whether a mount option is set.
    pub fn has(&self, option: &str) -> bool {
        self.options.split(',').any(|one| one == option)
    }

    /// Returns how many bytes are free.
    pub fn free(&self) -> u64 {
        self.size.saturating_sub(self.used)
    }
}

/// A file tree.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Files {
    root: Arc<Node>,
    mounts: Arc<Vec<Mount>>,
    /// The paths of hard-linked files, by inode number.
    linked: Arc<BTreeMap<u64, Vec<String>>>,
    next_inode: u64,
}

impl Default for Files {
    fn default() -> Self {
        Self::new()
    }
}

impl Files {
    /// Creates a tree with a root directory and one file system of 100 GiB.
    pub fn new() -> Self {
        Self {
            root: Arc::new(Node::directory(0o755, 0, 0, Duration::ZERO, 2)),
            mounts: Arc::new(vec![Mount {
                point: "/".to_owned(),
                device: "/dev/vda1".to_owned(),
                kind: "ext4".to_owned(),
                options: "rw,relatime".to_owned(),
                size: 100 << 30,
                used: 0,
            }]),
            linked: Arc::default(),
            next_inode: 11,
        }
    }

    /// Sets the next inode number to allocate.
    pub(crate) fn number_from(&mut self, inode: u64) {
        self.next_inode = inode;
    }

    /// Returns the mounted file systems, in the order in which they were mounted.
    pub fn mounts(&self) -> &[Mount] {
        &self.mounts
    }

    /// Mounts a file system. Existing files under the mount point stay visible.
    pub fn mount(&mut self, mount: Mount) {
        Arc::make_mut(&mut self.mounts).push(mount);
    }

    /// Removes the most recent mount at `point`. Returns whether there was one.
    pub fn unmount(&mut self, point: &str) -> bool {
        let found = self.mounts.iter().rposition(|mount| mount.point == point);
        if let Some(index) = found {
            Arc::make_mut(&mut self.mounts).remove(index);
        }
        found.is_some()
    }

    /// Returns the file system that a path is on.
    pub fn mount_of(&self, path: &str) -> Option<&Mount> {
        self.mount_index(path)
            .and_then(|index| self.mounts.get(index))
    }

    /// Modifies the mount that contains `path`, for example its size or options.
    pub fn change_mount(&mut self, path: &str, change: impl FnOnce(&mut Mount)) {
        if let Some(index) = self.mount_index(path)
            && let Some(mount) = Arc::make_mut(&mut self.mounts).get_mut(index)
        {
            change(mount);
        }
    }

    fn mount_index(&self, path: &str) -> Option<usize> {
        let covers = |point: &str| {
            point == "/"
                || path
                    .strip_prefix(point)
                    .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        let found = self.mounts.iter().enumerate();
        found
            .filter(|(_, mount)| covers(&mount.point))
            .max_by_key(|(index, mount)| (mount.point.len(), *index))
            .map(|(index, _)| index)
    }
}

/// Removes `.`, `..` and repeated slashes from a path, without resolving symlinks.
pub fn normalise(path: &str) -> String {
    let mut parts: Vec<&str> = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => {
                parts.pop();
            }
            part => parts.push(part),
        }
    }
    format!("/{}", parts.join("/"))
}

/// Splits a normalised path into its directory and file name.
pub fn split(path: &str) -> (&str, &str) {
    match path.rsplit_once('/') {
        Some(("", name)) => ("/", name),
        Some((directory, name)) => (directory, name),
        None => ("/", path),
    }
}
