//! `backup`: prints the metadata of the registry as a tar archive that is not encrypted
//! (<https://docs.mirantis.com/msr/2.9/cli-ref/backup.html>).
//!
//! `restore` reads it from standard input (<https://docs.mirantis.com/msr/2.9/cli-ref/restore.html>).
//!
//! Assumed, because it is not documented: the content of the archive; that both refuse another
//! version; that `restore` keeps an existing volume `dtr-registry-<id>` and the network; and that it
//! accepts replicas whose containers were removed without `destroy`.

use std::time::Duration;

use super::bootstrapper::check_same_version;
use super::cluster::Cluster;
use super::members::{Member, Settings};
use super::storage::Storage;
use crate::backup::tar;
use crate::bundle::Entry;
use crate::context::{OperationContext, Stop};
use crate::engine::{Action, Reply};
use crate::fault::Point;
use crate::log::Line;
use crate::operation::restore::member;

pub(super) async fn run(context: &OperationContext) -> Result<(), Stop> {
    let cluster = Cluster::connect(context).await?;
    let (_, member) = cluster.existing()?;
    check_same_version(member, context)?;
    context.pass(Point::Checked).await?;
    let entry = Entry {
        path: path(context),
        // Serializing strings cannot fail.
        content: serde_json::to_string(member).unwrap_or_default(),
    };
    let archive = tar(&[entry], Duration::ZERO)
        .map_err(|error| Stop::Fatal(format!("cannot write the archive: {error}")))?;
    context.mailbox.print(Line::Raw(archive));
    Ok(())
}

/// Returns the settings in the backup on standard input.
pub(super) async fn read(context: &OperationContext) -> Result<Settings, Stop> {
    if Storage::given(context).is_none() {
        return Err(Stop::Fatal("a storage flag is required".to_owned()));
    }
    let read = Action::ReadFile("/dev/stdin".to_owned());
    let Reply::File(archive) = context.act("read the backup", read).await? else {
        return Err(Stop::Fatal("there is no backup on stdin".to_owned()));
    };
    member::<Member>(&archive.0, &path(context)).map(|found| found.settings)
}

fn path(context: &OperationContext) -> String {
    format!("dtr-backup-v{}/rethink/properties/0", context.release.tag)
}
