//! A trial of `roll --reboot` with a command and one fault. The command must never run twice on a
//! host within a run. The roll is then resumed, which must not repeat finished work, or starts over.

use std::time::Duration;

use fleet::HostId;
use fleet::host::Power;

use crate::harness::trace::{Signals, Trace, block_on_simulated};
use crate::loops::event::{self, FaultPlan, Undisturbed};
use crate::loops::layout::Installed;
use crate::loops::trial::{TRIES, check_run, must_succeed};
use crate::site::Site;
use crate::site::in_use::start_database;

/// Notes the boot of each of its runs. Clusters with a Windows worker are only rebooted.
const COMMAND: [&str; 5] = [
    "--sudo",
    "--",
    "sh",
    "-c",
    "cat /proc/sys/kernel/random/boot_id >>/root/rolled",
];

const ROLL: [&str; 3] = ["roll", "--yes", "--reboot"];

/// Runs the trial for every third seed.
pub(crate) fn run(seed: u64) -> Result<(), String> {
    if seed % 3 != 1 {
        return Ok(());
    }
    let (rng, ref layout, _) = event::draw(seed);
    let installed = Installed::on(layout);
    let counted = block_on_simulated(async {
        let cluster = with_database(&installed).await?;
        let started = cluster.fleet.elapsed();
        let ran = roll(&cluster, None, true).await?;
        let run = Undisturbed::of(&cluster.fleet, ran, started);
        Ok::<_, String>((cluster, run))
    });
    let (cluster, run) = counted.map_err(|why| format!("without a fault: {why}"))?;
    let plan = FaultPlan::Drawn(rng).plan(layout, &cluster.fleet, &run);
    let disturbed = block_on_simulated(async {
        let cluster = with_database(&installed).await?;
        let signals = plan.prepare(&cluster.fleet);
        let first = roll(&cluster, signals, false).await?;
        plan.end(&cluster.fleet).await;
        start_engines(&cluster).await?;
        if seed.is_multiple_of(4) || first.status == 0 {
            repeat_until_done(&cluster, &line(&cluster, &[])).await
        } else {
            resume(&cluster, &first).await
        }
    });
    disturbed.map_err(|why| format!("roll on {layout:?}\n{plan}\n{why}"))
}

pub(super) async fn with_database(installed: &Installed) -> Result<Site, String> {
    let cluster = installed.cluster().await?;
    start_database(&cluster.fleet, cluster.id("m1")).await;
    Ok(cluster)
}

/// Rolls all hosts, and checks how often each has run the command and whether it has rebooted.
async fn roll(cluster: &Site, signals: Signals, must_end: bool) -> Result<Trace, String> {
    let fleet = &cluster.fleet;
    let boot_id = |index| fleet.host(HostId(index), |host| host.boot_id.clone());
    let before: Vec<String> = (0..cluster.hosts.len()).map(boot_id).collect();
    let has_windows = has_windows(cluster);
    let ran = cluster.run(&line(cluster, &[]), signals).await?;
    check_run(fleet, &ran)?;
    if must_end {
        must_succeed(&ran)?;
    }
    for (index, name) in cluster.hosts.keys().enumerate() {
        let has_run = |times: &str| {
            let script = format!("test $(cat /root/rolled | wc -l) {times}");
            async move { has_windows || fleet.run_script(HostId(index), &script).await == 0 }
        };
        let is_on = fleet.host(HostId(index), |host| host.power == Power::On);
        let is_wrong = match ran.status {
            0 => boot_id(index) == before[index] || is_on && !has_run("-eq 1").await,
            _ => is_on && !has_run("-le 1").await,
        };
        if is_wrong {
            return Err(format!(
                "{name} was not rolled exactly once:\n{}",
                ran.printed
            ));
        }
    }
    Ok(ran)
}

/// Resumes a roll. Each host must end up with the command and a later reboot, and those whose steps
/// had all finished must be left alone.
async fn resume(cluster: &Site, first: &Trace) -> Result<(), String> {
    let state = |name: &&str| {
        cluster.fleet.host(cluster.id(name), |host| {
            let runs = host.files.text("/root/rolled").unwrap_or_default();
            (runs, host.boot_id.clone())
        })
    };
    let before: Vec<_> = cluster.hosts.keys().map(state).collect();
    let resumed = repeat_until_done(cluster, &line(cluster, &["--resume"])).await;
    if let Err(why) = resumed {
        // The first run may have changed no host, or may have failed after the last one.
        let is_over = cluster
            .hosts
            .keys()
            .all(|it| has_finished(first, cluster.id(it), "reboot"));
        let has_begun = before.iter().any(|(runs, _)| !runs.is_empty());
        if !why.contains("[nothing-to-resume]") || has_begun && !is_over {
            return Err(format!("{why}\nafter:\n{}", first.printed));
        }
        return repeat_until_done(cluster, &line(cluster, &[])).await;
    }
    for (name, (earlier_runs, earlier_boot)) in cluster.hosts.keys().zip(before) {
        let (runs, boot) = state(name);
        let problem = if !has_windows(cluster) && runs.lines().last().is_none_or(|it| it == boot) {
            "lacks the command, or the reboot after it"
        } else if has_finished(first, cluster.id(name), "run") && runs != earlier_runs {
            "has run the command again"
        } else if has_finished(first, cluster.id(name), "reboot") && boot != earlier_boot {
            "was rebooted again"
        } else {
            continue;
        };
        return Err(format!("{name} {problem}, after:\n{}", first.printed));
    }
    Ok(())
}

/// Returns whether a run has completed the step of a host that starts with `verb`.
pub(super) fn has_finished(ran: &Trace, host: HostId, verb: &str) -> bool {
    let is_host = |name: &serde_json::Value| {
        name.as_str().and_then(|name| ran.hosts.get(name)) == Some(&host)
    };
    let is_step = |event: &serde_json::Value| {
        let step = &event["step"];
        event["event"] == "step-started"
            && is_host(&step["host"])
            && step["what"].as_str().is_some_and(|it| it.starts_with(verb))
    };
    let mut later = ran.events().skip_while(|event| !is_step(event));
    let end = later.find(|event| event["event"] == "step-finished" && is_host(&event["host"]));
    end.is_some_and(|event| event["ok"] == true)
}

fn has_windows(cluster: &Site) -> bool {
    let fleet = &cluster.fleet;
    fleet.world(|world| world.hosts.iter().any(|host| host.windows.is_some()))
}

fn line(cluster: &Site, flags: &[&'static str]) -> Vec<&'static str> {
    let command: &[&str] = if has_windows(cluster) { &[] } else { &COMMAND };
    [&ROLL, flags, command].concat()
}

/// Lets `apply` start an engine that a fault has stopped. It leaves a half-changed host drained.
pub(super) async fn start_engines(cluster: &Site) -> Result<(), String> {
    match repeat_until_done(cluster, &["apply"]).await {
        Err(why) if why.contains("[failed-command]") => Ok(()),
        result => result,
    }
}

pub(super) async fn repeat_until_done(cluster: &Site, words: &[&str]) -> Result<(), String> {
    for _ in 1..TRIES {
        if cluster.run(words, None).await?.status == 0 {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_secs(120)).await;
    }
    must_succeed(&cluster.run(words, None).await?)
}
