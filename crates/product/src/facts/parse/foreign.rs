//! Recognises engines that are not MCR.

use crate::facts::parse::part::Part;
use crate::facts::{EngineState, Facts, ForeignEngine};

const MCR: &str = "docker-ee";

const PACKAGES: &[&str] = &[
    "docker.io",
    "docker-ce",
    "moby-engine",
    "docker",
    "podman-docker",
];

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
