//! Tests the verdict on a canary that has left w2.

use super::dependencies::{in_doubt, plan};
use super::*;
use crate::workloads::decide::canary::Canaries;
use crate::workloads::decide::disruption::Outage;
use crate::workloads::decide::moves::Progress;

/// The replacement has no node.
const NO_ROOM: &str = "--?n, w2+q";

#[test]
fn a_drain_follows_only_a_canary_that_works_or_an_announced_outage() {
    type Row = (
        &'static str,
        fn(&mut Trial),
        &'static str,
        u64,
        &'static str,
    );
    fn announce(run: &mut Trial) {
        run.ledger.disruption.outages.insert(web(), Outage::Always);
    }
    #[rustfmt::skip]
    let rows: [Row; 10] = [
        ("an unchanged node", |run| plan(run, "w3"), "w3+n w2.p, w2+q", 5, "done"),
        ("any other node", |_| (), "w1+n w2.p, w2+q", 59, "waiting"),
        ("a proof", |_| (), "w1+n w2!p, w2+q", 60, "done"),
        ("a slow start", |_| (), "w1?n w2.p, w2+q", 59, "waiting"),
        ("the timeout", |_| (), "w1?n w2.p, w2+q", 70, "failed: the service `web` has 1 of 2"),
        ("a broken node", |run| run.change("w1", "bad", "w2+p, w2+q"), "w3+n w1!m w1!l, w2+q", 60, "failed: the service `web` is complete"),
        ("a proof ends the doubt", |run| *run = in_doubt(), "w1+n w2.p, w2+q", 60, "done"),
        ("no room", |_| (), NO_ROOM, 5, "failed: the service `web` has 1 of 2 replicas ready: no suitable node"),
        ("no room, as announced", announce, NO_ROOM, 5, "done"),
        ("no room, and in doubt", |run| { *run = in_doubt(); announce(run) }, NO_ROOM, 5, "failed: launchpad cannot tell"),
    ];
    for (rule, arrange, now, seconds, expected) in rows {
        let mut run = Trial::new(Kind::Replicated, restarting("any"));
        arrange(&mut run);
        run.interruption = Interruption::Drain;
        run.admit("w2", "bad", "w2+p, w2+q", AdmissionScope::Nothing)
            .unwrap();
        run.ledger.open_record(&NodeId::new("w2"));
        let mut canaries = Canaries::of(&run.ledger, &NodeId::new("w2")).unwrap();
        judge(&mut run, &mut canaries, now);
        run.time += Duration::from_secs(seconds);

        let verdict = judge(&mut run, &mut canaries, now);

        assert!(verdict.starts_with(expected), "{rule}: {verdict}");
    }
}

fn judge(run: &mut Trial, canaries: &mut Canaries, now: &str) -> String {
    let mut seen = run.observe(now);
    if now == NO_ROOM {
        let service = seen.get_mut(&web()).unwrap();
        service.slots.get_mut("0").unwrap().node.clear();
        service.problem = Some("no suitable node".to_owned());
    }
    match canaries.judge(
        &mut run.ledger,
        &Observation(Ok(seen.clone())),
        &seen,
        run.time,
    ) {
        Progress::Done => "done".to_owned(),
        Progress::Waiting(_) => "waiting".to_owned(),
        Progress::Failed(findings) => format!("failed: {}", findings[0].1.shortfall),
    }
}
