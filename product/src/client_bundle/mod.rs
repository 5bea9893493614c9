//! A client bundle: the certificates and settings of MKE for `kubectl` and `docker`.

pub mod client_config;
pub(crate) mod download;
pub mod kubeconfig;
pub mod unpack;

use std::collections::BTreeMap;

use phase::{Failure, HostId};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use secrecy::ExposeSecret as _;

use crate::client_bundle::kubeconfig::Access;
use crate::client_bundle::unpack::File;
use crate::facts::Certificate;

/// The file of a bundle that `kubectl` reads.
pub const KUBE_YML: &str = "kube.yml";

/// A client bundle.
#[derive(Debug)]
pub struct ClientBundle {
    /// The manager that it came from.
    pub manager: String,
    /// Its files; the names in `kube.yml` are those of `access`.
    pub files: Vec<File>,
    /// What its `kube.yml` says; none where the cluster has no Kubernetes.
    pub access: Option<Access>,
}

impl ClientBundle {
    /// Returns until when MKE takes its certificate, in seconds since the epoch; nothing where it cannot be read.
    pub fn valid_until(&self) -> Option<i64> {
        let file = self.files.iter().find(|file| file.name() == "cert.pem")?;
        let certificate = CertificateDer::from_pem_slice(file.content.expose_secret()).ok()?;
        let end = Certificate::read(&certificate)?.expires();
        i64::try_from(end.as_secs()).ok()
    }
}

/// What came of the request for a client bundle: if there is none, what each manager said, or only one
/// of them where that speaks for all.
pub(crate) type Fetched = Result<ClientBundle, BTreeMap<HostId, Failure>>;

/// The result of `client-config`, set once by its phase.
#[derive(Default)]
pub struct Download(tokio::sync::OnceCell<Fetched>);

impl Download {
    /// Returns the bundle if the download has succeeded.
    pub fn bundle(&self) -> Option<&ClientBundle> {
        self.0.get()?.as_ref().ok()
    }
}
