//! Reports where MKE and MSR do not run or do not serve.

use std::collections::BTreeSet;

use config::{Role, Suggest};
use phase::HostId;

use super::Survey;
use super::login::{self, Login};
use super::problem::Problems;
use crate::check_id::CheckId;
use crate::diagnosis::hint::{exec_hint, lost_hint, run_hint};
use crate::diagnosis::installation;
use crate::facts::{Availability, Facts, Health, MsrProblem};
use crate::images::LOAD_HINT;
use crate::mke::api::login::Credentials;
use crate::msr;
use crate::run::cluster::Mke;
use crate::run::{Hosts, Run};
use crate::swarm::unlisted_nodes::unlisted;
use crate::tool::names::{MKE_CONTROLLER, MKE_PREFIX, MSR_PREFIX};

pub(super) fn check(hosts: &Hosts, problems: &mut Problems<'_>) {
    let run = &hosts.run;
    let plan = run_hint(run, Suggest::Plan);
    // A restore of MKE removes it for a while; one of MSR needs a healthy MKE.
    let is_replaced = hosts.cluster.situation.mke.restoring().is_some();
    match &hosts.cluster.mke {
        _ if is_replaced => {}
        Mke::Installed(_) => {
            for (id, facts) in hosts.facts() {
                mke_on_host(hosts, id, facts, problems);
            }
            other_managers(hosts, problems);
        }
        Mke::Partial => problems.push(CheckId::MkeState.error(
            None,
            "MKE is partly installed, and does not run",
            &plan,
        )),
        // The managers that did not answer may have it.
        Mke::Absent if run.managers().iter().all(|id| hosts.get(*id).is_some()) => {
            match installation::removal(hosts) {
                Some((message, hint)) if hosts.cluster.has_swarm() => {
                    problems.push(CheckId::MkeState.error(None, message, &hint))
                }
                _ => problems.push(CheckId::MkeState.error(None, "MKE is not installed", &plan)),
            }
        }
        Mke::Absent | Mke::Unknown if problems.is_healthy() => {
            problems.push(CheckId::MkeState.error(None, "the state of MKE is unknown", &plan));
        }
        Mke::Absent | Mke::Unknown | Mke::NotWanted => {}
    }
    for (id, facts) in hosts.facts().filter(|(_, facts)| facts.engine_runs()) {
        if run.role(id) == Role::Msr || facts.has_replica() {
            replica(hosts, id, facts, problems);
        }
    }
    other_replicas(hosts, problems);
}

/// Reports a failed login, and why MKE has not listed its nodes.
pub(super) fn check_login(survey: &Survey, problems: &mut Problems<'_>) {
    const NOT_ASKED: &str =
        "MKE was not queried for node status, so only the containers were checked";
    let (hosts, run) = (&survey.hosts, &survey.hosts.run);
    let mut answering = hosts
        .facts()
        .filter(|(_, facts)| facts.mke_health().is_healthy());
    let Some((manager, _)) = answering.next() else {
        return;
    };
    match &survey.login {
        Some(Ok(Login::Accepted(Ok(_)))) => {}
        Some(Ok(Login::Accepted(Err(reason)))) => {
            let message = format!("the state of the nodes in MKE is unknown: {reason}");
            let hint = exec_hint(run, manager, &format!("docker logs {MKE_CONTROLLER}"));
            problems.push(CheckId::MkeNodeReady.error(None, &message, &hint));
        }
        Some(Ok(Login::Rejected(error))) => {
            let hint = error.hint().unwrap_or_default();
            problems.push(CheckId::MkeLogin.error(None, error.to_string(), &hint));
        }
        Some(Err(failure)) => {
            let cause = failure.causes.last().unwrap_or(&failure.message);
            let message = format!("{NOT_ASKED}: {cause}");
            problems.push(CheckId::MkeLogin.warning(None, &message, run_hint(run, Suggest::Plan)));
        }
        // `replica` has reported this.
        None if hosts
            .facts()
            .any(|(_, facts)| facts.msr_problem == Some(MsrProblem::Login)) => {}
        None => {
            let hint = match Credentials::of(run.config.expect_mke()) {
                Err(_) => "set `spec.mke.adminUsername` and `spec.mke.adminPassword`".to_owned(),
                Ok(_) => {
                    let command = &[
                        "docker",
                        "pull",
                        &login::installer_image(run, &hosts[manager].facts),
                    ];
                    let pull = run_hint(
                        run,
                        Suggest::Exec {
                            host: run.name(manager),
                            command,
                        },
                    );
                    format!("{pull}: launchpad reads the CA of MKE with that image. {LOAD_HINT}")
                }
            };
            problems.push(CheckId::MkeLogin.warning(None, NOT_ASKED, hint));
        }
    }
}

fn mke_on_host(hosts: &Hosts, id: HostId, facts: &Facts, problems: &mut Problems<'_>) {
    let Some(node) = facts.node_id().and_then(|own| hosts.cluster.nodes.get(own)) else {
        return;
    };
    let message = match facts.mke.ping {
        _ if !facts.engine_runs() => return,
        None if node.is_manager() => "MKE does not answer".to_owned(),
        Some(status) if !facts.mke_health().is_healthy() => {
            format!("MKE is not healthy: status {status}")
        }
        // A drained node may have no agent.
        _ if facts.mke.proxy_version.is_none() && node.availability == Availability::Active => {
            if facts.mke.recently_started.is_some() {
                let hint = containers(&hosts.run, id, MKE_PREFIX);
                return problems.push(CheckId::MkeHealth.warning(
                    id,
                    "MKE is starting on the node",
                    &hint,
                ));
            }
            "MKE does not run on the node".to_owned()
        }
        _ => return,
    };
    problems.push(CheckId::MkeHealth.error(id, &message, containers(&hosts.run, id, MKE_PREFIX)));
}

fn replica(hosts: &Hosts, id: HostId, facts: &Facts, problems: &mut Problems<'_>) {
    let run = &hosts.run;
    let Some(own) = facts.replica_id() else {
        return problems.push(CheckId::MsrHealth.error(
            id,
            "the host has no MSR replica",
            run_hint(run, Suggest::Plan),
        ));
    };
    let members = msr::members(hosts);
    let message = match &facts.msr_problem {
        Some(MsrProblem::Login) => {
            let hint = "check `spec.mke.adminUsername` and `spec.mke.adminPassword`";
            return problems.push(CheckId::MkeLogin.error(
                id,
                "MSR refuses the MKE administrator's login",
                hint,
            ));
        }
        Some(problem) => format!("the MSR replica does not serve: {problem}"),
        None if !facts.msr_health().is_healthy() => "the MSR replica does not serve".to_owned(),
        None if members.is_empty() => {
            let message =
                "the MSR replica was only pinged; its view of the other replicas was not checked";
            let hint = match run.role(id) {
                Role::Msr => "set `spec.mke.adminPassword`",
                Role::Manager | Role::Worker => {
                    "set `spec.mke.adminPassword`, and `role: msr` for the host"
                }
            };
            return problems.push(CheckId::MkeLogin.warning(id, message, hint));
        }
        None if members.get(own.as_str()) == Some(&true) => return,
        None => "MSR does not list the replica as healthy".to_owned(),
    };
    problems.push(CheckId::MsrHealth.error(id, &message, containers(run, id, MSR_PREFIX)));
}

/// Reports MKE on the running managers that the configuration omits.
fn other_managers(hosts: &Hosts, problems: &mut Problems<'_>) {
    let nodes = unlisted(hosts).into_iter();
    for (id, node) in nodes.filter(|(_, node)| node.is_manager() && !node.is_down()) {
        let message = match hosts
            .facts()
            .find_map(|(_, facts)| facts.probed.other_managers.get(id))
        {
            Some(Health::Healthy) => continue,
            Some(Health::Unhealthy) => "MKE is not healthy",
            Some(Health::Unknown) | None => {
                "the health of MKE is unknown: it does not answer the other managers"
            }
        };
        let hint = format!(
            "add the host to `spec.hosts`, and see `docker ps -a -f name={MKE_PREFIX}` on it"
        );
        problems.add(
            Some(&node.hostname),
            CheckId::MkeHealth.error(None, message, hint),
        );
    }
}

/// Reports unhealthy replicas that no answering host has.
fn other_replicas(hosts: &Hosts, problems: &mut Problems<'_>) {
    let found = hosts.facts().filter_map(|(_, facts)| facts.replica_id());
    let found: BTreeSet<&str> = found.map(String::as_str).collect();
    let mut down = msr::members(hosts);
    down.retain(|replica, is_healthy| !*is_healthy && !found.contains(replica));
    let mut lost = hosts.run.msr_hosts();
    lost.retain(|id| hosts.facts_of(*id).is_none() && problems.is_lost(hosts.run.name(*id)));
    // The errors of these hosts account for their replicas.
    if down.len() <= lost.len() {
        return;
    }
    for replica in down.into_keys() {
        let hint = lost_hint(hosts, "start its host and engine", None);
        problems.add(
            Some(replica),
            CheckId::HostLost.error(None, "the MSR replica is down", hint),
        );
    }
}

fn containers(run: &Run, id: HostId, prefix: &str) -> String {
    exec_hint(run, id, &format!("docker ps -a -f name={prefix}"))
}
