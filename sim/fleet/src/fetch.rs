//! HTTP requests from a host to external sites and to servers in the fleet.

use crate::handle::Fleet;
use crate::ids::HostId;
use crate::network::{Condition, Destination};
use crate::outside;
use crate::web::{FetchError, HttpResponse, Request, Url};
use crate::world::World;

/// Sends an HTTP request from a host. The caller accounts for the transfer time.
///
/// # Errors
///
/// Fails if there is no HTTP response.
pub async fn fetch(
    fleet: &Fleet,
    from: HostId,
    url: &Url,
    request: &Request<'_>,
) -> Result<HttpResponse, FetchError> {
    let place = fleet.world(|world| world.route(from, &url.host))?;
    match place {
        Destination::Site(name) => fleet.world(|world| page_of(world, &name, url, request)),
        Destination::Here => crate::daemon::seam::fetch(fleet, from, url, request).await,
        Destination::Host(other) => crate::daemon::seam::fetch(fleet, other, url, request).await,
    }
}

/// Returns a site's response to a request.
///
/// # Errors
///
/// Fails if the site does not exist.
pub(crate) fn page_of(
    world: &mut World,
    name: &str,
    url: &Url,
    request: &Request<'_>,
) -> Result<HttpResponse, FetchError> {
    let site = world.network.sites.get(name).ok_or(FetchError::Refused)?;
    let (bandwidth, is_trusted) = (site.bandwidth, site.is_trusted || url.scheme == "http");
    if let Condition::Status(status) = site.condition {
        return Ok(HttpResponse {
            status,
            body: Vec::new(),
            bandwidth,
            is_trusted,
        });
    }
    let bandwidth = bandwidth.max(1);
    let path = url.path.split('?').next().unwrap_or_default();
    if path.starts_with("/v2/") && world.engines.registries.get(name).is_some() {
        let (status, body) = world.engines.registries.respond(name, url, request);
        return Ok(HttpResponse {
            status,
            body,
            bandwidth,
            is_trusted,
        });
    }
    let page = site.pages.get(path).map(|text| text.clone().into_bytes());
    let page = page.or_else(|| outside::index::page(&world.repositories, url));
    Ok(HttpResponse {
        status: if page.is_some() { 200 } else { 404 },
        body: page.unwrap_or_default(),
        bandwidth,
        is_trusted,
    })
}
