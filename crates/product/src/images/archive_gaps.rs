//! Finds what the archives of a host lack of a new release. The registry must then have it.

use phase::{Finding, HostId};

use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::images::{DOCKER_HUB, gets_msr_release, has_release, is_at_hand, is_in_any_repository};
use crate::run::Run;
use crate::tool::MSR;
use crate::tool::names::{MSR_DATABASE_IMAGE, agent_image};

/// An image that is neither on the host nor in its archives.
pub(crate) struct Gap<'r> {
    pub(crate) image: String,
    pub(crate) registry: &'r str,
}

/// Returns the gaps of a host with `imageDir` or a bundle. Only an installer can list all images, so
/// one of them stands for each release.
pub(crate) fn of<'r>(run: &'r Run, id: HostId, facts: &Facts) -> Vec<Gap<'r>> {
    let has_archives = run.inputs.bundle.is_some() || run.host_config(id).image_dir.is_some();
    // A stopped engine may have every image.
    if !has_archives || facts.is_unresponsive() || !run.may_change(id) {
        return Vec::new();
    }
    let mut gaps = of_mke(run, id, facts);
    gaps.extend(of_msr(run, id, facts));
    gaps
}

fn of_mke<'r>(run: &'r Run, id: HostId, facts: &Facts) -> Vec<Gap<'r>> {
    let mke = run.config.expect_mke();
    let lacks_release = !has_release(run, facts);
    let needs_bundle =
        run.inputs.bundle.is_some() && !mke.has_custom_repo() && run.needs_pulled_images(id, facts);
    // `validate-bundle` refuses that bundle, whatever the registry has.
    if lacks_release && needs_bundle {
        return Vec::new();
    }
    let is_new = run.is_new_in_role(id, facts);
    let installs = facts.swarm.is_leader && (run.has_other_release(facts) || !facts.has_mke());
    let mut images = Vec::new();
    if run.is_manager(id) && (is_new || installs) && !is_at_hand(facts, &run.mke_installer()) {
        images.push(run.mke_installer());
    }
    if is_new && lacks_release {
        let agent = agent_image(facts.is_windows());
        images.push(format!("{}/{agent}:{}", mke.image_repo, mke.version));
    }
    let registry = mke.registry().unwrap_or(DOCKER_HUB);
    Vec::from_iter(images.into_iter().map(|image| Gap { image, registry }))
}

fn of_msr<'r>(run: &'r Run, id: HostId, facts: &Facts) -> Option<Gap<'r>> {
    let msr = run.msr()?;
    if !gets_msr_release(run, id, facts) {
        return None;
    }
    let installer = MSR.image(&msr.image_repo, &msr.version);
    let database = format!("/{MSR_DATABASE_IMAGE}:{}", msr.version);
    let image = if !is_at_hand(facts, &installer) {
        installer
    } else if !is_in_any_repository(facts, &database) {
        format!("{}{database}", msr.image_repo)
    } else {
        return None;
    };
    let registry = msr.registry().unwrap_or(DOCKER_HUB);
    Some(Gap { image, registry })
}

/// Names the images for which a host depends on a registry that it cannot reach.
pub(crate) fn finding(run: &Run, id: HostId, facts: &Facts) -> Option<Finding> {
    let mut gaps = of(run, id, facts);
    gaps.retain(|gap| facts.probed.unreachable_sources.contains_key(gap.registry));
    if gaps.is_empty() {
        return None;
    }
    let images = Vec::from_iter(gaps.into_iter().map(|gap| gap.image)).join("` and `");
    Some(CheckId::UnreachableSource.error(
        id,
        format!("the archives for the host lack `{images}`, and it cannot reach the registry"),
        "add the images of that release and its installer to `imageDir`, or create a new bundle",
    ))
}
