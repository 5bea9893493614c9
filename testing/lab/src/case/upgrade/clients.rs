//! Clients that poll managers and workers to measure their availability during a run.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use futures_util::future::join_all;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::case::TestContext;
use crate::case::interrupted::wait_for;
use crate::lab::Host;
use crate::lab::cluster::{self, Health, HealthWatch};
use crate::lab::services::MKE_VERSIONS;
use crate::progress::seconds;

/// The port that an engine listens on only while it is a manager of a swarm.
const RAFT_PORT: u16 = 2377;

/// How long the service may take to start.
const START: Duration = Duration::from_secs(90);

/// The port that each worker serves on.
const PORT: u16 = 8099;

/// Creates the service that the clients poll.
const CREATE: &str = "docker service create --detach --name web --constraint node.role==worker";

/// The flags that run the host's own perl: the registry of the lab has images of MKE only.
pub(super) const PERL: &str = "--mount type=bind,src=/usr,dst=/usr,ro --mount type=bind,src=/usr/lib,dst=/lib,ro \
    --mount type=bind,src=/usr/lib64,dst=/lib64,ro --entrypoint /usr/bin/perl";

/// The replicas can share any worker.
pub(super) const SHARING: &str = "--network host";

/// The replicas can run on two workers, and their port allows one on each.
pub(super) const HOST_PORT: &str =
    "--publish mode=host,target=8099,published=8099 --constraint node.hostname!=w3";

/// A task on each worker.
const GLOBAL: &str = r#"--mode global --publish mode=host,target=8099,published=8099 \
    mirantis/ucp-agent:3.8.8 -MIO::Socket::INET -e \
    '$s = IO::Socket::INET->new(LocalPort => 8099, Listen => 64, ReuseAddr => 1) or die;
     while ($c = $s->accept) { print $c "here\n"; close $c }'"#;

/// Two replicas that take 40 s to become healthy.
const SLOW: &str = r#"--replicas 2 --mount type=bind,src=/usr/bin,dst=/bin,ro \
    --health-cmd 'test -e /ready' --health-interval 2s --health-start-period 5m \
    mirantis/ucp-agent:3.8.8 -MIO::Socket::INET -e \
    '$SIG{TERM} = sub { exit }; sleep 40;
     $s = IO::Socket::INET->new(LocalPort => 8099, Listen => 64, ReuseAddr => 1, ReusePort => 1) or die;
     open(F, ">/ready") or die; while ($c = $s->accept) { print $c "here\n"; close $c }'"#;

/// The longest allowed outage of all managers: one election, plus another if the first candidate fails.
const ELECTION: Duration = Duration::from_secs(20);

/// Starts a service, and waits until it answers on every worker.
pub(super) async fn serve(test: &TestContext) -> Result<()> {
    let manager = test.lab.managers()[0];
    manager.sh(&format!("{CREATE} {PERL} {GLOBAL}")).await?;
    let started = Instant::now();
    while Group::Workers.silent(&test.lab.hosts).await > 0 {
        if started.elapsed() > START {
            bail!("the service does not answer on every worker");
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    Ok(())
}

/// Starts a service with two slow replicas, and waits until both are healthy.
pub(super) async fn serve_slowly(test: &TestContext, placement: &str) -> Result<()> {
    let manager = test.lab.managers()[0];
    manager
        .sh(&format!("{CREATE} {placement} {PERL} {SLOW}"))
        .await?;
    let is_healthy = "sleep 1; docker service ls --filter name=web | grep -q ' 2/2 '";
    wait_for(manager, is_healthy).await
}

/// Clients of MKE's API, of the swarm's managers, and of the service.
pub(super) struct Clients {
    api: HealthWatch,
    managers: SilenceWatch,
    workers: SilenceWatch,
}

impl Clients {
    /// Starts polling all hosts. Reads the cluster's CA from `manager`, which must be running.
    pub(super) async fn start(test: &TestContext, manager: &Host) -> Result<Self> {
        let ca = cluster::ca(manager, MKE_VERSIONS[0]).await?;
        let managers: Vec<Host> = test.lab.managers().into_iter().cloned().collect();
        Ok(Self {
            api: HealthWatch::start(&managers, &ca),
            managers: SilenceWatch::start(Group::Managers, test.lab.hosts.clone()),
            workers: SilenceWatch::start(Group::Workers, test.lab.hosts.clone()),
        })
    }

    /// Stops polling. Records a problem if the quorum was lost, or if more than `most` workers were down at once.
    pub(super) async fn check(self, test: &mut TestContext, most: usize, what: &str) -> Result<()> {
        let health = self.api.stop().await?;
        let (down, silent) = (self.managers.stop().await?, self.workers.stop().await?);
        let managers = health.len();
        test.check(managers - down > managers / 2, || {
            format!("{what}: the majority was lost: {down} of {managers} managers were down at the same time")
        });
        test.check(silent <= most, || {
            format!("{what}: {silent} workers were silent at the same time, and {most} may be")
        });
        let away = all_away(&health);
        test.check(away <= ELECTION, || {
            format!("{what}: no manager answered for {}", seconds(away))
        });
        let asked: usize = health.iter().map(|one| one.good + one.bad.len()).sum();
        test.say(format!(
            "{what}: at most {down} managers were down and {silent} workers silent, and no manager answered for {} \
             at most; {asked} questions",
            seconds(away)
        ));
        Ok(())
    }
}

/// Returns the longest period in which the probes of all managers failed.
fn all_away(health: &[Health]) -> Duration {
    /// Failed probes that are closer together than this belong to one outage.
    const APART: Duration = Duration::from_secs(2);
    let [first, others @ ..] = health else {
        return Duration::ZERO;
    };
    let is_shared = |at: &Duration| {
        others.iter().all(|one| {
            let mut bad = one.bad.iter();
            bad.any(|(other, _)| at.abs_diff(*other) < APART)
        })
    };
    let shared: Vec<Duration> = first
        .bad
        .iter()
        .map(|(at, _)| *at)
        .filter(is_shared)
        .collect();
    let mut longest = Duration::ZERO;
    let mut start = shared.first().copied().unwrap_or_default();
    for pair in shared.windows(2) {
        if pair[1] - pair[0] > APART {
            start = pair[1];
        }
        longest = longest.max(pair[1] - start);
    }
    longest
}

/// Hosts that get the same probe.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Group {
    Managers,
    Workers,
}

impl Group {
    /// Returns how many of the hosts belong to the group and do not answer.
    async fn silent(self, hosts: &[Host]) -> usize {
        let is_member = |host: &&Host| host.name.is_manager() == (self == Self::Managers);
        let asked = hosts.iter().filter(is_member).map(|host| async move {
            let answered = tokio::time::timeout(Duration::from_secs(3), self.ask(host.ip)).await;
            !matches!(answered, Ok(Ok(true)))
        });
        let answers = join_all(asked).await;
        answers.into_iter().filter(|is_silent| *is_silent).count()
    }

    async fn ask(self, ip: Ipv4Addr) -> std::io::Result<bool> {
        let connect = |port| TcpStream::connect(SocketAddr::from((ip, port)));
        match self {
            Self::Managers => connect(RAFT_PORT).await.map(|_| true),
            Self::Workers => {
                let mut answer = String::new();
                connect(PORT).await?.read_to_string(&mut answer).await?;
                Ok(answer == "here\n")
            }
        }
    }
}

/// Polls a group of hosts in the background.
struct SilenceWatch {
    stop: watch::Sender<bool>,
    task: JoinHandle<usize>,
}

impl SilenceWatch {
    fn start(group: Group, hosts: Vec<Host>) -> Self {
        let (stop, mut stopped) = watch::channel(false);
        let task = tokio::spawn(async move {
            let mut most = 0;
            loop {
                most = most.max(group.silent(&hosts).await);
                let stop = stopped.wait_for(|is_stopped| *is_stopped);
                let pause = Duration::from_millis(100);
                if tokio::time::timeout(pause, stop).await.is_ok() {
                    return most;
                }
            }
        });
        Self { stop, task }
    }

    /// Stops polling, and returns the peak number of unresponsive hosts.
    async fn stop(self) -> Result<usize> {
        self.stop.send_replace(true);
        self.task.await.context("a watch of hosts has panicked")
    }
}
