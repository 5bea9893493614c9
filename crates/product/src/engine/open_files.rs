//! Warns of containerd 2, with which the limit of open files in containers drops from 1048576 to 1024
//! (moby#51485). Services start as usual, and fail only under load, so no guard notices that.

use configurer::updates::{Transaction, is_containerd, major};
use phase::{Finding, HostId};
use serde_json::Value;

use crate::check_id::CheckId;

const FIRST_MAJOR: u64 = 2;

pub(crate) const CURE: &str = "to keep the limit, apply this `mcrConfig`: \
    `default-ulimits: {nofile: {Name: nofile, Soft: 1048576, Hard: 1048576}}`";

/// `installed` returns the version of a package before the `transaction`, and `settings` is daemon.json.
pub(crate) fn finding<'v>(
    id: HostId,
    transaction: &'v Transaction,
    installed: impl Fn(&str) -> Option<&'v str>,
    settings: Option<&str>,
) -> Option<Finding> {
    let mut updates = transaction.updates.iter();
    let (name, update) = updates.find(|(name, _)| is_containerd(name))?;
    let old = major(update.from.as_deref().or_else(|| installed(name))?)?;
    let new = major(&update.to)?;
    let settings = settings.and_then(|text| serde_json::from_str::<Value>(text).ok());
    let has_limit = settings.is_some_and(|it| it.pointer("/default-ulimits/nofile").is_some());
    if old >= FIRST_MAJOR || new < FIRST_MAJOR || has_limit {
        return None;
    }
    let message = format!(
        "{name} {new} lowers the limit of open files in every container from 1048576 to 1024"
    );
    Some(CheckId::OpenFiles.warning(id, message, CURE))
}
