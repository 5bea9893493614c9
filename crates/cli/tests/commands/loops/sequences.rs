//! A trial of several different commands, with up to five workers at once. The first one fails on some
//! workers, or is killed. After each command, no worker that lacks its change or its reboot may have returned
//! to service. Once the cause is corrected, one repetition must finish the work.

use std::time::Duration;

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use crate::harness::trace::block_on_simulated;
use crate::loops::trial::must_succeed;
use crate::site::Site;
use crate::site::kind::Kind;

const HOSTS: [&str; 7] = ["m1", "w1", "w2", "w3", "w4", "w5", "w6"];

/// Leaves `begun` at its start, and the boot id in `done` at its end.
const CHANGE: &str = "touch /root/begun; rm -f /root/done; sleep 40; test ! -e /root/broken || exit 1; \
    cat /proc/sys/kernel/random/boot_id >/root/done";

/// What other operators, or cron, do meanwhile.
const OTHERS: [&str; 7] = [
    "apply",
    "apply --only worker",
    "backup",
    "patch --yes",
    "patch --yes --only !w1",
    "roll --yes --reboot",
    "roll --yes --reboot --only w2,w3",
];

/// Runs the trial for every third seed.
pub(crate) fn run(seed: u64) -> Result<(), String> {
    if !seed.is_multiple_of(3) {
        return Ok(());
    }
    let mut history = Vec::new();
    let result = block_on_simulated(trial(SmallRng::seed_from_u64(seed), &mut history));
    result.map_err(|why| format!("{}\n{why}", history.join("\n")))
}

async fn trial(mut rng: SmallRng, history: &mut Vec<String>) -> Result<(), String> {
    let mut site = Site::installed_as(Kind::Debian13, &HOSTS, &[], &[]).await;
    let concurrency = format!("--concurrency {}", rng.random_range(1..=5));
    let mut drains_first = true;
    let (first, again) = if rng.random() {
        drains_first = rng.random();
        let package = if drains_first { "systemd" } else { "libc6" };
        site.fleet.offer_update(package, CHANGE);
        let line = format!("patch --yes {concurrency}");
        (line.clone(), line)
    } else {
        let line = |flag| format!("roll --yes --reboot {flag} {concurrency} -- sh /srv/change");
        (line("--sudo"), line("--resume"))
    };
    for name in HOSTS {
        site.on(name, &format!("echo '{CHANGE}' >/srv/change"))
            .await;
        if name != "m1" && rng.random_bool(0.5) {
            site.on(name, "touch /root/broken").await;
        }
    }
    site.on("w6", "touch /root/broken").await;
    let lifetime = Duration::from_secs(if rng.random() {
        rng.random_range(200..500)
    } else {
        9000
    });
    history.push(format!("{first}, killed after {lifetime:?}"));
    let words = Vec::from_iter(first.split(' '));
    let _ = tokio::time::timeout(lifetime, site.run(&words, None)).await;
    tokio::time::sleep(Duration::from_secs(180)).await;

    for _ in 0..3 {
        if rng.random_bool(0.3) {
            site.hosts
                .insert(HOSTS.choose(&mut rng).unwrap(), "mcrConfig: {debug: true}");
        }
        let mut out_of_service = Vec::new();
        for name in &HOSTS[1..] {
            // After an install that precedes the drain, a host stays in service.
            if drains_first || !is_active(&site, name).await {
                out_of_service.push(name);
            }
        }
        let line = OTHERS.choose(&mut rng).unwrap();
        let ran = site.run(&Vec::from_iter(line.split(' ')), None).await?;
        history.push(format!("{line}: {}", ran.status));
        for name in out_of_service {
            if is_half_changed(&site, name) && is_active(&site, name).await {
                return Err(format!(
                    "{name} is half changed, and in service:\n{}",
                    ran.printed
                ));
            }
        }
    }

    for name in HOSTS {
        site.on(name, "rm -f /root/broken").await;
    }
    must_succeed(&site.run(&Vec::from_iter(again.split(' ')), None).await?)?;
    for name in HOSTS {
        let has_begun = site
            .fleet
            .host(site.id(name), |host| host.files.exists("/root/begun"));
        if !has_begun || is_half_changed(&site, name) || !is_active(&site, name).await {
            return Err(format!("{name} is not finished after `{again}`"));
        }
    }
    Ok(())
}

fn is_half_changed(site: &Site, name: &str) -> bool {
    site.fleet.host(site.id(name), |host| {
        let done = host.files.text("/root/done");
        host.files.exists("/root/begun") && done.is_none_or(|boot| boot.trim() == host.boot_id)
    })
}

async fn is_active(site: &Site, name: &str) -> bool {
    let read = "docker node inspect --format '{{.Spec.Availability}}'";
    let test = format!("test $({read} {name}) = active");
    site.fleet.run_script(site.id("m1"), &test).await == 0
}
