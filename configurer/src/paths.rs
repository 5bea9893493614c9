//! Where the files are that launchpad writes, on each kind of system.

/// Where files are.
#[derive(Debug, PartialEq, Eq)]
pub struct Paths {
    /// The record of what is ours.
    pub record: &'static str,
    /// The settings of the engine.
    pub daemon_json: &'static str,
    /// The data of the engine, by default.
    pub data_root: &'static str,
    /// What has the environment of logins, as a phrase.
    pub environment: &'static str,
}

/// Those of Linux.
pub const LINUX: Paths = Paths {
    record: "/var/lib/launchpad/owned.json",
    daemon_json: "/etc/docker/daemon.json",
    data_root: "/var/lib/docker",
    environment: "/etc/environment",
};

/// Those of Windows. Everybody can make directories in `C:\ProgramData`, and only administrators in
/// `C:\Program Files`: what launchpad runs or trusts is there.
pub const WINDOWS: Paths = Paths {
    record: r"C:\Program Files\launchpad\owned.json",
    daemon_json: r"C:\ProgramData\docker\config\daemon.json",
    data_root: r"C:\ProgramData\docker",
    environment: "the environment of the machine",
};
