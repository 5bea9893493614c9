//! The API of a controller.

use std::time::Duration;

use fake_mke::command::Seed;
use fake_mke::controller::{Controller, ControllerConfig, Handling, Query, QueryResult};
use fake_mke::engine::{Config, EngineError, Identity, Swarm, View};
use fake_mke::http::{Answer, Body, Request};
use fake_mke::password::PasswordHash;
use fake_mke::state::ClusterState;
use serde_json::{Value, json};

use crate::backup::example;
use crate::state::state;

const PASSWORD: &str = r#"orca'9 "$x\`pw&*"#;

fn site() -> ControllerConfig {
    let state = ClusterState {
        authority: Identity {
            certificate: "CLUSTER CA".to_owned(),
            key: "key".to_owned(),
        },
        password: PasswordHash::of(PASSWORD, Seed([9; 32])),
        ..state()
    };
    ControllerConfig {
        ca: state.authority.certificate.clone(),
        server: Identity::default(),
        state,
        image: "mirantis/ucp-controller:3.8.8".to_owned(),
    }
}

fn controller(seed: u8) -> Controller {
    Controller::new(site(), Seed([seed; 32]))
}

fn request(method: &str, path: &str) -> Request {
    Request {
        method: method.to_owned(),
        path: path.to_owned(),
        ..Request::default()
    }
}

fn status(controller: &mut Controller, request: &Request) -> u16 {
    match controller.begin(request) {
        Handling::Answer(answer) => answer.status,
        Handling::Ask(_) => 0,
    }
}

fn log_in(controller: &mut Controller, body: &str) -> Answer {
    let mut request = request("POST", "/auth/login");
    request.body = body.as_bytes().to_vec();
    match controller.begin(&request) {
        Handling::Answer(answer) => answer,
        Handling::Ask(question) => panic!("{question:?}"),
    }
}

fn token(controller: &mut Controller) -> String {
    let body = json!({ "username": "admin", "password": PASSWORD }).to_string();
    let answer = log_in(controller, &body);
    assert_eq!(answer.status, 200);
    let Body::Json(body) = answer.body else {
        panic!("no JSON");
    };
    let body: Value = serde_json::from_slice(&body).unwrap();
    body["auth_token"].as_str().unwrap().to_owned()
}

fn ping(told: QueryResult) -> Answer {
    let mut controller = controller(1);
    match controller.begin(&request("GET", "/_ping")) {
        Handling::Ask(question) => controller.finish(&question, told),
        Handling::Answer(answer) => panic!("{answer:?}"),
    }
}

#[test]
fn a_ping_is_ok_only_with_a_quorum() {
    let well = Swarm {
        is_manager: true,
        ..Swarm::default()
    };
    let lost = Swarm {
        error: Some("The swarm does not have a leader".to_owned()),
        ..well.clone()
    };
    let refusal = EngineError {
        status: None,
        message: "no answer in 4 s".to_owned(),
    };

    assert_eq!(ping(QueryResult::Swarm(well)), Answer::text(200, "OK"));
    assert_eq!(ping(QueryResult::Swarm(lost)).status, 500);
    assert_eq!(ping(QueryResult::Swarm(Swarm::default())).status, 500);
    assert_eq!(ping(QueryResult::Refused(refusal)).status, 500);
}

#[test]
fn login_requires_valid_credentials() {
    let mut controller = controller(1);

    for (body, wanted) in [
        (json!({ "username": "admin", "password": "another" }), 401),
        (json!({ "username": "root", "password": PASSWORD }), 401),
        (json!({ "username": "admin" }), 401),
        (json!([]), 401),
    ] {
        assert_eq!(log_in(&mut controller, &body.to_string()).status, wanted);
    }
    assert_eq!(log_in(&mut controller, "username=admin").status, 400);
    assert_eq!(status(&mut controller, &request("GET", "/auth/login")), 405);
    for (password, wanted) in [(PASSWORD, 200), ("another", 401), (PASSWORD, 200)] {
        let body = json!({ "username": "admin", "password": password });
        assert_eq!(log_in(&mut controller, &body.to_string()).status, wanted);
    }
}

#[test]
fn session_is_valid_on_every_controller() {
    let mut first = controller(1);
    let mut second = controller(2);
    let mut request = request("GET", "/nodes");
    assert_eq!(status(&mut second, &request), 401);

    request.authorization = Some(format!("Bearer {}", token(&mut first)));
    assert_eq!(status(&mut second, &request), 0);

    request.authorization = Some("Bearer made.up".to_owned());
    assert_eq!(status(&mut second, &request), 401);
    assert_ne!(token(&mut first), token(&mut first));
}

#[test]
fn eleventh_login_ends_the_least_recently_used_session() {
    let mut controller = controller(1);
    let tokens: Vec<String> = (0..10).map(|_| token(&mut controller)).collect();
    let of = |token: &str, method, path| Request {
        authorization: Some(format!("Bearer {token}")),
        ..request(method, path)
    };
    status(&mut controller, &of(&tokens[0], "GET", "/nodes"));

    token(&mut controller);
    let logout = status(&mut controller, &of(&tokens[2], "POST", "/id/logout"));

    let nodes = |index: usize| status(&mut controller, &of(&tokens[index], "GET", "/nodes"));
    assert_eq!((logout, [0, 1, 2, 3].map(nodes)), (204, [0, 401, 401, 0]));
}

#[test]
fn client_certificate_authenticates_without_a_session() {
    let mut request = request("GET", "/info");
    request.has_certificate = true;

    assert_eq!(status(&mut controller(1), &request), 0);
}

#[test]
fn engine_requests_are_proxied() {
    let mut controller = controller(1);
    let mut request = request("GET", "/containers/json");
    request.has_certificate = true;
    request.query = Some("all=1".to_owned());

    let Handling::Ask(question) = controller.begin(&request) else {
        panic!("answered without asking");
    };
    assert_eq!(question, Query::Engine("/containers/json?all=1".to_owned()));
    let told = QueryResult::Engine {
        status: 200,
        body: b"[]".to_vec(),
    };
    let answer = controller.finish(&question, told);
    assert_eq!(answer, Answer::with(200, Body::Json(b"[]".to_vec())));
}

#[test]
fn client_bundle_is_issued_to_authenticated_users() {
    let mut controller = controller(1);
    let mut request = request("GET", "/api/clientbundle");
    assert_eq!(status(&mut controller, &request), 401);

    request.has_certificate = true;
    request.host = Some("lb.lab:8443".to_owned());
    let Handling::Ask(question) = controller.begin(&request) else {
        panic!("no certificate is asked for");
    };
    let told = QueryResult::Identity(Identity::default());
    let answer = controller.finish(&question, told);
    let Body::Archive(entries) = answer.body else {
        panic!("no archive");
    };
    let kube = entries.iter().find(|entry| entry.path == "kube.yml");
    let server = "server: https://lb.lab:6443\n";
    assert!(kube.is_some_and(|kube| kube.content.contains(server)));
}

#[test]
fn kubernetes_api_requires_auth_and_is_absent_in_swarm_only_mode() {
    let mut controller = controller(1);
    let mut request = request("GET", "/api/v1/nodes");
    assert_eq!(status(&mut controller, &request), 401);

    request.has_certificate = true;
    let Handling::Ask(Query::Kubernetes(call)) = controller.begin(&request) else {
        panic!("Kubernetes is not asked");
    };
    assert_eq!(
        (call.request, call.release.as_str()),
        (request.clone(), "3.8.8")
    );

    let mut site = site();
    site.state.is_swarm_only = true;
    let mut controller = Controller::new(site, Seed([1; 32]));
    assert_eq!(status(&mut controller, &request), 404);
}

#[test]
fn a_backup_is_made_by_a_container_and_listed() {
    let mut controller = controller(1);
    let mut request = request("POST", "/api/ucp/backup");
    request.has_certificate = true;
    assert_eq!(status(&mut controller, &request), 400);

    let body = json!({ "fileName": "b.tar", "hostPath": "/srv", "noPassphrase": true });
    request.body = body.to_string().into_bytes();
    let Handling::Ask(Query::Backup(id, container)) = controller.begin(&request) else {
        panic!("no backup is made");
    };
    let volume = ("/srv".to_owned(), "/backup".to_owned());
    assert_eq!(container.volumes, [volume]);
    assert!(container.arguments.contains(&"--no-passphrase".to_owned()));

    let record = example(Duration::ZERO);
    let view = View {
        configs: vec![Config {
            name: record.config(),
            data: record.payload(),
            ..Config::default()
        }],
        ..View::default()
    };
    "GET".clone_into(&mut request.method);
    for (path, status) in [("s", 200), ("/b1", 200), (&format!("/{id}"), 404)] {
        request.path = format!("/api/ucp/backup{path}");
        let Handling::Ask(question) = controller.begin(&request) else {
            panic!("{path} is answered without a look");
        };
        let answer = controller.finish(&question, QueryResult::View(Box::new(view.clone())));
        assert_eq!(answer.status, status, "{path}");
    }
}

#[test]
fn unknown_paths_and_methods_are_rejected() {
    let mut controller = controller(1);

    assert_eq!(status(&mut controller, &request("GET", "/nope")), 401);
    assert_eq!(status(&mut controller, &request("POST", "/_ping")), 405);
    assert_eq!(status(&mut controller, &request("HEAD", "/_ping")), 0);
    let ca = controller.begin(&request("GET", "/ca"));
    assert!(matches!(ca, Handling::Answer(answer) if answer == Answer::text(200, "CLUSTER CA")));
    let mut known = request("GET", "/nope");
    known.has_certificate = true;
    assert_eq!(status(&mut controller, &known), 404);
    known.path = "/nodes".to_owned();
    known.method = "DELETE".to_owned();
    let Handling::Answer(answer) = controller.begin(&known) else {
        panic!("asked");
    };
    assert_eq!((answer.status, answer.allow), (405, Some("GET")));
}

#[test]
fn unresponsive_engine_returns_503() {
    let refusal = EngineError {
        status: None,
        message: "x".to_owned(),
    };
    let question = Query::Engine("/nodes".to_owned());

    let answer = controller(1).finish(&question, QueryResult::Refused(refusal));

    assert_eq!(answer.status, 503);
}
