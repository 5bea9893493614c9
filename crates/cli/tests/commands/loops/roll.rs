//! A trial of `roll --reboot` with a command and one fault. The command must never run twice on a
//! host, and the cluster must tolerate another roll afterwards.

use std::time::Duration;

use fleet::HostId;
use fleet::host::Power;

use crate::harness::trace::{Signals, Trace, block_on_simulated};
use crate::loops::event::{self, FaultPlan, Undisturbed};
use crate::loops::layout::Installed;
use crate::loops::trial::{TRIES, check_run, must_succeed};
use crate::site::Site;

/// Counts its runs. Clusters with a Windows worker are only rebooted.
const COMMAND: [&str; 5] = ["--sudo", "--", "sh", "-c", "echo x >>/root/rolled"];

const ROLL: [&str; 3] = ["roll", "--yes", "--reboot"];

/// Runs the trial for every third seed.
pub(crate) fn run(seed: u64) -> Result<(), String> {
    if seed % 3 != 1 {
        return Ok(());
    }
    let (rng, ref layout, _) = event::draw(seed);
    let installed = Installed::on(layout);
    let counted = block_on_simulated(async {
        let cluster = installed.cluster().await?;
        let started = cluster.fleet.elapsed();
        let ran = roll(&cluster, None, true).await?;
        let run = Undisturbed::of(&cluster.fleet, ran, started);
        Ok::<_, String>((cluster, run))
    });
    let (cluster, run) = counted.map_err(|why| format!("without a fault: {why}"))?;
    let plan = FaultPlan::Drawn(rng).plan(layout, &cluster.fleet, &run);
    let disturbed = block_on_simulated(async {
        let cluster = installed.cluster().await?;
        let signals = plan.prepare(&cluster.fleet);
        roll(&cluster, signals, false).await?;
        plan.end(&cluster.fleet).await;
        // `apply` starts an engine that a fault has stopped.
        repeat_until_done(&cluster, &["apply"]).await?;
        repeat_until_done(&cluster, &ROLL).await
    });
    disturbed.map_err(|why| format!("roll on {layout:?}\n{plan}\n{why}"))
}

/// Rolls all hosts, and checks how often each has run the command and whether it has rebooted.
async fn roll(cluster: &Site, signals: Signals, must_end: bool) -> Result<Trace, String> {
    let fleet = &cluster.fleet;
    let boot_id = |index| fleet.host(HostId(index), |host| host.boot_id.clone());
    let before: Vec<String> = (0..cluster.hosts.len()).map(boot_id).collect();
    let has_windows = fleet.world(|world| world.hosts.iter().any(|host| host.windows.is_some()));
    let command: &[&str] = if has_windows { &[] } else { &COMMAND };
    let ran = cluster.run(&[&ROLL, command].concat(), signals).await?;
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

async fn repeat_until_done(cluster: &Site, words: &[&str]) -> Result<(), String> {
    for _ in 1..TRIES {
        if cluster.run(words, None).await?.status == 0 {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_secs(120)).await;
    }
    must_succeed(&cluster.run(words, None).await?)
}
