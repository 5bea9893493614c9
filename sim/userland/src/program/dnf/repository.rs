//! dnf's configuration (main settings, repositories and variables) and its metadata cache.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use fleet::files::{Credentials, Files, Follow};
use fleet::packages::Metadata;
use fleet::packages::rpm::repofile::{self, Section};
use fleet::pattern;
use fleet::web::Url;

use super::args::{Args, CachePolicy, RepoOption};
use super::table::transfer;
use crate::program::rpm::fetch::{self, Failure};
use crate::program::{Invocation, clock, digest};

/// The default directory of `.repo` files.
pub(super) const DIRECTORY: &str = "/etc/yum.repos.d";

/// How long cached metadata stays valid.
const EXPIRY: Duration = Duration::from_secs(48 * 3600);

/// A repository as configured in a `.repo` file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Repo {
    pub(super) id: String,
    pub(super) name: String,
    pub(super) urls: Vec<String>,
    pub(super) keys: Vec<String>,
    pub(super) is_enabled: bool,
    pub(super) checks_keys: bool,
    pub(super) may_be_missing: bool,
    pub(super) proxy: Option<Url>,
    pub(super) excludes: Vec<String>,
    pub(super) priority: u32,
    pub(super) path: String,
}

/// dnf's configuration, with command-line overrides applied.
#[derive(Debug, Clone)]
pub(super) struct Settings {
    pub(super) main: Section,
    pub(super) repos: Vec<Repo>,
    /// The cache directory, if it is not the default.
    pub(super) cache: Option<String>,
    /// Repositories that are named on the command line but not configured.
    pub(super) unknown: Vec<(RepoOption, String)>,
}

impl Settings {
    /// Returns a repository's cache directory, named as in `libdnf/repo/Repo.cpp`.
    pub(super) fn cache_of(&self, id: &str) -> String {
        let cache = self.cache.as_deref().unwrap_or("/var/cache/dnf");
        let repo = self.repos.iter().find(|repo| repo.id == id);
        let url = repo.and_then(|repo| repo.urls.first());
        let url = url.map_or("", String::as_str);
        let sum = digest::of::<sha2::Sha256>(&url.into());
        format!("{cache}/{id}-{}", &sum[..16])
    }

    pub(super) fn enabled(&self) -> impl Iterator<Item = &Repo> {
        self.repos.iter().filter(|repo| repo.is_enabled)
    }
}

/// Reads the configuration files and applies the command-line overrides.
pub(super) fn read(invocation: &Invocation, args: &Args) -> Settings {
    let (files, machine) =
        invocation.host(|host| (host.files.clone(), host.hardware.machine.clone()));
    let variables = variables(invocation, &files, &machine, args);
    let text = files.text("/etc/dnf/dnf.conf");
    let text = text
        .or_else(|| files.text("/etc/yum.conf"))
        .unwrap_or_default();
    let main = repofile::read("/etc/dnf/dnf.conf", &text).unwrap_or_default();
    let main = main.into_iter().find(|section| section.id == "main");
    let mut main = main.unwrap_or_else(|| Section {
        id: "main".to_owned(),
        path: "/etc/dnf/dnf.conf".to_owned(),
        values: Vec::new(),
    });
    let own = args.settings.iter().filter(|(name, _)| !name.contains('.'));
    main.values.extend(own.cloned());
    let mut repos = Vec::new();
    let directory = main.value("reposdir").unwrap_or(DIRECTORY);
    for section in sections(&files, directory) {
        repos.push(repo_of(&section, &main, &variables, args));
    }
    let mut unknown = Vec::new();
    if args
        .repositories
        .iter()
        .any(|(choice, _)| *choice == RepoOption::Only)
    {
        for repo in &mut repos {
            repo.is_enabled = false;
        }
    }
    for (choice, id) in &args.repositories {
        let mut is_known = false;
        for repo in repos.iter_mut().filter(|repo| pattern::fits(id, &repo.id)) {
            is_known = true;
            repo.is_enabled = *choice != RepoOption::Disable;
        }
        if !is_known && id != "*" {
            unknown.push((*choice, id.clone()));
        }
    }
    let named = main.value("cachedir").map(str::to_owned);
    let in_root = args
        .root
        .as_ref()
        .map(|root| format!("{root}/var/cache/dnf"));
    Settings {
        cache: in_root.or(named).filter(|cache| cache != "/var/cache/dnf"),
        main,
        repos,
        unknown,
    }
}

/// Parses all `.repo` files in `directory`, skipping malformed ones.
fn sections(files: &Files, directory: &str) -> Vec<Section> {
    let root = Credentials::root();
    let names = files.list(directory, &root).unwrap_or_default();
    let names = names.iter().filter(|name| name.ends_with(".repo"));
    let read = |name: &String| {
        let path = format!("{directory}/{name}");
        let text = files.text(&path).unwrap_or_default();
        repofile::read(&path, &text).unwrap_or_default()
    };
    names.flat_map(read).collect()
}

fn repo_of(
    section: &Section,
    main: &Section,
    variables: &BTreeMap<String, String>,
    args: &Args,
) -> Repo {
    let mut section = section.clone();
    for (name, value) in &args.settings {
        let Some((id, name)) = name.rsplit_once('.') else {
            continue;
        };
        if pattern::fits(id, &section.id) {
            section.values.push((name.to_owned(), value.clone()));
        }
    }
    let replaced = |name: &str| {
        let value = section.value(name).unwrap_or_default();
        repofile::replace(value, variables)
    };
    let words = |name: &str| {
        let value = replaced(name);
        let words = value.split([' ', ',']).filter(|word| !word.is_empty());
        words.map(str::to_owned).collect::<Vec<String>>()
    };
    let name = match replaced("name") {
        none if none.is_empty() => section.id.clone(),
        name => name,
    };
    let either = |name: &str, default: bool| {
        let of_all = main.bool_or(name, default);
        section.bool_or(name, of_all)
    };
    Repo {
        id: section.id.clone(),
        name,
        urls: words("baseurl"),
        keys: words("gpgkey"),
        is_enabled: section.bool_or("enabled", true),
        checks_keys: either("gpgcheck", false) && args.checks_keys,
        may_be_missing: either("skip_if_unavailable", false),
        proxy: section
            .value("proxy")
            .or_else(|| main.value("proxy"))
            .filter(|proxy| proxy.contains("://"))
            .and_then(Url::parse),
        excludes: [words("excludepkgs"), words("exclude")].concat(),
        priority: section
            .value("priority")
            .and_then(|text| text.parse().ok())
            .unwrap_or(99),
        path: section.path.clone(),
    }
}

/// Returns the variables available in `.repo` files, such as `$basearch`.
fn variables(
    invocation: &Invocation,
    files: &Files,
    machine: &str,
    args: &Args,
) -> BTreeMap<String, String> {
    let mut all = BTreeMap::new();
    let mut set = |name: &str, value: String| all.insert(name.to_owned(), value);
    set("basearch", machine.to_owned());
    set("arch", machine.to_owned());
    if let Some(release) = args.release.clone().or_else(|| release(invocation)) {
        let (major, minor) = release.split_once('.').unwrap_or((&release, ""));
        set("releasever_major", major.to_owned());
        set("releasever_minor", minor.to_owned());
        set("releasever", release);
    }
    let root = Credentials::root();
    for directory in ["/etc/yum/vars", "/etc/dnf/vars"] {
        for name in files.list(directory, &root).unwrap_or_default() {
            let text = files.text(&format!("{directory}/{name}"));
            let line = text.as_deref().and_then(|text| text.lines().next());
            all.insert(name, line.unwrap_or_default().trim().to_owned());
        }
    }
    all
}

/// Returns the `$releasever` that the installed release package provides.
fn release(invocation: &Invocation) -> Option<String> {
    invocation.host(|host| {
        host.packages.installed.values().find_map(|one| {
            let mut provides = one.package.provides.iter();
            let named = |name: &str| {
                let own = provides.clone().find(|provided| provided.name == name);
                own.and_then(|own| own.version.clone())
            };
            let exact = named("system-release(releasever)");
            let found = exact.or_else(|| {
                let found = provides.find(|provided| provided.name == "system-release");
                let version = found.and_then(|own| own.version.clone());
                version.map(|(sign, text)| {
                    let major = text.split(['.', '-']).next().unwrap_or_default();
                    (sign, major.to_owned())
                })
            });
            found.map(|(_, version)| version)
        })
    })
}

/// Loads the metadata of the enabled repositories, from the cache or the network, keyed by repository ID.
///
/// # Errors
///
/// Returns the exit status if a required repository is unavailable.
pub(super) async fn load(
    invocation: &mut Invocation,
    args: &Args,
    settings: &Settings,
    age: CachePolicy,
) -> Result<BTreeMap<String, Metadata>, u8> {
    let known = match settings.cache {
        None => invocation.host(|host| Arc::clone(&host.packages.metadata)),
        Some(_) => Arc::new(kept(invocation, settings)),
    };
    let mut found = BTreeMap::new();
    let mut ignored = Vec::new();
    for repo in settings.enabled() {
        let Some(url) = repo.urls.first() else {
            invocation.complain(&format!(
                "Error: Cannot find a valid baseurl for repo: {}\n",
                repo.id
            ));
            return Err(1);
        };
        let url = url.trim_end_matches('/');
        let now = invocation.now();
        let root = Credentials::root();
        let stat = invocation.host(|host| host.files.stat(&repo.path, Follow::Yes, &root));
        let written = stat.map_or(0, |stat| stat.modified.as_secs());
        let is_good = |one: &&Metadata| {
            // Metadata that is older than its `.repo` file is refreshed.
            let is_old = one.fetched.as_secs() < written;
            let is_young = now.saturating_sub(one.fetched) < EXPIRY && !is_old;
            one.url == url && (args.is_cached || (is_young && age == CachePolicy::Good))
        };
        if let Some(one) = known.get(&repo.id).filter(is_good) {
            found.insert(repo.id.clone(), one.clone());
            continue;
        }
        if args.is_cached {
            let id = &repo.id;
            invocation.complain(&format!(
                "Error: Cache-only enabled but no cache for '{id}'\n"
            ));
            if !repo.may_be_missing {
                return Err(1);
            }
            ignored.push(id.clone());
            continue;
        }
        match one(invocation, args, repo, url).await {
            Some(metadata) => {
                found.insert(repo.id.clone(), metadata);
            }
            None if repo.may_be_missing => ignored.push(repo.id.clone()),
            None => return Err(1),
        }
    }
    if !ignored.is_empty() && !args.is_quiet {
        invocation.complain(&format!("Ignoring repositories: {}\n", ignored.join(", ")));
    }
    let youngest = found.values().map(|one| one.fetched).max();
    let is_root = invocation.credentials.uid == 0;
    let kept = Arc::new(found.clone());
    if settings.cache.is_some() {
        keep(invocation, settings, &kept);
    } else if is_root {
        invocation.host(|host| {
            let mut all = (*host.packages.metadata).clone();
            all.extend((*kept).clone());
            host.packages.metadata = Arc::new(all);
        });
    }
    let age = youngest.map_or(0, |youngest| (invocation.now() - youngest).as_secs());
    // dnf omits this line if the metadata is less than a second old.
    if let Some(youngest) = youngest.filter(|_| age > 0 && !args.is_quiet) {
        let since = clock::plain(youngest.as_secs());
        invocation.print(&format!(
            "Last metadata expiration check: {}:{:02}:{:02} ago on {since}.\n",
            age / 3600,
            age / 60 % 60,
            age % 60
        ));
    }
    Ok(found)
}

/// A repository's index. The real file lists checksums of other files; the simulated one holds the fetch time and URL.
const LIST: &str = "repodata/repomd.xml";

/// Writes metadata to the cache directory given on the command line.
fn keep(invocation: &Invocation, settings: &Settings, found: &BTreeMap<String, Metadata>) {
    let (root, now) = (Credentials::root(), invocation.now());
    for (id, metadata) in found {
        let path = format!("{}/{LIST}", settings.cache_of(id));
        let text = format!("{} {}\n", metadata.fetched.as_secs(), metadata.url);
        let (directory, _) = fleet::files::split(&path);
        // If the write fails, the metadata is downloaded again next time.
        let _ = invocation.host(|host| {
            host.files.make_dirs(directory, 0o755, &root, now)?;
            host.files.write(&path, text.as_str(), 0o644, &root, now)
        });
    }
}

/// Reads the metadata that `keep` cached.
fn kept(invocation: &Invocation, settings: &Settings) -> BTreeMap<String, Metadata> {
    let read = |repo: &Repo| {
        let path = format!("{}/{LIST}", settings.cache_of(&repo.id));
        let text = invocation.host(|host| host.files.text(&path))?;
        let (fetched, url) = text.trim().split_once(' ')?;
        let fetched = Duration::from_secs(fetched.parse().ok()?);
        let metadata = fetch::published(invocation, url)?;
        Some((
            repo.id.clone(),
            Metadata {
                fetched,
                ..metadata
            },
        ))
    };
    settings.enabled().filter_map(read).collect()
}

/// Downloads one repository's metadata. On failure, prints the error and returns `None`.
async fn one(invocation: &mut Invocation, args: &Args, repo: &Repo, url: &str) -> Option<Metadata> {
    let started = invocation.fleet.elapsed();
    let proxy = repo.proxy.as_ref();
    let fetched = match proxy.and_then(|proxy| fetch::proxy_failure(invocation, proxy, url)) {
        Some(failure) => Err(failure),
        None => fetch::metadata(invocation, url).await,
    };
    let time = invocation.fleet.elapsed() - started;
    let size = match &fetched {
        Ok(metadata) => 1200 + 150 * metadata.packages.len() as u64,
        Err(Failure::Status(..)) => 335,
        Err(Failure::Curl(..)) => 0,
    };
    if !args.is_quiet {
        invocation.print(&transfer(&repo.name, size, time));
    }
    let failure = match fetched {
        Ok(metadata) => return Some(metadata),
        Err(failure) => failure,
    };
    let id = &repo.id;
    let address = format!("{url}/repodata/repomd.xml");
    let said = match &failure {
        Failure::Status(status, from) => {
            format!("Status code: {status} for {address} (IP: {from})")
        }
        Failure::Curl(number, words, said) => {
            format!("Curl error ({number}): {words} for {address} [{said}]")
        }
    };
    if !args.is_quiet {
        invocation.complain(&format!(
            "Errors during downloading metadata for repository '{id}':\n  - {said}\n"
        ));
    }
    invocation.complain(&format!(
        "Error: Failed to download metadata for repo '{id}': Cannot download repomd.xml: Cannot \
         download repodata/repomd.xml: All mirrors were tried\n"
    ));
    None
}
