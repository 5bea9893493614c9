//! Asks all hosts at once, within a time limit. Unlike discovery, it never waits for an election
//! or for a starting replica: it reports what is true now.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use config::Stack;
use config::Suggest;
use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use phase::{Failure, Finding, HostId};
use rig::{Host, Intermediary};
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout, timeout_at};

use super::login::{self, Login};
use crate::data::whereabouts::{self, Report};
use crate::diagnosis::hint::{TOO_LATE, run_hint};
use crate::discovery::gather_with;
use crate::engine::inspect_engine_storage;
use crate::facts::etcd::Reading;
use crate::facts::{Cause, Certificate, Facts, MsrProblem};
use crate::mke::api::handshake;
use crate::mke::api::login::Credentials;
use crate::mke::api::nodes::NodeList;
use crate::mke::etcd;
use crate::mke::inspect_mke::{ask_others, unasked_managers};
use crate::msr::{self, Answer};
use crate::overlay;
use crate::run::connect::Connecting;
use crate::run::failure::with_stderr;
use crate::run::standing::Unread;
use crate::run::{Hosts, Run};
use crate::tool::names::MKE_ETCD;
use crate::workloads::shortages::{self, Listing, Shortages, Unfinished};

/// The time limit without `--timeout`. The tests of the overlay network and of storage may take longer.
const DEFAULT_LIMIT: Duration = Duration::from_secs(15);

/// How long hosts may take to describe their storage. A host that does not answer has used up the limit.
const STORAGE_LIMIT: Duration = Duration::from_secs(10);

/// Keeps the deadline within the range of the clock.
const MAX_LIMIT: Duration = Duration::from_secs(86_400);

/// The certificate that a host serves, or the reason why it cannot be read.
pub(super) type Served = Result<Certificate, String>;

/// The answers of the hosts.
pub struct Survey {
    /// The hosts that answered.
    pub hosts: Hosts,
    /// The certificate of MKE on each manager, and of MSR on each host with a replica.
    pub(super) served: BTreeMap<HostId, Served>,
    /// `None` if no manager has tested the login.
    pub(super) login: Option<Result<Login, Failure>>,
    /// The services that lack replicas. `None` if no manager can list the swarm.
    pub(super) services: Option<Result<Shortages, Failure>>,
    /// Where the data of the services is.
    pub(super) data: Report,
    /// What the test of the overlay network has found.
    pub(super) overlay: Vec<Finding>,
}

impl Survey {
    /// Returns a survey of recorded facts, without certificates and without a login.
    pub fn of_facts(hosts: Hosts, unfinished: Vec<(String, Vec<String>)>) -> Self {
        let lacking = Vec::new();
        let unfinished =
            Vec::from_iter(unfinished.into_iter().map(|(node, workloads)| Unfinished {
                node,
                workloads,
                down: None,
            }));
        Self {
            hosts,
            served: BTreeMap::new(),
            login: None,
            data: Report::default(),
            overlay: Vec::new(),
            services: Some(Ok(Shortages {
                pinned: Vec::new(),
                unproven: None,
                lacking,
                unfinished,
            })),
        }
    }

    /// Returns the name of each node with an unfinished downtime, and the workloads that it awaits.
    pub fn unfinished_downtimes(&self) -> Vec<(String, Vec<String>)> {
        let found = self.services.iter().flatten();
        found
            .flat_map(|found| &found.unfinished)
            .map(|one| (one.node.clone(), one.workloads.clone()))
            .collect()
    }

    /// Returns the nodes that MKE has listed.
    pub(super) fn mke_nodes(&self) -> Option<&NodeList> {
        match &self.login {
            Some(Ok(Login::Accepted(nodes))) => nodes.as_ref().ok(),
            Some(Ok(Login::Rejected(_)) | Err(_)) | None => None,
        }
    }
}

/// Connects to all hosts, asks them, and closes the connections, all within the `chosen` limit.
pub async fn survey(run: Arc<Run>, mut connecting: Connecting, chosen: Option<Duration>) -> Survey {
    let limit = chosen.unwrap_or(DEFAULT_LIMIT);
    // Of 15 s: 3 s to retry refused connections, 5 s for each query of an engine, 13 s for all
    // answers of a host, 1 s more for the managers that were not asked and the overlay network, and
    // 1 s to close.
    let second = limit.min(MAX_LIMIT) / 15;
    connecting.backoff.deadline = second * 3;
    let asking = Asking {
        run: &run,
        connecting,
        query_limit: limit.min(MAX_LIMIT) / 3,
        deadline: Instant::now() + second * 13,
        login: Mutex::default(),
        services: Mutex::default(),
        is_refused: Mutex::default(),
        without_ca: Mutex::default(),
        routes: Mutex::default(),
    };
    // Handshakes are limited, so the most important hosts go first.
    let ids = run.managers().into_iter().chain(run.msr_hosts());
    let ids = ids.chain(run.workers_without_msr());
    let asking = &asking;
    let mut answers: FuturesUnordered<_> = ids
        .map(|id| async move { (id, asking.host(id).await) })
        .collect();
    let (mut facts, mut served, mut failures) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
    while let Some((id, answer)) = answers.next().await {
        match answer {
            Ok((seen, certificate)) => {
                facts.insert(id, seen);
                served.extend(certificate.map(|certificate| (id, certificate)));
            }
            Err(failure) => failures.push((id, failure)),
        }
    }
    record_unread(&run, &*asking.routes.lock().await, failures);
    let mut hosts = Hosts::new(Arc::clone(&run), facts);
    if run.has(Stack::Mke)
        && let Some(leader) = hosts.cluster.leader.filter(|id| hosts.get(*id).is_some())
    {
        let nodes = unasked_managers(&hosts);
        let asked = ask_others(&run, leader, &nodes, &mut hosts[leader].facts);
        if timeout_at(asking.deadline + second, asked).await.is_err() {
            let subject = "the health of MKE on the other managers".to_owned();
            hosts[leader]
                .facts
                .unknown
                .insert(subject, Cause::Failed(TOO_LATE.to_owned()));
        }
    }
    let login = asking.login.lock().await.take();
    let listing = asking
        .current_services(&hosts, asking.deadline + second)
        .await;
    let listed = listing.iter().flatten().next();
    let used = listed.map(Listing::network_use);
    let deadline = chosen.map(|_| asking.deadline + second);
    let (overlay, data) = tokio::join!(
        overlay::survey::health(&hosts, used.as_ref(), deadline),
        data(&hosts, listed, deadline)
    );
    let services = listing.map(|read| Ok(shortages::judge(read?, &hosts)));
    let closing = join_all(run.connected_hosts().into_values().map(Host::close));
    // The connections of frozen hosts end with the process.
    let _ = timeout(second, closing).await;
    Survey {
        hosts,
        served,
        login,
        services,
        data,
        overlay,
    }
}

async fn data(hosts: &Hosts, listing: Option<&Listing>, deadline: Option<Instant>) -> Report {
    let Some(listing) = listing else {
        return Report::default();
    };
    let deadline = deadline.unwrap_or_else(|| Instant::now() + STORAGE_LIMIT);
    Box::pin(whereabouts::of_all(hosts, &listing.services, deadline)).await
}

/// What the connection to each host goes through.
type Routes = BTreeMap<HostId, Vec<Intermediary>>;

/// Records the failures that have no cause of their own. Silence is evidence about a host only if
/// everything on the way to it works for another host.
fn record_unread(run: &Run, routes: &Routes, failures: Vec<(HostId, Failure)>) {
    let route = |id| routes.get(&id).into_iter().flatten();
    let mut working = BTreeSet::new();
    for id in run.connected_hosts().into_keys() {
        working.insert(run.host_config(id).address());
        working.extend(route(id).map(Intermediary::name));
    }
    for (id, failure) in failures {
        let suspect = match route(id).find(|one| !working.contains(one.name())) {
            None => {
                run.set_unread(id, Unread::Host, failure);
                continue;
            }
            Some(Intermediary::Bastion(name)) => format!("the bastion `{name}`"),
            Some(other) => other.name().to_owned(),
        };
        let check = run_hint(run, Suggest::CheckSsh { host: run.name(id) });
        let failure = Failure::new(format!("{TOO_LATE} through {suspect}")).hint(format!(
            "check that {suspect} works, and {check}, which waits longer"
        ));
        run.set_unread(id, Unread::Bastion, failure);
    }
}

struct Asking<'r> {
    run: &'r Arc<Run>,
    connecting: Connecting,
    query_limit: Duration,
    deadline: Instant,
    /// Locked while a manager tests the login.
    login: Mutex<Option<Result<Login, Failure>>>,
    /// The manager that has listed the services, and its answer. Locked during the query.
    services: Mutex<Option<(HostId, Result<Listing, Failure>)>>,
    /// Locked while the password of MSR is in use, so that it is not sent again after a rejection.
    is_refused: Mutex<bool>,
    /// The managers that have no installer, and whose stored CA cannot be read.
    without_ca: Mutex<BTreeMap<HostId, Failure>>,
    routes: Mutex<Routes>,
}

impl Asking<'_> {
    async fn host(&self, id: HostId) -> Result<(Facts, Option<Served>), Failure> {
        let run = self.run;
        let opening = async {
            let (connector, endpoint) =
                (&self.connecting.connector, &run.host_config(id).connection);
            let route = connector.intermediaries(endpoint).await;
            self.routes.lock().await.insert(id, route);
            self.connecting.open_in(run, id).await
        };
        self.in_time(opening).await?;
        let host = run.host(id)?;
        let gathering = self.in_time(async {
            let mut facts = gather_with(run, id, Some(self.query_limit)).await?;
            if facts.engine_runs() {
                let settings = facts.files.texts.daemon_json.clone();
                inspect_engine_storage::inspect(run, id, &mut facts, settings.as_deref()).await?;
            }
            Ok(facts)
        });
        if run.is_manager(id) {
            let Some(port) = run.controller_port() else {
                let facts = gathering.await?;
                self.list_services(id, host, &facts).await;
                return Ok((facts, None));
            };
            let certificate = self.certificate(host, port);
            let (facts, certificate) = tokio::join!(gathering, certificate);
            let mut facts = facts?;
            let (etcd, ..) = tokio::join!(
                self.etcd(id, &facts),
                self.test_login(id, &facts),
                self.list_services(id, host, &facts)
            );
            facts.probed.etcd = etcd;
            if let Some(failure) = self.without_ca.lock().await.get(&id) {
                facts.unknown.insert(
                    "the CA of MKE".to_owned(),
                    Cause::Failed(with_stderr(failure)),
                );
            }
            return Ok((facts, Some(certificate)));
        }
        let mut facts = gathering.await?;
        if !facts.has_replica() {
            return Ok((facts, None));
        }
        let port = msr::port(run, facts.msr.as_ref());
        let ((), certificate) = tokio::join!(
            self.replicas(id, port, &mut facts),
            self.certificate(host, port)
        );
        Ok((facts, Some(certificate)))
    }

    async fn etcd(&self, id: HostId, facts: &Facts) -> Reading {
        if !facts.engine_runs() {
            return Reading::failed("the engine does not answer".to_owned());
        }
        if !facts.mke.has_etcd() {
            return Reading::failed(format!("there is no container `{MKE_ETCD}`"));
        }
        timeout_at(
            self.deadline,
            etcd::read(self.run, id, &facts.engine_data()),
        )
        .await
        .unwrap_or_else(|_elapsed| Reading::failed(TOO_LATE.to_owned()))
    }

    /// Lists the services on a manager that has a leader, unless another manager has done so.
    async fn list_services(&self, id: HostId, host: &Host, facts: &Facts) {
        let mut found = self.services.lock().await;
        if found.is_none() && !facts.nodes.is_empty() {
            *found = Some((id, self.in_time(shortages::read(host, &facts.nodes)).await));
        }
    }

    /// Returns the listed services. The fastest manager may have a stale copy of the swarm, which only the
    /// facts of all managers show; the leader is then asked instead.
    async fn current_services(
        &self,
        hosts: &Hosts,
        deadline: Instant,
    ) -> Option<Result<Listing, Failure>> {
        let (asked, listing) = self.services.lock().await.take()?;
        let cluster = &hosts.cluster;
        if !cluster.old_managers().returned.contains(&asked)
            && !cluster.situation.strays.contains(&asked)
        {
            return Some(listing);
        }
        if cluster.nodes.is_empty() {
            return None;
        }
        let leader = self.run.host(cluster.leader?).ok()?;
        let listing = timeout_at(deadline, shortages::read(leader, &cluster.nodes)).await;
        Some(listing.unwrap_or_else(|_elapsed| Err(Failure::new(TOO_LATE))))
    }

    /// Tests the login on a manager whose MKE is healthy, unless another manager has done so.
    async fn test_login(&self, id: HostId, facts: &Facts) {
        let mke = self.run.config.mke.as_ref();
        let credentials = mke.and_then(|mke| Credentials::of(mke).ok());
        let Some(credentials) = credentials.filter(|_| facts.mke_health().is_healthy()) else {
            return;
        };
        let mut login = self.login.lock().await;
        if login.is_none() {
            let attempt = self.log_in(id, facts, credentials);
            *login = self.in_time(attempt).await.transpose();
        }
    }

    /// Returns `None` if the manager lacks the CA, or if MSR has rejected the same password.
    async fn log_in(
        &self,
        id: HostId,
        facts: &Facts,
        credentials: Credentials<'_>,
    ) -> Result<Option<Login>, Failure> {
        let api = match login::client(self.run, (id, facts)).await? {
            Ok(api) => api,
            Err(failure) => {
                self.without_ca.lock().await.insert(id, failure);
                return Ok(None);
            }
        };
        let turn = match msr::health::shares_password(self.run) {
            true => timeout(self.query_limit / 2, self.is_refused.lock())
                .await
                .ok(),
            false => None,
        };
        if turn.as_deref() == Some(&true) {
            return Ok(None);
        }
        let login = login::attempt(&api, self.run.host(id)?, credentials).await?;
        if let Some(mut is_refused) = turn {
            *is_refused = matches!(login, Login::Rejected(_));
        }
        Ok(Some(login))
    }

    /// Asks the replica on a host for the health of all replicas, if the login is known.
    async fn replicas(&self, id: HostId, port: u16, facts: &mut Facts) {
        if !msr::can_ask(self.run, id, facts) {
            return;
        }
        // A replica that hangs must not keep the others from being asked.
        let turn = timeout(self.query_limit / 2, self.is_refused.lock()).await;
        if turn.as_deref().is_ok_and(|is_refused| *is_refused) {
            facts.msr_problem = Some(MsrProblem::Login);
            return;
        }
        let silent = |reason| Some(MsrProblem::Silent(reason));
        match self.in_time(msr::health::query(self.run, id, port)).await {
            Ok(Answer::Known(members)) if members.is_empty() => {
                facts.msr_problem = silent("it lists no replicas".to_owned());
            }
            Ok(Answer::Known(members)) => facts.probed.msr_members = members,
            Ok(Answer::Trouble(problem)) => facts.msr_problem = Some(problem),
            Err(failure) => facts.msr_problem = silent(failure.to_string()),
        }
        if let Ok(mut is_refused) = turn {
            *is_refused = facts.msr_problem == Some(MsrProblem::Login);
        }
    }

    async fn certificate(&self, host: &Host, port: u16) -> Served {
        let served = self.in_time(handshake::served(host, port)).await;
        served.map_err(|failure| failure.to_string())
    }

    async fn in_time<T>(
        &self,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let result = timeout_at(self.deadline, work).await;
        result.unwrap_or_else(|_elapsed| Err(Failure::new(TOO_LATE)))
    }
}
