//! Lists the images already on a host, and the local archives available for upload to that host.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use async_trait::async_trait;
use configurer::docker;
use phase::{Context, Failure, HostId, Observe};

use crate::archive;
use crate::archive::images::{ImageFile, ImageFiles, SavedImage, names_and_ids};
use crate::facts::{EngineState, Facts};
use crate::images::needs_new_images;
use crate::run::failure::explain;
use crate::run::{MkeDomain, Run};

pub struct ReadImages;

#[async_trait]
impl Observe<MkeDomain> for ReadImages {
    fn id(&self) -> &'static str {
        "read-images"
    }

    fn title(&self) -> &'static str {
        "Read image archives"
    }

    fn is_needed(&self, run: &Run, id: HostId, facts: &Facts) -> bool {
        let may_have_some =
            facts.engine.state == EngineState::Running && run.needs_pulled_images(id, facts);
        match needs_new_images(run, id, facts) {
            true => has_files(run, id) || may_have_some,
            // A node that has just joined does not run MKE yet, so its release is unknown.
            false => has_files(run, id) && facts.mke.proxy_version.is_none(),
        }
    }

    async fn observe(
        &self,
        cx: &Context<MkeDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        if let Some(directory) = &cx.run.host_config(id).image_dir {
            facts.probed.image_files = files(&cx.run, directory).await?;
        }
        if facts.is_windows() {
            let is_for_windows = |image: &SavedImage| {
                let mut names = image.names.iter();
                names.any(|name| name.contains("-win:"))
            };
            let files = Arc::make_mut(&mut facts.probed.image_files);
            files.retain(|file| file.images.iter().any(is_for_windows));
        }
        if let Some(bundle) = &cx.run.inputs.bundle
            && let Ok(platform) = facts.platform()
        {
            let machine = platform.support().machine;
            let images = bundle.images(cx.run.role(id), &machine);
            Arc::make_mut(&mut facts.probed.image_files).extend(images.cloned());
        }
        if facts.engine.state == EngineState::Running && needs_new_images(&cx.run, id, facts) {
            let listed = cx.run.host(id)?.run(docker::list_images()).await;
            let listed = listed.map_err(|error| explain("cannot list the images", &error))?;
            facts.probed.images = names_and_ids(&listed.stdout_text());
        }
        Ok(())
    }
}

/// Returns whether this machine may have image archives for a host.
fn has_files(run: &Run, id: HostId) -> bool {
    run.host_config(id).image_dir.is_some() || run.inputs.bundle.is_some()
}

#[derive(Default)]
struct Directories(Mutex<BTreeMap<PathBuf, ImageFiles>>);

/// Reads the archives in a directory. The result is cached for all hosts.
async fn files(run: &Run, directory: &Path) -> Result<Arc<Vec<ImageFile>>, Failure> {
    let cell = {
        let opened = run.cache::<Directories>();
        let mut known = opened.0.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(known.entry(directory.to_owned()).or_default())
    };
    let read = || async {
        let path = directory.to_owned();
        // Compressed archives must be read in full.
        let read = tokio::task::spawn_blocking(move || archive::images::read(&path)).await;
        let what = "cannot use the images in `imageDir`";
        let read = read.map_err(|error| Failure::new(what).caused_by(&error))?;
        let files = read.map_err(|error| {
            let hint = "put archives there that `docker save` has written, or remove `imageDir`";
            Failure::new(what).caused_by(&error).hint(hint)
        })?;
        Ok(Arc::new(files))
    };
    cell.get_or_try_init(read).await.cloned()
}
