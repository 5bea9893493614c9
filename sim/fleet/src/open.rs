//! Opening files of a host as streams.

use std::task::{Context, Poll};
use std::time::Duration;

use crate::engine::mount_info;
use crate::files::{Content, Credentials, Device, Errno, Follow, Kind, Live};
use crate::handle::Fleet;
use crate::host::Host;
use crate::ids::HostId;
use crate::pipe::{Sink, WriteError};
use crate::stream::{Reader, Writer};

/// Opens files on a host on behalf of a user.
#[derive(Debug, Clone, Copy)]
pub struct Opener<'a> {
    /// The fleet.
    pub fleet: &'a Fleet,
    /// The host.
    pub host: HostId,
    /// The credentials for permission checks.
    pub who: &'a Credentials,
    /// The file mode creation mask.
    pub umask: u32,
}

/// How a file is opened for writing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Discard the existing content (`O_TRUNC`).
    Truncate,
    /// Fail if the file exists (`O_EXCL`).
    New,
    /// Write after the existing content (`O_APPEND`).
    Append,
}

/// The result of opening a path.
#[derive(Debug, Clone)]
pub enum Opened<T> {
    /// A stream.
    Stream(T),
    /// The path refers to one of the process's file descriptors, as `/dev/stdout` does.
    Descriptor(u32),
}

impl Opener<'_> {
    /// Opens a file for reading.
    ///
    /// # Errors
    ///
    /// Fails as the system call would.
    pub fn read(&self, path: &str) -> Result<Opened<Reader>, Errno> {
        if let Some(descriptor) = descriptor_of(path) {
            return Ok(Opened::Descriptor(descriptor));
        }
        let now = self.fleet.elapsed();
        let wall = self.fleet.time_of(self.host);
        self.fleet.host(self.host, |host| {
            if let Some(table) = mount_info::of_process(host.engine.containers.values(), path) {
                return Ok(Opened::Stream(Reader::content(Content::from(table))));
            }
            let node = host.files.node(path, Follow::Yes, self.who)?;
            if !node.allows(self.who, 4) {
                return Err(Errno::Access);
            }
            Ok(Opened::Stream(match &node.kind {
                Kind::Directory(_) => Reader::directory(),
                Kind::Device(Device::Null) => Reader::null(),
                Kind::Device(Device::Zero | Device::Full) => Reader::zero(),
                Kind::Device(Device::Random) => {
                    let seed = u64::try_from(wall.as_nanos() % 1_000_003).unwrap_or(0);
                    Reader::content(Content::Large {
                        size: 1 << 30,
                        seed,
                    })
                }
                Kind::Device(Device::Stdin) => return Ok(Opened::Descriptor(0)),
                Kind::Device(Device::Stdout) => return Ok(Opened::Descriptor(1)),
                Kind::Device(Device::Stderr) => return Ok(Opened::Descriptor(2)),
                Kind::File(content) => Reader::content(shown(host, content, now)),
                Kind::Device(Device::Terminal) | Kind::Socket | Kind::Fifo | Kind::Link(_) => {
                    return Err(Errno::NoDevice);
                }
            }))
        })
    }

    /// Opens a file for writing.
    ///
    /// # Errors
    ///
    /// Fails as the system call would.
    pub fn write(&self, path: &str, mode: Mode) -> Result<Opened<Writer>, Errno> {
        if let Some(descriptor) = descriptor_of(path) {
            return Ok(Opened::Descriptor(descriptor));
        }
        let now = self.fleet.time_of(self.host);
        self.fleet.host(self.host, |host| {
            match host.files.node(path, Follow::Yes, self.who) {
                Ok(node) => match &node.kind {
                    Kind::Device(Device::Null | Device::Zero | Device::Random) => {
                        return Ok(Opened::Stream(Writer::null()));
                    }
                    Kind::Device(Device::Full) => return Ok(Opened::Stream(Writer::full())),
                    Kind::Device(Device::Stdin) => return Ok(Opened::Descriptor(0)),
                    Kind::Device(Device::Stdout) => return Ok(Opened::Descriptor(1)),
                    Kind::Device(Device::Stderr) => return Ok(Opened::Descriptor(2)),
                    Kind::Device(Device::Terminal) => return Err(Errno::NoDevice),
                    _ if mode == Mode::New => return Err(Errno::Exists),
                    _ => {}
                },
                Err(Errno::NotFound) => {}
                Err(other) => return Err(other),
            }
            let bits = 0o666 & !self.umask;
            match mode {
                Mode::Append => host.files.append(path, b"", bits, self.who, now)?,
                Mode::Truncate | Mode::New => {
                    host.files.write(path, Vec::new(), bits, self.who, now)?;
                }
            }
            let path = host.files.resolve(path, Follow::Yes, self.who)?;
            let inode = host.files.stat(&path, Follow::No, self.who)?.inode;
            Ok(Opened::Stream(Writer::new(OpenFile {
                fleet: self.fleet.clone(),
                host: self.host,
                path,
                inode,
            })))
        })
    }

    /// Reads the content of a file.
    ///
    /// # Errors
    ///
    /// Fails as the system calls would.
    pub fn content(&self, path: &str) -> Result<Content, Errno> {
        let now = self.fleet.elapsed();
        self.fleet.host(self.host, |host| {
            let node = host.files.node(path, Follow::Yes, self.who)?;
            if matches!(node.kind, Kind::Device(_)) && node.allows(self.who, 4) {
                return Ok(Content::from(Vec::new()));
            }
            let content = host.files.read(path, self.who)?;
            Ok(shown(host, &content, now))
        })
    }
}

#[derive(Debug)]
struct OpenFile {
    fleet: Fleet,
    host: HostId,
    /// Its canonical path.
    path: String,
    inode: u64,
}

impl Sink for OpenFile {
    /// Appends to the file. Discards the data if the file has been removed or replaced since it was opened.
    fn poll_write(&self, _: &Context<'_>, bytes: &[u8]) -> Poll<Result<usize, WriteError>> {
        let now = self.fleet.time_of(self.host);
        let root = Credentials::root();
        let written = self.fleet.host(self.host, |host| {
            match host.files.stat(&self.path, Follow::No, &root) {
                Ok(stat) if stat.inode == self.inode => {
                    host.files.append(&self.path, bytes, 0o644, &root, now)
                }
                _ => Ok(()),
            }
        });
        Poll::Ready(written.map(|()| bytes.len()).map_err(WriteError::Errno))
    }

    /// Sets the content without copying it, if the file is empty.
    fn take(&self, content: &Content) -> Result<bool, WriteError> {
        let now = self.fleet.time_of(self.host);
        let root = Credentials::root();
        self.fleet.host(self.host, |host| {
            match host.files.stat(&self.path, Follow::No, &root) {
                Ok(stat) if stat.inode == self.inode && stat.size == 0 => host
                    .files
                    .write(&self.path, content.clone(), 0o644, &root, now)
                    .map(|()| true)
                    .map_err(WriteError::Errno),
                _ => Ok(false),
            }
        })
    }
}

/// Reads a file without permission checks. `now` is the time since the start of the fleet.
///
/// # Errors
///
/// Fails if `path` is not a file.
pub fn content_now(host: &Host, path: &str, now: Duration) -> Result<Content, Errno> {
    let content = host.files.read(path, &Credentials::root())?;
    Ok(shown(host, &content, now))
}

/// Returns the file descriptor that a path such as `/dev/fd/3` refers to.
fn descriptor_of(path: &str) -> Option<u32> {
    let number = path
        .strip_prefix("/dev/fd/")
        .or_else(|| path.strip_prefix("/proc/self/fd/"));
    match path {
        "/dev/stdin" => Some(0),
        "/dev/stdout" => Some(1),
        "/dev/stderr" => Some(2),
        _ => number?.parse().ok(),
    }
}

/// Generates the current content of a `/proc` file. Other content is returned unchanged.
fn shown(host: &Host, content: &Content, now: Duration) -> Content {
    match content {
        Content::Live(Live::HostName) => Content::from(format!("{}\n", host.host_name())),
        Content::Live(Live::Kernel) => Content::from(format!("{}\n", host.hardware.kernel.release)),
        Content::Live(Live::BootId) => Content::from(format!("{}\n", host.boot_id)),
        Content::Live(Live::Uptime) => {
            let up = now.as_secs_f64() - host.booted;
            Content::from(format!("{up:.2} {up:.2}\n"))
        }
        Content::Live(Live::Mounts) => {
            let lines = host.files.mounts().iter().map(|mount| {
                format!(
                    "{} {} {} {} 0 0\n",
                    mount.device, mount.point, mount.kind, mount.options
                )
            });
            Content::from(lines.collect::<String>())
        }
        Content::Live(Live::MountInfo) => Content::from(mount_info::of_host(&host.files)),
        Content::Live(Live::MemInfo) => {
            let total = host.hardware.memory_kib;
            Content::from(format!(
                "MemTotal:       {total:8} kB\nMemFree:        {:8} kB\nMemAvailable:   {:8} kB\n\
                 Buffers:        {:8} kB\nCached:         {:8} kB\nSwapTotal:             0 kB\n\
                 SwapFree:              0 kB\n",
                total / 10 * 7,
                total / 10 * 9,
                total / 100,
                total / 10 * 2
            ))
        }
        Content::Live(Live::CpuInfo) => {
            let one = |number: u32| {
                format!(
                    "processor\t: {number}\nvendor_id\t: AuthenticAMD\nmodel name\t: AMD EPYC\n\
                     cpu cores\t: {}\n\n",
                    host.hardware.processors
                )
            };
            Content::from((0..host.hardware.processors).map(one).collect::<String>())
        }
        Content::Live(Live::LoadAverage) => Content::from("0.08 0.03 0.01 1/120 1200\n"),
        content => content.clone(),
    }
}
