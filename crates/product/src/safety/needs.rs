//! Checks before the first change that MKE accepts the logins that the planned steps need, and that
//! its Kubernetes responds. A plan without such steps causes no request.

use std::time::Duration;

use phase::{
    Context, Effect, Failure, HostId, Need, PlanReport, PlannedStep, Polled, Polling, StepKind,
};
use secrecy::ExposeSecret;

use crate::check_id::CheckId;
use crate::drain::{self, DrainScope};
use crate::kubernetes::Kubernetes;
use crate::kubernetes::connect::responding_manager;
use crate::mke::api::ca;
use crate::mke::api::login::{Credentials, LoginError, verify};
use crate::mke::api::session::Session;
use crate::msr;
use crate::run::failure::Classify as _;
use crate::run::{ClusterDomain, Hosts};
use crate::tool::names::MKE_CONTROLLER;

/// Timeout for each check. Short, because the manager responded during discovery.
const TIMEOUT: Duration = Duration::from_secs(60);

const MSR_HINT: &str = "check `--ucp-username` and `--ucp-password` in `spec.msr.installFlags`";

/// The access that a plan needs, as far as credentials are configured.
struct Needs {
    admin: bool,
    kubernetes: bool,
    /// The login of the MSR installer, if it differs from the administrator's.
    msr: bool,
}

/// Returns the client for Kubernetes, if the plan needs one and the checks have run.
pub(crate) async fn check(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    plan: &PlanReport,
) -> Result<Option<Kubernetes>, Failure> {
    let needs = Needs::of(hosts, plan);
    // An unfinished upgrade restarts the controllers, and must be joined in any case.
    let is_steady = hosts.cluster.mke_version().is_some() && !hosts.cluster.has_upgrade_under_way;
    if !(plan.has_changes() && is_steady && (needs.admin || needs.msr)) {
        return Ok(None);
    }
    let Some(manager) = responding_manager(hosts) else {
        warn_unchecked(cx, "MKE does not answer on any manager");
        return Ok(None);
    };
    let checked = check_on(cx, manager, hosts, plan, &needs).await;
    checked.map_err(|failure| failure.on_host(cx.run.name(manager)))
}

async fn check_on(
    cx: &Context<ClusterDomain>,
    manager: HostId,
    hosts: &Hosts,
    plan: &PlanReport,
    needs: &Needs,
) -> Result<Option<Kubernetes>, Failure> {
    if !ca::load_without_pull(cx, manager, hosts).await? {
        warn_unchecked(
            cx,
            "no manager has the installer image, which prints MKE's CA",
        );
        return Ok(None);
    }
    let (api, host) = (ca::client(cx, manager, hosts).await?, cx.run.host(manager)?);
    if plan.has(Effect::WritesMkeCertificates) {
        let ping = api.get(host, "/_ping", None, TIMEOUT).await;
        if ping.is_err_and(|error| error.is_untrusted()) {
            warn_unchecked(cx, "MKE's certificate is not trusted until it is replaced");
            return Ok(None);
        }
    }
    if let Some((username, password)) = &msr::login(&cx.run).filter(|_| needs.msr) {
        let login = || verify(&api, host, Credentials { username, password });
        let accepted = wait_for_login(cx, manager, login).await?;
        let what = "the MSR installer cannot log in to MKE";
        accepted.map_err(|error| error.explain(what).hint(MSR_HINT))?;
    }
    if needs.admin {
        let session = Session::try_new(&cx.run, api, manager)?;
        let accepted = wait_for_login(cx, manager, || session.ensure_login()).await?;
        accepted.map_err(|error| rejected_admin(hosts, plan, &error))?;
    }
    if needs.kubernetes
        && let Some(kubernetes) = Kubernetes::connect_within(cx, manager, hosts, TIMEOUT).await?
    {
        drain::preflight::check(cx, manager, &kubernetes, &drains(hosts, plan, manager)).await?;
        return Ok(Some(kubernetes));
    }
    Ok(None)
}

/// Explains a rejected login. An upgrade can do without one, unless MSR or `nodesHealthRetry` needs it.
fn rejected_admin(hosts: &Hosts, plan: &PlanReport, error: &LoginError) -> Failure {
    let run = &hosts.run;
    let mut failure = error.explain("cannot log in to MKE");
    let upgrades = plan.steps.iter().any(|step| step.kind == StepKind::Upgrade);
    let mke = run.config.mke.as_ref();
    let is_optional =
        mke.is_none_or(|mke| mke.nodes_health_retry == 0) && !msr::health::shares_password(run);
    if upgrades
        && is_optional
        && let Some(hint) = &mut failure.hint
    {
        hint.push_str(". To upgrade without moving pods, remove `spec.mke.adminPassword`");
    }
    failure
}

impl Needs {
    fn of(hosts: &Hosts, plan: &PlanReport) -> Self {
        let mke = hosts.run.config.mke.as_ref();
        // The current MKE says nothing about the one that replaces it.
        let steps = plan
            .steps
            .iter()
            .take_while(|step| !step.has(Effect::RemovesMke) && !step.has(Effect::RestoresMke));
        let has = |need| steps.clone().any(|step| step.needs.contains(&need));
        let kubernetes = Kubernetes::is_used(hosts) && has(Need::Kubernetes);
        let operates_msr = has(Need::MsrLogin);
        let admin = mke.and_then(|mke| Credentials::of(mke).ok());
        let is_shared = admin
            .zip(msr::login(&hosts.run))
            .is_some_and(|(admin, own)| {
                admin.username == own.0 && admin.password.expose_secret() == own.1.expose_secret()
            });
        let logs_in = kubernetes || has(Need::MkeLogin);
        Self {
            admin: admin.is_some() && (logs_in || operates_msr && is_shared),
            kubernetes,
            msr: operates_msr && !is_shared,
        }
    }
}

/// Returns the nodes that the plan drains, except those that are down or have yet to join.
fn drains(hosts: &Hosts, plan: &PlanReport, manager: HostId) -> Vec<(drain::Node, DrainScope)> {
    let drain = |step: &PlannedStep| {
        let (node, scope) = if let Some(id) = step.node() {
            let hostname = &hosts.cluster.nodes.get(id)?.hostname;
            (
                drain::Node::listed(manager, id, hostname, hosts),
                DrainScope::Removal,
            )
        } else {
            let host = hosts.ids().find(|id| hosts.run.name(*id) == step.host)?;
            (drain::Node::of(host, hosts).ok()?, DrainScope::Pods)
        };
        let listed = hosts.cluster.nodes.get(&node.id)?;
        (!listed.is_down()).then_some((node, scope))
    };
    let steps = plan.steps.iter().filter(|step| step.has(Effect::Drains));
    let mut drains: Vec<_> = steps.filter_map(drain).collect();
    // A worker is drained twice if both its engine and MKE are upgraded.
    drains.sort_by(|(one, _), (other, _)| {
        (&one.hostname, &one.id).cmp(&(&other.hostname, &other.id))
    });
    drains.dedup_by(|(one, _), (other, _)| one.id == other.id);
    drains
}

/// The plan may be the repair of what prevents the check, so this is not an error.
fn warn_unchecked(cx: &Context<ClusterDomain>, cause: &str) {
    let message = format!("cannot check the login to MKE before the first change: {cause}");
    cx.warn_of(CheckId::MkeLogin.as_str(), None, message, None);
}

/// Waits until MKE accepts or rejects a login, and returns that result.
async fn wait_for_login<F: Future<Output = Result<(), LoginError>>>(
    cx: &Context<ClusterDomain>,
    manager: HostId,
    login: impl Fn() -> F,
) -> Result<Result<(), LoginError>, Failure> {
    let what = "MKE to answer the login";
    let answered = cx.wait_until(manager, what, Polling::until(TIMEOUT), || async {
        Ok(match login().await {
            Err(error) if !error.is_final() => error.polled(),
            result => Polled::Done(result),
        })
    });
    let hint = format!("see `docker ps -a` and `docker logs {MKE_CONTROLLER}` on that manager");
    answered.await.map_err(|failure| failure.or_hint(hint))
}
