//! Reboots Windows hosts if an installer requires it. A new boot time confirms the reboot.

use std::time::Duration;

use config::Endpoint;
use configurer::{Boot, windows};
use phase::{Context, Failure, HostId, Polled, Polling};

use crate::run::MkeDomain;
use crate::run::failure::explain;

/// Timeout for a reboot. The host installs a Windows feature while it boots.
const REBOOT_TIMEOUT: Duration = Duration::from_secs(30 * 60);

/// Reboots a host unless it is already rebooting, and waits for it to come back up. Refuses to
/// reboot the machine on which launchpad is running.
pub(crate) async fn reboot(
    cx: &Context<MkeDomain>,
    id: HostId,
    booted: Boot,
    has_begun: bool,
) -> Result<(), Failure> {
    if matches!(cx.run.host_config(id).connection, Endpoint::Local) {
        let failure = Failure::new("the host needs a reboot, and it runs launchpad");
        return Err(failure.hint("reboot it, then run the same command again"));
    }
    let host = cx.run.host(id)?;
    if !has_begun {
        cx.progress(id, "rebooting");
        let requested = host.run(windows::request_reboot()).await;
        requested.map_err(|error| explain("cannot reboot the host", &error))?;
    }
    // The connection does not survive the reboot.
    host.close().await;
    let what = "the host to be back after its reboot";
    cx.wait_until(id, what, Polling::until(REBOOT_TIMEOUT), || async {
        let asked = host.run(windows::read_boot()).await;
        Ok(
            match asked.map(|output| Boot::read(&output.stdout_text())) {
                Ok(Some(now)) if now.is_after(booted) => Polled::Done(()),
                Ok(_) => {
                    host.close().await;
                    Polled::NotYet("it has not gone down yet".to_owned())
                }
                Err(error) => Polled::NotYet(explain("it does not answer", &error).to_string()),
            },
        )
    })
    .await
}
