//! Registry, image and swarm commands for Linux hosts, using the Docker client or socket.
//!
//! Each run stores its registry logins in a separate directory, so that the administrator's logins
//! are not modified.

use std::time::Duration;

use rig::{Command, Effect};

use super::Linux;
pub use super::image_lookup::{UnavailableImage, look_up_images, unavailable_images};
use crate::platform::DockerOps;
pub use crate::platform::RegistryLogin;

/// Arguments: login directory, user, registry (may be empty). Reads the password from stdin.
const LOG_IN: &str = include_str!("../scripts/log_in_to_registry.sh");

/// Pulls missing images, five at a time. Retries with backoff if the registry is slow or
/// rate-limited, but not if it rejects the request. Arguments: login directory (may be empty),
/// images.
const PULL: &str = include_str!("../scripts/pull_images.sh");

/// Arguments: pairs of an image and its new name.
const TAG: &str = include_str!("../scripts/tag_images.sh");

/// Reads the join request from stdin to keep the token out of the process list. The Docker client
/// accepts the token only as an argument.
const JOIN: &str = include_str!("../scripts/join_swarm.sh");

/// Leaves the swarm. Succeeds even if the node has already left.
const LEAVE: &str = include_str!("../scripts/leave_swarm.sh");

const MEMBERSHIP: &str = include_str!("../scripts/read_membership.sh");

/// Removes MKE containers repeatedly, because MKE agents can create new ones while stopping.
const REMOVE_MKE: &str = include_str!("../scripts/remove_mke_containers.sh");

/// Arguments: volumes (separated by spaces), containers.
const REMOVE_MKE_PARTS: &str = include_str!("../scripts/remove_mke_parts.sh");
const STOP_MKE_KUBELET: &str = include_str!("../scripts/stop_mke_kubelet.sh");

const REMOVE_MSR: &str = include_str!("../scripts/remove_msr_containers.sh");

impl DockerOps for Linux {
    fn log_in(&self, run: &str, login: &RegistryLogin) -> Command {
        Command::script(LOG_IN, Effect::Change)
            .arg(login_directory(run))
            .args([&login.username, &login.server])
            .secret_stdin(login.password.clone())
            .title("docker login")
            .timeout(Duration::from_secs(60))
            .elevated()
    }

    fn log_out(&self, run: &str) -> Command {
        Command::change("rm")
            .args(["-rf", "--", &login_directory(run)])
            .title("remove the registry login of this run")
            .timeout(Duration::from_secs(20))
            .elevated()
    }

    fn pull(&self, login_of: Option<&str>, images: &[String]) -> Command {
        pull(login_of, images)
    }

    fn tag(&self, names: &[(String, String)]) -> Command {
        Command::script(TAG, Effect::Change)
            .args(names.iter().flat_map(|(image, name)| [image, name]))
            .title("docker tag")
            .timeout(Duration::from_secs(120))
            .docker()
    }

    fn join_swarm(&self, request: String) -> Command {
        Command::script(JOIN, Effect::Change)
            .stdin(request)
            .title("join the swarm")
            // The request times out after 20 s, but the engine keeps joining in the background.
            .timeout(Duration::from_secs(120))
            .docker()
    }

    fn leave_swarm(&self) -> Command {
        Command::script(LEAVE, Effect::Change)
            .title("docker swarm leave")
            .timeout(Duration::from_secs(180))
            .docker()
    }

    fn membership(&self) -> Command {
        Command::script(MEMBERSHIP, Effect::Read)
            .title("read the swarm membership")
            .timeout(Duration::from_secs(60))
            .docker()
    }

    fn remove_mke(&self) -> Command {
        Command::script(REMOVE_MKE, Effect::Change)
            .title("remove the containers and volumes of MKE")
            .timeout(Duration::from_secs(300))
            .docker()
    }

    fn stop_mke_kubelet(&self) -> Option<Command> {
        let command =
            Command::script(STOP_MKE_KUBELET, Effect::Change).title("stop the MKE kubelet");
        Some(command.timeout(Duration::from_secs(180)).elevated())
    }

    fn remove_mke_parts(&self, containers: &[String], volumes: &[&str]) -> Command {
        Command::script(REMOVE_MKE_PARTS, Effect::Change)
            .arg(volumes.join(" "))
            .args(containers.iter().cloned())
            .title("remove the containers and volumes of MKE")
            .timeout(Duration::from_secs(300))
            .docker()
    }

    fn remove_msr(&self) -> Command {
        Command::script(REMOVE_MSR, Effect::Change)
            .title("remove the containers and volumes of MSR")
            .timeout(Duration::from_secs(300))
            .docker()
    }
}

/// Returns the directory for a run's logins. It does not survive a reboot.
fn login_directory(run: &str) -> String {
    format!("/run/launchpad/docker-config-{run}")
}

/// The Linux version of [`pull`](crate::platform::DockerOps::pull), for use on managers, which
/// always run Linux.
pub fn pull(login_of: Option<&str>, images: &[String]) -> Command {
    let command = Command::script(PULL, Effect::Change)
        .arg(login_of.map(login_directory).unwrap_or_default())
        .args(images.iter().cloned())
        .title(format!("docker pull of {}", count_images(images.len())));
    // Only root can read the stored credentials. An anonymous pull needs only socket access.
    match login_of {
        Some(_) => command.elevated(),
        None => command.docker(),
    }
}

/// Tests whether the login user can use the engine without root privileges.
pub fn test_access() -> Command {
    Command::new("test", Effect::Read).args(["-w", "/var/run/docker.sock"])
}

/// Prints the name and id of every image: `<name> sha256:<id>`.
pub fn list_images() -> Command {
    let format = "{{.Repository}}:{{.Tag}} {{.ID}}";
    Command::new("docker", Effect::Read)
        .args(["image", "ls", "--no-trunc", "--format", format])
        .title("list images")
        .timeout(Duration::from_secs(60))
        .docker()
}

/// Loads an image archive from stdin.
pub fn load_images() -> Command {
    Command::new("docker", Effect::Change).arg("load").docker()
}

/// Writes an image archive to stdout.
pub fn save_images(images: &[String]) -> Command {
    Command::new("docker", Effect::Read)
        .arg("save")
        .args(images.iter().cloned())
        .title(format!("docker save of {}", count_images(images.len())))
        .docker()
}

/// Removes images by name. Images that are in use are kept.
pub fn remove_images(images: &[String]) -> Command {
    Command::new("docker", Effect::Change)
        .args(["image", "rm"])
        .args(images.iter().cloned())
        .title("remove images")
        .timeout(Duration::from_secs(600))
        .docker()
}

/// Returns `1 image` or `2 images`.
pub fn count_images(count: usize) -> String {
    format!("{count} image{}", if count == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;
    use std::process::Command;

    use super::*;

    /// A fake `docker` that has no images, and logs and fails every pull.
    const ENGINE: &str = "#!/bin/sh\n[ \"$1\" = pull ] || exit 1\necho \"$2\" >> \"$0.pulls\"\n\
                          cat \"$0.said\" >&2\nexit 1\n";

    #[test]
    fn does_not_retry_the_pull_of_an_unknown_image() {
        let image = "registry.lab/mke/ucp:3.8.8";
        for said in [
            format!("manifest for {image} not found: manifest unknown: manifest unknown"),
            // The message from the containerd image store.
            format!("failed to resolve reference \"{image}\": {image}: not found"),
        ] {
            let directory = tempfile::tempdir().unwrap();
            let engine = directory.path().join("docker");
            std::fs::write(&engine, ENGINE).unwrap();
            let mode = std::fs::Permissions::from_mode(0o755);
            std::fs::set_permissions(&engine, mode).unwrap();
            let said = format!("Error response from daemon: {said}\n");
            std::fs::write(directory.path().join("docker.said"), &said).unwrap();

            let ran = Command::new("/bin/sh")
                .args(["-c", PULL, "sh", "", image])
                .env(
                    "PATH",
                    format!("{}:/usr/bin:/bin", directory.path().display()),
                )
                .output()
                .unwrap();

            assert!(!ran.status.success());
            let stderr = String::from_utf8(ran.stderr).unwrap();
            assert_eq!(stderr, format!("{image}: {said}"));
            let pulls = std::fs::read_to_string(directory.path().join("docker.pulls"));
            assert_eq!(pulls.unwrap(), format!("{image}\n"));
        }
    }
}
