//! What only Windows hosts have: paths with drives and without case, services, the environment of the machine,
//! features.
//!
//! Their files are in the same tree as those of other hosts: `C:\Users` is at `/C:/Users`.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::files::{Content, Credentials, Files};

/// What the service of the engine is called.
pub const ENGINE_SERVICE: &str = "docker";

/// Where the engine keeps its data unless it is told otherwise.
pub const DATA_ROOT: &str = r"C:\ProgramData\docker";

/// Where it reads its settings.
pub const DAEMON_JSON: &str = r"C:\ProgramData\docker\config\daemon.json";

/// Where its programs are.
pub const ENGINE_PROGRAMS: &str = r"C:\Program Files\Docker";

/// The vendor's installer: it is known by its text, and what it does is written down for it.
pub const INSTALLER: &str = "# The simulated installer of Mirantis Container Runtime for Windows.\n#\n# What it does is \
                             not in its text.\n[CmdletBinding()]\nparam([switch]$Uninstall, [switch]$Offline, \
                             [switch]$DownloadOnly, [string]$OfflinePackagesPath)\n";

/// Returns the newest version of a package (`docker`) that an index of the vendor's server names.
pub fn newest_package(index: &str, package: &str) -> Option<String> {
    let names = index.split('"').filter_map(|name| {
        let name = name.strip_prefix(package)?;
        let version = name.strip_prefix('-')?.strip_suffix(".zip")?;
        let numbers = version.split('.').map(str::parse::<u32>);
        Some((numbers.collect::<Result<Vec<u32>, _>>().ok()?, version))
    });
    names.max().map(|(_, version)| version.to_owned())
}

/// What sshd starts for a login: cmd.exe, or what `DefaultShell` names in the registry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Shell {
    /// `cmd.exe`.
    #[default]
    Cmd,
    /// Windows PowerShell.
    PowerShell,
}

/// The feature that containers need (`Containers`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Feature {
    /// It is off.
    #[default]
    Off,
    /// It is on after the next boot.
    Pending,
    /// It is on.
    On,
}

/// A service.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Service {
    /// What it is called where people read it.
    pub display_name: String,
    /// Whether it runs.
    pub is_running: bool,
    /// Whether it starts with the host.
    pub is_automatic: bool,
}

/// What a host has because it has Windows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Windows {
    /// Its name (`Microsoft Windows Server 2019 Datacenter`).
    pub caption: String,
    /// Its version (`10.0.17763`).
    pub version: String,
    /// What logins get.
    pub shell: Shell,
    /// Whether sessions have the rights of an administrator.
    pub is_administrator: bool,
    /// Whether its SSH server says in its name that it is on Windows.
    pub names_itself: bool,
    /// The variables of the machine.
    pub environment: BTreeMap<String, String>,
    /// Its services, by name.
    pub services: BTreeMap<String, Service>,
    /// Whether containers can run.
    pub containers: Feature,
    /// The version of the engine that is installed.
    pub engine: Option<String>,
    /// What runs when the host is booted: names of scheduled tasks.
    pub boot_tasks: Vec<String>,
}

impl Windows {
    /// Returns a bare host of a release.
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

/// Returns the files of a bare host.
pub(crate) fn tree(written: Duration) -> Files {
    let mut files = Files::new();
    let root = Credentials::root();
    for directory in DIRECTORIES {
        // Nothing of these is a file.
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

/// Adds a program, which is known by its name.
pub fn add_program(files: &mut Files, path: &str, written: Duration) {
    let name = path.rsplit('/').next().unwrap_or_default();
    let content = Content::Program(name.into());
    // A directory that is missing is a mistake of the caller, and found by whoever starts the program.
    let _ = files.write(path, content, 0o755, &Credentials::root(), written);
}

/// Returns where the tree has what Windows calls `path`: `/` and `\` are one, and letters have no case. What is not there
/// keeps its spelling.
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

/// Returns what Windows calls a place in the tree.
pub fn path_of(place: &str) -> String {
    let path = place.trim_start_matches('/').replace('/', "\\");
    match path.len() {
        2 => path + "\\",
        _ => path,
    }
}
