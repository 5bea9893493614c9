//! The paths of the files that launchpad manages on each platform.

#[derive(Debug, PartialEq, Eq)]
pub struct Paths {
    /// The ownership record.
    pub record: &'static str,
    pub daemon_json: &'static str,
    /// The default data directory of the engine.
    pub data_root: &'static str,
    /// The location of the login environment, for use in messages.
    pub environment: &'static str,
}

pub const LINUX: Paths = Paths {
    record: "/var/lib/launchpad/owned.json",
    daemon_json: "/etc/docker/daemon.json",
    data_root: "/var/lib/docker",
    environment: "/etc/environment",
};

/// Files that launchpad runs or trusts are kept in `C:\Program Files`, which only administrators
/// can write to. `C:\ProgramData` is unsafe because any user can create directories there.
pub const WINDOWS: Paths = Paths {
    record: r"C:\Program Files\launchpad\owned.json",
    daemon_json: r"C:\ProgramData\docker\config\daemon.json",
    data_root: r"C:\ProgramData\docker",
    environment: "the environment of the machine",
};
