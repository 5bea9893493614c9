//! Host key verification.

use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::{Arc, PoisonError};
use std::time::SystemTime;

use russh::keys::{Certificate, HashAlg, PublicKey, PublicKeyOrCertificate};

use super::algorithms::KnownKinds;
use super::host_certificate;
use super::known_hosts::{self, KnownHosts, Marker, Recorded, fingerprint};
use super::revoked;
use super::strictness::Strictness;
use crate::connection::ConnectError;

/// An accepted host key and the reason it is trusted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Accepted {
    /// The key type and fingerprint.
    pub(super) key: String,
    /// Why the key is trusted, for display.
    pub(super) by: String,
}

/// Checks the key of one host.
pub(super) struct HostKeyCheck {
    options: CheckOptions,
    known: Arc<KnownHosts>,
    kinds: KnownKinds,
}

/// Options for verifying a host key.
pub(super) struct CheckOptions {
    /// The host, without its port.
    pub(super) host: String,
    pub(super) port: u16,
    /// HostKeyAlias, which replaces both the host name and the port.
    pub(super) alias: Option<String>,
    pub(super) strictness: Strictness,
    pub(super) hashed: bool,
    /// The user's known_hosts files. New keys are added to the first file.
    pub(super) user_files: Vec<PathBuf>,
    pub(super) global_files: Vec<PathBuf>,
    pub(super) pinned: Option<PublicKey>,
    /// Files that list revoked keys (RevokedHostKeys).
    pub(super) revoked: Vec<PathBuf>,
    /// The server's IP address, if it must also be checked (CheckHostIP).
    pub(super) address: Option<IpAddr>,
    /// The current time, for checking certificate validity.
    pub(super) now: SystemTime,
}

impl CheckOptions {
    /// Returns the host's name in known_hosts.
    fn name(&self) -> String {
        match &self.alias {
            Some(alias) => alias.clone(),
            None => known_hosts::name(&self.host, self.port),
        }
    }

    /// Returns the bare host name if the port is not the default. A key recorded under that name is
    /// also accepted.
    fn name_without_port(&self) -> Option<&str> {
        let has_port = self.alias.is_none() && self.port != 22;
        has_port.then_some(&self.host)
    }

    /// Returns the name to match against certificate principals.
    fn principal(&self) -> String {
        let name = self.alias.as_ref().unwrap_or(&self.host);
        name.to_lowercase()
    }

    fn paths(&self) -> Vec<PathBuf> {
        let all = self.user_files.iter().chain(&self.global_files);
        all.cloned().collect()
    }
}

impl HostKeyCheck {
    /// Creates a check and looks up the host's recorded key types.
    pub(super) fn new(options: CheckOptions, known: Arc<KnownHosts>) -> Result<Self, ConnectError> {
        let mut check = Self {
            options,
            known,
            kinds: KnownKinds::default(),
        };
        if let Some(pinned) = &check.options.pinned {
            check.kinds.kinds = vec![pinned.algorithm().to_string()];
            return Ok(check);
        }
        let of = |marker, recorded: &[Recorded]| -> Vec<String> {
            let those = recorded.iter().filter(|entry| entry.marker == marker);
            those.map(|entry| entry.kind.clone()).collect()
        };
        let recorded = check.find(&check.options.name())?;
        let plain = check.find_without_port()?;
        check.kinds.kinds = of(Marker::Host, &recorded);
        if check.kinds.kinds.is_empty() {
            check.kinds.kinds = of(Marker::Host, &plain);
        }
        check.kinds.has_authority = !of(Marker::Authority, &recorded).is_empty()
            || !of(Marker::Authority, &plain).is_empty();
        let options = &check.options;
        let of_address = match options.address {
            Some(address) => check.find(&known_hosts::name(&address.to_string(), options.port))?,
            None => Vec::new(),
        };
        let mut entries = recorded.iter().chain(&plain).chain(&of_address);
        check.kinds.is_first_use = options.strictness != Strictness::Known
            && options.revoked.is_empty()
            && entries.all(|entry| entry.marker == Marker::Authority);
        Ok(check)
    }

    fn find(&self, name: &str) -> Result<Vec<Recorded>, ConnectError> {
        self.known.find(&self.options.paths(), name)
    }

    fn find_without_port(&self) -> Result<Vec<Recorded>, ConnectError> {
        match self.options.name_without_port() {
            Some(name) => self.find(name),
            None => Ok(Vec::new()),
        }
    }

    /// Returns the recorded key types, which determine the algorithms to request.
    pub(super) fn kinds(&self) -> &KnownKinds {
        &self.kinds
    }

    /// Verifies the key or certificate that the server presented.
    pub(super) fn verify(
        &self,
        offered: &PublicKeyOrCertificate,
    ) -> Result<Accepted, ConnectError> {
        self.verify_not_revoked(offered)?;
        let key = offered.public_key();
        let accepted = |by: String| Accepted {
            key: format!("{} {}", key.algorithm(), key.fingerprint(HashAlg::Sha256)),
            by,
        };
        if let Some(pinned) = &self.options.pinned {
            self.verify_pinned(pinned, &key)?;
            return Ok(accepted("`hostKey` of the configuration".to_owned()));
        }
        if let Some(certificate) = offered.certificate()
            && let Some(authority) = self.verify_certificate(certificate)?
        {
            return Ok(accepted(format!(
                "the certificate `{}` of the authority of {authority}",
                certificate.key_id()
            )));
        }
        self.verify_key(&key).map(accepted)
    }

    fn verify_not_revoked(&self, offered: &PublicKeyOrCertificate) -> Result<(), ConnectError> {
        match revoked::revoking(&self.options.revoked, offered) {
            Ok(None) => Ok(()),
            Ok(Some(path)) => {
                let key = offered.public_key();
                let fingerprint = key.fingerprint(HashAlg::Sha256);
                Err(ConnectError::HostKeyRevoked {
                    target: self.options.name(),
                    reason: format!("{} {fingerprint}, {}", key.algorithm(), path.display()),
                })
            }
            Err((path, source)) => Err(ConnectError::File { path, source }),
        }
    }

    fn verify_pinned(&self, pinned: &PublicKey, key: &PublicKey) -> Result<(), ConnectError> {
        if pinned.key_data() == key.key_data() {
            return Ok(());
        }
        let show = |key: &PublicKey| {
            let fingerprint = key.fingerprint(HashAlg::Sha256);
            format!("{} {fingerprint}", key.algorithm())
        };
        Err(ConnectError::HostKeyNotPinned {
            target: self.options.name(),
            reason: format!(
                "the host offers {}, but the expected key is {}",
                show(key),
                show(pinned)
            ),
        })
    }

    /// Returns the known_hosts location of the certificate's CA, or `None` if the CA is not
    /// trusted. Fails if the certificate is revoked, or is invalid despite having a trusted CA.
    fn verify_certificate(
        &self,
        certificate: &Certificate,
    ) -> Result<Option<String>, ConnectError> {
        let mut recorded = self.find(&self.options.name())?;
        recorded.extend(self.find_without_port()?);
        let authority = PublicKey::new(certificate.signature_key().clone(), "");
        let key = PublicKey::new(certificate.public_key().clone(), "");
        let (authority, key) = (self.bytes(&authority)?, self.bytes(&key)?);
        let of = |marker| recorded.iter().filter(move |entry| entry.marker == marker);
        let mut revoked = of(Marker::Revoked);
        if let Some(by) = revoked.find(|entry| entry.key == authority || entry.key == key) {
            return Err(self.revoked(&format!("the certificate `{}`", certificate.key_id()), by));
        }
        let Some(by) = of(Marker::Authority).find(|entry| entry.key == authority) else {
            return Ok(None);
        };
        let principal = self.options.principal();
        match host_certificate::fault(certificate, &principal, self.options.now) {
            None => Ok(Some(place(by))),
            Some(fault) => Err(ConnectError::HostCertificate {
                target: self.options.name(),
                reason: format!(
                    "the certificate `{}` of the authority of {}:{}: {fault}",
                    certificate.key_id(),
                    by.path.display(),
                    by.line
                ),
            }),
        }
    }

    fn bytes(&self, key: &PublicKey) -> Result<Vec<u8>, ConnectError> {
        key.to_bytes().map_err(|error| ConnectError::Protocol {
            target: self.options.name(),
            reason: format!("the host key cannot be read: {error}"),
        })
    }

    /// Verifies a plain key and returns the reason it is trusted.
    fn verify_key(&self, key: &PublicKey) -> Result<String, ConnectError> {
        let kind = key.algorithm().to_string();
        let bytes = self.bytes(key)?;
        let offered = format!("{kind} {}", fingerprint(&bytes));
        // Lock so that concurrent connections to the same name do not record the key twice.
        let writing = Arc::clone(&self.known);
        let _writing = writing
            .writing
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let name = self.options.name();
        let recorded = self.find(&name)?;
        let by = match judge(&recorded, &kind, &bytes) {
            Judgement::Known(by) => place(by),
            Judgement::Revoked(by) => return Err(self.revoked(&offered, by)),
            Judgement::Changed(by) => return Err(self.changed(&name, &offered, by)),
            Judgement::OtherKind(by) if self.options.strictness != Strictness::Off => {
                return Err(self.changed(&name, &offered, by));
            }
            Judgement::OtherKind(_) | Judgement::New => {
                let plain = self.find_without_port()?;
                match judge(&plain, &kind, &bytes) {
                    Judgement::Known(by) => place(by),
                    Judgement::Revoked(by) => return Err(self.revoked(&offered, by)),
                    Judgement::Changed(_) | Judgement::OtherKind(_) | Judgement::New => {
                        self.handle_new_key(key, &offered)?
                    }
                }
            }
        };
        self.verify_address(key, &kind, &bytes)?;
        Ok(by)
    }

    /// Checks the key recorded for the IP address (CheckHostIP).
    fn verify_address(
        &self,
        key: &PublicKey,
        kind: &str,
        bytes: &[u8],
    ) -> Result<(), ConnectError> {
        let Some(address) = self.options.address else {
            return Ok(());
        };
        let name = known_hosts::name(&address.to_string(), self.options.port);
        if name == self.options.name() {
            return Ok(());
        }
        let recorded = self.find(&name)?;
        let offered = format!("{kind} {}", fingerprint(bytes));
        match judge(&recorded, kind, bytes) {
            Judgement::Known(_) => Ok(()),
            Judgement::Revoked(by) => Err(self.revoked(&offered, by)),
            Judgement::Changed(by) | Judgement::OtherKind(by) => match self.options.strictness {
                Strictness::Off => Ok(()),
                Strictness::AcceptNew | Strictness::Known => Err(self.changed(&name, &offered, by)),
            },
            Judgement::New => {
                self.record(&name, key);
                Ok(())
            }
        }
    }

    fn revoked(&self, offered: &str, by: &Recorded) -> ConnectError {
        ConnectError::HostKeyRevoked {
            target: self.options.name(),
            reason: format!("{offered}, {}:{}", by.path.display(), by.line),
        }
    }

    fn changed(&self, name: &str, offered: &str, by: &Recorded) -> ConnectError {
        ConnectError::HostKeyChanged {
            target: name.to_owned(),
            reason: format!(
                "the host offers {offered}, but the recorded key is {} {} ({}:{})",
                by.kind,
                fingerprint(&by.key),
                by.path.display(),
                by.line
            ),
            file: Some(by.path.clone()),
        }
    }

    fn handle_new_key(&self, key: &PublicKey, offered: &str) -> Result<String, ConnectError> {
        let name = self.options.name();
        if self.options.strictness == Strictness::Known {
            return Err(ConnectError::HostKeyUnknown {
                target: name,
                reason: format!("the host offers {offered}"),
            });
        }
        self.record(&name, key);
        Ok(match self.options.user_files.first() {
            Some(path) => format!("none before; it was recorded now, see {}", path.display()),
            None => "none: the host is new".to_owned(),
        })
    }

    fn record(&self, name: &str, key: &PublicKey) {
        let Some(path) = self.options.user_files.first() else {
            return;
        };
        let written = key
            .to_openssh()
            .map_err(std::io::Error::other)
            .and_then(|line| KnownHosts::append(path, name, self.options.hashed, &line));
        if let Err(error) = written {
            // As in OpenSSH, a read-only home directory does not prevent the connection.
            tracing::warn!(name, path = %path.display(), %error,
                "the host key is accepted, but cannot be recorded");
        }
    }
}

/// Returns the `path:line` of a recorded key.
fn place(by: &Recorded) -> String {
    format!("{}:{}", by.path.display(), by.line)
}

enum Judgement<'a> {
    Known(&'a Recorded),
    Revoked(&'a Recorded),
    /// A different key of the same type is recorded.
    Changed(&'a Recorded),
    /// Only keys of other types are recorded, and the server offered none of those types.
    OtherKind(&'a Recorded),
    New,
}

fn judge<'a>(recorded: &'a [Recorded], kind: &str, key: &[u8]) -> Judgement<'a> {
    let is_it = |entry: &&Recorded| entry.key == key;
    let of = |marker| recorded.iter().filter(move |entry| entry.marker == marker);
    if let Some(by) = of(Marker::Revoked).find(is_it) {
        return Judgement::Revoked(by);
    }
    if let Some(by) = of(Marker::Host).find(is_it) {
        return Judgement::Known(by);
    }
    let mut known = of(Marker::Host);
    match known.clone().find(|entry| entry.kind == kind) {
        Some(by) => Judgement::Changed(by),
        None => known.next().map_or(Judgement::New, Judgement::OtherKind),
    }
}
