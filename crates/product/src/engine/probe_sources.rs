//! Checks that hosts can reach the repositories and registries they need, and reads the available
//! engine versions. Runs before any host is changed.

use std::collections::BTreeMap;

use async_trait::async_trait;
use config::Mke;
use configurer::Platform;
use configurer::channel::Offer;
use configurer::sources::{Seen, Sources};
use phase::{Context, Failure, HostId, Observe};

use crate::engine::offers::{self, Interest};
use crate::engine::versions::{installs_packages, is_upgraded, needs_engine, predates_channel};
use crate::engine::{configure_mcr, repeat_probes};
use crate::facts::Facts;
use crate::host::files;
use crate::host::prepare_hosts::changes_proxies;
use crate::images::{DOCKER_HUB, archive_gaps, availability, has_release};
use crate::run::failure::explain;
use crate::run::{ClusterDomain, Run};

pub struct ProbeSources;

/// Returns the platform of a host, if MCR has packages for it.
fn with_mcr(facts: &Facts) -> Option<Box<dyn Platform>> {
    let platform = facts.platform().ok();
    platform.filter(|platform| platform.support().has_mcr)
}

/// Returns the URLs that a host must reach, and the display name of each.
fn sources(run: &Run, id: HostId, facts: &Facts) -> (Sources, BTreeMap<String, String>) {
    // Validation rejects hosts without a supported platform.
    let Some(platform) = with_mcr(facts) else {
        return Default::default();
    };
    let mut names = BTreeMap::new();
    let bundle = &run.inputs.bundle;
    if needs_engine(run, id, facts) && bundle.is_none() {
        let repository = platform.repository(&run.engine_source());
        let shown = config::without_password(&repository.first_url);
        names.insert(repository.first_url, shown);
    }
    if let Some(mke) = &run.config.mke {
        for registry in registries(run, mke, id, facts) {
            names.insert(format!("https://{registry}/v2/"), registry);
        }
    }
    let places = names.keys().cloned().collect();
    let uses_packages = !facts.capabilities().uses_installer && facts.has_root();
    let repository = (uses_packages && bundle.is_none() && installs_packages(run, id, facts))
        .then(|| platform.repository(&run.engine_source()));
    (Sources { places, repository }, names)
}

/// Returns the registries that a host pulls the images of MKE from.
fn registries(run: &Run, mke: &Mke, id: HostId, facts: &Facts) -> Vec<String> {
    // A curl probe is not representative if the engine has its own mirror or proxy settings.
    let has_own_route = ["registry-mirrors", "proxies", "insecure-registries"]
        .iter()
        .any(|key| run.host_config(id).mcr_config.contains_key(*key));
    if has_own_route {
        return Vec::new();
    }
    let is_outdated = run.has_other_release(facts);
    let pulls = (run.is_new_in_role(id, facts) || is_outdated)
        && run.needs_pulled_images(id, facts)
        && !has_release(run, facts);
    // With a bundle, only a custom registry is probed. A separate check reports missing images.
    let is_outside = run.inputs.bundle.is_some() && !mke.has_custom_repo();
    let mut found = Vec::new();
    if pulls && !is_outside {
        found.push(mke.registry().unwrap_or(DOCKER_HUB).to_owned());
    }
    let gaps = archive_gaps::of(run, id, facts).into_iter();
    found.extend(gaps.map(|gap| gap.registry.to_owned()));
    found
}

/// Returns whether the probe of a registry has failed only in TLS, and `files` has certificates for
/// that registry. The probe runs before they are written, and may not be allowed to read them.
fn is_trusted_by_files(
    run: &Run,
    id: HostId,
    facts: &Facts,
    registry: &str,
    problem: &str,
) -> bool {
    let directory = facts.paths().certificates_of(registry);
    // curl exits with 35 if a trusted CA has the same name and another key.
    let is_of_tls = problem.contains("certificate") || problem.starts_with("curl: (35)");
    is_of_tls && files::wanted(run, id, facts).any(|file| config::is_below(&file.dst, &directory))
}

/// Returns the reason to read the channel for a host, if any.
fn interest(run: &Run, id: HostId, facts: &Facts) -> Option<Interest> {
    with_mcr(facts)?;
    // The offer of an earlier hop would make the engine look current.
    if needs_engine(run, id, facts) || facts.engine_runs() && predates_channel(run, id, facts) {
        return Some(Interest::Needed);
    }
    if !is_upgraded(run, id) {
        return None;
    }
    match run.wants_newest_engines() {
        true => Some(Interest::Needed),
        false => run.inputs.is_dry_run.then_some(Interest::Informational),
    }
}

/// Tests which sources the host can reach.
async fn probe(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
    sources: &Sources,
) -> Result<Seen, Failure> {
    if *sources == Sources::default() {
        return Ok(Seen::default());
    }
    let environment = cx.run.environment(id);
    let command = facts.platform()?.probe(sources, &environment);
    let output = cx.run.host(id)?.run(command).await;
    let output =
        output.map_err(|error| explain("cannot probe repositories and registries", &error))?;
    Ok(sources.read(&output.stdout_text()))
}

#[async_trait]
impl Observe<ClusterDomain> for ProbeSources {
    fn id(&self) -> &'static str {
        "probe-sources"
    }

    fn title(&self) -> &'static str {
        "Probe repositories and registries"
    }

    fn is_lookup(&self) -> bool {
        true
    }

    fn is_needed(&self, run: &Run, id: HostId, facts: &Facts) -> bool {
        interest(run, id, facts).is_some()
            || sources(run, id, facts).0 != Sources::default()
            || availability::is_needed(run, id, facts)
    }

    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        read(cx, id, facts).await?;
        let needs_sources = sources(&cx.run, id, facts).0 != Sources::default()
            || availability::is_needed(&cx.run, id, facts);
        if needs_sources {
            repeat_probes::defer(&cx.run, id, facts);
        }
        Ok(())
    }
}

/// Records what the sources of a host offer, and which of them fail.
pub(super) async fn read(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &mut Facts,
) -> Result<(), Failure> {
    // An offer from an earlier hop is that of another channel.
    facts.probed.newest_engine = None;
    let (first, _) = sources(&cx.run, id, facts);
    let is_bundled = cx.run.inputs.bundle.is_some();
    if facts.capabilities().uses_installer && !is_bundled && needs_engine(&cx.run, id, facts) {
        // Report a missing installer file before anything is changed.
        cx.run.installer().await?;
    }
    let known = &*facts;
    let bundled = || {
        let bundle = cx.run.inputs.bundle.as_ref()?;
        let system = known.platform().ok()?.support().system;
        let (_, engine) = bundle.packages(&system, &cx.run.config.expect_channel().name)?;
        Some(Offer {
            newest: engine.map(str::to_owned),
            missing: None,
        })
    };
    let mut seen = probe(cx, id, known, &first).await?;
    let offer = match interest(&cx.run, id, known) {
        _ if is_bundled => bundled().unwrap_or_default(),
        // If a source is unreachable, the run stops. Do not wait for more timeouts.
        Some(interest) if seen.unreachable.is_empty() => {
            offers::read(&cx.run, id, known, interest).await?
        }
        Some(_) | None => Offer::default(),
    };
    facts.probed.missing_channel = offer.missing;
    facts.probed.newest_engine = offer.newest;
    // With `--force-upgrade`, only the offer shows whether the host needs an engine.
    let (sources, names) = sources(&cx.run, id, facts);
    if sources != first {
        seen = probe(cx, id, facts, &sources).await?;
    }
    for (url, problem) in seen.unreachable {
        let name = names.get(&url).cloned().unwrap_or(url);
        if !is_trusted_by_files(&cx.run, id, facts, &name, &problem) {
            facts.probed.unreachable_sources.insert(name, problem);
        }
    }
    facts.probed.lacks_repositories = seen.lacks_repositories;
    facts.probed.package_sources = seen.packages;
    // The engine can only answer for its current proxies, mirrors and certificates.
    let keeps_settings = !changes_proxies(&cx.run, id, facts)
        && !files::changes_below(&cx.run, id, facts, facts.paths().registry_certificates)
        && configure_mcr::change(&cx.run, id, facts).is_none();
    if keeps_settings && facts.probed.unreachable_sources.is_empty() {
        availability::probe(&cx.run, id, facts).await?;
    }
    Ok(())
}
