//! Fault injection.

use fake_mke::fault::RELEASE;
use fake_mke::log::Line;

use crate::fake_engine::FakeEngine;

#[test]
fn an_operation_fails_as_asked_before_it_changes_anything() {
    for (line, environment) in [
        ("install --sim-fail=broken", &[][..]),
        ("install", &[("UCP_SIM_FAIL", "broken")][..]),
    ] {
        let run = FakeEngine::manager().run(line, environment);

        assert_eq!((run.status, run.fatal()), (1, "broken"));
        assert_eq!(run.actions, []);
    }
}

#[test]
fn a_fault_can_come_later() {
    let mut engine = FakeEngine::manager();

    let run = engine.run("install --sim-fail broken --sim-at deployed", &[]);

    assert_eq!(run.fatal(), "broken");
    assert!(engine.view.service("ucp-agent").is_some());
}

#[test]
fn only_the_status_may_tell() {
    let run = FakeEngine::manager().run("install --sim-exit=3", &[]);
    assert_eq!(run.status, 3);
    assert!(
        !run.lines
            .iter()
            .any(|line| format!("{line:?}").contains("Fatal"))
    );

    let run = FakeEngine::manager().run("images --list --sim-die --sim-at=started", &[]);
    assert_eq!((run.status, run.lines.len()), (137, 0));
}

#[test]
fn a_held_operation_waits_for_its_release() {
    let mut engine = FakeEngine::manager();

    let run = engine.rounds("install --sim-hold", 500);
    assert!(run.says("Held"), "{run:?}");
    assert_eq!(run.actions, []);

    engine.view.volumes.push(RELEASE.to_owned());
    assert_eq!(engine.run("install --sim-hold", &[]).status, 0);
}

#[test]
fn an_operation_can_be_slow() {
    let run = FakeEngine::manager().run("install --sim-slow=10", &[]);

    assert_eq!(run.status, 0);
    assert!(run.took.as_secs() >= 60, "{:?}", run.took);
}

#[test]
fn a_line_can_be_long() {
    let run = FakeEngine::manager().run("upgrade --id x --sim-long-line --sim-at started", &[]);

    let longest = run.lines.iter().map(|line| match line {
        Line::Log { message, .. } => message.len(),
        Line::Plain(text) | Line::Raw(text) => text.len(),
    });
    assert!(longest.max() > Some(64 << 10));
}

#[test]
fn a_fault_that_makes_no_sense_is_refused() {
    for line in [
        "install --sim-at=never",
        "install --sim-exit=many",
        "install --sim-slow=x",
    ] {
        assert_eq!(FakeEngine::manager().run(line, &[]).status, 1, "{line}");
    }
}
