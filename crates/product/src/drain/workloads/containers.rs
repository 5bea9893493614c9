//! Follows the containers of a host through a stop of its engine.
//!
//! The engine tries once to start a container with a restart policy. That fails on an overlay
//! network while the node is drained, so launchpad starts such a container after the drain.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;

use config::Role;
use phase::{Context, Failure, HostId, Polled, Polling};
use rig::Command;

use super::census::{Census, Kind, Slot, Workload};
use super::history::CRASHES;
use super::{Workloads, lock};
use crate::drain::Node;
use crate::run::failure::explain;
use crate::run::retry::retry;
use crate::run::{Hosts, MkeDomain, Run};
use crate::swarm::node_changes::Change;

/// The length of the id of a task, with which the name of its container ends.
const TASK_ID: usize = 25;

/// How long a node may take to get its overlay networks after a drain.
const ATTACH_TIMEOUT: Duration = Duration::from_secs(60);

/// The containers of the hosts that are down.
#[derive(Default)]
struct Records(Mutex<BTreeMap<HostId, Record>>);

/// What a host was running before its engine stopped.
#[derive(Clone, Default)]
pub(super) struct Record {
    /// The ids by which orchestrators know the containers.
    replicas: BTreeSet<String>,
    /// The tasks that ran before the first step.
    tasks: BTreeSet<String>,
    /// The containers with the restart policy `always` or `unless-stopped`.
    pub(super) covered: Census,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Container {
    pub(super) id: String,
    pub(super) name: String,
    /// As `docker ps` shows it.
    status: String,
    /// Known only after [`meant_to_run`].
    restarts: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    Stopped,
    Restarting,
    /// It runs, but its health check has not succeeded.
    Unready,
    Ready,
}

/// Adds the containers that run now to the record of a host.
pub(super) async fn record(cx: &Context<MkeDomain>, host: HostId) -> Result<(), Failure> {
    let mut record = Record::of(&cx.run, host);
    let mut all = list(cx, host).await?;
    all.retain(Container::runs);
    if record.is_empty() {
        record
            .tasks
            .extend(all.iter().filter_map(Container::task).map(str::to_owned));
    }
    record
        .replicas
        .extend(all.iter().map(|one| one.replica().to_owned()));
    // The waits for MSR cover its containers.
    all.retain(|one| !one.is_of_msr() && !record.covered.contains_key(&one.id));
    for one in meant_to_run(cx, host, all).await? {
        if one.is_crash_loop() {
            cx.progress(
                host,
                format!(
                    "the container `{}` is in a crash loop, and is not awaited",
                    one.name
                ),
            );
        } else {
            let workloads = cx.run.cache::<Workloads>();
            if one.has_restarted_recently() && !workloads.tracker().is_recorded(&one.id) {
                workloads.tracker().periodic.insert(one.id.clone());
            }
            let kind = Kind::Container {
                was_healthy: one.state() == State::Ready,
            };
            record.covered.insert(one.id.clone(), one.workload(kind));
        }
    }
    lock(&cx.run.cache::<Records>().0).insert(host, record);
    Ok(())
}

/// Returns the state of the `known` containers, without those that their owner has stopped or removed.
pub(super) async fn census(
    cx: &Context<MkeDomain>,
    host: HostId,
    listed: &[Container],
    known: &Census,
) -> Result<Census, Failure> {
    let own = listed.iter().filter(|one| known.contains_key(&one.id));
    let wanted = meant_to_run(cx, host, own.cloned().collect()).await?;
    Ok(wanted
        .iter()
        .map(|one| (one.id.clone(), one.workload(known[&one.id].kind.clone())))
        .collect())
}

/// Returns those of `all` that have the restart policy `always` or `unless-stopped`, and that run,
/// or that the engine has failed to start.
async fn meant_to_run(
    cx: &Context<MkeDomain>,
    host: HostId,
    mut all: Vec<Container>,
) -> Result<Vec<Container>, Failure> {
    all.retain(Container::is_standalone);
    if all.is_empty() {
        return Ok(all);
    }
    let format = "{{.HostConfig.RestartPolicy.Name}} {{.RestartCount}} {{json .State.Error}}";
    let inspect =
        Command::read("docker").args(["inspect", "--type", "container", "--format", format]);
    let inspect = inspect.args(all.iter().map(|one| &one.name));
    let details = docker(cx, host, "read the restart policies", inspect).await?;
    if details.lines().count() != all.len() {
        return Err(Failure::new("the engine has not described every container"));
    }
    let covered = |(one, line): (Container, &str)| match *Vec::from_iter(line.splitn(3, ' ')) {
        ["always" | "unless-stopped", restarts, error]
            if one.state() > State::Stopped || error != r#""""# =>
        {
            Some(Container {
                restarts: restarts.parse().unwrap_or_default(),
                ..one
            })
        }
        _ => None,
    };
    Ok(all
        .into_iter()
        .zip(details.lines())
        .filter_map(covered)
        .collect())
}

/// Returns the containers that the engine has failed to start again. This needs no record.
async fn stranded(cx: &Context<MkeDomain>, host: HostId) -> Result<Vec<Container>, Failure> {
    let find = || async {
        let mut all = list(cx, host).await?;
        all.retain(|one| one.status.starts_with("Exited"));
        meant_to_run(cx, host, all).await
    };
    retry(cx, host, "list the containers", find).await
}

/// Starts the containers of a node that an interrupted run had left drained. One that does not start
/// may have been broken for long, so only the record of the downtime makes that a failure.
pub(crate) async fn start_stranded(cx: &Context<MkeDomain>, host: HostId) {
    let started = async { start_when_attached(cx, host, &stranded(cx, host).await?).await };
    if let Err(failure) = started.await {
        cx.warn(
            Some(host),
            failure.to_string(),
            Some("see `docker ps --all` on the host"),
        );
    }
}

/// Repeats [`start`], because the engine does not find an overlay network right after a drain.
async fn start_when_attached(
    cx: &Context<MkeDomain>,
    host: HostId,
    down: &[Container],
) -> Result<(), Failure> {
    let poll = || async {
        Ok(match start(cx, host, down).await {
            Ok(()) => Polled::Done(()),
            Err(failure) => Polled::NotYet(refusal(&failure)),
        })
    };
    let what = format!(
        "stopped containers to start ({})",
        super::list(down.iter().map(|one| &one.name), ", ")
    );
    cx.wait_until(host, &what, Polling::until(ATTACH_TIMEOUT), poll)
        .await
}

/// Returns the engine's reason for a failure of [`start`].
pub(super) fn refusal(failure: &Failure) -> String {
    let said = failure
        .command
        .as_ref()
        .and_then(|command| command.stderr_tail.first());
    said.cloned().unwrap_or_else(|| failure.to_string())
}

/// Starts the containers of an MSR replica that could not attach to their overlay network. The node
/// must get tasks again for that, but stays cordoned and labelled.
pub(crate) async fn start_replica(
    cx: &Context<MkeDomain>,
    host: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    if cx.run.role(host) != Role::Msr && !hosts[host].facts.has_replica() {
        return Ok(());
    }
    let mut down = stranded(cx, host).await?;
    down.retain(Container::is_of_msr);
    if !down.is_empty() {
        Node::of(host, hosts)?
            .change(cx, host, &Change::Restore)
            .await?;
        start_when_attached(cx, host, &down).await?;
    }
    Ok(())
}

/// Returns all containers of a host.
pub(super) async fn list(cx: &Context<MkeDomain>, host: HostId) -> Result<Vec<Container>, Failure> {
    let command = Command::read("docker").args([
        "ps",
        "--all",
        "--no-trunc",
        "--format",
        "{{.ID}} {{.Names}} {{.Status}}",
    ]);
    let text = docker(cx, host, "list the containers", command).await?;
    let unexpected = |line| {
        Failure::new(format!(
            "cannot list the containers: unexpected line `{line}`"
        ))
    };
    text.lines()
        .map(|line| Container::parse(line).ok_or_else(|| unexpected(line)))
        .collect()
}

pub(super) async fn start(
    cx: &Context<MkeDomain>,
    host: HostId,
    stopped: &[Container],
) -> Result<(), Failure> {
    if stopped.is_empty() {
        return Ok(());
    }
    let command = Command::change("docker")
        .arg("start")
        .args(stopped.iter().map(|one| &one.id));
    docker(cx, host, "start the containers", command).await?;
    let names = super::list(stopped.iter().map(|one| &one.name), ", ");
    cx.progress(
        host,
        format!("started the containers that had not returned: {names}"),
    );
    Ok(())
}

pub(super) async fn docker(
    cx: &Context<MkeDomain>,
    host: HostId,
    title: &str,
    command: Command,
) -> Result<String, Failure> {
    let command = command
        .title(title)
        .timeout(Duration::from_secs(120))
        .docker();
    let output = cx.run.host(host)?.run(command).await;
    let output = output.map_err(|error| explain(&format!("cannot {title}"), &error))?;
    Ok(output.stdout_text().into_owned())
}

impl Record {
    pub(super) fn of(run: &Run, host: HostId) -> Self {
        lock(&run.cache::<Records>().0)
            .get(&host)
            .cloned()
            .unwrap_or_default()
    }

    pub(super) fn forget(run: &Run, host: HostId) {
        lock(&run.cache::<Records>().0).remove(&host);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.replicas.is_empty()
    }

    /// Returns the covered containers that must return. Ignored ones are only started.
    pub(super) fn awaited(&self, run: &Run) -> Census {
        let mut census = self.covered.clone();
        census.retain(|_, one| !one.is_ignored(run));
        census
    }

    /// Returns the recorded tasks if the engine has kept running. No task survives its restart.
    pub(super) fn undisturbed_tasks(
        &self,
        now: &[Container],
    ) -> impl Iterator<Item = &String> + use<'_> {
        let mut running = now.iter().filter(|one| one.runs());
        let has_survivor = running.any(|one| self.tasks.contains(one.replica()));
        self.tasks.iter().filter(move |_| has_survivor)
    }

    /// Returns the replicas that no longer run. Their orchestrator lists them as ready until the
    /// node reports again.
    pub(super) fn ended(&self, now: &[Container]) -> BTreeSet<String> {
        let running = now.iter().filter(|one| one.runs());
        &self.replicas - &running.map(|one| one.replica().to_owned()).collect()
    }
}

impl Container {
    fn parse(line: &str) -> Option<Self> {
        let (id, rest) = line.split_once(' ').filter(|(id, _)| id.len() == 64)?;
        let (names, status) = rest.split_once(' ')?;
        // The other names are aliases of links.
        let name = names.split(',').find(|name| !name.contains('/'))?;
        let [id, name, status] = [id, name, status].map(str::to_owned);
        Some(Self {
            id,
            name,
            status,
            restarts: 0,
        })
    }

    fn state(&self) -> State {
        match self.status.split_once(' ') {
            Some(("Up", rest)) if rest.ends_with("(healthy)") || !rest.contains('(') => {
                State::Ready
            }
            Some(("Up", _)) => State::Unready,
            Some(("Restarting", _)) => State::Restarting,
            _ => State::Stopped,
        }
    }

    fn workload(&self, kind: Kind) -> Workload {
        let is_ready = self.state() == State::Ready
            || self.runs() && kind == Kind::Container { was_healthy: false };
        let slot = Slot {
            ready: is_ready.then(|| self.id.clone()),
            restarts: self.restarts,
            ..Slot::default()
        };
        Workload {
            desired: 1,
            ready: slot
                .ready
                .iter()
                .map(|id| (String::new(), vec![id.clone()]))
                .collect(),
            slots: [(self.id.clone(), slot)].into(),
            problem: (!is_ready).then(|| self.status.clone()),
            ..Workload::new(self.name.clone(), kind, false)
        }
    }

    /// The engine does not keep the exit status, so such a container may end regularly on purpose.
    fn has_restarted_recently(&self) -> bool {
        self.restarts > 0
            && [" second", " minute"]
                .iter()
                .any(|unit| self.status.contains(unit))
    }

    /// Returns whether it was restarted repeatedly, and last within a minute.
    fn is_crash_loop(&self) -> bool {
        self.restarts >= CRASHES && self.status.contains(" second")
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.state() == State::Stopped
    }

    pub(super) fn runs(&self) -> bool {
        self.state() >= State::Unready
    }

    /// Returns the id of its task, or else its own.
    fn replica(&self) -> &str {
        self.task().unwrap_or(&self.id)
    }

    fn task(&self) -> Option<&str> {
        let (_, id) = self.name.rsplit_once('.')?;
        (id.len() == TASK_ID && id.bytes().all(|byte| byte.is_ascii_alphanumeric())).then_some(id)
    }

    /// Returns whether neither an orchestrator nor the agent of MKE looks after it.
    fn is_standalone(&self) -> bool {
        self.task().is_none() && !self.name.starts_with("k8s_") && !self.name.starts_with("ucp-")
    }

    fn is_of_msr(&self) -> bool {
        self.name.starts_with("dtr-")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_container_with_a_health_check_is_ready_only_once_it_is_healthy() {
        for (status, state) in [
            ("Up Less than a second", State::Ready),
            ("Up 2 hours (healthy)", State::Ready),
            ("Up 2 hours (unhealthy)", State::Unready),
            ("Up 1 second (health: starting)", State::Unready),
            ("Restarting (1) 3 seconds ago", State::Restarting),
            ("Exited (128) 3 seconds ago", State::Stopped),
            ("Created", State::Stopped),
        ] {
            let line = format!("{} web/link,db {status}", "0".repeat(64));

            let container = Container::parse(&line).unwrap();

            assert_eq!((container.name.as_str(), container.state()), ("db", state));
        }
        assert_eq!(Container::parse("Error response from daemon"), None);
    }
}
