//! Tests each rule of admission, and their precedence. In each row, w2 asks to go down.

use super::*;
use crate::workloads::decide::disruption::Outage;

const PAIR: &str = "w1+a, w2+b";
const STARTING: &str = "w1?d, w2+b";
const GATHERED: &str = "w2+a, w2+b";
const FAILING: &str = "w1?e w1!d, w2+b, w3+c";

/// The name of a rule, what has happened before, the observation, and the expected answer. In that
/// answer, `…` stands for "the service `web` has no ready replica on another node".
type Row = (&'static str, fn(&mut Trial), &'static str, &'static str);

#[test]
fn a_node_waits_for_what_has_not_returned() {
    #[rustfmt::skip]
    check(AdmissionScope::Records, &[
        ("nothing is open", |_| (), HEALTHY, "admitted"),
        ("a new replica", |run| run.has_settled = false, HEALTHY, "unsettled: the service `web` has only just started a replica"),
        ("an open entry", changed, "w1?d, w2+b, w3+c", "open: w1"),
        ("no replica here", changed, "w1?d, w3+c", "admitted"),
        ("no free slot", |run| { changed(run); run.slots = 1 }, "w1?d, w3+c", "open: w1"),
        ("another change needs no slot", |run| { run.change("w1", "other", HEALTHY); run.slots = 1 }, "w1?d, w3+c", "admitted"),
        ("unknown replicas", |run| { changed(run); run.unread.insert(Source::Swarm); }, "w1?d, w3+c", "open: w1"),
        ("the change fails elsewhere", changed, "w2?e w1!d, w3+c", "open: w1"),
        ("another change may help", |run| run.change("w1", "other", HEALTHY), "w2?e w1!d, w3+c", "admitted"),
        ("its own entry", |run| run.change("w2", "bad", HEALTHY), "w1+a, w2?d, w3+c", "admitted"),
        ("its own last replica", |run| run.change("w2", "bad", PAIR), "w1?d, w2+e", "open: w2"),
        ("a concurrent downtime", down, HEALTHY, "admitted"),
        ("it has failures", returned, FAILING, "queued: w1 is changed first"),
        ("it is not ready", |run| { returned(run); run.verdict(STARTING, 5); }, STARTING, "queued: w1 is changed first"),
        ("it is a repair", |run| { changed(run); down(run) }, HEALTHY, "queued: w1 is changed first"),
        ("the wait has failed", given_up, FAILING, "final: the service `web` has not returned on w1"),
        ("a drained node, and a spare", left_out, "w1.a, w2+b, w3+c", "admitted"),
        ("a drained node, and none", left_out, "w1.a, w2+b", "final: … while w1 is out of service"),
        ("the spare is down", |run| { left_out(run); run.take_down("w3", "bad", "w2+b, w3+c") }, "w1.a, w2+b, w3+c", "queued: … while w1 is out of service"),
        ("outages do not matter", |_| (), GATHERED, "admitted"),
    ]);
}

#[test]
fn a_node_causes_no_outage_that_the_plan_has_not_announced() {
    #[rustfmt::skip]
    check(AdmissionScope::All, &[
        ("a spare", |_| (), PAIR, "admitted"),
        ("a single replica", |_| (), "w2+a", "admitted"),
        ("gathered replicas move", |run| run.take_down("w1", "bad", "w1+a, w1+b"), "w3?c, w3?d", "queued: w1 is changed alone"),
        ("the spare is down", down, PAIR, "queued: …"),
        ("the other global task is down", |run| { run.kind = Kind::Global; down(run) }, PAIR, "queued: …"),
        ("the spare was lost", |_| (), STARTING, "recovering: …"),
        ("the spare is starting", |run| announce(run, Outage::IfIncomplete), STARTING, "starting: …"),
        ("no spare will come", |run| announce(run, Outage::IfIncomplete), "w1!a, w2+b", "admitted"),
        ("announced", |run| announce(run, Outage::Always), GATHERED, "admitted"),
        ("announced for a restart", |run| announce(run, Outage::WithoutDrain), GATHERED, "admitted"),
        ("but not for a drain", |run| { announce(run, Outage::WithoutDrain); drain_without_canary(run) }, GATHERED, "final: …, and the plan did not announce its outage"),
        ("a canary avoids it", |run| run.interruption = Interruption::Drain, GATHERED, "admitted"),
        ("overridden", |run| { changed(run); run.ledger.accept_down(&(w1(), web())) }, GATHERED, "admitted"),
        ("not announced", |_| (), GATHERED, "final: …, and the plan did not announce its outage"),
        ("two other nodes", down, HEALTHY, "admitted"),
        ("one other node", |run| { run.nodes = workers(3); down(run) }, HEALTHY, "queued: the service `web` needs two other nodes in service"),
        ("an election", |run| run.unreported = Some("w4".to_owned()), HEALTHY, "recovering: w4 has not reported to the leader of the swarm yet"),
    ]);
}

#[test]
fn records_precede_outages_and_an_override_leaves_the_temporary_obstacles() {
    #[rustfmt::skip]
    check(AdmissionScope::All, &[
        ("new replicas first", |run| { changed(run); run.has_settled = false }, GATHERED, "unsettled: the service `web` has only just started a replica"),
        ("then records", changed, GATHERED, "open: w1"),
        ("then outages, before crowding", |run| { run.nodes = workers(3); down(run) }, PAIR, "queued: …"),
    ]);
    #[rustfmt::skip]
    check(AdmissionScope::OtherNodes, &[
        ("a record", changed, HEALTHY, "open: w1"),
        ("a downtime", down, PAIR, "queued: …"),
        ("a refusal", given_up, FAILING, "admitted"),
    ]);
    check(
        AdmissionScope::Nothing,
        &[("a record", changed, HEALTHY, "admitted")],
    );
}

fn check(scope: AdmissionScope, rows: &[Row]) {
    for (rule, arrange, now, expected) in rows {
        let mut run = Trial::new(Kind::Replicated, restarting("any"));
        arrange(&mut run);

        let answer = run.ask("w2", now, scope);

        let expected = expected.replace(
            '…',
            "the service `web` has no ready replica on another node",
        );
        assert_eq!(answer, expected, "{rule}");
    }
}

fn w1() -> NodeId {
    NodeId::new("w1")
}

fn down(run: &mut Trial) {
    run.take_down("w1", "bad", HEALTHY);
}

fn returned(run: &mut Trial) {
    down(run);
    run.ledger.bring_back(&w1());
}

fn changed(run: &mut Trial) {
    run.change("w1", "bad", HEALTHY);
}

fn given_up(run: &mut Trial) {
    changed(run);
    run.verdict(FAILING, 5);
    run.ledger.mark_down(&(w1(), web()));
}

fn left_out(run: &mut Trial) {
    run.kind = Kind::Global;
    down(run);
    run.ledger.release(&w1());
    run.verdict("w1.a, w2+b", 5);
}

fn announce(run: &mut Trial, outage: Outage) {
    run.ledger.disruption.outages.insert(web(), outage);
}
