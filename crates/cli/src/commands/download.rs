//! `launchpad download`: copies a file from hosts atomically.

use std::error::Error as _;
use std::path::{Path, PathBuf};

use clap::Args;
use config::Reads;
use phase::{Failure, Stop};
use rig::ExitStatus;
use rig::transfer::Downloaded;
use serde_json::json;
use tokio::fs::File;
use tokio::io::AsyncWriteExt as _;

use crate::error::CliError;
use crate::hosts::parallel::Pace;
use crate::hosts::reach::Hosts;
use crate::hosts::results::{Ended, Outcome};
use crate::hosts::selection::SelectedHost;
use crate::hosts::transfer::{self, Progress};
use crate::input::configuration;
use crate::options::{ClusterOptions, Common, HostSelection, OutputFormat};
use crate::output::destination::Target;
use crate::world::World;

#[derive(Debug, Clone, Args)]
pub(crate) struct DownloadArguments {
    /// Output format; `json` prints one line per host
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    /// Remote file to download
    #[arg(value_name = "PATH")]
    pub(crate) source: String,
    /// Local file or directory; with several hosts, each gets its own subdirectory
    #[arg(value_name = "FILE")]
    pub(crate) target: PathBuf,
    #[command(flatten)]
    pub(crate) hosts: HostSelection,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

/// Download parameters shared by all hosts.
struct Job<'a> {
    hosts: &'a Hosts,
    progress: &'a Progress,
    source: &'a str,
    elevated: bool,
}

pub(crate) async fn run(world: &mut World, arguments: &DownloadArguments) -> Result<u8, CliError> {
    let Some(name) = file_name(&arguments.source) else {
        return Err(CliError::Usage(format!(
            "`{}` is not a file name",
            arguments.source
        )));
    };
    let config = configuration::load(world, &arguments.cluster, Reads::Hosts).await?;
    let flags = (&arguments.common, &arguments.cluster);
    let opened = transfer::open(world, &config, flags, &arguments.hosts, arguments.output).await?;
    let Some((hosts, chosen, progress)) = opened else {
        return Ok(crate::error::DONE);
    };
    let is_dash = arguments.target.as_os_str() == "-";
    if is_dash && chosen.len() > 1 {
        return Err(CliError::Usage(format!(
            "standard output takes one file, but {} hosts match: select one, or pass a directory",
            chosen.len()
        )));
    }
    let full = world.current_dir.join(&arguments.target);
    let given = arguments.target.to_string_lossy();
    let is_directory = full.is_dir() || given.ends_with(std::path::is_separator);
    let name = &localfile::valid_name(name);
    if chosen.len() > 1 && full.exists() && !full.is_dir() {
        return Err(CliError::Usage(format!(
            "`{}` is a file, but {} hosts match: pass a directory, which gets one file per host",
            arguments.target.display(),
            chosen.len()
        )));
    }
    let place_of = |one: &SelectedHost| {
        if chosen.len() > 1 {
            full.join(directory_name(&one.name)).join(name)
        } else if is_directory && !is_dash {
            full.join(name)
        } else {
            arguments.target.clone()
        }
    };
    let targets = chosen
        .iter()
        .map(|one| Target::claim(world, &place_of(one)));
    let targets = targets.collect::<Result<Vec<_>, _>>()?;
    if arguments.output == OutputFormat::Json && targets.iter().any(Target::is_stdout) {
        return Err(CliError::Usage(
            "the file and `--output json` cannot both go to standard output".to_owned(),
        ));
    }
    let job = Job {
        hosts: &hosts,
        progress: &progress,
        source: &arguments.source,
        elevated: arguments.hosts.sudo,
    };
    let pace = Pace::of(arguments.hosts.parallel);
    let limit = arguments.hosts.limit();
    let work = |number: usize, stop: Stop| {
        let one = &chosen[number];
        progress.of(one, limit, stop, job.run(number, one, &targets[number]))
    };
    transfer::run_all(world, &progress, &chosen, pace, || None, work).await
}

/// Directories created for a download. Empty directories are removed on drop.
struct CreatedDirectories(Vec<PathBuf>);

impl CreatedDirectories {
    /// Creates the missing directories above `file`.
    fn create(file: &Path) -> Result<Self, CliError> {
        let directory = file.parent().unwrap_or(file);
        let missing = directory.ancestors().take_while(|one| !one.exists());
        let made = Self(missing.map(Path::to_owned).collect());
        std::fs::create_dir_all(directory).map_err(|source| CliError::Local {
            what: format!("cannot create the directory of `{}`", file.display()),
            source,
        })?;
        Ok(made)
    }
}

impl Drop for CreatedDirectories {
    fn drop(&mut self) {
        // Stops at the first non-empty directory.
        let _ = self.0.iter().try_for_each(std::fs::remove_dir);
    }
}

/// Returns the last component of a remote path.
fn file_name(path: &str) -> Option<&str> {
    let name = path.rsplit('/').next().unwrap_or_default();
    (!matches!(name, "" | "." | ".." | "~")).then_some(name)
}

/// Converts a host name to a directory name that cannot escape the target directory.
fn directory_name(name: &str) -> String {
    let name = localfile::valid_name(name).replace(' ', "_");
    if name.starts_with('.') {
        format!("_{name}")
    } else {
        name
    }
}

impl Job<'_> {
    async fn run(&self, number: usize, chosen: &SelectedHost, target: &Target) -> Outcome {
        let downloaded = match self.download(number, chosen, target).await {
            Ok(downloaded) => downloaded,
            Err(failure) => return Outcome::of(&chosen.name, Ended::Failed(Box::new(failure))),
        };
        let Downloaded { fingerprint, mode } = downloaded;
        let (place, size) = (target.path(), fingerprint.size);
        if !target.is_stdout() {
            let line = format!("{}: {} ({size} bytes)", chosen.name, place.display());
            self.progress.print_line(&line).await;
        }
        let mut outcome = Outcome::of(&chosen.name, Ended::Status(ExitStatus::Code(0)));
        let details = [
            ("path", json!(place.to_string_lossy())),
            ("bytes", json!(size)),
            ("sha256", json!(fingerprint.sha256)),
            ("mode", json!(format!("{mode:04o}"))),
        ];
        outcome.add(details);
        outcome
    }

    async fn download(
        &self,
        number: usize,
        chosen: &SelectedHost,
        target: &Target,
    ) -> Result<Downloaded, Failure> {
        let local = |error: CliError| {
            let mut failure = Failure::new(error.to_string()).on_host(&chosen.name);
            failure
                .causes
                .extend(error.source().map(ToString::to_string));
            failure
        };
        let host = self.hosts.open(number, chosen).await?;
        let _made = CreatedDirectories::create(target.path()).map_err(local)?;
        let output = target.clone().open().map_err(local)?;
        let mut file = File::from_std(output.file().map_err(local)?);
        let downloaded = host
            .files()
            .download(self.source, &mut file, self.elevated)
            .await;
        host.close().await;
        let downloaded = downloaded.map_err(|error| transfer::failure(&chosen.name, &error))?;
        let unwritten = |error| local(output.error(error));
        file.flush().await.map_err(unwritten)?;
        file.sync_all().await.map_err(unwritten)?;
        localfile::set_mode(&file.into_std().await, downloaded.mode & 0o777).map_err(unwritten)?;
        output.commit().await.map_err(local)?;
        Ok(downloaded)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_and_host_names_cannot_escape_the_target_directory() {
        assert_eq!(file_name("/var/log/syslog"), Some("syslog"));
        assert_eq!(file_name("notes"), Some("notes"));
        for path in ["/var/log/", "/", "", "..", "/a/..", "~"] {
            assert_eq!(file_name(path), None, "{path}");
        }
        assert_eq!(directory_name("10.0.0.1"), "10.0.0.1");
        assert_eq!(directory_name("../up"), "_.._up");
        assert_eq!(directory_name("a:22 via b:22"), "a:22_via_b:22");
    }
}
