//! Tests the labels of hosts.

use config::Code;

use crate::fake::Machine;

fn with_labels(labels: &str) -> String {
    format!(
        "apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke
spec:
  hostDefaults: {{all: {{labels: {{disk: ssd, zone: east}}}}, manager: {{labels: {{zone: west}}}}}}
  hosts: [{{role: manager, ssh: {{address: 10.0.0.1}}, labels: {labels}}}]
  mcr: {{channel: stable-25.0}}
  mke: {{version: 3.8.10}}
"
    )
}

#[test]
fn merges_labels_with_the_defaults() {
    let text = with_labels("{disk: null, example.com/gpu: '', rack: 07}");

    let config = Machine::default().config(&text);

    let expected = [("example.com/gpu", ""), ("rack", "07"), ("zone", "west")];
    let expected = expected.map(|(key, value)| (key.to_owned(), value.to_owned()));
    assert_eq!(config.hosts[0].labels, expected.into());
}

#[test]
fn rejects_invalid_and_reserved_labels() {
    let long = "a".repeat(256);
    for (labels, code) in [
        ("{'': a}", Code::Label),
        ("{a=b}", Code::Label),
        ("{'a b': c}", Code::Label),
        ("{-a: b}", Code::Label),
        ("{a: \"b\\nc\"}", Code::Label),
        (&format!("{{{long}: a}}"), Code::Label),
        (&format!("{{a: {long}}}"), Code::Label),
        ("{com.docker.ucp.SANs: a}", Code::ReservedLabel),
        ("{Com.Mirantis.launchpad.managed: a}", Code::ReservedLabel),
        ("[a=b]", Code::WrongType),
    ] {
        let problems = Machine::default().problems(with_labels(labels));

        assert!(problems.has_errors(), "{labels}");
        assert_eq!(problems.items[0].code, code, "{labels}: {problems}");
    }
}
