//! Registry, image and swarm commands for Windows hosts.

use std::time::Duration;

use rig::{Command, Effect};

use super::{
    DIRECTORY, SHORT_TIMEOUT, Windows, change_command, read_command, remove_own_path, scripts,
};
use crate::docker::count_images;
use crate::platform::{DockerOps, RegistryLogin};

/// The only volume of MKE on a worker. The removal script treats it as a prefix.
const WORKER_VOLUME: &str = "ucp-node-certs";

/// A prefix that matches no volume, because names cannot contain a slash.
const NO_VOLUME: &str = "none/";

impl DockerOps for Windows {
    fn log_in(&self, run: &str, login: &RegistryLogin) -> Command {
        change_command(&scripts::LOG_IN, "docker login", SHORT_TIMEOUT)
            .arg(login_directory(run))
            .args([&login.username, &login.server])
            .secret_stdin(login.password.clone())
    }

    fn log_out(&self, run: &str) -> Command {
        let title = "remove the registry login of this run";
        remove_own_path(login_directory(run), title)
    }

    fn pull(&self, login_of: Option<&str>, images: &[String]) -> Command {
        let title = format!("docker pull of {}", count_images(images.len()));
        Command::windows(&scripts::PULL_IMAGES, Effect::Change)
            .arg(login_of.map(login_directory).unwrap_or_default())
            .args(images.iter().cloned())
            .title(title)
            .elevated()
    }

    fn tag(&self, names: &[(String, String)]) -> Command {
        change_command(&scripts::TAG_IMAGES, "docker tag", Duration::from_secs(120))
            .args(names.iter().flat_map(|(image, name)| [image, name]))
    }

    fn join_swarm(&self, request: String) -> Command {
        let limit = Duration::from_secs(120);
        change_command(&scripts::JOIN_SWARM, "join the swarm", limit).stdin(request)
    }

    fn leave_swarm(&self) -> Command {
        let limit = Duration::from_secs(180);
        change_command(&scripts::LEAVE_SWARM, "leave the swarm", limit)
    }

    fn membership(&self) -> Command {
        read_command(
            &scripts::READ_MEMBERSHIP,
            "read the swarm membership",
            SHORT_TIMEOUT,
        )
    }

    fn remove_mke(&self) -> Command {
        let title = "remove the containers and volumes of MKE";
        let limit = Duration::from_secs(300);
        change_command(&scripts::REMOVE_CONTAINERS, title, limit).args(["ucp-", "ucp-", "k8s_"])
    }

    fn remove_mke_parts(&self, containers: &[String], volumes: &[&str]) -> Command {
        let title = "remove the containers and volumes of MKE";
        let volume = match volumes.contains(&WORKER_VOLUME) {
            true => WORKER_VOLUME,
            false => NO_VOLUME,
        };
        change_command(&scripts::REMOVE_CONTAINERS, title, Duration::from_secs(300))
            .args([volume, "k8s_", "ucp$"])
            .args(containers.iter().map(|name| format!("{name}$")))
    }

    fn remove_msr(&self) -> Command {
        let title = "remove the containers and volumes of MSR";
        let limit = Duration::from_secs(300);
        change_command(&scripts::REMOVE_CONTAINERS, title, limit).args(["dtr-", "dtr-"])
    }
}

fn login_directory(run: &str) -> String {
    format!(r"{DIRECTORY}\docker-config-{run}")
}
