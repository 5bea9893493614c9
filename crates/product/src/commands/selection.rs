//! Checks for `--only`, which inspects all hosts but changes only the selected ones.

use config::Suggest;
use phase::Finding;

use crate::check_id::CheckId;
use crate::run::Hosts;
use crate::run::cluster::Mke;
use crate::run::situation::Swarm;

/// Rejects `--only` if a cluster-wide change is required first.
pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let (run, cluster) = (&hosts.run, &hosts.cluster);
    if run.inputs.only.is_none() {
        return Vec::new();
    }
    let whole = run.config.command_line(Suggest::Apply);
    if cluster.install_under_way.is_some() || cluster.has_upgrade_under_way {
        let message = "an earlier run has not finished its work on MKE, which affects every host";
        let hint = format!("let it finish first: `{whole}`");
        return vec![CheckId::OnlyHosts.error(None, message, hint)];
    }
    let (message, hint) = match &cluster.mke {
        Mke::Absent | Mke::Partial => (
            "MKE is not installed, and `--only` requires an installed cluster".to_owned(),
            format!("install it first: `{whole}`"),
        ),
        Mke::Unknown => (
            "cannot determine whether MKE is installed: no manager reports it".to_owned(),
            format!("bring the managers back first: `{whole}`"),
        ),
        Mke::NotWanted if cluster.situation.swarm == Swarm::Absent => (
            "there is no swarm yet, and `--only` requires one".to_owned(),
            format!("create it first: `{whole}`"),
        ),
        Mke::NotWanted => return Vec::new(),
        Mke::Installed(_) => match cluster.outdated_mke(run).zip(run.config.mke.as_ref()) {
            None => return Vec::new(),
            Some((from, mke)) => (
                format!(
                    "`--only` cannot upgrade MKE {from} to {}: the upgrade changes every host",
                    mke.version
                ),
                format!("upgrade first (`{whole}`), or set `spec.mke.version` to {from}"),
            ),
        },
    };
    vec![CheckId::OnlyHosts.error(None, message, hint)]
}
