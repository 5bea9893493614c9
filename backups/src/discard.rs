//! The backup store of rehearsals, which writes nothing.

use std::io;

use async_trait::async_trait;
use product::backup::store::{BackupStore, BackupWriter, Details, Part, SavedBackup};
use secrecy::SecretString;

/// Accepts backups, and discards them.
pub struct NullStore;

#[async_trait]
impl BackupStore for NullStore {
    fn passphrase(&self) -> SecretString {
        SecretString::from("rehearsed")
    }

    async fn open(&self, _: &str, version: &str) -> io::Result<Box<dyn BackupWriter>> {
        Ok(Box::new(DiscardedBackup(version.to_owned())))
    }

    async fn open_part(&self, _: Part, _: Details) -> io::Result<Box<dyn BackupWriter>> {
        Ok(Box::new(DiscardedBackup(String::new())))
    }

    fn kept(&self) -> Vec<SavedBackup> {
        Vec::new()
    }
}

/// A backup made during a rehearsal. Keeps the MKE version and discards the content.
struct DiscardedBackup(String);

#[async_trait]
impl BackupWriter for DiscardedBackup {
    async fn write(&mut self, _: &[u8]) -> io::Result<()> {
        Ok(())
    }

    async fn keep(self: Box<Self>) -> io::Result<SavedBackup> {
        Ok(SavedBackup {
            version: self.0,
            file: "/dev/null".to_owned(),
            key_file: None,
            parts: [Part::Mke].into(),
        })
    }
}
