//! Compares the table in contributing/phases.md with the phases of `apply`.

use super::read;
use crate::{CONFIG, bare, run};

#[tokio::test(start_paused = true)]
async fn the_table_lists_the_phases_of_apply_in_their_order() {
    let page = read("contributing/phases.md");
    let rows = page.lines().filter(|line| line.starts_with("| `"));
    let cells = rows.map(|row| row.split('|').nth(1).unwrap());
    let documented = cells.flat_map(|cell| cell.split('`').skip(1).step_by(2));

    let ran = run(&bare(), CONFIG, "apply --dry-run").await;

    let mut files = ran.files().into_iter();
    let (_, events) = files
        .find(|(path, _)| path.ends_with("events.jsonl"))
        .unwrap();
    let started: serde_json::Value = events.lines().next().unwrap().parse().unwrap();
    let phases = started["phases"].as_array().unwrap().iter();
    let ids = phases.map(|phase| phase["id"].as_str().unwrap());
    assert_eq!(Vec::from_iter(documented), Vec::from_iter(ids));
}
