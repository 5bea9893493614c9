//! Reboots a host, and waits until it reports a new boot.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use config::Endpoint;
use configurer::Boot;
use phase::{Context, Failure, HostId, Polled, Polling};
use rig::CommandError;

use crate::run::failure::{Classify as _, explain};
use crate::run::{ClusterDomain, lock};

/// Timeout for a reboot. Servers test their memory, and Windows installs updates while it boots.
const REBOOT_TIMEOUT: Duration = Duration::from_secs(30 * 60);
/// Timeout for a shutdown inhibitor, as for the lock of a package manager.
const INHIBITOR_TIMEOUT: Duration = Duration::from_secs(5 * 60);

/// Whether a host has already been told to reboot.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Request {
    Sent,
    NotSent,
}

/// Reboots a host unless it is already rebooting, and waits for it to come back up. Refuses to
/// reboot the machine on which launchpad is running.
pub(crate) async fn reboot(
    cx: &Context<ClusterDomain>,
    id: HostId,
    booted: &Boot,
    state: Request,
) -> Result<(), Failure> {
    if matches!(cx.run.host_config(id).connection, Endpoint::Local) {
        let failure = Failure::new("the host needs a reboot, but launchpad is running on it");
        return Err(failure.hint("reboot it, then run the same command again"));
    }
    let host = cx.run.host(id)?;
    lock::across_reboot(cx, id, async {
        cx.progress(id, "rebooting");
        let is_requested =
            AtomicBool::new(state == Request::Sent || request(cx, id, booted).await?);
        // The connection does not survive the reboot.
        host.close().await;
        let what = "the host to be back after its reboot";
        let back = cx.wait_until(id, what, Polling::until(REBOOT_TIMEOUT), || async {
            let asked = host.run(booted.query()).await;
            match asked.map(|output| Boot::read(&output.stdout_text())) {
                Ok(Some(now)) if now.is_after(booted) => return Ok(Polled::Done(())),
                Ok(_) if is_requested.load(Ordering::Relaxed) => {}
                Ok(_) => is_requested.store(request(cx, id, booted).await?, Ordering::Relaxed),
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
async fn request(cx: &Context<ClusterDomain>, id: HostId, booted: &Boot) -> Result<bool, Failure> {
    let host = cx.run.host(id)?;
    let what = "the host to allow its reboot";
    let answer = cx.wait_until(id, what, Polling::until(INHIBITOR_TIMEOUT), || async {
        let answer = host.run(booted.request_reboot()).await;
        Ok(match answer.as_ref().err().and_then(inhibitor) {
            Some(message) => Polled::NotYet(message.to_owned()),
            None => Polled::Done(answer),
        })
    });
    let hint = "see `systemd-inhibit --list` on the host, and wait until that program has finished";
    let Err(error) = answer.await.map_err(|failure| failure.hint(hint))? else {
        return Ok(true);
    };
    let status = error.exited().map(|(_, status, _)| status.code());
    if status == Some(None) || error.is_connection_lost() {
        return Ok(false);
    }
    Err(explain("cannot reboot the host", &error))
}

/// Returns the message of systemd if a program has blocked the shutdown. Since systemd 257, that
/// applies to root, too, and apt does it while it installs packages. That release says only
/// "Access denied".
fn inhibitor(error: &CommandError) -> Option<&str> {
    let (_, _, stderr) = error.exited()?;
    stderr
        .lines()
        .find(|line| line.contains("inhibit") || line.ends_with("Reboot failed: Access denied"))
}
