//! The simulated clock and network latency.

use std::time::{Duration, Instant};

use fleet::listener::Pace;

use crate::setup::{Plan, SOON, Setup};

fn at(pace: Pace) -> Setup {
    Setup::with(Plan {
        pace,
        ..Plan::default()
    })
}

#[test]
fn instant_pace_skips_long_sleeps() {
    let setup = at(Pace::Instant);
    let start = Instant::now();

    let answer = setup.ssh(&[
        "m1",
        "a=$(date +%s); sleep 7200; b=$(date +%s); echo $((b - a >= 7200))",
    ]);

    assert_eq!(answer.out, "1\n", "{answer:?}");
    assert!(start.elapsed() < SOON);
}

#[test]
fn the_clock_does_not_jump_while_a_command_waits_for_input() {
    let setup = at(Pace::Instant);
    let mut command = setup.client("ssh");
    command.args(["m1", "timeout 3000 cat; echo $?"]);
    let mut child = command
        .stdin(std::process::Stdio::piped())
        .stdout(std::process::Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = child.stdin.take().unwrap();
    std::thread::sleep(Duration::from_millis(500));
    std::io::Write::write_all(&mut input, b"in time\n").unwrap();
    drop(input);

    let answer = crate::setup::finish(child);

    assert_eq!(answer.out, "in time\n0\n", "{answer:?}");
}

#[test]
fn scaled_pace_shortens_sleeps() {
    let setup = at(Pace::Scaled(600));

    let answer = setup.ssh(&["m1", "sleep 600; echo over"]);

    assert_eq!(answer.out, "over\n", "{answer:?}");
}

#[test]
fn slow_link_adds_latency_without_losing_data() {
    let setup = Setup::open();
    let scenario = "network: {latency: 30ms, jitter: 10ms, bandwidth: 20MB}\n";
    setup.apply(scenario);
    let input = vec![b'x'; 1_000_000];

    let start = Instant::now();
    let mut command = setup.client("ssh");
    command.args(["m1", "cat"]);
    let answer = crate::setup::run(command, &input);

    assert!(
        answer.out.as_bytes() == input,
        "{} bytes, {}",
        answer.out.len(),
        answer.err
    );
    // Key exchange, login and the command take more than four round trips.
    assert!(
        start.elapsed() >= Duration::from_millis(240),
        "{:?}",
        start.elapsed()
    );
}

#[test]
fn infinite_sleep_does_not_fast_forward_the_clock() {
    let setup = at(Pace::Instant);
    let unit = "[Service]\\nExecStart=/bin/sleep infinity\\n";
    let root = |script: &str| {
        let words = ["sh", "-c", script].map(str::to_owned).to_vec();
        let simulation = &setup.simulation;
        let ran = simulation.exec(
            &setup.fleet,
            fleet::HostId(0),
            words,
            tokio::io::empty(),
            drop,
        );
        setup.runtime.block_on(ran).unwrap()
    };
    let script = format!(
        "printf '{unit}' > /etc/systemd/system/ever.service && systemctl daemon-reload && \
         date +%Y > /tmp/year"
    );
    assert_eq!(root(&script), 0);

    for _ in 0..5 {
        assert_eq!(root("systemctl restart ever"), 0);
    }

    let script = "systemctl is-active -q ever && test $(date +%Y) = $(cat /tmp/year)";
    assert_eq!(root(script), 0);
}
