//! Package management scripts for apt, dnf or yum, and zypper.
//!
//! All scripts are non-interactive. If another process holds the package manager's lock, they print
//! a message and wait for the lock, up to a timeout.
//!
//! Text before a script can set two variables for options that arguments cannot express. `places`
//! selects other sources and caches for the refresh of apt and zypper, and for zypper's
//! [`replace_script`]. That script also passes `download_only` to `zypper install`.

/// A package manager.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Manager {
    /// Debian and derivatives.
    Apt,
    /// RHEL and derivatives. Falls back to yum if dnf is missing.
    Dnf,
    /// SLES.
    Zypper,
}

/// Refreshes the package index. `apt-get update` takes a separate lock on the package lists, and
/// `DPkg::Lock::Timeout` does not apply to that lock.
const APT_UPDATE: &str = include_str!("scripts/apt_update.sh");

/// Completes an interrupted dpkg run, or waits for one that is in progress. Edited configuration
/// files are kept.
const APT_REPAIR: &str = include_str!("scripts/apt_repair.sh");

/// Installs packages (`name` or `name=version`).
const APT_INSTALL: &str = include_str!("scripts/apt_install.sh");

/// Removes installed packages and their automatically installed dependencies. Arguments: $1
/// `remove` or `purge`, followed by the package names.
const APT_REMOVE: &str = include_str!("scripts/apt_remove.sh");

const DNF: &str = "tool=$(command -v dnf || command -v yum) || { echo 'neither dnf nor yum is \
                   installed' >&2; exit 1; }\n";

/// Redirects standard output, where dnf prints scriptlet failures, to standard error.
const DNF_INSTALL: &str = "exec \"$tool\" install -y -q \"$@\" >&2\n";

const DNF_REMOVE: &str = include_str!("scripts/dnf_remove.sh");

const DNF_UPDATE: &str = "exec \"$tool\" makecache -q >&2\n";

/// By default, zypper fails immediately with status 7 if another instance is running. This setting
/// makes it wait.
const ZYPPER: &str = r#"
ZYPP_LOCK_TIMEOUT=300
export ZYPP_LOCK_TIMEOUT
"#;

/// Redirects standard output, where zypper prints its errors, to standard error.
const ZYPPER_INSTALL: &str =
    "exec zypper --non-interactive --quiet install --auto-agree-with-licenses -- \"$@\" >&2\n";

/// Installs packages and allows a vendor change, which zypper refuses by default.
const ZYPPER_REPLACE: &str = include_str!("scripts/zypper_replace.sh");

const ZYPPER_REMOVE: &str = include_str!("scripts/zypper_remove.sh");

const ZYPPER_UPDATE: &str = "exec zypper --non-interactive --quiet ${places-} refresh >&2\n";

/// Returns a script that refreshes the package index.
///
/// apt succeeds even if a server is unreachable. Optional arguments make this an error if it
/// matters: a part of the URL of a required repository (may be empty), then the packages to install.
pub fn refresh_script(manager: Manager) -> String {
    match manager {
        Manager::Apt => APT_UPDATE.to_owned(),
        Manager::Dnf => format!("{DNF}{DNF_UPDATE}"),
        Manager::Zypper => format!("{ZYPPER}{ZYPPER_UPDATE}"),
    }
}

/// Returns a script that installs the packages passed as arguments.
pub fn install_script(manager: Manager) -> String {
    match manager {
        Manager::Apt => format!("{APT_REPAIR}{APT_INSTALL}"),
        Manager::Dnf => format!("{DNF}{DNF_INSTALL}"),
        Manager::Zypper => format!("{ZYPPER}{ZYPPER_INSTALL}"),
    }
}

/// Returns a script that installs the packages passed as arguments, allowing a vendor change.
pub fn replace_script(manager: Manager) -> String {
    match manager {
        Manager::Apt | Manager::Dnf => install_script(manager),
        Manager::Zypper => format!("{ZYPPER}{ZYPPER_REPLACE}"),
    }
}

/// Returns a script that removes the packages passed as arguments, if they are installed. For apt,
/// the first argument must be `remove` or `purge`.
pub fn remove_script(manager: Manager) -> String {
    match manager {
        Manager::Apt => format!("{APT_REPAIR}{APT_REMOVE}"),
        Manager::Dnf => format!("{DNF}{DNF_REMOVE}"),
        Manager::Zypper => format!("{ZYPPER}{ZYPPER_REMOVE}"),
    }
}
