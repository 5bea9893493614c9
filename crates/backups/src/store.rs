//! Writes backups to a local directory.

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;

use async_trait::async_trait;
use jiff::Timestamp;
use localfile::private::{create_private_dirs, temp_file_beside};
use product::archive::stored_backup::{Details, Origin, Part, StoredBackup, UNPROVED};
use product::backup::store::{BackupStore, BackupWriter, Backups, Obstacle, SavedBackup};
use secrecy::{ExposeSecret as _, SecretString};
use tempfile::NamedTempFile;
use tokio::io::AsyncWriteExt as _;

use crate::held::Held;
use crate::manifest::{Entry, Manifest, checksum, file_name, format_of, key_file, part_file};
use crate::openpgp::PassphraseKind;
use crate::{openpgp, passphrase, proof, sys, verification};

/// The free disk space below which a backup causes a warning, in bytes.
const MIN_FREE_SPACE: u64 = 1 << 30;
/// Maximum age of a backup that an upgrade relies on, in seconds.
const MAX_FRESH_AGE: i64 = 3600;

/// Opens the store of a cluster with its `stored` backups. New backups go to `directory`, which is
/// empty if there is no home directory. Without a passphrase, a key is generated. If the
/// passphrase could not be read, `given` has the reason, and the store accepts no backup.
pub fn open(
    directory: PathBuf,
    mut stored: Vec<StoredBackup>,
    given: Result<Option<&SecretString>, String>,
    now: Timestamp,
) -> Backups {
    let refusal = given.as_ref().err().cloned();
    let given = given.unwrap_or_default();
    let fresh_since = now.as_second() - MAX_FRESH_AGE;
    for one in &mut stored {
        // Only the hosts show which backups are the cluster's own; the name may differ.
        if one.origin.created >= fresh_since {
            one.damage = verification::damage(&one.file);
        }
    }
    Backups {
        stored: stored.into(),
        fresh_since,
        searched: None,
        obstacle: refusal
            .clone()
            .map(Obstacle::Passphrase)
            .or_else(|| obstacle(&directory)),
        store: Arc::new(DirectoryStore {
            kind: given.map_or(PassphraseKind::Generated, |_| PassphraseKind::Given),
            passphrase: given.map_or_else(generate, passphrase::normalised),
            directory,
            refusal,
            kept: Arc::default(),
        }),
    }
}

/// Returns what speaks against a backup in the directory.
fn obstacle(directory: &Path) -> Option<Obstacle> {
    let unusable = |message| Some(Obstacle::Directory(message));
    if directory.as_os_str().is_empty() {
        return unusable("cannot find the home directory, which holds the backups".to_owned());
    }
    // Missing directories are created later, so check the nearest existing ancestor.
    let above = directory
        .ancestors()
        .find(|path| path.exists() || path.is_symlink())?;
    let shown = above.display();
    if !above.is_dir() {
        return unusable(format!(
            "`{shown}` is not a directory, so it cannot hold backups"
        ));
    }
    if let Err(error) = sys::check_writable(above) {
        return unusable(format!("cannot write a backup to `{shown}`: {error}"));
    }
    // Skip the check if the file system does not report its free space.
    let free = sys::free_space(above)?;
    (free < MIN_FREE_SPACE).then(|| {
        let free = free >> 20;
        Obstacle::Space(format!(
            "`{shown}` has only {free} MiB of free space for the backup"
        ))
    })
}

/// Generates a random 256-bit key.
fn generate() -> SecretString {
    let halves: [u128; 2] = rand::random();
    SecretString::from(format!("{:032x}{:032x}", halves[0], halves[1]))
}

#[derive(Clone)]
struct DirectoryStore {
    directory: PathBuf,
    passphrase: SecretString,
    /// A generated passphrase is saved next to each backup.
    kind: PassphraseKind,
    /// Why the passphrase is unknown.
    refusal: Option<String>,
    /// The backups of this run, oldest first.
    kept: Arc<Mutex<Vec<Manifest>>>,
}

#[async_trait]
impl BackupStore for DirectoryStore {
    fn passphrase(&self) -> SecretString {
        self.passphrase.clone()
    }

    async fn open(&self, origin: Origin, details: Details) -> io::Result<Box<dyn BackupWriter>> {
        if let Some(refusal) = &self.refusal {
            return Err(io::Error::other(refusal.clone()));
        }
        create_private_dirs(&self.directory).map_err(io::Error::other)?;
        let main = origin.main;
        let mut manifest = Manifest {
            format: format_of(main),
            origin,
            parts: BTreeMap::new(),
        };
        // The time in a name has a resolution of one second. A killed run may have left only its key.
        while self.path(&manifest).exists() || key_file(&self.path(&manifest)).exists() {
            manifest.origin.created += 1;
        }
        self.begin(manifest, main, details)
    }

    async fn open_part(&self, part: Part, details: Details) -> io::Result<Box<dyn BackupWriter>> {
        let last = self.manifests().last().cloned();
        let last = last.ok_or_else(|| io::Error::other("this run has made no MKE backup"))?;
        self.begin(last, part, details)
    }

    fn kept(&self) -> Vec<SavedBackup> {
        let all = self.manifests();
        all.iter().map(|one| self.saved(one)).collect()
    }
}

impl DirectoryStore {
    fn manifests(&self) -> MutexGuard<'_, Vec<Manifest>> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn path(&self, manifest: &Manifest) -> PathBuf {
        self.directory.join(file_name(&manifest.origin))
    }

    fn saved(&self, manifest: &Manifest) -> SavedBackup {
        let backup = self.path(manifest);
        SavedBackup {
            key_file: (self.kind == PassphraseKind::Generated)
                .then(|| key_file(&backup).display().to_string()),
            backup: manifest.clone().describe(&backup),
        }
    }

    fn begin(
        &self,
        manifest: Manifest,
        part: Part,
        details: Details,
    ) -> io::Result<Box<dyn BackupWriter>> {
        let temporary = temp_file_beside(&part_file(
            &self.path(&manifest),
            manifest.origin.main,
            part,
        ))?;
        let file = temporary.reopen()?;
        let (input, encryption) = if part == Part::Mke {
            // The vendor's tool has encrypted it.
            (file, None)
        } else {
            let (plain, input) = io::pipe()?;
            let (passphrase, kind) = (self.passphrase.clone(), self.kind);
            // A blocking task of the runtime would stop the virtual clock of tests.
            let thread =
                std::thread::spawn(move || openpgp::encrypt(plain, file, &passphrase, kind));
            (sys::pipe_as_file(input), Some(thread))
        };
        Ok(Box::new(Writer {
            input: tokio::fs::File::from_std(input),
            encryption,
            pending: Pending {
                store: self.clone(),
                manifest,
                part,
                details,
                temporary,
            },
        }))
    }
}

struct Writer {
    /// The temporary file, or a pipe to the thread that encrypts into it.
    input: tokio::fs::File,
    encryption: Option<JoinHandle<io::Result<()>>>,
    pending: Pending,
}

#[async_trait]
impl BackupWriter for Writer {
    async fn write(&mut self, piece: &[u8]) -> io::Result<()> {
        let written = self.input.write_all(piece).await;
        if written
            .as_ref()
            .is_err_and(|error| error.kind() == io::ErrorKind::BrokenPipe)
        {
            // The thread has ended, and knows the cause.
            join(self.encryption.take())?;
        }
        written
    }

    async fn keep(self: Box<Self>) -> io::Result<SavedBackup> {
        let Self {
            mut input,
            encryption,
            pending,
        } = *self;
        let flushed = input.flush().await;
        drop(input);
        let place = move || join(encryption).and(flushed).and_then(|()| pending.place());
        tokio::task::spawn_blocking(place).await?
    }
}

fn join(encryption: Option<JoinHandle<io::Result<()>>>) -> io::Result<()> {
    let ended = encryption.map_or(Ok(Ok(())), JoinHandle::join);
    ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// A part in a temporary file.
struct Pending {
    store: DirectoryStore,
    manifest: Manifest,
    part: Part,
    details: Details,
    temporary: NamedTempFile,
}

impl Pending {
    /// Proves the file, gives it its name, and then adds it to the manifest.
    fn place(self) -> io::Result<SavedBackup> {
        let Self {
            store,
            mut manifest,
            part,
            mut details,
            temporary,
        } = self;
        let backup = store.path(&manifest);
        let file = part_file(&backup, manifest.origin.main, part);
        temporary.as_file().sync_all()?;
        let written = Held::open(temporary.path())?;
        let sha256 = checksum(written.clone())?;
        details.extend(prove(&written, &store.passphrase)?);
        let is_new = manifest.parts.is_empty();
        if is_new && store.kind == PassphraseKind::Generated {
            // Write the key first, because the backup is useless without it.
            write_key(&key_file(&backup), &store.passphrase)?;
        }
        match is_new {
            true => temporary
                .persist_noclobber(&backup)
                .or_else(|failed| rename_if_absent(failed.file, &backup))?,
            // A step that is repeated replaces its part.
            false => temporary.persist(&file)?,
        };
        let replaced = manifest.parts.insert(part, Entry { sha256, details });
        if let Err(error) = manifest.write(&backup) {
            // A part that the manifest does not list would fail the verification of the others.
            if !is_new && replaced.is_none() {
                localfile::private::remove(&file);
            }
            return Err(error);
        }
        let saved = store.saved(&manifest);
        let mut kept = store.manifests();
        kept.retain(|other| store.path(other) != backup);
        kept.push(manifest);
        Ok(saved)
    }
}

/// Names a file on a file system without hard links and exclusive renames, such as an rclone mount.
fn rename_if_absent(file: NamedTempFile, path: &Path) -> io::Result<std::fs::File> {
    match path.symlink_metadata() {
        Ok(_) => Err(io::ErrorKind::AlreadyExists.into()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(file.persist(path)?),
        Err(error) => Err(error),
    }
}

/// Returns the details that the proof of a new file adds to the manifest.
fn prove(file: &Held, passphrase: &SecretString) -> io::Result<Details> {
    let proved = match proof::is_encrypted(file)? {
        true => proof::prove(file, Some(passphrase)).map_err(|flaw| flaw.to_string()),
        false => Err("it is not encrypted in a known format".to_owned()),
    };
    Ok(proved.unwrap_or_else(|reason| [(UNPROVED.to_owned(), reason)].into()))
}

fn write_key(path: &Path, key: &SecretString) -> io::Result<()> {
    let mut file = localfile::create_new(path, std::fs::File::options().write(true))?;
    writeln!(file, "{}", key.expose_secret())?;
    file.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn backups_in_the_same_second_get_different_names() {
        let directory = tempfile::tempdir().unwrap();
        let mut files = Vec::new();

        for kind in [PassphraseKind::Given, PassphraseKind::Generated] {
            let store = DirectoryStore {
                directory: directory.path().to_owned(),
                passphrase: generate(),
                kind,
                refusal: None,
                kept: Arc::default(),
            };
            let writer = store.open(Origin::default(), Details::new()).await.unwrap();
            files.push(PathBuf::from(writer.keep().await.unwrap().backup.file));
        }

        assert!(files[0] < files[1], "{files:?}");
        assert!(!key_file(&files[0]).exists() && key_file(&files[1]).exists());
    }

    #[tokio::test]
    async fn only_a_generated_key_is_derived_quickly() {
        /// The position of the coded count in a message of `openpgp::encrypt`.
        const COUNT: usize = 14;
        for (given, count) in [(Some("guessable".into()), 224), (None, 96)] {
            let directory = tempfile::tempdir().unwrap();
            let store = open(
                directory.path().to_owned(),
                Vec::new(),
                Ok(given.as_ref()),
                Timestamp::UNIX_EPOCH,
            )
            .store;
            let mke = store.open(Origin::default(), Details::new()).await.unwrap();
            let backup = PathBuf::from(mke.keep().await.unwrap().backup.file);

            let swarm = store.open_part(Part::Swarm, Details::new()).await.unwrap();
            swarm.keep().await.unwrap();

            let written = std::fs::read(part_file(&backup, Part::Mke, Part::Swarm)).unwrap();
            assert_eq!(written[COUNT], count);
        }
    }

    #[tokio::test]
    async fn a_part_is_removed_if_the_manifest_cannot_list_it() {
        let directory = tempfile::tempdir().unwrap();
        let store = open(
            directory.path().to_owned(),
            Vec::new(),
            Ok(None),
            Timestamp::UNIX_EPOCH,
        )
        .store;
        let mke = store.open(Origin::default(), Details::new()).await.unwrap();
        let backup = PathBuf::from(mke.keep().await.unwrap().backup.file);
        let manifest = crate::manifest::manifest_file(&backup);
        std::fs::remove_file(&manifest).unwrap();
        std::fs::create_dir(&manifest).unwrap();

        let msr = store.open_part(Part::Msr, Details::new()).await.unwrap();

        assert!(msr.keep().await.is_err());
        assert!(backup.exists() && !part_file(&backup, Part::Mke, Part::Msr).exists());
    }

    #[test]
    fn reports_an_unusable_backup_directory() {
        let home = tempfile::tempdir().unwrap();
        let file = home.path().join("file");
        std::fs::write(&file, "").unwrap();

        let Some(Obstacle::Directory(message)) = obstacle(&file.join("backups")) else {
            panic!("the directory is accepted");
        };

        assert!(message.contains("file` is not a directory"), "{message}");
    }

    #[tokio::test]
    async fn the_key_of_a_killed_run_does_not_block_the_next_backup() {
        let directory = tempfile::tempdir().unwrap();
        let left = key_file(&directory.path().join(file_name(&Origin::default())));
        std::fs::write(&left, "old\n").unwrap();
        let store = open(
            directory.path().to_owned(),
            Vec::new(),
            Ok(None),
            Timestamp::UNIX_EPOCH,
        )
        .store;

        let writer = store.open(Origin::default(), Details::new()).await.unwrap();
        let saved = writer.keep().await.unwrap();

        assert_ne!(PathBuf::from(saved.key_file.unwrap()), left);
    }

    #[tokio::test]
    async fn an_unreadable_passphrase_is_not_replaced_by_a_key() {
        let directory = tempfile::tempdir().unwrap();
        let store = open(
            directory.path().to_owned(),
            Vec::new(),
            Err("missing".into()),
            Timestamp::UNIX_EPOCH,
        )
        .store;

        let error = store
            .open(Origin::default(), Details::new())
            .await
            .err()
            .unwrap();

        assert_eq!(error.to_string(), "missing");
    }

    #[test]
    fn a_plain_rename_never_replaces_a_backup() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("backup");
        let place = |content| {
            let file = NamedTempFile::new_in(&directory).unwrap();
            std::fs::write(&file, content).unwrap();
            rename_if_absent(file, &path).is_ok()
        };

        assert_eq!(["first", "second"].map(place), [true, false]);
        assert_eq!(std::fs::read(&path).unwrap(), b"first");
    }

    #[test]
    fn creates_a_directory_whose_path_ends_in_a_dot() {
        let directory = tempfile::tempdir().unwrap();

        create_private_dirs(&directory.path().join("new/./")).unwrap();

        assert!(directory.path().join("new").is_dir());
    }
}
