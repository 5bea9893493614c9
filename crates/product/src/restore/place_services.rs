//! Starts each service of a restored swarm on the host that has its data.
//!
//! The backup has only the names of that data. Its services are held back from the moment at which
//! the swarm is forced, and a restore is refused while the data of one cannot be found.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use configurer::daemon_json;
use phase::{
    Check, Context, Disruption, Failure, Finding, HostId, Observe, Phase, Plan, Scope, Step,
    StepKind,
};
use rig::{Command, Effect};
use serde::Serialize;

use crate::backup::store::VerifiedBackup;
use crate::check_id::CheckId;
use crate::data::holds;
use crate::data::saved::{self, SavedService};
use crate::engine::configure_mcr;
use crate::facts::Facts;
use crate::recovery::forced_engine::refreshed;
use crate::restore::validate_restore::restores_swarm;
use crate::run::marker::Marker;
use crate::run::retry::run_with_retry;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::workloads::text::list;

const FIND: &str = include_str!("find_storage.sh");

#[derive(Clone)]
pub(crate) struct PlaceServices(pub(crate) VerifiedBackup);

/// Each service with the name of its host. One without a host starts anywhere.
#[derive(Debug, Serialize)]
pub(crate) struct Places(Vec<(String, Option<String>)>);

impl fmt::Display for Places {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let places = self.0.iter().map(|(service, host)| match host {
            Some(host) => format!("{service} on {host}"),
            None => format!("{service} on any node, without its data"),
        });
        write!(f, "start {}", list(places, "; "))
    }
}

impl PlaceServices {
    /// The check reports a list that cannot be read.
    fn services(&self) -> Vec<SavedService> {
        saved::of(&self.0).unwrap_or_default()
    }

    /// Returns the services that may start. Those without a place stay held back, unless the
    /// operator has accepted that they start empty.
    fn places(&self, hosts: &Hosts) -> Vec<(SavedService, Option<HostId>)> {
        let may_be_empty = hosts.run.skips(CheckId::LocalVolume);
        let services = self.services().into_iter().filter(|it| it.can_pin);
        let place = |service: SavedService| {
            let host = host_of(hosts, &service).ok();
            (host.is_some() || may_be_empty).then_some((service, host))
        };
        services.filter_map(place).collect()
    }
}

/// Returns the host that has all storage of a service, or else all hosts that do.
fn host_of(hosts: &Hosts, service: &SavedService) -> Result<HostId, Vec<HostId>> {
    let has_all = |facts: &Facts| {
        let mut names = service.storage.iter().map(|name| pattern(name));
        // Windows hosts are not searched. One that is still the same node has kept its data.
        !facts.capabilities().finds_storage && facts.node_id() == Some(&service.node)
            || names.all(|name| facts.probed.saved_storage.contains(&name))
    };
    let all = hosts.facts().filter(|(_, facts)| has_all(facts));
    let all: Vec<HostId> = all.map(|(id, _)| id).collect();
    let is_recorded = |id: &HostId| hosts[*id].facts.system.hostname == service.host;
    match all[..] {
        [only] => Ok(only),
        _ => all.iter().copied().find(is_recorded).ok_or(all),
    }
}

/// Replaces the templates in the name of a volume, such as `{{.Task.Slot}}`, with wildcards.
fn pattern(name: &str) -> String {
    let parts = name.split("{{").map(|part| part.split_once("}}"));
    let mut texts = vec![name.split("{{").next().unwrap_or_default()];
    texts.extend(parts.flatten().map(|(_, after)| after));
    texts.join("*")
}

fn data_root(run: &Run, id: HostId, facts: &Facts) -> String {
    let planned = configure_mcr::planned_text(run, id, facts);
    let planned = planned.as_deref().and_then(daemon_json::data_root);
    let known = facts.engine.root_dir.clone().or(planned);
    known.unwrap_or_else(|| facts.engine_data())
}

fn is_unfinished(hosts: &Hosts) -> bool {
    restores_swarm(hosts)
        || hosts.cluster.is_marked(Marker::Forced.label())
        || hosts.facts().any(|(_, it)| it.swarm.is_being_restored)
}

#[async_trait]
impl Observe<ClusterDomain> for PlaceServices {
    fn id(&self) -> &'static str {
        "find-storage"
    }

    fn title(&self) -> &'static str {
        "Find the data of services"
    }

    fn is_needed(&self, _: &Run, _: HostId, facts: &Facts) -> bool {
        facts.has_root() && facts.capabilities().finds_storage && !self.services().is_empty()
    }

    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        let names = self.services().into_iter().flat_map(|it| it.storage);
        let lines: BTreeSet<String> = names.map(|name| pattern(&name) + "\n").collect();
        let command = Command::script(FIND, Effect::Read)
            .arg(data_root(&cx.run, id, facts))
            .stdin(lines.into_iter().collect::<String>())
            .title("find volumes and directories")
            .timeout(Duration::from_secs(300))
            .elevated();
        let found = run_with_retry(cx, id, "cannot look for the data of services", command).await?;
        facts.probed.saved_storage = found.stdout_text().lines().map(str::to_owned).collect();
        Ok(())
    }
}

impl Check<ClusterDomain> for PlaceServices {
    fn id(&self) -> &'static str {
        "validate-storage"
    }

    fn title(&self) -> &'static str {
        "Validate the data of services"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        match saved::of(&self.0) {
            Ok(_) if !is_unfinished(hosts) => Vec::new(),
            Ok(all) => all.iter().filter_map(|it| finding(hosts, it)).collect(),
            Err(failure) => {
                let hint = failure.hint.clone().unwrap_or_default();
                vec![CheckId::BackupContents.error(None, failure.message, hint)]
            }
        }
    }
}

fn finding(hosts: &Hosts, service: &SavedService) -> Option<Finding> {
    let run = &hosts.run;
    let (first, facts) = hosts
        .facts()
        .find(|(_, it)| it.capabilities().finds_storage)?;
    let root = data_root(run, first, facts);
    let path = |name: &String| {
        if name.starts_with('/') {
            name.clone()
        } else {
            format!("{root}/volumes/{name}/_data")
        }
    };
    let paths: Vec<String> = service.storage.iter().map(path).collect();
    let (name, paths) = (&service.name, paths.join(", "));
    let origin = match service.host.as_str() {
        "" => String::new(),
        host => format!(", which was on {host}"),
    };
    let (message, hint) = match host_of(hosts, service) {
        Err(found) if found.is_empty() => (
            format!("no host has the data of the service `{name}`{origin}: {paths}"),
            "copy it to the host that is to run the service. If you will load a dump instead, \
             create empty directories there",
        ),
        _ if !service.can_pin && run.ids().count() > 1 => (
            format!(
                "the service `{name}` cannot be pinned, so it may start on a host without its \
                 data: {paths}"
            ),
            "restore with only the host of that data in `spec.hosts`, and add the others with \
             `apply`",
        ),
        Ok(_) => return None,
        Err(found) => (
            format!(
                "several hosts ({}) have the data of the service `{name}`{origin}: {paths}",
                list(found.iter().map(|id| run.name(*id)), ", ")
            ),
            "move it aside on all hosts but one, or give that one the old host name",
        ),
    };
    Some(CheckId::LocalVolume.error(None, message, hint))
}

#[async_trait]
impl Phase<ClusterDomain> for PlaceServices {
    type Change = Places;

    fn id(&self) -> &'static str {
        "place-services"
    }

    fn title(&self) -> &'static str {
        "Start services with their data"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(run.ids().collect())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Places> {
        let places = self.places(hosts);
        let is_due = hosts.cluster.is_marked(Marker::Forced.label()) && !places.is_empty();
        let (Some(leader), true) = (hosts.cluster.leader, is_due) else {
            return Plan::skip("no service waits for its data");
        };
        let name = |id| hosts.run.name(id).to_owned();
        let names = places.into_iter().map(|(it, id)| (it.name, id.map(name)));
        let why = "the backup lists their local storage";
        let step = Step::new(leader, Places(names.collect()), why, Disruption::Live);
        step.for_cluster().of_kind(StepKind::Recovery).into()
    }

    fn predict(&self, _: &Step<&Places>, _: &mut Hosts) {}

    fn changes(&self) -> Option<Aspect> {
        None
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Places>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let hosts = &refreshed(cx, hosts, step.host).await?;
        let places = self.places(hosts);
        // A host that has failed to join leaves its services held back, which fails the run.
        let with_node = places.iter().filter_map(|(service, host)| match host {
            Some(host) => Some((service, Some(hosts[*host].facts.node_id()?))),
            None => Some((service, None)),
        });
        holds::start(cx, hosts, step.host, &with_node.collect::<Vec<_>>()).await
    }
}

#[cfg(test)]
mod tests {
    use super::pattern;

    #[test]
    fn templates_become_wildcards() {
        assert_eq!(pattern("data"), "data");
        assert_eq!(pattern("{{.Service.Name}}-a-{{ .Task.Slot }}"), "*-a-*");
    }
}
