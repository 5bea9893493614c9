//! Reads the engine versions in a channel. One host fetches each package list, and the other hosts
//! use the cached result.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use configurer::channel::Offer;
use phase::{Failure, HostId};

use crate::facts::Facts;
use crate::run::Run;
use crate::run::failure::explain;

/// Maximum number of hosts that try to fetch a package list.
const MAX_ATTEMPTS: usize = 3;

/// Cached lookups, by the URL of the package list.
#[derive(Default)]
struct Offers(Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<Lookup>>>>);

#[derive(Default)]
struct Lookup {
    tries: usize,
    offer: Option<Offer>,
}

/// The reason for reading a channel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Interest {
    /// An engine may be installed from it.
    Needed,
    /// Only used to mention newer engines in the plan. Uses a short timeout for offline sites.
    Informational,
}

/// Returns the channel's offer for a host. The result is empty if no host can reach the server.
pub(crate) async fn read(
    run: &Run,
    id: HostId,
    facts: &Facts,
    interest: Interest,
) -> Result<Offer, Failure> {
    let (platform, host) = (facts.platform()?, run.host(id)?);
    let repository = platform.repository(&run.engine_source());
    let list = repository.list_urls.first().cloned().unwrap_or_default();
    let lookup = {
        let offers = run.cache::<Offers>();
        let mut lists = offers.0.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(lists.entry(list).or_default())
    };
    let mut lookup = lookup.lock().await;
    let (tries, timeout) = match interest {
        Interest::Needed => (MAX_ATTEMPTS, Duration::from_secs(8)),
        Interest::Informational => (1, Duration::from_secs(3)),
    };
    if lookup.offer.is_none() && lookup.tries < tries {
        lookup.tries += 1;
        let command = platform.read_channel(&repository, timeout, &run.environment(id));
        let output = host.run(command).await;
        let output =
            output.map_err(|error| explain("cannot read the versions in the channel", &error))?;
        lookup.offer = repository.offer(&output.stdout_text());
    }
    Ok(lookup.offer.clone().unwrap_or_default())
}
