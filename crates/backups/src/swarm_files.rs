//! Reads the details of a swarm's backup from the files in its archive.

use std::net::{IpAddr, SocketAddr};

use product::archive::stored_backup::{Details, SWARM_ADDRESS, SWARM_EXPIRES};
use product::backup::certificate::{certificate_expiry, certificate_node};
use serde_json::Value;

/// The content of the files that describe the backed-up manager. A missing one is empty.
#[derive(Default)]
pub(crate) struct SwarmFiles {
    certificate: Vec<u8>,
    /// The managers, with the addresses at which the swarm knows them.
    managers: Vec<u8>,
    /// The flags with which the node has joined.
    flags: Vec<u8>,
}

impl SwarmFiles {
    /// Returns the place for the content of a member of the archive, if it is needed.
    pub(crate) fn content_of(&mut self, path: &[u8]) -> Option<&mut Vec<u8>> {
        match path {
            b"swarm/certificates/swarm-node.crt" => Some(&mut self.certificate),
            b"swarm/state.json" => Some(&mut self.managers),
            b"swarm/docker-state.json" => Some(&mut self.flags),
            _ => None,
        }
    }

    /// Returns what the files show. This overrides the manifest: before 0.8, that had the address
    /// that launchpad would have chosen for a new node.
    pub(crate) fn details(&self) -> Details {
        let node = certificate_node(&self.certificate);
        let address = self.address(node.as_deref()).map(|it| it.to_string());
        let expires = certificate_expiry(&self.certificate).map(|it| it.to_string());
        [(SWARM_ADDRESS, address), (SWARM_EXPIRES, expires)]
            .into_iter()
            .filter_map(|(key, value)| Some((key.to_owned(), value?)))
            .collect()
    }

    /// The flags have no address if the manager has joined without `--advertise-addr`.
    fn address(&self, node: Option<&str>) -> Option<IpAddr> {
        let managers: Vec<Value> = serde_json::from_slice(&self.managers).unwrap_or_default();
        let flags: Value = serde_json::from_slice(&self.flags).unwrap_or_default();
        let own = node.and_then(|node| managers.iter().find(|it| it["node_id"] == node));
        let own = own.map(|manager| &manager["addr"]);
        own.into_iter()
            .chain([&flags["AdvertiseAddr"]])
            .filter_map(|address| address.as_str()?.parse::<SocketAddr>().ok())
            .map(|address| address.ip())
            .find(|address| !address.is_unspecified())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_of_managers_counts_before_the_flags() {
        let managers = r#"[{"node_id":"a","addr":"10.0.0.1:2377"},
            {"node_id":"b","addr":"[fd00::2]:2377"},{"node_id":"c","addr":"0.0.0.0:2377"}]"#;
        for (node, advertised, expected) in [
            (Some("a"), "10.9.9.9:2377", Some("10.0.0.1")),
            (Some("b"), "", Some("fd00::2")),
            (Some("c"), "10.9.9.9:2377", Some("10.9.9.9")),
            (None, "10.9.9.9:2377", Some("10.9.9.9")),
            (Some("d"), "", None),
        ] {
            let files = SwarmFiles {
                certificate: Vec::new(),
                managers: managers.into(),
                flags: format!(r#"{{"AdvertiseAddr":"{advertised}"}}"#).into(),
            };

            let address = files.address(node).map(|it| it.to_string());

            assert_eq!(address.as_deref(), expected, "{node:?}");
        }
    }
}
