//! Streams a backup to the vendor's tool. Nothing is written to the host's disk, and the passphrase
//! reaches the host only if this machine cannot decrypt the backup.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use async_trait::async_trait;
use config::{Flags, Suggest};
use phase::step::REQUESTED;
use phase::{Context, Disruption, Effect, Failure, HostId, Phase, Plan, Scope, Step};
use serde::Serialize;

use crate::archive::stored_backup::Part;
use crate::backup::store::VerifiedBackup;
use crate::catalogue::Catalogue;
use crate::images::installer_image::InstallerImage;
use crate::installer;
use crate::installer::operation::{Found, Operation, Secret, take_secrets};
use crate::mke::install_mke::settle;
use crate::mke::upgrade_mke::managers;
use crate::restore::read;
use crate::run::marker::Marker;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::health::observed;
use crate::swarm::lineage_label;
use crate::swarm::markers::{clear, close_downtimes, mark};
use crate::tool::MKE;

const RESTORE_TIMEOUT: Duration = Duration::from_secs(60 * 60);

/// The flags of `install` that `restore` also has. The backup contains the other settings.
const SHARED_FLAGS: [&str; 7] = [
    "--data-path-addr",
    Flags::FORCE_MINIMUMS,
    "--host-address",
    "--san",
    "--swarm-grpc-port",
    "--swarm-only",
    "--unlock-key",
];

pub(crate) struct RestoreMke(pub(crate) VerifiedBackup);

#[derive(Debug, Serialize)]
pub(crate) struct Restore {
    version: String,
    backup: String,
    /// The flags, without secrets.
    flags: Vec<String>,
}

impl fmt::Display for Restore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "restore MKE {} from `{}`", self.version, self.backup)
    }
}

fn operation(run: &Run, backup: &VerifiedBackup) -> Operation {
    let given = run.install_flags().only(&SHARED_FLAGS);
    // These addresses are those of the host that ran the install. The swarm knows those of this one.
    let is_address = |flag: &&str| {
        given
            .value(flag)
            .is_some_and(|it| it.parse::<IpAddr>().is_ok())
    };
    let foreign = ["--data-path-addr", "--host-address"].into_iter();
    let mut given = given.without(&Vec::from_iter(foreign.filter(is_address)));
    let mut secrets = take_secrets(&mut given);
    let mut flags = given.shell_words();
    if let Some(passphrase) = backup.source.vendor_passphrase() {
        flags.push(r#"--passphrase "$LAUNCHPAD_PASSPHRASE""#.to_owned());
        secrets.push(Secret::Variable("LAUNCHPAD_PASSPHRASE", passphrase));
    }
    Operation {
        tool: &MKE,
        name: "restore",
        image: run.mke_installer(),
        version: run.config.expect_mke().version.to_string(),
        secrets,
        flags,
        deadline: RESTORE_TIMEOUT,
    }
}

/// Returns the manager on which an earlier run's restore of this backup runs, or has succeeded.
fn restoring_manager(hosts: &Hosts, backup: &VerifiedBackup) -> Option<HostId> {
    hosts
        .cluster
        .situation
        .mke
        .restoring()
        .filter(|file| *file == backup.file_name())?;
    let operation = operation(&hosts.run, backup);
    hosts.facts().find_map(|(id, facts)| {
        let found = facts.installers.get(MKE.container)?;
        let is_alive = found.running || found.exit_code == 0;
        (is_alive && operation.compare(Some(found)) == Found::Same).then_some(id)
    })
}

pub(super) fn is_under_way(hosts: &Hosts, backup: &VerifiedBackup) -> bool {
    restoring_manager(hosts, backup).is_some()
}

#[async_trait]
impl Phase<ClusterDomain> for RestoreMke {
    type Change = Restore;

    fn id(&self) -> &'static str {
        "restore-mke"
    }

    fn title(&self) -> &'static str {
        "Restore MKE"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(run.managers())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Restore> {
        let earlier = restoring_manager(hosts, &self.0);
        let Some(manager) = earlier.or(hosts.cluster.leader) else {
            return Plan::skip("there is no manager");
        };
        let Operation { version, flags, .. } = operation(&hosts.run, &self.0);
        let change = Restore {
            version,
            backup: self.0.file_name().to_owned(),
            flags,
        };
        let why = match earlier {
            Some(_) => "an earlier run has started the restore",
            None => REQUESTED,
        };
        let step = Step::new(manager, change, why, Disruption::Live).doing([Effect::RestoresMke]);
        step.for_cluster().into()
    }

    fn predict(&self, step: &Step<&Restore>, hosts: &mut Hosts) {
        let manager = &mut hosts[step.host];
        manager.notes.mke_disturbed = true;
        manager.facts.mke.proxy_version = Some(step.change.version.clone());
        manager.facts.mke.services = vec![phase::plan::KNOWN_AFTER_APPLY.to_owned()];
        manager.facts.installers.remove(MKE.container);
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Restore>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let managers = managers(hosts);
        let lineage = Catalogue::of(hosts).after_mke_restore(self.0.origin.as_ref());
        // Another manager may have been the leader when the images were listed.
        let image = InstallerImage::of_mke(&cx.run, cx.run.config.expect_mke().version.as_str());
        image
            .provide(cx, hosts, step.host, &hosts[step.host].facts)
            .await?;
        let (id, facts) = (step.host, &mut hosts[step.host].facts);
        mark(cx, id, facts, &self.0.labels(&cx.run)).await?;
        let input = read(&self.0, Part::Mke)?;
        let operation = operation(&cx.run, &self.0);
        if let Some(passphrase) = self.0.source.vendor_passphrase() {
            cx.run.host(id)?.redact(&passphrase);
        }
        let restore = installer::run_with_input(cx, id, &operation, facts, input);
        let restored = observed(cx, &managers, restore).await;
        restored.map_err(|failure| match failure.hint {
            Some(_) => failure,
            None => failure.hint(format!(
                "run the same command again, or restore another backup; `{}` names the last one of the replaced MKE",
                cx.run.config.command_line(Suggest::Status)
            )),
        })?;
        facts.update(settle(cx, id, &step.change.version).await?);
        lineage_label::record(cx, id, facts, &lineage).await?;
        close_downtimes(cx, id, facts).await?;
        clear(cx, id, facts, &[Marker::RestoringMke, Marker::Recovering]).await
    }
}
