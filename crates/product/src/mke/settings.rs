//! Reads the settings of a running MKE. launchpad never writes them: too little is known about that request.

use std::sync::Arc;

use async_trait::async_trait;
use config::MkeSettings;
use hyper::StatusCode;
use phase::{Context, Failure, HostId, Observe};
use tokio::sync::Mutex;

use crate::facts::Facts;
use crate::images::LOAD_HINT;
use crate::mke::api::login::ErrorResponse;
use crate::mke::api::session::{Session, SessionError};
use crate::mke::api::{Answer, ca};
use crate::run::failure::Classify as _;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::tool::names::MKE_CONTROLLER;

pub const PATH: &str = "/api/ucp/config-toml";

/// The settings, or why the answer of MKE is not understood.
pub type Reply = Result<MkeSettings, String>;

pub(crate) fn parse(answer: &Answer) -> Reply {
    if answer.status != StatusCode::OK {
        return Err(format!("MKE answers with {}", ErrorResponse::of(answer)));
    }
    match MkeSettings::parse(&String::from_utf8_lossy(&answer.body)) {
        Ok(settings) if settings.is_empty() => Err("the answer of MKE is empty".to_owned()),
        parsed => parsed.map_err(|error| format!("in the answer of MKE, {error}")),
    }
}

/// Asks a manager for the settings. Pulls no image.
pub(super) async fn read(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
) -> Result<Reply, Failure> {
    if !ca::load_without_pull(cx, id, hosts).await? {
        let pull = rig::shell::show(["docker", "pull", &cx.run.mke_installer()]);
        let failure = Failure::new("no manager has the installer image, which prints MKE's CA");
        return Err(failure.hint(format!("run `{pull}` on a manager. {LOAD_HINT}")));
    }
    let session = Session::try_new(&cx.run, ca::client(cx, id, hosts).await?, id)?;
    let answer = session
        .read(cx.run.config.expect_mke().controller_port(), PATH)
        .await
        .map_err(|error| match error {
            SessionError::Login(error) => error.explain("cannot log in to MKE"),
            SessionError::Api(error) => error.failure(),
        })?;
    let hint = match answer.status.as_u16() {
        401 | 403 => "check that `spec.mke.adminUsername` is an administrator",
        500.. => &format!("see `docker logs {MKE_CONTROLLER}` on that manager"),
        _ => return Ok(parse(&answer)),
    };
    Err(Failure::new(format!("MKE answers with {}", ErrorResponse::of(&answer))).hint(hint))
}

/// Reads the settings on the first healthy manager, for `check settings`.
#[derive(Clone, Default)]
pub struct ReadSettings(Arc<Mutex<Option<Result<Reply, Failure>>>>);

impl ReadSettings {
    /// Returns `None` if MKE is healthy on no manager.
    pub async fn take(&self) -> Option<Result<Reply, Failure>> {
        self.0.lock().await.take()
    }
}

#[async_trait]
impl Observe<ClusterDomain> for ReadSettings {
    fn id(&self) -> &'static str {
        "read-settings"
    }

    fn title(&self) -> &'static str {
        "Read the MKE settings"
    }

    fn is_needed(&self, _: &Run, _: HostId, facts: &Facts) -> bool {
        facts.mke_health().is_healthy()
    }

    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        let mut result = self.0.lock().await;
        // A rejected password is permanent, and is not sent again.
        if result.as_ref().is_none_or(|earlier| {
            earlier
                .as_ref()
                .is_err_and(|failure| !failure.is_permanent())
        }) {
            let hosts = Hosts::new(Arc::clone(&cx.run), [(id, facts.clone())].into());
            *result = Some(
                read(cx, id, &hosts)
                    .await
                    .map_err(|failure| failure.on_host(cx.run.name(id))),
            );
        }
        Ok(())
    }
}
