//! The administrator's session, which all steps of a run share.
//!
//! MKE keeps ten sessions per user, and deletes the least recently used one. A run that logged in
//! for each step would end the sessions of the administrator's browsers and scripts.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use hyper::{Method, StatusCode};
use phase::{Closing, Context, Failure, HostId, HostState, Polled, Polling};
use secrecy::{ExposeSecret, SecretString};
use tokio::sync::Mutex;

use crate::mke::api::login::{Credentials, LoginError, log_in, log_out};
use crate::mke::api::pool::Pool;
use crate::mke::api::{Answer, Api, ApiError};
use crate::run::failure::Classify;
use crate::run::linux_host::LinuxHost;
use crate::run::{ClusterDomain, Run};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Total timeout for the logout. The last step may have restarted the controller.
const LOGOUT_TIMEOUT: Duration = Duration::from_secs(15);

/// Sends requests as the administrator through one manager, and logs in when necessary.
pub(crate) struct Session {
    run: Arc<Run>,
    api: Api,
    manager: LinuxHost,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum SessionError {
    #[error(transparent)]
    Login(#[from] LoginError),
    #[error(transparent)]
    Api(#[from] ApiError),
}

impl Classify for SessionError {
    fn classify(&self, failure: Failure) -> Failure {
        match self {
            Self::Login(error) => error.classify(failure),
            Self::Api(error) => error.classify(failure),
        }
    }
}

/// The run's login. Locked while logging in, so that concurrent steps get the same token.
#[derive(Default)]
struct Current(Mutex<Option<Login>>);

struct Login {
    token: SecretString,
    api: Api,
    manager: LinuxHost,
}

impl Session {
    /// Sends no request. Fails if `manager` is not a connected manager.
    pub(crate) fn try_new(run: &Arc<Run>, api: Api, manager: HostId) -> Result<Self, Failure> {
        Ok(Self {
            run: Arc::clone(run),
            api,
            manager: run.manager(manager)?,
        })
    }

    /// Logs in, unless the run is already logged in.
    pub(crate) async fn ensure_login(&self) -> Result<(), LoginError> {
        self.token(None).await.map(drop)
    }

    /// Sends a request to a port of the manager, on a new connection. `body` is (content type, data).
    pub(crate) async fn call(
        &self,
        port: u16,
        method: Method,
        path: &str,
        body: Option<(&str, Bytes)>,
    ) -> Result<Answer, SessionError> {
        let (api, method, body) = (&self.api.on_port(port), &method, &body);
        self.with_token(|token| async move {
            let (method, token, body) = (method.clone(), token.expose_secret(), body.clone());
            api.call(&self.manager, method, path, token, body, REQUEST_TIMEOUT)
                .await
        })
        .await
    }

    /// Sends a GET request that is safe to repeat, on a connection of the run's [`Pool`].
    pub(crate) async fn read(&self, port: u16, path: &str) -> Result<Answer, SessionError> {
        let (api, pool) = (&self.api.on_port(port), &self.run.cache::<Pool>());
        self.with_token(|token| async move {
            let token = Some(token.expose_secret());
            pool.read(api, &self.manager, path, token, REQUEST_TIMEOUT)
                .await
        })
        .await
    }

    /// Sends a request. If the session has expired or was deleted, logs in again and repeats it once.
    async fn with_token<F: Future<Output = Result<Answer, ApiError>>>(
        &self,
        send: impl Fn(SecretString) -> F,
    ) -> Result<Answer, SessionError> {
        let mut rejected = None;
        loop {
            let token = self.token(rejected.as_ref()).await?;
            let answer = send(token.clone()).await?;
            if answer.status != StatusCode::UNAUTHORIZED || rejected.is_some() {
                return Ok(answer);
            }
            rejected = Some(token);
        }
    }

    /// Returns the run's token. Logs in if there is none, or if it is the `rejected` one.
    async fn token(&self, rejected: Option<&SecretString>) -> Result<SecretString, LoginError> {
        let current = self.run.cache::<Current>();
        let mut current = current.0.lock().await;
        if let Some(Login { token, .. }) = &*current {
            if rejected.is_none_or(|rejected| rejected.expose_secret() != token.expose_secret()) {
                return Ok(token.clone());
            }
            // A 401 does not prove that the session has ended, but usually it has.
            let _ = log_out(&self.api, &self.manager, token).await;
            *current = None;
        }
        let credentials = Credentials::of(self.run.config.expect_mke())?;
        let token = log_in(&self.api, &self.manager, credentials, REQUEST_TIMEOUT).await?;
        *current = Some(Login {
            token: token.clone(),
            api: self.api.clone(),
            manager: self.manager.clone(),
        });
        Ok(token)
    }
}

/// Ends the run's session, regardless of the outcome of the run.
pub(crate) struct LogOut;

#[async_trait]
impl Closing<ClusterDomain> for LogOut {
    fn id(&self) -> &'static str {
        "log-out"
    }

    async fn close(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        _: &HostState<ClusterDomain>,
    ) -> Result<(), Failure> {
        let current = cx.run.cache::<Current>();
        let login = current.0.lock().await.take_if(|_| cx.run.is_manager(id));
        let Some(login) = login else {
            return Ok(());
        };
        let polling = Polling::until(LOGOUT_TIMEOUT);
        phase::wait::wait_until("MKE to end the session of this run", polling, || async {
            match log_out(&login.api, &login.manager, &login.token).await {
                Ok(()) => Ok(Polled::Done(())),
                Err(error) => Ok(error.polled()),
            }
        })
        .await
    }
}
