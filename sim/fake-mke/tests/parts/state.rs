//! Storing the cluster state in a swarm config.

use fake_mke::command::Seed;
use fake_mke::engine::{Config, Identity, View};
use fake_mke::password::PasswordHash;
use fake_mke::state::{ClusterState, STATE};

pub(crate) fn state() -> ClusterState {
    ClusterState {
        authority: Identity {
            certificate: "certificate".to_owned(),
            key: "key".to_owned(),
        },
        sans: vec!["mke.lab".to_owned()],
        username: "admin".to_owned(),
        password: PasswordHash::of("orcaorcaorca", Seed([1; 32])),
        port: 443,
        uses_external_cert: false,
        has_license: false,
        uses_metallb: false,
        is_swarm_only: false,
        cloud_provider: None,
    }
}

#[test]
fn state_round_trips_through_a_swarm_config() {
    let view = View {
        configs: vec![Config {
            id: "c1".to_owned(),
            name: STATE.to_owned(),
            data: state().payload(),
        }],
        ..View::default()
    };

    assert_eq!(ClusterState::of(&view), Some(("c1".to_owned(), state())));
    assert_eq!(ClusterState::of(&View::default()), None);
}

#[test]
fn no_password_is_stored() {
    let stored = String::from_utf8(state().payload().0).unwrap();

    assert!(!stored.contains("orcaorca"), "{stored}");
}
