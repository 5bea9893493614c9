//! Finds the hosts that launchpad reaches through another host of the cluster.

use std::time::Duration;

use async_trait::async_trait;
use phase::{ConcurrencyClass, Context, Failure, HostId, Observe};
use rig::{Command, Effect};

use crate::facts::{Facts, Init};
use crate::run::failure::explain;
use crate::run::{ClusterDomain, Hosts, Run};

/// Asks each host where its connection comes from, which also reveals the jump hosts of ssh_config.
/// Contains whether the plan requires this.
pub(crate) struct InspectRoutes(pub(crate) bool);

/// Returns the hosts whose connections end if `bastion` reboots.
pub(crate) fn hosts_behind(hosts: &Hosts, bastion: HostId) -> Vec<HostId> {
    let (own, facts) = (
        &hosts.run.host_config(bastion).connection,
        &hosts[bastion].facts,
    );
    let addresses = facts.network.addresses.iter();
    let addresses: Vec<String> = addresses.map(|one| one.address.to_string()).collect();
    let behind = hosts.facts().filter(|(id, other)| {
        let is_configured = hosts.run.host_config(*id).connection.bastions().any(|hop| {
            let is_same = hop.address == own.address() && hop.port.or(Some(22)) == own.port();
            is_same || addresses.contains(&hop.address)
        });
        let client = other.probed.ssh_client.as_ref();
        *id != bastion && (is_configured || client.is_some_and(|client| addresses.contains(client)))
    });
    behind.map(|(id, _)| id).collect()
}

#[async_trait]
impl Observe<ClusterDomain> for InspectRoutes {
    fn id(&self) -> &'static str {
        "inspect-routes"
    }

    fn title(&self) -> &'static str {
        "Inspect SSH routes"
    }

    fn class(&self) -> ConcurrencyClass {
        ConcurrencyClass::Gather
    }

    fn is_needed(&self, _: &Run, _: HostId, facts: &Facts) -> bool {
        self.0 && facts.system.init != Init::Windows
    }

    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        let command = Command::script(r#"echo "${SSH_CONNECTION:-}""#, Effect::Read)
            .title("read the address of the SSH client")
            .timeout(Duration::from_secs(30));
        let output = cx.run.host(id)?.run(command).await;
        let output =
            output.map_err(|error| explain("cannot read the address of the SSH client", &error))?;
        facts.probed.ssh_client = output
            .stdout_text()
            .split_whitespace()
            .next()
            .map(str::to_owned);
        Ok(())
    }
}
