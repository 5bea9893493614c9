//! Plans every kind of cluster on every simulated system. A system may be refused, but never
//! makes launchpad panic.

use fleet::profile::release;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use crate::site::kind::Kind;
use crate::site::{CHANNELS, Site, assert_has};

const KINDS: [Kind; 4] = [Kind::Mke, Kind::Channel, Kind::Debian13, Kind::Packages];

const OTHER_COMMANDS: [&str; 5] = [
    "status",
    "check ports",
    "reset --dry-run",
    "backup --dry-run",
    "roll --reboot --dry-run",
];

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn every_kind_is_planned_or_refused_on_every_system() {
    let systems: Vec<&str> = release::names().collect();
    let cases = systems
        .iter()
        .flat_map(|system| KINDS.map(|kind| (*system, kind)));
    for (seed, (system, kind)) in (0..).zip(cases) {
        let rng = &mut SmallRng::seed_from_u64(seed);
        let mut pair = [system, systems.choose(rng).unwrap()];
        pair.rotate_left(rng.random_range(0..2));
        let mut site = Site::describe(seed, &["m1", "w1"], &[]);
        (site.kind, site.uses_win_rm) = (kind, rng.random());
        let site = site.provision(&CHANNELS, |id, spec| {
            pair[id.0].clone_into(&mut spec.profile);
        });

        for line in ["plan", OTHER_COMMANDS.choose(rng).unwrap()] {
            println!("seed {seed}: `{line}` for {kind:?} on {pair:?}");
            let ran = crate::run(&site.fleet, &site.config(), line).await;

            assert!(ran.status <= 3, "{}", ran.stderr);
            assert!(!ran.stderr.contains("panic"), "{}", ran.stderr);
            assert!(ran.status != 0 || line != "plan", "{}", ran.stdout);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_plain_swarm_refuses_a_windows_worker() {
    for kind in [Kind::Channel, Kind::Debian13, Kind::Packages] {
        let mut site = Site::describe(1, &["m1", "w1"], &[]);
        site.kind = kind;
        let site = site.provision(&CHANNELS, |_, spec| {
            if spec.name == "w1" {
                "windows-2022".clone_into(&mut spec.profile);
            }
        });

        let ran = site.refused("apply").await;

        assert_has(&ran.stderr, "`kind: swarm` does not support");
    }
}
