//! Checks, before any change, that a registry has the images of an upgrade, its backup, or a restore.
//!
//! Only hosts with a running engine can ask. For other hosts, `probe-sources` tests that the
//! registry responds.

use config::{Role, Version};
use configurer::docker::{self, UnavailableImage};
use phase::{Failure, Finding, HostId};

use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::images::installer_image::InstallerImage;
use crate::images::{archive_gaps, gets_msr_release, installer_names, is_at_hand, login_for};
use crate::run::failure::explain;
use crate::run::{Hosts, Run};
use crate::tool::messages::REGISTRY_TIMEOUT;
use crate::tool::names::MKE_AGENT_IMAGE;
use crate::tool::{MKE, MSR};

const HINT: &str = "check `version` and `imageRepo` of the product, and the login (`REGISTRY_USERNAME`, \
    `REGISTRY_PASSWORD`), or provide the images with `imageDir` or `--bundle`";

/// Returns whether [`probe`] has anything to ask for.
pub(crate) fn is_needed(run: &Run, id: HostId, facts: &Facts) -> bool {
    !for_upgrade(run, id, facts).is_empty()
        || for_backup(run, facts).is_some()
        || for_restore(run, id, facts).is_some()
}

/// Records the required images that the host lacks and cannot pull.
pub(crate) async fn probe(run: &Run, id: HostId, facts: &mut Facts) -> Result<(), Failure> {
    let images = for_upgrade(run, id, facts);
    facts.probed.unavailable_images.clear();
    // MKE and MSR may have different registries, each with its own login.
    for images in images.chunk_by(|one, other| one.split('/').next() == other.split('/').next()) {
        facts
            .probed
            .unavailable_images
            .extend(look_up(run, id, images).await?);
    }
    let backup = Vec::from_iter(for_backup(run, facts));
    facts.probed.unavailable_backup_image = look_up(run, id, &backup).await?.pop();
    facts.probed.unavailable_restore_image = None;
    if let Some(installer) = for_restore(run, id, facts)
        && installer.on_host(run, id).await?.is_none()
    {
        let images = std::slice::from_ref(&installer.name);
        let mut unavailable = look_up(run, id, images).await?.pop();
        if let Some(image) = &mut unavailable {
            // The firewall of an offline site drops the request. Before an upgrade, `probe-sources`
            // refuses that.
            image.is_certain |= image.error.contains(REGISTRY_TIMEOUT);
        }
        facts.probed.unavailable_restore_image = unavailable;
    }
    // The query may bypass the mirrors that a pull uses.
    let settings = facts.files.texts.daemon_json.as_deref();
    if settings.is_some_and(|text| text.contains("registry-mirrors")) {
        let probed = &mut facts.probed;
        let all = probed
            .unavailable_images
            .iter_mut()
            .chain(&mut probed.unavailable_restore_image);
        for image in all.chain(&mut probed.unavailable_backup_image) {
            image.is_certain = false;
        }
    }
    Ok(())
}

/// Reports the first image of an upgrade that a host cannot get.
pub(crate) fn findings(id: HostId, facts: &Facts) -> Option<Finding> {
    let all = &facts.probed.unavailable_images;
    let image = all.iter().find(|one| one.is_certain).or(all.first())?;
    Some(finding(id, image, "this run", HINT))
}

/// Reports the installers that a restore cannot get. Hosts of one role supply each other, so all of
/// them must lack it.
pub(crate) fn restore_findings(hosts: &Hosts) -> Vec<Finding> {
    let of_role = |role: Role| {
        let mut lacking = Vec::new();
        for (id, facts) in hosts.facts().filter(|(id, _)| hosts.run.role(*id) == role) {
            lacking.push((id, facts.probed.unavailable_restore_image.as_ref()?));
        }
        let (id, image) = lacking
            .into_iter()
            .min_by_key(|(_, image)| image.is_certain)?;
        Some(finding(id, image, "the restore", HINT))
    };
    [Role::Manager, Role::Msr]
        .into_iter()
        .filter_map(of_role)
        .collect()
}

/// Reports an image that `user` needs.
pub(crate) fn finding(id: HostId, image: &UnavailableImage, user: &str, hint: &str) -> Finding {
    let (name, error) = (&image.image, &image.error);
    let message = |verb| format!("{user} needs `{name}`, but the host {verb} pull it: {error}");
    match image.is_certain {
        true => CheckId::ImageAvailability.error(id, message("cannot"), hint),
        false => CheckId::ImageAvailability.warning(id, message("may be unable to"), hint),
    }
}

/// Returns the installed release of MKE, if the host is the leader and MKE will be upgraded.
fn outdated_on_leader<'f>(run: &Run, facts: &'f Facts) -> Option<&'f str> {
    let installed = facts.mke.proxy_version.as_deref()?;
    let is_outdated = Version::parse(installed).ok()? < run.config.mke.as_ref()?.version;
    (facts.swarm.is_leader && is_outdated).then_some(installed)
}

/// Returns the images that stand for a new release, if the host has to pull them. The complete
/// list is only known after the installer was pulled.
fn for_upgrade(run: &Run, id: HostId, facts: &Facts) -> Vec<String> {
    let Some(mke) = &run.config.mke else {
        return Vec::new();
    };
    let mut images = Vec::new();
    // `validate-bundle` reports what a bundle lacks.
    let is_bundled = run.inputs.bundle.is_some();
    if outdated_on_leader(run, facts).is_some() && (!is_bundled || mke.has_custom_repo()) {
        images.push(run.mke_installer());
        images.push(format!(
            "{}/{MKE_AGENT_IMAGE}:{}",
            mke.image_repo, mke.version
        ));
    }
    if facts.engine_runs() && !facts.is_windows() && run.may_change(id) {
        if !is_bundled && gets_msr_release(run, id, facts) {
            images.extend(
                run.msr()
                    .map(|msr| MSR.image(&msr.image_repo, &msr.version)),
            );
        }
        for gap in archive_gaps::of(run, id, facts) {
            if !images.contains(&gap.image) {
                images.push(gap.image);
            }
        }
    }
    images.retain(|image| !is_at_hand(facts, image));
    images
}

fn for_backup(run: &Run, facts: &Facts) -> Option<String> {
    let installed = outdated_on_leader(run, facts)?;
    let names = installer_names(run, installed);
    let has_it = names.iter().any(|name| is_at_hand(facts, name));
    (!has_it).then(|| MKE.image(&run.config.expect_mke().image_repo, installed))
}

/// Returns the installer that a restore needs for the role of a host, unless it is known to be at hand.
fn for_restore(run: &Run, id: HostId, facts: &Facts) -> Option<InstallerImage> {
    let is_restored = match run.role(id) {
        Role::Manager => run.replaces_mke(),
        // `for_upgrade` covers a host that does not run the release yet.
        Role::Msr => run.replaces_msr() && !gets_msr_release(run, id, facts),
        Role::Worker => false,
    };
    if !is_restored || !facts.engine_runs() {
        return None;
    }
    InstallerImage::of_host(run, id)
        .filter(|image| image.find(|name| is_at_hand(facts, name)).is_none())
}

/// Looks up images of one registry.
async fn look_up(
    run: &Run,
    id: HostId,
    images: &[String],
) -> Result<Vec<UnavailableImage>, Failure> {
    let Some(first) = images.first() else {
        return Ok(Vec::new());
    };
    let login = login_for(run, first);
    let output = run
        .host(id)?
        .run(docker::look_up_images(images, login))
        .await;
    let output =
        output.map_err(|error| explain("cannot look up images in the registry", &error))?;
    Ok(docker::unavailable_images(
        images,
        login,
        &output.stdout_text(),
    ))
}
