//! Recognises engines that launchpad cannot manage.

use crate::facts::parse::part::Part;
use crate::facts::{EngineState, Facts, ForeignEngine};

const MCR: &str = "docker-ee";

/// Podman's replacement for the program `docker`.
const PODMAN: &str = "podman-docker";

const PACKAGES: &[&str] = &["docker.io", "docker-ce", "moby-engine", "docker", PODMAN];

/// Returns the foreign engine of a Linux host whose engine and packages are already parsed.
pub(super) fn engine(facts: &Facts, part: &impl Fn(&str) -> Part) -> Option<ForeignEngine> {
    // The snap may hold the socket even if MCR is installed, too.
    if facts.engine_runs() && facts.engine_data().starts_with("/var/snap/docker/") {
        return Some(ForeignEngine::Snap);
    }
    let packages = &facts.packages;
    let is_unknown = part("packages").status != 0 || packages.database_error.is_some();
    if is_unknown || packages.installed.contains_key(MCR) {
        return None;
    }
    if facts.engine.state != EngineState::Absent
        && let Some(name) = PACKAGES
            .iter()
            .find(|name| packages.installed.contains_key(**name))
    {
        return Some(ForeignEngine::Package(name));
    }
    let other = part("other-engine");
    if other.first() == "snap" {
        return Some(ForeignEngine::Snap);
    }
    // An interrupted install or removal leaves the programs of MCR without their package. rpm does not
    // record that, but launchpad does.
    let is_partial = packages.broken.iter().any(|name| name == MCR)
        || facts.files.owned.packages.contains(MCR) && !facts.engine_runs();
    if is_partial {
        return None;
    }
    if let Some(path) = part("dockerd").good().first() {
        return Some(ForeignEngine::Program(path.clone()));
    }
    (facts.engine_runs() || other.first() == "socket").then_some(ForeignEngine::Unknown)
}

/// Returns the foreign engine of a host in a cluster without a channel. There, the origin of the packages
/// does not matter, as long as the engine is a system service that reads the usual settings.
pub(crate) fn without_channel(facts: &Facts) -> Option<ForeignEngine> {
    if facts.packages.installed.contains_key(PODMAN) {
        return Some(ForeignEngine::Package(PODMAN));
    }
    // Beside a running system engine, a user's own engine does no harm.
    if let Some(socket) = &facts.engine.rootless_socket
        && !facts.engine_runs()
    {
        return Some(ForeignEngine::Rootless(socket.clone()));
    }
    let foreign = facts.engine.foreign.clone();
    foreign.filter(|engine| matches!(engine, ForeignEngine::Snap | ForeignEngine::Unknown))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_a_channel_only_a_system_service_of_docker_is_accepted() {
        let socket = "/run/user/1000/docker.sock";
        let rootless = Some(ForeignEngine::Rootless(socket.to_owned()));
        for (package, state, has_rootless, refused) in [
            ("docker-ce", EngineState::Running, false, None),
            ("docker-ce", EngineState::Running, true, None),
            ("docker-ce", EngineState::Absent, true, rootless),
            (
                PODMAN,
                EngineState::Absent,
                false,
                Some(ForeignEngine::Package(PODMAN)),
            ),
        ] {
            let mut facts = Facts::default();
            facts
                .packages
                .installed
                .insert(package.to_owned(), "1".to_owned());
            facts.engine.foreign = Some(ForeignEngine::Package(package));
            facts.engine.state = state;
            facts.engine.rootless_socket = has_rootless.then(|| socket.to_owned());

            assert_eq!(without_channel(&facts), refused, "{package}");
        }
    }
}
