//! TLS for WinRM: certificate verification and channel binding.

use std::collections::HashMap;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use endpoint::WinRmTls;
use md5::{Digest as _, Md5};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::CertifiedKey;
use rustls::{
    AlertDescription, CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore,
    SignatureScheme,
};
use sha2::{Sha256, Sha384, Sha512};
use spki::der::{AnyRef, Decode as _, Reader as _, SliceReader};
use spki::{AlgorithmIdentifierRef, ObjectIdentifier};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::WinRmError;
use super::identity::{self, Offer};
use crate::connection::ByteStream;

/// A cache of TLS settings, shared by hosts with the same configuration.
#[derive(Default)]
pub(super) struct Trust {
    known: Mutex<HashMap<WinRmTls, Arc<Settings>>>,
}

/// The loaded TLS settings for a host.
pub(super) struct Settings {
    client: ClientConfig,
    identity: Option<Arc<CertifiedKey>>,
}

/// The endpoint that a certificate is verified against.
pub(super) struct Expected<'a> {
    pub(super) target: &'a str,
    pub(super) address: &'a str,
    pub(super) port: u16,
    pub(super) tls: &'a WinRmTls,
}

impl Trust {
    /// Returns the settings for a host. Fails if the CA certificates or the client certificate
    /// cannot be read.
    pub(super) fn settings(&self, tls: &WinRmTls) -> Result<Arc<Settings>, WinRmError> {
        // The server name is verified per connection, so it is not part of the cache key.
        let key = WinRmTls {
            server_name: None,
            ..tls.clone()
        };
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(settings) = known.get_mut(&key) {
            // The client certificate may have been renewed. If it is unusable, keep the last one.
            if let Ok(identity @ Some(_)) = identity::load(&key) {
                let client = settings.client.clone();
                *settings = Arc::new(Settings { client, identity });
            }
            return Ok(Arc::clone(settings));
        }
        let settings = Arc::new(Settings {
            client: verifying(&key)?,
            identity: identity::load(&key)?,
        });
        known.insert(key, Arc::clone(&settings));
        Ok(settings)
    }
}

fn verifying(tls: &WinRmTls) -> Result<ClientConfig, WinRmError> {
    let file = tls.ca_path.as_deref();
    let unusable = |reason: String| WinRmError::CaFile {
        path: file
            .unwrap_or(Path::new("the certificates of this machine"))
            .to_owned(),
        reason,
    };
    if tls.insecure {
        return crate::tls::unverified().map_err(|error| unusable(error.to_string()));
    }
    let trusted = match file {
        Some(path) => from_file(path).map_err(unusable)?,
        None => rustls_native_certs::load_native_certs().certs,
    };
    let mut roots = RootCertStore::empty();
    // Certificate stores can contain certificates that cannot be parsed.
    let (usable, _) = roots.add_parsable_certificates(trusted.iter().cloned());
    if usable == 0 {
        return Err(unusable(
            "it has no certificate that can be trusted".to_owned(),
        ));
    }
    let provider = Arc::new(aws_lc_rs::default_provider());
    let standard =
        WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider));
    let verifier = Verifier {
        standard: standard
            .build()
            .map_err(|error| unusable(error.to_string()))?,
        named: if file.is_some() { trusted } else { Vec::new() },
    };
    let settings = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| unusable(error.to_string()))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    Ok(settings.with_no_client_auth())
}

fn from_file(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let text = textfile::read_lossy(path, super::identity::MAX_PEM_SIZE);
    let text = text.map_err(|error| error.to_string())?;
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text.as_bytes()).collect();
    certificates.map_err(|error| error.to_string())
}

/// Trusts certificates signed by the configured CAs, and the configured certificates themselves.
/// The latter is needed because `New-SelfSignedCertificate` can set the CA flag, and the standard
/// verifier rejects server certificates with that flag.
#[derive(Debug)]
struct Verifier {
    standard: Arc<WebPkiServerVerifier>,
    named: Vec<CertificateDer<'static>>,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let checked = self
            .standard
            .verify_server_cert(certificate, others, name, ocsp, now);
        // The standard verifier checks the validity period, then the CA flag, then the signature.
        // Skipping the signature check is safe, because the certificate itself is trusted.
        let is_ca = matches!(
            &checked,
            Err(Error::InvalidCertificate(CertificateError::Other(why)))
                if why.to_string().contains("CaUsedAsEndEntity")
        );
        if is_ca && self.named.contains(certificate) {
            verify_server_name(&ParsedCertificate::try_from(certificate)?, name)?;
            return Ok(ServerCertVerified::assertion());
        }
        checked
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.standard
            .verify_tls12_signature(message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.standard
            .verify_tls13_signature(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.standard.supported_verify_schemes()
    }
}

/// Performs the TLS handshake on a stream.
///
/// Fails if the certificate is invalid, the handshake fails, or the listener does not request the
/// configured client certificate.
pub(super) async fn encrypt(
    stream: Box<dyn ByteStream>,
    settings: &Settings,
    expected: &Expected<'_>,
) -> Result<TlsStream<Box<dyn ByteStream>>, WinRmError> {
    let wanted = expected.tls.server_name.as_deref();
    let wanted = wanted.unwrap_or(expected.address);
    let name = ServerName::try_from(wanted.to_owned()).map_err(|error| WinRmError::Tls {
        target: expected.target.to_owned(),
        reason: format!("`{wanted}` is not a valid TLS server name: {error}"),
    })?;
    let mut client = settings.client.clone();
    let identity = settings.identity.as_ref();
    let offer = identity.map(|identity| Offer::add(identity, &mut client));
    let connecting = TlsConnector::from(Arc::new(client)).connect(name, stream);
    let connected = connecting.await;
    let target = expected.target.to_owned();
    match (connected, offer.map(|offer| offer.is_requested())) {
        (Ok(_), Some(false)) => Err(WinRmError::ClientCertificateNotRequested {
            target,
            port: expected.port,
        }),
        (Ok(stream), _) => Ok(stream),
        (Err(error), is_requested) => Err(match rejection(&error) {
            Some(reason) if is_requested == Some(true) => {
                WinRmError::ClientCertificateRejected { target, reason }
            }
            _ => classify(&error, expected, wanted),
        }),
    }
}

/// Searches the causes of an error for a TLS alert that indicates a rejected client certificate.
pub(super) fn rejection(error: &(dyn std::error::Error + 'static)) -> Option<String> {
    use AlertDescription as Alert;
    let mut causes = std::iter::successors(Some(error), |error| error.source());
    let inner = causes.find_map(|cause| cause.downcast_ref::<io::Error>()?.get_ref())?;
    match inner.downcast_ref::<Error>()? {
        Error::AlertReceived(
            alert @ (Alert::AccessDenied
            | Alert::BadCertificate
            | Alert::CertificateExpired
            | Alert::CertificateRequired
            | Alert::CertificateRevoked
            | Alert::CertificateUnknown
            | Alert::DecryptError
            | Alert::UnknownCA
            | Alert::UnsupportedCertificate),
        ) => Some(format!("TLS alert {alert:?}")),
        _ => None,
    }
}

fn classify(error: &io::Error, expected: &Expected<'_>, name: &str) -> WinRmError {
    use CertificateError as Wrong;
    let target = expected.target.to_owned();
    let cause = error
        .get_ref()
        .and_then(|cause| cause.downcast_ref::<Error>());
    let Some(cause) = cause else {
        let reason = error.to_string();
        return WinRmError::Closed { target, reason };
    };
    let reason = cause.to_string();
    let reason = reason
        .trim_start_matches("invalid peer certificate: ")
        .to_owned();
    match cause {
        Error::InvalidCertificate(
            Wrong::NotValidForName | Wrong::NotValidForNameContext { .. },
        ) => WinRmError::CertificateName {
            target,
            name: name.to_owned(),
            reason,
        },
        Error::InvalidCertificate(
            Wrong::Expired
            | Wrong::ExpiredContext { .. }
            | Wrong::NotValidYet
            | Wrong::NotValidYetContext { .. },
        ) => WinRmError::CertificateTime { target, reason },
        Error::InvalidCertificate(_) => WinRmError::CertificateUnknown { target, reason },
        _ => WinRmError::Tls { target, reason },
    }
}

/// Returns the NTLM channel binding hash for a server certificate (RFC 5929,
/// `tls-server-end-point`).
pub(super) fn binding(certificate: &CertificateDer<'_>) -> [u8; 16] {
    let hash = match signed_with(certificate) {
        Some(Hash::Sha384) => Sha384::digest(certificate).to_vec(),
        Some(Hash::Sha512) => Sha512::digest(certificate).to_vec(),
        Some(Hash::Sha256) | None => Sha256::digest(certificate).to_vec(),
    };
    let data = [b"tls-server-end-point:", hash.as_slice()].concat();
    // The data is preceded by the initiator and acceptor addresses, both empty (RFC 2744, 3.11).
    let mut all = vec![0; 16];
    all.extend_from_slice(&u32::try_from(data.len()).unwrap_or(0).to_le_bytes());
    all.extend_from_slice(&data);
    Md5::digest(&all).into()
}

/// The hash algorithm of a signature. MD5 and SHA-1 are replaced by SHA-256.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Hash {
    Sha256,
    Sha384,
    Sha512,
}

/// Returns the hash algorithm of a certificate's signature, or `None` if it is not recognised.
fn signed_with(certificate: &[u8]) -> Option<Hash> {
    let whole = AnyRef::from_der(certificate).ok()?;
    let mut reader = SliceReader::new(whole.value()).ok()?;
    // Skip `tbsCertificate`.
    let _: AnyRef<'_> = reader.decode().ok()?;
    let algorithm: AlgorithmIdentifierRef<'_> = reader.decode().ok()?;
    hash_of(algorithm)
}

fn hash_of(algorithm: AlgorithmIdentifierRef<'_>) -> Option<Hash> {
    /// The OID of RSASSA-PSS, which specifies the hash in its parameters.
    const PSS: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.10");
    if algorithm.oid == PSS {
        let parameters = SliceReader::new(algorithm.parameters?.value()).ok()?;
        let mut parameters = parameters;
        let first: AnyRef<'_> = parameters.decode().ok()?;
        let hash = AlgorithmIdentifierRef::from_der(first.value()).ok()?;
        return match hash.oid.to_string().as_str() {
            "2.16.840.1.101.3.4.2.2" => Some(Hash::Sha384),
            "2.16.840.1.101.3.4.2.3" => Some(Hash::Sha512),
            _ => Some(Hash::Sha256),
        };
    }
    match algorithm.oid.to_string().as_str() {
        // Each pair lists the RSA and the ECDSA identifier.
        "1.2.840.113549.1.1.12" | "1.2.840.10045.4.3.3" => Some(Hash::Sha384),
        "1.2.840.113549.1.1.13" | "1.2.840.10045.4.3.4" => Some(Hash::Sha512),
        "1.2.840.113549.1.1.11" | "1.2.840.10045.4.3.2" => Some(Hash::Sha256),
        _ => None,
    }
}
