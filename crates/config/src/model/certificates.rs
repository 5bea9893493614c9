//! TLS certificates, configured as file paths or inline.

use std::path::PathBuf;

use secrecy::{ExposeSecret as _, SecretString};

use crate::decoding::decode::Fields;

/// A CA certificate, a certificate and its key.
#[derive(Debug, Clone)]
pub struct Certificates {
    pub ca: SecretString,
    pub cert: SecretString,
    pub key: SecretString,
}

/// The certificate settings as configured. Each part is optional.
#[derive(Debug, Clone, Default)]
pub struct CertificateParts {
    pub ca: CertificatePart,
    pub cert: CertificatePart,
    pub key: CertificatePart,
}

/// A single certificate or private key.
#[derive(Debug, Clone, Default)]
pub struct CertificatePart {
    /// The source file, with `~` expanded.
    pub path: Option<PathBuf>,
    /// The PEM content. If both a file and inline data are set, the file takes precedence.
    pub data: Option<SecretString>,
    /// Whether the path or data key is set, even if its value could not be read.
    is_given: bool,
}

impl CertificateParts {
    /// Decodes the path and data keys of all three parts.
    pub(crate) fn decode(fields: &mut Fields<'_>) -> Self {
        Self {
            ca: CertificatePart::decode(fields, "caCertPath", "caCertData"),
            cert: CertificatePart::decode(fields, "certPath", "certData"),
            key: CertificatePart::decode(fields, "keyPath", "keyData"),
        }
    }

    /// Returns the certificates if all three parts are present.
    pub(crate) fn complete(&self) -> Option<Certificates> {
        Some(Certificates {
            ca: self.ca.data.clone()?,
            cert: self.cert.data.clone()?,
            key: self.key.data.clone()?,
        })
    }

    /// Returns the path keys of the missing parts, or an empty list if no part is set.
    pub(crate) fn missing(&self) -> Vec<&'static str> {
        let parts = [
            (&self.ca, "caCertPath"),
            (&self.cert, "certPath"),
            (&self.key, "keyPath"),
        ];
        let missing: Vec<&str> = parts
            .iter()
            .filter(|(part, _)| !part.is_given)
            .map(|(_, name)| *name)
            .collect();
        if missing.len() == parts.len() {
            return Vec::new();
        }
        missing
    }
}

impl CertificatePart {
    fn decode(fields: &mut Fields<'_>, path: &'static str, data: &'static str) -> Self {
        let is_given = [data, path]
            .map(|key| fields.take(key).is_some())
            .contains(&true);
        let text = fields.take(data).and_then(|value| value.secret());
        let file = file(fields, path);
        let (path, read) = file.unzip();
        Self {
            path,
            is_given,
            data: read
                .or(text)
                .filter(|text| !text.expose_secret().is_empty()),
        }
    }
}

/// Reads the file that `key` refers to, and returns its path and content.
pub(crate) fn file(fields: &mut Fields<'_>, key: &'static str) -> Option<(PathBuf, SecretString)> {
    let value = fields.take(key)?;
    let is_empty = value.is_scalar() && value.text().is_some_and(|text| text.is_empty());
    if is_empty {
        return None;
    }
    let (path, text) = value.text_file()?;
    if key == "keyPath" {
        value.check_private(&path);
    }
    Some((path, text))
}
