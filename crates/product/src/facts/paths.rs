//! What a host has at the paths of `files`.

use std::collections::BTreeMap;

use config::HostFile;
use rig::hash::sha256;

/// What is at one path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PathState {
    /// Nothing. Holds the number of directories above the path that do not exist either.
    Absent(usize),
    File(FileState),
    /// Anything else, as a phrase that follows the path ("is a directory").
    Unusable(&'static str),
}

/// A regular file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileState {
    /// Never serialised, because it would allow offline guessing of a secret.
    pub sha256: String,
    /// `None` on Windows.
    pub attributes: Option<Attributes>,
}

/// The POSIX attributes of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attributes {
    pub mode: u32,
    pub user: Account,
    pub group: Account,
    /// Equal for two paths that lead to the same file.
    pub inode: String,
}

/// A user or a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Account {
    pub id: String,
    pub name: String,
}

/// Returns the SHA-256 of the configured content.
pub(crate) fn checksum(file: &HostFile) -> &str {
    file.content.checksum(|bytes| sha256(bytes))
}

impl FileState {
    /// Describes how the file differs from its configuration, without any content.
    pub(crate) fn differences(&self, wanted: &HostFile) -> Vec<String> {
        let mut found = Vec::new();
        found.extend((self.sha256 != checksum(wanted)).then(|| "content".to_owned()));
        let Some(own) = &self.attributes else {
            return found;
        };
        let mode = wanted.perm.filter(|mode| *mode != own.mode);
        found.extend(mode.map(|mode| format!("mode {:04o} to {mode:04o}", own.mode)));
        for (what, own, wanted) in [
            ("user", &own.user, &wanted.user),
            ("group", &own.group, &wanted.group),
        ] {
            let other = wanted
                .iter()
                .filter(|it| **it != own.id && **it != own.name);
            found.extend(other.map(|wanted| format!("{what} {} to {wanted}", own.name)));
        }
        found
    }
}

/// Parses lines of the form `STATE<tab>PATH`, which discover.sh documents.
pub(super) fn parse(lines: &[String]) -> BTreeMap<String, PathState> {
    let lines = lines.iter().filter_map(|line| line.split_once('\t'));
    let entry = |(text, path): (&str, &str)| {
        let state = state(text).unwrap_or(PathState::Unusable("cannot be read"));
        (path.to_owned(), state)
    };
    lines.map(entry).collect()
}

fn state(text: &str) -> Option<PathState> {
    let account = |id: &str, name: &str| Account {
        id: id.to_owned(),
        // `stat` prints this for an id without a name.
        name: if name == "UNKNOWN" { id } else { name }.to_owned(),
    };
    let file = |sum: &str, attributes| {
        let sha256 = sum.to_owned();
        (sum.len() == 64).then_some(PathState::File(FileState { sha256, attributes }))
    };
    Some(match text.split(':').collect::<Vec<_>>()[..] {
        ["absent", missing] => PathState::Absent(missing.parse().ok()?),
        ["file", sum] => file(sum, None)?,
        ["file", sum, mode, uid, gid, user, group, inode] => {
            let attributes = Attributes {
                mode: u32::from_str_radix(mode, 8).ok()?,
                user: account(uid, user),
                group: account(gid, group),
                inode: inode.to_owned(),
            };
            file(sum, Some(attributes))?
        }
        ["directory"] => PathState::Unusable("is a directory"),
        ["link"] => PathState::Unusable("is a symbolic link"),
        ["special"] => PathState::Unusable("is not a regular file"),
        ["blocked"] => PathState::Unusable("is below something that is not a directory"),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unexpected_answer_is_neither_a_file_nor_absent() {
        let sum = "0".repeat(64);
        for text in ["", "absent", "file:", "unreadable", &format!("file:{sum}:")] {
            let found = parse(&[format!("{text}\t/a")]);

            assert_eq!(found["/a"], PathState::Unusable("cannot be read"), "{text}");
        }
    }
}
