//! Probes the sources again after the `files` that may cure or break the access to them.

use std::fmt;

use async_trait::async_trait;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use phase::phases::Severity;
use phase::{Context, Disruption, Failure, HostId, Phase, Plan, Scope, Step, StepKind};
use serde::Serialize;
use serde_json::Value;

use crate::engine::{checks, probe_sources};
use crate::facts::Facts;
use crate::host::files;
use crate::run::{Cluster, ClusterDomain, Hosts, Run};

/// Maximum number of hosts that probe at the same time.
const MAX_PARALLEL: usize = 64;

/// Parts of the paths that decide about names, trust, proxies and repositories.
const ACCESS_FILES: &[&str] = &[
    "/etc/hosts",
    "/etc/resolv.conf",
    "/etc/nsswitch.conf",
    "/etc/gai.conf",
    "/etc/ssl/",
    "/pki/",
    "/ca-certificates",
    "/certs.d/",
    "/keyrings/",
    "/etc/apt/",
    "/etc/dnf/",
    "/etc/yum",
    "/etc/zypp/",
    "/etc/rhsm/",
    "/etc/sysconfig/proxy",
    "/.curlrc",
];

pub(crate) struct RepeatProbes;

#[derive(Debug, Serialize)]
pub(crate) struct ProbeAgain {
    hosts: Vec<String>,
}

impl fmt::Display for ProbeAgain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = Vec::from_iter(self.hosts.iter().map(String::as_str));
        write!(
            f,
            "probe repositories and registries again from {}",
            phase::fold::some(&names)
        )
    }
}

/// Leaves the verdict on the sources of a host to this phase, if its files may change it.
pub(super) fn defer(run: &Run, id: HostId, facts: &mut Facts) {
    let edits = files::edits(run, id, facts);
    let changes_access = edits.iter().any(|edit| {
        let path = config::path_key(&edit.path).replace('\\', "/");
        ACCESS_FILES.iter().any(|part| path.contains(part))
    });
    let mut cured = facts.probed.clone();
    cured.unreachable_sources.clear();
    cured.unavailable_images.clear();
    cured.unavailable_restore_image = None;
    cured.lacks_repositories = false;
    let packages = &mut cured.package_sources;
    (packages.system, packages.engine, packages.outage) = (None, None, None);
    let stays = |path: &String| edits.iter().all(|edit| edit.path != *path);
    packages.conflicts.retain(|one| stays(&one.path));
    packages.legacy.retain(|one| stays(&one.path));
    // An earlier run may have written the files, and ended before the hook that activates them.
    let has_hook = run.may_change(id)
        && !run.host_config(id).hooks.apply.after_files.is_empty()
        && files::wanted(run, id, facts).next().is_some();
    // Later hops are planned before the files of the first one are written.
    if changes_access || cured.repeats_probe || has_hook && cured != facts.probed {
        cured.repeats_probe = true;
        facts.probed = cured;
    }
}

/// Returns the notice of a plan that does not know yet whether its sources are reachable.
pub(crate) fn notice(hosts: &Hosts) -> Option<String> {
    let names = Vec::from_iter(deferred(hosts).into_iter().map(|id| hosts.run.name(id)));
    (!names.is_empty()).then(|| {
        format!(
            "Not checked yet: repositories and registries are probed from {} after the files.",
            phase::fold::some(&names)
        )
    })
}

fn deferred(hosts: &Hosts) -> Vec<HostId> {
    hosts
        .ids()
        .filter(|id| hosts[*id].facts.probed.repeats_probe)
        .collect()
}

#[async_trait]
impl Phase<ClusterDomain> for RepeatProbes {
    type Change = ProbeAgain;

    fn id(&self) -> &'static str {
        "repeat-probes"
    }

    fn title(&self) -> &'static str {
        "Repeat probes"
    }

    /// No node may go down before all hosts have passed.
    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(run.ids().collect())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<ProbeAgain> {
        let ids = deferred(hosts);
        let Some(first) = ids.first() else {
            return Plan::skip("no file changes the access to repositories and registries");
        };
        let hosts = ids
            .iter()
            .map(|id| hosts.run.name(*id).to_owned())
            .collect();
        let why = "`files` may change the access to them";
        let step = Step::new(*first, ProbeAgain { hosts }, why, Disruption::None);
        // Like a wait, it needs no entry in a saved plan.
        step.for_cluster().of_kind(StepKind::Recovery).into()
    }

    fn values(&self, _: &Step<&ProbeAgain>, _: &Hosts) -> Value {
        Value::Null
    }

    fn predict(&self, _: &Step<&ProbeAgain>, _: &mut Hosts) {}

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        _: &Step<&ProbeAgain>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let probe = |id: HostId, mut facts: Facts| async move {
            facts.probed.repeats_probe = false;
            let read = probe_sources::read(cx, id, &mut facts).await;
            read.map(|()| (id, facts))
                .map_err(|failure| failure.on_host(cx.run.name(id)))
        };
        let ids = deferred(hosts);
        let probes = Vec::from_iter(ids.iter().map(|id| probe(*id, hosts[*id].facts.clone())));
        let probed: Vec<_> = stream::iter(probes)
            .buffered(MAX_PARALLEL)
            .try_collect()
            .await?;
        // The results stay in a copy, because later steps must remain as they were planned.
        let mut seen = hosts.clone();
        for (id, facts) in probed {
            seen[id].facts = facts;
        }
        let known = checks::of_sources(hosts);
        for finding in checks::of_sources(&seen)
            .into_iter()
            .filter(|one| !known.contains(one))
        {
            let message = format!("with `files` in place, {}", finding.message);
            if finding.severity == Severity::Warning {
                cx.warn_of(finding.id, finding.host, message, finding.hint.as_deref());
                continue;
            }
            let failure = Failure {
                host: finding.host.map(|id| cx.run.name(id).to_owned()),
                hint: finding.hint,
                id: Some(finding.id.to_owned()),
                ..Failure::new(message)
            };
            cx.enforce(finding.host, failure.stopping_run())?;
        }
        Ok(())
    }
}
