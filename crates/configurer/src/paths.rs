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
    /// The directory in which the engine looks for the certificates of each registry.
    pub registry_certificates: &'static str,
}

impl Paths {
    /// Returns whether `path` has the form of this platform's paths.
    pub fn accepts(&self, path: &str) -> bool {
        config::is_windows_path(path) == config::is_windows_path(self.record)
    }

    /// Returns the directory with the certificates of a registry (`name` or `name:port`). Windows
    /// does not allow the colon, so the engine drops it there.
    pub fn certificates_of(&self, registry: &str) -> String {
        let directory = self.registry_certificates;
        match config::is_windows_path(directory) {
            true => format!(r"{directory}\{}", registry.replace(':', "")),
            false => format!("{directory}/{registry}"),
        }
    }
}

pub const LINUX: Paths = Paths {
    record: "/var/lib/launchpad/owned.json",
    daemon_json: "/etc/docker/daemon.json",
    data_root: "/var/lib/docker",
    environment: "/etc/environment",
    registry_certificates: "/etc/docker/certs.d",
};

/// Files that launchpad runs or trusts are kept in `C:\Program Files`, which only administrators
/// can write to. `C:\ProgramData` is unsafe because any user can create directories there.
pub const WINDOWS: Paths = Paths {
    record: r"C:\Program Files\launchpad\owned.json",
    daemon_json: r"C:\ProgramData\docker\config\daemon.json",
    data_root: r"C:\ProgramData\docker",
    environment: "the environment of the machine",
    registry_certificates: r"C:\ProgramData\docker\certs.d",
};

#[cfg(test)]
mod tests {
    use rig::packages::Manager;

    use super::*;
    use crate::repository::{KEYRING, RPM_KEYS, path_of};
    use crate::secret_files::{cloud_config, license};

    #[test]
    fn files_cannot_name_a_path_that_launchpad_writes() {
        let clouds = ["azure", "openstack"].map(|name| cloud_config(name, "".into()).unwrap());
        let secrets = Vec::from_iter(clouds.into_iter().chain([license("/data", "".into())]));
        let mut all = vec![LINUX.environment, crate::proxy::PATH, KEYRING, RPM_KEYS];
        all.extend(
            [LINUX, WINDOWS]
                .iter()
                .flat_map(|it| [it.record, it.daemon_json]),
        );
        all.extend([Manager::Apt, Manager::Dnf, Manager::Zypper].map(path_of));
        all.extend(secrets.iter().map(|file| file.path.as_str()));

        all.retain(|path| config::managed_path_hint(path).is_none());

        assert_eq!(all, [""; 0]);
    }
}
