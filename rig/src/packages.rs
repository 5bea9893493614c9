//! Package management scripts for apt, dnf or yum, and zypper.
//!
//! All scripts are non-interactive. If another package manager holds a lock, they report that and
//! wait, with a timeout.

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

/// Refreshes the index. `apt-get update` uses a separate lock for its lists, which
/// `DPkg::Lock::Timeout` does not cover.
const APT_UPDATE: &str = include_str!("scripts/apt_update.sh");

/// Installs packages (`name` or `name=version`). Completes an interrupted dpkg run first.
const APT_INSTALL: &str = include_str!("scripts/apt_install.sh");

/// Removes installed packages and their automatically installed dependencies. Arguments: $1
/// `remove` or `purge`, followed by the package names.
const APT_REMOVE: &str = include_str!("scripts/apt_remove.sh");

const DNF: &str = "tool=$(command -v dnf || command -v yum) || { echo 'neither dnf nor yum is \
                   there' >&2; exit 1; }\n";

/// dnf reports failures of package scriptlets on standard output, so that is redirected.
const DNF_INSTALL: &str = "exec \"$tool\" install -y -q \"$@\" >&2\n";

const DNF_REMOVE: &str = include_str!("scripts/dnf_remove.sh");

const DNF_UPDATE: &str = "exec \"$tool\" makecache -q >&2\n";

/// By default, zypper fails immediately with status 7 if another instance is running. This setting
/// makes it wait.
const ZYPPER: &str = r#"
ZYPP_LOCK_TIMEOUT=300
export ZYPP_LOCK_TIMEOUT
"#;

/// zypper reports errors on standard output, so that is redirected.
const ZYPPER_INSTALL: &str =
    "exec zypper --non-interactive --quiet install --auto-agree-with-licenses -- \"$@\" >&2\n";

/// Passes an option without which zypper refuses to replace packages from another vendor.
const ZYPPER_REPLACE: &str = include_str!("scripts/zypper_replace.sh");

const ZYPPER_REMOVE: &str = include_str!("scripts/zypper_remove.sh");

const ZYPPER_UPDATE: &str = "exec zypper --non-interactive --quiet refresh >&2\n";

/// Returns the script that refreshes the index.
pub fn refresh_script(manager: Manager) -> String {
    match manager {
        Manager::Apt => APT_UPDATE.to_owned(),
        Manager::Dnf => format!("{DNF}{DNF_UPDATE}"),
        Manager::Zypper => format!("{ZYPPER}{ZYPPER_UPDATE}"),
    }
}

/// Returns the script that installs its arguments.
pub fn install_script(manager: Manager) -> String {
    match manager {
        Manager::Apt => APT_INSTALL.to_owned(),
        Manager::Dnf => format!("{DNF}{DNF_INSTALL}"),
        Manager::Zypper => format!("{ZYPPER}{ZYPPER_INSTALL}"),
    }
}

/// Returns the script that installs its arguments, and may replace packages from another vendor.
pub fn replace_script(manager: Manager) -> String {
    match manager {
        Manager::Apt | Manager::Dnf => install_script(manager),
        Manager::Zypper => format!("{ZYPPER}{ZYPPER_REPLACE}"),
    }
}

/// Returns the script that removes its arguments, if they are installed. For apt, the first
/// argument is `remove` or `purge`.
pub fn remove_script(manager: Manager) -> String {
    match manager {
        Manager::Apt => APT_REMOVE.to_owned(),
        Manager::Dnf => format!("{DNF}{DNF_REMOVE}"),
        Manager::Zypper => format!("{ZYPPER}{ZYPPER_REMOVE}"),
    }
}
