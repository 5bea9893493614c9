//! Lists the files in an `imageDir`, without reading whole archives.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

use sha2::{Digest as _, Sha256};

use crate::archive::images::ImageFileError;

/// The endings of archives. The content determines the compression.
const ENDINGS: &[&str] = &["tar", "gz", "tgz", "xz", "txz", "zst", "tzst", "zstd"];

/// The number of bytes from each end of an archive that count for its fingerprint.
const SAMPLE_BYTES: u64 = 256 << 10;

/// The files in a directory, sorted by name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listing {
    pub directory: PathBuf,
    pub archives: Vec<Listed>,
    /// The names of other files and of subdirectories.
    pub ignored: Vec<String>,
}

/// An archive that has not been opened yet.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Listed {
    pub path: PathBuf,
    /// Identifies the archive by its name, size, beginning and end. The list of images, which
    /// contains their ids, is at one of the ends.
    pub fingerprint: String,
}

/// Lists a directory, non-recursively. Fails if it has no archive.
pub fn list(directory: &Path) -> Result<Listing, ImageFileError> {
    let unreadable = |path: &Path| {
        let path = path.to_owned();
        move |source| ImageFileError::Read { path, source }
    };
    let (mut archives, mut ignored) = (Vec::new(), Vec::new());
    for entry in std::fs::read_dir(directory).map_err(unreadable(directory))? {
        let entry = entry.map_err(unreadable(directory))?;
        let (path, name) = (entry.path(), entry.file_name());
        let name = name.to_string_lossy();
        // macOS stores metadata in these files, for example on USB drives.
        if name.starts_with("._") || name == ".DS_Store" {
            continue;
        }
        let ending = path.extension().unwrap_or_default();
        if ENDINGS.iter().any(|one| ending.eq_ignore_ascii_case(one)) && path.is_file() {
            let fingerprint = fingerprint(&path, &name).map_err(unreadable(&path))?;
            archives.push(Listed { path, fingerprint });
        } else {
            ignored.push(name.into_owned());
        }
    }
    if archives.is_empty() {
        return Err(ImageFileError::Empty(directory.to_owned()));
    }
    archives.sort();
    ignored.sort();
    Ok(Listing {
        directory: directory.to_owned(),
        archives,
        ignored,
    })
}

fn fingerprint(path: &Path, name: &str) -> io::Result<String> {
    let mut file = File::open(path)?;
    let size = file.metadata()?.len();
    let mut sample = format!("{name}\n{size}\n").into_bytes();
    for start in [0, size.saturating_sub(SAMPLE_BYTES)] {
        file.seek(SeekFrom::Start(start))?;
        (&file).take(SAMPLE_BYTES).read_to_end(&mut sample)?;
    }
    Ok(hex::encode(Sha256::digest(sample)))
}
