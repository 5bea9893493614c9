//! Names of images.

use fake_mke::image::{Release, is_same};

#[test]
fn a_release_is_read_from_the_name_of_an_image() {
    for (image, repository, tag) in [
        ("docker.io/mirantis/ucp:3.8.8", "mirantis", "3.8.8"),
        ("mirantis/ucp-agent:3.8.8@sha256:0a", "mirantis", "3.8.8"),
        (
            "registry.lab/foo/ucp:3.9.0-rc1",
            "registry.lab/foo",
            "3.9.0-rc1",
        ),
        ("registry.lab:5000/ucp:3.8.8", "registry.lab:5000", "3.8.8"),
        (
            "registry.lab:5000/a/b/ucp",
            "registry.lab:5000/a/b",
            "latest",
        ),
        ("ucp:3.8.8", "mirantis", "3.8.8"),
    ] {
        let release = Release::of(image);

        assert_eq!(
            (release.repository.as_str(), release.tag.as_str()),
            (repository, tag),
            "{image}"
        );
    }
}

#[test]
fn the_list_has_short_names() {
    let release = Release::of("docker.io/mirantis/ucp:3.8.8");

    assert_eq!(
        release.images(false),
        [
            "mirantis/ucp-agent:3.8.8",
            "mirantis/ucp-controller:3.8.8",
            "mirantis/ucp-proxy:3.8.8"
        ]
    );
    assert!(
        release
            .images(true)
            .contains(&"mirantis/ucp-agent-win:3.8.8".to_owned())
    );
}

#[test]
fn names_compare_without_their_registry_and_digest() {
    assert!(is_same(
        "docker.io/mirantis/ucp:1",
        "mirantis/ucp:1@sha256:0"
    ));
    assert!(!is_same("mirantis/ucp:1", "mirantis/ucp:2"));
}
