//! Detects a `docker load` that has failed with exit status 0.
//!
//! With the containerd image store, an engine that cannot unpack an image prints an error, keeps
//! the name of the image, and reports success (`daemon/containerd/image_exporter.go` in moby).

use configurer::docker;
use phase::Failure;
use rig::Host;

use crate::archive::images::ImageFile;
use crate::run::failure::explain;
use crate::tool::messages::UNPACK_ERROR;

/// Fails if the output of `docker load` has such an error. Removes the names of the broken images,
/// so that the next run loads them again.
pub(super) async fn check_unpacked(
    host: &Host,
    file: &ImageFile,
    printed: &str,
) -> Result<(), Failure> {
    let errors: Vec<&str> = printed
        .lines()
        .filter(|line| line.starts_with(UNPACK_ERROR))
        .collect();
    let Some(first) = errors.first() else {
        return Ok(());
    };
    let message = format!("cannot load `{}`: {first}", file.part.path.display());
    let is_broken = |name: &&String| {
        errors
            .iter()
            .any(|line| line.contains(&format!("{name}: ")))
    };
    let names = file.images.iter().flat_map(|image| &image.names);
    let broken: Vec<String> = names.filter(is_broken).cloned().collect();
    if !broken.is_empty() {
        let removed = host.run(docker::remove_images(&broken)).await;
        removed
            .map_err(|error| explain(&format!("{message}; the broken image remains"), &error))?;
    }
    let hint = "check the free space in /var/lib/containerd on the host, then run again";
    Err(Failure::new(message).hint(hint))
}
