//! Gives the hosts the packages of an engine upgrade while all of them are still in service, so that a
//! slow or broken repository costs no downtime.

use std::fmt;

use async_trait::async_trait;
use configurer::download::{Download, Origin};
use configurer::{mcr, pins};
use phase::{
    Closing, ConcurrencyClass, Context, Disruption, Failure, HostId, HostState, Phase, Plan,
    Rollout, Scope, Step, StepKind,
};
use serde::Serialize;
use serde_json::Value;

use crate::check_id::CheckId;
use crate::engine::package_checks::with_module_hint;
use crate::engine::versions::{is_older_than_channel, outdated};
use crate::engine::{configure_mcr, open_files};
use crate::facts::Facts;
use crate::host::actions::{execute, execute_with_progress};
use crate::host::upload::{Input, UploadProgress, upload};
use crate::run::failure::explain;
use crate::run::{Cluster, ClusterDomain, Hosts, Job, Run};

pub(crate) const ID: &str = "download-packages";

pub(super) const HINT: &str =
    "correct the error of the package manager on the host, then run again";

/// Follows [`HINT`] if the private sources and cache may be the cause.
pub(super) const OVERRIDE: &str = "If the package manager works when you run it yourself, pass \
    `--skip-check package-download`: each host then downloads its packages during its own downtime";

pub struct DownloadPackages;

#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum PackageFiles {
    /// Also removes the packages of a killed run.
    Download,
    RemoveLeftovers,
}

impl fmt::Display for PackageFiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Download => "download the packages of the new engine",
            Self::RemoveLeftovers => "remove the packages that an earlier run has downloaded",
        })
    }
}

#[async_trait]
impl Phase<ClusterDomain> for DownloadPackages {
    type Change = PackageFiles;

    fn id(&self) -> &'static str {
        ID
    }

    fn title(&self) -> &'static str {
        "Download packages"
    }

    fn scope(&self, _: &Run, _: &Cluster) -> Scope {
        Scope::EachHost(Rollout {
            class: ConcurrencyClass::Pull,
            ..Rollout::default()
        })
    }

    fn plan(&self, hosts: &Hosts) -> Plan<PackageFiles> {
        Plan::for_each(hosts, "no engine upgrade needs a download", |id, host| {
            if is_needed(&hosts.run, id, &host.facts) {
                let why = "the channel has newer engines";
                let step = Step::new(id, PackageFiles::Download, why, Disruption::None);
                // Like a wait, it needs no entry in a saved plan.
                return Some(step.of_kind(StepKind::Recovery));
            }
            // As a change, it takes the run lock, and so spares the packages of a run in progress.
            let step = Step::new(
                id,
                PackageFiles::RemoveLeftovers,
                "a run was killed",
                Disruption::Live,
            );
            (!host.facts.files.downloads.is_empty()).then(|| step.of_kind(StepKind::Recovery))
        })
    }

    /// The step of the upgrade pins the channel and the repository.
    fn values(&self, _: &Step<&PackageFiles>, _: &Hosts) -> Value {
        Value::Null
    }

    fn predict(&self, step: &Step<&PackageFiles>, hosts: &mut Hosts) {
        hosts[step.host].notes.has_download = *step.change == PackageFiles::Download;
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&PackageFiles>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let host = &hosts[step.host];
        let removal = host
            .facts
            .platform()?
            .remove_files(&host.facts.files.downloads);
        execute(cx, step.host, &removal).await?;
        if let Some(download) = pending(&cx.run, host) {
            fetch(cx, step.host, &host.facts, &download).await?;
        }
        Ok(())
    }
}

/// Removes the packages from the hosts that the run has not upgraded.
pub(crate) struct RemoveDownloads;

#[async_trait]
impl Closing<ClusterDomain> for RemoveDownloads {
    fn id(&self) -> &'static str {
        "remove-downloads"
    }

    async fn close(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        host: &HostState<ClusterDomain>,
    ) -> Result<(), Failure> {
        remove(cx, id, host).await
    }
}

/// Returns the download that this run has begun on a host, and has not removed.
pub(crate) fn pending(run: &Run, host: &HostState<ClusterDomain>) -> Option<Download> {
    if !host.notes.has_download {
        return None;
    }
    download_of(run, &host.facts)
}

/// Provides the packages that an install does not download itself. A download is repeated only if files have gone.
pub(super) async fn ensure(
    cx: &Context<ClusterDomain>,
    id: HostId,
    host: &HostState<ClusterDomain>,
) -> Result<(), Failure> {
    let Some(download) = pending(&cx.run, host) else {
        return send_bundle(cx, id, &host.facts).await;
    };
    let checked = cx.run.host(id)?.run_unchecked(download.check()).await;
    let checked =
        checked.map_err(|error| explain("cannot check the downloaded packages", &error))?;
    if checked.status.success() {
        return Ok(());
    }
    execute(cx, id, &[download.remove()]).await?;
    fetch(cx, id, &host.facts, &download).await
}

pub(crate) async fn remove(
    cx: &Context<ClusterDomain>,
    id: HostId,
    host: &HostState<ClusterDomain>,
) -> Result<(), Failure> {
    let removal = pending(&cx.run, host).map(|download| download.remove());
    execute(cx, id, removal.as_slice()).await
}

fn is_needed(run: &Run, id: HostId, facts: &Facts) -> bool {
    matches!(run.inputs.job, Job::Apply(_))
        && outdated(run, id, facts).is_some()
        // `install-mcr` completes an interrupted upgrade.
        && facts.packages.broken.is_empty()
        && download_of(run, facts).is_some()
        // A bundle does not use the host's sources, so it needs no override.
        && (run.inputs.bundle.is_some() || !run.skips(CheckId::PackageDownload))
}

fn download_of(run: &Run, facts: &Facts) -> Option<Download> {
    let origin = match run.inputs.bundle {
        Some(_) => Origin::Bundle,
        None => Origin::Repositories,
    };
    // Validation rejects hosts without a supported platform.
    facts.platform().ok()?.download(&run.run_id, origin)
}

async fn fetch(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
    download: &Download,
) -> Result<(), Failure> {
    if cx.run.inputs.bundle.is_some() {
        send_bundle(cx, id, facts).await?;
    } else {
        let repository = facts.platform()?.repository(&cx.run.engine_source());
        let actions = download.fetch(&repository, &facts.packages.installed);
        let fetched = execute_with_progress(cx, id, &actions).await;
        fetched.map_err(|failure| {
            if failure.unreachable {
                return failure;
            }
            let failure = with_module_hint(failure).or_hint(format!("{HINT}. {OVERRIDE}"));
            CheckId::PackageDownload.failure(failure)
        })?;
    }
    if !cx.run.skips(CheckId::EngineVersion)
        && let Err(failure) = require_new_engine(cx, id, facts, download).await
    {
        cx.enforce(id, CheckId::EngineVersion.failure(failure))?;
    }
    execute(cx, id, &[download.record()]).await
}

/// Fails unless the install would bring the channel's engine. With a pin, a package manager
/// downloads only the other packages, and succeeds.
async fn require_new_engine(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
    download: &Download,
) -> Result<(), Failure> {
    let installed = &facts.packages.installed;
    let Some(command) = download.resolve(installed) else {
        return Ok(());
    };
    let host = cx.run.host(id)?;
    let output = host.run(command).await.map_err(|error| {
        explain(
            "cannot find out which engine the upgrade would install",
            &error,
        )
        .or_hint(HINT)
    })?;
    let resolved = download.parse_resolved(&output.stdout_text());
    let resolved = resolved.map_err(|error| {
        let failure = Failure::new("cannot find out which engine the upgrade would install");
        failure
            .caused_by(&error)
            .hint("please report this, with the log of the run")
    })?;
    let settings = configure_mcr::planned_text(&cx.run, id, facts);
    let version = |name: &str| installed.get(name).map(String::as_str);
    if let Some(found) = open_files::finding(id, &resolved, version, settings.as_deref()) {
        cx.warn_of(found.id, Some(id), found.message, found.hint.as_deref());
    }
    let engine = resolved.updates.get(mcr::ENGINE).map(|it| it.to.as_str());
    let newest = facts.probed.newest_engine.as_deref();
    let is_new = |version: &str| !is_older_than_channel(&cx.run, version, newest);
    let outcome = match (engine, installed.get(mcr::ENGINE)) {
        (Some(resolved), _) if is_new(resolved) => return Ok(()),
        // An interrupted run has installed the package, and the engine has not restarted since.
        (None, Some(kept)) if is_new(kept) => return Ok(()),
        (Some(resolved), _) => format!("would install {} {resolved}", mcr::ENGINE),
        (None, Some(kept)) => format!("would keep {} {kept}", mcr::ENGINE),
        (None, None) => format!("would not install {}", mcr::ENGINE),
    };
    let settings = host.run(pins::read()).await;
    let settings = settings.map_err(|error| explain("cannot read the package pins", &error))?;
    let suspects = pins::suspects(&settings.stdout_text());
    let remedy = if suspects.is_empty() {
        "check the host's pins and exclusions, and which of its repositories provide that package"
            .to_owned()
    } else {
        format!("change or remove {} on the host", suspects.join(", or "))
    };
    Err(Failure::new(format!(
        "the package manager {outcome}, although the channel `{}` has {}",
        cx.run.config.expect_channel().name,
        newest.unwrap_or("a newer engine")
    ))
    .hint(format!(
        "{remedy}; to keep its engine, set `mcrupgradeskip: true` for it"
    )))
}

/// Sends the packages of the bundle, if the run has one.
async fn send_bundle(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
) -> Result<(), Failure> {
    let Some(bundle) = &cx.run.inputs.bundle else {
        return Ok(());
    };
    let platform = facts.platform()?;
    let found = bundle.packages(
        &platform.support().system,
        &cx.run.config.expect_channel().name,
    );
    let (packages, _) =
        found.ok_or_else(|| Failure::new("the bundle has no packages for this host"))?;
    let receive = platform.receive_packages(&cx.run.run_id);
    let failed = "cannot send the packages of the bundle";
    let sent = UploadProgress::new(packages.size);
    let input = Input::Part(packages);
    upload(cx, id, receive, "receive packages", input, &sent, failed).await?;
    Ok(())
}
