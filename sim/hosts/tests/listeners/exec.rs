//! Remote commands: standard streams and exit statuses.

use std::process::Stdio;

use fleet::HostId;

use crate::setup::{Plan, Setup, finish, run};

#[test]
fn exec_returns_stdout_stderr_and_exit_status() {
    let setup = Setup::open();

    let answer = setup.ssh(&["m1", "echo out; echo err >&2; exit 7"]);

    assert_eq!(answer.out, "out\n", "{}", answer.err);
    assert_eq!(answer.err, "err\n");
    assert_eq!(answer.status, Some(7));
}

#[test]
fn stdin_and_stdout_are_transferred_unchanged() {
    let setup = Setup::open();
    // More than twice the client's 2 MiB channel window.
    let input: Vec<u8> = (0..5_000_000_u32)
        .map(|one| b"0123456789abcdef\n"[one as usize % 17])
        .collect();

    let mut command = setup.client("ssh");
    command.args(["m1", "cat > /tmp/all; cat /tmp/all; wc -c < /tmp/all >&2"]);
    let answer = run(command, &input);

    assert!(
        answer.out.as_bytes() == input,
        "{} bytes, {}",
        answer.out.len(),
        answer.err
    );
    assert_eq!(answer.err, "5000000\n");
}

#[test]
fn killed_command_reports_exit_signal() {
    let setup = Setup::open();

    let answer = setup.ssh(&["-v", "m1", "kill -TERM $$"]);

    assert_eq!(answer.status, Some(255));
    assert!(answer.err.contains("exit-signal"), "{}", answer.err);
}

#[test]
fn only_variables_in_accept_env_are_passed() {
    let setup = Setup::with(Plan::with_sshd("AcceptEnv LC_* WORD\n"));
    let mut command = setup.client("ssh");
    command.env("LC_WORD", "in").env("OTHER", "out");
    command.args(["-o", "SendEnv=LC_WORD OTHER", "m1"]);
    command.arg("echo \"$LC_WORD $OTHER.\"; echo ${SSH_CONNECTION##* }");

    let answer = run(command, b"");

    assert_eq!(answer.out, "in .\n22\n", "{}", answer.err);
}

#[test]
fn disconnect_closes_stdin_and_keeps_background_jobs_running() {
    let setup = Setup::open();
    let mut command = setup.client("ssh");
    let script = "(trap '' HUP; sleep 0.3; echo late > /tmp/late) >/dev/null 2>&1 </dev/null & cat; \
                  echo over > /tmp/over";
    command.args(["m1", script]);
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let has_come = || {
        setup.fleet.world(|world| {
            world
                .traffic
                .get(&HostId(0))
                .is_some_and(|one| one.commands == 1)
        })
    };
    setup.until("the command was sent", has_come);

    child.kill().unwrap();
    finish(child);

    setup.until("both have ended", || {
        setup.text("/tmp/late").as_deref() == Some("late\n")
            && setup.text("/tmp/over").as_deref() == Some("over\n")
    });
}

#[test]
fn tar_goes_through_a_connection() {
    let setup = Setup::open();
    std::fs::create_dir(setup.path("tree")).unwrap();
    std::fs::write(setup.path("tree/one"), "1").unwrap();
    let mut tar = std::process::Command::new("tar");
    let made = tar
        .arg("-C")
        .arg(setup.path("tree"))
        .args(["-cf", "-", "one"])
        .output()
        .unwrap();

    let mut command = setup.client("ssh");
    command.args([
        "m1",
        "mkdir /tmp/tree && tar -xf - -C /tmp/tree && cat /tmp/tree/one",
    ]);
    let answer = run(command, &made.stdout);

    assert_eq!(
        (answer.out.as_str(), answer.status),
        ("1", Some(0)),
        "{}",
        answer.err
    );
}

#[test]
fn shell_runs_a_script_from_stdin() {
    let setup = Setup::open();
    let mut command = setup.client("ssh");
    command.args(["-T", "m1"]);

    let answer = run(command, b"echo $0\nfalse || exit 5\n");

    assert_eq!(
        (answer.out.as_str(), answer.status),
        ("-bash\n", Some(5)),
        "{}",
        answer.err
    );
}

#[test]
fn large_input_round_trips_directly_and_through_a_jump_host() {
    let setup = Setup::with(Plan {
        hosts: 2,
        ..Plan::default()
    });
    let input = vec![b'y'; 12_000_000];
    for arguments in [&["m1", "cat"][..], &["-J", "m1", "m2", "cat"]] {
        let mut command = setup.client("ssh");
        command.args(arguments);

        let answer = run(command, &input);

        assert!(
            answer.out.as_bytes() == input,
            "{} bytes, {}",
            answer.out.len(),
            answer.err
        );
    }
}

#[test]
fn one_connection_runs_any_number_of_consecutive_commands() {
    let setup = Setup::open();
    let socket = setup.path("mux").display().to_string();
    let master = setup.ssh(&["-fNM", "-S", &socket, "-o", "ControlPersist=yes", "m1"]);
    assert_eq!(master.status, Some(0), "{master:?}");

    for number in 0..25 {
        let answer = setup.ssh(&["-S", &socket, "m1", &format!("echo {number}")]);

        assert_eq!(answer.out, format!("{number}\n"), "{answer:?}");
    }

    let traffic = setup
        .fleet
        .world(|world| world.traffic.get(&HostId(0)).copied().unwrap());
    assert_eq!((traffic.connections, traffic.commands), (1, 25));
    setup.ssh(&["-S", &socket, "-O", "exit", "m1"]);
}
