//! A fault trial: runs a command without a fault, then with one, then again until it recovers.

use std::time::Duration;

use fleet::Fleet;
use fleet::scenario::EventKind;
use fleet::snapshot::{Snapshot, differences};
use fleet::traffic::Kind;
use regex::Regex;
use rehearsal::Watch;

use crate::harness::trace::Series;
use crate::harness::trace::{Trace, block_on_simulated, is_scratch};
use crate::loops::event::{self, Event, FaultPlan, Plan, Undisturbed, Work};
use crate::loops::layout::{FIRST_RELEASE, Installed, Layout, Machine, add_settings};
use crate::site::{PASSWORD, Site, settle};

/// Maximum number of reruns allowed for the command to succeed.
pub(crate) const TRIES: usize = 3;

/// Maximum duration of a leader election. No manager responds until a new leader is elected.
const ELECTION: Duration = Duration::from_secs(21);

/// How long the fake MKE treats an interrupted backup as still running.
const BACKUP_EXPIRY: Duration = Duration::from_secs(3600);

/// Runs the trial for a seed.
pub(crate) fn run(seed: u64) -> Result<(), String> {
    let (rng, layout, work) = event::draw(seed);
    trial(&layout, work, FaultPlan::Drawn(rng))
}

pub(crate) fn trial(layout: &Layout, work: Work, fault: FaultPlan) -> Result<(), String> {
    let installed = Installed::on(layout);
    let (cluster, undisturbed, expected) = block_on_simulated(undisturbed(&installed, work))
        .map_err(|why| format!("{work:?} without a fault: {why}"))?;
    let plan = fault.plan(layout, &cluster.fleet, &undisturbed);
    block_on_simulated(disturbed(&installed, work, &plan, &expected))
        .map_err(|why| format!("{work:?} on {layout:?}\n{plan}\n{why}"))
}

/// Returns a cluster in the start state for `work`.
async fn prepared(installed: &Installed, work: Work) -> Result<Site, String> {
    let mut cluster = match work {
        Work::Install => installed.layout.build(),
        _ => installed.cluster().await?,
    };
    if work == Work::Change {
        add_settings(
            &mut cluster,
            !installed.layout.machines.contains(&Machine::OpenRc),
        );
    }
    if work == Work::Upgrade {
        cluster.channel = installed.layout.channels()[1];
    }
    if work == Work::Release {
        cluster.mke = "3.8.12";
    }
    Ok(cluster)
}

async fn undisturbed(
    installed: &Installed,
    work: Work,
) -> Result<(Site, Undisturbed, Snapshot), String> {
    let cluster = prepared(installed, work).await?;
    dry_run(&cluster, work).await?;
    let started = cluster.fleet.elapsed();
    let ran = cluster.run(work.words(), None).await?;
    must_succeed(&ran)?;
    let run = Undisturbed::of(&cluster.fleet, ran, started);
    settle().await;
    check_run(&cluster.fleet, &run.ran)?;
    let snapshots = final_state(&cluster);
    Ok((cluster, run, snapshots))
}

/// Returns the snapshots of the hosts, without the start times of engines in the ownership records.
/// An engine that a fault has killed starts at another time.
fn final_state(cluster: &Site) -> Snapshot {
    const RECORD: &str = "/var/lib/launchpad/owned.json";
    let start_time = Regex::new(r#"("engine_with_\w+": )\d+"#).unwrap();
    let mut all = cluster.fleet.snapshots();
    for name in cluster.hosts.keys() {
        if let Some(line) = all.get_mut(&format!("{name} file {RECORD}")) {
            let (mode_and_owner, _) = line.split_once(" file of ").unwrap();
            let fleet = &cluster.fleet;
            let text = fleet.host(cluster.id(name), |host| host.files.text(RECORD).unwrap());
            *line = format!(
                "{mode_and_owner} {}",
                start_time.replace_all(&text, "${1}TIME")
            );
        }
    }
    all
}

/// Checks that a dry run changes nothing, and that its exit status reports any pending changes.
async fn dry_run(cluster: &Site, work: Work) -> Result<(), String> {
    let before = cluster.fleet.snapshots();
    let words: &[&str] = match work {
        Work::Reset => &["reset", "--dry-run"],
        Work::Install | Work::Again | Work::Change | Work::Upgrade | Work::Release => &["plan"],
    };
    let ran = cluster.run(words, None).await?;
    let expected = if work == Work::Again { 0 } else { 3 };
    if ran.status != expected {
        let status = ran.status;
        return Err(format!(
            "a dry run ended with status {status}:\n{}",
            ran.printed
        ));
    }
    let changed = differences(&before, &cluster.fleet.snapshots());
    let sent = cluster.fleet.sent();
    let changes = sent.iter().filter(|one| one.kind == Kind::Change).count();
    cluster.fleet.forget_counts();
    if changed.is_empty() && changes == 0 {
        return Ok(());
    }
    Err(format!(
        "a dry run sent {changes} changes and changed:\n{}",
        changed.join("\n")
    ))
}

async fn disturbed(
    installed: &Installed,
    work: Work,
    plan: &Plan,
    expected: &Snapshot,
) -> Result<(), String> {
    let cluster = prepared(installed, work).await?;
    let signals = plan.prepare(&cluster.fleet);
    let watch = Watch::start(&cluster.fleet, 443);
    let backups = tempfile::tempdir().unwrap();
    let directory = format!("--backup-dir={}", backups.path().display());
    let mut words = work.words().to_vec();
    words.extend((work == Work::Release).then_some(directory.as_str()));
    let series = Series::new(&cluster.fleet, cluster.config());
    let first = series.run(&words, signals).await?;
    let backup = first.backup_of(FIRST_RELEASE).map(str::to_owned);
    check_run(&cluster.fleet, &first)?;
    if plan.event == Event::Nothing || must_survive(plan, &first) {
        must_succeed(&first)?;
    }
    check_api(&cluster, work, plan, &watch, &first)?;
    plan.end(&cluster.fleet).await;
    let mut last = first;
    for _ in 0..TRIES {
        last = series.repeat(&last, work.words()).await?;
        check_run(&cluster.fleet, &last)?;
        if last.status == 0 {
            break;
        }
        if last.advises_restore() {
            let backup = backup.ok_or("the upgrade has made no backup")?;
            return restore_and_upgrade(cluster, &backup).await;
        }
        tokio::time::sleep(Duration::from_secs(120)).await;
    }
    must_succeed(&last)?;
    settle().await;
    let did_nothing = last.printed.contains("Plan: nothing to do");
    let found: Vec<String> = differences(expected, &final_state(&cluster))
        .into_iter()
        .filter(|line| !is_left_by_another_leader(line) && !has_another_salt(line))
        // MKE names its backup records randomly, and the MSR member list is renumbered on each
        // change.
        .filter(|line| {
            !line.contains(" config ucp-backup-") && !line.contains(" config dtr-members-")
        })
        // An unreleased lock remains until a later run with pending changes takes it over.
        .filter(|line| !(did_nothing && line.contains("file /run/launchpad/lock")))
        .collect();
    if !found.is_empty() {
        return Err(format!(
            "the hosts are not as after an undisturbed run (-, +):\n{}\n{}",
            found.join("\n"),
            last.printed
        ));
    }
    nothing_to_do(&cluster, work).await
}

/// Follows the hint for an upgrade that the vendor's installer refuses to continue.
async fn restore_and_upgrade(mut cluster: Site, backup: &str) -> Result<(), String> {
    let restore = (FIRST_RELEASE, &["restore", backup, "--yes"][..]);
    for (release, words) in [restore, (cluster.mke, Work::Release.words())] {
        cluster.mke = release;
        let ran = cluster.run(words, None).await?;
        check_run(&cluster.fleet, &ran)?;
        must_succeed(&ran)?;
        settle().await;
    }
    nothing_to_do(&cluster, Work::Release).await
}

/// Returns whether the run must survive its fault. A single dropped connection must not fail a run,
/// unless it interrupts a user's hook.
fn must_survive(plan: &Plan, ran: &Trace) -> bool {
    let drops = [
        EventKind::LoseCommand,
        EventKind::LoseAnswer,
        EventKind::Cut,
        EventKind::CutAfter,
    ];
    let is_dropped = matches!(&plan.event, Event::Strike(event) if drops.contains(&event.what));
    is_dropped && !ran.printed.contains("hook 1 could not be run")
}

/// Returns whether a difference is caused only by a change of leader. The leader stores the run
/// lock and pulls the bootstrapper image. The lock may be on any manager, provided it was released.
fn is_left_by_another_leader(line: &str) -> bool {
    let lock = ["file /run/launchpad:", "file /run/launchpad/last-run:"];
    let is_lock = lock.iter().any(|one| line.contains(one));
    is_lock || (line.starts_with('+') && line.contains(" image docker.io/mirantis/ucp:"))
}

/// Returns whether a node differs only in the digest of MKE's flags, which depends on the random id
/// of the swarm.
fn has_another_salt(line: &str) -> bool {
    let without_digest = |text: &str| {
        let (start, rest) = text.split_once("installed.mke-flags\": \"")?;
        Some(format!("{start}{}", rest.split_once('"')?.1))
    };
    let sides = line.split_once(" node: ");
    let sides = sides.and_then(|(_, sides)| sides.split_once(" -> "));
    sides.is_some_and(|(old, new)| {
        without_digest(old).is_some_and(|old| Some(old) == without_digest(new))
    })
}

/// Checks that another run changes nothing.
async fn nothing_to_do(cluster: &Site, work: Work) -> Result<(), String> {
    cluster.fleet.forget_counts();
    let ran = cluster.run(work.words(), None).await?;
    must_succeed(&ran)?;
    let sent = cluster.fleet.sent();
    let changes = sent.iter().filter(|one| one.kind == Kind::Change).count();
    if changes > 0 {
        return Err(format!(
            "a run with nothing to do sent {changes} changes:\n{}",
            ran.printed
        ));
    }
    Ok(())
}

pub(crate) fn must_succeed(ran: &Trace) -> Result<(), String> {
    if ran.status == 0 {
        return Ok(());
    }
    Err(format!(
        "it ended with status {}:\n{}",
        ran.status, ran.printed
    ))
}

/// Returns whether changes concern only temporary directories of apt probes, and none is left. A probe
/// that has lost its connection overlaps with its retry, so the audit of each sees the other's directory.
fn is_about_removed_scratch(fleet: &Fleet, changes: &[String]) -> bool {
    changes.iter().all(|line| is_scratch(line))
        && !fleet.snapshots().keys().any(|key| is_scratch(key))
}

/// Checks the conditions that must hold after every run, with or without faults.
pub(crate) fn check_run(fleet: &Fleet, ran: &Trace) -> Result<(), String> {
    let unknown = fleet.not_simulated();
    if !unknown.is_empty() {
        return Err(format!("not simulated: {unknown:?}"));
    }
    let mut violations = fleet.violations();
    violations.retain(|breach| !is_about_removed_scratch(fleet, &breach.changes));
    if !violations.is_empty() {
        return Err(format!(
            "a command that only looks has changed something: {violations:#?}"
        ));
    }
    for (what, text) in [
        ("what was printed", &ran.printed),
        ("the events", &ran.event_log),
    ] {
        if text.contains(PASSWORD) {
            return Err(format!("the password is in {what}"));
        }
    }
    if ran.printed.contains("panicked") {
        return Err(format!("it panicked:\n{}", ran.printed));
    }
    Ok(())
}

/// Checks that launchpad never takes down the MKE API or more than one manager at a time. Outages
/// caused by injected host faults or by `reset` are exempt.
fn check_api(
    cluster: &Site,
    work: Work,
    plan: &Plan,
    watch: &Watch,
    ran: &Trace,
) -> Result<(), String> {
    let is_blow = matches!(&plan.event, Event::Strike(event) if !event.is_of_command());
    let is_ours = !is_blow && work != Work::Reset;
    let most = cluster.fleet.quorum().most_managers_down;
    if is_ours && most > 1 {
        return Err(format!(
            "{most} managers were away at the same time:\n{}",
            ran.printed
        ));
    }
    let outages = watch.outages();
    let whole = outages
        .iter()
        .find(|outage| outage.host.is_none() && outage.lasted > ELECTION);
    // Installs are exempt because the API is not up yet. MKE upgrades are exempt because the
    // vendor's tool controls the order.
    let keeps_api = !matches!(work, Work::Install | Work::Release);
    match whole.filter(|_| is_ours && keeps_api) {
        Some(outage) => Err(format!(
            "no manager answered for {outage:?}:\n{}",
            ran.printed
        )),
        None => Ok(()),
    }
}

/// A fixed fault that is always tested, whereas most seeds pick a random command to disrupt.
#[test]
fn install_converges_after_a_lost_response() {
    let fault = FaultPlan::At(
        fleet::HostId(0),
        "install packages",
        Event::parse("do: lose-answer"),
    );

    let result = trial(&Layout::PLAIN, Work::Install, fault);

    assert_eq!(result, Ok(()));
}

/// Follows the hint of a run that an interrupted backup has blocked.
pub(crate) async fn await_interrupted_backup(ran: &Trace) {
    if ran.printed.contains("another backup is running") {
        tokio::time::sleep(BACKUP_EXPIRY).await;
    }
}
