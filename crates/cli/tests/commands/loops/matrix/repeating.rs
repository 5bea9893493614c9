//! The contract **repeatable**: in each state, a run that is interrupted and then repeated does no more
//! harm than one run. `loops/repeats.rs` tests this for workloads on healthy clusters.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{Scene, has_steps};
use crate::harness::trace::block_on_simulated;
use crate::loops::damage::{self, Damage};
use crate::loops::in_parallel;
use crate::site::settle;

const SIGINT: i32 = 2;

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
        let why = compare(&damage, command).err()?;
        Some(format!("=== {name}: {why}\n"))
    });

    let faults = String::from_iter(faults.into_iter().flatten());
    assert!(faults.is_empty(), "{faults}");
}

fn compare(damage: &Damage, command: &str) -> Result<(), String> {
    let (once, duration, allowed) = block_on_simulated(async {
        let scene = Scene::new(damage).await;
        let start = scene.fleet.elapsed();
        let ran = scene.run(command).await?;
        Ok::<_, String>((ran, scene.fleet.elapsed() - start, harm(&scene).await?))
    })?;
    if !has_steps(&once) {
        return Ok(());
    }
    block_on_simulated(async {
        let scene = Scene::new(damage).await;
        let (sender, signals) = tokio::sync::mpsc::unbounded_channel();
        tokio::spawn(async move {
            tokio::time::sleep(duration / 2).await;
            sender.send(SIGINT)
        });
        let mut runs = vec![scene.run_with(command, Some(signals)).await?];
        while runs.len() < 3 && runs.last().unwrap().status != 0 {
            runs.push(scene.run(command).await?);
        }
        let more = &harm(&scene).await? - &allowed;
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

/// Returns the problems that remain, and how many managers were down at the same time.
async fn harm(scene: &Scene<'_>) -> Result<BTreeSet<String>, String> {
    settle().await;
    let printed = scene.run("status --output json").await?.printed;
    let status: Value = serde_json::from_str(&printed[printed.find("{\n").unwrap()..]).unwrap();
    let problems = status["problems"].as_array().unwrap().iter();
    let problems = problems.map(|one| format!("{}: {}", one["hosts"], one["message"]));
    let down = 1..=scene.fleet.quorum().most_managers_down;
    Ok(problems
        .chain(down.map(|count| format!("{count} managers down")))
        .collect())
}
