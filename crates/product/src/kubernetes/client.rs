//! Sends requests to Kubernetes with the administrator's session, or with a client bundle.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hyper::{Method, StatusCode};
use phase::Failure;
use phase::failure::chain;
use secrecy::ExposeSecret as _;

use crate::client_bundle::unpack::{File, unpack};
use crate::mke::api::login::ErrorResponse;
use crate::mke::api::pool::Pool;
use crate::mke::api::session::{Session, SessionError};
use crate::mke::api::{Answer, Api, ca};
use crate::run::Hosts;
use crate::run::linux_host::LinuxHost;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) enum Client {
    Session(Session),
    /// The client presents a certificate.
    Bundle(Api, LinuxHost, Arc<Pool>),
}

impl Client {
    /// Sends a GET request that is safe to repeat, on a connection of the run's [`Pool`].
    pub(super) async fn read(&self, port: u16, path: &str) -> Result<Answer, SessionError> {
        match self {
            Self::Session(session) => session.read(port, path).await,
            Self::Bundle(api, manager, pool) => {
                let api = api.on_port(port);
                Ok(pool
                    .read(&api, manager, path, None, REQUEST_TIMEOUT)
                    .await?)
            }
        }
    }

    /// Sends a request to a port of the manager, on a new connection. `body` is (content type, data).
    pub(super) async fn call(
        &self,
        port: u16,
        method: Method,
        path: &str,
        body: Option<(&str, Bytes)>,
    ) -> Result<Answer, SessionError> {
        match self {
            Self::Session(session) => session.call(port, method, path, body).await,
            Self::Bundle(api, manager, _) => {
                let api = api.on_port(port);
                Ok(api
                    .call_with_certificate(manager, method, path, body, REQUEST_TIMEOUT)
                    .await?)
            }
        }
    }
}

/// Downloads a new client bundle. MKE adds its public key to the administrator's profile.
pub(super) async fn download_bundle(session: &Session, hosts: &Hosts) -> Result<Bytes, String> {
    let port = hosts.run.config.expect_mke().controller_port();
    let answer = session.call(port, Method::GET, "/api/clientbundle", None);
    let failed = |cause: &dyn Display| format!("MKE returned no client bundle: {cause}");
    match answer.await {
        Ok(answer) if answer.status == StatusCode::OK => Ok(answer.body),
        Ok(answer) => Err(failed(&ErrorResponse::of(&answer))),
        Err(error) => Err(failed(&chain(&error))),
    }
}

/// Returns a client with the certificate and the CA of a bundle. The key stays in memory.
pub(super) fn open_bundle(archive: &[u8], hosts: &Hosts) -> Result<Api, Failure> {
    let failed =
        |error: &dyn std::error::Error| Failure::new("cannot use a client bundle").caused_by(error);
    let port = hosts.run.config.expect_mke().controller_port();
    let files = unpack(archive).map_err(|error| failed(&error))?;
    let file = |name: &str| {
        let found = files.iter().find(|file| file.name() == name);
        found.ok_or_else(|| Failure::new(format!("the client bundle has no `{name}`")))
    };
    let bytes = |name| file(name).map(|file: &File| file.content.expose_secret());
    let (certificate, key) = (bytes("cert.pem")?, bytes("key.pem")?);
    let authority = file("ca.pem")?.text().unwrap_or_default();
    Api::try_new(authority, &ca::names(hosts), None, port)
        .and_then(|api| api.with_certificate(certificate, key))
        .map_err(|error| failed(&error))
}
