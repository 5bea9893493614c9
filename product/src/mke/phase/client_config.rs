//! Fetches a client bundle.

use std::sync::Arc;

use async_trait::async_trait;
use phase::{Context, Failure, HostId, Observe};

use crate::mke::client_bundle_download::fetch;
use crate::mke::connect::Connecting;
use crate::mke::domain::MkeDomain;
use crate::mke::facts::Facts;

/// Fetches a client bundle.
pub struct ClientConfig(pub Arc<Connecting>);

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
        let fetched = &cx.shared.client_bundle;
        match fetched.get_or_init(|| fetch(&cx.shared, &self.0)).await {
            Ok(_) => Ok(()),
            Err(failures) => failures.get(&id).cloned().map_or(Ok(()), Err),
        }
    }
}
