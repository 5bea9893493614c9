//! Files and directories that a client of `sftp-server` has open.

use std::time::Duration;

use bytes::Bytes;
use russh_sftp::protocol::OpenFlags;

use fleet::files::{Content, Credentials, Errno, Files, Follow, Kind, Stat};
use fleet::host::Host;
use fleet::{Fleet, HostId};

/// The size of the append buffer. Appends are batched because each one copies the whole file.
const KEPT: usize = 4 << 20;
/// The maximum file size.
const LONGEST: u64 = 4 << 30;

pub(super) struct Directory {
    pub(super) path: String,
    names: Vec<String>,
    at: usize,
}

impl Directory {
    /// Creates a handle that lists `.`, `..` and then `names`.
    pub(super) fn new(path: &str, names: Vec<String>) -> Self {
        let own = [".", ".."].map(str::to_owned).into_iter();
        Self {
            path: path.to_owned(),
            names: own.chain(names).collect(),
            at: 0,
        }
    }

    /// Returns up to `most` further names.
    pub(super) fn next(&mut self, most: usize) -> Vec<String> {
        let end = (self.at + most).min(self.names.len());
        let names = self.names[self.at..end].to_vec();
        self.at = end;
        names
    }
}

/// The parameters for opening a file.
pub(super) struct OpenRequest<'a> {
    pub(super) path: &'a str,
    pub(super) flags: OpenFlags,
    /// The mode of a newly created file.
    pub(super) mode: u32,
    /// The host's wall-clock time.
    pub(super) now: Duration,
    /// The time since the start of the fleet.
    pub(super) elapsed: Duration,
}

pub(super) struct OpenFile {
    /// The path, with symlinks resolved.
    pub(super) path: String,
    inode: u64,
    flags: OpenFlags,
    /// For a read-only handle, a snapshot of the content when it was opened.
    content: Option<Content>,
    /// The offset and data of buffered appends.
    kept: Option<(u64, Vec<u8>)>,
}

impl OpenFile {
    /// Opens a file as `open(2)` does.
    ///
    /// # Errors
    ///
    /// Returns the errno of `open(2)`.
    pub(super) fn open(
        host: &mut Host,
        request: &OpenRequest<'_>,
        who: &Credentials,
    ) -> Result<Self, Errno> {
        let (path, flags, mode, now) = (request.path, request.flags, request.mode, request.now);
        let files = &mut host.files;
        let writes = flags.contains(OpenFlags::WRITE) || flags.contains(OpenFlags::APPEND);
        match files.node(path, Follow::Yes, who) {
            Ok(_) if flags.contains(OpenFlags::CREATE | OpenFlags::EXCLUDE) => {
                return Err(Errno::Exists);
            }
            Ok(node) => {
                let reads = flags.contains(OpenFlags::READ) || !writes;
                if reads && !node.allows(who, 4) || writes && !node.allows(who, 2) {
                    return Err(Errno::Access);
                }
                match &node.kind {
                    Kind::Directory(_) => return Err(Errno::IsDirectory),
                    Kind::File(_) => {}
                    // Devices have no content that could be read or written at an offset.
                    _ => return Err(Errno::NoDevice),
                }
                if writes && flags.contains(OpenFlags::TRUNCATE) {
                    files.write(path, Vec::new(), mode, who, now)?;
                }
            }
            Err(Errno::NotFound) if flags.contains(OpenFlags::CREATE) => {
                files.write(path, Vec::new(), mode, who, now)?;
            }
            Err(other) => return Err(other),
        }
        let path = files.resolve(path, Follow::Yes, who)?;
        let inode = files.stat(&path, Follow::No, who)?.inode;
        let content = match writes {
            true => None,
            false => Some(fleet::open::content_now(host, &path, request.elapsed)?),
        };
        Ok(Self {
            path,
            inode,
            flags,
            content,
            kept: None,
        })
    }

    /// Reads up to `length` bytes at `offset`.
    ///
    /// # Errors
    ///
    /// Fails if the file is not open for reading, or no longer exists.
    pub(super) fn read(
        &self,
        fleet: &Fleet,
        host: HostId,
        offset: u64,
        length: u32,
    ) -> Result<Bytes, Errno> {
        let length = usize::try_from(length).unwrap_or(usize::MAX).min(256 << 10);
        if let Some(content) = &self.content {
            return Ok(content.slice(offset, length));
        }
        if !self.flags.contains(OpenFlags::READ) {
            return Err(Errno::Access);
        }
        fleet.host(host, |host| {
            let content = host.files.read(&self.path, &Credentials::root())?;
            Ok(content.slice(offset, length))
        })
    }

    /// Writes `data` at `offset`. Appends are buffered.
    ///
    /// # Errors
    ///
    /// Fails if the file is not open for writing, or on a file system error.
    pub(super) fn write(
        &mut self,
        fleet: &Fleet,
        host: HostId,
        offset: u64,
        data: &[u8],
    ) -> Result<(), Errno> {
        if self.content.is_some() {
            return Err(Errno::Access);
        }
        if let Some((start, kept)) = &mut self.kept
            && *start + kept.len() as u64 == offset
        {
            kept.extend_from_slice(data);
            if kept.len() >= KEPT {
                return self.settle(fleet, host);
            }
            return Ok(());
        }
        self.settle(fleet, host)?;
        let Some(stat) = self.stat(fleet, host) else {
            // The file was removed or replaced, so the data is discarded.
            return Ok(());
        };
        let offset = match self.flags.contains(OpenFlags::APPEND) {
            true => stat.size,
            false => offset,
        };
        if offset == stat.size {
            self.kept = Some((offset, data.to_vec()));
            return Ok(());
        }
        self.put(fleet, host, offset, data)
    }

    /// Flushes buffered appends to the file.
    ///
    /// # Errors
    ///
    /// Fails on a file system error.
    pub(super) fn settle(&mut self, fleet: &Fleet, host: HostId) -> Result<(), Errno> {
        let Some((offset, data)) = self.kept.take() else {
            return Ok(());
        };
        let Some(stat) = self.stat(fleet, host) else {
            return Ok(());
        };
        if stat.size != offset {
            return self.put(fleet, host, offset, &data);
        }
        let now = fleet.time_of(host);
        let root = Credentials::root();
        fleet.host(host, |host| {
            host.files.append(&self.path, &data, 0o644, &root, now)
        })
    }

    /// Returns the file's metadata if the path still refers to the opened inode.
    fn stat(&self, fleet: &Fleet, host: HostId) -> Option<Stat> {
        let root = Credentials::root();
        let stat = fleet.host(host, |host| host.files.stat(&self.path, Follow::No, &root));
        stat.ok().filter(|stat| stat.inode == self.inode)
    }

    /// Writes in the middle of a file, or beyond its end.
    fn put(&self, fleet: &Fleet, host: HostId, offset: u64, data: &[u8]) -> Result<(), Errno> {
        let now = fleet.time_of(host);
        let root = Credentials::root();
        let end = offset
            .checked_add(data.len() as u64)
            .ok_or(Errno::NoSpace)?;
        if end > LONGEST {
            return Err(Errno::NoSpace);
        }
        fleet.host(host, |host| {
            let content = host.files.read(&self.path, &root)?;
            let mut all = content.whole().to_vec();
            let (from, to) = (offset as usize, end as usize);
            if all.len() < to {
                all.resize(to, 0);
            }
            all[from..to].copy_from_slice(data);
            host.files.write(&self.path, all, 0o644, &root, now)
        })
    }
}

/// Sets the size of a file.
///
/// # Errors
///
/// Fails as `truncate(2)` does.
pub(super) fn truncate(
    files: &mut Files,
    path: &str,
    size: u64,
    who: &Credentials,
    now: Duration,
) -> Result<(), Errno> {
    let node = files.node(path, Follow::Yes, who)?;
    if !node.allows(who, 2) {
        return Err(Errno::Access);
    }
    let stat = node.stat();
    if stat.size == size {
        return Ok(());
    }
    if size > LONGEST {
        return Err(Errno::NoSpace);
    }
    let mut all = files.read(path, &Credentials::root())?.whole().to_vec();
    all.resize(size as usize, 0);
    files.write(path, all, stat.mode, who, now)
}
