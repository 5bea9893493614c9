//! Reads the containers of a host.

use std::collections::BTreeSet;
use std::time::Duration;

use phase::{Context, Failure, HostId};
use rig::Command;

use super::history::{CRASHES, parse_age};
use crate::facts::Engine;
use crate::run::failure::explain;
use crate::run::{ClusterDomain, Run};
use crate::tool::names::POD_PREFIX;
use crate::tool::origin::Origin;
use crate::workloads::ids::WorkloadKey;
use crate::workloads::model::{Kind, NodeRef, Pattern, Slot, Workload, Workloads};

/// How late a restarted engine may report the tasks that it has stopped.
const REPORT_DELAY: Duration = Duration::from_secs(10);

/// The length of the id of a task, with which the name of its container ends.
const TASK_ID: usize = 25;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Container {
    pub(crate) id: String,
    pub(crate) name: String,
    /// As `docker ps` shows it.
    pub(crate) status: String,
    origin: Origin,
    /// Known only after [`meant_to_run`].
    restarts: usize,
}

/// The restart policy of a container, and what the engine has done about it.
pub(crate) struct Policy {
    name: String,
    /// Whether it was started with `--rm`.
    removes_itself: bool,
    restarts: usize,
    has_failed_to_start: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    Stopped,
    Restarting,
    /// It runs, but its health check has not succeeded.
    Unready,
    Ready,
}

/// Returns the workloads among `listed`, without those that their owner has stopped. One that is
/// `known` keeps its kind.
pub(crate) async fn workloads(
    cx: &Context<ClusterDomain>,
    host: HostId,
    node_ref: &NodeRef,
    listed: &[Container],
    known: &Workloads,
) -> Result<Workloads, Failure> {
    let kind = |one: &Container| Some(known.get(&one.key())?.kind.clone());
    // The waits for MSR cover its containers.
    let relevant = listed
        .iter()
        .filter(|one| !one.is_of_msr() && (!one.is_stopped() || kind(one).is_some()));
    let relevant = Vec::from_iter(relevant.cloned());
    let mut workloads = Workloads::new();
    for one in meant_to_run(cx, host, relevant).await? {
        let was_healthy = one.state() == State::Ready;
        workloads.insert(
            one.key(),
            one.workload(
                kind(&one).unwrap_or(Kind::Container { was_healthy }),
                node_ref,
            ),
        );
    }
    Ok(workloads)
}

/// Adds to a service what only the containers and the engine of a node show.
pub(crate) fn refine(
    service: &mut Workload,
    node_ref: &NodeRef,
    listed: &[Container],
    engine: &Engine,
) {
    let tasks = service.replicas_on(node_ref);
    let is_own = |one: &&Container| tasks.iter().any(|task| task == one.replica());
    // The health check can be a part of the image.
    let has_health_check = listed
        .iter()
        .filter(is_own)
        .any(Container::has_health_check);
    service.has_health_check |= has_health_check;
    // A server exits with 0 at each restart of its engine, which no other container survives.
    let was_restart = |slot: &Slot| {
        let Pattern::Completes(ago) = slot.pattern else {
            return false;
        };
        // A job can be the only container of its node. From one minute on, `ago` is rounded down to minutes.
        let latest = ago + REPORT_DELAY + Duration::from_mins(1);
        let mut running = listed.iter().filter(|one| one.runs());
        engine
            .age_seconds
            .is_none_or(|age| age <= latest.as_secs_f64())
            && running.all(|one| one.age().is_some_and(|age| age <= ago + REPORT_DELAY))
    };
    if !listed.is_empty() && service.slots_on(node_ref).any(was_restart) {
        service.is_periodic = false;
    }
}

/// Returns those of `all` that have the restart policy `always` or `unless-stopped`, and that run,
/// or that the engine has failed to start.
pub(crate) async fn meant_to_run(
    cx: &Context<ClusterDomain>,
    host: HostId,
    all: Vec<Container>,
) -> Result<Vec<Container>, Failure> {
    let covered = |(one, policy): (Container, Policy)| {
        let is_wanted =
            policy.always_restarts() && (!one.is_stopped() || policy.has_failed_to_start);
        is_wanted.then_some(Container {
            restarts: policy.restarts,
            ..one
        })
    };
    Ok(policies(cx, host, all)
        .await?
        .into_iter()
        .filter_map(covered)
        .collect())
}

/// Returns the standalone containers among `all`, each with its restart policy.
pub(crate) async fn policies(
    cx: &Context<ClusterDomain>,
    host: HostId,
    mut all: Vec<Container>,
) -> Result<Vec<(Container, Policy)>, Failure> {
    all.retain(Container::is_standalone);
    if all.is_empty() {
        return Ok(Vec::new());
    }
    let format = "{{.RestartCount}} {{.HostConfig.RestartPolicy.Name}} {{.HostConfig.AutoRemove}} {{json .State.Error}}";
    let inspect =
        Command::read("docker").args(["inspect", "--type", "container", "--format", format]);
    let inspect = inspect.args(all.iter().map(|one| &one.name));
    let details = docker(&cx.run, host, "read the restart policies", inspect).await?;
    let policies = Vec::from_iter(details.lines().filter_map(Policy::parse));
    if policies.len() != all.len() {
        return Err(Failure::new("the engine has not described every container"));
    }
    Ok(all.into_iter().zip(policies).collect())
}

/// Returns the running containers of a host, and the operator's own among them with their policies.
pub(crate) async fn running_with_policies(
    cx: &Context<ClusterDomain>,
    host: HostId,
) -> Result<(Vec<Container>, Vec<(Container, Policy)>), Failure> {
    let attempt = || async {
        let mut running = list(cx, host).await?;
        running.retain(Container::runs);
        let own = running.iter().filter(|it| !it.origin.is_vendor());
        let policies = policies(cx, host, own.cloned().collect()).await?;
        Ok::<_, Failure>((running, policies))
    };
    // A container with `--rm` can disappear between the two queries.
    match attempt().await {
        Err(failure) if failure.command.is_some() => attempt().await,
        result => result,
    }
}

/// Returns the names of the volumes of a host.
pub(crate) async fn volumes(run: &Run, host: HostId) -> Result<BTreeSet<String>, Failure> {
    let command = Command::read("docker").args(["volume", "ls", "--quiet"]);
    let names = docker(run, host, "list the volumes", command).await?;
    Ok(names.lines().map(str::to_owned).collect())
}

/// Stops the containers of tasks, which do not have the grace period of their service.
pub(crate) async fn stop(
    cx: &Context<ClusterDomain>,
    host: HostId,
    containers: &[Container],
    grace_period: Duration,
) -> Result<(), Failure> {
    let seconds = grace_period.as_millis().div_ceil(1000).to_string();
    let command = Command::change("docker")
        .args(["stop", "-t", &seconds])
        .args(containers.iter().map(|container| &container.id))
        .title("stop tasks")
        .timeout(grace_period.saturating_add(Duration::from_secs(60)))
        .docker();
    let stopped = cx.run.host(host)?.run(command).await;
    stopped
        .map(drop)
        .map_err(|error| explain("cannot stop tasks", &error))
}

/// Returns all containers of a host.
pub(crate) async fn list(
    cx: &Context<ClusterDomain>,
    host: HostId,
) -> Result<Vec<Container>, Failure> {
    let command = Command::read("docker").args([
        "ps",
        "--all",
        "--no-trunc",
        "--format",
        "{{.ID}} {{.Names}} {{.Image}} {{.Status}}",
    ]);
    let text = docker(&cx.run, host, "list the containers", command).await?;
    let unexpected = |line| {
        Failure::new(format!(
            "cannot list the containers: unexpected line `{line}`"
        ))
    };
    text.lines()
        .map(|line| Container::parse(line).ok_or_else(|| unexpected(line)))
        .collect()
}

pub(crate) async fn docker(
    run: &Run,
    host: HostId,
    title: &str,
    command: Command,
) -> Result<String, Failure> {
    let command = command
        .title(title)
        .timeout(Duration::from_secs(120))
        .docker();
    let output = run.host(host)?.run(command).await;
    let output = output.map_err(|error| explain(&format!("cannot {title}"), &error))?;
    Ok(output.stdout_text().into_owned())
}

impl Policy {
    fn parse(line: &str) -> Option<Self> {
        let [restarts, name, removes_itself, error] = *Vec::from_iter(line.splitn(4, ' ')) else {
            return None;
        };
        Some(Self {
            name: name.to_owned(),
            removes_itself: removes_itself.parse().ok()?,
            restarts: restarts.parse().ok()?,
            has_failed_to_start: error != r#""""#,
        })
    }

    pub(crate) fn always_restarts(&self) -> bool {
        matches!(self.name.as_str(), "always" | "unless-stopped")
    }

    /// Returns whether the engine may not start it again. With `on-failure`, that happens if it
    /// handles the signal of its engine, and exits with 0.
    pub(crate) fn may_stay_stopped(&self) -> bool {
        !self.always_restarts() && !self.removes_itself
    }

    pub(crate) fn removes_itself(&self) -> bool {
        self.removes_itself
    }
}

impl Container {
    fn parse(line: &str) -> Option<Self> {
        let (id, rest) = line.split_once(' ').filter(|(id, _)| id.len() == 64)?;
        let (names, rest) = rest.split_once(' ')?;
        let (image, status) = rest.split_once(' ')?;
        // The other names are aliases of links.
        let name = names.split(',').find(|name| !name.contains('/'))?;
        Some(Self::new(id, name, image, status))
    }

    pub(crate) fn new(id: &str, name: &str, image: &str, status: &str) -> Self {
        let origin = Origin::of(name, image);
        let [id, name, status] = [id, name, status].map(str::to_owned);
        Self {
            id,
            name,
            status,
            origin,
            restarts: 0,
        }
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

    pub(crate) fn key(&self) -> WorkloadKey {
        Workload::new(self.name.clone(), Kind::Container { was_healthy: true }).key()
    }

    fn workload(&self, kind: Kind, node_ref: &NodeRef) -> Workload {
        let is_ready = self.state() == State::Ready
            || self.runs() && kind == Kind::Container { was_healthy: false };
        let mut slot = Slot {
            node: node_ref.swarm_id.as_ref().to_owned(),
            attempt: Some(format!("{}#{}", self.id, self.restarts)),
            ready: is_ready.then(|| self.id.clone()),
            age: self.age(),
            ..Slot::default()
        };
        if self.restarts >= CRASHES && self.status.contains(" second") {
            slot.pattern = Pattern::CrashLoop;
        }
        let mut workload = Workload {
            id: self.id.clone(),
            desired: 1,
            slots: [(self.id.clone(), slot)].into(),
            // The engine does not keep the exit status, so it may end regularly on purpose.
            is_periodic: self.restarts > 0 && self.age().is_some(),
            has_restarted: self.restarts > 0,
            has_health_check: self.has_health_check(),
            is_starting: self.status.ends_with("(health: starting)"),
            problem: (!is_ready).then(|| self.status.clone()),
            ..Workload::new(self.name.clone(), kind)
        };
        workload.count_ready();
        workload
    }

    /// Returns for how long it has been running, if that is less than an hour.
    fn age(&self) -> Option<Duration> {
        let text = self.status.strip_prefix("Up ")?.to_lowercase();
        parse_age(&Vec::from_iter(text.split(' ')))
    }

    /// Returns for how long it has been ready. The engine does not show that for a health check.
    pub(crate) fn ready_for(&self) -> Option<Duration> {
        if self.state() != State::Ready || self.has_health_check() {
            return None;
        }
        self.age()
    }

    fn has_health_check(&self) -> bool {
        self.status.contains("health")
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.state() == State::Stopped
    }

    pub(crate) fn runs(&self) -> bool {
        self.state() >= State::Unready
    }

    pub(crate) fn has_completed(&self) -> bool {
        self.status.starts_with("Exited (0)")
    }

    pub(crate) fn short_id(&self) -> &str {
        self.id.get(..12).unwrap_or(&self.id)
    }

    /// Returns the id of its task, or else its own.
    pub(crate) fn replica(&self) -> &str {
        self.task().unwrap_or(&self.id)
    }

    pub(crate) fn task(&self) -> Option<&str> {
        let (_, id) = self.name.rsplit_once('.')?;
        (id.len() == TASK_ID && id.bytes().all(|byte| byte.is_ascii_alphanumeric())).then_some(id)
    }

    /// Returns whether it is one of the operator's tasks, and has not ended.
    pub(crate) fn is_pending_or_running_task(&self) -> bool {
        self.task().is_some()
            && !self.origin.is_vendor()
            && (self.runs() || self.status == "Created")
    }

    /// Returns whether neither an orchestrator nor the agent of MKE looks after it.
    pub(crate) fn is_standalone(&self) -> bool {
        self.task().is_none() && !self.name.starts_with(POD_PREFIX) && self.origin != Origin::Mke
    }

    pub(crate) fn is_of_msr(&self) -> bool {
        self.origin == Origin::Msr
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
            let line = format!("{} web/link,db redis:7 {status}", "0".repeat(64));

            let container = Container::parse(&line).unwrap();

            assert_eq!((container.name.as_str(), container.state()), ("db", state));
        }
        assert_eq!(Container::parse("Error response from daemon"), None);
    }
}
