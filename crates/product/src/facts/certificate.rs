//! The TLS certificate of a server.

use std::fmt;
use std::time::Duration;

use rig::hash::sha256;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use serde::{Serialize, Serializer};
use x509_cert::certificate::{CertificateInner, Raw};
use x509_cert::der::{DateTime, Decode as _};

/// The fields of a certificate that are compared or displayed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Certificate {
    /// SHA-256 of the DER encoding.
    fingerprint: String,
    /// The common name, or the full subject if there is no common name.
    name: String,
    subject: String,
    issuer: String,
    /// Time since the Unix epoch.
    issued: Duration,
    expires: Duration,
    first_day: String,
    last_day: String,
}

impl fmt::Display for Certificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let short = self.fingerprint.get(..12).unwrap_or_default();
        write!(f, "{}, SHA-256 {short}", self.summary())
    }
}

impl Serialize for Certificate {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl Certificate {
    pub(crate) fn read(der: &CertificateDer<'_>) -> Option<Self> {
        let read = CertificateInner::<Raw>::from_der(der).ok()?;
        let read = read.tbs_certificate();
        let validity = read.validity();
        let day = |at: DateTime| format!("{}-{:02}-{:02}", at.year(), at.month(), at.day());
        let subject = read.subject().to_string();
        let name = read.subject().common_name().ok().flatten();
        Some(Self {
            fingerprint: sha256(der),
            name: name.map_or_else(|| subject.clone(), |name| name.value().into_owned()),
            subject,
            issuer: read.issuer().to_string(),
            issued: validity.not_before.to_unix_duration(),
            expires: validity.not_after.to_unix_duration(),
            first_day: day(validity.not_before.to_date_time()),
            last_day: day(validity.not_after.to_date_time()),
        })
    }

    pub(crate) fn from_pem(text: &str) -> Option<Self> {
        Self::read(&CertificateDer::from_pem_slice(text.as_bytes()).ok()?)
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Returns the name and the expiry.
    pub(crate) fn summary(&self) -> String {
        format!("`{}`, valid until {}", self.name, self.last_day)
    }

    /// Returns whether `self` was issued before `other`, with the same subject and issuer.
    pub(crate) fn precedes(&self, other: &Self) -> bool {
        let of = |one: &Self| (one.subject.clone(), one.issuer.clone());
        of(self) == of(other) && self.issued < other.issued
    }

    /// Compares only the names, and verifies no signature.
    pub(crate) fn is_issued_by(&self, other: &Self) -> bool {
        self.issuer == other.subject
    }

    pub(crate) fn is_root(&self) -> bool {
        self.subject == self.issuer
    }

    /// Returns the expiry time as a duration since the Unix epoch.
    pub(crate) fn expires(&self) -> Duration {
        self.expires
    }

    /// Returns the length of the validity period.
    pub(crate) fn lifetime(&self) -> Duration {
        self.expires.saturating_sub(self.issued)
    }

    /// Describes why the certificate is not valid at `now`, which is the time since the Unix epoch.
    pub(crate) fn date_problem(&self, now: Duration) -> Option<String> {
        if self.expires < now {
            return Some("has expired".to_owned());
        }
        (now < self.issued).then(|| format!("is not valid before {}", self.first_day))
    }
}
