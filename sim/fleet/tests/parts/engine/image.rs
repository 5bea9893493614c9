//! Image references and the engine's image store.

use std::sync::Arc;

use fleet::engine::image::{Behaviour, Image, Images, Reference};
use fleet::engine::names;

#[test]
fn parses_image_references() {
    for (text, domain, path, shown) in [
        ("alpine", "docker.io", "library/alpine", "alpine:latest"),
        (
            "mirantis/ucp:3.8.8",
            "docker.io",
            "mirantis/ucp",
            "mirantis/ucp:3.8.8",
        ),
        (
            "docker.io/mirantis/ucp:1",
            "docker.io",
            "mirantis/ucp",
            "mirantis/ucp:1",
        ),
        (
            "registry.lab:5000/a/ucp",
            "registry.lab:5000",
            "a/ucp",
            "registry.lab:5000/a/ucp:latest",
        ),
        ("localhost/x:1", "localhost", "x", "localhost/x:1"),
    ] {
        let reference = Reference::parse(text).unwrap();

        assert_eq!((&*reference.domain, &*reference.path), (domain, path));
        assert_eq!(reference.to_string(), shown);
    }
    assert_eq!(
        Reference::parse("a b"),
        Err("invalid reference format".to_owned())
    );
    assert_eq!(
        Reference::parse("Foo"),
        Err("invalid reference format: repository name (library/Foo) must be lowercase".to_owned())
    );
}

#[test]
fn image_is_found_by_name_or_id_prefix() {
    let mut images = Images::default();
    let image = Arc::new(Image::new("mirantis/ucp", "3.8.8", 40, Behaviour::Mke));
    let reference = Reference::parse("docker.io/mirantis/ucp:3.8.8").unwrap();
    images.pulled(&image, &reference);

    for name in ["mirantis/ucp:3.8.8", &image.id, &names::short(&image.id)] {
        assert!(images.find(name).is_some(), "{name}");
    }
    assert!(images.find("mirantis/ucp").is_none());
    assert!(
        images
            .find(&format!("mirantis/ucp@{}", image.digest))
            .is_some()
    );
    assert!(images.missing_layers(&image).is_empty());
    assert!(images.untag(&image.id, "docker.io/mirantis/ucp:3.8.8"));
}
