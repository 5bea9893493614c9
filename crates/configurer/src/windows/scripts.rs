//! The table of this crate's PowerShell scripts.

use rig::windows::{Basis, PLACE_FILE, SUM_FILE, Script};

/// `Ask-Engine METHOD PATH BODY SECONDS` returns the status and body of the engine's response.
const ASK_ENGINE: &str = include_str!("../scripts/windows/ask_engine.ps1");
/// `Get-Boot` returns the boot time.
const GET_BOOT: &str = include_str!("../scripts/windows/get_boot.ps1");
/// Defines `Use-Proxies`, `Get-Page URL` and `Get-Status URL`.
const FETCH: &str = include_str!("../scripts/windows/fetch.ps1");
/// Defines `Save-Installer FILE URL SUM`, `Assert-Installer FILE SUM` and
/// `Start-Installer FILE SWITCHES URL CHANNEL FUNCTION`.
const INSTALLER: &str = include_str!("../scripts/windows/installer.ps1");
/// `Remove-OwnPath PATH` removes a file or directory that launchpad owns.
const OWN_PATH: &str = include_str!("../scripts/windows/own_path.ps1");
/// `Run-Docker WORDS…` runs `docker` and returns its output.
const RUN_DOCKER: &str = include_str!("../scripts/windows/run_docker.ps1");

macro_rules! scripts {
    ($($constant:ident = $name:literal, $basis:ident $([$($shared:ident),*])?;)*) => {
        $(
            pub(super) const $constant: Script = Script {
                name: $name,
                parts: &[
                    $($($shared,)*)?
                    include_str!(concat!("../scripts/windows/", $name, ".ps1")),
                ],
                basis: Basis::$basis,
            };
        )*

        pub(super) const SCRIPTS: &[&Script] = &[$(&$constant),*];
    };
}

scripts! {
    DISCOVER = "discover", New [SUM_FILE, GET_BOOT, ASK_ENGINE];
    RUN_INSTALLER = "run_installer", Launchpad [SUM_FILE, GET_BOOT, FETCH, OWN_PATH, INSTALLER];
    COLLECT_PACKAGES = "collect_packages", New [SUM_FILE, FETCH, OWN_PATH, INSTALLER];
    RECEIVE_PACKAGES = "receive_packages", New [OWN_PATH];
    REMOVE_OWN_PATH = "remove_own_path", New [OWN_PATH];
    REMOVE_EMPTY_DIRECTORIES = "remove_empty_directories", New;
    READ_BOOT = "read_boot", Launchpad [GET_BOOT];
    REQUEST_REBOOT = "request_reboot", Launchpad;
    START_ENGINE = "start_engine", New [GET_BOOT, ASK_ENGINE];
    CHECK_SETTINGS = "check_settings", New [PLACE_FILE];
    READ_ENGINE_VERSIONS = "read_engine_versions", New [ASK_ENGINE];
    PRUNE_ENGINE = "prune_engine", Launchpad [RUN_DOCKER];
    REMOVE_ENGINE_DATA = "remove_engine_data", Launchpad;
    SET_ENVIRONMENT = "set_environment", Launchpad;
    READ_CHANNEL = "read_channel", New [FETCH];
    PROBE_SOURCES = "probe_sources", Launchpad [FETCH];
    SHOW_STATE = "show_state", New [RUN_DOCKER];
    LOG_IN = "log_in", New;
    PULL_IMAGES = "pull_images", Launchpad [RUN_DOCKER];
    TAG_IMAGES = "tag_images", Launchpad [RUN_DOCKER];
    JOIN_SWARM = "join_swarm", New [ASK_ENGINE];
    LEAVE_SWARM = "leave_swarm", New [ASK_ENGINE];
    READ_MEMBERSHIP = "read_membership", New [ASK_ENGINE];
    REMOVE_CONTAINERS = "remove_containers", Launchpad [RUN_DOCKER];
}
