//! The package indexes that APT and RPM repositories serve.

use std::fmt::Write as _;
use std::io::Write as _;
use std::sync::Arc;

use super::ARCHITECTURES;
use crate::packages::rpm::version::Evr;
use crate::packages::{Package, Repository};
use crate::web::Url;

/// Returns the index file at `url`, if there is one.
pub(crate) fn page(repositories: &[Repository], url: &Url) -> Option<Vec<u8>> {
    let address = url.path.split('?').next()?;
    if !address.contains("/repodata/") && !address.contains("/Packages") {
        return None;
    }
    repositories.iter().find_map(|repository| {
        let root = Url::parse(&repository.url).filter(|root| root.host == url.host)?;
        let below = address.strip_prefix(root.path.trim_end_matches('/'))?;
        let below = below.strip_prefix('/')?;
        match repository.suite.as_str() {
            "" => of_rpm(below, &repository.packages),
            suite => of_apt(below, suite, repository),
        }
    })
}

fn of_apt(path: &str, suite: &str, repository: &Repository) -> Option<Vec<u8>> {
    let directory = format!("dists/{suite}/{}/binary-", repository.component);
    let (architecture, name) = path.strip_prefix(&directory)?.split_once('/')?;
    if !ARCHITECTURES.contains(&architecture) {
        return None;
    }
    let mut text = String::new();
    for package in repository.packages.iter() {
        let Package { name, version, .. } = &**package;
        let _ = writeln!(
            text,
            "Package: {name}\nArchitecture: {architecture}\nVersion: {version}\nPriority: optional\n\
             Section: {}\nInstalled-Size: {}\nSize: {}\nDescription: {}\n",
            package.section,
            package.installed_size / 1024,
            package.size,
            package.summary,
        );
    }
    match name {
        "Packages" => Some(text.into_bytes()),
        "Packages.gz" => compressed(&text),
        _ => None,
    }
}

/// Returns RPM repository metadata in the format of `createrepo_c`.
fn of_rpm(path: &str, packages: &[Arc<Package>]) -> Option<Vec<u8>> {
    match path {
        "repodata/repomd.xml" => Some(
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<repomd \
             xmlns=\"http://linux.duke.edu/metadata/repo\" \
             xmlns:rpm=\"http://linux.duke.edu/metadata/rpm\">\n  <revision>1700000000</revision>\n  \
             <data type=\"filelists\">\n    <location href=\"repodata/filelists.xml.gz\"/>\n  </data>\n  \
             <data type=\"primary\">\n    <location href=\"repodata/primary.xml.gz\"/>\n  </data>\n\
             </repomd>\n"
                .into(),
        ),
        "repodata/primary.xml.gz" => {
            let mut text = format!(
                "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<metadata \
                 xmlns=\"http://linux.duke.edu/metadata/common\" \
                 xmlns:rpm=\"http://linux.duke.edu/metadata/rpm\" packages=\"{}\">\n",
                packages.len()
            );
            for package in packages {
                let evr = Evr::parse(&package.version);
                let _ = writeln!(
                    text,
                    "<package type=\"rpm\">\n  <name>{}</name>\n  <arch>{}</arch>\n  <version \
                     epoch=\"{}\" ver=\"{}\" rel=\"{}\"/>\n  <summary>{}</summary>\n</package>",
                    package.name,
                    package.architecture,
                    evr.epoch,
                    evr.version,
                    evr.release.unwrap_or_default(),
                    package.summary,
                );
            }
            compressed(&(text + "</metadata>\n"))
        }
        _ => None,
    }
}

fn compressed(text: &str) -> Option<Vec<u8>> {
    let mut writer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    writer.write_all(text.as_bytes()).ok()?;
    writer.finish().ok()
}
