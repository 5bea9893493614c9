//! The file of `launchpad bundle`: packages and images for a site without internet.
//!
//! It is a plain tar: archives as hosts have sent them, and a manifest with their sizes and hashes as the last
//! member. It is written from its beginning to its end, and read whole before anything is changed.

use std::fmt;
use std::fs::File;
use std::io::{self, Read, SeekFrom};
use std::path::{Path, PathBuf};

use config::Role;
use rig::transfer::Part;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use tokio::io::{AsyncSeekExt as _, AsyncWriteExt as _};

use crate::archive::images::{ImageFile, images_in};

/// The name of the manifest.
const MANIFEST: &str = "launchpad-bundle.json";

/// The format that this version writes; it reads no newer one.
const FORMAT: u32 = 1;

/// How many bytes a manifest may have; one of ten systems has some 3 KB.
const LARGEST_MANIFEST: u64 = 1 << 20;

/// How many archives a bundle may have.
const MOST_CONTENTS: usize = 100;

/// Where images are.
const IMAGES: &str = "images/";

/// Where images for Windows are. Versions of launchpad without them load all of `images/` on Linux.
const WINDOWS_IMAGES: &str = "windows-images/";

/// The size of a block of tar.
const BLOCK: u64 = 512;

/// What a bundle says of itself.
#[derive(Debug, Serialize, Deserialize)]
struct Manifest {
    format: u32,
    contents: Vec<Content>,
}

/// An archive in a bundle.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Content {
    /// The name of the member.
    pub file: String,
    /// How many bytes it has.
    pub size: u64,
    /// SHA-256, in hexadecimal digits.
    pub sha256: String,
    /// What it holds.
    #[serde(flatten)]
    pub supply: Supply,
}

/// What an archive in a bundle holds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
pub enum Supply {
    /// Packages of the engine, with all that they need.
    Packages {
        /// The systems that can install them (`ubuntu-jammy-amd64`).
        system: String,
        /// The name of the system on the host that has collected them.
        name: String,
        /// The channel of the engine.
        channel: String,
        /// The newest version of the engine there.
        engine: Option<String>,
    },
    /// Images, as `docker save` writes them.
    Images {
        /// `mke` or `msr`.
        product: String,
        /// The version of the product.
        version: String,
        /// What they run on: a processor as `uname -m` names it, or a release of Windows.
        machine: String,
    },
}

impl Supply {
    fn file(&self) -> String {
        match self {
            Self::Packages { system, .. } => format!("packages/{system}.tar"),
            Self::Images {
                product,
                version,
                machine,
            } => match machine.strip_prefix("Windows Server ") {
                Some(release) => format!("{WINDOWS_IMAGES}{product}-{version}-{release}.tar"),
                None => format!("{IMAGES}{product}-{version}.tar"),
            },
        }
    }
}

impl fmt::Display for Supply {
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

/// A bundle that is being written.
pub struct BundleWriter {
    file: tokio::fs::File,
    /// Where the next member begins.
    end: u64,
    /// How many bytes the member has that is being written.
    size: u64,
    sum: Sha256,
    contents: Vec<Content>,
}

impl fmt::Debug for BundleWriter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Draft")
            .field("contents", &self.contents)
            .finish_non_exhaustive()
    }
}

impl BundleWriter {
    /// Begins a bundle in an empty file.
    pub fn new(file: File) -> Self {
        Self {
            file: file.into(),
            end: 0,
            size: 0,
            sum: Sha256::new(),
            contents: Vec::new(),
        }
    }

    /// Begins an archive. One that was begun before and has not ended is forgotten.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be written.
    pub async fn begin(&mut self) -> io::Result<()> {
        (self.size, self.sum) = (0, Sha256::new());
        // Its header comes when its size is known.
        let start = SeekFrom::Start(self.end + BLOCK);
        self.file.seek(start).await.map(drop)
    }

    /// Appends bytes to the archive.
    ///
    /// # Errors
    ///
    /// Fails if they cannot be written.
    pub async fn write(&mut self, piece: &[u8]) -> io::Result<()> {
        self.sum.update(piece);
        self.size += piece.len() as u64;
        self.file.write_all(piece).await
    }

    /// Ends the archive.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be written.
    pub async fn end(&mut self, supply: Supply) -> io::Result<()> {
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

    /// Fills the last block, and writes the header in front.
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

    /// Ends the bundle, and returns what is in it.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be written.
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

/// Why a bundle cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum BundleError {
    /// It cannot be read, or ends too early.
    #[error("cannot read the bundle `{}`", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// It has no manifest.
    #[error("`{}` is not a complete bundle: it has no `{MANIFEST}`", .0.display())]
    NoManifest(PathBuf),
    /// The manifest makes no sense.
    #[error("the manifest of the bundle `{}` cannot be read", path.display())]
    Manifest {
        /// The file.
        path: PathBuf,
        /// The cause.
        #[source]
        source: serde_json::Error,
    },
    /// It is of a newer version of launchpad, or larger than any is.
    #[error("the bundle `{}` has a format that this version of launchpad does not know", .0.display())]
    Format(PathBuf),
    /// An archive in it has changed.
    #[error("the bundle `{}` is damaged: `{file}` in it has changed", path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// The archive.
        file: String,
    },
}

/// A member as it was found.
struct Member {
    file: String,
    start: u64,
    size: u64,
    sha256: String,
    images: Option<ImageFile>,
}

/// A bundle that was verified.
#[derive(Debug)]
pub struct OfflineBundle {
    path: PathBuf,
    contents: Vec<(Content, Part, Option<ImageFile>)>,
}

impl OfflineBundle {
    /// Reads a bundle to its end, and verifies everything in it.
    ///
    /// # Errors
    ///
    /// Fails if it is not as it was written.
    pub fn open(path: &Path) -> Result<Self, BundleError> {
        let (members, manifest) = members(path).map_err(|source| BundleError::Read {
            path: path.to_owned(),
            source,
        })?;
        let manifest = manifest.ok_or_else(|| BundleError::NoManifest(path.to_owned()))?;
        let manifest: Manifest =
            serde_json::from_slice(&manifest).map_err(|source| BundleError::Manifest {
                path: path.to_owned(),
                source,
            })?;
        if manifest.format != FORMAT || manifest.contents.len() > MOST_CONTENTS {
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
                    file: content.file,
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

    /// Returns its file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns what is in it.
    pub fn supplies(&self) -> impl Iterator<Item = &Supply> {
        self.contents.iter().map(|(content, ..)| &content.supply)
    }

    /// Returns the packages of a channel for a system, and the version of the engine there.
    pub fn packages(&self, of: &str, from: &str) -> Option<(&Part, Option<&str>)> {
        self.contents
            .iter()
            .find_map(|(content, part, _)| match &content.supply {
                Supply::Packages {
                    system,
                    channel,
                    engine,
                    ..
                } if system == of && channel == from => Some((part, engine.as_deref())),
                Supply::Packages { .. } | Supply::Images { .. } => None,
            })
    }

    /// Returns whether it has the images of a version of a product for a machine.
    pub fn has_images(&self, of: &str, wanted: &str, on: &str) -> bool {
        self.supplies().any(|supply| match supply {
            Supply::Images {
                product,
                version,
                machine,
            } => product == of && version == wanted && machine == on,
            Supply::Packages { .. } => false,
        })
    }

    /// Returns the images for hosts with a role, on a machine: only hosts of MSR run MSR.
    pub fn images(&self, role: Role, on: &str) -> impl Iterator<Item = &ImageFile> {
        let is_wanted = move |supply: &Supply| match supply {
            Supply::Images {
                product, machine, ..
            } => machine == on && (product == "mke" || role == Role::Msr),
            Supply::Packages { .. } => false,
        };
        let wanted =
            move |(content, ..): &&(Content, Part, Option<ImageFile>)| is_wanted(&content.supply);
        let contents = self.contents.iter().filter(wanted);
        contents.filter_map(|(_, _, images)| images.as_ref())
    }
}

/// Reads all members, and the manifest among them.
fn members(path: &Path) -> io::Result<(Vec<Member>, Option<Vec<u8>>)> {
    let mut archive = tar::Archive::new(File::open(path)?);
    let (mut members, mut manifest) = (Vec::new(), None);
    for entry in archive.entries()? {
        let mut entry = entry?;
        let file = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let (start, size) = (entry.raw_file_position(), entry.size());
        if file == MANIFEST {
            let mut text = Vec::new();
            entry.take(LARGEST_MANIFEST).read_to_end(&mut text)?;
            manifest = Some(text);
            continue;
        }
        if members.len() == MOST_CONTENTS {
            return Err(io::Error::other("it has too many members"));
        }
        let mut summed = Summed {
            source: &mut entry,
            sum: Sha256::new(),
        };
        // What is no archive of images is told by its hash.
        let images = match [IMAGES, WINDOWS_IMAGES]
            .iter()
            .any(|start| file.starts_with(start))
        {
            true => images_in(&mut summed).ok().flatten(),
            false => None,
        };
        io::copy(&mut summed, &mut io::sink())?;
        let sha256 = hex::encode(summed.sum.finalize());
        let images = images.map(|images| ImageFile {
            part: Part {
                path: path.to_owned(),
                start,
                size,
            },
            images,
        });
        members.push(Member {
            file,
            start,
            size,
            sha256,
            images,
        });
    }
    Ok((members, manifest))
}

/// Sums up what is read through it.
struct Summed<R> {
    source: R,
    sum: Sha256,
}

impl<R: Read> Read for Summed<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.source.read(buffer)?;
        self.sum.update(&buffer[..length]);
        Ok(length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn packages(system: &str) -> Supply {
        Supply::Packages {
            system: system.to_owned(),
            name: "Ubuntu 22.04".to_owned(),
            channel: "stable-25.0".to_owned(),
            engine: Some("25.0.14".to_owned()),
        }
    }

    async fn written(path: &Path) {
        let mut draft = BundleWriter::new(File::create(path).unwrap());
        draft.begin().await.unwrap();
        draft.write(&[b'x'; 5000]).await.unwrap();
        // The connection was lost: it begins once more.
        for system in ["ubuntu-jammy-amd64", "rocky-9-x86_64"] {
            draft.begin().await.unwrap();
            draft.write(system.as_bytes()).await.unwrap();
            draft.end(packages(system)).await.unwrap();
        }
        draft.finish().await.unwrap();
    }

    #[tokio::test]
    async fn a_bundle_is_read_as_it_was_written() {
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

    fn images(machine: &str) -> Supply {
        Supply::Images {
            product: "mke".to_owned(),
            version: "3.8.8".to_owned(),
            machine: machine.to_owned(),
        }
    }

    /// An archive with an image that has this id.
    fn saved(id: &str) -> Vec<u8> {
        let list = format!(r#"[{{"Config":"{id}.json","RepoTags":null,"Layers":[]}}]"#);
        let mut archive = tar::Builder::new(Vec::new());
        let mut header = header("manifest.json", list.len() as u64).unwrap();
        archive
            .append_data(&mut header, "manifest.json", list.as_bytes())
            .unwrap();
        archive.into_inner().unwrap()
    }

    #[tokio::test]
    async fn hosts_get_only_images_for_their_machine() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("x.tar");
        let machines = ["x86_64", "Windows Server 2019", "Windows Server 2022"];
        let mut draft = BundleWriter::new(File::create(&path).unwrap());
        for machine in machines {
            draft.begin().await.unwrap();
            draft.write(&saved(machine)).await.unwrap();
            draft.end(images(machine)).await.unwrap();
        }
        let contents = draft.finish().await.unwrap();

        let bundle = OfflineBundle::open(&path).unwrap();

        for machine in machines {
            let found = bundle.images(Role::Worker, machine);
            let ids: Vec<&str> = found.map(|file| file.images[0].id.as_str()).collect();
            assert_eq!(ids, [machine]);
        }
        // Earlier versions of launchpad load all of these into hosts with Linux.
        let files = contents.iter().map(|content| content.file.as_str());
        let on_linux: Vec<&str> = files.filter(|file| file.starts_with("images/")).collect();
        assert_eq!(on_linux, ["images/mke-3.8.8.tar"]);
    }

    #[test]
    fn manifests_keep_the_released_format() {
        let released = r#"{"format":1,"contents":[
            {"file":"packages/ubuntu-jammy-amd64.tar","size":1,"sha256":"a","kind":"packages",
             "system":"ubuntu-jammy-amd64","name":"Ubuntu 22.04","channel":"stable-25.0","engine":"25.0.14"},
            {"file":"images/mke-3.8.8.tar","size":2,"sha256":"b","kind":"images",
             "product":"mke","version":"3.8.8","machine":"x86_64"}]}"#;
        let released: serde_json::Value = serde_json::from_str(released).unwrap();

        let manifest: Manifest = serde_json::from_value(released.clone()).unwrap();

        let supplies: Vec<&Supply> = manifest.contents.iter().map(|one| &one.supply).collect();
        assert_eq!(
            supplies,
            [&packages("ubuntu-jammy-amd64"), &images("x86_64")]
        );
        assert_eq!(serde_json::to_value(&manifest).unwrap(), released);
    }

    #[tokio::test]
    async fn a_bundle_that_has_changed_is_refused() {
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
