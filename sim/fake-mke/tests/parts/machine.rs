//! Stepping the state machine of an operation.

use std::time::Duration;

use fake_mke::command::{Command, ProcessContext, Seed};
use fake_mke::engine::Reply;
use fake_mke::flags::Environment;
use fake_mke::log::Format;
use fake_mke::machine::Machine;
use fake_mke::mailbox::{Input, Next};

fn machine(line: &str) -> Machine {
    let words: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
    let command = Command::parse(&words, &Environment::default()).unwrap();
    let world = ProcessContext {
        image: "mirantis/ucp:3.8.8".to_owned(),
        environment: Environment::default(),
        seed: Seed([1; 32]),
    };
    Machine::new(command, world)
}

#[test]
fn stepping_a_finished_machine_exits_with_70() {
    let mut machine = machine("images --list");

    let first = machine.step(Duration::ZERO, Input::Start);
    assert!(matches!(first.next, Next::Exit(0)), "{first:?}");
    let second = machine.step(Duration::ZERO, Input::Start);
    assert!(matches!(second.next, Next::Exit(70)), "{second:?}");
}

#[test]
fn unexpected_reply_is_an_error() {
    let mut machine = machine("id");

    machine.step(Duration::ZERO, Input::Start);
    let step = machine.step(Duration::ZERO, Input::Done(Reply::Done));

    assert!(matches!(step.next, Next::Exit(1)), "{step:?}");
}

#[test]
fn jsonlog_flag_selects_the_log_format() {
    assert_eq!(machine("id --jsonlog").format(), Format::Json);
    assert_eq!(machine("id").format(), Format::Text);
}
