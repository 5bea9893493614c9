//! Image archives for `docker load`.

use std::io::Write as _;
use std::time::Duration;

use fleet::daemon::archive::{ArchivedImage, LoadError, Reader};
use fleet::engine::image::{self, Behaviour};
use fleet::engine::root::System;
use fleet::files::{Archive, Content, Member, MemberKind};
use serde_json::json;

const ENGINE_25: u32 = 25;
const ENGINE_29: u32 = 29;

fn reader(major: u32) -> Reader {
    Reader {
        major,
        is_windows: false,
        directory: "/tmp/import".to_owned(),
    }
}

fn bytes(members: Vec<Member>) -> Vec<u8> {
    Content::Archive(Archive::new(members).into())
        .whole()
        .to_vec()
}

/// The layer of a custom image based on Alpine.
fn layer() -> Vec<u8> {
    bytes(vec![
        Member::file("etc/alpine-release", "3.19.1\n", 0),
        Member::file("app/run", "#!/bin/sh\n", 0),
    ])
}

fn config() -> Vec<u8> {
    let config = json!({
        "architecture": "amd64",
        "os": "linux",
        "created": "2026-11-25T21:15:41.123456789Z",
        "config": { "Cmd": ["/bin/sh"], "Env": ["A=b"], "Labels": { "maker": "us" } },
        "rootfs": { "type": "layers", "diff_ids": [image::digest(&layer())] },
    });
    config.to_string().into_bytes()
}

/// An archive as written by `docker save` 20.10 and podman, in which a layer may be a symbolic link.
fn docker() -> Vec<Member> {
    let digits = image::digest(&config()).replace("sha256:", "");
    let manifest = json!([{
        "Config": format!("{digits}.json"),
        "RepoTags": ["our/app:1.0"],
        "Layers": ["one/layer.tar"],
    }]);
    let link = Member {
        kind: MemberKind::Link("../two/layer.tar".to_owned()),
        ..Member::file("one/layer.tar", "", 0)
    };
    vec![
        Member::file(format!("{digits}.json"), config(), 0),
        link,
        Member::file("two/layer.tar", layer(), 0),
        Member::file("manifest.json", manifest.to_string(), 0),
    ]
}

/// An OCI layout archive as written by skopeo: compressed layers, and no `manifest.json`.
fn oci() -> Vec<Member> {
    let layer = gzip(&layer());
    let descriptor = |bytes: &[u8]| json!({ "digest": image::digest(bytes) });
    let file = |bytes: Vec<u8>| {
        let digits = image::digest(&bytes).replace("sha256:", "");
        Member::file(format!("blobs/sha256/{digits}"), bytes, 0)
    };
    let manifest = json!({
        "schemaVersion": 2,
        "config": descriptor(&config()),
        "layers": [descriptor(&layer)],
    });
    let manifest = manifest.to_string().into_bytes();
    let mut first = descriptor(&manifest);
    first["annotations"] = json!({ "org.opencontainers.image.ref.name": "our/app:1.0" });
    let index = json!({ "schemaVersion": 2, "manifests": [first] });
    vec![
        file(config()),
        file(layer),
        file(manifest),
        Member::file("index.json", index.to_string(), 0),
        Member::file("oci-layout", "{\"imageLayoutVersion\":\"1.0.0\"}", 0),
    ]
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut writer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    writer.write_all(bytes).unwrap();
    writer.finish().unwrap()
}

fn said(reader: &Reader, content: Vec<u8>) -> String {
    match reader.read(content.into()).1 {
        Some(LoadError::Said(text)) => text,
        other => panic!("{other:?}"),
    }
}

#[test]
fn all_archive_formats_load_the_same_image() {
    for (major, content) in [
        (ENGINE_25, bytes(docker())),
        (ENGINE_25, gzip(&bytes(docker()))),
        (ENGINE_29, bytes(docker())),
        (ENGINE_29, bytes(oci())),
        (ENGINE_29, gzip(&bytes(oci()))),
    ] {
        let (found, problem) = reader(major).read(content.into());

        assert_eq!(problem, None);
        let [ArchivedImage { image, tags }] = found.as_slice() else {
            panic!("{found:?}");
        };
        assert_eq!(image.id, image::digest(&config()));
        assert_eq!(tags, &["our/app:1.0"]);
        assert_eq!(image.environment, ["A=b"]);
        assert_eq!(image.created, Duration::from_secs(1_795_641_341));
        assert_eq!(image.layers[0].size, layer().len() as u64);
        assert_eq!(
            (image.behaviour, image.system),
            (Behaviour::Shell, Some(System::Alpine))
        );
    }
}

#[test]
fn engine_before_29_rejects_oci_only_archives() {
    assert_eq!(
        said(&reader(ENGINE_25), bytes(oci())),
        "open /tmp/import/blobs/json: no such file or directory"
    );
}

#[test]
fn corrupt_archive_errors_match_docker() {
    let whole = bytes(docker());
    let packed = gzip(&whole);
    let mut wrong_sum = packed.clone();
    let sum = wrong_sum.len() - 6;
    wrong_sum[sum] ^= 1;
    let mut changed = docker();
    let mut other = layer();
    other[600] ^= 1;
    let digest = image::digest(&other);
    changed[2].content = other.into();
    let mut without_layer = docker();
    without_layer.remove(2);
    let mut without_config = docker();
    let config_name = without_config.remove(0).name;
    let manifest = |text: &str| bytes(vec![Member::file("manifest.json", text, 0)]);
    let rows = [
        (whole[..3000].to_vec(), "unexpected EOF".to_owned()),
        (packed[..300].to_vec(), "unexpected EOF".to_owned()),
        (wrong_sum, "gzip: invalid checksum".to_owned()),
        (
            bytes(changed),
            format!(
                "invalid diffID for layer 0: expected \"{}\", got \"{digest}\"",
                image::digest(&layer())
            ),
        ),
        (
            bytes(without_layer),
            "open /tmp/import/one/layer.tar: no such file or directory".to_owned(),
        ),
        (
            bytes(without_config),
            format!("open /tmp/import/{config_name}: no such file or directory"),
        ),
        (
            manifest("null"),
            "invalid manifest, manifest cannot be null (but can be [])".to_owned(),
        ),
        (
            manifest("[}"),
            "invalid character '}' looking for beginning of value".to_owned(),
        ),
    ];

    for (content, wanted) in rows {
        assert_eq!(said(&reader(ENGINE_25), content), wanted);
    }
    let empty = bytes(vec![Member::file("x", "", 0)]);
    assert_eq!(said(&reader(ENGINE_29), empty), "unrecognized image format");
}
