//! Reports hosts that run older versions than others or than they have installed, and versions that
//! differ from the configuration.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use config::{Suggest, Version};

use super::problem::Problems;
use crate::check_id::CheckId;
use crate::diagnosis::hint::run_hint;
use crate::facts::Facts;
use crate::run::Hosts;
use crate::swarm::unlisted_nodes::unlisted_nodes;

type Installed = fn(&Facts) -> Option<&str>;

fn engine_version(facts: &Facts) -> Option<&str> {
    if facts.engine.foreign.is_some() {
        return None;
    }
    facts.engine_version()
}

/// Returns the running versions of each product, oldest first.
pub(super) fn check(
    hosts: &Hosts,
    problems: &mut Problems<'_>,
) -> BTreeMap<&'static str, Vec<String>> {
    let run = &hosts.run;
    let products: [(&str, &str, Installed, Option<&Version>); 3] = [
        ("mcr", "the engine", engine_version, None),
        (
            "mke",
            "MKE",
            |facts| facts.mke.proxy_version.as_deref(),
            run.config.mke.as_ref().map(|mke| &mke.version),
        ),
        (
            "msr",
            "MSR",
            |facts| facts.msr.as_ref()?.version.as_deref(),
            run.msr().map(|msr| &msr.version),
        ),
    ];
    beyond_channel(hosts, problems);
    awaiting_restart(hosts, problems);
    split_encryption(hosts, problems);
    let hint = run_hint(run, Suggest::Plan);
    let (mut all, unlisted) = (BTreeMap::new(), unlisted_nodes(hosts));
    for (key, name, installed, wanted) in products {
        let found = hosts.facts();
        let found = found.filter_map(|(id, facts)| Some((run.name(id), installed(facts)?)));
        // Of the other nodes, the managers know only the engine.
        let others = unlisted
            .iter()
            .filter(|node| key == "mcr" && !node.is_down() && !node.engine_version.is_empty());
        let found =
            found.chain(others.map(|node| (node.hostname.as_str(), node.engine_version.as_str())));
        let mut versions: Vec<&str> = found.clone().map(|(_, version)| version).collect();
        versions.sort_by_cached_key(|version| (Version::parse(version).ok(), *version));
        versions.dedup();
        let Some(&newest) = versions.last() else {
            continue;
        };
        for (host, version) in found.filter(|(_, version)| *version != newest) {
            let message = format!("{name} is {version} on this host, but {newest} on other hosts");
            problems.add(
                Some(host),
                CheckId::VersionSkew.warning(None, &message, &hint),
            );
        }
        let running = Version::parse(newest).ok();
        if let Some(wanted) = wanted.filter(|wanted| running.as_ref() != Some(wanted)) {
            let message =
                format!("{name} {newest} is running; the configuration specifies {wanted}");
            problems.push(CheckId::VersionSkew.warning(None, &message, &hint));
        }
        all.insert(key, versions.into_iter().map(str::to_owned).collect());
    }
    all
}

/// Warns about engines that patching has taken past the channel.
fn beyond_channel(hosts: &Hosts, problems: &mut Problems<'_>) {
    let mcr = &hosts.run.config.mcr;
    let Some(channel) = mcr.channel().filter(|channel| !channel.keeps_engine) else {
        return;
    };
    let engines = hosts
        .facts()
        .filter_map(|(id, facts)| Some((id, facts.engine_version()?)));
    for (id, version) in engines {
        if mcr.compare(version) == Some(Ordering::Greater) {
            let message = format!("MCR {version} is newer than the channel `{}`", channel.name);
            let hint = "set `spec.mcr.channel` to the channel that it came from";
            problems.push(CheckId::EngineDowngrade.warning(id, &message, hint));
        }
    }
}

/// Warns about engines that still run after an upgrade of their package, as those of Debian do.
fn awaiting_restart(hosts: &Hosts, problems: &mut Problems<'_>) {
    for (id, facts) in hosts.facts() {
        let installed = facts.engine.installed_version.as_deref();
        if let Some((installed, running)) = installed.zip(engine_version(facts))
            && installed != running
        {
            let message = format!("the engine runs as {running}, but {installed} is installed");
            let (only, options) = (&[hosts.run.name(id)], &["--reboot".to_owned()]);
            let roll = hosts
                .run
                .config
                .command_line(Suggest::Roll { only, options });
            let hint = format!("to start the installed version, run `{roll}`");
            problems.push(CheckId::EngineOutdated.warning(id, &message, hint));
        }
    }
}

/// Warns if the nodes identify the keys of encrypted overlay networks in different ways. Their tasks
/// stay up, but cannot reach each other.
fn split_encryption(hosts: &Hosts, problems: &mut Problems<'_>) {
    let example = |wanted: bool| {
        let nodes = hosts.cluster.nodes.values().filter(|node| !node.is_down());
        // Windows has no encrypted overlay networks.
        let mut nodes = nodes.filter(|node| node.platform.os != "windows");
        nodes.find(|node| has_other_ipsec_ids(&node.engine_version) == Some(wanted))
    };
    if let Some((odd, usual)) = example(true).zip(example(false)) {
        let message = format!(
            "encrypted overlay networks pass no traffic between the engines {} (as on {}) and {} \
             (as on {})",
            odd.engine_version, odd.hostname, usual.engine_version, usual.hostname
        );
        let hint = "if you have such networks, upgrade the engines 28.2.2 and 29.0.0 to 29.2.0 to \
                    29.2.1 or newer";
        problems.push(CheckId::EncryptedOverlays.warning(None, message, hint));
    }
}

/// Returns whether an engine derives other IPsec identifiers than most releases (moby#51798), or
/// `None` if that is not known.
fn has_other_ipsec_ids(version: &str) -> Option<bool> {
    let version = Version::parse(version).ok()?;
    match (version.major(), version.minor(), version.patch()) {
        (28, 2, 2) | (29, 0 | 1, _) | (29, 2, 0) => Some(true),
        // The fix was ported to 25.0, so some of its later releases have the fault, too.
        (25, 0, 13..) => None,
        _ => Some(false),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_faulty_engines_have_other_ipsec_ids() {
        for (expected, versions) in [
            (Some(true), &["28.2.2", "29.0.0", "29.1.3", "29.2.0"][..]),
            (
                Some(false),
                &["20.10.24+dfsg1", "28.2.1", "28.5.2", "29.2.1", "29.7.2"],
            ),
            (None, &["25.0.14", "", "dev"]),
        ] {
            for version in versions {
                assert_eq!(has_other_ipsec_ids(version), expected, "{version}");
            }
        }
    }
}
