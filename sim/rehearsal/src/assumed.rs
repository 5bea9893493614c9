//! Lists the assumptions of a rehearsal, so that the summary does not imply they were checked.

use config::{Compatibility, Config, Endpoint, Host};
use fleet::scenario::{HostTraits, Scenario};

use super::build::{balanced_names, file_owners, required_paths};
use super::own_engine;

/// Returns the assumptions about a cluster and its environment, as phrases that follow "Not checked:".
/// `before` is the configuration that the cluster was installed with.
pub fn assumed(
    before: Option<&Config>,
    config: &Config,
    compatibility: &Compatibility,
    scenario: &Scenario,
) -> Vec<String> {
    let mut all: Vec<String> = config
        .unknown_releases(compatibility)
        .into_iter()
        .map(|release| format!("{release} exists (unknown to this version of launchpad)"))
        .collect();
    let untried = config
        .incompatibility(compatibility)
        .filter(|incompatibility| !incompatibility.is_refused);
    all.extend(untried.map(|it| format!("these releases work together: {}", it.message)));
    all.extend(systems(
        config,
        scenario,
        System::Linux(own_engine::system(before, config).title),
    ));
    all.extend(systems(config, scenario, System::Windows));
    all.push("hosts reach each other, logins and sudo work, and ports are free".to_owned());
    let (mke, channel) = (config.mke.as_ref(), config.mcr.channel());
    if let Some(mke) = mke.filter(|mke| mke.has_custom_repo()) {
        let registry = mke.image_repo.split('/').next().unwrap_or_default();
        let version = &mke.version;
        all.push(format!(
            "the registry `{registry}` has the images of MKE {version}"
        ));
    }
    if config.msr.is_some() {
        let names = balanced_names(config).into_iter();
        all.extend(names.map(|name| format!("`{name}` points to the managers")));
    }
    if config.hosts.iter().any(|host| host.image_dir.is_some()) {
        all.push("the archives in `imageDir` hold the MKE images".to_owned());
    }
    if config.hosts.iter().flat_map(file_owners).next().is_some() {
        all.push("the users and groups in `files` exist".to_owned());
    }
    if config
        .hosts
        .iter()
        .flat_map(required_paths)
        .next()
        .is_some()
    {
        all.push("the files and programs that drop-ins in `files` name exist".to_owned());
    }
    if let Some(channel) = channel.filter(|channel| channel.repo_url != config::REPO_URL) {
        let channel = &channel.name;
        all.push(format!(
            "the repository in `spec.mcr.repoURL` has packages of the channel `{channel}`"
        ));
    }
    if !own_engine::packages(config).is_empty() {
        all.push(
            "the hosts' repositories offer `spec.mcr.packages`, and those packages provide an engine"
                .to_owned(),
        );
    }
    if channel.is_some_and(config::Channel::has_custom_installer) {
        all.push("the installer in `installURLWindows` works like the vendor's".to_owned());
    }
    let names = config.hosts.iter().flat_map(|host| host.environment.keys());
    let is_proxy = |name: &String| {
        let name = name.to_ascii_lowercase();
        name.ends_with("_proxy") && name != "no_proxy"
    };
    if names.into_iter().any(is_proxy) {
        all.push("the proxies in `environment` reach every site".to_owned());
    }
    if mke.is_some_and(|mke| mke.license.is_some()) {
        all.push("the MKE license is valid".to_owned());
    }
    if channel.is_some_and(|channel| channel.license.is_some()) {
        all.push("the license of the engine is valid".to_owned());
    }
    if let Some(cloud) = mke.and_then(|mke| mke.cloud.as_ref()) {
        let provider = &cloud.provider;
        all.push(format!(
            "MKE can use the cloud `{provider}` as it is configured"
        ));
    }
    all.iter().map(|one| format!("whether {one}")).collect()
}

/// The default operating system of hosts that the scenario does not describe.
#[derive(Clone, Copy, PartialEq, Eq)]
enum System {
    /// With its name.
    Linux(&'static str),
    /// Hosts that use WinRM.
    Windows,
}

/// Describes the operating system assumed for hosts that the scenario does not cover.
fn systems(config: &Config, scenario: &Scenario, system: System) -> Option<String> {
    let is_described = |host: &Host| {
        let name = host.name.as_deref().unwrap_or(host.address());
        let traits = scenario.traits_of(&[host.address(), name]);
        traits.is_some_and(|traits: &HostTraits| traits.os.is_some())
    };
    let is_of_system = |host: &&Host| {
        let is_windows = matches!(host.connection, Endpoint::WinRm(_));
        is_windows == (system == System::Windows)
    };
    let hosts = config.hosts.iter().filter(is_of_system);
    let plain: Vec<&Host> = hosts.filter(|one| !is_described(one)).collect();
    let who = match plain.as_slice() {
        [] => return None,
        all if all.len() == config.hosts.len() => "all hosts run".to_owned(),
        [one] => format!("{} runs", one.address()),
        some => format!("{} of {} hosts run", some.len(), config.hosts.len()),
    };
    let name = match system {
        System::Linux(name) => name,
        System::Windows => "Windows Server 2022",
    };
    Some(format!(
        "{who} a clean install of {name} (see `--scenario`)"
    ))
}
