//! `launchpad roll`: runs a command on hosts and reboots them, a few at a time.

use std::sync::Arc;
use std::time::Duration;

use clap::{ArgGroup, Args};
use config::{Reads, Suggest};
use phase::event::NextCommand;
use phase::fold::some;
use phase::{Ending, HostId};
use product::commands::roll::roll;
use product::maintenance::agenda::progress::Remaining;
use product::maintenance::shutdown_words;
use product::run::{Job, RollJob, Run};

use super::rollout::RolloutOptions;
use crate::error::CliError;
use crate::input::command_secrets::{self, is_pasteable};
use crate::input::configuration;
use crate::options::nonzero_duration;
use crate::run::{outcome, session};
use crate::world::World;

const COMMAND_TIMEOUT: Duration = Duration::from_secs(60 * 60);

/// A failure after the last turn must not lead to another roll.
const FINISHED: &str = "The roll has finished on all hosts, and needs no second run";

#[derive(Debug, Clone, Args)]
#[command(group(ArgGroup::new("work").args(["reboot", "program"]).required(true).multiple(true)))]
// The help lists the flags of `work` first, but the path precedes its command.
#[command(mut_arg("path", |it| it.index(1)), mut_arg("program", |it| it.index(2)))]
pub(crate) struct RollArguments {
    #[command(flatten)]
    pub(crate) work: RollWork,
    /// Continue an unfinished roll with the same command, and skip the hosts that are done; keeps its `--sudo`
    #[arg(long)]
    pub(crate) resume: bool,
    #[command(flatten)]
    pub(crate) options: RolloutOptions,
}

/// What `roll` does on each host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
pub(crate) struct RollWork {
    /// Reboot each host, after the command if there is one
    #[arg(long)]
    pub(crate) reboot: bool,
    /// Run the command as root
    #[arg(long, short = 's')]
    pub(crate) sudo: bool,
    /// Timeout for the command on one host [default: 1h]
    #[arg(long, value_name = "TIME", value_parser = nonzero_duration)]
    pub(crate) command_timeout: Option<Duration>,
    /// Command to run on each host; use `sh -c '…'` for pipes and remote variables
    #[arg(last = true, value_name = "COMMAND")]
    pub(crate) program: Vec<String>,
}

impl RollWork {
    /// Returns the end of a command line that has these options.
    pub(crate) fn words(&self) -> Vec<String> {
        let mut words = Vec::new();
        words.extend(self.reboot.then(|| "--reboot".to_owned()));
        if !self.program.is_empty() {
            words.extend(self.sudo.then(|| "--sudo".to_owned()));
            if let Some(limit) = self.command_timeout {
                words.extend([
                    "--command-timeout".to_owned(),
                    format!("{}s", limit.as_secs()),
                ]);
            }
            words.push("--".to_owned());
            words.extend(self.program.iter().cloned());
        }
        words
    }
}

pub(crate) async fn run(world: &mut World, arguments: &RollArguments) -> Result<u8, CliError> {
    let RollArguments { options, work, .. } = arguments;
    check_command(&work.program)?;
    let mut config = configuration::load(world, &options.cluster, Reads::WithoutFiles).await?;
    command_secrets::hide(world, &mut config, &work.program);
    check_program(&config.masked_command(&work.program))?;
    let job = Job::Roll(RollJob {
        command: work.program.clone(),
        is_elevated: work.sudo,
        timeout: work.command_timeout.unwrap_or(COMMAND_TIMEOUT),
        reboots: work.reboot,
        resumes: arguments.resume,
        operator: world.owner.clone(),
        own_boot_id: world.boot_id.clone(),
    });
    let risk = "roll takes hosts out of service";
    let mut request = options.request(world, &config, "roll", risk, job)?;
    // The command of `--notify` often contains a token, so it is not stored.
    let mut stored = arguments.clone();
    stored.options.notify.notify = None;
    request.remaining = Some(Arc::new(move |run| next_commands(run, &stored)));
    let stack = config.stack();
    let phases = |connecting| roll(stack, connecting);
    let finished = session::run(world, &request, config, phases).await?;
    match finished.report.ending {
        Ending::Planned => outcome::print_plan(world, &finished, &options.print)?,
        Ending::Done => {}
        _ if !world.policy.suggests_commands => {}
        _ => {
            // Other streams end up in logs, so they get the redacted commands of the events.
            let next = match world.stderr.is_terminal {
                true => next_commands(&finished.run, arguments),
                false => finished.summary.fold.next().to_vec(),
            };
            let repeats_original = needs_original(&finished.run, arguments);
            for NextCommand { why, command } in next {
                if repeats_original {
                    world.say(&format!("{why}."));
                } else {
                    world.say(&format!("{why}:\n  {command}"));
                }
            }
        }
    }
    let concluded = outcome::conclude(world, &finished, &options.print);
    concluded.map_err(|error| match finished.report.ending {
        Ending::Done => CliError::Prepare(phase::failure::chain(&error)).hint(FINISHED),
        _ => error,
    })
}

/// Refuses a command that shuts its host down: the next host would start before this one is back.
/// This catches the obvious cases only; the plan warns of others.
fn check_command(words: &[String]) -> Result<(), CliError> {
    if words.first().is_some_and(String::is_empty) {
        return Err(CliError::Usage("the command is empty".to_owned()));
    }
    match shutdown_words::called(&words.join(" ")) {
        None => Ok(()),
        Some(program) => Err(CliError::Usage(format!(
            "the command runs `{program}`, so the next host could go down before this one is back"
        ))
        .hint(format!(
            "remove `{program}` from the command, and pass `--reboot`"
        ))),
    }
}

/// Refuses a script in the place of a program, which would fail only after the first drain. A path
/// may contain spaces.
fn check_program(masked: &[String]) -> Result<(), CliError> {
    let [script] = masked else { return Ok(()) };
    let Some((first, rest)) = script.trim().split_once(char::is_whitespace) else {
        return Ok(());
    };
    let is_path = first.contains(['/', '\\']);
    if is_path && !rest.starts_with('-') && !script.contains(['&', ';', '|']) {
        return Ok(());
    }
    let message = "the command is a single argument, so it would be run as the name of a program";
    let hint = if is_pasteable(script) {
        let line = config::LocalShell::OWN.line(vec!["--", "sh", "-c", script]);
        format!("to run it in a shell, use `{line}`")
    } else {
        "to run it in a shell, put `sh -c` before it".to_owned()
    };
    Err(CliError::Usage(message.to_owned()).hint(hint))
}

/// Returns whether the roll can continue, but only with a command that cannot be shown as it was typed.
fn needs_original(run: &Run, arguments: &RollArguments) -> bool {
    let remaining = Remaining::of(run);
    let shown = run.config.masked_command(&arguments.work.program);
    !remaining.hosts.is_empty()
        && remaining.outside_channel.is_empty()
        && !shown.iter().all(|word| is_pasteable(word))
}

/// Returns the command that completes an incomplete run, if there is one.
fn next_commands(run: &Run, arguments: &RollArguments) -> Vec<NextCommand> {
    let remaining = Remaining::of(run);
    if !remaining.has_begun {
        return Vec::new();
    }
    if remaining.hosts.is_empty() {
        return vec![NextCommand {
            why: format!("{FINISHED}. To see what is left to correct"),
            command: run.config.command_line(Suggest::Status),
        }];
    }
    let names = |hosts: &[HostId]| hosts.iter().map(|id| run.name(*id)).collect::<Vec<_>>();
    let hosts = names(&remaining.hosts);
    let unfinished = format!("The roll is unfinished on {}", some(&hosts));
    if !remaining.outside_channel.is_empty() {
        return vec![NextCommand {
            why: format!(
                "{unfinished}. Correct its command, which has taken the engine of {} out of its \
                 channel. Check first",
                some(&names(&remaining.outside_channel))
            ),
            command: run.config.command_line(Suggest::Status),
        }];
    }
    let work = RollWork {
        reboot: arguments.work.reboot || remaining.needs_reboots,
        program: run.config.masked_command(&arguments.work.program),
        ..arguments.work.clone()
    };
    let mut options = arguments.options.run.clone();
    options.limits.break_lock = false;
    let mut words = options.words();
    if let Some(notify) = &arguments.options.notify.notify {
        words.extend(["--notify".to_owned(), notify.clone()]);
    }
    words.extend(arguments.options.yes.then(|| "--yes".to_owned()));
    words.extend(remaining.is_recorded.then(|| "--resume".to_owned()));
    words.extend(work.words());
    let (only, mut added) = if remaining.is_recorded {
        let only = arguments.options.only.iter().map(String::as_str);
        (only.collect(), "--resume".to_owned())
    } else {
        (hosts.clone(), format!("--only {}", hosts.join(",")))
    };
    let mut why = format!("{unfinished}. Correct any errors above. To continue");
    if work.reboot != arguments.work.reboot {
        why.push_str(" with reboots");
        added.push_str(" --reboot");
    }
    if needs_original(run, arguments) {
        why = format!("{why}, repeat your original command with `{added}`");
    }
    let command = run.config.command_line(Suggest::Roll {
        only: &only,
        options: &words,
    });
    vec![NextCommand { why, command }]
}
