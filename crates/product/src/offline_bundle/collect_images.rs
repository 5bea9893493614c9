//! Pulls the MKE and MSR images on hosts with internet access, and adds them to the offline bundle.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use configurer::docker;
use phase::{Check, Context, Disruption, Failure, Finding, HostId, Phase, Plan, Scope, Step};
use rig::Host;
use serde::Serialize;
use tokio::sync::Mutex;

use crate::archive::offline_bundle::{ArchiveKind, BundleWriter};
use crate::check_id::CheckId;
use crate::facts::{EngineState, Facts};
use crate::images::authenticate_docker::log_in;
use crate::images::pull::{self, pull};
use crate::images::{in_repository, parse_listing, vendor_name};
use crate::installer;
use crate::offline_bundle::member::add;
use crate::run::failure::explain;
use crate::run::{Cluster, ClusterDomain, Hosts, Run};
use crate::tool::{MKE, MSR, Tool};

/// Timeout for pulling all images of one product.
const PULL_TIMEOUT: Duration = Duration::from_secs(2 * 60 * 60);

pub struct CollectImages(pub Arc<Mutex<BundleWriter>>);

#[derive(Debug, Serialize)]
pub struct Collect {
    /// The name and version of each product.
    pub products: Vec<String>,
}

impl fmt::Display for Collect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "collect the images of {}", self.products.join(" and "))
    }
}

/// Returns the hosts that pull images: one Linux host, then one Windows host per image platform.
/// The Linux host comes first because it lists the images for all platforms.
fn collectors(hosts: &Hosts) -> Vec<HostId> {
    let runs = hosts
        .facts()
        .filter(|(_, facts)| facts.engine.state == EngineState::Running);
    let (on_windows, on_linux): (Vec<_>, Vec<_>) = runs.partition(|(_, facts)| facts.is_windows());
    let Some((lister, _)) = on_linux.first() else {
        return Vec::new();
    };
    let mut machines = BTreeSet::new();
    let is_first = |(_, facts): &(HostId, &Facts)| {
        machine(facts).is_some_and(|machine| machines.insert(machine))
    };
    let on_windows = on_windows.into_iter().filter(is_first).map(|(id, _)| id);
    std::iter::once(*lister).chain(on_windows).collect()
}

/// Returns the image platform of a host.
fn machine(facts: &Facts) -> Option<String> {
    // Another check rejects hosts with an unsupported platform.
    let platform = facts.platform().ok()?;
    Some(platform.support().machine)
}

#[async_trait]
impl Phase<ClusterDomain> for CollectImages {
    type Change = Collect;

    fn id(&self) -> &'static str {
        "collect-images"
    }

    fn title(&self) -> &'static str {
        "Collect images"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(run.ids().collect())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Collect> {
        let config = &hosts.run.config;
        let step = |id: HostId| {
            let mut products = vec![format!("MKE {}", config.expect_mke().version)];
            // MSR runs on Linux only.
            let msr = config.msr.iter().filter(|_| !hosts[id].facts.is_windows());
            products.extend(msr.map(|msr| format!("MSR {}", msr.version)));
            let why = "offline hosts need them";
            Step::new(id, Collect { products }, why, Disruption::None)
        };
        let steps = collectors(hosts).into_iter().map(step).collect();
        Plan::steps_or_skip(steps, "no host has an engine")
    }

    /// Records the login in advance, so that the credentials directory is removed even on failure.
    fn predict(&self, step: &Step<&Collect>, hosts: &mut Hosts) {
        hosts[step.host].notes.logged_in = !hosts.run.inputs.logins.is_empty();
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Collect>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let host = cx.run.host(step.host)?;
        let platform = hosts[step.host].facts.platform()?;
        let logins: Vec<_> = cx.run.inputs.logins.iter().collect();
        log_in(host, &*platform, &cx.run.run_id, &logins).await?;
        let before = names(host).await?;
        // Only Linux hosts can run the installers that list the images.
        let collected = match hosts[step.host].facts.is_windows() {
            true => collect_for_windows(cx, &self.0, step.host, hosts).await,
            false => collect(cx, &self.0, step.host, hosts).await,
        };
        // Remove only the images that this step added.
        let pulled = names(host).await?;
        let pulled: Vec<String> = pulled.difference(&before).cloned().collect();
        if !pulled.is_empty()
            && let Err(error) = host.run(docker::remove_images(&pulled)).await
        {
            let failure = explain("images that were pulled are left on the host", &error);
            cx.warn(Some(step.host), failure.message, failure.hint.as_deref());
        }
        collected
    }
}

async fn names(host: &Host) -> Result<BTreeSet<String>, Failure> {
    let listed = host.run(docker::list_images()).await;
    let listed = listed.map_err(|error| explain("cannot list the images", &error))?;
    let text = listed.stdout_text();
    let names = text.lines().filter_map(|line| line.split(' ').next());
    let names = names.filter(|name| !name.contains("<none>"));
    Ok(names.map(str::to_owned).collect())
}

/// Collects the Linux images. Also lists the Windows images if any host can pull them.
async fn collect(
    cx: &Context<ClusterDomain>,
    draft: &Mutex<BundleWriter>,
    id: HostId,
    hosts: &mut Hosts,
) -> Result<(), Failure> {
    let has_windows = collectors(hosts).len() > 1;
    let facts = &hosts[id].facts;
    let config = &cx.run.config;
    let mut question = vec!["images", "--list"];
    if config.expect_mke().install_flags.is_on("--swarm-only") {
        question.push("--swarm-only");
    }
    let image = cx.run.mke_installer();
    let listed = list(cx, id, facts, (&MKE, &image), &question).await?;
    let mut windows_images = Vec::new();
    if has_windows {
        question.push("--enable-windows");
        windows_images = list(cx, id, facts, (&MKE, &image), &question).await?;
        windows_images.retain(|image| !listed.contains(image));
    }
    let mut pairs = mke_pairs(&cx.run, &listed);
    // The site may not have the mirror in its configuration.
    pairs.extend(mke_pairs(&cx.run, &[image]));
    let version = config.expect_mke().version.to_string();
    take(cx, draft, id, facts, pairs, (&MKE, version)).await?;
    if let Some(msr) = &config.msr {
        let version = msr.version.to_string();
        let image = MSR.image(&msr.image_repo, &version);
        let listed = list(cx, id, facts, (&MSR, &image), &["images"]).await?;
        let pairs = listed.into_iter();
        let pairs = pairs.map(|name| (in_repository(&msr.image_repo, &name), name));
        let published = MSR.image(&config::Msr::vendor_repo(&msr.version), &version);
        let pairs = pairs.chain([(image, published)]).collect();
        take(cx, draft, id, facts, pairs, (&MSR, version)).await?;
    }
    hosts[id].notes.windows_images = windows_images;
    Ok(())
}

/// Collects the Windows images that the Linux host has listed.
async fn collect_for_windows(
    cx: &Context<ClusterDomain>,
    draft: &Mutex<BundleWriter>,
    id: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    let mut lists = hosts.iter().map(|(_, host)| &host.notes.windows_images);
    let listed = lists.find(|images| !images.is_empty());
    let listed =
        listed.ok_or_else(|| Failure::new("the MKE installer lists no image for Windows"))?;
    let pairs = mke_pairs(&cx.run, listed);
    let version = cx.run.config.expect_mke().version.to_string();
    take(cx, draft, id, &hosts[id].facts, pairs, (&MKE, version)).await
}

/// Returns two names for each MKE image: the name to pull from the configured repository, and the
/// vendor's name, which MKE expects.
fn mke_pairs(run: &Run, listed: &[String]) -> Vec<(String, String)> {
    let mke = run.config.expect_mke();
    let pairs = listed.iter().map(|name| match mke.has_custom_repo() {
        true => (in_repository(&mke.image_repo, name), vendor_name(name)),
        false => (name.clone(), name.clone()),
    });
    pairs.collect()
}

fn has_login(run: &Run) -> bool {
    !run.inputs.logins.is_empty()
}

/// Runs a product's installer to list the required images.
async fn list(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
    (tool, image): (&Tool, &String),
    question: &[&str],
) -> Result<Vec<String>, Failure> {
    let host = cx.run.host(id)?;
    let login = has_login(&cx.run);
    let images = std::slice::from_ref(image);
    pull(&cx.run, host, tool, login, images, PULL_TIMEOUT).await?;
    let listed =
        installer::ask(host, tool, image, facts.system.selinux_enforcing, question).await?;
    let names = parse_listing(&listed.unwrap_or_default());
    match names.is_empty() {
        true => Err(Failure::new(format!("`{image}` lists no image"))),
        false => Ok(names),
    }
}

/// Pulls images, tags them with the names that the product expects, and adds them to the bundle.
async fn take(
    cx: &Context<ClusterDomain>,
    draft: &Mutex<BundleWriter>,
    id: HostId,
    facts: &Facts,
    pairs: Vec<(String, String)>,
    (tool, version): (&Tool, String),
) -> Result<(), Failure> {
    let host = cx.run.host(id)?;
    let platform = facts.platform()?;
    let images: Vec<String> = pairs.iter().map(|(image, _)| image.clone()).collect();
    cx.progress(
        id,
        format!("pulling {}", docker::count_images(images.len())),
    );
    let login_of = has_login(&cx.run).then_some(cx.run.run_id.as_str());
    let pull = platform.pull(login_of, &images).timeout(PULL_TIMEOUT);
    pull::run_command(host, tool, pull).await?;
    let renamed = pairs.iter().filter(|(image, name)| image != name);
    let renamed: Vec<(String, String)> = renamed.cloned().collect();
    if !renamed.is_empty() {
        let named = host.run(platform.tag(&renamed)).await;
        named.map_err(|error| explain("cannot tag the images", &error))?;
    }
    let all = pairs.into_iter().flat_map(|(image, name)| [image, name]);
    let all: BTreeSet<String> = all.collect();
    let all: Vec<String> = all.into_iter().collect();
    let supply = ArchiveKind::Images {
        product: tool.product.to_lowercase(),
        version,
        machine: platform.support().machine,
    };
    add(cx, draft, id, docker::save_images(&all), supply).await
}

/// Checks that suitable hosts are available to pull the images.
impl Check<ClusterDomain> for CollectImages {
    fn id(&self) -> &'static str {
        "validate-image-collector"
    }

    fn title(&self) -> &'static str {
        "Validate the host that collects images"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        let collectors = collectors(hosts);
        if collectors.is_empty() {
            return vec![CheckId::BundleSource.error(
                None,
                "no Linux host in `--from` has a running engine to pull the images",
                "install Docker or MCR on one of them, or add a host that has it with another `--from`",
            )];
        }
        let pulled = collectors.iter().map(|id| machine(&hosts[*id].facts));
        let pulled: BTreeSet<Option<String>> = pulled.collect();
        let without = hosts.facts().filter_map(|(id, facts)| {
            let machine = machine(facts).filter(|_| facts.is_windows())?;
            let message =
                format!("no running engine: the bundle will have no images for {machine}");
            let hint = "install MCR on the host and run the command again, unless the workers get \
                        their images from a local registry";
            let is_missing = !pulled.contains(&Some(machine));
            is_missing.then(|| CheckId::BundleSource.warning(id, message, hint))
        });
        without.collect()
    }
}
