//! Operations on a running engine: registries, images, containers and the swarm.

use rig::Command;
use secrecy::SecretString;

/// Requests to the engine.
pub trait DockerOps {
    /// Logs in to a registry for the duration of a run, for use by [`pull`](Self::pull).
    fn log_in(&self, run: &str, login: &RegistryLogin) -> Command;

    /// Removes the registry logins of a run.
    fn log_out(&self, run: &str) -> Command;

    /// Pulls missing images. `login_of` is the id of the run whose registry logins to use, if any.
    /// The caller must set a timeout that suits the images.
    fn pull(&self, login_of: Option<&str>, images: &[String]) -> Command;

    /// Tags images. Each pair is an image and its new name.
    fn tag(&self, names: &[(String, String)]) -> Command;

    /// Sends a join request to the engine (`POST /swarm/join`).
    ///
    /// The request is not marked as a secret, because the token in it is already redacted. Each
    /// host has a different request, so marking them all would slow down the redaction of all
    /// output.
    fn join_swarm(&self, request: String) -> Command;

    /// Leaves the swarm, if the host is a member.
    fn leave_swarm(&self) -> Command;

    /// Prints the swarm state, node id, cluster id, manager flag (`true`) and error message of the
    /// node, separated by spaces.
    fn membership(&self) -> Command;

    /// Removes the MKE installer, the Kubernetes containers, and all containers and volumes named
    /// `ucp-*`.
    fn remove_mke(&self) -> Command;

    /// Stops the kubelet and the other containerd tasks of MKE. Returns `None` if the platform has none.
    fn stop_mke_kubelet(&self) -> Option<Command> {
        None
    }

    /// Removes the MKE installer, the Kubernetes containers, and the named containers and volumes
    /// of MKE. Missing objects are ignored.
    fn remove_mke_parts(&self, containers: &[String], volumes: &[&str]) -> Command;

    /// Removes the containers and volumes of MSR, including the images that were pushed to MSR.
    fn remove_msr(&self) -> Command;
}

/// Credentials for one registry.
#[derive(Debug, Clone)]
pub struct RegistryLogin {
    /// The server argument of `docker login`; empty for Docker Hub.
    pub server: String,
    pub username: String,
    pub password: SecretString,
}
