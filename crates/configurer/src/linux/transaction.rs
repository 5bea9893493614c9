//! Asks a package manager what an upgrade of the engine would install.

use std::time::Duration;

use rig::packages::Manager;
use rig::{Command, Effect};

use super::updates::{Transaction, UnexpectedAnswer};

// These two take the arguments of an install. Without its lock, apt ignores an interrupted dpkg.
pub(super) const RESOLVE_APT: &str =
    "LC_ALL=C apt-get install -s -q -o Debug::NoLocking=1 \"$@\"\n";
pub(super) const RESOLVE_DNF: &str = include_str!("../scripts/resolve_dnf_packages.sh");

/// zypper's summary has no versions, but it caches every package, even from a local repository.
/// Argument: the cache.
pub(super) const LIST_ZYPPER: &str = "find \"$1\" -type f -name '*.rpm'\n";

pub(super) fn command(script: String, arguments: &[&str]) -> Command {
    Command::script(script, Effect::Change)
        .args(arguments.iter().copied())
        .title("resolve the upgrade of the engine")
        .timeout(Duration::from_secs(600))
        .elevated()
}

/// Parses the output of one of the scripts above.
pub(super) fn parse(manager: Manager, output: &str) -> Result<Transaction, UnexpectedAnswer> {
    match manager {
        Manager::Apt | Manager::Dnf => Transaction::parse(manager, output),
        Manager::Zypper => Ok(Transaction::of_rpm_files(output)),
    }
}
