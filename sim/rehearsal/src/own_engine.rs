//! Gives simulated hosts what a cluster without a channel needs: a system, and repositories with its engine.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use config::{Config, PackageSource};
use fleet::packages::{DISTRIBUTION_KEY, Repository, Signature};
use fleet::profile::{self, Family, release};
use fleet::web::Url;
use fleet::{Fleet, HostId};

const APT_SOURCES: &str = "/etc/apt/sources.list.d/";

const DNF_SOURCES: &str = "/etc/yum.repos.d/";

/// A Linux system for the hosts that the scenario does not describe.
#[derive(Clone, Copy)]
pub(crate) struct System {
    pub(crate) profile: &'static str,
    pub(crate) title: &'static str,
}

const UBUNTU: System = System {
    profile: profile::DEFAULT,
    title: "Ubuntu 22.04",
};

const DEBIAN: System = System {
    profile: "debian-13",
    title: "Debian 13",
};

const ROCKY: System = System {
    profile: "rocky-9",
    title: "Rocky Linux 9",
};

/// Returns a system that can install the engines of `config`, and of the configuration before it.
pub(crate) fn system(before: Option<&Config>, config: &Config) -> System {
    let both = || before.into_iter().chain([config]);
    let entries = || both().flat_map(packages);
    let has_version_for_dnf = |entry: &String| entry.contains(':') && !entry.contains('=');
    let mut texts = entries().cloned().chain(sources(config, APT_SOURCES));
    if both().any(|config| config.mcr.channel().is_some()) {
        UBUNTU
    } else if entries().any(has_version_for_dnf) || !sources(config, DNF_SOURCES).is_empty() {
        ROCKY
    } else if texts.any(|text| text.contains("ubuntu")) {
        UBUNTU
    } else {
        DEBIAN
    }
}

/// Returns the entries of `spec.mcr.packages`.
pub(crate) fn packages(config: &Config) -> &[String] {
    match &config.mcr.source {
        PackageSource::Packages(entries) => entries,
        PackageSource::Channel(_) | PackageSource::Distribution => &[],
    }
}

/// Publishes `spec.mcr.packages` in the distributions' archives. The repositories in `files` answer, but are empty.
pub(crate) fn publish(config: &Config, fleet: &Fleet) {
    if packages(config).is_empty() {
        return;
    }
    fleet.offer_engine(&Vec::from_iter(packages(config).iter().map(String::as_str)));
    let suites = release::names().filter_map(release::find);
    let suites = Vec::from_iter(suites.map(|one| one.codename).filter(|one| !one.is_empty()));
    for url in urls(config, APT_SOURCES) {
        for suite in &suites {
            add_empty_repository(fleet, &url, suite);
        }
    }
    for url in urls(config, DNF_SOURCES) {
        for major in ["8", "9", "10"] {
            for machine in ["x86_64", "aarch64"] {
                let url = url
                    .replace("$releasever", major)
                    .replace("$basearch", machine);
                add_empty_repository(fleet, &url, "");
            }
        }
    }
}

/// Installs and starts an engine with the version that a real host has reported.
pub(crate) async fn install(fleet: &Fleet, host: HostId, version: &str, config: &Config) {
    let family = fleet.host(host, |host| host.family);
    // The facts do not name the package.
    let is_own = family == Family::Debian
        && (version.contains("+dfsg")
            || packages(config)
                .iter()
                .all(|entry| !entry.starts_with("docker-ce")));
    let name = if is_own { "docker.io" } else { "docker-ce" };
    let (manager, entry) = match family {
        Family::Debian => (
            "apt-get update && apt-get install -y",
            format!("{name}={version}"),
        ),
        Family::El => ("dnf install -y", format!("{name}-{version}")),
        Family::Sles => ("zypper -n install", format!("{name}={version}")),
        Family::Windows => return,
    };
    // New hosts must not get this version.
    let repositories = fleet.world(|world| world.repositories.clone());
    fleet.offer_engine(&[&entry]);
    let entry = rig::shell::show([entry.as_str()]);
    // If this fails, `apply` finds a host without an engine, and reports what it cannot do.
    let script = format!("{manager} {entry} && systemctl enable --now docker");
    fleet.run_script(host, &script).await;
    fleet.world(|world| world.repositories = repositories);
}

/// Returns the contents of the `files` in a directory.
fn sources(config: &Config, directory: &str) -> BTreeSet<String> {
    let files = config.hosts.iter().flat_map(|host| &host.files);
    let files = files.filter(|file| file.dst.starts_with(directory));
    files
        .map(|file| String::from_utf8_lossy(file.content.expose()).into_owned())
        .collect()
}

fn urls(config: &Config, directory: &str) -> BTreeSet<String> {
    let sources = sources(config, directory);
    let words = sources
        .iter()
        .flat_map(|text| text.split(['=', ' ', '\t', '\n']));
    words
        .filter(|word| word.starts_with("http://") || word.starts_with("https://"))
        .map(|url| url.trim_end_matches('/').to_owned())
        .collect()
}

fn add_empty_repository(fleet: &Fleet, url: &str, suite: &str) {
    let Some(parsed) = Url::parse(url) else {
        return;
    };
    fleet.add_site(&parsed.host, BTreeMap::new());
    fleet.world(|world| {
        world.repositories.push(Repository {
            url: url.to_owned(),
            suite: suite.to_owned(),
            component: String::new(),
            // Simulated hosts cannot read a real key, but all of them trust this one.
            key: DISTRIBUTION_KEY.to_owned(),
            signature: Signature::Good,
            packages: Arc::default(),
        });
    });
}
