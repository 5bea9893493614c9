//! Selects the keys to offer to a host, in OpenSSH's order.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use russh::keys::agent::AgentIdentity;
use russh::keys::ssh_key::certificate::CertType;
use russh::keys::ssh_key::public::KeyData;
use russh::keys::{Algorithm, Certificate, HashAlg, PrivateKey};
use zeroize::Zeroizing;

use super::algorithms::Algorithms;
use super::keys::{
    KeyFault, KeyFile, KeyFiles, certificate_at, is_security_key, not_in_agent, public_beside,
};
use crate::connection::ConnectError;
use crate::protocol::beside;

/// The source of signatures for a credential.
#[derive(Clone)]
pub(super) enum Signer {
    /// A key from a file.
    Key(Arc<PrivateKey>),
    /// An identity held by the agent.
    Agent(Box<AgentIdentity>),
}

/// A key or certificate that can be offered to the server.
#[derive(Clone)]
pub(super) struct Credential {
    /// The source file, or `None` if only the agent has the key.
    path: Option<PathBuf>,
    pub(super) certificate: Option<Box<Certificate>>,
    pub(super) signer: Signer,
}

impl Credential {
    fn of_agent(identity: &AgentIdentity) -> Self {
        Self {
            path: None,
            certificate: match identity {
                AgentIdentity::Certificate { certificate, .. } => {
                    Some(Box::new(certificate.clone()))
                }
                AgentIdentity::PublicKey { .. } => None,
            },
            signer: Signer::Agent(Box::new(identity.clone())),
        }
    }

    pub(super) fn algorithm(&self) -> Algorithm {
        match &self.signer {
            Signer::Key(key) => key.algorithm(),
            Signer::Agent(identity) => identity.public_key().algorithm(),
        }
    }

    fn key(&self) -> KeyData {
        match &self.signer {
            Signer::Key(key) => key.public_key().key_data().clone(),
            Signer::Agent(identity) => identity.public_key().key_data().clone(),
        }
    }

    fn is_same(&self, other: &Self) -> bool {
        match (&self.certificate, &other.certificate) {
            (Some(mine), Some(its)) => mine == its,
            (None, None) => self.key() == other.key(),
            (Some(_), None) | (None, Some(_)) => false,
        }
    }

    /// Returns whether this is a certificate that is no longer valid.
    pub(super) fn has_expired(&self, now: SystemTime) -> bool {
        let now = now.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        let certificate = self.certificate.as_ref();
        certificate.is_some_and(|certificate| certificate.valid_before() <= now)
    }

    pub(super) fn fingerprint(&self) -> String {
        self.key().fingerprint(HashAlg::Sha256).to_string()
    }

    /// Describes the credential without revealing secrets.
    pub(super) fn describe(&self) -> String {
        let fingerprint = self.fingerprint();
        let kind = match &self.certificate {
            Some(certificate) => format!("certificate `{}`, ", certificate.key_id()),
            None => String::new(),
        };
        let origin = match (&self.path, &self.signer) {
            (Some(path), _) => path.display().to_string(),
            (None, Signer::Agent(identity)) if !identity.comment().is_empty() => {
                format!("the agent's `{}`", identity.comment())
            }
            (None, _) => "the agent's".to_owned(),
        };
        format!("{origin} ({kind}{} {fingerprint})", self.algorithm())
    }
}

/// The key sources for a host.
#[derive(Debug, Clone)]
pub(super) struct Sources {
    /// The identity files.
    pub(super) files: Vec<PathBuf>,
    /// The certificate files. If empty, certificates are looked up next to the identity files.
    pub(super) certificates: Vec<PathBuf>,
    /// Where the identity files were configured.
    pub(super) named_by: NamedBy,
    /// Whether to ignore the agent's other keys.
    pub(super) only_files: bool,
}

/// Where a key file was configured. This determines whether a missing file is an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NamedBy {
    /// The host's `keyPath`.
    Host,
    /// ssh_config.
    SshConfig,
    /// Not configured; the file is a default identity.
    Default,
}

/// The credentials to offer, and the reasons why others were skipped.
#[derive(Default)]
pub(super) struct Offer {
    pub(super) credentials: Vec<Credential>,
    /// The skipped keys with reasons, such as `id_rsa (it is encrypted)`.
    pub(super) skipped: Vec<String>,
    /// The error, if the configured agent is unavailable.
    pub(super) agent_fault: Option<String>,
    /// Why there is neither a key nor a password to offer, if that is the case.
    pub(super) lack_of_credentials: Option<String>,
    /// Encrypted keys that need a passphrase.
    pub(super) locked: Vec<(PathBuf, Arc<Zeroizing<String>>)>,
}

/// A configured key and its signer, if available.
struct Named {
    path: PathBuf,
    public: KeyData,
    signer: Option<Signer>,
}

/// The configured credentials, before ordering.
#[derive(Default)]
struct Found {
    keys: Vec<Named>,
    /// Keys and certificates from identity files, in file order.
    files: Vec<Credential>,
    /// Explicitly configured certificates.
    certificates: Vec<Credential>,
}

/// Collects the credentials to offer.
///
/// The order matches OpenSSH: configured certificates, configured keys that the agent holds (in the
/// agent's order), the agent's other keys, and finally keys from files.
pub(super) fn collect(
    sources: &Sources,
    files: &KeyFiles,
    agent: &[AgentIdentity],
    algorithms: &Algorithms,
) -> Result<Offer, ConnectError> {
    let mut offer = Offer::default();
    let mut found = Found::default();
    let mut listed = sources.certificates.clone();
    for path in &sources.files {
        // IdentityFile may name a certificate, and another IdentityFile its key.
        if sources.named_by == NamedBy::SshConfig && certificate_at(path).is_ok() {
            listed.push(path.clone());
        } else if let Some(named) = load(sources, files, path, agent, &mut offer)? {
            found.keys.push(named);
        }
    }
    certificates(sources, &listed, agent, &mut found, &mut offer);
    let held = agent.iter().map(Credential::of_agent);
    let (named, other): (Vec<_>, Vec<_>) = held.partition(|credential| {
        let mut files = found.files.iter();
        files.any(|file| file.is_same(credential))
    });
    let mut all = found.certificates;
    all.extend(named);
    if !sources.only_files {
        all.extend(other);
    }
    all.extend(found.files);
    for credential in all {
        let is_certificate = credential.certificate.is_some();
        let is_known = offer.credentials.iter().any(|it| it.is_same(&credential));
        if is_known {
            continue;
        }
        if algorithms.accepts(&credential.algorithm(), is_certificate) {
            offer.credentials.push(credential);
        } else {
            let why = "its algorithm is not in PubkeyAcceptedAlgorithms";
            let text = format!("{} ({why})", credential.describe());
            offer.skipped.push(text);
        }
    }
    Ok(offer)
}

/// Reads a key file, falling back to its `.pub` file if it is missing.
fn read(files: &KeyFiles, path: &Path) -> Result<KeyFile, KeyFault> {
    match files.load(path) {
        // `ssh-keygen` writes the public key next to the private key, which the agent may hold.
        Err(KeyFault::Missing) => {
            let public = public_beside(path);
            public.map(KeyFile::Public).ok_or(KeyFault::Missing)
        }
        other => other,
    }
}

/// Loads a configured key and finds its signer.
fn load(
    sources: &Sources,
    files: &KeyFiles,
    path: &Path,
    agent: &[AgentIdentity],
    offer: &mut Offer,
) -> Result<Option<Named>, ConnectError> {
    let loaded = read(files, path);
    let mut skip = |why: &str| {
        let text = format!("{} ({why})", path.display());
        offer.skipped.push(text);
    };
    let (public, signer) = match loaded {
        Ok(KeyFile::Ready(key)) => {
            let public = key.public_key().key_data().clone();
            (public, Some(Signer::Key(key)))
        }
        Ok(KeyFile::Public(public)) => {
            let public = public.key_data().clone();
            let signer = of_agent(agent, &public);
            let algorithm = public.algorithm();
            match &signer {
                Some(_) => {}
                None if sources.named_by == NamedBy::Host => {
                    return Err(not_in_agent(path, &algorithm).into_error(path));
                }
                None if is_security_key(&algorithm) => {
                    skip("a security key: add it with `ssh-add`, or use `openSSH:`");
                }
                None => skip("a public key that the agent does not hold"),
            }
            (public, signer)
        }
        Ok(KeyFile::Encrypted { text, public }) => {
            let public = public.map(|public| public.key_data().clone());
            let signer = public.as_ref().and_then(|public| of_agent(agent, public));
            if signer.is_none() {
                skip("encrypted, passphrase unknown");
                offer.locked.push((path.to_owned(), text));
            }
            let Some(public) = public else {
                return Ok(None);
            };
            (public, signer)
        }
        Err(fault) if sources.named_by == NamedBy::Host => return Err(fault.into_error(path)),
        Err(KeyFault::Missing) if sources.named_by == NamedBy::Default => return Ok(None),
        Err(fault) => {
            skip(fault.reason());
            return Ok(None);
        }
    };
    Ok(Some(Named {
        path: path.to_owned(),
        public,
        signer,
    }))
}

/// Finds the certificates for the keys, and adds both keys and certificates to `found`.
fn certificates(
    sources: &Sources,
    listed: &[PathBuf],
    agent: &[AgentIdentity],
    found: &mut Found,
    offer: &mut Offer,
) {
    for path in listed {
        match user_certificate(path) {
            Ok(certificate) => {
                let key = certificate.public_key();
                let of_file = found.keys.iter().find(|named| named.public == *key);
                let signer = of_file.and_then(|named| named.signer.clone());
                match signer.or_else(|| of_agent(agent, key)) {
                    Some(signer) => found.certificates.push(Credential {
                        path: Some(path.clone()),
                        certificate: Some(Box::new(certificate)),
                        signer,
                    }),
                    None => offer.skipped.push(format!(
                        "{} (a certificate whose key is missing)",
                        path.display()
                    )),
                }
            }
            Err(why) => {
                let text = format!("{} ({why})", path.display());
                offer.skipped.push(text);
            }
        }
    }
    for named in &found.keys {
        let Some(signer) = &named.signer else {
            continue;
        };
        found.files.push(Credential {
            path: Some(named.path.clone()),
            certificate: None,
            signer: signer.clone(),
        });
        if !sources.certificates.is_empty() {
            continue;
        }
        let beside = beside(&named.path, "-cert.pub");
        let certificate = user_certificate(&beside).ok();
        let certificate = certificate.filter(|it| *it.public_key() == named.public);
        if let Some(certificate) = certificate {
            found.files.push(Credential {
                path: Some(beside),
                certificate: Some(Box::new(certificate)),
                signer: signer.clone(),
            });
        }
    }
}

fn user_certificate(path: &Path) -> Result<Certificate, String> {
    let certificate = certificate_at(path)?;
    match certificate.cert_type() {
        CertType::User => Ok(certificate),
        CertType::Host => Err("a host certificate".to_owned()),
    }
}

/// Returns whether the login requires unlocking an encrypted key.
pub(super) fn is_locked_needed(sources: &Sources, offer: &Offer) -> bool {
    match sources.named_by {
        NamedBy::Host => true,
        // Another key may succeed instead.
        NamedBy::SshConfig => offer.credentials.is_empty(),
        NamedBy::Default => false,
    }
}

/// Returns the error for a required key that is still locked.
pub(super) fn locked_error(
    sources: &Sources,
    files: &KeyFiles,
    offer: &Offer,
) -> Option<ConnectError> {
    if !is_locked_needed(sources, offer) {
        return None;
    }
    let (path, _) = offer.locked.first()?;
    Some(files.locked(path).into_error(path))
}

/// Finds a plain key in the agent. A certificate for that key does not match.
fn of_agent(agent: &[AgentIdentity], data: &KeyData) -> Option<Signer> {
    let mut keys = agent.iter();
    let identity = keys.find(|identity| match identity {
        AgentIdentity::PublicKey { key, .. } => key.key_data() == data,
        AgentIdentity::Certificate { .. } => false,
    })?;
    Some(Signer::Agent(Box::new(identity.clone())))
}
