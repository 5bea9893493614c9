//! Checks, before any change is made, that the `--bundle` file has everything the hosts need.
//! Also names the files in `imageDir` that are not loaded, and the images that they lack.

use config::Suggest;
use phase::{Check, Finding, HostId};

use crate::archive::offline_bundle::OfflineBundle;
use crate::check_id::CheckId;
use crate::engine::versions::needs_engine;
use crate::facts::Facts;
use crate::images::{
    archive_gaps, availability, has_release, needs_msr_images, needs_new_images, read_images,
};
use crate::run::{ClusterDomain, Hosts, Run};

pub struct ValidateBundle;

impl Check<ClusterDomain> for ValidateBundle {
    fn id(&self) -> &'static str {
        "validate-bundle"
    }

    fn title(&self) -> &'static str {
        "Validate bundle"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        let run = &hosts.run;
        let mut of_archives = read_images::findings(hosts);
        of_archives.extend(
            hosts
                .facts()
                .filter_map(|(id, facts)| archive_gaps::finding(run, id, facts)),
        );
        of_archives.extend(availability::restore_findings(hosts));
        let Some(bundle) = &run.inputs.bundle else {
            return of_archives;
        };
        let found = hosts.facts().flat_map(|(id, facts)| {
            let packages = packages(run, bundle, id, facts);
            packages.into_iter().chain(images(run, bundle, id, facts))
        });
        found.chain(of_archives).collect()
    }
}

fn lacks(run: &Run, id: HostId, bundle: &OfflineBundle, what: &str, from: &str) -> Finding {
    let supplies: Vec<String> = bundle.supplies().map(ToString::to_string).collect();
    let message = format!("the bundle has no {what}; it has {}", supplies.join(", "));
    let hint = format!(
        "create a new one with `{}`, where HOST is an online host with {from}",
        run.config.command_line(Suggest::Bundle)
    );
    CheckId::BundleContents.error(id, message, hint)
}

/// Reports missing packages for a host that needs an engine.
fn packages(run: &Run, bundle: &OfflineBundle, id: HostId, facts: &Facts) -> Option<Finding> {
    // Another check rejects hosts with an unsupported platform.
    let support = facts.platform().ok()?.support();
    let channel = &run.config.expect_channel().name;
    if !needs_engine(run, id, facts) || bundle.packages(&support.system, channel).is_some() {
        return None;
    }
    let (name, architecture) = (&facts.system.os.name, &support.architecture);
    let what = format!("packages of channel `{channel}` for {name} on {architecture}");
    Some(lacks(run, id, bundle, &what, name))
}

/// Reports missing images for a host that needs new images.
fn images(run: &Run, bundle: &OfflineBundle, id: HostId, facts: &Facts) -> Vec<Finding> {
    let Ok(platform) = facts.platform() else {
        return Vec::new();
    };
    let machine = platform.support().machine;
    let mke = run.config.expect_mke();
    let mut wanted = Vec::new();
    // With a custom repository, the site's own registry may provide the images.
    let comes_from_outside = !mke.has_custom_repo() && !has_release(run, facts);
    if comes_from_outside && run.needs_pulled_images(id, facts) && needs_new_images(run, id, facts)
    {
        wanted.push(("mke", mke.version.to_string()));
    }
    let msr = run.msr().filter(|_| needs_msr_images(run, id, facts));
    wanted.extend(msr.map(|msr| ("msr", msr.version.to_string())));
    let missing = wanted.into_iter().filter(|(product, version)| {
        let loaded = *product == "mke" && has_release(run, facts);
        !loaded && !bundle.has_images(product, version, &machine)
    });
    let find = |(product, version): (&str, String)| {
        let product = product.to_uppercase();
        let what = format!("images of {product} {version} for {machine}");
        lacks(run, id, bundle, &what, &format!("an engine, on {machine}"))
    };
    missing.map(find).collect()
}
