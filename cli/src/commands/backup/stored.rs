//! `launchpad backup list` and `launchpad backup verify`. Neither connects to a host.

use std::path::{Path, PathBuf};

use config::Reads;
use jiff::Timestamp;
use product::backup::store::Part;
use report::table::Table;
use serde::Serialize;
use serde_json::json;

use crate::arguments::{OutputFormat, StoredOptions};
use crate::backups::{self, Listed};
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
        OutputFormat::Table => world.print(&table(rows))?,
    }
    Ok(DONE)
}

pub(super) async fn verify(
    world: &mut World,
    file: Option<&Path>,
    options: &StoredOptions,
) -> Result<u8, CliError> {
    let file: PathBuf = if let Some(file) = file {
        file.to_owned()
    } else {
        let (found, if_empty) = find(world, options).await?;
        let newest = found.into_iter().next();
        newest.ok_or(CliError::Prepare(if_empty))?.path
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
        OutputFormat::Table => table(vec![row]),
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

fn table(rows: Vec<Row>) -> String {
    let mut table = Table::new(["CREATED", "MKE", "PARTS", "FILE"]);
    for row in rows {
        let parts: Vec<String> = row.parts.iter().map(Part::to_string).collect();
        table.row([
            row.created,
            row.mke_version,
            Some(parts.join(",")),
            Some(row.file),
        ]);
    }
    table.to_text()
}
