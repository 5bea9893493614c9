//! Reads the `docker save` archives in a local directory, and lists their images.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read, Seek};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use flate2::read::MultiGzDecoder;
use rig::transfer::Part;
use serde::Deserialize;
use tokio::sync::OnceCell;

/// The archives in a directory, loaded on first use.
pub(crate) type ImageFiles = Arc<OnceCell<Arc<Vec<ImageFile>>>>;

/// Timeout for a host to receive and load one archive.
pub(crate) const LOAD_TIMEOUT: Duration = Duration::from_secs(6 * 60 * 60);

const MANIFEST: &str = "manifest.json";

/// Maximum size of the manifest in bytes. A hundred images take about 50 KB.
const MAX_MANIFEST_BYTES: u64 = 16 << 20;

/// An archive written by `docker save`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageFile {
    /// The location of the archive: a whole file, or a part of a bundle.
    pub part: Part,
    pub images: Vec<SavedImage>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SavedImage {
    /// The names as the engine reports them (`mirantis/ucp:3.8.8`).
    pub names: Vec<String>,
    /// The SHA-256 of the image configuration, which engines use as the image id.
    pub id: String,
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
    #[error("there is no `*.tar` and no `*.gz` in `{}`", .0.display())]
    Empty(PathBuf),
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ManifestEntry {
    config: String,
    repo_tags: Option<Vec<String>>,
}

/// Reads all archives in a directory, non-recursively. Fails at the first invalid archive.
pub fn read(directory: &Path) -> Result<Vec<ImageFile>, ImageFileError> {
    let unreadable = |path: &Path| {
        let path = path.to_owned();
        move |source| ImageFileError::Read { path, source }
    };
    let entries = std::fs::read_dir(directory).map_err(unreadable(directory))?;
    let mut paths = Vec::new();
    for entry in entries {
        let path = entry.map_err(unreadable(directory))?.path();
        let ending = path.extension().and_then(|ending| ending.to_str());
        if matches!(ending, Some("tar" | "gz" | "tgz")) && path.is_file() {
            paths.push(path);
        }
    }
    paths.sort();
    if paths.is_empty() {
        return Err(ImageFileError::Empty(directory.to_owned()));
    }
    paths.into_iter().map(open).collect()
}

fn open(path: PathBuf) -> Result<ImageFile, ImageFileError> {
    let listed = (|| {
        let mut file = File::open(&path)?;
        let size = file.metadata()?.len();
        let mut magic = [0; 2];
        let is_compressed = file.read_exact(&mut magic).is_ok() && magic == [0x1f, 0x8b];
        file.rewind()?;
        let list = match is_compressed {
            true => find_manifest(tar::Archive::new(MultiGzDecoder::new(file)).entries()?),
            // Seeking skips the layers without reading them.
            false => find_manifest(tar::Archive::new(file).entries_with_seek()?),
        };
        io::Result::Ok((size, list?))
    })();
    let (size, list) = match listed {
        Ok(listed) => listed,
        Err(source) => return Err(ImageFileError::Read { path, source }),
    };
    let Some(list) = list else {
        return Err(ImageFileError::NoList(path));
    };
    let images = match parse_manifest(&list) {
        Ok(images) => images,
        Err(source) => return Err(ImageFileError::List { path, source }),
    };
    let part = Part {
        path,
        start: 0,
        size,
    };
    Ok(ImageFile { part, images })
}

/// Lists the images in an uncompressed archive. Returns `None` if it has no manifest.
pub(crate) fn images_in(archive: impl Read) -> io::Result<Option<Vec<SavedImage>>> {
    let list = find_manifest(tar::Archive::new(archive).entries()?)?;
    Ok(list.map(|list| parse_manifest(&list)).transpose()?)
}

fn parse_manifest(list: &[u8]) -> serde_json::Result<Vec<SavedImage>> {
    let images: Vec<ManifestEntry> = serde_json::from_slice(list)?;
    let images = images.into_iter().map(|image| {
        // `<id>.json`, or `blobs/sha256/<id>`.
        let file = image.config.rsplit('/').next().unwrap_or_default();
        let names = image.repo_tags.unwrap_or_default();
        SavedImage {
            names: names
                .iter()
                .map(|name| plain_name(name).to_owned())
                .collect(),
            id: file.trim_end_matches(".json").to_owned(),
        }
    });
    Ok(images.collect())
}

fn find_manifest<R: Read>(entries: tar::Entries<'_, R>) -> io::Result<Option<Vec<u8>>> {
    for entry in entries {
        let entry = entry?;
        if entry
            .path_bytes()
            .strip_prefix(b"./")
            .unwrap_or(&entry.path_bytes())
            == MANIFEST.as_bytes()
        {
            let mut list = Vec::new();
            entry.take(MAX_MANIFEST_BYTES).read_to_end(&mut list)?;
            return Ok(Some(list));
        }
    }
    Ok(None)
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
            ("a.txt", Vec::new(), "there is no `*.tar`"),
        ] {
            let directory = tempfile::tempdir().unwrap();
            std::fs::write(directory.path().join(name), bytes).unwrap();

            let error = read(directory.path()).unwrap_err().to_string();

            assert!(error.contains(told), "{name}: {error}");
        }
    }
}
