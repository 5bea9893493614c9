//! Tests that a failed MKE upgrade leaves a usable backup and reports each manager's version.

use std::collections::BTreeMap;
use std::path::Path;

use fleet::Fleet;
use fleet::build::HostSpec;
use insta::assert_snapshot;

use crate::backup::create::backups;
use crate::harness::shared::shared_with;
use crate::reset::cleanups::fail_installers_at;
use crate::site::assert_has;
use crate::{CONFIG, bare, run, run_in};

/// Returns a cluster with MKE 3.8.8, and a configuration that upgrades it.
async fn cluster(managers: u8) -> (Fleet, String) {
    shared_with(managers, async || {
        let hosts = bare();
        hosts.add_engine_repository("https://repos.mirantis.com", "stable-25.0");
        let mut config = CONFIG.replace("stable-20.10", "stable-25.0");
        for last in 2..=managers {
            let mut spec = HostSpec::new(&format!("m{last}"), [10, 77, 1, last].into());
            "lab".clone_into(&mut spec.login);
            hosts.add_host(&spec).unwrap();
            let host =
                format!("  - {{role: manager, ssh: {{address: 10.77.1.{last}, user: lab}}}}");
            config = config.replace("  mcr:", &format!("{host}\n  mcr:"));
        }
        let ran = run(&hosts, &config, "apply").await;
        assert_eq!(ran.status, 0, "{}", ran.stderr);
        (hosts, config.replace("3.8.8", "3.8.12"))
    })
}

#[tokio::test(start_paused = true)]
async fn upgrade_reports_which_backup_it_uses() {
    let (hosts, config) = cluster(1).await;
    let backup = run(&hosts, &config, "backup").await;

    let ran = run_in(backup.home, &hosts, &config, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let name = backup.stdout.trim().rsplit('/').next().unwrap();
    let named = format!("relies on the backup `{name}`");
    assert_has(&ran.stderr, &named);
    assert!(!ran.stderr.contains("[backup-reused]"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn upgrade_warns_of_a_backup_whose_passphrase_it_lacks() {
    let (hosts, config) = cluster(1).await;
    let backup = run(&hosts, &config, "backup").await;
    std::fs::remove_file(crate::backup::create::key(backup.home.path())).unwrap();

    let file = std::path::PathBuf::from(backup.stdout.trim());

    let plan = run_in(backup.home, &hosts, &config, "plan").await;

    assert_has(&plan.stderr, "[backup-reused]");
    assert_has(&plan.stderr, "this run lacks its passphrase");
    assert_has(&plan.stderr, "move this one to another directory");
    std::fs::rename(file, plan.home.path().join("moved")).unwrap();
    let plan = run_in(plan.home, &hosts, &config, "plan").await;
    assert!(!plan.stderr.contains("[backup-reused]"), "{}", plan.stderr);
    assert_has(&plan.stdout, "back up MKE");
}

#[tokio::test(start_paused = true)]
async fn damaged_backup_is_ignored_under_another_name() {
    let (hosts, config) = cluster(1).await;
    let backup = run(&hosts, &config, "backup --backup-dir all").await;
    let file = backup.home.path().join("work").join(backup.stdout.trim());
    let mut content = std::fs::read(&file).unwrap();
    content[1000] ^= 1;
    std::fs::write(file, content).unwrap();
    let renamed = config.replace("name: toy", "name: other");

    let ran = run_in(
        backup.home,
        &hosts,
        &renamed,
        "plan --rename --backup-dir all",
    )
    .await;

    assert!(ran.stderr.contains("is ignored"), "{}", ran.stderr);
    assert!(ran.stdout.contains("back up"), "{}", ran.stdout);
}

#[tokio::test(start_paused = true)]
async fn damaged_backup_is_ignored() {
    let (hosts, config) = cluster(1).await;
    let damages: [fn(&Path); 4] = [
        |file| std::fs::write(file, &std::fs::read(file).unwrap()[..1000]).unwrap(),
        |file| std::fs::write(file, "xx").unwrap(),
        |file| {
            std::fs::remove_file(file).unwrap();
            std::fs::create_dir(file).unwrap();
        },
        |file| {
            let future = file.to_str().unwrap().replace("3.8.8-20", "3.8.8-21");
            std::fs::rename(file, future).unwrap();
        },
    ];

    for damage in damages {
        let backup = run(&hosts, &config, "backup").await;
        damage(&backups(backup.home.path())[0]);
        let plan = run_in(backup.home, &hosts, &config, "plan").await;

        assert!(plan.stdout.contains("back up MKE"), "{}", plan.stdout);
        assert!(plan.stderr.contains("is ignored"), "{}", plan.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn failed_upgrade_lists_manager_versions_after_rollback() {
    let (hosts, config) = cluster(3).await;
    fail_installers_at(&hosts, "deployed");

    let failed = run(&hosts, &config, "apply").await;

    assert_snapshot!(failed.transcript());
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn installer_crash_without_a_rollback_reports_the_new_version() {
    let (hosts, config) = cluster(3).await;
    let fault = [("UCP_SIM_AT", "deployed"), ("UCP_SIM_EXIT", "1")];
    let fault = fault.map(|(name, value)| (name.to_owned(), value.to_owned()));
    hosts.set_bootstrapper_faults(BTreeMap::from(fault));

    let failed = run(&hosts, &config, "apply").await;

    assert_snapshot!(failed.transcript());
}
