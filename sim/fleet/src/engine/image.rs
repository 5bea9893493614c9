//! Images: their references, their layers, and the behaviour of their containers.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;

use super::health::HealthCheck;
use super::names;
use super::root::System;
use crate::files::{Archive, Content, Member};

/// The media type of a manifest.
pub(crate) const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";

/// The media type of an image config.
pub(crate) const CONFIG: &str = "application/vnd.oci.image.config.v1+json";

/// The media type of a layer.
pub(crate) const LAYER: &str = "application/vnd.oci.image.layer.v1.tar";

/// An image, shared by all hosts that have it.
#[derive(Debug, PartialEq, Eq)]
pub struct Image {
    /// Its id, `sha256:…`.
    pub id: String,
    /// The digest of its manifest, `sha256:…`.
    pub digest: String,
    /// The layers.
    pub layers: Vec<Layer>,
    /// The entrypoint.
    pub entrypoint: Vec<String>,
    /// The default command.
    pub command: Vec<String>,
    /// The environment.
    pub environment: Vec<String>,
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) health: HealthCheck,
    /// The creation time, since the Unix epoch.
    pub created: Duration,
    /// The behaviour of its containers.
    pub behaviour: Behaviour,
    /// The base system, or `None` if the image contains only its entrypoint.
    pub system: Option<System>,
    /// The original config JSON, if the image was built outside the fleet.
    pub(crate) description: Option<Vec<u8>>,
}

/// A layer of an image.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Layer {
    /// Its digest, `sha256:…`.
    pub digest: String,
    /// The content of the only file in the blob that registries serve over HTTP.
    pub(crate) text: String,
    /// The download size, in bytes.
    pub(crate) compressed: u64,
    /// The size on disk, in bytes.
    pub size: u64,
}

/// The simulated behaviour of an image's containers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Behaviour {
    /// They run a component of MKE.
    Mke,
    /// They run the MSR bootstrapper.
    Msr,
    /// They run until they are stopped.
    LongRunning,
    /// They print the `hello-world` greeting and exit.
    Greets,
    /// They run a command in their own root file system.
    Shell,
}

impl Image {
    /// Creates an image.
    pub fn new(name: &str, tag: &str, megabytes: u64, behaviour: Behaviour) -> Self {
        let layer = |what: &str, share: u64| {
            let text = format!("{what} of {name}:{tag}");
            Layer {
                digest: digest(&layer(&text)),
                text,
                compressed: megabytes * share * 4_000,
                size: megabytes * share * 10_000,
            }
        };
        let (entrypoint, command): (&[&str], &[&str]) = match behaviour {
            Behaviour::Mke => (&["/ucp"], &[]),
            Behaviour::Msr => (&["/bin/dtr"], &[]),
            Behaviour::LongRunning => (&["/docker-entrypoint.sh"], &["serve"]),
            Behaviour::Greets => (&[], &["/hello"]),
            Behaviour::Shell => (&[], &["/bin/sh"]),
        };
        let words = |words: &[&str]| words.iter().map(|&word| word.to_owned()).collect();
        let shares: &[(&str, u64)] = match behaviour {
            Behaviour::Mke | Behaviour::Msr | Behaviour::LongRunning => {
                &[("base", 20), ("files", 50), ("program", 30)]
            }
            Behaviour::Greets | Behaviour::Shell => &[("files", 100)],
        };
        Self {
            id: String::new(),
            digest: String::new(),
            layers: shares
                .iter()
                .map(|(what, share)| layer(what, *share))
                .collect(),
            entrypoint: words(entrypoint),
            command: words(command),
            environment: vec![
                "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin".to_owned(),
            ],
            labels: BTreeMap::new(),
            created: Duration::from_secs(1_735_689_600),
            behaviour,
            system: None,
            health: HealthCheck::default(),
            description: None,
        }
        .sealed()
    }

    /// Creates the image that `docker import` makes of an empty archive.
    pub fn empty() -> Self {
        Self {
            layers: Vec::new(),
            command: Vec::new(),
            environment: Vec::new(),
            ..Self::new("", "", 0, Behaviour::Shell)
        }
        .sealed()
    }

    /// Returns whether it has no files, so that none of its containers can start.
    pub fn is_empty(&self) -> bool {
        self.layers.is_empty()
    }

    /// Computes the id and the digest from the content.
    pub(crate) fn sealed(mut self) -> Self {
        self.id = digest(&config(&self));
        self.digest = digest(&manifest(&self));
        self
    }

    /// Adds a health check, as `HEALTHCHECK` in a Dockerfile does.
    #[must_use]
    pub fn with_health_check(self, health: HealthCheck) -> Self {
        Self { health, ..self }.sealed()
    }

    /// Sets the base system.
    pub(crate) fn with(self, system: System) -> Self {
        Self {
            system: Some(system),
            ..self
        }
    }

    /// Returns the size on disk, in bytes.
    pub fn size(&self) -> u64 {
        self.layers.iter().map(|layer| layer.size).sum()
    }
}

/// An image on a host, with its local tags.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalImage {
    /// The id that the engine reports: with the containerd store, the digest of the manifest.
    pub shown_id: String,
    /// The image.
    pub image: Arc<Image>,
    /// The fully qualified tags, such as `docker.io/mirantis/ucp:3.8.8`.
    pub tags: BTreeSet<String>,
    /// The repositories that it was pulled from.
    pub(crate) repositories: BTreeSet<String>,
}

impl LocalImage {
    /// Returns its digest in a repository. The classic store only knows that of an image that was pulled from there.
    pub fn digest_in(&self, repository: &str) -> Option<&str> {
        let is_containerd_store = self.shown_id == self.image.digest;
        let mut sources = self.repositories.iter();
        let is_known = is_containerd_store || sources.any(|one| familiar(one) == repository);
        is_known.then_some(&self.image.digest)
    }
}

/// A parsed image reference.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reference {
    /// The registry, with its port. Defaults to `docker.io`.
    pub domain: String,
    /// The repository, like `mirantis/ucp`.
    pub path: String,
    /// The tag. Defaults to `latest` if there is no digest.
    pub tag: Option<String>,
    /// The digest, `sha256:…`.
    pub digest: Option<String>,
}

/// Returns whether `name` has neither a tag nor a digest.
pub fn is_repository(name: &str) -> bool {
    !name.rsplit('/').next().unwrap_or(name).contains([':', '@'])
}

impl Reference {
    /// Parses a reference.
    ///
    /// # Errors
    ///
    /// Returns Docker's error message if the reference is invalid.
    pub fn parse(text: &str) -> Result<Self, String> {
        let bad = || "invalid reference format".to_owned();
        let (rest, digest) = match text.split_once('@') {
            Some((rest, digest)) => (rest, Some(digest)),
            None => (text, None),
        };
        let is_digest = |digest: &str| {
            let digits = digest.strip_prefix("sha256:");
            digits.is_some_and(|digits| {
                digits.len() == 64 && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
            })
        };
        if digest.is_some_and(|digest| !is_digest(digest)) {
            return Err(bad());
        }
        let (name, tag) = match rest.rsplit_once(':') {
            Some((name, tag)) if !tag.contains('/') => (name, Some(tag)),
            _ => (rest, None),
        };
        if tag.is_some_and(|tag| !is_tag(tag)) {
            return Err(bad());
        }
        let (domain, path) = match name.split_once('/') {
            Some((first, rest)) if first.contains(['.', ':']) || first == "localhost" => {
                (first, rest.to_owned())
            }
            _ => ("docker.io", name.to_owned()),
        };
        let domain = if domain == "index.docker.io" {
            "docker.io"
        } else {
            domain
        };
        let path = if domain == "docker.io" && !path.contains('/') {
            format!("library/{path}")
        } else {
            path
        };
        if path.chars().any(|one| one.is_ascii_uppercase()) {
            return Err(format!(
                "invalid reference format: repository name ({path}) must be lowercase"
            ));
        }
        if !is_path(&path) {
            return Err(bad());
        }
        let tag = match (tag, digest) {
            (None, None) => Some("latest"),
            (tag, _) => tag,
        };
        Ok(Self {
            domain: domain.to_owned(),
            path,
            tag: tag.map(str::to_owned),
            digest: digest.map(str::to_owned),
        })
    }

    /// Returns the fully qualified repository: `docker.io/mirantis/ucp`.
    pub fn repository(&self) -> String {
        format!("{}/{}", self.domain, self.path)
    }

    /// Returns the repository in Docker's short form: `mirantis/ucp`.
    pub fn familiar_repository(&self) -> String {
        familiar(&self.repository()).to_owned()
    }

    /// Returns the fully qualified repository with the tag, if there is one.
    pub fn tagged(&self) -> Option<String> {
        let tag = self.tag.as_ref()?;
        Some(format!("{}:{tag}", self.repository()))
    }
}

impl fmt::Display for Reference {
    /// Writes Docker's short form.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.familiar_repository())?;
        if let Some(tag) = &self.tag {
            write!(f, ":{tag}")?;
        }
        if let Some(digest) = &self.digest {
            write!(f, "@{digest}")?;
        }
        Ok(())
    }
}

/// Returns a name without its digest.
pub fn without_digest(name: &str) -> &str {
    name.split_once('@').map_or(name, |(name, _)| name)
}

/// Converts a fully qualified name to Docker's short form.
pub fn familiar(name: &str) -> &str {
    let name = name.strip_prefix("docker.io/").unwrap_or(name);
    name.strip_prefix("library/").unwrap_or(name)
}

fn is_tag(tag: &str) -> bool {
    let is_good = |one: char| one.is_ascii_alphanumeric() || "_.-".contains(one);
    !tag.is_empty() && tag.len() <= 128 && !tag.starts_with(['.', '-']) && tag.chars().all(is_good)
}

fn is_path(path: &str) -> bool {
    let is_part = |part: &str| {
        let is_good = |one: char| one.is_ascii_alphanumeric() || "_.-".contains(one);
        !part.is_empty()
            && part.chars().all(is_good)
            && !part.starts_with(['.', '-', '_'])
            && !part.ends_with(['.', '-', '_'])
    };
    path.split('/').all(is_part)
}

/// The images of a host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Images {
    /// By id.
    all: BTreeMap<String, LocalImage>,
    pub(crate) is_containerd_store: bool,
}

impl Images {
    /// Returns all images, ordered by id.
    pub fn iter(&self) -> impl Iterator<Item = &LocalImage> {
        self.all.values()
    }

    /// Returns the number of images.
    pub fn count(&self) -> usize {
        self.all.len()
    }

    /// Returns the total size on disk. Shared layers count once.
    pub fn size(&self) -> u64 {
        let layers: BTreeSet<&Layer> = self.iter().flat_map(|one| &one.image.layers).collect();
        layers.into_iter().map(|layer| layer.size).sum()
    }

    /// Returns the layers of `image` that the host lacks.
    pub fn missing_layers(&self, image: &Image) -> Vec<Layer> {
        let layers: BTreeSet<&Layer> = self.iter().flat_map(|one| &one.image.layers).collect();
        let missing = image.layers.iter().filter(|layer| !layers.contains(layer));
        missing.cloned().collect()
    }

    /// Finds an image by name, id or id prefix.
    pub fn find(&self, text: &str) -> Option<&LocalImage> {
        let by_name = Reference::parse(text).ok().and_then(|reference| {
            let tagged = reference.tagged();
            let mut images = self.iter();
            images.find(|one| match &reference.digest {
                Some(digest) => {
                    one.image.digest == *digest
                        && one.repositories.contains(&reference.repository())
                }
                None => tagged.as_ref().is_some_and(|name| one.tags.contains(name)),
            })
        });
        by_name.or_else(|| self.find_id(text))
    }

    fn find_id(&self, text: &str) -> Option<&LocalImage> {
        let digits = text.strip_prefix("sha256:").unwrap_or(text);
        if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return None;
        }
        let mut found = self.iter().filter(|one| {
            [&one.image.id, &one.shown_id]
                .iter()
                .any(|id| id["sha256:".len()..].starts_with(digits))
        });
        let first = found.next();
        first.filter(|_| found.next().is_none())
    }

    /// Tags an image, and removes that tag from any other image.
    pub fn tag(&mut self, image: &Arc<Image>, name: &str) {
        for one in self.all.values_mut() {
            one.tags.remove(name);
        }
        self.entry(image).tags.insert(name.to_owned());
    }

    /// Adds an image that was loaded.
    pub(crate) fn loaded(&mut self, image: &Arc<Image>) {
        self.entry(image);
    }

    /// Adds a pulled image. An image that was pulled by digest gets no tag.
    pub fn pulled(&mut self, image: &Arc<Image>, reference: &Reference) {
        if let Some(name) = reference.tagged().filter(|_| reference.digest.is_none()) {
            self.tag(image, &name);
        }
        let entry = self.entry(image);
        entry.repositories.insert(reference.repository());
    }

    fn entry(&mut self, image: &Arc<Image>) -> &mut LocalImage {
        self.all
            .entry(image.id.clone())
            .or_insert_with(|| LocalImage {
                shown_id: match self.is_containerd_store {
                    true => image.digest.clone(),
                    false => image.id.clone(),
                },
                image: Arc::clone(image),
                tags: BTreeSet::new(),
                repositories: BTreeSet::new(),
            })
    }

    /// Removes a tag. Returns whether the image has no tags left.
    pub fn untag(&mut self, id: &str, name: &str) -> bool {
        let Some(local) = self.all.get_mut(id) else {
            return true;
        };
        local.tags.remove(name);
        local.tags.is_empty()
    }

    /// Removes an image.
    pub fn remove(&mut self, id: &str) -> Option<LocalImage> {
        self.all.remove(id)
    }

    pub(crate) fn clear(&mut self) {
        self.all.clear();
    }
}

/// Returns the digest of some bytes, `sha256:…`.
pub fn digest(bytes: &[u8]) -> String {
    format!("sha256:{}", names::sha256(bytes))
}

/// Returns a layer blob: a tar archive with one file that contains `text`.
pub(crate) fn layer(text: &str) -> Vec<u8> {
    Content::Archive(Arc::new(archive(text))).whole().to_vec()
}

fn archive(text: &str) -> Archive {
    Archive::new(vec![Member::file("contents", format!("{text}\n"), 0)])
}

/// Returns the config JSON of an image.
pub(crate) fn config(image: &Image) -> Vec<u8> {
    if let Some(description) = &image.description {
        return description.clone();
    }
    let layers: Vec<&str> = image.layers.iter().map(|one| one.digest.as_str()).collect();
    let mut config = json!({
        "architecture": "amd64",
        "config": {
            "Env": &image.environment,
            "Entrypoint": &image.entrypoint,
            "Cmd": &image.command,
            "Labels": &image.labels,
        },
        "created": names::timestamp(image.created),
        "os": "linux",
        "rootfs": { "type": "layers", "diff_ids": layers },
    });
    if image.health != HealthCheck::default() {
        let check = image.health.document().json();
        config["config"]["Healthcheck"] = serde_json::from_str(&check).unwrap_or_default();
    }
    config.to_string().into_bytes()
}

pub(crate) fn manifest(image: &Image) -> Vec<u8> {
    let of_layer = |layer: &Layer| {
        json!({
            "mediaType": LAYER,
            "digest": &layer.digest,
            "size": archive(&layer.text).size(),
        })
    };
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": MANIFEST,
        "config": { "mediaType": CONFIG, "digest": &image.id, "size": config(image).len() },
        "layers": image.layers.iter().map(of_layer).collect::<Vec<_>>(),
    });
    manifest.to_string().into_bytes()
}
