//! Removes this run's registry login from a host, regardless of the outcome of the run.

use async_trait::async_trait;
use phase::{Closing, Context, Failure, HostId, HostState};

use crate::run::domain::ClusterDomain;
use crate::run::failure::explain;

pub struct CloseConnection;

#[async_trait]
impl Closing<ClusterDomain> for CloseConnection {
    fn id(&self) -> &'static str {
        "close-connection"
    }

    async fn close(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        state: &HostState<ClusterDomain>,
    ) -> Result<(), Failure> {
        if !state.notes.logged_in {
            return Ok(());
        }
        let command = state.facts.platform()?.log_out(&cx.run.run_id);
        cx.run
            .host(id)?
            .run(command)
            .await
            .map(drop)
            .map_err(|error| explain("the registry login could not be removed", &error))
    }
}
