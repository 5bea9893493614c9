//! Reboots a host, and waits until it reports a new boot.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use config::Endpoint;
use configurer::Boot;
use phase::{Context, Failure, HostId, Polled, Polling};
use rig::Host;

use crate::run::failure::{Classify as _, explain};
use crate::run::{ClusterDomain, lock};

/// Timeout for a reboot. Servers test their memory, and Windows installs updates while it boots.
const REBOOT_TIMEOUT: Duration = Duration::from_secs(30 * 60);

/// Reboots a host unless it is already rebooting, and waits for it to come back up. Refuses to
/// reboot the machine on which launchpad is running.
pub(crate) async fn reboot(
    cx: &Context<ClusterDomain>,
    id: HostId,
    booted: &Boot,
    has_begun: bool,
) -> Result<(), Failure> {
    if matches!(cx.run.host_config(id).connection, Endpoint::Local) {
        let failure = Failure::new("the host needs a reboot, but launchpad is running on it");
        return Err(failure.hint("reboot it, then run the same command again"));
    }
    let host = cx.run.host(id)?;
    lock::across_reboot(cx, id, async {
        cx.progress(id, "rebooting");
        let is_requested = AtomicBool::new(has_begun || request(host, booted).await?);
        // The connection does not survive the reboot.
        host.close().await;
        let what = "the host to be back after its reboot";
        let back = cx.wait_until(id, what, Polling::until(REBOOT_TIMEOUT), || async {
            let asked = host.run(booted.query()).await;
            match asked.map(|output| Boot::read(&output.stdout_text())) {
                Ok(Some(now)) if now.is_after(booted) => return Ok(Polled::Done(())),
                Ok(_) if is_requested.load(Ordering::Relaxed) => {}
                Ok(_) => is_requested.store(request(host, booted).await?, Ordering::Relaxed),
                Err(error) if error.is_persistent() => {
                    // A login that was refused in part can leave a useless connection open.
                    host.close().await;
                    return Ok(error.polled());
                }
                Err(error) => return Ok(Polled::failed(explain("it does not answer", &error))),
            }
            host.close().await;
            Ok(Polled::NotYet("it has not gone down yet".to_owned()))
        });
        let hint = "check the host's console";
        back.await.map_err(|failure| failure.or_hint(hint))
    })
    .await
}

/// Requests a reboot, and returns whether the host has confirmed it. If the connection ends first,
/// either the host is going down, or the request has not reached it.
async fn request(host: &Host, booted: &Boot) -> Result<bool, Failure> {
    match host.run(booted.request_reboot()).await {
        Ok(_) => Ok(true),
        Err(error)
            if error
                .exited()
                .is_some_and(|(_, status, _)| status.code().is_some()) =>
        {
            Err(explain("cannot reboot the host", &error))
        }
        Err(error) if error.is_connection_lost() || error.exited().is_some() => Ok(false),
        Err(error) => Err(explain("cannot reboot the host", &error)),
    }
}
