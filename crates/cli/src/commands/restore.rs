//! `launchpad restore`: replaces MKE or MSR with a backup, in the same swarm or on new hosts.

use config::{Config, Reads, Suggest};
use phase::{Ending, Known};
use product::archive::stored_backup::Part;
use product::commands::restore::restore;
use product::commands::supported::Purpose;
use product::run::{Job, RestoreJob};

use crate::arguments::RestoreArguments;
use crate::backups::{self, Prompt};
use crate::commands::{bundle, recover};
use crate::configuration;
use crate::error::CliError;
use crate::outcome;
use crate::output;
use crate::session::{self};
use crate::world::World;

pub(crate) async fn run(world: &mut World, arguments: &RestoreArguments) -> Result<u8, CliError> {
    let options = &arguments.options;
    let config = configuration::load(world, &options.cluster, Reads::Everything).await?;
    let mut request = recover::request(world, "restore", options)?;
    let job = RestoreJob {
        swarm: arguments.swarm,
        mke: !arguments.only_msr,
        msr: arguments.msr || arguments.only_msr,
        allows_foreign: arguments.source.allow_foreign,
        skips_backup: arguments.no_backup,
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
    let phases = |connecting| restore(connecting, backup.clone(), current, job);
    let finished = session::run(world, &request, config, phases).await?;
    match finished.report.ending {
        Ending::Planned => output::print_plan(world, &finished, &options.print)?,
        Ending::Done | Ending::Partial if job.mke => {
            let swarm = finished.report.hosts.cluster.swarm_id.as_ref();
            let is_same_swarm = swarm.and_then(Known::get) == backup.swarm();
            print_client_bundles(world, &finished.run.config, is_same_swarm);
        }
        _ => {}
    }
    outcome::conclude(world, &finished, &options.print)
}

/// Says which client bundles have become invalid. In another swarm, MKE gets a new cluster CA.
pub(super) fn print_client_bundles(world: &mut World, config: &Config, is_same_swarm: bool) {
    let invalid = match is_same_swarm {
        true => "Client bundles that were made after the backup are invalid",
        false => {
            "This is a new swarm: all administrator client bundles are invalid, and so are other \
             users' bundles created after the backup"
        }
    };
    world.inform(&format!(
        "{invalid}. `{}` downloads a new one\n  MKE: {}",
        config.command_line(Suggest::MergeClientConfig),
        config.mke_url()
    ));
}
