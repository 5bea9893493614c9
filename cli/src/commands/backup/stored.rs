//! `launchpad backup list` and `launchpad backup verify`. Neither connects to a host.

use std::path::{Path, PathBuf};

use ::backups::Listed;
use config::Reads;
use jiff::Timestamp;
use product::backup::store::Part;
use report::printable::printable;
use serde::Serialize;
use serde_json::json;

use crate::arguments::{OutputFormat, StoredOptions};
use crate::backups;
use crate::configuration;
use crate::error::{CliError, DONE};
use crate::output::pretty;
use crate::world::World;

#[derive(Serialize)]
struct Row {
    file: String,
    created: Option<String>,
    mke_version: Option<String>,
    swarm_id: Option<String>,
    parts: Vec<Part>,
}

pub(super) async fn list(world: &mut World, options: &StoredOptions) -> Result<u8, CliError> {
    let (found, if_empty) = find(world, options).await?;
    let rows = found.into_iter().map(|one| Row {
        file: one.path.display().to_string(),
        created: time(one.created),
        mke_version: Some(one.version),
        swarm_id: Some(one.cluster),
        parts: one.parts.into_iter().collect(),
    });
    let rows: Vec<Row> = rows.collect();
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
    let file: PathBuf = match file {
        Some(name) if backups::is_bare_name(world, name) => {
            let config = configuration::load(world, &options.cluster, Reads::Cluster).await?;
            backups::locate(world, &config, &options.backup, name)
        }
        // A path needs no configuration.
        Some(path) => path.to_owned(),
        None => {
            let (found, if_empty) = find(world, options).await?;
            let newest = found.into_iter().next();
            newest.ok_or(CliError::Prepare(if_empty))?.path
        }
    };
    let backup = backups::verify(world, &file, &options.backup).await?;
    let row = Row {
        file: backup.file,
        created: backup.created.and_then(time),
        mke_version: backup.version,
        swarm_id: backup.cluster,
        parts: backup.parts.into_keys().collect(),
    };
    world.print(&match options.output {
        OutputFormat::Json => pretty(&json!(row)),
        OutputFormat::Table => text(&[row]),
    })?;
    world.inform("The backup is intact, and the passphrase opens it");
    Ok(DONE)
}

/// Returns the backups of the cluster, and the message for the case that there are none.
async fn find(
    world: &mut World,
    options: &StoredOptions,
) -> Result<(Vec<Listed>, String), CliError> {
    let config = configuration::load(world, &options.cluster, Reads::Cluster).await?;
    let directory = backups::directory(world, &config, &options.backup);
    let shown = directory.display();
    if let Err(source) = directory.read_dir()
        && source.kind() != std::io::ErrorKind::NotFound
    {
        let what = format!("cannot list the backups in `{shown}`");
        return Err(CliError::Local { what, source });
    }
    let if_empty = format!("`{shown}` has no backup of the cluster `{}`", config.name);
    Ok((backups::list(world, &config, &options.backup), if_empty))
}

fn time(seconds: i64) -> Option<String> {
    Some(Timestamp::from_second(seconds).ok()?.to_string())
}

/// Lists the backups of one directory. A table with their paths would not fit on a terminal.
fn text(rows: &[Row]) -> String {
    let mut lines = Vec::new();
    for row in rows {
        let (directory, name) = row
            .file
            .split_at(row.file.rfind('/').map_or(0, |at| at + 1));
        if lines.is_empty() && !directory.is_empty() {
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
    }
    let lines = lines.iter().map(|line| printable(line).into_owned() + "\n");
    lines.collect()
}
