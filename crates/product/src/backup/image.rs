//! Provides the installer image that makes a backup.
//!
//! No container uses this image, so the kubelet may have removed it. The backup also runs before
//! the phases that load and pull images.

use phase::{Context, Failure, Finding, HostId};

use crate::archive::images::plain_name;
use crate::host::upload::UploadProgress;
use crate::images::pull::pull_installer;
use crate::images::read_images::{all_archives, list_images};
use crate::images::upload_images::load;
use crate::images::{availability, installer_names};
use crate::run::{Hosts, MkeDomain};
use crate::tool::MKE;

/// Returns a manager that has the installer of a release, and the name of the image there. If no
/// manager has it, `chosen` loads it from a local archive, or else pulls it.
pub(super) async fn provide(
    cx: &Context<MkeDomain>,
    hosts: &Hosts,
    chosen: HostId,
    version: &str,
) -> Result<(HostId, String), Failure> {
    let names = installer_names(&cx.run, version);
    let mut others = healthy_managers(hosts);
    others.retain(|id| *id != chosen);
    for id in std::iter::once(chosen).chain(others) {
        let images = list_images(cx.run.host(id)?).await?;
        let is_present = |name: &&String| images.contains_key(plain_name(name));
        if let Some(name) = names.iter().find(is_present) {
            return Ok((id, name.clone()));
        }
    }
    let facts = &hosts[chosen].facts;
    let archives = all_archives(&cx.run, chosen, facts)
        .await
        .unwrap_or_else(|failure| {
            cx.warn(Some(chosen), failure.message, failure.hint.as_deref());
            Vec::new()
        });
    for file in archives {
        if let Some(name) = names.iter().find(|name| file.has(name)) {
            load(cx, chosen, &file, &UploadProgress::new(file.bytes())).await?;
            return Ok((chosen, name.clone()));
        }
    }
    let [configured, ..] = names;
    cx.progress(chosen, format!("pulling `{configured}`"));
    pull_installer(&cx.run, chosen, facts, &MKE, &configured).await?;
    Ok((chosen, configured))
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
