//! Fault injection.

use fake_mke::fault::RELEASE;
use fake_mke::log::Line;

use crate::fake_engine::FakeEngine;

#[test]
fn injected_failure_occurs_before_any_change() {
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
fn fault_can_be_injected_at_a_later_stage() {
    let mut engine = FakeEngine::manager();

    let run = engine.run("install --sim-fail broken --sim-at deployed", &[]);

    assert_eq!(run.fatal(), "broken");
    assert!(engine.view.service("ucp-agent").is_some());
}

#[test]
fn exit_faults_set_the_status_without_logging_an_error() {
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
fn sim_slow_delays_the_operation() {
    let run = FakeEngine::manager().run("install --sim-slow=10", &[]);

    assert_eq!(run.status, 0);
    assert!(run.took.as_secs() >= 60, "{:?}", run.took);
}

#[test]
fn sim_long_line_prints_a_line_over_64_kib() {
    let run = FakeEngine::manager().run("upgrade --id x --sim-long-line --sim-at started", &[]);

    let longest = run.lines.iter().map(|line| match line {
        Line::Log { message, .. } => message.len(),
        Line::Plain(text) | Line::Raw(text) => text.len(),
    });
    assert!(longest.max() > Some(64 << 10));
}

#[test]
fn invalid_fault_flags_are_rejected() {
    for line in [
        "install --sim-at=never",
        "install --sim-exit=many",
        "install --sim-slow=x",
    ] {
        assert_eq!(FakeEngine::manager().run(line, &[]).status, 1, "{line}");
    }
}
