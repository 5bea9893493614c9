//! The findings about the state of a host that `status` and `patch` share.

use config::Suggest;
use configurer::updates::{Reason, Signs};
use phase::{Finding, HostId};

use crate::check_id::CheckId;
use crate::run::Run;

/// Reports one reason for a reboot. The hint depends on whether a reboot has already been tried.
pub(crate) fn needs_reboot(run: &Run, id: HostId, signs: &Signs, reason: &Reason) -> Finding {
    let check = CheckId::RebootNeeded;
    if !signs.has_survived(reason) {
        let patch = run.config.command_line(Suggest::Patch);
        let hint = format!("run `{patch}`, which also installs updates");
        return check.warning(id, format!("the host needs a reboot: {reason}"), hint);
    }
    survived(run, id, reason)
}

pub(super) fn survived(run: &Run, id: HostId, reason: &Reason) -> Finding {
    let cure = match reason {
        Reason::Kernel { .. } => "make the boot loader start that kernel, or remove it",
        _ => "look for the cause on the host",
    };
    let only = &[run.name(id)];
    let options = &["--reboot".to_owned()];
    let roll = run.config.command_line(Suggest::Roll { only, options });
    let hint = format!("{cure}; then run `{roll}`, because `patch` does not try again");
    CheckId::RebootNeeded.warning(id, format!("after a reboot, {reason}"), hint)
}

/// Warns of reboots that nothing coordinates with those of the other hosts.
pub(crate) fn other_updaters(id: HostId, signs: &Signs) -> Vec<Finding> {
    let check = CheckId::OtherUpdater;
    let automatic = signs.rebooting_updaters().map(|name| {
        let message = format!("{name} is set to reboot the host, without a drain");
        let hint = "turn off `Unattended-Upgrade::Automatic-Reboot` in /etc/apt, or `reboot` in \
                    /etc/dnf/automatic.conf; `patch` reboots the hosts that need it";
        check.warning(id, message, hint)
    });
    let scheduled = signs.has_scheduled_shutdown().then(|| {
        let hint = "unless you have scheduled it, run `sudo shutdown -c` on the host";
        check.warning(id, "a shutdown of the host is scheduled", hint)
    });
    automatic.chain(scheduled).collect()
}
