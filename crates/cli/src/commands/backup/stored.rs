//! `launchpad backup list` and `launchpad backup verify`. Neither connects to a host.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use clap::Args;
use config::{Config, Reads, Role, Suggest};
use jiff::Timestamp;
use product::archive::stored_backup::{
    Condition, Details, Origin, Part, Reason, StoredBackup, UNPROVED,
};
use product::backup::store::VerifiedBackup;
use product::catalogue;
use report::printable::printable;
use serde::Serialize;
use serde_json::json;

use crate::backups;
use crate::error::{CliError, DONE};
use crate::input::configuration;
use crate::options::{BackupOptions, ClusterOptions, Common, OutputFormat};
use crate::output::pretty;
use crate::world::World;

/// Options of the commands that read stored backups.
#[derive(Debug, Clone, Args)]
pub(crate) struct StoredOptions {
    /// Output format
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    #[command(flatten)]
    pub(crate) backup: BackupOptions,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

#[derive(Serialize)]
struct Row {
    file: String,
    created: Option<String>,
    mke_version: Option<String>,
    swarm_id: Option<String>,
    parts: Vec<Part>,
    reason: Option<Reason>,
    condition: Option<Condition>,
    unproved: Vec<Part>,
    swarm_expires: Option<String>,
}

impl Row {
    fn new(file: String, origin: Option<Origin>, parts: &BTreeMap<Part, Details>) -> Self {
        let mke_version = origin.as_ref().and_then(|it| it.mke_version().cloned());
        let expires = origin.as_ref().and_then(|it| it.swarm_expires(parts));
        let unproved = parts.iter().filter(|(_, it)| it.contains_key(UNPROVED));
        Self {
            file,
            created: origin.as_ref().and_then(|it| time(it.created)),
            mke_version,
            reason: origin.as_ref().map(|it| it.reason),
            condition: origin.as_ref().map(|it| it.condition),
            swarm_id: origin.map(|it| it.cluster),
            parts: parts.keys().copied().collect(),
            unproved: unproved.map(|(part, _)| *part).collect(),
            swarm_expires: expires.and_then(time),
        }
    }

    /// Returns what distinguishes the backup from an ordinary one.
    fn notes(&self) -> impl Iterator<Item = String> {
        let reason = self.reason.and_then(|reason| match reason {
            Reason::Requested => None,
            Reason::Upgrade => Some("made before an upgrade"),
            Reason::Replaced => Some("the state before a restore"),
            Reason::Salvaged => Some("salvaged by `recover`"),
        });
        let condition = self.condition.and_then(|condition| match condition {
            Condition::Healthy => None,
            Condition::Upgrading => Some("an upgrade had not finished"),
            Condition::Unhealthy => Some("MKE was not healthy"),
        });
        let unproved = self
            .unproved
            .iter()
            .map(|part| format!("{part} is unproved"));
        let expires = self
            .swarm_expires
            .iter()
            .map(|at| format!("the swarm expires at {at}"));
        let words = reason.into_iter().chain(condition).map(str::to_owned);
        words.chain(unproved).chain(expires)
    }
}

pub(super) async fn list(world: &mut World, options: &StoredOptions) -> Result<u8, CliError> {
    let config = configuration::load(world, &options.cluster, Reads::Backups).await?;
    let (found, if_empty) = find(world, &config, options)?;
    for StoredBackup { file, damage, .. } in &found {
        if let Some(damage) = damage {
            world.say(&printable(&format!(
                "warning: the backup `{file}` is damaged: {damage}"
            )));
        }
    }
    let rows = found.into_iter();
    let rows = Vec::from_iter(rows.map(|one| Row::new(one.file, Some(one.origin), &one.parts)));
    match options.output {
        OutputFormat::Json => world.print(&pretty(&json!(rows)))?,
        OutputFormat::Table if rows.is_empty() => world.inform(&if_empty),
        OutputFormat::Table => world.print(&text(&rows))?,
    }
    Ok(DONE)
}

pub(super) async fn verify(
    world: &mut World,
    file: Option<&Path>,
    options: &StoredOptions,
) -> Result<u8, CliError> {
    let (file, config) = match file {
        Some(path) if !backups::is_bare_name(world, path) => {
            (path.to_owned(), optional_config(world, options).await?)
        }
        Some(_) | None => {
            let config = configuration::load(world, &options.cluster, Reads::Backups).await?;
            let file = match file {
                Some(name) => backups::locate(world, &config, &options.backup, name),
                None => newest(world, &config, options)?,
            };
            (file, Some(config))
        }
    };
    let settings = config
        .as_ref()
        .map(|config| config.backup.clone())
        .unwrap_or_default();
    let backup = backups::verify(world, &file, (&settings, &options.backup)).await?;
    let all = [Part::Mke, Part::Msr, Part::Swarm];
    if let Some(error) = backups::unproved(&backup, &all).or(backups::unlisted_parts(&backup)) {
        return Err(error);
    }
    if let Some(config) = &config {
        if let Some(error) = backups::from_drill(config, &backup) {
            // The file in the current directory may only be the one that the fleet was started from.
            if options.cluster.config.is_some() {
                return Err(error);
            }
            world.say(&error.text_as("warning"));
        }
        warn_without_msr(world, config, &backup);
    }
    let verdict = match backup.origin {
        Some(_) => "The backup is intact: the whole archive was read",
        None => {
            "The whole archive was read. launchpad did not create it, so it cannot confirm that it \
             is an MKE backup"
        }
    };
    let mut row = Row::new(backup.file, backup.origin, &backup.parts);
    row.unproved.clear();
    world.print(&match options.output {
        OutputFormat::Json => pretty(&json!(row)),
        OutputFormat::Table => text(&[row]),
    })?;
    world.inform(verdict);
    Ok(DONE)
}

/// Warns if a backup of the configured cluster lacks its MSR.
fn warn_without_msr(world: &mut World, config: &Config, backup: &VerifiedBackup) {
    let has_msr = config.hosts.iter().any(|host| host.role == Role::Msr);
    let name = backup.origin.as_ref().map(Origin::current_name);
    if has_msr && name == Some(config.name.as_str()) && !backup.parts.contains_key(&Part::Msr) {
        let command = config.command_line(Suggest::Backup);
        world.say_with_hint(
            "warning: the backup does not include the cluster's MSR",
            &format!("run `{command}`"),
        );
    }
}

/// Returns the configuration if there is a valid one. The path of a backup needs none.
async fn optional_config(
    world: &mut World,
    options: &StoredOptions,
) -> Result<Option<Config>, CliError> {
    match configuration::load_quietly(world, &options.cluster, Reads::Backups).await {
        Ok(loaded) => Ok(Some(loaded.config)),
        Err(error @ CliError::Interrupted(_)) => Err(error),
        Err(_) => Ok(None),
    }
}

/// Returns the newest backup of the configured hosts. Another cluster may have the same name.
fn newest(
    world: &mut World,
    config: &Config,
    options: &StoredOptions,
) -> Result<PathBuf, CliError> {
    let (found, if_empty) = find(world, config, options)?;
    let is_listed = |address: &String| config.hosts.iter().any(|host| host.address() == address);
    let fits = |one: &&StoredBackup| {
        one.origin.managers.is_empty() || one.origin.managers.values().any(is_listed)
    };
    if let Some(own) = found.iter().find(fits) {
        return Ok(PathBuf::from(&own.file));
    }
    let other = found.first().ok_or(CliError::Prepare(if_empty))?;
    world.say_with_hint(
        "warning: the newest backup with this name was made on other managers than those in `spec.hosts`",
        "it belongs to another cluster, unless the managers have been replaced since",
    );
    Ok(PathBuf::from(&other.file))
}

/// Returns the backups of the cluster, and the message for the case that there are none.
fn find(
    world: &World,
    config: &Config,
    options: &StoredOptions,
) -> Result<(Vec<StoredBackup>, String), CliError> {
    let directory = backups::directory(world, config, &options.backup);
    if directory.as_os_str().is_empty() {
        let message = "cannot find the home directory, which holds the backups".to_owned();
        return Err(CliError::Prepare(message).hint("specify the directory with `--backup-dir`"));
    }
    let shown = directory.display();
    if let Err(source) = directory.read_dir()
        && source.kind() != std::io::ErrorKind::NotFound
    {
        let what = format!("cannot list the backups in `{shown}`");
        return Err(CliError::Local { what, source });
    }
    let stored = backups::list(world, config, &options.backup);
    let own = Vec::from_iter(
        catalogue::of_name(&stored, &config.name)
            .into_iter()
            .cloned(),
    );
    let mut if_empty = format!("there is no backup of the cluster `{}`", config.name);
    if let Some(other) = stored
        .iter()
        .find(|one| Path::new(&one.file).starts_with(&directory))
    {
        let name = printable(other.origin.current_name());
        if_empty += &format!(", but there are backups of `{name}`, which may be its earlier name");
    }
    let searched = backups::searched(world, config, &options.backup);
    Ok((own, format!("{if_empty} ({searched})")))
}

fn time(seconds: i64) -> Option<String> {
    Some(Timestamp::from_second(seconds).ok()?.to_string())
}

/// Lists the backups below their directories. A table with their paths would not fit on a terminal.
fn text(rows: &[Row]) -> String {
    let (mut lines, mut shown) = (Vec::new(), "");
    for row in rows {
        let (directory, name) = row
            .file
            .split_at(row.file.rfind('/').map_or(0, |at| at + 1));
        if std::mem::replace(&mut shown, directory) != directory {
            lines.push(directory.to_owned());
        }
        let parts: Vec<String> = row.parts.iter().map(Part::to_string).collect();
        let facts = [
            row.created.as_ref().map(|time| format!("created: {time}")),
            row.mke_version.as_ref().map(|it| format!("MKE: {it}")),
            Some(format!("parts: {}", parts.join(","))),
        ];
        let facts: Vec<String> = facts.into_iter().flatten().collect();
        lines.extend([format!("  {name}"), format!("    {}", facts.join("  "))]);
        let notes = Vec::from_iter(row.notes()).join("; ");
        lines.extend((!notes.is_empty()).then(|| format!("    {notes}")));
    }
    let lines = lines.iter().map(|line| printable(line).into_owned() + "\n");
    lines.collect()
}
