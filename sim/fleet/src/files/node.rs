//! File system nodes: their types, metadata and permissions.

use std::sync::Arc;
use std::time::Duration;

use super::{Content, Credentials};
use crate::name_map::NameMap;

/// A device file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Device {
    /// `/dev/null`.
    Null,
    /// `/dev/zero`.
    Zero,
    /// `/dev/full`.
    Full,
    /// `/dev/urandom`, `/dev/random`.
    Random,
    /// `/dev/tty`, as seen by a process without a controlling terminal.
    Terminal,
    /// `/dev/stdin`.
    Stdin,
    /// `/dev/stdout`.
    Stdout,
    /// `/dev/stderr`.
    Stderr,
}

/// The device files present on every Linux host.
pub(crate) const DEVICES: [(&str, Device); 9] = [
    ("/dev/null", Device::Null),
    ("/dev/zero", Device::Zero),
    ("/dev/full", Device::Full),
    ("/dev/random", Device::Random),
    ("/dev/urandom", Device::Random),
    ("/dev/tty", Device::Terminal),
    ("/dev/stdin", Device::Stdin),
    ("/dev/stdout", Device::Stdout),
    ("/dev/stderr", Device::Stderr),
];

/// The type and content of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Kind {
    /// A directory.
    Directory(NameMap<Arc<Node>>),
    /// A regular file.
    File(Content),
    /// A symbolic link.
    Link(Arc<str>),
    /// A listening Unix socket.
    Socket,
    /// A named pipe.
    Fifo,
    /// A device.
    Device(Device),
}

/// A node of the tree.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Node {
    /// The lower twelve bits of the mode.
    pub mode: u32,
    /// The owner.
    pub uid: u32,
    /// The group.
    pub gid: u32,
    /// The modification time, since the Unix epoch.
    pub modified: Duration,
    /// The inode number.
    pub inode: u64,
    /// The number of hard links; always 1 for a directory.
    pub names: u64,
    /// The type and content.
    pub kind: Kind,
}

/// File metadata, as returned by `stat(2)`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stat {
    /// The lower twelve bits of the mode.
    pub mode: u32,
    /// The owner.
    pub uid: u32,
    /// The group.
    pub gid: u32,
    /// The modification time, since the Unix epoch.
    pub modified: Duration,
    /// The inode number.
    pub inode: u64,
    /// Its length in bytes.
    pub size: u64,
    /// The file type as `ls -l` prints it: `d`, `-`, `l`, `s`, `p` or `c`.
    pub letter: char,
    /// The target of a symbolic link.
    pub target: Option<Arc<str>>,
    /// The number of hard links; for a directory, 2 plus the number of subdirectories.
    pub links: u64,
}

impl Stat {
    /// Returns whether it is a directory.
    pub fn is_directory(&self) -> bool {
        self.letter == 'd'
    }

    /// Returns whether it is a regular file.
    pub fn is_file(&self) -> bool {
        self.letter == '-'
    }
}

/// Requested access, as permission bits of a file mode.
pub(super) const READ: u32 = 4;
pub(super) const WRITE: u32 = 2;
pub(super) const SEARCH: u32 = 1;

impl Node {
    /// Creates an empty directory.
    pub fn directory(mode: u32, uid: u32, gid: u32, modified: Duration, inode: u64) -> Self {
        Self {
            mode,
            uid,
            gid,
            modified,
            inode,
            names: 1,
            kind: Kind::Directory(NameMap::default()),
        }
    }

    /// Returns the node's metadata.
    pub fn stat(&self) -> Stat {
        let (letter, size, target) = match &self.kind {
            Kind::Directory(_) => ('d', 4096, None),
            Kind::File(content) => ('-', content.size(), None),
            Kind::Link(target) => ('l', target.len() as u64, Some(Arc::clone(target))),
            Kind::Socket => ('s', 0, None),
            Kind::Fifo => ('p', 0, None),
            Kind::Device(_) => ('c', 0, None),
        };
        let is_directory = |node: &&Arc<Self>| matches!(node.kind, Kind::Directory(_));
        let links = match &self.kind {
            Kind::Directory(children) => 2 + children.values().filter(is_directory).count() as u64,
            _ => self.names,
        };
        Stat {
            mode: self.mode,
            uid: self.uid,
            gid: self.gid,
            modified: self.modified,
            inode: self.inode,
            size,
            letter,
            target,
            links,
        }
    }

    /// Returns whether `who` has all permissions in `wanted` (`rwx` bits).
    pub fn allows(&self, who: &Credentials, wanted: u32) -> bool {
        if who.uid == 0 {
            let runs = matches!(self.kind, Kind::Directory(_)) || self.mode & 0o111 != 0;
            return wanted & SEARCH == 0 || runs;
        }
        let shift = if self.uid == who.uid {
            6
        } else if self.gid == who.gid || who.groups.contains(&self.gid) {
            3
        } else {
            0
        };
        (self.mode >> shift) & wanted == wanted
    }

    /// Returns the disk usage in bytes, including descendants.
    pub(crate) fn blocks(&self) -> u64 {
        match &self.kind {
            Kind::File(content) => content.size().div_ceil(4096) * 4096,
            Kind::Directory(children) => {
                4096 + children.values().map(|node| node.blocks()).sum::<u64>()
            }
            Kind::Link(_) | Kind::Socket | Kind::Fifo | Kind::Device(_) => 0,
        }
    }
}
