//! HTTP proxies: proxy selection by libcurl's rules, and the proxy server itself.

use std::net::IpAddr;

use crate::environment::Environment;
use crate::fetch;
use crate::handle::Fleet;
use crate::ids::HostId;
use crate::network::{self, Condition, Destination};
use crate::web::{FetchError, HttpResponse, Request, Url};
use crate::world::World;

const PORT: u16 = 1080;

/// Proxy options from the command line, which override the environment.
#[derive(Debug, Clone, Default)]
pub struct ProxyOptions {
    /// `--proxy`: the proxy; empty for none.
    pub proxy: Option<String>,
    /// `--noproxy`: hosts that bypass the proxy.
    pub noproxy: Option<String>,
}

/// Returns the proxy for a URL, or `None` for a direct connection.
pub fn choose(url: &Url, options: &ProxyOptions, environment: &Environment) -> Option<Url> {
    let variable = |name: &str| environment.get(name).filter(|value| !value.is_empty());
    let without = options.noproxy.as_deref();
    let without = without.or_else(|| variable("no_proxy").or_else(|| variable("NO_PROXY")));
    if is_listed(&url.host, without.unwrap_or_default()) {
        return None;
    }
    let own = format!("{}_proxy", url.scheme);
    // Uppercase `HTTP_PROXY` is ignored, because CGI servers set it from a request header.
    let upper = (url.scheme != "http").then(|| own.to_uppercase());
    let of_scheme = || variable(&own).or_else(|| variable(upper.as_deref()?));
    let of_all = || variable("all_proxy").or_else(|| variable("ALL_PROXY"));
    let found = options
        .proxy
        .as_deref()
        .or_else(|| of_scheme().or_else(of_all));
    let text = found.filter(|text| !text.is_empty())?;
    let mut proxy = Url::parse(text)?;
    let (_, authority) = text.rsplit_once(['/', '@']).unwrap_or(("", text));
    let has_port = authority.trim_end_matches('/').contains(':') || text.ends_with('/');
    if !has_port {
        proxy.port = PORT;
    }
    Some(proxy)
}

/// Returns whether a host matches a `NO_PROXY` list. Entries are domains (including their
/// subdomains), IP addresses, CIDR ranges, or `*`.
fn is_listed(host: &str, list: &str) -> bool {
    if list.trim() == "*" {
        return true;
    }
    let address: Option<IpAddr> = host.parse().ok();
    let host = host.trim_end_matches('.').to_lowercase();
    let mut words = list.split([',', ' ', '\t']).filter(|word| !word.is_empty());
    words.any(|word| match address {
        Some(address) => match word.split_once('/') {
            Some((base, length)) => network::contains(base, length, address),
            None => word.parse() == Ok(address),
        },
        None => {
            let name = word.trim_start_matches('.').trim_end_matches('.');
            let name = name.to_lowercase();
            host == name || host.ends_with(&format!(".{name}"))
        }
    })
}

/// Fetches a URL through a proxy. The inner error is the HTTP status of the proxy's own error response.
///
/// # Errors
///
/// Fails if the proxy is unreachable.
pub fn fetch(
    fleet: &Fleet,
    from: HostId,
    proxy: &Url,
    url: &Url,
    request: &Request<'_>,
) -> Result<Result<HttpResponse, u16>, FetchError> {
    fleet.world(|world| match world.route(from, &proxy.host)? {
        Destination::Site(name) if world.network.proxies.contains(&name) => {
            Ok(pass_on(world, url, request))
        }
        Destination::Site(_) => Ok(Err(400)),
        Destination::Here | Destination::Host(_) => Err(FetchError::Refused),
    })
}

/// Forwards a request. The proxy is outside the fleet, so it cannot reach hosts or their loopback addresses.
fn pass_on(world: &mut World, url: &Url, request: &Request<'_>) -> Result<HttpResponse, u16> {
    let address = url.host.parse::<IpAddr>().ok();
    let mut sites = world.network.sites.iter();
    let found = sites.find(|(name, site)| **name == url.host || Some(site.address) == address);
    let (name, condition) = found
        .map(|(name, site)| (name.clone(), site.condition))
        .ok_or(503_u16)?;
    match condition {
        Condition::Up | Condition::Status(_) => {
            fetch::page_of(world, &name, url, request).map_err(|_gone| 503)
        }
        Condition::Down => Err(503),
        Condition::Silent => Err(504),
    }
}

impl Fleet {
    /// Adds an external proxy at `url`, given as in `HTTPS_PROXY`. It provides access to all sites, even
    /// for hosts without internet access.
    pub fn add_proxy(&self, url: &str) {
        let Some(Url { host, .. }) = Url::parse(url) else {
            return;
        };
        self.add_site(&host, std::collections::BTreeMap::new());
        self.world(|world| world.network.proxies.insert(host));
    }
}
