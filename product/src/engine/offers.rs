//! What channels of the engine have: one host asks for each list of packages, and the others take its answer.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use configurer::Platform;
use configurer::channel::Offer;
use phase::{Failure, HostId};

use crate::facts::Facts;
use crate::run::Run;
use crate::run::failure::explain;

/// How many hosts may fail to reach a server before no other one asks it.
const TRIES: usize = 3;

/// What channels have, by the address of the list of packages.
#[derive(Default)]
struct Offers(Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<Asked>>>>);

/// What came of asking for a list.
#[derive(Default)]
struct Asked {
    tries: usize,
    offer: Option<Offer>,
}

/// Why a channel is looked at.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Interest {
    /// An engine is installed from it.
    Needed,
    /// The plan only mentions newer engines, so the timeout is short: the site may be offline.
    News,
}

/// Returns what the channel offers a host. The offer is empty if no host reaches its server.
pub(crate) async fn read(
    run: &Run,
    id: HostId,
    facts: &Facts,
    interest: Interest,
) -> Result<Offer, Failure> {
    let (platform, host) = (facts.platform()?, run.host(id)?);
    let repository = platform.repository(&run.engine_source());
    let list = repository.list_urls.first().cloned().unwrap_or_default();
    let asked = {
        let offers = run.cache::<Offers>();
        let mut lists = offers.0.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(lists.entry(list).or_default())
    };
    let mut asked = asked.lock().await;
    let (tries, patience) = match interest {
        Interest::Needed => (TRIES, Duration::from_secs(8)),
        Interest::News => (1, Duration::from_secs(3)),
    };
    if asked.offer.is_none() && asked.tries < tries {
        asked.tries += 1;
        let command = platform.read_channel(&repository, patience, &run.environment(id));
        let output = host.run(command).await;
        let output =
            output.map_err(|error| explain("cannot read the versions in the channel", &error))?;
        asked.offer = repository.offer(&output.stdout_text());
    }
    Ok(asked.offer.clone().unwrap_or_default())
}
