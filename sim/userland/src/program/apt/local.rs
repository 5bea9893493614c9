//! Local packages: `.deb` files, and flat repositories with an index as written by `dpkg-scanpackages`.

use std::sync::Arc;

use fleet::files::Credentials;
use fleet::packages::{Index, Package, Relation};
use sha2::Sha256;

use crate::program::{Invocation, digest, dpkg};

/// The magic bytes of a `.deb` file. In the simulation, only the control fields follow them.
const MAGIC: &str = "!<arch>\n";

/// Returns the control fields, or `None` if `text` is not a `.deb` file.
pub(crate) fn fields(text: &str) -> Option<&str> {
    text.strip_prefix(MAGIC)
}

const CACHE: &str = "/var/cache/apt/archives";

fn file_of(package: &Package) -> String {
    let version = package.version.replace(':', "%3a");
    format!("{}_{version}_{}.deb", package.name, package.architecture)
}

/// Returns whether [`keep`] has written a package, so that it needs no download.
pub(super) fn is_kept(invocation: &Invocation, directory: Option<&str>, package: &Package) -> bool {
    let path = format!("{}/{}", directory.unwrap_or(CACHE), file_of(package));
    invocation.host(|host| host.files.exists(&path))
}

/// Writes the packages' `.deb` files to `directory`, by default apt's cache.
pub(super) fn keep(invocation: &Invocation, directory: Option<&str>, packages: &[Arc<Package>]) {
    let directory = directory.unwrap_or(CACHE);
    let (root, now) = (Credentials::root(), invocation.now());
    for package in packages {
        let name = file_of(package);
        let text = format!("{MAGIC}{}", dpkg::stanza(package, None));
        // Ignore errors: a full disk is reported by the installation.
        let _ = invocation.host(|host| {
            host.files
                .make_dirs(&format!("{directory}/partial"), 0o700, &root, now)?;
            host.files
                .write(&format!("{directory}/lock"), "", 0o640, &root, now)?;
            let path = format!("{directory}/{name}");
            host.files.write(&path, text.as_str(), 0o644, &root, now)
        });
    }
}

/// A stanza of a `Packages` index.
struct Entry<'t>(&'t str);

impl<'t> Entry<'t> {
    fn field(&self, name: &str) -> Option<&'t str> {
        let mut fields = self.0.lines().filter_map(|line| line.split_once(": "));
        let found = fields.find(|(key, _)| *key == name);
        found.map(|(_, value)| value.trim())
    }

    /// Builds the package. Its contents come from the repository that publishes the same version, if any.
    fn package(&self, invocation: &Invocation) -> Option<Arc<Package>> {
        let (name, version) = (self.field("Package")?, self.field("Version")?);
        let architecture = self.field("Architecture")?;
        let published = invocation.world(|world| {
            let mut all = world.repositories.iter().flat_map(|one| &*one.packages);
            let found = all.find(|one| one.name == name && one.version == version);
            found.map(|package| (**package).clone())
        });
        let package = published.unwrap_or_else(|| Package::base(name, version, architecture));
        let choices = self.field("Depends").unwrap_or_default().split(", ");
        let choices = choices.filter(|choice| !choice.is_empty());
        let depends = choices.map(|choice| choice.split(" | ").map(Relation::parse).collect());
        Some(Arc::new(Package {
            architecture: architecture.to_owned(),
            depends: depends.collect(),
            ..package
        }))
    }
}

fn entries(text: &str) -> impl Iterator<Item = Entry<'_>> {
    let stanzas = text.split("\n\n").filter(|text| !text.trim().is_empty());
    stanzas.map(Entry)
}

/// Reads the `Packages` index of a flat repository.
pub(super) fn index(
    invocation: &Invocation,
    url: &str,
    suite: &str,
    directory: &str,
) -> Option<Index> {
    let text = invocation.host(|host| host.files.text(&format!("{directory}/Packages")))?;
    let packages = entries(&text).filter_map(|entry| entry.package(invocation));
    Some(Index {
        url: url.to_owned(),
        suite: suite.to_owned(),
        component: String::new(),
        packages: Arc::new(packages.collect()),
    })
}

/// Verifies the size and checksum of a `.deb` file against the index in `directory`.
///
/// # Errors
///
/// Returns apt's message if the file is missing or cannot be verified.
pub(super) fn check(
    invocation: &Invocation,
    directory: &str,
    package: &Package,
) -> Result<(), String> {
    let text = invocation.host(|host| host.files.text(&format!("{directory}/Packages")));
    let text = text.unwrap_or_default();
    let is_it = |entry: &Entry<'_>| {
        entry.field("Package") == Some(&package.name)
            && entry.field("Version") == Some(&package.version)
    };
    let entry = entries(&text).find(is_it);
    let field = |name| entry.as_ref().and_then(|entry| entry.field(name));
    let path = format!("{directory}/{}", field("Filename").unwrap_or_default());
    let content = invocation.host(|host| host.files.read(&path, &Credentials::root()));
    let content = content.map_err(|errno| format!("File not found - {path} (2: {errno})"))?;
    let size = content.size().to_string();
    match field("Size") {
        Some(wanted) if wanted != size => {
            return Err(format!("File has unexpected size ({size} != {wanted})."));
        }
        _ => {}
    }
    match field("SHA256") {
        Some(sum) if sum == digest::of::<Sha256>(&content) => Ok(()),
        Some(_) => Err("Hash Sum mismatch".to_owned()),
        None => {
            Err("Insufficient information available to perform this download securely".to_owned())
        }
    }
}
