//! The built-in images of simulated registries.

use crate::engine::image::{Behaviour, Image, Reference};
use crate::engine::root::System;

/// The images of MKE and their sizes in MB, as Docker Hub shows them for 3.8 (rounded).
const MKE: &[(&str, u64)] = &[
    ("ucp", 42),
    ("ucp-agent", 66),
    ("ucp-controller", 104),
    ("ucp-proxy", 40),
    ("ucp-agent-win", 300),
    ("ucp-dsinfo-win", 280),
    ("ucp-hardware-info-win", 260),
];

/// The images of MSR and their sizes in MB, as Docker Hub shows them for 2.9 (rounded).
const MSR: &[(&str, u64)] = &[
    ("dtr", 44),
    ("dtr-api", 60),
    ("dtr-garant", 38),
    ("dtr-jobrunner", 170),
    ("dtr-nginx", 45),
    ("dtr-notary-server", 40),
    ("dtr-notary-signer", 40),
    ("dtr-postgres", 92),
    ("dtr-registry", 55),
    ("dtr-rethink", 58),
];

/// Returns whether a repository belongs to MKE or MSR.
pub(super) fn is_of_mke(path: &str) -> bool {
    size_of(path).is_some()
}

fn size_of(path: &str) -> Option<(&str, u64)> {
    let name = path.rsplit('/').next()?;
    let (_, size) = MKE.iter().chain(MSR).find(|(known, _)| *known == name)?;
    Some((name, *size))
}

/// Returns an MKE or MSR image, if `path` names one and `tag` is a version.
pub fn image_of_mke(path: &str, tag: &str) -> Option<Image> {
    let (name, size) = size_of(path)?;
    let behaviour = match name {
        "dtr" => Behaviour::Msr,
        name if name.starts_with("dtr-") => Behaviour::LongRunning,
        _ => Behaviour::Mke,
    };
    let is_version = tag.starts_with(|one: char| one.is_ascii_digit()) && tag.contains('.');
    is_version.then(|| Image::new(name, tag, size, behaviour))
}

/// Returns the built-in image for a reference, ignoring the registry. For small images, the tag is ignored too.
pub fn known(reference: &Reference) -> Option<Image> {
    let tag = reference.tag.as_deref().unwrap_or_default();
    let end = format!("/{}:latest", reference.path.rsplit('/').next()?);
    let mut small = small_images().into_iter();
    let small = || {
        small
            .find(|(name, _)| name.ends_with(&end))
            .map(|(_, image)| image)
    };
    image_of_mke(&reference.path, tag).or_else(small)
}

/// Returns well-known small images of Docker Hub, such as `alpine`, with their full names.
pub fn small_images() -> Vec<(String, Image)> {
    [
        ("alpine", 8, Behaviour::Shell, Some(System::Alpine)),
        ("busybox", 4, Behaviour::Shell, Some(System::Busybox)),
        ("ubuntu", 78, Behaviour::Shell, Some(System::Debian)),
        ("debian", 117, Behaviour::Shell, Some(System::Debian)),
        ("hello-world", 1, Behaviour::Greets, None),
        ("nginx", 188, Behaviour::LongRunning, Some(System::Debian)),
        ("registry", 25, Behaviour::LongRunning, Some(System::Alpine)),
        ("redis", 117, Behaviour::LongRunning, Some(System::Debian)),
    ]
    .into_iter()
    .map(|(name, size, behaviour, system)| {
        let image = Image::new(name, "latest", size, behaviour);
        let image = Image { system, ..image };
        (format!("docker.io/library/{name}:latest"), image)
    })
    .collect()
}
