//! `backup`: archives the cluster state of a manager to stdout or a file.
//!
//! The messages of the real command are not publicly documented.

use super::restore::Origin;
use super::serving;
use crate::backup::{self, BackupState, Record};
use crate::bundle::Entry;
use crate::context::{OperationContext, Stop};
use crate::engine::{Action, Payload, View, ViewSection};
use crate::fault::Point;
use crate::log::{Level, Line, timestamp};
use crate::openpgp::seal;
use crate::state::ClusterState;

/// The base directory for relative file names.
const DIRECTORY: &str = "/backup";

/// The name of the log file.
const LOG: &str = "backup.log";

pub(super) async fn run(context: &OperationContext) -> Result<(), Stop> {
    if context.flags.value("passphrase").is_none() && !context.flags.has("no-passphrase") {
        return Err(Stop::Fatal(
            "a backup holds keys: give a --passphrase, or --no-passphrase".to_owned(),
        ));
    }
    let view = context
        .look_as_manager(&[ViewSection::Configs, ViewSection::Time])
        .await?;
    let Some((_, state)) = ClusterState::of(&view) else {
        return Err(Stop::Fatal(
            "MKE is not installed on this cluster: there is nothing to back up".to_owned(),
        ));
    };
    if Record::all(&view)
        .iter()
        .any(|one| one.is_running(view.time))
    {
        return Err(Stop::Fatal("another backup is running".to_owned()));
    }
    context.pass(Point::Checked).await?;
    let mut record = begin(context, &view);
    keep(context, &record).await?;
    context.say(Level::Info, "Backing up the volumes of this manager");
    let made = make(context, &state, &view).await;
    record.backup_state = match &made {
        Ok(()) => BackupState::Success,
        Err(_) => BackupState::Failed,
    };
    if let Err(Stop::Fatal(why)) = &made {
        record.short_error.clone_from(why);
    }
    record.completed_at = timestamp(context.look(&[ViewSection::Time]).await?.time.as_secs());
    let old = Action::RemoveConfig(record.config());
    context.act("replace the record of the backup", old).await?;
    keep(context, &record).await?;
    made?;
    context.say(Level::Info, "Backup completed");
    Ok(())
}

/// Returns the initial record. If the API started the backup, the environment supplies the id and the host path.
fn begin(context: &OperationContext, view: &View) -> Record {
    let (flags, environment) = (&context.flags, &context.world.environment);
    let id = environment.value("UCP_BACKUP_ID").map(str::to_owned);
    let file = flags.value("file").unwrap_or_default();
    Record {
        id: id.unwrap_or_else(|| backup::id(context.seed(), "backup")),
        encrypted: flags.value("passphrase").is_some(),
        file_name: file.to_owned(),
        log_file_name: if has_log(context) { LOG } else { "" }.to_owned(),
        backup_path: environment
            .value("UCP_BACKUP_PATH")
            .unwrap_or_default()
            .to_owned(),
        backup_state: BackupState::InProgress,
        node_location: view.host_name.clone(),
        short_error: String::new(),
        created_at: timestamp(view.time.as_secs()),
        completed_at: "0001-01-01T00:00:00Z".to_owned(),
    }
}

async fn keep(context: &OperationContext, record: &Record) -> Result<(), Stop> {
    let create = Action::CreateConfig {
        name: record.config(),
        data: record.payload(),
    };
    let kept = context.act("keep the record of the backup", create).await;
    kept.map(drop)
}

/// Returns whether to write a log: only with `--file`, and not with `--include-logs=false`.
fn has_log(context: &OperationContext) -> bool {
    context.flags.value("file").is_some() && context.flags.value("include-logs") != Some("false")
}

async fn make(context: &OperationContext, state: &ClusterState, view: &View) -> Result<(), Stop> {
    let Some(kept) = serving::read_controller_cache(context).await else {
        return Err(Stop::Fatal(
            "the controller of this manager has no certificate yet".to_owned(),
        ));
    };
    let mut entries = backup::entries(state, &kept.identity);
    let origin = Origin {
        release: context.release.tag.clone(),
        swarm: view.swarm.cluster_id.clone(),
    };
    entries.push(origin.entry());
    entries.extend(context.faults.padding.map(|size| Entry {
        path: "./ucp-kv/padding".to_owned(),
        content: "x".repeat(size),
    }));
    let archive = backup::tar(&entries, view.time)
        .map_err(|error| Stop::Fatal(format!("cannot write the archive: {error}")))?;
    let is_private = context.faults.has_private_cipher;
    let archive = match context.flags.value("passphrase") {
        Some(passphrase) => seal(archive.as_bytes(), passphrase, context.seed(), is_private),
        None => archive,
    };
    let Some(file) = context.flags.value("file") else {
        context.mailbox.print(Line::Raw(archive));
        return Ok(());
    };
    write(context, file, archive).await?;
    if has_log(context) {
        write(context, LOG, "Backup completed\n".to_owned()).await?;
    }
    Ok(())
}

async fn write(context: &OperationContext, file: &str, content: String) -> Result<(), Stop> {
    let path = match file.starts_with('/') {
        true => file.to_owned(),
        false => format!("{DIRECTORY}/{file}"),
    };
    let what = format!("write {path}");
    let content = Payload(content.into_bytes());
    let write = Action::WriteFile { path, content };
    context.act(&what, write).await.map(drop)
}
