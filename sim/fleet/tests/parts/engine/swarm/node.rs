//! Constraints and states of the nodes of a swarm.

use std::collections::BTreeMap;
use std::time::Duration;

use fleet::HostId;
use fleet::engine::swarm::node::{Availability, Node};

fn example(id: &str, host: usize, is_manager: bool) -> Node {
    Node {
        id: id.to_owned(),
        host: HostId(host),
        host_name: format!("h{host}"),
        is_manager,
        is_expelled: false,
        last_index: None,
        availability: Availability::Active,
        labels: BTreeMap::new(),
        address: format!("10.0.0.{host}"),
        port: 2377,
        engine_labels: BTreeMap::new(),
        engine_version: "25.0.9".to_owned(),
        joined: Duration::ZERO,
        updated: Duration::ZERO,
        version: 1,
        silent_since: None,
        ready_at: Duration::ZERO,
        reports_at: Duration::ZERO,
        attaches_at: Duration::ZERO,
        search: None,
        has_left: false,
        is_windows: false,
    }
}

#[test]
fn evaluates_placement_constraints() {
    let mut node = example("abc", 1, true);
    node.labels.insert("zone".to_owned(), "b".to_owned());

    for (constraint, wanted) in [
        ("node.role==manager", true),
        ("node.role != manager", false),
        ("node.labels.zone == b", true),
        ("node.labels.zone!=a", true),
        ("node.labels.nope==a", false),
        ("node.platform.os==linux", true),
        ("node.id==other", false),
    ] {
        assert_eq!(node.fits(constraint), wanted, "{constraint}");
    }
}

#[test]
fn node_is_down_after_missed_heartbeats() {
    let mut node = example("abc", 1, false);
    let at = Duration::from_secs;
    assert_eq!(node.state(at(1)), "ready");

    node.silent_since = Some(at(10));
    assert_eq!(node.state(at(20)), "ready");
    assert_eq!(node.state(at(26)), "down");

    node.silent_since = None;
    node.updated = at(30);
    node.ready_at = at(32);
    assert_eq!(node.state(at(31)), "down");
    assert_eq!(node.state(at(33)), "ready");
}
