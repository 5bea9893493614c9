//! Stopped servers, unresponsive hosts and injected faults.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::Stdio;
use std::time::Duration;

use fleet::HostId;
use fleet::access::AccessFault;
use fleet::fault::{CommandFault, Fault};
use fleet::host::Init;

use crate::setup::{Plan, Setup, finish};

const FIRST: HostId = HostId(0);

/// Waits until the TCP handshake times out. The kernel answers it, so unlike the banner, load cannot delay it.
fn wait_until_packets_are_dropped(setup: &Setup) {
    let message = format!("port {}: Connection timed out", setup.address().port());
    setup.until("packets are dropped", || {
        let answer = setup.ssh(&["-o", "ConnectTimeout=1", "m1", "true"]);
        answer.err.contains(&message)
    });
}

fn wait_for_note(setup: &Setup, words: &str) {
    setup.until(words, || {
        let mut notes = setup.notes.lock().unwrap();
        std::iter::from_fn(|| notes.try_recv().ok()).any(|note| note.what.contains(words))
    });
}

#[test]
fn port_is_closed_while_sshd_is_stopped() {
    let setup = Setup::open();
    assert_eq!(setup.as_root("systemctl stop ssh"), 0);
    setup.until("the listener is closed", || {
        TcpStream::connect(setup.address()).is_err()
    });

    let answer = setup.ssh(&["m1", "true"]);
    assert!(answer.err.contains("Connection refused"), "{}", answer.err);

    assert_eq!(setup.as_root("systemctl start ssh"), 0);
    setup.until("the listener is open", || {
        TcpStream::connect(setup.address()).is_ok()
    });
    assert_eq!(setup.ssh(&["m1", "true"]).status, Some(0));
}

#[test]
fn port_is_closed_while_sshd_is_stopped_by_openrc() {
    let setup = Setup::with(Plan {
        init: Init::OpenRc,
        ..Plan::default()
    });
    assert_eq!(setup.ssh(&["m1", "true"]).status, Some(0));
    assert_eq!(setup.as_root("rc-service ssh stop"), 0);
    setup.until("the listener is closed", || {
        TcpStream::connect(setup.address()).is_err()
    });

    assert_eq!(setup.as_root("rc-service ssh start"), 0);
    setup.until("the listener is open", || {
        TcpStream::connect(setup.address()).is_ok()
    });
    assert_eq!(setup.ssh(&["m1", "true"]).status, Some(0));
}

#[test]
fn access_faults_produce_the_expected_ssh_errors() {
    let setup = Setup::open();
    let cases = [
        (AccessFault::Refused, "Connection refused"),
        (AccessFault::Reset, "Connection reset by"),
        (AccessFault::LoginRefused, "Permission denied"),
        (
            AccessFault::HostKeyChanged,
            "REMOTE HOST IDENTIFICATION HAS CHANGED",
        ),
    ];

    for (trouble, said) in cases {
        setup.fleet.set_access_fault(FIRST, trouble, true);
        setup.until("the client notices", || {
            setup.ssh(&["m1", "true"]).err.contains(said)
        });
        setup.fleet.set_access_fault(FIRST, trouble, false);
        setup.until("it is over", || {
            setup.ssh(&["m1", "true"]).status == Some(0)
        });
    }
}

#[test]
fn connection_to_a_filtered_host_times_out() {
    let setup = Setup::open();
    setup
        .fleet
        .set_access_fault(FIRST, AccessFault::Filtered, true);

    wait_until_packets_are_dropped(&setup);

    setup
        .fleet
        .set_access_fault(FIRST, AccessFault::Filtered, false);
    setup.until("it is over", || {
        setup.ssh(&["m1", "true"]).status == Some(0)
    });
}

#[test]
fn sshd_restart_fault_drops_the_connection() {
    let setup = Setup::open();
    let mut command = setup.client("ssh");
    command.args(["m1", "echo begun; sleep 1000"]);
    let mut child = command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut begun = [0; 6];
    child
        .stdout
        .as_mut()
        .unwrap()
        .read_exact(&mut begun)
        .unwrap();

    let fleet = setup.fleet.clone();
    let inject = async move { fleet.inject(FIRST, Fault::RestartSshd).await };
    setup
        .runtime
        .block_on(setup.simulation.run(inject))
        .unwrap();
    let answer = finish(child);

    assert_eq!(answer.status, Some(255), "{answer:?}");
    assert_eq!(setup.ssh(&["m1", "true"]).status, Some(0));
}

#[test]
fn frozen_host_does_not_respond_until_resumed() {
    let setup = Setup::open();
    let mut command = setup.client("ssh");
    command.args(["m1", "cat"]);
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let (mut input, mut output) = (child.stdin.take().unwrap(), child.stdout.take().unwrap());
    let mut piece = [0; 2];
    input.write_all(b"a\n").unwrap();
    output.read_exact(&mut piece).unwrap();

    setup
        .fleet
        .host(FIRST, |host| host.power = fleet::host::Power::Frozen);
    let (sender, receiver) = std::sync::mpsc::channel();
    let reader = std::thread::spawn(move || {
        output.read_exact(&mut piece).unwrap();
        sender.send(piece).unwrap();
    });
    wait_until_packets_are_dropped(&setup);
    input.write_all(b"b\n").unwrap();
    assert!(receiver.recv_timeout(Duration::from_millis(300)).is_err());

    setup
        .fleet
        .host(FIRST, |host| host.power = fleet::host::Power::On);
    assert_eq!(receiver.recv_timeout(crate::setup::SOON).unwrap(), *b"b\n");
    reader.join().unwrap();
    drop(input);
    finish(child);
}

#[test]
fn faults_of_commands_are_seen_by_clients() {
    let setup = Setup::open();
    let said = "no luck".to_owned();
    setup
        .fleet
        .schedule_command_fault(FIRST, 1, CommandFault::Fail { status: 9, said });
    setup
        .fleet
        .schedule_command_fault(FIRST, 2, CommandFault::LoseBefore);
    setup
        .fleet
        .schedule_command_fault(FIRST, 3, CommandFault::LoseAfter);
    setup
        .fleet
        .schedule_command_fault(FIRST, 4, CommandFault::CutAfter(3));

    let failed = setup.ssh(&["m1", "touch /tmp/1"]);
    let before = setup.ssh(&["m1", "touch /tmp/2"]);
    let after = setup.ssh(&["m1", "touch /tmp/3"]);
    let cut = setup.ssh(&["m1", "echo 123456; touch /tmp/4"]);

    assert_eq!(failed.status, Some(9));
    assert!(failed.err.contains("no luck"));
    assert_eq!([before.status, after.status, cut.status], [Some(255); 3]);
    let exists = |path| setup.text(path).is_some();
    assert_eq!(
        [exists("/tmp/1"), exists("/tmp/2"), exists("/tmp/3")],
        [false, false, true]
    );
}

#[test]
fn sessions_over_max_sessions_are_refused() {
    let setup = Setup::with(Plan::with_sshd("MaxSessions 1\n"));
    let socket = setup.path("mux").display().to_string();
    let mut command = setup.client("ssh");
    command.args(["-M", "-S", &socket, "m1", "cat"]);
    let child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    setup.until("the master is there", || {
        std::path::Path::new(&socket).exists()
    });
    setup.until("its session is open", || {
        setup.fleet.world(|world| {
            world
                .traffic
                .get(&FIRST)
                .is_some_and(|one| one.commands == 1)
        })
    });

    // If the control master cannot open a session, the client falls back to its own connection.
    let answer = setup.ssh(&["-S", &socket, "-v", "m1", "true"]);

    assert!(
        answer.err.contains("Session open refused by peer"),
        "{}",
        answer.err
    );
    let mut child = child;
    child.kill().unwrap();
    finish(child);
}

#[test]
fn the_fleet_survives_garbage_and_too_many_connections() {
    let setup = Setup::with(Plan {
        most: 200,
        ..Plan::with_sshd("MaxStartups 300\n")
    });
    let mut garbage = TcpStream::connect(setup.address()).unwrap();
    garbage.write_all(&[0xff; 70_000]).unwrap_or(());
    let crowd: Vec<TcpStream> = (0..400)
        .filter_map(|_| TcpStream::connect(setup.address()).ok())
        .collect();

    wait_for_note(&setup, "as many connections");
    drop(crowd);

    setup.until("there is room again", || {
        setup.ssh(&["m1", "true"]).status == Some(0)
    });
}

#[test]
fn a_silent_client_is_disconnected_after_the_login_grace_time() {
    let setup = Setup::with(Plan::with_sshd("LoginGraceTime 1\n"));
    let mut silent = TcpStream::connect(setup.address()).unwrap();
    silent.set_read_timeout(Some(crate::setup::SOON)).unwrap();

    silent.read_to_end(&mut Vec::new()).unwrap();

    wait_for_note(&setup, "LoginGraceTime");
}

#[test]
fn connections_over_max_startups_are_refused() {
    let setup = Setup::with(Plan::with_sshd("MaxStartups 1\n"));
    let mut first = TcpStream::connect(setup.address()).unwrap();
    let mut greeting = [0; 8];
    first.read_exact(&mut greeting).unwrap();

    let mut second = TcpStream::connect(setup.address()).unwrap();
    let mut said = String::new();
    second.read_to_string(&mut said).unwrap();

    assert_eq!(&greeting, b"SSH-2.0-");
    assert_eq!(said, "Exceeded MaxStartups\r\n");
    drop(first);
    setup.until("there is room again", || {
        setup.ssh(&["m1", "true"]).status == Some(0)
    });
}

#[test]
fn scenario_configures_ssh_servers() {
    let setup = Setup::open();
    let scenario = "ssh: {banner: Look out!, methods: [password], password: word}\n\
                    hosts: [{host: m1, ssh: {banner: Stop!, accept-env: [WORD]}}]\n";
    setup.apply(scenario);
    assert_eq!(setup.as_root("systemctl restart ssh"), 0);

    setup.until("the server is told", || {
        let mut command = setup.client("ssh");
        command.env("WORD", "in");
        command.args(["-o", "SendEnv=WORD", "m1", "echo $WORD"]);
        let answer = crate::setup::run(command, b"");
        answer.err.contains("Stop!") && answer.out == "in\n"
    });
}
