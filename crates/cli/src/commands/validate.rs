//! `launchpad validate`: checks configurations without connecting to any host.

use clap::Args;
use config::{Code, Config, Diagnostic, Diagnostics, Endpoint, Severity};
use product::commands::supported::{Purpose, unsupported_settings};
use product::commands::switches;
use serde_json::json;

use crate::error::{self, CliError};
use crate::input::{configuration, reading};
use crate::options::{Common, OutputFormat, ReleaseOptions};
use crate::world::World;
use crate::{output, signals};

#[derive(Debug, Clone, Args)]
pub(crate) struct ValidateArguments {
    /// Configuration files; `-` reads standard input [default: launchpad.yaml]
    #[arg(long, short = 'c', value_name = "PATH", num_args = 1..)]
    pub(crate) config: Vec<String>,
    /// Configuration files (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) files: Vec<String>,
    #[command(flatten)]
    pub(crate) releases: ReleaseOptions,
    /// Output format: text on stderr, or JSON on stdout
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    #[command(flatten)]
    pub(crate) common: Common,
}

impl ValidateArguments {
    /// Returns all configuration paths, whether positional or passed with `--config`.
    pub(crate) fn paths(&self) -> Vec<&str> {
        let all = self.config.iter().chain(&self.files);
        all.map(String::as_str).collect()
    }
}

/// The diagnostics for one configuration.
struct Checked {
    file: String,
    found: Diagnostics,
}

pub(crate) async fn run(world: &mut World, arguments: &ValidateArguments) -> Result<u8, CliError> {
    world.policy.needs_secrets = false;
    configuration::read_compatibility(world, &arguments.releases).await?;
    let paths = arguments.paths();
    if paths.iter().filter(|path| **path == "-").count() > 1 {
        let message = "standard input can be read only once: pass `-` once";
        return Err(CliError::Usage(message.to_owned()));
    }
    let mut checked = Vec::new();
    for path in &paths {
        checked.push(check(world, Some(path)).await?);
    }
    if paths.is_empty() {
        checked.push(check(world, None).await?);
    }
    match arguments.output {
        OutputFormat::Json => {
            let files: Vec<_> = checked.iter().map(Checked::json).collect();
            world.print(&output::pretty(&files.into()))?;
        }
        OutputFormat::Table => {
            let is_shown = |one: &&Checked| {
                !world.is_quiet || one.found.has_errors() || one.found.count(Severity::Warning) > 0
            };
            let texts: Vec<String> = checked.iter().filter(is_shown).map(Checked::text).collect();
            if !texts.is_empty() {
                world.say(&texts.join("\n\n"));
            }
        }
    }
    let is_wrong = checked.iter().any(|one| one.found.has_errors());
    Ok(if is_wrong { error::USAGE } else { error::DONE })
}

/// Validates one configuration. An unreadable file becomes a diagnostic, so that the remaining
/// files are still checked.
async fn check(world: &mut World, path: Option<&str>) -> Result<Checked, CliError> {
    let unreadable = |file: String, message: String| {
        let problem = Diagnostic::of_file(Code::Unreadable, file.clone(), message);
        let found = Diagnostics::from(vec![problem]);
        Ok(Checked { file, found })
    };
    let source = match reading::read(world, path).await {
        Ok((source, _)) => source,
        Err(CliError::NoConfig(error)) => {
            let first = error.tried.first().map(|path| path.display().to_string());
            let file = path.map(str::to_owned).or(first).unwrap_or_default();
            return unreadable(file, error.to_string());
        }
        Err(CliError::Read { path, source }) => {
            let file = path.display().to_string();
            return unreadable(file, format!("the file cannot be read: {source}"));
        }
        Err(other) => return Err(other),
    };
    let file = source.name.clone();
    let loaded = config::load(source, world);
    if loaded.is_err()
        && let Some(interrupted) = signals::interruption(world).await
    {
        return Err(interrupted);
    }
    let found = match loaded {
        Ok(loaded) => {
            let unsupported = unsupported_settings(&loaded.config, Purpose::Install);
            loaded
                .warnings
                .iter()
                .cloned()
                .chain(missing_keys(&loaded.config, world))
                .chain(unsupported)
                .chain(switches::diagnostics(&loaded.config))
                .chain(configuration::wrong_keys(&loaded.config))
                .collect::<Vec<_>>()
                .into()
        }
        Err(found) => found,
    };
    Ok(Checked { file, found })
}

/// Returns a warning for each private key that is missing locally. This is not an error, because
/// `apply` may run on another machine.
fn missing_keys(config: &Config, world: &World) -> Vec<Diagnostic> {
    let mut keys = Vec::new();
    for host in &config.hosts {
        let (block, key) = match &host.connection {
            Endpoint::Ssh(ssh) => ("ssh", &ssh.key_path),
            Endpoint::OpenSsh(open_ssh) => ("openSSH", &open_ssh.key_path),
            Endpoint::WinRm(_) => ("winRM", &None),
            Endpoint::Local => continue,
        };
        let mut place = format!("{}.{block}", host.path());
        keys.extend(key.as_ref().map(|key| (format!("{place}.keyPath"), key)));
        for bastion in host.connection.bastions() {
            place += ".bastion";
            let key = bastion.key_path.as_ref();
            keys.extend(key.map(|key| (format!("{place}.keyPath"), key)));
        }
    }
    let missing = keys.into_iter().filter_map(|(place, key)| {
        let key = world.current_dir.join(key);
        if config::World::exists(world, &key) {
            return None;
        }
        let message = format!(
            "the private key `{}` does not exist on this machine: `plan` and `apply` cannot log in \
             with it",
            key.display()
        );
        Some(Diagnostic {
            severity: Severity::Warning,
            hint: Some("correct `keyPath`, or remove it to use the default SSH keys".to_owned()),
            ..config.problem_at(Code::FileUnreadable, &place, message)
        })
    });
    missing.collect()
}

impl Checked {
    /// Formats the diagnostics and a summary line.
    fn text(&self) -> String {
        let summary = format!("`{}` {}", self.file, self.summary());
        if self.found.items.is_empty() {
            return summary;
        }
        format!("{}\n\n{summary}", self.found)
    }

    fn summary(&self) -> String {
        let count = |severity: Severity| match self.found.count(severity) {
            0 => None,
            1 => Some(format!("1 {severity}")),
            count => Some(format!("{count} {severity}s")),
        };
        match (count(Severity::Error), count(Severity::Warning)) {
            (None, None) => "is valid".to_owned(),
            (None, Some(warnings)) => format!("is valid, with {warnings}"),
            (Some(errors), None) => format!("is not valid: {errors}"),
            (Some(errors), Some(warnings)) => format!("is not valid: {errors}, {warnings}"),
        }
    }

    /// Formats the diagnostics as JSON.
    fn json(&self) -> serde_json::Value {
        let problems: Vec<_> = self.found.items.iter().map(problem).collect();
        json!({
            "file": self.file,
            "valid": !self.found.has_errors(),
            "errors": self.found.count(Severity::Error),
            "warnings": self.found.count(Severity::Warning),
            "more": self.found.more,
            "problems": problems,
        })
    }
}

fn problem(one: &Diagnostic) -> serde_json::Value {
    json!({
        "file": one.file,
        "line": one.position.map(|at| at.line),
        "column": one.position.map(|at| at.column),
        "path": one.path,
        "severity": one.severity,
        "code": one.code,
        "message": one.message,
        "hint": one.hint,
    })
}
