//! Runs the commands of docs/guides/recovery.md, and checks that they print the lines that the page shows.

use crate::restore::Backup;
use crate::site::{Site, assert_has, settle};
use crate::{Given, run_words};

const PAGE: &str = include_str!("../../../../docs/guides/recovery.md");

/// Runs the console blocks of a section. Only the last command must succeed.
async fn follow(site: &Site, heading: &str, backup: &Backup) {
    let (_, section) = PAGE.split_once(&format!("\n## {heading}\n")).unwrap();
    let section = section.split("\n## ").next().unwrap();
    let blocks = section.split("```console").skip(1);
    let blocks = blocks.map(|block| block.split("```").next().unwrap());
    let mut status = None;
    for command in blocks.flat_map(|block| block.split("\n$ launchpad ").skip(1)) {
        let (line, expected) = command.split_once('\n').unwrap_or((command, ""));
        let line = line.replace("BACKUP", backup.file.to_str().unwrap());
        let words: Vec<&str> = line.split(' ').collect();
        let ran = run_words(&site.fleet, &site.config(), &words, Given::default()).await;
        let printed = format!("{}{}", ran.stdout, ran.stderr);
        expected.lines().for_each(|line| assert_has(&printed, line));
        status = Some(ran.status);
    }
    assert_eq!(status, Some(0), "{heading}");
}

#[tokio::test(start_paused = true)]
async fn the_procedures_print_what_the_page_shows() {
    const MANAGERS: [&str; 3] = ["m1", "m2", "m3"];
    let site = Site::installed(&["m1", "m2", "m3", "w1"], &[]).await;
    let backup = Backup::of(&site, "backup --swarm --yes").await;

    follow(&site, "Restore MKE", &backup).await;

    for name in &MANAGERS[1..] {
        site.fleet.power_off(site.id(name));
    }
    settle().await;
    follow(&site, "Recover a lost majority", &backup).await;

    for name in &MANAGERS[1..] {
        site.fleet.power_on(site.id(name)).await;
    }
    settle().await;
    follow(&site, "An old manager returns", &backup).await;

    let backup = Backup::of(&site, "backup --swarm --yes").await;
    for name in MANAGERS {
        site.wipe(name).await;
    }
    follow(&site, "Restore on new hosts", &backup).await;
    follow(&site, "Practise", &backup).await;
}
