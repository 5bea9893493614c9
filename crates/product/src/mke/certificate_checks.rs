//! Checks the dates, chain and names of MKE's server certificate before any manager receives it.
//! `server_certificates` has already checked the key.

use std::time::Duration;

use config::Certificates;
use phase::Finding;
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, RootCertStore};
use secrecy::{ExposeSecret, SecretString};

use crate::check_id::CheckId;
use crate::facts::Certificate;
use crate::mke::api::ca;
use crate::mke::install_mke_certificates::is_outdated;
use crate::run::Hosts;

/// How long before its expiry a certificate causes a warning.
const EXPIRY_NOTICE: Duration = Duration::from_secs(30 * 24 * 60 * 60);

const REPLACE: &str =
    "set `spec.mke.certPath` and `spec.mke.keyPath` to a valid certificate and its key";

/// A problem with the certificate: the rest of a sentence about it, and a hint.
type Problem = (String, &'static str);

/// Reports an unusable certificate. If the managers already have it, that is only a warning, so
/// that the run can still make its other changes.
pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let run = &hosts.run;
    let Some(configured) = &run.config.mke.certificates else {
        return Vec::from_iter(incomplete(hosts));
    };
    let mut managers = hosts.facts().filter(|(id, _)| run.is_manager(*id));
    let is_new = managers.any(|(_, facts)| !facts.is_unresponsive() && is_outdated(run, facts));
    let message = |text| format!("the certificate for MKE {text}");
    let warning = |(text, hint): Problem| CheckId::Certificate.warning(None, message(text), hint);
    match check(hosts, configured) {
        Ok(warnings) => warnings.into_iter().map(warning).collect(),
        Err((text, hint)) if is_new => vec![CheckId::Certificate.error(None, message(text), hint)],
        Err(problem) => vec![warning(problem)],
    }
}

/// Warns if a certificate or key is ignored because another part is empty.
fn incomplete(hosts: &Hosts) -> Option<Finding> {
    let parts = &hosts.run.config.mke.certificate_parts;
    (parts.cert.data.is_some() || parts.key.data.is_some()).then(|| {
        CheckId::Certificate.warning(
            None,
            "the certificate for MKE is ignored, because its CA, the certificate itself or its key is empty",
            "check `caCertPath`, `certPath` and `keyPath` in `spec.mke`",
        )
    })
}

/// Returns the problem that makes the certificate unusable, or else the warnings about it.
fn check(hosts: &Hosts, configured: &Certificates) -> Result<Vec<Problem>, Problem> {
    let unreadable = || ("cannot be read".to_owned(), REPLACE);
    let chain = decode(&configured.cert);
    let (leaf, intermediates) = chain.split_first().ok_or_else(unreadable)?;
    let shown = Certificate::read(leaf).ok_or_else(unreadable)?;
    let now = Duration::from_secs_f64(hosts.run.clock.now().max(0.0));
    if let Some(problem) = shown.date_problem(now) {
        return Err((format!("{problem}: {shown}"), REPLACE));
    }
    let mut warnings = Vec::new();
    if shown.date_problem(now + EXPIRY_NOTICE).is_some() {
        warnings.push((format!("expires within 30 days: {shown}"), REPLACE));
    }
    let authorities = decode(&configured.ca);
    let parsed = ParsedCertificate::try_from(leaf).map_err(|_invalid| unreadable())?;
    // The API client accepts a self-signed certificate under any name.
    let is_own_ca = authorities.contains(leaf);
    if !is_own_ca {
        check_chain(&parsed, intermediates, authorities, now)?;
    }
    let covers = |name: &String| {
        let name = ServerName::try_from(name.as_str()).ok()?;
        Some(verify_server_name(&parsed, &name).is_ok())
    };
    let sans = hosts.run.sans();
    let lacked = sans.iter().filter(|name| covers(name) == Some(false));
    let lacked: Vec<String> = lacked.map(|name| format!("`{name}`")).collect();
    let lacked = lacked.join(", ");
    let hint = "use a certificate for these names, or correct `--san` in `spec.mke.installFlags`";
    let mut names = ca::names(hosts).into_iter().chain(["127.0.0.1".to_owned()]);
    if !is_own_ca && !names.any(|name| covers(&name) == Some(true)) {
        return Err((
            format!(
                "has none of the names of this cluster ({lacked}) as a subject alternative name: {shown}"
            ),
            hint,
        ));
    }
    if !lacked.is_empty() {
        warnings.push((format!("is not valid for {lacked}"), hint));
    }
    Ok(warnings)
}

fn check_chain(
    leaf: &ParsedCertificate<'_>,
    intermediates: &[CertificateDer<'_>],
    authorities: Vec<CertificateDer<'_>>,
    now: Duration,
) -> Result<(), Problem> {
    const HINT: &str = "put the issuing CA into `spec.mke.caCertPath`, and any intermediate certificates after the \
                        server certificate in `spec.mke.certPath`";
    // Verification ignores the dates of a trust anchor, but browsers and `kubectl` do not.
    let (expired, current): (Vec<_>, Vec<_>) = authorities
        .into_iter()
        .partition(|one| Certificate::read(one).is_some_and(|one| one.date_problem(now).is_some()));
    let verify = |authorities| {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(authorities);
        let provider = rustls::crypto::aws_lc_rs::default_provider();
        let algorithms = provider.signature_verification_algorithms.all;
        let now = UnixTime::since_unix_epoch(now);
        verify_server_cert_signed_by_trust_anchor(leaf, &roots, intermediates, now, algorithms)
    };
    let problem = match verify(current) {
        Ok(()) => return Ok(()),
        Err(_) if verify(expired).is_ok() => {
            "is signed by a CA that has expired or is not valid yet".to_owned()
        }
        Err(rustls::Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature,
        )) => "is not signed by the CA in `spec.mke`".to_owned(),
        Err(rustls::Error::InvalidCertificate(error)) => return Err(rejection(&error)),
        Err(error) => format!("cannot be verified with the CA in `spec.mke`: {error}"),
    };
    Err((problem, HINT))
}

/// Explains why a chain with the right CA is rejected.
fn rejection(error: &CertificateError) -> Problem {
    use CertificateError::{
        ExpiredContext, InvalidPurposeContext, NotValidYetContext,
        UnsupportedSignatureAlgorithmContext,
    };
    let text = if matches!(error, ExpiredContext { .. } | NotValidYetContext { .. }) {
        "has an intermediate certificate that has expired or is not valid yet".to_owned()
    } else if matches!(error, UnsupportedSignatureAlgorithmContext { .. }) {
        "has a signature with an unsupported algorithm, such as SHA-1".to_owned()
    } else if matches!(error, InvalidPurposeContext { .. }) {
        "is not for a server: its extended key usage lacks `serverAuth`".to_owned()
    } else {
        format!("has an invalid chain: {error}")
    };
    (text, REPLACE)
}

pub(super) fn decode(pem: &SecretString) -> Vec<CertificateDer<'static>> {
    let all = CertificateDer::pem_slice_iter(pem.expose_secret().as_bytes());
    all.flatten().collect()
}
