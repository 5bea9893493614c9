//! Writes backups to a local directory.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;

use async_trait::async_trait;
use jiff::Timestamp;
use localfile::private::{create_private_dirs, temp_file_beside};
use product::archive::stored_backup::{Details, Origin, Part, SWARM_INDEX, StoredBackup, UNPROVED};
use product::backup::store::{BackupStore, BackupWriter, Backups, Obstacle, SavedBackup};
use secrecy::SecretString;
use tempfile::NamedTempFile;
use tokio::io::AsyncWriteExt as _;

use crate::held::Held;
use crate::manifest::{Entry, Manifest, checksum, file_name, format_of, part_file};
use crate::openpgp::PassphraseKind;
use crate::{key, openpgp, passphrase, proof, sys, verification};

/// The free disk space below which a backup causes a warning, in bytes.
const MIN_FREE_SPACE: u64 = 1 << 30;
/// Maximum age of a backup that an upgrade relies on, in seconds.
const MAX_FRESH_AGE: i64 = 3600;

/// What encrypts the new backups of a run.
#[derive(Clone)]
pub enum Protection {
    Passphrase(SecretString),
    /// The key in this file, which the first backup generates.
    Key(PathBuf),
    /// Nothing does, so the store accepts no backup.
    Missing {
        reason: String,
        remedy: &'static str,
    },
}

/// Opens the store of a cluster with its `stored` backups. New backups go to `directory`, which is
/// empty if there is no home directory.
pub fn open(
    directory: PathBuf,
    mut stored: Vec<StoredBackup>,
    protection: Protection,
    now: Timestamp,
) -> Backups {
    let fresh_since = now.as_second() - MAX_FRESH_AGE;
    for one in &mut stored {
        // Only the hosts show which backups are the cluster's own; the name may differ.
        if one.origin.created >= fresh_since {
            one.damage = verification::damage(&one.file);
        }
    }
    let (passphrase, key_file) = match protection {
        Protection::Passphrase(given) => (Ok(passphrase::normalised(&given)), None),
        Protection::Key(path) => {
            let remedy = "repair or remove that file, or pass `--passphrase-file`";
            let key = key::read_or_generate(&path).map_err(|error| {
                let reason = format!("cannot read the key `{}`: {error}", path.display());
                (reason, remedy)
            });
            (key, Some(path))
        }
        Protection::Missing { reason, remedy } => (Err((reason, remedy)), None),
    };
    let refusal = passphrase.as_ref().err().cloned();
    Backups {
        stored: stored.into(),
        fresh_since,
        searched: None,
        obstacle: refusal
            .clone()
            .map(|(reason, remedy)| Obstacle::Passphrase { reason, remedy })
            .or_else(|| obstacle(&directory)),
        store: Arc::new(DirectoryStore {
            directory,
            passphrase: passphrase.unwrap_or_default(),
            is_key_new: key_file.as_ref().is_some_and(|path| !path.exists()),
            key_file,
            refusal: refusal.map(|(reason, _)| reason),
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

#[derive(Clone)]
struct DirectoryStore {
    directory: PathBuf,
    passphrase: SecretString,
    /// The file of the passphrase, if that is a generated key.
    key_file: Option<PathBuf>,
    is_key_new: bool,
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
        // The time in a name has a resolution of one second.
        while self.path(&manifest).exists() {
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
        let key_file = self.key_file.as_ref().map(|it| it.display().to_string());
        SavedBackup {
            new_key_file: if self.is_key_new { key_file } else { None },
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
            let passphrase = self.passphrase.clone();
            let kind = match self.key_file {
                Some(_) => PassphraseKind::Generated,
                None => PassphraseKind::Given,
            };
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
        details.extend(prove(&written, &store.passphrase, &details)?);
        let is_new = manifest.parts.is_empty();
        if let Some(path) = &store.key_file {
            // Write the key first, because the backup is useless without it.
            key::ensure_stored(path, &store.passphrase)?;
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
fn prove(file: &Held, passphrase: &SecretString, known: &Details) -> io::Result<Details> {
    let proved = match proof::is_encrypted(file)? {
        true => proof::prove(file, Some(passphrase), known).map_err(|flaw| flaw.to_string()),
        false => Err("it is not encrypted in a known format".to_owned()),
    };
    match proved {
        Ok(details) => Ok(details),
        // Only launchpad reads the copy of a swarm, and the next attempt may get a sound one.
        Err(reason) if known.contains_key(SWARM_INDEX) => {
            Err(io::Error::new(io::ErrorKind::InvalidData, reason))
        }
        Err(reason) => Ok([(UNPROVED.to_owned(), reason)].into()),
    }
}

#[cfg(test)]
mod tests {
    use secrecy::ExposeSecret as _;

    use super::*;

    fn store(directory: &Path, protection: Protection) -> Arc<dyn BackupStore> {
        let backups = directory.join("backups");
        open(backups, Vec::new(), protection, Timestamp::UNIX_EPOCH).store
    }

    fn with_key(directory: &Path) -> Arc<dyn BackupStore> {
        store(directory, Protection::Key(directory.join("backup.key")))
    }

    async fn back_up(store: &dyn BackupStore) -> io::Result<SavedBackup> {
        let writer = store.open(Origin::default(), Details::new()).await?;
        writer.keep().await
    }

    #[tokio::test]
    async fn backups_in_the_same_second_get_different_names_and_one_key() {
        let directory = tempfile::tempdir().unwrap();
        let first = back_up(&*with_key(directory.path())).await.unwrap();
        let key = std::fs::read_to_string(first.new_key_file.unwrap()).unwrap();
        let later = with_key(directory.path());

        let second = back_up(&*later).await.unwrap();

        assert!(first.backup.file < second.backup.file);
        assert_eq!(second.new_key_file, None);
        assert_eq!(later.passphrase().expose_secret(), key.trim_end());
    }

    #[tokio::test]
    async fn no_backup_is_kept_if_another_run_has_stored_another_key() {
        let directory = tempfile::tempdir().unwrap();
        let slower = with_key(directory.path());
        back_up(&*with_key(directory.path())).await.unwrap();

        let error = back_up(&*slower).await.unwrap_err();

        assert!(error.to_string().contains("has changed"), "{error}");
        assert_eq!(crate::list(&[directory.path().join("backups")]).len(), 1);
    }

    #[tokio::test]
    async fn only_a_generated_key_is_derived_quickly() {
        /// The position of the coded count in a message of `openpgp::encrypt`.
        const COUNT: usize = 14;
        let directory = tempfile::tempdir().unwrap();
        let given = store(directory.path(), Protection::Passphrase("guessable".into()));
        for (store, count) in [(given, 224), (with_key(directory.path()), 96)] {
            let backup = PathBuf::from(back_up(&*store).await.unwrap().backup.file);

            let swarm = store.open_part(Part::Swarm, Details::new()).await.unwrap();
            swarm.keep().await.unwrap();

            let written = std::fs::read(part_file(&backup, Part::Mke, Part::Swarm)).unwrap();
            assert_eq!(written[COUNT], count);
        }
    }

    #[tokio::test]
    async fn a_part_is_removed_if_the_manifest_cannot_list_it() {
        let directory = tempfile::tempdir().unwrap();
        let store = with_key(directory.path());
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
    async fn an_unreadable_key_is_not_replaced() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("backup.key"), "two\nlines\n").unwrap();

        let error = back_up(&*with_key(directory.path())).await.unwrap_err();

        assert!(error.to_string().contains("cannot read the key"), "{error}");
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
