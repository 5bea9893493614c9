//! `launchpad backup`: streams a backup of MKE to this machine.

mod stored;

use std::collections::BTreeSet;

use config::{Config, Host, Reads, Role};
use phase::{Ending, HostId, Mode};
use product::archive::stored_backup::{Part, StoredBackup};
use product::backup::store::SavedBackup;
use product::commands::backup::backup;

use crate::arguments::{BackupArguments, BackupCommand, OutputFormat};
use crate::backups::{Prompt, prepare, preview_prune, prune};
use crate::configuration;
use crate::consent;
use crate::error::CliError;
use crate::outcome;
use crate::output;
use crate::session::{self, Request};
use crate::world::World;

pub(crate) async fn run(world: &mut World, arguments: &BackupArguments) -> Result<u8, CliError> {
    match &arguments.command {
        None => create(world, arguments).await,
        Some(BackupCommand::List(options)) => stored::list(world, options).await,
        Some(BackupCommand::Verify { file, options }) => {
            stored::verify(world, file.as_deref(), options).await
        }
    }
}

async fn create(world: &mut World, arguments: &BackupArguments) -> Result<u8, CliError> {
    let config = configuration::load(world, &arguments.cluster, Reads::Cluster).await?;
    let asks = arguments.swarm && !arguments.dry_run && !arguments.yes;
    let confirm_policy = consent::required(world, asks, "`--swarm` stops the engine of a manager")?;
    let (mode, prompt) = match arguments.dry_run {
        true => (Mode::Plan, Prompt::Never),
        false => (Mode::Run, Prompt::Allowed),
    };
    let backups = prepare(world, &config, &arguments.backup, prompt).await?;
    let mut request = Request {
        mode,
        confirm_policy,
        clean_up: true,
        notify: arguments.notify.notify.as_deref(),
        backups: Some(&backups),
        ..Request::observing("backup", &arguments.common, &arguments.cluster)
    };
    let has_choice = config.managers().count() > 1;
    request.inputs.optional = optional_hosts(&config, |_, _| has_choice);
    let phases = |connecting| backup(connecting, backups.clone(), arguments.swarm);
    let finished = session::run(world, &request, config, phases).await?;
    let hosts = &finished.report.hosts;
    if finished.report.ending == Ending::Planned {
        output::print_plan(world, &finished, &arguments.print)?;
        if let Some(count) = arguments.keep {
            preview_prune(world, hosts, arguments.swarm, count.into());
        }
    }
    for SavedBackup { backup: kept, .. } in backups.store.kept() {
        world.inform(&contents(&kept, &finished.run.config));
        if arguments.print.output == OutputFormat::Table {
            world.print(&format!("{}\n", kept.file))?;
        }
        if let (Some(count), Ending::Done) = (arguments.keep, finished.report.ending) {
            prune(world, hosts, &kept, count.into());
        }
    }
    outcome::conclude(world, &finished, &arguments.print)
}

/// Returns the hosts that may be unreachable: all workers, and the managers that `is_spare` selects.
pub(super) fn optional_hosts(
    config: &Config,
    is_spare: impl Fn(&Host, &str) -> bool,
) -> BTreeSet<HostId> {
    let hosts = config.hosts.iter().zip(config.host_names()).enumerate();
    let optional =
        hosts.filter(|(_, (host, name))| host.role != Role::Manager || is_spare(host, name));
    optional.map(|(index, _)| HostId(index)).collect()
}

/// Says what a backup includes, and what it does not.
fn contents(backup: &StoredBackup, config: &Config) -> String {
    let has_msr = config.hosts.iter().any(|host| host.role == Role::Msr);
    let all = [
        (Part::Mke, "MKE with its Kubernetes objects"),
        (Part::Msr, "the metadata of MSR"),
        (Part::Swarm, "the swarm's services, configs and secrets"),
    ];
    let names = |is_included: bool| {
        let relevant = all.iter().filter(|(part, _)| has_msr || *part != Part::Msr);
        let chosen = relevant.filter(|(part, _)| backup.has(*part) == is_included);
        chosen.map(|(_, name)| *name).collect::<Vec<_>>()
    };
    let missing = [vec!["images", "volumes"], names(false)].concat();
    format!(
        "Included: {}\nNot included: {}",
        names(true).join("; "),
        missing.join("; ")
    )
}
