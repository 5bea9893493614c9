//! Fetches a client bundle.

use std::sync::Arc;

use async_trait::async_trait;
use phase::{Context, Failure, HostId, Observe};

use crate::client_bundle::Download;
use crate::client_bundle::download::fetch;
use crate::facts::Facts;
use crate::run::MkeDomain;
use crate::run::connect::Connecting;

/// Fetches a client bundle.
pub struct ClientConfig {
    pub connecting: Connecting,
    pub download: Arc<Download>,
}

#[async_trait]
impl Observe<MkeDomain> for ClientConfig {
    fn id(&self) -> &'static str {
        "client-config"
    }

    fn title(&self) -> &'static str {
        "Download client bundle"
    }

    /// One bundle is enough: the first host asks all managers for it, the others wait for what comes
    /// of that.
    async fn observe(
        &self,
        cx: &Context<MkeDomain>,
        id: HostId,
        _: &mut Facts,
    ) -> Result<(), Failure> {
        let fetched = &self.download.0;
        match fetched
            .get_or_init(|| fetch(&cx.run, &self.connecting))
            .await
        {
            Ok(_) => Ok(()),
            Err(failures) => failures.get(&id).cloned().map_or(Ok(()), Err),
        }
    }
}
