//! Which hosts need the images of MKE, and under which names.

pub mod authenticate_docker;
pub mod list_mke_images;
pub(crate) mod pull;
pub mod pull_mke_images;
pub mod read_images;
pub(crate) mod sharing;
pub mod upload_images;

use std::collections::BTreeSet;

use config::Role;
use phase::HostId;

use crate::facts::Facts;
use crate::run::cluster::Mke;
use crate::run::{Hosts, Run};

/// Returns which of the images of MKE a host gets. A worker runs few of them: with the vendor's repositories, it gets
/// those that it has in another release.
pub fn needed<'i>(run: &Run, id: HostId, facts: &Facts, images: &'i [String]) -> Vec<&'i str> {
    let repository = |image: &str| image.rsplit_once(':').map(|(name, _)| name.to_owned());
    let known: BTreeSet<_> = facts
        .probed
        .images
        .keys()
        .map(|name| repository(name))
        .collect();
    let gets_all = run.is_manager(id) || run.config.mke.has_custom_repo() || facts.is_windows();
    let images = images.iter().map(String::as_str);
    images
        .filter(|image| gets_all || known.contains(&repository(image)))
        .collect()
}

/// Returns whether a host has to have the images of MKE before MKE or the host can join.
pub fn needs_images(hosts: &Hosts, id: HostId) -> bool {
    let (run, cluster, host) = (&hosts.run, &hosts.cluster, &hosts[id]);
    let comes = match &cluster.mke {
        Mke::Absent => cluster.install_under_way.is_none(),
        Mke::Installed(_) => !host.facts.swarm.is_member() || cluster.outdated_mke(run).is_some(),
        Mke::Unknown | Mke::Partial => false,
    };
    // A node whose engine has just started does not run MKE yet, and cannot report its release.
    let is_upgraded = host.facts.swarm.is_member() && cluster.outdated_mke(run).is_some();
    !host.notes.images_pulled && (is_upgraded || run.needs_pulled_images(id, &host.facts)) && comes
}

/// Returns whether a host will run a release that it does not run now.
pub fn needs_new_images(run: &Run, id: HostId, facts: &Facts) -> bool {
    !facts.swarm.is_member() || run.has_other_release(facts) || needs_msr_images(run, id, facts)
}

/// Returns whether a host will run a version of MSR that it does not run now.
pub fn needs_msr_images(run: &Run, id: HostId, facts: &Facts) -> bool {
    let is_one = run.role(id) == Role::Msr && run.msr().is_some();
    is_one && (!facts.has_replica() || run.is_msr_outdated(facts.msr.as_ref()))
}

/// Returns whether a host has the images of the release that is wanted, or gets them from this machine: then it needs
/// no registry. The image of the agents stands for all of them.
pub fn has_release(run: &Run, facts: &Facts) -> bool {
    let system = if facts.is_windows() { "-win" } else { "" };
    let agent = format!("/ucp-agent{system}:{}", run.config.mke.version);
    let saved = facts
        .probed
        .image_files
        .iter()
        .flat_map(|file| &file.images);
    let mut names = saved
        .flat_map(|image| &image.names)
        .chain(facts.probed.images.keys());
    names.any(|name| name.ends_with(&agent))
}

/// Returns the image names in a listing of the installer; other lines are ignored.
pub fn parse_listing(text: &str) -> Vec<String> {
    let mut images: Vec<String> = Vec::new();
    for line in text.lines().map(str::trim) {
        if is_image(line) && !images.iter().any(|known| known == line) {
            images.push(line.to_owned());
        }
    }
    images
}

/// Whether a text is `repository/name:tag`, after the grammar of the OCI distribution
/// specification, as far as the installer uses it.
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

/// Returns the name by which an image is pulled from a custom repository.
pub fn in_repository(repository: &str, image: &str) -> String {
    let name = image.rsplit('/').next().unwrap_or(image);
    format!("{repository}/{name}")
}

/// Returns the name by which MKE knows an image that its installer has listed. Before 3.3.2 some are in `docker/`.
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
    fn old_releases_know_their_images_by_another_name() {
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
    fn reads_a_listing_between_other_lines() {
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
