//! Waits until nodes are ready in MKE.
//!
//! All waits of a run share one list of nodes, so the number of requests does not depend on the
//! number of hosts. If MKE cannot be asked, the containers on the host decide.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use config::Version;
use phase::{Context, Effect, Failure, HostId, PlanReport, Polled, Polling};
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::check_id::CheckId;
use crate::discovery::gather;
use crate::facts::{Availability, Facts, Health, MkeOnHost};
use crate::mke::api::login::Credentials;
use crate::mke::api::nodes::{self, NodeList};
use crate::mke::api::session::Session;
use crate::mke::api::{Api, ca};
use crate::run::failure::Classify as _;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::node_changes::chosen_availability;
use crate::tool::names::MKE_KUBELET;

/// A node needs up to 90 s to register and to be configured, plus the time to pull its images.
const POLLING: Polling = Polling::until(Duration::from_secs(600));

/// How long requests may fail before the containers on the host decide.
const OUTAGE_LIMIT: Duration = Duration::from_secs(30);

/// How long an answer is reused: the minimum, and the addition for each node in it.
const MAX_AGE: Duration = Duration::from_millis(900);
const MAX_AGE_PER_NODE: Duration = Duration::from_millis(4);

/// The nodes that MKE lists. After a permanent failure, no further request is sent.
type Listing = Result<Arc<NodeList>, Failure>;

#[derive(Default)]
struct Shared {
    /// Locked during a request.
    requests: Mutex<Requests>,
    has_warned: AtomicBool,
    /// The ids of the workers that MKE has reported as down before the first change.
    already_down: OnceLock<BTreeSet<String>>,
}

#[derive(Default)]
struct Requests {
    api: Option<Api>,
    latest: Option<Latest>,
}

#[derive(Clone)]
struct Latest {
    asked: Instant,
    expires: Instant,
    listing: Listing,
}

/// Returns whether MKE is expected to run on a host. Its agent does not start on a node that an
/// administrator has paused or drained.
pub(crate) fn is_expected(hosts: &Hosts, facts: &Facts) -> bool {
    let node = facts.node_id().and_then(|id| hosts.cluster.nodes.get(id));
    hosts.cluster.mke_version().is_some()
        && facts.swarm.is_member()
        && node.is_none_or(|node| chosen_availability(node) == Availability::Active)
}

/// Names the workers that only MKE reports as down, if the plan would wait for them. The vendor documents that
/// this can last, and advises trusting Kubernetes.
pub(crate) async fn note_down_nodes(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    plan: &mut PlanReport,
) {
    let returning = plan
        .steps
        .iter()
        .filter(|step| step.has(Effect::ReturnsToService));
    let returning = BTreeSet::from_iter(returning.map(|step| step.host.as_str()));
    let is_upgrade = plan.has(Effect::UpgradesMke);
    let is_due = (is_upgrade || !returning.is_empty()) && !plan.has(Effect::RestoresMke);
    let is_serving = |id: &HostId| {
        hosts
            .facts_of(*id)
            .is_some_and(|facts| facts.mke_health().is_healthy())
    };
    let Some(leader) = hosts.cluster.leader.filter(|id| is_due && is_serving(id)) else {
        return;
    };
    if !ca::load_without_pull(cx, leader, hosts)
        .await
        .unwrap_or(false)
    {
        return;
    }
    let Some(Ok(nodes)) = list_since(cx, hosts, Instant::now()).await else {
        return;
    };
    let down = Vec::from_iter(hosts.facts().filter_map(|(id, facts)| {
        let (name, node) = (cx.run.name(id), facts.node_id()?);
        let in_swarm = hosts
            .cluster
            .nodes
            .get(node)
            .filter(|one| !one.is_manager() && !one.is_down())?;
        let (is_awaited, in_mke) = (
            is_upgrade || returning.contains(name),
            nodes.readiness(node),
        );
        // Its own maintenance explains why a drained node is down.
        let is_active = in_swarm.availability == Availability::Active;
        (is_awaited && is_active && in_mke.health == Health::Unhealthy).then_some((
            name,
            node,
            in_mke.report,
        ))
    }));
    cx.run
        .cache::<Shared>()
        .already_down
        .get_or_init(|| down.iter().map(|(_, node, _)| (*node).to_owned()).collect());
    if let Some((.., report)) = down.first() {
        let names = phase::fold::some(&Vec::from_iter(down.iter().map(|(name, ..)| *name)));
        let message = format!("{names}: {report}");
        if is_upgrade && !hosts.cluster.has_upgrade_under_way {
            let hint = "the installer may refuse the upgrade, so first see the node in the MKE web interface";
            cx.warn_of(CheckId::MkeNodeReady.as_str(), None, message, Some(hint));
        } else {
            plan.general_notices.push(format!("Unknown: {message}. After a restart, the run relies on the containers and the kubelet instead."));
        }
    }
}

/// Like [`wait_for_node`], after maintenance. If the node was already down in MKE, its containers decide, and its
/// return to service waits for a renewed lease.
pub(crate) async fn wait_after_maintenance(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
    release: Option<&str>,
) -> Result<(), Failure> {
    let ready = until_ready_again(cx, id, hosts, release).await;
    ready.or_else(|failure| cx.enforce(id, CheckId::MkeNodeReady.failure(failure)))
}

/// Like [`wait_after_maintenance`], but a timeout is always an error.
pub(super) async fn until_ready_again(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
    release: Option<&str>,
) -> Result<(), Failure> {
    let shared = cx.run.cache::<Shared>();
    let was_down = shared
        .already_down
        .get()
        .zip(hosts[id].facts.node_id())
        .is_some_and(|(down, node)| down.contains(node));
    let source = if was_down { Source::Host } else { Source::Mke };
    poll(cx, (id, hosts), release, source).await
}

/// Waits until the node of a host is ready.
///
/// # Errors
///
/// Fails on timeout, unless the check is skipped.
pub(crate) async fn wait_for_node(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    let ready = until_ready(cx, id, hosts).await;
    ready.or_else(|failure| cx.enforce(id, CheckId::MkeNodeReady.failure(failure)))
}

/// Like [`wait_for_node`], but a timeout is always an error.
pub(crate) async fn until_ready(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    poll(cx, (id, hosts), None, Source::Mke).await
}

/// What decides whether a node is ready.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    Mke,
    /// The containers on the host.
    Host,
}

/// After an upgrade to `release`, the kubelet must have been replaced, too: the old one still reports the node as ready.
async fn poll(
    cx: &Context<ClusterDomain>,
    (id, hosts): (HostId, &Hosts),
    release: Option<&str>,
    source: Source,
) -> Result<(), Failure> {
    let facts = &hosts[id].facts;
    let Some(node) = facts.node_id().filter(|_| is_expected(hosts, facts)) else {
        return Ok(());
    };
    let needs_kubelet = facts.mke.has_kubelet()
        || hosts.cluster.has_kubelets && facts.capabilities().has_kubelet_container;
    let on_host = || async {
        match gather(&cx.run, id).await {
            Ok(seen) => missing_part(&seen.mke, needs_kubelet, release).map(Failure::new),
            Err(failure) => Some(failure),
        }
    };
    let started = Instant::now();
    let problem = || async {
        if source == Source::Host {
            return on_host().await;
        }
        if release.is_some()
            && let Some(problem) = on_host().await
        {
            return Some(problem);
        }
        match list_since(cx, hosts, started).await {
            None => Some(Failure::new("no answer yet")),
            Some(Ok(nodes)) => {
                let readiness = nodes.readiness(node);
                (!readiness.health.is_healthy()).then(|| Failure::new(readiness.report))
            }
            Some(Err(why)) if !why.is_permanent() && started.elapsed() < OUTAGE_LIMIT => Some(why),
            Some(Err(why)) => {
                warn_once(cx, &why);
                on_host().await
            }
        }
    };
    let polling = cx.run.polling_for(CheckId::MkeNodeReady, POLLING);
    let ready = cx.wait_until(id, "the node to be ready in MKE", polling, || async {
        Ok(problem().await.map_or(Polled::Done(()), Polled::failed))
    });
    let hint = "see `docker ps -a` on the host, and the node in the MKE web interface";
    ready.await.map_err(|failure| failure.or_hint(hint))
}

/// Waits until MKE reports all nodes as ready, except those with the ids in `ignored`.
///
/// # Errors
///
/// Fails on timeout, and if MKE cannot be asked.
pub(crate) async fn wait_for_all(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    hosts: &Hosts,
    ignored: &[String],
    timeout: Duration,
) -> Result<(), Failure> {
    let problem = |nodes: &NodeList| {
        // A node that has just joined may be missing from the list.
        let own = hosts.facts();
        let own = own.filter_map(|(id, facts)| Some((facts.node_id()?, cx.run.name(id))));
        let all = own.chain(nodes.names());
        let mut kept = all.filter(|(id, _)| !ignored.iter().any(|other| other == id));
        kept.find_map(|(id, name)| {
            let readiness = nodes.readiness(id);
            (!readiness.health.is_healthy()).then(|| format!("{name}: {}", readiness.report))
        })
    };
    let (what, started) = ("every node to be ready", Instant::now());
    cx.wait_until(leader, what, Polling::until(timeout), || async {
        match list_since(cx, hosts, started).await {
            None => Ok(Polled::NotYet("no answer yet".to_owned())),
            Some(Ok(nodes)) => Ok(problem(&nodes).map_or(Polled::Done(()), Polled::NotYet)),
            Some(Err(why)) if why.is_permanent() => Err(Failure {
                message: format!("cannot ask MKE for its nodes (`nodesHealthRetry`): {why}"),
                causes: Vec::new(),
                ..why
            }),
            Some(Err(why)) => Ok(Polled::failed(why)),
        }
    })
    .await
    .or_else(|failure| cx.enforce(leader, CheckId::MkeNodeReady.failure(failure)))
}

/// Returns why MKE has not reported a node as ready since `start`. If MKE cannot be asked, it has no
/// objection.
pub(crate) async fn objection(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    node: &str,
    start: Instant,
) -> Option<String> {
    match list_since(cx, hosts, start).await {
        None => Some("no answer yet".to_owned()),
        Some(Ok(nodes)) => Some(nodes.readiness(node))
            .filter(|one| !one.health.is_healthy())
            .map(|one| one.report),
        Some(Err(why)) => {
            (!why.is_permanent() && start.elapsed() < OUTAGE_LIMIT).then(|| why.to_string())
        }
    }
}

/// Returns what the containers on a host still lack.
fn missing_part(seen: &MkeOnHost, needs_kubelet: bool, release: Option<&str>) -> Option<String> {
    // The tag is an image id if the image was tagged again.
    let is_other = |tag: &str| Version::parse(tag).is_ok() && release.is_some_and(|new| new != tag);
    match seen.kubelet_version.as_deref() {
        _ if seen.proxy_version.is_none() => Some("MKE does not run on the host".to_owned()),
        None if needs_kubelet => Some(format!("`{MKE_KUBELET}` does not run")),
        Some(tag) if is_other(tag) => Some(format!("`{MKE_KUBELET}` still has version {tag}")),
        None | Some(_) => None,
    }
}

fn warn_once(cx: &Context<ClusterDomain>, why: &Failure) {
    let shared = cx.run.cache::<Shared>();
    if !shared.has_warned.swap(true, Ordering::Relaxed) {
        let message = format!(
            "cannot ask MKE whether nodes are ready, so only the MKE containers on each host are checked: {why}"
        );
        cx.warn(None, message, None);
    }
}

/// Returns the latest answer of MKE, and renews it if it has expired. Returns `None` for a list that
/// was requested before `start`, because the node may have changed since.
async fn list_since(cx: &Context<ClusterDomain>, hosts: &Hosts, start: Instant) -> Option<Listing> {
    let shared = cx.run.cache::<Shared>();
    let mut requests = shared.requests.lock().await;
    let asked = Instant::now();
    let latest = match requests.latest.clone() {
        Some(latest) if latest.listing.as_ref().is_err_and(Failure::is_permanent) => {
            return Some(latest.listing);
        }
        Some(latest) if asked < latest.expires => latest,
        Some(_) | None => {
            let listing = request(cx, hosts, &mut requests.api).await;
            let count = listing.as_ref().map_or(0, |nodes| nodes.names().len());
            let extra = MAX_AGE_PER_NODE * u32::try_from(count).unwrap_or_default();
            let latest = Latest {
                asked,
                expires: Instant::now() + MAX_AGE + extra,
                listing,
            };
            requests.latest.insert(latest).clone()
        }
    };
    (latest.asked >= start).then_some(latest.listing)
}

async fn request(cx: &Context<ClusterDomain>, hosts: &Hosts, api: &mut Option<Api>) -> Listing {
    let mke = cx.run.config.expect_mke();
    Credentials::of(mke).map_err(|error| error.failure())?;
    let leader = hosts.cluster.leader;
    let leader = leader.ok_or_else(|| Failure::new("there is no manager"))?;
    let api = if let Some(api) = api {
        api
    } else {
        api.insert(ca::client_for(cx, leader, hosts).await?)
    };
    let session = Session::try_new(&cx.run, api.clone(), leader)?;
    let answer = session.read(mke.controller_port(), nodes::PATH);
    let answer = answer.await.map_err(|error| error.failure())?;
    NodeList::parse(&answer).map(Arc::new).map_err(Failure::new)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kubelet_is_awaited_only_if_it_is_expected_or_outdated() {
        for (kubelet, needs_kubelet, is_done) in [
            (Some("3.8.9"), true, true),
            (Some("3.8.8"), false, false),
            (Some("a59996616c0b"), true, true),
            (None, true, false),
            (None, false, true),
        ] {
            let seen = MkeOnHost {
                proxy_version: Some("3.8.9".to_owned()),
                kubelet_version: kubelet.map(str::to_owned),
                ..MkeOnHost::default()
            };

            let missing = missing_part(&seen, needs_kubelet, Some("3.8.9"));

            assert_eq!(missing.is_none(), is_done, "{kubelet:?}");
        }
    }
}
