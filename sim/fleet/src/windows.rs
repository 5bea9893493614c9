//! Windows-specific host state: case-insensitive paths with drive letters, services, the machine
//! environment and optional features.
//!
//! Windows hosts use the same kind of file tree as Linux hosts: `C:\Users` is stored as `/C:/Users`.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::files::{Content, Credentials, Files};

/// The name of the engine's service.
pub const ENGINE_SERVICE: &str = "docker";

/// The engine's default data directory.
pub const DATA_ROOT: &str = r"C:\ProgramData\docker";

/// The engine's configuration file.
pub const DAEMON_JSON: &str = r"C:\ProgramData\docker\config\daemon.json";

/// The engine's installation directory.
pub const ENGINE_PROGRAMS: &str = r"C:\Program Files\Docker";

/// A placeholder for the vendor's installer. The simulation recognises this text and emulates the installer.
pub const INSTALLER: &str = "# The simulated installer of Mirantis Container Runtime for Windows.\n#\n# What it does is \
                             not in its text.\n[CmdletBinding()]\nparam([switch]$Uninstall, [switch]$Offline, \
                             [switch]$DownloadOnly, [string]$OfflinePackagesPath)\n";

/// Returns the newest version of a package (`docker`) in an index from the vendor's server.
pub fn newest_package(index: &str, package: &str) -> Option<String> {
    let names = index.split('"').filter_map(|name| {
        let name = name.strip_prefix(package)?;
        let version = name.strip_prefix('-')?.strip_suffix(".zip")?;
        let numbers = version.split('.').map(str::parse::<u32>);
        Some((numbers.collect::<Result<Vec<u32>, _>>().ok()?, version))
    });
    names.max().map(|(_, version)| version.to_owned())
}

/// The login shell that sshd starts: `cmd.exe`, unless the registry value `DefaultShell` overrides it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Shell {
    /// `cmd.exe`.
    #[default]
    Cmd,
    /// Windows PowerShell.
    PowerShell,
}

/// The state of the Windows feature `Containers`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Feature {
    /// Disabled.
    #[default]
    Off,
    /// Enabled after the next reboot.
    Pending,
    /// Enabled.
    On,
}

/// A service.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Service {
    /// The display name.
    pub display_name: String,
    /// Whether it runs.
    pub is_running: bool,
    /// Whether it starts with the host.
    pub is_automatic: bool,
}

/// The Windows-specific state of a host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Windows {
    /// The product name (`Microsoft Windows Server 2019 Datacenter`).
    pub caption: String,
    /// Its version (`10.0.17763`).
    pub version: String,
    /// The login shell.
    pub shell: Shell,
    /// Whether sessions have the rights of an administrator.
    pub is_administrator: bool,
    /// Whether the SSH server's identification string mentions Windows.
    pub names_itself: bool,
    /// The machine-wide environment variables.
    pub environment: BTreeMap<String, String>,
    /// Its services, by name.
    pub services: BTreeMap<String, Service>,
    /// Whether containers can run.
    pub containers: Feature,
    /// The version of the engine that is installed.
    pub engine: Option<String>,
    /// The names of the scheduled tasks that run at boot.
    pub boot_tasks: Vec<String>,
}

impl Windows {
    /// Returns the state of a fresh installation.
    pub(crate) fn new(caption: &str, version: &str) -> Self {
        let path = r"C:\Windows\system32;C:\Windows;C:\Windows\System32\WindowsPowerShell\v1.0\";
        let environment = [
            ("ComSpec", r"C:\Windows\system32\cmd.exe"),
            ("OS", "Windows_NT"),
            ("Path", path),
            ("PROCESSOR_ARCHITECTURE", "AMD64"),
        ];
        let environment = environment.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let services = [
            ("sshd", "OpenSSH SSH Server"),
            ("W32Time", "Windows Time"),
            ("WinRM", "Windows Remote Management (WS-Management)"),
        ];
        let service = |(name, display_name): (&str, &str)| {
            let service = Service {
                display_name: display_name.to_owned(),
                is_running: true,
                is_automatic: true,
            };
            (name.to_owned(), service)
        };
        Self {
            caption: caption.to_owned(),
            version: version.to_owned(),
            is_administrator: true,
            names_itself: true,
            environment: environment.into(),
            services: services.map(service).into(),
            ..Self::default()
        }
    }
}

/// Directories of every host.
const DIRECTORIES: &[&str] = &[
    "/C:/Program Files",
    "/C:/ProgramData/ssh",
    "/C:/Users/Administrator",
    "/C:/Users/Public",
    "/C:/Windows/Temp",
    "/C:/Windows/System32/WindowsPowerShell/v1.0",
];

/// Programs of every host, in `System32`.
const PROGRAMS: &[&str] = &[
    "cmd.exe",
    "hostname.exe",
    "net.exe",
    "sc.exe",
    "taskkill.exe",
    "whoami.exe",
    "WindowsPowerShell/v1.0/powershell.exe",
];

/// Returns the file tree of a fresh installation.
pub(crate) fn tree(written: Duration) -> Files {
    let mut files = Files::new();
    let root = Credentials::root();
    for directory in DIRECTORIES {
        // Cannot fail: no component of these paths is a file.
        let _ = files.make_dirs(directory, 0o755, &root, written);
    }
    for program in PROGRAMS {
        add_program(
            &mut files,
            &format!("/C:/Windows/System32/{program}"),
            written,
        );
    }
    files
}

/// Adds an executable. Its file name selects the simulated program.
pub fn add_program(files: &mut Files, path: &str, written: Duration) {
    let name = path.rsplit('/').next().unwrap_or_default();
    let content = Content::Program(name.into());
    // A missing directory is a bug in the caller, which shows when the program is started.
    let _ = files.write(path, content, 0o755, &Credentials::root(), written);
}

/// Converts a Windows path to a path in the file tree. Accepts `/` and `\` as separators and ignores
/// case. Components that do not exist keep their spelling.
pub fn place_of(files: &Files, path: &str) -> String {
    let mut place = String::new();
    for part in path.split(['\\', '/']).filter(|part| !part.is_empty()) {
        if part == "." {
            continue;
        }
        if part == ".." {
            place.truncate(place.rfind('/').unwrap_or(0));
            continue;
        }
        let parent = if place.is_empty() { "/" } else { &place };
        let names = files.list(parent, &Credentials::root());
        let mut names = names.unwrap_or_default().into_iter();
        let known = names.find(|name| name.to_lowercase() == part.to_lowercase());
        place = format!("{place}/{}", known.as_deref().unwrap_or(part));
    }
    place
}

/// Converts a path in the file tree to a Windows path.
pub fn path_of(place: &str) -> String {
    let path = place.trim_start_matches('/').replace('/', "\\");
    match path.len() {
        2 => path + "\\",
        _ => path,
    }
}
