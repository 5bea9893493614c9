//! The phrases by which launchpad recognises messages of the installers, the engine and etcd.

/// Precedes the password that the MKE installer has generated. The Go Launchpad matches the same text.
pub(crate) const BEFORE_PASSWORD: &str = "Generated random admin password: ";

/// The MKE installer cannot hold back workers. Its refusals are not public, so these phrases and the
/// next two lists are guesses. They are compared in lower case.
pub(crate) const MANUAL_UPGRADE_REFUSALS: &[&str] =
    &["manual upgrade of workers", "manual worker upgrade"];

/// The MKE installer has found closed ports.
pub(crate) const PORT_REFUSALS: &[&str] =
    &["ports are blocked", "port is blocked", "required ports"];

/// The MKE installer has found a host that is too small.
pub(crate) const MINIMUM_REFUSALS: &[&str] = &["have enough memory", "minimum requirement"];

/// A member of etcd has no leader.
pub(crate) const ETCD_NO_LEADER: &str = "no leader";

/// Another container has the requested name.
pub(crate) const CONTAINER_NAME_IN_USE: &str = "is already in use by container";

/// The container has been removed.
pub(crate) const NO_SUCH_CONTAINER: &str = "No such container";

/// The start of the error of a task whose program the engine could not start.
pub(crate) const CONTAINER_NOT_STARTED: &str = "starting container failed";

/// Parts of the errors of a task whose registry or log collector does not answer.
pub(crate) const LACKS_SERVER: &[&str] = &[
    "No such image",
    // Since 29.7, the engine reports the error of the pull: with the containerd image store,
    "failed to resolve reference",
    // and with the classic one. A proxy answers in place of a registry that is down.
    "Get \"http",
    "Head \"http",
    "received unexpected HTTP status",
    "failed to initialize logging driver",
];

/// The start of the error of a task for which no node has room.
pub(crate) const NO_SUITABLE_NODE: &str = "no suitable node";

/// The journal lines that explain why the engine has failed to start.
pub(crate) const START_ERRORS: &[&str] = &["unable to configure", "failed to start daemon"];

/// A manager has no quorum. Which error it reports depends on the request that fails first.
pub(crate) const NO_LEADER_ERRORS: &[&str] =
    &["does not have a leader", "context deadline exceeded"];

/// Errors from busy managers, and from the docker CLI while an engine restarts.
///
/// `update out of sequence` means that the object changed after it was read. The docker CLI does
/// not retry in that case.
pub(crate) const TEMPORARY_ERRORS: &[&str] = &[
    "update out of sequence",
    "does not have a leader",
    "context deadline exceeded",
    "code = Unavailable",
    "code = DeadlineExceeded",
    "Cannot connect to the Docker daemon",
    "failed to connect to the docker API",
    "error during connect",
];

/// A join continues in the background. The engine ends the request after 20 s, and reports the second
/// phrase while an earlier request is still in progress.
pub(crate) const JOIN_IN_PROGRESS: &[&str] =
    &["continue in the background", "already part of a swarm"];

/// A registry limits the request rate, as reported with the classic and the containerd image store.
pub(crate) const RATE_LIMIT_ERRORS: &[&str] = &["toomanyrequests", "429 Too Many Requests"];

/// The engine has received no answer from a registry.
pub(crate) const REGISTRY_TIMEOUT: &str = "Client.Timeout exceeded";

/// `docker load` has stored an image that cannot run.
pub(crate) const UNPACK_ERROR: &str = "Error unpacking image";

/// The engine's summary of a missing license.
pub(crate) const LICENSE_MISSING: &str = "Unlicensed";

/// Precedes the last day of a valid license.
pub(crate) const LICENSE_VALID: &str = "Valid until ";

/// Precedes the last day of an expired license.
pub(crate) const LICENSE_EXPIRED: &str = "Expired on ";

/// Returns whether `text` contains one of the phrases.
pub(crate) fn contains_any(text: &str, phrases: &[&str]) -> bool {
    phrases.iter().any(|phrase| text.contains(phrase))
}
