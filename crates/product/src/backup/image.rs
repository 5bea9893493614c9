//! Chooses the manager that makes a backup, by its health and by the image of the installer.

use phase::{Context, Failure, Finding, HostId};

use crate::archive::images::plain_name;
use crate::images::installer_image::InstallerImage;
use crate::images::{availability, installer_names};
use crate::run::{ClusterDomain, Hosts};

/// Returns a manager that has the installer of a release, and the name of the image there. If no
/// manager has it, `chosen` gets it.
pub(super) async fn provide(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    chosen: HostId,
    version: &str,
) -> Result<(HostId, String), Failure> {
    let image = InstallerImage::of_mke(&cx.run, version);
    let mut others = healthy_managers(hosts);
    others.retain(|id| *id != chosen);
    for id in std::iter::once(chosen).chain(others) {
        if let Some(name) = image.on_host(&cx.run, id).await? {
            return Ok((id, name.clone()));
        }
    }
    image
        .provide(cx, hosts, chosen, &hosts[chosen].facts)
        .await?;
    Ok((chosen, image.name))
}

/// Returns the healthy managers. Those that cannot write count only if there are no others.
pub(super) fn healthy_managers(hosts: &Hosts) -> Vec<HostId> {
    let healthy = hosts.facts().filter(|(_, facts)| {
        facts.swarm.is_manager && !facts.is_without_leader() && facts.mke_health().is_healthy()
    });
    let former = &hosts.cluster.old_managers().returned;
    let healthy = healthy.map(|(id, _)| id);
    let healthy = healthy.filter(|id| !former.contains(id));
    let (unwritable, writable): (Vec<_>, Vec<_>) =
        healthy.partition(|id| hosts[*id].facts.is_unwritable());
    if writable.is_empty() {
        unwritable
    } else {
        writable
    }
}

/// Reports that [`provide`] would fail before an upgrade.
pub(super) fn finding(hosts: &Hosts, version: &str) -> Option<Finding> {
    let leader = hosts.cluster.leader?;
    let image = hosts
        .get(leader)?
        .facts
        .probed
        .unavailable_backup_image
        .as_ref()?;
    let names = installer_names(&hosts.run, version);
    let mut managers = hosts.facts().filter(|(id, _)| hosts.run.is_manager(*id));
    let is_present = managers.any(|(_, facts)| {
        let images = &facts.probed.images;
        names
            .iter()
            .any(|name| images.contains_key(plain_name(name)))
    });
    let hint = "push the image to `spec.mke.imageRepo`, add it to `imageDir`, or check the registry \
                credentials (`REGISTRY_USERNAME`, `REGISTRY_PASSWORD`)";
    (!is_present)
        .then(|| availability::finding(leader, image, "the backup before the upgrade", hint))
}
