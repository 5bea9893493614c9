//! The phase that downloads a client bundle.

use std::sync::Arc;

use async_trait::async_trait;
use phase::{Context, Failure, HostId, Observe};

use crate::client_bundle::Download;
use crate::client_bundle::download::fetch;
use crate::facts::Facts;
use crate::run::ClusterDomain;
use crate::run::connect::Connecting;

pub struct ClientConfig {
    pub connecting: Connecting,
    pub download: Arc<Download>,
}

#[async_trait]
impl Observe<ClusterDomain> for ClientConfig {
    fn id(&self) -> &'static str {
        "client-config"
    }

    fn title(&self) -> &'static str {
        "Download client bundle"
    }

    /// Only one bundle is needed: the first host to get here tries all managers, and the other
    /// hosts wait for the result.
    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        _: &mut Facts,
    ) -> Result<(), Failure> {
        let fetched = &self.download.0;
        match fetched.get_or_init(|| fetch(cx, &self.connecting)).await {
            Ok(_) => Ok(()),
            Err(failures) => failures.get(&id).cloned().map_or(Ok(()), Err),
        }
    }
}
