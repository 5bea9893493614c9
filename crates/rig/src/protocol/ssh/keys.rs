//! Loads private keys. Each connection reads the files again, but a key is unlocked only once.

use std::collections::HashMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use async_trait::async_trait;
use russh::keys::{Algorithm, Certificate, PrivateKey, PublicKey, decode_secret_key};
use secrecy::{ExposeSecret as _, SecretString};
use zeroize::Zeroizing;

use super::legacy_pem;
use crate::connection::ConnectError;
use crate::protocol::beside;

/// Maximum size of a key file.
const MAX_FILE_SIZE: usize = 1 << 20;
/// Maximum number of passphrase attempts.
const PASSPHRASE_ATTEMPTS: u32 = 3;

/// Asks the user for the passphrase of a key file.
#[async_trait]
pub trait AskPassphrase: Send + Sync {
    /// Prompts for a passphrase. `again` is set if the previous one was wrong. Returns `None` if
    /// prompting is not possible or the user declines.
    async fn ask(&self, key: &Path, again: bool) -> Option<SecretString>;
}

/// An [`AskPassphrase`] that never provides a passphrase.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoPassphrase;

#[async_trait]
impl AskPassphrase for NoPassphrase {
    async fn ask(&self, _key: &Path, _again: bool) -> Option<SecretString> {
        None
    }
}

/// The contents of a key file.
#[derive(Clone)]
pub(super) enum KeyFile {
    /// A usable private key.
    Ready(Arc<PrivateKey>),
    /// An encrypted private key, with its public key if known.
    Encrypted {
        text: Arc<Zeroizing<String>>,
        public: Option<PublicKey>,
    },
    /// Only a public key. The agent may hold the private key.
    Public(PublicKey),
}

/// Why a key file cannot be used.
#[derive(Debug, Clone)]
pub(super) enum KeyFault {
    /// The file does not exist.
    Missing,
    /// The file is unreadable or invalid.
    Bad { reason: String, hint: String },
}

impl KeyFault {
    pub(super) fn reason(&self) -> &str {
        match self {
            Self::Missing => "there is no such file",
            Self::Bad { reason, .. } => reason,
        }
    }

    pub(super) fn into_error(self, path: &Path) -> ConnectError {
        let hint = match &self {
            Self::Missing => "set `keyPath` of this host to a private key".to_owned(),
            Self::Bad { hint, .. } => hint.clone(),
        };
        ConnectError::KeyFile {
            path: path.to_owned(),
            reason: self.reason().to_owned(),
            hint,
        }
    }
}

/// A cache of loaded key files.
#[derive(Default)]
pub(super) struct KeyFiles {
    files: Mutex<HashMap<PathBuf, Loaded>>,
}

/// A key file, and the text that it had.
#[derive(Clone)]
struct Loaded {
    text: Arc<Zeroizing<String>>,
    file: KeyFile,
    /// Whether all attempts to unlock it have failed.
    was_passphrase_wrong: bool,
}

impl KeyFiles {
    /// Loads a key file. A file that has been removed or damaged keeps its last key.
    pub(super) fn load(&self, path: &Path) -> Result<KeyFile, KeyFault> {
        let known = self.known(path);
        let loaded = self.refresh(path, known.as_ref());
        loaded.or_else(|fault| known.map(|known| known.file).ok_or(fault))
    }

    fn refresh(&self, path: &Path, known: Option<&Loaded>) -> Result<KeyFile, KeyFault> {
        let text = read(path)?;
        if let Some(known) = known.filter(|known| *known.text == text) {
            return Ok(known.file.clone());
        }
        let mut file = parse(&text, path)?;
        if let KeyFile::Encrypted { public, .. } = &mut file {
            *public = public.take().or_else(|| public_beside(path));
            // A new passphrase leaves the key unchanged, and cannot be asked for during a run.
            if let Some(KeyFile::Ready(key)) = known.map(|known| &known.file)
                && public.as_ref().map(PublicKey::key_data) == Some(key.public_key().key_data())
            {
                file = KeyFile::Ready(Arc::clone(key));
            }
        }
        self.keep(path, Arc::new(text), file.clone());
        Ok(file)
    }

    fn files(&self) -> MutexGuard<'_, HashMap<PathBuf, Loaded>> {
        self.files.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn known(&self, path: &Path) -> Option<Loaded> {
        self.files().get(path).cloned()
    }

    fn keep(&self, path: &Path, text: Arc<Zeroizing<String>>, file: KeyFile) {
        let loaded = Loaded {
            text,
            file,
            was_passphrase_wrong: false,
        };
        self.files().insert(path.to_owned(), loaded);
    }

    /// Prompts for the passphrase of an encrypted key and caches the decrypted key.
    pub(super) async fn unlock(
        &self,
        path: &Path,
        text: Arc<Zeroizing<String>>,
        ask: &dyn AskPassphrase,
    ) -> Result<(), KeyFault> {
        for attempt in 0..PASSPHRASE_ATTEMPTS {
            let Some(passphrase) = ask.ask(path, attempt > 0).await else {
                return Err(self.locked(path));
            };
            let encrypted = Arc::clone(&text);
            // Key derivation is deliberately slow and can take most of a second.
            let decrypted = tokio::task::spawn_blocking(move || {
                decrypt(&encrypted, passphrase.expose_secret())
            })
            .await;
            if let Ok(Some(key)) = decrypted {
                self.keep(path, Arc::clone(&text), KeyFile::Ready(Arc::new(key)));
                return Ok(());
            }
        }
        if let Some(loaded) = self.files().get_mut(path) {
            loaded.was_passphrase_wrong = true;
        }
        Err(self.locked(path))
    }

    /// Explains why an encrypted key is still locked.
    pub(super) fn locked(&self, path: &Path) -> KeyFault {
        let (key, known) = (argument(path), self.known(path));
        if known.as_ref().is_some_and(|it| it.was_passphrase_wrong) {
            return KeyFault::Bad {
                reason: format!("the passphrase was wrong {PASSPHRASE_ATTEMPTS} times"),
                hint: format!("try it with `ssh-keygen -y -f {key}`"),
            };
        }
        let mut hint =
            format!("run this on a terminal, or add the key to your agent with `ssh-add {key}`");
        // Without its public key, the key cannot be found in the agent.
        if let Some(KeyFile::Encrypted { public: None, .. }) = known.map(|it| it.file) {
            let public = beside(path, ".pub");
            hint += &format!(
                " and save the output of `ssh-keygen -y -f {key}` as `{}`",
                public.display()
            );
        }
        let reason =
            "it is encrypted, and launchpad cannot ask for its passphrase without a terminal";
        KeyFault::Bad {
            reason: reason.to_owned(),
            hint,
        }
    }
}

/// Returns whether keys of this type live on a FIDO token.
pub(super) fn is_security_key(algorithm: &Algorithm) -> bool {
    matches!(
        algorithm,
        Algorithm::SkEd25519 | Algorithm::SkEcdsaSha2NistP256
    )
}

/// Explains why a key cannot sign if only its public part can be read, and the agent lacks it.
pub(super) fn not_in_agent(path: &Path, algorithm: &Algorithm) -> KeyFault {
    if !is_security_key(algorithm) {
        return KeyFault::Bad {
            reason: "it is a public key, and the agent does not hold the private one".to_owned(),
            hint: "add the key to your agent with `ssh-add`".to_owned(),
        };
    }
    let is_public = path.extension().is_some_and(|it| it == "pub");
    let private = if is_public {
        &path.with_extension("")
    } else {
        path
    };
    KeyFault::Bad {
        reason: "it is a security key, and the agent does not hold it".to_owned(),
        hint: format!(
            "add it to your agent with `ssh-add {}`, or use `openSSH:` instead of `ssh:`",
            argument(private)
        ),
    }
}

/// Quotes a path for a command in a hint.
fn argument(path: &Path) -> String {
    crate::shell::show([path.display().to_string().as_str()])
}

/// Decrypts a key. Returns `None` if the passphrase is wrong.
fn decrypt(text: &str, passphrase: &str) -> Option<PrivateKey> {
    if is_legacy(text) {
        return legacy_pem::decrypt(text, passphrase).ok();
    }
    decode_secret_key(text, Some(passphrase)).ok()
}

fn is_legacy(text: &str) -> bool {
    text.contains("Proc-Type: 4,ENCRYPTED")
}

/// Reads a certificate.
pub(super) fn certificate_at(path: &Path) -> Result<Certificate, String> {
    let text = read(path).map_err(|fault| fault.reason().to_owned())?;
    Certificate::from_openssh(text.trim())
        .map_err(|error| format!("it is not a certificate: {error}"))
}

/// Returns the public key in `<path>.pub`.
pub(super) fn public_beside(path: &Path) -> Option<PublicKey> {
    let text = read(&beside(path, ".pub")).ok()?;
    PublicKey::from_openssh(text.trim()).ok()
}

fn read(path: &Path) -> Result<Zeroizing<String>, KeyFault> {
    let fault = |error: &io::Error| match error.kind() {
        io::ErrorKind::NotFound => KeyFault::Missing,
        _ => KeyFault::Bad {
            reason: error.to_string(),
            hint: "check the owner and the mode of the file".to_owned(),
        },
    };
    // Small local files are read with blocking I/O, which is cheaper than a thread per host.
    let metadata = std::fs::metadata(path).map_err(|error| fault(&error))?;
    if !metadata.is_file() || metadata.len() > MAX_FILE_SIZE as u64 {
        return Err(not_a_key(
            "it is not a key, or it is larger than the limit of 1 MiB",
        ));
    }
    let bytes = textfile::read_bytes(path, MAX_FILE_SIZE).map_err(|error| fault(&error))?;
    match textfile::decode(&Zeroizing::new(bytes)) {
        Ok(text) => {
            // Copying a key from a terminal or a web page may add spaces to its lines.
            let text = Zeroizing::new(text);
            let lines: Vec<&str> = text.lines().map(str::trim_end).collect();
            Ok(Zeroizing::new(lines.join("\n")))
        }
        Err(_binary) => Err(not_a_key("it is not a key in a text format")),
    }
}

fn not_a_key(reason: &str) -> KeyFault {
    KeyFault::Bad {
        reason: reason.to_owned(),
        hint: "use a private key file in OpenSSH or PEM format".to_owned(),
    }
}

fn parse(text: &Zeroizing<String>, path: &Path) -> Result<KeyFile, KeyFault> {
    let trimmed = text.trim();
    let encrypted = |public| KeyFile::Encrypted {
        text: Arc::new(text.clone()),
        public,
    };
    if trimmed.contains("-----BEGIN OPENSSH PRIVATE KEY-----") {
        let key = PrivateKey::from_openssh(trimmed)
            .map_err(|error| not_a_key(&format!("it cannot be read: {error}")))?;
        // Such a file only refers to a key on a hardware token, so a passphrase would not help.
        if is_security_key(&key.algorithm()) {
            return Ok(KeyFile::Public(key.public_key().clone()));
        }
        if key.is_encrypted() {
            return Ok(encrypted(Some(key.public_key().clone())));
        }
        return Ok(KeyFile::Ready(Arc::new(key)));
    }
    if trimmed.contains("-----BEGIN ENCRYPTED PRIVATE KEY-----") {
        return Ok(encrypted(None));
    }
    if is_legacy(trimmed) {
        let Some(reason) = legacy_pem::fault(trimmed) else {
            return Ok(encrypted(None));
        };
        return Err(KeyFault::Bad {
            reason,
            hint: format!(
                "convert it to the OpenSSH format with `ssh-keygen -p -f {}`",
                argument(path)
            ),
        });
    }
    if trimmed.contains("-----BEGIN ") {
        let key = decode_secret_key(trimmed, None)
            .map_err(|error| not_a_key(&format!("it cannot be read: {error}")))?;
        return Ok(KeyFile::Ready(Arc::new(key)));
    }
    PublicKey::from_openssh(trimmed)
        .map(KeyFile::Public)
        .map_err(|error| not_a_key(&format!("it cannot be read: {error}")))
}

#[cfg(test)]
mod tests {
    use russh::keys::ssh_key::LineEnding;
    use russh::keys::ssh_key::private::Ed25519Keypair;

    use super::*;

    #[test]
    fn hint_quotes_the_path_of_a_locked_key() {
        let fault = KeyFiles::default().locked(Path::new("/k/a $(b)"));

        let command = "`ssh-add '/k/a $(b)'`";
        assert!(matches!(fault, KeyFault::Bad { hint, .. } if hint.contains(command)));
    }

    #[test]
    fn ignores_spaces_at_the_ends_of_lines() {
        let key = PrivateKey::from(Ed25519Keypair::from_seed(&[1; 32]));
        let text = key.to_openssh(LineEnding::LF).unwrap();
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), text.replace('\n', "  \n")).unwrap();

        let loaded = KeyFiles::default().load(file.path());

        assert!(matches!(loaded, Ok(KeyFile::Ready(_))));
    }
}
