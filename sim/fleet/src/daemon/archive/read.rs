//! Reads image archives that simulated or real engines have saved.
//!
//! The behaviour of an external image is guessed. An image with a known name behaves like the built-in one,
//! an image that starts a shell runs commands, and any other runs until it is stopped. Layer contents are
//! discarded, so real clients cannot pull such an image from a simulated registry.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{ErrorKind, Read as _};
use std::time::Duration;

use flate2::bufread::MultiGzDecoder;
use serde_json::Value as Json;

use super::UNPACKED;
use crate::daemon::pull::is_for_windows;
use crate::date;
use crate::engine::build::major;
use crate::engine::image::{self, Behaviour, Image, Layer, Reference};
use crate::engine::json::syntax;
use crate::engine::registry::known;
use crate::engine::root::System;
use crate::files::{Archive, BadArchive, Content, Member, MemberKind, normalise};
use crate::ids::HostId;
use crate::world::World;

/// The magic bytes and names of compression formats other than gzip.
const COMPRESSED: &[(&[u8], &str)] = &[
    (b"BZh", "bzip2"),
    (b"\xfd7zXZ\0", "xz"),
    (b"\x28\xb5\x2f\xfd", "zstd"),
];

/// The magic bytes of gzip.
const GZIP: &[u8] = b"\x1f\x8b";

/// An image of an archive.
#[derive(Debug)]
pub struct ArchivedImage {
    /// The image.
    pub image: Image,
    /// Its tags, as written in the archive.
    pub tags: Vec<String>,
}

/// Why an archive, or the rest of one, cannot be read.
#[derive(Debug, PartialEq, Eq)]
pub enum LoadError {
    /// An error that the engine reports in its response stream.
    Said(String),
    /// A format that a real engine supports, but the simulation does not.
    NotSimulated(String),
}

impl From<String> for LoadError {
    fn from(text: String) -> Self {
        Self::Said(text)
    }
}

/// An archive reader that behaves like a particular engine.
#[derive(Debug, Clone)]
pub struct Reader {
    /// The major version of the engine.
    pub major: u32,
    /// Whether it runs on Windows.
    pub is_windows: bool,
    /// Where it unpacks archives.
    pub directory: String,
}

/// The members of an archive, by their paths.
struct Members<'a>(BTreeMap<String, &'a Member>);

/// An entry of the list of images.
struct Entry {
    config: String,
    layers: Vec<String>,
    tags: Vec<String>,
}

impl Reader {
    /// Creates a reader for the engine of a host.
    pub fn of(world: &World, host: HostId) -> Self {
        let engine = world.engine(host);
        Self {
            major: major(&engine.version),
            is_windows: world.hosts[host.0].windows.is_some(),
            directory: format!("{}/{UNPACKED}", engine.settings.data_root),
        }
    }

    /// Reads an archive. On an error, also returns the images that were read before it.
    pub fn read(&self, content: Content) -> (Vec<ArchivedImage>, Option<LoadError>) {
        let archive = match self.unpack(content) {
            Ok(archive) => archive,
            Err(problem) => return (Vec::new(), Some(problem)),
        };
        let members = Members::of(&archive);
        let entries = match self.entries(&members) {
            Ok(entries) => entries,
            Err(problem) => return (Vec::new(), Some(problem)),
        };
        let mut images = Vec::new();
        for entry in entries {
            match self.image(&members, entry) {
                Ok(found) => images.push(found),
                Err(problem) => return (images, Some(LoadError::Said(problem))),
            }
        }
        (images, None)
    }

    /// Returns whether the engine uses the containerd image store, which also accepts the OCI layout.
    /// Not simulated: engines that were upgraded to 29 keep their old store.
    fn has_containerd(&self) -> bool {
        self.major >= 29
    }

    fn unpack(&self, content: Content) -> Result<Archive, LoadError> {
        let start = content.slice(0, 8);
        let mut others = COMPRESSED.iter();
        if let Some((_, by)) = others.find(|(magic, _)| start.starts_with(magic)) {
            let what = format!("an archive compressed by {by}");
            return Err(LoadError::NotSimulated(what));
        }
        let read = expanded(content).and_then(|content| {
            Archive::read(&content).map_err(|problem| match problem {
                BadArchive::Header => "archive/tar: invalid tar header".to_owned(),
                BadArchive::HeaderEnd | BadArchive::End => "unexpected EOF".to_owned(),
            })
        });
        // Before version 24, a subprocess unpacks the archive, and the error includes its exit status.
        let read = read.map_err(|what| match self.major {
            ..24 => format!("Error processing tar file(exit status 1): {what}"),
            _ => what,
        });
        Ok(read?)
    }

    /// Returns the list of images. Without a manifest, the classic store tries the layout from before Docker 1.10:
    /// a `json` file in each directory, or at least a `repositories` file.
    fn entries(&self, members: &Members<'_>) -> Result<Vec<Entry>, LoadError> {
        if let Some(text) = members.text("manifest.json") {
            let Json::Array(list) = parsed(&text)? else {
                let text = "invalid manifest, manifest cannot be null (but can be [])";
                return Err(text.to_owned().into());
            };
            return Ok(list.iter().map(Entry::of_docker).collect());
        }
        if self.has_containerd() {
            if members.find("oci-layout").is_none() {
                return Err("unrecognized image format".to_owned().into());
            }
            let missing = || "missing index.json in OCI layout 1.0.0".to_owned();
            let index = members.text("index.json").ok_or_else(missing)?;
            return Ok(members.of_index(&index)?);
        }
        let first = members.0.keys().find_map(|name| name.split_once('/'));
        let path = match first {
            Some((directory, _)) => format!("{directory}/json"),
            None => "repositories".to_owned(),
        };
        if members.0.contains_key(&path) {
            let what = "an archive in the layout before Docker 1.10";
            return Err(LoadError::NotSimulated(what.to_owned()));
        }
        Err(self.missing(&path).into())
    }

    fn missing(&self, path: &str) -> String {
        format!("open {}/{path}: no such file or directory", self.directory)
    }

    fn image(&self, members: &Members<'_>, entry: Entry) -> Result<ArchivedImage, String> {
        let missing = || match self.has_containerd() {
            true => format!("image config \"{}\" not found", entry.config),
            false => self.missing(&entry.config),
        };
        let config = members.find(&entry.config).ok_or_else(missing)?;
        let config = config.content.whole().to_vec();
        let described = parsed(&String::from_utf8_lossy(&config))?;
        let Some(ids) = described["rootfs"]["diff_ids"].as_array() else {
            return Err("invalid image JSON, no RootFS key".to_owned());
        };
        let mut names = entry
            .tags
            .iter()
            .filter_map(|tag| Reference::parse(tag).ok());
        let system = match described["os"].as_str().unwrap_or_default() {
            _ if names.any(|name| is_for_windows(&name)) => "windows",
            "" => "linux",
            system => system,
        };
        let own = if self.is_windows { "windows" } else { "linux" };
        if system != own {
            return Err(format!("cannot load {system} image on {own}"));
        }
        if ids.len() != entry.layers.len() {
            return Err(format!(
                "invalid manifest, layers length mismatch: expected {}, got {}",
                entry.layers.len(),
                ids.len()
            ));
        }
        let mut layers = Vec::new();
        let mut programs = None;
        for (at, (path, id)) in entry.layers.iter().zip(ids).enumerate() {
            let missing = || match self.has_containerd() {
                true => format!("failed to resolve layers: layer \"{path}\" not found"),
                false => self.missing(path),
            };
            let layer = members.find(path).ok_or_else(missing)?;
            let id = id.as_str().unwrap_or_default();
            let files = expanded(layer.content.clone())?;
            check(&files, at, id)?;
            programs = system_in(&files).or(programs);
            layers.push(Layer {
                digest: id.to_owned(),
                text: format!("layer {id}"),
                compressed: layer.content.size(),
                size: files.size(),
            });
        }
        let image = image(config, &described, layers, programs, &entry.tags);
        let tags = entry.tags;
        Ok(ArchivedImage { image, tags })
    }
}

impl Entry {
    /// Reads an entry of `manifest.json`.
    fn of_docker(entry: &Json) -> Self {
        Self {
            config: entry["Config"].as_str().unwrap_or_default().to_owned(),
            layers: texts(&entry["Layers"]),
            tags: texts(&entry["RepoTags"]),
        }
    }
}

impl<'a> Members<'a> {
    fn of(archive: &'a Archive) -> Self {
        let members = archive.members().iter();
        Self(members.map(|one| (plain(&one.name), one)).collect())
    }

    /// Returns the file at a path, following links. Duplicate layers are often links.
    fn find(&self, path: &str) -> Option<&'a Member> {
        let mut path = plain(path);
        for _ in 0..8 {
            let member = *self.0.get(&path)?;
            path = match &member.kind {
                MemberKind::File => return Some(member),
                MemberKind::Directory => return None,
                MemberKind::HardLink(target) => plain(target),
                MemberKind::Link(target) => {
                    let directory = path.rsplit_once('/').map_or("", |(directory, _)| directory);
                    plain(&format!("{directory}/{target}"))
                }
            };
        }
        None
    }

    fn text(&self, path: &str) -> Option<String> {
        let bytes = self.find(path)?.content.whole();
        Some(String::from_utf8_lossy(&bytes).into_owned())
    }

    /// Parses the JSON blob that an OCI descriptor points to.
    fn described(&self, descriptor: &Json) -> Result<Json, String> {
        let missing = || {
            let digest = descriptor["digest"].as_str().unwrap_or_default();
            format!("content digest {digest}: not found")
        };
        parsed(&self.text(&blob(descriptor)).ok_or_else(missing)?)
    }

    /// Returns the images of an OCI index. For a multi-platform image, selects amd64.
    fn of_index(&self, index: &str) -> Result<Vec<Entry>, String> {
        let mut entries: Vec<Entry> = Vec::new();
        for one in parsed(index)?["manifests"].as_array().into_iter().flatten() {
            let mut manifest = self.described(one)?;
            if let Some(several) = manifest["manifests"].as_array() {
                let mut several = several.iter();
                let ours = several.find(|one| one["platform"]["architecture"] == "amd64");
                let Some(ours) = ours else {
                    continue;
                };
                manifest = self.described(ours)?;
            }
            let notes = &one["annotations"];
            let name = notes["io.containerd.image.name"].as_str();
            let name = name.or(notes["org.opencontainers.image.ref.name"].as_str());
            let name = name.map(str::to_owned);
            let config = blob(&manifest["config"]);
            // The index lists an image once per tag.
            if let Some(known) = entries.iter_mut().find(|known| known.config == config) {
                known.tags.extend(name);
                continue;
            }
            let layers = manifest["layers"].as_array().into_iter().flatten();
            entries.push(Entry {
                config,
                layers: layers.map(blob).collect(),
                tags: name.into_iter().collect(),
            });
        }
        Ok(entries)
    }
}

/// Returns the path of the blob that an OCI descriptor points to.
fn blob(descriptor: &Json) -> String {
    let digest = descriptor["digest"].as_str().unwrap_or_default();
    format!("blobs/{}", digest.replacen(':', "/", 1))
}

/// Normalises a path, and strips leading and trailing slashes.
fn plain(path: &str) -> String {
    normalise(path).trim_matches('/').to_owned()
}

fn texts(list: &Json) -> Vec<String> {
    let texts = list.as_array().into_iter().flatten();
    let texts = texts.filter_map(Json::as_str);
    texts.map(str::to_owned).collect()
}

fn parsed(text: &str) -> Result<Json, String> {
    serde_json::from_str(text).map_err(|error| match error.is_eof() {
        // Go uses this message when it decodes a stream instead of a string.
        true => "unexpected EOF".to_owned(),
        false => syntax(text, &error),
    })
}

/// Decompresses gzip data. Returns other data unchanged.
fn expanded(content: Content) -> Result<Content, String> {
    if *content.slice(0, GZIP.len()) != *GZIP {
        return Ok(content);
    }
    let bytes = content.whole();
    let mut reader = MultiGzDecoder::new(&bytes[..]);
    let mut all = Vec::new();
    match reader.read_to_end(&mut all) {
        Ok(_) => Ok(Content::from(all)),
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => Err("unexpected EOF".to_owned()),
        Err(error) if error.to_string().contains("checksum") => {
            Err("gzip: invalid checksum".to_owned())
        }
        // Go reports a slightly different offset, because it reads in different chunks.
        Err(_) => {
            let offset = bytes.len() - reader.get_ref().len();
            Err(format!("flate: corrupt input before offset {offset}"))
        }
    }
}

/// Verifies a layer against its diff id. Skips layers that a fleet has saved: they have a realistic
/// size, but contain only filler.
fn check(files: &Content, at: usize, wanted: &str) -> Result<(), String> {
    let filled = Content::Large { size: 64, seed: 1 };
    if matches!(files, Content::Large { .. }) || files.slice(0, 64) == filled.whole() {
        return Ok(());
    }
    let digest = image::digest(&files.whole());
    if digest == wanted {
        return Ok(());
    }
    Err(format!(
        "invalid diffID for layer {at}: expected \"{wanted}\", got \"{digest}\""
    ))
}

/// Detects the base system from the files in a layer.
fn system_in(files: &Content) -> Option<System> {
    if matches!(files, Content::Large { .. }) {
        return None;
    }
    let (archive, _) = Archive::read_start(files);
    let members = archive.members().iter();
    let names: BTreeSet<String> = members.map(|one| plain(&one.name)).collect();
    let systems = [
        ("etc/alpine-release", System::Alpine),
        ("bin/busybox", System::Busybox),
        ("etc/debian_version", System::Debian),
        ("usr/bin/bash", System::Debian),
        ("bin/bash", System::Debian),
    ];
    let found = systems.iter().find(|(path, _)| names.contains(*path));
    found.map(|(_, system)| *system)
}

fn image(
    config: Vec<u8>,
    described: &Json,
    layers: Vec<Layer>,
    programs: Option<System>,
    tags: &[String],
) -> Image {
    let id = image::digest(&config);
    let names = tags.iter().filter_map(|tag| Reference::parse(tag).ok());
    let like = names.filter_map(|name| known(&name)).next();
    let (behaviour, system) = match like {
        // A built-in image that another fleet has saved.
        Some(like) if like.id == id => return like,
        Some(like) => (Some(like.behaviour), like.system),
        None => (None, None),
    };
    let settings = &described["config"];
    let (entrypoint, command) = (texts(&settings["Entrypoint"]), texts(&settings["Cmd"]));
    let first = entrypoint.first().or(command.first());
    let first = first.and_then(|word| word.rsplit('/').next());
    let is_shell = first.is_some_and(|word| ["sh", "ash", "bash", "dash"].contains(&word));
    let guessed = if is_shell {
        Behaviour::Shell
    } else {
        Behaviour::LongRunning
    };
    let labels = settings["Labels"].as_object().into_iter().flatten();
    let labels =
        labels.filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned())));
    Image {
        id,
        digest: String::new(),
        layers,
        entrypoint,
        command,
        environment: texts(&settings["Env"]),
        labels: labels.collect(),
        created: moment(described["created"].as_str().unwrap_or_default()),
        behaviour: behaviour.unwrap_or(guessed),
        system: programs.or(system),
        health: Default::default(),
        description: Some(config),
    }
    .sealed()
}

/// Parses a creation time, to the second. Defaults to the Unix epoch.
fn moment(text: &str) -> Duration {
    let text = text.split('.').next().unwrap_or(text);
    date::parse(text.trim_end_matches('Z'), Duration::ZERO).unwrap_or_default()
}
