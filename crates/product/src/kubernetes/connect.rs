//! Connects to Kubernetes.
//!
//! No source shows that Kubernetes accepts the token of MKE's login. If it does not, the fallback is
//! a client bundle, which is the documented access. If Kubernetes does not answer at all,
//! `--force-drain` continues with the swarm's drain alone, as the Go Launchpad does.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use phase::failure::chain;
use phase::{Context, Failure, HostId, Polled, Polling};
use tokio::sync::OnceCell;

use crate::check_id::CheckId;
use crate::kubernetes::client::{Client, download_bundle, open_bundle};
use crate::kubernetes::{Kubernetes, KubernetesError};
use crate::mke::api::session::Session;
use crate::mke::api::{Api, ca};
use crate::run::failure::Classify as _;
use crate::run::{ClusterDomain, Hosts};

/// Total timeout for connecting. MKE can take minutes to recover after an engine restart.
const TIMEOUT: Duration = Duration::from_secs(300);

const HINT: &str = "see `docker ps -a` on the managers. If MKE was installed without Kubernetes, \
    add `--swarm-only` to `spec.mke.installFlags`";

const CHECK: CheckId = CheckId::KubernetesAccess;

const KEY_HINT: &str =
    "you can remove its public key from the administrator's profile after the run";

/// What the run has learned about its access.
#[derive(Default)]
struct Access {
    /// Once this is set, the run may have cordoned nodes, and cannot do without Kubernetes.
    has_connected: AtomicBool,
    is_given_up: AtomicBool,
    /// Each download adds a key to the administrator's profile, so an unusable bundle is final.
    bundle: OnceCell<Result<Api, Failure>>,
}

impl Kubernetes {
    /// Connects through a manager. Returns `None` if drains do not use Kubernetes.
    pub(crate) async fn connect(
        cx: &Context<ClusterDomain>,
        manager: HostId,
        hosts: &Hosts,
    ) -> Result<Option<Self>, Failure> {
        Self::connect_within(cx, manager, hosts, TIMEOUT).await
    }

    /// Like [`Self::connect`]. A dry run also gets `None` if it would need a client bundle.
    ///
    /// # Errors
    ///
    /// Fails if Kubernetes does not answer within `timeout`, or if MKE rejects the credentials.
    pub(crate) async fn connect_within(
        cx: &Context<ClusterDomain>,
        manager: HostId,
        hosts: &Hosts,
        timeout: Duration,
    ) -> Result<Option<Self>, Failure> {
        let access = cx.run.cache::<Access>();
        if !Self::is_used(hosts) || access.is_given_up.load(Relaxed) {
            return Ok(None);
        }
        let api = ca::client(cx, manager, hosts).await?;
        let polling = Polling::until(timeout);
        let found = cx.wait_until(manager, "Kubernetes to answer", polling, || {
            poll(cx, manager, hosts, &api)
        });
        let failure = match found.await {
            Ok(found) => {
                access.has_connected.fetch_or(found.is_some(), Relaxed);
                return Ok(found);
            }
            // Only a permanent error, such as a rejected login, has a hint.
            Err(failure) if failure.hint.is_some() || failure.unreachable => return Err(failure),
            Err(failure) => CheckId::KubernetesAccess.failure(failure),
        };
        if access.has_connected.load(Relaxed) {
            return Err(failure.hint(HINT));
        }
        if !cx.run.inputs.forces_drain {
            let hint = format!("{HINT}. To continue without moving pods, pass `--force-drain`");
            return Err(failure.hint(hint));
        }
        if !access.is_given_up.swap(true, Relaxed) {
            let message = format!("{failure}; continuing without moving pods");
            let hint =
                "when Kubernetes answers again, check `kubectl get nodes` for cordoned nodes";
            cx.warn_of(CHECK.as_str(), None, message, Some(hint));
        }
        Ok(None)
    }

    /// Connects only to read pods, which justifies neither a wait, an image pull nor a client bundle.
    pub(crate) async fn connect_to_observe(
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
    ) -> Result<Self, Failure> {
        if !Self::is_used(hosts) {
            return Err(Failure::new("that needs a login to MKE")
                .hint("set `spec.mke.adminUsername` and `spec.mke.adminPassword`"));
        }
        let manager = responding_manager(hosts);
        let manager = manager.ok_or_else(|| Failure::new("MKE does not answer on any manager"))?;
        if !ca::load_without_pull(cx, manager, hosts).await? {
            return Err(Failure::new(
                "no manager has the installer image, which prints MKE's CA",
            ));
        }
        let session = Session::try_new(&cx.run, ca::client(cx, manager, hosts).await?, manager)?;
        let login = session.ensure_login().await;
        login.map_err(|error| error.explain("cannot log in to MKE"))?;
        let found = Self::on_any_port(cx.run.config.expect_mke(), Client::Session(session)).await;
        let found = found.map_err(|errors| Failure::new(describe(&errors)).hint(HINT))?;
        cx.run.cache::<Access>().has_connected.store(true, Relaxed);
        Ok(found)
    }
}

/// Returns a manager on which MKE responded when its facts were read, preferably the leader.
pub(crate) fn responding_manager(hosts: &Hosts) -> Option<HostId> {
    let responds = |id: &HostId| {
        let facts = hosts.facts_of(*id).filter(|_| hosts.run.is_manager(*id));
        facts.is_some_and(|facts| facts.mke_health().is_healthy())
    };
    let leader = hosts.cluster.leader.into_iter();
    leader.chain(hosts.ids()).find(responds)
}

async fn poll(
    cx: &Context<ClusterDomain>,
    manager: HostId,
    hosts: &Hosts,
    api: &Api,
) -> Result<Polled<Option<Kubernetes>>, Failure> {
    let (access, mke) = (cx.run.cache::<Access>(), cx.run.config.expect_mke());
    let session = || Session::try_new(&cx.run, api.clone(), manager);
    if !access.bundle.initialized() {
        match session()?.ensure_login().await {
            Ok(()) => {}
            Err(error) if error.is_final() => return Err(error.explain("cannot log in to MKE")),
            Err(error) => return Ok(error.polled()),
        }
        let errors = match Kubernetes::on_any_port(mke, Client::Session(session()?)).await {
            Ok(kubernetes) => return Ok(Polled::Done(Some(kubernetes))),
            Err(errors) => errors,
        };
        // A token that has worked in this run will work again.
        if access.has_connected.load(Relaxed)
            || !errors.iter().any(|(_, error)| error.is_rejection())
        {
            return Ok(Polled::NotYet(describe(&errors)));
        }
        if cx.run.inputs.is_dry_run {
            let message =
                "Kubernetes does not accept the login to MKE: the run will try a new client bundle";
            cx.warn_of(CHECK.as_str(), None, message, Some(KEY_HINT));
            return Ok(Polled::Done(None));
        }
    }
    let session = session()?;
    let bundle = access.bundle.get_or_try_init(|| async {
        let archive = download_bundle(&session, hosts).await?;
        let message = "Kubernetes does not accept the login to MKE: using a new client bundle";
        cx.warn_of(CHECK.as_str(), None, message, Some(KEY_HINT));
        Ok(open_bundle(&archive, hosts))
    });
    let client = match bundle.await {
        Ok(api) => Client::Bundle(api.clone()?, cx.run.manager(manager)?, cx.run.cache()),
        Err(cause) => return Ok(Polled::NotYet(cause)),
    };
    Ok(match Kubernetes::on_any_port(mke, client).await {
        Ok(kubernetes) => Polled::Done(Some(kubernetes)),
        Err(errors) => Polled::NotYet(describe(&errors)),
    })
}

fn describe(errors: &[(u16, KubernetesError)]) -> String {
    let describe =
        |(port, error): &(u16, KubernetesError)| format!("port {port}: {}", chain(error));
    Vec::from_iter(errors.iter().map(describe)).join("; ")
}
