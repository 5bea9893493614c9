//! Storing the Kubernetes state in swarm configs.

use std::time::Duration;

use fake_mke::engine::{Action, Config, Node, View};
use fake_mke::http::Request;
use fake_mke::kubernetes::{Call, Exchange, exchange};
use serde_json::json;

fn call(method: &str, path: &str) -> Call {
    let body = json!({ "spec": { "unschedulable": true } }).to_string();
    Call {
        release: "3.8.8".to_owned(),
        request: Request {
            method: method.to_owned(),
            path: path.to_owned(),
            content_type: Some("application/merge-patch+json".to_owned()),
            body: body.into_bytes(),
            ..Request::default()
        },
    }
}

/// Applies the actions of an exchange to the view.
fn apply(view: &mut View, exchange: Exchange) {
    for action in exchange.store.into_iter().chain(exchange.tidy) {
        match action {
            Action::CreateConfig { name, data } => view.configs.push(Config {
                id: name.clone(),
                name,
                data,
            }),
            Action::RemoveConfig(name) => view.configs.retain(|config| config.name != name),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn every_manager_sees_what_another_has_changed() {
    let node = Node {
        host_name: "W1".to_owned(),
        state: "ready".to_owned(),
        ..Node::default()
    };
    let mut view = View {
        nodes: vec![node],
        time: Duration::from_secs(1_795_000_000),
        ..View::default()
    };
    let cordon = call("PATCH", "/api/v1/nodes/w1");
    let done = exchange(&view, &cordon);
    assert_eq!(done.answer.status, 200);
    apply(&mut view, done);
    assert_eq!(view.configs[0].name, "ucp-kubernetes-1");

    view.time += Duration::from_secs(10);
    let seen = exchange(&view, &call("GET", "/api/v1/nodes/w1"));
    let (_, body) = fake_mke::wire::content(seen.answer.body.clone());
    let node: serde_json::Value = serde_json::from_slice(&body).unwrap();
    assert_eq!(node["spec"]["unschedulable"], true);
    apply(&mut view, seen);

    assert_eq!(view.configs.len(), 1);
}
