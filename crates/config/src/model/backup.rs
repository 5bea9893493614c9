//! `spec.backup`: where backups are stored, and how.

use std::path::PathBuf;

use crate::decoding::decode::Value;
use crate::diagnostics::code::Code;
use crate::schema;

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
    if !path.has_root() {
        let message = "the backup directory is relative, so commands that start in another \
                       directory do not find the backups";
        let problem = value.warning(Code::RelativeBackups, message);
        value.add(problem.hint("use an absolute path, or one that starts with `~/`"));
    }
    Some(path)
}

fn path(value: &Value<'_>) -> Option<PathBuf> {
    value
        .local_path()
        .filter(|path| !path.as_os_str().is_empty())
}
