//! Hosts as bastions.

use fleet::HostId;
use fleet::access::AccessFault;

use crate::setup::{Plan, Setup, run};

fn two() -> Setup {
    Setup::with(Plan {
        hosts: 2,
        prepare: Box::new(|fleet| fleet.world(|world| world.network.has_dns = true)),
        ..Plan::default()
    })
}

#[test]
fn a_host_is_reached_through_another() {
    let setup = two();

    let answer = setup.ssh(&["-J", "m1", "m2", "hostname"]);

    assert_eq!(answer.out, "m2\n", "{answer:?}");
    let dials = |host| {
        setup
            .fleet
            .world(|world| world.traffic.get(&HostId(host)).map(|one| one.dials))
    };
    assert_eq!(dials(0), Some(1));
}

#[test]
fn forwarding_reaches_hosts_by_address_and_name() {
    let setup = two();
    for target in ["10.0.0.2:22", "m2:22"] {
        let mut command = setup.client("ssh");
        command.args(["-W", target, "m1"]);

        let answer = run(command, b"nonsense\n");

        assert!(
            answer.out.starts_with("SSH-2.0-OpenSSH_9"),
            "{target} {answer:?}"
        );
    }
}

#[test]
fn forwarding_fails_if_unreachable_or_prohibited() {
    let setup = two();
    let refused = |target: &str| {
        let mut command = setup.client("ssh");
        command.args(["-W", target, "m1"]);
        let answer = run(command, b"x\n");
        assert_eq!(answer.status, Some(255), "{answer:?}");
        answer.err
    };

    assert!(refused("m2:8").contains("open failed: connect failed: Connection refused"));
    assert!(refused("nobody:22").contains("Name or service not known"));
    setup
        .fleet
        .world(|world| world.network.set_cut(HostId(0), HostId(1), true));
    assert!(refused("m2:22").contains("connect failed: Connection timed out"));
    setup
        .fleet
        .set_access_fault(HostId(0), AccessFault::NoForwarding, true);
    assert!(refused("m2:22").contains("administratively prohibited: open failed"));
}
