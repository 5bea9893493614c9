//! Access to the local system for ssh_config: environment, users, DNS and commands.

use std::collections::{BTreeMap, HashMap};
use std::net::ToSocketAddrs as _;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// Timeout for a `Match exec` command.
const EXEC_TIMEOUT: Duration = Duration::from_secs(10);

/// The system queries that ssh_config evaluation needs.
pub(in super::super) trait World: Send + Sync {
    /// Returns an environment variable.
    fn variable(&self, name: &str) -> Option<String>;
    /// Returns the home directory of a user.
    fn home_of(&self, user: &str) -> Option<PathBuf>;
    /// Returns whether a user is the only member of a group.
    fn is_group_of_one(&self, group: u32, user: u32) -> bool;
    /// Returns whether a name resolves.
    fn has_address(&self, name: &str) -> bool;
    /// Returns whether a command succeeds, or `None` if running commands is not allowed.
    fn succeeds(&self, command: &str) -> Option<bool>;
}

/// The local machine. Results of commands and DNS lookups are cached.
pub(in super::super) struct LocalMachine {
    variables: BTreeMap<String, String>,
    may_run: bool,
    commands: Mutex<HashMap<String, bool>>,
    names: Mutex<HashMap<String, bool>>,
}

impl LocalMachine {
    pub(in super::super) fn new(variables: BTreeMap<String, String>, may_run: bool) -> Self {
        Self {
            variables,
            may_run,
            commands: Mutex::default(),
            names: Mutex::default(),
        }
    }

    fn run(&self, command: &str) -> bool {
        let shell = crate::local_shell(self.variable("SHELL").as_deref(), command);
        let mut process = tokio::process::Command::from(shell);
        process
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .kill_on_drop(true);
        // Use a separate thread: the caller may be inside a runtime, and runtimes cannot be nested.
        let waiting = std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()
                .ok()?;
            runtime.block_on(async {
                let status = tokio::time::timeout(EXEC_TIMEOUT, process.status()).await;
                status.ok()?.ok()
            })
        });
        let status = waiting.join().ok().flatten();
        status.is_some_and(|status| status.success())
    }
}

fn once(kept: &Mutex<HashMap<String, bool>>, key: &str, answer: impl FnOnce() -> bool) -> bool {
    let mut kept = kept.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = kept.get(key) {
        return *known;
    }
    let answer = answer();
    kept.insert(key.to_owned(), answer);
    answer
}

impl World for LocalMachine {
    fn variable(&self, name: &str) -> Option<String> {
        self.variables.get(name).cloned()
    }

    fn home_of(&self, user: &str) -> Option<PathBuf> {
        // Directory service users are not found this way; there is no known need to support them.
        let passwd = std::fs::read_to_string("/etc/passwd").ok()?;
        home_in(&passwd, user)
    }

    fn is_group_of_one(&self, group: u32, user: u32) -> bool {
        let read = |path| std::fs::read_to_string(path).unwrap_or_default();
        is_group_of_one(&read("/etc/passwd"), &read("/etc/group"), group, user)
    }

    fn has_address(&self, name: &str) -> bool {
        once(&self.names, name, || {
            (name, 0)
                .to_socket_addrs()
                .is_ok_and(|mut found| found.next().is_some())
        })
    }

    fn succeeds(&self, command: &str) -> Option<bool> {
        self.may_run
            .then(|| once(&self.commands, command, || self.run(command)))
    }
}

/// Finds a user's home directory in the contents of `/etc/passwd`.
fn home_in(passwd: &str, user: &str) -> Option<PathBuf> {
    passwd.lines().find_map(|line| {
        let mut fields = line.split(':');
        (fields.next()? == user).then(|| fields.nth(4).map(PathBuf::from))?
    })
}

/// Returns whether `user` is the only member of `group`, given the contents of `/etc/passwd` and
/// `/etc/group`. Returns `false` for an unknown group, since its members cannot be determined.
fn is_group_of_one(passwd: &str, groups: &str, group: u32, user: u32) -> bool {
    let number = |text: Option<&str>| text.and_then(|text| text.parse::<u32>().ok());
    let users = passwd.lines().filter_map(|line| {
        let mut fields = line.split(':');
        let name = fields.next()?;
        Some((name, number(fields.nth(1))?, number(fields.next())?))
    });
    let users: Vec<(&str, u32, u32)> = users.collect();
    let listed = groups.lines().find_map(|line| {
        let mut fields = line.split(':');
        (number(fields.nth(2)) == Some(group)).then(|| fields.next().unwrap_or_default())
    });
    let Some(listed) = listed else {
        return false;
    };
    let listed: Vec<&str> = listed.split(',').filter(|name| !name.is_empty()).collect();
    let is_member = |(name, _, first): &&(&str, u32, u32)| *first == group || listed.contains(name);
    let known = |name: &&str| users.iter().any(|(one, ..)| one == name);
    let mut members = users.iter().filter(is_member).peekable();
    members.peek().is_some()
        && members.all(|(_, member, _)| *member == user)
        && listed.iter().all(known)
}

/// A fake system for tests.
#[cfg(test)]
#[derive(Default)]
pub(super) struct Fake {
    pub(super) variables: BTreeMap<String, String>,
    pub(super) homes: BTreeMap<String, PathBuf>,
    pub(super) names: Vec<String>,
    /// Whether every group has one member.
    pub(super) has_own_groups: bool,
    /// The commands that succeed, or `None` if running commands is not allowed.
    pub(super) commands: Option<Vec<String>>,
}

#[cfg(test)]
impl World for Fake {
    fn variable(&self, name: &str) -> Option<String> {
        self.variables.get(name).cloned()
    }

    fn home_of(&self, user: &str) -> Option<PathBuf> {
        self.homes.get(user).cloned()
    }

    fn is_group_of_one(&self, _: u32, _: u32) -> bool {
        self.has_own_groups
    }

    fn has_address(&self, name: &str) -> bool {
        self.names.iter().any(|known| known == name)
    }

    fn succeeds(&self, command: &str) -> Option<bool> {
        let commands = self.commands.as_ref()?;
        Some(commands.iter().any(|known| known == command))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_home_directories_by_user_name() {
        let passwd = "root:x:0:0:root:/root:/bin/bash\neve:x:1:1::/home/eve:/bin/sh\n";

        assert_eq!(home_in(passwd, "eve"), Some(PathBuf::from("/home/eve")));
        assert_eq!(home_in(passwd, "ev"), None);
    }

    #[test]
    fn detects_single_member_groups() {
        let passwd = "root:x:0:0::/root:/bin/sh\neve:x:7:7::/home/eve:/bin/sh\n\
                      bob:x:8:8::/home/bob:/bin/sh\nann:x:9:50::/home/ann:/bin/sh\n";
        let groups = "root:x:0:\neve:x:7:\nbob:x:8:eve\nstaff:x:50:eve\nnone:x:60:\n\
                      own:x:70:eve\nfar:x:80:eve,ldap\n";

        for (group, user, expected) in [
            (7, 7, true),
            (7, 8, false),
            (8, 8, false),
            (50, 7, false),
            (60, 7, false),
            (70, 7, true),
            (80, 7, false),
            (99, 7, false),
        ] {
            let found = is_group_of_one(passwd, groups, group, user);
            assert_eq!(found, expected, "{group} {user}");
        }
    }

    #[test]
    fn match_exec_commands_are_cached_and_run_only_if_allowed() {
        let directory = tempfile::tempdir().unwrap();
        let count = directory.path().join("count");
        let command = format!("echo x >> {}", count.display());

        let refused = LocalMachine::new(BTreeMap::new(), false);
        assert_eq!(refused.succeeds(&command), None);
        assert!(!count.exists());

        let machine = LocalMachine::new(BTreeMap::new(), true);
        assert_eq!(machine.succeeds(&command), Some(true));
        assert_eq!(machine.succeeds(&command), Some(true));
        assert_eq!(machine.succeeds("exit 3"), Some(false));
        assert_eq!(std::fs::read_to_string(&count).unwrap(), "x\n");
    }
}
