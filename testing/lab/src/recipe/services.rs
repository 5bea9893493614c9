//! The image of the lab's services: a web server, a container registry and a name server.

use anyhow::Result;

use super::base::Base;
use crate::cache::{Id, Recipe};
use crate::paths::{Paths, write};
use crate::progress::Progress;

const NGINX: &str = include_str!("../../files/nginx.conf");
const REGISTRY: &str = include_str!("../../files/registry.yml");
const REGISTRY_PRIVATE: &str = include_str!("../../files/registry-private.yml");

const PACKAGES: &[&str] = &["dnsmasq-base", "docker-registry", "nginx-light"];

/// The path of the public registry's configuration in the image.
pub(crate) const REGISTRY_CONFIG: &str = "/etc/registry.yml";
/// The path of the private registry's configuration in the image.
pub(crate) const REGISTRY_PRIVATE_CONFIG: &str = "/etc/registry-private.yml";

/// Returns the image name without building the image.
pub(crate) fn id(base: &str) -> Id {
    Recipe::new("services")
        .with(base)
        .with_all([NGINX, REGISTRY, REGISTRY_PRIVATE])
        .with_all(PACKAGES)
        .with("1")
        .id()
}

/// Builds the image.
pub(crate) async fn make(id: &Id, paths: &Paths, base: &Base, progress: Progress) -> Result<()> {
    let root = base.unpack(paths, "services").await?;
    root.install(PACKAGES).await?;
    root.close_apt().await?;
    root.slim()?;
    write(&root.path("etc/nginx/nginx.conf"), NGINX)?;
    write(
        &root.path(REGISTRY_CONFIG.trim_start_matches('/')),
        REGISTRY,
    )?;
    write(
        &root.path(REGISTRY_PRIVATE_CONFIG.trim_start_matches('/')),
        REGISTRY_PRIVATE,
    )?;
    root.import(&id.image(), &[]).await?;
    progress.say("the image of the services is ready");
    root.discard()
}
