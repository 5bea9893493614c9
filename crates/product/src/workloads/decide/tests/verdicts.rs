//! Tests the records and the verdicts on observations of one service, which starts on w1, w2 and w3.

use proptest::prelude::*;

use super::*;
use crate::workloads::model::{Controller, Label};

#[test]
fn each_observation_has_one_verdict() {
    use Verdict::*;
    let looping = "w1+a, w2+b, w3+c w3!x w3!y w3!z";
    let periodic = "w1+a w1.x w1.y w1.z";
    #[rustfmt::skip]
    let cases = [
        ("returned", "any", HEALTHY, "w1+d w1.a, w2+b, w3+c", 5, Back),
        ("only just ready", "any", HEALTHY, "w1+d w1.a, w2+b, w3+c", 4, Unstable),
        ("moved", "any", HEALTHY, "w2+d w1!a, w2+b, w3+c", 5, Back),
        ("starting", "any", HEALTHY, "w1?d w1.a, w2+b, w3+c", 5, Lacking),
        ("scaled down", "any", HEALTHY, "w2+d w1.a", 5, Back),
        ("stopped", "any", HEALTHY, "", 0, Removed),
        ("crashes", "any", HEALTHY, "w1?g w1!f w1!e w1!d, w2+b, w3+c", 5, Failing),
        ("exits with 0", "any", HEALTHY, "w1?g w1.f w1.e w1.d, w2+b, w3+c", 5, Failing),
        ("complete elsewhere", "any", HEALTHY, "w2+f w1!e w1!d, w2+b, w3+c", 99, Avoided),
        ("one accident", "any", HEALTHY, "w2+e w1!d w1!a, w2+b, w3+c", 5, Back),
        ("on probation", "any", HEALTHY, "w1+f w1!e w1!d, w2+b, w3+c", 29, Unstable),
        ("cured", "any", HEALTHY, "w1+f w1!e w1!d, w2+b, w3+c", 30, Back),
        ("old failures", "any", "w1+a w1!x w1!y", "w2+d w1!a w1!x w1!y", 5, Back),
        ("old loop", "any", looping, "w1+d w1.a, w2+b, w3?e w3!c", 5, Back),
        ("its sibling", "any", looping, "w1?d w1.a, w2+b, w3+c", 5, Lacking),
        ("periodic", "any", periodic, "w1?f w1.e w1.d w1.a", 0, Back),
        ("finished", "on-failure", "w1+a", "w1.d w1!a", 0, Back),
        ("a worker exits", "on-failure", HEALTHY, "w1.d w1!a, w2+b, w3+c", 5, Abandoned),
        ("ended by the run", "on-failure", "w1+a", "w1.a", 5, Abandoned),
    ];
    for (name, condition, before, after, seconds, expected) in cases {
        let mut trial = Trial::after(Kind::Replicated, restarting(condition), before);

        assert_eq!(trial.verdict(after, seconds), expected, "{name}");
    }
}

#[test]
fn an_unreadable_workload_is_not_a_removed_one() {
    let mut trial = Trial::ordinary();

    assert_eq!(
        trial.judge(&Observation(Err(Failure::new("timeout")))),
        Verdict::Unknown
    );
    assert_eq!(
        trial.judge(&Observation(Ok(Workloads::new()))),
        Verdict::Removed
    );
}

#[test]
fn a_drained_node_still_lacks_its_global_task() {
    let mut trial = Trial::after(Kind::Global, restarting("any"), HEALTHY);
    trial.ledger.statuses.take_down(&NodeId::new("w1"));

    assert_eq!(trial.verdict("w1.a, w2+b, w3+c", 99), Verdict::Away);
}

#[test]
fn a_server_never_finishes() {
    let mut published = restarting("on-failure");
    published["EndpointSpec"] = json!({ "Ports": [{}] });
    for (spec, has_health_check, may_finish) in [
        (restarting("any"), false, true),
        (restarting("none"), true, false),
        (published, false, false),
    ] {
        let now = Workload {
            has_health_check,
            ..service(&Kind::Replicated, &spec, "w1+a w1.x w1.y w1.z")
        };

        assert_eq!(
            Baseline::of(&now, TIMEOUT, false).may_finish,
            may_finish,
            "{spec}"
        );
    }
}

#[test]
fn failures_outlast_their_history_until_the_node_gets_another_change() {
    let mut trial = Trial::ordinary();
    // With `--task-history-limit 1`, only the ids show the failures.
    trial.observe("w1?d, w2+b, w3+c");
    trial.observe("w1?e, w2+b, w3+c");
    let moved = "w2+f, w2+b, w3+c";
    trial.observe(moved);
    trial.restart();

    trial.change("w1", "bad", moved);
    assert_eq!(trial.verdict(moved, 99), Verdict::Avoided);
    trial.change("w1", "good", moved);
    assert_eq!(trial.verdict(moved, 5), Verdict::Back);
}

#[test]
fn a_replica_that_moves_to_a_changed_node_and_fails_reopens_its_record() {
    for is_interrupted in [false, true] {
        let mut trial = Trial::ordinary();
        let emptied = "w2+d w1.a, w2+b, w3+c";
        assert_eq!(trial.verdict(emptied, 5), Verdict::Back);

        trial.change("w2", "bad", emptied);
        if is_interrupted {
            trial.restart();
        }

        assert_eq!(
            trial.verdict("w3+g w1!e w1.a, w1?f, w3+c", 5),
            Verdict::Lacking
        );
        assert_eq!(
            trial.verdict("w3+g w1!e, w3+h w1!f, w3+c", 5),
            Verdict::Avoided
        );
    }
}

#[test]
fn a_task_that_has_crashed_only_on_another_node_works() {
    for (slots, is_stable) in [
        ("w2+g w1!f w1!e w1!d", true),
        ("w2+g w2!f w2!e w2!d", false),
    ] {
        let mut trial = Trial::ordinary();

        trial
            .admit("w2", "other", slots, AdmissionScope::Nothing)
            .unwrap();
        let node = trial.ledger.statuses.downtimes().next().unwrap();

        assert_eq!(
            trial.ledger.has_stable_replica(node, &web()),
            is_stable,
            "{slots}"
        );
    }
}

#[test]
fn a_pod_of_a_daemon_set_that_becomes_unready_reopens_its_entry() {
    let node_ref = node_ref("w1");
    let pod = |slots| service(&Kind::DaemonSet, &restarting("any"), slots);
    let key = pod("w1+a").key();
    let entry = Entry::before_downtime(&pod("w1+a"), &node_ref, &Baseline::default()).unwrap();
    let mut ledger = Ledger::default();
    let node_entry = ledger.watch(&node_ref, &Workloads::new());
    node_entry
        .closed
        .insert(key.clone(), (entry, Instant::now()));

    for (slots, open) in [("w1+b", 0), ("w1?b", 1)] {
        ledger.observe(
            &mut [(key.clone(), pod(slots))].into(),
            Some(&node_ref.swarm_id),
            Instant::now(),
        );

        assert_eq!(ledger.open().count(), open, "{slots}");
    }
}

#[test]
fn crashes_count_for_the_pods_of_an_add_on_but_not_for_those_of_mke_itself() {
    let kind = Kind::Pods(Controller {
        namespace: "ingress".to_owned(),
        label: Label::Neither,
        has_size: true,
        owner: None,
        other_hashes: [].into(),
    });
    for (is_add_on, failures) in [(true, 1), (false, 0)] {
        let mut trial = Trial::after(kind.clone(), restarting("any"), HEALTHY);
        let pods = Workload {
            is_vendor: true,
            is_add_on,
            ..service(&kind, &trial.spec, "w1?e w1!d, w2+b, w3+c")
        };
        let key = pods.key();

        trial
            .ledger
            .observe(&mut [(key.clone(), pods)].into(), None, trial.time);

        let entry = trial.ledger.entry(&NodeId::new("w1"), &key).unwrap();
        assert_eq!(entry.failures(), failures);
    }
}

#[test]
fn a_record_of_release_0_4_0_keeps_protecting() {
    let label = r#"{"is_partial":false,"kubernetes_name":null,"workloads":{
        "q3x8k0v1m2zt":{"kind":"replicated","name":"web","ready":3,"replicas":["a"]}}}"#;
    let mut trial = Trial::ordinary();
    trial.ledger = Ledger::default();

    trial.ledger.adopt(&NodeId::new("w1"), Record::parse(label));

    assert_eq!(
        trial.verdict("w1?g w1.f w1.e w1.d, w2+b, w3+c", 5),
        Verdict::Failing
    );
}

#[test]
fn a_run_that_ends_before_the_change_leaves_its_node_unchanged() {
    let node = NodeId::new("w1");
    for interruption in [Interruption::Drain, Interruption::Eviction] {
        for is_changed in [false, true] {
            let mut trial = Trial::new(Kind::Replicated, restarting("any"));
            trial.interruption = interruption;
            trial
                .admit("w1", "bad", HEALTHY, AdmissionScope::Nothing)
                .unwrap();
            trial.ledger.open_record(&node);
            if is_changed {
                trial.ledger.mark_changed(&node);
            }

            trial.restart();

            assert_eq!(trial.ledger.has_change(&node), is_changed);
        }
    }
}

proptest! {
    /// Each step ends the task of the first slot, and starts another one. The swarm keeps four ended tasks.
    #[test]
    fn continuing_from_the_label_changes_no_verdict_of_an_open_record(
        condition in "any|on-failure",
        history in "( w1[!.]x w1[!.]y( w1\\.z)?)?",
        sibling in "( w3!u w3!v w3!w)?",
        steps in prop::collection::vec(("[!.]", "w[12]", "[+?]", 5..12_u64, any::<bool>()), 1..12),
    ) {
        let slots = |first: &str| format!("{first}, w2+b, w3+c{sibling}");
        let mut tasks = Vec::from_iter(format!("w1+a{history}").split(' ').map(str::to_owned));
        let start = || Trial::after(Kind::Replicated, restarting(&condition), &slots(&tasks.join(" ")));
        let mut whole = start();
        let mut split = start();

        for (number, (end, node, state, seconds, is_split)) in steps.into_iter().enumerate() {
            tasks[0].replace_range(2..3, &end);
            tasks.insert(0, format!("{node}{state}{number}"));
            tasks.truncate(5);
            if is_split {
                split.restart();
            }
            let now = slots(&tasks.join(" "));
            let verdict = whole.verdict(&now, seconds);

            prop_assert_eq!(split.verdict(&now, seconds), verdict, "{}", now);
            if verdict.is_closed() {
                break;
            }
        }
    }
}
