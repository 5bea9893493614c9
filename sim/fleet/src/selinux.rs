//! SELinux as scripts see it: the current mode in `/sys/fs/selinux/enforce`, and the mode for the
//! next boot in `/etc/selinux/config`.

use std::time::Duration;

use crate::files::Credentials;
use crate::host::Host;
use crate::profile::Family;

/// The file that holds the current mode.
pub const NOW: &str = "/sys/fs/selinux/enforce";

pub(crate) const CONFIG: &str = "/etc/selinux/config";

/// Returns whether SELinux is enforcing, or `None` if it is disabled.
pub fn is_enforcing(host: &Host) -> Option<bool> {
    let text = host.files.text(NOW)?;
    Some(text.trim() == "1")
}

/// Returns the mode for the next boot: `enforcing`, `permissive` or `disabled`.
pub fn configured(host: &Host) -> String {
    let text = host.files.text(CONFIG).unwrap_or_default();
    let mut lines = text.lines().rev();
    let found = lines.find_map(|line| line.strip_prefix("SELINUX="));
    found.unwrap_or("disabled").trim().to_owned()
}

/// Applies the configured mode at boot.
pub(crate) fn boot(host: &mut Host, now: Duration) {
    if host.family != Family::El {
        return;
    }
    let value = match configured(host).as_str() {
        "enforcing" => Some("1\n"),
        "permissive" => Some("0\n"),
        _ => None,
    };
    let root = Credentials::root();
    // Errors are ignored: on a real host, the kernel provides this file.
    let _ = match value {
        Some(value) => host.files.write(NOW, value, 0o644, &root, now),
        None => host.files.remove_file(NOW, &root, now),
    };
}

/// An SELinux mode.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SeLinux {
    /// Policy violations are denied.
    Enforcing,
    /// Policy violations are only logged.
    Permissive,
    /// SELinux is disabled.
    Disabled,
}
