//! Downloads a client bundle from the first manager that accepts the administrator's login.
//!
//! Managers are contacted concurrently, but logins are serialised, so that a wrong password is
//! tried only once. This module prints nothing, and the caller writes the bundle to disk.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use config::{Config, Suggest};
use futures_util::StreamExt as _;
use hyper::StatusCode;
use phase::{Context, Failure, HostId};
use rig::Host;
use secrecy::{ExposeSecret as _, SecretString};
use tokio::sync::Mutex;

use crate::client_bundle::kubeconfig::Access;
use crate::client_bundle::unpack::{self, File};
use crate::client_bundle::{ClientBundle, Fetched, KUBE_YML};
use crate::discovery::gather;
use crate::facts::{EngineState, Facts};
use crate::images::installer_image::InstallerImage;
use crate::images::installer_names;
use crate::installer;
use crate::mke::api::ca::{client_with, read_stored};
use crate::mke::api::login::{Credentials, ErrorResponse, LoginError, log_in, log_out};
use crate::mke::api::{Api, ApiError};
use crate::mke::mke4;
use crate::run::connect::Connecting;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::tool::names::MKE_CONTROLLER;

/// Maximum number of managers to contact concurrently.
const MAX_CONCURRENT: usize = 8;
const PING_TIMEOUT: Duration = Duration::from_secs(10);
const LOGIN_TIMEOUT: Duration = Duration::from_secs(30);
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(60);

enum AttemptError {
    /// Only this manager has failed; another one may succeed.
    Manager(Failure),
    /// The manager is usable, but lacks the installer image that is needed to read the CA.
    NoImage(Failure),
    /// The request would fail on every manager.
    Cluster(Failure),
}

impl AttemptError {
    fn into_failure(self) -> Failure {
        match self {
            Self::Manager(failure) | Self::NoImage(failure) | Self::Cluster(failure) => failure,
        }
    }
}

/// Downloads the administrator's client bundle. MKE creates a new key on every call.
pub(crate) async fn fetch(cx: &Context<ClusterDomain>, connecting: &Connecting) -> Fetched {
    let run: &Run = &cx.run;
    let for_all = |id, failure| Err(BTreeMap::from([(id, failure)]));
    let credentials = match Credentials::of(run.config.expect_mke()) {
        Ok(credentials) => credentials,
        Err(error) => return for_all(HostId(0), refused(&error)),
    };
    let downloader = Downloader {
        run,
        connecting,
        credentials,
        login_lock: Mutex::new(()),
    };
    let mut errors = BTreeMap::new();
    let mut attempts = futures_util::stream::iter(run.managers())
        .map(|id| {
            let downloader = &downloader;
            async move { (id, downloader.manager(id).await) }
        })
        .buffer_unordered(MAX_CONCURRENT);
    while let Some((id, result)) = attempts.next().await {
        match result {
            Ok(bundle) => return Ok(bundle),
            Err(AttemptError::Cluster(failure)) => {
                return for_all(id, downloader.annotate(id, failure));
            }
            Err(trouble) => {
                errors.insert(id, trouble);
            }
        }
    }
    drop(attempts);
    // Every manager has failed. Retry the ones that only lacked the image, one at a time.
    let without_image: Vec<HostId> = errors
        .iter()
        .filter(|(_, trouble)| matches!(trouble, AttemptError::NoImage(_)))
        .map(|(id, _)| *id)
        .collect();
    for id in without_image {
        match downloader.with_image(cx, id).await {
            Ok(bundle) => return Ok(bundle),
            Err(AttemptError::Cluster(failure)) => {
                return for_all(id, downloader.annotate(id, failure));
            }
            Err(trouble) => {
                errors.insert(id, trouble);
            }
        }
    }
    Err(errors
        .into_iter()
        .map(|(id, trouble)| (id, downloader.annotate(id, trouble.into_failure())))
        .collect())
}

/// State shared by the attempts on all managers.
struct Downloader<'a> {
    run: &'a Run,
    connecting: &'a Connecting,
    credentials: Credentials<'a>,
    /// Serialises logins.
    login_lock: Mutex<()>,
}

impl Downloader<'_> {
    /// Adds the manager's name to a failure, and redacts secrets that the server has echoed.
    fn annotate(&self, id: HostId, mut failure: Failure) -> Failure {
        let redactor = &self.connecting.redactor;
        failure.message = redactor.apply(&failure.message).into_owned();
        for cause in &mut failure.causes {
            *cause = redactor.apply(cause).into_owned();
        }
        failure.on_host(self.run.name(id))
    }

    async fn manager(&self, id: HostId) -> Result<ClientBundle, AttemptError> {
        let (run, name) = (self.run, self.run.name(id));
        let host = self
            .connecting
            .open(id, name, run.host_config(id))
            .await
            .map_err(AttemptError::Manager)?;
        run.connected(id, host);
        self.connected(id).await
    }

    async fn connected(&self, id: HostId) -> Result<ClientBundle, AttemptError> {
        let host = self.run.host(id).map_err(AttemptError::Manager)?;
        let facts = gather(self.run, id).await.map_err(AttemptError::Manager)?;
        let version = installed(&facts, &self.run.config).map_err(AttemptError::Manager)?;
        let ca = self.ca(host, &facts, version).await?;
        // A swarm without a quorum reports no id. Its entries are then recognised by their address.
        let swarm = facts.cluster_id().unwrap_or(&self.run.config.name);
        let api = self
            .api(id, &facts, &ca)
            .await
            .map_err(AttemptError::Manager)?;
        // Ping before taking the lock, so that an unresponsive manager does not block the others.
        api.get(host, "/_ping", None, PING_TIMEOUT)
            .await
            .map_err(|error| AttemptError::Manager(api_failure(&error)))?;
        let _guard = self.login_lock.lock().await;
        let token = self.log_in(&api, host).await?;
        let archive = download(&api, host, &token).await;
        // The bundle does not depend on the session, which expires if the logout fails.
        let _ = log_out(&api, host, &token).await;
        self.read(id, swarm, &archive?)
            .map_err(AttemptError::Manager)
    }

    /// Provides the installer image on a manager, and retries the download.
    async fn with_image(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
    ) -> Result<ClientBundle, AttemptError> {
        let facts = gather(self.run, id).await.map_err(AttemptError::Manager)?;
        let version = installed(&facts, &self.run.config).map_err(AttemptError::Manager)?;
        let hosts = Hosts::new(Arc::clone(&cx.run), [(id, facts.clone())].into());
        InstallerImage::of_mke(self.run, version)
            .provide(cx, &hosts, id, &facts)
            .await
            .map_err(AttemptError::Manager)?;
        self.connected(id).await
    }

    /// Returns the trusted CAs: the cluster's CA, plus the user's CA if one is configured.
    async fn ca(&self, host: &Host, facts: &Facts, version: &str) -> Result<String, AttemptError> {
        let mke = self.run.config.expect_mke();
        let wanted = self.run.mke_installer();
        let running = installer_names(self.run, version).into_iter();
        let mut images = vec![wanted.clone()];
        images.extend(running.filter(|running| *running != wanted));
        let own = mke.certificate_parts.ca.data.as_ref();
        let own = own.map(secrecy::ExposeSecret::expose_secret);
        for image in &images {
            let printed = installer::print_ca(host, image, facts.system.selinux_enforcing).await;
            let Some(ca) = printed.map_err(AttemptError::Manager)? else {
                continue;
            };
            let ca = ca.trim_end();
            return Ok(format!("{ca}\n{}", own.unwrap_or_default()));
        }
        if let Ok(ca) = read_stored(host, facts).await {
            return Ok(format!("{}\n{}", ca.trim_end(), own.unwrap_or_default()));
        }
        match own {
            Some(own) => Ok(own.to_owned()),
            None => Err(AttemptError::NoImage(
                Failure::new("the CA of the cluster cannot be read")
                    .caused_by(&NoImage(wanted.clone()))
                    .hint("run the command again"),
            )),
        }
    }

    /// Returns a client that accepts a certificate for any name of the manager or the cluster.
    async fn api(&self, id: HostId, facts: &Facts, ca: &str) -> Result<Api, Failure> {
        let config = &self.run.config;
        let mut names = self.run.sans();
        names.push(self.run.host_config(id).address().to_owned());
        names.push(facts.network.internal_address.clone());
        names.push(facts.system.hostname.clone());
        let url = config.mke_url().unwrap_or_default();
        let authority = url.trim_start_matches("https://").trim_end_matches('/');
        let api = client_with(self.run, (id, Some(facts)), ca, &names).await?;
        Ok(api.addressed_as(authority.to_owned()))
    }

    async fn log_in(&self, api: &Api, host: &Host) -> Result<SecretString, AttemptError> {
        match log_in(api, host, self.credentials, LOGIN_TIMEOUT).await {
            Ok(token) => {
                self.connecting.redactor.add(&token);
                Ok(token)
            }
            Err(LoginError::Api(error)) => Err(AttemptError::Manager(api_failure(&error))),
            Err(error) if error.is_final() => Err(AttemptError::Cluster(refused(&error))),
            Err(error) => Err(AttemptError::Manager(with_controller_hint(
                Failure::new("cannot log in to MKE").caused_by(&error),
            ))),
        }
    }

    /// Unpacks an archive, and renames the entries in its `kube.yml` to match the cluster name.
    fn read(&self, id: HostId, swarm: &str, archive: &[u8]) -> Result<ClientBundle, Failure> {
        let odd = |error: &(dyn std::error::Error + '_)| {
            Failure::new("the client bundle from MKE is unusable and was discarded")
                .caused_by(error)
                .hint("check the proxy, if there is one; otherwise report this message as a bug")
        };
        let mut files = unpack::unpack(archive).map_err(|error| odd(&error))?;
        let (name, user) = (&self.run.config.name, self.credentials.username);
        let mut access = None;
        if let Some(file) = files.iter_mut().find(|file| file.name() == KUBE_YML) {
            let text = file.text().unwrap_or_default();
            let found = Access::parse(text, name, swarm, user).map_err(|error| {
                let mut failure = odd(&error);
                failure.causes.insert(0, format!("`{KUBE_YML}`"));
                failure
            })?;
            let content = found.document().expose_secret().as_bytes().to_vec();
            *file = File::new(file.path.clone(), content);
            access = Some(found);
        }
        Ok(ClientBundle {
            manager: self.run.name(id).to_owned(),
            files,
            access,
        })
    }
}

#[derive(Debug, thiserror::Error)]
#[error("the image `{0}` is not on the host")]
struct NoImage(String);

fn installed<'f>(facts: &'f Facts, config: &Config) -> Result<&'f str, Failure> {
    if let Some(version) = &facts.mke.proxy_version {
        return Ok(version);
    }
    if facts.system.k0s_unit.is_some() {
        return Err(Failure::new("the cluster seems to have moved to MKE 4").hint(mke4::HINT));
    }
    if let EngineState::Silent(said) = &facts.engine.state {
        let mut failure = Failure::new("the engine does not answer, so MKE is unavailable").hint(
            format!("see `{}` on that manager", facts.engine_command("status")),
        );
        failure.causes.push(said.clone());
        return Err(failure);
    }
    if facts.mke.containers.is_empty() && facts.mke.services.is_empty() {
        let hint = format!("install it with `{}`", config.command_line(Suggest::Apply));
        return Err(Failure::new("MKE is not installed").hint(hint));
    }
    let hint = format!(
        "see what is missing with `{}`",
        config.command_line(Suggest::Plan)
    );
    Err(Failure::new("MKE is only partly installed").hint(hint))
}

async fn download(api: &Api, host: &Host, token: &SecretString) -> Result<Vec<u8>, AttemptError> {
    let token = Some(token.expose_secret());
    let answer = api
        .get(host, "/api/clientbundle", token, DOWNLOAD_TIMEOUT)
        .await
        .map_err(|error| AttemptError::Manager(api_failure(&error)))?;
    match answer.status {
        StatusCode::OK => Ok(answer.body.to_vec()),
        StatusCode::FORBIDDEN => Err(AttemptError::Cluster({
            let mut failure =
                Failure::new("MKE does not allow this user to download a client bundle")
                    .hint("check the user's permissions in MKE");
            failure.causes.push(ErrorResponse::of(&answer).to_string());
            failure
        })),
        _ => Err(AttemptError::Manager({
            let mut failure = Failure::new("MKE returned no client bundle");
            failure.causes.push(ErrorResponse::of(&answer).to_string());
            with_controller_hint(failure)
        })),
    }
}

fn refused(error: &LoginError) -> Failure {
    error.explain("cannot log in to MKE")
}

fn api_failure(error: &ApiError) -> Failure {
    if error.is_untrusted() {
        return Failure::new("MKE presents an untrusted certificate")
            .caused_by(error)
            .hint(
                "if MKE uses your own server certificate, set `spec.mke.caCertData` to its CA, \
                 with `certData` and `keyData`",
            );
    }
    with_controller_hint(Failure::new("MKE does not answer").caused_by(error))
}

fn with_controller_hint(failure: Failure) -> Failure {
    failure.hint(format!(
        "see `docker ps -a` and `docker logs {MKE_CONTROLLER}` on that manager"
    ))
}
