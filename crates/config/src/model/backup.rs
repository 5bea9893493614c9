//! `spec.backup`: where backups are stored, and how.

use std::path::{Path, PathBuf};

use crate::decoding::decode::Value;
use crate::diagnostics::code::Code;
use crate::schema;

/// The hint for a directory that [`is_remote_directory`].
pub const REMOTE_DIRECTORY_HINT: &str =
    "mount the storage on this machine, and use the path of the mount";

/// The settings for backups. Neither path is accessed during loading.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Backup {
    pub directory: Option<PathBuf>,
    pub passphrase_file: Option<PathBuf>,
    /// The number of backups that `backup` keeps in the directory.
    pub keep: Option<u16>,
}

/// Decodes `spec.backup`.
pub(crate) fn decode(value: &Value<'_>) -> Option<Backup> {
    let mut fields = value.fields(&schema::BACKUP)?;
    let directory = fields.take_filled("directory");
    let passphrase_file = fields.take_filled("passphraseFile");
    let keep = fields.take_filled("keep");
    let backup = Backup {
        directory: directory.and_then(|value| self::directory(&value)),
        passphrase_file: passphrase_file.and_then(|value| path(&value)),
        keep: keep.and_then(|value| value.number(1, u16::MAX)),
    };
    fields.finish();
    Some(backup)
}

fn directory(value: &Value<'_>) -> Option<PathBuf> {
    let path = path(value)?;
    if is_remote_directory(&path) {
        let problem = value.wrong(
            Code::RemoteBackups,
            "the backup directory is not a local path",
        );
        value.add(problem.hint(REMOTE_DIRECTORY_HINT));
        return None;
    }
    if !path.has_root() {
        let message = "the backup directory is relative, so commands that start in another \
                       directory do not find the backups";
        let problem = value.warning(Code::RelativeBackups, message);
        value.add(problem.hint("use an absolute path, or one that starts with `~/`"));
    }
    Some(path)
}

/// Returns whether a path has the form of `s3://bucket` or `nas:/export`. One letter is a drive.
pub fn is_remote_directory(path: &Path) -> bool {
    let text = path.to_string_lossy();
    let first = text.split(['/', '\\']).next().unwrap_or_default();
    first.strip_suffix(':').is_some_and(|name| name.len() > 1)
}

fn path(value: &Value<'_>) -> Option<PathBuf> {
    value
        .local_path()
        .filter(|path| !path.as_os_str().is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_and_exports_are_remote_but_drives_are_not() {
        for path in ["s3://bucket/mke", "nas:/export", "ops@nas:/export"] {
            assert!(is_remote_directory(Path::new(path)), "{path}");
        }
        for path in ["C:/backups", r"\\?\C:\backups", "./s3:/bucket", "12:00/mke"] {
            assert!(!is_remote_directory(Path::new(path)), "{path}");
        }
    }
}
