//! Reads the certificate that a server on a host presents.

use std::sync::Arc;
use std::time::Duration;

use rig::Host;
use rustls::pki_types::ServerName;

use crate::facts::Certificate;

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(15);

/// Returns the certificate that a port of a host serves, or the reason why it cannot be read.
pub(crate) async fn served(host: &Host, port: u16) -> Result<Certificate, String> {
    let shown = tokio::time::timeout(HANDSHAKE_TIMEOUT, handshake(host, port)).await;
    shown.unwrap_or_else(|_| {
        Err(format!(
            "no answer within {} s",
            HANDSHAKE_TIMEOUT.as_secs()
        ))
    })
}

async fn handshake(host: &Host, port: u16) -> Result<Certificate, String> {
    let stream = host.dial("127.0.0.1", port).await;
    let stream = stream.map_err(|error| error.to_string())?;
    // Verification is unnecessary: no data is sent, and the connection closes after the handshake.
    let tls = rig::tls::unverified().map_err(|error| error.to_string())?;
    let name = ServerName::IpAddress(std::net::IpAddr::from([127, 0, 0, 1]).into());
    let connector = tokio_rustls::TlsConnector::from(Arc::new(tls));
    let stream = connector.connect(name, stream).await;
    let stream = stream.map_err(|error| error.to_string())?;
    let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
    let read = chain.first().and_then(Certificate::read);
    read.ok_or_else(|| "the certificate cannot be read".to_owned())
}
