//! Regression tests for bugs that the random trials found.

use std::collections::BTreeMap;
use std::time::Duration;

use fleet::HostId;
use fleet::engine::swarm::objects::Kind;
use fleet::fault::{CommandFault, Fault, Trigger};
use fleet::snapshot::{Snapshot, differences};
use fleet::world::World;

use crate::harness::trace::{Trace, block_on_simulated};
use crate::loops::damage::Harm;
use crate::loops::event::{Event, FaultPlan, Work};
use crate::loops::layout::{Layout, Machine, WITH_WINDOWS};
use crate::loops::recovery::{self, Command};
use crate::loops::{dependencies, trial};
use crate::site::{Site, settle};

const OPEN_RC: Layout = Layout {
    machines: [Machine::OpenRc; 4],
    ..Layout::PLAIN
};

async fn installed() -> (Site, Trace) {
    let cluster = Layout::PLAIN.build();
    let ran = cluster.run(&["apply"], None).await.unwrap();
    assert_eq!(ran.status, 0, "{}", ran.printed);
    (cluster, ran)
}

/// Returns the result of a fault-free command, and a snapshot of the hosts afterwards.
async fn reference(words: &[&str], from_installed: bool) -> (Trace, Snapshot) {
    let cluster = if from_installed {
        installed().await.0
    } else {
        Layout::PLAIN.build()
    };
    cluster.fleet.forget_counts();
    let ran = cluster.run(words, None).await.unwrap();
    assert_eq!(ran.status, 0, "{}", ran.printed);
    tokio::time::sleep(Duration::from_secs(120)).await;
    (ran, cluster.fleet.snapshots())
}

#[test]
fn dissolving_a_new_swarm_costs_no_majority() {
    let event = Event::parse("do: fail-command, status: 1");
    let fault = FaultPlan::At(HostId(0), "read the swarm membership", event);

    assert_passes(trial::trial(&Layout::PLAIN, Work::Install, fault));
}

#[test]
fn a_probe_that_overlaps_with_its_retry_leaves_nothing_behind() {
    let event = Event::parse("do: restart-sshd");
    let fault = FaultPlan::At(HostId(1), "probe repositories and registries", event);

    assert_passes(trial::trial(&Layout::PLAIN, Work::Install, fault));
}

/// With the delays of this site, the run kills the probe of `m2`, and quits while those of the other
/// managers still run.
#[test]
fn probes_that_outlive_a_second_ctrl_c_leave_nothing_behind() {
    let layout = Layout {
        seed: 558,
        order: [2, 0, 3, 1],
        machines: WITH_WINDOWS,
        uses_win_rm: true,
        ..Layout::PLAIN
    };
    let fault = FaultPlan::At(
        HostId(1),
        "probe repositories and registries",
        Event::Abort(2),
    );

    assert_passes(trial::trial(&layout, Work::Install, fault));
}

#[test]
fn a_lost_connection_leaves_no_container_of_the_installer() {
    let event = Event::parse("do: restart-sshd");
    let fault = FaultPlan::At(HostId(0), "ask the MKE installer for install", event);

    assert_passes(trial::trial(&Layout::PLAIN, Work::Install, fault));
}

#[test]
#[ignore = "slow"]
fn an_engine_that_stays_down_ends_the_wait_for_an_upgrade() {
    let event = Event::parse("do: kill-engine");
    let fault = FaultPlan::At(HostId(0), "follow", event);

    assert_passes(trial::trial(&OPEN_RC, Work::Release, fault));
}

#[test]
fn partial_install_does_not_block_the_next_install() {
    for point in ["stored", "deployed", "finished"] {
        let faults = BTreeMap::from([
            ("UCP_SIM_AT".to_owned(), point.to_owned()),
            ("UCP_SIM_FAIL".to_owned(), "no".to_owned()),
        ]);

        let (first, second) = block_on_simulated(async {
            let cluster = Layout::PLAIN.build();
            cluster.fleet.set_bootstrapper_faults(faults);
            let first = cluster.run(&["apply"], None).await.unwrap();
            cluster.fleet.set_bootstrapper_faults(BTreeMap::new());
            (first, cluster.run(&["apply"], None).await.unwrap())
        });

        assert_eq!(first.status, 1, "{point}: {}", first.printed);
        assert_eq!(second.status, 0, "{point}: {}", second.printed);
    }
}

/// Runs `reset` with a fault injected into one command, and asserts that it exits with `status`. A
/// second reset must then leave the hosts in the same state as a fault-free reset.
fn assert_reset_recovers(host: HostId, title: &str, trouble: &CommandFault, status: u8) {
    let reset = ["reset", "--force"];
    let (ran, expected) = block_on_simulated(reference(&reset, true));
    let number = ran.number_of(host, title);

    let (first, second, found) = block_on_simulated(async {
        let (cluster, _) = installed().await;
        cluster.fleet.forget_counts();
        cluster
            .fleet
            .schedule_command_fault(host, number, trouble.clone());
        let first = cluster.run(&reset, None).await.unwrap();
        cluster.fleet.forget_faults();
        let second = cluster.run(&reset, None).await.unwrap();
        tokio::time::sleep(Duration::from_secs(120)).await;
        let found = differences(&expected, &cluster.fleet.snapshots());
        (first, second, found)
    });

    assert_eq!(first.status, status, "{title}: {}", first.printed);
    assert_eq!(second.status, 0, "{title}: {}", second.printed);
    assert_eq!(found, Vec::<String>::new(), "{title}");
}

fn failure() -> CommandFault {
    CommandFault::Fail {
        status: 1,
        said: "no".to_owned(),
    }
}

#[test]
fn reset_resumes_after_failing_between_managers() {
    assert_reset_recovers(HostId(0), "docker swarm leave", &failure(), 1);
}

#[test]
fn reset_resumes_after_its_last_command_fails() {
    assert_reset_recovers(HostId(3), "tidy up", &failure(), 1);
}

#[test]
#[ignore = "slow"]
fn reset_survives_a_disconnect_during_engine_removal() {
    for title in [
        "remove the packages of the engine",
        "let systemd read its units again",
    ] {
        assert_reset_recovers(HostId(3), title, &CommandFault::LoseAfter, 0);
    }
}

#[test]
#[ignore = "slow"]
fn reset_survives_an_engine_restart_while_a_node_leaves() {
    for (host, title) in [
        (3, "docker swarm leave"),
        (3, "read the swarm membership"),
        (0, "docker swarm leave"),
        (0, "read the swarm membership"),
        (0, "docker rm --force ucp"),
        (1, "docker swarm leave"),
    ] {
        let reset = ["reset", "--force"];
        let (ran, _) = block_on_simulated(reference(&reset, true));
        let number = ran.number_of(HostId(host), title);

        let ran = block_on_simulated(async {
            let (cluster, _) = installed().await;
            cluster.fleet.forget_counts();
            let when = Trigger::Command(HostId(host), number);
            cluster
                .fleet
                .schedule_fault(HostId(host), when, Fault::KillEngine);
            cluster.run(&reset, None).await.unwrap()
        });

        assert_eq!(ran.status, 0, "{host} {title}: {}", ran.printed);
    }
}

#[test]
#[ignore = "slow"]
fn install_survives_a_dropped_connection() {
    let (ran, _) = block_on_simulated(reference(&["apply"], false));
    for (host, title) in [
        (0, "acquire the run lock"),
        (0, "docker rm --force ucp"),
        (0, "follow the MKE installer"),
        (0, "release the run lock"),
        (1, "join the swarm"),
        (3, "install packages"),
        (3, "write /var/lib/launchpad/owned.json"),
    ] {
        let number = ran.number_of(HostId(host), title);
        for trouble in [CommandFault::LoseBefore, CommandFault::LoseAfter] {
            let ran = block_on_simulated(async {
                let cluster = Layout::PLAIN.build();
                cluster
                    .fleet
                    .schedule_command_fault(HostId(host), number, trouble.clone());
                cluster.run(&["apply"], None).await.unwrap()
            });

            assert_eq!(ran.status, 0, "{title}, {trouble:?}: {}", ran.printed);
            assert!(
                !ran.printed.contains("could not be given back"),
                "{}",
                ran.printed
            );
        }
    }
}

#[test]
fn query_is_retried_if_its_response_is_lost() {
    let (ran, _) = block_on_simulated(reference(&["apply"], false));
    let number = ran.number_of(HostId(0), "read the swarm membership");

    let ran = block_on_simulated(async {
        let cluster = Layout::PLAIN.build();
        cluster
            .fleet
            .schedule_command_fault(HostId(0), number, CommandFault::LoseAfter);
        cluster.run(&["apply"], None).await.unwrap()
    });

    assert_eq!(ran.status, 0, "{}", ran.printed);
    assert!(ran.event_log.contains("look again"), "{}", ran.printed);
}

#[test]
fn lock_survives_a_short_network_outage() {
    let (ran, _) = block_on_simulated(reference(&["apply"], false));
    let number = ran.number_of(HostId(0), "renew the run lock");

    let ran = block_on_simulated(async {
        let cluster = Layout::PLAIN.build();
        let gap = Fault::Unplug(Some(Duration::from_secs(1)));
        let when = Trigger::Command(HostId(0), number);
        cluster.fleet.schedule_fault(HostId(0), when, gap);
        cluster.run(&["apply"], None).await.unwrap()
    });

    assert_eq!(ran.status, 0, "{}", ran.printed);
}

#[test]
fn ownership_record_survives_a_temporarily_full_disk() {
    let (ran, expected) = block_on_simulated(reference(&["apply"], false));
    let number = ran.number_of(HostId(0), "start the MKE installer");

    let found = block_on_simulated(async {
        let cluster = Layout::PLAIN.build();
        let full = Fault::FillDisk(Some(Duration::from_secs(400)));
        cluster
            .fleet
            .schedule_fault(HostId(0), Trigger::Command(HostId(0), number), full);
        cluster.run(&["apply"], None).await.unwrap();
        tokio::time::sleep(Duration::from_secs(600)).await;
        cluster.fleet.forget_faults();
        let second = cluster.run(&["apply"], None).await.unwrap();
        assert_eq!(second.status, 0, "{}", second.printed);
        tokio::time::sleep(Duration::from_secs(120)).await;
        let found = differences(&expected, &cluster.fleet.snapshots()).into_iter();
        found
            .filter(|line| line.contains("owned.json"))
            .collect::<Vec<String>>()
    });

    assert_eq!(found, Vec::<String>::new());
}

#[test]
fn lock_lost_in_a_reboot_is_reported() {
    let ran = block_on_simulated(async {
        let cluster = Layout::PLAIN.build();
        cluster.fleet.schedule_fault(
            HostId(0),
            Trigger::At(Duration::from_secs(60)),
            Fault::Reboot,
        );
        cluster.run(&["apply"], None).await.unwrap()
    });

    assert_eq!(ran.status, 1, "{}", ran.printed);
    let told = "10.77.1.1: the host has rebooted";
    assert!(ran.printed.contains(told), "{}", ran.printed);
}

#[test]
#[ignore = "slow"]
fn reattaching_to_a_killed_installer_does_not_block_the_next_install() {
    let has_stored_state = |world: &World| {
        let swarm = world.engines.swarms.first();
        swarm.is_some_and(|swarm| swarm.find_object(Kind::Config, "ucp-cluster-state").is_ok())
    };
    for (layout, event) in [
        (OPEN_RC, "host: m1, do: kill-engine"),
        (Layout::PLAIN, "host: m1, do: freeze, for: 55s"),
    ] {
        let fault = FaultPlan::When(has_stored_state, Event::parse(event));

        assert_passes(trial::trial(&layout, Work::Install, fault));
    }
}

#[test]
fn reset_removes_dependencies_after_an_interrupted_removal_of_packages() {
    let is_half_removed = |world: &World| {
        let has = |name| world.hosts[3].packages.get(name).is_some();
        !has("docker-ee") && has("cri-dockerd-ee")
    };
    let fault = FaultPlan::When(is_half_removed, Event::parse("host: w1, do: cut"));

    assert_passes(trial::trial(&Layout::PLAIN, Work::Reset, fault));
}

#[test]
#[ignore = "slow"]
fn recover_finishes_its_interrupted_restore() {
    let fault = FaultPlan::At(
        HostId(1),
        "remove the containers and volumes of MKE",
        Event::Abort(1),
    );

    assert_passes(recovery::trial(
        &Layout::PLAIN,
        Command::Recover,
        HostId(1),
        fault,
    ));
}

#[test]
#[ignore = "slow"]
fn recover_does_not_rely_on_the_health_check_alone() {
    let event = Event::parse("do: api-answers, path: /_ping, status: 200, for: 5m");
    let fault = FaultPlan::At(HostId(0), "docker swarm init", event);

    assert_passes(recovery::trial(
        &Layout::PLAIN,
        Command::Recover,
        HostId(0),
        fault,
    ));
}

#[test]
#[ignore = "slow"]
fn an_upgrade_that_was_killed_between_two_agents_succeeds_after_a_restore() {
    let has_second_agent =
        |world: &World| world.swarm(0).find_service("ucp-worker-agent-y").is_ok();
    let fault = || FaultPlan::When(has_second_agent, Event::parse("host: m1, do: kill-engine"));

    assert_passes(trial::trial(&Layout::PLAIN, Work::Release, fault()));
    assert_passes(crate::loops::hops::trial(&Layout::PLAIN, fault()));
}

/// OpenRC does not start a killed engine again.
#[test]
#[ignore = "slow"]
fn restore_starts_a_killed_engine() {
    let fault = FaultPlan::At(
        HostId(0),
        "remove the containers and volumes of MKE",
        Event::parse("do: kill-engine"),
    );

    assert_passes(recovery::trial(
        &OPEN_RC,
        Command::Restore,
        HostId(0),
        fault,
    ));
}

/// On Windows workers, MKE has services of other names.
#[test]
fn restore_replaces_the_agents_of_windows_workers() {
    let mut layout = Layout::PLAIN;
    layout.machines[3] = Machine::Windows;
    let fault = FaultPlan::At(HostId(0), "docker pull", Event::Abort(1));

    assert_passes(recovery::trial(
        &layout,
        Command::RestoreSwarm,
        HostId(0),
        fault,
    ));
}

#[test]
#[ignore = "slow"]
fn a_restored_swarm_without_a_leader_is_finished_after_recover() {
    let event = Event::parse("do: fail-command, status: 1");
    let fault = FaultPlan::At(HostId(0), "docker swarm init", event);

    assert_passes(recovery::trial(
        &Layout::PLAIN,
        Command::RestoreSwarm,
        HostId(0),
        fault,
    ));
}

#[test]
#[ignore = "slow"]
fn a_repeated_restore_removes_the_old_managers_from_the_restored_swarm() {
    let fault = FaultPlan::At(HostId(0), "remove a node from the swarm", Event::Abort(2));

    assert_passes(recovery::trial(
        &Layout::PLAIN,
        Command::RestoreSwarm,
        HostId(0),
        fault,
    ));
}

#[test]
#[ignore = "slow"]
fn a_repeated_restore_finishes_a_swarm_that_has_no_marker_yet() {
    let event = Event::parse("do: fail-command, status: 1");
    let fault = FaultPlan::At(HostId(0), "change nodes of the swarm", event);

    assert_passes(recovery::trial(
        &Layout::PLAIN,
        Command::RestoreSwarm,
        HostId(0),
        fault,
    ));
}

/// Such a swarm lists its old managers, as one that `restore --swarm` has not finished does.
#[test]
fn restore_backs_up_the_mke_of_a_swarm_that_was_forced_by_hand() {
    let backups = tempfile::tempdir().unwrap();
    let directory = format!("--backup-dir={}", backups.path().display());

    let ran = block_on_simulated(async {
        let (mut cluster, _) = installed().await;
        let words = ["backup", "--swarm", "--yes", &directory];
        let backup = cluster.run(&words, None).await.unwrap().printed;
        let file = backup.lines().find(|line| line.starts_with('/')).unwrap();
        for lost in [1, 2] {
            Harm::Forced.inflict(&cluster.fleet, HostId(lost)).await;
        }
        cluster.hosts.retain(|name, _| name.ends_with('1'));
        settle().await;
        let words = ["restore", file, "--swarm", "--yes", &directory];
        cluster.run(&words, None).await.unwrap()
    });

    assert_passes(trial::must_succeed(&ran));
    let is_backup = |event: &str| {
        event.contains(r#""event":"step-started""#) && event.contains("back-up-current-mke")
    };
    assert!(ran.event_log.lines().any(is_backup), "{}", ran.printed);
}

/// This seed removes the only manager with the installer image, so the plan cannot read the pods.
#[test]
#[ignore = "slow"]
fn an_old_crash_loop_is_recognised_after_the_plan() {
    assert_passes(crate::loops::changes::run(35));
}

/// This seed stops the leader. If the simulation starts the next task's program late, the loop looks stable.
#[test]
#[ignore = "slow"]
fn a_crash_loop_continues_after_an_election() {
    assert_passes(crate::loops::changes::run(72));
}

fn assert_passes(result: Result<(), String>) {
    result.unwrap_or_else(|why| panic!("{why}"));
}

#[test]
#[ignore = "slow"]
fn a_free_slot_is_not_used_while_an_evicted_pod_fails_on_a_changed_host() {
    dependencies::run(31048).map(drop).unwrap();
}

#[test]
#[ignore = "slow"]
fn a_replica_must_outlive_a_late_crash_on_any_node() {
    dependencies::run(31136).map(drop).unwrap();
}

#[test]
#[ignore = "slow"]
fn instant_failures_do_not_hide_a_late_crash() {
    dependencies::run(51094).map(drop).unwrap();
}
