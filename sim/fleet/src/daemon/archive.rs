//! Image archives, as written by `docker save` and read by `docker load`.
//!
//! They have the real engine's layout: version 1.2 of the image specification
//! (<https://github.com/moby/moby/blob/v20.10.24/image/spec/v1.2.md>), with OCI blobs since Docker 25.
//! An archive does not record an image's simulated behaviour, which is looked up by id or guessed.

mod read;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use fake_mke::engine::EngineError;
use serde_json::{Value as Json, json};

use super::disk::keep_layers;
use crate::engine::build::major;
use crate::engine::image::{self, Image, Layer, LocalImage, Reference, familiar, is_repository};
use crate::files::{Archive, Content, Member};
use crate::ids::HostId;
use crate::world::World;
pub use read::{ArchivedImage, LoadError, Reader};

/// Where the engine unpacks an archive, in its data root.
const UNPACKED: &str = "tmp/docker-import-2862146353";

/// The images to save, each with the tags to include.
type Chosen = Vec<(Arc<Image>, BTreeSet<String>)>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Layout {
    /// A directory for each layer.
    Directories,
    /// OCI blobs, named by digest.
    Blobs,
}

impl Layout {
    fn config(self, image: &Image) -> String {
        match self {
            Self::Directories => format!("{}.json", digits(&image.id)),
            Self::Blobs => format!("blobs/sha256/{}", digits(&image.id)),
        }
    }

    fn layer(self, layer: &Layer) -> String {
        match self {
            Self::Directories => format!("{}/layer.tar", digits(&layer.digest)),
            Self::Blobs => format!("blobs/sha256/{}", digits(&layer.digest)),
        }
    }
}

fn digits(digest: &str) -> &str {
    digest.strip_prefix("sha256:").unwrap_or(digest)
}

/// Creates an archive of images.
///
/// # Errors
///
/// Fails if an image does not exist.
pub fn save(world: &mut World, host: HostId, wanted: &[String]) -> Result<Archive, EngineError> {
    let mut chosen = Chosen::new();
    for name in wanted {
        for (image, tags) in choose(world, host, name)? {
            let known = chosen.iter_mut().find(|(one, _)| one.id == image.id);
            match known {
                Some((_, all)) => all.extend(tags),
                None => chosen.push((image, tags)),
            }
        }
    }
    for (image, _) in &chosen {
        let saved = &mut world.engines.saved;
        saved.insert(image.id.clone(), Arc::clone(image));
    }
    let layout = match major(&world.engine(host).version) {
        ..25 => Layout::Directories,
        _ => Layout::Blobs,
    };
    Ok(archive_of(&chosen, layout))
}

/// Resolves a name to images. A repository without a tag selects all of its images.
fn choose(world: &World, host: HostId, name: &str) -> Result<Chosen, EngineError> {
    let images = &world.engine(host).images;
    let reference = Reference::parse(name).ok();
    if let Some(reference) = reference.as_ref().filter(|_| is_repository(name)) {
        let start = format!("{}:", reference.repository());
        let of = |local: &LocalImage| {
            let tags = local.tags.iter().filter(|tag| tag.starts_with(&start));
            (Arc::clone(&local.image), tags.cloned().collect())
        };
        let all: Chosen = images.iter().map(of).collect();
        let all: Chosen = all
            .into_iter()
            .filter(|(_, tags)| !tags.is_empty())
            .collect();
        if !all.is_empty() {
            return Ok(all);
        }
    }
    let local = images.find(name);
    let local = local.ok_or_else(|| EngineError::new(404, format!("No such image: {name}")))?;
    let tag = reference.and_then(|reference| reference.tagged());
    let tags = tag.filter(|tag| local.tags.contains(tag)).into_iter();
    Ok(vec![(Arc::clone(&local.image), tags.collect())])
}

fn archive_of(chosen: &Chosen, layout: Layout) -> Archive {
    let mut members: BTreeMap<String, Member> = BTreeMap::new();
    let mut put = |member: Member| {
        members.insert(member.name.clone(), member);
    };
    let mut manifest = Vec::new();
    let mut repositories = serde_json::Map::new();
    for (image, tags) in chosen {
        let written = image.created.as_secs();
        let config = image::config(image);
        put(Member::file(layout.config(image), config, written));
        for layer in &image.layers {
            put_layer(&mut put, layer, layout, written);
        }
        for tag in tags {
            let (name, tag) = familiar(tag).rsplit_once(':').unwrap_or((tag, ""));
            let top = image
                .layers
                .last()
                .map_or("", |layer| digits(&layer.digest));
            repositories.entry(name).or_insert_with(|| json!({}))[tag] = json!(top);
        }
        let shown: Vec<&str> = tags.iter().map(|tag| familiar(tag)).collect();
        manifest.push(json!({
            "Config": layout.config(image),
            "RepoTags": if shown.is_empty() { Json::Null } else { json!(shown) },
            "Layers": image.layers.iter().map(|layer| layout.layer(layer)).collect::<Vec<_>>(),
        }));
    }
    put(Member::file(
        "manifest.json",
        Json::from(manifest).to_string() + "\n",
        0,
    ));
    if !repositories.is_empty() {
        let text = Json::Object(repositories).to_string() + "\n";
        put(Member::file("repositories", text, 0));
    }
    if layout == Layout::Blobs {
        put(Member::directory("blobs/", 0));
        put(Member::directory("blobs/sha256/", 0));
        put(Member::file(
            "oci-layout",
            "{\"imageLayoutVersion\":\"1.0.0\"}",
            0,
        ));
        put_index(&mut put, chosen);
    }
    Archive::new(members.into_values().collect())
}

fn put_layer(put: &mut impl FnMut(Member), layer: &Layer, layout: Layout, written: u64) {
    let content = Content::Large {
        size: layer.size,
        seed: 1,
    };
    put(Member::file(layout.layer(layer), content, written));
    if layout == Layout::Directories {
        let directory = digits(&layer.digest);
        put(Member::directory(format!("{directory}/"), written));
        put(Member::file(format!("{directory}/VERSION"), "1.0", written));
        let text = json!({ "id": directory, "os": "linux" }).to_string();
        put(Member::file(format!("{directory}/json"), text, written));
    }
}

/// Adds the manifests and the `index.json` that the OCI layout requires.
fn put_index(put: &mut impl FnMut(Member), chosen: &Chosen) {
    let mut manifests = Vec::new();
    for (image, _) in chosen {
        let text = image::manifest(image);
        manifests.push(json!({
            "mediaType": "application/vnd.oci.image.manifest.v1+json",
            "digest": &image.digest,
            "size": text.len(),
        }));
        put(Member::file(
            format!("blobs/sha256/{}", digits(&image.digest)),
            text,
            0,
        ));
    }
    let index = json!({ "schemaVersion": 2, "manifests": manifests });
    put(Member::file("index.json", index.to_string(), 0));
}

/// Loads the images of an archive. Returns the engine's output lines.
///
/// # Errors
///
/// With the classic store, fails if the disk is full.
pub fn load(
    world: &mut World,
    host: HostId,
    images: Vec<ArchivedImage>,
    now: Duration,
) -> Result<Vec<String>, String> {
    let mut lines = Vec::new();
    let mut ids = Vec::new();
    let mut has_tags = false;
    for ArchivedImage { image, tags } in images {
        // An image that this fleet saved keeps its original behaviour.
        let saved = world.engines.saved.get(&image.id).map(Arc::clone);
        let image = saved.unwrap_or_else(|| Arc::new(image));
        let problem = match keep(world, host, &image, now) {
            // With the image store of containerd, the engine keeps the name and reports success
            // (`daemon/containerd/image_exporter.go` of moby).
            Err(problem) if world.engine(host).settings.uses_snapshotter => {
                world.engine_mut(host).images.loaded(&image);
                Some(problem)
            }
            kept => kept.map(|()| None)?,
        };
        ids.push(format!("Loaded image ID: {}", image.id));
        has_tags = !tags.is_empty();
        for tag in tags {
            lines.extend(name(world, host, &image, &tag));
            let failed = problem.iter();
            lines.extend(failed.map(|problem| format!("Error unpacking image {tag}: {problem}")));
        }
    }
    // The engine checks only whether the last image has tags (`load.go` of moby, `imageRefCount`).
    if !has_tags {
        lines.extend(ids);
    }
    world.touch(host);
    Ok(lines)
}

fn keep(world: &mut World, host: HostId, image: &Arc<Image>, now: Duration) -> Result<(), String> {
    let file = format!("{UNPACKED}/layer.tar");
    keep_layers(world, host, image, &file, now)?;
    world.engine_mut(host).images.loaded(image);
    Ok(())
}

/// Tags an image. Returns the engine's output lines.
fn name(world: &mut World, host: HostId, image: &Arc<Image>, tag: &str) -> Vec<String> {
    let Some(whole) = Reference::parse(tag).ok().and_then(|one| one.tagged()) else {
        return Vec::new();
    };
    let images = &mut world.engine_mut(host).images;
    let old = images.find(tag).map(|local| local.image.id.clone());
    let old = old.filter(|id| *id != image.id).map(|id| {
        format!(
            "The image {} already exists, renaming the old one with ID {id} to empty string",
            familiar(&whole)
        )
    });
    images.tag(image, &whole);
    let loaded = format!("Loaded image: {}", familiar(&whole));
    old.into_iter().chain([loaded]).collect()
}
