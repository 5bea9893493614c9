//! The features that launchpad supports on each platform, and the commands that hints suggest.
//!
//! Unlike a [`Platform`](crate::Platform), capabilities are also available for unsupported
//! releases.

use crate::paths::{self, Paths};

/// Platform properties that phases use for decisions and hints.
#[derive(Debug, PartialEq, Eq)]
pub struct Capabilities {
    pub paths: &'static Paths,
    /// Whether the engine is installed by the vendor's script rather than by a package manager.
    pub uses_installer: bool,
    /// Whether installing the engine may reboot the host.
    pub install_reboots: bool,
    /// Whether the ports of the host are tested before it joins.
    pub tests_ports: bool,
    /// Whether the host can copy images from and to other hosts.
    pub shares_images: bool,
    /// Whether a restore can look for volumes and bind sources on the host.
    pub finds_storage: bool,
    /// Whether the login user may lack access to the engine's socket.
    pub restricts_engine_socket: bool,
    /// Whether MKE runs the kubelet in a container.
    pub has_kubelet_container: bool,
    /// The command that renames the host.
    pub rename_command: &'static str,
    /// The command that shows which programs listen on ports.
    pub listeners_command: &'static str,
    /// Variables that the system needs, and would lose if launchpad replaced and later unset them.
    /// The names are case-insensitive.
    pub system_variables: &'static [&'static str],
}

pub(crate) const LINUX: Capabilities = Capabilities {
    paths: &paths::LINUX,
    uses_installer: false,
    install_reboots: false,
    tests_ports: true,
    shares_images: true,
    finds_storage: true,
    restricts_engine_socket: true,
    has_kubelet_container: true,
    rename_command: "hostnamectl set-hostname",
    listeners_command: "ss -ltnp",
    system_variables: &[],
};

pub(crate) const WINDOWS: Capabilities = Capabilities {
    paths: &paths::WINDOWS,
    uses_installer: true,
    // The installer enables a Windows feature that requires a reboot.
    install_reboots: true,
    // The engine's installer opens the ports.
    tests_ports: false,
    // Copying requires Linux tools.
    shares_images: false,
    finds_storage: false,
    restricts_engine_socket: false,
    has_kubelet_container: false,
    rename_command: "Rename-Computer -Restart -NewName …",
    listeners_command: "netstat -abno",
    system_variables: &[
        "ComSpec",
        "OS",
        "Path",
        "PATHEXT",
        "PSModulePath",
        "TEMP",
        "TMP",
        "windir",
    ],
};
