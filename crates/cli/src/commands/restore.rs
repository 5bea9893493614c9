//! `launchpad restore`: restores a plain swarm on new hosts, or MKE or MSR on any.

use std::path::PathBuf;

use clap::Args;
use config::Stack;
use config::{Config, Reads, Suggest};
use phase::{Ending, Known, Mode};
use product::archive::stored_backup::Part;
use product::commands::restore::restore;
use product::commands::supported::Purpose;
use product::run::{Job, RestoreJob};

use crate::backups::{self, Prompt};
use crate::commands::bundle;
use crate::error::CliError;
use crate::input::configuration;
use crate::options::{
    BackupOptions, ClusterOptions, Common, NotifyOptions, PlanPrinting, RunOptions, SourceOptions,
};
use crate::run::session::{self, Request};
use crate::run::{consent, outcome};
use crate::world::World;

#[derive(Debug, Clone, Args)]
pub(crate) struct RestoreArguments {
    /// Path of a backup, or a name that `backup list` shows
    #[arg(value_name = "BACKUP")]
    pub(crate) file: PathBuf,
    /// Also restore the swarm, on new hosts (implied by `kind: swarm`)
    #[arg(long)]
    pub(crate) swarm: bool,
    /// Also restore the MSR metadata, after MKE; volumes with images are kept
    #[arg(long)]
    pub(crate) msr: bool,
    /// Restore only the MSR metadata, and leave MKE as it is
    #[arg(long, conflicts_with_all = ["swarm", "msr"])]
    pub(crate) only_msr: bool,
    /// Do not back up the current MKE and MSR before the restore
    #[arg(long)]
    pub(crate) no_backup: bool,
    #[command(flatten)]
    pub(crate) source: SourceOptions,
    #[command(flatten)]
    pub(crate) options: RecoveryOptions,
}

/// The options of the commands that repair a cluster at the price of a loss.
#[derive(Debug, Clone, Args)]
pub(crate) struct RecoveryOptions {
    /// Skip confirmation; required without a terminal
    #[arg(long, short = 'y')]
    pub(crate) yes: bool,
    /// Show the plan without changing anything; exit with 3 if changes are pending
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Take packages and images from this offline bundle
    #[arg(long, value_name = "FILE")]
    pub(crate) bundle: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) print: PlanPrinting,
    #[command(flatten)]
    pub(crate) notify: NotifyOptions,
    #[command(flatten)]
    pub(crate) backup: BackupOptions,
    #[command(flatten)]
    pub(crate) run: RunOptions,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

pub(crate) async fn run(world: &mut World, arguments: &RestoreArguments) -> Result<u8, CliError> {
    let options = &arguments.options;
    let config = configuration::load(world, &options.cluster, Reads::Everything).await?;
    let flags = [
        ("--msr", arguments.msr),
        ("--only-msr", arguments.only_msr),
        ("--mke-version", arguments.source.mke_version.is_some()),
    ];
    for (flag, _) in flags.into_iter().filter(|(_, is_given)| *is_given) {
        configuration::require(&config, Stack::Mke, flag, "omit it")?;
    }
    let stack = config.stack();
    let mut request = request(world, "restore", options)?;
    let (swarm, mke) = if stack.has(Stack::Mke) {
        (arguments.swarm, !arguments.only_msr)
    } else {
        (true, false)
    };
    let job = RestoreJob {
        swarm,
        mke,
        msr: arguments.msr || arguments.only_msr,
        allows_foreign: arguments.source.allow_foreign,
        skips_backup: arguments.no_backup,
        keeps_files: false,
    };
    let parts = [
        (Part::Mke, job.mke),
        (Part::Msr, job.msr),
        (Part::Swarm, job.swarm),
    ];
    let parts = Vec::from_iter(
        parts
            .into_iter()
            .filter_map(|(part, is_set)| is_set.then_some(part)),
    );
    let (place, source) = ((&config, &options.backup), (&arguments.source, &parts[..]));
    let backup = backups::open_source(world, place, &arguments.file, source).await?;
    let store = backups::prepare(world, &config, &options.backup, Prompt::Never).await?;
    request.purpose = Some(Purpose::Install);
    request.backups = Some(&store);
    request.inputs.job = Job::Restore(job);
    request.inputs.bundle = bundle::open(world, &config, options.bundle.as_deref()).await?;
    let current = (!job.skips_backup).then(|| store.clone());
    let phases = |connecting| restore(stack, connecting, backup.clone(), current, job);
    let finished = session::run(world, &request, config, phases).await?;
    match finished.report.ending {
        Ending::Planned => outcome::print_plan(world, &finished, &options.print)?,
        Ending::Done | Ending::Partial if job.mke => {
            let swarm = finished.report.hosts.cluster.swarm_id.as_ref();
            let swarm = if swarm.and_then(Known::get) == backup.swarm() {
                Swarm::Same
            } else {
                Swarm::New
            };
            print_client_bundles(world, &finished.run.config, swarm);
        }
        _ => {}
    }
    outcome::conclude(world, &finished, &options.print)
}

/// The swarm in which MKE was restored, compared with that of the backup.
#[derive(Clone, Copy)]
pub(super) enum Swarm {
    Same,
    New,
}

/// Says which client bundles have become invalid. In another swarm, MKE gets a new cluster CA.
pub(super) fn print_client_bundles(world: &mut World, config: &Config, swarm: Swarm) {
    let invalid = match swarm {
        Swarm::Same => "Client bundles that were made after the backup are invalid",
        Swarm::New => {
            "This is a new swarm: all administrator client bundles are invalid, and so are other \
             users' bundles created after the backup"
        }
    };
    world.inform(&format!(
        "{invalid}. `{}` downloads a new one\n  MKE: {}",
        config.command_line(Suggest::MergeClientConfig),
        config.mke_url().unwrap_or_default()
    ));
}

/// Returns the request of a command that always needs confirmation.
pub(super) fn request<'a>(
    world: &World,
    command: &'static str,
    options: &'a RecoveryOptions,
) -> Result<Request<'a>, CliError> {
    let asks = !options.dry_run && !options.yes;
    let reason = format!("`{command}` cannot be undone");
    Ok(Request {
        run: Some(&options.run),
        mode: match options.dry_run {
            true => Mode::Plan,
            false => Mode::Run,
        },
        clean_up: true,
        confirm_policy: consent::required(world, asks, &reason)?,
        notify: options.notify.notify.as_deref(),
        ..Request::observing(command, &options.common, &options.cluster)
    })
}
