//! Inspects the login user of a host: identity, privilege escalation and writable directories.
//!
//! The check is one read-only script and takes one round trip. A pure function parses the output.

use std::time::Duration;

use crate::command::{Command, Effect};
use crate::error::CommandError;
use crate::host::Host;
use crate::observer::printable;
use crate::privilege::{NoPrivilege, Privilege, TRY};
use crate::windows;

/// The access check script. Its header comment describes it.
const SCRIPT: &str = include_str!("access.sh");
/// Timeout for the script. Commands in it that can hang have their own timeouts.
const TIMEOUT: Duration = Duration::from_secs(60);
/// A file system with less free space counts as full.
const MIN_FREE_KIB: u64 = 1024;

/// The identity and permissions of the login user on a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Access {
    pub user: String,
    pub uid: Option<u32>,
    /// The login shell, if the host reports it.
    pub shell: Option<String>,
    /// The user's home directory.
    pub home: String,
    /// The privilege escalation method, or the reason why none works.
    pub privilege: Result<Privilege, NoPrivilege>,
    /// The home directory, if there is one, and the requested directories.
    pub places: Vec<Place>,
    /// Output that the login shell printed before the script started.
    pub greeting: String,
}

/// A directory and its file system.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Place {
    pub path: String,
    pub exists: bool,
    /// Whether the login user can write to the directory.
    pub is_writable: bool,
    /// The mount point, or empty if the host does not report it.
    pub mount: String,
    /// The mounted device (`/dev/vda1`, `tmpfs`).
    pub device: String,
    /// Free space available to unprivileged users.
    pub free_kib: Option<u64>,
    /// `None` if the file system does not count inodes.
    pub free_inodes: Option<u64>,
    /// The share of the space that is in use, if the host reports it.
    pub used_percent: Option<u8>,
    /// The mount options.
    pub options: Vec<String>,
}

impl Place {
    /// Returns whether the file system is mounted read-only.
    pub fn is_read_only(&self) -> bool {
        self.options.iter().any(|option| option == "ro")
    }

    /// Returns whether the file system is mounted with `noexec`.
    pub fn is_noexec(&self) -> bool {
        self.options.iter().any(|option| option == "noexec")
    }

    /// Returns whether the file system has run out of space or inodes.
    pub fn is_full(&self) -> bool {
        self.free_kib.is_some_and(|kib| kib < MIN_FREE_KIB) || self.free_inodes == Some(0)
    }

    /// Returns the mount point, or the directory's path if the mount point is unknown.
    pub fn file_system(&self) -> &str {
        if self.mount.is_empty() {
            return &self.path;
        }
        &self.mount
    }

    /// Returns a [`Trouble`] if the file system is read-only or full.
    pub fn trouble(&self) -> Option<Trouble> {
        let mount = self.file_system();
        let (class, message, hint) = if self.is_read_only() {
            let message = format!("`{mount}` is mounted read-only");
            ("read-only", message, READ_ONLY)
        } else if self.is_full() {
            let left = match self.free_kib {
                Some(kib) if self.free_inodes != Some(0) => format!("{kib} KiB are free"),
                _ => "it has no free inodes".to_owned(),
            };
            ("full", format!("`{mount}` is full: {left}"), FULL)
        } else {
            return None;
        };
        // A device can have several mount points. They share its free space, but not their mount
        // options.
        let of_device = class == "full" && self.device.starts_with('/');
        Some(Trouble {
            class,
            message,
            hint,
            file_system: if of_device { &self.device } else { mount }.to_owned(),
        })
    }
}

const READ_ONLY: &str =
    "find the cause (`findmnt -T`, `dmesg`), then remount it with `mount -o remount,rw`";
const FULL: &str =
    "free disk space there: `docker system df` and `journalctl --disk-usage` show common causes";

/// A problem that prevents writing to a file system.
#[derive(Debug, Clone)]
pub struct Trouble {
    /// `read-only` or `full`.
    pub class: &'static str,
    /// A description of the problem, including the affected file system.
    pub message: String,
    /// A suggested fix.
    pub hint: &'static str,
    /// Identifies the file system, for deduplication.
    file_system: String,
}

impl Trouble {
    /// Returns whether both values describe the same problem on the same file system.
    pub fn is_same(&self, other: &Self) -> bool {
        (self.class, &self.file_system) == (other.class, &other.file_system)
    }
}

/// Returns the file system problems of `places`, without duplicates.
pub fn troubles<'p>(places: impl IntoIterator<Item = &'p Place>) -> Vec<Trouble> {
    let mut found: Vec<Trouble> = Vec::new();
    for trouble in places.into_iter().filter_map(Place::trouble) {
        if !found.iter().any(|known| known.is_same(&trouble)) {
            found.push(trouble);
        }
    }
    found
}

/// An error from the access check.
#[derive(Debug, thiserror::Error)]
pub enum AccessError {
    /// The output of the script is incomplete.
    #[error("the host's response is incomplete: {last}")]
    Truncated {
        /// The last line of the output.
        last: String,
    },
    /// The script could not be run.
    #[error(transparent)]
    Command(#[from] CommandError),
}

/// Runs the access check on a host. `places` are directories that root must be able to write to.
pub async fn ask(host: &Host, places: &[&str]) -> Result<Access, AccessError> {
    let script = host.privilege_script(&format!("{TRY}{SCRIPT}"));
    let command = Command::script(script, Effect::Read)
        .on_windows(&windows::INSPECT_ACCESS)
        .args(places.iter().copied())
        .title("check the home directory")
        .timeout(TIMEOUT);
    let output = host.run(command).await?;
    let mut access = parse(&output.stdout_text(), &output.greeting)?;
    if host.has_sudo_password() {
        access.privilege = match host.privilege().await {
            Ok(privilege) => Ok(privilege),
            Err(CommandError::Privilege { source, .. }) => Err(source),
            Err(error) => return Err(error.into()),
        };
    }
    Ok(access)
}

/// Parses the output of the script. Fails if the output is truncated.
pub fn parse(text: &str, greeting: &str) -> Result<Access, AccessError> {
    let mut access = Access {
        user: String::new(),
        uid: None,
        shell: None,
        home: String::new(),
        privilege: Err(NoPrivilege::default()),
        places: Vec::new(),
        greeting: greeting.to_owned(),
    };
    let (mut is_complete, mut of_privilege) = (false, String::new());
    for line in text.lines() {
        let (key, value) = line.split_once(' ').unwrap_or((line, ""));
        let said = || Some(printable(value)).filter(|value| !value.is_empty());
        match key {
            "user" => access.user = printable(value),
            "uid" => access.uid = value.parse().ok(),
            "home" => access.home = printable(value),
            "shell" => access.shell = said(),
            "privilege" => of_privilege = format!("{value}\n"),
            "sudo>" | "doas>" | "windows>" => of_privilege.push_str(&format!("{line}\n")),
            "place" => access.places.push(Place {
                path: printable(value),
                ..Place::default()
            }),
            "end" => is_complete = true,
            _ => {
                if let Some(place) = access.places.last_mut() {
                    set_field(place, key, value);
                }
            }
        }
    }
    if !is_complete {
        let last = printable(text.lines().last().unwrap_or_default());
        return Err(AccessError::Truncated { last });
    }
    access.privilege = Privilege::detected(&of_privilege);
    Ok(access)
}

fn set_field(place: &mut Place, key: &str, value: &str) {
    match key {
        "exists" => place.exists = true,
        "writable" => place.is_writable = true,
        "mount" => place.mount = printable(value),
        "device" => place.device = printable(value),
        "free_kib" => place.free_kib = value.parse().ok(),
        // File systems that allocate inodes dynamically report 0 total and 0 free.
        "inodes" => {
            place.free_inodes = value
                .split_once(' ')
                .filter(|(all, _)| *all != "0" && *all != "-")
                .and_then(|(_, free)| free.parse().ok());
        }
        "options" => place.options = value.split(',').map(printable).collect(),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OUTPUT: &str = "user ops\nuid 1000\nhome /home/ops\nshell /bin/bash\nprivilege \
                          none\nsudo> sudo: a password is required\nplace /home/ops\nexists \
                          yes\nfree_kib 5\nmount /home\noptions ro,relatime\ninodes 100 0\nplace \
                          /tmp\nexists yes\nwritable yes\nfree_kib 99999\noptions \
                          rw,noexec\ninodes 0 0\nend yes\n";

    #[test]
    fn parses_the_script_output() {
        let access = parse(OUTPUT, "Welcome!").unwrap();

        assert_eq!((access.user.as_str(), access.uid), ("ops", Some(1000)));
        assert_eq!(access.shell.as_deref(), Some("/bin/bash"));
        let refused = access.privilege.unwrap_err();
        assert_eq!(
            refused.sudo.as_deref(),
            Some("sudo: a password is required")
        );
        let [home, tmp] = access.places.as_slice() else {
            panic!("two places: {:?}", access.places);
        };
        assert_eq!((home.mount.as_str(), tmp.mount.as_str()), ("/home", ""));
        assert!(home.is_read_only() && home.is_full() && !home.is_writable);
        assert!(tmp.is_noexec() && !tmp.is_full() && tmp.is_writable);
        assert_eq!((home.free_inodes, tmp.free_inodes), (Some(0), None));
        assert_eq!(access.greeting, "Welcome!");
    }

    #[test]
    fn reports_each_file_system_problem_once() {
        let place = |path: &str, mount: &str, device: &str, free_kib, options: &str| Place {
            path: path.to_owned(),
            mount: mount.to_owned(),
            device: device.to_owned(),
            free_kib: Some(free_kib),
            options: vec![options.to_owned()],
            ..Place::default()
        };
        let places = [
            place("/etc", "/", "/dev/vda1", 12, "rw"),
            // A subvolume of the same disk.
            place("/var/lib", "/var", "/dev/vda1", 12, "rw"),
            place("/tmp", "/tmp", "tmpfs", 0, "rw"),
            place("/run", "/run", "tmpfs", 0, "rw"),
            place("/srv", "/srv", "/dev/vda1", 12, "ro"),
            place("/opt", "/opt", "/dev/vdb1", 1 << 20, "rw"),
        ];

        let messages: Vec<String> = troubles(&places).into_iter().map(|it| it.message).collect();

        assert_eq!(
            messages,
            [
                "`/` is full: 12 KiB are free",
                "`/tmp` is full: 0 KiB are free",
                "`/run` is full: 0 KiB are free",
                "`/srv` is mounted read-only",
            ]
        );
    }

    #[test]
    fn rejects_truncated_output() {
        for at in 0..OUTPUT.len() - "end yes\n".len() {
            assert!(parse(&OUTPUT[..at], "").is_err(), "{at}");
        }
    }

    #[test]
    fn access_check_succeeds_on_the_local_machine() {
        let ran = std::process::Command::new("/bin/sh")
            .args([
                "-c",
                &format!("{TRY}{SCRIPT}"),
                "sh",
                "/tmp",
                "/nowhere/at/all",
            ])
            .output()
            .unwrap();

        let access = parse(&String::from_utf8_lossy(&ran.stdout), "").unwrap();

        assert_eq!(ran.stderr, b"", "{}", String::from_utf8_lossy(&ran.stderr));
        let [.., tmp, nowhere] = access.places.as_slice() else {
            panic!("{:?}", access.places);
        };
        assert!(tmp.exists && tmp.free_kib.is_some() && !tmp.options.is_empty());
        assert!(!nowhere.exists && !nowhere.options.is_empty());
    }
}
