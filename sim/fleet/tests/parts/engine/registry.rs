//! Pulls from registries, and the reasons why they fail.

mod catalogue;
mod distribution;

use std::time::Duration;

use fleet::engine::image::{Behaviour, Image, Reference};
use fleet::engine::registry::{
    Caller, Health, Login, Reachability, Registries, Registry, Transport,
};
use fleet::engine::settings::Settings;

fn pull(registries: &mut Registries, name: &str, login: Option<&Login>) -> Result<(), String> {
    pull_by(
        registries,
        name,
        login,
        &Settings::default(),
        Reachability::Yes,
    )
}

fn pull_by(
    registries: &mut Registries,
    name: &str,
    login: Option<&Login>,
    settings: &Settings,
    reach: Reachability,
) -> Result<(), String> {
    let reference = Reference::parse(name).unwrap();
    let caller = Caller {
        is_insecure: settings.is_insecure(&reference.domain),
        reach,
        trusts: false,
        login,
    };
    let image = registries.manifest(&reference, &caller);
    image.map(drop).map_err(|trouble| trouble.message)
}

fn registries() -> Registries {
    let mut registries = Registries::default();
    registries.add(
        "alpine:3.19",
        Image::new("alpine", "3.19", 8, Behaviour::Shell),
    );
    registries
}

#[test]
fn pull_succeeds_for_existing_images_and_reports_missing_ones() {
    let mut registries = registries();

    assert_eq!(pull(&mut registries, "alpine:3.19", None), Ok(()));
    assert_eq!(
        pull(&mut registries, "alpine:9", None).unwrap_err(),
        "manifest for alpine:9 not found: manifest unknown: manifest unknown"
    );
    assert_eq!(
        pull(&mut registries, "nobody/nothing:1", None).unwrap_err(),
        "pull access denied for nobody/nothing, repository does not exist or may require \
         'docker login': denied: requested access to the resource is denied"
    );
    let unknown = pull(&mut registries, "registry.nowhere/x:1", None).unwrap_err();
    assert!(
        unknown.ends_with("lookup registry.nowhere: no such host"),
        "{unknown}"
    );
}

#[test]
fn private_repositories_require_valid_credentials() {
    let mut registries = registries();
    let hub = registries.registry("docker.io");
    hub.users.insert("u".to_owned(), "p".to_owned());
    if let Some(repository) = hub.repositories.get_mut("library/alpine") {
        repository.is_private = true;
    }
    let right = Login {
        username: "u".to_owned(),
        password: "p".to_owned(),
    };
    let wrong = Login {
        password: "x".to_owned(),
        ..right.clone()
    };

    assert_eq!(pull(&mut registries, "alpine:3.19", Some(&right)), Ok(()));
    let denied = pull(&mut registries, "alpine:3.19", None).unwrap_err();
    assert!(denied.starts_with("pull access denied"), "{denied}");
    let denied = pull(&mut registries, "alpine:3.19", Some(&wrong)).unwrap_err();
    assert!(denied.contains("unauthorized: incorrect"), "{denied}");
}

#[test]
fn untrusted_registry_is_rejected_unless_marked_insecure() {
    let mut registries = Registries::default();
    registries.add(
        "registry.lab:5000/x:1",
        Image::new("x", "1", 8, Behaviour::LongRunning),
    );
    let name = "registry.lab:5000/x:1";
    let insecure = Settings {
        insecure_registries: vec!["registry.lab:5000".to_owned()],
        ..Settings::default()
    };

    for (transport, wanted) in [
        (Transport::PrivateAuthority, "signed by unknown authority"),
        (Transport::Plain, "HTTP response to HTTPS client"),
    ] {
        registries.registry("registry.lab:5000").transport = transport;
        let refused = pull(&mut registries, name, None).unwrap_err();
        assert!(refused.contains(wanted), "{refused}");
        let taken = pull_by(&mut registries, name, None, &insecure, Reachability::Yes);
        assert_eq!(taken, Ok(()));
    }
}

#[test]
fn pull_fails_if_the_registry_is_down_unresponsive_or_rate_limited() {
    let mut registries = registries();
    let plain = Settings::default();
    let cut = pull_by(
        &mut registries,
        "alpine:3.19",
        None,
        &plain,
        Reachability::Timeout,
    );
    assert!(cut.unwrap_err().contains("Client.Timeout exceeded"));

    registries.registry("docker.io").health = Health::Refuses;
    let down = pull(&mut registries, "alpine:3.19", None).unwrap_err();
    assert!(down.ends_with("connect: connection refused"), "{down}");

    registries.registry("docker.io").health = Health::Healthy;
    registries.registry("docker.io").pulls_left = Some(1);
    assert_eq!(pull(&mut registries, "alpine:3.19", None), Ok(()));
    let tired = pull(&mut registries, "alpine:3.19", None).unwrap_err();
    assert!(tired.starts_with("toomanyrequests: "), "{tired}");
}

#[test]
fn larger_images_take_longer() {
    let registry = Registry::default();
    let small = Image::new("a", "1", 10, Behaviour::LongRunning);
    let large = Image::new("b", "1", 1000, Behaviour::LongRunning);

    let times = [small, large].map(|image| registry.transfer(&image.layers, 3));

    assert!(times[0] < Duration::from_secs(1), "{times:?}");
    assert!(times[1] > Duration::from_secs(7), "{times:?}");
}
