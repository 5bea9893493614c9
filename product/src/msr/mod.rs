//! MSR: where its replicas are, how its installer is called, and waiting until the replicas are healthy.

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
pub mod uninstall_msr;
pub mod upgrade_msr;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use config::{Flags, Msr, ReplicaIds, Role};
use phase::{Cleanup, Context, Failure, HostId, Known, Polled, Polling};
use rig::Command;
use rig::shell::quote;
use secrecy::SecretString;

use crate::facts::{Facts, MsrOnHost, MsrTrouble, NodeState};
use crate::installer;
use crate::installer::operation::{Operation, Secret};
use crate::mke::api::ca::{self, cluster_ca};
use crate::mke::api::login::{Credentials, LoginError, log_in};
use crate::msr::health::{last_words, no_password};
use crate::run::{Cluster, Hosts, MkeDomain, Run};
use crate::swarm::LABEL_MSR;
use crate::tool::MSR;

pub(crate) use crate::msr::health::{Health, ask, can_ask, login, port};

/// How long an operation may take: the vendor's tool goes through the replicas one after the other.
const OPERATION: Duration = Duration::from_secs(4 * 60 * 60);

/// How long all replicas may take to be well again.
pub(crate) const GATE: Duration = Duration::from_secs(600);

/// How long MKE may take to answer a login.
const LOGIN: Duration = Duration::from_secs(10);

/// The cleanup of a step that creates a replica.
pub(crate) const CLEANUP: Cleanup =
    Cleanup::Remove("remove the containers and volumes that the installer has created");

/// Flags of `installFlags` that say how the cluster is reached. They go to every operation.
const REACH: [&str; 5] = [
    "--ucp-url",
    "--ucp-username",
    "--ucp-password",
    "--ucp-ca",
    "--ucp-insecure-tls",
];

/// Flags of `installFlags` that a replica that joins gets, too.
const OF_REPLICAS: [&str; 5] = [
    "--debug",
    "--skip-network-test",
    "--replica-http-port",
    "--replica-https-port",
    "--replica-rethinkdb-cache-mb",
];

/// Returns who takes part in what the vendor's tool does: the hosts of MSR, and the manager that knows the CA of
/// the cluster.
pub(crate) fn participants(run: &Run, cluster: &Cluster) -> Vec<HostId> {
    let registries = run.msr_hosts();
    let leader = cluster.leader.filter(|_| !registries.is_empty());
    let mut all: Vec<HostId> = leader.into_iter().chain(registries).collect();
    all.sort_unstable();
    all
}

/// Returns the hosts of MSR, with what is known of it there.
pub(crate) fn hosts_of_msr(hosts: &Hosts) -> impl Iterator<Item = (HostId, Option<&MsrOnHost>)> {
    let all = hosts.facts();
    let all = all.filter(|(id, _)| hosts.run.role(*id) == Role::Msr);
    all.map(|(id, facts)| (id, facts.msr.as_ref()))
}

/// Returns the replica of a host, if the others know it. One that they have forgotten has nothing that counts.
pub(crate) fn replica<'h>(
    hosts: &'h Hosts,
    msr: Option<&'h MsrOnHost>,
) -> Option<&'h Known<String>> {
    let replica = msr?.replica.as_ref()?;
    let members = members(hosts);
    let is_member = |id: &String| members.is_empty() || members.contains_key(id.as_str());
    Some(replica).filter(|replica| replica.get().is_none_or(is_member))
}

/// Returns the first host that has a replica, with its id.
pub(crate) fn existing(hosts: &Hosts) -> Option<(HostId, &Known<String>)> {
    hosts_of_msr(hosts).find_map(|(id, msr)| Some((id, replica(hosts, msr)?)))
}

/// Returns the first host whose replica tells its id, with the id.
///
/// # Errors
///
/// Fails if there is none.
pub(crate) fn known(hosts: &Hosts) -> Result<(HostId, String), Failure> {
    let id = |msr| replica(hosts, msr)?.get().cloned();
    let found = hosts_of_msr(hosts).find_map(|(host, msr)| Some((host, id(msr)?)));
    found.ok_or_else(|| Failure::new("no replica reports its id"))
}

/// Returns the hosts whose replicas do not serve, with the reason.
pub(crate) fn troubled(hosts: &Hosts) -> impl Iterator<Item = (HostId, &MsrTrouble)> {
    let with_replica = hosts_of_msr(hosts).filter(|(_, msr)| replica(hosts, *msr).is_some());
    with_replica.filter_map(|(id, _)| Some((id, hosts.facts_of(id)?.msr_trouble.as_ref()?)))
}

/// Returns whether at least half of the replicas are gone, so that the others cannot serve.
pub(crate) fn has_lost_most(hosts: &Hosts) -> bool {
    if !is_without_quorum(hosts) {
        return false;
    }
    // A stopped engine may have a replica, which comes back with it.
    let may_have_one = |(id, facts): &(HostId, &Facts)| {
        facts.has_replica() || facts.is_silent() && hosts.run.role(*id) == Role::Msr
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
    // The nodes of lost replicas may have been removed. A repair from the only replica discards no other.
    remaining == 1 || gone >= remaining
}

/// Returns whether all replicas that answer say that they cannot serve.
pub(crate) fn is_without_quorum(hosts: &Hosts) -> bool {
    let mut troubled = troubled(hosts).peekable();
    members(hosts).is_empty()
        && troubled.peek().is_some()
        && troubled.all(|(_, trouble)| matches!(trouble, MsrTrouble::CannotServe(_)))
}

/// Returns the ids of the replicas that are known to be on hosts of the configuration.
pub(crate) fn on_hosts(hosts: &Hosts) -> impl Iterator<Item = &str> {
    let replicas = hosts_of_msr(hosts).filter_map(|(_, msr)| replica(hosts, msr)?.get());
    replicas.map(String::as_str)
}

/// Returns the replicas that know each other, and whether all hosts report each as healthy.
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

/// Writes down that a host has a new replica. Its id is not known before the vendor's tool has chosen one.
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

/// Gives new replicas their ids, where the configuration wants them numbered.
pub(crate) struct Numbers(Option<u64>);

impl Numbers {
    /// Continues after the replicas that there are.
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

    /// Returns the next id: 12 hexadecimal digits. The vendor's tool chooses one if there is none.
    pub(crate) fn next(&mut self) -> Option<String> {
        let number = self.0.as_mut()?;
        *number = number.checked_add(1).filter(|next| *next < 1 << 48)?;
        Some(format!("{number:012x}"))
    }
}

/// Returns the flags of the user that a first replica gets.
pub(crate) fn install_flags(msr: &Msr) -> Flags {
    msr.install_flags.without(&REACH)
}

/// Returns the flags of the user that a replica gets that joins.
pub(crate) fn join_flags(msr: &Msr) -> Vec<String> {
    msr.install_flags.only(&OF_REPLICAS).shell_words()
}

/// Returns a flag with its value, as a shell reads it.
pub(crate) fn flag(name: &str, value: &str) -> String {
    // Names of hosts and ids have no NUL.
    let value = quote(value).unwrap_or_default();
    format!("{name}={}", value.as_str())
}

/// Returns an operation of the vendor's tool, without its secrets; pure.
pub(crate) fn operation(
    hosts: &Hosts,
    name: &'static str,
    version: &str,
    mut flags: Vec<String>,
) -> Option<Operation> {
    let run = &hosts.run;
    let msr = run.msr()?;
    flags.push(flag("--ucp-url", &mke_address(hosts)));
    // The host's shell reads the CA, as it does other flags: it may be `$(curl …)`.
    let trust = match msr.install_flags.has("--ucp-insecure-tls") {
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
        image: MSR.image(&msr.image_repo, version),
        version: version.to_owned(),
        flags,
        secrets: Vec::new(),
        deadline: OPERATION,
    })
}

/// Returns the certificates of MSR, as the installer takes them.
pub(crate) fn certificates(run: &Run) -> impl Iterator<Item = Secret> {
    let parts = run.msr().map(|msr| &msr.certificates);
    let text = |data: Option<&SecretString>| data.cloned();
    let parts = parts.map(|parts| {
        [
            ("MSR_CA", text(parts.ca.data.as_ref())),
            ("MSR_CERT", text(parts.cert.data.as_ref())),
            ("MSR_KEY", text(parts.key.data.as_ref())),
        ]
    });
    let parts = parts.into_iter().flatten();
    parts.filter_map(|(name, text)| Some(Secret::Text(name, text?)))
}

/// Returns the configured values that the vendor's tool gets, for [`phase::Phase::values`].
pub(crate) fn values(run: &Run) -> serde_json::Value {
    let certificates: Vec<_> = certificates(run).map(|secret| secret.exposed()).collect();
    let values = run.msr().map(|msr| {
        let flags = [&msr.install_flags, &msr.upgrade_flags].map(Flags::shell_words);
        (msr.version.as_str(), &msr.image_repo, flags, certificates)
    });
    serde_json::json!(values)
}

/// Returns where hosts of MSR reach MKE: a name and, if it is not 443, a port.
fn mke_address(hosts: &Hosts) -> String {
    let url = hosts.run.config.mke_url();
    let place = url.split_once("://").map_or(url.as_str(), |(_, rest)| rest);
    let place = place.split('/').next().unwrap_or_default();
    let (name, port) = match place.rsplit_once(':') {
        Some((name, port)) if !port.ends_with(']') => (name, Some(port)),
        _ => (place, None),
    };
    let address = name.trim_matches(['[', ']']).parse::<IpAddr>();
    let leader = hosts.cluster.leader.and_then(|id| hosts.facts_of(id));
    match (address, leader) {
        // A manager that is reached over this machine, as simulated ones are, is somewhere else for other hosts.
        (Ok(address), Some(leader)) if address.is_loopback() => match port {
            Some(port) => format!("{}:{port}", leader.network.internal_address),
            None => leader.network.internal_address.clone(),
        },
        _ => place.to_owned(),
    }
}

/// Carries an operation out on a host, with what gets it into the cluster: the administrator, and the CA.
///
/// # Errors
///
/// Fails if the password or the CA is not known, and if the vendor's tool does.
pub(crate) async fn operate(
    cx: &Context<MkeDomain>,
    id: HostId,
    hosts: &mut Hosts,
    operation: Option<Operation>,
) -> Result<(), Failure> {
    let mut operation = operation.ok_or_else(|| Failure::new("no host has the role `msr`"))?;
    let (username, password) = login(&cx.run).ok_or_else(no_password)?;
    let username = SecretString::from(username);
    operation.secrets.extend([
        Secret::Variable("UCP_USERNAME", username),
        Secret::Variable("UCP_PASSWORD", password),
    ]);
    let flags = cx.run.msr().map(|msr| &msr.install_flags);
    let knows_ca = |flags: &Flags| flags.has("--ucp-insecure-tls") || flags.has("--ucp-ca");
    if !flags.is_some_and(knows_ca) {
        let leader = hosts.cluster.leader;
        let leader = leader.ok_or_else(|| Failure::new("there is no manager"))?;
        let ca = SecretString::from(cluster_ca(cx, leader, hosts).await?);
        operation.secrets.push(Secret::Text("UCP_CA", ca));
    }
    let Err(failure) = installer::run(cx, id, &operation, &mut hosts[id].facts).await else {
        return Ok(());
    };
    if failure.unreachable || cx.stop.is_stopping() {
        return Err(failure);
    }
    // The vendor's tool does not say which setting is wrong.
    Err(match rejected_login(cx, hosts).await {
        Some(error) => Failure {
            hint: error.hint(),
            ..failure.caused_by(&error)
        },
        None => failure,
    })
}

/// Returns the error with which MKE rejects the credentials that the vendor's tool gets, if it does.
async fn rejected_login(cx: &Context<MkeDomain>, hosts: &Hosts) -> Option<LoginError> {
    let (username, password) = &login(&cx.run)?;
    let leader = hosts.cluster.leader?;
    let api = ca::client(cx, leader, hosts).await.ok()?;
    let credentials = Credentials { username, password };
    let result = log_in(&api, cx.run.host(leader).ok()?, credentials, LOGIN).await;
    result.err().filter(LoginError::is_final)
}

/// Waits until all replicas serve, that on a host among them, and each finds the others well. Takes note of who they
/// are.
///
/// # Errors
///
/// Fails at the deadline, naming the replica that is not well.
pub(crate) async fn gate(
    cx: &Context<MkeDomain>,
    id: HostId,
    hosts: &mut Hosts,
) -> Result<(), Failure> {
    let with_replica =
        hosts_of_msr(hosts).filter(|(other, msr)| *other == id || replica(hosts, *msr).is_some());
    let all: Vec<(HostId, u16)> = with_replica
        .map(|(id, msr)| (id, port(&cx.run, msr)))
        .collect();
    let members = wait(cx, id, &all).await?;
    keep(hosts, &members);
    Ok(())
}

/// Writes down which replicas know each other.
pub(crate) fn keep(hosts: &mut Hosts, members: &BTreeMap<String, bool>) {
    let all: Vec<HostId> = hosts_of_msr(hosts).map(|(id, _)| id).collect();
    for id in all {
        hosts[id].facts.probed.msr_members.clone_from(members);
    }
}

/// Waits until the replicas on some hosts serve, and find all others well; returns who these are.
///
/// # Errors
///
/// Fails at the deadline, naming the replica that is not well.
pub(crate) async fn wait(
    cx: &Context<MkeDomain>,
    id: HostId,
    all: &[(HostId, u16)],
) -> Result<BTreeMap<String, bool>, Failure> {
    cx.progress(id, "waiting until all replicas of MSR are healthy");
    let polling = Polling::until(GATE);
    let gate = cx.wait_until(id, "healthy replicas of MSR", polling, || async {
        let answers = all
            .iter()
            .map(|(id, port)| async { (*id, ask(cx, *id, *port).await) });
        let mut known = BTreeMap::new();
        for (id, answer) in futures_util::future::join_all(answers).await {
            let trouble = match answer {
                Ok(Health::Known(members)) => {
                    let trouble = trouble(&members);
                    known.extend(members);
                    trouble
                }
                Ok(Health::Trouble(trouble)) => Some(trouble.to_string()),
                Err(failure) if failure.unreachable => Some(failure.to_string()),
                Err(failure) => return Err(failure),
            };
            if let Some(trouble) = trouble {
                return Ok(Polled::NotYet(format!("{}: {trouble}", cx.roster.name(id))));
            }
        }
        Ok(Polled::Done(known))
    });
    gate.await.map_err(|failure| {
        failure.hint("see `docker ps -a` on the hosts of MSR, then run the same command again")
    })
}

/// Returns what is not well among the replicas that one knows.
pub(crate) fn trouble(members: &BTreeMap<String, bool>) -> Option<String> {
    if members.is_empty() {
        return Some("it names no replica".to_owned());
    }
    let lost = members.iter().find(|(_, is_well)| !**is_well);
    lost.map(|(id, _)| format!("the replica {id} does not answer"))
}

/// Does the same after the engine of a host was stopped, if there is a replica on it.
///
/// # Errors
///
/// As [`gate`].
pub(crate) async fn gate_after_restart(
    cx: &Context<MkeDomain>,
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
    let polling = Polling::until(GATE);
    let what = "the replica of MSR to serve";
    cx.wait_until(id, what, polling, || async {
        let ping = Command::read("curl")
            .args(["-fksS", "--noproxy", "*", "-m", "15", "-o", "/dev/null"])
            .arg(format!("https://127.0.0.1:{port}/_ping"))
            .timeout(Duration::from_secs(30));
        Ok(match host.run(ping).await {
            Ok(_) => Polled::Done(()),
            Err(error) => Polled::NotYet(last_words(&error)),
        })
    })
    .await
}
