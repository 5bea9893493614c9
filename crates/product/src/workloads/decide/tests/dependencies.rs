//! Tests inconclusive failures, proofs and safe places. `web` needs `db`, which runs on w1.

use super::*;
use crate::workloads::decide::moves::{Moves, Progress};
use crate::workloads::decide::proof::Trust;
use crate::workloads::decide::shortfall::{Doubt, failure};

const BEFORE: &str = "db=w1+x; w1+a, w2+b, w3+c";

/// `web` has failed on w1, and has moved to w2.
const MOVED: &str = "db=w1+y; w2+f w1!e w1!d, w2+b, w3+c";
const GATHERED: &str = "db=w1+y; w2+f w1!e w1!d, w2+b, w2+c";

/// w2 was changed, too, and has new replicas.
const RESTARTED: &str = "db=w1+y; w2+g, w2+h, w3+c";

#[test]
fn failures_are_inconclusive_only_during_the_outage_of_another_workload() {
    use Verdict::*;
    #[rustfmt::skip]
    let cases = [
        ("its last replica", BEFORE, MOVED, Back),
        ("a spare elsewhere", "db=w1+x, w3+z; w1+a, w2+b, w3+c", MOVED, Avoided),
        ("on another node", "db=w3+x; w1+a, w2+b, w3+c", MOVED, Avoided),
        ("its own outage", "w1+a", "w2+f w1!e w1!d", Avoided),
        ("rejected tasks", BEFORE, "db=w1+y; w2+f w1#e w1#d, w2+b, w3+c", Avoided),
        ("not complete", BEFORE, "db=w1+y; w2?f w1!e w1!d, w2+b, w3+c", Lacking),
    ];
    for (name, before, after, expected) in cases {
        let mut run = Trial::after(Kind::Replicated, restarting("any"), before);

        assert_eq!(run.verdict(after, 5), expected, "{name}");
    }
}

#[test]
fn a_database_without_a_health_check_may_be_starting_for_two_minutes() {
    for (pause, open) in [(100, 0), (120, 1)] {
        let mut run = Trial::after(Kind::Replicated, restarting("any"), "db=w1+x; w2+b, w3+c");
        hold(&mut run, "db=w1+y; w2+b, w3+c", 5);
        run.time += Duration::from_secs(pause);

        run.change("w2", "bad", "db=w1+y; w2+b, w3+c");

        assert_eq!(
            hold(&mut run, "db=w1+y; w3+f w2!e w2!d, w3+c", 5),
            open,
            "{pause}"
        );
    }
}

#[test]
fn a_replica_that_lasts_a_minute_with_the_same_change_is_a_proof() {
    for (digest, now, seconds, open, is_proven) in [
        ("bad", RESTARTED, 59, 1, false),
        ("bad", RESTARTED, 60, 0, true),
        ("other", RESTARTED, 60, 0, false),
        // These tasks have survived the change of w2.
        ("bad", MOVED, 60, 0, false),
    ] {
        let mut run = in_doubt();
        run.change("w2", digest, MOVED);

        assert_eq!(hold(&mut run, now, seconds), open, "{digest} {now}");
        assert_eq!(!run.ledger.has_doubts(), is_proven, "{digest} {now}");
    }
}

#[test]
fn a_proof_that_fails_is_withdrawn() {
    let mut run = in_doubt();
    run.change("w2", "bad", MOVED);
    hold(&mut run, RESTARTED, 60);

    run.observe("db=w1+y; w3+i w2!g, w3+j w2!h, w3+c");

    assert!(run.ledger.has_doubts());
}

#[test]
fn one_failure_with_the_same_change_during_another_downtime_is_a_second_doubt() {
    use Trust::*;
    #[rustfmt::skip]
    let cases = [
        ("on the same node", None, "w2+h w1!g", DoubtedTwice),
        ("with the same change", Some("bad"), "w2+h w4!g", DoubtedTwice),
        ("with another change", Some("other"), "w2+h w4!g", DoubtedOnce),
        ("on an unchanged node", None, "w2+h w4!g", DoubtedOnce),
        ("followed by a proof", None, "w1+h w1!g", Trusted),
    ];
    for (name, change_of_w4, replica, expected) in cases {
        let mut run = in_doubt();
        if let Some(digest) = change_of_w4 {
            run.change("w4", digest, MOVED);
        }
        run.take_down("w3", "bad", MOVED);
        let now = format!("db=w1+y; w2+f, w2+b, {replica}");

        hold(&mut run, &now, 60);
        run.restart();

        let services = run.observe(&now);
        assert_eq!(run.ledger.trust(&services[&web()]), expected, "{name}");
    }
}

#[test]
fn a_later_run_keeps_the_doubt_until_a_test_or_another_change_settles_it() {
    let tested = "db=w1+y; w1+g w1!e w1!d, w2+b, w3+c";
    let failed = "db=w1+y; w2+i w1!h w1!g, w2+b, w3+c";
    for (change, now, open, has_doubts) in [
        (None, MOVED, 0, true),
        (None, tested, 0, false),
        (None, failed, 1, true),
        (Some("bad"), MOVED, 0, true),
        (Some("good"), MOVED, 0, false),
    ] {
        let mut run = in_doubt();
        run.restart();
        if let Some(digest) = change {
            run.change("w1", digest, now);
        }

        assert_eq!(hold(&mut run, now, 60), open, "{change:?} {now}");
        assert_eq!(run.ledger.has_doubts(), has_doubts, "{change:?} {now}");
    }
}

#[test]
fn an_unproven_service_keeps_a_safe_place_and_changes_one_node_at_a_time() {
    type Row = (
        &'static str,
        fn(&mut Trial),
        &'static str,
        &'static str,
        &'static str,
    );
    let second_outage = |run: &mut Trial| {
        run.change("w3", "bad", &format!("queue=w3+q; {MOVED}"));
        hold(run, "queue=w3+r; db=w1+y; w2+f, w2+b, w4+i w3!h w3!g", 5);
    };
    #[rustfmt::skip]
    let rows: [Row; 12] = [
        ("a replica elsewhere", |_| (), "w2", MOVED, "admitted"),
        ("no safe place", |_| (), "w2", GATHERED, "final: no other node"),
        ("replicas on their way back", |run| run.interruption = Interruption::Drain, "w2", "db=w1+y; w2?f", "final: no other node"),
        ("an unchanged node", |run| plan(run, "w4"), "w2", GATHERED, "admitted"),
        ("changed by an earlier run", |run| { run.restart(); run.ledger.disruption.changes.insert("w1".to_owned(), "bad".to_owned()); plan(run, "w1") }, "w2", GATHERED, "final: no other node"),
        ("a drain would stop all", |run| { plan(run, "w4"); drain_without_canary(run) }, "w2", GATHERED, "final: no other node"),
        ("a canary tests it", |run| run.interruption = Interruption::Drain, "w2", GATHERED, "admitted"),
        ("another downtime", |run| run.take_down("w4", "bad", MOVED), "w2", MOVED, "queued: w4 is changed alone"),
        ("a proof is under way", |_| (), "w2", "db=w1+y; w1+g, w2+b, w3+c", "recovering: the service `web` has not stayed ready for 60 s"),
        ("a second downtime", second_outage, "w2", "db=w1+y; w2+f, w2+b, w4+i", "final: replicas have failed during the maintenance of two hosts"),
        ("the test goes first", |run| { plan(run, "w3"); run.has_settled = false }, "w4", MOVED, "unsettled: w3 is changed first"),
        ("the same node again", second_outage, "w1", "db=w1+y; w2+f, w2+b, w4+i", "admitted"),
    ];
    for (rule, arrange, node, now, expected) in rows {
        let mut run = in_doubt();
        arrange(&mut run);
        run.ledger.disruption.may_gather.insert(web());

        run.observe(now);
        run.time += Duration::from_secs(5);

        let answer = run.ask(node, now, AdmissionScope::All);

        assert!(answer.starts_with(expected), "{rule}: {answer}");
    }
}

#[test]
fn the_next_test_avoids_the_node_of_the_database() {
    let mut run = in_doubt();
    for node in ["w4", "w2", "w3"] {
        plan(&mut run, node);
    }
    for (database, next) in [("w1", "w2"), ("w2", "w3")] {
        let services = run.observe(&format!("db={database}+y; w2+f, w2+b, w3+c"));

        assert_eq!(run.ledger.next_test(&services), Some(&NodeId::new(next)));
    }
}

#[test]
fn a_drain_stops_waiting_for_the_client_of_a_pinned_database_only_with_a_safe_place() {
    for (has_safe_place, now, seconds, expected) in [
        (true, "db=w1.x; w2?f w2!e w2!d", 5, "done"),
        (true, "db=w1.x; w2?c", 99, "waiting"),
        (true, "db=w1.x; w2?f w2#e w2#d", 60, "failed"),
        (false, "db=w1.x; w2?f w2!e w2!d", 59, "waiting"),
        (false, "db=w1.x; w2?f w2!e w2!d", 60, "failed"),
        (true, "db=w3+y; w2?f w2!e w2!d", 179, "waiting"),
        (true, "db=w3+y; w2?f w2!e w2!d", 180, "failed"),
    ] {
        let mut run = Trial::new(Kind::Replicated, restarting("any"));
        run.ledger.timeout = Duration::from_mins(10);
        if has_safe_place {
            plan(&mut run, "w2");
        }
        run.take_down("w1", "bad", "db=w1+x; w1+a");
        let mut moves = Moves::begin(&run.ledger, &NodeId::new("w1"), run.time).unwrap();
        let mut judge = |now: &str, seconds| {
            run.time += Duration::from_secs(seconds);
            let seen = run.observe(now);
            match moves.judge(
                &mut run.ledger,
                &Observation(Ok(seen.clone())),
                &seen,
                run.time,
            ) {
                Progress::Done => "done",
                Progress::Waiting(_) => "waiting",
                Progress::Failed(_) => "failed",
            }
        };
        judge("db=w1.x; w2?c", 0);
        judge(now, 0);
        judge(now, 5);

        assert_eq!(judge(now, seconds), expected, "{now} after {seconds} s");
    }
}

#[test]
fn a_drain_fails_after_a_second_doubt_although_the_service_is_complete() {
    let mut run = in_doubt();
    run.ledger.timeout = Duration::from_mins(10);
    run.take_down("w3", "bad", MOVED);
    let mut moves = Moves::begin(&run.ledger, &NodeId::new("w3"), run.time).unwrap();

    let progress = [0, 60, 120].map(|seconds| {
        run.time += Duration::from_secs(seconds);
        let seen = run.observe("db=w1+y; w2+f, w2+b, w2+h w1!g");
        let evidence = Observation(Ok(seen.clone()));
        moves.judge(&mut run.ledger, &evidence, &seen, run.time)
    });

    let [_, Progress::Waiting(waiting), Progress::Failed(failed)] = progress else {
        panic!("the drain must wait for a proof, and then fail");
    };
    for findings in [waiting, failed] {
        let text = &findings[0].1.shortfall.text;
        assert!(text.starts_with("launchpad cannot tell"), "{text}");
    }
}

#[test]
fn an_inconclusive_entry_stays_open_while_its_replica_fails_on_another_changed_node() {
    let mut run = Trial::after(Kind::Replicated, restarting("any"), "db=w1+x; w1+a");
    run.change("w2", "bad", "db=w1?y; w1?d");

    let verdict = run.verdict("db=w1?y; w2?g w2!f w1!e w1!d", 5);

    assert_eq!(verdict, Verdict::Lacking);
}

#[test]
fn no_free_slot_is_used_while_a_client_fails_on_any_node() {
    let mut run = Trial::new(Kind::Replicated, restarting("any"));
    run.take_down("w1", "bad", BEFORE);

    let answer = run.ask("w2", "db=w1.x; w4?e w4!d, w2+b, w3+c", AdmissionScope::All);

    assert_eq!(answer, "queued: w1 is changed first");
}

#[test]
fn the_suggested_test_names_only_hosts_that_have_the_change() {
    let now = service(&Kind::Replicated, &restarting("any"), HEALTHY);
    for (changed, expected) in [
        (&["w1", "w3"][..], "w1"),
        (&["w3"], "w3"),
        (&[], "w1 or w2"),
    ] {
        let doubt = Doubt {
            failed_on: ["w1", "w2"].map(str::to_owned).into(),
            missed: ["db"].into(),
            changed: changed.iter().copied().collect(),
        };

        let hint = failure("stop", &[doubt.about(&now)]).hint.unwrap();

        assert!(hint.contains(&format!("ready on {expected},")), "{hint}");
    }
}

pub(super) fn in_doubt() -> Trial {
    let mut run = Trial::after(Kind::Replicated, restarting("any"), BEFORE);
    run.ledger.listed = workers(4);
    assert_eq!(hold(&mut run, MOVED, 5), 0);
    run
}

/// Lets the run change a node later.
pub(super) fn plan(run: &mut Trial, node: &str) {
    let disruption = &mut run.ledger.disruption;
    disruption
        .upcoming
        .push((NodeId::new(node), Interruption::Restart));
    disruption
        .fallbacks
        .entry(web())
        .or_default()
        .push(NodeId::new(node));
}

/// Returns the number of open entries, after an observation has held for some seconds.
fn hold(run: &mut Trial, now: &str, seconds: u64) -> usize {
    run.observe(now);
    run.time += Duration::from_secs(seconds);
    let seen = Observation(Ok(run.observe(now)));
    let ids = run.ledger.select(|_, _, _| true);
    run.ledger.judge(&ids, &seen, run.time).len()
}
