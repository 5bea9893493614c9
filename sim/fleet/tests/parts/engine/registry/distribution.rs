//! The HTTP API of registries.

use fleet::engine::image;
use fleet::engine::registry::distribution::{RegistryRequest, RegistryResponse, answer};
use fleet::engine::registry::{Registries, SelfHosted, small_images};
use serde_json::Value as Json;
use serde_json::json;

const LAB: &str = "registry.lab";

fn ask(registries: &mut Registries, path: &str) -> RegistryResponse {
    ask_as(registries, path, None)
}

fn ask_as(
    registries: &mut Registries,
    path: &str,
    authorization: Option<&str>,
) -> RegistryResponse {
    let (path, query) = path.split_once('?').unwrap_or((path, ""));
    let question = RegistryRequest {
        method: "GET",
        path,
        query,
        authorization,
    };
    answer(registries, LAB, &question)
}

fn value(answer: &RegistryResponse) -> Json {
    serde_json::from_slice(&answer.body).unwrap()
}

fn header<'a>(answer: &'a RegistryResponse, name: &str) -> Option<&'a str> {
    let mut headers = answer.headers.iter();
    let found = headers.find(|(one, _)| *one == name);
    found.map(|(_, value)| value.as_str())
}

fn registries() -> Registries {
    let mut registries = Registries::default();
    for (name, image) in small_images() {
        let name = name.replace("docker.io/library", LAB);
        registries.add(&name, image);
    }
    registries.registry(LAB).has_all_of_mke = true;
    registries
}

#[test]
fn manifests_and_blobs_match_their_digests() {
    let mut registries = registries();

    for path in ["alpine/manifests/latest", "mirantis/ucp/manifests/3.8.8"] {
        let (name, _) = path.split_once("/manifests/").unwrap();
        let manifest = ask(&mut registries, &format!("/v2/{path}"));
        assert_eq!(manifest.status, 200, "{path}");
        let digest = image::digest(&manifest.body);
        assert_eq!(header(&manifest, "docker-content-digest"), Some(&*digest));
        let again = ask(&mut registries, &format!("/v2/{name}/manifests/{digest}"));
        assert_eq!(again, manifest);
        let text = value(&manifest);
        let layers = text["layers"].as_array().unwrap();
        assert!(!layers.is_empty());
        for part in layers.iter().chain([&text["config"]]) {
            let digest = part["digest"].as_str().unwrap();
            let blob = ask(&mut registries, &format!("/v2/{name}/blobs/{digest}"));
            assert_eq!(image::digest(&blob.body), digest);
            assert_eq!(part["size"], blob.body.len());
        }
    }
}

#[test]
fn missing_resources_return_distribution_spec_error_codes() {
    let mut registries = registries();

    for (path, status, code) in [
        ("/v2/nothing/tags/list", 404, "NAME_UNKNOWN"),
        ("/v2/alpine/manifests/9", 404, "MANIFEST_UNKNOWN"),
        ("/v2/alpine/manifests/sha256:00", 404, "MANIFEST_UNKNOWN"),
        ("/v2/alpine/blobs/sha256:00", 404, "BLOB_UNKNOWN"),
        ("/v1/", 404, "NOT_FOUND"),
    ] {
        let answer = ask(&mut registries, path);
        assert_eq!(answer.status, status, "{path}");
        assert_eq!(value(&answer)["errors"][0]["code"], code, "{path}");
    }
    let push = RegistryRequest {
        method: "POST",
        path: "/v2/alpine/blobs/uploads/",
        query: "",
        authorization: None,
    };
    assert_eq!(answer(&mut registries, LAB, &push).status, 405);
}

#[test]
fn a_private_registry_requires_authentication() {
    let mut registries = registries();
    let users = &mut registries.registry(LAB).users;
    users.insert("u".to_owned(), "p".to_owned());

    // The credentials are `u:x` (wrong) and `u:p` (correct), in Base64.
    for (authorization, status) in [
        (None, 401),
        (Some("Basic dTp4"), 401),
        (Some("Basic dTpw"), 200),
    ] {
        for path in ["/v2/", "/v2/_catalog", "/v2/alpine/manifests/latest"] {
            let answer = ask_as(&mut registries, path, authorization);
            assert_eq!(answer.status, status, "{path}");
            let asks = header(&answer, "www-authenticate").is_some();
            assert_eq!(asks, status == 401);
        }
    }
}

#[test]
fn lists_are_paginated() {
    let mut registries = registries();
    let own = SelfHosted {
        versions: vec!["3.7.1".to_owned(), "3.8.8".to_owned()],
        label: "name".to_owned(),
    };
    registries.registry(LAB).own = Some(own);

    let first = ask(&mut registries, "/v2/mirantis/ucp/tags/list?n=1");
    let next = header(&first, "link").unwrap();
    let (path, _) = next[1..].split_once('>').unwrap();
    let rest = ask(&mut registries, path);

    assert_eq!(
        value(&first),
        json!({ "name": "mirantis/ucp", "tags": ["3.7.1"] })
    );
    assert_eq!(value(&rest)["tags"], json!(["3.8.8"]));
    assert_eq!(header(&rest, "link"), None);
    let names = value(&ask(&mut registries, "/v2/_catalog"));
    assert_eq!(names["repositories"][0], "alpine");
}

#[test]
fn pulls_over_the_rate_limit_return_429() {
    let mut registries = registries();
    registries.registry(LAB).pulls_left = Some(1);

    let statuses = [(); 2].map(|()| ask(&mut registries, "/v2/alpine/manifests/latest").status);

    assert_eq!(statuses, [200, 429]);
}
