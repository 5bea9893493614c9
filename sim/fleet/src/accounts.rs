//! Users and groups, read from `/etc/passwd` and `/etc/group` in a host's file tree.

use crate::files::{Credentials, Files};

/// A line of `/etc/passwd`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Account {
    /// The name.
    pub name: String,
    /// The UID.
    pub uid: u32,
    /// The GID of the primary group.
    pub gid: u32,
    /// The GECOS field: the full name and other details.
    pub comment: String,
    /// The home directory.
    pub home: String,
    /// The login shell.
    pub shell: String,
}

/// A line of `/etc/group`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Group {
    /// The name.
    pub name: String,
    /// The GID.
    pub gid: u32,
    /// The users that have this as a supplementary group.
    pub members: Vec<String>,
}

/// Returns all accounts, in the order of the file.
pub fn accounts(files: &Files) -> Vec<Account> {
    let text = files.text("/etc/passwd").unwrap_or_default();
    let parse = |line: &str| {
        let fields: Vec<&str> = line.split(':').collect();
        let [name, _, uid, gid, comment, home, shell] = fields[..] else {
            return None;
        };
        Some(Account {
            name: name.to_owned(),
            uid: uid.parse().ok()?,
            gid: gid.parse().ok()?,
            comment: comment.to_owned(),
            home: home.to_owned(),
            shell: shell.to_owned(),
        })
    };
    text.lines().filter_map(parse).collect()
}

/// Returns all groups, in the order of the file.
pub fn groups(files: &Files) -> Vec<Group> {
    let text = files.text("/etc/group").unwrap_or_default();
    let parse = |line: &str| {
        let fields: Vec<&str> = line.split(':').collect();
        let [name, _, gid, members] = fields[..] else {
            return None;
        };
        let members = members.split(',').filter(|name| !name.is_empty());
        Some(Group {
            name: name.to_owned(),
            gid: gid.parse().ok()?,
            members: members.map(str::to_owned).collect(),
        })
    };
    text.lines().filter_map(parse).collect()
}

/// Looks up an account by name.
pub fn account(files: &Files, name: &str) -> Option<Account> {
    let mut accounts = accounts(files).into_iter();
    accounts
        .find(|one| one.name == name)
        .or_else(|| of_windows(files, name))
}

/// Looks up a Windows account, which exists if its profile directory does.
fn of_windows(files: &Files, name: &str) -> Option<Account> {
    let home = format!("/C:/Users/{name}");
    (!name.is_empty() && files.exists(&home)).then(|| Account {
        name: name.to_owned(),
        uid: 500,
        gid: 500,
        comment: String::new(),
        home,
        shell: "/C:/Windows/System32/cmd.exe".to_owned(),
    })
}

/// Looks up a group by name.
pub fn group(files: &Files, name: &str) -> Option<Group> {
    groups(files).into_iter().find(|one| one.name == name)
}

/// Returns the UID and groups that a user's processes run with.
pub fn credentials(files: &Files, name: &str) -> Option<Credentials> {
    let account = account(files, name)?;
    let further = groups(files)
        .into_iter()
        .filter(|group| group.members.iter().any(|member| member == name))
        .map(|group| group.gid)
        .filter(|gid| *gid != account.gid);
    Some(Credentials {
        user: account.name,
        uid: account.uid,
        gid: account.gid,
        groups: std::iter::once(account.gid).chain(further).collect(),
    })
}
