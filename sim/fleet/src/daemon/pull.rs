//! Image pulls and registry logins.

use std::sync::Arc;
use std::time::Duration;

use fake_mke::engine::EngineError;

use super::disk::keep_layers;
use super::host_info;
use crate::engine::image::{Image, Layer, Reference};
use crate::engine::registry::{Login, RegistryError};
use crate::ids::HostId;
use crate::world::World;

/// The outcome of a pull, before the image is stored.
#[derive(Debug, Clone)]
pub struct Plan {
    /// The image, or the error.
    pub image: Result<Arc<Image>, RegistryError>,
    /// The layers to download.
    pub layers: Vec<Layer>,
    /// The download time.
    transfer: Duration,
}

impl Plan {
    /// Returns how long the pull takes to complete or fail.
    pub fn took(&self) -> Duration {
        match &self.image {
            Ok(_) => self.transfer,
            Err(trouble) => trouble.took,
        }
    }
}

/// Determines the outcome of a pull, without storing the image.
pub fn plan(world: &mut World, host: HostId, reference: &Reference, login: Option<&Login>) -> Plan {
    let caller = host_info::caller(world, host, &reference.domain, login);
    let image = world.engines.registries.manifest(reference, &caller);
    let image = match world.engine(host).settings.uses_snapshotter {
        true => image.map_err(|trouble| in_words_of_containerd(reference, trouble)),
        false => image,
    };
    let image = image.and_then(|image| fits(world, host, reference).map(|()| image));
    let image = image.map_err(|trouble| told(world, host, trouble));
    let layers = image
        .as_ref()
        .map(|image| world.engine(host).images.missing_layers(image))
        .unwrap_or_default();
    let registry = world.engines.registries.get(&reference.domain);
    let at_once = world.engine(host).settings.downloads;
    let transfer = registry.map(|one| one.transfer(&layers, at_once));
    Plan {
        image,
        layers,
        transfer: transfer.unwrap_or_default(),
    }
}

/// Rewords the refusal of a registry, as recorded with engine 28.5.2 and the containerd store.
fn in_words_of_containerd(reference: &Reference, trouble: RegistryError) -> RegistryError {
    let Reference { domain, path, .. } = reference;
    let tag = reference.tag.as_deref().unwrap_or("latest");
    let name = format!("{domain}/{path}:{tag}");
    let failed = format!("failed to resolve reference \"{name}\"");
    let status = |status: &str| {
        let url = format!("https://{domain}/v2/{path}/manifests/{tag}");
        format!("unknown: {failed}: unexpected status from HEAD request to {url}: {status}")
    };
    let message = match trouble.message {
        text if text.contains("toomanyrequests") => status("429 Too Many Requests"),
        text if text.contains("unauthorized") => status("401 Unauthorized"),
        text if text.contains("manifest unknown") => format!("{failed}: {name}: not found"),
        text if text.contains("no basic auth") => format!(
            "{failed}: pull access denied, repository does not exist or may require authorization: \
             authorization failed: no basic auth credentials"
        ),
        text => text,
    };
    RegistryError { message, ..trouble }
}

/// Fails if the image is for a different operating system than the host's.
fn fits(world: &World, host: HostId, reference: &Reference) -> Result<(), RegistryError> {
    let system = match &world.hosts[host.0].windows {
        Some(windows) if !is_for_windows(reference) => {
            format!("windows/amd64 {}", windows.version)
        }
        None if is_for_windows(reference) => "linux/amd64".to_owned(),
        _ => return Ok(()),
    };
    Err(RegistryError {
        message: format!("no matching manifest for {system} in the manifest list entries"),
        took: Duration::from_millis(300),
    })
}

/// Returns whether an image is for Windows. The simulation infers this from the name alone.
pub(super) fn is_for_windows(reference: &Reference) -> bool {
    reference.path.ends_with("-win") || reference.path.contains("windows/")
}

/// Looks up the digest of an image. Also returns the duration of the request.
pub fn digest(
    world: &mut World,
    host: HostId,
    reference: &Reference,
    login: Option<&Login>,
) -> Result<(String, Duration), RegistryError> {
    let caller = host_info::caller(world, host, &reference.domain, login);
    let (image, took) = world.engines.registries.look(reference, &caller)?;
    Ok((image.digest.clone(), took))
}

/// Adds the name server to a DNS error, as the engine does.
fn told(world: &World, host: HostId, trouble: RegistryError) -> RegistryError {
    let text = world.hosts[host.0]
        .files
        .text("/etc/resolv.conf")
        .unwrap_or_default();
    let mut servers = text
        .lines()
        .filter_map(|line| line.strip_prefix("nameserver "));
    let Some(server) = servers.next().map(str::trim) else {
        return trouble;
    };
    let asked = format!(" on {server}:53: no such host");
    RegistryError {
        message: trouble.message.replace(": no such host", &asked),
        ..trouble
    }
}

/// Stores a downloaded image.
pub fn keep(
    world: &mut World,
    host: HostId,
    reference: &Reference,
    image: &Arc<Image>,
    now: Duration,
) -> Result<(), EngineError> {
    keep_layers(world, host, image, "tmp/GetImageBlob3084256391", now)
        .map_err(|problem| EngineError::new(500, problem))?;
    world.engine_mut(host).images.pulled(image, reference);
    world.touch(host);
    Ok(())
}

/// Pulls an image immediately. The caller has already waited for the download time.
pub fn at_once(
    world: &mut World,
    host: HostId,
    reference: &Reference,
    login: Option<&Login>,
    now: Duration,
) -> Result<(), EngineError> {
    match plan(world, host, reference, login).image {
        Ok(image) => keep(world, host, reference, &image, now),
        Err(trouble) => Err(EngineError::new(500, trouble.message)),
    }
}

/// Logs in to a registry.
pub fn log_in(
    world: &World,
    host: HostId,
    domain: &str,
    login: &Login,
) -> Result<(), RegistryError> {
    let caller = host_info::caller(world, host, domain, Some(login));
    world.engines.registries.check_login(domain, &caller)
}
