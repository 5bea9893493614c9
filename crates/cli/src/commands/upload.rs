//! `launchpad upload`: copies a file to hosts atomically.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use config::Reads;
use phase::{Failure, Stop};
use rig::ExitStatus;
use rig::files::Written;
use rig::transfer::{LocalFile, UploadTarget, Uploaded};
use serde_json::json;
use tokio::time::Instant;

use crate::error::CliError;
use crate::hosts::parallel::Pace;
use crate::hosts::reach::Hosts;
use crate::hosts::record::Record;
use crate::hosts::results::{Ended, Outcome};
use crate::hosts::selection::SelectedHost;
use crate::hosts::transfer::{self, Progress};
use crate::input::configuration;
use crate::options::{ClusterOptions, Common, HostSelection, OutputFormat};
use crate::world::World;

#[derive(Debug, Clone, Args)]
pub(crate) struct UploadArguments {
    /// Octal mode of the remote file [default: mode of the local file]
    #[arg(long, value_name = "MODE", value_parser = mode)]
    pub(crate) mode: Option<String>,
    /// Output format; `json` prints one line per host
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    /// Local file to upload
    #[arg(value_name = "FILE")]
    pub(crate) source: PathBuf,
    /// Remote path; a trailing `/` denotes a directory
    #[arg(value_name = "PATH")]
    pub(crate) target: String,
    #[command(flatten)]
    pub(crate) hosts: HostSelection,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

/// Upload parameters shared by all hosts.
struct Job<'a> {
    hosts: &'a Hosts,
    progress: &'a Progress,
    file: &'a LocalFile,
    name: &'a str,
    mode: &'a str,
    target: &'a str,
    elevated: bool,
}

pub(crate) async fn run(world: &mut World, arguments: &UploadArguments) -> Result<u8, CliError> {
    let path = world.current_dir.join(&arguments.source);
    let file = look(world, &path).await?;
    let mode = arguments.mode.clone();
    let mode = mode.unwrap_or_else(|| format!("{:04o}", file.mode()));
    let name = arguments.source.file_name().and_then(|name| name.to_str());
    let Some(name) = name else {
        return Err(CliError::Usage(format!(
            "`{}` is not a valid UTF-8 file name",
            arguments.source.display()
        )));
    };
    let config = configuration::load(world, &arguments.cluster, Reads::Hosts).await?;
    let flags = (&arguments.common, &arguments.cluster);
    let opened = transfer::open(world, &config, flags, &arguments.hosts, arguments.output).await?;
    let Some((hosts, chosen, progress)) = opened else {
        return Ok(crate::error::DONE);
    };
    let user = if arguments.hosts.sudo { " as root" } else { "" };
    let action = format!("write {}{user}, from {}", arguments.target, path.display());
    let record = Record::start(world, &config, "upload", &action, &chosen);
    let job = Job {
        hosts: &hosts,
        progress: &progress,
        file: &file,
        name,
        mode: &mode,
        target: &arguments.target,
        elevated: arguments.hosts.sudo,
    };
    let pace = Pace::of(arguments.hosts.parallel);
    let limit = arguments.hosts.limit();
    let work = |number: usize, stop: Stop| {
        let one = &chosen[number];
        record.follow(
            number,
            one,
            progress.of(one, limit, stop, job.run(number, one)),
        )
    };
    let started = Instant::now();
    let amount = || sent(&file, chosen.len(), started.elapsed());
    let result = transfer::run_all(world, &progress, &chosen, pace, amount, work).await;
    record.finish(world, &result);
    result
}

/// Formats the progress and transfer rate: `24 of 60 MB, 3.0 MB/s`.
fn sent(file: &LocalFile, hosts: usize, took: Duration) -> Option<String> {
    let megabytes = |bytes: u64| bytes / 1_000_000;
    let (sent, all) = (file.sent(), file.size() * hosts as u64);
    let rate = sent as f64 / 1e6 / took.as_secs_f64().max(0.1);
    let (sent, all) = (megabytes(sent), megabytes(all));
    (sent > 0).then(|| format!("{sent} of {all} MB, {rate:.1} MB/s"))
}

/// Inspects the local file. A signal cancels the operation.
async fn look(world: &mut World, path: &Path) -> Result<LocalFile, CliError> {
    tokio::select! {
        file = LocalFile::look(path) => file.map_err(|source| CliError::Local {
            what: format!("cannot read `{}`", path.display()),
            source,
        }),
        Some(signal) = world.signals.recv() => Err(CliError::Interrupted(signal)),
    }
}

impl Job<'_> {
    async fn run(&self, number: usize, chosen: &SelectedHost) -> Outcome {
        let uploaded = match self.upload(number, chosen).await {
            Ok(uploaded) => uploaded,
            Err(failure) => return Outcome::of(&chosen.name, Ended::Failed(Box::new(failure))),
        };
        let is_new = uploaded.written == Written::Changed;
        let word = if is_new { "written" } else { "unchanged" };
        self.progress
            .print_line(&format!("{}: {} {word}", chosen.name, uploaded.path))
            .await;
        let mut outcome = Outcome::of(&chosen.name, Ended::Status(ExitStatus::Code(0)));
        let details = [
            ("path", json!(uploaded.path)),
            ("changed", json!(is_new)),
            ("bytes", json!(self.file.size())),
            ("sha256", json!(self.file.sha256().await.ok())),
        ];
        outcome.add(details);
        outcome
    }

    async fn upload(&self, number: usize, chosen: &SelectedHost) -> Result<Uploaded, Failure> {
        let host = self.hosts.open(number, chosen).await?;
        let target = UploadTarget {
            path: self.target,
            name: self.name,
            mode: self.mode,
            elevated: self.elevated,
        };
        let uploaded = host.files().upload(self.file, &target).await;
        host.close().await;
        uploaded.map_err(|error| transfer::failure(&chosen.name, &error))
    }
}

/// Parses an octal mode such as `644` or `0644`.
fn mode(text: &str) -> Result<String, String> {
    match u32::from_str_radix(text, 8) {
        Ok(mode) if mode <= 0o7777 => Ok(format!("{mode:04o}")),
        Ok(_) | Err(_) => Err(format!("invalid mode `{text}`; use for example `0644`")),
    }
}

#[cfg(test)]
mod tests {
    use super::mode;

    #[test]
    fn modes_are_octal() {
        assert_eq!(mode("644"), Ok("0644".to_owned()));
        assert_eq!(mode("04755"), Ok("4755".to_owned()));
        assert!(mode("888").is_err());
        assert!(mode("17777").is_err());
    }
}
