//! Logs in as the administrator, and asks MKE about its nodes. MKE may lock an account after failed
//! logins, so a rejected password is not sent again.

use std::sync::Arc;
use std::time::Duration;

use phase::failure::chain;
use phase::{Failure, HostId};
use rig::Host;
use secrecy::ExposeSecret as _;

use crate::facts::Facts;
use crate::installer;
use crate::mke::api::login::{Credentials, LoginError, log_in, log_out};
use crate::mke::api::nodes::{self, NodeList};
use crate::mke::api::{Api, ca};
use crate::run::{Hosts, Run};
use crate::tool::MKE;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// The result of a login.
pub(super) enum Login {
    /// Contains the nodes, or the reason why MKE has not listed them.
    Accepted(Result<NodeList, String>),
    Rejected(LoginError),
}

/// Returns the image of the installer for the release that a manager runs.
pub(super) fn installer_image(run: &Run, facts: &Facts) -> String {
    let (mke, version) = (run.config.expect_mke(), facts.mke.proxy_version.as_deref());
    MKE.image(&mke.image_repo, version.unwrap_or(mke.version.as_str()))
}

/// Returns a client for a manager, or the reason why it has no readable CA. Another manager may have one.
pub(super) async fn client(
    run: &Arc<Run>,
    (id, facts): (HostId, &Facts),
) -> Result<Result<Api, Failure>, Failure> {
    let (host, mke) = (run.host(id)?, run.config.expect_mke());
    let image = installer_image(run, facts);
    let selinux = facts.system.selinux_enforcing;
    let mut trusted = match installer::print_ca(host, &image, selinux).await {
        Ok(Some(printed)) => printed,
        Ok(None) => match ca::read_stored(host, facts).await {
            Ok(stored) => stored,
            Err(failure) => return Ok(Err(failure)),
        },
        // No container starts on a full disk, which `status` reports by itself.
        Err(failure) if facts.is_unwritable() => match ca::read_stored(host, facts).await {
            Ok(stored) => stored,
            Err(_) => return Ok(Err(failure)),
        },
        Err(failure) => return Err(failure),
    };
    if let Some(own) = &mke.certificates {
        trusted = format!("{trusted}\n{}", own.ca.expose_secret());
    }
    let names = ca::names(&Hosts::new(Arc::clone(run), [(id, facts.clone())].into()));
    let api = ca::client_with(run, (id, Some(facts)), &trusted, &names).await?;
    Ok(Ok(api))
}

/// Logs in, lists the nodes, and logs out.
pub(super) async fn attempt(
    api: &Api,
    host: &Host,
    credentials: Credentials<'_>,
) -> Result<Login, Failure> {
    let token = match log_in(api, host, credentials, REQUEST_TIMEOUT).await {
        Ok(token) => token,
        Err(error) if error.is_final() => return Ok(Login::Rejected(error)),
        Err(error) => return Err(error.explain("cannot log in to MKE")),
    };
    let answer = api.get(
        host,
        nodes::PATH,
        Some(token.expose_secret()),
        REQUEST_TIMEOUT,
    );
    let nodes = match answer.await {
        Ok(answer) => NodeList::parse(&answer),
        Err(error) => Err(chain(&error)),
    };
    // If the logout fails, the session expires.
    let _ = log_out(api, host, &token).await;
    Ok(Login::Accepted(nodes))
}
