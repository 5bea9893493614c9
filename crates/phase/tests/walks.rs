//! Tests the manager with toy phases on a paused clock: concurrency, joint phases, stopping, host
//! exclusion and locking.

#![allow(clippy::unwrap_used, reason = "tests")]

#[path = "walks/locks.rs"]
mod locks;
#[path = "walks/rollouts.rs"]
mod rollouts;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use phase::lock::LockStore;
use phase::phases::{Finding, Severity};
use phase::{
    AnyPhase, AnyStep, Bound, Check, Cleanup, Consent, Context, Disruption, Domain, Emitter,
    Ending, Envelope, Environment, Event, Failure, Hazard, HostId, Hosts, Limits, Manager, Mode,
    Observe, Options, Phase, Plan, PlanReport, Rollout, Roster, RunReport, Scope, Sink, States,
    Step, Stop, StopReason, Verdict,
};
use serde::Serialize;
use tokio::time::Instant;

struct Toy;

#[derive(Clone, Default, PartialEq, Serialize)]
struct Facts {
    installed: bool,
    joined: bool,
    needs_restart: bool,
    down: bool,
}

#[derive(Clone, Default, Serialize)]
struct Notes {}

#[derive(Clone, Default, Serialize)]
struct Cluster {
    formed: bool,
}

/// The behaviour of the toy hosts. Durations are in virtual time.
#[derive(Default)]
struct Run {
    managers: usize,
    /// Maximum number of concurrent installations.
    max_unavailable: Option<Bound>,
    /// Hosts that are down when the run begins.
    down: Vec<usize>,
    /// Hosts that have an engine when the run begins.
    installed: Vec<usize>,
    /// Number of non-manager hosts that take part in forming the cluster.
    other_participants: usize,
    install_seconds: BTreeMap<usize, u64>,
    forming_seconds: u64,
    install_fails: Vec<usize>,
    /// Number of times that each host loses its connection during the installation.
    drops: Mutex<BTreeMap<usize, usize>>,
    misses_postcondition: Vec<usize>,
    unreachable: Vec<usize>,
    already_installed: bool,
    install_needs_restart: bool,
    forming_panics: bool,
    running_installs: AtomicUsize,
    max_running_installs: AtomicUsize,
    installs_begun: AtomicUsize,
    cleaned: Mutex<Vec<usize>>,
}

#[async_trait]
impl Domain for Toy {
    type Run = Run;
    type Facts = Facts;
    type Notes = Notes;
    type Cluster = Cluster;
    type Aspect = ();

    const HEALTH: () = ();

    fn plan_command(_: &Self::Run) -> String {
        "launchpad plan".to_owned()
    }

    fn summarise(_: &Run, hosts: &States<Self>) -> Cluster {
        let formed = hosts.values().any(|host| host.facts.joined);
        Cluster { formed }
    }

    fn is_down(hosts: &Hosts<Self>, host: HostId) -> bool {
        hosts[host].facts.down
    }

    fn witnesses(_: &AnyStep, _: &Hosts<Self>) -> Vec<HostId> {
        Vec::new()
    }

    fn hazard(_: &AnyStep, _: &Hosts<Self>, _: &Hosts<Self>) -> Verdict {
        Ok(None)
    }

    fn check_transition(
        _: Option<&AnyStep>,
        _: &Hosts<Self>,
        _: &Facts,
        _: &Facts,
    ) -> Result<(), Hazard> {
        Ok(())
    }

    fn sizes(_: &Hosts<Self>) -> Vec<(&'static str, usize)> {
        Vec::new()
    }

    async fn observe(_: &Context<Self>, _: HostId, (): (), _: &mut Facts) -> Result<(), Failure> {
        Ok(())
    }

    fn may_be_excluded(run: &Run, host: HostId) -> bool {
        host.0 >= run.managers
    }
}

struct Gather;

#[async_trait]
impl Observe<Toy> for Gather {
    fn id(&self) -> &'static str {
        "gather-facts"
    }
    fn title(&self) -> &'static str {
        "Gather facts"
    }
    async fn observe(
        &self,
        cx: &Context<Toy>,
        host: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        if cx.run.unreachable.contains(&host.0) {
            return Err(Failure::new("cannot connect").unreachable());
        }
        let is_installed = cx.run.installed.contains(&host.0);
        facts.installed = cx.run.already_installed || is_installed;
        facts.down = cx.run.down.contains(&host.0);
        facts.joined = cx.run.already_installed;
        Ok(())
    }
}

struct Install;

#[derive(Serialize)]
struct InstallChange;

impl std::fmt::Display for InstallChange {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("install the engine")
    }
}

#[async_trait]
impl Phase<Toy> for Install {
    type Change = InstallChange;
    fn id(&self) -> &'static str {
        "install"
    }
    fn title(&self) -> &'static str {
        "Install"
    }
    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::EachHost(Rollout {
            max_unavailable: run.max_unavailable,
            ..Rollout::default()
        })
    }
    fn plan(&self, hosts: &Hosts<Toy>) -> Plan<InstallChange> {
        Plan::for_each(hosts, "the engine is installed", |host, state| {
            let why = "the engine is missing";
            let step = Step::new(host, InstallChange, why, Disruption::Live);
            (!state.facts.installed).then(|| step.on_failure(Cleanup::Remove("remove it")))
        })
    }
    fn changes(&self) -> Option<()> {
        Some(())
    }
    fn predict(&self, step: &Step<&InstallChange>, hosts: &mut Hosts<Toy>) {
        hosts[step.host].facts.installed = true;
    }
    async fn run(
        &self,
        cx: &Context<Toy>,
        step: &Step<&InstallChange>,
        hosts: &mut Hosts<Toy>,
    ) -> Result<(), Failure> {
        let host = step.host;
        cx.run.installs_begun.fetch_add(1, Ordering::SeqCst);
        let now = cx.run.running_installs.fetch_add(1, Ordering::SeqCst) + 1;
        cx.run.max_running_installs.fetch_max(now, Ordering::SeqCst);
        let seconds = cx.run.install_seconds.get(&host.0).copied().unwrap_or(10);
        tokio::time::sleep(Duration::from_secs(seconds)).await;
        cx.run.running_installs.fetch_sub(1, Ordering::SeqCst);
        if cx.run.install_fails.contains(&host.0) {
            return Err(Failure::new("cannot install the engine"));
        }
        if let Some(left) = cx.run.drops.lock().unwrap().get_mut(&host.0)
            && *left > 0
        {
            *left -= 1;
            return Err(Failure::new("the connection was lost").unreachable());
        }
        let facts = &mut hosts[host].facts;
        facts.installed = !cx.run.misses_postcondition.contains(&host.0);
        facts.needs_restart = cx.run.install_needs_restart;
        Ok(())
    }
    async fn clean_up(
        &self,
        cx: &Context<Toy>,
        step: &Step<&InstallChange>,
        _: &mut Hosts<Toy>,
    ) -> Result<bool, Failure> {
        cx.run.cleaned.lock().unwrap().push(step.host.0);
        Ok(true)
    }
}

struct Form;

#[derive(Serialize)]
struct FormChange;

impl std::fmt::Display for FormChange {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("form the cluster")
    }
}

#[async_trait]
impl Phase<Toy> for Form {
    type Change = FormChange;
    fn id(&self) -> &'static str {
        "form"
    }
    fn title(&self) -> &'static str {
        "Form"
    }
    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        let hosts = 0..run.managers + run.other_participants;
        Scope::Together(hosts.map(HostId).collect())
    }
    fn plan(&self, hosts: &Hosts<Toy>) -> Plan<FormChange> {
        if hosts.cluster.formed {
            return Plan::skip("the cluster is formed");
        }
        let needs_restart = hosts[HostId(0)].facts.needs_restart;
        let disruption = if needs_restart {
            Disruption::Restart
        } else {
            Disruption::Live
        };
        Plan::step(HostId(0), FormChange, "there is no cluster", disruption)
    }
    fn changes(&self) -> Option<()> {
        Some(())
    }
    fn predict(&self, _: &Step<&FormChange>, hosts: &mut Hosts<Toy>) {
        hosts[HostId(0)].facts.joined = true;
    }
    async fn run(
        &self,
        cx: &Context<Toy>,
        _: &Step<&FormChange>,
        hosts: &mut Hosts<Toy>,
    ) -> Result<(), Failure> {
        tokio::time::sleep(Duration::from_secs(cx.run.forming_seconds)).await;
        assert!(!cx.run.forming_panics, "forming the cluster panics");
        hosts[HostId(0)].facts.joined = true;
        Ok(())
    }
}

struct Join;

#[derive(Serialize)]
struct JoinChange;

impl std::fmt::Display for JoinChange {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("join the cluster")
    }
}

#[async_trait]
impl Phase<Toy> for Join {
    type Change = JoinChange;
    fn id(&self) -> &'static str {
        "join"
    }
    fn title(&self) -> &'static str {
        "Join"
    }
    fn plan(&self, hosts: &Hosts<Toy>) -> Plan<JoinChange> {
        Plan::for_each(hosts, "the host is in the cluster", |host, state| {
            let why = "the host is not in the cluster";
            (!state.facts.joined).then(|| Step::new(host, JoinChange, why, Disruption::Live))
        })
    }
    fn changes(&self) -> Option<()> {
        Some(())
    }
    fn predict(&self, step: &Step<&JoinChange>, hosts: &mut Hosts<Toy>) {
        hosts[step.host].facts.joined = true;
    }
    async fn run(
        &self,
        _: &Context<Toy>,
        step: &Step<&JoinChange>,
        hosts: &mut Hosts<Toy>,
    ) -> Result<(), Failure> {
        assert!(
            hosts.cluster.formed,
            "a host joined before there was a cluster"
        );
        tokio::time::sleep(Duration::from_secs(1)).await;
        hosts[step.host].facts.joined = true;
        Ok(())
    }
}

struct Finds(Severity);

impl Check<Toy> for Finds {
    fn id(&self) -> &'static str {
        "validate-hosts"
    }
    fn title(&self) -> &'static str {
        "Validate hosts"
    }
    fn check(&self, hosts: &Hosts<Toy>) -> Vec<Finding> {
        hosts
            .ids()
            .map(|host| Finding {
                severity: self.0,
                ..Finding::error("toy", host, "bad", "mend it")
            })
            .collect()
    }
}

#[derive(Default)]
struct Recorder(Mutex<Vec<Envelope>>);

impl Sink for Recorder {
    fn receive(&self, envelope: &Envelope) {
        self.0.lock().unwrap().push(envelope.clone());
    }
}

struct World {
    hosts: usize,
    run: Run,
    options: Options,
    checks: Vec<Box<dyn Check<Toy>>>,
    list: Vec<Box<dyn AnyPhase<Toy>>>,
    stop: Stop,
}

struct Ran {
    report: RunReport<Toy>,
    events: Vec<Envelope>,
    run: Arc<Run>,
    seconds: u64,
}

fn world(hosts: usize, managers: usize) -> World {
    World {
        hosts,
        run: Run {
            managers,
            ..Run::default()
        },
        options: Options {
            run_id: "r".into(),
            version: "0".into(),
            command: "apply".into(),
            cluster: "toy".into(),
            started_at: "2026-01-01T00:00:00Z".into(),
            owner: "me@here".into(),
            mode: Mode::Run,
            limits: Limits::new(None),
            allow_unreachable: 0,
            clean_up: true,
            timeout: None,
            break_lock: false,
            warnings: Vec::new(),
            fail_on_warning: false,
            consent: None,
        },
        checks: vec![],
        list: vec![Box::new(Install), Box::new(Form), Box::new(Join)],
        stop: Stop::new(),
    }
}

async fn run(world: World) -> Ran {
    run_with(world, None).await
}

async fn run_with(world: World, store: Option<&dyn LockStore>) -> Ran {
    let manager = Manager {
        observe: vec![Box::new(Gather)],
        checks: world.checks,
        list: world.list,
        ..Manager::default()
    };
    let recorder = Arc::new(Recorder::default());
    let run = Arc::new(world.run);
    let started = Instant::now();
    let environment = Environment {
        run: Arc::clone(&run),
        roster: Roster::new((0..world.hosts).map(|index| format!("h{index}"))),
        emitter: Emitter::new(vec![Arc::clone(&recorder) as Arc<dyn Sink>]),
        store,
        stop: world.stop,
    };
    let report = manager.run(environment, &world.options).await;
    let events = recorder.0.lock().unwrap().clone();
    let seconds = started.elapsed().as_secs();
    let first = events.first().map(|envelope| &envelope.event);
    let last = events.last().map(|envelope| &envelope.event);
    assert!(matches!(first, Some(Event::RunStarted { .. })), "{first:?}");
    assert!(matches!(last, Some(Event::RunFinished { .. })), "{last:?}");
    for (index, envelope) in events.iter().enumerate() {
        assert_eq!(envelope.index, index as u64);
    }
    Ran {
        report,
        events,
        run,
        seconds,
    }
}

fn count(ran: &Ran, predicate: impl Fn(&Event) -> bool) -> usize {
    ran.events
        .iter()
        .filter(|envelope| predicate(&envelope.event))
        .count()
}

#[tokio::test(start_paused = true)]
async fn executed_steps_and_final_state_match_the_plan() {
    let ran = run(world(5, 3)).await;

    assert_eq!(ran.report.ending, Ending::Done);
    assert!(
        ran.report
            .hosts
            .iter()
            .all(|(_, host)| host.facts.installed && host.facts.joined)
    );
    assert_eq!(ran.report.plan.steps.len(), 5 + 1 + 4);
    assert_eq!(
        count(&ran, |event| matches!(event, Event::StepStarted { .. })),
        10
    );
}

#[tokio::test(start_paused = true)]
async fn slow_worker_does_not_delay_a_manager_phase() {
    let mut world = world(1000, 3);
    world.run.forming_seconds = 420;
    world.run.install_seconds.insert(999, 500);

    let ran = run(world).await;

    assert_eq!(ran.report.ending, Ending::Done);
    // The slow worker needs 500 s plus 1 s to join, overlapping the 420 s `form` phase.
    assert!((500..=505).contains(&ran.seconds), "{} s", ran.seconds);
}

#[tokio::test(start_paused = true)]
async fn a_second_run_changes_nothing() {
    let mut world = world(5, 3);
    world.run.already_installed = true;

    let ran = run(world).await;

    assert_eq!(ran.report.ending, Ending::Done);
    assert!(!ran.report.plan.has_changes());
    assert_eq!(
        count(&ran, |event| matches!(event, Event::StepStarted { .. })),
        0
    );
}

#[tokio::test(start_paused = true)]
async fn a_failing_manager_ends_the_run_without_a_hang() {
    for failing in 0..3 {
        let mut world = world(50, 3);
        world.run.install_fails = vec![failing];

        let ran = run(world).await;

        assert_eq!(ran.report.ending, Ending::Failed);
        assert_eq!(ran.report.failures.len(), 1);
        assert_eq!(
            ran.report.failures[0].host.as_deref(),
            Some(format!("h{failing}").as_str())
        );
        assert_eq!(ran.report.failures[0].phase.as_deref(), Some("install"));
        assert_eq!(*ran.run.cleaned.lock().unwrap(), [failing]);
        assert!(ran.report.hosts.iter().all(|(_, host)| !host.facts.joined));
    }
}

#[tokio::test(start_paused = true)]
async fn first_failure_stops_new_hosts_and_all_failures_are_reported() {
    let mut world = world(20, 3);
    world.run.max_unavailable = Some(Bound::Hosts(5));
    world.run.install_fails = vec![0, 1, 2, 3, 4];

    let ran = run(world).await;

    assert_eq!(ran.report.failures.len(), 5);
    assert_eq!(ran.run.installs_begun.load(Ordering::SeqCst), 5);
}

#[tokio::test(start_paused = true)]
async fn failed_worker_is_excluded_if_the_budget_allows() {
    let mut world = world(6, 3);
    world.run.install_fails = vec![5];
    world.options.allow_unreachable = 1;

    let ran = run(world).await;

    assert_eq!(ran.report.ending, Ending::Partial);
    assert_eq!(ran.report.excluded.len(), 1);
    assert!((0..5).all(|host| ran.report.hosts[HostId(host)].facts.joined));
}

#[tokio::test(start_paused = true)]
async fn phase_succeeds_if_the_excluded_host_had_no_steps_in_it() {
    let mut world = world(6, 3);
    world.run.install_fails = vec![5];
    world.options.allow_unreachable = 1;

    let ran = run(world).await;

    let ends = ran
        .events
        .iter()
        .filter_map(|envelope| match &envelope.event {
            Event::PhaseFinished { phase, ok, .. } => Some((phase.as_str(), *ok)),
            _ => None,
        });
    let ends: BTreeMap<&str, bool> = ends.collect();
    // The last host failed in `install`, was not part of `form`, and had a step planned in `join`.
    assert_eq!(
        (ends["install"], ends["form"], ends["join"]),
        (false, true, false)
    );
}

#[tokio::test(start_paused = true)]
async fn a_manager_is_never_excluded() {
    let mut world = world(6, 3);
    world.run.unreachable = vec![1];
    world.options.allow_unreachable = 6;

    let ran = run(world).await;

    assert_eq!(ran.report.ending, Ending::Failed);
    assert_eq!(ran.run.installs_begun.load(Ordering::SeqCst), 0);
}

#[tokio::test(start_paused = true)]
async fn unreachable_workers_count_against_the_budget() {
    let mut world = world(6, 3);
    world.run.unreachable = vec![3, 4];
    world.options.allow_unreachable = 1;

    let ran = run(world).await;

    assert_eq!(ran.report.ending, Ending::Failed);
    assert_eq!(ran.report.excluded.len(), 1);
    assert_eq!(ran.report.failures.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn joint_phase_does_not_wait_for_an_unreachable_host() {
    let mut world = world(5, 3);
    world.run.unreachable = vec![4];
    world.run.other_participants = 2;
    world.options.allow_unreachable = 1;

    let ran = run(world).await;

    assert_eq!(ran.report.ending, Ending::Partial);
    assert!(ran.report.hosts.cluster.formed);
}

#[tokio::test(start_paused = true)]
async fn step_is_retried_after_a_lost_connection() {
    let world = world(5, 3);
    world.run.drops.lock().unwrap().extend([(0, 1), (4, 2)]);

    let ran = run(world).await;

    assert_eq!(ran.report.ending, Ending::Done, "{:?}", ran.report.failures);
    assert_eq!(ran.run.installs_begun.load(Ordering::SeqCst), 5 + 3);
    assert_eq!(
        count(&ran, |event| matches!(event, Event::Retrying { .. })),
        3
    );
    assert!(ran.run.cleaned.lock().unwrap().is_empty());
}

#[tokio::test(start_paused = true)]
async fn step_fails_if_every_attempt_loses_the_connection() {
    let world = world(4, 3);
    world.run.drops.lock().unwrap().insert(3, 9);

    let ran = run(world).await;

    assert_eq!(ran.report.ending, Ending::Failed);
    assert_eq!(ran.report.failures[0].message, "the connection was lost");
    assert_eq!(ran.run.installs_begun.load(Ordering::SeqCst), 4 + 2);
}

#[tokio::test(start_paused = true)]
async fn unmet_postcondition_fails_the_step() {
    let mut world = world(4, 3);
    world.run.misses_postcondition = vec![3];

    let ran = run(world).await;

    assert_eq!(ran.report.ending, Ending::Failed);
    assert_eq!(
        ran.report.failures[0].causes,
        ["`installed`: expected true, found false"]
    );
}

#[tokio::test(start_paused = true)]
async fn step_more_disruptive_than_planned_is_refused() {
    let mut world = world(4, 3);
    world.run.install_needs_restart = true;

    let ran = run(world).await;

    assert_eq!(ran.report.ending, Ending::Failed);
    assert!(ran.report.failures[0].message.contains("did not announce"));
    assert!(!ran.report.hosts.cluster.formed);
}

#[tokio::test(start_paused = true)]
async fn first_signal_lets_running_steps_finish() {
    let world = world(4, 3);
    let stop = world.stop.clone();
    let signal = async {
        tokio::time::sleep(Duration::from_secs(5)).await;
        stop.signal(2);
    };

    let (ran, ()) = tokio::join!(run(world), signal);

    assert_eq!(ran.report.ending, Ending::Interrupted);
    assert_eq!(ran.report.stopped, Some(StopReason::Signal(2)));
    assert_eq!(ran.seconds, 10);
    assert!(
        ran.report
            .hosts
            .iter()
            .all(|(_, host)| host.facts.installed && !host.facts.joined)
    );
}

#[tokio::test(start_paused = true)]
async fn interrupted_discovery_is_reported_as_unsuccessful() {
    let world = world(4, 3);
    world.stop.signal(2);

    let ran = run(world).await;

    let finished = ran
        .events
        .iter()
        .filter_map(|envelope| match &envelope.event {
            Event::PhaseFinished { phase, ok, .. } => Some((phase.as_str(), *ok)),
            _ => None,
        });
    assert_eq!(finished.collect::<Vec<_>>(), [("gather-facts", false)]);
}

#[tokio::test(start_paused = true)]
async fn second_signal_stops_immediately_and_counts_completed_steps() {
    let mut world = world(4, 3);
    world.run.install_seconds.insert(3, 1);
    let stop = world.stop.clone();
    let signal = async {
        tokio::time::sleep(Duration::from_secs(5)).await;
        stop.signal(2);
        tokio::time::sleep(Duration::from_secs(1)).await;
        stop.signal(2);
    };

    let (ran, ()) = tokio::join!(run(world), signal);

    assert_eq!(ran.report.ending, Ending::Interrupted);
    assert_eq!(ran.seconds, 6);
    let last = ran.events.last().map(|envelope| &envelope.event);
    assert!(
        matches!(last, Some(Event::RunFinished { steps_done: 1, .. })),
        "{last:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn signal_at_any_time_ends_the_run() {
    for second in 0..25 {
        let mut world = world(7, 3);
        world.run.forming_seconds = 5;
        world.run.install_seconds.insert(6, 20);
        let stop = world.stop.clone();
        let signal = async {
            tokio::time::sleep(Duration::from_millis(second * 1000 + 500)).await;
            stop.signal(15);
        };

        let (ran, ()) = tokio::join!(run(world), signal);

        assert_eq!(
            ran.report.ending == Ending::Interrupted,
            second < 21,
            "second {second}"
        );
        assert!(ran.seconds < 30, "second {second}: {} s", ran.seconds);
    }
}

#[tokio::test(start_paused = true)]
async fn expired_timeout_stops_the_run() {
    let mut world = world(4, 3);
    world.options.timeout = Some(Duration::from_secs(12));
    world.run.forming_seconds = 60;

    let ran = run(world).await;

    assert_eq!(ran.report.stopped, Some(StopReason::Timeout));
    assert_eq!(ran.report.ending, Ending::Interrupted);
}

#[tokio::test(start_paused = true)]
async fn panic_is_reported_as_the_result_of_the_run() {
    let mut world = world(4, 3);
    world.run.forming_panics = true;

    let ran = run(world).await;

    assert_eq!(ran.report.ending, Ending::Panicked);
}

#[tokio::test(start_paused = true)]
async fn findings_of_all_hosts_are_reported_before_any_change() {
    let mut world = world(4, 3);
    world.checks = vec![Box::new(Finds(Severity::Error))];

    let ran = run(world).await;

    assert_eq!(ran.report.failures.len(), 4);
    assert_eq!(ran.report.failures[0].hint.as_deref(), Some("mend it"));
    assert_eq!(ran.run.installs_begun.load(Ordering::SeqCst), 0);
}

#[tokio::test(start_paused = true)]
async fn warnings_do_not_stop_the_run() {
    let mut world = world(4, 3);
    world.checks = vec![Box::new(Finds(Severity::Warning))];

    let ran = run(world).await;

    assert_eq!(ran.report.ending, Ending::Done);
    assert_eq!(
        count(&ran, |event| matches!(event, Event::Warning { .. })),
        4
    );
}

#[tokio::test(start_paused = true)]
async fn parallel_hosts_option_limits_concurrency() {
    let mut world = world(12, 3);
    world.options.limits = Limits::new(Some(4));

    let ran = run(world).await;

    assert_eq!(ran.report.ending, Ending::Done);
    assert_eq!(ran.run.max_running_installs.load(Ordering::SeqCst), 4);
}

#[tokio::test(start_paused = true)]
async fn plan_mode_changes_nothing() {
    let mut world = world(4, 3);
    world.options.mode = Mode::Plan;

    let ran = run(world).await;

    assert_eq!(ran.report.ending, Ending::Planned);
    assert!(ran.report.plan.has_changes());
    assert_eq!(ran.run.installs_begun.load(Ordering::SeqCst), 0);
}

#[tokio::test(start_paused = true)]
async fn a_phase_starts_with_its_first_host_and_finishes_with_its_last() {
    let mut world = world(4, 3);
    world.run.install_seconds.insert(3, 60);

    let ran = run(world).await;

    let finished = ran
        .events
        .iter()
        .find(|envelope| {
            matches!(&envelope.event, Event::PhaseFinished { phase, .. } if phase == "install")
        })
        .unwrap();
    assert_eq!(finished.at_ms, 60_000);
}

/// Rejects every plan.
struct Refuses;

#[async_trait]
impl Consent for Refuses {
    async fn ask(&self, plan: &PlanReport, _: &[phase::event::PhaseName]) -> Result<(), Failure> {
        assert!(plan.has_changes(), "{plan:?}");
        Err(Failure::new("not confirmed"))
    }
}

#[tokio::test(start_paused = true)]
async fn rejected_plan_is_not_executed() {
    let mut refused = world(3, 1);
    refused.options.consent = Some(Arc::new(Refuses));

    let ran = run(refused).await;

    assert_eq!(ran.report.ending, Ending::Failed);
    assert_eq!(ran.report.failures[0].message, "not confirmed");
    let mut events = ran.events.iter().map(|envelope| &envelope.event);
    assert!(!events.any(|event| matches!(event, Event::StepStarted { .. })));
}
