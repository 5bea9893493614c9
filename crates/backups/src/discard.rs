//! The backup store of rehearsals, which writes nothing.

use std::io;

use async_trait::async_trait;
use product::archive::stored_backup::{Details, Origin, Part, StoredBackup};
use product::backup::store::{BackupStore, BackupWriter, SavedBackup};
use secrecy::SecretString;

/// Accepts backups, and discards them.
pub struct NullStore;

#[async_trait]
impl BackupStore for NullStore {
    fn passphrase(&self) -> SecretString {
        SecretString::from("rehearsed")
    }

    async fn open(&self, origin: Origin, _: Details) -> io::Result<Box<dyn BackupWriter>> {
        Ok(Box::new(DiscardedBackup(origin)))
    }

    async fn open_part(&self, _: Part, _: Details) -> io::Result<Box<dyn BackupWriter>> {
        Ok(Box::new(DiscardedBackup(Origin::default())))
    }

    fn kept(&self) -> Vec<SavedBackup> {
        Vec::new()
    }
}

/// A backup made during a rehearsal. Keeps its origin and discards the content.
struct DiscardedBackup(Origin);

#[async_trait]
impl BackupWriter for DiscardedBackup {
    async fn write(&mut self, _: &[u8]) -> io::Result<()> {
        Ok(())
    }

    async fn keep(self: Box<Self>) -> io::Result<SavedBackup> {
        Ok(SavedBackup {
            backup: StoredBackup {
                file: "/dev/null".to_owned(),
                parts: [(self.0.main, Details::new())].into(),
                origin: self.0,
                damage: None,
            },
            new_key_file: None,
        })
    }
}
