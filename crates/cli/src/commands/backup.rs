//! `launchpad backup`: streams a backup to this machine.

mod stored;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use config::{Config, Host, Reads, Role};
use phase::{Ending, HostId, Mode};
use product::archive::stored_backup::{Part, StoredBackup};
use product::backup::store::SavedBackup;
use product::commands::backup::backup;

use self::stored::StoredOptions;
use crate::backups::{Prompt, Retention, prepare};
use crate::error::CliError;
use crate::input::configuration;
use crate::options::{
    BackupOptions, ClusterOptions, Common, NotifyOptions, OutputFormat, PlanPrinting, RunLimits,
    RunOptions, check_id, duration,
};
use crate::run::outcome;
use crate::run::session::{self, Request};
use crate::world::World;

#[derive(Debug, Clone, Args)]
#[command(args_conflicts_with_subcommands = true, disable_help_subcommand = true)]
pub(crate) struct BackupArguments {
    #[command(subcommand)]
    pub(crate) command: Option<BackupCommand>,
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Has no effect, because every backup includes the swarm
    #[arg(long, hide = true)]
    pub(crate) swarm: bool,
    /// Has no effect, because a backup needs no confirmation
    #[arg(long, short = 'y', hide = true)]
    pub(crate) yes: bool,
    /// Timeout for the whole run (`90s`, `30m`, `1h30m`; 0 for no limit)
    #[arg(long, value_name = "TIME", value_parser = duration)]
    timeout: Option<Duration>,
    /// Turn the errors of this check into warnings (repeatable or comma-separated)
    #[arg(long, value_name = "ID", value_delimiter = ',', value_parser = check_id)]
    skip_check: Vec<String>,
    /// Stop before the backup if the plan has a warning
    #[arg(long)]
    fail_on_warning: bool,
    /// Show the plan without making a backup, and exit with 3
    #[arg(long)]
    pub(crate) dry_run: bool,
    #[command(flatten)]
    pub(crate) print: PlanPrinting,
    /// After a successful backup, remove all but the newest N backups of this cluster
    /// [default: `spec.backup.keep`]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) keep: Option<u16>,
    #[command(flatten)]
    pub(crate) backup: BackupOptions,
    #[command(flatten)]
    pub(crate) notify: NotifyOptions,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum BackupCommand {
    /// List the backups of the cluster, newest first
    #[command(after_help = "Example: launchpad backup list -c prod.yaml")]
    List(StoredOptions),
    /// Check that a backup is intact, and read it as an archive
    #[command(after_help = "Example: launchpad backup verify --passphrase-file backup.key")]
    Verify {
        /// Path or name of a backup or its manifest [default: the newest backup of the cluster]
        #[arg(value_name = "BACKUP")]
        file: Option<PathBuf>,
        #[command(flatten)]
        options: StoredOptions,
    },
}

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
    let config = configuration::load(world, &arguments.cluster, Reads::Backups).await?;
    let stack = config.stack();
    let (mode, prompt) = match arguments.dry_run {
        true => (Mode::Plan, Prompt::Never),
        false => (Mode::Run, Prompt::Allowed),
    };
    let backups = prepare(world, &config, &arguments.backup, prompt).await?;
    let retention = Retention::of(world, &config, &arguments.backup, arguments.keep);
    let options = RunOptions::from(RunLimits {
        timeout: arguments.timeout,
        skip_check: arguments.skip_check.clone(),
        fail_on_warning: arguments.fail_on_warning,
        ..RunLimits::default()
    });
    let mut request = Request {
        run: Some(&options),
        mode,
        clean_up: true,
        notify: arguments.notify.notify.as_deref(),
        backups: Some(&backups),
        ..Request::observing("backup", &arguments.common, &arguments.cluster)
    };

    let has_choice = config.managers().count() > 1;
    request.inputs.optional = optional_hosts(&config, |_, _| has_choice);
    let phases = |connecting| backup(stack, connecting, backups.clone());
    let finished = session::run(world, &request, config, phases).await?;
    let hosts = &finished.report.hosts;
    if finished.report.ending == Ending::Planned {
        outcome::print_plan(world, &finished, &arguments.print)?;
        if let Some(retention) = &retention {
            retention.preview(world, hosts);
        }
    }
    for SavedBackup { backup: kept, .. } in backups.store.kept() {
        world.inform(&contents(&kept, &finished.run.config));
        if arguments.print.output == OutputFormat::Table {
            world.print(&format!("{}\n", kept.file))?;
        }
        if let (Some(retention), Ending::Done) = (&retention, finished.report.ending) {
            retention.prune(world, hosts, &kept);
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
        (Part::Msr, "the MSR metadata"),
        (Part::Swarm, "the swarm's services, configs and secrets"),
    ];
    let names = |is_included: bool| {
        let relevant = all.iter().filter(|(part, _)| match part {
            // No backup of a cluster with MKE leaves MKE out.
            Part::Mke => is_included,
            Part::Msr => has_msr,
            Part::Swarm => true,
        });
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
