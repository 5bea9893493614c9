//! Gets images onto hosts: registry logins, pulls, uploads from this machine, and copies between
//! hosts. This file decides which hosts need images, and maps image names between repositories.

pub(crate) mod archive_gaps;
pub mod authenticate_docker;
pub(crate) mod availability;
pub(crate) mod installer_image;
pub mod list_mke_images;
pub(crate) mod pull;
pub mod pull_mke_images;
pub mod read_images;
mod relay;
pub(crate) mod sharing;
mod unpacking;
pub mod upload_images;

use std::collections::BTreeSet;

use config::Role;
use phase::HostId;

use crate::archive::images::plain_name;
use crate::facts::Facts;
use crate::run::cluster::Mke;
use crate::run::{Hosts, RegistryLogin, Run};
use crate::tool::MKE;
use crate::tool::names::agent_image;

pub(crate) const DOCKER_HUB: &str = "registry-1.docker.io";

/// The second sentence of a hint for an image that cannot be pulled.
pub(crate) const OFFLINE_HINT: &str = "Without internet access, add an archive with the image to the host's `imageDir`, \
    or pass the bundle of that release to `apply` or `restore` with `--bundle`";

/// The second sentence of a hint to pull an installer, for commands that change no host.
pub(crate) const LOAD_HINT: &str =
    "Without internet access, use `docker load`, or pass the bundle to `apply` with `--bundle`";

/// Returns the MKE images that a host needs. Linux workers run only a few of them, so with the
/// vendor's repositories they pull only new versions of the images they already have.
pub fn needed<'i>(run: &Run, id: HostId, facts: &Facts, images: &'i [String]) -> Vec<&'i str> {
    let repository = |image: &str| image.rsplit_once(':').map(|(name, _)| name.to_owned());
    let known: BTreeSet<_> = facts
        .probed
        .images
        .keys()
        .map(|name| repository(name))
        .collect();
    let gets_all =
        run.is_manager(id) || run.config.expect_mke().has_custom_repo() || facts.is_windows();
    let images = images.iter().map(String::as_str);
    images
        .filter(|image| gets_all || known.contains(&repository(image)))
        .collect()
}

/// Returns whether a host must pull the MKE images before it installs, upgrades or joins MKE.
pub fn needs_images(hosts: &Hosts, id: HostId) -> bool {
    let (run, cluster, host) = (&hosts.run, &hosts.cluster, &hosts[id]);
    let is_due = match &cluster.mke {
        _ if run.replaces_mke() => true,
        Mke::Absent => cluster.install_under_way.is_none(),
        Mke::Installed(_) => {
            run.is_new_in_role(id, &host.facts) || cluster.outdated_mke(run).is_some()
        }
        Mke::Unknown | Mke::Partial | Mke::NotWanted => false,
    };
    // A node whose engine has just started does not run MKE yet, so its release is unknown.
    let is_upgraded = host.facts.swarm.is_member() && cluster.outdated_mke(run).is_some();
    !host.notes.images_pulled && (is_upgraded || run.needs_pulled_images(id, &host.facts)) && is_due
}

/// Returns whether MKE or MSR will be installed or upgraded on a host.
pub fn needs_new_images(run: &Run, id: HostId, facts: &Facts) -> bool {
    run.is_new_in_role(id, facts)
        || run.has_other_release(facts)
        || needs_msr_images(run, id, facts)
}

/// Returns whether MSR will be installed or upgraded on a host.
pub fn needs_msr_images(run: &Run, id: HostId, facts: &Facts) -> bool {
    let is_msr_host = run.role(id) == Role::Msr && run.msr().is_some();
    let is_new = !facts.has_replica() || run.replaces_msr();
    is_msr_host && (is_new || run.is_msr_outdated(facts.msr.as_ref()))
}

/// Returns whether a host will run a release of MSR that it does not run yet.
pub(crate) fn gets_msr_release(run: &Run, id: HostId, facts: &Facts) -> bool {
    let running = facts.msr.as_ref().and_then(|msr| msr.version.as_deref());
    needs_msr_images(run, id, facts) && running != run.msr().map(|msr| msr.version.as_str())
}

/// Returns whether the configured release's images are available without a registry, either on the
/// host or in a local archive. Only the agent image is checked.
pub fn has_release(run: &Run, facts: &Facts) -> bool {
    let name = agent_image(facts.is_windows());
    let agent = format!("/{name}:{}", run.config.expect_mke().version);
    is_in_any_repository(facts, &agent)
}

/// Like [`is_at_hand`], for the last part of a name (`/ucp-agent:3.8.8`).
fn is_in_any_repository(facts: &Facts, ending: &str) -> bool {
    let saved = facts
        .probed
        .image_files
        .iter()
        .flat_map(|file| &file.images);
    let mut names = saved
        .flat_map(|image| &image.names)
        .chain(facts.probed.images.keys());
    names.any(|name| name.ends_with(ending))
}

/// Returns whether an image is on a host, or in one of its local archives.
pub(crate) fn is_at_hand(facts: &Facts, image: &str) -> bool {
    let mut files = facts.probed.image_files.iter();
    facts.probed.images.contains_key(plain_name(image)) || files.any(|file| file.has(image))
}

/// Returns the names under which a host may have the installer of an MKE release, the configured
/// one first. Other repositories are not trusted: the installer gets access to the engine.
pub(crate) fn installer_names(run: &Run, version: &str) -> [String; 3] {
    [&run.config.expect_mke().image_repo, "mirantis", "docker"].map(|from| MKE.image(from, version))
}

/// Returns the credentials for the registry of an image or a repository, if there are any.
pub(crate) fn login_for<'r>(run: &'r Run, image: &str) -> Option<&'r RegistryLogin> {
    let server = image.split('/').next().filter(|first| {
        let is_host = first.contains(['.', ':']) || *first == "localhost";
        is_host && !matches!(*first, "docker.io" | "index.docker.io")
    });
    let server = server.unwrap_or_default();
    let mut logins = run.inputs.logins.iter();
    logins.find(|login| login.server.eq_ignore_ascii_case(server))
}

/// Extracts the image names from the installer's output, ignoring other lines.
pub fn parse_listing(text: &str) -> Vec<String> {
    let mut images: Vec<String> = Vec::new();
    for line in text.lines().map(str::trim) {
        if is_image(line) && !images.iter().any(|known| known == line) {
            images.push(line.to_owned());
        }
    }
    images
}

/// Returns whether `text` has the form `repository/name:tag`. Covers the subset of the OCI
/// distribution grammar that the installer uses.
fn is_image(text: &str) -> bool {
    let Some((repository, last)) = text.rsplit_once('/') else {
        return false;
    };
    let Some((name, tag)) = last.split_once(':') else {
        return false;
    };
    let part = |text: &str| {
        !text.is_empty()
            && text
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte))
    };
    let mut parts = repository.split('/');
    let host = parts.next().unwrap_or_default();
    let (host, port) = host.split_once(':').unwrap_or((host, "0"));
    part(host)
        && port.bytes().all(|byte| byte.is_ascii_digit())
        && parts.all(part)
        && part(name)
        && part(tag)
}

/// Returns the name of an image in a custom repository.
pub fn in_repository(repository: &str, image: &str) -> String {
    let name = image.rsplit('/').next().unwrap_or(image);
    format!("{repository}/{name}")
}

/// Returns the name MKE expects for an image. Before MKE 3.3.2, some images are under `docker/`.
pub fn vendor_name(listed: &str) -> String {
    let name = listed.rsplit('/').next().unwrap_or(listed);
    match listed
        .trim_start_matches("docker.io/")
        .starts_with("docker/")
    {
        true => format!("docker/{name}"),
        false => format!("mirantis/{name}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn vendor_name_keeps_the_docker_namespace_of_old_releases() {
        for (listed, name) in [
            ("docker/ucp-agent:3.2.7", "docker/ucp-agent:3.2.7"),
            ("mirantis/ucp-agent:3.8.8", "mirantis/ucp-agent:3.8.8"),
            (
                "registry.lab:5000/a/ucp-agent:3.8.8",
                "mirantis/ucp-agent:3.8.8",
            ),
        ] {
            assert_eq!(vendor_name(listed), name);
        }
    }

    #[test]
    fn parse_listing_skips_duplicates_and_other_lines() {
        let text = "Unable to find image locally\nmirantis/ucp:3.8.8\n\
                    registry.lab:5000/a/b/ucp-agent:3.8.8\nmirantis/ucp:3.8.8\nlevel=info\n";

        assert_eq!(
            parse_listing(text),
            [
                "mirantis/ucp:3.8.8",
                "registry.lab:5000/a/b/ucp-agent:3.8.8"
            ]
        );
    }
}
