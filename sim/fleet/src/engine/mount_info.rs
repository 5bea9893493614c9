//! The `mountinfo` files of a host and of its containers, as in `proc(5)`.
//!
//! A container keeps the file systems that its bind mounts had when it started. Of its table, only
//! these mounts are simulated.

use super::container::{Container, MountKind, Spec};
use crate::files::{Credentials, Files, Follow, Mount, normalise};

/// Formats the table of a host. The first mount is the parent of all others.
pub(crate) fn of_host(files: &Files) -> String {
    let mounts = files.mounts().iter().enumerate();
    mounts
        .map(|(at, mount)| line(at, mount, &mount.point))
        .collect()
}

/// Formats the table of a container that starts now. A bind mount includes the mounts below it.
pub(crate) fn of_new_container(files: &Files, spec: &Spec) -> String {
    let mut table = String::new();
    let binds = spec.mounts.iter();
    for (at, bind) in binds.filter(|it| it.kind == MountKind::Bind).enumerate() {
        let source = files.resolve(&bind.source, Follow::Yes, &Credentials::root());
        let source = source.unwrap_or_else(|_| normalise(&bind.source));
        let target = normalise(&bind.target);
        table.extend(files.mount_of(&source).map(|it| line(at + 1, it, &target)));
        for mount in files.mounts() {
            if let Some(below) = mount.point.strip_prefix(&format!("{source}/")) {
                table += &line(at + 1, mount, &format!("{target}/{below}"));
            }
        }
    }
    table
}

/// Returns the content of `path` if it is `/proc/PID/mountinfo` of a running container.
pub(crate) fn of_process<'c>(
    mut containers: impl Iterator<Item = &'c Container>,
    path: &str,
) -> Option<String> {
    let number = path.strip_prefix("/proc/")?.strip_suffix("/mountinfo")?;
    let number: u32 = number.parse().ok()?;
    let found = containers.find(|it| it.state.status.is_alive() && pid(it) == number)?;
    Some(found.state.mount_info.clone())
}

/// Returns the host PID of a container's main process.
pub(crate) fn pid(container: &Container) -> u32 {
    1000 + number_of(&container.id) + container.state.run
}

fn line(at: usize, mount: &Mount, point: &str) -> String {
    let parent = if at == 0 { 1 } else { 25 };
    // The number must stay the same when other file systems come and go.
    let device = number_of(&format!("{} {}", mount.device, mount.point));
    format!(
        "{} {parent} 0:{device} / {} {} shared:{} - {} {} rw\n",
        25 + at,
        point.replace(' ', r"\040"),
        mount.options,
        1 + at,
        mount.kind,
        mount.device
    )
}

/// Derives a number below 2^20 from a name.
fn number_of(name: &str) -> u32 {
    let bytes = name.bytes();
    bytes.fold(0, |sum, byte| (sum * 257 + u32::from(byte)) % 1_048_573)
}
