//! The files of an engine on its host. At startup, the engine discards any state whose files are missing.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use crate::engine::image::{Image, Layer};
use crate::engine::names;
use crate::engine::swarm::Request;
use crate::engine::swarm::node::Node;
use crate::files::{Content, Credentials, Errno, Files};
use crate::ids::HostId;
use crate::world::World;

/// The directories in the data root of an engine.
const DIRECTORIES: &[&str] = &[
    "buildkit",
    "containers",
    "network/files",
    "plugins",
    "runtimes",
    "swarm",
    "tmp",
    "volumes",
];

/// The state directories of containerd, which every Linux engine depends on.
const CONTAINERD: &[&str] = &[
    "/var/lib/containerd/io.containerd.metadata.v1.bolt",
    "/run/containerd/io.containerd.runtime.v2.task/moby",
];

/// The layers of the containerd image store.
const SNAPSHOTS: &str = "/var/lib/containerd/io.containerd.snapshotter.v1.overlayfs/snapshots";

/// Root access to the files of a host, with a fixed timestamp for changes.
pub struct Disk<'a> {
    files: &'a mut Files,
    now: Duration,
    root: String,
    who: Credentials,
    is_windows: bool,
    uses_snapshotter: bool,
}

/// Opens the disk of a host. `now` is the time since the start of the fleet.
pub fn disk(world: &mut World, host: HostId, now: Duration) -> Disk<'_> {
    let now = world.wall(host, now);
    let host = &mut world.hosts[host.0];
    Disk {
        root: host.engine.settings.data_root.clone(),
        uses_snapshotter: host.engine.settings.uses_snapshotter && host.windows.is_none(),
        files: &mut host.files,
        now,
        who: Credentials::root(),
        is_windows: host.windows.is_some(),
    }
}

impl Disk<'_> {
    /// Returns a path in the data root.
    pub(crate) fn path(&self, inside: &str) -> String {
        let path = format!("{}/{inside}", self.root);
        match self.is_windows {
            // The directories are named after the storage driver.
            true => path.replace("overlay2", "windowsfilter"),
            false => path,
        }
    }

    /// Returns whether a path exists in the data root.
    pub fn has(&self, inside: &str) -> bool {
        self.files.exists(&self.path(inside))
    }

    /// Returns whether the image store exists.
    pub(crate) fn has_images(&self) -> bool {
        match self.uses_snapshotter {
            true => self.files.exists(SNAPSHOTS),
            false => self.has("image/overlay2"),
        }
    }

    fn layer_directory(&self, layer: &Layer) -> String {
        let digits = names::short(&layer.digest);
        match self.uses_snapshotter {
            true => format!("{SNAPSHOTS}/{digits}"),
            false => self.path(&format!("overlay2/{digits}")),
        }
    }

    /// Creates the directories and files that an engine creates at startup.
    pub(crate) fn lay_out(&mut self, is_old: bool) -> Result<(), Errno> {
        let mut paths = Vec::from_iter(DIRECTORIES.iter().map(|name| self.path(name)));
        paths.extend(match self.uses_snapshotter {
            true => [self.path("rootfs"), SNAPSHOTS.to_owned()],
            false => [self.path("image/overlay2"), self.path("overlay2/l")],
        });
        for path in paths {
            self.files.make_dirs(&path, 0o710, &self.who, self.now)?;
        }
        if self.is_windows {
            return Ok(());
        }
        for path in CONTAINERD {
            self.files.make_dirs(path, 0o711, &self.who, self.now)?;
        }
        if is_old {
            // Before version 24, the engine has its own key, and a directory for trust data of signed images.
            let path = self.path("trust");
            self.files.make_dirs(&path, 0o700, &self.who, self.now)?;
            self.files
                .make_dirs("/etc/docker", 0o755, &self.who, self.now)?;
            if !self.files.exists("/etc/docker/key.json") {
                self.write("/etc/docker/key.json", b"{\"crv\":\"P-256\"}\n")?;
            }
        }
        for name in [
            "containerd",
            "libnetwork",
            "netns",
            "plugins",
            "runtime-runc",
            "swarm",
        ] {
            let path = format!("/run/docker/{name}");
            self.files.make_dirs(&path, 0o700, &self.who, self.now)?;
        }
        self.write("/run/docker/metrics.sock", b"")?;
        Ok(())
    }

    /// Writes the file that records a container's existence.
    pub(crate) fn keep_container(&mut self, id: &str) -> Result<(), Errno> {
        let directory = self.path(&format!("containers/{id}"));
        self.files
            .make_dirs(&directory, 0o710, &self.who, self.now)?;
        self.write(&format!("{directory}/config.v2.json"), b"{}\n")
    }

    /// Writes the file at a container's `HostnamePath`, as the engine does at each start.
    pub(crate) fn keep_host_name(&mut self, id: &str) {
        let path = self.path(&format!("containers/{id}/hostname"));
        // In the simulation, a full disk only prevents the creation of containers.
        let _ = self.write(&path, format!("{}\n", names::short(id)).as_bytes());
    }

    /// Writes the directory of a containerd task.
    pub(crate) fn keep_task(&mut self, directory: &str, pid: u32) -> Result<(), Errno> {
        self.files
            .make_dirs(directory, 0o711, &self.who, self.now)?;
        self.write(&format!("{directory}/init.pid"), pid.to_string().as_bytes())
    }

    /// Removes the directory of a container.
    pub(crate) fn forget_container(&mut self, id: &str) {
        let directory = self.path(&format!("containers/{id}"));
        self.remove(&directory);
    }

    /// Writes layers, which use disk space according to their size.
    pub(crate) fn keep_layers(&mut self, layers: &[Layer]) -> Result<(), Errno> {
        for layer in layers {
            let files = if self.uses_snapshotter { "fs" } else { "diff" };
            let directory = format!("{}/{files}", self.layer_directory(layer));
            self.files
                .make_dirs(&directory, 0o755, &self.who, self.now)?;
            let content = Content::Large {
                size: layer.size,
                seed: 1,
            };
            let path = format!("{directory}/layer");
            self.files
                .write(&path, content, 0o644, &self.who, self.now)?;
        }
        if self.uses_snapshotter {
            return Ok(());
        }
        let marker = self.path("image/overlay2/repositories.json");
        self.write(&marker, b"{}\n")
    }

    /// Removes the directories of layers.
    pub fn forget_layers(&mut self, layers: &[Layer]) {
        for layer in layers {
            let directory = self.layer_directory(layer);
            self.remove(&directory);
        }
    }

    /// Creates the directory of a volume, and returns its path.
    pub(crate) fn make_volume(&mut self, name: &str) -> Result<String, Errno> {
        let path = self.path(&format!("volumes/{name}/_data"));
        self.files.make_dirs(&path, 0o755, &self.who, self.now)?;
        Ok(path)
    }

    pub(crate) fn remove_volume(&mut self, name: &str) {
        let path = self.path(&format!("volumes/{name}"));
        self.remove(&path);
    }

    /// Returns the names of the volumes that have a directory.
    pub(crate) fn volumes(&self) -> Vec<String> {
        let names = self.files.list(&self.path("volumes"), &self.who);
        names.unwrap_or_default()
    }

    /// Writes the swarm state files.
    pub(crate) fn keep_membership(&mut self, node: &Node, request: &Request) -> Result<(), Errno> {
        let directory = self.path("swarm");
        self.files
            .make_dirs(&directory, 0o700, &self.who, self.now)?;
        let raft = node.is_manager.then_some("raft");
        for part in ["certificates", "worker"].into_iter().chain(raft) {
            let path = format!("{directory}/{part}");
            self.files.make_dirs(&path, 0o700, &self.who, self.now)?;
        }
        // The real file lists the managers. Here it links the files with the state of the swarm.
        let own = format!("[{{\"node_id\":\"{}\"}}]\n", node.id);
        self.write(&format!("{directory}/state.json"), own.as_bytes())?;
        let with_port = |address: &str| match address.parse::<IpAddr>() {
            Ok(address) => SocketAddr::new(address, node.port).to_string(),
            Err(_) => address.to_owned(),
        };
        let listen = Some(&*request.listen).filter(|address| !address.is_empty());
        // The real file has no node id. Here it links the files with the state of the swarm.
        let state = format!(
            "{{\"NodeID\":\"{}\",\"ListenAddr\":\"{}\",\"AdvertiseAddr\":\"{}\",\"DataPathAddr\":\"{}\"}}\n",
            node.id,
            with_port(listen.unwrap_or("0.0.0.0")),
            with_port(&node.address),
            request.data_path
        );
        self.write(&format!("{directory}/docker-state.json"), state.as_bytes())
    }

    /// Replaces the only segment of the raft log.
    pub(crate) fn keep_raft_log(&mut self, segment: &[u8]) -> Result<(), Errno> {
        let directory = self.path("swarm/raft/wal-v3-encrypted");
        self.files
            .make_dirs(&directory, 0o700, &self.who, self.now)?;
        self.write(&format!("{directory}/{0:016x}-{0:016x}.wal", 0), segment)
    }

    /// Removes the swarm state files.
    pub(crate) fn forget_membership(&mut self) {
        let directory = self.path("swarm");
        self.remove(&directory);
        // A real `docker swarm leave` also leaves an empty directory.
        let _ = self.files.make_dirs(&directory, 0o700, &self.who, self.now);
    }

    /// Reads any file of the host.
    pub(crate) fn read(&self, path: &str) -> Result<Vec<u8>, Errno> {
        let content = self.files.read(path, &self.who)?;
        Ok(content.whole().to_vec())
    }

    /// Writes any file of the host, with mode 0600.
    pub(crate) fn write(&mut self, path: &str, bytes: &[u8]) -> Result<(), Errno> {
        let content = Content::from(bytes.to_vec());
        self.files.write(path, content, 0o600, &self.who, self.now)
    }

    /// Removes a path recursively, if it exists.
    pub(crate) fn remove(&mut self, path: &str) {
        // Like the real engine, ignore files that cannot be removed.
        let _ = self.files.remove_tree(path, &self.who, self.now);
    }
}

/// Stores the missing layers of an image: all or none. `file` is the path for the error message,
/// relative to the data root.
///
/// # Errors
///
/// Returns the engine's error message if a write fails, for example on a full disk.
pub(crate) fn keep_layers(
    world: &mut World,
    host: HostId,
    image: &Image,
    file: &str,
    now: Duration,
) -> Result<(), String> {
    let layers = world.engine(host).images.missing_layers(image);
    let kept = disk(world, host, now).keep_layers(&layers);
    kept.map_err(|errno| {
        disk(world, host, now).forget_layers(&layers);
        let root = &world.engine(host).settings.data_root;
        cannot(&format!("write {root}/{file}"), errno)
    })
}

/// Formats a file system error as the engine does.
pub fn cannot(what: &str, errno: Errno) -> String {
    let text = errno.to_string();
    let mut letters = text.chars();
    // Go uses the messages of the C library, with a lower-case first letter.
    let text: String = letters
        .next()
        .map(|first| first.to_lowercase().chain(letters).collect())
        .unwrap_or_default();
    format!("{what}: {text}")
}
