//! The contracts for the states of etcd, the license and the CAs, in a cluster that is otherwise healthy.

use std::fmt::Write as _;

use phase::HostId;
use product::facts::Facts;
use product::facts::etcd::Reading;
use serde_json::json;

use super::assert_contracts;
use super::recording::Recording;

/// Returns the answers on the manager `own`, which reaches the members in `reached`.
fn reading(facts: &Facts, own: usize, reached: &[usize], percent: u64) -> Reading {
    let status = |id: usize| {
        let (leader, errors) = match reached {
            [first, _, ..] => (first + 1, vec![]),
            _ => (0, vec!["etcdserver: no leader"]),
        };
        json!({ "Status": { "header": { "cluster_id": u64::MAX, "member_id": id + 1 }, "dbSize": percent, "leader": leader, "errors": errors } })
    };
    let mut addresses = Vec::from_iter(facts.swarm.managers.values());
    addresses.sort();
    let members = (1..)
        .zip(addresses)
        .map(|(id, address)| json!({ "ID": id, "peerURLs": [format!("https://{address}:12380")] }));
    let (members, cluster) = (
        json!({ "members": Vec::from_iter(members) }),
        json!(Vec::from_iter(reached.iter().copied().map(status))),
    );
    let output = format!(
        "own [{}]\nmembers {members}\ncluster {cluster}\netcd_server_quota_backend_bytes 1e+02",
        status(own)
    );
    Reading::parse(if reached.contains(&own) { &output } else { "" })
}

fn judge(text: &mut String, healthy: &Recording, state: &str, edit: impl Fn(usize, &mut Facts)) {
    let verdicts = healthy.verdicts(&|id: HostId, facts: &mut Facts| {
        if facts.swarm.is_manager {
            edit(id.0, facts)
        }
    });
    assert_contracts(state, &verdicts);
    writeln!(text, "## {state}: {verdicts}\n").unwrap();
}

#[test]
fn states_of_etcd_are_explained_and_consistent() {
    const ALL: &[usize] = &[0, 1, 2];
    let (healthy, mut text) = (Recording::load("healthy").unwrap(), String::new());
    let states: [(&str, [&[usize]; 3], u64); 8] = [
        ("below the limit", [ALL; 3], 84),
        ("nearly full", [ALL; 3], 85),
        ("no answer", [&[]; 3], 1),
        ("only one manager answers", [ALL, &[], &[]], 1),
        ("m2 is down", [&[0, 2]; 3], 1),
        ("m3 is down", [&[0, 1]; 3], 1),
        ("m3 is cut off", [&[0, 1], &[0, 1], &[2]], 1),
        ("no majority", [&[0], &[1], &[]], 1),
    ];

    for (state, reached, percent) in states {
        judge(&mut text, &healthy, state, |id, facts| {
            facts.probed.etcd = reading(facts, id, reached[id], percent)
        });
    }

    insta::assert_snapshot!("etcd", text);
}

#[test]
fn expiry_is_reported_thirty_days_ahead() {
    let (mut healthy, mut text) = (Recording::load("healthy").unwrap(), String::new());
    // 2026-12-01, at noon.
    healthy.now = 1_796_126_400;

    for license in [
        "Valid until 2027-01-01",
        "Valid until 2026-12-31",
        "Expired on 2026-11-30",
        "Valid until further notice",
    ] {
        judge(&mut text, &healthy, license, |_, facts| {
            facts.mke.license = Some(license.to_owned())
        });
    }
    let mut parameters = rcgen::CertificateParams::default();
    parameters.not_after = rcgen::date_time_ymd(2026, 12, 31);
    let pem = parameters
        .self_signed(&rcgen::KeyPair::generate().unwrap())
        .unwrap()
        .pem();
    judge(
        &mut text,
        &healthy,
        "one CA expires, and one is unreadable",
        |_, facts| facts.mke.authorities = [Some(pem.clone()), Some("text".to_owned())],
    );

    insta::assert_snapshot!("expiry", text);
}
