//! The file format of `launchpad bundle`: packages and images for a site without internet access.
//!
//! A bundle is an uncompressed tar file. It contains the archives as received from the hosts,
//! followed by a manifest with their sizes and hashes. It is written in one pass, and verified
//! completely before any host is changed.

use std::fmt;
use std::fs::File;
use std::io::{self, Read, SeekFrom};
use std::path::{Path, PathBuf};

use config::Role;
use rig::transfer::Part;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use tokio::io::{AsyncSeekExt as _, AsyncWriteExt as _};

use crate::archive::compression::Compression;
use crate::archive::images::{ImageFile, contents_of};
use crate::archive::members;

const MANIFEST: &str = "launchpad-bundle.json";

/// The current format version. Bundles in a newer format are rejected.
const FORMAT: u32 = 1;

/// Maximum size of the manifest in bytes. A manifest for ten operating systems is about 3 KB.
const MAX_MANIFEST_BYTES: u64 = 1 << 20;

const MAX_ARCHIVES: usize = 100;

const IMAGES_DIR: &str = "images/";

const WINDOWS_IMAGES_DIR: &str = "windows-images/";

/// The tar block size.
const BLOCK: u64 = 512;

#[derive(Debug, Serialize, Deserialize)]
struct Manifest {
    format: u32,
    contents: Vec<Content>,
}

/// The manifest entry of one archive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Content {
    /// The path in the tar file.
    pub file: String,
    pub size: u64,
    /// Hex-encoded.
    pub sha256: String,
    #[serde(flatten)]
    pub supply: ArchiveKind,
}

/// Describes the contents of an archive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
pub enum ArchiveKind {
    /// The engine packages and all their dependencies.
    Packages {
        /// The system that the packages are built for (`ubuntu-jammy-amd64`).
        system: String,
        /// The OS name of the host that collected the packages.
        name: String,
        channel: String,
        /// The newest engine version in the channel.
        engine: Option<String>,
    },
    /// Images in the format of `docker save`.
    Images {
        /// `mke` or `msr`.
        product: String,
        version: String,
        /// The architecture as printed by `uname -m`, or a Windows release.
        machine: String,
    },
}

impl ArchiveKind {
    fn file(&self) -> String {
        match self {
            Self::Packages { system, .. } => format!("packages/{system}.tar"),
            Self::Images {
                product,
                version,
                machine,
            } => match machine.strip_prefix("Windows Server ") {
                Some(release) => format!("{WINDOWS_IMAGES_DIR}{product}-{version}-{release}.tar"),
                None => format!("{IMAGES_DIR}{product}-{version}.tar"),
            },
        }
    }
}

impl fmt::Display for ArchiveKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Packages {
                name,
                channel,
                engine,
                ..
            } => match engine {
                Some(engine) => write!(f, "packages of MCR {engine} for {name}"),
                None => write!(f, "packages of MCR (`{channel}`) for {name}"),
            },
            Self::Images {
                product,
                version,
                machine,
            } => {
                let product = product.to_uppercase();
                write!(f, "images of {product} {version} for {machine}")
            }
        }
    }
}

fn header(name: &str, size: u64) -> io::Result<tar::Header> {
    let mut header = tar::Header::new_gnu();
    header.set_path(name)?;
    header.set_size(size);
    header.set_mode(0o644);
    header.set_cksum();
    Ok(header)
}

pub struct BundleWriter {
    file: tokio::fs::File,
    /// The offset of the next member.
    end: u64,
    /// Bytes written to the current member.
    size: u64,
    sum: Sha256,
    contents: Vec<Content>,
}

impl fmt::Debug for BundleWriter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BundleWriter")
            .field("contents", &self.contents)
            .finish_non_exhaustive()
    }
}

impl BundleWriter {
    /// `file` must be empty.
    pub fn new(file: File) -> Self {
        Self {
            file: file.into(),
            end: 0,
            size: 0,
            sum: Sha256::new(),
            contents: Vec::new(),
        }
    }

    /// Starts a new archive, discarding the previous archive if it is unfinished.
    pub async fn begin(&mut self) -> io::Result<()> {
        (self.size, self.sum) = (0, Sha256::new());
        // Leave room for the header, which is written once the size is known.
        let start = SeekFrom::Start(self.end + BLOCK);
        self.file.seek(start).await.map(drop)
    }

    pub async fn write(&mut self, piece: &[u8]) -> io::Result<()> {
        self.sum.update(piece);
        self.size += piece.len() as u64;
        self.file.write_all(piece).await
    }

    /// Returns what the current archive of images lacks, if anything. The file must be readable.
    pub async fn missing_part(&mut self) -> io::Result<Option<String>> {
        let (start, size) = (self.end + BLOCK, self.size);
        self.file.seek(SeekFrom::Start(start)).await?;
        // The clone shares its position with the file.
        let file = self.file.try_clone().await?.into_std().await;
        let read = move || contents_of(io::BufReader::with_capacity(1 << 20, file).take(size));
        let contents = tokio::task::spawn_blocking(read).await??;
        self.file.seek(SeekFrom::Start(start + size)).await?;
        Ok(match contents {
            Some(contents) => contents.missing_layer,
            None => Some("manifest.json".to_owned()),
        })
    }

    /// Finishes the current archive, and adds it to the manifest.
    pub async fn end(&mut self, supply: ArchiveKind) -> io::Result<()> {
        let file = supply.file();
        let sum = std::mem::take(&mut self.sum);
        self.close(&file).await?;
        self.contents.push(Content {
            file,
            size: self.size,
            sha256: hex::encode(sum.finalize()),
            supply,
        });
        Ok(())
    }

    /// Pads the last block, and writes the header of the member.
    async fn close(&mut self, name: &str) -> io::Result<()> {
        let blocks = self.size.div_ceil(BLOCK);
        let padding = vec![0; (blocks * BLOCK - self.size) as usize];
        self.file.write_all(&padding).await?;
        self.file.seek(SeekFrom::Start(self.end)).await?;
        let header = header(name, self.size)?;
        self.file.write_all(header.as_bytes()).await?;
        self.end += (1 + blocks) * BLOCK;
        Ok(())
    }

    /// Writes the manifest and the tar trailer. Returns the manifest entries.
    pub async fn finish(&mut self) -> io::Result<Vec<Content>> {
        let manifest = Manifest {
            format: FORMAT,
            contents: self.contents.clone(),
        };
        let text = serde_json::to_vec_pretty(&manifest)?;
        self.begin().await?;
        self.write(&text).await?;
        self.close(MANIFEST).await?;
        self.file.set_len(self.end).await?;
        self.file.seek(SeekFrom::Start(self.end)).await?;
        self.file.write_all(&[0; 2 * BLOCK as usize]).await?;
        self.file.sync_all().await?;
        Ok(manifest.contents)
    }
}

#[derive(Debug, thiserror::Error)]
pub enum BundleError {
    /// The file is unreadable or truncated.
    #[error("cannot read the bundle `{}`", path.display())]
    Read {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error("`{}` is not a complete bundle: it has no `{MANIFEST}`", .0.display())]
    NoManifest(PathBuf),
    #[error("the manifest of the bundle `{}` cannot be read", path.display())]
    Manifest {
        path: PathBuf,
        #[source]
        source: serde_json::Error,
    },
    #[error("the bundle `{}` was written by a newer launchpad", .0.display())]
    Newer(PathBuf),
    /// The format version is invalid, or the manifest has too many entries.
    #[error("the bundle `{}` has a format that this version of launchpad does not \
         support", .0.display())]
    Format(PathBuf),
    /// An archive does not match its manifest entry.
    #[error("the bundle `{}` is damaged: `{file}` in it has changed", path.display())]
    Damaged { path: PathBuf, file: String },
}

/// A member of the tar file, before it is compared with the manifest.
struct Member {
    file: String,
    start: u64,
    size: u64,
    sha256: String,
    images: Option<ImageFile>,
}

/// A verified bundle.
#[derive(Debug)]
pub struct OfflineBundle {
    path: PathBuf,
    contents: Vec<(Content, Part, Option<ImageFile>)>,
}

impl OfflineBundle {
    /// Reads the whole bundle, and verifies every archive against the manifest.
    pub fn open(path: &Path) -> Result<Self, BundleError> {
        let (members, manifest) = members(path).map_err(|source| BundleError::Read {
            path: path.to_owned(),
            source,
        })?;
        let manifest = manifest.ok_or_else(|| BundleError::NoManifest(path.to_owned()))?;
        // A newer format may lack any field.
        let format = serde_json::from_slice::<serde_json::Value>(&manifest).unwrap_or_default();
        if format["format"].as_u64() > Some(FORMAT.into()) {
            return Err(BundleError::Newer(path.to_owned()));
        }
        let manifest: Manifest =
            serde_json::from_slice(&manifest).map_err(|source| BundleError::Manifest {
                path: path.to_owned(),
                source,
            })?;
        if manifest.format != FORMAT || manifest.contents.len() > MAX_ARCHIVES {
            return Err(BundleError::Format(path.to_owned()));
        }
        let mut contents = Vec::new();
        for content in manifest.contents {
            let mut found = members.iter();
            let found = found.find(|member| {
                (&member.file, member.size, &member.sha256)
                    == (&content.file, content.size, &content.sha256)
            });
            let Some(member) = found else {
                return Err(BundleError::Damaged {
                    path: path.to_owned(),
                    file: content.file.escape_debug().to_string(),
                });
            };
            let part = Part {
                path: path.to_owned(),
                start: member.start,
                size: member.size,
            };
            contents.push((content, part, member.images.clone()));
        }
        let path = path.to_owned();
        Ok(Self { path, contents })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn supplies(&self) -> impl Iterator<Item = &ArchiveKind> {
        self.contents.iter().map(|(content, ..)| &content.supply)
    }

    /// Returns the package archive for a system and a channel, with its engine version.
    pub fn packages(&self, of: &str, from: &str) -> Option<(&Part, Option<&str>)> {
        self.contents
            .iter()
            .find_map(|(content, part, _)| match &content.supply {
                ArchiveKind::Packages {
                    system,
                    channel,
                    engine,
                    ..
                } if system == of && channel == from => Some((part, engine.as_deref())),
                ArchiveKind::Packages { .. } | ArchiveKind::Images { .. } => None,
            })
    }

    /// Returns whether the bundle contains images for the given product, version and machine type.
    pub fn has_images(&self, of: &str, wanted: &str, on: &str) -> bool {
        self.supplies().any(|supply| match supply {
            ArchiveKind::Images {
                product,
                version,
                machine,
            } => product == of && version == wanted && machine == on,
            ArchiveKind::Packages { .. } => false,
        })
    }

    /// Returns the image archives for a role and machine type. Only MSR hosts get the MSR images.
    pub fn images(&self, role: Role, on: &str) -> impl Iterator<Item = &ImageFile> {
        let is_wanted = move |supply: &ArchiveKind| match supply {
            ArchiveKind::Images {
                product, machine, ..
            } => machine == on && (product == "mke" || role == Role::Msr),
            ArchiveKind::Packages { .. } => false,
        };
        let wanted =
            move |(content, ..): &&(Content, Part, Option<ImageFile>)| is_wanted(&content.supply);
        let contents = self.contents.iter().filter(wanted);
        contents.filter_map(|(_, _, images)| images.as_ref())
    }
}

/// Hashes all members. The manifest is returned separately.
fn members(path: &Path) -> io::Result<(Vec<Member>, Option<Vec<u8>>)> {
    let mut file = File::open(path)?;
    if Compression::detect(&mut file)? != Compression::None {
        return Err(io::Error::other("it is compressed: decompress it first"));
    }
    let (mut members, mut manifest) = (Vec::new(), None);
    members::read(file, |member, entry: &mut dyn Read| {
        let members::Member {
            name: file,
            start,
            size,
        } = member;
        if file == MANIFEST {
            let mut text = Vec::new();
            entry.take(MAX_MANIFEST_BYTES).read_to_end(&mut text)?;
            manifest = Some(text);
            return Ok(());
        }
        if members.len() == MAX_ARCHIVES {
            return Err(io::Error::other("it has too many members"));
        }
        let mut reader = HashingReader {
            source: entry,
            sum: Sha256::new(),
        };
        let has_images = [IMAGES_DIR, WINDOWS_IMAGES_DIR]
            .iter()
            .any(|start| file.starts_with(start));
        let images = match has_images {
            true => contents_of(&mut reader),
            false => members::read(&mut reader, |_, _: &mut dyn Read| Ok(())).map(|()| None),
        };
        let images = match images {
            Err(error) if members::is_refusal(&error) => return Err(error),
            // The hash check reports a damaged archive.
            images => images.ok().flatten(),
        };
        io::copy(&mut reader, &mut io::sink())?;
        let sha256 = hex::encode(reader.sum.finalize());
        let images = images.map(|contents| ImageFile {
            part: Part {
                path: path.to_owned(),
                start,
                size,
            },
            images: contents.images,
            fingerprint: None,
            decompressed_bytes: None,
        });
        members.push(Member {
            file,
            start,
            size,
            sha256,
            images,
        });
        Ok(())
    })?;
    Ok((members, manifest))
}

struct HashingReader<R> {
    source: R,
    sum: Sha256,
}

impl<R: Read> Read for HashingReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.source.read(buffer)?;
        self.sum.update(&buffer[..length]);
        Ok(length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn packages(system: &str) -> ArchiveKind {
        ArchiveKind::Packages {
            system: system.to_owned(),
            name: "Ubuntu 22.04".to_owned(),
            channel: "stable-25.0".to_owned(),
            engine: Some("25.0.14".to_owned()),
        }
    }

    async fn written(path: &Path) {
        let mut writer = BundleWriter::new(File::create(path).unwrap());
        writer.begin().await.unwrap();
        writer.write(&[b'x'; 5000]).await.unwrap();
        // Restart the archive, as after a lost connection.
        for system in ["ubuntu-jammy-amd64", "rocky-9-x86_64"] {
            writer.begin().await.unwrap();
            writer.write(system.as_bytes()).await.unwrap();
            writer.end(packages(system)).await.unwrap();
        }
        writer.finish().await.unwrap();
    }

    #[tokio::test]
    async fn a_bundle_round_trips() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("x.tar");
        written(&path).await;

        let bundle = OfflineBundle::open(&path).unwrap();

        let (part, engine) = bundle.packages("rocky-9-x86_64", "stable-25.0").unwrap();
        let bytes = std::fs::read(&path).unwrap();
        let start = part.start as usize;
        assert_eq!(&bytes[start..start + part.size as usize], b"rocky-9-x86_64");
        assert_eq!(engine, Some("25.0.14"));
        assert!(bundle.packages("rocky-9-x86_64", "stable-29.2").is_none());
    }

    fn images(machine: &str) -> ArchiveKind {
        ArchiveKind::Images {
            product: "mke".to_owned(),
            version: "3.8.8".to_owned(),
            machine: machine.to_owned(),
        }
    }

    /// Builds an archive with one image.
    fn saved(id: &str) -> Vec<u8> {
        with_layers(id, "[]")
    }

    fn with_layers(id: &str, layers: &str) -> Vec<u8> {
        let list = format!(r#"[{{"Config":"{id}.json","RepoTags":null,"Layers":{layers}}}]"#);
        let mut archive = tar::Builder::new(Vec::new());
        let mut header = header("manifest.json", list.len() as u64).unwrap();
        archive
            .append_data(&mut header, "manifest.json", list.as_bytes())
            .unwrap();
        archive.into_inner().unwrap()
    }

    #[tokio::test]
    async fn detects_an_archive_without_a_layer() {
        let mut writer = BundleWriter::new(tempfile::tempfile().unwrap());
        for (layers, missing) in [("[]", None), (r#"["x"]"#, Some("x"))] {
            writer.begin().await.unwrap();
            writer.write(&with_layers("a", layers)).await.unwrap();

            let found = writer.missing_part().await.unwrap();

            assert_eq!(found.as_deref(), missing);
            writer.end(images("x86_64")).await.unwrap();
        }
    }

    #[tokio::test]
    async fn selects_images_by_machine_type() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("x.tar");
        let machines = ["x86_64", "Windows Server 2019", "Windows Server 2022"];
        let mut writer = BundleWriter::new(File::create(&path).unwrap());
        for machine in machines {
            writer.begin().await.unwrap();
            writer.write(&saved(machine)).await.unwrap();
            writer.end(images(machine)).await.unwrap();
        }
        writer.finish().await.unwrap();

        let bundle = OfflineBundle::open(&path).unwrap();

        for machine in machines {
            let found = bundle.images(Role::Worker, machine);
            let ids: Vec<&str> = found.map(|file| file.images[0].id.as_str()).collect();
            assert_eq!(ids, [machine]);
        }
    }

    #[test]
    fn manifest_format_is_backward_compatible() {
        let released = r#"{"format":1,"contents":[
            {"file":"packages/ubuntu-jammy-amd64.tar","size":1,"sha256":"a","kind":"packages",
             "system":"ubuntu-jammy-amd64","name":"Ubuntu 22.04","channel":"stable-25.0","engine":"25.0.14"},
            {"file":"images/mke-3.8.8.tar","size":2,"sha256":"b","kind":"images",
             "product":"mke","version":"3.8.8","machine":"x86_64"}]}"#;
        let released: serde_json::Value = serde_json::from_str(released).unwrap();

        let manifest: Manifest = serde_json::from_value(released.clone()).unwrap();

        let supplies: Vec<&ArchiveKind> = manifest.contents.iter().map(|one| &one.supply).collect();
        assert_eq!(
            supplies,
            [&packages("ubuntu-jammy-amd64"), &images("x86_64")]
        );
        assert_eq!(serde_json::to_value(&manifest).unwrap(), released);
    }

    #[tokio::test]
    async fn rejects_a_modified_or_truncated_bundle() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("x.tar");
        written(&path).await;
        let whole = std::fs::read(&path).unwrap();
        let mut changed = whole.clone();
        changed[512] = b'!';

        for (bytes, told) in [
            (
                &changed[..],
                "`packages/ubuntu-jammy-amd64.tar` in it has changed",
            ),
            (&whole[..1024], "no `launchpad-bundle.json`"),
            (&whole[..600], "cannot read the bundle"),
            (b"", "no `launchpad-bundle.json`"),
        ] {
            std::fs::write(&path, bytes).unwrap();

            let error = OfflineBundle::open(&path).unwrap_err().to_string();

            assert!(error.contains(told), "{told}: {error}");
        }
    }
}
