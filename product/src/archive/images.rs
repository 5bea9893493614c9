//! Archives of images in a directory of this machine, as `docker save` writes them, and which images they hold.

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

/// What was found in a directory, once one host needs to know.
pub(crate) type ImageFiles = Arc<OnceCell<Arc<Vec<ImageFile>>>>;

/// How long a host may take to receive and load one archive.
pub(crate) const LOAD_LIMIT: Duration = Duration::from_secs(6 * 60 * 60);

/// The list of images in an archive.
const LIST: &str = "manifest.json";

/// How many bytes that list may have; for a hundred images it has some 50 KB.
const LARGEST_LIST: u64 = 16 << 20;

/// An archive of images.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageFile {
    /// Where it is: a file, or a part of a bundle.
    pub part: Part,
    /// What it holds.
    pub images: Vec<SavedImage>,
}

/// An image in an archive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SavedImage {
    /// Its names, as an engine tells them (`mirantis/ucp:3.8.8`).
    pub names: Vec<String>,
    /// The SHA-256 of its configuration, by which engines know it.
    pub id: String,
}

/// Why the archives of a directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ImageFileError {
    /// A file or the directory cannot be read.
    #[error("cannot read `{}`", path.display())]
    Read {
        /// Which.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// An archive has no list of images.
    #[error("`{}` is not an archive of `docker save`: it has no `{LIST}`", .0.display())]
    NoList(PathBuf),
    /// The list of images is not what `docker save` writes.
    #[error("the list of images in `{}` cannot be read", path.display())]
    List {
        /// The archive.
        path: PathBuf,
        /// The cause.
        #[source]
        source: serde_json::Error,
    },
    /// There is nothing to load.
    #[error("there is no `*.tar` and no `*.gz` in `{}`", .0.display())]
    Empty(PathBuf),
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Listed {
    config: String,
    repo_tags: Option<Vec<String>>,
}

/// Opens all archives of a directory; not those in directories below it.
///
/// # Errors
///
/// Fails at the first one that no engine could load.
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
            true => list_in(tar::Archive::new(MultiGzDecoder::new(file)).entries()?),
            // Layers are skipped without being read.
            false => list_in(tar::Archive::new(file).entries_with_seek()?),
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
    let images = match saved(&list) {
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

/// Reads which images an archive holds that is not compressed; nothing where it has no list of them.
///
/// # Errors
///
/// Fails if it cannot be read.
pub(crate) fn images_in(archive: impl Read) -> io::Result<Option<Vec<SavedImage>>> {
    let list = list_in(tar::Archive::new(archive).entries()?)?;
    Ok(list.map(|list| saved(&list)).transpose()?)
}

/// Reads the list of images in an archive.
fn saved(list: &[u8]) -> serde_json::Result<Vec<SavedImage>> {
    let images: Vec<Listed> = serde_json::from_slice(list)?;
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

fn list_in<R: Read>(entries: tar::Entries<'_, R>) -> io::Result<Option<Vec<u8>>> {
    for entry in entries {
        let entry = entry?;
        if entry
            .path_bytes()
            .strip_prefix(b"./")
            .unwrap_or(&entry.path_bytes())
            == LIST.as_bytes()
        {
            let mut list = Vec::new();
            entry.take(LARGEST_LIST).read_to_end(&mut list)?;
            return Ok(Some(list));
        }
    }
    Ok(None)
}

/// Returns the name of an image without the registry that is taken where none is named.
pub fn plain_name(name: &str) -> &str {
    let name = name.strip_prefix("docker.io/").unwrap_or(name);
    name.strip_prefix("library/").unwrap_or(name)
}

/// Reads lines of `<name> sha256:<id>`.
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
    fn archives_tell_their_images_plain_and_compressed() {
        let directory = tempfile::tempdir().unwrap();
        let write = |name: &str, bytes: &[u8]| std::fs::write(directory.path().join(name), bytes);
        write("a.tar", &archive(&[("layer.tar", "x"), (LIST, OLD)])).unwrap();
        let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        packed.write_all(&archive(&[(LIST, NEW)])).unwrap();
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
    fn what_no_engine_could_load_is_named() {
        for (name, bytes, told) in [
            (
                "a.tar",
                archive(&[("index.json", "{}")]),
                "is not an archive of `docker save`",
            ),
            ("a.tar", archive(&[(LIST, "{}")]), "list of images"),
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
