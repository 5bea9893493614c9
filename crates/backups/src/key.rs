//! The key that launchpad generates for a cluster whose operator gives no passphrase.

use std::io;
use std::path::{Path, PathBuf};

use localfile::private::replace_file;
use secrecy::{ExposeSecret as _, SecretString};

use crate::manifest::{key_file, require_regular};
use crate::passphrase::{MAX_PASSPHRASE_LEN, passphrase_in};
use crate::verification::is_unlocked;

/// Returns the key that opens a backup, and its file: the one beside the backup, or one of `others`.
pub fn find_key(backup: &Path, others: &[PathBuf]) -> Option<(SecretString, PathBuf)> {
    let mut files = [key_file(backup)].into_iter().chain(others.iter().cloned());
    files.find_map(|file| {
        let key = read(&file).ok()?;
        is_unlocked(backup, &key).then_some((key, file))
    })
}

/// Returns the key in a file, or a random one of 256 bits if there is no such file.
pub(crate) fn read_or_generate(file: &Path) -> io::Result<SecretString> {
    if file.try_exists()? {
        return read(file);
    }
    let halves: [u128; 2] = rand::random();
    Ok(format!("{:032x}{:032x}", halves[0], halves[1]).into())
}

/// Stores a key. An existing one is never replaced, because earlier backups need it.
pub(crate) fn ensure_stored(file: &Path, key: &SecretString) -> io::Result<()> {
    if !file.try_exists()? {
        let line = format!("{}\n", key.expose_secret());
        replace_file(file, None, line.as_bytes()).map_err(io::Error::other)?;
    }
    if read(file)?.expose_secret() == key.expose_secret() {
        return Ok(());
    }
    let message = format!("the key `{}` has changed during the run", file.display());
    Err(io::Error::other(message))
}

fn read(file: &Path) -> io::Result<SecretString> {
    require_regular(file)?;
    let text = textfile::read(file, MAX_PASSPHRASE_LEN)?;
    let line = passphrase_in(&text).ok_or_else(|| io::Error::other("it must have one line"))?;
    Ok(line.into())
}
