//! Lists the images already on a host, and the local archives available for upload to that host.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use async_trait::async_trait;
use configurer::docker;
use phase::{Context, Failure, Finding, HostId, Observe};
use rig::Host;
use tokio::sync::OnceCell;

use crate::archive::compression::is_window_too_large;
use crate::archive::image_directory::{self, Listed, Listing};
use crate::archive::images::{self, ImageFile, ImageFileError, names_and_ids};
use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::images::installer_image::InstallerImage;
use crate::images::{needs_msr_images, needs_new_images};
use crate::run::failure::explain;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::tool::names::MKE_PREFIX;

const DIRECTORY_HINT: &str = "add archives created by `docker save`, or remove `imageDir`";

pub struct ReadImages;

#[async_trait]
impl Observe<ClusterDomain> for ReadImages {
    fn id(&self) -> &'static str {
        "read-images"
    }

    fn title(&self) -> &'static str {
        "Read image archives"
    }

    fn is_lookup(&self) -> bool {
        true
    }

    fn is_needed(&self, run: &Run, id: HostId, facts: &Facts) -> bool {
        let may_have_some = facts.engine_runs() && run.needs_pulled_images(id, facts);
        run.host_config(id).image_dir.is_some()
            || run.inputs.bundle.is_some() && may_need_all(run, id, facts)
            || bundled_installer(run, id, facts).is_some()
            || may_have_some && needs_new_images(run, id, facts)
    }

    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        let run = &cx.run;
        let needs_all = may_need_all(run, id, facts);
        facts.probed.image_directory_error = None;
        let listing = match listing(run, id).await {
            // A running node does not depend on the directory, which this machine may lack.
            Err(failure) if !lacks_release(run, id, facts) || only_lags(run, id, facts) => {
                let message = format!("{}: {}", failure.message, failure.causes.join(": "));
                facts.probed.image_directory_error = needs_all.then(|| message.clone());
                if !run
                    .cache::<Cache>()
                    .has_warned
                    .swap(true, Ordering::Relaxed)
                {
                    let check = CheckId::ImageDirectory.as_str();
                    cx.warn_of(check, None, message, failure.hint.as_deref());
                }
                None
            }
            listing => listing?,
        };
        let recorded = &facts.files.owned.image_archives;
        let is_new = |listed: &Listed| !recorded.contains(&listed.fingerprint);
        let listed = || listing.iter().flat_map(|listing| &listing.archives);
        let has_new = listed().any(is_new);
        let wanted: Vec<&Listed> = listed().filter(|one| needs_all || is_new(one)).collect();
        let (mut files, foreign) = open(run, facts, &wanted).await?;
        let installer = bundled_installer(run, id, facts);
        let may_reload = installer.is_some() || run.replaces_mke();
        if needs_all {
            files.extend(bundled(run, id, facts));
        }
        let may_be_emptied = facts.swarm.is_member()
            && facts.engine_runs()
            && facts.mke.proxy_version.is_none()
            && !files.is_empty();
        let may_load = needs_new_images(run, id, facts) || has_new || may_reload;
        if may_be_emptied || facts.engine_runs() && may_load {
            facts.probed.images = list_images(run.host(id)?).await?;
        }
        if !needs_all {
            files.extend(installer.filter(|file| has_missing_installer(run, id, facts, file)));
        }
        facts.probed.lacks_mke_images = may_be_emptied && lacks_mke_images(run, facts, &files);
        facts.probed.image_files = Arc::new(files);
        facts.probed.foreign_image_files = foreign;
        facts.probed.image_directory = listing;
        Ok(())
    }
}

/// Returns whether a host may need archives that it has received before. Otherwise, images that
/// the kubelet has removed since are not loaded again.
fn may_need_all(run: &Run, id: HostId, facts: &Facts) -> bool {
    // A restore also runs the images that a running MKE does not use.
    lacks_release(run, id, facts) || run.replaces_mke()
}

/// Returns whether a host may not run the configured releases yet.
fn lacks_release(run: &Run, id: HostId, facts: &Facts) -> bool {
    // A node that has just joined does not run MKE yet, so its release is unknown.
    needs_new_images(run, id, facts) || facts.mke.proxy_version.is_none()
}

/// Returns the archive of the bundle that has the installer of a host. `apply` loads it again, for
/// commands that take no bundle. `imageDir` needs no such step, because every command reads it.
fn bundled_installer(run: &Run, id: HostId, facts: &Facts) -> Option<ImageFile> {
    run.inputs.bundle.as_ref()?;
    let installer = InstallerImage::of_host(run, id)?;
    let mut files = bundled(run, id, facts).into_iter();
    files.find(|file| installer.find(|name| file.has(name)).is_some())
}

/// Returns whether an archive has the installer of a host, and the host lacks it.
pub(super) fn has_missing_installer(
    run: &Run,
    id: HostId,
    facts: &Facts,
    file: &ImageFile,
) -> bool {
    InstallerImage::of_host(run, id).is_some_and(|installer| {
        let on_host = installer.find(|name| facts.probed.images.contains_key(name));
        on_host.is_none() && installer.find(|name| file.has(name)).is_some()
    })
}

/// Returns whether `files` have an image of the configured MKE that the host lacks.
fn lacks_mke_images(run: &Run, facts: &Facts, files: &[ImageFile]) -> bool {
    let tag = format!(":{}", run.config.expect_mke().version);
    let images = files.iter().flat_map(|file| &file.images);
    images
        .flat_map(|image| &image.names)
        .filter(|name| name.contains(&format!("/{MKE_PREFIX}")) && name.ends_with(&tag))
        .any(|name| !facts.probed.images.contains_key(name))
}

/// Returns whether a worker needs images only for another release of MKE. Only the managers know
/// whether this run upgrades it, so [`unusable_directory`] decides later.
fn only_lags(run: &Run, id: HostId, facts: &Facts) -> bool {
    let is_worker = facts.swarm.is_member() && !facts.swarm.is_manager;
    is_worker && run.has_other_release(facts) && !needs_msr_images(run, id, facts)
}

/// Reports that a worker that is about to be upgraded cannot use its `imageDir`.
pub(crate) fn unusable_directory(id: HostId, facts: &Facts) -> Option<Finding> {
    let message = facts.probed.image_directory_error.as_ref()?;
    Some(CheckId::ImageDirectory.error(id, message, DIRECTORY_HINT))
}

/// Returns the ids of the images on a host, by name.
pub(crate) async fn list_images(host: &Host) -> Result<BTreeMap<String, String>, Failure> {
    let listed = host.run(docker::list_images()).await;
    let listed = listed.map_err(|error| explain("cannot list the images", &error))?;
    Ok(names_and_ids(&listed.stdout_text()))
}

/// Returns all archives for a host, from its `imageDir` and from the bundle.
pub(crate) async fn all_archives(
    run: &Run,
    id: HostId,
    facts: &Facts,
) -> Result<Vec<ImageFile>, Failure> {
    let listing = listing(run, id).await?;
    let listed: Vec<&Listed> = listing.iter().flat_map(|one| &one.archives).collect();
    let (mut files, _) = open(run, facts, &listed).await?;
    files.extend(bundled(run, id, facts));
    Ok(files)
}

/// Names the files in each `imageDir` that are not loaded into any host.
pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let mut listings: BTreeMap<&Path, (&Listing, BTreeSet<String>)> = BTreeMap::new();
    let mut foreign: BTreeMap<&Path, &ImageFile> = BTreeMap::new();
    for (_, facts) in hosts.facts() {
        if let Some(listing) = &facts.probed.image_directory {
            let entry = listings.entry(&listing.directory);
            let (_, platforms) = entry.or_insert_with(|| (listing, BTreeSet::new()));
            platforms.insert(platform(facts));
        }
        let files = facts.probed.foreign_image_files.iter();
        foreign.extend(files.map(|file| (file.part.path.as_path(), file)));
    }
    let mut found = Vec::new();
    for (listing, platforms) in listings.into_values() {
        if !listing.ignored.is_empty() {
            let (directory, names) = (listing.directory.display(), listing.ignored.join("`, `"));
            let message = format!("these entries of `{directory}` are not loaded: `{names}`");
            let hint = "`imageDir` takes files named `*.tar`, `*.gz`, `*.xz` or `*.zst`, and no subdirectories";
            found.push(CheckId::ImageDirectory.warning(None, message, hint));
        }
        let files = listing.archives.iter();
        let files = files.filter_map(|listed| foreign.get(listed.path.as_path()));
        let unused = files.filter(|file| !platforms.iter().any(|one| file.runs_on(one)));
        found.extend(unused.map(|file| other_platform(file, &platforms)));
    }
    found
}

fn other_platform(file: &ImageFile, platforms: &BTreeSet<String>) -> Finding {
    let theirs = file.images.iter().find_map(|one| one.platform.as_deref());
    let ours: Vec<&str> = platforms.iter().map(String::as_str).collect();
    let message = format!(
        "`{}` has images for {}, and is not loaded: the hosts are {}",
        file.part.path.display(),
        theirs.unwrap_or("no platform"),
        ours.join(", ")
    );
    // With the containerd store, a plain `docker save` lists only the platform of its own machine
    // in `manifest.json`, and an engine with the classic store would load that one.
    let wanted = ours.first().unwrap_or(&"PLATFORM");
    let hint = format!(
        "pull the images with `docker pull --platform {wanted}`, and save them with \
         `docker save --platform {wanted}`; before Docker 28, use `docker save` on an engine without \
         the containerd image store"
    );
    CheckId::ImageDirectory.warning(None, message, hint)
}

/// Returns the platform of a host as images name it (`linux/amd64`).
fn platform(facts: &Facts) -> String {
    let os = if facts.is_windows() {
        "windows"
    } else {
        "linux"
    };
    match facts.system.architecture.to_lowercase().as_str() {
        "x86_64" => format!("{os}/amd64"),
        "aarch64" => format!("{os}/arm64"),
        other => format!("{os}/{other}"),
    }
}

fn bundled(run: &Run, id: HostId, facts: &Facts) -> Vec<ImageFile> {
    let (Some(bundle), Ok(platform)) = (&run.inputs.bundle, facts.platform()) else {
        return Vec::new();
    };
    let machine = platform.support().machine;
    bundle.images(run.role(id), &machine).cloned().collect()
}

type Cells<T> = Mutex<BTreeMap<PathBuf, Arc<OnceCell<T>>>>;

/// Each directory and each archive is read once for all hosts.
#[derive(Default)]
struct Cache {
    listings: Cells<Arc<Listing>>,
    files: Cells<ImageFile>,
    has_warned: AtomicBool,
}

async fn listing(run: &Run, id: HostId) -> Result<Option<Arc<Listing>>, Failure> {
    let Some(directory) = &run.host_config(id).image_dir else {
        return Ok(None);
    };
    let path = directory.clone();
    let list = move || image_directory::list(&path).map(Arc::new);
    let cache = run.cache::<Cache>();
    cached(&cache.listings, directory, list).await.map(Some)
}

/// Reads archives. Returns those for the platform of the host, and the others.
async fn open(
    run: &Run,
    facts: &Facts,
    archives: &[&Listed],
) -> Result<(Vec<ImageFile>, Vec<ImageFile>), Failure> {
    let (cache, platform) = (run.cache::<Cache>(), platform(facts));
    let mut files = Vec::new();
    for listed in archives {
        let owned = (*listed).clone();
        files.push(cached(&cache.files, &listed.path, move || images::open(&owned)).await?);
    }
    Ok(files.into_iter().partition(|file| file.runs_on(&platform)))
}

async fn cached<T: Clone + Send + 'static>(
    cells: &Cells<T>,
    path: &Path,
    read: impl FnOnce() -> Result<T, ImageFileError> + Send + 'static,
) -> Result<T, Failure> {
    let cell = {
        let mut cells = cells.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(cells.entry(path.to_owned()).or_default())
    };
    let read = || async {
        let what = "cannot use the images in `imageDir`";
        let read = tokio::task::spawn_blocking(read).await;
        let read = read.map_err(|error| Failure::new(what).caused_by(&error))?;
        read.map_err(|error| {
            let hint = match &error {
                ImageFileError::Read { source, .. } if is_window_too_large(source) => {
                    "compress the archive again, without `--long` or with at most `--long=27`"
                }
                _ => DIRECTORY_HINT,
            };
            Failure::new(what).caused_by(&error).hint(hint)
        })
    };
    cell.get_or_try_init(read).await.cloned()
}
