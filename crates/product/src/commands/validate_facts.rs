//! Checks the facts against the configuration: versions, swarms, address pools, and required
//! changes that no phase supports yet.

use phase::{Check, Finding, HostId};

use crate::check_id::CheckId;
use crate::commands::{selection, windows_checks};
use crate::drain;
use crate::engine::{self};
use crate::facts::Facts;
use crate::maintenance::{hooks, upgrade_mke_on_workers};
use crate::mke::{self};
use crate::msr;
use crate::run::{Hosts, MkeDomain};
use crate::swarm::checks::Purpose;
use crate::swarm::{self, cluster_name, prune, roles};

pub struct ValidateFacts;

impl Check<MkeDomain> for ValidateFacts {
    fn id(&self) -> &'static str {
        "validate-facts"
    }

    fn title(&self) -> &'static str {
        "Validate facts"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        // The other checks would take the cluster for a broken one.
        if let Some(finding) = roles::no_manager_stays(hosts) {
            return vec![finding];
        }
        let mut found = swarm::checks::one_swarm(hosts, Purpose::Apply);
        found.extend(mke::checks::mke_state(hosts));
        found.extend(selection::findings(hosts));
        found.extend(mke::checks::mke_version(hosts));
        found.extend(mke::checks::held_back(hosts));
        found.extend(drain::checks::left_drained(hosts));
        found.extend(hooks::findings(hosts));
        found.extend(drain::checks::pods(hosts));
        found.extend(drain::checks::removals(hosts));
        found.extend(drain::checks::inactive(hosts));
        found.extend(upgrade_mke_on_workers::findings(hosts));
        found.extend(engine::checks::findings(hosts));
        found.extend(swarm::install_settings::findings(hosts));
        found.extend(swarm::checks::changed_addresses(hosts));
        found.extend(changed_repository(hosts));
        found.extend(mke::checks::running_installer(hosts));
        found.extend(mke::checks::default_sans(&hosts.run));
        found.extend(mke::checks::credentials(&hosts.run));
        found.extend(engine::checks::hanging(hosts));
        found.extend(engine::checks::foreign_engine(hosts));
        found.extend(engine::checks::missing_channel(hosts));
        found.extend(mke::checks::old_engine(hosts));
        found.extend(mke::checks::end_of_life(&hosts.run));
        found.extend(mke::certificate_checks::findings(hosts));
        found.extend(engine::checks::without_repositories(hosts));
        found.extend(engine::checks::conflicting_packages(hosts));
        found.extend(swarm::checks::swarm_state(hosts));
        found.extend(swarm::checks::leader(hosts));
        found.extend(cluster_name::finding(hosts));
        found.extend(prune::findings(hosts));
        found.extend(msr::checks::findings(hosts));
        found.extend(windows_checks::findings(hosts));
        found
    }
}

/// Warns about hosts that keep the repository file that launchpad wrote for another `repoURL`.
fn changed_repository(hosts: &Hosts) -> Option<Finding> {
    let run = &hosts.run;
    let url = run.config.mcr.repo_url.trim_end_matches('/');
    // Only the location is compared, not the login.
    let place = url.rsplit_once('@').map_or(url, |(_, place)| place);
    let outdated = |(id, facts): (HostId, &Facts)| {
        let text = facts.files.texts.repository.as_deref()?;
        let path = facts.platform().ok()?.repository(&run.engine_source()).path;
        let is_kept = !engine::versions::installs_packages(run, id, facts);
        let is_other = facts.files.owned.owns_file(path, text) && !text.contains(place);
        (is_kept && is_other).then_some((run.name(id), path))
    };
    let (names, paths): (Vec<_>, Vec<_>) = hosts.facts().filter_map(outdated).unzip();
    let path = paths.first().filter(|_| run.inputs.bundle.is_none())?;
    Some(CheckId::RepositoryUrl.warning(
        None,
        format!(
            "`spec.mcr.repoURL` has changed, but the previous repository stays on {} until the next upgrade of \
             the engine",
            phase::fold::some(&names)
        ),
        format!("to switch earlier, change the URL in the repository file of each host (`{path}`)"),
    ))
}
