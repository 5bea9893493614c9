//! Reads an archive of `docker save`, and lists its images.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read};
use std::path::PathBuf;
use std::time::Duration;

use rig::transfer::Part;
use serde::Deserialize;

use crate::archive::compression::Compression;
use crate::archive::image_directory::Listed;
use crate::archive::members::{self, Member};

/// Timeout for a host to receive and load one archive.
pub(crate) const LOAD_TIMEOUT: Duration = Duration::from_secs(6 * 60 * 60);

const MANIFEST: &str = "manifest.json";

/// Maximum size of the manifest in bytes. A hundred images take about 50 KB.
const MAX_MANIFEST_BYTES: u64 = 16 << 20;

/// Maximum size of an image configuration in bytes. Larger members are layers.
const MAX_CONFIG_BYTES: u64 = 1 << 20;

/// An archive written by `docker save`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageFile {
    /// The location of the archive: a whole file, or a part of a bundle.
    pub part: Part,
    pub images: Vec<SavedImage>,
    /// The [fingerprint](Listed::fingerprint), if the archive is in an `imageDir`.
    pub fingerprint: Option<String>,
    /// The decompressed size, if this machine has to decompress the archive for the engine.
    pub decompressed_bytes: Option<u64>,
}

impl ImageFile {
    /// Returns the number of bytes that are sent to a host.
    pub fn bytes(&self) -> u64 {
        self.decompressed_bytes.unwrap_or(self.part.size)
    }

    /// Returns whether the archive has an image with this name.
    pub fn has(&self, name: &str) -> bool {
        let mut names = self.images.iter().flat_map(|image| &image.names);
        names.any(|one| one == plain_name(name))
    }

    /// Returns whether the archive has an image of this MKE release.
    pub fn has_mke(&self, version: &str) -> bool {
        let names = self.images.iter().flat_map(|image| &image.names);
        let mut names = names.filter_map(|name| name.rsplit_once(':'));
        names.any(|(repository, tag)| repository.contains("/ucp") && tag == version)
    }

    /// Returns whether any image is for this platform, or does not name one.
    pub fn runs_on(&self, platform: &str) -> bool {
        let mut all = self.images.iter().map(|image| image.platform.as_deref());
        all.any(|one| one.is_none_or(|one| one == platform))
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SavedImage {
    /// The names as the engine reports them (`mirantis/ucp:3.8.8`).
    pub names: Vec<String>,
    /// The SHA-256 of the image configuration, which engines use as the image id.
    pub id: String,
    /// The operating system and architecture (`linux/amd64`), if the archive names them.
    pub platform: Option<String>,
}

#[derive(Debug, thiserror::Error)]
pub enum ImageFileError {
    #[error("cannot read `{}`", path.display())]
    Read {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error("`{}` is not an archive of `docker save`: it has no `{MANIFEST}`", .0.display())]
    NoList(PathBuf),
    #[error("the list of images in `{}` cannot be read", path.display())]
    List {
        path: PathBuf,
        #[source]
        source: serde_json::Error,
    },
    #[error("`{}` is incomplete: it lacks the layer `{layer}`", path.display())]
    Incomplete { path: PathBuf, layer: String },
    #[error("there is no `*.tar`, `*.gz`, `*.xz` or `*.zst` in `{}`", .0.display())]
    Empty(PathBuf),
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ManifestEntry {
    config: String,
    repo_tags: Option<Vec<String>>,
    layers: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct ImageConfig {
    os: String,
    architecture: String,
}

/// What one pass over an archive has found.
#[derive(Default)]
struct Scan {
    manifest: Option<Vec<u8>>,
    members: BTreeSet<String>,
    /// The platform in each image configuration, by member name.
    platforms: BTreeMap<String, String>,
}

/// The contents of an archive.
pub(crate) struct Contents {
    pub(crate) images: Vec<SavedImage>,
    /// A layer that the manifest names and the archive lacks. With the containerd image store,
    /// `docker save` can write such archives (moby/moby#49473), and `docker load` accepts them.
    pub(crate) missing_layer: Option<String>,
}

/// Reads an archive of an `imageDir`. A compressed archive is read completely.
pub fn open(listed: &Listed) -> Result<ImageFile, ImageFileError> {
    let path = listed.path.clone();
    let read = || {
        let mut file = File::open(&path)?;
        let size = file.metadata()?.len();
        let compression = Compression::detect(&mut file)?;
        if compression == Compression::None {
            // Seeking skips the layers without reading them.
            let mut found = Scan::default();
            members::read_seeking(file, |member, content: &mut dyn Read| {
                found.add(member, content)
            })?;
            return Ok((size, None, found));
        }
        // The remaining limit shows how many bytes were read.
        let mut reader = compression.decompress(file).take(u64::MAX);
        let found = scan(&mut reader)?;
        io::copy(&mut reader, &mut io::sink())?;
        let decompressed = (!compression.is_loadable()).then(|| u64::MAX - reader.limit());
        io::Result::Ok((size, decompressed, found))
    };
    let (size, decompressed_bytes, found) = match read() {
        Ok(read) => read,
        Err(source) => return Err(ImageFileError::Read { path, source }),
    };
    let contents = match found.contents() {
        Ok(Some(contents)) => contents,
        Ok(None) => return Err(ImageFileError::NoList(path)),
        Err(source) => return Err(ImageFileError::List { path, source }),
    };
    if let Some(layer) = contents.missing_layer {
        return Err(ImageFileError::Incomplete { path, layer });
    }
    Ok(ImageFile {
        part: Part {
            path,
            start: 0,
            size,
        },
        images: contents.images,
        fingerprint: Some(listed.fingerprint.clone()),
        decompressed_bytes,
    })
}

/// Reads an uncompressed archive. Returns `None` if it has no manifest.
pub(crate) fn contents_of(archive: impl Read) -> io::Result<Option<Contents>> {
    Ok(scan(archive)?.contents()?)
}

fn scan(archive: impl Read) -> io::Result<Scan> {
    let mut found = Scan::default();
    members::read(archive, |member, content: &mut dyn Read| {
        found.add(member, content)
    })?;
    Ok(found)
}

impl Scan {
    fn add(&mut self, Member { name, size, .. }: Member, content: &mut dyn Read) -> io::Result<()> {
        if name == MANIFEST || size <= MAX_CONFIG_BYTES {
            let mut bytes = Vec::new();
            content.take(MAX_MANIFEST_BYTES).read_to_end(&mut bytes)?;
            if name == MANIFEST {
                self.manifest = Some(bytes);
            } else if let Ok(ImageConfig { os, architecture }) = serde_json::from_slice(&bytes) {
                self.platforms
                    .insert(name.clone(), format!("{os}/{architecture}"));
            }
        }
        self.members.insert(name);
        Ok(())
    }

    fn contents(&self) -> serde_json::Result<Option<Contents>> {
        let Some(manifest) = &self.manifest else {
            return Ok(None);
        };
        let entries: Vec<ManifestEntry> = serde_json::from_slice(manifest)?;
        let mut layers = entries
            .iter()
            .flat_map(|entry| entry.layers.iter().flatten());
        let missing = layers.find(|layer| !self.members.contains(layer.trim_start_matches("./")));
        let images = entries.iter().map(|entry| {
            // `<id>.json`, or `blobs/sha256/<id>`.
            let file = entry.config.rsplit('/').next().unwrap_or_default();
            let names = entry.repo_tags.iter().flatten();
            SavedImage {
                names: names.map(|name| plain_name(name).to_owned()).collect(),
                id: file.trim_end_matches(".json").to_owned(),
                platform: self.platforms.get(&entry.config).cloned(),
            }
        });
        Ok(Some(Contents {
            images: images.collect(),
            missing_layer: missing.cloned(),
        }))
    }
}

/// Strips the default registry and namespace from an image name.
pub fn plain_name(name: &str) -> &str {
    let name = name.strip_prefix("docker.io/").unwrap_or(name);
    name.strip_prefix("library/").unwrap_or(name)
}

/// Parses lines of the form `<name> sha256:<id>`.
pub(crate) fn names_and_ids(text: &str) -> BTreeMap<String, String> {
    let lines = text.lines().filter_map(|line| line.split_once(' '));
    let images = lines.map(|(name, id)| {
        let id = id.trim().trim_start_matches("sha256:");
        (plain_name(name).to_owned(), id.to_owned())
    });
    images.collect()
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;
    use crate::archive::image_directory::list;

    fn read(directory: &std::path::Path) -> Result<Vec<ImageFile>, ImageFileError> {
        list(directory)?.archives.iter().map(open).collect()
    }

    fn archive(files: &[(&str, &str)]) -> Vec<u8> {
        let mut archive = tar::Builder::new(Vec::new());
        for (name, text) in files {
            let mut header = tar::Header::new_gnu();
            header.set_size(text.len() as u64);
            header.set_mode(0o644);
            archive
                .append_data(&mut header, name, text.as_bytes())
                .unwrap();
        }
        archive.into_inner().unwrap()
    }

    const OLD: &str =
        r#"[{"Config":"abc.json","RepoTags":["docker.io/mirantis/ucp:3.8.8"],"Layers":[]}]"#;
    const NEW: &str = r#"[{"Config":"blobs/sha256/def","RepoTags":null,"Layers":[]}]"#;

    #[test]
    fn lists_images_of_plain_and_compressed_archives() {
        let directory = tempfile::tempdir().unwrap();
        let write = |name: &str, bytes: &[u8]| std::fs::write(directory.path().join(name), bytes);
        write("a.tar", &archive(&[("layer.tar", "x"), (MANIFEST, OLD)])).unwrap();
        let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        packed.write_all(&archive(&[(MANIFEST, NEW)])).unwrap();
        write("b.tar.gz", &packed.finish().unwrap()).unwrap();
        write("notes.txt", b"x").unwrap();

        let files = read(directory.path()).unwrap();

        let images: Vec<&SavedImage> = files.iter().flat_map(|file| &file.images).collect();
        let found = |names: &[&str], id: &str| SavedImage {
            names: names.iter().map(ToString::to_string).collect(),
            id: id.to_owned(),
            platform: None,
        };
        assert_eq!(
            images,
            [&found(&["mirantis/ucp:3.8.8"], "abc"), &found(&[], "def")]
        );
    }

    #[test]
    fn rejects_invalid_archives() {
        for (name, bytes, told) in [
            (
                "a.tar",
                archive(&[("index.json", "{}")]),
                "is not an archive of `docker save`",
            ),
            ("a.tar", archive(&[(MANIFEST, "{}")]), "list of images"),
            ("a.tar.gz", vec![0x1f, 0x8b, 0, 1], "cannot read"),
            ("a.tar.xz", b"\xfd7zXZ\0\0".to_vec(), "cannot read"),
            ("a.tar.zst", vec![0x28, 0xb5, 0x2f, 0xfd, 0], "cannot read"),
            (
                "a.tar",
                archive(&[(MANIFEST, &OLD.replace("[]", "[\"x/layer.tar\"]"))]),
                "lacks the layer `x/layer.tar`",
            ),
            ("a.txt", Vec::new(), "there is no `*.tar`"),
        ] {
            let directory = tempfile::tempdir().unwrap();
            std::fs::write(directory.path().join(name), bytes).unwrap();

            let error = read(directory.path()).unwrap_err().to_string();

            assert!(error.contains(told), "{name}: {error}");
        }
    }
}
