//! Decides what a mount means for the data of a service. A doubtful mount counts as data, because a
//! needless pin loses nothing.

use std::collections::BTreeMap;
use std::fmt;

use serde_json::Value;

use crate::tool::names::{MKE_VOLUMES, MSR_DATABASE_VOLUME, MSR_METADATA_VOLUMES, MSR_REGISTRY};
use crate::workloads::read::mounts::{PathKind, is_within};
use crate::workloads::service_spec::{Mount, is_network_file_system};

/// Parts of the names of volume drivers whose volumes every node can reach.
const SHARED_DRIVERS: &[&str] = &[
    "azurefile",
    "ceph",
    "cifs",
    "cloudstor",
    "gluster",
    "hetzner",
    "juicefs",
    "linstor",
    "moosefs",
    "netapp",
    "nfs",
    "portworx",
    "pxd",
    "rbd",
    "rclone",
    "rexray",
    "s3fs",
    "seaweedfs",
    "sshfs",
    "storageos",
    "trident",
    "vsphere",
];

/// Directories and files that belong to the operating system, with all that is below them.
const SYSTEM_PATHS: &[&str] = &[
    "/bin",
    "/boot",
    "/dev",
    "/etc/ca-certificates",
    "/etc/docker",
    "/etc/fstab",
    "/etc/group",
    "/etc/gshadow",
    "/etc/hostname",
    "/etc/hosts",
    "/etc/localtime",
    "/etc/machine-id",
    "/etc/mtab",
    "/etc/nsswitch.conf",
    "/etc/os-release",
    "/etc/passwd",
    "/etc/pki/ca-trust",
    "/etc/pki/tls/certs",
    "/etc/resolv.conf",
    "/etc/shadow",
    "/etc/ssl/certs",
    "/etc/timezone",
    "/lib",
    "/lib32",
    "/lib64",
    "/libx32",
    "/proc",
    "/run",
    "/sbin",
    "/sys",
    "/tmp",
    "/var/lib/dbus/machine-id",
    "/var/log",
    "/var/run",
];

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Storage {
    Volume(String),
    /// The source of a bind mount.
    Path(String),
    /// An anonymous volume, by its path in the container.
    Anonymous(String),
    Image(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Class {
    /// The service writes to it, and only its node has it.
    Data,
    /// The same, but the service only reads it.
    Input,
    /// Every node that has it sees the same content.
    Shared,
    /// It belongs to the host, the engine, MKE or MSR.
    System,
    /// The operator has said that it may be lost.
    Disposable,
    /// It has data, and every new task loses it.
    Unprotectable,
}

/// The storage behind one mount of one replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Piece {
    /// The id of the replica's node.
    pub(crate) node: String,
    pub(crate) storage: Storage,
    pub(crate) class: Class,
    /// The source as the service has it, if each slot has its own.
    pub(crate) slot_template: Option<String>,
    /// The directory of the host that a volume only binds.
    pub(crate) directory: Option<String>,
    /// Whether it is a volume that is shared only because it was created so on this host.
    pub(crate) is_shared_by_host: bool,
}

/// A replica, with the values of its templates.
pub(crate) struct Replica<'a> {
    pub(crate) service: &'a str,
    pub(crate) service_id: &'a str,
    pub(crate) node: &'a str,
    pub(crate) hostname: &'a str,
    pub(crate) slot: &'a str,
}

/// What one host has answered. Anything else is unknown.
#[derive(Debug, Clone, Default)]
pub(crate) struct Stock {
    /// The engine's data directory.
    pub(crate) engine_directory: String,
    /// `None` for a volume that does not exist.
    pub(crate) volumes: BTreeMap<String, Option<Volume>>,
    /// The kind of each path, and the path without symbolic links.
    pub(crate) paths: BTreeMap<String, (PathKind, String)>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Volume {
    pub(crate) is_shared: bool,
    pub(crate) is_blocker: bool,
    pub(crate) directory: String,
    /// By the clock of its host.
    pub(crate) created_at: Option<jiff::Timestamp>,
}

/// Classifies a mount. Returns `None` if it has no content before or after its task. Only the task's
/// container shows whether an anonymous volume is in use; see [`classify_anonymous`].
pub(crate) fn classify(
    mount: &Mount,
    replica: &Replica<'_>,
    stock: &Stock,
    disposable: &[String],
) -> Option<Piece> {
    let driver = &mount.volume_options["DriverConfig"];
    let options = &driver["Options"];
    let is_per_task = [".Task.ID", ".Task.Name"].map(|key| mount.source.contains(key));
    if mount.source.is_empty() || is_per_task.contains(&true) || options["type"] == "tmpfs" {
        return None;
    }
    let source = replica.expand(&mount.source);
    let binds = options["o"].as_str().is_some_and(|it| it.contains("bind"));
    let directory = options["device"].as_str().filter(|_| binds);
    let (class, storage) = match mount.kind.as_str() {
        "bind" => (stock.class_of_path(&source), Storage::Path(source)),
        "volume" => {
            let class = stock.class_of_volume(&source, driver, directory);
            (class, Storage::Volume(source))
        }
        _ => return None,
    };
    let names = [storage.name(), &mount.source];
    let names = names.into_iter().chain(directory);
    let may_be_lost = is_disposable(disposable, replica.service, &mount.target, names);
    let class = match class {
        Class::Data if may_be_lost => Class::Disposable,
        Class::Data if mount.read_only => Class::Input,
        other => other,
    };
    let is_per_slot = mount.source.contains(".Task.Slot");
    let is_declared = directory.is_some() || is_shared_driver(&driver["Name"], options);
    Some(Piece {
        slot_template: is_per_slot.then(|| mount.source.clone()),
        directory: directory.map(str::to_owned),
        is_shared_by_host: class == Class::Shared && mount.kind == "volume" && !is_declared,
        ..Piece::new(replica.node, storage, class)
    })
}

/// Classifies an anonymous volume in which the only replica of a service has written files.
pub(crate) fn classify_anonymous(
    service: &str,
    node: &str,
    target: &str,
    disposable: &[String],
) -> Piece {
    let class = if is_disposable(disposable, service, target, []) {
        Class::Disposable
    } else {
        Class::Unprotectable
    };
    Piece::new(node, Storage::Anonymous(target.to_owned()), class)
}

fn is_disposable<'a>(
    disposable: &[String],
    service: &str,
    target: &str,
    names: impl IntoIterator<Item = &'a str>,
) -> bool {
    let covers = |entry: &str, name: &str| {
        is_within(name.trim_end_matches('/'), entry.trim_end_matches('/'))
    };
    let names: Vec<&str> = names.into_iter().collect();
    disposable.iter().any(|entry| {
        let inner = entry.strip_prefix(service);
        let inner = inner.and_then(|rest| rest.strip_prefix(':'));
        entry == service
            || inner.is_some_and(|path| covers(path, target))
            || names.iter().any(|name| covers(entry, name))
    })
}

/// Returns whether a volume with this driver keeps its content outside its node.
pub(crate) fn is_shared_driver(name: &Value, options: &Value) -> bool {
    let name = name.as_str().unwrap_or_default();
    SHARED_DRIVERS.iter().any(|part| name.contains(part))
        || options["type"].as_str().is_some_and(is_network_file_system)
}

impl Piece {
    pub(crate) fn new(node: &str, storage: Storage, class: Class) -> Self {
        Self {
            node: node.to_owned(),
            storage,
            class,
            slot_template: None,
            directory: None,
            is_shared_by_host: false,
        }
    }
}

impl Stock {
    fn class_of_volume(&self, name: &str, driver: &Value, directory: Option<&str>) -> Class {
        let msr = [MSR_DATABASE_VOLUME, MSR_REGISTRY];
        let mut msr = msr.iter().chain(MSR_METADATA_VOLUMES);
        if MKE_VOLUMES.contains(&name) || msr.any(|prefix| name.starts_with(prefix)) {
            return Class::System;
        }
        // The engine ignores the options of a service if the volume exists.
        let existing = self.volumes.get(name).and_then(Option::as_ref);
        let is_shared = match existing.filter(|volume| !volume.is_blocker) {
            Some(volume) => volume.is_shared,
            None => is_shared_driver(&driver["Name"], &driver["Options"]),
        };
        if is_shared {
            return Class::Shared;
        }
        directory.map_or(Class::Data, |path| self.class_of_path(path))
    }

    fn class_of_path(&self, path: &str) -> Class {
        // Windows has its named pipes and its shares below two backslashes.
        if path.starts_with(r"\\.\pipe\") || self.is_system(path) {
            return Class::System;
        } else if path.starts_with(r"\\") {
            return Class::Shared;
        }
        match self.paths.get(path) {
            Some((PathKind::Special, _)) => Class::System,
            Some((PathKind::Remote, _)) => Class::Shared,
            Some((PathKind::Local, real)) if self.is_system(real) => Class::System,
            Some((PathKind::Local | PathKind::Absent, _)) | None => Class::Data,
        }
    }

    fn is_system(&self, path: &str) -> bool {
        let path = path.trim_end_matches('/');
        let engine = self.engine_directory.trim_end_matches('/');
        ["", "/etc"].contains(&path)
            || SYSTEM_PATHS.iter().any(|root| is_within(path, root))
            || is_within(path, "/usr") && !is_within(path, "/usr/local")
            || !engine.is_empty() && (is_within(path, engine) || is_within(engine, path))
    }

    /// Returns whether the host has a volume or a path. A blocker only has the name of a volume.
    pub(crate) fn has(&self, storage: &Storage) -> Option<bool> {
        match storage {
            Storage::Volume(name) => {
                let volume = self.volumes.get(name)?.as_ref();
                Some(volume.is_some_and(|volume| !volume.is_blocker))
            }
            Storage::Path(path) => Some(self.paths.get(path)?.0 != PathKind::Absent),
            Storage::Anonymous(_) | Storage::Image(_) => None,
        }
    }
}

impl Replica<'_> {
    /// Replaces the templates whose values are known, and keeps the others.
    fn expand(&self, text: &str) -> String {
        let mut parts = text.split("{{");
        let mut expanded = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let (key, rest) = part.split_once("}}").unwrap_or_default();
            let value = match key.trim() {
                ".Service.Name" => self.service,
                ".Service.ID" => self.service_id,
                ".Node.ID" => self.node,
                ".Node.Hostname" => self.hostname,
                ".Task.Slot" => self.slot,
                _ => "",
            };
            if value.is_empty() {
                expanded.extend(["{{", part]);
            } else {
                expanded.extend([value, rest]);
            }
        }
        expanded
    }
}

impl Storage {
    /// Returns the volume or the path with a name that [`Self::name`] has returned.
    pub(crate) fn named(name: &str) -> Self {
        if name.contains(['/', '\\']) {
            Self::Path(name.to_owned())
        } else {
            Self::Volume(name.to_owned())
        }
    }

    pub(crate) fn name(&self) -> &str {
        let (Self::Volume(name) | Self::Path(name) | Self::Anonymous(name) | Self::Image(name)) =
            self;
        name
    }

    /// Returns whether its name has a template that launchpad cannot expand.
    pub(crate) fn is_unresolved(&self) -> bool {
        self.name().contains("{{")
    }
}

impl fmt::Display for Storage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Volume(name) => write!(f, "volume {name}"),
            Self::Path(path) => f.write_str(path),
            Self::Anonymous(target) => write!(f, "anonymous volume at {target}"),
            Self::Image(name) => write!(f, "image {name}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::Class::{Data, Disposable, Input, Shared, System};
    use super::*;

    const REPLICA: Replica<'_> = Replica {
        service: "shop_db",
        service_id: "s1",
        node: "n1",
        hostname: "w1",
        slot: "2",
    };

    fn piece(mount: Value, disposable: &[&str]) -> Option<Piece> {
        let path = |name: &str, kind, real: &str| (name.to_owned(), (kind, real.to_owned()));
        let volume = |name: &str, is_shared| {
            let volume = Volume {
                is_shared,
                ..Volume::default()
            };
            (name.to_owned(), Some(volume))
        };
        let stock = Stock {
            engine_directory: "/var/lib/docker".to_owned(),
            volumes: [volume("created-shared", true), volume("stale", false)].into(),
            paths: [
                path("/mnt/nfs", PathKind::Remote, "/mnt/nfs"),
                path("/srv/app.sock", PathKind::Special, "/srv/app.sock"),
                path("/srv/zone", PathKind::Local, "/usr/share/zoneinfo/UTC"),
            ]
            .into(),
        };
        let disposable: Vec<String> = disposable.iter().map(ToString::to_string).collect();
        let mount = serde_json::from_value(mount).unwrap();
        classify(&mount, &REPLICA, &stock, &disposable)
    }

    fn bind(source: &str) -> Value {
        json!({"Type": "bind", "Source": source, "Target": "/data"})
    }

    fn volume(name: &str, driver: Value) -> Value {
        let options = json!({"DriverConfig": driver});
        json!({"Type": "volume", "Source": name, "Target": "/data", "VolumeOptions": options})
    }

    #[test]
    fn classifies_bind_sources() {
        for (class, sources) in [
            (
                Data,
                "/srv/db /etc/gitlab /usr/local/pg /library /var/lib/mysql",
            ),
            (Data, r"C:\data /var/logs /home/ops/.ssh"),
            (Shared, r"/mnt/nfs \\nas\share"),
            (System, "/ /etc /etc/ /etc/localtime /etc/ssl/certs/ca.pem"),
            (
                System,
                "/var/run/docker.sock /srv/app.sock /srv/zone /tmp/x",
            ),
            (System, "/var /var/lib/docker/volumes /usr/share /lib64"),
            (
                System,
                r"/var/log/nginx /dev/ttyUSB0 \\.\pipe\docker_engine",
            ),
        ] {
            for source in sources.split(' ') {
                assert_eq!(piece(bind(source), &[]).unwrap().class, class, "{source}");
            }
        }
    }

    #[test]
    fn classifies_volumes() {
        let nfs = json!({"Options": {"type": "nfs4"}});
        let bound = |path| json!({"Options": {"type": "none", "o": "bind", "device": path}});
        let read_only = json!({"Type": "volume", "Source": "pages", "ReadOnly": true});
        for (mount, expected) in [
            (volume("data", json!(null)), Some(Data)),
            (volume("data", json!({"Name": "local-persist"})), Some(Data)),
            (volume("data", bound("/srv/db")), Some(Data)),
            (volume("stale", nfs.clone()), Some(Data)),
            (read_only, Some(Input)),
            (volume("data", nfs), Some(Shared)),
            (volume("data", json!({"Name": "rexray/ebs"})), Some(Shared)),
            (volume("data", bound("/mnt/nfs")), Some(Shared)),
            (volume("created-shared", json!(null)), Some(Shared)),
            (volume(MKE_VOLUMES[0], json!(null)), Some(System)),
            (volume("", json!(null)), None),
            (volume("scratch-{{.Task.ID}}", json!(null)), None),
            (json!({"Type": "tmpfs", "Target": "/tmp"}), None),
            (json!({"Type": "cluster", "Source": "csi"}), None),
        ] {
            let class = piece(mount.clone(), &[]).map(|piece| piece.class);

            assert_eq!(class, expected, "{mount}");
        }
    }

    #[test]
    fn expands_the_templates_whose_values_are_known() {
        let source = "/srv/{{.Service.Name}}/{{ .Task.Slot }}-{{.Node.Hostname}}/{{.Other}}";

        let piece = piece(bind(source), &[]).unwrap();

        assert_eq!(piece.storage.name(), "/srv/shop_db/2-w1/{{.Other}}");
        assert_eq!(piece.slot_template.as_deref(), Some(source));
    }

    #[test]
    fn only_the_named_storage_is_disposable() {
        for (mount, entry, expected) in [
            (bind("/srv/db"), "shop_db", Disposable),
            (bind("/srv/db"), "/srv/", Disposable),
            (bind("/srv/db"), "shop_db:/data", Disposable),
            (volume("cache", json!(null)), "cache", Disposable),
            (bind("/srv/db"), "shop", Data),
            (bind("/srv/db"), "/srv/d", Data),
            (bind("/srv/db"), "/data", Data),
            (bind("/srv/db"), "shop_web:/data", Data),
            (volume("cache2", json!(null)), "cache", Data),
        ] {
            assert_eq!(piece(mount, &[entry]).unwrap().class, expected, "{entry}");
        }
    }
}
