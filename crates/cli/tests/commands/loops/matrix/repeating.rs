//! The contract **repeatable**: in each state, a run that is interrupted and then repeated does no more
//! harm than one run. `loops/repeats.rs` tests this for workloads on healthy clusters.

use std::collections::BTreeSet;

use fleet::daemon::clock::enter;
use fleet::engine::swarm::node::Availability;
use fleet::{Fleet, HostId};
use rehearsal::judge::{Judge, stable_replicas};

use super::{Scene, has_steps};
use crate::harness::trace::block_on_simulated;
use crate::loops::damage::{self, Damage};
use crate::loops::in_parallel;
use crate::site::kind::Kind;
use crate::site::{assert_has, settle};

const SIGINT: i32 = 2;

/// Services that start slowly, so that a run can be interrupted while they lack replicas.
const SERVICES: &str = "for flags in 'web --replicas 2' 'ingress --mode global'; do \
    docker service create --quiet --name $flags --label fleet.serves \
    --health-cmd true --health-interval 20s nginx || exit; done";

#[test]
#[ignore = "takes minutes"]
fn repeating_a_run_does_no_more_harm_in_any_state() {
    let selection = std::env::var("MATRIX").unwrap_or_default();
    let cells = ["apply setting", "roll --reboot"].into_iter();
    let cells = cells.flat_map(|command| {
        damage::all()
            .into_iter()
            .map(move |damage| (format!("{command} / {}", damage.name), command, damage))
    });
    let cells = cells.filter(|(name, ..)| selection.split(',').any(|text| name.contains(text)));

    let faults = in_parallel(cells.collect(), |(name, command, damage)| {
        let why = compare(&damage, command, None).err()?;
        Some(format!("=== {name}: {why}\n"))
    });

    let faults = String::from_iter(faults.into_iter().flatten());
    assert!(faults.is_empty(), "{faults}");
}

#[test]
#[ignore = "slow"]
fn repeatable_rejects_a_planted_node_that_stays_out_of_service() {
    let mut states = damage::all().into_iter();
    let healthy = states.find(|one| one.name == "healthy single manager");
    let fault = "docker node update --availability pause m1";

    let why = compare(&healthy.unwrap(), "roll --reboot", Some(fault)).unwrap_err();

    assert_has(&why, r#"further harm: {"m1 has no active node"}"#);
}

/// `fault` is a script for the first manager, which stands for harm that only the repetition does.
fn compare(damage: &Damage, command: &str, fault: Option<&str>) -> Result<(), String> {
    let (once, duration, allowed) = block_on_simulated(async {
        let scene = in_use(damage).await;
        let start = scene.fleet.elapsed();
        let ran = scene.run(command).await?;
        Ok::<_, String>((ran, scene.fleet.elapsed() - start, harm(&scene.fleet).await))
    })?;
    if !has_steps(&once) {
        return Ok(());
    }
    block_on_simulated(async {
        let scene = in_use(damage).await;
        let (sender, signals) = tokio::sync::mpsc::unbounded_channel();
        tokio::spawn(async move {
            tokio::time::sleep(duration / 2).await;
            sender.send(SIGINT)
        });
        let mut runs = vec![scene.run_with(command, Some(signals)).await?];
        while runs.len() < 3 && runs.last().unwrap().status != 0 {
            runs.push(scene.run(command).await?);
        }
        if let Some(script) = fault {
            assert_eq!(scene.fleet.run_script(HostId(0), script).await, 0);
        }
        let more = &harm(&scene.fleet).await - &allowed;
        if more.is_empty() && runs.last().unwrap().status == once.status {
            return Ok(());
        }
        let printed = String::from_iter(runs.into_iter().map(|ran| ran.printed));
        Err(format!(
            "one run ends with {}; further harm: {more:?}\n{printed}",
            once.status
        ))
    })
}

/// Returns a damaged cluster with services, whose runs are judged together.
async fn in_use(damage: &Damage) -> Scene<'_> {
    let deploy = async |fleet: &Fleet| assert_eq!(fleet.run_script(HostId(0), SERVICES).await, 0);
    let mut scene = Scene::prepared(Kind::Mke, damage, deploy).await;
    scene.judge = Some(Judge::new(&scene.fleet));
    scene
}

/// Returns what does not work on the hosts, and how many managers were down at the same time. It does
/// not ask `status`, which shares the beliefs of the runs.
async fn harm(fleet: &Fleet) -> BTreeSet<String> {
    settle().await;
    let down = 1..=fleet.quorum().most_managers_down;
    let mut harm = BTreeSet::from_iter(down.map(|count| format!("{count} managers down")));
    let apis = fleet.api_answers(443);
    for (name, ready) in stable_replicas(fleet) {
        harm.extend(
            (ready..apis.len()).map(|count| format!("{name} has at most {count} replicas")),
        );
    }
    enter(fleet, |world, now| {
        for (index, has_api) in apis.into_iter().enumerate() {
            let engine = world.engine(HostId(index));
            let own = engine.membership.as_ref();
            let node = own.and_then(|own| world.swarm(own.swarm).nodes.get(&own.node));
            let mut containers = engine.containers.values();
            let parts = [
                ("engine", engine.is_running && !engine.hangs),
                (
                    "ready node",
                    node.is_some_and(|one| one.state(now) == "ready"),
                ),
                (
                    "active node",
                    node.is_some_and(|one| one.availability == Availability::Active),
                ),
                ("MKE API", has_api),
                (
                    "MSR replica",
                    containers
                        .any(|one| one.name.starts_with("dtr-") && one.state.status.is_alive()),
                ),
            ];
            let missing = parts.into_iter().filter(|(_, works)| !works);
            harm.extend(
                missing.map(|(part, _)| format!("{} has no {part}", world.hosts[index].name)),
            );
        }
    });
    fleet.kubernetes(HostId(0), |kubernetes| {
        harm.extend(
            kubernetes
                .cordoned()
                .map(|name| format!("{name} is cordoned")),
        );
    });
    harm
}
