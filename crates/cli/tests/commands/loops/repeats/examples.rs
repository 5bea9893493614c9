//! Fixed trials: those that have found a fault, and those that the judge must notice.

use super::{Action, COMMAND, Change, DRAIN, HOSTS, IN_PAIRS, REBOOT, RESTART, SKIPPING, Trial};
use crate::harness::trace::Series;
use crate::site::Site;
use crate::site::fragile::{Failure, Fragile, Shape};

impl Trial {
    /// A setting breaks a global service, and the operator repeats the run.
    fn example() -> Self {
        Self {
            workers: 3,
            workload: Fragile {
                shape: Shape::Global,
                failure: Failure::Exit(1),
            },
            rollout: RESTART,
            change: Change::Breaking,
            interruption: (0, 0),
            actions: vec![Action::Repeat; 2],
            cures: false,
        }
    }

    /// A drain moves a pod to a host that a command has broken, and the operator undoes the change.
    fn moved_pod() -> Self {
        Self {
            workers: 4,
            workload: Fragile {
                shape: Shape::StatefulSet,
                failure: Failure::Exit(0),
            },
            rollout: COMMAND,
            cures: true,
            ..Self::example()
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_roll_that_is_resumed_while_mke_starts_announces_the_outages_of_pods() {
    let trial = Trial {
        workers: 2,
        rollout: REBOOT,
        change: Change::Harmless,
        // The only manager is booting.
        interruption: (35, 2),
        actions: vec![Action::Paste(0)],
        ..Trial::example()
    };

    trial.run().unwrap();
}

#[test]
#[ignore = "slow"]
fn a_drained_node_that_rejoins_during_its_hook_must_still_return_to_service() {
    let trial = Trial {
        workers: 2,
        workload: Fragile {
            shape: Shape::DaemonSet,
            failure: Failure::Exit(1),
        },
        rollout: REBOOT,
        // The first worker is booting.
        interruption: (78, 2),
        actions: vec![Action::Repeat],
        ..Trial::example()
    };

    trial.run().unwrap();
}

#[test]
fn the_judge_notices_a_repetition_that_has_forgotten_the_first_run() {
    let forget = "for node in w1 w2 w3; do docker node update --label-rm com.mirantis.launchpad.downtime $node; done; true";
    let trial = Trial {
        // Its tasks end as `complete`, like those of a job.
        workload: Fragile {
            shape: Shape::Global,
            failure: Failure::Indirect,
        },
        actions: vec![Action::Tamper(forget)],
        ..Trial::example()
    };

    let why = trial.run().unwrap_err();

    assert!(why.contains("`fragile` loses its replica on w"), "{why}");
}

#[tokio::test(start_paused = true)]
async fn the_judge_notices_a_failure_for_a_workload_that_was_already_down() {
    let site = Site::in_use(&HOSTS[..4], &[]).await;
    // A damaged record makes the run wait for every incomplete workload.
    site.on(
        "m1",
        "docker node update --label-add com.mirantis.launchpad.downtime=x w1",
    )
    .await;

    let ran = Series::new(&site.fleet, site.config())
        .run(&["apply", "--drain-timeout", "10s"], None)
        .await;

    let why = ran.map(|ran| ran.printed).unwrap_err();
    assert!(why.contains("looping`, which no run has harmed"), "{why}");
}

#[test]
#[ignore = "slow"]
fn a_run_ends_if_it_skips_the_host_that_goes_first() {
    let trial = Trial {
        rollout: SKIPPING,
        interruption: (13, 2),
        ..Trial::example()
    };

    assert_eq!(trial.run(), Ok(()));
}

#[test]
#[ignore = "slow"]
fn a_crash_loop_stays_exempt_after_an_interrupted_run_has_evicted_its_pod() {
    let trial = Trial {
        rollout: DRAIN,
        change: Change::Harmless,
        interruption: (5, 1),
        ..Trial::example()
    };

    assert_eq!(trial.run(), Ok(()));
}

#[test]
#[ignore = "slow"]
fn the_operator_deploys_again_after_quitting_during_the_reboot_of_the_manager() {
    let trial = Trial {
        workers: 4,
        workload: Fragile {
            shape: Shape::Replicated,
            failure: Failure::Unhealthy,
        },
        rollout: REBOOT,
        change: Change::Harmless,
        interruption: (21, 2),
        actions: vec![Action::DeployAgain],
        cures: false,
    };

    assert_eq!(trial.run(), Ok(()));
}

#[test]
#[ignore = "slow"]
fn a_free_slot_is_not_used_while_a_replica_is_unready_on_a_changed_host() {
    for shape in [Shape::DaemonSet, Shape::Deployment, Shape::Container] {
        let trial = Trial {
            workload: Fragile {
                shape,
                failure: Failure::Unhealthy,
            },
            rollout: IN_PAIRS,
            actions: Vec::new(),
            ..Trial::example()
        };

        assert_eq!(trial.run(), Ok(()));
    }
}

#[test]
#[ignore = "slow"]
fn a_repetition_spares_the_node_to_which_the_replicas_are_returning() {
    for failure in [Failure::Exit(0), Failure::LateCrash] {
        let trial = Trial {
            workers: 2,
            workload: Fragile {
                shape: Shape::Replicated,
                failure,
            },
            rollout: DRAIN,
            cures: true,
            ..Trial::example()
        };

        assert_eq!(trial.run(), Ok(()));
    }
}

#[test]
#[ignore = "slow"]
fn pending_hooks_do_not_block_the_cure_of_the_host_to_which_a_pod_has_moved() {
    for (workers, failure, rollout, interruption) in [
        (4, Failure::Exit(0), DRAIN, (0, 0)),
        (4, Failure::Unhealthy, DRAIN, (0, 0)),
        (2, Failure::Exit(0), COMMAND, (53, 2)),
    ] {
        let trial = Trial {
            workers,
            workload: Fragile {
                shape: Shape::StatefulSet,
                failure,
            },
            rollout,
            interruption,
            cures: true,
            ..Trial::example()
        };

        assert_eq!(trial.run(), Ok(()));
    }
}

#[test]
#[ignore = "slow"]
fn a_container_that_fails_just_after_ctrl_c_stops_the_next_run() {
    for (workers, failure, rollout, second) in [
        (4, Failure::Indirect, COMMAND, 33),
        (3, Failure::LateCrash, IN_PAIRS, 26),
    ] {
        let trial = Trial {
            workers,
            workload: Fragile {
                shape: Shape::Container,
                failure,
            },
            rollout,
            interruption: (second, 1),
            ..Trial::example()
        };

        assert_eq!(trial.run(), Ok(()));
    }
}

#[test]
#[ignore = "slow"]
fn a_container_that_has_crashed_unseen_since_the_reboot_stops_the_run() {
    let trial = Trial {
        workload: Fragile {
            shape: Shape::Container,
            failure: Failure::LateCrash,
        },
        rollout: REBOOT,
        actions: Vec::new(),
        ..Trial::example()
    };

    assert_eq!(trial.run(), Ok(()));
}

#[test]
#[ignore = "slow"]
fn the_cure_follows_a_pod_to_a_host_with_another_name_in_kubernetes() {
    for rollout in [DRAIN, COMMAND] {
        let trial = Trial {
            rollout,
            actions: vec![Action::RenameHosts],
            ..Trial::moved_pod()
        };

        assert_eq!(trial.run(), Ok(()));
    }
}

#[test]
#[ignore = "slow"]
fn the_cure_continues_with_the_broken_host_to_which_it_has_moved_a_pod() {
    let trial = Trial {
        rollout: (COMMAND.0, SKIPPING.1),
        ..Trial::moved_pod()
    };

    assert_eq!(trial.run(), Ok(()));
}

#[test]
#[ignore = "slow"]
fn a_corrected_script_cures_pods_under_the_same_command_line() {
    let trial = Trial {
        change: Change::Scripted,
        ..Trial::moved_pod()
    };

    assert_eq!(trial.run(), Ok(()));
}
