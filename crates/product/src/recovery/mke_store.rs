//! Confirms that MKE's store has survived a recovery. Only the vendor knows what `/_ping` tests, but
//! Kubernetes cannot list its nodes unless etcd has a majority.

use std::time::Duration;

use config::Suggest;
use hyper::Method;
use phase::{Context, Failure, HostId, Polled, Polling};

use crate::check_id::CheckId;
use crate::kubernetes::{Kubernetes, NODES, ports};
use crate::mke::api::ca;
use crate::mke::api::login::ErrorResponse;
use crate::mke::api::session::{Session, SessionError};
use crate::run::failure::Classify as _;
use crate::run::{ClusterDomain, Hosts};

/// MKE already passes its health check, so Kubernetes has had time to start.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Succeeds if the store can be read, or if launchpad has no access to Kubernetes to test it.
///
/// # Errors
///
/// Fails if MKE keeps answering with a server error, or not at all, unless the check is skipped.
pub(super) async fn confirm(
    cx: &Context<ClusterDomain>,
    manager: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    if !Kubernetes::is_used(hosts) {
        return Ok(());
    }
    let Err(failure) = wait(cx, manager, hosts).await else {
        return Ok(());
    };
    let hint = format!(
        "MKE passes its health check, but may have lost its quorum. Run the same command again in a few \
         minutes. If this error remains, remove the other managers from `spec.hosts`, and restore a backup \
         (`{}` lists them)",
        cx.run.config.command_line(Suggest::ListBackups)
    );
    cx.enforce(manager, CheckId::MkeStore.failure(failure.or_hint(hint)))
}

async fn wait(cx: &Context<ClusterDomain>, manager: HostId, hosts: &Hosts) -> Result<(), Failure> {
    let api = ca::client(cx, manager, hosts).await?;
    let session = Session::try_new(&cx.run, api, manager)?;
    let ports = ports(cx.run.config.expect_mke());
    let what = "Kubernetes to list its nodes";
    cx.wait_until(manager, what, Polling::until(TIMEOUT), || async {
        Ok(poll(&session, ports).await)
    })
    .await
}

async fn poll(session: &Session, ports: [u16; 2]) -> Polled<()> {
    let mut is_denied = false;
    for port in ports {
        match session.call(port, Method::GET, NODES, None).await {
            Ok(answer) if answer.status.is_success() => break,
            Ok(answer) if answer.status.is_server_error() => {
                return Polled::NotYet(ErrorResponse::of(&answer).to_string());
            }
            // This port does not serve Kubernetes, or does not accept the token.
            Ok(_) => is_denied = true,
            Err(SessionError::Login(error)) if error.is_final() => break,
            Err(SessionError::Api(_)) if is_denied => {}
            Err(error) => return error.polled(),
        }
    }
    Polled::Done(())
}
