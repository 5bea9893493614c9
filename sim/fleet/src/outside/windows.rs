//! The vendor's downloads for Windows.

use std::collections::BTreeMap;

use super::versions_of;
use crate::handle::Fleet;
use crate::web::Url;
use crate::windows::INSTALLER;

/// The site that serves the installer.
const SITE: &str = "get.mirantis.com";

impl Fleet {
    /// Adds the installer, and a channel's Windows packages under the URL `base` (`repoURL`).
    pub(super) fn add_windows_packages(&self, base: &str, channel: &str) {
        let Some(parsed) = Url::parse(base.trim_end_matches('/')) else {
            return;
        };
        let (engine, containerd) = versions_of(channel);
        let path = parsed.path.trim_end_matches('/');
        let directory = format!("{path}/win/static/{}/x86_64", channel.to_lowercase());
        let index = format!("[\"docker-{engine}.zip\", \"containerd-{containerd}.zip\"]\n");
        let mut pages = BTreeMap::from([(format!("{directory}/index.json"), index)]);
        for (name, version) in [("docker", engine.as_str()), ("containerd", containerd)] {
            let package = format!("{directory}/{name}-{version}.zip");
            pages.insert(package, format!("{name} {version}\n"));
        }
        self.add_site(&parsed.host, pages);
        let installer = ("/install.ps1".to_owned(), INSTALLER.to_owned());
        self.add_site(SITE, BTreeMap::from([installer]));
    }
}
