//! Loads local image archives into the engines that lack the images. An archive is uploaded to the
//! first host, and the other hosts copy it from each other if they can.

use std::fmt;
use std::path::PathBuf;

use async_trait::async_trait;
use configurer::docker;
use phase::{
    Context, Disruption, Effect, Failure, HostId, Phase, Plan, Rollout, Scope, Step, StepKind,
};
use rig::transfer::Part;
use serde::Serialize;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::archive::images::{ImageFile, LOAD_TIMEOUT, SavedImage};
use crate::facts::Facts;
use crate::host::actions::execute;
use crate::host::upload::{Input, UploadProgress, megabytes, upload};
use crate::images::needs_new_images;
use crate::images::read_images::has_missing_installer;
use crate::images::sharing::{Route, Sharing, Source, is_shareable};
use crate::images::unpacking::check_unpacked;
use crate::ports::free_between_hosts;
use crate::run::{Cluster, ClusterDomain, Hosts, Run};

pub struct UploadImages;

#[derive(Debug, Serialize)]
pub struct LoadImages {
    files: Vec<PathBuf>,
    /// The number of images in all archives.
    images: usize,
    bytes: u64,
    /// The location of each archive within its file.
    #[serde(skip)]
    parts: Vec<Part>,
}

impl fmt::Display for LoadImages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let size = megabytes(self.bytes);
        let images = docker::count_images(self.images);
        match self.files.as_slice() {
            [file] => write!(f, "load {images} from `{}` ({size} MB)", file.display()),
            files => write!(f, "load {images} from {} archives ({size} MB)", files.len()),
        }
    }
}

/// Engines that use the containerd image store report other image ids than archives do.
fn knows_ids(facts: &Facts) -> bool {
    !facts.engine.has_containerd_store
}

fn has_image(facts: &Facts, image: &SavedImage) -> bool {
    let is_present = |name: &String| {
        let id = facts.probed.images.get(name);
        id.is_some_and(|id| !knows_ids(facts) || *id == image.id)
    };
    !image.names.is_empty() && image.names.iter().all(is_present)
}

fn change(hosts: &Hosts, id: HostId, facts: &Facts) -> Option<LoadImages> {
    let (run, cluster) = (&hosts.run, &hosts.cluster);
    // A node whose engine has just started does not run MKE yet, so its release is unknown.
    let is_upgraded = facts.mke.proxy_version.is_none()
        && (cluster.holds_workers || cluster.outdated_mke(run).is_some());
    let needs_all =
        is_upgraded || facts.probed.lacks_mke_images || needs_new_images(run, id, facts);
    let is_due = |file: &&ImageFile| {
        let needs_all = needs_all
            || run.replaces_mke() && file.has_mke(run.config.expect_mke().version.as_str());
        let mut lacked = file.images.iter().filter(|image| !has_image(facts, image));
        let lacks_some = lacked.clone().next().is_some();
        match &file.fingerprint {
            // A name alone does not show that the host has this version of an image.
            Some(new) if !facts.files.owned.image_archives.contains(new) => {
                lacks_some || !knows_ids(facts)
            }
            // An image without a name cannot be looked up, so the record has to suffice.
            Some(_) => needs_all && lacked.any(|image| !image.names.is_empty()),
            None => needs_all && lacks_some || has_missing_installer(run, id, facts, file),
        }
    };
    let files: Vec<&ImageFile> = facts.probed.image_files.iter().filter(is_due).collect();
    (!files.is_empty()).then(|| LoadImages {
        images: files.iter().map(|file| file.images.len()).sum(),
        bytes: files.iter().map(|file| file.bytes()).sum(),
        files: files.iter().map(|file| file.part.path.clone()).collect(),
        parts: files.into_iter().map(|file| file.part.clone()).collect(),
    })
}

#[async_trait]
impl Phase<ClusterDomain> for UploadImages {
    type Change = LoadImages;

    fn id(&self) -> &'static str {
        "upload-images"
    }

    fn title(&self) -> &'static str {
        "Upload images"
    }

    fn scope(&self, _: &Run, _: &Cluster) -> Scope {
        // Uploads have their own concurrency limit, which excludes host-to-host copies.
        Scope::EachHost(Rollout::default())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<LoadImages> {
        Plan::for_each(
            hosts,
            "no host needs images from this machine",
            |id, host| {
                let change = change(hosts, id, &host.facts);
                let change = change.filter(|_| !host.notes.images_loaded)?;
                let why = "the host does not have them";
                Some(
                    Step::new(id, change, why, Disruption::Live)
                        .doing([Effect::LoadsImages])
                        .of_kind(StepKind::Add),
                )
            },
        )
    }

    fn values(&self, step: &Step<&LoadImages>, hosts: &Hosts) -> Value {
        let files = hosts[step.host].facts.probed.image_files.iter();
        let images = files.flat_map(|file| &file.images);
        images.map(|image| json!([image.id, image.names])).collect()
    }

    fn predict(&self, step: &Step<&LoadImages>, hosts: &mut Hosts) {
        hosts[step.host].notes.images_loaded = true;
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&LoadImages>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let sent = UploadProgress::new(step.change.bytes);
        let facts = &hosts[step.host].facts;
        let is_wanted = |file: &&ImageFile| step.change.parts.contains(&file.part);
        for file in facts.probed.image_files.iter().filter(is_wanted) {
            match is_shareable(file) && facts.capabilities().shares_images {
                true => get(cx, step.host, facts, file, &sent).await?,
                false => load(cx, step.host, file, &sent).await?,
            }
        }
        record(cx, step.host, &mut hosts[step.host].facts).await
    }
}

/// Records the archives of `imageDir` on the host, so that later runs do not read them again.
async fn record(cx: &Context<ClusterDomain>, id: HostId, facts: &mut Facts) -> Result<(), Failure> {
    let Some(listing) = &facts.probed.image_directory else {
        return Ok(());
    };
    let mut owned = facts.files.owned.clone();
    let archives = listing.archives.iter();
    owned.image_archives = archives.map(|one| one.fingerprint.clone()).collect();
    if owned != facts.files.owned {
        let action = facts.platform()?.record(&owned);
        execute(cx, id, &[action]).await?;
        facts.files.owned = owned;
    }
    Ok(())
}

/// Uploads an archive from this machine, or copies its images from a host that has them.
async fn get(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
    file: &ImageFile,
    sent: &UploadProgress,
) -> Result<(), Failure> {
    let sharing = cx.run.cache::<Sharing>();
    let source = Source {
        address: cx.run.advertise_address(id, facts),
        ports: free_between_hosts(&cx.run, id, facts),
    };
    loop {
        let turn = tokio::select! {
            biased;
            turn = sharing.turn(id, &source, &file.part) => turn,
            () = cx.stop.stopping() => {
                return Err(Failure::new("no images loaded: the run is stopping").excluding_host());
            }
        };
        let Some(turn) = turn else {
            sent.spare(file.bytes());
            return Ok(());
        };
        let Route::Copy(from) = turn.route else {
            load(cx, id, file, sent).await?;
            turn.loaded();
            return Ok(());
        };
        match copy(cx, from, id, facts, file).await {
            Ok(()) => {
                sent.spare(file.bytes());
                turn.loaded();
                return Ok(());
            }
            Err(failure) => {
                let (name, from) = (file.part.path.display(), cx.roster.name(from));
                cx.progress(id, format!("cannot copy `{name}` from {from}: {failure}"));
            }
        }
    }
}

async fn copy(
    cx: &Context<ClusterDomain>,
    from: HostId,
    to: HostId,
    facts: &Facts,
    file: &ImageFile,
) -> Result<(), Failure> {
    let (started, size) = (Instant::now(), megabytes(file.bytes()));
    let (name, source) = (file.part.path.display(), cx.roster.name(from));
    cx.progress(to, format!("copies `{name}` ({size} MB) from {source}"));
    let run = &cx.run;
    let (server, client) = (run.host(from)?, run.host(to)?);
    let images = run
        .cache::<Sharing>()
        .copy(from, server, client, file)
        .await?;
    let mut facts = facts.clone();
    facts.probed.images = images;
    if let Some(image) = file.images.iter().find(|image| !has_image(&facts, image)) {
        let names = image.names.join("`, `");
        return Err(Failure::new(format!("`{names}` has not arrived")));
    }
    let seconds = started.elapsed().as_secs_f64();
    let text = format!("copied `{name}` ({size} MB) from {source} in {seconds:.0} s");
    cx.progress(to, text);
    Ok(())
}

/// Uploads an archive from this machine into the engine of a host.
pub(crate) async fn load(
    cx: &Context<ClusterDomain>,
    id: HostId,
    file: &ImageFile,
    sent: &UploadProgress,
) -> Result<(), Failure> {
    let part = &file.part;
    let title = format!("docker load of `{}`", part.path.display());
    let failed = "cannot load images from this machine";
    let source = match file.decompressed_bytes {
        Some(_) => Input::Decompressed(&part.path),
        None => Input::Part(part),
    };
    let loading = upload(cx, id, docker::load_images(), &title, source, sent, failed);
    let Ok(printed) = tokio::time::timeout(LOAD_TIMEOUT, loading).await else {
        return Err(Failure::new(format!(
            "{title} did not finish within 6 hours"
        )));
    };
    check_unpacked(cx.run.host(id)?, file, &printed?).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn images_match_by_id_except_in_the_containerd_store() {
        let image = SavedImage {
            names: vec!["mirantis/ucp:3.8.8".to_owned()],
            id: "abc".to_owned(),
            platform: None,
        };
        let mut facts = Facts::default();
        let name = "mirantis/ucp:3.8.8".to_owned();

        assert!(!has_image(&facts, &image));
        facts.probed.images.insert(name, "other".to_owned());
        assert!(!has_image(&facts, &image));
        facts.engine.has_containerd_store = true;
        assert!(has_image(&facts, &image));
    }
}
