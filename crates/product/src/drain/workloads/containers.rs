//! Follows the containers of a host through a stop of its engine.
//!
//! The engine tries once to start a container with a restart policy. That fails on an overlay
//! network while the node is drained, so launchpad starts such a container after the drain.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;

use config::Role;
use phase::{Context, Failure, HostId};
use rig::Command;

use super::lock;
use crate::drain::Node;
use crate::run::failure::explain;
use crate::run::retry::retry;
use crate::run::{Hosts, MkeDomain, Run};
use crate::swarm::node_changes::Change;

/// The length of the id of a task, with which the name of its container ends.
const TASK_ID: usize = 25;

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
    covered: BTreeMap<String, State>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Container {
    pub(super) id: String,
    pub(super) name: String,
    /// As `docker ps` shows it.
    pub(super) status: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    Stopped,
    Restarting,
    /// It runs, but its health check has not succeeded.
    Unready,
    Ready,
}

/// Records the containers that run now. One that has stopped since the last call is forgotten,
/// because a command of the operator has stopped it, unless the engine has failed to start it.
pub(super) async fn record(cx: &Context<MkeDomain>, host: HostId) -> Result<(), Failure> {
    let mut record = Record::of(&cx.run, host);
    let earlier = std::mem::take(&mut record.covered);
    let mut all = list(cx, host).await?;
    all.retain(|one| one.runs() || earlier.contains_key(&one.id));
    if record.is_empty() {
        record
            .tasks
            .extend(all.iter().filter_map(Container::task).map(str::to_owned));
    }
    record
        .replicas
        .extend(all.iter().map(|one| one.replica().to_owned()));
    for one in meant_to_run(cx, host, all).await? {
        let state = earlier.get(&one.id).copied().unwrap_or(one.state());
        record.covered.insert(one.id, state);
    }
    lock(&cx.run.cache::<Records>().0).insert(host, record);
    Ok(())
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
    let format = "{{.HostConfig.RestartPolicy.Name}} {{json .State.Error}}";
    let inspect =
        Command::read("docker").args(["inspect", "--type", "container", "--format", format]);
    let inspect = inspect.args(all.iter().map(|one| &one.name));
    let details = docker(cx, host, "read the restart policies", inspect).await?;
    if details.lines().count() != all.len() {
        return Err(Failure::new("the engine has not described every container"));
    }
    let is_covered = |(one, line): &(Container, &str)| match line.split_once(' ') {
        Some(("always" | "unless-stopped", error)) => {
            one.state() > State::Stopped || error != r#""""#
        }
        _ => false,
    };
    let covered = all.into_iter().zip(details.lines()).filter(is_covered);
    Ok(covered.map(|(one, _)| one).collect())
}

/// Returns the containers that the engine has tried to start, and has given up on. This needs no
/// record, so it also works after an interrupted run.
async fn stranded(cx: &Context<MkeDomain>, host: HostId) -> Result<Vec<Container>, Failure> {
    let find = || async {
        let mut all = list(cx, host).await?;
        all.retain(|one| one.state() == State::Stopped);
        meant_to_run(cx, host, all).await
    };
    retry(cx, host, "list the containers", find).await
}

/// Starts the containers of a node that an interrupted run had left drained.
pub(crate) async fn start_stranded(cx: &Context<MkeDomain>, host: HostId) -> Result<(), Failure> {
    let down = stranded(cx, host).await?;
    let (ignored, down): (Vec<_>, Vec<_>) = down
        .into_iter()
        .partition(|one| cx.run.ignores_workload(&one.name));
    // These get one attempt, whose failure must not stop the run.
    let _ = start(cx, host, &ignored).await;
    retry(cx, host, "start the containers", || start(cx, host, &down)).await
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
        retry(cx, host, "start the replica", || start(cx, host, &down)).await?;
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

/// Starts those of `down` that the engine has given up on.
pub(super) async fn start(
    cx: &Context<MkeDomain>,
    host: HostId,
    down: &[Container],
) -> Result<(), Failure> {
    let stopped = Vec::from_iter(down.iter().filter(|one| one.state() == State::Stopped));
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

async fn docker(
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

    pub(super) fn covers_any(&self) -> bool {
        !self.covered.is_empty()
    }

    /// Returns whether a covered container is less available than it was.
    pub(super) fn misses(&self, now: &Container) -> bool {
        self.covered
            .get(&now.id)
            .is_some_and(|before| now.state() < *before)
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
        Some(Self { id, name, status })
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

    fn runs(&self) -> bool {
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

    pub(super) fn is_of_msr(&self) -> bool {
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
