//! `launchpad exec`: runs a command on hosts, or opens an interactive session on one host.
//!
//! | module | contents |
//! |---|---|
//! | `on_host` | runs the command on one host: streams, timeout, exit status |
//! | `show` | formats host output: raw, prefixed or JSON |
//! | `input` | standard input for one or several hosts |
//! | `terminal` | interactive shells and commands |

pub(crate) mod input;
mod on_host;
mod show;
mod terminal;

use std::ffi::OsString;

use clap::Args;
use config::Reads;
use rig::ExitStatus;
use rig::observer::OutputStream;

use self::input::Input;
use self::on_host::Job;
use self::show::Show;
use crate::error::{self, CliError};
use crate::hosts::parallel::{self, Pace};
use crate::hosts::reach;
use crate::hosts::record::Record;
use crate::hosts::results::{self, Ended, Outcome};
use crate::hosts::selection::{Cardinality, SelectedHost};
use crate::hosts::writer::Writer;
use crate::input::command_secrets::{self, is_pasteable};
use crate::input::configuration;
use crate::options::{ClusterOptions, Common, HostSelection, OutputFormat, on};
use crate::world::World;

/// The status that a shell returns for "command not found".
const NOT_FOUND: u32 = 127;

#[derive(Debug, Clone, Args)]
pub(crate) struct ExecArguments {
    /// Attach the terminal to the command, for editors, shells and prompts
    #[arg(long, short = 'i', num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) interactive: Option<bool>,
    /// Pass standard input to the command; each host receives a full copy
    #[arg(long)]
    pub(crate) stdin: bool,
    /// Output format; `json` prints one line per host
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    /// Command to run; use `sh -c '…'` for pipes and remote variables. Omit to open a shell
    #[arg(trailing_var_arg = true, value_name = "COMMAND")]
    pub(crate) command: Vec<OsString>,
    #[command(flatten)]
    pub(crate) hosts: HostSelection,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

pub(crate) async fn run(world: &mut World, arguments: &ExecArguments) -> Result<u8, CliError> {
    let words = words(arguments)?;
    let wants_terminal = wants_terminal(world, arguments, &words)?;
    let writer = Writer::new(world);
    let cardinality = if wants_terminal {
        Cardinality::One
    } else {
        Cardinality::Many
    };
    let mut config = configuration::load(world, &arguments.cluster, Reads::Hosts).await?;
    command_secrets::hide(world, &mut config, &words);
    let shown = config.masked_command(&words);
    let flags = (&arguments.common, &arguments.cluster);
    let (hosts, chosen) = reach::chosen(
        world,
        &config,
        flags,
        &arguments.hosts,
        cardinality,
        &writer,
    )
    .await?;
    let Some(first) = chosen.first() else {
        writer.say("no hosts found");
        writer.flush().await;
        return Ok(error::DONE);
    };
    let action = action(&shown, arguments);
    if wants_terminal {
        let request = terminal::Request {
            command: &words,
            elevated: arguments.hosts.sudo,
        };
        let record = Record::start(world, &config, "exec", &action, &chosen);
        let finish = record.start_host(0, first);
        let result = terminal::run(world, &hosts, first, &request).await;
        finish(match &result {
            Ok(status) => ExitStatus::Code((*status).into()).to_string(),
            Err(error) => error.to_string(),
        });
        record.finish(world, &result);
        return result;
    }
    let input = if arguments.stdin {
        Input::open(world, chosen.len()).await?
    } else {
        Input::none()
    };
    let show = Show::new(world, arguments.output, &chosen);
    let job = Job {
        hosts: &hosts,
        command: &words,
        masked_command: &shown,
        elevated: arguments.hosts.sudo,
        limit: arguments.hosts.limit(),
        input: &input,
        show: &show,
        writer: &writer,
    };
    let record = Record::start(world, &config, "exec", &action, &chosen);
    let result = run_all(world, arguments, &job, &chosen, &record).await;
    record.finish(world, &result);
    result
}

/// Describes the masked command for its record.
fn action(words: &[String], arguments: &ExecArguments) -> String {
    let sudo = if arguments.hosts.sudo { "sudo " } else { "" };
    if words.is_empty() {
        return format!("{sudo}(interactive shell)");
    }
    format!(
        "{sudo}{}",
        rig::shell::show(words.iter().map(String::as_str))
    )
}

/// Runs the command on all hosts, reports failures and returns the exit status.
async fn run_all(
    world: &mut World,
    arguments: &ExecArguments,
    job: &Job<'_>,
    chosen: &[SelectedHost],
    record: &Record,
) -> Result<u8, CliError> {
    let writer = job.writer;
    let pace = Pace::of(arguments.hosts.parallel);
    let work = |number: usize, stop| {
        let host = &chosen[number];
        // Each async wrapper holds its future twice, so box the large one before it is wrapped.
        record.follow(number, host, Box::pin(job.run(number, host, stop)))
    };
    let done = parallel::each(&mut world.signals, writer, chosen, pace, || None, work).await?;
    if arguments.output == OutputFormat::Json {
        results::write_not_started(&done.outcomes, writer).await;
    } else {
        let told = [
            results::summary(&done.outcomes),
            hint(job.masked_command, &done.outcomes),
        ];
        for text in told.into_iter().flatten() {
            let line = format!("{text}\n").into_bytes();
            writer.write(OutputStream::Stderr, line).await;
        }
    }
    writer.flush().await;
    Ok(done
        .status
        .unwrap_or_else(|| results::status(&done.outcomes)))
}

/// Suggests `sh -c` if a quoted command line was not found. Unlike `ssh`, `exec` treats a single
/// argument as a program name and does not pass it to a shell.
fn hint(words: &[String], outcomes: &[Outcome]) -> Option<String> {
    let [word] = words else { return None };
    let is_missing =
        |outcome: &Outcome| matches!(outcome.ended, Ended::Status(ExitStatus::Code(NOT_FOUND)));
    if !word.contains(char::is_whitespace) || !outcomes.iter().any(is_missing) {
        return None;
    }
    if !is_pasteable(word) {
        return Some("  hint: to run a shell command line, put `sh -c` before it".to_owned());
    }
    let command = rig::shell::show(["sh", "-c", word.as_str()]);
    Some(format!(
        "  hint: to run a shell command line, use: {command}"
    ))
}

/// Converts the command and its arguments to UTF-8 strings.
fn words(arguments: &ExecArguments) -> Result<Vec<String>, CliError> {
    let words = arguments.command.iter().map(|word| {
        word.to_str()
            .map(str::to_owned)
            .ok_or_else(|| CliError::Usage(format!("`{}` is not UTF-8", word.to_string_lossy())))
    });
    words.collect()
}

/// Returns whether the session is interactive.
fn wants_terminal(
    world: &World,
    arguments: &ExecArguments,
    words: &[String],
) -> Result<bool, CliError> {
    if words.first().is_some_and(String::is_empty) {
        return Err(CliError::Usage("the command is empty".to_owned()));
    }
    if !on(arguments.interactive) && !words.is_empty() {
        return Ok(false);
    }
    let refused = |text: &str| Err(CliError::Usage(text.to_owned()));
    if arguments.stdin || arguments.output == OutputFormat::Json {
        return refused(if words.is_empty() {
            "no command given: pass one, or remove `--stdin` and `--output json` to open a shell"
        } else {
            "`--interactive` cannot be combined with `--stdin` or `--output json`"
        });
    }
    if !world.terminal.is_there() {
        return refused(if words.is_empty() {
            "no command given, and stdin is not a terminal: pass a command"
        } else {
            "`--interactive` needs a terminal, and standard input or output is not one: remove it, \
             and pass input with `--stdin`"
        });
    }
    Ok(true)
}
