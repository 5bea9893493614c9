//! A trial of `patch` with two updates and one fault. The same line must then finish, leave every
//! host rebooted after its core package, and reboot no finished host again.

use fleet::packages::State;

use crate::harness::trace::block_on_simulated;
use crate::loops::event::{self, FaultPlan, Undisturbed};
use crate::loops::layout::{Installed, Machine};
use crate::loops::roll::{has_finished, repeat_until_done, start_engines, with_database};
use crate::loops::trial::{check_run, must_succeed};
use crate::maintenance::roll::boot_ids;
use crate::site::Site;

/// Each update notes the boot in which it was configured.
const UPDATES: [&str; 2] = ["libc6", "tzdata"];

/// Runs the trial for every third seed.
pub(crate) fn run(seed: u64) -> Result<(), String> {
    if seed % 3 != 2 {
        return Ok(());
    }
    let (rng, ref layout, _) = event::draw(seed);
    let installed = Installed::on(layout);
    // A run fails if it selects a Windows worker.
    let has_windows = layout.machines.contains(&Machine::Windows);
    let others = if has_windows { "manager" } else { "*" };
    let line = ["patch", "--yes", "--only", others];
    let outdated = async || {
        let cluster = with_database(&installed).await?;
        for name in UPDATES {
            let script = format!("cat /proc/sys/kernel/random/boot_id >/root/{name}");
            cluster.fleet.offer_update(name, &script);
        }
        Ok::<_, String>(cluster)
    };
    let counted = block_on_simulated(async {
        let cluster = outdated().await?;
        let started = cluster.fleet.elapsed();
        let ran = cluster.run(&line, None).await?;
        must_succeed(&ran)?;
        check_patched(&cluster)?;
        let run = Undisturbed::of(&cluster.fleet, ran, started);
        Ok::<_, String>((cluster, run))
    });
    let (cluster, run) = counted.map_err(|why| format!("without a fault: {why}"))?;
    let plan = FaultPlan::Drawn(rng).plan(layout, &cluster.fleet, &run);
    let disturbed = block_on_simulated(async {
        let cluster = outdated().await?;
        let first = cluster.run(&line, plan.prepare(&cluster.fleet)).await?;
        check_run(&cluster.fleet, &first)?;
        plan.end(&cluster.fleet).await;
        let after = |why| format!("{why}\nafter:\n{}", first.printed);
        let before = boot_ids(&cluster);
        if repeat_until_done(&cluster, &line).await.is_err() {
            start_engines(&cluster).await.map_err(after)?;
            repeat_until_done(&cluster, &line).await.map_err(after)?;
        }
        for (name, boot_id) in boot_ids(&cluster) {
            if has_finished(&first, cluster.id(name), "reboot") && boot_id != before[name] {
                return Err(after(format!("{name} was rebooted again")));
            }
        }
        check_patched(&cluster).map_err(after)?;
        must_succeed(
            &cluster
                .run(&["patch", "--dry-run", "--only", others], None)
                .await?,
        )
        .map_err(after)
    });
    disturbed.map_err(|why| format!("patch on {layout:?}\n{plan}\n{why}"))
}

fn check_patched(cluster: &Site) -> Result<(), String> {
    for name in cluster.hosts.keys() {
        let is_patched = cluster.fleet.host(cluster.id(name), |host| {
            let has = |package: &str| {
                let state = host.packages.get(package).map(|it| it.state);
                state == Some(State::Installed) && host.files.exists(&format!("/root/{package}"))
            };
            let boot = host.files.text("/root/libc6").unwrap_or_default();
            host.windows.is_some() || UPDATES.into_iter().all(has) && boot.trim() != host.boot_id
        });
        if !is_patched {
            return Err(format!("{name} lacks an update, or the reboot after it"));
        }
    }
    Ok(())
}
