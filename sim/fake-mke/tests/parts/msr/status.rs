//! The health of replicas of MSR.

use fake_mke::http::Request;
use fake_mke::msr::status::{CLUSTER, Status};

fn status(answers: &[bool]) -> Status {
    let members = answers.iter().enumerate();
    Status {
        replica: "0".to_owned(),
        is_starting: false,
        members: members
            .map(|(id, answers)| (id.to_string(), *answers))
            .collect(),
    }
}

fn ask(status: &Status, path: &str, is_admin: bool) -> u16 {
    let request = Request {
        path: path.to_owned(),
        ..Request::default()
    };
    status.answer(&request, is_admin).status
}

#[test]
fn replica_is_healthy_only_with_a_quorum() {
    for (answers, wanted) in [
        (&[true][..], 200),
        (&[true, true, false], 200),
        (&[true, false], 500),
        (&[true, false, false], 500),
    ] {
        let status = status(answers);

        assert_eq!(ask(&status, "/_ping", false), wanted, "{answers:?}");
        assert_eq!(ask(&status, CLUSTER, true), wanted, "{answers:?}");
        assert_eq!(ask(&status, CLUSTER, false), 401);
    }
}

#[test]
fn removed_replica_is_unhealthy() {
    let mut removed = status(&[true, true, true]);
    removed.members.remove("0");

    assert_eq!(ask(&removed, "/_ping", false), 500);
}
