//! Checks before the first change that MKE accepts the logins that the planned steps need, and that
//! its Kubernetes responds. A plan without such steps causes no request.

use std::time::Duration;

use config::Role;
use phase::failure::chain;
use phase::{Context, Failure, HostId, Phase, PlanReport, PlannedStep, Polled, Polling, StepKind};
use secrecy::ExposeSecret;

use crate::drain::kubernetes::Kubernetes;
use crate::drain::return_nodes::ReturnNodes;
use crate::drain::{self, DrainScope};
use crate::maintenance::remove_nodes::RemoveNodes;
use crate::maintenance::rolling_upgrade::NodeStep;
use crate::mke::api::ca;
use crate::mke::api::login::{Credentials, LoginError, verify};
use crate::mke::api::session::Session;
use crate::mke::install_mke_certificates::InstallMkeCertificates;
use crate::mke::upgrade_mke::UpgradeMke;
use crate::mke::validate_mke_health::ValidateMkeHealth;
use crate::msr;
use crate::msr::install_msr::InstallMsr;
use crate::msr::join_msr_replicas::JoinMsrReplicas;
use crate::msr::reconfigure_msr::ReconfigureMsr;
use crate::msr::remove_msr_replicas::RemoveMsrReplicas;
use crate::msr::repair_msr::RepairMsr;
use crate::msr::upgrade_msr::UpgradeMsr;
use crate::run::{Hosts, MkeDomain};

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

pub(super) async fn check(
    cx: &Context<MkeDomain>,
    hosts: &Hosts,
    plan: &PlanReport,
) -> Result<(), Failure> {
    let needs = Needs::of(hosts, plan);
    // An unfinished upgrade restarts the controllers, and must be joined in any case.
    let is_steady = hosts.cluster.mke_version().is_some() && !hosts.cluster.has_upgrade_under_way;
    if !(plan.has_changes() && is_steady && (needs.admin || needs.msr)) {
        return Ok(());
    }
    let Some(manager) = responding_manager(hosts) else {
        warn_unchecked(cx, "MKE does not answer on any manager");
        return Ok(());
    };
    let checked = check_on(cx, manager, hosts, plan, &needs).await;
    checked.map_err(|failure| failure.on_host(cx.run.name(manager)))
}

async fn check_on(
    cx: &Context<MkeDomain>,
    manager: HostId,
    hosts: &Hosts,
    plan: &PlanReport,
    needs: &Needs,
) -> Result<(), Failure> {
    if !ca::load_without_pull(cx, manager, hosts).await? {
        warn_unchecked(
            cx,
            "no manager has the installer image, which prints MKE's CA",
        );
        return Ok(());
    }
    let (api, host) = (ca::client(cx, manager, hosts).await?, cx.run.host(manager)?);
    if has_steps(plan, &[InstallMkeCertificates.id()]) {
        let ping = api.get(host, "/_ping", None, TIMEOUT).await;
        if ping.is_err_and(|error| error.is_untrusted()) {
            warn_unchecked(cx, "MKE's certificate is not trusted until it is replaced");
            return Ok(());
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
        accepted.map_err(|error| error.explain("cannot log in to MKE"))?;
    }
    if needs.kubernetes {
        let kubernetes = Kubernetes::connect_within(cx, manager, hosts, TIMEOUT).await?;
        drain::preflight::check(cx, manager, &kubernetes, &drains(hosts, plan, manager)).await?;
    }
    Ok(())
}

impl Needs {
    fn of(hosts: &Hosts, plan: &PlanReport) -> Self {
        let mke = &hosts.run.config.mke;
        let returns = |step: &PlannedStep| step.change == serde_json::json!(NodeStep::<()>::Return);
        let uses_pods = |step| returns(step) || drain_scope(step).is_some();
        let kubernetes = Kubernetes::is_used(hosts)
            && (plan.steps.iter().any(uses_pods) || has_steps(plan, &[ReturnNodes.id()]));
        let operations = [
            InstallMsr.id(),
            JoinMsrReplicas.id(),
            RemoveMsrReplicas.id(),
            ReconfigureMsr.id(),
            RepairMsr.id(),
            UpgradeMsr.id(),
        ];
        let operates_msr = has_steps(plan, &operations);
        let admin = Credentials::of(mke).ok();
        let is_shared = admin
            .zip(msr::login(&hosts.run))
            .is_some_and(|(admin, own)| {
                admin.username == own.0 && admin.password.expose_secret() == own.1.expose_secret()
            });
        let lists_nodes = mke.nodes_health_retry > 0 && has_steps(plan, &[ValidateMkeHealth.id()]);
        let logs_in = kubernetes || lists_nodes || has_steps(plan, &[UpgradeMke.id()]);
        Self {
            admin: admin.is_some() && (logs_in || operates_msr && is_shared),
            kubernetes,
            msr: operates_msr && !is_shared,
        }
    }
}

fn has_steps(plan: &PlanReport, phases: &[&str]) -> bool {
    let mut steps = plan.steps.iter();
    steps.any(|step| phases.contains(&step.phase.as_str()))
}

/// Returns the scope of the drain that a step performs, if any.
fn drain_scope(step: &PlannedStep) -> Option<DrainScope> {
    if step.phase == RemoveNodes::All.id() {
        return (step.change["is_down"] == false).then_some(DrainScope::Removal);
    }
    (step.kind == StepKind::Drain).then_some(DrainScope::Pods)
}

/// Returns the nodes that the plan drains, except those that are down or have yet to join.
fn drains(hosts: &Hosts, plan: &PlanReport, manager: HostId) -> Vec<(drain::Node, DrainScope)> {
    let drain = |step: &PlannedStep| {
        let scope = drain_scope(step)?;
        let node = match scope {
            DrainScope::Removal => {
                let text = |key: &str| step.change[key].as_str();
                drain::Node::listed(manager, text("node")?, text("hostname")?, hosts)
            }
            DrainScope::Everything | DrainScope::Pods => {
                let host = hosts.ids().find(|id| hosts.run.name(*id) == step.host)?;
                drain::Node::of(host, hosts).ok()?
            }
        };
        let listed = hosts.cluster.nodes.get(&node.id)?;
        (!listed.is_down()).then_some((node, scope))
    };
    let mut drains: Vec<_> = plan.steps.iter().filter_map(drain).collect();
    // A worker is drained twice if both its engine and MKE are upgraded.
    drains.sort_by(|(one, _), (other, _)| {
        (&one.hostname, &one.id).cmp(&(&other.hostname, &other.id))
    });
    drains.dedup_by(|(one, _), (other, _)| one.id == other.id);
    drains
}

/// Returns a manager on which MKE responded during discovery, preferably the leader.
fn responding_manager(hosts: &Hosts) -> Option<HostId> {
    let responds = |id: &HostId| {
        let ping = hosts.facts_of(*id).and_then(|facts| facts.mke.ping);
        hosts.run.role(*id) == Role::Manager && ping == Some(200)
    };
    let leader = hosts.cluster.leader.into_iter();
    leader.chain(hosts.ids()).find(responds)
}

/// The plan may be the repair of what prevents the check, so this is not an error.
fn warn_unchecked(cx: &Context<MkeDomain>, cause: &str) {
    let message = format!("cannot check the login to MKE before the first change: {cause}");
    cx.warn(None, message, None);
}

/// Waits until MKE accepts or rejects a login, and returns that result.
async fn wait_for_login<F: Future<Output = Result<(), LoginError>>>(
    cx: &Context<MkeDomain>,
    manager: HostId,
    login: impl Fn() -> F,
) -> Result<Result<(), LoginError>, Failure> {
    let what = "MKE to answer the login";
    let answered = cx.wait_until(manager, what, Polling::until(TIMEOUT), || async {
        Ok(match login().await {
            Err(error) if !error.is_final() => Polled::NotYet(chain(&error)),
            result => Polled::Done(result),
        })
    });
    let hint = "see `docker ps -a` and `docker logs ucp-controller` on that manager";
    answered.await.map_err(|failure| failure.hint(hint))
}
