//! The types for engine state and actions.

use fake_mke::engine::{Action, Identity, Login, Payload, View};

#[test]
fn debug_output_omits_secrets() {
    let identity = Identity {
        certificate: "public".to_owned(),
        key: "secret".to_owned(),
    };
    let action = Action::PullImage {
        image: "x".to_owned(),
        login: Some(Login {
            username: "u".to_owned(),
            password: "secret".to_owned(),
        }),
    };
    let data = Payload(b"secret".to_vec());

    for shown in [
        format!("{identity:?}"),
        format!("{action:?}"),
        format!("{data:?}"),
    ] {
        assert!(!shown.contains("secret"), "{shown}");
    }
}

#[test]
fn image_is_found_by_its_fully_qualified_name() {
    let view = View {
        images: vec!["mirantis/ucp:1".to_owned()],
        ..View::default()
    };

    assert!(view.has_image("docker.io/mirantis/ucp:1"));
    assert!(!view.has_image("mirantis/ucp:2"));
}
