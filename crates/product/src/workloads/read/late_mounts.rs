//! Finds the containers that have started before a file system that they bind-mount.
//!
//! Such a container keeps the local directory below the mount point, although the host has the file
//! system by now. Only the container's own mount table shows this.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use phase::{Context, Failure, HostId};
use rig::{Command, Effect};

use super::mounts::{self, MountTable, Paths, Running, unescape};
use crate::run::ClusterDomain;
use crate::run::failure::explain;

/// Prints the process, the device and the mount point of each mount of the given processes.
const READ_DEVICES: &str = include_str!("read_devices.sh");

/// The process whose mounts are those of the host.
const HOST: &str = "self";

/// The names of containers, each with a mount point of the host that it does not see.
pub(crate) type Late = BTreeSet<(String, String)>;

/// Returns the running containers that lack one of the file systems at `points`.
pub(crate) async fn read(
    cx: &Context<ClusterDomain>,
    host: HostId,
    points: &Paths,
) -> Result<Late, Failure> {
    let mut containers = mounts::running(&cx.run, host).await?;
    containers.retain(|container| container.pid != 0 && container.binds().next().is_some());
    if containers.is_empty() {
        return Ok(Late::new());
    }
    let table = MountTable::read(&cx.run, host, &mounts::sources(&containers)).await?;
    let command = Command::script(READ_DEVICES, Effect::Read)
        .arg(HOST)
        .args(containers.iter().map(|container| container.pid.to_string()))
        .title("read the file systems of the containers")
        .timeout(Duration::from_secs(120))
        .elevated();
    let output = cx.run.host(host)?.run(command).await;
    let failed = "cannot read the file systems of the containers";
    let output = output.map_err(|error| explain(failed, &error))?;
    find(&containers, &table, &output.stdout_text(), points).ok_or_else(|| Failure::new(failed))
}

fn find(containers: &[Running], table: &MountTable, listed: &str, points: &Paths) -> Option<Late> {
    let devices = parse(listed);
    let of_host = devices.get(HOST)?;
    let sources = mounts::sources(containers);
    let resolved: BTreeMap<_, _> = sources.iter().map(|it| &**it).zip(&table.paths).collect();
    let mut late = Late::new();
    for container in containers {
        // The container has exited since it was listed.
        let Some(own) = devices.get(&*container.pid.to_string()) else {
            continue;
        };
        // The process of a sandboxed runtime does not have the mounts of its container.
        let binds = container.binds();
        for (source, _) in binds.filter(|(_, at)| own.contains_key(at.trim_end_matches('/'))) {
            let needed = table.behind(resolved.get(source)?);
            for point in needed.filter(|point| points.contains(*point)) {
                let device = of_host.get(point)?;
                if !own.values().any(|seen| seen == device) {
                    let name = container.name.trim_start_matches('/');
                    late.insert((name.to_owned(), point.clone()));
                }
            }
        }
    }
    Some(late)
}

/// Returns the devices by process and mount point. A later mount hides an earlier one.
fn parse(text: &str) -> BTreeMap<&str, BTreeMap<String, &str>> {
    let mut all: BTreeMap<_, BTreeMap<_, _>> = BTreeMap::new();
    for line in text.lines() {
        if let [process, device, point] = line.split(' ').collect::<Vec<_>>()[..] {
            let mounts = all.entry(process).or_default();
            mounts.insert(unescape(point), device);
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const TABLE: &str = "fstab nas:/a /srv/nas
mount /dev/sda / ext4 rw 0 0
mount nas:/a /srv/nas nfs4 rw 0 0";

    /// The automount is listed before the file system that it has mounted.
    const OF_HOST: &str = "self 8:0 /\nself 0:30 /srv/nas\nself 0:51 /srv/nas";

    /// `path` is the resolved source of the container's bind mount.
    fn is_late(path: &str, listed: &str) -> Option<bool> {
        let mount = json!({"Type": "bind", "Source": "/link", "Destination": "/data"});
        let container = json!({"name": "/web", "pid": 7, "mounts": [mount]});
        let containers = [serde_json::from_value(container).unwrap()];
        let table = MountTable::parse(&format!("path {path}\n{TABLE}")).unwrap();
        let late = find(&containers, &table, listed, &["/srv/nas".to_owned()].into());
        late.map(|late| !late.is_empty())
    }

    #[test]
    fn a_container_is_late_if_its_bind_mount_lacks_the_device() {
        for (path, of_container, expected) in [
            ("/srv/nas/a", "7 8:0 /data", true),
            ("/srv/nas", "7 0:30 /data", true),
            ("/srv", "7 8:0 /data", true),
            ("/srv/nas/a", "7 0:51 /data", false),
            ("/srv", "7 8:0 /data\n7 0:51 /data/nas", false),
            ("/opt", "7 8:0 /data", false),
            ("/srv/nas", "7 0:9 /", false),
            ("/srv/nas", "", false),
        ] {
            let found = is_late(path, &format!("{OF_HOST}\n{of_container}"));

            assert_eq!(found, Some(expected), "{path}: {of_container}");
        }
    }

    #[test]
    fn an_answer_without_the_mounts_of_the_host_is_unknown() {
        assert_eq!(is_late("/srv/nas", "7 8:0 /data"), None);
    }
}
