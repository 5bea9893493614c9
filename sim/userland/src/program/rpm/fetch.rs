//! Downloads of repository metadata and packages, shared by dnf and zypper.

use std::time::Duration;

use crate::program::Invocation;
use fleet::fetch;
use fleet::packages::{Metadata, Package, Signature};
use fleet::web::{self, FetchError, Url};

/// A download error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Failure {
    /// An HTTP error status, and the server's IP address.
    Status(u16, String),
    /// A curl error: its code, generic description and detailed message.
    Curl(u8, &'static str, String),
}

/// Fetches a URL. Returns the body and the bandwidth in bytes per second.
pub(crate) async fn page(
    invocation: &mut Invocation,
    address: &str,
) -> Result<(String, u64), Failure> {
    let Some(url) = Url::parse(address).filter(|_| address.contains("://")) else {
        let said = format!("Bad URL: {address}");
        return Err(Failure::Curl(
            3,
            "URL using bad/illegal format or missing URL",
            said,
        ));
    };
    let found = fetch::fetch(&invocation.fleet, invocation.host, &url, &web::Request::GET).await;
    invocation.sleep(web::ROUND_TRIP * 3).await;
    let (host, port) = (&url.host, url.port);
    let unreachable = "Couldn't connect to server";
    let refused = format!("Failed to connect to {host} port {port} after 0 ms: {unreachable}");
    match found {
        Ok(page) if !page.is_trusted => Err(Failure::Curl(
            60,
            "SSL peer certificate or SSH remote key was not OK",
            "SSL certificate problem: unable to get local issuer certificate".to_owned(),
        )),
        Ok(page) if page.status == 200 => {
            let text = String::from_utf8_lossy(&page.body).into_owned();
            Ok((text, page.bandwidth.max(1)))
        }
        Ok(page) => {
            let address = invocation.world(|world| world.resolve(invocation.host, host));
            let address = address.map_or_else(String::new, |address| address.to_string());
            Err(Failure::Status(page.status, address))
        }
        Err(FetchError::NoName) => Err(Failure::Curl(
            6,
            "Couldn't resolve host name",
            format!("Could not resolve host: {host}"),
        )),
        Err(FetchError::Silent) => {
            invocation.sleep(Duration::from_secs(30)).await;
            Err(Failure::Curl(
                28,
                "Timeout was reached",
                "Connection timed out after 30000 milliseconds".to_owned(),
            ))
        }
        Err(FetchError::Garbled) => Err(Failure::Curl(
            35,
            "SSL connect error",
            "error:0A00010B:SSL routines::wrong version number".to_owned(),
        )),
        Err(FetchError::Refused | FetchError::NoRoute) => {
            Err(Failure::Curl(7, unreachable, refused))
        }
    }
}

/// Returns the failure of a request through a proxy that cannot be reached.
pub(crate) fn proxy_failure(invocation: &Invocation, proxy: &Url, url: &str) -> Option<Failure> {
    let (url, request) = (Url::parse(url)?, &web::Request::GET);
    let why =
        fleet::proxy::fetch(&invocation.fleet, invocation.host, proxy, &url, request).err()?;
    let (host, port) = (&proxy.host, proxy.port);
    if why == FetchError::NoName {
        let said = format!("Could not resolve proxy: {host}");
        return Some(Failure::Curl(5, "Couldn't resolve proxy name", said));
    }
    let words = "Couldn't connect to server";
    let said = format!("Failed to connect to {host} port {port} after 0 ms: {words}");
    Some(Failure::Curl(7, words, said))
}

/// Downloads a repository's metadata.
pub(crate) async fn metadata(invocation: &mut Invocation, url: &str) -> Result<Metadata, Failure> {
    let url = url.trim_end_matches('/');
    page(invocation, &format!("{url}/repodata/repomd.xml")).await?;
    // A URL that responds but is not a simulated repository counts as 404.
    published(invocation, url).ok_or_else(|| Failure::Status(404, String::new()))
}

/// Returns a repository's metadata directly, without network access.
pub(crate) fn published(invocation: &Invocation, url: &str) -> Option<Metadata> {
    let repository = invocation.world(|world| {
        let mut all = world.repositories.iter();
        all.find(|one| one.url == url && one.suite.is_empty())
            .cloned()
    })?;
    Some(Metadata {
        url: url.to_owned(),
        fetched: invocation.now(),
        key: repository.key,
        signature: repository.signature,
        packages: repository.packages,
    })
}

/// Simulates a package download by sleeping for the transfer time.
pub(crate) async fn package(
    invocation: &mut Invocation,
    url: &str,
    package: &Package,
) -> Result<(), Failure> {
    let address = format!("{}/repodata/repomd.xml", url.trim_end_matches('/'));
    let (_, bandwidth) = page(invocation, &address).await?;
    let seconds = package.size as f64 / bandwidth as f64;
    invocation.sleep(Duration::from_secs_f64(seconds)).await;
    Ok(())
}

/// Verifies the signature of a repository's packages against the host's imported keys.
pub(crate) fn judge(invocation: &Invocation, metadata: &Metadata) -> SignatureStatus {
    let is_known = invocation.host(|host| host.packages.keys.contains(&metadata.key));
    match metadata.signature {
        Signature::Missing => SignatureStatus::Unsigned,
        Signature::Good if is_known => SignatureStatus::Good,
        Signature::Good | Signature::OtherKey => SignatureStatus::Unknown,
    }
}

/// The result of a signature check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SignatureStatus {
    /// Signed with an imported key.
    Good,
    /// Signed with a key that is not imported.
    Unknown,
    /// Not signed.
    Unsigned,
}

/// Returns the shortfall in bytes if `/usr` has less than `grows` bytes free.
pub(crate) fn lacking(invocation: &Invocation, grows: u64) -> Option<u64> {
    let free = invocation.host(|host| host.disk_free("/usr"));
    (grows > free).then(|| grows - free)
}
