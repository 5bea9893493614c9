//! `launchpad recover`: recovers a swarm that has lost the majority of its managers.

use config::{Config, Reads, Suggest};
use phase::{Ending, Failure, Known, Mode};
use product::backup::store::VerifiedBackup;
use product::commands::recover::{needs_restore, recover, unfinished_restore};
use product::commands::restore::salvage;
use product::run::Hosts;

use crate::arguments::{RecoverArguments, RecoveryOptions};
use crate::backups::{self, Prompt};
use crate::commands::backup::optional_hosts;
use crate::commands::restore;
use crate::configuration;
use crate::consent;
use crate::error::{self, CliError};
use crate::notify::notify;
use crate::outcome;
use crate::output;
use crate::session::{self, Finished, Request};
use crate::world::World;

pub(crate) async fn run(world: &mut World, arguments: &RecoverArguments) -> Result<u8, CliError> {
    let options = &arguments.options;
    let config = configuration::load(world, &options.cluster, Reads::Everything).await?;
    let mut request = request(world, "recover", options)?;
    request.inputs.lost = arguments.lost.iter().cloned().collect();
    let lost = &request.inputs.lost;
    request.inputs.optional = optional_hosts(&config, |host, name| {
        lost.contains(name) || lost.contains(host.address())
    });
    let notify_line = request.notify.take();
    let mut runs = Runs {
        last: session::run(world, &request, config, recover).await?,
        earlier: Vec::new(),
    };
    let result = conclude(world, options, &mut runs).await;
    let Runs { mut last, earlier } = runs;
    let status = merge(&mut last, &result);
    if let Some(line) = notify_line {
        notify(world, line, &last.run.config, &last.summary, status).await;
    }
    outcome::print(world, &last, &earlier, &options.print, status)?;
    result
}

/// The runs of the command: the recovery of the swarm, and then a backup and a restore of MKE.
struct Runs {
    last: Finished,
    earlier: Vec<Finished>,
}

impl Runs {
    fn push(&mut self, run: Finished) {
        self.earlier.push(std::mem::replace(&mut self.last, run));
    }
}

/// Restores MKE if that is necessary. Returns the exit status of the command.
async fn conclude(
    world: &mut World,
    options: &RecoveryOptions,
    runs: &mut Runs,
) -> Result<u8, CliError> {
    let (report, config) = (&runs.last.report, &runs.last.run.config);
    let mut status = session::status(report);
    if report.ending == Ending::Planned {
        output::print_plan(world, &runs.last, &options.print)?;
        if status != error::FAILED && needs_restore(&report.hosts) {
            world.say(
                "The swarm is recovered. MKE is not: without `--dry-run`, its restore is planned next",
            );
            status = error::PENDING;
        }
        return Ok(status);
    }
    let replace = match has_rejoined(&report.hosts) {
        true => "",
        false => "replace the lost managers in `spec.hosts`, and ",
    };
    let next = format!(
        "  next: {replace}run `{}`",
        config.command_line(Suggest::Apply)
    );
    if report.ending == Ending::Done && needs_restore(&report.hosts) {
        Box::pin(restore_mke(world, options, runs)).await?;
        status = session::status(&runs.last.report);
    }
    if status == error::DONE {
        world.inform(&next);
    }
    Ok(status)
}

/// Makes the last run the end of `recover`, with the error that followed it, if any. Returns the
/// exit status.
fn merge(last: &mut Finished, outcome: &Result<u8, CliError>) -> u8 {
    let fold = &mut last.summary.fold;
    if let Some(run) = &mut fold.run {
        "recover".clone_into(&mut run.command);
    }
    if let (Err(error), Some(ended)) = (outcome, &mut fold.ended) {
        ended.ending = match error {
            CliError::Interrupted(_) => Ending::Interrupted,
            _ => Ending::Failed,
        };
        let message = error.to_string();
        fold.failures
            .push(Failure::new(message.lines().next().unwrap_or_default()));
    }
    outcome
        .as_ref()
        .map_or_else(CliError::status, |status| *status)
}

/// Returns whether every name in `--lost` is that of a host which is a manager again.
fn has_rejoined(hosts: &Hosts) -> bool {
    let run = &hosts.run;
    run.inputs.lost.iter().all(|lost| {
        hosts.facts().any(|(id, facts)| {
            let names = [
                run.name(id),
                run.host_config(id).address(),
                &facts.system.hostname,
            ];
            facts.swarm.is_manager && names.contains(&lost.as_str())
        })
    })
}

/// Restores an MKE that has stayed unhealthy in the recovered swarm. This is a run of its own, with
/// its own plan and question.
async fn restore_mke(
    world: &mut World,
    options: &RecoveryOptions,
    runs: &mut Runs,
) -> Result<(), CliError> {
    world.inform("The swarm is recovered, but MKE stays unhealthy: trying to back it up as it is");
    // Hosts that are not in the swarm, such as replacements, are left to `apply`.
    let hosts = &runs.last.report.hosts;
    let mut config = runs.last.run.config.clone();
    let mut is_member = hosts.run.ids().map(|id| {
        let facts = hosts.facts_of(id);
        facts.is_some_and(|facts| facts.swarm.is_member())
    });
    config.hosts.retain(|_| is_member.next() == Some(true));
    let store = backups::prepare(world, &config, &options.backup, Prompt::Never).await?;
    let backup_request = Request {
        backups: Some(&store),
        confirm_policy: None,
        notify: None,
        ..request(world, "backup", options)?
    };
    let phases = |connecting| salvage(connecting, store.clone());
    let salvaged = session::run(world, &backup_request, config.clone(), phases).await?;
    if salvaged.report.ending == Ending::Interrupted {
        runs.push(salvaged);
        return Ok(());
    }
    let newest = newest_backup(world, &config, options, hosts).await;
    runs.push(salvaged);
    let Some(backup) = newest? else {
        let restore = config.command_line(Suggest::Restore {
            backup: "BACKUP",
            msr: false,
        });
        return Err(CliError::Prepare(format!(
            "there is no usable backup of MKE {}, so MKE is left as it is. Swarm services, configs and \
             secrets work; MKE's API, its users and Kubernetes do not",
            config.mke.version
)).hint(format!("if you have a backup elsewhere, run `{restore}`")));
    };
    let request = Request {
        notify: None,
        ..request(world, "restore", options)?
    };
    runs.push(restore::run_verified(world, request, options, config, backup, None).await?);
    Ok(())
}

/// Returns the newest backup of this swarm and release that passes verification. The backup of an
/// unfinished restore comes first.
async fn newest_backup(
    world: &mut World,
    config: &Config,
    options: &RecoveryOptions,
    hosts: &Hosts,
) -> Result<Option<VerifiedBackup>, CliError> {
    let swarm = hosts.cluster.swarm_id.as_ref().and_then(Known::get);
    let mut all = backups::list(world, config, &options.backup);
    if let Some(file) = unfinished_restore(hosts) {
        all.sort_by_key(|listed| !listed.path.ends_with(file));
    }
    for listed in all {
        if Some(&listed.cluster) != swarm || listed.version != config.mke.version.as_str() {
            continue;
        }
        match backups::verify(world, &listed.path, &options.backup).await {
            Ok(backup) => return Ok(Some(backup)),
            Err(interrupted @ CliError::Interrupted(_)) => return Err(interrupted),
            Err(error) => world.say(&error.text_as("warning")),
        }
    }
    Ok(None)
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
