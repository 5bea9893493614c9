//! Opens the connection to a host.

use std::sync::Arc;

use async_trait::async_trait;
use phase::{Context, Failure, HostId, Observe};

use crate::facts::Facts;
use crate::run::connect::Connecting;
use crate::run::domain::MkeDomain;

pub struct Connect(pub Arc<Connecting>);

#[async_trait]
impl Observe<MkeDomain> for Connect {
    fn id(&self) -> &'static str {
        "connect"
    }

    fn title(&self) -> &'static str {
        "Connect to hosts"
    }

    fn is_needed(&self, run: &crate::run::Run, id: HostId, _: &Facts) -> bool {
        run.host(id).is_err()
    }

    async fn observe(
        &self,
        cx: &Context<MkeDomain>,
        id: HostId,
        _facts: &mut Facts,
    ) -> Result<(), Failure> {
        let host = self
            .0
            .open(id, cx.run.name(id), cx.run.host_config(id))
            .await?;
        cx.run.connected(id, host);
        Ok(())
    }
}
