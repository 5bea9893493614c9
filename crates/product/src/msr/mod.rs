//! MSR: the checks and phases that inspect, install, join, upgrade, reconfigure, repair and remove
//! its replicas.
//!
//! Each phase has its own file. `checks` validates the facts, `health` and [`certificate`] query
//! running replicas, and `new_replica` has the code that install and join share. This file locates
//! replicas, runs the MSR installer, and waits for replicas to become healthy.

pub mod back_up_msr;
pub mod certificate;
pub(crate) mod checks;
pub(crate) mod health;
pub mod inspect_msr;
pub mod install_msr;
pub mod join_msr_replicas;
pub(crate) mod new_replica;
pub mod pull_msr_images;
pub mod reconfigure_msr;
pub mod remove_msr_replicas;
pub mod repair_msr;
pub(crate) mod storage;
pub mod uninstall_msr;
pub mod upgrade_msr;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use config::{Flags, Msr, ReplicaIds, Role};
use phase::{Cleanup, Context, Failure, HostId, Known, Polled, Polling};
use rig::Command;
use rig::shell::quote;
use secrecy::SecretString;

use crate::check_id::CheckId;
use crate::facts::{Facts, MsrOnHost, MsrProblem, NodeState};
use crate::images::installer_image::InstallerImage;
use crate::installer;
use crate::installer::operation::{Operation, Secret};
use crate::mke::api::ca::{self, cluster_ca};
use crate::mke::api::login::{Credentials, LoginError, verify};
use crate::msr::health::{last_error_line, no_password};
use crate::run::failure::Classify as _;
use crate::run::{Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::LABEL_MSR;
use crate::tool::MSR;

pub(crate) use crate::msr::health::{Answer, ask, can_ask, login, port};

/// Timeout for an installer operation. Long, because replicas are processed one at a time.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(4 * 60 * 60);

/// Timeout for all replicas to become healthy.
pub(crate) const HEALTH_TIMEOUT: Duration = Duration::from_secs(600);

/// The cleanup of a step that creates a replica.
pub(crate) const CLEANUP: Cleanup =
    Cleanup::Remove("remove the containers and volumes that the installer has created");

const CERTIFICATE_VARIABLES: [&str; 3] = ["MSR_CA", "MSR_CERT", "MSR_KEY"];

/// The flags in `installFlags` that configure the connection to MKE. They apply to every operation.
const CONNECTION_FLAGS: [&str; 5] = [
    "--ucp-url",
    "--ucp-username",
    "--ucp-password",
    "--ucp-ca",
    "--ucp-insecure-tls",
];

/// The flags in `installFlags` that also apply to joining replicas.
const JOIN_FLAGS: [&str; 5] = [
    "--debug",
    "--skip-network-test",
    "--replica-http-port",
    "--replica-https-port",
    "--replica-rethinkdb-cache-mb",
];

/// Returns the hosts involved in an installer operation: the MSR hosts, and the leader, which
/// provides the cluster's CA.
pub(crate) fn participants(run: &Run, cluster: &Cluster) -> Vec<HostId> {
    let registries = run.msr_hosts();
    let leader = cluster.leader.filter(|_| !registries.is_empty());
    let mut all: Vec<HostId> = leader.into_iter().chain(registries).collect();
    all.sort_unstable();
    all
}

/// Returns the hosts with the role `msr`, and their MSR facts.
pub(crate) fn hosts_of_msr(hosts: &Hosts) -> impl Iterator<Item = (HostId, Option<&MsrOnHost>)> {
    let all = hosts.facts();
    let all = all.filter(|(id, _)| hosts.run.role(*id) == Role::Msr);
    all.map(|(id, facts)| (id, facts.msr.as_ref()))
}

/// Returns the id of a host's replica, unless MSR no longer lists it as a member. The data of such
/// a replica is obsolete.
pub(crate) fn replica<'h>(
    hosts: &'h Hosts,
    msr: Option<&'h MsrOnHost>,
) -> Option<&'h Known<String>> {
    let replica = msr?.replica.as_ref()?;
    let members = members(hosts);
    let is_member = |id: &String| members.is_empty() || members.contains_key(id.as_str());
    Some(replica).filter(|replica| replica.get().is_none_or(is_member))
}

/// Returns the first host that has a replica, and the replica's id, which may not be known yet.
pub(crate) fn existing(hosts: &Hosts) -> Option<(HostId, &Known<String>)> {
    hosts_of_msr(hosts).find_map(|(id, msr)| Some((id, replica(hosts, msr)?)))
}

/// Returns the first host that has a replica with a known id, and that id.
pub(crate) fn known(hosts: &Hosts) -> Result<(HostId, String), Failure> {
    let id = |msr| replica(hosts, msr)?.get().cloned();
    let found = hosts_of_msr(hosts).find_map(|(host, msr)| Some((host, id(msr)?)));
    found.ok_or_else(|| Failure::new("no replica reports its id"))
}

/// Returns the hosts whose replicas are unhealthy, with the reason.
pub(crate) fn troubled(hosts: &Hosts) -> impl Iterator<Item = (HostId, &MsrProblem)> {
    let with_replica = hosts_of_msr(hosts).filter(|(_, msr)| replica(hosts, *msr).is_some());
    with_replica.filter_map(|(id, _)| Some((id, hosts.facts_of(id)?.msr_problem.as_ref()?)))
}

/// Returns whether at least half of the replicas are gone, which leaves the rest without a quorum.
pub(crate) fn has_lost_most(hosts: &Hosts) -> bool {
    if !is_without_quorum(hosts) {
        return false;
    }
    // A host with a stopped engine may have a replica that comes back when the engine starts.
    let may_have_one = |(id, facts): &(HostId, &Facts)| {
        facts.has_replica() || facts.is_unresponsive() && hosts.run.role(*id) == Role::Msr
    };
    let mut remaining = hosts.facts().filter(may_have_one).count();
    let mut gone = 0;
    let nodes = hosts.cluster.nodes.iter();
    for (id, node) in nodes.filter(|(_, node)| node.labels.contains_key(LABEL_MSR)) {
        let is_it = |(_, facts): &(HostId, &Facts)| match facts.node_id() {
            Some(own) => own == id,
            None => facts.system.hostname == node.hostname,
        };
        match hosts.facts().find(is_it) {
            Some(host) => gone += usize::from(!may_have_one(&host)),
            None if node.state == NodeState::Down => gone += 1,
            None => remaining += 1,
        }
    }
    // The nodes of lost replicas may already have been removed. If only one replica remains, a
    // repair discards no live replica.
    remaining == 1 || gone >= remaining
}

/// Returns whether every responding replica reports that it cannot serve requests.
pub(crate) fn is_without_quorum(hosts: &Hosts) -> bool {
    let mut troubled = troubled(hosts).peekable();
    members(hosts).is_empty()
        && troubled.peek().is_some()
        && troubled.all(|(_, trouble)| matches!(trouble, MsrProblem::CannotServe(_)))
}

/// Returns the known ids of the replicas on configured MSR hosts.
pub(crate) fn on_hosts(hosts: &Hosts) -> impl Iterator<Item = &str> {
    let replicas = hosts_of_msr(hosts).filter_map(|(_, msr)| replica(hosts, msr)?.get());
    replicas.map(String::as_str)
}

/// Returns the MSR members, each with a flag that is true if every host reports it as healthy.
pub(crate) fn members(hosts: &Hosts) -> BTreeMap<&str, bool> {
    let all = hosts
        .facts()
        .flat_map(|(_, facts)| &facts.probed.msr_members);
    let mut members = BTreeMap::new();
    for (id, is_healthy) in all {
        *members.entry(id.as_str()).or_insert(true) &= *is_healthy;
    }
    members
}

/// Predicts a new replica on a host. If `id` is `None`, the installer will choose the id.
pub(crate) fn predict_replica(facts: &mut Facts, id: Option<&String>, version: &str) {
    facts.installers.remove(MSR.container);
    facts
        .probed
        .msr_members
        .extend(id.map(|id| (id.clone(), true)));
    facts.msr = Some(MsrOnHost {
        replica: Some(id.map_or(Known::AfterApply, |id| Known::Is(id.clone()))),
        version: Some(version.to_owned()),
        ..MsrOnHost::default()
    });
}

/// Generates ids for new replicas, if the configuration specifies sequential ids.
pub(crate) struct ReplicaIdSequence(Option<u64>);

impl ReplicaIdSequence {
    /// Starts after the highest existing id.
    pub(crate) fn after(hosts: &Hosts) -> Self {
        let msr = hosts.run.msr();
        if msr.is_none_or(|msr| msr.replica_ids == ReplicaIds::Random) {
            return Self(None);
        }
        let members = members(hosts);
        let known = members.keys().copied().chain(on_hosts(hosts));
        let numbers = known.filter_map(|id| u64::from_str_radix(id, 16).ok());
        Self(Some(numbers.max().unwrap_or(0)))
    }

    /// Returns the next id as 12 hexadecimal digits, or `None` if the installer should choose it.
    pub(crate) fn next(&mut self) -> Option<String> {
        let number = self.0.as_mut()?;
        *number = number.checked_add(1).filter(|next| *next < 1 << 48)?;
        Some(format!("{number:012x}"))
    }
}

/// Returns the user's flags for the first replica.
pub(crate) fn install_flags(msr: &Msr) -> Flags {
    msr.install_flags.without(&CONNECTION_FLAGS)
}

/// Returns the user's flags for a joining replica.
pub(crate) fn join_flags(msr: &Msr) -> Vec<String> {
    msr.install_flags.only(&JOIN_FLAGS).shell_words()
}

/// Formats `name=value`, with the value quoted for the shell.
pub(crate) fn flag(name: &str, value: &str) -> String {
    // Quoting fails only on NUL, which host names and ids never contain.
    let value = quote(value).unwrap_or_default();
    format!("{name}={}", value.as_str())
}

/// Builds an installer operation without its secrets. Performs no I/O.
pub(crate) fn operation(
    hosts: &Hosts,
    name: &'static str,
    version: &str,
    mut flags: Vec<String>,
) -> Option<Operation> {
    let run = &hosts.run;
    let msr = run.msr()?;
    flags.push(flag("--ucp-url", &mke_address(hosts)));
    // Pass the CA through shell expansion like any other flag, because it may be `$(curl …)`.
    let trust = match msr.install_flags.is_on("--ucp-insecure-tls") {
        true => "--ucp-insecure-tls",
        false => "--ucp-ca",
    };
    flags.extend(msr.install_flags.only(&[trust]).shell_words());
    if run.inputs.debug && !flags.iter().any(|flag| flag.starts_with("--debug")) {
        flags.push("--debug".to_owned());
    }
    Some(Operation {
        tool: &MSR,
        name,
        image: MSR.image(&msr.repo_of(version), version),
        version: version.to_owned(),
        flags,
        secrets: Vec::new(),
        deadline: OPERATION_TIMEOUT,
    })
}

/// Returns MSR's configured CA, certificate and key, each with its variable name.
fn certificate_parts(run: &Run, names: [&'static str; 3]) -> impl Iterator<Item = Secret> {
    let parts = run.msr().map(|msr| &msr.certificates);
    let parts = parts
        .into_iter()
        .flat_map(|all| [&all.ca, &all.cert, &all.key]);
    let named = names.into_iter().zip(parts);
    named.filter_map(|(name, part)| Some(Secret::Text(name, part.data.clone()?)))
}

/// Returns MSR's configured certificates and key as secrets for the installer. The vendor's
/// references disagree on the names of the variables, so both sets are passed.
pub(crate) fn certificates(run: &Run) -> impl Iterator<Item = Secret> {
    let older = certificate_parts(run, ["DTR_CA", "DTR_CERT", "DTR_KEY"]);
    certificate_parts(run, CERTIFICATE_VARIABLES).chain(older)
}

/// Returns the configured values that are passed to the installer, for [`phase::Phase::values`].
pub(crate) fn values(run: &Run) -> serde_json::Value {
    let certificates = certificate_parts(run, CERTIFICATE_VARIABLES);
    let certificates: Vec<_> = certificates.map(|secret| secret.exposed()).collect();
    let values = run.msr().map(|msr| {
        let flags = [&msr.install_flags, &msr.upgrade_flags].map(Flags::shell_words);
        (msr.version.as_str(), &msr.image_repo, flags, certificates)
    });
    serde_json::json!(values)
}

/// Returns the address at which MSR hosts reach MKE: a host name, plus the port unless it is 443.
fn mke_address(hosts: &Hosts) -> String {
    let url = hosts.run.config.mke_url().unwrap_or_default();
    let place = url.split_once("://").map_or(url.as_str(), |(_, rest)| rest);
    let place = place.split('/').next().unwrap_or_default();
    let (name, port) = match place.rsplit_once(':') {
        Some((name, port)) if !port.ends_with(']') => (name, Some(port)),
        _ => (place, None),
    };
    let address = name.trim_matches(['[', ']']).parse::<IpAddr>();
    let leader = hosts.cluster.leader.and_then(|id| hosts.facts_of(id));
    match (address, leader) {
        // Other hosts cannot use a loopback address, such as that of a simulated manager.
        (Ok(address), Some(leader)) if address.is_loopback() => match port {
            Some(port) => format!("{}:{port}", leader.network.internal_address),
            None => leader.network.internal_address.clone(),
        },
        _ => place.to_owned(),
    }
}

/// Makes sure that a host has the installer of the installed `version`.
pub(crate) async fn provide_installer(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
    version: &str,
) -> Result<(), Failure> {
    let msr = cx.run.msr();
    let msr = msr.ok_or_else(|| Failure::new("no host has the role `msr`"))?;
    let image = InstallerImage::of_msr(msr, version);
    let provided = image.provide(cx, hosts, id, &hosts[id].facts).await;
    provided.map_err(|failure| failure.on_host(cx.run.name(id)))
}

/// Runs an installer operation on a host, adding the administrator's credentials and MKE's CA.
///
/// # Errors
///
/// Fails if the password or the CA is unknown, or if the installer fails.
pub(crate) async fn operate(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &mut Hosts,
    operation: Option<Operation>,
) -> Result<(), Failure> {
    let operation = with_login(cx, hosts, operation).await?;
    let Err(failure) = installer::run(cx, id, &operation, &mut hosts[id].facts).await else {
        return Ok(());
    };
    if failure.unreachable || cx.stop.is_stopping() {
        return Err(failure);
    }
    // The installer does not report which setting is wrong, so test the credentials.
    if let Some(error) = rejected_login(cx, hosts).await {
        return Err(Failure {
            hint: error.hint(),
            ..failure.caused_by(&error)
        });
    }
    // The Go Launchpad ignores the exit status. These steps go on to verify the replica.
    let has_only_status = failure.command.is_some() && failure.causes.is_empty();
    match has_only_status && ["install", "join", "upgrade"].contains(&operation.name) {
        true => cx.enforce(id, CheckId::MsrInstallerStatus.failure(failure)),
        false => Err(failure),
    }
}

/// Adds the administrator's credentials and MKE's CA to an operation.
pub(crate) async fn with_login(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    operation: Option<Operation>,
) -> Result<Operation, Failure> {
    let mut operation = operation.ok_or_else(|| Failure::new("no host has the role `msr`"))?;
    let (username, password) = login(&cx.run).ok_or_else(no_password)?;
    let username = SecretString::from(username);
    operation.secrets.extend([
        Secret::Variable("UCP_USERNAME", username),
        Secret::Variable("UCP_PASSWORD", password),
    ]);
    let flags = cx.run.msr().map(|msr| &msr.install_flags);
    let knows_ca = |flags: &Flags| flags.is_on("--ucp-insecure-tls") || flags.has("--ucp-ca");
    if !flags.is_some_and(knows_ca) {
        let leader = hosts.cluster.leader;
        let leader = leader.ok_or_else(|| Failure::new("there is no manager"))?;
        let ca = SecretString::from(cluster_ca(cx, leader, hosts).await?);
        operation.secrets.push(Secret::Text("UCP_CA", ca));
    }
    Ok(operation)
}

/// Logs in to MKE with the installer's credentials, and returns the error if MKE rejects them.
async fn rejected_login(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Option<LoginError> {
    let (username, password) = &login(&cx.run)?;
    let leader = hosts.cluster.leader?;
    let api = ca::client(cx, leader, hosts).await.ok()?;
    let credentials = Credentials { username, password };
    let result = verify(&api, cx.run.host(leader).ok()?, credentials).await;
    result.err().filter(LoginError::is_final)
}

/// Waits until all replicas, including a new replica on host `id`, report every member as healthy.
/// Stores the member list in the facts.
///
/// # Errors
///
/// Fails on timeout, and names the unhealthy replica.
pub(crate) async fn gate(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &mut Hosts,
) -> Result<(), Failure> {
    let with_replica =
        hosts_of_msr(hosts).filter(|(other, msr)| *other == id || replica(hosts, *msr).is_some());
    let all: Vec<(HostId, u16)> = with_replica
        .map(|(id, msr)| (id, port(&cx.run, msr)))
        .collect();
    let members = wait(cx, id, &all).await?;
    record_members(hosts, &members);
    Ok(())
}

/// Stores the member list in the facts of every MSR host.
pub(crate) fn record_members(hosts: &mut Hosts, members: &BTreeMap<String, bool>) {
    let all: Vec<HostId> = hosts_of_msr(hosts).map(|(id, _)| id).collect();
    for id in all {
        hosts[id].facts.probed.msr_members.clone_from(members);
    }
}

/// Waits until the replicas on the given hosts report every member as healthy. Returns the members.
/// If `msr-health-answer` is skipped, a replica whose report cannot be read only has to answer a ping.
///
/// # Errors
///
/// Fails on timeout, and names the unhealthy replica.
pub(crate) async fn wait(
    cx: &Context<ClusterDomain>,
    id: HostId,
    all: &[(HostId, u16)],
) -> Result<BTreeMap<String, bool>, Failure> {
    cx.progress(id, "waiting until all replicas of MSR are healthy");
    let polling = Polling::until(HEALTH_TIMEOUT);
    let is_unreadable = AtomicBool::new(false);
    let gate = cx.wait_until(id, "healthy replicas of MSR", polling, || async {
        let answers = all
            .iter()
            .map(|(id, port)| async { (*id, *port, ask(cx, *id, *port).await) });
        let (mut known, mut problems) = (BTreeMap::new(), Vec::new());
        let mut unreadable = 0;
        for (id, port, answer) in futures_util::future::join_all(answers).await {
            let trouble = match answer {
                Ok(Answer::Known(members)) => {
                    let trouble = trouble(&members);
                    known.extend(members);
                    trouble.map(Failure::new)
                }
                Ok(Answer::Trouble(trouble @ MsrProblem::Silent(_))) => {
                    let host = cx.run.host(id)?;
                    if matches!(ping(host, port).await, Polled::Done(())) {
                        if cx.run.skips(CheckId::MsrHealthAnswer) {
                            continue;
                        }
                        unreadable += 1;
                    }
                    Some(trouble.failure())
                }
                Ok(Answer::Trouble(trouble)) => Some(trouble.failure()),
                Err(failure) if failure.unreachable => Some(failure),
                Err(failure) => return Err(failure),
            };
            problems.extend(trouble.map(|trouble| trouble.on_host(cx.roster.name(id))));
        }
        is_unreadable.store(unreadable == problems.len(), Relaxed);
        let worst = problems
            .into_iter()
            .min_by_key(|one| Reverse(one.persistence));
        Ok(worst.map_or(Polled::Done(known), Polled::failed))
    });
    gate.await.or_else(|failure| {
        let failure =
            failure.or_hint("see `docker ps -a` on the MSR hosts, then run the same command again");
        if !is_unreadable.load(Relaxed) {
            return Err(failure);
        }
        cx.enforce(id, CheckId::MsrHealthAnswer.failure(failure))?;
        Ok(BTreeMap::new())
    })
}

/// Describes the problem if a member list is empty or contains an unhealthy replica.
pub(crate) fn trouble(members: &BTreeMap<String, bool>) -> Option<String> {
    if members.is_empty() {
        return Some("it lists no replicas".to_owned());
    }
    let lost = members.iter().find(|(_, is_healthy)| !**is_healthy);
    lost.map(|(id, _)| format!("the replica {id} does not answer"))
}

/// Like [`gate`], for a host whose engine was restarted. Does nothing if the host has no replica.
/// Without credentials or the role `msr`, waits only until the host's replica responds to a ping.
pub(crate) async fn gate_after_restart(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &mut Hosts,
) -> Result<(), Failure> {
    let msr = hosts[id].facts.msr.as_ref();
    if replica(hosts, msr).is_none() {
        return Ok(());
    }
    if cx.run.role(id) == Role::Msr && login(&cx.run).is_some() {
        return gate(cx, id, hosts).await;
    }
    let port = port(&cx.run, msr);
    let host = cx.run.host(id)?;
    let polling = Polling::until(HEALTH_TIMEOUT);
    let what = "the MSR replica to serve";
    cx.wait_until(id, what, polling, || async { Ok(ping(host, port).await) })
        .await
}

async fn ping(host: &rig::Host, port: u16) -> Polled<()> {
    let ping = Command::read("curl")
        .args(["-fksS", "--noproxy", "*", "-m", "15", "-o", "/dev/null"])
        .arg(format!("https://127.0.0.1:{port}/_ping"))
        .timeout(Duration::from_secs(30));
    match host.run(ping).await {
        Ok(_) => Polled::Done(()),
        Err(error) if error.is_persistent() => error.polled(),
        Err(error) => Polled::NotYet(last_error_line(&error)),
    }
}
