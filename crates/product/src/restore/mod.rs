//! Restores a backup, following
//! <https://docs.mirantis.com/mke/current/ops/disaster-recovery/restore-mke.html> and
//! <https://docs.mirantis.com/mke/current/ops/disaster-recovery/restore-swarm.html>.

pub(crate) mod back_up_current_mke;
pub(crate) mod inspect_restore;
pub(crate) mod mke_swarm;
pub(crate) mod place_services;
pub(crate) mod plain_swarm;
pub(crate) mod remove_mke;
pub(crate) mod remove_msr;
pub(crate) mod restore_mke;
pub(crate) mod restore_msr;
pub(crate) mod restore_swarm;
mod validate_backup;
pub(crate) mod validate_msr_login;
pub(crate) mod validate_msr_restore;
pub(crate) mod validate_restore;

use std::io::Read;

use phase::Failure;

use crate::archive::stored_backup::Part;
use crate::backup::store::VerifiedBackup;

/// Opens the decrypted content of a part.
fn read(backup: &VerifiedBackup, part: Part) -> Result<Box<dyn Read + Send>, Failure> {
    let failure = |error| Failure::new(format!("cannot read `{}`", backup.file)).caused_by(&error);
    backup.source.read(part).map_err(failure)
}
