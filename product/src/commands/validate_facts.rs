//! Checks the facts against the configuration: versions, swarms, address pools, and required
//! changes that no phase supports yet.

use async_trait::async_trait;
use phase::{Check, Context, Failure, Finding, PlanReport};

use crate::commands::{selection, validate_access, windows_checks};
use crate::drain;
use crate::engine::{self};
use crate::maintenance::upgrade_mke_on_workers;
use crate::mke::{self};
use crate::msr;
use crate::run::{Hosts, MkeDomain};
use crate::swarm::checks::Purpose;
use crate::swarm::{self, cluster_name, prune};

pub struct ValidateFacts;

#[async_trait]
impl Check<MkeDomain> for ValidateFacts {
    fn id(&self) -> &'static str {
        "validate-facts"
    }

    fn title(&self) -> &'static str {
        "Validate facts"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        let mut found = swarm::checks::one_swarm(hosts, Purpose::Apply);
        found.extend(mke::checks::mke_state(hosts));
        found.extend(selection::findings(hosts));
        found.extend(mke::checks::mke_version(hosts));
        found.extend(mke::checks::held_back(hosts));
        found.extend(drain::checks::left_drained(hosts));
        found.extend(drain::checks::pods(hosts));
        found.extend(drain::checks::removals(hosts));
        found.extend(drain::checks::inactive(hosts));
        found.extend(upgrade_mke_on_workers::findings(hosts));
        found.extend(engine::checks::findings(hosts));
        found.extend(mke::checks::install_only_flags(hosts));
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

    async fn check_plan(
        &self,
        cx: &Context<MkeDomain>,
        hosts: &Hosts,
        plan: &PlanReport,
    ) -> Result<(), Failure> {
        validate_access::check(cx, hosts, plan).await
    }
}
