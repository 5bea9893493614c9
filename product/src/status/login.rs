//! Tests the administrator's login. MKE may lock an account after failed logins, so a rejected
//! password is not sent again.

use std::sync::Arc;

use phase::{Failure, HostId};
use secrecy::ExposeSecret as _;

use crate::facts::Facts;
use crate::installer;
use crate::mke::api::ca;
use crate::mke::api::login::{Credentials, LoginError, verify};
use crate::run::{Hosts, Run};
use crate::tool::MKE;

/// Whether MKE accepts the login.
pub(super) type Login = Result<(), LoginError>;

/// Returns the login that a manager should test, if it is configured and no replica of MSR tests it.
pub(super) fn credentials(run: &Run) -> Option<Credentials<'_>> {
    let is_shared = |msr: &config::Msr| !msr.install_flags.has("--ucp-password");
    let credentials = Credentials::of(&run.config.mke).ok();
    credentials.filter(|_| !run.msr().is_some_and(is_shared))
}

/// Logs in and out on a manager. Returns `None` if the manager lacks the image of the installer, which
/// prints the CA.
pub(super) async fn attempt(
    run: &Arc<Run>,
    (id, facts): (HostId, &Facts),
    credentials: Credentials<'_>,
) -> Result<Option<Login>, Failure> {
    let (host, mke) = (run.host(id)?, &run.config.mke);
    let version = facts.mke.proxy_version.as_deref();
    let image = MKE.image(&mke.image_repo, version.unwrap_or(mke.version.as_str()));
    let selinux = facts.system.selinux_enforcing;
    let printed = installer::ask(host, &MKE, &image, selinux, &["dump-certs", "--ca"]).await?;
    let Some(mut trusted) = printed else {
        return Ok(None);
    };
    if let Some(own) = &mke.certificates {
        trusted = format!("{trusted}\n{}", own.ca.expose_secret());
    }
    let names = ca::names(&Hosts::new(Arc::clone(run), [(id, facts.clone())].into()));
    let api = ca::client_with(run, (id, Some(facts)), &trusted, &names).await?;
    match verify(&api, host, credentials).await {
        Err(error) if !error.is_final() => Err(error.explain("cannot log in to MKE")),
        result => Ok(Some(result)),
    }
}
