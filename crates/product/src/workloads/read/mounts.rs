//! Reads which file systems of a Linux host are behind the bind mounts of its containers.

use std::collections::BTreeSet;
use std::time::Duration;

use phase::{Context, Failure, HostId};
use rig::{Command, Effect};
use serde::Deserialize;
use serde_json::Value;

use super::containers;
use crate::run::failure::explain;
use crate::run::{ClusterDomain, Run};
use crate::workloads::service_spec::is_network_file_system;

const READ_MOUNTS: &str = include_str!("read_mounts.sh");

/// Prints the ids of the running containers on one line, and then each in the format `$1`. A
/// container can disappear in between, so the parser judges the errors.
const READ_BINDS: &str = r#"ids=$(docker ps -q) || exit
echo ids $ids
[ -z "$ids" ] || docker inspect --type container --format "$1" $ids 2>&1 || :"#;

const CONTAINER_FORMAT: &str = r#"{"name":{{json .Name}},"pid":{{.State.Pid}},"hostname_file":{{json .HostnamePath}},"mounts":{{json .Mounts}}}"#;

/// The mounts in these directories belong to the kernel, or to one boot, pod or package revision.
const TRANSIENT: &[&str] = &[
    "/dev",
    "/proc",
    "/run",
    "/snap",
    "/sys",
    "/var/run",
    "/var/lib/kubelet/pods",
];

pub(crate) type Paths = BTreeSet<String>;

/// A running container.
#[derive(Deserialize)]
pub(crate) struct Running {
    pub(crate) name: String,
    /// 0 while it restarts.
    pub(super) pid: u32,
    /// The engine writes this file just before it starts the container.
    #[serde(default)]
    pub(crate) hostname_file: String,
    mounts: Option<Vec<Value>>,
}

impl Running {
    /// Returns the directory and the destination of each writable volume whose name the engine has chosen.
    pub(crate) fn anonymous_volumes(&self) -> impl Iterator<Item = (&str, &str)> {
        let is_generated =
            |name: &str| name.len() == 64 && name.bytes().all(|byte| byte.is_ascii_hexdigit());
        let mounts = self.mounts.iter().flatten();
        mounts
            .filter(move |mount| mount["Name"].as_str().is_some_and(is_generated))
            .filter(|mount| mount["RW"] != false)
            .filter_map(|mount| mount["Source"].as_str().zip(mount["Destination"].as_str()))
    }

    /// Returns the source and the destination of each bind mount that may hold data.
    pub(super) fn binds(&self) -> impl Iterator<Item = (&str, &str)> {
        let mounts = self.mounts.iter().flatten();
        mounts
            .filter(|mount| mount["Type"] == "bind")
            .filter_map(|mount| mount["Source"].as_str().zip(mount["Destination"].as_str()))
            .filter(|(source, _)| may_hold_data(source))
    }
}

/// What the source of a bind mount is on a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PathKind {
    Absent,
    /// A directory or a file that only this host can see.
    Local,
    /// A directory or a file on a network file system.
    Remote,
    /// A socket, a pipe or a device.
    Special,
}

/// The file systems of a host, and some of its paths.
#[derive(Default)]
pub(crate) struct MountTable {
    /// The paths of the query, in its order, with symbolic links resolved.
    pub(crate) paths: Vec<String>,
    /// The type of each of them, as the script prints it.
    types: Vec<String>,
    fstab: Paths,
    /// The mount points of network file systems.
    remote: Paths,
    /// The mount points, without automounts that have not succeeded.
    pub(crate) mounted: Paths,
}

impl MountTable {
    /// Reads the table, after triggering the automounts of `paths`.
    pub(crate) async fn read(run: &Run, host: HostId, paths: &Paths) -> Result<Self, Failure> {
        let command = Command::script(READ_MOUNTS, Effect::Read)
            .args(paths)
            .title("read the mounted file systems")
            // The source or the options of a network file system can contain credentials.
            .sensitive_output()
            .timeout(Duration::from_secs(120))
            .elevated();
        let output = run.host(host)?.run(command).await;
        let output =
            output.map_err(|error| explain("cannot read the mounted file systems", &error))?;
        Self::parse(&output.stdout_text())
            .ok_or_else(|| Failure::new("`/proc/mounts` lists no root file system"))
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        let mut table = Self::default();
        for (tag, rest) in text.lines().filter_map(|line| line.split_once(' ')) {
            match (tag, Vec::from_iter(rest.split(' ')).as_slice()) {
                ("path", _) => table.paths.push(rest.to_owned()),
                ("type", _) => table.types.push(rest.to_owned()),
                ("fstab", [source, point]) if !source.starts_with('#') => {
                    table.fstab.insert(unescape(point.trim_end_matches('/')));
                }
                ("mount", [_, point, kind, ..]) if *kind != "autofs" => {
                    table.mounted.insert(unescape(point));
                    if is_network_file_system(kind) {
                        table.remote.insert(unescape(point));
                    }
                }
                _ => {}
            }
        }
        table.mounted.contains("/").then_some(table)
    }

    /// Returns the kind of each path of the query, or `None` if its file system does not answer.
    pub(crate) fn kinds(&self) -> impl Iterator<Item = Option<PathKind>> {
        self.paths.iter().zip(&self.types).map(|(path, kind)| {
            let around = self.mounted.iter().rfind(|point| is_within(path, point));
            let is_remote = around.is_some_and(|point| self.remote.contains(point));
            match kind.as_str() {
                "data" if is_remote => Some(PathKind::Remote),
                "data" => Some(PathKind::Local),
                "special" => Some(PathKind::Special),
                "absent" => Some(PathKind::Absent),
                _ => None,
            }
        })
    }

    /// Returns the mount points of the file systems that the paths give access to.
    pub(crate) fn used(&self) -> Paths {
        let paths = self.paths.iter().filter(|path| may_hold_data(path));
        paths.flat_map(|path| self.behind(path)).cloned().collect()
    }

    /// Returns the mount points of the file systems that one resolved path gives access to.
    pub(super) fn behind(&self, path: &str) -> impl Iterator<Item = &String> {
        let around = self.mounted.iter().rfind(|point| is_within(path, point));
        // A bind mount includes the mounts below it, but only configured ones are meant to return.
        let configured = self.mounted.intersection(&self.fstab);
        let below = configured.filter(move |point| is_within(point, path));
        around.into_iter().chain(below)
    }
}

/// Returns the paths that the running containers of a host bind-mount.
pub(crate) async fn bound_paths(
    cx: &Context<ClusterDomain>,
    host: HostId,
) -> Result<Paths, Failure> {
    Ok(sources(&running(&cx.run, host).await?))
}

pub(super) fn sources(containers: &[Running]) -> Paths {
    let binds = containers.iter().flat_map(Running::binds);
    binds.map(|(source, _)| source.to_owned()).collect()
}

pub(crate) async fn running(run: &Run, host: HostId) -> Result<Vec<Running>, Failure> {
    let command = Command::script(READ_BINDS, Effect::Read).arg(CONTAINER_FORMAT);
    let text = containers::docker(run, host, "read the mounts of the containers", command).await?;
    parse_binds(&text).ok_or_else(|| Failure::new("the engine has not described every container"))
}

fn parse_binds(text: &str) -> Option<Vec<Running>> {
    let mut lines = text.lines();
    let expected = lines
        .next()?
        .strip_prefix("ids")?
        .split_whitespace()
        .count();
    let mut found = Vec::new();
    let mut answers = 0;
    for line in lines {
        if let Ok(container) = serde_json::from_str(line) {
            found.push(container);
            answers += 1;
        } else if line.to_lowercase().contains("no such container") {
            answers += 1;
        }
    }
    (answers == expected).then_some(found)
}

/// Returns whether a bind source can be on a file system that should outlast a reboot. Monitoring agents
/// mount `/`, but do not need all that is below it.
pub(crate) fn may_hold_data(path: &str) -> bool {
    // The kubelet mounts the volumes of each pod, and can have any root directory.
    let is_of_pod = path.contains("/volumes/kubernetes.io~") || path.contains("/volume-subpaths/");
    path.starts_with('/')
        && path != "/"
        && !is_of_pod
        && !TRANSIENT.iter().any(|root| is_within(path, root))
}

/// `directory` has no trailing slash, so only `/` itself is within `/`.
pub(crate) fn is_within(path: &str, directory: &str) -> bool {
    path.strip_prefix(directory)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

pub(super) fn unescape(point: &str) -> String {
    point
        .replace(r"\040", " ")
        .replace(r"\011", "\t")
        .replace(r"\134", r"\")
}

#[cfg(test)]
mod tests {
    use super::*;

    const TABLE: &str = r"fstab nas:/a /srv/media/
fstab #/dev/sdc /srv/usb
mount /dev/sda / ext4 rw 0 0
mount /dev/sdb /mnt xfs rw 0 0
mount systemd-1 /mnt/my\040files autofs rw 0 0
mount nas:/b /mnt/my\040files nfs4 rw 0 0
mount systemd-1 /failed autofs rw 0 0
mount nas:/a /srv/media nfs4 rw 0 0
mount /dev/sdc /srv/usb vfat rw 0 0
mount tmpfs /run tmpfs rw 0 0
mount tmpfs /k/pods/1/volumes/kubernetes.io~secret/a tmpfs rw 0 0";

    #[test]
    fn finds_the_lasting_file_systems_behind_a_path() {
        for (path, expected) in [
            ("/mnt/my files/a", Some("/mnt/my files")),
            ("/mnt/my files2", Some("/mnt")),
            ("/srv", Some("/srv/media")),
            ("/failed", None),
            ("/etc/hosts", None),
            ("/", None),
            ("/run/docker.sock", None),
            ("/k/pods/1/volumes/kubernetes.io~secret/a", None),
        ] {
            let table = MountTable::parse(&format!("path {path}\n{TABLE}")).unwrap();

            assert_eq!(Vec::from_iter(table.used()), expected.as_slice(), "{path}");
        }
    }

    #[test]
    fn only_files_on_a_local_file_system_are_local() {
        for (path, kind, expected) in [
            ("/srv/usb/db", "data", Some(PathKind::Local)),
            ("/srv/media/db", "data", Some(PathKind::Remote)),
            ("/srv/app.sock", "special", Some(PathKind::Special)),
            ("/srv/db", "absent", Some(PathKind::Absent)),
            ("/srv/media/db", "unknown", None),
        ] {
            let table = MountTable::parse(&format!("type {kind}\npath {path}\n{TABLE}")).unwrap();

            assert_eq!(table.kinds().next(), Some(expected), "{path}");
        }
    }

    #[test]
    fn an_incomplete_answer_is_unknown() {
        assert!(MountTable::parse("").is_none());
        assert!(parse_binds("").is_none());
        let first = r#"{"name":"/a","pid":7,"mounts":null}"#;
        let with = |error| parse_binds(&format!("ids a b\n{first}\n{error}"));
        assert!(with("Cannot connect to the Docker daemon").is_none());
        assert!(with("Error: No such container: b").is_some());
    }
}
