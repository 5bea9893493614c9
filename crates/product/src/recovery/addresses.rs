//! The addresses of a node, which `--force-new-cluster` resets unless it is given them again.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use phase::{Context, Failure, HostId};
use rig::Command;
use serde::Deserialize;

use crate::facts::Facts;
use crate::run::ClusterDomain;
use crate::run::retry::run_with_retry;

/// The file from which a starting engine learns that it is in a swarm.
pub(crate) const NODE_STATE: &str = "docker-state.json";

/// The addresses in [`NODE_STATE`]. An empty one selects the default.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Addresses {
    #[serde(rename = "ListenAddr")]
    listen: String,
    #[serde(rename = "AdvertiseAddr")]
    advertise: String,
    #[serde(rename = "DataPathAddr")]
    data_path: String,
}

impl Addresses {
    /// Reads them from `file` in the directory of the swarm state.
    pub(crate) async fn read(
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &Facts,
        file: &str,
    ) -> Result<Self, Failure> {
        const FAILED: &str = "cannot read the addresses of the node";
        let path = format!("{}/swarm/{file}", facts.engine_data());
        let command = Command::new("cat", rig::Effect::Read)
            .arg(&path)
            .title("read the addresses of the node")
            .timeout(Duration::from_secs(60))
            .elevated();
        let output = run_with_retry(cx, id, FAILED, command).await?;
        serde_json::from_str(&output.stdout_text()).map_err(|error| {
            let hint = format!("check `{path}` on the host");
            Failure::new(FAILED).caused_by(&error).hint(hint)
        })
    }

    /// Drops the addresses that a new host lacks, with a warning. The configured swarm address is
    /// kept, because it may be translated by NAT.
    pub(crate) fn drop_foreign(&mut self, cx: &Context<ClusterDomain>, id: HostId, facts: &Facts) {
        let configured = cx.run.advertise_address(id, facts).parse().ok();
        let is_foreign = |ip: IpAddr| Some(ip) != configured && !own(facts).any(|own| own == ip);
        for (flag, address) in self.by_flag() {
            if ip_of(address).is_some_and(is_foreign) {
                warn_dropped(cx, id, flag, &std::mem::take(address));
            }
        }
    }

    /// Returns the flags of `docker swarm init`. `advertise` applies if the node has recorded no
    /// such address, which is the case if the engine detected it.
    pub(crate) fn into_flags(mut self, advertise: &str) -> Vec<String> {
        if self.advertise.is_empty() {
            advertise.clone_into(&mut self.advertise);
        }
        let all = self.by_flag().into_iter();
        let set = all.filter(|(_, address)| !address.is_empty());
        set.flat_map(|(flag, address)| [flag.to_owned(), address.clone()])
            .collect()
    }

    fn by_flag(&mut self) -> [(&'static str, &mut String); 3] {
        [
            ("--advertise-addr", &mut self.advertise),
            ("--listen-addr", &mut self.listen),
            ("--data-path-addr", &mut self.data_path),
        ]
    }
}

/// Returns the addresses that a host can listen on.
pub(crate) fn own(facts: &Facts) -> impl Iterator<Item = IpAddr> {
    let everywhere = ["0.0.0.0", "::", "127.0.0.1", "::1"].into_iter();
    let addresses = facts.network.addresses.iter().map(|one| one.address);
    addresses.chain(everywhere.filter_map(|text| text.parse().ok()))
}

pub(crate) fn warn_dropped(cx: &Context<ClusterDomain>, id: HostId, flag: &str, address: &str) {
    let message = format!(
        "the backed-up manager used `{flag} {address}`, but this host lacks that address: using the default"
    );
    cx.warn(Some(id), message, None);
}

/// Parses an address with or without a port.
fn ip_of(address: &str) -> Option<IpAddr> {
    let with_port = address.parse().map(|at: SocketAddr| at.ip());
    with_port.or_else(|_| address.parse()).ok()
}
