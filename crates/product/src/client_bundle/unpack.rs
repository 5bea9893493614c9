//! Unpacks the zip archive of a client bundle in memory.
//!
//! The archive comes from a server and is untrusted: every path component is validated, sizes are
//! measured during decompression, and only regular files and directories are accepted. MKE puts the
//! user's files at the top level and the files of Docker contexts in `tls/docker` and
//! `tls/kubernetes`. Only older versions of MKE add entries for directories.

use std::collections::BTreeSet;
use std::fmt;
use std::io::{self, Cursor, Read};

use secrecy::{ExposeSecret, SecretSlice};
use zip::read::ZipFileEntry;
use zip::result::ZipError;
use zip::{CompressionMethod, ZipArchive, ZipReadOptions};

/// Maximum number of archive entries. MKE's bundles have 15.
pub const MAX_ENTRIES: usize = 256;
/// Maximum size of one file, in bytes. The largest file in MKE's bundles is about 20 KiB.
pub const MAX_FILE_SIZE: u64 = 1 << 20;
/// Maximum total size of all files, in bytes.
pub const MAX_BUNDLE_SIZE: u64 = 8 << 20;
/// Maximum number of path components. MKE's paths have up to three.
pub const MAX_DEPTH: usize = 4;
/// Maximum length of a path component, in bytes. File systems do not accept longer names.
const MAX_COMPONENT_LENGTH: usize = 255;

pub struct File {
    /// The path components, each a plain file name.
    pub path: Vec<String>,
    /// May contain a private key.
    pub content: SecretSlice<u8>,
}

impl fmt::Debug for File {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "File({})", self.name())
    }
}

impl File {
    /// Every component of `path` must be a plain file name.
    pub fn new(path: Vec<String>, content: Vec<u8>) -> Self {
        let content = content.into();
        Self { path, content }
    }

    /// Returns the path, joined with `/`.
    pub fn name(&self) -> String {
        self.path.join("/")
    }

    /// Returns the content if it is valid UTF-8.
    pub fn text(&self) -> Option<&str> {
        std::str::from_utf8(self.content.expose_secret()).ok()
    }
}

#[derive(Debug, thiserror::Error)]
pub enum BundleError {
    #[error("the bundle is not a zip archive")]
    NotAnArchive(#[source] ZipError),
    #[error("the bundle has no files")]
    Empty,
    #[error("the bundle has {count} entries, more than {MAX_ENTRIES}")]
    TooMany {
        /// The number of entries that the archive declares.
        count: usize,
    },
    #[error("the bundle unpacks to more than {} MiB", MAX_BUNDLE_SIZE >> 20)]
    TooLarge,
    #[error("the bundle contains duplicate entries")]
    Twice,
    #[error("the bundle has an entry `{name}` that {refusal}")]
    Entry {
        /// Escaped for display.
        name: String,
        #[source]
        refusal: Refusal,
    },
}

/// The reason why an entry is rejected.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    #[error("has a name that is not UTF-8")]
    NotText,
    #[error("has a name with an empty part")]
    EmptyPart,
    #[error("has an absolute path")]
    Absolute,
    #[error("points outside its directory")]
    Outside,
    /// The name contains a control character, or a character that separates paths, drives or
    /// streams on other systems.
    #[error("has {0:?} in its name")]
    Character(char),
    /// A path component is not a valid file name on Windows.
    #[error("has a name that is reserved")]
    Reserved,
    #[error("has a name that is too long")]
    TooLong,
    #[error("is deeper than {MAX_DEPTH} levels")]
    TooDeep,
    /// Another entry has the same name, ignoring case.
    #[error("appears twice")]
    Twice,
    /// The same path is a file in one entry and a directory in another.
    #[error("is both a file and a directory")]
    FileAndDirectory,
    #[error("is a symbolic link")]
    Link,
    /// The entry is a device, a pipe or a socket.
    #[error("is not a regular file")]
    NotPlain,
    #[error("is encrypted")]
    Encrypted,
    /// The compression method is unsupported.
    #[error("uses the unsupported compression method {0}")]
    Method(String),
    #[error("is larger than {} MiB", MAX_FILE_SIZE >> 20)]
    TooLarge,
    #[error("cannot be unpacked")]
    Broken(#[source] ZipError),
    /// The data is corrupt, or the checksum does not match.
    #[error("cannot be read")]
    Unreadable(#[source] io::Error),
}

/// Returns the files in the archive. Rejects the whole archive if any entry is invalid.
pub fn unpack(archive: &[u8]) -> Result<Vec<File>, BundleError> {
    if archive.len() as u64 > MAX_BUNDLE_SIZE {
        return Err(BundleError::TooLarge);
    }
    let mut archive = ZipArchive::new(Cursor::new(archive)).map_err(BundleError::NotAnArchive)?;
    if archive.len() > MAX_ENTRIES {
        let count = archive.len();
        return Err(BundleError::TooMany { count });
    }
    // The `zip` crate keeps only one entry per name, so `Names` cannot detect exact duplicates.
    if archive.has_duplicate_names() {
        return Err(BundleError::Twice);
    }
    let mut names = Names::default();
    let mut files = Vec::new();
    let mut total = 0;
    for index in 0..archive.len() {
        let entry = archive
            .by_index_data(index)
            .map_err(BundleError::NotAnArchive)?;
        let name = printable(entry.name_raw());
        let refused = |refusal| BundleError::Entry {
            name: name.clone(),
            refusal,
        };
        let is_directory = check(&entry).map_err(refused)?;
        let path = path(entry.name_raw()).map_err(refused)?;
        names.take(&path, is_directory).map_err(refused)?;
        if is_directory {
            continue;
        }
        let left = MAX_BUNDLE_SIZE - total;
        let content = content(&mut archive, index, left.min(MAX_FILE_SIZE)).map_err(|refusal| {
            if matches!(refusal, Refusal::TooLarge) && left < MAX_FILE_SIZE {
                return BundleError::TooLarge;
            }
            refused(refusal)
        })?;
        total += content.len() as u64;
        files.push(File::new(path, content));
    }
    if files.is_empty() {
        return Err(BundleError::Empty);
    }
    Ok(files)
}

/// The file type mask of a Unix mode (`S_IFMT`), followed by its values.
const TYPE: u32 = 0o170_000;
const DIRECTORY: u32 = 0o040_000;
const PLAIN: u32 = 0o100_000;
const LINK: u32 = 0o120_000;

/// Returns whether an entry is a directory. Rejects special files, encryption and unsupported
/// compression methods.
fn check(entry: &ZipFileEntry<'_>) -> Result<bool, Refusal> {
    if entry.encrypted() {
        return Err(Refusal::Encrypted);
    }
    let method = entry.compression();
    if !matches!(
        method,
        CompressionMethod::Stored | CompressionMethod::Deflated
    ) {
        return Err(Refusal::Method(method.to_string()));
    }
    let is_named_directory = entry.name_raw().ends_with(b"/");
    // Unix archivers store the mode in the upper 16 bits; other archivers leave them zero. Always
    // check these bits, because the entry's declared host system cannot be trusted.
    match (entry.external_attributes() >> 16) & TYPE {
        0 | PLAIN if is_named_directory => Ok(true),
        0 | PLAIN => Ok(false),
        DIRECTORY if is_named_directory => Ok(true),
        LINK => Err(Refusal::Link),
        _ => Err(Refusal::NotPlain),
    }
}

/// Splits a name into components, each of which must be a valid file name on every system.
fn path(name: &[u8]) -> Result<Vec<String>, Refusal> {
    let Ok(name) = std::str::from_utf8(name) else {
        return Err(Refusal::NotText);
    };
    if name.starts_with('/') {
        return Err(Refusal::Absolute);
    }
    let is_unfit = |char: char| char.is_control() || matches!(char, '\\' | ':' | '\u{fffd}');
    if let Some(char) = name.chars().find(|&char| is_unfit(char)) {
        return Err(Refusal::Character(char));
    }
    let parts: Vec<&str> = name.strip_suffix('/').unwrap_or(name).split('/').collect();
    if parts.len() > MAX_DEPTH {
        return Err(Refusal::TooDeep);
    }
    for part in &parts {
        check_part(part)?;
    }
    Ok(parts.into_iter().map(str::to_owned).collect())
}

fn check_part(part: &str) -> Result<(), Refusal> {
    match part {
        "" => Err(Refusal::EmptyPart),
        "." | ".." => Err(Refusal::Outside),
        _ if part.len() > MAX_COMPONENT_LENGTH => Err(Refusal::TooLong),
        // Windows strips trailing dots and spaces, which would change the name.
        _ if part.ends_with(['.', ' ']) || is_device(part) => Err(Refusal::Reserved),
        _ => Ok(()),
    }
}

/// Returns whether Windows treats a name as a device, regardless of directory and extension.
fn is_device(part: &str) -> bool {
    let stem = part.split('.').next().unwrap_or_default().trim_end();
    let stem = stem.to_ascii_lowercase();
    let is_numbered = |name: &str| {
        let number = stem.strip_prefix(name);
        number.is_some_and(|number| number.len() == 1 && number.as_bytes()[0].is_ascii_digit())
    };
    matches!(stem.as_str(), "con" | "prn" | "aux" | "nul")
        || is_numbered("com")
        || is_numbered("lpt")
}

/// The paths seen so far, in lowercase to detect collisions on case-insensitive file systems.
#[derive(Default)]
struct Names {
    entries: BTreeSet<String>,
    files: BTreeSet<String>,
    directories: BTreeSet<String>,
}

impl Names {
    fn take(&mut self, path: &[String], is_directory: bool) -> Result<(), Refusal> {
        let lower: Vec<String> = path.iter().map(|part| part.to_lowercase()).collect();
        let whole = lower.join("/");
        if !self.entries.insert(whole.clone()) {
            return Err(Refusal::Twice);
        }
        let above = (1..lower.len()).map(|depth| lower[..depth].join("/"));
        self.directories.extend(above);
        if is_directory {
            self.directories.insert(whole);
        } else {
            self.files.insert(whole);
        }
        match self.files.is_disjoint(&self.directories) {
            true => Ok(()),
            false => Err(Refusal::FileAndDirectory),
        }
    }
}

/// Decompresses a file of at most `limit` bytes. The limit applies to the actual output, not to
/// the declared size.
fn content(
    archive: &mut ZipArchive<Cursor<&[u8]>>,
    index: usize,
    limit: u64,
) -> Result<Vec<u8>, Refusal> {
    let options = ZipReadOptions::new().enforce_header_consistency(true);
    let file = archive
        .by_index_with_options(index, options)
        .map_err(Refusal::Broken)?;
    let mut content = Vec::new();
    let mut limited = file.take(limit + 1);
    limited
        .read_to_end(&mut content)
        .map_err(Refusal::Unreadable)?;
    if content.len() as u64 > limit {
        return Err(Refusal::TooLarge);
    }
    Ok(content)
}

/// Escapes and truncates an untrusted name for display.
fn printable(name: &[u8]) -> String {
    const SHOWN: usize = 80;
    let text = String::from_utf8_lossy(name);
    let mut shown: String = text
        .chars()
        .take(SHOWN)
        .flat_map(|char| match char {
            '`' => vec!['\''],
            char if char.is_ascii_graphic() || char == ' ' || char.is_alphanumeric() => vec![char],
            char => char.escape_unicode().collect(),
        })
        .collect();
    if text.chars().count() > SHOWN {
        shown.push('…');
    }
    shown
}

#[cfg(test)]
#[path = "unpack_tests.rs"]
mod tests;
